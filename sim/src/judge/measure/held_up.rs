//! Which faults held up each send of a client.
//!
//! A client that does one thing after the other, as one that writes transactions does, cannot send what is due while it waits:
//! for the end of a transaction, or for its next start after it has lost its `transactional.id`. If a fault made it wait, the
//! records that had to wait for their turn were held up by the fault, also those that were due when it was long over. That ends with
//! the first record that the client could send when it was due: then it has caught up. A client that was behind all the time has too
//! much to do, whatever happens: only what it sent while the fault lasted counts.
//!
//! One client may also wait for longer than the cluster and the other clients, as when its request went to a broker that lost its
//! power. What it sends before it has the answers to all that it sent during the fault was held up, too. So it goes on while
//! its answers take more than twice as long as they used to, and ever less: it is working off its backlog. What takes much longer than
//! anything that was sent during the fault waits for something else, such as a quota.

use std::time::Duration;

use tribunal_engine::time::Instant;

use super::Span;
use crate::evidence::history::Send;

/// What is sent so soon after it was due did not wait for its turn.
const ON_TIME: Duration = Duration::from_millis(1);

/// Whoever was never on time in so long before a fault has too much to do.
const LATELY: Duration = Duration::from_secs(2);

/// The sends of one client after the other, each client's in their order.
pub(super) struct Turns<'a> {
    /// When each fault was felt.
    faults: &'a [Span],
    /// Their numbers, by start.
    by_start: Vec<usize>,
    /// How many of those the client has come to.
    met: usize,
    /// Those of them that may still hold it up. A long run has thousands of faults, and each send has to do with few.
    near: Vec<Near>,
    /// The numbers of those that held up the last send, ascending.
    hit: Vec<usize>,
    /// The last send: its client, and when that was called.
    last: Option<(u32, Instant)>,
    /// When that client was on time last.
    on_time: Option<Instant>,
    /// How long its sends took together that no fault held up, and their number.
    usual: (Duration, u32),
}

/// What a fault has done to a client so far.
struct Near {
    number: usize,
    /// Whether it held up the last send.
    hit: bool,
    /// When the client had the answers to all that it had sent while the fault was felt.
    answered: Instant,
    /// How long the last send took that was waited for so.
    took: Duration,
    /// The longest that a send took while the fault was felt.
    longest: Duration,
}

impl<'a> Turns<'a> {
    pub(super) fn new(faults: &'a [Span]) -> Turns<'a> {
        let mut by_start: Vec<usize> = (0..faults.len()).collect();
        by_start.sort_by_key(|number| faults[*number].start);
        Turns {
            faults,
            by_start,
            met: 0,
            near: Vec::new(),
            hit: Vec::new(),
            last: None,
            on_time: None,
            usual: (Duration::ZERO, 0),
        }
    }

    /// The numbers of the faults that held up this send, which is the next one of its client. It may have waited for the cluster
    /// from `wanted` on. `end` is that of the run.
    pub(super) fn hit(&mut self, send: &Send, wanted: Instant, end: Instant) -> &[usize] {
        let own = Span { start: wanted, end: send.completed.unwrap_or(end).max(wanted) };
        let is_late = send.invoked.since(send.intended) > ON_TIME;
        let client = send.record.producer;
        let before = self.last.replace((client, send.invoked));
        if before.is_none_or(|(last, _)| last != client) {
            self.on_time = None;
            self.usual = (Duration::ZERO, 0);
            self.met = 0;
            self.near.clear();
        }
        if !is_late {
            self.on_time = Some(send.invoked);
        }
        let on_time = self.on_time;
        // What the client did between the two calls, if this one had to wait for it.
        let busy = before.filter(|(last, _)| is_late && *last == client);
        let busy = busy.map(|(_, called)| Span { start: called.min(send.invoked), end: send.invoked });
        let (total, count) = self.usual;
        let is_slow = count > 0 && own.length().saturating_mul(count) > total * 2;
        let begun = self.by_start[self.met..].iter();
        for number in begun.take_while(|number| self.faults[**number].start <= own.end.max(send.invoked)) {
            self.met += 1;
            self.near.push(Near {
                number: *number,
                hit: false,
                answered: Instant::START,
                took: Duration::ZERO,
                longest: Duration::ZERO,
            });
        }
        for Near { number, hit, answered, took, longest } in &mut self.near {
            let felt = &self.faults[*number];
            let kept_up = on_time.is_some_and(|at| at.after(LATELY) >= felt.start);
            let is_felt = own.overlaps(felt);
            if is_felt {
                *longest = own.length().max(*longest);
            }
            let is_queued = kept_up
                && (felt.start..*answered).contains(&send.intended)
                && own.length() <= *longest + *longest / 4;
            let catches_up = is_queued && is_slow && own.length() < *took;
            if let Some(at) = send.completed.filter(|at| (is_felt || catches_up) && *answered <= *at) {
                (*answered, *took) = (at, own.length());
            }
            *hit = is_felt || is_queued || busy.is_some_and(|busy| kept_up && *hit || busy.overlaps(felt));
        }
        self.hit.clear();
        self.hit.extend(self.near.iter().filter(|one| one.hit).map(|one| one.number));
        self.hit.sort_unstable();
        self.near.retain(|one| one.hit || send.intended <= one.answered.max(self.faults[one.number].end));
        if send.acknowledged().is_some() && self.hit.is_empty() {
            self.usual = (total + own.length(), count.saturating_add(1));
        }
        &self.hit
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::rng::Rng;

    use super::*;
    use crate::sample::{millis, outcome};

    /// Whether a fault from 10 s to 20 s held up each of these sends of one client: due, called, answered.
    fn hit(sends: &[(u64, u64, u64)]) -> Vec<bool> {
        let sample = outcome(1).history.sends[0][0].clone();
        let fault = [Span { start: millis(10_000), end: millis(20_000) }];
        let mut turns = Turns::new(&fault);
        let send = |(due, called, answered): &(u64, u64, u64)| Send {
            intended: millis(*due),
            invoked: millis(*called),
            completed: Some(millis(*answered)),
            ..sample.clone()
        };
        sends.iter().map(|one| turns.hit(&send(one), send(one).intended, millis(60_000)) == [0]).collect()
    }

    #[test]
    fn what_waits_behind_records_that_a_fault_held_up_was_held_up_by_it() {
        let backlog = [
            (9_000, 9_000, 9_010),
            (15_000, 20_100, 20_110),
            (21_000, 22_000, 22_010),
            (22_500, 22_600, 22_610),
        ];
        assert_eq!(hit(&backlog), [false, true, true, true]);
        let caught_up = [&backlog[..], &[(23_000, 23_000, 23_010), (23_005, 23_020, 23_030)]].concat();
        assert_eq!(hit(&caught_up)[4..], [false, false], "it had caught up");
    }

    #[test]
    fn what_a_client_sends_while_it_still_waits_for_an_answer_from_the_fault_was_held_up_by_it() {
        let sends = [
            (9_000, 9_000, 25_000),
            (9_500, 9_500, 9_510),
            (22_000, 22_000, 25_100),
            (25_050, 25_050, 25_110),
            (25_105, 25_105, 25_120),
            (25_115, 25_115, 25_125),
        ];
        assert_eq!(
            hit(&sends),
            [true, false, true, true, true, false],
            "until its answers come as fast as before"
        );
        assert_eq!(hit(&[(15_000, 15_000, 20_100), sends[2]]), [true, false], "it had its answers");
    }

    #[test]
    fn answers_that_take_ever_longer_are_no_backlog_of_the_fault() {
        let sends = [
            (1_000, 1_000, 1_010),
            (19_000, 19_000, 21_000),
            (20_500, 20_500, 23_000),
            (22_000, 22_000, 25_000),
        ];
        assert_eq!(hit(&sends), [false, true, true, false]);
        let over_its_quota = [sends[0], (19_000, 19_000, 25_000), (21_000, 21_000, 35_000)];
        assert_eq!(hit(&over_its_quota), [false, true, false]);
    }

    #[test]
    fn who_was_never_on_time_is_not_held_up_by_a_fault_that_is_over() {
        let late = |due: u64| (due, due + 5_000, due + 5_010);
        assert_eq!(hit(&[late(1_000), late(12_000), late(19_000), late(21_000)]), [false, true, true, false]);
    }

    #[test]
    fn what_waits_for_the_next_start_of_a_client_that_a_fault_had_fenced_was_held_up_by_it() {
        // The transaction of the first record fails when the fault is over, and the client rests.
        assert_eq!(hit(&[(9_000, 9_000, 9_010), (20_200, 21_100, 21_110)]), [false, true]);
        assert_eq!(hit(&[(20_100, 20_100, 20_110), (20_200, 21_100, 21_110)]), [false, false], "no fault");
    }

    #[test]
    fn each_of_many_faults_holds_up_what_it_would_alone() {
        let mut rng = Rng::from_seed(1);
        let span = |start: u64, length: u64| Span { start: millis(start), end: millis(start + length) };
        let faults: Vec<Span> = (0..30).map(|_| span(rng.below(60_000), rng.below(1_000))).collect();
        let sample = outcome(1).history.sends[0][0].clone();
        let mut together = Turns::new(&faults);
        for due in (0..60_000).step_by(50) {
            let own = span(due, 10);
            let send =
                Send { intended: own.start, invoked: own.start, completed: Some(own.end), ..sample.clone() };
            let hit = together.hit(&send, send.intended, millis(70_000)).to_vec();
            let alone: Vec<usize> =
                (0..faults.len()).filter(|number| own.overlaps(&faults[*number])).collect();
            assert_eq!(hit, alone, "at {due}");
            assert!(together.near.len() <= hit.len() + 2, "it forgets those that are over");
        }
    }

    #[test]
    fn one_client_does_not_wait_for_another() {
        let mut sends = outcome(1).history.sends[0][..2].to_vec();
        for (send, due) in sends.iter_mut().zip([15_000, 21_000]) {
            (send.intended, send.invoked, send.completed) =
                (millis(due), millis(due + 100), Some(millis(due + 110)));
        }
        let fault = [Span { start: millis(10_000), end: millis(20_000) }];
        let hit = |sends: &[Send]| {
            let mut turns = Turns::new(&fault);
            sends
                .iter()
                .map(|send| turns.hit(send, send.intended, millis(60_000)) == [0])
                .collect::<Vec<bool>>()
        };
        assert_eq!(hit(&sends), [true, true]);
        sends[1].record.producer = 1;
        assert_eq!(hit(&sends), [true, false]);
        (sends[0].completed, sends[1].invoked) = (Some(millis(25_000)), millis(21_000));
        assert_eq!(hit(&sends), [true, false], "nor for its answers");
    }
}
