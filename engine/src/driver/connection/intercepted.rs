//! Serves a request that was intercepted, alone on its connection.

use bytes::BytesMut;
use futures_util::{FutureExt as _, select_biased};

use super::{Answer, Connection, End, OpenRequests};
use crate::driver::intercept::{Interception, Until};
use crate::driver::node::Mail;
use crate::driver::platform::{Clock, Network, receive};
use crate::wire::{Entries, Heading};

impl<N: Network, C: Clock> Connection<N, C> {
    pub(super) async fn serve_intercepted(
        &mut self,
        how: Interception,
        (header, entries): (Heading, Option<Entries>),
        request: Mail,
        reply: &mut BytesMut,
    ) -> Result<(), End> {
        self.answer_until(OpenRequests::is_empty, reply).await?;
        self.open.add(header, entries);
        match how {
            Interception::Respond(None) => return Err(None),
            Interception::Respond(Some(response)) => {
                self.answers.send(Answer::Done(header.correlation, Some(*response)));
            }
            Interception::Amend(amend) => {
                self.handle(request).await?;
                if let Some(response) = self.open.first_response() {
                    amend(response);
                }
                return self.answer(reply).await;
            }
            Interception::Delay(until) => {
                until.await;
                self.inbox.send(request);
            }
            Interception::DropResponse(until) => {
                self.handle(request).await?;
                self.stay_silent(until).await;
                return Err(None);
            }
        }
        self.answer_until(OpenRequests::is_empty, reply).await
    }

    /// Gives the machine a request and waits for the response, without sending that.
    async fn handle(&mut self, request: Mail) -> Result<(), End> {
        self.inbox.send(request);
        while !self.open.are_done() {
            self.answers.filled().await;
            self.take_answers()?;
        }
        Ok(())
    }

    /// Discards what the client sends until it closes the connection, or until the time is over.
    async fn stay_silent(&mut self, until: Until) {
        let (mut until, mut discarded) = (until.fuse(), BytesMut::new());
        loop {
            discarded.clear();
            select_biased! {
                () = until => return,
                read = receive::<N>(&mut self.stream, &mut discarded).fuse() => if !matches!(read, Ok(1..)) { return },
            }
        }
    }
}
