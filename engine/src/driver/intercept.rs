//! Lets a test decide what becomes of single requests, before the machine sees them.

use std::pin::Pin;

use crate::machine::RequestContext;
use crate::message::{Request, Response};

/// Ends when the interception does.
pub type Until = Pin<Box<dyn Future<Output = ()>>>;

/// What happens to a request in place of its normal handling. Later requests of its connection wait behind it.
pub enum Interception {
    /// The machine never sees it, and this is the response. Without one the connection is closed.
    Respond(Option<Box<Response>>),
    /// The machine handles it, and the response is changed before it is sent.
    Amend(Box<dyn FnOnce(&mut Response)>),
    /// The machine sees it only later.
    Delay(Until),
    /// The machine handles it, but no response is sent. The connection stays silent, and is closed at the end.
    DropResponse(Until),
}

/// Sees every request of the connections that a process has accepted.
pub trait Interceptor {
    /// `None` leaves the request alone.
    fn intercept(&self, context: &RequestContext, request: &Request) -> Option<Interception>;
}
