//! Why a record could be lost: the class, and the rule as a sentence.

use tribunal_engine::event::ElectionReason;
use tribunal_engine::id::NodeId;
use tribunal_engine::message::Acks;
use tribunal_scenario::Plan;

use super::trace::{Trace, holds_at};
use crate::checker::AllowedBy;
use crate::checker::no_acked_record_lost::Lost;

/// The class of a loss.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum LossCause {
    /// acks=0, and no broker is known to have had the record.
    NeverAppended,
    /// A replica outside the ISR was elected.
    UncleanElection,
    /// The new leader itself lost the record when its machine lost power.
    LostWithPower,
    /// Only the leader had it when it was acknowledged.
    LeaderAlone,
    /// Some followers had it, but not the one that was elected, and acks did not ask for more.
    NotOnTheNewLeader,
    /// acks=all was answered before every in-sync replica had it: the protocol was broken.
    AcknowledgedTooEarly,
    /// The new leader had it and cut it before it was elected: the protocol was broken.
    CutBeforeElection,
    /// It lay before the start of the log at the end.
    Deleted,
    /// No election and no cut explains it.
    Unexplained,
    /// The new leader itself lost the record with files that were removed or corrupted.
    LostWithFiles,
    /// It is a tombstone that compaction removed, although an older value of its key is left.
    TombstoneExpired,
}

impl LossCause {
    pub(super) fn words(self) -> &'static str {
        match self {
            LossCause::NeverAppended => "never appended",
            LossCause::UncleanElection => "unclean election",
            LossCause::LostWithPower => "not flushed before the power failure",
            LossCause::LostWithFiles => "in files that were removed or corrupted",
            LossCause::LeaderAlone => "acknowledged by the leader alone",
            LossCause::NotOnTheNewLeader => "acknowledged before the next leader had it",
            LossCause::AcknowledgedTooEarly => {
                "acknowledged with acks=all before all in-sync replicas had it"
            }
            LossCause::CutBeforeElection => "truncated by an in-sync replica that then became leader",
            LossCause::Deleted => "deleted from the start of the log",
            LossCause::TombstoneExpired => "tombstone removed before the value it deletes",
            LossCause::Unexplained => "unexplained",
        }
    }
}

/// What struck the broker that acknowledged.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum BrokerFailure {
    /// Its process died.
    Crashed,
    /// Its process stopped in good order.
    Stopped,
    /// Its machine lost power.
    PowerLost,
    /// Its process stood still.
    Paused,
    /// A fault of the scenario that left the process alone: the network.
    OtherFault,
    /// Nothing.
    None,
}

impl BrokerFailure {
    pub(super) fn words(self) -> &'static str {
        match self {
            BrokerFailure::Crashed => "leader crashed",
            BrokerFailure::Stopped => "leader shut down gracefully",
            BrokerFailure::PowerLost => "leader lost power",
            BrokerFailure::Paused => "leader paused",
            BrokerFailure::OtherFault => "network or other fault",
            BrokerFailure::None => "no fault on the leader",
        }
    }
}

/// What removed the copies.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Removal {
    /// The former leader cut its log when it followed the new one.
    TruncatedOnReturn,
    /// Other replicas cut theirs too.
    Truncated,
    /// Bytes that had not been synced.
    LostAtRestart,
    /// Some copies went so, some so.
    Both,
    /// No copy was ever removed.
    None,
}

impl Removal {
    pub(super) fn words(self) -> &'static str {
        match self {
            Removal::TruncatedOnReturn => "truncated on rejoining",
            Removal::Truncated => "truncated",
            Removal::LostAtRestart => "lost at restart",
            Removal::Both => "lost at restart and truncated",
            Removal::None => "",
        }
    }
}

/// The class of a loss: the first that fits, from the strongest reason to the weakest.
pub(super) fn cause(lost: &Lost<'_>, trace: &Trace<'_>) -> LossCause {
    let (Some(given), Some(batch), Some(state)) = (&trace.given, trace.batch, trace.state) else {
        return if lost.producer.acks == Acks::None {
            LossCause::NeverAppended
        } else {
            LossCause::Unexplained
        };
    };
    if trace.deletion.is_some() {
        return LossCause::Deleted;
    }
    let missing_in_isr = given.isr.iter().any(|member| !trace.held_by.contains(member));
    let Some(election) = trace.election else {
        let own = trace.cuts.iter().any(|cut| cut.broker == given.broker && cut.why.is_none());
        return if own { LossCause::LostWithPower } else { LossCause::Unexplained };
    };
    if election.reason == ElectionReason::Unclean {
        return LossCause::UncleanElection;
    }
    let cut = trace
        .cuts
        .iter()
        .find(|cut| cut.broker == election.leader && given.at <= cut.at && cut.at <= election.effective);
    match cut {
        Some(cut) if cut.why.is_none() && trace.took_files => LossCause::LostWithFiles,
        Some(cut) if cut.why.is_none() => LossCause::LostWithPower,
        Some(_) => LossCause::CutBeforeElection,
        None if lost.producer.acks == Acks::All && missing_in_isr => LossCause::AcknowledgedTooEarly,
        None if lost.producer.acks == Acks::All => LossCause::Unexplained,
        None if trace.held_by == [given.broker] => LossCause::LeaderAlone,
        None if !holds_at(state, election.leader, &batch, given.at) => LossCause::NotOnTheNewLeader,
        None => LossCause::Unexplained,
    }
}

/// What let it happen: what the brokers did, and the setting that allows it. That one is the verdict's, so that page,
/// terminal and chain never name two reasons.
pub(super) fn rule(
    plan: &Plan,
    lost: &Lost<'_>,
    trace: &Trace<'_>,
    cause: LossCause,
    allowed_by: Option<&AllowedBy>,
) -> String {
    let course = course(lost, trace, cause);
    match allowed_by {
        Some(allowed_by) => format!("{course} Allowed by {}.", allowed_by.listed()),
        None => format!(
            "{course} No setting allows that (acks={}, protocol `{}`).",
            lost.producer.acks, plan.protocol_name
        ),
    }
}

/// What the brokers did, in a sentence.
fn course(lost: &Lost<'_>, trace: &Trace<'_>, cause: LossCause) -> String {
    let acker = trace.given.as_ref().map_or_else(String::new, |given| format!("broker {}", given.broker));
    let elected = trace.election.map_or_else(String::new, |election| format!("broker {}", election.leader));
    match cause {
        LossCause::NeverAppended => {
            "The producer did not wait for a broker, and none is known to have had the record.".to_owned()
        }
        LossCause::UncleanElection => {
            format!("{} was not in sync and became leader without the record.", capital(&elected))
        }
        LossCause::LostWithPower => format!(
            "The record was only in the page cache: {} lost it in a power failure, then led the partition \
             without it.",
            if elected.is_empty() { acker } else { elected }
        ),
        LossCause::LostWithFiles => format!(
            "{} lost the record with its files, then led the partition without it.",
            capital(&elected)
        ),
        LossCause::LeaderAlone if lost.producer.acks == Acks::None => format!(
            "The producer did not wait for a response: only {acker} had the record, and {elected} was \
             elected without it."
        ),
        LossCause::LeaderAlone => format!(
            "{} acknowledged before any follower had the record, and {elected} was elected without it.",
            capital(&acker)
        ),
        LossCause::NotOnTheNewLeader => format!(
            "{} acknowledged when {} had the record; {elected}, which was elected, did not.",
            capital(&acker),
            brokers(&trace.held_by)
        ),
        LossCause::AcknowledgedTooEarly => {
            let isr = trace.given.as_ref().map(|given| &*given.isr).unwrap_or_default();
            let missing: Vec<NodeId> =
                isr.iter().copied().filter(|member| !trace.held_by.contains(member)).collect();
            format!(
                "{} acknowledged although {} in the ISR did not have the record.",
                capital(&acker),
                brokers(&missing)
            )
        }
        LossCause::CutBeforeElection => format!(
            "{} was in sync and had the record, but truncated it from its log before being elected.",
            capital(&elected)
        ),
        LossCause::Deleted => "The record was deleted from the start of the log.".to_owned(),
        LossCause::TombstoneExpired => {
            "Compaction removed this tombstone, but the final read still found an older value of its key."
                .to_owned()
        }
        LossCause::Unexplained => {
            format!(
                "{} is missing, and neither a leader election nor a log truncation explains it.",
                lost.send.record
            )
        }
    }
}

fn capital(words: &str) -> String {
    let mut letters = words.chars();
    letters.next().map_or_else(String::new, |first| format!("{}{}", first.to_uppercase(), letters.as_str()))
}

/// `broker 1`, `brokers 1 and 3`, `no broker`.
pub(super) fn brokers(ids: &[NodeId]) -> String {
    match ids {
        [] => "no broker".to_owned(),
        [one] => format!("broker {one}"),
        [first @ .., last] => {
            let first: Vec<String> = first.iter().map(ToString::to_string).collect();
            format!("brokers {} and {last}", first.join(", "))
        }
    }
}
