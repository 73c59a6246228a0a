//! When one fault fires, and which of its strikes. A simulation and a served cluster use the same.

use std::collections::BTreeSet;

use tribunal_engine::rng::Rng;
use tribunal_engine::time::Instant;

use super::expr::Expr;
use super::plan::{Moment, Trigger};

/// The schedule of one fault.
pub struct Timer {
    trigger: Trigger,
    chance: f64,
    /// Of each strike.
    weights: Vec<u32>,
    began: Instant,
    /// The fault's own sequence.
    pub rng: Rng,
    /// When it fires, as far as that is known.
    due: BTreeSet<Instant>,
    /// Fires when its expression becomes true.
    pub watches: bool,
    /// How often it has fired.
    pub fired: u32,
}

impl Timer {
    /// Times count from `began`.
    pub fn new(
        name: &str,
        (trigger, chance): (&Trigger, f64),
        weights: Vec<u32>,
        rng: &Rng,
        began: Instant,
    ) -> Timer {
        let mut rng = rng.fork(&format!("fault/{name}"));
        let mut due = BTreeSet::new();
        match trigger {
            Trigger::At(range) => drop(due.insert(began.after(range.at(rng.unit())))),
            Trigger::Every { gap, from, until, .. } => {
                let first = from.unwrap_or_else(|| gap.at(rng.unit()));
                if until.is_none_or(|until| first < until) {
                    due.insert(began.after(first));
                }
            }
            Trigger::When(_) | Trigger::After { .. } => {}
        }
        Timer {
            trigger: trigger.clone(),
            chance,
            weights,
            began,
            rng,
            due,
            watches: matches!(trigger, Trigger::When(_)),
            fired: 0,
        }
    }

    /// When it fires next, if that is known.
    pub fn next_due(&self) -> Option<Instant> {
        self.due.first().copied()
    }

    /// Whether the fault fires now. A moment that has come is used up; an expression that is true is not, as its fault
    /// may find nobody to hit.
    pub fn is_due(&mut self, now: Instant, is_true: impl FnOnce(&Expr) -> bool) -> bool {
        if let (true, Trigger::When(expression)) = (self.watches, &self.trigger) {
            return is_true(expression);
        }
        let Some(at) = self.next_due().filter(|at| *at <= now) else { return false };
        self.due.remove(&at);
        if let Trigger::Every { gap, until, .. } = &self.trigger {
            let next = at.after(gap.at(self.rng.unit()));
            if until.is_none_or(|until| next < self.began.after(until)) {
                self.due.insert(next);
            }
        }
        true
    }

    /// Which of its strikes it is this time; `None` if chance leaves it out.
    pub fn draw(&mut self) -> Option<usize> {
        if self.chance < 1.0 && self.rng.unit() >= self.chance {
            self.watches = false;
            return None;
        }
        if self.weights.len() == 1 {
            return Some(0);
        }
        let mut drawn = self.rng.below(self.weights.iter().copied().map(u64::from).sum());
        for (index, weight) in self.weights.iter().enumerate() {
            match drawn.checked_sub(u64::from(*weight)) {
                Some(rest) => drawn = rest,
                None => return Some(index),
            }
        }
        Some(0)
    }

    /// It has fired. Returns the moments that this is for other faults.
    pub fn has_fired(&mut self) -> &'static [Moment] {
        self.watches = false;
        self.fired += 1;
        if matches!(self.trigger, Trigger::Every { times: Some(times), .. } if self.fired >= times) {
            self.due.clear();
        }
        if self.fired == 1 { &[Moment::Begin, Moment::First] } else { &[Moment::Begin] }
    }

    /// These moments of a fault have come.
    pub fn hear(&mut self, name: &str, moments: &[Moment], now: Instant) {
        if let Trigger::After { fault, moment, delay } = &self.trigger
            && fault == name
            && moments.contains(moment)
        {
            self.due.insert(now.after(delay.at(self.rng.unit())));
        }
    }

    /// What has not fired never will.
    pub fn disarm(&mut self) {
        self.due.clear();
        self.watches = false;
    }
}
