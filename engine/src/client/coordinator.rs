//! Finding the coordinator of a group or of a transactional id, and asking it.

use std::cell::RefCell;

use super::cluster::Cluster;
use super::connection::{Call, CallError, Connection, ConnectionError};
use super::outcome::ClientError;
use crate::driver::Platform;
use crate::error::ErrorCode;
use crate::id::{Endpoint, NodeId};
use crate::message::{ApiKey, FindCoordinatorRequest, FindCoordinatorResponse, Request, Response};
use crate::time::Duration;

/// The coordinator of one group or one transactional id: looked for when it is needed, and kept until it fails.
pub(in crate::client) struct Coordinator<P: Platform> {
    cluster: Cluster<P>,
    key_type: i8,
    key: String,
    located: RefCell<Option<(NodeId, Endpoint)>>,
}

impl<P: Platform> Coordinator<P> {
    /// Of a group.
    pub(in crate::client) fn of_group(cluster: &Cluster<P>, group_id: &str) -> Self {
        Coordinator::new(cluster, FindCoordinatorRequest::GROUP, group_id)
    }

    /// Of the transactions of one `transactional.id`.
    pub(in crate::client) fn of_transactions(cluster: &Cluster<P>, transactional_id: &str) -> Self {
        Coordinator::new(cluster, FindCoordinatorRequest::TRANSACTION, transactional_id)
    }

    fn new(cluster: &Cluster<P>, key_type: i8, key: &str) -> Self {
        Coordinator { cluster: cluster.clone(), key_type, key: key.to_owned(), located: RefCell::new(None) }
    }

    /// An open connection to it; looks for it if it is not known. One attempt.
    ///
    /// # Errors
    /// It cannot be found or reached now.
    pub(in crate::client) async fn connect(&self) -> Result<Connection, ClientError> {
        let known = self.located.borrow().clone();
        let (node, endpoint) = match known {
            Some(known) => known,
            None => self.find().await?,
        };
        let connected = self.cluster.connect_coordinator(node, &endpoint).await;
        if connected.is_err() {
            self.forget();
        }
        connected
    }

    /// The coordinator is another one, or gone: it is looked for before the next request.
    pub(in crate::client) fn forget(&self) {
        self.located.borrow_mut().take();
    }

    /// Asks any broker which one it is.
    pub(in crate::client) async fn find(&self) -> Result<(NodeId, Endpoint), ClientError> {
        let request = FindCoordinatorRequest { key_type: self.key_type, keys: vec![self.key.clone()] };
        let connection = self.cluster.connect_any().await?;
        let call = connection.call(request.into(), self.cluster.config().request_timeout);
        drop(connection);
        let response: FindCoordinatorResponse = reply(call).await?;
        let answer = response.coordinators.into_iter().next();
        let answer = answer.ok_or(ClientError::Incomplete(ApiKey::FindCoordinator))?;
        match answer.node {
            Some(located) if !answer.error.is_error() => {
                *self.located.borrow_mut() = Some(located.clone());
                Ok(located)
            }
            _ if answer.error.is_error() => Err(ClientError::Broker(answer.error)),
            _ => Err(ClientError::Broker(ErrorCode::CoordinatorNotAvailable)),
        }
    }

    /// Asks it, once. A lost connection loses the coordinator, too: it may be another one by now.
    ///
    /// # Errors
    /// It was not answered.
    pub(in crate::client) async fn ask<R>(
        &self,
        request: impl Into<Request>,
        timeout: Duration,
    ) -> Result<R, ClientError>
    where
        R: TryFrom<Response, Error = ApiKey>,
    {
        let connection = self.connect().await?;
        Ok(self.ask_over(connection, &request.into(), timeout).await?)
    }

    /// The same for who has the connection already.
    ///
    /// # Errors
    /// It was not answered.
    pub(in crate::client) async fn ask_over<R>(
        &self,
        connection: Connection,
        request: &Request,
        timeout: Duration,
    ) -> Result<R, CallError>
    where
        R: TryFrom<Response, Error = ApiKey>,
    {
        let call = connection.call(request.clone(), timeout);
        // A client that is closed closes its connections: nobody may hold on to one while it waits.
        drop(connection);
        reply(call).await.inspect_err(|_| self.forget())
    }
}

/// The response to a call.
///
/// # Errors
/// It was not answered, or with something else.
pub(in crate::client) async fn reply<R>(call: Call) -> Result<R, CallError>
where
    R: TryFrom<Response, Error = ApiKey>,
{
    let lost = || CallError { why: ConnectionError::Closed, sent: true };
    let response = call.await.unwrap_or_else(|_| Err(lost()))?;
    response.and_then(|response| R::try_from(response).ok()).ok_or_else(|| CallError {
        why: ConnectionError::Malformed("an answer to another request".to_owned()),
        sent: true,
    })
}
