//! A broker that knows only addresses of controllers (`controller.quorum.bootstrap.servers`) asks one of them for the rest.

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs as _};

use bytes::BytesMut;
use tracing::warn;
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{CorrelationId, Endpoint, NodeId};
use tribunal_engine::message::{ApiKey, DescribeClusterRequest, Response};
use tribunal_engine::time::Duration;
use tribunal_engine::wire::{RequestHeader, decode_response, encode_request};

/// Together a minute at least, as Kafka's `initial.broker.registration.timeout.ms`: containers start in any order.
const ROUNDS: u32 = 240;
const PAUSE: Duration = Duration::from_millis(250);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
const ANSWER_BYTES_MAX: u32 = 64 * 1024;
/// The first version of DescribeCluster that can ask for controllers.
const VERSION: i16 = 1;

/// What every controller knows.
pub(super) struct Quorum {
    pub(super) cluster_id: String,
    pub(super) voters: Vec<(NodeId, Endpoint)>,
}

/// Asks until one of `controllers` answers.
pub(super) fn find(controllers: &[Endpoint]) -> io::Result<Quorum> {
    let mut failures = Vec::new();
    for round in 0..ROUNDS {
        failures.clear();
        for controller in controllers {
            match ask(controller) {
                Ok(quorum) => return Ok(quorum),
                Err(error) => failures.push(format!("{controller}: {error}")),
            }
        }
        if round == 0 {
            warn!("waiting for a controller ({})", failures.join("; "));
        }
        std::thread::sleep(PAUSE);
    }
    Err(io::Error::other(format!(
        "no controller is responding ({}); start one, or correct `controller.quorum.bootstrap.servers`",
        failures.join("; ")
    )))
}

fn ask(controller: &Endpoint) -> io::Result<Quorum> {
    let none = Err(io::Error::other("the host name does not resolve"));
    (&*controller.host, controller.port)
        .to_socket_addrs()?
        .fold(none, |before, address| before.or_else(|_| ask_at(address)))
}

fn ask_at(address: SocketAddr) -> io::Result<Quorum> {
    let mut stream = TcpStream::connect_timeout(&address, ANSWER_WITHIN)?;
    stream.set_read_timeout(Some(ANSWER_WITHIN))?;
    let key = ApiKey::DescribeCluster;
    let header = RequestHeader { key, version: VERSION, correlation: CorrelationId(0), client_id: None };
    let request =
        DescribeClusterRequest { endpoint_type: DescribeClusterRequest::CONTROLLERS, ..Default::default() };
    let mut frame = BytesMut::new();
    encode_request(&header, &request.into(), &mut frame);
    stream.write_all(&frame)?;
    let (mut length, mut answer) = ([0; 4], Vec::new());
    stream.read_exact(&mut length)?;
    stream.take(u32::from_be_bytes(length).min(ANSWER_BYTES_MAX).into()).read_to_end(&mut answer)?;
    match decode_response(key, VERSION, answer.into()) {
        Ok((_, Response::DescribeCluster(answer)))
            if answer.error == ErrorCode::None && !answer.brokers.is_empty() =>
        {
            let voters = answer.brokers.into_iter().map(|voter| (voter.id, voter.endpoint)).collect();
            Ok(Quorum { cluster_id: answer.cluster_id, voters })
        }
        _ => Err(io::Error::other("not a controller listener")),
    }
}
