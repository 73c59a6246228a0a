//! The artifact of a run: versioned plain data, complete enough to explain and to reproduce the run.
//!
//! Owns the types, their JSON form and its version. Promises that the same value always gives the same
//! bytes: there is no float and no map in it, so nothing rounds and nothing is unordered. Deliberately knows
//! nothing of engine types, judges nothing and measures nothing: every sentence and figure comes from the run.
//!
//! Times are virtual nanoseconds since the start of the run (`_ns`). A duration carries the same suffix.
//! Lists are ordered by whoever writes them, and the page keeps that order unless it says otherwise.

mod alerts;
mod assumption;
mod bench;
mod beside;
mod configuration;
mod connector;
mod exhibit;
mod group;
mod impact;
mod least;
mod load;
mod loss;
mod metrics;
mod older;
mod older_hooks;
mod older_impact;
mod operation;
mod playback;
mod resources;
mod sites;
mod stored;
mod stream;
mod variant;
mod verdict;

use std::fmt;

pub use alerts::{AlertFinding, AlertRule, AlertTrial, FindingKind, FiredAlert, RuleStatus};
pub use assumption::Assumption;
pub use bench::{
    Bench, BenchLatency, BenchRun, HOOK_LOG, HookRun, LeaderChange, Limit, Product, RateSearch, RateStep,
};
pub use beside::{Beside, BesideFigure, Unit};
pub use configuration::{Coverage, NotTested, Setting, Warning};
pub use connector::{CapturePoint, CaptureTrack, ConnectorFigures};
pub use exhibit::{
    BrokerLane, BrokerState, Exhibit, FaultBand, IsrStep, IsrTrack, LagTrack, LagWindow, LatencyWindow,
    Outage, OutcomeWindow, Phase, Recovery, ReplicaRole, RoleInterval, StateInterval, StopLane, StoryStep,
};
pub use group::{GroupCauses, GroupFigures, GroupTrack, OwnerInterval, OwnerLane, RebalanceBand};
pub use impact::{Account, Behind, ClientImpact, ClientKind, ClusterImpact, Ended, Harm, Impact, Stop};
pub use least::{LeastSearch, TriedValue, ValueResult};
pub use load::{Backlog, LimitReached, Throughput};
pub use loss::{ChainStep, GridCell, GridMoment, GridRow, LossChain, Losses, OffsetGrid, StepKind};
pub use metrics::{MetricSeries, Metrics};
pub use operation::{Extrapolation, Obstacle, ObstacleKind, Operation, OperationEnd};
pub use playback::{MemberAtStep, Playback, PlaybackStep, RecordAtStep, ReplicaAtStep, StepTable};
pub use resources::{MachineUse, Resources};
use serde::{Deserialize, Serialize};
pub use sites::{
    Divergence, ExposurePoint, ExposureTrack, Failover, GroupAccount, MirrorFigures, SiteFigures, SiteLoss,
    SiteMove, Tally,
};
pub use stream::StreamFigures;
pub use variant::{
    AxisValue, Costs, CrossRackBytes, Curve, CurvePoint, FaultOutage, Figures, Latency, LongestOutage,
    Percentiles, RecoveryTime, Refusal, Slowed, Spread, Spreads, TransactionFigures, Variant, WorstSeed,
};
pub use verdict::{
    Advice, Affected, Campaign, CampaignRow, Expectation, ExpectationStatus, FailedRun, Guarantee,
    GuaranteeVerdict, LossSignature, Outcome, Subject,
};

use crate::Cause;

/// The version of the format this crate writes, and the only one it reads.
pub const FORMAT: u32 = 1;

/// Everything a run leaves behind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunArtifact {
    /// Version of this format: [`FORMAT`].
    pub format: u32,
    /// Which binary ran, under which id, and how to run it again.
    pub run: RunIdentity,
    /// The scenario as the run read it.
    pub scenario: Scenario,
    /// What was judged, in words; verdicts refer to it by `id`.
    pub guarantees: Vec<Guarantee>,
    /// One entry per combination of matrix values, in the order of the matrix. Never empty in a finished run.
    pub variants: Vec<Variant>,
    /// What the scenario expected. Decides the exit code, not the headline.
    pub expectations: Vec<Expectation>,
    /// Every seed of every variant.
    pub campaign: Campaign,
    /// Effective configuration, all scopes.
    pub configuration: Vec<Setting>,
    /// What the run takes for granted, in any variant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub assumptions: Vec<Assumption>,
    /// What the run was meant to test and did not.
    pub not_tested: Vec<NotTested>,
    /// Advice about the scenario and its settings.
    pub warnings: Vec<Warning>,
    /// How often the interesting things happened, over all seeds.
    pub coverage: Vec<Coverage>,
    /// What would have prevented the problems, proved by running the same seeds again.
    #[serde(default)]
    pub advice: Vec<Advice>,
    /// What the user's alert rules did; absent unless some were given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub alerts: Option<AlertTrial>,
    /// What was measured on a real cluster; absent if the runs were simulated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bench: Option<Bench>,
    /// The simulated searches of `--find-rate`. Each variant is then a step of one of them, not a variant of the scenario.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub searches: Vec<RateSearch>,
    /// The search of `--find-least`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub least: Option<LeastSearch>,
}

/// Who ran, and how to run it again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunIdentity {
    /// Short hexadecimal id, derived from scenario, seeds and binary: `7f3a`.
    pub id: String,
    /// Version and commit of the binary: `0.1.0+a1b2c3d`.
    pub engine_version: String,
    /// Name of the protocol variant, `safe` unless a museum scenario turned a knob.
    pub protocol_variant: String,
    /// The same as settings. A file without it is older than every field of this name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
    /// Each Kafka that some variant or site has. Older files do not say, and had 4.4.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub simulated: Vec<Simulated>,
    /// What carried the bytes between hosts: `turmoil` or `direct`.
    #[serde(default = "direct")]
    pub network: String,
    /// The millionths of the scenario's rates at which it ran; absent at the full rates. See [`RunArtifact::is_scaled`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scale_millionths: Option<u32>,
    /// The command that runs the case the page shows again: `tribunal replay report.html --variant acks=1 --seed 7`.
    pub reproduce: String,
    /// Hash over every event of the run, hexadecimal; two runs of one seed must agree on it.
    pub event_hash: String,
    /// True if the run was interrupted and covers only part of the seeds.
    pub partial: bool,
}

/// The Kafka of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Simulated {
    /// The version that was simulated: `3.7`.
    pub kafka: String,
    /// The version that the scenario or a settings file gives; absent if none does.
    pub declared: Option<String>,
    /// Whether the settings are those of a cluster with ZooKeeper.
    pub zookeeper: bool,
    /// The client libraries other than the Java client of that version: `librdkafka`, `java 3.1`.
    pub clients: std::collections::BTreeSet<String>,
}

/// The network of a run that names none.
fn direct() -> String {
    "direct".to_owned()
}

/// The scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scenario {
    /// `Leader crash: acks=0 vs 1 vs all`.
    pub name: String,
    /// File name without a directory, or a path relative to the project: never an absolute path.
    pub file: String,
    /// What the author believes; empty if the file states none.
    pub hypothesis: String,
    /// Tags.
    pub tags: Vec<String>,
    /// The whole text of the file.
    pub source: String,
    /// Lines of the source that took effect, or never did.
    pub marks: Vec<SourceMark>,
}

/// How often a line of the scenario (a fault, a `happens` clause) took effect.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceMark {
    /// Line, counted from 1.
    pub line: u32,
    /// Times it fired, over all seeds and variants.
    pub fired: u64,
    /// What fired: `fault kill-leader`.
    pub what: String,
    /// The fault, if it is one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
}

/// Why a text is no artifact.
#[derive(Debug)]
#[non_exhaustive]
pub enum ArtifactError {
    /// The artifact is of another format version.
    Format(u32),
    /// The text is no JSON, or not of this shape.
    Json(serde_json::Error),
    /// The HTML text embeds no artifact.
    NotEmbedded,
    /// The embedded artifact is damaged; the text says where.
    Damaged(String),
}

impl fmt::Display for ArtifactError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ArtifactError::Format(found) => write!(
                formatter,
                "the run data has format {found}, but this version reads format {FORMAT}: use the version \
                 that wrote it, or run the scenario again"
            ),
            ArtifactError::Json(error) => write!(formatter, "this is not valid run data: {error}"),
            ArtifactError::NotEmbedded => {
                write!(
                    formatter,
                    "this page contains no run data: it was not written by tribunal, or it is truncated"
                )
            }
            ArtifactError::Damaged(what) => write!(formatter, "the run data in this page is corrupt: {what}"),
        }
    }
}

impl std::error::Error for ArtifactError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            ArtifactError::Json(error) => Some(error),
            _ => None,
        }
    }
}

/// The one field every version has; read first, so that another version is named and not called damaged.
#[derive(Deserialize)]
struct FormatOnly {
    format: u32,
}

/// The code of warnings about settings that no Kafka works with.
const KAFKA_REFUSES: &str = "T109";

/// The codes of the warnings that a setting is not simulated, was not read, or is ignored by Kafka.
const LEFT_OUT: [&str; 3] = ["T118", "T119", "T120"];

impl RunArtifact {
    /// What is to be said before any result: settings that no Kafka works with, one sentence for each.
    pub fn refused_by_kafka(&self) -> impl Iterator<Item = &Warning> {
        self.warnings.iter().filter(|warning| warning.code == KAFKA_REFUSES)
    }

    /// The settings that come from settings files, not from the scenario or the files that it includes.
    pub fn settings_from_files(&self) -> impl Iterator<Item = &Setting> {
        self.configuration.iter().filter(|setting| setting.causes.contains(&Cause::SettingsFile))
    }

    /// The warnings about settings that matter and that the run does not have.
    pub fn settings_left_out(&self) -> impl Iterator<Item = &Warning> {
        self.warnings.iter().filter(|warning| LEFT_OUT.contains(&warning.code.as_str()))
    }

    /// Reads an artifact.
    ///
    /// # Errors
    /// [`ArtifactError::Format`] for another version, [`ArtifactError::Json`] for anything else.
    pub fn from_json(text: &str) -> Result<Self, ArtifactError> {
        let FormatOnly { format } = serde_json::from_str(text).map_err(ArtifactError::Json)?;
        if format != FORMAT {
            return Err(ArtifactError::Format(format));
        }
        let mut artifact: Self = serde_json::from_str(text).map_err(ArtifactError::Json)?;
        if artifact.run.causes.is_empty() {
            older::derive_causes(&mut artifact);
        }
        if artifact.variants.iter().any(|variant| variant.figures.impact.runs < variant.seeds) {
            older::derive_subjects(&mut artifact);
            artifact.variants.iter_mut().for_each(older_impact::derive);
        }
        older_hooks::without_arguments(artifact).map_err(ArtifactError::Json)
    }

    /// The artifact as one line of JSON, fields in declaration order, with a newline at the end.
    #[must_use]
    pub fn to_json(&self) -> String {
        let mut text = serde_json::to_string(self).expect("plain data without maps always serialises");
        text.push('\n');
        text
    }

    /// The guarantee of that id.
    #[must_use]
    pub fn guarantee(&self, id: &str) -> Option<&Guarantee> {
        self.guarantees.iter().find(|guarantee| guarantee.id == id)
    }
}
