//! A client's request on its way from a broker to the controller, with who has sent it (KIP-590).

use std::fmt;
use std::net::IpAddr;

use bytes::{Buf as _, Bytes, BytesMut};

use crate::codec::{Io, Wire as _, wire};
use crate::error::ErrorCode;

/// Envelope.
#[derive(Clone, Default, PartialEq)]
pub struct EnvelopeRequest {
    /// The request with its header. It can hold a credential, so `Debug` omits it.
    pub request: Bytes,
    principal: Option<Bytes>,
    address: Bytes,
}

impl fmt::Debug for EnvelopeRequest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("EnvelopeRequest").finish_non_exhaustive()
    }
}

/// The response to Envelope.
#[derive(Clone, Default, PartialEq, Debug)]
pub struct EnvelopeResponse {
    /// The response with its header, unless there is an error.
    pub response: Option<Bytes>,
    /// Why the request was not handled.
    pub error: ErrorCode,
}

/// Kafka's `DefaultPrincipalData`. Its version stands before it.
#[derive(Default)]
struct Principal {
    kind: String,
    name: String,
    has_token: bool,
}

const USER: &str = "User";

impl EnvelopeRequest {
    pub(crate) fn new(request: Bytes, user: &str, address: Option<IpAddr>) -> EnvelopeRequest {
        let mut principal = BytesMut::zeroed(2);
        Principal { kind: USER.to_owned(), name: user.to_owned(), has_token: false }
            .exchange(&mut Io::write(&mut principal, 0, true))
            .expect("only reading can fail");
        let address = match address {
            Some(IpAddr::V4(address)) => address.octets().to_vec(),
            Some(IpAddr::V6(address)) => address.octets().to_vec(),
            None => vec![0; 4],
        };
        EnvelopeRequest { request, principal: Some(principal.freeze()), address: address.into() }
    }

    /// The client's user, if it can be read.
    pub(crate) fn user(&self) -> Option<String> {
        let (mut bytes, mut principal) = (self.principal.clone()?, Principal::default());
        bytes.try_get_i16().ok().filter(|version| *version == 0)?;
        principal.exchange(&mut Io::read(bytes, 0, true)).ok()?;
        (principal.kind == USER).then_some(principal.name)
    }

    /// The client's address, if it is one.
    pub(crate) fn address(&self) -> Option<IpAddr> {
        let short = <[u8; 4]>::try_from(&self.address[..]).map(IpAddr::from);
        short.or_else(|_| <[u8; 16]>::try_from(&self.address[..]).map(IpAddr::from)).ok()
    }
}

wire! {
    EnvelopeRequest { request, principal, address }
    EnvelopeResponse { response, error }
    Principal { kind, name, has_token }
}
