//! The tree of an expression, and what is known about its quantities.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::measure::Quantity;

/// A condition on what happens in a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Expr {
    /// Both.
    And(Box<Expr>, Box<Expr>),
    /// At least one.
    Or(Box<Expr>, Box<Expr>),
    /// The opposite.
    Not(Box<Expr>),
    /// A comparison of two terms of one type.
    Compare {
        /// Left side.
        left: Term,
        /// How they compare.
        comparison: Comparison,
        /// Right side.
        right: Term,
    },
    /// The condition over a part of the run only.
    Within(Box<Expr>, Window),
}

/// One side of a comparison.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Term {
    /// A constant.
    Constant(Value),
    /// Something the run says.
    Quantity(Quantity),
}

/// A value of one of the types.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Debug, Serialize, Deserialize)]
pub enum Value {
    /// A number of records, brokers, epochs.
    Count(u64),
    /// A time.
    Duration(Duration),
    /// A share, in millionths.
    Share(u32),
}

/// Type of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ValueType {
    /// A plain number.
    Count,
    /// A number with a unit of time.
    Duration,
    /// A percentage.
    Share,
}

/// How two values compare.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Comparison {
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `==`
    Equal,
    /// `!=`
    NotEqual,
    /// `>=`
    GreaterOrEqual,
    /// `>`
    Greater,
}

/// What `max(...)` is taken of.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MaxOf {
    /// The slowest operation.
    Metric(Metric),
    /// The largest value of a quantity, over the run and over all seeds.
    Quantity(Box<Quantity>),
}

/// A latency that is measured.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Metric {
    /// From the intended start of a send to its acknowledgement.
    Produce,
    /// From the intended start of a send until a consumer has read the record, or a group has processed it.
    EndToEnd,
}

/// A part of the run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Window {
    /// While no fault is active.
    OutsideFaults,
    /// While this fault is active.
    During(String),
    /// Of the clients of this table: a producer's, or for `end-to-end` a consumer's.
    Of(String),
    /// At the end of the run, when everything has settled.
    ByEnd,
}

impl Comparison {
    /// As it is written.
    #[must_use]
    pub fn symbol(self) -> &'static str {
        match self {
            Comparison::Less => "<",
            Comparison::LessOrEqual => "<=",
            Comparison::Equal => "==",
            Comparison::NotEqual => "!=",
            Comparison::GreaterOrEqual => ">=",
            Comparison::Greater => ">",
        }
    }
}

impl Value {
    /// Its type.
    #[must_use]
    pub fn value_type(self) -> ValueType {
        match self {
            Value::Count(_) => ValueType::Count,
            Value::Duration(_) => ValueType::Duration,
            Value::Share(_) => ValueType::Share,
        }
    }
}

impl Expr {
    /// Every quantity of the expression with the window it is measured in, from left to right.
    #[must_use]
    pub fn quantities(&self) -> Vec<(&Quantity, Option<&Window>)> {
        let mut found = Vec::new();
        self.collect(None, &mut found);
        found
    }

    fn collect<'e>(
        &'e self,
        window: Option<&'e Window>,
        found: &mut Vec<(&'e Quantity, Option<&'e Window>)>,
    ) {
        match self {
            Expr::And(left, right) | Expr::Or(left, right) => {
                left.collect(window, found);
                right.collect(window, found);
            }
            Expr::Not(inner) => inner.collect(window, found),
            Expr::Within(inner, window) => inner.collect(Some(window), found),
            Expr::Compare { left, right, .. } => {
                for term in [left, right] {
                    if let Term::Quantity(quantity) = term {
                        found.push((quantity, window));
                    }
                }
            }
        }
    }
}

impl Value {
    /// The sum of the counts among these; `None` if there is none.
    pub fn sum(values: impl Iterator<Item = Value>) -> Option<Value> {
        let counts =
            values.filter_map(|value| if let Value::Count(count) = value { Some(count) } else { None });
        counts.reduce(u64::saturating_add).map(Value::Count)
    }
}
