//! Which machines a target stands for.

use tribunal_sim::evidence::view::ClusterEventKind;

use super::{ORDERS, ran};

const FIVE: &str = r#"cluster = { brokers = 5, racks = ["a", "b"] }"#;

/// The nodes that were paused.
fn paused(target: &str) -> Vec<i32> {
    let fault = format!(r#"fault.f = {{ at = "1s", for = "100ms", action = "pause", target = "{target}" }}"#);
    let ran = ran(&[&ORDERS.replace("6s", "2s"), FIVE, &fault]);
    let paused = ran
        .run
        .view
        .cluster_events
        .iter()
        .filter(|cluster_event| cluster_event.what == ClusterEventKind::Paused);
    let mut nodes: Vec<i32> = paused.filter_map(|cluster_event| Some(cluster_event.node?.0)).collect();
    nodes.sort_unstable();
    nodes
}

#[test]
fn a_controller_is_named_by_its_number_or_its_id() {
    assert_eq!((paused("controller 2"), paused("controller 102")), (vec![101], vec![102]));
}

#[test]
fn a_minority_is_just_under_half_and_a_majority_just_over() {
    let counts = |target| {
        let nodes = paused(target);
        let brokers = nodes.iter().filter(|node| **node < 100).count();
        (brokers, nodes.len() - brokers)
    };
    let targets = ["minority", "majority", "minority(all-controllers)", "majority(all-controllers)"];
    assert_eq!(targets.map(counts), [(2, 0), (3, 0), (0, 1), (0, 2)]);
}

#[test]
fn except_leaves_machines_out() {
    assert_eq!(paused("all-brokers except leader(orders/0)"), [2, 3, 4, 5]);
    assert_eq!(paused("rack a except all-controllers"), [1, 3, 5]);
}

#[test]
fn a_rack_has_its_brokers_controllers_and_clients_and_only_nodes_have_disks() {
    let hit = |fault: &str| {
        let placed = ORDERS.replace("6s", "2s").replace("rate =", r#"rack = "b", rate ="#);
        ran(&[&placed, FIVE, &format!(r#"fault.f = {{ at = "1s", for = "100ms", {fault} }}"#)])
            .hit()
            .join(", ")
    };
    let nodes = "broker 2, broker 4, controller 101";
    for fault in [
        r#"action = "crash", target = "rack b""#,
        r#"action = "partition", side-a = "rack b", side-b = "rest""#,
    ] {
        assert_eq!(hit(fault), format!("{nodes}, client shop-0"));
    }
    assert_eq!(hit(r#"action = "disk-stall", target = "disk(rack b)""#), nodes);
}
