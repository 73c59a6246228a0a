//! The figures of failovers: the recovery point and time of each, what groups repeat and miss, and how the sites differ at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tribunal_engine::id::TopicName;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::{Divergence, Failover, GroupAccount, SiteMove, Tally};
use tribunal_scenario::Plan;
use tribunal_scenario::expr::Quantity;
use tribunal_scenario::plan::ConsumerPlan;

use super::sites::{Across, nanos};
use crate::evidence::history::{Account, AcrossSites, Handling, Miss, Move};
use crate::run::RunOutcome;

/// How many records a group missed for such a reason.
pub(super) fn missed(account: &Account, is_meant: impl Fn(&Miss) -> bool) -> u64 {
    account.missed.iter().filter(|one| is_meant(&one.why)).count() as u64
}

/// The site in which a table was just before a time.
pub(super) fn site_at(run: &RunOutcome, table: &str, at: Instant) -> Option<usize> {
    let moves: Vec<&Move> = run.each_site().flat_map(|site| site.history.across.moves_of(table)).collect();
    moves.iter().rfind(|one| one.at < at).map(|one| one.to).or(moves.first().map(|first| first.from))
}

/// The faults that kept the site down which a table left, each with its start.
pub(super) fn fled<'r>(plan: &Plan, run: &'r RunOutcome, moved: &Move) -> Vec<(&'r String, Instant)> {
    let outages = run.outages(plan, &plan.sites.names[moved.from]).into_iter();
    // One that it moved to during an outage did not stop it.
    let was_there = |since: Instant| site_at(run, &moved.table, since) == Some(moved.from);
    let active = outages.filter(|(fault, since)| fault.is_active(moved.at) && was_there(*since));
    active.map(|(fault, since)| (&fault.name, since)).collect()
}

impl Across {
    /// The value of a measure that only failovers have.
    pub(super) fn count(&self, quantity: &Quantity) -> Option<u64> {
        let figures = &self.figures;
        match quantity {
            Quantity::RepeatedAfter(fault) => {
                figures.moves.iter().find(|one| one.fault == *fault)?;
                Some(
                    figures
                        .failovers
                        .iter()
                        .filter(|one| one.fault == *fault)
                        .map(|one| one.repeated.total)
                        .sum(),
                )
            }
            Quantity::Unprocessed(group) => figures.accounts.get(group).map(GroupAccount::unprocessed),
            Quantity::Reordered(group) => figures.accounts.get(group).map(|account| account.late),
            Quantity::Diverged(topic) => {
                let own = figures.diverged.iter().filter(|one| one.topic == *topic);
                own.map(|one| one.records.total).reduce(u64::saturating_add)
            }
            _ => None,
        }
    }

    /// Adds the failovers of the tables of one site. `run` is that of the first site.
    pub(super) fn add_moves(&mut self, plan: &Plan, run: &RunOutcome, (home, own): (&Plan, &AcrossSites)) {
        let mut firings: BTreeMap<_, Vec<(usize, &Move)>> = BTreeMap::new();
        for (index, one) in own.moves.iter().enumerate() {
            firings.entry((one.at, &one.fault, one.from, one.to)).or_default().push((index, one));
        }
        firings.values().for_each(|moves| self.add_firing(plan, run, own, moves));
        for table in &home.consumers {
            match own.accounts.get(&table.name) {
                Some(account) => self.add_account(plan, run, (table, own), account),
                None => self.is_incomplete |= own.has_moved(&table.name),
            }
        }
        for one in &own.diverged {
            let mut figures = Divergence::default();
            (figures.topic, figures.records) = (one.topic.to_string(), Tally::of(one.records));
            [figures.has, figures.lacks] = [one.has, one.lacks].map(|site| plan.sites.names[site].clone());
            let has_topic = |moved: &Move| {
                plan.sites
                    .fail_overs
                    .iter()
                    .any(|it| it.table == moved.table && it.topics.contains(&one.topic))
            };
            figures.is_after_return = own
                .moves
                .iter()
                .any(|moved| moved.to == one.lacks && is_return(own, moved) && has_topic(moved));
            self.figures.diverged.push(figures);
        }
    }

    /// Adds the tables that one fault moved at one time between the same sites.
    fn add_firing(&mut self, plan: &Plan, run: &RunOutcome, own: &AcrossSites, moves: &[(usize, &Move)]) {
        let (first, mut figures) = (moves[0].1, SiteMove::default());
        let behind = own.behind.iter().filter(|((index, _), _)| moves.iter().any(|(its, _)| its == index));
        let behind: BTreeMap<_, _> = behind.map(|((_, topic), behind)| (topic, *behind)).collect();
        let (records, age) =
            behind.values().fold((0, Duration::ZERO), |all, one| (all.0 + one.0, all.1.max(one.1)));
        self.is_incomplete |= behind.is_empty();
        let worst = self.rpo.entry(first.fault.clone()).or_default();
        *worst = (worst.0.max(records), worst.1.max(age));
        for (_, one) in moves {
            let outages = fled(plan, run, one);
            figures.follows_outage |= !outages.is_empty();
            for (fault, since) in outages.into_iter().chain([(&one.fault, one.at)]) {
                let time = one.works.map_or(Duration::MAX, |works| works.since(since));
                let longest = self.rto.entry(fault.clone()).or_default();
                (*longest, figures.rto_ns) = (time.max(*longest), figures.rto_ns.max(nanos(time)));
            }
            figures.is_return |= is_return(own, one);
        }
        [figures.from, figures.to] = [first.from, first.to].map(|site| plan.sites.names[site].clone());
        figures.fault.clone_from(&first.fault);
        figures.tables = moves.iter().map(|(_, one)| one.table.clone()).collect::<BTreeSet<_>>();
        (figures.at_ns, figures.found_it_down) = (nanos(first.at.since(run.load().0)), first.is_down);
        (figures.behind, figures.age_ns) = (Tally::of(records), nanos(age));
        self.figures.add_firing(figures);
    }

    fn add_account(
        &mut self,
        plan: &Plan,
        run: &RunOutcome,
        (table, own): (&ConsumerPlan, &AcrossSites),
        account: &Account,
    ) {
        for ((index, stay), moved) in account.stays.iter().enumerate().skip(1).zip(own.moves_of(&table.name))
        {
            let mirror = plan.sites.mirrors.iter().find(|it| (it.from, it.to) == (moved.from, moved.to));
            let history = mirror.and_then(|mirror| {
                run.each_site().nth(mirror.from)?.history.across.mirrors.get(&mirror.name)
            });
            let mut checkpoints = history.into_iter().flat_map(|history| &history.checkpoints);
            let is_synced = mirror.is_some_and(|mirror| mirror.flow.sync_groups.is_some())
                && checkpoints.any(|one| table.group.as_ref().is_some_and(|group| group.id == one.group));
            let pairs = history.into_iter().flat_map(|history| history.pairs.iter().flatten());
            let pairs = pairs.filter(|(partition, _)| table.topics.contains(&partition.topic));
            let mut figures = Failover::default();
            (figures.group, figures.fault) = (table.name.clone(), moved.fault.clone());
            (figures.to, figures.is_real) = (plan.sites.names[moved.to].clone(), true);
            // Back in a site, it may have offsets from its last time there.
            let is_copy = |topic: &TopicName| !plan.sites.lineage(stay.site, topic).hops.is_empty();
            figures.is_synced =
                is_synced || !stay.starts.iter().any(|(name, start)| start.is_reset && is_copy(&name.topic));
            figures.repeated = Tally::of(stay.count(Handling::Again));
            figures.skipped =
                Tally::of(missed(account, |why| matches!(why, Miss::Skipped { stay, .. } if *stay == index)));
            figures.missing = Tally::of(pairs.map(|(_, pair)| pair.absent.len() as u64).sum());
            self.figures.add_stay(figures);
        }
        let all = |how| account.stays.iter().map(|stay| stay.count(how)).sum();
        self.repeated.insert(table.name.clone(), all(Handling::Again));
        let mut figures = GroupAccount::default();
        (figures.once, figures.repeatedly, figures.late) =
            (account.once, account.repeatedly, all(Handling::Late));
        figures.skipped = missed(account, |why| matches!(why, Miss::Skipped { .. }));
        [figures.stranded, figures.lost, figures.waiting] =
            [Miss::Stranded, Miss::Lost, Miss::Waiting].map(|reason| missed(account, |why| *why == reason));
        figures.runs = 1;
        self.figures.accounts.insert(table.name.clone(), figures);
    }
}

/// Whether a table goes to a site that it has left before.
fn is_return(own: &AcrossSites, moved: &Move) -> bool {
    own.moves_of(&moved.table).any(|earlier| earlier.at < moved.at && earlier.from == moved.to)
}
