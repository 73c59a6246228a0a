//! A broker that knows only addresses of controllers (`controller.quorum.bootstrap.servers`) asks one of them for the rest.

use std::io;

use tracing::warn;
use tribunal_engine::client::block_on;
use tribunal_engine::driver::real::RealPlatform;
use tribunal_engine::driver::{Clock as _, Platform as _, call_once};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::{Endpoint, NodeId};
use tribunal_engine::message::{DescribeClusterRequest, Response};
use tribunal_engine::time::Duration;
use tribunal_security::Security;

/// Together a minute at least, as Kafka's `initial.broker.registration.timeout.ms`: containers start in any order.
const ROUNDS: u32 = 240;
const PAUSE: Duration = Duration::from_millis(250);
const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// What every controller knows.
pub(super) struct Quorum {
    pub(super) cluster_id: String,
    pub(super) voters: Vec<(NodeId, Endpoint)>,
}

/// Asks until one of `controllers` answers.
pub(super) fn find(controllers: &[Endpoint], security: &Security) -> io::Result<Quorum> {
    let mut failures = Vec::new();
    for round in 0..ROUNDS {
        failures.clear();
        for controller in controllers {
            match block_on(ask(controller, security)) {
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

async fn ask(controller: &Endpoint, security: &Security) -> Result<Quorum, String> {
    let platform = RealPlatform::of_client();
    let request =
        DescribeClusterRequest { endpoint_type: DescribeClusterRequest::CONTROLLERS, ..Default::default() };
    let call = call_once(&platform, controller.clone(), security.clone(), request.into());
    match platform.clock().timeout(ANSWER_WITHIN, call).await.map_err(|error| error.to_string())?? {
        Response::DescribeCluster(answer)
            if answer.error == ErrorCode::None && !answer.brokers.is_empty() =>
        {
            let voters = answer.brokers.into_iter().map(|voter| (voter.id, voter.endpoint)).collect();
            Ok(Quorum { cluster_id: answer.cluster_id, voters })
        }
        Response::DescribeCluster(answer) if answer.error.is_denial() => {
            Err("this node's user may not alter the cluster; add it to `super.users`".to_owned())
        }
        _ => Err("not a controller listener".to_owned()),
    }
}
