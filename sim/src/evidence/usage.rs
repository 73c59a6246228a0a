//! How much work the processor, disk and network of each machine had been given, at some times of a run.

use std::collections::BTreeMap;

use tribunal_engine::id::NodeId;
use tribunal_engine::time::Instant;
use tribunal_results::artifact::MachineUse;
use tribunal_runtime::Usage;

/// The readings of all machines. A client has none until its codecs take time.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Readings {
    /// When they were taken, ascending.
    pub times: Vec<Instant>,
    /// Those of each broker.
    pub brokers: BTreeMap<NodeId, Vec<Usage>>,
    /// Those of each client, by its host. They are of the last so many times.
    pub clients: BTreeMap<String, Vec<Usage>>,
}

impl Readings {
    /// The use of a machine in these stretches of time, without its name.
    #[must_use]
    pub fn within(&self, machine: &[Usage], spans: &[(Instant, Instant)]) -> MachineUse {
        let busy =
            |pick: fn(&Usage) -> u64| spans.iter().map(|span| self.between(machine, *span, pick)).sum();
        MachineUse {
            time_ns: spans.iter().map(|(start, end)| end.as_nanos() - start.as_nanos()).sum(),
            processor_ns: busy(|usage| usage.processor),
            disk_ns: busy(|usage| usage.disk),
            sending_ns: busy(|usage| usage.sending),
            receiving_ns: busy(|usage| usage.receiving),
            ..MachineUse::default()
        }
    }

    /// The nanoseconds of work between two times, for the part that `pick` chooses. Work is spread evenly between two readings.
    fn between(&self, machine: &[Usage], (start, end): (Instant, Instant), pick: fn(&Usage) -> u64) -> u64 {
        let reading = |index: usize| {
            (index + machine.len()).checked_sub(self.times.len()).map_or(0, |own| pick(&machine[own]))
        };
        let at = |time: Instant| {
            let next = self.times.partition_point(|known| *known <= time);
            let Some(last) = next.checked_sub(1) else { return 0 };
            let Some(then) = self.times.get(next) else { return reading(last) };
            let [part, whole] = [time, *then].map(|time| time.since(self.times[last]).as_nanos());
            reading(last)
                + u64::try_from(u128::from(reading(next) - reading(last)) * part / whole).unwrap_or(0)
        };
        at(end).saturating_sub(at(start))
    }
}
