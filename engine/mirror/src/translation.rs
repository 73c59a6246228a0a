//! Translates a group's offset at the source into one at the target, and decides when that is a new checkpoint.

use std::collections::BTreeMap;

use tribunal_engine::id::TopicPartition;
use tribunal_engine::offset::Offset;
use tribunal_engine::variant::MirrorBug;

use crate::{Checkpoint, OffsetSync};

/// As in MirrorMaker, so many syncs are kept of each partition.
const SYNCS_MAX: usize = 64;

/// The known syncs of each partition. Both of their offsets ascend.
#[derive(Default)]
pub(crate) struct Translator {
    partitions: BTreeMap<TopicPartition, Vec<(Offset, Offset)>>,
    bug: MirrorBug,
}

impl Translator {
    pub(crate) fn with_bug(bug: MirrorBug) -> Translator {
        Translator { bug, ..Translator::default() }
    }

    /// Takes the next record of the topic of offset syncs.
    pub(crate) fn take(&mut self, OffsetSync { partition, upstream, downstream }: OffsetSync) {
        let syncs = self.partitions.entry(partition).or_default();
        // After a replay or a truncation, later offsets mean something else.
        syncs.retain(|known| known.0 < upstream && known.1 < downstream);
        syncs.push((upstream, downstream));
        if syncs.len() > SYNCS_MAX {
            // A group that lags far can bear a larger error. So the gaps grow with the distance from the newest sync.
            let error = |index: &usize| {
                let (before, after) = (syncs[index - 1].0.0, syncs[index + 1].0.0);
                (after - before) as f64 / (upstream.0 - after + 1) as f64
            };
            let least = (1..syncs.len() - 1).min_by(|one, other| error(one).total_cmp(&error(other)));
            syncs.remove(least.unwrap_or(0));
        }
    }

    /// Where a group that has committed `offset` continues; `None` if no sync is that old.
    ///
    /// The target may lack any of the offsets after a sync, so only the synced record itself is known to be done.
    pub(crate) fn translate(&self, partition: &TopicPartition, offset: Offset) -> Option<Offset> {
        let syncs = self.partitions.get(partition)?;
        let (upstream, downstream) = syncs.iter().rfind(|(upstream, _)| *upstream <= offset)?;
        let step = offset.0 - upstream.0;
        match self.bug {
            MirrorBug::TranslateByDifference => Some(Offset(downstream.0.saturating_add(step))),
            _ => Some(Offset(downstream.0 + step.min(1))),
        }
    }
}

/// A checkpoint never goes back, unless the group has.
pub(crate) fn is_news(checkpoint: &Checkpoint, last: Option<&Checkpoint>) -> bool {
    last.is_none_or(|last| checkpoint.upstream < last.upstream || checkpoint.downstream > last.downstream)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tribunal_engine::id::PartitionIndex;

    use super::*;

    fn orders(index: i32) -> TopicPartition {
        TopicPartition { topic: "orders".into(), partition: PartitionIndex(index) }
    }

    fn with(syncs: impl IntoIterator<Item = (i64, i64)>) -> Translator {
        let mut translator = Translator::default();
        for (upstream, downstream) in syncs {
            translator.take(OffsetSync {
                partition: orders(0),
                upstream: Offset(upstream),
                downstream: Offset(downstream),
            });
        }
        translator
    }

    fn translated(translator: &Translator, offset: i64) -> Option<i64> {
        translator.translate(&orders(0), Offset(offset)).map(|offset| offset.0)
    }

    #[test]
    fn an_offset_is_translated_to_at_most_one_past_its_sync() {
        let translator = with([(100, 50)]);
        assert_eq!(
            [100, 101, 500, 99].map(|offset| translated(&translator, offset)),
            [Some(50), Some(51), Some(51), None]
        );
        assert_eq!(
            translator.translate(&orders(1), Offset(100)),
            None,
            "a partition without a sync has no checkpoint"
        );
    }

    #[test]
    fn syncs_of_offsets_that_the_target_has_lost_are_forgotten() {
        assert_eq!(translated(&with([(0, 0), (100, 100), (200, 200), (201, 90)]), 150), Some(1));
    }

    #[test]
    fn a_reset_replaces_the_syncs_of_a_deleted_copy() {
        let mut translator = with([(0, 0), (100, 100)]);
        translator.take(OffsetSync::reset(orders(0)));
        assert_eq!(translated(&translator, 100), None);
        translator.take(OffsetSync { partition: orders(0), upstream: Offset(300), downstream: Offset(200) });
        assert_eq!([100, 300].map(|offset| translated(&translator, offset)), [None, Some(200)]);
    }

    #[test]
    fn the_error_of_a_translation_is_small_beside_the_lag_of_the_group() {
        let end = 1_000_000;
        let translator = with((0..=end).step_by(100).map(|offset| (offset, offset)));
        assert_eq!(translator.partitions[&orders(0)].len(), SYNCS_MAX);
        for offset in (0..end).step_by(997) {
            let error = offset - translated(&translator, offset).expect("the oldest sync is kept");
            assert!(error <= 100.max((end - offset) / 2), "{error} at {offset}");
        }
    }

    #[test]
    fn a_checkpoint_goes_back_only_with_its_group() {
        let at = |upstream, downstream| Checkpoint {
            group: "billing".into(),
            partition: orders(0),
            upstream: Offset(upstream),
            downstream: Offset(downstream),
            metadata: String::new(),
        };
        let news =
            [at(120, 60), at(120, 50), at(120, 1), at(20, 1)].map(|next| is_news(&next, Some(&at(100, 50))));
        assert_eq!(news, [true, false, false, true]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        /// Each record comes after a gap at the source, is written once or twice, and may get a sync.
        #[test]
        fn a_translation_skips_no_record(records in prop::collection::vec((1..4_i64, 1..3_usize, any::<bool>()), 1..300)) {
            let (mut target, mut syncs) = (Vec::new(), Vec::new());
            for (gap, copies, is_synced) in records {
                let upstream = target.last().unwrap_or(&-1) + gap;
                target.extend(std::iter::repeat_n(upstream, copies));
                syncs.extend(is_synced.then_some((upstream, target.len() as i64 - 1)));
            }
            let translator = with(syncs);
            for offset in 0..=target[target.len() - 1] + 1 {
                let (before, after) = target.split_at(translated(&translator, offset).unwrap_or(0) as usize);
                prop_assert!(before.iter().all(|record| *record < offset || after.contains(record)));
            }
        }
    }
}
