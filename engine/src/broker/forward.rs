//! What only the controller can do, asked of a broker: one path for all of it (KIP-590).
//!
//! The request goes to the controller as it is, or in an envelope if the node has any security setting. If the controller is not the active one any more, or does
//! not answer, the broker asks again until it finds one that does, as Kafka's does: clients see no change of the controller. So a
//! controller may get a request twice, if it dies between the deed and the answer. A request that nobody answers is answered with
//! REQUEST_TIMED_OUT for everything it names.
//!
//! Requests are sent one after the other, on a connection of their own: however long the controller takes, heartbeats do not wait.

use std::collections::VecDeque;
use std::hint::cold_path;

use super::query::with_loggers;
use super::{Broker, Call};
use crate::access::envelope;
use crate::error::ErrorCode;
use crate::id::ConnectionId;
use crate::machine::{CallError, Effect, Effects, Lane, RequestContext, Wakeup};
use crate::message::{AlteredConfigs, Request, Response, UpdateFeaturesResponse, is_of_standby, refusal};
use crate::time::{Duration, Instant, Now};

const REASON: &str = "no answer from the controller";
/// How long the active controller is looked for (Kafka's `retryTimeoutMs` for forwarded requests).
const PATIENCE: Duration = Duration::from_secs(60);
/// How soon it is asked again. The fetch of the metadata finds the next one in the meantime.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// A client's request that the controller is to answer.
#[derive(Debug)]
pub(super) struct Forwarded {
    context: RequestContext,
    request: Request,
    /// What this broker has answered itself.
    answered: Vec<AlteredConfigs>,
    /// Until when it is sent again.
    until: Instant,
}

/// Requests for the controller: at most those that clients have in flight.
#[derive(Debug, Default)]
pub(super) struct Forwarding {
    waiting: VecDeque<Forwarded>,
    /// The controller has one of them.
    is_sent: bool,
    /// Who waits for that one.
    asker: Option<ConnectionId>,
    /// The last one found no active controller.
    pause_until: Option<Instant>,
}

impl Forwarding {
    /// The client has closed its connection: nothing is sent for it any more, nor sent again.
    pub(super) fn forget(&mut self, connection: ConnectionId) {
        self.waiting.retain(|forwarded| forwarded.context.connection != connection);
        self.asker.take_if(|asker| *asker == connection);
    }

    pub(super) fn next_wakeup(&self) -> Option<(Instant, Wakeup)> {
        self.pause_until.filter(|_| !self.is_sent && !self.waiting.is_empty()).map(|at| (at, Wakeup::Retry))
    }
}

impl Broker {
    /// Sends a client's request on to the controller.
    pub(super) fn forward(
        &mut self,
        now: Now,
        context: RequestContext,
        request: Request,
        effects: &mut Effects,
    ) {
        self.forward_rest(now, context, request, Vec::new(), effects);
    }

    /// The same for a request of which this broker has answered a part.
    pub(super) fn forward_rest(
        &mut self,
        now: Now,
        context: RequestContext,
        request: Request,
        answered: Vec<AlteredConfigs>,
        effects: &mut Effects,
    ) {
        let until = now.mono.after(PATIENCE);
        self.forwarding.waiting.push_back(Forwarded { context, request, answered, until });
        self.forward_next(now, effects);
    }

    /// Sends the next request, if the controller has answered the one before and is not being looked for.
    pub(super) fn forward_next(&mut self, now: Now, effects: &mut Effects) {
        if self.forwarding.is_sent || self.forwarding.pause_until.is_some_and(|until| now.mono < until) {
            return;
        }
        let Some(forwarded) = self.forwarding.waiting.pop_front() else { return };
        cold_path();
        self.forwarding.pause_until = None;
        (self.forwarding.is_sent, self.forwarding.asker) = (true, Some(forwarded.context.connection));
        let request = match self.settings.config.access.as_ref().is_some_and(|access| access.names_clients) {
            true => envelope::wrap(&forwarded.context, &forwarded.request),
            false => forwarded.request.clone(),
        };
        let timeout = self.settings.config.controller_socket_timeout;
        let call = Call::Forward(Box::new(forwarded));
        self.call(self.controller(), Lane::Forwarding, call, request, timeout, effects);
    }

    /// Hands the controller's answer to the client, with what this broker has answered itself.
    pub(super) fn on_forwarded(
        &mut self,
        now: Now,
        forwarded: Forwarded,
        outcome: Result<Response, CallError>,
        effects: &mut Effects,
    ) {
        self.forwarding.is_sent = false;
        let is_wanted = self.forwarding.asker.take().is_some();
        let outcome = match outcome {
            Ok(Response::Envelope(response)) => envelope::open_response(&forwarded.request, response),
            other => other,
        };
        let asks_again = match &outcome {
            Ok(response) => is_of_standby(&forwarded.request, response),
            Err(CallError::Unreachable | CallError::Disconnected | CallError::TimedOut) => true,
            Err(CallError::Malformed) => false,
        };
        if asks_again && is_wanted && now.mono < forwarded.until {
            self.forwarding.pause_until = Some(now.mono.after(RETRY_AFTER));
            return self.forwarding.waiting.push_front(forwarded);
        }
        let Forwarded { context, request, answered, .. } = forwarded;
        let answer = outcome.ok().filter(|response| response.key() == request.key());
        match answer.or_else(|| refusal(&request, ErrorCode::RequestTimedOut, REASON)) {
            Some(Response::UpdateFeatures(response)) if !response.error.is_error() => {
                let Request::UpdateFeatures(request) = &request else { return };
                effects.respond(&context, UpdateFeaturesResponse::done(request).into());
            }
            Some(response) => effects.respond(&context, with_loggers(response, answered)),
            None => {
                let reason = "forwarded request without an answer";
                effects.push(Effect::Close { connection: context.connection, reason });
            }
        }
    }
}
