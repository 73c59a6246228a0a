//! The HTTP server of the control port and the schema registry. It refuses what a web page could send.

use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::select;
use hyper::body::{Body as _, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::Semaphore;
use tribunal_engine::driver::watch;
use tribunal_security::http::Admission;

use crate::stage::TICK;
use crate::{Address, sleep, spawn, within};

/// The largest body of a request.
pub const BODY_BYTES_MAX: usize = 1 << 20;
/// The largest request line with its headers.
pub const HEAD_BYTES_MAX: usize = 16 << 10;
/// Further connections wait until one ends.
pub const CONNECTIONS_MAX: usize = 128;
/// The time that a client has to send its request, and again to read the response.
pub const TRANSFER_TIME_MAX: Duration = Duration::from_secs(5);
/// The longest that a request may wait for a condition.
pub const WAIT_MAX: Duration = Duration::from_secs(3600);

/// A request.
#[derive(Clone, Debug)]
pub struct Call {
    /// Such as `POST`.
    pub method: String,
    /// With the query, still percent-encoded.
    pub path: String,
    /// JSON, or nothing.
    pub body: Vec<u8>,
}

/// A status code and a body.
pub type Reply = (u16, Value);

/// How far a connection is with its one request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Receiving,
    Handling,
    Responding,
}

/// Ends when the client has been too slow. Idle connections would otherwise take the places of all others.
async fn stalled(mut phase: watch::Receiver<Phase>) {
    if within(TRANSFER_TIME_MAX, phase.wait_for(|phase| *phase != Phase::Receiving)).await.is_some() {
        within(2 * WAIT_MAX, phase.wait_for(|phase| *phase == Phase::Responding)).await;
        sleep(TRANSFER_TIME_MAX).await;
    }
}

/// A reply that says what is wrong.
#[must_use]
pub fn problem(status: u16, text: &str) -> Reply {
    (status, json!({ "error": text }))
}

/// Serves a port on this thread, and returns its number. 0 takes a free one. With a `token`, each request must have it.
///
/// # Errors
/// If the port cannot be used.
pub async fn serve(
    address: &Address,
    port: u16,
    token: Option<&str>,
    handle: impl AsyncFn(Call) -> Reply + 'static,
) -> io::Result<u16> {
    let (listener, handle) = (TcpListener::bind((address.listen, port)).await?, Rc::new(handle));
    let admission =
        Rc::new(Admission { host: Some(address.advertised.clone()), token: token.map(str::to_owned) });
    let (port, room) = (listener.local_addr()?.port(), std::sync::Arc::new(Semaphore::new(CONNECTIONS_MAX)));
    spawn(async move {
        while let Ok(place) = std::sync::Arc::clone(&room).acquire_owned().await {
            let Ok((stream, _)) = listener.accept().await else {
                sleep(TICK).await;
                continue;
            };
            let (handle, phase) = (Rc::clone(&handle), watch::Sender::new(Phase::Receiving));
            let stalled = stalled(phase.subscribe());
            let admission = Rc::clone(&admission);
            let service = service_fn(move |request| {
                let (handle, phase, admission) = (Rc::clone(&handle), phase.clone(), Rc::clone(&admission));
                async move {
                    let call = read(request, &admission).await;
                    phase.send_replace(Phase::Handling);
                    let (status, body) = match call {
                        Ok(call) => handle(call).await,
                        Err(refusal) => refusal,
                    };
                    phase.send_replace(Phase::Responding);
                    let mut response = Response::new(format!("{body}\n"));
                    *response.status_mut() =
                        StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
                    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
                    if response.status() == StatusCode::UNAUTHORIZED {
                        response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
                    }
                    Ok::<_, Infallible>(response)
                }
            });
            let connection = http1::Builder::new()
                .keep_alive(false)
                .max_buf_size(HEAD_BYTES_MAX)
                .serve_connection(TokioIo::new(stream), service);
            spawn(async move {
                // A client whose request fails sees that itself.
                select(pin!(connection), pin!(stalled)).await;
                drop(place);
            });
        }
    });
    Ok(port)
}

async fn read(request: Request<Incoming>, admission: &Admission) -> Result<Call, Reply> {
    let (head, mut incoming) = request.into_parts();
    admission
        .check(|name| head.headers.get(name).map(HeaderValue::as_bytes))
        .map_err(|refusal| problem(refusal.status, &refusal.message))?;
    let mut body = Vec::new();
    while let Some(frame) = poll_fn(|context| Pin::new(&mut incoming).poll_frame(context)).await {
        let frame = frame.map_err(|error| problem(400, &format!("cannot read the body: {error}")))?;
        body.extend_from_slice(frame.data_ref().map_or(&[], |data| data));
        if body.len() > BODY_BYTES_MAX {
            return Err(problem(413, "the body has more than 1 MiB"));
        }
    }
    Ok(Call {
        method: head.method.to_string(),
        path: head.uri.path_and_query().map(ToString::to_string).unwrap_or_default(),
        body,
    })
}
