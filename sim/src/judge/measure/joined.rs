//! The figures of all sites as those of one run.

use std::collections::BTreeMap;

use tribunal_engine::time::Instant;
use tribunal_scenario::Plan;
use tribunal_scenario::plan::ProducerPlan;

use super::moves::site_at;
use super::{Measured, Outage, Span, measure_site, sites};
use crate::evidence::history::Handling;
use crate::run::RunOutcome;

/// Adds figures by name.
pub(crate) fn add_to<V: Default>(
    all: &mut BTreeMap<String, V>,
    more: &BTreeMap<String, V>,
    add: impl Fn(&mut V, &V),
) {
    more.iter().for_each(|(name, value)| add(all.entry(name.clone()).or_default(), value));
}

pub(super) fn of_sites(plan: &Plan, run: &RunOutcome) -> Measured {
    let each: Vec<Measured> =
        plan.each_site().zip(run.each_site()).map(|(plan, run)| measure_site(plan, run)).collect();
    let mut all = each[0].clone();
    each[1..].iter().for_each(|site| all.add_site(site));
    for recovery in &mut all.recoveries {
        let site = plan
            .faults
            .iter()
            .zip(&plan.sites.of_faults)
            .find(|(fault, _)| fault.name == recovery.fault)
            .map_or(0, |(_, site)| *site);
        if let Some(own) = each[site].recoveries.iter().find(|own| own.label == recovery.label) {
            recovery.clone_from(own);
        }
    }
    let across = sites::of(plan, run);
    for (_, fault, records) in &across.lost {
        *all.lost.get_or_insert(0) += records;
        *all.lost_by_fault.entry(fault.clone()).or_default() += records;
        all.lost_window = all.lost_window.max(across.rpo.get(fault).map(|(_, age)| *age));
    }
    for (site, own) in plan.each_site().zip(run.each_site()) {
        // Nobody waits in a site that is down, because its producers are down too.
        for (fault, start) in own.outages(site, site.sites.name()) {
            let is_here = |table: &&ProducerPlan| {
                site_at(run, &table.name, start)
                    .map_or(!site.sites.is_guest(&table.name), |at| at == site.sites.own)
            };
            for table in site.producers.iter().filter(is_here) {
                all.add_outage(table, run, (fault.label(), start));
            }
        }
        for moved in own.history.across.moves.iter().filter(|moved| moved.is_down) {
            let outages = own.outages(site, &plan.sites.names[moved.to]);
            let fault = outages.iter().find(|(fault, _)| fault.is_active(moved.at));
            if let Some((table, (fault, _))) =
                site.producers.iter().find(|it| it.name == moved.table).zip(fault)
            {
                all.add_outage(table, run, (fault.label(), moved.at));
            }
        }
    }
    for own in run.each_site().map(|site| &site.history.across) {
        // What it left unread in its own site, it reads in another one, or it is lost with the site.
        for (table, group) in all.groups.iter_mut().filter(|(table, _)| own.has_moved(table)) {
            if let Some(account) = own.accounts.get(table).filter(|account| account.stays.len() > 2) {
                // What it repeats after a move is a figure of that move.
                group.repeated = account.stays[0].count(Handling::Again);
            }
            (group.backlog, group.lag_at_end, group.unread_at_end) = (None, None, None);
            (group.fell_behind, group.too_slow_for, group.overload, group.without_members) =
                (None, None, None, None);
        }
    }
    Measured { across, sites: each, ..all }
}

impl Measured {
    /// The outage of a producer whose site is down lasts until it writes in some site.
    fn add_outage(&mut self, producer: &ProducerPlan, run: &RunOutcome, (label, start): (String, Instant)) {
        let resumed = run.each_site().filter_map(|site| site.first_write(&producer.name, start)).min();
        let span = Span { start, end: resumed.unwrap_or(self.load.end).min(self.load.end).max(start) };
        if self.longest_outage().is_none_or(|(_, known)| known.length() < span.length()) {
            self.outage_setting = None;
        }
        let partitions =
            self.partitions.iter_mut().filter(|(name, _)| name.topic == producer.topic).map(|(_, own)| own);
        let hosts = producer.hosts();
        let clients = self.clients.iter_mut().filter(|(name, _)| hosts.contains(name)).map(|(_, own)| own);
        for own in partitions.chain(clients) {
            own.longest = own.longest.into_iter().chain([span]).max_by_key(Span::length);
        }
        let partitions = self.partitions.keys().filter(|name| name.topic == producer.topic);
        let fault = Some(label);
        self.outages.extend(partitions.map(|name| Outage {
            partition: name.clone(),
            span,
            fault: fault.clone(),
            suspects: Vec::new(),
        }));
    }

    fn add_site(&mut self, site: &Measured) {
        if site.longest_outage().map(|(_, span)| span.length())
            > self.longest_outage().map(|(_, span)| span.length())
        {
            self.outage_setting.clone_from(&site.outage_setting);
        }
        // A producer that has failed over has the same names in both sites.
        let is_longer = |own: &super::Availability, known: Option<&super::Availability>| {
            known.is_none_or(|known| {
                own.longest.map(|span| span.length()) > known.longest.map(|span| span.length())
            })
        };
        for (name, own) in &site.partitions {
            if is_longer(own, self.partitions.get(name)) {
                self.partitions.insert(name.clone(), own.clone());
            }
        }
        for (name, own) in &site.clients {
            if is_longer(own, self.clients.get(name)) {
                self.clients.insert(name.clone(), own.clone());
            }
        }
        self.counts.add(&site.counts);
        self.resources.add(&site.resources);
        self.latency.add(&site.latency);
        self.unanswered.add(&site.unanswered);
        self.transactions.add(&site.transactions);
        for (name, own) in &site.throughput {
            self.throughput
                .entry(name.clone())
                .and_modify(|known| {
                    (known.records, known.bytes) = (known.records + own.records, known.bytes + own.bytes);
                })
                .or_insert(*own);
        }
        self.refusals.add(&site.refusals);
        add_to(&mut self.lost_by_fault, &site.lost_by_fault, |all, more| *all += more);
        self.outages.extend_from_slice(&site.outages);
        self.end_to_end.extend(site.end_to_end.clone());
        self.missed.extend(site.missed.clone());
        self.readers.extend(site.readers.clone());
        self.unread.extend(site.unread.clone());
        self.groups.extend(site.groups.clone());
        self.streams.extend(site.streams.clone());
        self.connectors.extend(site.connectors.clone());
        self.out_of_sync = self.out_of_sync.take().or_else(|| site.out_of_sync.clone());
        self.lost = self.lost.into_iter().chain(site.lost).reduce(u64::saturating_add);
        self.lost_window = self.lost_window.max(site.lost_window);
        self.between_racks = self
            .between_racks
            .into_iter()
            .chain(site.between_racks)
            .reduce(|all, more| all.with(more, u64::saturating_add));
    }
}
