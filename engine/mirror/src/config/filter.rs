//! Lists of regular expressions that choose topics, groups and topic settings.

use regex_lite::Regex;
use tribunal_connect::Settings;

/// The names that match one list as a whole, and not another.
#[derive(Clone, Debug)]
pub struct Filter {
    included: Vec<Regex>,
    excluded: Vec<Regex>,
}

impl PartialEq for Filter {
    fn eq(&self, other: &Filter) -> bool {
        let same = |one: &[Regex], other: &[Regex]| {
            one.iter().map(Regex::as_str).eq(other.iter().map(Regex::as_str))
        };
        same(&self.included, &other.included) && same(&self.excluded, &other.excluded)
    }
}

fn patterns(settings: &mut Settings, name: &str, default: &str) -> Vec<Regex> {
    let patterns = settings.list(name, default).into_iter();
    let compiled = patterns.map(|pattern| {
        let whole = Regex::new(&pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
        whole.map_err(|error| {
            settings.invalid(name, &pattern, format_args!("not a supported regular expression: {error}"));
        })
    });
    compiled.flatten().collect()
}

impl Filter {
    /// Takes `NAME` if `has_list`, and `NAME.exclude`.
    pub(super) fn new(settings: &mut Settings, name: &str, has_list: bool, excluded: &str) -> Filter {
        Filter {
            included: if has_list {
                patterns(settings, name, ".*")
            } else {
                Regex::new("").into_iter().collect()
            },
            excluded: patterns(settings, &format!("{name}.exclude"), excluded),
        }
    }

    /// Whether it chooses a name.
    #[must_use]
    pub fn accepts(&self, name: &str) -> bool {
        let is_in = |list: &[Regex]| list.iter().any(|pattern| pattern.is_match(name));
        is_in(&self.included) && !is_in(&self.excluded)
    }
}
