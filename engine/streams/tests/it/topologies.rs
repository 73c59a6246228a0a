//! The topology of each recorded run, by its title. All read the topics `a` and `b`, and write text to `out`.

use std::fmt::Display;
use std::time::Duration;

use tribunal_streams::{
    Builder, Field, GroupedStream, JoinWindows, Processor, Punctuation, Session, SessionStream,
    SessionWindows, Stream, Table, TimeWindows, Windowed, WindowedTable,
};

type Text = Option<String>;
pub(crate) type Topology = Box<dyn Fn(&Builder)>;

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn a(builder: &Builder) -> Stream<Text, Text> {
    builder.stream("a")
}

fn table(builder: &Builder, topic: &str) -> Table<Text, String> {
    builder.table(topic)
}

/// The values of `a`, without nulls.
fn grouped(builder: &Builder) -> GroupedStream<Text, String> {
    a(builder).flat_map_values(|value| value).group_by_key()
}

pub(crate) fn text(value: Option<impl Display>) -> String {
    value.map_or_else(|| "null".to_owned(), |value| value.to_string())
}

fn pair(left: Text, right: Text) -> String {
    format!("[{},{}]", text(left), text(right))
}

fn print<K: Field, V: Display + Clone + 'static>(table: &Table<K, V>) {
    table.map_values(|value| value.to_string()).to("out");
}

/// Its updates, or with `finals` its final results, with `key@start-end` as the key.
fn print_windows<W: Field, V: Display + Clone + 'static>(
    table: &WindowedTable<W, V>,
    finals: bool,
    name: impl Fn(W) -> String + 'static,
) {
    let results = if finals { table.final_results().map_values(Some) } else { table.to_stream() };
    results.map(move |window, value| (name(window), value.map(|value| value.to_string()))).to("out");
}

fn time_window(size: u64) -> impl Fn(Windowed<Text>) -> String {
    move |Windowed { key, start }| format!("{}@{start}-{}", text(key), start + size as i64)
}

fn session(Session { key, start, end }: Session<Text>) -> String {
    format!("{}@{start}-{end}", text(key))
}

fn counted(size: u64, advance: u64, grace: u64, finals: bool) -> Topology {
    let windows = TimeWindows::hopping(ms(size), ms(advance)).grace(ms(grace));
    Box::new(move |b| {
        print_windows(&a(b).group_by_key().windowed_by(windows).count("s"), finals, time_window(size));
    })
}

fn sessions(builder: &Builder, grace: u64) -> SessionStream<Text, String> {
    grouped(builder).sessions(SessionWindows::with_gap(ms(5)).grace(ms(grace)))
}

fn counted_sessions(grace: u64, finals: bool) -> Topology {
    Box::new(move |b| print_windows(&sessions(b, grace).count("s"), finals, session))
}

fn stream_join(kind: &str, windows: JoinWindows) -> Topology {
    let kind = kind.to_owned();
    Box::new(move |builder| {
        let [left, right] = ["a", "b"].map(|topic| builder.stream::<Text, Text>(topic));
        let joined = match kind.as_str() {
            "inner" => left.join("j", &right, windows, pair),
            "left" => left.left_join("j", &right, windows, |left, right| pair(left, right.flatten())),
            _ => left.outer_join("j", &right, windows, |left, right| pair(left.flatten(), right.flatten())),
        };
        joined.to("out");
    })
}

fn table_join(kind: &str) -> Topology {
    let kind = kind.to_owned();
    Box::new(move |builder| {
        let (left, right) = (table(builder, "a"), table(builder, "b"));
        print(&match kind.as_str() {
            "inner" => left.join(&right, |left, right| pair(Some(left), Some(right))),
            "left" => left.left_join(&right, |left, right| pair(Some(left), right)),
            _ => left.outer_join(&right, pair),
        });
    })
}

fn punctuated(builder: &Builder) {
    let processor =
        Processor::new(|context, record| context.forward(None::<String>, format!("P{}", record.timestamp)))
            .every(Punctuation::StreamTime(ms(10)), |context, time| {
                context.forward(None, format!("ST{time}"))
            })
            .every(Punctuation::WallClock(ms(10)), |context, time| {
                context.forward(None, format!("WC{time}"))
            });
    a(builder).process(processor).to("out");
}

fn branches(builder: &Builder) {
    let split = builder.stream::<Text, String>("a").split();
    let (starts, long) =
        (split.branch(|_, value| value.starts_with('x')), split.branch(|_, value| value.len() > 1));
    for (name, branch) in [("x", starts), ("l", long), ("d", split.rest())] {
        branch.map_values(move |value| format!("s-{name}:{value}")).to("out");
    }
}

fn first_letter(_: &Text, value: String) -> (String, String) {
    (value[..1].to_owned(), value)
}

/// `None` if a run needs an operator that does not exist.
pub(crate) fn of(title: &str) -> Option<Topology> {
    let within = JoinWindows::within(ms(10));
    let (kind, rest) = title.split_once(' ').unwrap_or((title, ""));
    let boxed = |topology: fn(&Builder)| -> Topology { Box::new(topology) };
    Some(match title {
        "filter passes null values to predicate; null key ok" => {
            boxed(|b| a(b).filter(|_, value| value.is_some()).to("out"))
        }
        "flatMap keeps timestamp, order" => boxed(|b| {
            a(b).flat_map(|_, value| {
                [1, 2].map(|number| (format!("{}{number}", text(value.clone())), value.clone()))
            })
            .to("out");
        }),
        "merge" => boxed(|b| a(b).merge(&b.stream("b")).to("out")),
        "branch first match" => boxed(branches),
        "table source: tombstones forwarded, null key dropped, out-of-order applied" => {
            boxed(|b| table(b, "a").to("out"))
        }
        "table filter: tombstone when value leaves" => {
            boxed(|b| table(b, "a").filter(|_, value| value.len() > 1).to("out"))
        }
        "table mapValues" => boxed(|b| table(b, "a").map_values(|value| value + "!").to("out")),
        "toTable of stream" => boxed(|b| a(b).to_table("s").to("out")),
        "count: null key/value dropped; ts = max" => boxed(|b| print(&a(b).group_by_key().count("s"))),
        "reduce" => boxed(|b| grouped(b).reduce("s", |all, one| all + &one).to("out")),
        "reduce returning null deletes" => {
            boxed(|b| grouped(b).reduce("s", |all, one| (one != "D").then(|| all + &one)).to("out"))
        }
        "aggregate" => {
            boxed(|b| grouped(b).aggregate("s", || "0".to_owned(), |_, one, all| all + &one).to("out"))
        }
        "groupBy new key (repartition) count" => {
            boxed(|b| print(&a(b).group_by(|_, value| value.clone()).count("s")))
        }
        "table groupBy count: subtract then add" => {
            boxed(|b| print(&table(b, "a").group_by(first_letter).count("s")))
        }
        "table groupBy aggregate same group" => boxed(|b| {
            let grouped = table(b, "a").group_by(first_letter);
            grouped
                .aggregate(
                    "s",
                    String::new,
                    |_, one, all| format!("{all}+{one}"),
                    |_, one, all| format!("{all}-{one}"),
                )
                .to("out");
        }),
        "KTable groupBy reduce add/sub" => boxed(|b| {
            let grouped = table(b, "a")
                .group_by(|_, value| (value[..1].to_owned(), value[1..].parse::<i64>().expect("a number")));
            print(&grouped.reduce("s", |all, one| all + one, |all, one| all - one));
        }),
        "tumbling 5, grace 0"
        | "late per partition stream time, other key advances it"
        | "windowed count: null value, null key"
        | "windowed count: null key advances time?" => counted(5, 5, 0, false),
        "tumbling 5, grace 2: boundary" => counted(5, 5, 2, false),
        "hopping 10/5 grace 0" => counted(10, 5, 0, false),
        "hopping 10/5 grace 5" => counted(10, 5, 5, false),
        "stream-time by partition, not key: hopping skip" => counted(10, 10, 0, false),
        "windowed reduce ts" => boxed(|b| {
            let windowed = grouped(b).windowed_by(TimeWindows::tumbling(ms(10)).grace(ms(10)));
            print_windows(&windowed.reduce("s", |all, one| all + &one), false, time_window(10));
        }),
        "count null value advances nothing; windowed null value adds" => boxed(|b| {
            let windowed = a(b).group_by_key().windowed_by(TimeWindows::tumbling(ms(5)));
            let reduced = windowed.reduce("s", |all, one| Some(text(all) + &text(one)));
            reduced.to_stream().map(|window, value| (time_window(5)(window), value.flatten())).to("out");
        }),
        "emit on window close tumbling 5 grace 0"
        | "emit-final tumbling 5 grace 0 (clock moves)"
        | "suppress untilWindowCloses tumbling 5 grace 0"
        | "suppress tumbling: is a closed window ever told twice" => counted(5, 5, 0, true),
        "emit on window close tumbling 5 grace 2" | "suppress untilWindowCloses grace 2" => {
            counted(5, 5, 2, true)
        }
        "emit-final hopping 10/5 grace 0 (clock moves)" => counted(10, 5, 0, true),
        "suppress window order across keys/windows" => counted(5, 5, 10, true),
        "session gap 5 basic" | "session gap 5 merges three, other key" => counted_sessions(100, false),
        "session grace 0 late"
        | "session late but merges with live session"
        | "session update stream same" => counted_sessions(0, false),
        "session aggregate merge order" => boxed(|b| {
            let merged = sessions(b, 100).aggregate(
                "s",
                || "i".to_owned(),
                |_, one, all| all + &one,
                |_, one, other| format!("({one}&{other})"),
            );
            print_windows(&merged, false, session);
        }),
        "session emit final"
        | "emit-final session gap 5 (clock moves)"
        | "suppress untilWindowCloses session"
        | "suppress session boundary: other key at end+gap, then the same key extends" => {
            counted_sessions(0, true)
        }
        "inner KS-KT" => {
            boxed(|b| a(b).join_table(&table(b, "b"), |left, right| pair(left, Some(right))).to("out"))
        }
        "left KS-KT" => boxed(|b| a(b).left_join_table(&table(b, "b"), pair).to("out")),
        "repartition then join keeps ts" => boxed(|b| {
            a(b).rekey(|_, value| value.clone())
                .join_table(&table(b, "b"), |left, right| pair(left, Some(right)))
                .to("out");
        }),
        "self join 10" | "self join optimized" => boxed(|b| {
            let stream = a(b);
            stream.join("j", &stream, JoinWindows::within(ms(10)), pair).to("out");
        }),
        "outer doc example size15 grace5" => stream_join(kind, JoinWindows::within(ms(15)).grace(ms(5))),
        "inner late beyond retention" | "left default emit interval 1s" => stream_join(kind, within),
        "stream join: null key advances time?" => stream_join("left", within),
        "punctuate stream time every 10" => boxed(punctuated),
        _ if rest == "KS-KS grace 5" => stream_join(kind, within.grace(ms(5))),
        _ if rest == "KS-KS before 0 after 10" => stream_join(kind, within.before(ms(0))),
        _ if rest.starts_with("KS-KS") => stream_join(kind, within),
        _ if rest.starts_with("KT-KT") => table_join(kind),
        _ => return None,
    })
}
