//! Consumer groups: what rebalances cost in each variant, and the lanes of one run.

use maud::{Html, html};
use tribunal_results::artifact::{GroupFigures, GroupTrack, RebalanceBand, RunArtifact, Variant};
use tribunal_results::format;
use tribunal_results::group_figures::{GROUP_FIGURES, GroupFigure};

use super::parts::{self, Figure, numbers, words};
use crate::chart::{self, OWNER_LANES_MAX, Run};

/// Variants in one table: more would not fit the page.
const VARIANTS_MAX: usize = 4;
/// Groups whose figures are shown open: those that stopped for longest.
const GROUPS_OPEN_MAX: usize = 1;
/// Stretches of ownership in the table of a panel; all are in the artifact.
const TABLE_ROWS_MAX: usize = 400;

/// Whether a variant has a group.
pub(super) fn any(artifact: &RunArtifact) -> bool {
    artifact.variants.iter().any(|variant| !variant.figures.groups.is_empty())
}

/// The figures of every group, variants side by side.
pub(super) fn section(artifact: &RunArtifact) -> Html {
    let mut names: Vec<&str> = Vec::new();
    for group in artifact.variants.iter().flat_map(|variant| &variant.figures.groups) {
        if !names.contains(&group.group.as_str()) {
            names.push(&group.group);
        }
    }
    let stop = |name: &str| {
        let clients = artifact.variants.iter().flat_map(|variant| &variant.figures.impact.whole.clients);
        clients
            .filter(|client| client.name == name)
            .filter_map(|client| Some(client.stop.as_ref()?.length_ns))
            .max()
    };
    names.sort_by_key(|name| std::cmp::Reverse(stop(name)));
    html! {
        @if !names.is_empty() {
            section aria-labelledby="groups" {
                h2 id="groups" { "Consumer groups" }
                @for name in names.iter().take(GROUPS_OPEN_MAX) { (group(artifact, name)) }
                @if names.len() > GROUPS_OPEN_MAX {
                    details.folded {
                        summary { (format::plural((names.len() - GROUPS_OPEN_MAX) as u64, "more group")) }
                        @for name in &names[GROUPS_OPEN_MAX..] { (group(artifact, name)) }
                    }
                }
                p.muted {
                    "Figures cover all runs of a variant. A member counts as stopped while a rebalance leaves it no "
                    "partitions to process, or while it waits for the coordinator to accept a commit. A zombie is a member "
                    "that the coordinator has removed but that keeps processing; the new owner processes those records again."
                }
            }
        }
    }
}

fn group(artifact: &RunArtifact, name: &str) -> Html {
    html! {
        h3 { "Group " code { (name) } }
        @for some in artifact.variants.chunks(VARIANTS_MAX) { (table(some, name, "untitled", &|figure| figure.leads && figure.applies_to(artifact))) }
        details {
            summary { "More figures for this group" }
            @for some in artifact.variants.chunks(VARIANTS_MAX) { (table(some, name, "", &|figure| !figure.leads && figure.applies_to(artifact))) }
        }
    }
}

/// The figures of one group that `picked` chooses.
fn table(variants: &[Variant], name: &str, class: &str, picked: &dyn Fn(&GroupFigure) -> bool) -> Html {
    let groups: Vec<Option<&GroupFigures>> = variants
        .iter()
        .map(|variant| variant.figures.groups.iter().find(|group| group.group == name))
        .collect();
    // What no variant has needs no row.
    let happened =
        |figure: &GroupFigure| groups.iter().flatten().any(|group| (figure.print)(group).is_some());
    let mut columns = vec![words("Figure")];
    columns.extend(variants.iter().map(|variant| numbers(parts::variant_name(variant))));
    let body = html! {
        tbody {
            @for figure in GROUP_FIGURES.iter().filter(|figure| !figure.is_of_impact && picked(figure) && happened(figure)) {
                tr {
                    th scope="row" { (figure.name) @if !figure.detail.is_empty() { " (" (figure.detail) ")" } }
                    @for group in &groups {
                        td.number {
                            (group.and_then(figure.print).as_deref().unwrap_or("–"))
                        }
                    }
                }
            }
        }
    };
    parts::table(&format!("figures {class}"), &format!("Figures of group {name} by variant"), &columns, &body)
}

/// How many there were and how long they took. As in the figures, only one that came to its end has a time.
fn rebalances(bands: &[RebalanceBand]) -> String {
    if bands.is_empty() {
        return "The group did not rebalance.".to_owned();
    }
    let longest = |ended: bool| {
        let such = bands.iter().filter(|band| band.ended == ended);
        such.map(|band| band.end_ns.saturating_sub(band.start_ns)).max().map(format::duration)
    };
    let all = format::plural(bands.len() as u64, "rebalance");
    let cut = format::count(bands.iter().filter(|band| !band.ended).count() as u64);
    match (longest(true), longest(false)) {
        (Some(whole), None) => format!("{all}, the longest {whole}."),
        (Some(whole), Some(part)) => {
            format!(
                "{all}, the longest completed one {whole}; {cut} did not complete (interrupted after at most {part})."
            )
        }
        (None, part) => {
            format!("{all}; none completed (interrupted after at most {}).", part.unwrap_or_default())
        }
    }
}

/// The lanes of one group in the run that is shown.
pub(super) fn panel(run: Run<'_>, number: usize, track: &GroupTrack) -> Html {
    let zombies = track.partitions.iter().flat_map(|lane| &lane.owners);
    let zombies = zombies.filter(|owner| owner.zombie_from_ns.is_some()).count() as u64;
    let mut says = rebalances(&track.rebalances);
    if zombies > 0 {
        let times = format::plural(zombies, "time");
        says.push_str(&format!(" A member kept processing a partition it no longer owned ({times})."));
    }
    if track.partitions.len() > OWNER_LANES_MAX {
        let all = track.partitions.len();
        says.push_str(&format!(
            " {OWNER_LANES_MAX} of {all} partitions are drawn; run.json has all of them."
        ));
    }
    Figure {
        title: &format!("Consumer group: {}", track.group),
        shows: "When the group rebalanced, and which member owned which partition.",
        says: &says,
        reading: "The top strip shows each rebalance, from when the coordinator starts it until every \
                  member has its assignment. A dashed one was interrupted by the next rebalance or by the \
                  end of the run. Below, each lane is a partition, and each bar shows when a member \
                  considered itself the owner. In a gap, no member consumed the partition. A hatched, \
                  half-height bar marks a zombie: a member that kept processing after the coordinator \
                  removed it. Where it overlaps another bar, two members processed the partition at the \
                  same time.",
        drawing: chart::owner_lanes(run, number, track, &says),
        table: Some(owners(track)),
    }
    .panel()
}

fn owners(track: &GroupTrack) -> Html {
    let rows = track.partitions.iter().flat_map(|lane| lane.owners.iter().map(move |owner| (lane, owner)));
    let body = html! {
        tbody {
            @for (lane, owner) in rows.take(TABLE_ROWS_MAX) {
                tr {
                    td { (lane.partition) }
                    td { (track.members.get(owner.member as usize).map_or("–", String::as_str)) }
                    td.number { (owner.epoch) }
                    td.number { (format::moment(owner.start_ns)) } td.number { (format::moment(owner.end_ns)) }
                }
            }
        }
    };
    let columns = [words("Partition"), words("Owner"), numbers("Epoch"), numbers("From"), numbers("To")];
    parts::table("untitled", &format!("Owners of the partitions of {}", track.group), &columns, &body)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rebalance_that_did_not_end_is_not_the_longest() {
        let told = |bands: &[(u64, bool)]| {
            let band = |(seconds, ended): &(u64, bool)| RebalanceBand {
                epoch: 1,
                why: String::new(),
                start_ns: 0,
                end_ns: seconds * 1_000_000_000,
                ended: *ended,
            };
            rebalances(&bands.iter().map(band).collect::<Vec<_>>()).replace(format::THIN_SPACE, " ")
        };
        assert_eq!(
            told(&[(3, true), (9, false)]),
            "2 rebalances, the longest completed one 3.00 s; 1 did not complete (interrupted after at most 9.00 s)."
        );
        assert_eq!(told(&[(9, false)]), "1 rebalance; none completed (interrupted after at most 9.00 s).");
    }
}
