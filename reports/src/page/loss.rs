//! How acknowledged records were lost: all of them by their fate, the ladder of the first, and the chains of the next.

use maud::{Html, html};
use tribunal_results::artifact::{Exhibit, LossChain, Variant};
use tribunal_results::format;

use super::parts::{self, Figure, numbers, words};
use crate::chart;

/// The losses of the run that is shown open.
pub(super) fn section(index: usize, variant: &Variant, exhibit: &Exhibit) -> Html {
    html! {
        section aria-labelledby="loss" {
            h2 id="loss" { "Lost records: " (parts::run_name(variant, exhibit)) }
            (body(index, exhibit))
        }
    }
}

/// The steps of the player that lose records, the ladder, and the list.
pub(super) fn body(index: usize, exhibit: &Exhibit) -> Html {
    let (losses, steps, lost) = (&exhibit.losses, &exhibit.playback.steps, exhibit.impact.harm().lost);
    let before = [0].into_iter().chain(steps.iter().map(|step| step.so_far.lost));
    let losing = steps.iter().zip(before).filter(|(step, before)| *before < step.so_far.lost);
    html! {
        @if lost > 0 {
            p { (format::plural(lost, "record")) @if lost == 1 { " was" } @else { " were" } " lost in this run." }
            ul.plain { @for (step, _) in losing { li { span.time { (format::moment(step.at_ns)) } " " (step.caption) } } }
            @if let Some(first) = losses.chains.first() { (first_chain(index, first)) }
            @if losses.chains.len() > 1 {
                details {
                    summary { "Traces of " (format::plural(losses.chains.len() as u64 - 1, "more record")) }
                    (table(&losses.chains[1..]))
                }
            }
        }
    }
}

fn first_chain(index: usize, chain: &LossChain) -> Html {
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

/// Who told the producer what about the record.
fn acknowledged(chain: &LossChain) -> String {
    let place = match chain.offset {
        Some(offset) => format!("at offset {} of {}", format::count(offset), chain.partition),
        None => format!("for {}", chain.partition),
    };
    let held = brokers(&chain.held_by);
    match (chain.acked_by, chain.epoch) {
        (Some(broker), Some(epoch)) => format!(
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

fn table(chains: &[LossChain]) -> Html {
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
