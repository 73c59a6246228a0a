//! The ACLs of a cluster, by the resources that they are about.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::ops::Bound;

use crate::message::{
    Acl, AclEntry, AclFilter, AclOperation, AclPermission, PatternType, ResourcePattern, ResourceType,
};

type ByName = BTreeMap<String, BTreeSet<AclEntry>>;

/// No map and no set in it is empty.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct Acls(BTreeMap<(ResourceType, PatternType), ByName>);

impl Acls {
    pub(super) fn set(&mut self, Acl { pattern, entry }: &Acl, exists: bool) {
        let by_name = self.0.entry((pattern.resource_type, pattern.pattern_type)).or_default();
        let entries = by_name.entry(pattern.name.clone()).or_default();
        match exists {
            true => entries.insert(entry.clone()),
            false => entries.remove(entry),
        };
        if entries.is_empty() {
            by_name.remove(&pattern.name);
            self.0.retain(|_, by_name| !by_name.is_empty());
        }
    }

    /// Every ACL, by pattern.
    pub fn iter(&self) -> impl Iterator<Item = Acl> {
        self.0.iter().flat_map(|(&(resource_type, pattern_type), by_name)| {
            by_name.iter().flat_map(move |(name, entries)| {
                let pattern = ResourcePattern { resource_type, pattern_type, name: name.clone() };
                entries.iter().map(move |entry| Acl { pattern: pattern.clone(), entry: entry.clone() })
            })
        })
    }

    pub(crate) fn contains(&self, Acl { pattern, entry }: &Acl) -> bool {
        let by_name = self.0.get(&(pattern.resource_type, pattern.pattern_type));
        by_name.and_then(|by_name| by_name.get(&pattern.name)).is_some_and(|entries| entries.contains(entry))
    }

    /// The names in the patterns of one kind.
    pub(crate) fn names(&self, kind: ResourceType, pattern_type: PatternType) -> impl Iterator<Item = &str> {
        self.0.get(&(kind, pattern_type)).into_iter().flat_map(BTreeMap::keys).map(String::as_str)
    }

    /// The entries of every pattern that matches one resource.
    pub(crate) fn of<'a>(&'a self, kind: ResourceType, name: &'a str) -> impl Iterator<Item = &'a AclEntry> {
        let literal = self.0.get(&(kind, PatternType::Literal)).into_iter();
        let literal =
            literal.flat_map(move |by_name| [name, ResourcePattern::WILDCARD].map(|name| by_name.get(name)));
        let prefixed = self.0.get(&(kind, PatternType::Prefixed)).into_iter();
        literal.flatten().chain(prefixed.flat_map(move |by_name| prefixes(by_name, name))).flatten()
    }

    /// The ACLs that a filter selects.
    pub(crate) fn selected(&self, filter: &AclFilter) -> impl Iterator<Item = Acl> {
        self.iter().filter(|acl| selects(filter, acl))
    }
}

/// The entries under each key that `name` begins with. After a key that is no prefix, none is longer than what both have in common.
fn prefixes<'a>(by_name: &'a ByName, name: &'a str) -> impl Iterator<Item = &'a BTreeSet<AclEntry>> {
    let mut upper = Bound::Included(name);
    iter::from_fn(move || {
        loop {
            let (key, entries) = by_name.range::<str, _>((Bound::Unbounded, upper)).next_back()?;
            if name.starts_with(key) {
                upper = Bound::Excluded(key);
                return Some(entries);
            }
            let common = iter::zip(key.bytes(), name.bytes()).take_while(|(a, b)| a == b).count();
            upper = Bound::Included(&name[..name.floor_char_boundary(common)]);
        }
    })
}

fn selects(filter: &AclFilter, Acl { pattern, entry }: &Acl) -> bool {
    let is = |wanted: &Option<String>, own: &String| wanted.as_ref().is_none_or(|wanted| wanted == own);
    let is_named = match (filter.pattern_type, &filter.name, pattern.pattern_type) {
        (PatternType::Match, Some(name), PatternType::Prefixed) => name.starts_with(&pattern.name),
        (PatternType::Match, name, _) => is(name, &pattern.name) || pattern.name == ResourcePattern::WILDCARD,
        (wanted, name, own) => [PatternType::Any, own].contains(&wanted) && is(name, &pattern.name),
    };
    is_named
        && [ResourceType::Any, pattern.resource_type].contains(&filter.resource_type)
        && is(&filter.principal, &entry.principal)
        && is(&filter.host, &entry.host)
        && [AclOperation::Any, entry.operation].contains(&filter.operation)
        && [AclPermission::Any, entry.permission].contains(&filter.permission)
}
