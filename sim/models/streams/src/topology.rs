//! The steps of a scenario as a topology of `tribunal-streams`.

use std::time::Duration;

use bytes::Bytes;
use tribunal_streams::{Builder, JoinWindows, SessionWindows, Stream, TimeWindows, WindowedTable};

use crate::steps::{Aggregate, Join, JoinKind, Pipeline, Step, Window, in_window, millis, pair};

type Texts = Stream<Option<String>, String>;

impl Pipeline {
    pub(crate) fn build(&self, builder: &Builder) {
        let mut stream = self.read(builder, self.from.as_str());
        for stage in self.stages() {
            stream = apply(stream, stage.first);
            if let Some(join) = stage.join {
                stream = apply(self.join(builder, &stream, join), stage.second);
            }
            match (stage.aggregate, stage.repartition) {
                (Some(aggregate), _) => aggregated(&stream, aggregate).to(self.to.as_str()),
                (None, Some(name)) => stream = stream.repartition(name),
                (None, None) => stream.to(self.to.as_str()),
            }
        }
    }

    /// Tombstones are dropped by an operator, so that they do not advance the stream time of a join.
    fn read(&self, builder: &Builder, topic: &str) -> Texts {
        let text_of = self.text_of;
        builder
            .stream::<Option<String>, Option<Bytes>>(topic)
            .flat_map_values(move |value| value.map(|value| text_of(&value)))
    }

    fn join(&self, builder: &Builder, left: &Texts, join: &Join) -> Texts {
        let with_keys = |stream: &Texts| stream.filter(|key, _| key.is_some());
        let (left, name, text_of) = (with_keys(left), Pipeline::JOIN, self.text_of);
        let Some((within, grace)) = join.within else {
            let table = builder.table::<Option<String>, Bytes>(join.topic.as_str());
            let joined = move |left: String, right: Option<Bytes>| {
                pair(Some(&left), right.map(|right| text_of(&right)).as_deref())
            };
            return match join.kind {
                JoinKind::Inner => left.join_table(&table, move |left, right| joined(left, Some(right))),
                JoinKind::Left | JoinKind::Outer => left.left_join_table(&table, joined),
            };
        };
        let (right, windows) =
            (with_keys(&self.read(builder, join.topic.as_str())), JoinWindows::within(within).grace(grace));
        match join.kind {
            JoinKind::Inner => {
                left.join(name, &right, windows, |left, right| pair(Some(&left), Some(&right)))
            }
            JoinKind::Left => {
                left.left_join(name, &right, windows, |left, right| pair(Some(&left), right.as_deref()))
            }
            JoinKind::Outer => {
                left.outer_join(name, &right, windows, |left, right| pair(left.as_deref(), right.as_deref()))
            }
        }
    }
}

fn apply(stream: Texts, steps: &[Step]) -> Texts {
    steps.iter().fold(stream, |stream, &step| match step {
        Step::Rekey(_) => stream.flat_map(move |key, value| step.apply(key, value)),
        Step::Filter(_) | Step::FlatMap(_) => {
            stream.flat_map_values(move |value| step.apply(None, value).into_iter().map(|(_, value)| value))
        }
    })
}

fn aggregated(stream: &Texts, aggregate: &Aggregate) -> Stream<Option<String>, Option<String>> {
    let (grouped, function, store) = (stream.group_by_key(), aggregate.function, aggregate.store.as_str());
    let add = move |_: &Option<String>, value: String, before: String| function.add(&before, &value);
    let (window, grace): (Window, Duration) = match aggregate.window {
        Some(window) => window,
        None => return grouped.aggregate(store, String::new, add).to_stream(),
    };
    match window {
        Window::Time { size, advance } => {
            let table = grouped.windowed_by(TimeWindows::hopping(size, advance).grace(grace)).aggregate(
                store,
                String::new,
                add,
            );
            results(&table, aggregate.is_final).rekey(move |window, _| {
                Some(in_window(window.key.as_deref()?, window.start, window.start + millis(size)))
            })
        }
        Window::Session(gap) => {
            let merge =
                move |_: &Option<String>, earlier: String, later: String| function.merge(&earlier, &later);
            let table = grouped.sessions(SessionWindows::with_gap(gap).grace(grace)).aggregate(
                store,
                String::new,
                add,
                merge,
            );
            results(&table, aggregate.is_final)
                .rekey(|session, _| Some(in_window(session.key.as_deref()?, session.start, session.end)))
        }
    }
}

fn results<W: Clone + 'static>(
    table: &WindowedTable<W, String>,
    is_final: bool,
) -> Stream<W, Option<String>> {
    if is_final { table.final_results().map_values(Some) } else { table.to_stream() }
}
