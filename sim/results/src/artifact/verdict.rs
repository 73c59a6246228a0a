//! What was judged, what was expected, and how every seed ended.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::Cause;

/// The answer to one guarantee under one variant.
///
/// The order is the order of the page: what a reader must see first comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// It was promised and did not hold.
    Broken,
    /// Nothing was observed that could have broken it.
    NotTested,
    /// It happened, and a setting allows it.
    Allowed,
    /// It was observed and held.
    Held,
}

impl Outcome {
    /// One character that tells the outcomes apart without colour.
    #[must_use]
    pub fn glyph(self) -> &'static str {
        match self {
            Outcome::Broken => "✖",
            Outcome::NotTested => "?",
            Outcome::Allowed => "○",
            Outcome::Held => "✔",
        }
    }

    /// The word for it.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Outcome::Broken => "broken",
            Outcome::NotTested => "not tested",
            Outcome::Allowed => "allowed",
            Outcome::Held => "held",
        }
    }

    /// The letter in the compact list of a campaign.
    fn letter(self) -> char {
        match self {
            Outcome::Broken => 'B',
            Outcome::NotTested => 'N',
            Outcome::Allowed => 'A',
            Outcome::Held => 'H',
        }
    }

    /// The outcome of that letter.
    fn of_letter(letter: char) -> Option<Self> {
        [Outcome::Broken, Outcome::NotTested, Outcome::Allowed, Outcome::Held]
            .into_iter()
            .find(|outcome| outcome.letter() == letter)
    }
}

/// A guarantee in words. Stated once; the verdicts of the variants refer to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Guarantee {
    /// The name scenarios use: `no-acked-record-lost`.
    pub id: String,
    /// In words, as the table shows it: `No acknowledged record is lost`.
    pub title: String,
    /// What exactly it says, one to three sentences.
    pub definition: String,
    /// What is observed to judge it, one sentence.
    pub how_checked: String,
    /// What others call it, for search: `Jepsen: lost-write, unseen`. Empty if nobody names it.
    pub also_known_as: String,
}

/// The verdict on one guarantee under one variant, over all its seeds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GuaranteeVerdict {
    /// [`Guarantee::id`].
    pub guarantee: String,
    /// The worst outcome over the seeds.
    pub outcome: Outcome,
    /// Seeds in which it was broken, and those in which what is allowed happened, together.
    pub seeds_affected: u64,
    /// How often it happened, over all seeds: lost records, duplicates.
    pub occurrences: u64,
    /// How much was observed, over all seeds: records, offsets, epochs compared. Zero means not tested.
    pub checked: u64,
    /// What `checked` counts: `acknowledged records`.
    pub checked_what: String,
    /// The first seed it happened in.
    pub first_seed: Option<u64>,
    /// When, in that seed.
    pub first_at_ns: Option<u64>,
    /// Why it came out so, one to three sentences. For `not tested`: why nothing was seen.
    pub explanation: String,
    /// The setting that allows it: `acks=1`. Only with [`Outcome::Allowed`].
    #[serde(default, with = "super::stored")]
    pub allowed_by: Option<String>,
    /// What `allowed_by` names, or else `luck`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
    /// If it is allowed as a consequence of other harm, that harm, in the run with `first_seed`: `the loss of the committed records at
    /// offsets 3 to 81 of __consumer_offsets/1 at 4.2 s (fault outage)`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows_from: Option<String>,
    /// Some occurrences, smallest and most severe first, one sentence each.
    pub examples: Vec<String>,
    /// Seeds that were too short to tell, or whose logs could not be read at the end; `explanation` says which.
    #[serde(default)]
    pub undecided: u64,
    /// The setting because of which nothing is promised, if it held all the same: `acks=1`.
    #[serde(default)]
    pub luck: Option<String>,
    /// The part of `seeds_affected` and `occurrences` that broke it, if in the other seeds a setting allows what happened.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broken: Option<Affected>,
}

impl GuaranteeVerdict {
    /// What allows the violation; empty if nothing does.
    pub(crate) fn allowing(&self) -> &[Cause] {
        if self.allowed_by.is_some() { &self.causes } else { &[] }
    }

    /// The seeds that have its outcome.
    #[must_use]
    pub fn with_outcome(&self) -> Affected {
        self.broken.unwrap_or(Affected { seeds: self.seeds_affected, occurrences: self.occurrences })
    }
}

/// Seeds in which a guarantee did not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Affected {
    /// How many they are.
    pub seeds: u64,
    /// How often it happened in them.
    pub occurrences: u64,
}

/// What would have prevented a problem: settings that were changed, one at a time and together, on the seeds it hit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advice {
    /// Label of the variant it was tried on.
    pub variant: String,
    /// What was true with the change: `no record was lost`.
    pub solved: String,
    /// The settings to change; empty if nothing that was tried helped.
    pub changes: Vec<String>,
    /// The whole advice, with its price and what was tried.
    pub sentence: String,
}

/// What the scenario expected, judged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expectation {
    /// As the file says it: `p99(produce) < 40ms outside faults`.
    pub text: String,
    /// [`Cause::Promise`], if the scenario does not state it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub causes: Vec<Cause>,
    /// What it is about, as far as that decides how a failure is explained.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<Subject>,
    /// Its line in the scenario, counted from 1.
    pub line: u32,
    /// Variants it speaks of; empty means all.
    pub on: Vec<String>,
    /// Met, or not, or undecided.
    pub status: ExpectationStatus,
    /// What was measured, with its unit: `61.0 ms`.
    pub measured: Option<String>,
    /// The result in one sentence.
    pub sentence: String,
    /// A run that shows that it is not met; absent otherwise, and in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case: Option<FailedRun>,
    /// Where the time went in that run, if a latency is above its bound; absent otherwise, and in older files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

/// What an expectation is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Subject {
    /// The guarantee with this id.
    Guarantee(String),
    /// How many sends failed or were acknowledged.
    Sends,
    /// The alarms of watchdogs, or violated invariants.
    Alarms,
    /// A time, a lag or a rate, over the whole run.
    Speed,
    /// The same of one client, or of a part of the run.
    SpeedOfAPart,
    /// The account of impact, for a client that failed or for `--fail-on`. The headline has that anyway.
    Impact,
}

impl Expectation {
    /// The guarantee, if it is expected only because the settings promise it.
    #[must_use]
    pub fn promise(&self) -> Option<&str> {
        match self.causes.first()? {
            Cause::Promise { name } => Some(name),
            _ => None,
        }
    }
}

/// A run in which an expectation is not met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedRun {
    /// The label of its variant.
    pub variant: String,
    /// Its seed.
    pub seed: u64,
    /// The hash of all its events, with which a replay is compared.
    pub event_hash: String,
    /// The command that runs it again; empty in older files.
    #[serde(default)]
    pub reproduce: String,
}

/// Whether an expectation was met.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ExpectationStatus {
    /// It came out as expected.
    Met,
    /// It did not.
    NotMet,
    /// The run cannot say.
    Inconclusive,
}

/// Every seed of every variant.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Campaign {
    /// The seeds, in the order they are listed in the rows.
    pub seeds: Vec<u64>,
    /// One row per variant.
    pub rows: Vec<CampaignRow>,
    /// What the affected seeds have in common, most frequent first.
    pub signatures: Vec<LossSignature>,
}

/// The seeds of one variant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CampaignRow {
    /// [`super::Variant::label`].
    pub variant: String,
    /// The worst outcome of each seed; as long as [`Campaign::seeds`]. One letter each in JSON.
    #[serde(serialize_with = "outcomes_to_letters", deserialize_with = "outcomes_of_letters")]
    pub outcomes: Vec<Outcome>,
    /// Acknowledged records lost in each seed; as long as [`Campaign::seeds`], or empty if none was lost.
    pub lost: Vec<u64>,
}

/// One cause that several seeds share.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LossSignature {
    /// The chain in short: `acked by the leader alone → clean election → truncation`.
    #[serde(with = "super::stored")]
    pub signature: String,
    /// Variant it was seen in.
    pub variant: String,
    /// Seeds with this signature.
    pub seeds: u64,
    /// The first of them.
    pub first_seed: u64,
    /// The smallest case, in words; empty if nothing was shrunk.
    pub smallest: String,
    /// The command that runs the first seed again.
    pub reproduce: String,
}

/// One letter per seed keeps a campaign of ten thousand seeds at ten kilobytes.
fn outcomes_to_letters<S: Serializer>(outcomes: &[Outcome], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&outcomes.iter().map(|outcome| outcome.letter()).collect::<String>())
}

fn outcomes_of_letters<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Outcome>, D::Error> {
    let letters = String::deserialize(deserializer)?;
    letters
        .chars()
        .map(|letter| {
            Outcome::of_letter(letter)
                .ok_or_else(|| serde::de::Error::custom(format!("unknown outcome letter {letter:?}")))
        })
        .collect()
}
