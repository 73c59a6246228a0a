//! The timeouts of a world, in milliseconds. The length of its faults and of its load follows from them.
//!
//! With Kafka's defaults, a short run sees hardly any change of an ISR. So most worlds have timeouts of a few seconds.

use crate::draw::Draw;
use crate::own::Own;

/// Longer timeouts of a user are not waited for.
const OWN_TIMEOUT_MAX: u32 = 120_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    /// Whether the timeouts are written into the scenario. Otherwise they are Kafka's defaults, or the user's.
    pub(crate) is_short: bool,
    /// A short time.
    pub(crate) unit: u32,
    pub(crate) broker_session: u32,
    pub(crate) replica_lag: u32,
    pub(crate) request: u32,
    pub(crate) member_session: u32,
}

impl Timing {
    const KAFKA: Timing = Timing {
        is_short: false,
        unit: 2000,
        broker_session: 9000,
        replica_lag: 30_000,
        request: 30_000,
        member_session: 45_000,
    };

    pub(crate) fn draw(draw: &mut Draw) -> Timing {
        if draw.percent(8) {
            return Timing::KAFKA;
        }
        let unit = draw.one(&[250, 250, 500]);
        Timing {
            is_short: true,
            unit,
            broker_session: unit * draw.one(&[4, 6, 10]),
            replica_lag: unit * draw.one(&[4, 6, 10]),
            request: draw.one(&[1000, 1000, 2000]),
            member_session: draw.one(&[2000, 3000]),
        }
    }

    pub(crate) fn of(own: &Own) -> Timing {
        let bounded = |time: u32| time.clamp(1000, OWN_TIMEOUT_MAX);
        Timing {
            broker_session: bounded(own.broker_session),
            replica_lag: bounded(own.replica_lag),
            member_session: bounded(own.member_session),
            ..Timing::KAFKA
        }
    }

    /// Faults begin only before this time.
    pub(crate) fn storm(self) -> u32 {
        let longest = self.broker_session.max(self.replica_lag).max(self.member_session * 2 / 3);
        (longest * 5).max(30_000).next_multiple_of(1000)
    }

    /// The load continues after the faults, so that the watchdogs can see what does not recover.
    pub(crate) fn load(self) -> u32 {
        let calm = 2 * (self.broker_session + self.replica_lag + self.request) + self.member_session + 18_000;
        (self.storm() + calm).next_multiple_of(1000)
    }

    /// How long a fault of the cluster lasts: too short for anybody to notice, or just longer than one of the timeouts.
    pub(crate) fn span(self, draw: &mut Draw) -> u32 {
        let (session, lag) = (self.broker_session, self.replica_lag);
        draw.one(&[
            self.unit / 5,
            self.unit,
            session / 2,
            session * 13 / 10,
            2 * session,
            2 * lag,
            session + 2 * lag,
        ])
    }

    /// The same for a client.
    pub(crate) fn span_of_client(self, draw: &mut Draw) -> u32 {
        draw.one(&[
            self.unit / 5,
            self.unit,
            self.request * 3 / 2,
            self.member_session * 13 / 10,
            2 * self.member_session,
        ])
    }
}
