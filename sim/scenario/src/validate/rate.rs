//! `rate` of a producer: records or bytes per second, a list of steps, or `"unlimited"`.

use std::time::Duration;

use crate::diagnostic::{Sink, TextProblem, nearest};
use crate::limits::{RATE_MAX, STEPS_MAX};
use crate::plan::{Pace, RateStep};
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::tree::{Kind, Node};
use crate::units::{Rate, show};
use crate::{codes, units};

pub(super) const RATE_STEP: &TableKeys = &TableKeys::new(
    "step",
    "A step of a producer's `rate`",
    &[
        Key::new("from", Type::DURATION, "When a step of `rate` begins, measured from the start of the load")
            .required(),
        Key::new(
            "rate",
            Type::Text("rate, in records or bytes"),
            "Rate of each instance from then on: \"50/s\", \"5MB/s\" or \"0/s\"",
        )
        .required(),
        Key::new(
            "ramp",
            Type::DURATION,
            "Time over which the rate changes linearly from that of the previous step",
        )
        .default("\"0s\"")
        .note("It starts at `from`."),
    ],
);

const UNLIMITED: &str = "unlimited";
const STEP: &str = "{ from = \"20s\", rate = \"40/s\" }";
const SECOND: Duration = Duration::from_secs(1);

/// What `rate` depends on. Each is `None` if it has an error of its own.
#[derive(Clone, Copy)]
pub(super) struct Context {
    /// The average size of a value, in bytes.
    pub(super) value_bytes: Option<f64>,
    /// The duration of the load.
    pub(super) load: Option<Duration>,
}

/// A rate as it is written.
enum Written {
    Records(Rate),
    /// The same with bytes in the place of records.
    Bytes(Rate),
    Unlimited,
}

/// The highest rate of a client, and when it sends.
pub(super) fn rate(sink: &mut Sink<'_>, section: &Section<'_>, context: Context) -> Option<(Rate, Pace)> {
    let node = section.node("rate")?;
    let (rate, pace) = match &node.kind {
        Kind::Array(items) => {
            let steps = steps(sink, section, items, context)?;
            let rates = steps.iter().map(|step| step.rate);
            (rates.max_by(|one, other| one.per_second().total_cmp(&other.per_second()))?, Pace::Steps(steps))
        }
        Kind::Table(_) => {
            sink.wrong_type(node, &section.path_of("rate"), "a rate in quotes or a list of steps");
            return None;
        }
        Kind::Integer(Some(-1)) => {
            let problem = TextProblem::new(codes::BAD_RANGE, 0..0, "-1 is not a rate").label("negative");
            sink.push(node.span, problem.help("for the highest throughput, write rate = \"unlimited\""));
            return None;
        }
        _ => match written(sink, section)? {
            Written::Unlimited => (Rate { records: RATE_MAX as u64, per: SECOND }, Pace::Unlimited),
            written => (in_records(sink, section, &written, context)?, Pace::Constant),
        },
    };
    if rate.records == 0 {
        return out_of_range(
            sink,
            section,
            "rate",
            "a producer that sends nothing",
            "remove the producer to send nothing",
        );
    }
    Some((rate, pace))
}

fn written(sink: &mut Sink<'_>, section: &Section<'_>) -> Option<Written> {
    section.quantity(sink, "rate", "a rate", ["/s", "/m"], |text| {
        if text == UNLIMITED {
            return Ok(Written::Unlimited);
        }
        let read = match units::byte_rate(text) {
            Some(bytes) => bytes.map(Written::Bytes),
            None => units::rate(text).map(Written::Records),
        };
        let means_unlimited = ["-1", "max"].contains(&text) || nearest(text, [UNLIMITED]).is_some();
        read.map_err(
            |problem| if means_unlimited { problem.help("did you mean `unlimited`?") } else { problem },
        )
    })
}

/// The records per time of a rate that has a limit.
fn in_records(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    written: &Written,
    context: Context,
) -> Option<Rate> {
    let rate = match written {
        Written::Records(rate) => *rate,
        Written::Bytes(_) if context.value_bytes? <= 0.0 => {
            let label = "a rate in bytes counts values, and tombstones have none";
            return out_of_range(sink, section, "rate", label, "give the records per second, like `50/s`");
        }
        Written::Bytes(bytes) => rounded(bytes.per_second() / context.value_bytes?),
        Written::Unlimited => {
            let problem = TextProblem::new(codes::BAD_QUANTITY, 0..0, "a step cannot be `unlimited`");
            let help = "give the step a rate, or write rate = \"unlimited\" in place of the list";
            sink.push(section.node("rate")?.span, problem.label("expected a rate").help(help));
            return None;
        }
    };
    if rate.per_second() > RATE_MAX {
        let label = match written {
            Written::Bytes(_) => "more than 1000000 records per second for each client",
            _ => "expected at most 1000000/s for each client",
        };
        return out_of_range(sink, section, "rate", label, "raise `count` for more");
    }
    Some(rate)
}

/// So many records per second, to four significant digits or more, in the shortest unit of time that allows it.
fn rounded(per_second: f64) -> Rate {
    let count = |seconds: u64| per_second * seconds as f64;
    let fits = |seconds: &u64| count(*seconds) >= 1_000.0 || count(*seconds).fract() == 0.0;
    let seconds = [1, 60, 3_600].into_iter().find(fits).unwrap_or(units::DURATION_MAX.as_secs());
    Rate { records: count(seconds).round() as u64, per: Duration::from_secs(seconds) }
}

fn steps(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    items: &[Node],
    context: Context,
) -> Option<Vec<RateStep>> {
    if !(1..=STEPS_MAX).contains(&items.len()) {
        let (label, help) = (format!("expected 1 to {STEPS_MAX} steps"), format!("write steps like {STEP}"));
        return out_of_range(sink, section, "rate", &label, &help);
    }
    let path = section.path_of("rate");
    let mut steps: Vec<Option<RateStep>> = Vec::new();
    for item in items {
        let Some(table) = item.table() else {
            sink.wrong_type(item, &path, &format!("steps like {STEP}"));
            return None;
        };
        let section = Section { path: &path, table, head: item.span };
        let before = steps.last().copied().flatten();
        steps.push(
            step(sink, &section, context).filter(|step| is_in_time(sink, &section, step, before, context)),
        );
    }
    steps.into_iter().collect()
}

fn step(sink: &mut Sink<'_>, section: &Section<'_>, context: Context) -> Option<RateStep> {
    section.check_keys(sink, RATE_STEP);
    // A key that is misspelled is not reported as missing, too.
    if section.table.entries.iter().all(|entry| RATE_STEP.has(&entry.key)) {
        for key in ["from", "rate"].into_iter().filter(|key| section.entry(key).is_none()) {
            section.missing(sink, key, STEP);
        }
    }
    let from = section.duration(sink, "from");
    let ramp = section.entry("ramp").map_or(Some(Duration::ZERO), |_| section.duration(sink, "ramp"));
    let rate = written(sink, section).and_then(|written| in_records(sink, section, &written, context));
    Some(RateStep { from: from?, rate: rate?, ramp: ramp? })
}

/// Whether a step begins after the previous one and its ramp, and before the load ends.
fn is_in_time(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    step: &RateStep,
    before: Option<RateStep>,
    context: Context,
) -> bool {
    let (label, help) = match (before, context.load) {
        (Some(before), _) if step.from <= before.from => (
            format!("the previous step begins at {}", show(before.from)),
            "list the steps in order of time, measured from the start of the load",
        ),
        (Some(before), _) if step.from < before.from + before.ramp => (
            format!("the previous ramp lasts until {}", show(before.from + before.ramp)),
            "begin this step later, or shorten that ramp",
        ),
        (_, Some(load)) if load <= step.from => {
            (format!("the load ends after {}", show(load)), "remove the step, or raise `duration` in [run]")
        }
        _ => return true,
    };
    out_of_range::<()>(sink, section, "from", &label, help).is_some()
}

fn out_of_range<T>(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    key: &str,
    label: &str,
    help: &str,
) -> Option<T> {
    let message = format!("`{}` is out of range", section.path_of(key));
    let problem = TextProblem::new(codes::BAD_RANGE, 0..0, message).label(label).help(help);
    sink.push(section.node(key)?.span, problem);
    None
}
