//! Which setting allows that a coordinator refuses a member for good.

use tribunal_engine::config::GroupProtocol;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::event::Event;
use tribunal_engine::time::Instant;

use super::Stored;
use crate::checker::{Excuse, FinishedRun, rule};
use crate::evidence::history::MemberLife;
use crate::evidence::view::{GroupView, What};
use crate::scenario::plan::ConsumerPlan;

/// What allows the first refusal with this error; `None` if nothing does.
pub(super) fn excuse(run: &FinishedRun<'_>, table: &ConsumerPlan, error: ErrorCode) -> Option<Excuse> {
    let (id, member) = (&table.group.as_ref()?.id, table.config.membership.as_ref()?);
    let lives = || run.history.members.iter().filter(|life| life.group == *id);
    let end = |life: &MemberLife| life.ended.unwrap_or(run.end);
    let life = lives().filter(|life| life.refused == Some(error)).min_by_key(|life| end(life))?;
    let refusal = Refusal { run, table, view: run.view.groups.get(id)?, life, at: end(life) };
    let stored = Stored { group: id.clone(), since: lives().map(|life| life.began).min()? };
    let forgotten = |so: &str| {
        let lost = rule::group::lost_what_it_stored(run, &stored, Some(refusal.at))?;
        Some(Excuse::new(lost.setting, format!("{} {so}", lost.sentence)))
    };
    let always = |setting: String| {
        Excuse::new(setting, "The coordinator refuses every member because of it: the group never works.")
    };
    match error {
        ErrorCode::InvalidSessionTimeout => Some(always(format!("session.timeout.ms={}", member.session_timeout.as_millis()))),
        ErrorCode::UnsupportedVersion if !run.plan.cluster.config.group.consumer_protocol => {
            Some(always("group.coordinator.rebalance.protocols=classic".to_owned()))
        }
        ErrorCode::GroupIdNotFound => forgotten(
            "The coordinator no longer knows the group, and a member of KIP-848 gives up then (GROUP_ID_NOT_FOUND).",
        ).or_else(|| refusal.group_was_deleted()),
        ErrorCode::FencedInstanceId | ErrorCode::UnreleasedInstanceId => refusal.name_was_taken(error).or_else(|| {
            forgotten("The coordinator has an earlier member under the name of a static one, which gives up then.")
        }),
        ErrorCode::GroupMaxSizeReached => refusal.group_was_full(member.group_protocol),
        _ => None,
    }
}

/// A member that was refused.
struct Refusal<'a, 'run> {
    run: &'a FinishedRun<'run>,
    table: &'a ConsumerPlan,
    view: &'a GroupView,
    life: &'a MemberLife,
    /// By when.
    at: Instant,
}

impl Refusal<'_, '_> {
    fn group_was_deleted(&self) -> Option<Excuse> {
        let looks = self.run.plan.cluster.config.group.offsets_retention_check_interval;
        let was_empty = self.view.empty.iter().any(|(since, _)| *since <= self.at);
        let committed = self.view.commits.iter().rfind(|commit| commit.at <= self.at);
        let had_no_offsets = committed.is_none_or(|commit| {
            self.view.expirations.iter().any(|expired| (commit.at..=self.at).contains(&expired.at))
        });
        (was_empty && had_no_offsets && self.at.since(Instant::START) >= looks).then(|| {
            Excuse::new(
                format!("offsets.retention.check.interval.ms={}", looks.as_millis()),
                "A group without members and offsets is deleted. A member of KIP-848 that was counted out and comes back gives up then (GROUP_ID_NOT_FOUND).",
            )
        })
    }

    fn name_was_taken(&self, error: ErrorCode) -> Option<Excuse> {
        let name = self.table.properties.get("group.instance.id")?;
        let instance = format!("{name}-{}", self.life.name.rsplit_once('-')?.1);
        let is_another = |member: &str, named: &Option<String>| {
            named.as_ref() == Some(&instance) && self.life.ownerships.iter().all(|own| own.member != member)
        };
        let sentence = if error == ErrorCode::FencedInstanceId {
            // Also what a deposed coordinator has said, or the next one has undone.
            let mut meanwhile =
                self.run.view.happenings.iter().filter(|it| (self.life.began..=self.at).contains(&it.at));
            meanwhile.find(|it| {
                matches!(&it.what, What::Event(Event::GroupMemberJoined { member, instance, .. }) if is_another(member, instance))
            })?;
            "A static member gives up if the coordinator has another id under its name (FENCED_INSTANCE_ID): a request to join came late, or the id that it got in a rebalance was never stored."
        } else {
            // Not the arrivals of the group: they lack whom a coordinator has forgotten since the refusal.
            let mut before = self.run.view.happenings.iter().filter(|it| it.at <= self.at);
            before.find(|it| {
                matches!(&it.what, What::Event(Event::GroupMemberJoined { member, instance, .. })
                    if is_another(member, instance) && self.was_still_there(member, it.at))
            })?;
            "A static member of KIP-848 gives up if it starts again before the session of its predecessor has ended (UNRELEASED_INSTANCE_ID)."
        };
        Some(Excuse::new(format!("group.instance.id={name}"), sentence))
    }

    /// Whether one who had joined was neither counted out nor forgotten when the refused member started.
    fn was_still_there(&self, member: &str, joined: Instant) -> bool {
        let (id, began) = (&self.life.group, self.life.began);
        let log = self.run.log_of_group(id);
        let since = self.run.view.happenings.iter().rev().filter(|it| joined < it.at && it.at <= began);
        let mut loads = since.filter_map(|it| match &it.what {
            What::Event(Event::GroupLoaded { group, members, .. }) if group == id => {
                Some(members.iter().any(|(loaded, _)| loaded == member))
            }
            What::Event(Event::GroupsLoaded { partition, groups: 0 }) if *partition == log => Some(false),
            _ => None,
        });
        loads.next().unwrap_or(true) && !self.view.had_left(member, began)
    }

    fn group_was_full(&self, protocol: GroupProtocol) -> Option<Excuse> {
        let limits = &self.run.plan.cluster.config.group;
        let (setting, most) = match protocol {
            GroupProtocol::Classic => ("group.max.size", limits.max_size),
            GroupProtocol::Consumer => ("group.consumer.max.size", limits.consumer_max_size),
        };
        (self.view.most_members(self.life.began, self.at) >= most).then(|| {
            Excuse::new(
                format!("{setting}={most}"),
                "A member gives up when its group is full. One that has died keeps its place until its session has ended.",
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::time::Duration;

    use super::super::sample::GroupSample;
    use super::*;
    use crate::scenario::Guarantee;

    /// The only member, `a`, starts at 1 s, works, and is refused at 4 s.
    fn verdict(error: ErrorCode, before: impl FnOnce(&mut GroupSample)) -> String {
        let mut sample =
            GroupSample::with(&[("\"session.timeout.ms\" = 10000", "\"group.instance.id\" = \"desk\"")]);
        before(&mut sample);
        sample.high_watermark(3_500, 0, 50);
        let life = sample.life("billing-0", "a");
        sample.owns(life, 0, 1, (1_500, Some(4_000)));
        sample.works(life, 0, (3_600, 3_601));
        sample.dies(life, 4_000);
        let life = &mut sample.sample.history.members[life];
        (life.began, life.refused) = (Instant::START.after(Duration::from_secs(1)), Some(error));
        sample.sample.judged(Guarantee::GroupsProgress)
    }

    #[test]
    fn a_static_member_is_fenced_only_by_another_that_came_later() {
        let fenced = |when, id, instance| {
            verdict(ErrorCode::FencedInstanceId, |sample| sample.joined(when, id, Some(instance)))
        };
        assert_eq!(fenced(3_000, "b", "desk-0"), "group.instance.id=desk");
        assert_eq!(fenced(500, "b", "desk-0"), "Broken", "its predecessor: KAFKA-10284");
        assert_eq!(fenced(3_000, "a", "desk-0"), "Broken");
        assert_eq!(fenced(3_000, "b", "desk-1"), "Broken");
    }

    #[test]
    fn a_new_coordinator_fences_those_whose_rebalance_it_does_not_know() {
        let fenced = |joins: bool| {
            verdict(ErrorCode::FencedInstanceId, |sample| {
                if joins {
                    sample.joined(2_000, "new", Some("desk-0"));
                }
                sample.taken_up_by(3_000, 1, &["old"]);
            })
        };
        assert_eq!(fenced(true), "group.instance.id=desk");
        assert_eq!(fenced(false), "Broken");
    }

    #[test]
    fn a_place_is_taken_only_until_its_member_is_counted_out() {
        let refused = |error, left| {
            verdict(error, |sample| {
                sample.sample.plan.cluster.config.group.max_size = 1;
                sample.joined(100, "b", Some("desk-0"));
                sample.expelled(left, "b");
            })
        };
        assert_eq!(refused(ErrorCode::UnreleasedInstanceId, 2_000), "group.instance.id=desk");
        assert_eq!(refused(ErrorCode::UnreleasedInstanceId, 500), "Broken");
        assert_eq!(refused(ErrorCode::GroupMaxSizeReached, 2_000), "group.max.size=1");
        assert_eq!(refused(ErrorCode::GroupMaxSizeReached, 500), "Broken");
    }

    #[test]
    fn a_name_was_taken_although_a_later_coordinator_does_not_know_by_whom() {
        let refused = |when: u64, loaded: &[&str]| {
            verdict(ErrorCode::UnreleasedInstanceId, |sample| {
                sample.joined(100, "b", Some("desk-0"));
                match loaded {
                    [] => sample.becomes_coordinator(when, 2),
                    _ => sample.taken_up_by(when, 2, loaded),
                }
            })
        };
        assert_eq!(refused(5_000, &[]), "group.instance.id=desk");
        assert_eq!(refused(500, &["b"]), "group.instance.id=desk");
        assert_eq!([refused(500, &[]), refused(500, &["c"])], ["Broken"; 2], "it was forgotten before");
    }

    #[test]
    fn a_group_is_deleted_only_without_members_and_offsets() {
        let refused = |commits: bool, leaves: bool| {
            verdict(ErrorCode::GroupIdNotFound, |sample| {
                sample.sample.plan.cluster.config.group.offsets_retention_check_interval =
                    Duration::from_secs(1);
                sample.joined(1_100, "a", None);
                if commits {
                    sample.committed(1_600, 0, 0, ("a", 1, 1));
                }
                if leaves {
                    sample.expelled(2_000, "a");
                }
            })
        };
        assert_eq!(refused(false, true), "offsets.retention.check.interval.ms=1000");
        assert_eq!([refused(true, true), refused(false, false)], ["Broken"; 2]);
    }
}
