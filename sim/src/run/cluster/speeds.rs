//! Faults of clocks and processors. Those that overlap on one machine add up.

use std::collections::BTreeMap;

use tribunal_runtime::{ClockSettings, HostId, Simulation};

/// No clock runs slower or faster than by so many millionths, however many faults it has.
const DRIFT_MAX: i64 = 500_000;

/// What one fault does to a machine.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Speed {
    /// Its wall clock is so many milliseconds ahead.
    Jump(i64),
    /// Its clocks gain so many microseconds in a second.
    Drift(i64),
    /// Its processor takes so many times longer.
    Slowdown(u32),
}

/// The active faults of each machine.
#[derive(Default)]
pub(super) struct Speeds(BTreeMap<HostId, Machine>);

#[derive(Default)]
struct Machine {
    faults: Vec<Speed>,
    /// Takes from the wall clock what earlier drifts have added, in milliseconds.
    correction: i64,
}

impl Speeds {
    /// Begins a fault, or ends it.
    pub(super) fn set(&mut self, simulation: &mut Simulation, host: HostId, speed: Speed, is_active: bool) {
        let machine = self.0.entry(host).or_default();
        match machine.faults.iter().position(|other| *other == speed).filter(|_| !is_active) {
            Some(place) => _ = machine.faults.remove(place),
            None => machine.faults.push(speed),
        }
        let (mut jump, mut drift, mut slowdown) = (0_i64, 0_i64, 1);
        for fault in &machine.faults {
            match *fault {
                Speed::Jump(millis) => jump = jump.saturating_add(millis),
                Speed::Drift(ppm) => drift = drift.saturating_add(ppm),
                Speed::Slowdown(factor) => slowdown = slowdown.max(factor),
            }
        }
        if let Speed::Slowdown(_) = speed {
            return simulation.set_cpu_slowdown(host, slowdown.into());
        }
        if drift == 0 {
            let millis = |at: tribunal_engine::time::Instant| (at.as_nanos() / 1_000_000).cast_signed();
            machine.correction = millis(simulation.now()) - millis(simulation.host_time(host).mono);
        }
        let wall_offset_ms = jump.saturating_add(machine.correction);
        simulation
            .set_clock(host, ClockSettings { wall_offset_ms, drift_ppm: drift.clamp(-DRIFT_MAX, DRIFT_MAX) });
    }
}
