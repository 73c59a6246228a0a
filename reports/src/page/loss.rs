//! How acknowledged records were lost: ladder of the first one, offset grid, and the chains of the others.

use maud::{Markup, html};
use tribunal_results::artifact::{Exhibit, LossChain, OffsetGrid, Variant};
use tribunal_results::format;

use super::parts::{self, Figure, numbers, words};
use crate::chart;

/// The losses of the run that is shown open.
pub(super) fn section(index: usize, variant: &Variant, exhibit: &Exhibit) -> Markup {
    html! {
        section aria-labelledby="loss" {
            h2 id="loss" { "Lost records: " (parts::run_name(variant, exhibit)) }
            (body(index, exhibit))
        }
    }
}

/// Ladder, grid, list.
pub(super) fn body(index: usize, exhibit: &Exhibit) -> Markup {
    let losses = &exhibit.losses;
    html! {
        @if losses.total > 0 {
            p {
                (format::plural(losses.total, "acknowledged record"))
                @if losses.total == 1 { " was" } @else { " were" } " lost in this run. "
                @if losses.chains.is_empty() { "No trace was kept." }
                @else if (losses.chains.len() as u64) < losses.total {
                    "Traces of the first " (losses.chains.len()) " are below."
                }
            }
            @if let Some(first) = losses.chains.first() { (first_chain(index, first)) }
            // Paper has room for it, and nobody can open it there.
            @if let Some(grid) = &losses.grid { div.printed { (offsets(index, grid)) } }
            @if losses.chains.len() > 1 {
                details {
                    summary { "Traces of the other records" }
                    (table(&losses.chains[1..]))
                }
            }
        }
    }
}

fn first_chain(index: usize, chain: &LossChain) -> Markup {
    let says = acknowledged(chain);
    let figure = Figure {
        title: "Trace of the first lost record",
        shows: "Every step from the acknowledgement to the loss, in order.",
        says: &says,
        reading: "Each column is a participant, time runs downward, and each row is a numbered step. An \
                  arrow that ends in ✖ is a message that never arrived. ★ is a leader election, ✂ a log \
                  truncation, and ∅ a read that does not find the record. Distances are not to scale.",
        drawing: chart::ladder(&format!("ladder-{index}"), chain),
        table: None,
    };
    html! {
        (figure.markup())
        ol.story {
            @for step in chain.steps.iter().take(chart::RUNGS_MAX) {
                li { span.time { (format::moment(step.at_ns)) } " " (step.text) }
            }
        }
        @if chain.steps.len() > chart::RUNGS_MAX {
            p.small { (chart::RUNGS_MAX) " of " (chain.steps.len()) " steps shown; run.json has all of them." }
        }
        @if !chain.rule.is_empty() { p { strong { "Cause: " } (chain.rule) } }
        @if let Some(id) = chain.producer_id {
            p.small {
                "Producer id " (id)
                @if let Some(sequence) = chain.sequence { ", sequence " (sequence) }
            }
        }
    }
}

/// The ISR as Kafka's tools write it.
fn isr(ids: &[i32]) -> String {
    let names: Vec<String> = ids.iter().map(ToString::to_string).collect();
    if names.is_empty() { "–".to_owned() } else { format!("{{{}}}", names.join(", ")) }
}

/// `broker 1`, `brokers 1, 2 and 3`.
fn brokers(ids: &[i32]) -> String {
    let names: Vec<String> = ids.iter().map(ToString::to_string).collect();
    match names.as_slice() {
        [] => "no broker".to_owned(),
        [only] => format!("broker {only}"),
        [first @ .., last] => format!("brokers {} and {last}", first.join(", ")),
    }
}

fn offsets(index: usize, grid: &OffsetGrid) -> Markup {
    let says = match grid.divergence {
        Some(offset) => {
            format!("The replicas of {} first differ at offset {}.", grid.partition, format::count(offset))
        }
        None => format!("The replicas of {} agree at these offsets.", grid.partition),
    };
    Figure {
        title: "Replica logs",
        shows: "The log of each replica around the loss, before, at and after the fault.",
        says: &says,
        reading: "Each row is a replica and each column an offset. A cell shows the record and its leader \
                  epoch. A thick blue border marks an acknowledged record, a red border with ✖ a record \
                  that ends up lost, and an empty frame an offset with no record. The thick bar is the high \
                  watermark (HW): records to its left are committed. The dashed box is the first offset at \
                  which the logs diverge.",
        drawing: chart::offset_grid(&format!("grid-{index}"), grid, &says),
        table: None,
    }
    .folded()
}

/// Who told the producer what about the record.
fn acknowledged(chain: &LossChain) -> String {
    let place = match chain.offset {
        Some(offset) => format!("at offset {} of {}", format::count(offset), chain.partition),
        None => format!("for {}", chain.partition),
    };
    let held = brokers(&chain.held_by);
    match (chain.acked_by, chain.epoch) {
        // Whoever answers is in the ISR: without one nobody did.
        (Some(broker), Some(epoch)) if !chain.isr.is_empty() => format!(
            "Record {} {place} was acknowledged to {} by broker {broker} in epoch {epoch}, with ISR {}; it was on {held}.",
            chain.record,
            chain.producer,
            isr(&chain.isr),
        ),
        _ => format!(
            "Record {} {place} counted as written for {} without a response from a broker; it was on {held}.",
            chain.record, chain.producer
        ),
    }
}

fn table(chains: &[LossChain]) -> Markup {
    let body = html! {
        tbody {
            @for chain in chains {
                tr {
                    th scope="row" { (chain.record) }
                    td { (chain.partition) }
                    td.number { (chain.offset.map_or("–".to_owned(), format::count)) }
                    td.number { (format::moment(chain.acked_at_ns)) }
                    td { (chain.acked_by.map_or("–".to_owned(), |broker| format!("broker {broker}"))) }
                    td.number { (chain.epoch.map_or("–".to_owned(), |epoch| epoch.to_string())) }
                    td { (isr(&chain.isr)) }
                    td {
                        @for (number, step) in chain.steps.iter().enumerate() {
                            @if number > 0 { " → " }
                            (step.label)
                        }
                    }
                }
            }
        }
    };
    let columns = [
        words("Record"),
        words("Partition"),
        numbers("Offset"),
        numbers("Acknowledged"),
        words("By"),
        numbers("Epoch"),
        words("ISR"),
        words("Steps"),
    ];
    parts::table("untitled", "Lost records", &columns, &body)
}
