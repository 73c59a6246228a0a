//! The step player: the key events of a run as a list, each with a drawing of the logs and of the group.
//!
//! All steps of all variants are in the page. `player.js` only chooses which are visible.

use maud::{Html, html};
use tribunal_results::artifact::{
    BrokerState, Exhibit, Harm, Playback, PlaybackStep, ReplicaAtStep, RunArtifact, StepTable,
};
use tribunal_results::format;

use super::parts;

/// The runs of so many variants can be played.
const RUNS_MAX: usize = 12;
/// Partitions that are named in one line.
const PARTITIONS_MAX: usize = 12;

/// The player, with the run of the variant at `open` first, and then those that the `answer` names.
pub(super) fn section(artifact: &RunArtifact, open: usize, answer: &str) -> Html {
    let all = artifact.variants.iter().enumerate();
    let mut runs: Vec<_> = all.filter_map(|(index, one)| Some((index, one, one.exhibit.as_ref()?))).collect();
    runs.retain(|(.., exhibit)| !exhibit.playback.steps.is_empty());
    runs.sort_by_key(|(index, variant, _)| (*index != open, !answer.contains(&variant.label)));
    runs.truncate(RUNS_MAX);
    let options = html! {
        @for (index, variant, _) in &runs { option value=(index) { (parts::variant_name(variant)) } }
    };
    html! {
        @if !runs.is_empty() {
            section.player aria-labelledby="player" {
                h2 id="player" tabindex="-1" { "Step by step" }
                @if runs.len() > 1 {
                    div.controls hidden {
                        label { "Variant " select data-pane="0" autocomplete="off" { (options) } }
                        label { "Compare with " select data-pane="1" autocomplete="off" { option value="" { "nothing" } (options) } }
                    }
                }
                div.controls.moves hidden {
                    button type="button" data-move="-1" { "← Previous" }
                    button type="button" data-play { "Play" }
                    button type="button" data-move="1" { "Next →" }
                }
                div.panes {
                    @for (place, (index, variant, exhibit)) in runs.iter().enumerate() {
                        div.pane hidden[place > 0] data-run=(index) data-opens=(exhibit.playback.opens_at) {
                            h3 { (parts::run_name(variant, exhibit)) }
                            (steps(exhibit))
                            @if !exhibit.reproduce.is_empty() { (parts::command_on_file(&exhibit.reproduce)) }
                        }
                    }
                }
                p.small.drawn {
                    "A box is a record, with its offset and leader epoch. It is filled if it is below the replica's high \
                    watermark (HW), and has ▲ if it is acknowledged and will be lost. An outlined partition is new to its member. The arrow keys also move through the steps. The command below a run replays it."
                }
            }
        }
    }
}

fn steps(exhibit: &Exhibit) -> Html {
    let playback = &exhibit.playback;
    html! {
        ol {
            @for (number, step) in playback.steps.iter().enumerate() {
                @let fault = exhibit.faults.iter().find(|fault| fault.start_ns == step.at_ns).map(|fault| &fault.name);
                li data-at=(step.at_ns) data-fault=[fault] {
                    p.caption {
                        span.small.drawn { "Step " (number + 1) " of " (playback.steps.len()) ", at " }
                        span.time.small { (format::moment(step.at_ns)) ":" } " " (step.caption)
                    }
                    @if step.so_far != Harm::default() { p.drawn.so-far.of-data[step.so_far.is_of_data()] { "So far: " (step.so_far) } }
                    div.drawn.state {
                        @for one in &step.tables { (table(one)) }
                        @if !step.replicas.is_empty() { (partition(playback, step)) }
                        @if !playback.group.is_empty() { (group(playback, step, &playback.steps[number.saturating_sub(1)])) }
                    }
                }
            }
        }
    }
}

fn table(StepTable { title, columns, rows }: &StepTable) -> Html {
    html! {
        div {
            table.compact {
                caption { (title) }
                thead { tr { @for name in columns { th scope="col" { (name) } } } }
                tbody { @for row in rows { tr { @for text in row { td { (text) } } } } }
            }
        }
    }
}

fn partition(playback: &Playback, step: &PlaybackStep) -> Html {
    let isr: Vec<String> = step.isr.iter().map(ToString::to_string).collect();
    html! {
        div {
            p.title {
                b { (playback.partition) } ": "
                @match step.leader { Some(leader) => { "leader " (leader) }, None => "no leader" }
                ", epoch " (step.epoch) ", ISR {" (isr.join(", ")) "}"
            }
            @for one in &step.replicas { (replica(step, one)) }
        }
    }
}

fn replica(step: &PlaybackStep, replica: &ReplicaAtStep) -> Html {
    let (class, role) = match replica.broker {
        broker if step.leader == Some(broker) => ("leads", "leader"),
        broker if step.isr.contains(&broker) => ("in-sync", "in sync"),
        _ => ("out-of-sync", "out of sync"),
    };
    let state = match replica.state {
        BrokerState::Up => None,
        BrokerState::Down => Some("down"),
        BrokerState::Paused => Some("paused"),
        BrokerState::Fenced => Some("fenced"),
    };
    let is_committed = |offset: u64| replica.high_watermark.is_some_and(|mark| offset < mark);
    html! {
        div.node.(class).halted[state.is_some()] {
            p {
                b { "Broker " (replica.broker) } " " span.role { (role) }
                @if let Some(state) = state { " " span.halt { (state) } }
                span.small {
                    " log end " (format::count(replica.log_end))
                    @if let Some(mark) = replica.high_watermark { ", HW " (format::count(mark)) }
                }
            }
            div.log aria-hidden="true" {
                @for (place, (offset, record)) in step.offsets.iter().zip(&replica.records).enumerate() {
                    @if place > 0 && step.offsets[place - 1].saturating_add(1) < *offset { u { "…" } }
                    @let at_mark = replica.high_watermark == offset.checked_add(1);
                    @match record {
                        Some(record) => i.c[is_committed(*offset)].x[record.lost].m[at_mark].o[record.epoch % 2 == 1] {
                            (offset) br; @if record.lost { "▲" } "e" (record.epoch)
                        },
                        None => s {},
                    }
                }
            }
        }
    }
}

fn group(playback: &Playback, step: &PlaybackStep, before: &PlaybackStep) -> Html {
    html! {
        div {
            p.title {
                b { "Group " (playback.group) }
                @if let Some(offset) = step.committed { ": committed offset " (format::count(offset)) " in " (playback.partition) }
            }
            @for member in &step.members {
                @let had = before.members.iter().find(|one| one.name == member.name).map_or(&[][..], |one| &one.partitions);
                p.node.halted[member.state != "running"] {
                    b { (member.name) } " "
                    @if member.state != "running" { span.halt { (member.state) } " " }
                    @else if member.partitions.is_empty() { span.small { "no partitions" } }
                    (partitions(&member.partitions, had))
                }
            }
            @if step.more_members > 0 { p.small { "and " (format::plural(step.more_members, "more member")) } }
            @if !step.unowned.is_empty() { p.node.out-of-sync { b { "No owner" } " " (partitions(&step.unowned, &step.unowned)) } }
        }
    }
}

/// Those that are not among `had` are emphasized.
fn partitions(names: &[String], had: &[String]) -> Html {
    html! {
        @for name in names.iter().take(PARTITIONS_MAX) { code.gained[!had.contains(name)] { (name) } " " }
        @if names.len() > PARTITIONS_MAX { span.small { "and " (names.len() - PARTITIONS_MAX) " more" } }
    }
}
