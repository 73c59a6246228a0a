//! Whether a hook has stopped the broker that it was called for: that broker is asked all the time, on a connection of its own.

use std::cell::Cell;
use std::convert::Infallible;

use tribunal_engine::client::Admin;
use tribunal_engine::driver::{Clock as _, Platform};
use tribunal_engine::id::NodeId;
use tribunal_engine::time::{Duration, Instant};
use tribunal_scenario::action::Action;

use crate::client::Pausable;
use crate::run::Director;

const BETWEEN_REQUESTS: Duration = Duration::from_millis(50);
/// The fault waits so long for the connection.
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// A broker has stopped if it does not respond for half of its fault, within these bounds.
const SILENCE: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(1));

/// Whether a broker responds to no client during this action.
pub(crate) fn silences(action: &Action) -> bool {
    use Action::{Crash, LoseFiles, Pause, PowerLoss, Remove, Restart};
    matches!(action, Crash | Restart | Pause | PowerLoss | Remove | LoseFiles(_))
}

pub(super) struct Witness<'a, P: Platform> {
    director: &'a Director<'a, P>,
    admin: Admin<Pausable<P>>,
    broker: NodeId,
    asked: Cell<Option<Instant>>,
    longest: Cell<Duration>,
}

impl<'a, P: Platform> Witness<'a, P> {
    /// `None` if the node is no broker, or does not respond even now.
    pub(super) async fn of(director: &'a Director<'a, P>, broker: NodeId) -> Option<Witness<'a, P>> {
        if !director.view.borrow().alive.contains(&broker) {
            return None;
        }
        let admin = director.kafka.admin();
        let witness = Witness { director, admin, broker, asked: Cell::new(None), longest: Cell::default() };
        director.clock().timeout(CONNECT_MAX, witness.ask()).await.ok()?;
        Some(witness)
    }

    /// This request goes to one broker, and needs no ACL.
    async fn ask(&self) {
        self.admin.describe_producers(self.broker, Vec::new()).await;
    }

    pub(super) async fn watch(&self) -> Infallible {
        loop {
            self.asked.set(Some(self.director.now()));
            self.ask().await;
            self.longest.set(self.silence());
            self.asked.set(None);
            self.director.clock().sleep(BETWEEN_REQUESTS).await;
        }
    }

    fn silence(&self) -> Duration {
        self.asked
            .get()
            .map(|asked| self.director.now().since(asked))
            .unwrap_or_default()
            .max(self.longest.get())
    }

    /// Whether the broker has stopped, in a fault that was active for so long.
    pub(super) fn saw_it_stop(&self, active: Duration) -> bool {
        self.silence() >= (active / 2).clamp(SILENCE.0, SILENCE.1)
    }
}
