//! A fault that strikes its machines one after the other (`stagger`), each for a time of its own.

use tribunal_engine::rng::Rng;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::plan::Injection;
use tribunal_scenario::units::DurationRange;

use super::effect::{self, Held};
use super::holds::Holds;
use crate::evidence::fault;
use crate::run::cluster::{Cluster, Host, World};

/// The machines in the order in which they are struck.
pub(super) struct Turns {
    injection: Injection,
    turns: Vec<Turn>,
}

struct Turn {
    host: Host,
    /// `None`: until the end of load, and for a restart no pause at all.
    lasts: Option<Duration>,
    state: State,
    struck_at: Option<Instant>,
    released_at: Option<Instant>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// To be struck when it is called.
    Queued,
    /// To be struck then.
    Waiting(Instant),
    /// It stops in good order.
    Stopping,
    /// Struck until then, or until load ends.
    Struck(Held, Option<Instant>),
    Over,
}

impl Turns {
    /// Draws when each of `hosts` is struck, from `now` on, and for how long.
    pub(super) fn new(
        injection: &Injection,
        stagger: DurationRange,
        hosts: &[Host],
        now: Instant,
        rng: &mut Rng,
    ) -> Turns {
        let mut at = now;
        let turns = hosts.iter().enumerate().map(|(index, host)| {
            if index > 0 {
                at = at.after(stagger.at(rng.unit()));
            }
            let lasts = injection.duration.map(|range| range.at(rng.unit()));
            Turn { host: host.clone(), lasts, state: State::Waiting(at), struck_at: None, released_at: None }
        });
        Turns { turns: turns.collect(), injection: injection.clone() }
    }

    /// The same without times: each host waits until it is called.
    pub(super) fn queued(injection: &Injection, hosts: &[Host], now: Instant, rng: &mut Rng) -> Turns {
        let mut all = Turns::new(injection, DurationRange::exactly(Duration::ZERO), hosts, now, rng);
        all.turns.iter_mut().for_each(|turn| turn.state = State::Queued);
        all
    }

    /// Those that have not been called.
    pub(super) fn queue(&self) -> impl Iterator<Item = &Host> {
        self.turns.iter().filter(|turn| turn.state == State::Queued).map(|turn| &turn.host)
    }

    /// Makes it the turn of a host in the queue.
    pub(super) fn call(&mut self, host: &Host, now: Instant) {
        let first = self.turns.len() - self.queue().count();
        if let Some(place) = self.turns[first..].iter().position(|turn| turn.host == *host) {
            self.turns[first..=first + place].rotate_right(1);
            self.turns[first].state = State::Waiting(now);
        }
    }

    /// Whether one that was called is not back yet.
    pub(super) fn is_busy(&self) -> bool {
        self.turns.iter().any(|turn| !matches!(turn.state, State::Queued | State::Over))
    }

    /// When the next machine is struck or let go; the end of a process draws attention by itself.
    pub(super) fn next_look(&self) -> Option<Instant> {
        let next = |turn: &Turn| match turn.state {
            State::Waiting(at) => Some(at),
            State::Struck(_, until) => until,
            State::Queued | State::Stopping | State::Over => None,
        };
        self.turns.iter().filter_map(next).min()
    }

    /// Strikes and lets go who is due.
    pub(super) fn look(&mut self, cluster: &mut Cluster, holds: &mut Holds) {
        let now = cluster.now();
        for turn in &mut self.turns {
            match turn.state {
                State::Waiting(at) if at <= now => turn.injection(&self.injection, cluster, holds),
                State::Stopping if !World::is_up(cluster, &turn.host) => {
                    let until = now.after(turn.lasts.unwrap_or_default());
                    turn.state = State::Struck(Held::Stopping, Some(until));
                }
                _ => {}
            }
            if let State::Struck(held, Some(until)) = turn.state
                && until <= now
            {
                turn.release(held, cluster, holds);
            }
        }
    }

    /// Load ends: nobody else is struck, and who is struck goes on. Who is stopping has to end that first.
    pub(super) fn end(&mut self, cluster: &mut Cluster, holds: &mut Holds) {
        for turn in &mut self.turns {
            match turn.state {
                State::Queued | State::Waiting(_) => turn.state = State::Over,
                State::Struck(held, _) => turn.release(held, cluster, holds),
                State::Stopping | State::Over => {}
            }
        }
    }

    /// Who is still stopping.
    pub(super) fn stopping(&self) -> Vec<Host> {
        let stopping = self.turns.iter().filter(|turn| turn.state == State::Stopping);
        stopping.map(|turn| turn.host.clone()).collect()
    }

    /// Who was struck and let go, and when.
    pub(super) fn taken(&self) -> Vec<fault::Turn> {
        let taken = |turn: &Turn| {
            Some(fault::Turn { target: turn.host.target(), from: turn.struck_at?, until: turn.released_at? })
        };
        self.turns.iter().filter_map(taken).collect()
    }

    pub(super) fn is_over(&self) -> bool {
        self.turns.iter().all(|turn| turn.state == State::Over)
    }
}

impl Turn {
    fn injection(&mut self, injection: &Injection, cluster: &mut Cluster, holds: &mut Holds) {
        // A client that has ended meanwhile cannot be hit, and is not started because of it.
        if matches!(self.host, Host::Client(_)) && !World::is_up(cluster, &self.host) {
            self.state = State::Over;
            return;
        }
        self.struck_at = Some(cluster.now());
        self.state = match effect::injection(injection, &self.host, cluster, holds) {
            Some(Held::Stopping) => State::Stopping,
            Some(held) => State::Struck(held, self.lasts.map(|lasts| cluster.now().after(lasts))),
            None => State::Over,
        };
    }

    fn release(&mut self, held: Held, cluster: &mut Cluster, holds: &mut Holds) {
        held.release(&self.host, cluster, holds);
        self.released_at = Some(cluster.now());
        self.state = State::Over;
    }
}
