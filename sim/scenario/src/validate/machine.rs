//! Faults of a machine's clocks and processor: `clock-jump`, `clock-drift` and `slow-cpu`.

use super::action::process;
use super::refer::Names;
use crate::action::Action;
use crate::diagnostic::{Sink, TextProblem};
use crate::limits::{FACTOR_MAX, RUN_MAX};
use crate::read::Section;
use crate::target::TargetExpr;
use crate::{codes, units};

/// The most that a clock may gain or lose, as a share of true time.
const DRIFT_MAX: f64 = 0.5;

/// The wall clock is set forward or back.
pub(crate) fn clock_jump(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let millis = signed(sink, section, ("by = \"-5m\"", "a duration", ["ms", "s"]), |text| {
        let millis = i64::try_from(units::duration(text)?.as_millis()).unwrap_or(i64::MAX);
        let is_in_range = millis > 0 && millis.unsigned_abs() <= RUN_MAX.as_secs() * 1_000;
        is_in_range
            .then_some(millis)
            .ok_or_else(|| out_of_range(text, "expected 1ms to 744h (31 days), forward or back"))
    });
    let (action, targets) =
        process(sink, section, names, Action::ClockJump { millis: millis.unwrap_or(0) }, "have a clock")?;
    millis.map(|_| (action, targets))
}

/// Both clocks run fast or slow.
pub(crate) fn clock_drift(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    let ppm = signed(sink, section, ("by = \"5%\"", "a percentage", ["%", "%"]), |text| {
        let share = units::share(text)?;
        (share <= DRIFT_MAX)
            .then(|| units::millionths(share).into())
            .ok_or_else(|| out_of_range(text, "expected -50% to 50%"))
    });
    let (action, targets) =
        process(sink, section, names, Action::ClockDrift { ppm: ppm.unwrap_or(0) }, "have a clock")?;
    ppm.map(|_| (action, targets))
}

/// Requests take longer.
pub(crate) fn slow_cpu(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    names: &Names<'_>,
) -> Option<(Action, TargetExpr)> {
    if section.entry("factor").is_none() {
        section.missing(sink, "factor", "factor = 100");
    }
    let factor = section.integer(sink, "factor", 2, FACTOR_MAX).and_then(|factor| u32::try_from(factor).ok());
    let (action, targets) =
        process(sink, section, names, Action::SlowCpu { factor: factor.unwrap_or(1) }, "have a processor")?;
    factor.map(|_| (action, targets))
}

/// `by`, which may begin with a sign.
fn signed(
    sink: &mut Sink<'_>,
    section: &Section<'_>,
    (example, what, readings): (&str, &str, [&str; 2]),
    amount: impl Fn(&str) -> Result<i64, TextProblem>,
) -> Option<i64> {
    if section.entry("by").is_none() {
        section.missing(sink, "by", example);
    }
    section.quantity(sink, "by", what, readings, |text| {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let amount = amount(unsigned).map_err(|problem| problem.shift(text.len() - unsigned.len()))?;
        Ok(if text.starts_with('-') { -amount } else { amount })
    })
}

fn out_of_range(text: &str, label: &str) -> TextProblem {
    TextProblem::new(codes::BAD_RANGE, 0..text.len(), format!("`{text}` is out of range")).label(label)
}
