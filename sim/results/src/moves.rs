//! What failovers did, for the headline: each move, the account of each group, and how the sites differ at the end.

use crate::artifact::{Divergence, GroupAccount, SiteFigures, SiteMove, Tally, Variant};
use crate::format;
use crate::variant::with;

/// The moves of a variant in the order in which they first happened.
pub(crate) fn in_order(figures: &SiteFigures) -> Vec<&SiteMove> {
    let mut moves: Vec<&SiteMove> = figures.moves.iter().collect();
    moves.sort_by_key(|one| one.at_ns);
    moves
}

/// The recovery point and time of one move. The recovery point of a site that is down is told with its outage.
pub(crate) fn of_move(one: &SiteMove) -> String {
    let SiteMove { fault, from, to, .. } = one;
    let rto = match one.rto_ns {
        u64::MAX => "never worked again".to_owned(),
        rto => format!("worked again after {} (RTO)", format::duration(rto)),
    };
    let moved = if one.is_return { "failed back" } else { "failed over" };
    if one.follows_outage {
        return format!("The clients that {moved} to {to} {rto}.");
    }
    let rpo = match one.behind.most {
        0 => format!("had every record from {from} (RPO 0)"),
        _ => format!(
            "lacked {} from {from}, written in the last {} (RPO)",
            records(one.behind, "record"),
            format::duration(one.age_ns)
        ),
    };
    format!("When {} {moved} (fault {fault}), {to} {rpo}; the clients {rto}.", format::listed(&one.tables))
}

/// What became of every acknowledged record.
pub(crate) fn of_account(group: &str, account: &GroupAccount) -> String {
    let GroupAccount { once, repeatedly, late, runs, .. } = *account;
    let runs = if runs > 1 { format!(" in {}", format::plural(runs, "run")) } else { String::new() };
    let late = match late {
        0 => String::new(),
        late => format!(" ({} late and out of order)", format::count(late)),
    };
    let reasons = [
        (account.skipped, "skipped"),
        (account.stranded, "stranded in another site"),
        (account.lost, "lost"),
        (account.waiting, "still waiting"),
    ];
    let reasons = reasons.into_iter().filter(|(count, _)| *count > 0);
    let never = match format::listed(reasons.map(|(count, why)| format!("{} {why}", format::count(count)))) {
        none if none.is_empty() => "missed none".to_owned(),
        reasons => format!("never got the rest: {reasons}"),
    };
    format!(
        "Of {}{runs}, {group} processed {} once and {} more than once{late}, and {never}.",
        format::plural(account.acknowledged(), "acknowledged record"),
        format::count(once),
        format::count(repeatedly),
    )
}

/// `east lacks 12 records of orders that west has, and …`; `None` if the sites agree.
fn differences(figures: &SiteFigures) -> Option<String> {
    const NAMED_MAX: usize = 3;
    let mut all: Vec<&Divergence> = figures.diverged.iter().filter(|one| one.records.most > 0).collect();
    all.sort_by_key(|one| std::cmp::Reverse((one.is_after_return, one.records.most)));
    let named = all.iter().take(NAMED_MAX).map(|one| {
        format!(
            "{} lacks {} of {} that {} has",
            one.lacks,
            records(one.records, "record"),
            one.topic,
            one.has
        )
    });
    (!all.is_empty()).then(|| format::listed(named))
}

/// The most records that a site lacks to which their clients have failed back.
pub(crate) fn left_diverged(variant: &Variant) -> u64 {
    let returned = variant.figures.sites.diverged.iter().filter(|one| one.is_after_return);
    format::total(returned.map(|one| one.records.most))
}

/// How the sites differ after a fail-back; `None` without one.
pub(crate) fn divergence(variant: &Variant) -> Option<String> {
    let figures = &variant.figures.sites;
    figures.diverged.iter().find(|one| one.is_after_return)?;
    Some(differences(figures).map_or_else(
        || "At the end, the sites have the same records.".to_owned(),
        |all| format!("The sites have diverged{}: {all}.", with(variant)),
    ))
}

/// Clients that were moved to a site while it was down.
pub(crate) fn waited(variant: &Variant) -> Option<String> {
    let one =
        variant.figures.sites.moves.iter().filter(|one| one.found_it_down).max_by_key(|one| one.rto_ns)?;
    let (tables, with) = (format::listed(&one.tables), with(variant));
    Some(format!("Fault {} moved {tables} to {} while that site was down{with}.", one.fault, one.to))
}

/// `12 records`, or `up to 12 records` if runs differ.
pub(crate) fn records(tally: Tally, noun: &str) -> String {
    let most = format::plural(tally.most, noun);
    if tally.mean() < tally.most || tally.total < tally.most.saturating_mul(tally.runs) {
        format!("up to {most}")
    } else {
        most
    }
}
