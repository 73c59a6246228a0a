//! UpdateFeatures: features of the cluster get other levels (KIP-584; Kafka's `FeatureControlManager`).

use std::collections::BTreeMap;

use super::{Controller, Decision, Refusal};
use crate::error::ErrorCode;
use crate::message::{FEATURES, FeatureUpdate, KnownFeature, UpdateFeaturesRequest, UpdateFeaturesResponse};
use crate::metadata::{MetadataRecord, PartitionChange};

impl Controller {
    /// All levels change, or none.
    pub(super) fn decide_update_features(&self, request: &UpdateFeaturesRequest) -> Decision {
        // Of a feature that is named twice the last word counts.
        let updates: BTreeMap<&String, &FeatureUpdate> =
            request.updates.iter().map(|update| (&update.name, update)).collect();
        let planned: Result<Vec<_>, Refusal> =
            updates.values().map(|update| self.plan_feature(update)).collect();
        match planned {
            Ok(planned) => {
                let records = planned.into_iter().flatten().filter(|_| !request.validate_only).collect();
                let response = UpdateFeaturesResponse::done(request);
                Decision { records, response: response.into() }
            }
            Err((error, problem)) => Decision::reply(UpdateFeaturesResponse {
                error,
                error_message: Some(problem),
                updated: Vec::new(),
            }),
        }
    }

    fn plan_feature(&self, update: &FeatureUpdate) -> Result<Vec<MetadataRecord>, Refusal> {
        let FeatureUpdate { name, level, direction } = update;
        let refuse = |why: &str| {
            let problem = format!("Invalid update version {level} for feature {name}. {why}");
            Err((ErrorCode::InvalidUpdateVersion, problem))
        };
        if !(FeatureUpdate::UPGRADE..=FeatureUpdate::UNSAFE_DOWNGRADE).contains(direction) {
            return refuse("The controller does not support the given upgrade type.");
        }
        let Some(known) = FEATURES.iter().find(|known| known.name == name) else {
            return refuse("There is no such feature here.");
        };
        if !(known.min..=known.max).contains(level) {
            return refuse(&format!("Levels from {} to {} are supported.", known.min, known.max));
        }
        let current = self.image.feature_level(known.name);
        if *level == current {
            return Ok(Vec::new());
        }
        match (*level > current, *direction == FeatureUpdate::UPGRADE) {
            (false, true) => {
                return refuse("It is lower than the one in use, and the request does not allow that.");
            }
            (true, false) => return refuse("Can't downgrade to a newer version."),
            _ => {}
        }
        let mut records = vec![MetadataRecord::Feature { name: name.clone(), level: *level }];
        match known.name {
            KnownFeature::METADATA => return refuse("Existing metadata cannot be rewritten."),
            KnownFeature::QUORUM => return refuse("The voters are those of controller.quorum.voters."),
            KnownFeature::ELIGIBLE_LEADERS if *level == 0 => records.extend(self.forget_eligible_leaders()?),
            KnownFeature::ELIGIBLE_LEADERS => {
                records.extend(self.fixed_min_insync_replicas());
                records.extend(self.common_min_insync_replicas());
            }
            _ => {}
        }
        Ok(records)
    }

    /// Without the feature nobody is eligible but who is in sync. A partition of which nobody is waits for those who were
    /// eligible, and would wait for ever.
    fn forget_eligible_leaders(&self) -> Result<Vec<MetadataRecord>, Refusal> {
        let mut records = Vec::new();
        for (topic, index, partition) in self.image.partitions() {
            if partition.isr.is_empty() {
                let problem = format!(
                    "{}-{index} has no replica in sync, and waits for one that is eligible",
                    topic.name
                );
                return Err((ErrorCode::FeatureUpdateFailed, problem));
            }
            if !partition.elr.is_empty() || !partition.last_known_elr.is_empty() {
                let change = PartitionChange::of(topic.id, index);
                let (elr, last_known_elr) = (Some(Vec::new()), Some(Vec::new()));
                records.push(MetadataRecord::PartitionChange(PartitionChange {
                    elr,
                    last_known_elr,
                    ..change
                }));
            }
        }
        Ok(records)
    }
}
