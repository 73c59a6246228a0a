//! Input at and past the limits: a clear refusal, without reading it all.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Output, Stdio};

use crate::command::{done, folder, refused, tribunal};

const SCENARIO: &str = r#"
format = 1
name = "Limits"
run = { duration = "2s", seeds = 1 }
topic.orders = { partitions = 1, replication = 3 }
producer.shop = { topic = "orders", rate = "50/s" }
"#;

/// A shell with 4 GB of address space, in which `$0` is the command.
fn shell(folder: &Path, script: &str) -> Command {
    let mut shell = Command::new("sh");
    shell
        .args(["-c", &format!("ulimit -v 4000000 && {script}"), env!("CARGO_BIN_EXE_tribunal")])
        .current_dir(folder);
    shell
}

/// What a script says that ends with exit code 2.
fn refusal(folder: &Path, script: &str) -> String {
    let Output { status, stderr, .. } = shell(folder, script).output().expect("sh runs");
    let said = String::from_utf8_lossy(&stderr).split_whitespace().collect::<Vec<_>>().join(" ");
    assert_eq!(status.code(), Some(2), "{script}: {said}");
    said
}

/// A file of zeros that takes no space on the disk.
fn sparse(folder: &Path, name: &str, bytes: u64) {
    File::create(folder.join(name)).and_then(|file| file.set_len(bytes)).expect("a file");
}

fn write(folder: &Path, name: &str, text: &str) {
    fs::write(folder.join(name), text).expect("written");
}

/// Each command, and the file that it reads.
const READERS: &[(&str, &str)] = &[
    ("check input.toml", "input.toml"),
    ("check includes.toml", "input.toml"),
    ("trial --producer input.properties", "input.properties"),
    ("new n --broker input.properties", "input.properties"),
    ("replay input.html", "input.html"),
    ("shrink input.json", "input.json"),
    ("compare input.json input.json", "input.json"),
    ("merge .", "shard-1-of-1.jsonl.gz"),
    ("replay shard-1-of-1.jsonl.gz", "shard-1-of-1.jsonl.gz"),
    ("serve --port 0 --properties input.properties", "input.properties"),
    ("serve --port 0 --config input.properties", "input.properties"),
    ("serve --port 0 --config provided.properties", "input.secrets"),
    ("serve --port 0 --data .", "controllers"),
];

/// Runs every reader on a file that `make` makes, and expects the text that it returns.
fn every_reader_refuses(name: &str, make: impl Fn(&Path, &str) -> &'static str) {
    for (command, file) in READERS {
        let folder = folder(name);
        write(&folder, "includes.toml", &format!("include = [\"input.toml\"]{SCENARIO}"));
        let provided = "config.providers=file\n\
            config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
            num.partitions=${file:input.secrets:partitions}\n";
        write(&folder, "provided.properties", provided);
        let expected = make(&folder, file);
        let said = refusal(&folder, &format!("exec \"$0\" {command}"));
        assert!(said.contains(file) && said.contains(expected), "{command}: {said}");
        fs::remove_dir_all(folder).expect("removed");
    }
}

#[test]
fn a_file_one_byte_over_its_limit_is_refused() {
    every_reader_refuses("too-large", |folder, file| {
        let (limit, expected) = match file.rsplit('.').next() {
            Some("toml" | "properties") => (256 << 10, "larger than 256 KiB"),
            Some("secrets") => (1 << 20, "larger than 1 MiB"),
            Some("html" | "json") => (512 << 20, "larger than 512 MiB"),
            Some("gz") => (64 << 30, "larger than 64 GiB"),
            _ => (64 << 10, "larger than 64 KiB"),
        };
        sparse(folder, file, limit + 1);
        expected
    });
}

#[test]
fn a_device_is_refused() {
    every_reader_refuses("device", |folder, file| {
        std::os::unix::fs::symlink("/dev/zero", folder.join(file)).expect("a link");
        "not a regular file"
    });
}

#[test]
fn a_pipe_without_a_writer_is_refused() {
    let bench = "bench --bootstrap 127.0.0.1:1 --yes";
    let commands = [
        format!("{bench} --client pipe"),
        format!("{bench} --client trust.properties"),
        format!("{bench} --client provided.properties"),
        format!("{bench} limits.toml --hooks pipe"),
        format!("{bench} --driver pipe workload.yaml"),
        format!("{bench} --profile pipe"),
        "try --port 0 --input orders=pipe -- true".to_owned(),
        "try --port 0 --input orders=orders.jsonl --schema pipe.avsc -- true".to_owned(),
        "serve --port 0 --config pipe".to_owned(),
        "mirror pipe".to_owned(),
        "replay pipe".to_owned(),
    ];
    std::thread::scope(|threads| {
        for (index, command) in commands.iter().enumerate() {
            threads.spawn(move || {
                let folder = folder(&format!("no-writer-{index}"));
                write(&folder, "limits.toml", SCENARIO);
                write(&folder, "orders.jsonl", "{\"id\": 1}\n");
                write(
                    &folder,
                    "workload.yaml",
                    "name: a\ntopics: 1\npartitionsPerTopic: 1\nmessageSize: 100\nproducerRate: 10\n",
                );
                write(&folder, "trust.properties", "security.protocol=SSL\nssl.truststore.location=pipe\n");
                let provided = "config.providers=file\n\
                    config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
                    security.protocol=${file:pipe:protocol}\n";
                write(&folder, "provided.properties", provided);
                let said =
                    refusal(&folder, &format!("mkfifo pipe pipe.avsc && exec timeout 60 \"$0\" {command}"));
                let names_the_cause =
                    said.contains("no process writes to") || said.contains("not a regular file");
                assert!(said.contains("pipe") && names_the_cause, "{command}: {said}");
            });
        }
    });
}

#[test]
fn a_byte_that_is_not_utf_8_is_refused_in_a_password_but_not_in_a_setting_that_is_ignored() {
    let folder = folder("latin-1");
    let file =
        b"# f\xfcr\nshop.greeting=Gr\xfc\xdfe\nsecurity.protocol=SASL_PLAINTEXT\nsasl.password=hunt\xfcr\n";
    fs::write(folder.join("client.properties"), file).expect("written");
    let said = refusal(&folder, "exec \"$0\" bench --bootstrap 127.0.0.1:1 --yes --client client.properties");
    assert!(said.contains("client.properties: line 4: the value has a byte that is not UTF-8"), "{said}");
    assert!(said.contains("`\\u00fc`") && !said.contains("hunt"), "{said}");
}

#[test]
fn a_file_at_its_limit_is_read() {
    let folder = folder("at-the-limit");
    write(&folder, "full.toml", &format!("{SCENARIO}{}", "#".repeat((256 << 10) - SCENARIO.len())));
    done(&folder, "check full.toml");
}

#[test]
fn a_pipe_is_read_up_to_the_limit() {
    let folder = folder("pipes");
    let serve = "\"$0\" serve --port 0 --config /dev/null --config /dev/stdin";
    let said = refusal(&folder, &format!("echo num.partitions=many | {serve}"));
    assert!(said.contains("/dev/stdin") && said.contains("num.partitions"), "{said}");
    for endless in [format!("yes '#' | {serve}"), "yes '#' | \"$0\" check -".to_owned()] {
        assert!(refusal(&folder, &endless).contains("larger than 256 KiB"), "{endless}");
    }
    write(&folder, "small.toml", SCENARIO);
    let piped =
        "ln -s /dev/stdin piped.json && \"$0\" run small.toml --json --no-report | \"$0\" replay piped.json";
    let output = shell(&folder, piped).output().expect("sh runs");
    assert!(String::from_utf8_lossy(&output.stdout).contains("replay   identical"), "{output:?}");
}

#[test]
#[ignore = "compresses and unpacks half a gigabyte"]
fn a_small_file_that_unpacks_past_the_limit_is_refused() {
    let folder = folder("unpacked");
    let opening = r#"<script type="application/octet-stream+gzip+base64" id="artifact">"#;
    let make = format!(
        "head -c 513M /dev/zero | gzip -1 > shard.gz && (echo '{opening}'; base64 -w 0 shard.gz; echo '</script>') > report.html"
    );
    assert!(shell(&folder, &make).status().expect("sh runs").success());
    for file in ["shard.gz", "report.html"] {
        assert!(refusal(&folder, &format!("\"$0\" replay {file}")).contains("larger than 512 MiB"), "{file}");
    }
}

#[test]
fn a_shard_that_claims_more_seeds_than_a_campaign_can_have_is_refused() {
    let folder = folder("shard-seeds");
    write(&folder, "small.toml", SCENARIO);
    done(&folder, "run small.toml --shard 1/1 --out .");
    for range in ["0,18446744073709551615", "1,1000001", "9,1"] {
        let script = format!(
            "gzip -dc shard-1-of-1.jsonl.gz | sed '1s/\"Range\":.1,1./\"Range\":[{range}]/' | gzip > changed.gz && \"$0\" merge changed.gz"
        );
        assert!(refusal(&folder, &script).contains("its header is corrupt"), "{range}");
    }
}

/// Merged again for each mention, the last file would be merged 30 to the power of 12 times.
#[test]
fn a_file_that_is_included_again_and_again_is_merged_once() {
    let folder = folder("include-again");
    let include = |level: usize| {
        let names = format!("\"a{level}.toml\", \"b{level}.toml\", ").repeat(15);
        format!("include = [{names} \"a{level}.toml\"]\n")
    };
    write(&folder, "main.toml", &format!("{}{SCENARIO}", include(1)));
    for level in 1..=12 {
        for (name, brokers) in [("a", 4), ("b", 5)] {
            let text = if level < 12 { include(level + 1) } else { format!("cluster.brokers = {brokers}") };
            write(&folder, &format!("{name}{level}.toml"), &text);
        }
    }
    assert!(done(&folder, "check main.toml").contains("4 brokers"), "the last mention wins");
}

#[test]
fn a_file_name_with_many_references_is_not_expanded_for_every_combination() {
    let folder = folder("references");
    let axes: String = (0..40).map(|axis| format!("a{axis} = [\"x\", \"y\"]\n")).collect();
    let name: String = (0..40).map(|axis| format!("${{a{axis}}}")).collect();
    write(&folder, "main.toml", &format!("{SCENARIO}cluster.properties-file = \"{name}\"\n[matrix]\n{axes}"));
    assert!(refusal(&folder, "\"$0\" check main.toml").contains("more than 256 combinations"));
}

#[test]
fn a_campaign_takes_no_memory_for_the_seeds_that_it_has_not_run() {
    let folder = folder("many-seeds");
    let values: Vec<u32> = (1..=16).collect();
    let config = r#"rate = "50/s", config = { "linger.ms" = "${a}", "retry.backoff.ms" = "${b}" }"#;
    let scenario = SCENARIO.replace("seeds = 1", "seeds = 1000000").replace(r#"rate = "50/s""#, config);
    write(&folder, "many.toml", &format!("{scenario}matrix = {{ a = {values:?}, b = {values:?} }}\n"));
    for more in ["--out report", "--shard 1/1 --out shards"] {
        // One gigabyte would not hold four bytes for each of the 256 million runs.
        let script = format!("ulimit -v 1000000 && exec \"$0\" run many.toml --jobs 1 {more}");
        let mut child =
            shell(&folder, &script).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("sh runs");
        let mut said = BufReader::new(child.stderr.take().expect("a pipe")).lines().map_while(Result::ok);
        // It handles the signal from here on, and prepares the campaign before it looks at it.
        assert!(said.any(|line| line.contains("this will take about")), "{more}");
        assert!(
            Command::new("kill")
                .args(["-TERM", &child.id().to_string()])
                .status()
                .expect("kill runs")
                .success()
        );
        let rest: Vec<String> = said.collect();
        assert_eq!(child.wait().expect("it ends").code(), Some(130), "{more}: {rest:?}");
    }
    assert!(fs::metadata(folder.join("report/run.json")).expect("written").len() < 20 << 20);
    let said = refusal(&folder, "ulimit -v 1000000 && \"$0\" merge shards");
    assert!(said.contains("incomplete shards: 1/1"), "{said}");
}

#[test]
fn a_very_long_word_is_neither_compared_nor_repeated() {
    let said = refused(&folder("long-word"), &format!("explain {}", "a".repeat(100_000)));
    assert!(said.contains("no entry for `aaa") && said.len() < 300, "{said}");
    assert_eq!(tribunal_engine::config::nearest::nearest(&"a".repeat(300), [&*"a".repeat(299)]), None);
}

#[test]
fn explain_and_the_schema_state_the_limits_that_check_enforces() {
    let folder = folder("stated");
    let schema = done(&folder, "schema");
    let matrix = |count: u32| format!("matrix.a = {:?}\nname", (0..count).collect::<Vec<_>>());
    type Write<'a> = &'a dyn Fn(u32) -> String;
    let cases: [(&str, u32, &str, Write<'_>); 7] = [
        ("T010", 1_000_000, "seeds = 1", &|count| format!("seeds = {count}")),
        ("T021", 256, "name", &matrix),
        ("T010", 99, "name", &|count| format!("cluster.brokers = {count}\nname")),
        ("T010", 10_000, "partitions = 1", &|count| format!("partitions = {count}")),
        ("T010", 1_000, "rate", &|count| format!("count = {count}, rate")),
        ("T010", 1_000_000, "50/s", &|count| format!("{count}/s")),
        ("T010", 744, "2s", &|count| format!("{count}h")),
    ];
    for (code, max, from, to) in cases {
        let check = |count: u32| {
            write(&folder, "at.toml", &SCENARIO.replace(from, &to(count)));
            tribunal(&folder, "check at.toml --quiet")
        };
        assert!(check(max).status.success(), "{}", to(max));
        assert!(String::from_utf8_lossy(&check(max + 1).stderr).contains(code), "{}", to(max + 1));
        let unit = ["/s", "h"].into_iter().find(|unit| to(max).ends_with(unit)).unwrap_or_default();
        for word in [code, "limits"] {
            assert!(
                done(&folder, &format!("explain {word}")).contains(&format!(" {max}{unit}  ")),
                "{word}: {max}"
            );
        }
        assert!(schema.contains(&format!("at most {max}{unit}\"")), "{max}{unit}");
    }
}
