//! Members of a group whose results the brokers refuse. Such a member ends and starts again, and each start begins a rebalance.

use tribunal_engine::client::ClientError;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::time::Instant;
use tribunal_scenario::plan::ConsumerPlan;

use crate::checker::group::Group;
use crate::checker::group::groups_progress::Reason;
use crate::checker::{AllowedBy, FinishedRun};
use crate::evidence::history::{ProducerInfo, SendFailure, SendOutcome};

impl FinishedRun<'_> {
    /// What allows that a group does not come to rest: shortly before `until`, members ended because their writes were refused.
    pub(in crate::checker) fn restarts_for_refused_writes(
        &self,
        table: &ConsumerPlan,
        until: Instant,
    ) -> Option<AllowedBy> {
        let group = self.group_of(table)?;
        let reason = group.lives.iter().find_map(|life| {
            let failed = life.restarting_since.filter(|at| self.is_shortly_before(*at, until))?;
            let before = group.lives.iter().rfind(|one| one.name == life.name && one.began < failed)?;
            self.refused_writes(group, (before.began, failed), Some(&life.name))
        });
        reason?.allowed_by(self, table)
    }

    /// Whether a setting made the brokers refuse what one member, or any, wrote between the two.
    pub(in crate::checker) fn refused_writes(
        &self,
        group: &Group<'_>,
        (from, until): (Instant, Instant),
        member: Option<&str>,
    ) -> Option<Reason> {
        let own = |info: &ProducerInfo| {
            info.table.as_ref() == Some(&group.table.name) && member.is_none_or(|name| info.name == name)
        };
        let sends = self.history.load_sends().filter(|(info, _)| own(info));
        let mut within = sends.filter(|(_, send)| from <= send.invoked && send.invoked <= until);
        // A member has nothing to send before it has processed its first record.
        let was_idle = |name: &str, at: Instant| {
            let life = group.lives.iter().rfind(|life| life.name == name && life.began <= at);
            let first = life.and_then(|life| Some(life.deliveries.first()?.processed?.since(life.began)));
            first.is_some_and(|idle| {
                idle + self.plan.tolerance.clock >= self.plan.cluster.config.transaction.id_expiration
            })
        };
        within.find_map(|(info, send)| match &send.outcome {
            SendOutcome::Failed(SendFailure::OverBuffer(_)) => Some(Reason::OverBuffer),
            SendOutcome::Failed(SendFailure::Error(ClientError::RecordTooLarge { .. })) => {
                Some(Reason::OverRequestSize)
            }
            SendOutcome::Failed(why) => match why.code()? {
                ErrorCode::InvalidProducerIdMapping => {
                    was_idle(&info.name, send.invoked).then_some(Reason::IdExpires)
                }
                ErrorCode::InvalidRecord | ErrorCode::InvalidRecordState => Some(Reason::NoKey),
                ErrorCode::MessageTooLarge => Some(Reason::TooLarge),
                _ => None,
            },
            _ => None,
        })
    }

    /// Whether a group may not have recovered by `until` from what happened `at`.
    fn is_shortly_before(&self, at: Instant, until: Instant) -> bool {
        at <= until && until.since(at) <= self.recovery_time()
    }
}

#[cfg(test)]
mod tests {

    use tribunal_engine::message::Acks;
    use tribunal_engine::time::Duration;

    use super::*;
    use crate::checker::group::sample::GroupSample;

    fn second(second: u64) -> Instant {
        Instant::START.after(Duration::from_secs(second))
    }

    /// The members of `billing` write results in transactions. Producer 0 is that of `writer`.
    fn with_results(writer: &str) -> GroupSample {
        let writes = "members = 2\ncommit = \"transaction\"\nto = \"results\"";
        let topic = "[topic.results]\npartitions = 1\nreplication = 3\n[consumer.billing]";
        let mut sample = GroupSample::with(&[("members = 2", writes), ("[consumer.billing]", topic)]);
        sample.sample.producer(Acks::All);
        let info = &mut sample.sample.history.producers[0];
        (info.name, info.table) = (writer.to_owned(), Some("billing".to_owned()));
        sample
    }

    #[test]
    fn a_start_is_allowed_only_by_a_write_of_that_member_that_was_refused_just_before() {
        // `billing-0` runs from second 10 to 20, and starts again.
        let setting = |writer: &str, error: ErrorCode, sent: u64, by_itself: bool, until: u64| {
            let mut sample = with_results(writer);
            let (first, next) = (sample.life("billing-0", "a"), sample.life("billing-0", "b"));
            let run = &mut sample.sample;
            run.unknown(0);
            let send = &mut run.history.sends[0][0];
            (send.invoked, send.outcome) = (second(sent), SendOutcome::Failed(SendFailure::refused(error)));
            run.history.members[first].began = second(10);
            let life = &mut run.history.members[next];
            (life.began, life.restarting_since) = (second(21), by_itself.then(|| second(20)));
            let allowed_by =
                run.finished().restarts_for_refused_writes(&run.plan.consumers[0], second(until));
            allowed_by.map(|allowed_by| allowed_by.listed())
        };
        let large = ErrorCode::MessageTooLarge;
        assert_eq!(setting("billing-0", large, 19, true, 25).as_deref(), Some("max.message.bytes"));
        assert_eq!(setting("billing-1", large, 19, true, 25), None, "another member wrote it");
        assert_eq!(setting("billing-0", large, 5, true, 25), None, "an earlier process wrote it");
        assert_eq!(setting("billing-0", large, 19, false, 25), None, "a fault had ended the member");
        assert_eq!(
            setting("billing-0", large, 19, true, 900),
            None,
            "the group has had time to come to rest"
        );
        assert_eq!(
            setting("billing-0", ErrorCode::NotEnoughReplicas, 19, true, 25),
            None,
            "no setting forbids it"
        );
        assert_eq!(
            setting("billing-0", ErrorCode::InvalidProducerIdMapping, 19, true, 25),
            None,
            "it was not idle"
        );
    }
}
