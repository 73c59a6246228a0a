//! Which setting allows that a coordinator refuses a member for good.

use tribunal_engine::config::GroupProtocol;
use tribunal_engine::config::MigrationPolicy;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::event::Event;
use tribunal_engine::time::Instant;
use tribunal_results::Cause;
use tribunal_scenario::plan::ConsumerPlan;

use crate::checker::{AllowedBy, FinishedRun};
use crate::evidence::history::MemberLife;
use crate::evidence::view::{ClusterEvent, ClusterEventKind, GroupView};

/// What allows the first refusal with this error; `None` if nothing does.
pub(super) fn allowed_by(run: &FinishedRun<'_>, table: &ConsumerPlan, error: ErrorCode) -> Option<AllowedBy> {
    let (id, member) = (&table.group.as_ref()?.id, table.config.membership.as_ref()?);
    let lives = || run.history.members.iter().filter(|life| life.group == *id);
    let end = |life: &MemberLife| life.ended.unwrap_or(run.end);
    let life = lives().filter(|life| life.refused == Some(error)).min_by_key(|life| end(life))?;
    let refusal = Refusal { run, table, view: run.view.groups.get(id)?, life, at: end(life) };
    let always = |setting: Cause| {
        AllowedBy::new(
            setting,
            "The coordinator rejects every member because of this setting, so the group never starts consuming.",
        )
    };
    match error {
        ErrorCode::InvalidSessionTimeout => {
            Some(always(Cause::setting("session.timeout.ms", member.session_timeout.as_millis())))
        }
        ErrorCode::UnsupportedVersion if !run.plan.cluster.config.group.consumer_protocol => {
            Some(always(Cause::setting("group.coordinator.rebalance.protocols", "classic")))
        }
        ErrorCode::GroupIdNotFound => refusal.group_was_deleted().or_else(|| refusal.group_became_classic()),
        ErrorCode::FencedInstanceId => refusal.was_displaced(),
        ErrorCode::UnreleasedInstanceId => refusal.name_was_taken(),
        ErrorCode::GroupMaxSizeReached => refusal.group_was_full(member.group_protocol),
        // The coordinator could not store the group, and as in Kafka does not say why.
        ErrorCode::UnknownServerError => {
            run.stopped_by(Some(&table.name), |limit| limit.name == "message.max.bytes")
        }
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
    fn group_was_deleted(&self) -> Option<AllowedBy> {
        let looks = self.run.plan.cluster.config.group.offsets_retention_check_interval;
        let was_empty = self.view.empty.iter().any(|(since, _)| *since <= self.at);
        let committed = self.view.commits.iter().rfind(|commit| commit.at <= self.at);
        let had_no_offsets = committed.is_none_or(|commit| {
            self.view.expirations.iter().any(|expired| (commit.at..=self.at).contains(&expired.at))
        });
        (was_empty && had_no_offsets && self.at.since(Instant::START) >= looks).then(|| {
            AllowedBy::new(
                Cause::setting("offsets.retention.check.interval.ms", looks.as_millis()),
                "A group without members or offsets is deleted. A member with group.protocol=consumer (KIP-848) that was removed from the group and comes back then stops with a fatal error (GROUP_ID_NOT_FOUND).",
            )
        })
    }

    /// A conversion takes effect when it is appended, and is reported only when it is committed. That can be after the refusal.
    fn group_became_classic(&self) -> Option<AllowedBy> {
        let is_downgrade = |it: &ClusterEvent| matches!(&it.what, ClusterEventKind::Event(Event::GroupConverted { group, classic: true, .. }) if *group == self.life.group);
        let policy = match self.run.plan.cluster.config.group.consumer_migration_policy {
            MigrationPolicy::Bidirectional => "bidirectional",
            MigrationPolicy::Downgrade => "downgrade",
            MigrationPolicy::Upgrade | MigrationPolicy::Disabled => return None,
        };
        self.run.view.cluster_events.iter().any(|it| self.life.began <= it.at && is_downgrade(it)).then(|| {
            AllowedBy::new(
                Cause::setting("group.consumer.migration.policy", policy),
                "A group goes back to the classic protocol when its last member with group.protocol=consumer (KIP-848) is removed. If that member comes back, it stops with a fatal error (GROUP_ID_NOT_FOUND).",
            )
        })
    }

    /// Whenever a coordinator took or loaded an id under the name of the member, until a time. Not the arrivals
    /// of the group: they lack what a deposed coordinator has said, and whom the next one has forgotten.
    fn under_its_name(&self, until: Instant) -> Vec<(&ClusterEvent, &str)> {
        let Some(name) = self.table.instance_id(&self.life.name) else { return Vec::new() };
        let is_its =
            |group: &str, instance: Option<&str>| group == self.life.group && instance == Some(name.as_str());
        let before = self.run.view.cluster_events.iter().filter(|it| it.at <= until);
        let named = before.filter_map(|it| match &it.what {
            ClusterEventKind::Event(Event::GroupMemberJoined { group, member, instance, .. }) => {
                is_its(group, instance.as_deref()).then_some((it, member.as_str()))
            }
            ClusterEventKind::Event(Event::GroupLoaded { group, members, .. }) => {
                let (member, _) = members.iter().find(|(_, instance)| is_its(group, instance.as_deref()))?;
                Some((it, member.as_str()))
            }
            _ => None,
        });
        named.collect()
    }

    fn blame_its_name(&self, sentence: &str) -> Option<AllowedBy> {
        let name = self.table.properties.get("group.instance.id")?;
        Some(AllowedBy::new(Cause::setting("group.instance.id", name), sentence))
    }

    /// Kafka fences a member only if the coordinator has another id under its name. If that one is older than an id
    /// that was stored, the log must have lost something: otherwise it is KAFKA-10284.
    fn was_displaced(&self) -> Option<AllowedBy> {
        let named = self.under_its_name(self.at);
        // Its id is the last that it owned something with, or else the first that it got.
        let owned = self.life.ownerships.last().map(|own| own.member.as_str());
        let &(got, id) = named
            .iter()
            .find(|(it, id)| self.life.began <= it.at && owned.map_or(is_join(it), |owned| owned == *id))?;
        // One who had the name before at the same broker has made way for it.
        let mut others =
            named.iter().filter(|(it, other)| *other != id && (got.at <= it.at || it.node != got.node));
        let came_later = others.clone().any(|(it, _)| is_join(it) && got.at <= it.at);
        others.next()?;
        let was_stored = owned.is_some()
            || self.view.assignments.iter().flat_map(|one| &one.assignments).any(|(member, _)| member == id);
        if was_stored && !came_later {
            return None;
        }
        self.blame_its_name(
            "A static member stops with a fatal error if the coordinator has another member id for its group.instance.id (FENCED_INSTANCE_ID): either a join request arrived late, or the id it received in a rebalance was never persisted.",
        )
    }

    fn name_was_taken(&self) -> Option<AllowedBy> {
        let is_another = |member: &str| self.life.ownerships.iter().all(|own| own.member != member);
        // A join takes the name when it is appended, and is reported only when it is committed. That can be after the refusal.
        let later = self
            .run
            .history
            .members
            .iter()
            .filter(|it| it.name == self.life.name && self.life.began < it.began);
        let named = self.under_its_name(later.map(|it| it.began).min().unwrap_or(self.run.end).max(self.at));
        // A join that its coordinator could not commit appears only when the next one loads it.
        let is_first = |it: &ClusterEvent, member: &str| {
            is_join(it) || !named.iter().any(|(other, id)| is_join(other) && *id == member)
        };
        named.iter().find(|(it, member)| {
            is_first(it, member) && is_another(member) && self.was_still_there(member, it.at)
        })?;
        self.blame_its_name(
            "A static member with group.protocol=consumer (KIP-848) stops with a fatal error if it restarts before the session of its previous instance has expired (UNRELEASED_INSTANCE_ID).",
        )
    }

    /// Whether one who had joined was neither counted out nor forgotten when the refused member started.
    fn was_still_there(&self, member: &str, joined: Instant) -> bool {
        let (id, began) = (&self.life.group, self.life.began);
        let log = self.run.log_of_group(id);
        let since = self.run.view.cluster_events.iter().rev().filter(|it| joined < it.at && it.at <= began);
        let mut loads = since.filter_map(|it| match &it.what {
            ClusterEventKind::Event(Event::GroupLoaded { group, members, .. }) if group == id => {
                Some(members.iter().any(|(loaded, _)| loaded == member))
            }
            ClusterEventKind::Event(Event::GroupsLoaded { partition, groups: 0 }) if *partition == log => {
                Some(false)
            }
            _ => None,
        });
        loads.next().unwrap_or(true) && !self.view.had_left(member, began)
    }

    fn group_was_full(&self, protocol: GroupProtocol) -> Option<AllowedBy> {
        let limits = &self.run.plan.cluster.config.group;
        let (setting, most) = match protocol {
            GroupProtocol::Classic => ("group.max.size", limits.max_size),
            GroupProtocol::Consumer => ("group.consumer.max.size", limits.consumer_max_size),
        };
        (self.view.most_members(self.life.began, self.at) >= most).then(|| {
            AllowedBy::new(
                Cause::setting(setting, most),
                "A member stops with a fatal error when its group is full. A member that has crashed still counts toward the limit until its session expires.",
            )
        })
    }
}

fn is_join(cluster_event: &ClusterEvent) -> bool {
    matches!(cluster_event.what, ClusterEventKind::Event(Event::GroupMemberJoined { .. }))
}

#[cfg(test)]
mod tests {

    use tribunal_engine::time::Duration;
    use tribunal_scenario::Guarantee;

    use super::super::sample::{GROUP, GroupSample};
    use super::*;

    /// The only member, `a`, starts at 1 s, works, and is refused at 4 s.
    fn verdict(error: ErrorCode, before: impl FnOnce(&mut GroupSample)) -> String {
        verdict_if(true, error, before)
    }

    /// The same, and whether it is known to have owned anything.
    fn verdict_if(owns: bool, error: ErrorCode, before: impl FnOnce(&mut GroupSample)) -> String {
        let mut sample =
            GroupSample::with(&[("\"session.timeout.ms\" = 10000", "\"group.instance.id\" = \"desk\"")]);
        before(&mut sample);
        sample.high_watermark(3_500, 0, 50);
        let life = sample.life("billing-0", "a");
        if owns {
            sample.owns(life, 0, 1, (1_500, Some(4_000)));
        }
        sample.works(life, 0, (3_600, 3_601));
        sample.dies(life, 4_000);
        let life = &mut sample.sample.history.members[life];
        (life.began, life.refused) = (Instant::START.after(Duration::from_secs(1)), Some(error));
        sample.sample.judged(Guarantee::GroupsProgress)
    }

    #[test]
    fn a_static_member_is_fenced_only_by_another_that_came_later() {
        let fenced = |when, id, instance| {
            verdict(ErrorCode::FencedInstanceId, |sample| {
                let mut joins = [(1_200, "a", "desk-0"), (when, id, instance)];
                joins.sort_unstable();
                for (when, id, instance) in joins {
                    sample.joined(when, id, Some(instance));
                }
            })
        };
        assert_eq!(fenced(3_000, "b", "desk-0"), "group.instance.id=desk");
        assert_eq!(fenced(500, "b", "desk-0"), "Broken", "its predecessor: KAFKA-10284");
        assert_eq!(fenced(1_100, "b", "desk-0"), "Broken", "an id that it had before");
        assert_eq!(fenced(3_000, "a", "desk-0"), "Broken");
        assert_eq!(fenced(3_000, "b", "desk-1"), "Broken");
    }

    /// Broker 2 takes the group up at 3 s, and has read that this id has the name.
    fn loads(sample: &mut GroupSample, id: &str) {
        let (group, members) = ("billing".to_owned(), vec![(id.to_owned(), Some("desk-0".to_owned()))]);
        sample.happens(
            3_000,
            2,
            ClusterEventKind::Event(Event::GroupLoaded { group, epoch: 1, members, stable: true }),
        );
    }

    #[test]
    fn a_new_coordinator_fences_those_whose_rebalance_it_does_not_know() {
        let fenced = |stored: bool, loaded: &str| {
            verdict_if(false, ErrorCode::FencedInstanceId, |sample| {
                sample.joined(1_200, "a", Some("desk-0"));
                if stored {
                    sample.assigned(1_300, 1, &[("a", &[])]);
                }
                loads(sample, loaded);
            })
        };
        assert_eq!(fenced(false, "old"), "group.instance.id=desk");
        assert_eq!(fenced(false, "a"), "Broken", "nobody else has its name");
        assert_eq!(fenced(true, "old"), "Broken", "KAFKA-10284, for a member without partitions");
    }

    #[test]
    fn an_older_id_may_fence_a_member_only_after_a_loss_of_the_log() {
        let fenced = |is_lost: bool| {
            verdict(ErrorCode::FencedInstanceId, |sample| {
                sample.joined(1_200, "a", Some("desk-0"));
                if is_lost {
                    sample.sample.loses(2_900, &sample.home(), true);
                }
                loads(sample, "old");
            })
        };
        assert_eq!(fenced(true), "log.flush.interval.messages (default)");
        assert_eq!(fenced(false), "Broken", "nothing was lost: KAFKA-10284");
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
    fn a_name_was_taken_by_a_join_that_is_committed_after_the_refusal() {
        let refused = |restarts: bool| {
            verdict(ErrorCode::UnreleasedInstanceId, |sample| {
                sample.joined(6_000, "b", Some("desk-0"));
                if restarts {
                    let next = sample.life("billing-0", "b");
                    sample.sample.history.members[next].began = Instant::START.after(Duration::from_secs(5));
                    sample.dies(next, 7_000);
                    sample.sample.history.members[next].refused = Some(ErrorCode::UnreleasedInstanceId);
                }
            })
        };
        assert_eq!([refused(false), refused(true)], ["group.instance.id=desk", "Broken"]);
    }

    #[test]
    fn a_member_does_not_find_a_group_that_went_back_to_the_classic_protocol() {
        let refused = |when, classic| {
            verdict(ErrorCode::GroupIdNotFound, |sample| {
                sample.event(when, Event::GroupConverted { group: GROUP.to_owned(), epoch: 2, classic });
                sample.joined(3_100, "a", None);
            })
        };
        assert_eq!(refused(3_000, true), "group.consumer.migration.policy=bidirectional");
        assert_eq!([refused(3_000, false), refused(500, true)], ["Broken"; 2]);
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
