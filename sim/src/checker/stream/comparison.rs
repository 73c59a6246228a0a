//! The comparison of each application's results, where the run has the records for it.

use tribunal_engine::config::TimestampType;
use tribunal_engine::id::TopicName;
use tribunal_engine::offset::Offset;
use tribunal_scenario::plan::StreamPlan;
use tribunal_stream_model::{Comparison, Program, compare};

use crate::checker::FinishedRun;

impl<'a> FinishedRun<'a> {
    /// Each application, with what came of comparing its results.
    pub(crate) fn comparisons(&self) -> impl Iterator<Item = (&'a StreamPlan, &Comparison)> {
        let all = self
            .known
            .comparisons
            .get_or_init(|| self.plan.streams.iter().map(|stream| self.compare(stream)).collect());
        self.plan.streams.iter().zip(all)
    }

    /// Why the results of one of these applications are not known completely.
    pub(super) fn incomplete_comparison(&self, is_meant: impl Fn(&StreamPlan) -> bool) -> Option<String> {
        let mut meant = self.comparisons().filter(|(stream, _)| is_meant(stream));
        meant.find_map(|(stream, comparison)| {
            Some(format!("in stream {}, {}", stream.name, comparison.incomplete.as_ref()?))
        })
    }

    fn compare(&self, stream: &StreamPlan) -> Comparison {
        let unknown = |why: String| Comparison { incomplete: Some(why), ..Comparison::default() };
        let Some((history, read)) = self
            .history
            .streams
            .get(&stream.name)
            .and_then(|history| Some((history, history.read.as_ref()?)))
        else {
            return unknown("the results could not be read at the end".to_owned());
        };
        let is_compared = |topic: &TopicName| stream.inputs().chain(&stream.sinks).any(|own| own == topic);
        let mut partitions = self.view.partitions.iter().filter(|(name, _)| is_compared(&name.topic));
        if let Some((name, _)) =
            partitions.find(|(_, state)| state.log_start > Offset::ZERO || state.is_compacted())
        {
            return unknown(format!(
                "retention or compaction has removed records of {name} that the comparison needs"
            ));
        }
        if matches!(stream.program, Program::Function(_)) {
            if history.was_interrupted {
                return unknown(
                    "the function still wrote records when the run ended; increase `settle`".to_owned(),
                );
            }
            if history.inputs_written < stream.input.len() {
                return unknown("not all of the input could be written".to_owned());
            }
        }
        let keeps_times = |name: &TopicName| {
            self.plan.topics.iter().any(|topic| {
                topic.name == *name && topic.config.log.timestamp_type != TimestampType::LogAppendTime
            })
        };
        compare((&stream.program, &stream.config), &stream.sinks, &keeps_times, (&history.journal, read))
    }
}
