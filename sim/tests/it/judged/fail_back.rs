//! Clients that fail over more than once: what each direction costs, and what becomes of every acknowledged record.

use tribunal_results::artifact::{Failover, GroupAccount, SiteMove};

use super::*;

const SECOND: u64 = 1_000_000_000;
const BOTH: &str = r#"["producer checkout", "consumer billing"]"#;
const PRODUCER: &str = r#""producer checkout""#;
const GROUP: &str = r#""consumer billing""#;
const SYNCED: &str = r#""sync.group.offsets.enabled" = true"#;
const MIRROR_BACK: (&str, &str) = (
    "[topic.orders]",
    r#"[mirror.back]
from = "west"
to = "east"

[mirror.back.config]
"replication.factor" = 3
"offset.storage.partitions" = 1
"offset.lag.max" = 10
"emit.checkpoints.interval.seconds" = 1
"refresh.groups.interval.seconds" = 1
"sync.group.offsets.enabled" = true
"sync.group.offsets.interval.seconds" = 1

[topic.orders]"#,
);

fn moves(name: &str, second: u32, target: &str, to: &str) -> String {
    format!(r#"{name} = {{ at = "{second}s", action = "fail-over", target = {target}, to = "{to}" }}"#)
}

fn crash(name: &str, second: u32, target: &str, seconds: u32) -> String {
    format!(r#"{name} = {{ at = "{second}s", action = "crash", target = "{target}", for = "{seconds}s" }}"#)
}

/// Everybody goes west after 4 s, and `target` returns after 11 s.
fn there_and_back(target: &str) -> Vec<String> {
    vec![moves("switch", 4, BOTH, "west"), moves("return", 11, target, "east")]
}

/// A run of `two-sites.toml`, in which 40 records are written per second.
struct Rehearsal(RunArtifact);

impl Rehearsal {
    /// Whatever happens, no promise is broken, the expectations are met, and the account has each acknowledged record.
    #[track_caller]
    fn of(faults: &[String], changes: &[(&str, &str)], expected: &[&str]) -> Rehearsal {
        let expected: Vec<String> = expected.iter().map(|that| format!(r#"{{ that = "{that}" }}"#)).collect();
        let (faults, expect) = (
            format!("[fault]\n{}", faults.join("\n")),
            format!("expect = [{}]\nrun = ", expected.join(", ")),
        );
        // A site that returns still knows the members that died with it, until their sessions end.
        let session = (r#"{ "auto.offset.reset""#, r#"{ "session.timeout.ms" = 6000, "auto.offset.reset""#);
        let own = [("[fault]", faults.as_str()), ("run = ", expect.as_str()), session];
        let run = Rehearsal(judged("two-sites.toml", &[&own, changes].concat(), &[1]));
        let said = paragraph(&run.0);
        let broken: Vec<_> =
            run.variant().verdicts.iter().filter(|it| it.outcome == Outcome::Broken).collect();
        assert!(broken.is_empty() && headline(&run.0).as_expected, "{said} {broken:?}");
        assert_eq!(run.account().acknowledged(), run.variant().figures.acked, "{said}");
        run
    }

    fn variant(&self) -> &Variant {
        &self.0.variants[0]
    }

    fn account(&self) -> GroupAccount {
        self.variant().figures.sites.accounts["billing"]
    }

    fn moved(&self, fault: &str) -> &SiteMove {
        self.variant().figures.sites.moves.iter().find(|one| one.fault == fault).expect("a move")
    }

    fn after(&self, fault: &str) -> &Failover {
        self.variant().figures.sites.failovers.iter().find(|one| one.fault == fault).expect("a stay")
    }

    #[track_caller]
    fn says(&self, word: Word, parts: &[&str]) {
        let said = paragraph(&self.0);
        assert_eq!(headline(&self.0).word, word, "{said}");
        parts.iter().for_each(|part| assert_says(&said, part));
    }
}

#[test]
fn a_planned_switch_and_return_loses_nothing() {
    let expected =
        ["lost == 0", "unprocessed(billing) == 0", "diverged(orders) == 0", "rpo-time(return) < 1s"];
    let run = Rehearsal::of(&there_and_back(BOTH), &[MIRROR_BACK], &expected);
    let parts =
        ["failed over (fault switch)", "failed back (fault return)", "missed none", "have the same records"];
    run.says(Word::Held, &parts);
    for fault in ["switch", "return"] {
        assert!(run.moved(fault).rto_ns < 2 * SECOND && run.moved(fault).behind.total < 10, "{fault}");
        assert!((1..100).contains(&run.after(fault).repeated.total), "{:?}", run.after(fault));
    }
}

#[test]
fn records_that_were_stranded_in_the_returned_site_are_processed_late_and_then_again() {
    // For two seconds, east has records that neither the group nor the mirror gets.
    let faults = [
        crash("reader", 3, "consumer billing", 9),
        crash("copier", 3, "mirror copy", 7),
        crash("disaster", 5, "site east", 3),
        moves("switch", 6, BOTH, "west"),
        moves("return", 22, BOTH, "east"),
    ];
    let expected = [
        "lost == 0 and unprocessed(billing) == 0 and diverged(orders) == 0",
        "rpo(disaster) > 60 and rpo(switch) > 60 and rpo(return) < 10",
        "reordered(billing) > 60 and reordered(billing) < 120",
        // No offset of east.orders is translated back.
        "repeated-after(return) >= reordered(billing)",
    ];
    let run = Rehearsal::of(&faults, &[MIRROR_BACK, ("16s", "26s")], &expected);
    assert_says(&paragraph(&run.0), "late and out of order");
}

#[test]
fn without_a_mirror_back_the_sites_diverge_and_a_group_that_returns_alone_misses_the_new_records() {
    let both = Rehearsal::of(&there_and_back(BOTH), &[], &["lost == 0", "diverged(orders) > 240"]);
    both.says(Word::Allowed, &["The sites have diverged: east lacks", "of orders that west has"]);
    assert!(both.account().unprocessed() <= 2, "{:?}", both.account());
    let alone = Rehearsal::of(&there_and_back(GROUP), &[], &["lost == 0", "unprocessed(billing) > 160"]);
    alone.says(Word::Allowed, &["stranded in another site"]);
    assert_eq!(alone.account().stranded, alone.account().unprocessed());
    assert_eq!(
        allowed_by(alone.variant(), "failover-skips-nothing"),
        "the lack of a mirror from west to east"
    );
}

#[test]
fn with_a_mirror_back_producers_or_consumers_can_return_alone() {
    for target in [PRODUCER, GROUP] {
        let expected = ["unprocessed(billing) == 0 and diverged(orders) == 0", "rto(return) < 2s"];
        Rehearsal::of(&there_and_back(target), &[MIRROR_BACK], &expected).says(Word::Held, &["missed none"]);
    }
}

#[test]
fn a_group_that_stays_misses_what_its_producers_write_in_the_other_site() {
    let faults = [moves("switch", 4, PRODUCER, "west"), moves("return", 11, PRODUCER, "east")];
    let run =
        Rehearsal::of(&faults, &[MIRROR_BACK], &["unprocessed(billing) > 240", "diverged(orders) == 0"]);
    run.says(Word::Allowed, &["a failover of producers without their group"]);
}

#[test]
fn a_mirror_back_that_is_down_at_the_return_is_its_rpo_and_loses_nothing() {
    let faults = [there_and_back(BOTH), vec![crash("copier", 7, "mirror back", 6)]].concat();
    let expected = [
        "rpo(return) > 130 and rpo(return) < 190 and rpo-time(return) > 3900ms and rpo-time(return) < 4200ms",
        "repeated-after(return) >= rpo(return)",
        "lost == 0 and unprocessed(billing) == 0 and diverged(orders) == 0",
    ];
    Rehearsal::of(&faults, &[MIRROR_BACK], &expected);
}

#[test]
fn clients_that_fail_back_to_a_site_that_is_down_wait_for_it() {
    let faults = |disaster: String| [there_and_back(BOTH), vec![disaster]].concat();
    let expected = ["rto(return) > 3s and rto(return) < 25s", "lost == 0 and unprocessed(billing) == 0"];
    let waits = Rehearsal::of(
        &faults(crash("disaster", 3, "site east", 11)),
        &[MIRROR_BACK, ("16s", "32s")],
        &expected,
    );
    waits.says(
        Word::Unavailable,
        &["Fault return moved billing and checkout to east while that site was down"],
    );
    let lost = r#"disaster = { at = "3s", action = "power-loss", target = "site east" }"#;
    let never = Rehearsal::of(&faults(lost.to_owned()), &[MIRROR_BACK], &[]);
    assert_eq!(never.moved("return").rto_ns, u64::MAX);
    assert_says(&paragraph(&never.0), "never worked again");
    assert_ne!(headline(&never.0).outcome, Outcome::Held);
}

#[test]
fn with_latest_and_no_sync_only_what_no_site_made_up_for_is_skipped() {
    let changes = [MIRROR_BACK, (SYNCED, ""), ("earliest", "latest")];
    // The group skips two seconds in west, and finds them after its old offsets in east.
    let group_only = [
        crash("reader", 2, "consumer billing", 3),
        moves("switch", 4, GROUP, "west"),
        moves("return", 11, GROUP, "east"),
    ];
    let expected = ["holds failover-skips-nothing", "unprocessed(billing) == 0", "reordered(billing) > 60"];
    Rehearsal::of(&group_only, &changes, &expected);
    // It has no offset for what the producer wrote in west before the group came, neither there nor in west.orders.
    let behind = [
        moves("first", 4, PRODUCER, "west"),
        moves("switch", 7, GROUP, "west"),
        moves("return", 11, BOTH, "east"),
    ];
    let run = Rehearsal::of(&behind, &changes, &["unprocessed(billing) > 100 and lost == 0"]);
    assert_eq!(run.account().skipped, run.after("switch").skipped.total + run.after("return").skipped.total);
    assert_eq!(run.account().skipped, run.account().unprocessed());
    assert_says(&allowed_by(run.variant(), "failover-skips-nothing"), "auto.offset.reset=latest");
}

#[test]
fn with_the_identity_policy_a_group_returns_to_its_old_offsets() {
    let identity = format!("{SYNCED}\n\"replication.policy.class\" = \"IdentityReplicationPolicy\"");
    let faults = [moves("switch", 4, GROUP, "west"), moves("return", 11, GROUP, "east")];
    let expected =
        ["repeated-after(return) > 240 and repeated-after(return) < 320", "unprocessed(billing) == 0"];
    Rehearsal::of(&faults, &[(SYNCED, &identity)], &expected).says(Word::Held, &["have the same records"]);
}

#[test]
fn a_second_disaster_has_its_own_rpo_and_rto() {
    let faults = [
        crash("disaster", 3, "site east", 2),
        moves("switch", 4, BOTH, "west"),
        crash("copier", 20, "mirror back", 3),
        r#"second = { at = "22s", action = "power-loss", target = "site west" }"#.to_owned(),
        moves("return", 24, BOTH, "east"),
    ];
    let expected = [
        "rpo(disaster) < 10 and rto(disaster) > 1s and rto(disaster) < 3s",
        "rpo(second) > 60 and rpo(second) < 100 and lost == rpo(second)",
        "rto(second) > 2s and rto(second) < 5s",
        // The group had processed them in west.
        "unprocessed(billing) <= 2",
    ];
    let run = Rehearsal::of(&faults, &[MIRROR_BACK, ("16s", "28s")], &expected);
    run.says(
        Word::Allowed,
        &["Site west was lost", "failed over to west worked", "failed back to east worked"],
    );
}

#[test]
fn a_wrong_translation_is_detected_in_the_direction_back() {
    let faults = format!("[fault]\n{}", there_and_back(BOTH).join("\n"));
    for (protocol, outcome) in [("safe", Outcome::Held), ("translate-by-difference", Outcome::Broken)] {
        let cluster = format!("[cluster]\nprotocol = \"{protocol}\"");
        let changes = [
            ("[fault]", faults.as_str()),
            ("[cluster]", &cluster),
            // Only the mirror back translates.
            (SYNCED, r#""emit.checkpoints.enabled" = false"#),
            MIRROR_BACK,
            // A marker forces a sync after it, so the error shows where the group is just past one.
            ("\"40/s\"", "\"10/s\"\ntransaction = { records = \"1..5\" }"),
        ];
        let artifact = judged("two-sites.toml", &changes, &[1, 2]);
        let found = verdict(&artifact.variants[0], "failover-skips-nothing");
        assert_eq!(found.outcome, outcome, "{}", paragraph(&artifact));
    }
}

#[test]
fn drawn_moves_between_three_sites_miss_no_record() {
    let mirror = |(from, to)| {
        let config = format!(
            r#"{{ "replication.factor" = 3, "offset.storage.partitions" = 1, topics = "orders", {SYNCED} }}"#
        );
        format!("[mirror.{from}-{to}]\nfrom = \"{from}\"\nto = \"{to}\"\nconfig = {config}\n")
    };
    let pairs =
        [("west", "east"), ("east", "north"), ("north", "east"), ("west", "north"), ("north", "west")];
    let tables = format!("[site.north]\n{}[topic.orders]", pairs.map(mirror).concat());
    let wander = |name: &str, target: &str| {
        let pick = ["east", "west", "north"]
            .map(|to| format!(r#"{{ action = "fail-over", target = {target}, to = "{to}" }}"#));
        format!(r#"{name} = {{ every = "10ms..1500ms", pick = [{}] }}"#, pick.join(", "))
    };
    let faults = format!("[fault]\n{}\n{}", wander("writers", PRODUCER), wander("readers", GROUP));
    let changes =
        [("[fault]", faults.as_str()), ("[topic.orders]", &tables), ("16s", "10s"), ("40/s", "20/s")];
    let artifact = judged("two-sites.toml", &changes, &[1, 2]);
    let (variant, said) = (&artifact.variants[0], paragraph(&artifact));
    let account = variant.figures.sites.accounts["billing"];
    assert!(variant.verdicts.iter().all(|one| one.seeds_affected == 0), "{said}");
    assert_eq!(account.once + account.repeatedly, variant.figures.acked, "{said}");
    assert!(variant.figures.sites.moves.len() > 6 && account.repeatedly > 0, "{said}");
    assert!(variant.figures.sites.diverged.iter().all(|one| one.records.total == 0), "{said}");
}
