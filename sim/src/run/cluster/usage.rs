//! Reads how much work each machine has been given. It causes no event.

use tribunal_engine::time::Duration;

use super::Cluster;

/// The load has about so many readings, besides those at the start and end of phases and faults.
const OF_THE_LOAD: u32 = 200;
const INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Recovery may take hours, and faults may fire thousands of times. After so many readings, the interval alone decides.
const EXACT_MAX: usize = 2_000;
/// After so many, there are no more. The load is over by then.
const READINGS_MAX: usize = EXACT_MAX + 2 * OF_THE_LOAD as usize;

impl Cluster {
    /// Takes a reading if one is due, or if a period begins or ends. A scaled run has none: it says nothing about capacity.
    pub(super) fn read_usage(&self, is_boundary: bool) {
        let (now, readings) = (self.now(), &mut *self.sampler.usage());
        let interval = match is_boundary && readings.times.len() < EXACT_MAX {
            true => Duration::from_nanos(1),
            false => INTERVAL_MIN.max(self.plan.run.duration / OF_THE_LOAD),
        };
        if readings.times.last().is_some_and(|last| now < last.after(interval))
            || readings.times.len() >= READINGS_MAX
            || self.plan.is_scaled()
        {
            return;
        }
        readings.times.push(now);
        for id in self.plan.cluster.broker_ids() {
            readings.brokers.entry(id).or_default().push(self.simulation.usage(self.nodes[&id]));
        }
        for (name, host) in &self.clients {
            let usage = self.simulation.usage(*host);
            if usage.processor > 0 {
                readings.clients.entry(name.clone()).or_default().push(usage);
            }
        }
    }
}
