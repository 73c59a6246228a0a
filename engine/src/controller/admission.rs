//! What comes before and after a controller's handlers: envelopes, and the rights of the client.

use super::Controller;
use crate::access::{Guard, envelope};
use crate::error::ErrorCode;
use crate::machine::{Effects, RequestContext};
use crate::message::{EnvelopeResponse, Listener, Request};

impl Controller {
    fn guard(&self) -> Guard<'_> {
        Guard {
            listener: Listener::Controller,
            config: &self.settings.config,
            image: self.image(),
            has_acls: self.has_metadata,
        }
    }

    /// What is to be handled of a request, or of the one in its envelope.
    pub(super) fn admit(
        &self,
        mut context: RequestContext,
        mut request: Request,
        effects: &mut Effects,
    ) -> Option<(RequestContext, Request)> {
        if !self.guard().admits(&mut context, &mut request, effects) {
            return None;
        }
        let Request::Envelope(wrapped) = &request else { return Some((context, request)) };
        // The ACLs of a standby may be old, so it decides nothing.
        let opened =
            self.active.ok_or(ErrorCode::NotController).and_then(|_| envelope::open(&context, wrapped));
        match opened {
            Ok((context, request)) => self.admit(context, request, effects),
            Err(error) => {
                effects.respond(&context, EnvelopeResponse { response: None, error }.into());
                None
            }
        }
    }

    pub(super) fn finish_responses(&self, effects: &mut Effects) {
        self.guard().filter(effects);
        envelope::wrap_responses(effects);
    }
}
