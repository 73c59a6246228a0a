//! Waits for a cluster's quota on creating and deleting partitions, which the admin client does. A check of a topic uses it up, too.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};
use tribunal_engine::client::{Admin, ClientError, Kafka};
use tribunal_engine::driver::{Clock as _, Platform as _};
use tribunal_engine::error::ErrorCode;
use tribunal_results::format;
use tribunal_scenario::units::show;

use super::created::Real;

/// The longest that one request waits. A topic with many partitions uses up the quota for far longer than a minute.
pub const QUOTA_WAIT_MAX: Duration = Duration::from_secs(3_600);
/// How often [`watch`] looks.
pub(super) const TICK: Duration = Duration::from_secs(1);

/// An admin client that waits for so long.
pub(super) fn admin(kafka: &Kafka<Real>) -> Admin<Real> {
    kafka.admin().with_quota_patience(QUOTA_WAIT_MAX)
}

/// An error of that client in words.
pub(super) fn explained(error: &ClientError) -> String {
    if *error != ClientError::Broker(ErrorCode::ThrottlingQuotaExceeded) {
        return error.to_string();
    }
    format!(
        "{error}: the cluster's quota (controller_mutation_rate) does not allow it within {}. Use fewer partitions, or have the quota raised",
        show(QUOTA_WAIT_MAX)
    )
}

/// Does `work`, which uses `admin`. At each tick, `goes_on` gets a text if the quota holds it up, and can abandon it.
pub(super) async fn watch<T>(
    (kafka, admin): (&Kafka<Real>, &Admin<Real>),
    work: impl Future<Output = T>,
    mut goes_on: impl FnMut(Option<&str>) -> bool,
) -> Option<T> {
    let ticks = async {
        loop {
            kafka.platform().clock().sleep(TICK).await;
            let text = admin.quota_wait().map(|left| {
                let minutes = format::plural(left.as_secs() / 60 + 1, "minute");
                format!("waiting up to {minutes} for the cluster's quota (controller_mutation_rate)")
            });
            if !goes_on(text.as_deref()) {
                return;
            }
        }
    };
    match select(pin!(work), pin!(ticks)).await {
        Either::Left((result, _)) => Some(result),
        Either::Right(_) => None,
    }
}
