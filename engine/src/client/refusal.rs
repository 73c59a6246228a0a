//! A refused login or certificate, which ends a client, and with it the program that started the client.

use std::cell::OnceCell;
use std::pin::pin;
use std::rc::Rc;

use futures_util::FutureExt as _;
use tokio::sync::Notify;

use super::{ClientError, ConnectionError};

/// The first refusal of a client, or of any client that a [`Kafka`](super::Kafka) or one of its forks has started.
#[derive(Clone, Default)]
pub struct Refusal(Rc<Shared>);

#[derive(Default)]
struct Shared {
    cause: OnceCell<String>,
    noted: Notify,
    parent: Option<Refusal>,
}

impl Refusal {
    /// One that has no refusal yet, and passes its first on to this one.
    pub(super) fn child(&self) -> Refusal {
        Refusal(Rc::new(Shared { parent: Some(self.clone()), ..Shared::default() }))
    }

    /// Notes who has refused what, and what to do.
    pub fn note(&self, cause: &str) {
        for refusal in std::iter::successors(Some(self), |refusal| refusal.0.parent.as_ref()) {
            refusal.0.cause.get_or_init(|| cause.to_owned());
            refusal.0.noted.notify_waiters();
        }
    }

    /// The refusal, if there was one.
    #[must_use]
    pub fn error(&self) -> Option<ClientError> {
        self.0.cause.get().map(|cause| ClientError::Connection(ConnectionError::Refused(cause.clone())))
    }

    /// Waits for it.
    pub async fn wait(&self) -> ClientError {
        loop {
            match self.error() {
                Some(error) => return error,
                None => self.0.noted.notified().await,
            }
        }
    }

    /// What `work` gives, unless there is a refusal first.
    ///
    /// # Errors
    /// The refusal; the work is dropped then.
    pub async fn unless<T>(&self, work: impl Future<Output = T>) -> Result<T, ClientError> {
        let (mut work, mut refused) = (pin!(work.fuse()), pin!(self.wait().fuse()));
        futures_util::select_biased! {
            result = work => Ok(result),
            error = refused => Err(error),
        }
    }
}
