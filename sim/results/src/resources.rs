//! Where the time went: the use of processors, disks and networks, and the bottleneck.

use std::fmt;

use crate::artifact::{MachineUse, Resources, Variant};
use crate::format::{self, THIN_SPACE};
use crate::variant::with;

const WHOLE: u32 = 1_000_000;
/// From this share on, requests mostly wait for a resource.
const SATURATED: u32 = 800_000;
/// The page cache evens out less.
const OVERLOADED: u32 = 1_050_000;
/// The terminal has no rows about a cluster that is less busy.
const NOTABLE: u32 = 100_000;
/// The most sentences about what limits throughput.
const LIMITS_MAX: usize = 3;

/// A part of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// Its cores.
    Processor,
    /// Its disk.
    Disk,
    /// Its network card, in the busier direction.
    Network,
}

impl Resource {
    /// All of them.
    pub const ALL: [Resource; 3] = [Resource::Processor, Resource::Disk, Resource::Network];
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Resource::Processor => "processor",
            Resource::Disk => "disk",
            Resource::Network => "network",
        })
    }
}

/// A share in millionths, in whole percent: `37 %`.
#[must_use]
pub fn percent(millionths: u32) -> String {
    format!("{}{THIN_SPACE}%", millionths.saturating_add(5_000) / 10_000)
}

impl MachineUse {
    /// The share of the time in which a resource was busy, in millionths.
    #[must_use]
    pub fn share(&self, resource: Resource) -> u32 {
        let busy = match resource {
            Resource::Processor => self.processor_ns.min(self.time_ns),
            Resource::Disk => self.disk_ns,
            Resource::Network => self.sending_ns.max(self.receiving_ns).min(self.time_ns),
        };
        u32::try_from(u128::from(busy) * u128::from(WHOLE) / u128::from(self.time_ns.max(1)))
            .unwrap_or(u32::MAX)
    }
}

/// The share of the busiest broker among these machines.
#[must_use]
pub fn of_busiest_broker(machines: &[MachineUse], resource: Resource) -> Option<u32> {
    machines.iter().filter(|machine| !machine.is_client).map(|machine| machine.share(resource)).max()
}

/// The use of one resource of one machine.
struct Peak<'a> {
    share: u32,
    /// `the disk of broker 2`.
    what: String,
    fault: Option<&'a str>,
}

impl Peak<'_> {
    /// `the disk of broker 2, which was 97 % busy during fault zone`.
    fn in_words(&self) -> String {
        let Peak { share, what, fault } = self;
        let during = fault.map(|fault| format!(" during fault {fault}")).unwrap_or_default();
        match *share > OVERLOADED {
            true => format!("{what}, whose writes needed {} of its time{during}", percent(*share)),
            false => format!("{what}, which was {} busy{during}", percent((*share).min(WHOLE))),
        }
    }
}

impl Resources {
    /// The machines outside faults and during each fault, with its name.
    pub fn periods(&self) -> impl Iterator<Item = (Option<&str>, &[MachineUse])> {
        let faults = self.faults.iter().map(|(fault, machines)| (Some(fault.as_str()), &machines[..]));
        std::iter::once((None, &self.outside_faults[..]))
            .chain(faults)
            .filter(|(_, machines)| !machines.is_empty())
    }

    /// The busiest resource. A period that is short beside the longest explains no lasting overload.
    fn peak(&self) -> Option<Peak<'_>> {
        let time = |machines: &[MachineUse]| machines.first().map_or(0, |machine| machine.time_ns);
        let longest = self.periods().map(|(_, machines)| time(machines)).max()?;
        let periods = self.periods().filter(|(_, machines)| time(machines) >= longest / 10);
        let machines =
            periods.flat_map(|(fault, machines)| machines.iter().map(move |machine| (fault, machine)));
        let all = machines.flat_map(|(fault, machine)| {
            Resource::ALL.map(|resource| (machine.share(resource), resource, machine, fault))
        });
        let (share, resource, machine, fault) =
            all.reduce(|best, next| if next.0 > best.0 { next } else { best })?;
        let what = match resource {
            Resource::Processor if self.shared_processor && !machine.is_client => {
                "the shared processor".to_owned()
            }
            resource => format!("the {resource} of {}", machine.name),
        };
        Some(Peak { share, what, fault })
    }
}

impl Variant {
    /// The sentence about the resource that was saturated, if one was.
    #[must_use]
    pub fn bottleneck(&self) -> Option<String> {
        let peak = self.figures.resources.peak().filter(|peak| peak.share >= SATURATED)?;
        Some(format!("The bottleneck was {}.", peak.in_words()))
    }

    /// What kept producers from writing more: the bottleneck, or else the round trips.
    #[must_use]
    pub fn limit(&self) -> Option<String> {
        self.bottleneck().or_else(|| {
            let peak = self.figures.resources.peak()?;
            Some(format!("On average, nothing was busier than {}. {ROUND_TRIPS}", peak.in_words()))
        })
    }

    /// The sentence about a disk that a steady load fills the page cache of. A short run does not feel that.
    pub(crate) fn overloaded_disk(&self) -> Option<String> {
        let [earlier, later] = &self.figures.resources.lasting;
        let shares = earlier
            .iter()
            .zip(later)
            .map(|(one, next)| (one.share(Resource::Disk).min(next.share(Resource::Disk)), &one.name));
        let (share, name) = shares.max()?;
        (share > OVERLOADED && self.unlimited_throughput().is_none()).then(|| {
            format!(
                "The disk of {name} does not keep up with the load{}: writes need {} of its time, and pile up in the page cache.",
                with(self),
                percent(share)
            )
        })
    }

    /// The use of the busiest broker outside faults and during the fault in which it was highest, unless all were nearly idle.
    #[must_use]
    pub fn resource_rows(variants: &[Variant]) -> Vec<(String, Vec<Option<String>>)> {
        let shares =
            |machines: &[MachineUse]| Resource::ALL.map(|it| of_busiest_broker(machines, it).unwrap_or(0));
        let periods = || variants.iter().flat_map(|variant| variant.figures.resources.periods());
        let highest = |(_, machines): &(Option<&str>, &[MachineUse])| shares(machines).into_iter().max();
        if periods().all(|period| highest(&period) < Some(NOTABLE)) {
            return Vec::new();
        }
        let worst =
            periods().filter(|(fault, _)| fault.is_some()).max_by_key(highest).map(|(fault, _)| fault);
        let row = |fault: Option<&str>| {
            let cell = |variant: &Variant| {
                let (_, machines) = variant.figures.resources.periods().find(|(known, _)| *known == fault)?;
                Some(shares(machines).map(percent).join(" / "))
            };
            let name = fault.map_or_else(
                || "busiest processor / disk / network".to_owned(),
                |fault| format!("the same during {fault}"),
            );
            (name, variants.iter().map(cell).collect())
        };
        std::iter::once(None).chain(worst).map(row).collect()
    }
}

const ROUND_TRIPS: &str = "Each connection carries one request at a time, so larger batches or more producers can raise the throughput.";

/// What limited the throughput of unlimited producers, with the variants that share a limit in one sentence.
pub(crate) fn limits(variants: &[&Variant]) -> Option<String> {
    let unlimited = variants.iter().filter(|variant| variant.unlimited_throughput().is_some());
    let peaks: Vec<_> =
        unlimited.filter_map(|variant| Some((*variant, variant.figures.resources.peak()?))).collect();
    if let [(only, _)] = peaks[..] {
        return only.limit();
    }
    let (mut saturated, idle): (Vec<_>, Vec<_>) =
        peaks.into_iter().partition(|(_, peak)| peak.share >= SATURATED);
    let such = |all: &[(&Variant, Peak<'_>)]| match all.len() {
        1 => all[0].0.label.clone(),
        count => format!("{} and {}", all[0].0.label, format::plural(count as u64 - 1, "other variant")),
    };
    saturated.sort_by(|one, other| (&one.1.what, other.1.share).cmp(&(&other.1.what, one.1.share)));
    let alike = saturated.chunk_by(|one, next| one.1.what == next.1.what).take(LIMITS_MAX);
    let mut sentences: Vec<String> =
        alike.map(|all| format!("With {}, the bottleneck was {}.", such(all), all[0].1.in_words())).collect();
    if !idle.is_empty() {
        let which = if sentences.is_empty() {
            "In every variant".to_owned()
        } else {
            format!("With {}", such(&idle))
        };
        sentences.push(format!("{which}, no processor, disk or network was saturated. {ROUND_TRIPS}"));
    }
    (!sentences.is_empty()).then(|| sentences.join(" "))
}
