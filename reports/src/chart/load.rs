//! Rising load: what comes through of it, and how long a write takes, on logarithmic axes.

use maud::{Html, html};
use tribunal_results::format;
use tribunal_results::load_test::{LoadCurve, LoadPoint, LoadTest};

use super::latency::{above, axis, below};
use super::log_scale::log10_micro;
use super::plot::{Axis, Frame, Series, draw};
use super::svg::{AXIS, Drawing, raw};

/// A chart: its name, and its lines with their places in the legend.
pub(crate) type Panel<'a> = (String, Vec<(usize, &'a LoadCurve)>);

const FRAME: Frame = Frame { width: 340, height: 190, left: 62, right: 318, top: 10, below: AXIS };

/// What a chart shows over the offered load.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum LoadChart {
    /// Records a second that came through.
    Carried,
    /// The 99th percentile of a write.
    Latency,
}

impl LoadChart {
    fn value(self, point: &LoadPoint) -> u64 {
        match self {
            LoadChart::Carried => point.carried,
            LoadChart::Latency => point.write_ns[2],
        }
    }

    fn print(self) -> fn(u64) -> String {
        match self {
            LoadChart::Carried => format::count,
            LoadChart::Latency => format::tick,
        }
    }
}

/// One small chart for each of `panels`, all on one scale. Their ids count from `first`.
pub(crate) fn load_charts(
    test: &LoadTest,
    (chart, first): (LoadChart, usize),
    panels: &[Panel<'_>],
) -> Vec<Html> {
    let points = || test.curves.iter().flat_map(|curve| &curve.points);
    let offered = || points().map(|point| point.offered);
    // What takes no time has no place on a logarithmic axis.
    let values = || points().map(|point| chart.value(point)).filter(|value| *value > 0);
    let scale = |low: Option<u64>, high: Option<u64>, print| {
        let low = low.unwrap_or(1);
        axis(below(low), above(high.unwrap_or(low)), print)
    };
    let x = scale(offered().min(), offered().max(), format::count);
    let y = scale(values().min(), values().max(), chart.print());
    let draw_one = |(index, (name, lines)): (usize, &Panel<'_>)| {
        let (kind, title) = match chart {
            LoadChart::Carried => ("carried", "Throughput in records per second"),
            LoadChart::Latency => ("latency", "p99 produce latency"),
        };
        let drawing = Drawing {
            id: &format!("{kind}-{}", first + index),
            title: &format!("{title}, by offered load: {name}"),
            desc: "The figures are in the table “All load levels”.",
            size: (FRAME.width * 2, FRAME.height * 2),
            class: "double",
        };
        drawing.markup(&raw(draw(FRAME, x.clone(), y.clone(), &series(chart, &x, lines))))
    };
    panels.iter().enumerate().map(draw_one).collect()
}

fn series(chart: LoadChart, x: &Axis, lines: &[(usize, &LoadCurve)]) -> Vec<Series> {
    let line = |(place, curve): &(usize, &LoadCurve)| {
        let shown = curve.points.iter().filter(|point| chart.value(point) > 0);
        let points = shown.map(|point| (log10_micro(point.offered), log10_micro(chart.value(point))));
        Series { class: format!("s s-v{place}"), pieces: vec![points.collect()] }
    };
    // Where all of the load comes through.
    let all = Series { class: "s s-client".to_owned(), pieces: vec![vec![(x.low, x.low), (x.high, x.high)]] };
    let all = (chart == LoadChart::Carried).then_some(all);
    let lines = lines.iter().map(line).filter(|line| line.pieces.iter().any(|piece| !piece.is_empty()));
    all.into_iter().chain(lines).collect()
}

/// The line of that place in a legend.
pub(crate) fn line_swatch(place: usize) -> Html {
    html! {
        svg.double.swatch viewBox="0 0 80 16" aria-hidden="true" focusable="false" {
            title { "Line" }
            desc { "How the line is drawn." }
            path class=(format!("s s-v{place}")) d="M0 8h80" {}
        }
    }
}
