//! What the output names can be found again: files and lines, and words for `explain`.

use std::fs;

use super::command::{done, folder, tribunal};

#[test]
fn an_included_expectation_is_shown_with_its_own_file_and_line() {
    let folder = folder("included-expectation");
    let base = "format = 1\nname = \"Base\"\nexpect = [{ that = \"acked < 1\" }]\nrun.duration = \"2s\"\n\
                topic.orders.partitions = 1\nproducer.shop = { topic = \"orders\", rate = \"5/s\" }\n";
    fs::write(folder.join("base.toml"), base).expect("written");
    fs::write(folder.join("top.toml"), "format = 1\ninclude = [\"base.toml\"]\n").expect("written");
    assert!(done(&folder, "check top.toml").contains("(base.toml line 3)"));
    let run = tribunal(&folder, "run top.toml --seed 1 --no-advice --no-report --junit junit.xml");
    assert!(String::from_utf8_lossy(&run.stdout).contains("  base.toml:3  "), "{run:?}");
    assert!(
        fs::read_to_string(folder.join("junit.xml")).expect("written").contains("expected at base.toml:3")
    );
}

#[test]
fn explain_accepts_what_the_output_and_java_clients_show() {
    let folder = folder("explain-as-shown");
    for (word, entry) in [
        ("One record per offset", "offset-means-one-record  guarantee"),
        ("NotEnoughReplicasException", "NOT_ENOUGH_REPLICAS  Kafka error code 19"),
        ("p0#12", "record  term"),
        ("leader-crash", "leader-crash  built-in scenario"),
        ("museum", "scenario  term"),
    ] {
        assert!(done(&folder, &format!("explain {word}")).starts_with(entry), "{word}");
    }
}
