//! A file of Prometheus rules, and what of each rule can be evaluated on our series.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_exporter::production::{self, NODE_LABELS};
use tribunal_settings::yaml::{self, Node};

use crate::Error;
use crate::promql::{self, Selector};
use crate::scrapes::{ROLE, UP};

/// The most rules in all files together.
pub const RULES_MAX: usize = 2_000;
/// A group with a longer `interval` is not evaluated.
pub const GROUP_INTERVAL_MAX: Duration = Duration::from_secs(600);

/// Labels whose values are those of a real cluster. Matchers on other labels describe a deployment.
const LABELS: [&str; 6] = ["topic", "partition", "consumergroup", "alertname", "alertstate", "le"];
/// Prometheus's own series of alerts.
const ALERTS: [&str; 2] = ["ALERTS", "ALERTS_FOR_STATE"];
/// Programs beside Kafka whose jobs often have its name.
const NOT_BROKERS: [&str; 6] = ["exporter", "connect", "mirror", "bridge", "zookeeper", "registry"];

/// An alerting rule or a recording rule.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rule {
    pub(crate) name: String,
    pub(crate) is_alert: bool,
    pub(crate) file: String,
    pub(crate) line: usize,
    pub(crate) expr: String,
    /// `for` and `keep_firing_for`, as written.
    pub(crate) durations: BTreeMap<&'static str, String>,
    pub(crate) for_ns: u64,
    /// The `interval` of its group, in whole seconds.
    pub(crate) interval_ns: Option<u64>,
    /// The longest such interval of the recording rules that it reads, or 0.
    pub(crate) recorded_every_ns: u64,
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) annotations: BTreeMap<String, String>,
    /// The expression without matchers that describe a deployment.
    pub(crate) adapted: String,
    /// Its selectors of scraped metrics: the metric, and the adapted text.
    pub(crate) selectors: Vec<(String, String)>,
    /// Each range of its selectors: the metric, the length, and how many samples it needs.
    pub(crate) ranges: Vec<(String, u64, u64)>,
    /// The recording rules that it reads, by name.
    pub(crate) recorded: Vec<String>,
    /// Its longest range and offset, or those of a recording rule that it reads.
    pub(crate) range_ns: u64,
    pub(crate) offset_ns: u64,
    /// Why it cannot be evaluated.
    pub(crate) unusable: Option<String>,
}

impl Rule {
    /// Whether it reads a metric that stands still without load, or a recording rule, which may.
    pub(crate) fn reads_traffic(&self) -> bool {
        let is_of_traffic =
            |metric: &str| metric.contains("_brokertopicmetrics_") || metric.ends_with("_current_offset");
        !self.recorded.is_empty() || self.selectors.iter().any(|(metric, _)| is_of_traffic(metric))
    }

    /// Whether it can see what happened between two scrapes, as with a counter.
    pub(crate) fn looks_back(&self) -> bool {
        self.range_ns > 0 || self.offset_ns > 0 || self.recorded_every_ns > 0
    }

    pub(crate) fn invalid(&self, problem: String) -> Error {
        Error::Invalid { file: self.file.clone(), line: self.line, problem }
    }
}

/// The rules of some files.
#[derive(Clone, Debug)]
pub struct Rules {
    pub(crate) all: Vec<Rule>,
    pub(crate) ignored_matchers: BTreeSet<String>,
}

impl Rules {
    /// Reads rule files of Prometheus, or `PrometheusRule` resources, each with its name and its text.
    /// [`check`](crate::check) validates the expressions.
    ///
    /// # Errors
    /// [`Error::Invalid`] if a text is neither, or none has an alerting rule.
    pub fn read(files: &[(&str, &str)]) -> Result<Rules, Error> {
        let mut all = Vec::new();
        for (file, text) in files {
            all.extend(of_file(file, text).map_err(|(line, problem)| Error::Invalid {
                file: (*file).to_owned(),
                line,
                problem,
            })?);
        }
        if let Some(extra) = all.get(RULES_MAX) {
            return Err(extra.invalid(format!("at most {RULES_MAX} rules can be evaluated")));
        }
        if let Some(first) = all.first().filter(|_| all.iter().all(|rule| !rule.is_alert)) {
            return Err(first.invalid(
                "there are only recording rules; pass the alerting rules with another --alerts".to_owned(),
            ));
        }
        let mut rules = Rules { all, ignored_matchers: BTreeSet::new() };
        rules.adapt();
        Ok(rules)
    }

    fn adapt(&mut self) {
        let recordings = || self.all.iter().filter(|rule| !rule.is_alert);
        let recorded: BTreeSet<String> = recordings().map(|rule| rule.name.clone()).collect();
        let mut ignored = Vec::new();
        let adapted = self.all.iter().map(|rule| {
            // Rules add labels to what they record, also with `label_replace`.
            let is_added = |label: &str| {
                self.all.iter().any(|rule| rule.labels.contains_key(label))
                    || recordings().any(|rule| rule.expr.contains(&format!("\"{label}\"")))
            };
            let (rule, matchers) = adapted(rule, &recorded, &is_added);
            ignored.push(matchers);
            rule
        });
        self.all = adapted.collect();
        let own =
            self.all.iter().enumerate().filter_map(|(index, rule)| Some((index, rule.unusable.clone()?)));
        for (index, why) in self.with_dependents(own.collect()) {
            self.all[index].unusable = Some(why);
        }
        for index in 0..self.all.len() {
            for source in self.sources(index) {
                self.all[index].range_ns = self.all[index].range_ns.max(self.all[source].range_ns);
                self.all[index].offset_ns = self.all[index].offset_ns.max(self.all[source].offset_ns);
                let every = self.all[source].interval_ns.unwrap_or(0);
                self.all[index].recorded_every_ns = self.all[index].recorded_every_ns.max(every);
            }
        }
        let usable = self.all.iter().zip(ignored).filter(|(rule, _)| rule.unusable.is_none());
        self.ignored_matchers = usable.flat_map(|(_, matchers)| matchers).collect();
    }

    /// The recording rules that a rule reads, directly or not.
    pub(crate) fn sources(&self, index: usize) -> BTreeSet<usize> {
        let (mut found, mut open) = (BTreeSet::new(), vec![index]);
        while let Some(reader) = open.pop() {
            let names = &self.all[reader].recorded;
            let read =
                self.all.iter().enumerate().filter(|(_, rule)| !rule.is_alert && names.contains(&rule.name));
            open.extend(read.map(|(index, _)| index).filter(|index| found.insert(*index)));
        }
        found
    }

    /// Rules that cannot be evaluated and why, together with those that read them.
    pub(crate) fn with_dependents(&self, own: BTreeMap<usize, String>) -> BTreeMap<usize, String> {
        let inherited = (0..self.all.len()).filter_map(|index| {
            let (source, why) =
                self.sources(index).into_iter().find_map(|source| Some((source, own.get(&source)?)))?;
            Some((index, format!("it needs the recording rule {}, and {why}", self.all[source].name)))
        });
        let mut all: BTreeMap<usize, String> = inherited.collect();
        all.extend(own);
        all
    }

    /// The name of a rule, with its line if another has the same.
    pub(crate) fn title(&self, index: usize) -> String {
        let rule = &self.all[index];
        let namesakes = self.all.iter().filter(|other| other.name == rule.name).count();
        if namesakes > 1 { format!("{} (line {})", rule.name, rule.line) } else { rule.name.clone() }
    }

    /// The rules that can be evaluated, with their indexes.
    pub(crate) fn usable(&self) -> impl Iterator<Item = (usize, &Rule)> {
        self.all.iter().enumerate().filter(|(_, rule)| rule.unusable.is_none())
    }
}

/// An error has its line.
fn of_file(file: &str, text: &str) -> Result<Vec<Rule>, (usize, String)> {
    let documents = yaml::parse(text).map_err(|problem| (problem.line, problem.message))?.documents;
    let listed = documents.iter().filter_map(|document| document.get("items")).flat_map(Node::items);
    let groups =
        documents.iter().chain(listed).filter_map(|one| one.get("groups").or_else(|| one.get("spec/groups")));
    let mut rules = Vec::new();
    for group in groups.flat_map(Node::items) {
        let interval_ns = interval_ns(group)?;
        let unusable = (interval_ns.map(Duration::from_nanos) > Some(GROUP_INTERVAL_MAX)).then(|| {
            format!("the `interval` of its group is longer than {} s", GROUP_INTERVAL_MAX.as_secs())
        });
        for node in group.get("rules").into_iter().flat_map(Node::items) {
            let rule = rule(file, node).map_err(|problem| (node.line, problem))?;
            rules.push(Rule { interval_ns, unusable: unusable.clone(), ..rule });
        }
    }
    if rules.is_empty() {
        return Err((
            1,
            "no rule found; expected a Prometheus rule file with `groups:`, or a PrometheusRule".to_owned(),
        ));
    }
    Ok(rules)
}

/// As in Prometheus, 0 is the default.
fn interval_ns(group: &Node) -> Result<Option<u64>, (usize, String)> {
    let Some(node) = group.get("interval") else { return Ok(None) };
    let interval =
        node.text().and_then(promql::duration_ns).and_then(|ns| ns.checked_next_multiple_of(1_000_000_000));
    let problem = || (node.line, "the `interval` of a group must be a duration such as 30s or 1m".to_owned());
    Ok(Some(interval.ok_or_else(problem)?).filter(|interval| *interval > 0))
}

fn rule(file: &str, node: &Node) -> Result<Rule, String> {
    const KEYS: [&str; 7] = ["alert", "record", "expr", "for", "keep_firing_for", "labels", "annotations"];
    if let Some((key, _)) = node.pairs().iter().find(|(key, _)| !KEYS.contains(&key.as_str())) {
        return Err(format!("a rule has no key `{key}`; its keys are {}", KEYS.join(", ")));
    }
    let maps = ["labels", "annotations"].map(|key| node.get(key).map_or(&[][..], Node::pairs));
    let scalars = node.pairs().iter().filter(|(key, _)| key != "labels" && key != "annotations");
    let mut scalars = scalars.chain(maps.into_iter().flatten());
    if let Some((key, _)) = scalars.find(|(_, value)| !value.pairs().is_empty() || !value.items().is_empty())
    {
        return Err(format!("the value of `{key}` must be text; if the file is a template, render it first"));
    }
    let [labels, annotations] = maps.map(|pairs| {
        pairs.iter().filter_map(|(name, value)| Some((name.clone(), value.text()?.to_owned()))).collect()
    });
    let name = match (node.text_at("alert"), node.text_at("record")) {
        (Some(name), None) | (None, Some(name)) => name,
        _ => return Err("a rule needs either `alert` or `record`".to_owned()),
    };
    // Every message shows it, on one line.
    let escaped = |c: char| if c.is_control() { c.escape_default().collect() } else { c.to_string() };
    let name: String = name.chars().map(escaped).collect();
    let expr = node.text_at("expr").ok_or_else(|| format!("rule {name} has no `expr`"))?;
    let written = |key: &'static str| Some((key, node.text_at(key)?.to_owned()));
    let durations: BTreeMap<_, _> = ["for", "keep_firing_for"].into_iter().filter_map(written).collect();
    if let Some((key, text)) = durations.iter().find(|(_, text)| promql::duration_ns(text).is_none()) {
        return Err(format!("rule {name}: `{key}: {text}` is not a duration such as 30s or 5m"));
    }
    Ok(Rule {
        name,
        is_alert: node.text_at("alert").is_some(),
        line: node.line,
        expr: expr.to_owned(),
        for_ns: durations.get("for").and_then(|text| promql::duration_ns(text)).unwrap_or(0),
        durations,
        labels,
        annotations,
        file: file.to_owned(),
        ..Rule::default()
    })
}

/// The rule with what it reads, and the matchers that were removed from it.
fn adapted(rule: &Rule, recorded: &BTreeSet<String>, is_added: &dyn Fn(&str) -> bool) -> (Rule, Vec<String>) {
    let reads = promql::scan(&rule.expr);
    let mut rule = Rule { range_ns: reads.range_ns, offset_ns: reads.offset_ns, ..rule.clone() };
    let (mut copied, mut removed) = (0, Vec::new());
    // The expression may add a label itself, with `label_replace`.
    let mut labels = reads.labels;
    labels.retain(|label| !is_added(label) && !rule.expr.contains(&format!("\"{label}\"")));
    for Selector { at, metric: name, matchers, range } in reads.selectors {
        let is_derived = recorded.contains(&name) || ALERTS.contains(&name.as_str());
        rule.ranges.extend(range.map(|(length, samples)| (name.clone(), length, samples)));
        let (kept, ignored): (Vec<_>, Vec<_>) = matchers
            .into_iter()
            .partition(|(label, _)| LABELS.contains(&label.as_str()) || is_derived && is_added(label));
        labels.extend(ignored.iter().map(|(label, _)| label.clone()));
        let [mut kept, ignored] =
            [kept, ignored].map(|all| all.into_iter().map(|(_, text)| text).collect::<Vec<_>>());
        let role = (name == UP).then(|| role(&ignored));
        kept.extend(role.flatten().map(|role| format!("{ROLE}=~\".*{role}.*\"")));
        let text = if kept.is_empty() { name.clone() } else { format!("{name}{{{}}}", kept.join(",")) };
        rule.adapted.extend([&rule.expr[copied..at.start], &text]);
        copied = at.end;
        if is_derived {
            rule.recorded.push(name);
        } else if name.is_empty() {
            rule.unusable.get_or_insert_with(|| "it has a selector without a metric name".to_owned());
        } else if role == Some(None) {
            let why = || {
                format!("it reads up{{{}}}, which does not appear to select Kafka nodes", ignored.join(", "))
            };
            rule.unusable.get_or_insert_with(why);
        } else if name == UP || production::metric_names().any(|known| known == name) {
            rule.selectors.push((name, text));
        } else {
            rule.unusable.get_or_insert_with(|| unknown(&name));
        }
        removed.extend(ignored);
    }
    rule.adapted.push_str(&rule.expr[copied..]);
    if let Some(label) = labels.iter().find(|label| NODE_LABELS.contains(&label.as_str())) {
        rule.unusable.get_or_insert_with(|| {
            format!("Strimzi's exporter rules give these metrics no label `{label}`; a node's series have `instance` and `pod`")
        });
    }
    (rule, removed)
}

/// Why a rule with this metric cannot be evaluated, and the one that it probably means.
fn unknown(metric: &str) -> String {
    let plain = |name: &str| name.to_lowercase().replace('_', "");
    let likeness = |known: &str| strsim::normalized_levenshtein(&plain(metric), &plain(known));
    let nearest =
        production::metric_names().chain([UP]).max_by(|one, other| likeness(one).total_cmp(&likeness(other)));
    match nearest.filter(|nearest| likeness(nearest) >= 0.8) {
        Some(nearest) => format!(
            "the metric {metric} is not among the simulated ones of Strimzi and Kafka Exporter; the nearest is {nearest}"
        ),
        None => format!("Tribunal does not have the metric {metric}"),
    }
}

/// Every target of Prometheus has `up`, so only its matchers tell which are meant: brokers, controllers, all nodes (the empty
/// text), or something else.
fn role(matchers: &[String]) -> Option<&'static str> {
    let split = matchers.iter().filter_map(|matcher| matcher.split_once(['"', '\'', '`']));
    let (excluding, including): (Vec<_>, Vec<_>) = split.partition(|(start, _)| start.contains('!'));
    let joined = |all: &[(&str, &str)]| {
        all.iter().map(|(start, value)| format!("{start}{value}")).collect::<String>().to_lowercase()
    };
    let (excluded, text) = (joined(&excluding), joined(&including));
    // Other systems have brokers, too.
    let is_only_role = |(_, value): &(&str, &str)| {
        let mut words =
            value.split(|c: char| !c.is_ascii_alphabetic()).map(|word| word.trim_end_matches('s'));
        value.contains("broker") && words.all(|word| ["", "broker", "controller"].contains(&word))
    };
    let is_excluded = (excluded.contains("kafka") || excluded.contains("broker"))
        && !NOT_BROKERS.into_iter().any(|other| excluded.contains(other));
    if is_excluded || !(text.contains("kafka") || including.iter().any(is_only_role)) {
        return matchers.is_empty().then_some("");
    }
    let has = |word: &str| text.contains(word);
    match (has("kafka"), has("broker"), has("controller")) {
        _ if NOT_BROKERS.into_iter().any(has) => None,
        (_, true, true) => Some(""),
        (true, false, true) => Some("controller"),
        (true, _, false) | (_, true, false) => Some("broker"),
        (false, false, _) => None,
    }
}
