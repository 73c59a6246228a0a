//! `[wan]`, and `[wan.A-B]` for one pair of sites.

use super::cannot_run;
use crate::diagnostic::Sink;
use crate::distribution::Distribution;
use crate::plan::Wan;
use crate::read::Section;
use crate::schema::{Key, TableKeys, Type};
use crate::tree::Table;
use crate::units;

pub(crate) const WAN: &TableKeys = &TableKeys::new(
    "wan",
    "`[wan]` and `[wan.A-B]`",
    &[
        Key::new("latency", Type::Distribution, "Time of a message between two sites, one way")
            .default("{ p50 = \"35ms\", p99 = \"40ms\", max = \"100ms\" }"),
        Key::new(
            "bandwidth",
            Type::BYTE_RATE,
            "Bandwidth that all connections share, in each direction: \"100MB/s\"",
        )
        .default("\"125MB/s\"")
        .note("Each pair of sites has this much, and at least 1kB/s."),
        Key::new("loss", Type::PERCENTAGE, "Percentage of messages that are lost and retransmitted")
            .default("\"0%\"")
            .note("It is at most 20%."),
    ],
);

/// Between the two coasts of a continent, where a round trip takes 60 to 80 ms.
const LATENCY_DEFAULT: Distribution = Distribution::shape_micros(35_000, 40_000, 100_000);
const BANDWIDTH_DEFAULT: u64 = 125_000_000;
/// A connection that loses more hardly works.
const LOSS_MAX: f64 = 0.2;

pub(super) fn wans(sink: &mut Sink<'_>, top: &Section<'_>, names: &[String]) -> Vec<Wan> {
    let pairs = (0..names.len()).flat_map(|one| (one + 1..names.len()).map(move |other| (one, other)));
    let default =
        |between| Wan { between, latency: LATENCY_DEFAULT, bandwidth: BANDWIDTH_DEFAULT, loss: 0.0 };
    let mut wans: Vec<Wan> = pairs.map(default).collect();
    let Some((head, table)) =
        top.table(sink, "wan").and_then(|entry| Some((entry.key_span, entry.node.table()?)))
    else {
        return wans;
    };
    if wans.is_empty() {
        cannot_run(
            sink,
            head,
            "a WAN needs two sites".to_owned(),
            "define them: [site.east] and [site.west]",
        );
    }
    let is_for = |key: &str, wan: &Wan| {
        let (one, other) = (&names[wan.between.0], &names[wan.between.1]);
        key == format!("{one}-{other}") || key == format!("{other}-{one}")
    };
    let (of_pairs, general) =
        table.entries.iter().cloned().partition(|entry| wans.iter().any(|wan| is_for(&entry.key, wan)));
    let (of_pairs, general) = (Table { entries: of_pairs }, Table { entries: general });
    wans.iter_mut().for_each(|wan| read(sink, &Section { path: "wan", table: &general, head }, wan));
    let of_pairs = Section { path: "wan", table: &of_pairs, head };
    for entry in &of_pairs.table.entries {
        let Some(table) = of_pairs.table(sink, &entry.key).and_then(|entry| entry.node.table()) else {
            continue;
        };
        let path = of_pairs.path_of(&entry.key);
        for wan in wans.iter_mut().filter(|wan| is_for(&entry.key, wan)) {
            read(sink, &Section { path: &path, table, head: entry.key_span }, wan);
        }
    }
    wans
}

fn read(sink: &mut Sink<'_>, section: &Section<'_>, wan: &mut Wan) {
    section.check_keys(sink, WAN);
    wan.latency = section.distribution(sink, "latency").unwrap_or(wan.latency);
    wan.bandwidth = section
        .quantity(sink, "bandwidth", "a rate in bytes", ["kB/s", "MB/s"], units::bytes_per_second)
        .unwrap_or(wan.bandwidth);
    wan.loss =
        section.quantity(sink, "loss", "a percentage", ["%", "%"], units::share_or_none).unwrap_or(wan.loss);
    for (key, is_wrong, limit) in
        [("bandwidth", wan.bandwidth < 1000, "below 1kB/s"), ("loss", wan.loss > LOSS_MAX, "above 20%")]
    {
        if let Some(node) = section.node(key).filter(|_| is_wrong) {
            cannot_run(
                sink,
                node.span,
                format!("`{}` is {limit}", section.path_of(key)),
                "to cut the sites apart, use the action `partition`",
            );
        }
    }
}
