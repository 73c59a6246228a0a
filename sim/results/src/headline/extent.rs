//! How far the faults reached, and what clients waited for.

use super::rule::Scope;
use crate::artifact::{Account, ClientImpact, ClientKind, LongestOutage, Variant};
use crate::variant::{OUTAGE_MIN, outage, with};
use crate::{catch_up, costs, format, readers, sends, streams, throughput};

/// `600 of 600 partitions stopped for up to 30.0 s, 4 groups for 57.0 s.`
pub(super) fn stopped(variant: &Variant, told: Option<u64>) -> Option<String> {
    let account = &variant.figures.impact.whole;
    let (cluster, mut parts) = (&account.cluster, Vec::new());
    let of_partitions = cluster.stop.as_ref().map_or(0, |stop| stop.length_ns);
    let overall = account.longest_stop();
    if cluster.stopped > 0 {
        parts.push((
            format!(
                "{} of {}",
                format::count(cluster.stopped),
                format::plural(cluster.partitions, "partition")
            ),
            of_partitions,
        ));
    }
    for kind in account.clients.chunk_by(|one, next| one.kind == next.kind) {
        // The stops of producers are those of their partitions, unless they were cut off, or waited longest of all.
        let least = match kind[0].kind {
            ClientKind::Producer if format::duration(overall) == format::duration(of_partitions) => continue,
            ClientKind::Producer => of_partitions.saturating_mul(2).min(overall),
            _ => 0,
        };
        let stops = kind
            .iter()
            .filter(|client| client.ended.is_none())
            .filter_map(|client| Some((client.stop.as_ref()?.length_ns, client)));
        let stops: Vec<(u64, &ClientImpact)> = stops.filter(|(length, _)| *length >= least).collect();
        let Some((longest, client)) = stops.iter().max_by_key(|(length, _)| *length) else { continue };
        let who = if stops.len() == 1 {
            client.to_string()
        } else {
            format::plural(stops.len() as u64, client.kind.noun())
        };
        parts.push((who, *longest));
    }
    let ((who, longest), rest) = parts.split_first()?;
    if rest.is_empty() && cluster.stopped == 0 && told == Some(*longest) {
        return None;
    }
    let rest: Vec<String> =
        rest.iter().map(|(who, time)| format!(", {who} for {}", format::duration(*time))).collect();
    let label = if variant.label.is_empty() { String::new() } else { format!("with {}, ", variant.label) };
    Some(format::sentence(&format!(
        "{label}{who} stopped for up to {}{}",
        format::duration(*longest),
        rest.concat()
    )))
}

/// The latency that faults raised most, if it grew tenfold and no stop says so already. Faults that overlap share their time, so all
/// are named in which it was about as high.
pub(super) fn latency(variants: &[&Variant]) -> Option<String> {
    let raised = |variant: &Variant, usual: &ClientImpact| {
        let faults = &variant.figures.impact.faults;
        let p99 = |account: &Account| account.find(usual).map_or(0, |client| client.p99_ns);
        let then = faults.values().map(p99).max()?;
        let high = || faults.iter().filter(|(_, account)| p99(account) >= then / 2);
        let factor = then.checked_div(usual.p99_ns).filter(|factor| *factor >= 10)?;
        let noun = if high().count() == 1 { "fault" } else { "faults" };
        let [then_text, usual_text] = [then, usual.p99_ns].map(format::duration);
        let sentence = format!(
            "During {noun} {}, the p99 latency of {usual} grew from {usual_text} to {then_text}{}.",
            format::listed(high().map(|(name, _)| name)),
            with(variant)
        );
        high().all(|(_, account)| account.longest_stop() < then / 2).then_some((factor, sentence))
    };
    let all = variants.iter().flat_map(|variant| {
        variant.figures.impact.outside_faults.clients.iter().filter_map(|usual| raised(variant, usual))
    });
    costs::slowed(variants).or_else(|| Some(all.max()?.1))
}

/// The longest outage of a partition, with its fault and the setting that decided its length.
fn longest_outage(variant: &Variant) -> Option<String> {
    let LongestOutage { seed, who, fault, setting, causes, .. } = variant.figures.longest_outage.as_ref()?;
    let fault = fault.as_ref().map_or_else(String::new, |fault| format!(" after fault {fault}"));
    // Where machines were down no setting decides; a sentence says what its setting does.
    let setting = setting.as_ref().map_or_else(String::new, |what| {
        match causes.iter().all(|it| it.setting_name().is_some()) {
            true => format!(", determined by {what}"),
            false => format!(": {what}"),
        }
    });
    let time = format::duration(outage(variant));
    (outage(variant) >= OUTAGE_MIN)
        .then(|| format!("{who} was unavailable for writes for {time}{fault} (seed {seed}){setting}."))
}

/// What clients waited for or did again, which takes no check mark away.
pub(super) fn waits(Scope { variants, .. }: Scope<'_, '_>) -> Vec<String> {
    let worst = variants.iter().max_by_key(|variant| outage(variant));
    let least = worst
        .map(|it| outage(it))
        .filter(|time| *time >= OUTAGE_MIN)
        .map_or(3 * OUTAGE_MIN, |time| time.saturating_mul(2));
    let all = [
        worst.and_then(|variant| longest_outage(variant)),
        sends::died_with_their_clients(variants),
        readers::deserted(variants, least),
        readers::longest_wait(variants, least),
        throughput::highest(variants),
        readers::repeated(variants),
    ];
    all.into_iter().flatten().collect()
}

/// What is worth knowing whatever leads.
pub(super) fn notes(Scope { artifact, variants }: Scope<'_, '_>) -> Vec<String> {
    let all = [
        readers::gave_up(variants),
        streams::waited_for_input(variants),
        catch_up::sentence(variants).filter(|_| !artifact.is_scaled() && artifact.searches.is_empty()),
        crate::resources::limits(variants),
        throughput::limit_reached(variants),
        artifact.alerts.as_ref().map(crate::artifact::AlertTrial::sentence),
        crate::assumptions::sentence(&artifact.assumptions),
    ];
    all.into_iter().flatten().collect()
}
