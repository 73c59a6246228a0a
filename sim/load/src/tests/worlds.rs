//! The verifier gets what the clients of a drawn world saw, and must count as the checkers do.

use std::collections::BTreeMap;

use tribunal_engine::event::Event;
use tribunal_engine::id::NodeId;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::{Guarantee, Plan};
use tribunal_sim::campaign::swarm::scenario_of;
use tribunal_sim::evidence::history::History;
use tribunal_sim::evidence::view::ClusterEventKind;
use tribunal_sim::run::{RunOutcome, run_for_campaign};
use tribunal_worlds::{Fixed, World};

use crate::client::Sends;
use crate::final_read::FinalLog;
use crate::topics::TopicSettings;
use crate::trail::OTHER;
use crate::verify::{Evidence, verify};
use crate::view::{Election, View};
use crate::workload::{Place, Style, Workload, unsupported};

const COMPARED: [Guarantee; 3] =
    [Guarantee::NoAckedRecordLost, Guarantee::NoDuplicates, Guarantee::OrderPerPartition];

fn sends(history: &History) -> Vec<Sends> {
    let load = history.producers.iter().zip(&history.sends).take_while(|(info, _)| info.table.is_some());
    let of_client = |(producer, (_, all)): (u32, (_, &Vec<tribunal_sim::evidence::history::Send>))| {
        let later = history.sessions.get(&producer).into_iter().flatten().copied();
        let mut sends = Sends { sessions: [0].into_iter().chain(later).collect(), ..Sends::default() };
        for send in all {
            sends.times.push((send.record.sequence, send.invoked));
            // The checkers leave out what is acknowledged after their final read has begun.
            let is_in_time = send.completed <= history.final_read_began;
            if let Some((partition, offset)) = send.acknowledged().filter(|_| is_in_time) {
                let acks = sends.acks.entry(partition.partition.0).or_default();
                acks.push(send.record, offset.map(|offset| offset.0));
            }
        }
        sends
    };
    (0..).zip(load).map(of_client).collect()
}

fn logs(workload: &Workload, history: &History) -> BTreeMap<Place, FinalLog> {
    let mut logs = BTreeMap::<Place, FinalLog>::new();
    for (partition, records) in &history.final_reads {
        let log = logs.entry(workload.place(partition).unwrap()).or_default();
        for (offset, record) in records {
            log.trail.push((offset.0, record.filter(|id| history.is_load(*id)).unwrap_or(OTHER)));
        }
    }
    logs
}

fn view(workload: &Workload, run: &RunOutcome) -> View {
    let mut view = View::default();
    for event in &run.view.cluster_events {
        if let ClusterEventKind::Event(Event::LeaderElected { partition, leader: Some(to), epoch, .. }) =
            &event.what
            && let Some(place) = workload.place(partition)
        {
            let election = Election { at: event.at, place, from: NodeId::NONE, to: *to, epoch: epoch.0 };
            view.elections.push(election);
        }
    }
    view
}

/// The counts of the verifier and of the checkers; `None` if a real cluster would give no verdict.
fn counts(plan: &Plan, seed: u64) -> Option<[[u64; 3]; 2]> {
    let run = run_for_campaign(plan, seed);
    let history = &run.history;
    let has_deleted = run.view.partitions.values().any(|partition| partition.log_start.0 > 0);
    let is_read = history.final_read_began.is_some() && history.unread.is_empty();
    if has_deleted || !is_read || !history.compacted.is_empty() {
        return None;
    }
    let findings = COMPARED.map(|guarantee| run.finding(guarantee).unwrap());
    if findings.iter().any(|finding| finding.undecided.is_some()) {
        return None;
    }
    let workload = Workload::new(plan.clone(), Style::default(), Duration::ZERO, "test");
    let verified = verify(&Evidence {
        workload: &workload,
        origin: Instant::START,
        sends: &sends(history),
        readings: &[],
        logs: &logs(&workload, history),
        view: &view(&workload, &run),
        settings: &vec![TopicSettings::default(); plan.topics.len()],
        faults: Vec::new(),
    });
    Some([
        COMPARED.map(|guarantee| verified.count(|case| case.kind.guarantee() == guarantee)),
        findings.map(tribunal_sim::checker::Finding::violated),
    ])
}

/// Returns in how many of the worlds records were lost, duplicated and reordered.
fn compare(worlds: usize) -> [u32; 3] {
    let compared = (1..).filter_map(|number| {
        let (scenario, _) = scenario_of(&World::draw(number, &Fixed::default())).unwrap();
        let plan = Some(&scenario.variants[0]).filter(|plan| unsupported(plan).is_none())?;
        Some((number, counts(plan, scenario.run.seeds.at(0))?))
    });
    let mut worlds_with = [0; 3];
    for (number, [verifier, checkers]) in compared.take(worlds) {
        assert_eq!(verifier, checkers, "lost, duplicated and reordered records in world {number}");
        worlds_with.iter_mut().zip(checkers).for_each(|(worlds, count)| *worlds += u32::from(count > 0));
    }
    worlds_with
}

#[test]
fn the_verifier_counts_as_the_checkers_do() {
    assert_ne!(compare(25), [0; 3]);
}

#[test]
#[ignore = "slow: 200 worlds"]
fn the_verifier_counts_lost_duplicated_and_reordered_records_as_the_checkers_do_in_200_worlds() {
    let worlds_with = compare(200);
    assert!(worlds_with.iter().all(|worlds| *worlds >= 3), "worlds with each: {worlds_with:?}");
}
