//! The figures across sites, for tables and for the headline.

use std::collections::{BTreeMap, BTreeSet};

use crate::artifact::{
    ClientImpact, Failover, GroupAccount, GuaranteeVerdict, SiteFigures, SiteLoss, Tally, Variant,
};
use crate::moves::{self, records};
use crate::variant::{FigureCell, FigureRow, with};
use crate::{Cause, format};

/// The most groups that the headline names.
const GROUPS_MAX: usize = 3;
/// The most moves that it tells of.
const MOVES_MAX: usize = 4;

fn mean_and_most(tally: Tally) -> FigureCell {
    FigureCell::pair([tally.mean(), tally.most], "record", tally.most)
}

fn time(nanos: u64) -> FigureCell {
    FigureCell::new(if nanos == u64::MAX { "never".to_owned() } else { format::duration(nanos) }, nanos)
}

/// The kind, the owner and the figure of each row, and its cell.
fn cells(figures: &SiteFigures) -> Vec<(&'static str, String, String, FigureCell)> {
    let mut cells = Vec::new();
    for loss in &figures.losses {
        let mut add =
            |figure: &str, cell| cells.push(("site", format!("site {}", loss.site), figure.to_owned(), cell));
        add("lost records, mean / most", mean_and_most(loss.records));
        add("oldest lost record (RPO)", time(loss.age_ns));
        loss.rto_ns.into_iter().for_each(|rto| add("clients work again (RTO)", time(rto)));
    }
    for one in moves::in_order(figures) {
        let owner = format!("{}, {} to {}", one.fault, one.from, one.to);
        let mut add = |figure: &str, cell| cells.push(("move", owner.clone(), figure.to_owned(), cell));
        add("not yet mirrored, mean / most", mean_and_most(one.behind));
        add("oldest of them (RPO)", time(one.age_ns));
        add("clients work again (RTO)", time(one.rto_ns));
    }
    for one in &figures.failovers {
        let (repeated, skipped) =
            if one.is_real { ("repeated", "skipped") } else { ("would repeat", "would skip") };
        let is_only =
            figures.failovers.iter().filter(|it| it.group == one.group && it.to == one.to).count() == 1;
        let after = if is_only || !one.is_real { String::new() } else { format!(" after {}", one.fault) };
        for (figure, tally) in [(repeated, one.repeated), (skipped, one.skipped)] {
            let owner = format!("{} in {}{after}", one.group, one.to);
            cells.push(("failover", owner, format!("{figure}, mean / most"), mean_and_most(tally)));
        }
    }
    for (group, one) in &figures.accounts {
        let rows = [
            (
                "processed once / repeatedly",
                FigureCell::pair([one.once, one.repeatedly], "record", one.repeatedly),
            ),
            ("late and out of order", FigureCell::counted(one.late, "record")),
            ("never processed", FigureCell::counted(one.unprocessed(), "record")),
        ];
        cells.extend(
            rows.map(|(figure, cell)| ("account", format!("{group} in all sites"), figure.to_owned(), cell)),
        );
    }
    for one in &figures.diverged {
        let owner = format!("{} in {}, not in {}", one.topic, one.has, one.lacks);
        cells.push(("divergence", owner, "mean / most".to_owned(), mean_and_most(one.records)));
    }
    for (name, mirror) in &figures.mirrors {
        let mut add =
            |figure: &str, cell| cells.push(("mirror", format!("mirror {name}"), figure.to_owned(), cell));
        add(
            "copied / duplicates",
            FigureCell::pair([mirror.copied, mirror.duplicates], "record", mirror.duplicates),
        );
        for latency in mirror.latency.iter().filter(|latency| latency.samples > 0) {
            let times = [latency.p50_ns, latency.p99_ns].map(format::duration).join(" / ");
            add("latency p50 / p99", FigureCell::new(times, latency.p99_ns));
        }
    }
    cells
}

impl Variant {
    /// A row for each figure across sites that some variant has, with a cell for each variant.
    #[must_use]
    pub fn site_rows(variants: &[Variant]) -> Vec<FigureRow> {
        let mut rows: Vec<FigureRow> = Vec::new();
        let mut owners: BTreeMap<&str, BTreeSet<String>> = BTreeMap::new();
        for (index, variant) in variants.iter().enumerate() {
            for (kind, owner, figure, cell) in cells(&variant.figures.sites) {
                owners.entry(kind).or_default().insert(owner.clone());
                let place = rows
                    .iter()
                    .position(|row| row.owner == owner && row.figure == figure)
                    .unwrap_or_else(|| {
                        rows.push(FigureRow {
                            owner,
                            kind,
                            owners: 0,
                            figure,
                            cells: vec![None; variants.len()],
                        });
                        rows.len() - 1
                    });
                rows[place].cells[index] = Some(cell);
            }
        }
        rows.into_iter().map(|row| FigureRow { owners: owners[row.kind].len(), ..row }).collect()
    }
}

fn of_loss(loss: &SiteLoss) -> String {
    let site = &loss.site;
    match loss.records.most {
        0 => format!("Site {site} was lost, but no acknowledged record was lost with it"),
        _ => format!(
            "Site {site} was lost, and with it {}, written in its last {} (RPO)",
            records(loss.records, "acknowledged record"),
            format::duration(loss.age_ns)
        ),
    }
}

/// `variant` names the variant, unless an earlier sentence has.
fn of_group(one: &Failover, variant: &str, skipped_at_home: u64) -> String {
    let (repeated, skipped) = (records(one.repeated, "record"), records(one.skipped, "record"));
    let mut text = match (one.is_real, one.skipped.most) {
        (true, 0) if skipped_at_home > 0 => {
            let skipped = format::count(skipped_at_home);
            format!(
                "In {}, {} repeated {repeated}, and in its own site it skipped {skipped}",
                one.to, one.group
            )
        }
        (true, 0) => format!("In {}, {} repeated {repeated} and skipped none", one.to, one.group),
        (true, _) => format!("In {}, {} repeated {repeated} and skipped {skipped}", one.to, one.group),
        (false, 0) => format!("In {}, {} would repeat {repeated}", one.to, one.group),
        (false, _) => format!("In {}, {} would repeat {repeated} and skip {skipped}", one.to, one.group),
    };
    text.push_str(variant);
    if !one.is_synced {
        text.push_str("; it had no synced offsets, so auto.offset.reset decided");
    }
    text + "."
}

/// The variant that fares worst across sites.
pub(crate) fn worst<'a>(variants: &[&'a Variant]) -> Option<&'a Variant> {
    variants.iter().rev().copied().max_by_key(|variant| {
        let own = &variant.figures.sites;
        let of_groups = |count: fn(&Failover) -> u64| own.failovers.iter().map(count).max();
        (
            of_groups(|one| one.skipped.most).unwrap_or(0),
            own.accounts.values().map(|account| account.stranded).max().unwrap_or(0),
            own.losses.iter().map(|loss| loss.records.most).max(),
            of_groups(|one| one.repeated.most),
        )
    })
}

/// What was lost with sites.
pub(crate) fn losses(variant: &Variant) -> Option<String> {
    let losses =
        variant.figures.sites.losses.iter().map(|loss| format!("{}{}.", of_loss(loss), with(variant)));
    losses.reduce(|all, next| format!("{all} {next}"))
}

fn of_outage(outage: &SiteLoss) -> String {
    let site = &outage.site;
    let rpo = match outage.records.most {
        0 => "every record that it had acknowledged was in another site (RPO 0)".to_owned(),
        _ => format!(
            "no other site had {}, written in its last {} (RPO)",
            records(outage.records, "acknowledged record"),
            format::duration(outage.age_ns)
        ),
    };
    let copied = match outage.copied.most {
        0 => String::new(),
        _ => {
            let others = outage.copied_to.iter().cloned().collect::<Vec<_>>().join(" or ");
            format!(" Site {others} has a copy of {} that {site} lost.", records(outage.copied, "record"))
        }
    };
    format!("While site {site} was down, {rpo}.{copied}")
}

/// The recovery point and time of each move, and what it cost each group.
fn of_moves(variant: &Variant) -> Vec<String> {
    let own = &variant.figures.sites;
    let has_returns = own.moves.iter().any(|one| one.is_return);
    let named = if own.losses.is_empty() { with(variant) } else { String::new() };
    // After a return, the account has what a group skipped in its own site.
    let at_home = |one: &Failover| {
        let group = variant.figures.groups.iter().find(|it| it.group == one.group && !has_returns);
        group.and_then(|it| it.skipped).unwrap_or(0)
    };
    let groups = |is_meant: &dyn Fn(&Failover) -> bool| -> Vec<String> {
        let meant = own.failovers.iter().filter(|one| is_meant(one)).take(GROUPS_MAX);
        meant.map(|one| of_group(one, &named, at_home(one))).collect()
    };
    let (moves, mut all) = (moves::in_order(own), Vec::new());
    // All clients that leave one outage have one recovery time.
    if moves.iter().all(|one| one.follows_outage && one.from == moves[0].from) {
        let rto = own.losses.iter().chain(&own.outages).filter_map(|loss| loss.rto_ns).max();
        all.extend(rto.map(|rto| match rto {
            u64::MAX => "Some clients never worked again.".to_owned(),
            rto => {
                format!("The clients that failed over worked again after {} (RTO).", format::duration(rto))
            }
        }));
        all.extend(groups(&|_| true));
    } else {
        for moved in moves.iter().take(MOVES_MAX) {
            all.push(moves::of_move(moved));
            all.extend(groups(&|one| one.fault == moved.fault && one.to == moved.to));
        }
        let more = moves.len().saturating_sub(MOVES_MAX) as u64;
        all.extend(
            (more > 0).then(|| format!("The figures have {}.", format::plural(more, "more failover"))),
        );
        all.extend(groups(&|one| !one.is_real));
    }
    let is_news = |account: &GroupAccount| {
        has_returns || own.losses.is_empty() && (account.late > 0 || account.stranded > 0)
    };
    let accounts = own.accounts.iter().filter(|(_, account)| is_news(account)).take(GROUPS_MAX);
    all.extend(accounts.map(|(group, account)| moves::of_account(group, account)));
    all
}

/// What follows for clients from sites that were down and from failovers, `with_losses` unless those were told.
pub(crate) fn consequences(variant: &Variant, with_losses: bool) -> Option<String> {
    let own = &variant.figures.sites;
    let has_ended = variant.figures.impact.whole.clients.iter().any(ClientImpact::has_failed);
    let failure = own.mirrors.iter().find_map(|(name, mirror)| {
        Some(format!("Mirror {name} was restarted after an error: {}.", mirror.failure.as_ref()?))
    });
    // With three sites, a record may be in another one than the group.
    let lost = format::total(own.losses.iter().map(|loss| loss.records.most));
    let lacking =
        own.failovers.iter().filter(|one| !own.losses.is_empty() && one.missing.most > lost).map(|one| {
            format!(
                "Site {} lacks {} of the topics of {}.",
                one.to,
                records(one.missing, "record"),
                one.group
            )
        });
    (losses(variant).filter(|_| with_losses && lost == 0).into_iter())
        .chain(own.outages.iter().map(of_outage))
        .chain(of_moves(variant))
        // One that takes the check mark away is a finding.
        .chain(moves::divergence(variant).filter(|_| moves::left_diverged(variant) == 0))
        .chain(lacking.take(GROUPS_MAX))
        .chain(failure.filter(|_| !has_ended))
        .reduce(|all, next| format!("{all} {next}"))
}

/// The records that groups repeat in another site in an average run; `None` if there is no such figure.
pub(crate) fn repeated(variant: &Variant) -> Option<u64> {
    variant.figures.sites.failovers.iter().map(|one| one.repeated.mean()).reduce(u64::saturating_add)
}

/// Whether the loss of a site is all that allows a violation.
pub(crate) fn explains(verdict: &GuaranteeVerdict) -> bool {
    verdict.allowed_by.is_some() && verdict.causes.iter().all(|cause| matches!(cause, Cause::SiteLoss { .. }))
}
