//! From the options and the file of a trial to what is tried. Options win.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use tribunal_engine::driver::real::FileLimit;
use tribunal_engine::id::TopicName;
use tribunal_process::private::missing_program;
use tribunal_registry::Schema;
use tribunal_try::faults::{INSTANCES_MAX, InputTable, STANDARD, TrialFile};
use tribunal_try::{Hooks, INPUT_FILE, Input, Load, Service, Setup};

use super::Arguments;
use crate::cli::files;

/// 10 000 records a second.
const INTERVAL_MIN: Duration = Duration::from_micros(100);
const REGISTRY_PORT: u16 = 8081;
const NAME_BYTES_MAX: usize = 64;

fn topic(name: &str) -> Result<TopicName, String> {
    TopicName::check(name)
        .map(|()| TopicName::new(name))
        .map_err(|why| format!("`{name}` cannot be a topic: {why}"))
}

fn topics(of_file: &[String], given: &[String]) -> Result<BTreeSet<TopicName>, String> {
    of_file.iter().chain(given).map(|name| topic(name)).collect()
}

/// The value may be a secret, so the error does not have it.
fn pairs(option: &str, form: &str, given: &[String]) -> Result<Vec<(String, String)>, String> {
    let pair = |text: &String| {
        text.split_once('=')
            .filter(|(name, _)| !name.is_empty())
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
    };
    given
        .iter()
        .map(pair)
        .collect::<Option<_>>()
        .ok_or_else(|| format!("{option} lacks a part; write {option} {form}"))
}

fn checked_rate(interval: Duration, of: &str) -> Result<Duration, String> {
    let is_valid = (INTERVAL_MIN..=Duration::from_secs(1)).contains(&interval);
    is_valid.then_some(interval).ok_or_else(|| format!("the rate of {of} must be from 1/s to 10000/s"))
}

/// Reads `subject:NAME=FILE`, `TOPIC=FILE`, or a `FILE` for the only input.
fn subject_and_file<'a>(given: &'a str, inputs: &[InputTable]) -> Result<(String, &'a str), String> {
    let named = given.split_once('=').filter(|_| !Path::new(given).is_file()).and_then(|(name, path)| {
        let subject = name.strip_prefix("subject:").filter(|subject| !subject.is_empty()).map(str::to_owned);
        Some((subject.or_else(|| topic(name).ok().map(|_| format!("{name}-value")))?, path))
    });
    let only = inputs.as_array().map(|[input]| (format!("{}-value", input.topic), given));
    named.or(only).ok_or_else(|| {
        format!("--schema {given} names no topic; write --schema TOPIC=FILE, or --schema subject:NAME=FILE")
    })
}

impl Arguments {
    pub(super) fn trial_file(&self) -> Result<TrialFile, String> {
        let Some(path) = &self.file else { return TrialFile::parse(STANDARD) };
        let hint = if self.command.is_empty() && path.extension().is_none_or(|extension| extension != "toml")
        {
            "; put `--` before the command of the application"
        } else {
            ""
        };
        let text = FileLimit::SETTINGS.read_text(path).map_err(|error| match hint {
            "" => files::named(path, &error).to_string(),
            _ => format!(
                "cannot read {} as the file of a trial: {error}{hint}",
                missing_program(&path.to_string_lossy())
            ),
        })?;
        let mut file = TrialFile::parse(&text).map_err(|why| format!("{}: {why}{hint}", path.display()))?;
        for named in file
            .inputs
            .iter_mut()
            .flat_map(|input| [&mut input.records, &mut input.schema, &mut input.key_schema])
            .flatten()
        {
            *named = path.parent().unwrap_or(Path::new("")).join(&named);
        }
        Ok(file)
    }

    fn input_tables(&self, file: &TrialFile) -> Result<Vec<InputTable>, String> {
        let mut tables = file.inputs.clone();
        for (name, path) in pairs("--input", "TOPIC=FILE", &self.input)? {
            match tables.iter_mut().find(|table| table.topic == name) {
                Some(table) => table.records = Some(path.into()),
                None => tables.push(InputTable {
                    topic: name,
                    records: Some(path.into()),
                    ..InputTable::default()
                }),
            }
        }
        Ok(tables)
    }

    /// Gives each input the files that `--schema` names for it, and reads the schemas of all other subjects.
    fn other_schemas(&self, inputs: &mut [InputTable]) -> Result<BTreeMap<String, Schema>, String> {
        let mut files = BTreeMap::new();
        for given in &self.schema {
            let (subject, path) = subject_and_file(given, inputs)?;
            if let Some(first) = files.insert(subject.clone(), path) {
                return Err(format!(
                    "--schema gives {subject} both {first} and {path}; give only the file of the whole record, because the \
                     types that it uses are found in the files beside it"
                ));
            }
        }
        for input in inputs {
            for (part, file) in [("value", &mut input.schema), ("key", &mut input.key_schema)] {
                *file = files.remove(&format!("{}-{part}", input.topic)).map(PathBuf::from).or(file.take());
            }
        }
        files.into_iter().map(|(subject, path)| Ok((subject, Schema::read(Path::new(path))?))).collect()
    }

    fn input(&self, table: InputTable, is_ordered: bool) -> Result<Input, String> {
        let path = table
            .records
            .ok_or_else(|| format!("the input {0} has no records; add --input {0}=FILE", table.topic))?;
        let content = INPUT_FILE.read(&path).map_err(|error| files::named(&path, &error).to_string())?;
        let key = self.key.as_deref().or(table.key.as_deref()).unwrap_or(if is_ordered {
            "key-${k}"
        } else {
            "${n}"
        });
        let mut input = Input::new(topic(&table.topic)?, &content, key)
            .map_err(|why| format!("{}: {why}", path.display()))?;
        input.partitions = table.partitions.map_or(input.partitions, u32::cast_signed);
        input.interval = checked_rate(self.rate.or(table.interval).unwrap_or(input.interval), &table.topic)?;
        let schema = |path: Option<PathBuf>| path.map(|path| Schema::read(&path)).transpose();
        (input.schema, input.key_schema) = (schema(table.schema)?, schema(table.key_schema)?);
        input.json_encoding = self.json_encoding.or(table.json_encoding);
        self.headers(table.headers)?.iter().for_each(|(name, value)| input.add_header(name, value));
        Ok(input)
    }

    fn headers(&self, mut of_file: Vec<(String, String)>) -> Result<Vec<(String, String)>, String> {
        let given = pairs("--header", "NAME=TEMPLATE", &self.header)?;
        of_file.retain(|(name, _)| given.iter().all(|(other, _)| other != name));
        Ok([of_file, given].concat())
    }

    fn load(&self, file: &TrialFile) -> Result<Option<Load>, String> {
        let Some(text) = self.load.as_ref().or(file.load.command.as_ref()) else { return Ok(None) };
        let mut load = Load::new(text, &self.headers(file.load.headers.clone())?)
            .map_err(|why| format!("--load: {why}"))?;
        load.interval = checked_rate(self.rate.or(file.load.interval).unwrap_or(load.interval), "--load")?;
        Ok(Some(load))
    }

    fn services(&self, file: &TrialFile) -> Result<Vec<Service>, String> {
        let mut services = file.services.clone();
        for (name, line) in pairs("--service", "NAME=COMMAND", &self.service)? {
            match services.iter_mut().find(|service| service.name == name) {
                Some(service) if file.services.iter().any(|own| own.name == name) => {
                    service.command = Service::shell(&line);
                }
                Some(_) => {
                    return Err(format!(
                        "two services are named {name}; use --instances for several processes of one"
                    ));
                }
                None => services.push(Service { name, command: Service::shell(&line), ..Service::default() }),
            }
        }
        let command = if self.command.is_empty() { &file.app.command } else { &self.command };
        match (services.is_empty(), command.is_empty()) {
            (true, true) => return Err("there is no application; put its command after `--`, as in `tribunal try --input orders=orders.jsonl -- python billing.py`".to_owned()),
            (false, false) => return Err("there are named services and a command; give that one a name, too, with --service NAME=COMMAND".to_owned()),
            (true, false) => services.push(Service { name: Service::APP.to_owned(), command: command.clone(), ..Service::default() }),
            (false, true) => {}
        }
        let (given, count) = (
            Hooks {
                kill: self.kill.clone(),
                stop: self.stop.clone(),
                pause: self.pause.clone(),
                resume: self.resume.clone(),
            },
            services.len(),
        );
        for service in &mut services {
            service.instances = self.instances.or(service.instances).or(file.app.instances);
            service.hooks = given.clone().or(service.hooks.clone()).or(file.app.hooks.clone());
            let (name, is_plain) =
                (&service.name, |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
            let problem = match () {
                () if !(1..=NAME_BYTES_MAX).contains(&name.len()) || !name.bytes().all(is_plain) => {
                    return Err(format!(
                        "the name of a service has 1 to {NAME_BYTES_MAX} letters, digits, `-` and `_`; write --service NAME=COMMAND"
                    ));
                }
                () if name == Service::APP && count > 1 => {
                    "has the name that stands for all services; choose another"
                }
                () if service.command.is_empty() => "has no `command`",
                () if service.hooks.pause.is_some() != service.hooks.resume.is_some() => {
                    "needs both --pause and --resume, or neither"
                }
                () => continue,
            };
            return Err(format!("the service {name} {problem}"));
        }
        Ok(services)
    }

    pub(super) fn setup(&self, file: &TrialFile) -> Result<Setup, String> {
        let is_ordered = self.ordered || file.is_ordered;
        let (services, mut inputs) = (self.services(file)?, self.input_tables(file)?);
        let mut setup = Setup {
            services,
            schemas: self.other_schemas(&mut inputs)?,
            compatibility: self.compatibility.unwrap_or_default(),
            inputs: inputs
                .into_iter()
                .map(|table| self.input(table, is_ordered))
                .collect::<Result<_, _>>()?,
            load: self.load(file)?,
            topics: topics(&file.topics, &self.topic)?,
            outputs: topics(&file.outputs, &self.output)?,
            dead_letters: topics(&file.dead_letters, &self.dead_letters)?,
            processed: self.processed.clone().or_else(|| file.processed.clone()),
            check: self.check.clone().or_else(|| file.check.clone()),
            promise: self.promise.or(file.promise).unwrap_or_default(),
            is_ordered,
            patience: self.patience,
            start_timeout: self.start_timeout.unwrap_or(2 * self.patience),
            is_real_time: self.real_time,
            registry_port: 0,
            folder: self.out.clone(),
        };
        // Without a schema, that port may be the application's own.
        if setup.has_schemas() && self.port.is_none() {
            setup.registry_port = REGISTRY_PORT;
        }
        let (has_inputs, has_load) = (!setup.inputs.is_empty(), setup.load.is_some());
        let is_named_twice = |topic: &&TopicName| {
            setup.inputs.iter().any(|input| input.topic == **topic)
                || setup.outputs.contains(*topic) && setup.dead_letters.contains(*topic)
        };
        match setup.outputs.union(&setup.dead_letters).find(is_named_twice) {
            Some(topic) => Err(format!("{topic} can be only one of --input, --output and --dead-letters")),
            None if setup.instances().count() > INSTANCES_MAX as usize => {
                Err(format!("all services together can have {INSTANCES_MAX} instances"))
            }
            None if has_inputs && has_load => Err("give either --input or --load".to_owned()),
            None if !has_inputs && (is_ordered || self.key.is_some()) => {
                Err("--key and --ordered need --input TOPIC=FILE".to_owned())
            }
            None if !has_inputs && !has_load && (setup.processed.is_some() || !self.header.is_empty()) => {
                Err("there is no input; --processed and --header need --input TOPIC=FILE or --load COMMAND"
                    .to_owned())
            }
            None => Ok(setup),
        }
    }
}
