//! The HTTP server that Prometheus scrapes.

#![expect(clippy::disallowed_methods, reason = "no run reaches this server")]

use std::convert::Infallible;
use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;

use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::sync::Semaphore;
use tribunal_security::http::Admission;

use crate::board::Board;
use crate::text;

/// The pause after a failed accept, such as for lack of file descriptors.
const ACCEPT_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// An open port for `/metrics`.
#[derive(Debug)]
pub struct Server {
    listener: TcpListener,
    address: SocketAddr,
    /// The name that scrapers on loopback use. Those on other machines may know this one by any name.
    host: Option<String>,
}

impl Server {
    /// Further connections wait until one ends.
    pub const CONNECTIONS_MAX: usize = 16;
    /// The largest request line with its headers.
    pub const REQUEST_BYTES_MAX: usize = 16 << 10;
    /// The time that a client has to send its request. It is shorter than Prometheus waits, so idle connections fail no scrape.
    pub const REQUEST_TIME_MAX: Duration = Duration::from_secs(5);
    /// A connection serves one request, within this time.
    pub const CONNECTION_TIME_MAX: Duration = Duration::from_secs(30);

    /// Opens the port at `HOST:PORT`. Nothing is answered yet.
    ///
    /// # Errors
    /// If the address cannot be resolved or listened on.
    pub fn bind(given: &str) -> io::Result<Server> {
        let listener = TcpListener::bind(given)?;
        listener.set_nonblocking(true)?;
        let address = listener.local_addr()?;
        let host =
            given.rsplit_once(':').filter(|_| address.ip().is_loopback()).map(|(host, _)| host.to_owned());
        Ok(Server { listener, address, host })
    }

    /// Where it listens.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Answers scrapes on a thread of its own, until the process ends.
    ///
    /// # Errors
    /// If the system gives no thread.
    pub fn start(self, board: Board) -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let listener = runtime.block_on(async { tokio::net::TcpListener::from_std(self.listener) })?;
        let admission = Admission { host: self.host, token: None };
        let serve = move || runtime.block_on(accept(listener, board, admission));
        std::thread::Builder::new().name("metrics".to_owned()).spawn(serve).map(drop)
    }
}

async fn accept(listener: tokio::net::TcpListener, board: Board, admission: Admission) {
    let room = Arc::new(Semaphore::new(Server::CONNECTIONS_MAX));
    while let Ok(place) = Arc::clone(&room).acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_AGAIN_AFTER).await;
            continue;
        };
        let (board, admission) = (board.clone(), admission.clone());
        let service = service_fn(move |request| {
            std::future::ready(Ok::<_, Infallible>(answer(&request, &board, &admission)))
        });
        let connection = http1::Builder::new()
            .keep_alive(false)
            .timer(TokioTimer::new())
            .header_read_timeout(Server::REQUEST_TIME_MAX)
            .max_buf_size(Server::REQUEST_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), service);
        tokio::spawn(async move {
            // A scraper that fails sees that itself.
            let _ = tokio::time::timeout(Server::CONNECTION_TIME_MAX, connection).await;
            drop(place);
        });
    }
}

fn answer<B>(request: &Request<B>, board: &Board, admission: &Admission) -> Response<String> {
    let admitted = admission.check(|name| request.headers().get(name).map(HeaderValue::as_bytes));
    let (status, body) = match (request.method(), request.uri().path()) {
        _ if let Err(refusal) = admitted => (StatusCode::FORBIDDEN, format!("{}\n", refusal.message)),
        (&Method::GET | &Method::HEAD, "/metrics") => (StatusCode::OK, board.text()),
        (_, "/metrics") => (StatusCode::METHOD_NOT_ALLOWED, "Use GET.\n".to_owned()),
        _ => (StatusCode::NOT_FOUND, "The metrics are at /metrics.\n".to_owned()),
    };
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(text::CONTENT_TYPE));
    response.headers_mut().insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
    response
}
