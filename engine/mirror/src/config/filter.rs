//! Lists of regular expressions that choose topics, groups and topic settings.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tribunal_connect::Settings;
use tribunal_pattern::Pattern;

#[derive(PartialEq, Debug, Default)]
struct List {
    /// The list as it was given.
    text: String,
    /// The patterns that have only the characters of a topic's name. There may be thousands, so they are not compiled.
    names: BTreeSet<String>,
    /// Those of them with a `.`, which matches any character.
    dotted: Vec<String>,
    others: Vec<Pattern>,
}

impl List {
    fn new(settings: &mut Settings, name: &str, text: &str) -> List {
        let mut list = List { text: text.to_owned(), ..List::default() };
        for pattern in text.split(',').map(str::trim).filter(|pattern| !pattern.is_empty()) {
            if pattern.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte)) {
                list.names.insert(pattern.to_owned());
                list.dotted.extend(pattern.contains('.').then(|| pattern.to_owned()));
                continue;
            }
            match pattern.parse() {
                Ok(whole) => list.others.push(whole),
                Err(error) => {
                    settings.invalid(
                        name,
                        pattern,
                        format_args!("not a supported regular expression: {error}"),
                    );
                }
            }
        }
        list
    }

    fn matches(&self, name: &str) -> bool {
        let length = name.chars().count();
        let fits = |pattern: &String| {
            pattern.len() == length
                && pattern.chars().zip(name.chars()).all(|(wanted, given)| wanted == given || wanted == '.')
        };
        self.names.contains(name)
            || self.others.iter().any(|pattern| pattern.matches(name))
            || self.dotted.iter().any(fits)
    }
}

/// The lists that were read so far, by their text. Most flows have the same, and share them.
#[derive(Default)]
pub(super) struct Lists(BTreeMap<String, Arc<List>>);

impl Lists {
    fn take(&mut self, settings: &mut Settings, name: &str, default: &str) -> Arc<List> {
        let known = self.0.entry(settings.text(name, default));
        Arc::clone(known.or_insert_with_key(|text| Arc::new(List::new(settings, name, text))))
    }

    /// Takes `NAME` if `has_list`, and `NAME.exclude`.
    pub(super) fn filter(
        &mut self,
        settings: &mut Settings,
        name: &str,
        has_list: bool,
        excluded: &str,
    ) -> Filter {
        let exclude = format!("{name}.exclude");
        settings.renamed(&format!("{name}.blacklist"), &exclude);
        Filter {
            included: has_list.then(|| self.take(settings, name, ".*")),
            excluded: self.take(settings, &exclude, excluded),
        }
    }
}

/// The names that match one list as a whole, and not another.
#[derive(Clone, PartialEq, Debug)]
pub struct Filter {
    included: Option<Arc<List>>,
    excluded: Arc<List>,
}

impl Filter {
    /// The filter whose [`Filter::lists`] these are.
    pub(crate) fn new(lists: [&str; 2]) -> Filter {
        let mut settings = ["list", "list.exclude"].into_iter().zip(lists).collect();
        Lists::default().filter(&mut settings, "list", true, "")
    }

    /// The texts of both lists.
    pub(crate) fn lists(&self) -> [&str; 2] {
        [self.included.as_ref().map_or(".*", |list| &list.text), &self.excluded.text]
    }

    /// Whether its first list has more than [`Filter::names`].
    pub(crate) fn has_patterns(&self) -> bool {
        self.included.as_ref().is_none_or(|list| !list.others.is_empty())
    }

    /// Whether it chooses a name.
    #[must_use]
    pub fn accepts(&self, name: &str) -> bool {
        self.included.as_ref().is_none_or(|list| list.matches(name)) && !self.excluded.matches(name)
    }

    /// The names that its first list spells out.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.included.iter().flat_map(|list| &list.names).map(String::as_str)
    }

    #[cfg(test)]
    pub(super) fn shares_lists_with(&self, other: &Filter) -> bool {
        self.included
            .as_ref()
            .zip(other.included.as_ref())
            .is_some_and(|(own, other)| Arc::ptr_eq(own, other))
    }
}
