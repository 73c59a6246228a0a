//! Client quotas: how many bytes a second a client may write and read (KIP-13, KIP-219; Kafka's `ClientQuotaManager`).
//!
//! What a client sends counts over the last ten seconds or so. One that has sent too much is answered at once and told how
//! long to wait, and the broker does not read its next request before. A consumer that asks for too much gets nothing, and
//! comes again after that time.
//!
//! Only the bytes of records count, where Kafka counts the whole request. Quotas for processor time, changes of metadata and
//! new connections are kept and described, and hold nobody back.

use std::collections::BTreeMap;

use super::Broker;
use super::meter::{Meter, Windows};
use crate::error::ErrorCode;
use crate::machine::{Effect, Effects, RequestContext};
use crate::message::{
    DescribeClientQuotasRequest, DescribeClientQuotasResponse, DescribedQuota, ProduceRequest, QuotaFilter,
    QuotaSubject, QuotaValue,
};
use crate::metadata::quota_kind::{CLIENT_ID, IP, USER};
use crate::metadata::{MetadataImage, QuotaEntity};
use crate::time::{Duration, Instant};

/// What is limited.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Quota {
    Written,
    Read,
}

impl Quota {
    fn key(self) -> &'static str {
        match self {
            Quota::Written => "producer_byte_rate",
            Quota::Read => "consumer_byte_rate",
        }
    }
}

/// What clients have written and read of late. Who shares a quota shares a meter.
#[derive(Debug, Default)]
pub(super) struct Quotas {
    meters: BTreeMap<(Quota, QuotaEntity), Meter>,
    /// When those of silent clients were last dropped.
    swept: Option<Instant>,
}

/// The quota that counts for a client, and with whom it shares it.
fn quota_of(image: &MetadataImage, quota: Quota, (user, client): (&str, &str)) -> Option<(QuotaEntity, f64)> {
    let set = image.client_quotas();
    if set.is_empty() {
        return None;
    }
    let entity = |(user, client): (Option<Option<&str>>, Option<Option<&str>>)| -> QuotaEntity {
        let part = |kind: &str, name: Option<Option<&str>>| Some((kind.to_owned(), name?.map(str::to_owned)));
        [part(USER, user), part(CLIENT_ID, client)].into_iter().flatten().collect()
    };
    let (user, client) = (Some(Some(user)), Some(Some(client)));
    let every = Some(None);
    // The first that is set counts. Where it is for all, each has his own.
    let levels = [
        ((user, client), (user, client)),
        ((user, every), (user, client)),
        ((user, None), (user, None)),
        ((every, client), (user, client)),
        ((every, every), (user, client)),
        ((every, None), (user, None)),
        ((None, client), (None, client)),
        ((None, every), (None, client)),
    ];
    levels.into_iter().find_map(|(asked, shared)| {
        let limit = set.get(&entity(asked))?.get(quota.key())?.get();
        Some((entity(shared), limit))
    })
}

impl Broker {
    fn quota_windows(&self) -> Windows {
        let config = &self.settings.config;
        Windows { count: config.quota_window_num, length: config.quota_window_size }
    }

    /// A producer sends records: it may have to wait before it sends more.
    pub(super) fn note_written(
        &mut self,
        now: Instant,
        context: &RequestContext,
        request: &ProduceRequest,
        effects: &mut Effects,
    ) {
        let client = (context.user(), context.client_id.as_deref().unwrap_or_default());
        let Some((shared, limit)) = quota_of(&self.image, Quota::Written, client) else { return };
        let windows = self.quota_windows();
        let records = request.partitions.iter().filter_map(|part| part.records.as_ref());
        let bytes = records.map(|records| records.len() as u64).sum();
        let meter = self.quotas.meter(now, Quota::Written, shared, windows);
        meter.record(now, bytes, windows);
        throttle(context, meter.wait(now, 0, limit, windows), effects);
    }

    /// The most that a consumer may read at once.
    pub(super) fn readable_at_once(&self, context: &RequestContext) -> usize {
        let client = (context.user(), context.client_id.as_deref().unwrap_or_default());
        let windows = self.quota_windows();
        quota_of(&self.image, Quota::Read, client).map_or(usize::MAX, |(_, limit)| {
            let time = windows.whole().as_secs_f64() - windows.length.as_secs_f64();
            (limit * time.max(1.0)) as usize
        })
    }

    /// Whether a consumer may have these bytes now. If not it is told when to come again.
    pub(super) fn may_read(
        &mut self,
        now: Instant,
        context: &RequestContext,
        bytes: usize,
        effects: &mut Effects,
    ) -> bool {
        let client = (context.user(), context.client_id.as_deref().unwrap_or_default());
        let Some((shared, limit)) = quota_of(&self.image, Quota::Read, client) else { return true };
        let (windows, bytes) = (self.quota_windows(), bytes as u64);
        let meter = self.quotas.meter(now, Quota::Read, shared, windows);
        let wait = meter.wait(now, bytes, limit, windows);
        // One batch may be more than ever is allowed.
        let may = wait.is_zero() || meter.is_empty();
        if may {
            meter.record(now, bytes, windows);
        } else {
            throttle(context, wait, effects);
        }
        may
    }

    pub(super) fn describe_client_quotas(
        &self,
        request: &DescribeClientQuotasRequest,
    ) -> DescribeClientQuotasResponse {
        let mut kinds: Vec<&str> = Vec::new();
        let refused = |error, problem| DescribeClientQuotasResponse {
            error,
            error_message: Some(problem),
            entries: None,
        };
        for QuotaFilter { kind, match_type, name } in &request.filters {
            if kind.is_empty() {
                return refused(ErrorCode::InvalidRequest, "An entity type is empty.".to_owned());
            }
            if kinds.contains(&kind.as_str()) {
                let problem = format!("Entity type {kind} cannot appear more than once in the filter.");
                return refused(ErrorCode::InvalidRequest, problem);
            }
            if ![USER, CLIENT_ID, IP].contains(&kind.as_str()) {
                return refused(ErrorCode::UnsupportedVersion, format!("Unsupported entity type {kind}"));
            }
            let problem = match (match_type, name) {
                (0, None) => "An exact match needs a name.".to_owned(),
                (1 | 2, Some(_)) => "Only an exact match has a name.".to_owned(),
                (0..=2, _) => String::new(),
                _ => format!("Unknown match type {match_type}"),
            };
            if !problem.is_empty() {
                return refused(ErrorCode::InvalidRequest, problem);
            }
            kinds.push(kind);
        }
        if kinds.contains(&IP) && kinds.len() > 1 {
            let problem = "Quotas of addresses are not those of users or clients.".to_owned();
            return refused(ErrorCode::InvalidRequest, problem);
        }
        let matches = |entity: &QuotaEntity| {
            let fits = |filter: &QuotaFilter| match (entity.get(&filter.kind), filter.match_type) {
                (Some(name), 0) => name.is_some() && *name == filter.name,
                (Some(name), 1) => name.is_none(),
                (name, _) => name.is_some(),
            };
            request.filters.iter().all(fits) && (!request.strict || entity.len() == request.filters.len())
        };
        let asked = self.image.client_quotas().iter().filter(|(entity, _)| matches(entity));
        let entries = asked.map(|(entity, set)| DescribedQuota {
            subject: entity
                .iter()
                .map(|(kind, name)| QuotaSubject { kind: kind.clone(), name: name.clone() })
                .collect(),
            values: set
                .iter()
                .map(|(key, value)| QuotaValue { key: key.clone(), value: value.get() })
                .collect(),
        });
        DescribeClientQuotasResponse {
            error: ErrorCode::None,
            error_message: Some(String::new()),
            entries: Some(entries.collect()),
        }
    }
}

impl Quotas {
    fn meter(&mut self, now: Instant, quota: Quota, shared: QuotaEntity, windows: Windows) -> &mut Meter {
        if self.swept.is_none_or(|swept| now.since(swept) >= windows.whole()) {
            self.swept = Some(now);
            self.meters.retain(|_, meter| {
                meter.forget_old(now, windows);
                !meter.is_empty()
            });
        }
        let meter = self.meters.entry((quota, shared)).or_default();
        meter.forget_old(now, windows);
        meter
    }
}

fn throttle(context: &RequestContext, wait: Duration, effects: &mut Effects) {
    if !wait.is_zero() {
        effects.push(Effect::Throttle { connection: context.connection, wait });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::{MetadataRecord, QuotaAmount};
    use crate::offset::Offset;

    /// `user` or `client-id`, and a name.
    type Part = (&'static str, Option<&'static str>);

    fn image(set: &[(&[Part], f64)]) -> MetadataImage {
        let mut image = MetadataImage::default();
        for (entity, value) in set {
            let entity =
                entity.iter().map(|(kind, name)| ((*kind).to_owned(), name.map(str::to_owned))).collect();
            let (key, value) = ("producer_byte_rate".to_owned(), Some(QuotaAmount::new(*value)));
            image.replay(Offset(0), &MetadataRecord::ClientQuota { entity, key, value });
        }
        image
    }

    #[test]
    fn the_quota_that_fits_best_counts() {
        let image = image(&[
            (&[(CLIENT_ID, None)], 1.0),
            (&[(CLIENT_ID, Some("shop"))], 2.0),
            (&[(USER, None), (CLIENT_ID, Some("till"))], 3.0),
        ]);
        let of = |client| quota_of(&image, Quota::Written, ("ann", client)).map(|(_, limit)| limit);
        assert_eq!([of("bank"), of("shop"), of("till")], [Some(1.0), Some(2.0), Some(3.0)]);
        assert_eq!(quota_of(&image, Quota::Read, ("ann", "shop")), None);
    }

    #[test]
    fn clients_of_one_user_share_his_quota_and_others_have_their_own() {
        let of = |image: &MetadataImage, client| {
            quota_of(image, Quota::Written, ("ann", client)).map(|(shared, _)| shared)
        };
        let user = image(&[(&[(USER, Some("ann"))], 1.0)]);
        assert_eq!(of(&user, "shop"), of(&user, "till"));
        assert_eq!(quota_of(&user, Quota::Written, ("bob", "shop")), None);
        let each = image(&[(&[(CLIENT_ID, None)], 1.0)]);
        assert_ne!(of(&each, "shop"), of(&each, "till"));
    }
}
