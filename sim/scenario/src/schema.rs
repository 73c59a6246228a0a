//! How a table declares its keys.
//!
//! Each declaration stands beside the table's reader. The check for unknown keys, the JSON schema, `tribunal explain` and
//! `docs/reference/scenario-keys.md` derive from it.

use tribunal_engine::config::Scope;

/// The keys of one kind of table, in the order in which diagnostics list them.
#[derive(Clone, Copy, Debug)]
pub struct TableKeys {
    /// What `tribunal explain` calls the table; empty if it leaves the table out.
    pub(crate) name: &'static str,
    /// Its heading in the reference.
    pub heading: &'static str,
    /// The keys that are listed under that heading.
    pub own: &'static [Key],
    more: &'static [Key],
    except: Option<&'static str>,
}

impl TableKeys {
    pub(crate) const fn new(name: &'static str, heading: &'static str, own: &'static [Key]) -> TableKeys {
        TableKeys { name, heading, own, more: &[], except: None }
    }

    /// These keys, and then those of `more`.
    pub(crate) const fn and(self, more: &TableKeys) -> TableKeys {
        TableKeys { more: more.own, ..self }
    }

    /// These keys but one.
    pub(crate) const fn except(self, name: &'static str) -> TableKeys {
        TableKeys { except: Some(name), ..self }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &'static Key> + Clone {
        self.own.iter().chain(self.more).filter(|key| Some(key.name) != self.except)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &'static str> + Clone {
        self.iter().map(|key| key.name)
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.names().any(|known| known == name)
    }

    /// The names of the keys that the table must have.
    pub(crate) fn required(&self) -> impl Iterator<Item = &'static str> {
        self.iter().filter(|key| key.if_absent == IfAbsent::Error).map(|key| key.name)
    }

    /// The values of a key that takes one of some words.
    pub(crate) fn words(&self, name: &str) -> Vec<&'static str> {
        match self.iter().find(|key| key.name == name).map(|key| key.takes) {
            Some(Type::Word(words)) => words(),
            _ => unreachable!("`{name}` is not declared with words"),
        }
    }
}

/// One key of a table.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// Its name in scenario files.
    pub name: &'static str,
    /// The type of its value.
    pub takes: Type,
    /// What applies if a table does not have it.
    pub if_absent: IfAbsent,
    /// What it means, in plain text without a final period.
    pub meaning: &'static str,
    /// Further sentences in Markdown, which only the reference shows. Links are relative to that page.
    pub note: &'static str,
    /// Whether it means the same in several tables, and is explained once for all.
    pub(crate) is_shared: bool,
}

impl Key {
    /// A key that is optional and has no default.
    pub(crate) const fn new(name: &'static str, takes: Type, meaning: &'static str) -> Key {
        Key { name, takes, if_absent: IfAbsent::Described("none"), meaning, note: "", is_shared: false }
    }

    pub(crate) const fn required(self) -> Key {
        Key { if_absent: IfAbsent::Error, ..self }
    }

    pub(crate) const fn default(self, toml: &'static str) -> Key {
        Key { if_absent: IfAbsent::Value(toml), ..self }
    }

    pub(crate) const fn otherwise(self, description: &'static str) -> Key {
        Key { if_absent: IfAbsent::Described(description), ..self }
    }

    pub(crate) const fn note(self, note: &'static str) -> Key {
        Key { note, ..self }
    }

    pub(crate) const fn shared(self) -> Key {
        Key { is_shared: true, ..self }
    }
}

/// What applies if a key is left out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IfAbsent {
    /// The key is required.
    Error,
    /// This value, in TOML. A test shows that writing it gives the same plan.
    Value(&'static str),
    /// Something that no single value stands for, in Markdown.
    Described(&'static str),
}

/// What a key takes.
#[derive(Clone, Copy, Debug)]
pub enum Type {
    /// The version of the format.
    Format,
    /// `true` or `false`.
    Boolean,
    /// A whole number from the first to the second.
    Integer(i64, i64),
    /// A string, with what the reference calls its form.
    Text(&'static str),
    /// One of these words.
    Word(fn() -> Vec<&'static str>),
    /// A list of strings.
    Texts,
    /// A string or a list of strings, with what the reference calls them.
    Names(&'static str),
    /// A duration, a range of durations, or their percentiles.
    Distribution,
    /// A number, a range or a list of seeds.
    Seeds,
    /// A number or a range of records.
    Records,
    /// A number or a range of rows.
    Rows,
    /// A list of broker ids, or of such lists.
    Replicas,
    /// A table whose keys the scenario chooses.
    Map,
    /// A list of tables that name axes and their values.
    Selections,
    /// The names and values of headers.
    Headers,
    /// Kafka settings, with their scope if they all have the same.
    Settings(Option<Scope>),
    /// A table.
    Table(&'static TableKeys),
    /// Tables with names: `[topic.NAME]`.
    Named(&'static TableKeys),
    /// A table that can also have tables like it, for pairs of sites.
    Wan(&'static TableKeys),
    /// A number of record keys, or a table.
    CountOrTable(&'static TableKeys),
    /// A string, or a table.
    TextOrTable(&'static TableKeys),
    /// A list of tables.
    List(&'static TableKeys),
    /// A list of the actions that a fault picks from.
    Picks(&'static TableKeys),
    /// A rate, or a list of steps.
    RateOrSteps(&'static TableKeys),
    /// A list of tables, each of one of these kinds.
    StreamSteps(&'static [&'static TableKeys]),
}

impl Type {
    pub(crate) const TEXT: Type = Type::Text("string");
    pub(crate) const DURATION: Type = Type::Text("duration");
    pub(crate) const SIZE: Type = Type::Text("size");
    pub(crate) const PERCENTAGE: Type = Type::Text("percentage");
    pub(crate) const BYTE_RATE: Type = Type::Text("rate in bytes");
}
