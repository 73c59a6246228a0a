//! The steps of `[stream.NAME]`, and the functions that they apply. Keys and values are text.

use std::time::Duration;

use tribunal_engine::id::TopicName;

/// An application that is a list of steps: at most one join, then at most one aggregate, and any others before them.
#[derive(Clone, Debug)]
pub struct Pipeline {
    /// The topic that it reads.
    pub from: TopicName,
    /// The steps before the join.
    pub first: Vec<Step>,
    /// Its join, and the steps after it.
    pub join: Option<(Join, Vec<Step>)>,
    /// Its aggregate.
    pub aggregate: Option<Aggregate>,
    /// The topic that it writes.
    pub to: TopicName,
    /// The text that stands for the value of an input record.
    pub text_of: fn(&[u8]) -> String,
}

impl PartialEq for Pipeline {
    fn eq(&self, other: &Pipeline) -> bool {
        (&self.from, &self.first, &self.join, &self.aggregate, &self.to)
            == (&other.from, &other.first, &other.join, &other.aggregate, &other.to)
    }
}

/// A step without state.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// Keeps so many millionths of the records, chosen by their values.
    Filter(u32),
    /// Makes so many records of each.
    FlatMap(u32),
    /// Maps the keys onto so many.
    Rekey(u32),
}

/// A join with another topic. Records without a key are dropped before it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Join {
    /// The right side.
    pub topic: TopicName,
    /// Which records without a match have a result.
    pub kind: JoinKind,
    /// How far apart two records may be, and the grace period; `None` if the right side is a table.
    pub within: Option<(Duration, Duration)>,
}

/// Which records without a match have a result.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JoinKind {
    /// None.
    Inner,
    /// Those of the left side.
    Left,
    /// Those of both sides.
    Outer,
}

/// An aggregate by key. Records without a key are dropped.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Aggregate {
    /// What it computes.
    pub function: Function,
    /// The name of its store.
    pub store: String,
    /// Its windows, with their grace period.
    pub window: Option<(Window, Duration)>,
    /// It has one result for each window, when that closes. Otherwise it has one for each update.
    pub is_final: bool,
}

/// What an aggregate computes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Function {
    /// The number of records.
    Count,
    /// The sum of their amounts.
    Sum,
    /// The value of the last one.
    Last,
}

/// A kind of window.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Window {
    /// Windows of a size, of which one starts after each advance.
    Time {
        /// The length of each.
        size: Duration,
        /// The same as the size for tumbling windows.
        advance: Duration,
    },
    /// Sessions with this inactivity gap.
    Session(Duration),
}

/// The steps between two topics: one sub-topology.
#[derive(Clone, Default, Debug)]
pub(crate) struct Stage<'a> {
    pub(crate) first: &'a [Step],
    pub(crate) join: Option<&'a Join>,
    pub(crate) second: &'a [Step],
    pub(crate) aggregate: Option<&'a Aggregate>,
    /// The name of the repartition after it, unless it is the last.
    pub(crate) repartition: Option<&'a str>,
}

impl Pipeline {
    /// The name of its join, in those of stores and topics.
    pub const JOIN: &str = "join";

    pub(crate) fn stages(&self) -> Vec<Stage<'_>> {
        let rekeys = |steps: &[Step]| steps.iter().any(|step| matches!(step, Step::Rekey(_)));
        let (mut stages, mut stage) = (Vec::new(), Stage { first: &self.first, ..Stage::default() });
        let mut is_rekeyed = rekeys(&self.first);
        if let Some((join, second)) = &self.join {
            if is_rekeyed {
                stages.push(Stage { repartition: Some(Pipeline::JOIN), ..std::mem::take(&mut stage) });
            }
            (stage.join, stage.second, is_rekeyed) = (Some(join), second, rekeys(second));
        }
        if let Some(aggregate) = &self.aggregate {
            if is_rekeyed {
                stages.push(Stage { repartition: Some(&aggregate.store), ..std::mem::take(&mut stage) });
            }
            stage.aggregate = Some(aggregate);
        }
        stages.push(stage);
        stages
    }
}

/// FNV-1a, with its high bits folded in.
fn hash(text: &str) -> u64 {
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    });
    hash ^ hash >> 32
}

impl Step {
    /// The records that it makes of one.
    pub(crate) fn apply(self, key: Option<String>, value: String) -> Vec<(Option<String>, String)> {
        match self {
            Step::Filter(millionths) if hash(&value) % 1_000_000 < u64::from(millionths) => {
                vec![(key, value)]
            }
            Step::Filter(_) => Vec::new(),
            Step::FlatMap(count) => {
                (0..count).map(|number| (key.clone(), format!("{value}.{number}"))).collect()
            }
            Step::Rekey(count) => {
                let own =
                    key.as_deref().and_then(|key| key.strip_prefix("key-")?.split('@').next()?.parse().ok());
                let number = own.unwrap_or_else(|| hash(key.as_deref().unwrap_or(&value)));
                vec![(Some(format!("key-{}", number % u64::from(count.max(1)))), value)]
            }
        }
    }
}

impl Function {
    /// The result after one more value.
    pub(crate) fn add(self, before: &str, value: &str) -> String {
        match self {
            Function::Count => self.merge(before, "1"),
            // The result of another aggregate is its own amount.
            Function::Sum => self.merge(before, &value.parse().unwrap_or(1 + hash(value) % 100).to_string()),
            Function::Last => value.to_owned(),
        }
    }

    /// The result of two sessions together. An empty text is the result of no record.
    pub(crate) fn merge(self, earlier: &str, later: &str) -> String {
        let number = |text: &str| text.parse::<u64>().unwrap_or(0);
        match self {
            Function::Count | Function::Sum => number(earlier).saturating_add(number(later)).to_string(),
            Function::Last => later.to_owned(),
        }
    }
}

/// The value of a join's result.
pub(crate) fn pair(left: Option<&str>, right: Option<&str>) -> String {
    format!("{}+{}", left.unwrap_or("none"), right.unwrap_or("none"))
}

/// The key of a window's result. A session includes its end.
pub(crate) fn in_window(key: &str, start: i64, end: i64) -> String {
    format!("{key}@{start}..{end}")
}

/// The parts of [`in_window`].
pub(crate) fn window_of(key: &[u8]) -> Option<(&str, i64, i64)> {
    let (key, times) = str::from_utf8(key).ok()?.rsplit_once('@')?;
    let (start, end) = times.split_once("..")?;
    Some((key, start.parse().ok()?, end.parse().ok()?))
}

pub(crate) fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX / 4)
}
