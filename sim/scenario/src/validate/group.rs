//! The keys of a consumer group: `members`, `group`, `work`, `commit`.

use std::collections::BTreeMap;
use std::time::Duration;

use super::super::codes;
use super::super::diagnostic::{Sink, TextProblem};
use super::super::distribution::Distribution;
use super::super::limits::{CLIENTS_MAX, ID_MAX};
use super::super::plan::{Commit, ConsumerPlan, GroupPlan};
use super::super::read::Section;
use super::super::settings::Given;
use super::super::tree::shorten;
use super::super::units::DurationRange;
use super::load::CONSUMER;

/// The keys of a consumer that require `members`.
const GROUP: [&str; 4] = ["work", "commit", "group", "to"];

/// The group of `[consumer.NAME]`: `Some(None)` if it has none, `None` if its keys are wrong.
pub(super) fn group(sink: &mut Sink<'_>, section: &Section<'_>, name: &str) -> Option<Option<GroupPlan>> {
    if section.entry("members").is_none() {
        without_members(sink, section);
        return Some(None);
    }
    let members = section.integer(sink, "members", 1, CLIENTS_MAX);
    let id = match section.entry("group") {
        Some(_) => id(sink, section),
        None => Some(name.to_owned()),
    };
    let work = match section.entry("work") {
        Some(_) => section.distribution(sink, "work"),
        None => Some(Distribution::Range(DurationRange::exactly(Duration::ZERO))),
    };
    let commit = match section.entry("commit") {
        Some(_) => commit(sink, section),
        None => Some(Commit::default()),
    };
    let members = u32::try_from(members?).ok()?;
    Some(Some(GroupPlan { id: id?, members, added_max: 0, work: work?, commit: commit?, is_mixed: false }))
}

/// The settings that the keys of a group stand for: `group.id`, and whether the consumer commits by itself. Without the key
/// the setting counts.
pub(super) fn settings(sink: &mut Sink<'_>, section: &Section<'_>, group: &mut GroupPlan, given: &mut Given) {
    for (name, key) in [("group.id", "group"), ("enable.auto.commit", "commit")] {
        if let Some(span) = given.span(name).filter(|_| section.entry(key).is_some()) {
            let message = format!("`{name}` is already set by `{key}`");
            let problem = TextProblem::new(codes::BAD_GROUP, 0..0, message).label("set twice");
            sink.push(span, problem.help(format!("remove either `{name}` or `{key}`")));
        }
    }
    if let Some(id) = given
        .properties
        .get("group.id")
        .map(|id| trimmed(id))
        .filter(|id| section.entry("group").is_none() && is_id(id))
    {
        id.clone_into(&mut group.id);
    }
    if let Some(by_itself) =
        given.properties.get("enable.auto.commit").filter(|_| section.entry("commit").is_none())
    {
        let by_itself = by_itself.trim().eq_ignore_ascii_case("true");
        group.commit = match (by_itself, given.commits_early) {
            (true, true) => Commit::AutoAsync,
            (true, false) => Commit::Auto,
            (false, _) => Commit::AfterProcessing,
        };
    }
    let commits_itself = matches!(group.commit, Commit::Auto | Commit::AutoAsync);
    given.stands_for("group.id", group.id.clone(), section.entry("group"));
    given.stands_for("enable.auto.commit", commits_itself.to_string(), section.entry("commit"));
    if group.commit == Commit::InTransaction && !given.properties.contains_key("isolation.level") {
        given.stands_for("isolation.level", "read_committed".to_owned(), section.entry("commit"));
    }
}

/// Notes tables whose group is another table's already: its figures would be counted twice.
pub(super) fn one_table_each(sink: &mut Sink<'_>, top: &Section<'_>, consumers: &[ConsumerPlan]) {
    let mut taken: BTreeMap<&str, &str> = BTreeMap::new();
    for consumer in consumers {
        let Some(group) = &consumer.group else { continue };
        let Some(owner) = taken.insert(&group.id, &consumer.name) else { continue };
        let table = top.node("consumer").and_then(|node| node.table());
        let Some(entry) = table.and_then(|table| table.get(&consumer.name)) else { continue };
        let message = format!("the group `{}` is already used by [consumer.{owner}]", shorten(&group.id));
        let problem = TextProblem::new(codes::BAD_GROUP, 0..0, message).label("the second table");
        sink.push(entry.key_span, problem.help("raise `members` of the first, or name another `group`"));
    }
}

fn without_members(sink: &mut Sink<'_>, section: &Section<'_>) {
    for entry in GROUP.iter().filter_map(|key| section.entry(key)) {
        let message = format!("`{}` requires `members`", section.path_of(&entry.key));
        let problem = TextProblem::new(codes::BAD_GROUP, 0..0, message).label("only for consumer groups");
        sink.push(entry.key_span, problem.help("add a line like: members = 6"));
    }
}

fn id(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<String> {
    let (id, node) = section.text(sink, "group")?;
    if is_id(trimmed(id)) {
        return Some(trimmed(id).to_owned());
    }
    let message = format!("`{}` is not a valid group id", section.path_of("group"));
    let problem = TextProblem::new(codes::BAD_NAME, 0..0, message);
    sink.push(node.span, problem.label(format!("expected 1 to {ID_MAX} characters")));
    None
}

/// Kafka's clients remove spaces and control characters around a value.
fn trimmed(id: &str) -> &str {
    id.trim_matches(|c| c <= ' ')
}

fn is_id(id: &str) -> bool {
    !id.is_empty() && id.len() <= ID_MAX
}

fn commit(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Commit> {
    let word = section.word(sink, "commit", CONSUMER)?;
    Commit::NAMED.iter().find(|(name, _)| *name == word).map(|(_, commit)| *commit)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;

    fn plan(keys: &str) -> Plan {
        let text = format!(
            "format = 1\nname = \"t\"\n[run]\nduration = \"40s\"\n[topic.orders]\n[producer.shop]\ntopic = \"orders\"\n\
             rate = \"5/s\"\n[consumer.billing]\ntopics = [\"orders\"]\n{keys}"
        );
        crate::planned(&text).variants.remove(0)
    }

    #[test]
    fn a_topic_that_is_named_twice_is_read_once() {
        let plan = plan("[consumer.audit]\ntopics = [\"other\", \"orders\", \"other\"]\n[topic.other]");
        let audit = plan.consumers.iter().find(|table| table.name == "audit").expect("the table");
        assert_eq!(audit.topics.iter().map(|topic| topic.as_str()).collect::<Vec<_>>(), ["other", "orders"]);
    }

    #[test]
    fn a_group_is_called_like_its_table_and_commits_what_it_has_processed() {
        let group = plan("members = 6").consumers[0].group.clone();
        let work = Distribution::Range(DurationRange::exactly(Duration::ZERO));
        let expected = GroupPlan {
            is_mixed: false,
            id: "billing".to_owned(),
            members: 6,
            added_max: 0,
            work,
            commit: Commit::AfterProcessing,
        };
        assert_eq!(group, Some(expected));
    }

    #[test]
    fn the_keys_of_a_group_are_its_own() {
        let keys = "members = 1\ngroup = \"g\"\nwork = \"1ms..4ms\"\ncommit = \"auto-async\"";
        let group = plan(keys).consumers[0].group.clone().expect("a group");
        assert_eq!((group.id.as_str(), group.commit), ("g", Commit::AutoAsync));
        assert_eq!(group.work, Distribution::micros(1_000, 4_000));
    }

    #[test]
    fn a_group_has_the_id_that_its_members_send() {
        for keys in ["group = \" g \"", "config = { \"group.id\" = \" g \" }"] {
            let consumer = plan(&format!("members = 1\n{keys}")).consumers.remove(0);
            assert_eq!(consumer.group.map(|group| group.id).as_deref(), Some("g"));
        }
    }

    #[test]
    fn the_keys_of_a_group_stand_for_settings() {
        let properties = |keys: &str| plan(keys).consumers[0].properties.clone();
        let auto = properties("members = 1\ngroup = \"g\"\ncommit = \"auto\"");
        let get = |name: &str| auto.get(name).map(String::as_str);
        assert_eq!((get("group.id"), get("enable.auto.commit")), (Some("g"), Some("true")));
        assert_eq!(properties("members = 1").get("enable.auto.commit").map(String::as_str), Some("false"));
        assert!(!properties("").contains_key("group.id"));
    }

    #[test]
    fn without_the_keys_the_settings_count() {
        let file = "group.id=invoices\nenable.auto.commit=TRUE\nisolation.level=read_committed\n";
        let group =
            plan(&format!("members = 1\nproperties = {file:?}")).consumers[0].group.clone().expect("a group");
        assert_eq!((group.id.as_str(), group.commit), ("invoices", Commit::Auto));
    }

    #[test]
    fn every_member_has_a_host_and_a_consumer_without_group_has_one() {
        assert_eq!(plan("members = 2").consumers[0].hosts(), ["billing-0", "billing-1"]);
        assert_eq!(plan("").consumers[0].hosts(), ["billing"]);
    }
}
