//! What the scenarios of the library recommend. `.ci/full` compares every row of `sim/tests/headlines.tsv` with a run.

use std::path::Path;

use tribunal_scenario::load;

use crate::command::{done, folder};

const TABLE: &str = include_str!("../../../tests/headlines.tsv");

fn expected(scenario: &str) -> Option<&'static str> {
    TABLE.lines().find_map(|line| line.strip_prefix(scenario)?.strip_prefix('\t'))
}

#[test]
fn every_scenario_that_compares_variants_has_an_expected_headline() {
    let mut compared = 0;
    for directory in ["", "museum"] {
        let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios").join(directory).read_dir();
        for file in files.expect("the library").map(|file| file.expect("an entry").path()) {
            let Some(name) = file.file_name().and_then(|name| name.to_str()?.strip_suffix(".toml")) else {
                continue;
            };
            let (scenario, _) = load(&file).expect("valid");
            assert_eq!(expected(name).is_some(), scenario.variants.len() > 1, "{name}");
            compared += usize::from(scenario.variants.len() > 1);
        }
    }
    assert_eq!(compared, TABLE.lines().filter(|line| !line.starts_with('#')).count());
}

#[test]
fn the_protocol_that_stops_its_members_most_is_not_recommended() {
    let said = done(&folder("eager-gap"), "run eager-gap --seed 1 --no-advice --no-report");
    let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.contains(expected("eager-gap").expect("a row")), "{said}");
}

#[test]
fn the_member_that_was_paused_is_the_one_that_lost_the_partition() {
    let command =
        "run exactly-once --variant commit=after-processing --seed 1 --no-advice --no-report --json";
    let json = done(&folder("roles"), command);
    assert!(json.contains("Fault hang (pause) hits client billing-2."));
    let cause = "billing-2 receives the same record, because it has not yet noticed that it lost the partition to billing-1";
    assert!(json.contains(cause) && !json.contains("billing-1 lost the partition"));
}
