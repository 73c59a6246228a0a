//! The share of a campaign that one machine runs.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::CampaignOptions;

/// One of `of` shares, numbered from 1: every `of`th seed, with all variants, so that what is compared runs on one machine and
/// long runs are spread evenly.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Shard {
    number: usize,
    of: usize,
}

impl Shard {
    /// The whole campaign.
    pub const WHOLE: Shard = Shard { number: 1, of: 1 };
    /// Most shards of a campaign.
    pub const MAX: usize = 100_000;

    /// Share `number` of `of`.
    ///
    /// # Errors
    /// A sentence, if there is no such share.
    pub fn new(number: usize, of: usize) -> Result<Shard, String> {
        if of == 0 || of > Shard::MAX {
            return Err(format!("a campaign has 1 to {} shards, not {of}", Shard::MAX));
        }
        if number == 0 || number > of {
            return Err(format!("there is no shard {number} of {of}: they are numbered 1/{of} to {of}/{of}"));
        }
        Ok(Shard { number, of })
    }

    /// Its number, from 1.
    #[must_use]
    pub fn number(self) -> usize {
        self.number
    }

    /// How many shards the campaign has.
    #[must_use]
    pub fn of(self) -> usize {
        self.of
    }

    /// The places of its seeds in a campaign.
    pub fn places(self, options: &CampaignOptions) -> impl Iterator<Item = usize> + use<> {
        (self.number - 1..options.seeds.len()).step_by(self.of)
    }

    /// The numbers of its runs.
    pub fn runs(self, options: &CampaignOptions) -> impl Iterator<Item = usize> + use<> {
        let width = options.variants.len();
        self.places(options).flat_map(move |place| place * width..(place + 1) * width)
    }

    /// The number of its seeds.
    pub fn seed_count(self, options: &CampaignOptions) -> usize {
        options.seeds.len().saturating_sub(self.number - 1).div_ceil(self.of)
    }

    /// The number of its runs.
    pub fn run_count(self, options: &CampaignOptions) -> usize {
        self.seed_count(options).saturating_mul(options.variants.len())
    }

    /// Among the shards of its campaign, the one to which a run belongs.
    pub fn sibling_with(self, run: usize, options: &CampaignOptions) -> Option<Shard> {
        let place = run.checked_div(options.variants.len()).filter(|place| *place < options.seeds.len())?;
        Some(Shard { number: place % self.of + 1, ..self })
    }
}

/// The runs that are still to do. There can be hundreds of millions, so their numbers are not stored.
pub struct Pending<'a> {
    /// The number of runs.
    pub count: usize,
    pub(super) numbers: Box<dyn Iterator<Item = usize> + Send + 'a>,
}

impl<'a> Pending<'a> {
    /// The runs of a shard, except those that have ended.
    pub fn of(shard: Shard, options: &CampaignOptions, ended: &[usize]) -> Pending<'a> {
        let is_own = |run: &usize| shard.sibling_with(*run, options) == Some(shard);
        let ended: BTreeSet<usize> = ended.iter().copied().filter(is_own).collect();
        Pending {
            count: shard.run_count(options) - ended.len(),
            numbers: Box::new(shard.runs(options).filter(move |run| !ended.contains(run))),
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.number, self.of)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let numbers =
            text.split_once('/').and_then(|(number, of)| Some((number.parse().ok()?, of.parse().ok()?)));
        let (number, of) = numbers
            .ok_or_else(|| format!("`{text}` is not a valid shard; write 3/8 for the third of eight"))?;
        Shard::new(number, of)
    }
}

impl TryFrom<String> for Shard {
    type Error = String;

    fn try_from(text: String) -> Result<Shard, String> {
        text.parse()
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> String {
        shard.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sample::scenario;

    #[test]
    fn every_run_belongs_to_exactly_one_shard_and_variants_stay_together() {
        let options = CampaignOptions::of(&scenario(""), 1);
        for of in 1..=6 {
            let shards = (1..=of).map(|number| Shard::new(number, of).expect("a shard"));
            for shard in shards.clone() {
                assert_eq!(shard.run_count(&options), shard.runs(&options).count(), "{shard}");
                assert!(shard.runs(&options).all(|run| shard.sibling_with(run, &options) == Some(shard)));
            }
            let mut runs: Vec<usize> = shards.flat_map(|shard| shard.runs(&options)).collect();
            runs.sort_unstable();
            assert_eq!(runs, (0..8).collect::<Vec<_>>(), "{of} shards");
        }
        let second = Shard::new(2, 3).expect("a shard");
        assert_eq!(second.runs(&options).collect::<Vec<_>>(), [2, 3], "both variants of the second seed");
    }

    #[test]
    fn a_shard_reads_back_and_others_are_refused() {
        assert_eq!("3/8".parse::<Shard>().map(|shard| shard.to_string()), Ok("3/8".to_owned()));
        for wrong in ["0/8", "9/8", "1/0", "3", "a/b", "-1/8", ""] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
