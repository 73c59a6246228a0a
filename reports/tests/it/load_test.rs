//! The page of a load test.

use std::collections::BTreeSet;

use tribunal_reports::render_load_test;
use tribunal_results::{LoadCurve, LoadPoint, LoadTest};

use crate::html::tags;

fn sample() -> LoadTest {
    let point = |offered: u64, carried, write| LoadPoint {
        offered,
        carried,
        samples: offered,
        write_ns: [write, write * 2, write * 3, write * 4, write * 5],
        read_p99_ns: 4_000_000,
    };
    let curve = |acks: &str, fsync: &str, most: u64, write| LoadCurve {
        values: vec![acks.to_owned(), fsync.to_owned()],
        points: [1_000, 2_000, 4_000].map(|offered| point(offered, offered.min(most), write)).to_vec(),
    };
    LoadTest {
        title: "What settings cost".to_owned(),
        load: "One producer".to_owned(),
        basis: vec!["Simulated <machines>".to_owned()],
        command: "cargo bench".to_owned(),
        settings: vec!["acks".to_owned(), "fsync".to_owned()],
        settings_of_lines: 1,
        quiet: 1_000,
        curves: vec![
            curve("0", "no", 4_000, 0),
            curve("all", "no", 2_500, 700_000),
            curve("0", "yes", 4_000, 0),
            curve("all", "yes", 900, 9_000_000),
        ],
    }
}

#[test]
fn a_chart_for_each_combination_that_is_no_line_and_every_drawing_described() {
    let page = render_load_test(&sample());
    let tags = tags(&page);
    let drawings: Vec<_> = tags.iter().enumerate().filter(|(_, tag)| tag.name == "svg").collect();
    let charts = drawings.iter().filter(|(_, tag)| tag.attributes.contains_key("role"));
    assert_eq!(charts.count(), 4, "fsync=no and fsync=yes, once for throughput and once for latency");
    for (index, svg) in drawings {
        let has = |child: &str| tags.iter().any(|tag| tag.name == child && tag.parent == Some(index));
        assert!(has("title") && has("desc"), "{:?}", svg.attributes);
    }
    let ids: Vec<&String> = tags.iter().filter_map(|tag| tag.attributes.get("id")).collect();
    assert_eq!(ids.iter().collect::<BTreeSet<_>>().len(), ids.len(), "every id is there once");
    assert!(page.contains("Simulated &lt;machines&gt;"), "text is escaped");
}

#[test]
fn the_answer_has_the_best_of_each_line() {
    let page = render_load_test(&sample());
    assert!(page.contains("acks=all: 2500</strong> with fsync=no"), "{page}");
    assert!(page.contains("acks=0: more than 4000</strong> with fsync=no"), "{page}");
}
