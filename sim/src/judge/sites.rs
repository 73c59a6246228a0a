//! One verdict for each guarantee from those of all sites, and the site that a report shows.

use tribunal_scenario::{Guarantee, Plan};

use super::measure::Measured;
use super::promise::{self, Verdict};
use super::summary::{EXAMPLES_MAX, Judged, judged, rank};
use crate::checker::mirror::lost_with_site;
use crate::run::RunOutcome;

fn of_site(plan: &Plan, run: &RunOutcome) -> Vec<Judged> {
    promise::judge_all(plan, run).iter().map(|judgement| judged(plan, run, judgement)).collect()
}

/// Which verdict stands for both: the smaller.
fn weight(verdict: &Verdict) -> u8 {
    match verdict {
        Verdict::Broken => 0,
        Verdict::Allowed(_) => 1,
        Verdict::Undecided { .. } => 2,
        Verdict::Held => 3,
        Verdict::NotTested { .. } => 4,
    }
}

fn add(all: &mut Vec<Judged>, mut other: Judged) {
    let Some(known) = all.iter_mut().find(|known| known.guarantee == other.guarantee) else {
        return all.push(other);
    };
    if weight(&other.verdict) < weight(&known.verdict) {
        std::mem::swap(known, &mut other);
    }
    if let (Verdict::Allowed(by), Verdict::Allowed(more)) = (&mut known.verdict, &other.verdict)
        && !by.causes.windows(more.causes.len().max(1)).any(|causes| causes == more.causes)
    {
        by.causes.extend_from_slice(&more.causes);
        by.sentence += &format!(" {}", more.sentence);
    }
    if weight(&known.verdict) == weight(&other.verdict) {
        known.examples.extend(other.examples);
        known.examples.truncate(EXAMPLES_MAX);
    }
    known.luck = known.luck.take().or(other.luck.filter(|_| other.checked > 0));
    known.checked += other.checked;
    known.violated += other.violated;
}

/// `first` are the verdicts of the first site, among which are those across sites.
pub(super) fn joined(plan: &Plan, run: &RunOutcome, measured: &Measured, first: Vec<Judged>) -> Vec<Judged> {
    let others = plan.sites.others.iter().zip(&run.sites).map(|(plan, run)| of_site(plan, run));
    let mut all = Vec::new();
    for (site, own) in plan.sites.names.iter().zip([first].into_iter().chain(others)) {
        for mut one in own {
            if !one.guarantee.is_across_sites() {
                one.examples.iter_mut().for_each(|example| example.insert_str(0, &format!("in {site}, ")));
            }
            add(&mut all, one);
        }
    }
    // The checkers of a lost site read what it had. For its clients, only the copies are left.
    for (site, _, records) in measured.across.lost.iter().filter(|(.., records)| *records > 0) {
        add(
            &mut all,
            Judged {
                guarantee: Guarantee::NoAckedRecordLost,
                verdict: Verdict::Allowed(lost_with_site(site)),
                checked: 0,
                unit: "acknowledged records",
                violated: *records,
                first_at: None,
                examples: vec![format!(
                    "{site} was lost with {} that no other site had",
                    tribunal_results::format::plural(*records, "acknowledged record")
                )],
                luck: None,
                follows_from: None,
            },
        );
    }
    all.iter_mut().for_each(|one| one.checked = one.checked.max(one.violated));
    all.sort_by_key(|one| Guarantee::ALL.iter().position(|known| *known == one.guarantee));
    all
}

/// The site with the gravest verdict of its own; among equals one that is lost, and then the one with most records.
pub(super) fn shown(plan: &Plan, run: &RunOutcome, measured: &Measured) -> usize {
    let claims = plan.each_site().zip(run.each_site()).zip(&measured.sites).map(|((plan, run), measured)| {
        let own: Vec<Judged> =
            of_site(plan, run).into_iter().filter(|one| !one.guarantee.is_across_sites()).collect();
        (
            rank(&own),
            run.history.across.lost.is_none(),
            std::cmp::Reverse(measured.counts.sent),
            plan.sites.own,
        )
    });
    claims.min().map_or(0, |(.., site)| site)
}
