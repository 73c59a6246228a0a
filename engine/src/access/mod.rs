//! Authorization, with the rules of Kafka's `StandardAuthorizer`.
//!
//! `rights` decides one operation on one resource. `requests` says which of them each API needs, and takes what is denied out of a
//! request before its handler sees it. `responses` takes out of a response what its client may not see. So handlers know nothing of
//! rights, except where a request means more than it names: a fetch session, and a subscription by pattern.

pub(crate) mod acls;
pub(crate) mod agreement;
pub(crate) mod credentials;
pub(crate) mod envelope;
mod requests;
mod responses;
mod rights;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use self::requests::Decision;
pub(crate) use self::rights::Rights;
use crate::config::BrokerConfig;
use crate::error::ErrorCode;
use crate::machine::{Access, Effect, Effects, RequestContext};
use crate::message::{Listener, Request, Response, SaslAuthenticateResponse, SaslHandshakeResponse};
use crate::metadata::MetadataImage;

/// What one broker or controller decides with.
#[derive(Clone, Copy)]
pub(crate) struct Guard<'a> {
    pub(crate) listener: Listener,
    pub(crate) config: &'a BrokerConfig,
    pub(crate) image: &'a MetadataImage,
    /// Until the ACLs are known, only super users have rights.
    pub(crate) has_acls: bool,
}

impl<'a> Guard<'a> {
    /// A broker takes no requests before it has the metadata.
    pub(crate) fn of_broker(config: &'a BrokerConfig, image: &'a MetadataImage) -> Guard<'a> {
        Guard { listener: Listener::Broker, config, image, has_acls: true }
    }

    /// The rights of a request's client; none without an authorizer, when everything is allowed.
    #[inline]
    pub(crate) fn rights(self, context: &'a RequestContext) -> Option<Rights<'a>> {
        let authorizer = self.config.authorizer()?;
        Some(Rights::new(authorizer, self.has_acls.then(|| self.image.acls()), context))
    }

    /// Takes what is denied out of a request. False if the rest is not to be handled, because the request has its response.
    pub(crate) fn admits(
        self,
        context: &mut RequestContext,
        request: &mut Request,
        effects: &mut Effects,
    ) -> bool {
        let Some(rights) = self.rights(context) else { return true };
        let decision = requests::decide(self, &rights, context.api_version, request);
        rights.denial().into_iter().for_each(|event| effects.note(event));
        let (response, has_rest) = match decision {
            Decision::Allowed => return true,
            Decision::Partly(response) => (response, true),
            Decision::Refused(response) => (response, false),
        };
        match response {
            Some(response) if has_rest => {
                let access = context.access.as_deref().cloned().unwrap_or_default();
                context.access = Some(Arc::new(Access { refused: Some(response), ..access }));
            }
            Some(response) => effects.respond(context, response),
            // This is all that a producer with acks=0 can be told.
            None => effects.push(Effect::Close { connection: context.connection, reason: "not authorized" }),
        }
        has_rest
    }

    /// Takes out of this step's responses what their clients may not see.
    #[inline]
    pub(crate) fn filter(self, effects: &mut Effects) {
        if self.config.authorizer().is_none() {
            return;
        }
        for (context, response) in effects.responses_mut() {
            if let Some(rights) = self.rights(context) {
                responses::filter(self, &rights, response);
            }
        }
    }
}

/// The response to a message of a login that has reached a state machine: the listener has no SASL, or the login is over.
pub(crate) fn out_of_turn(request: &Request) -> Option<Response> {
    let error = ErrorCode::IllegalSaslState;
    match request {
        Request::SaslHandshake(_) => Some(SaslHandshakeResponse { error, mechanisms: Vec::new() }.into()),
        Request::SaslAuthenticate(_) => {
            let error_message = Some("No login is in progress.".to_owned());
            Some(SaslAuthenticateResponse { error, error_message, ..Default::default() }.into())
        }
        _ => None,
    }
}
