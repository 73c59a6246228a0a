//! Every code a scenario file can be answered with, and what it means.
//!
//! A code never changes its meaning and is never used again for something else: people search for it. Codes from
//! T001 are errors, from T101 warnings. `tribunal explain T012` prints the explanation.

/// One kind of problem.
#[derive(Debug)]
pub struct Code {
    /// `T` and three digits.
    pub id: &'static str,
    /// What is wrong, in a few words.
    pub title: &'static str,
    /// What to know and what to do, in a few sentences.
    pub explanation: &'static str,
    /// Whether the problem can be judged from its own line. The others depend on the rest of the file, so they are
    /// not reported when part of the file could not be read.
    pub(crate) local: bool,
}

/// The code of that id, in any case.
#[must_use]
pub fn explain(id: &str) -> Option<&'static Code> {
    ALL.iter().find(|code| code.id.eq_ignore_ascii_case(id)).copied()
}

macro_rules! codes {
    ($($name:ident = $id:literal $scope:ident $title:literal: $explanation:literal;)*) => {
        $(
            #[doc = $title]
            pub const $name: &Code = &Code {
                id: $id, title: $title, explanation: $explanation, local: codes!(@$scope),
            };
        )*
        /// Every code, by id.
        pub const ALL: &[&Code] = &[$($name),*];
    };
    (@local) => { true };
    (@whole) => { false };
}

codes! {
    FILE = "T001" local "the file cannot be read":
        "A scenario is one UTF-8 text file of at most 256 KiB. Save it as UTF-8, and check its path and permissions.";
    SYNTAX = "T002" local "this is not TOML":
        "The file is not valid TOML. Frequent reasons: a string without quotes (durations and targets are strings), a \
         missing `]` or `}`, a key without a value. Every syntax error of the file is listed at once.";
    FORMAT = "T003" whole "unknown format number":
        "The first line of a scenario is `format = 1`. The number grows when an old file would be read differently; \
         this version of tribunal reads format 1.";
    MISSING = "T004" whole "a required key or table is missing":
        "The table named in the message needs this key. The help shows a line that would do.";
    UNKNOWN_KEY = "T005" local "unknown key or table":
        "Nothing in the format has this name here. Keys are never ignored, because a misspelt fault is a fault that \
         does not happen. Kafka's own settings stand in `config = { ... }` of the cluster, a topic, a producer or a \
         consumer.";
    NOT_BUILT = "T006" local "part of the format, but not built yet":
        "The format defines this, and this version of tribunal cannot do it. It is refused rather than ignored, since \
         a verdict about something that did not happen would be worthless. Remove it or wait for a version that has it.";
    WRONG_TYPE = "T007" local "a value of the wrong type":
        "The key takes another type of value: text stands in quotes, lists in brackets, tables in braces.";
    BARE_NUMBER = "T008" local "a number without a unit":
        "Every time, size and rate carries its unit, so that nobody has to guess: `\"500ms\"`, `\"2KiB\"`, `\"50/s\"`. \
         Only Kafka's own settings are bare numbers, because their names say the unit (`linger.ms`).";
    BAD_QUANTITY = "T009" local "not a quantity":
        "Durations: ns, us, ms, s, m, h. Sizes: B, kB, KiB, MB, MiB, GB, GiB. Rates: a number per s, m or h. Decimals \
         use a point. A range has two dots: `\"1ms..4ms\"`.";
    BAD_RANGE = "T010" local "out of bounds":
        "The value is readable but not allowed: a range that ends before it starts, a zero where something has to \
         happen, or a number beyond what a simulation can do.";
    DUPLICATE = "T011" local "named twice":
        "Each key stands once in its table and each table once in the file. Objects (topics, producers, faults) are \
         named by their table, so two of one name would be one too many.";
    UNKNOWN_WORD = "T012" local "unknown word":
        "The key takes one of a fixed list of words. The message or the help lists them.";
    UNKNOWN_NAME = "T013" whole "nothing has this name":
        "A topic, producer, consumer or fault is mentioned that the file does not define.";
    IMPOSSIBLE_TARGET = "T014" whole "a target that cannot exist":
        "The target can never be found in this cluster, whatever happens: a broker beyond the number of brokers, a \
         partition beyond the topic's partitions. Brokers are numbered from 1, partitions from 0.";
    BAD_TARGET = "T015" local "not a target":
        "Targets: `broker 2`, `controller`, `all-brokers`, `leader(orders/0)`, `followers(orders/0)`, \
         `any-follower(orders/0)`, `isr(orders/0)`, `coordinator(GROUP)`, `transaction-coordinator(PRODUCER)`, `producer NAME`, `consumer NAME`, \
         `any(SET)` (one of them that runs), `rest` (side-b of a partition \
         only), `link(A, B)` (slow-link and stall-connections only), `disk(...)` of brokers (actions on disks only), or a list of them. They are resolved when the fault fires.";
    BAD_EXPRESSION = "T016" local "not an expression":
        "An expression compares values: `time >= 10s and unreplicated(orders/0) >= 20`. Operators: < <= == != >= >, \
         and, or, not, parentheses. Windows in expectations: `outside faults`, `during FAULT`, `of PRODUCER`.";
    EXPRESSION_TYPE = "T017" local "values that cannot be compared":
        "Durations compare with durations (`40ms`), counts with plain numbers (`20`), shares with percentages (`5%`).";
    NOT_IN_TRIGGER = "T018" local "not known while the run goes on":
        "A trigger can only use what the cluster knows at that moment: time, sent, acked, isr, unreplicated, epoch, \
         truncated. Losses, percentiles and outages are known at the end, and belong in `expect`.";
    BAD_EXPECTATION = "T019" local "not an expectation":
        "`that` is one of: `holds GUARANTEE`, `breaks GUARANTEE in some seed`, `breaks GUARANTEE in every seed`, \
         `may break GUARANTEE`, `happens EXPRESSION`, or an expression.";
    BAD_ON = "T020" whole "`on` does not fit the matrix":
        "`on = { axis = value }` or `on = { axis = [values] }` names an axis of [matrix] and some of its values, and \
         restricts the expectation to the variants that have them.";
    BAD_MATRIX = "T021" local "a mistake in the matrix":
        "[matrix] holds lists: `acks = [\"1\", \"all\"]`. One variant is run for each combination. `skip` and `only` are \
         lists of tables that name axes and values; [matrix.set.AXIS] has one table per value of that axis.";
    BAD_REFERENCE = "T022" local "a `${...}` that leads nowhere":
        "`\"${acks}\"` stands for the value of the matrix axis `acks` and must be the whole string. It works in \
         [cluster], [topic], [producer], [consumer] and [fault].";
    UNKNOWN_SETTING = "T023" local "unknown Kafka setting":
        "The name is not a Kafka setting of this scope, or not one tribunal knows.";
    WRONG_SCOPE = "T024" local "a Kafka setting in the wrong table":
        "Broker settings belong in [cluster], topic settings in [topic.X], producer settings in [producer.X], \
         consumer settings in [consumer.X].";
    BAD_SETTING = "T025" local "a Kafka setting with a bad value":
        "The value has the wrong type, is out of Kafka's bounds, or is one that Kafka's own client refuses. \
         Variables and providers (`${env:NAME}`) are not looked up: a run must be the same everywhere.";
    IMPOSSIBLE_REPLICATION = "T026" whole "more replicas than brokers":
        "Each replica of a partition needs a broker of its own, so a topic's replication cannot exceed the number of \
         brokers.";
    BAD_NAME = "T027" local "not a name":
        "Topics follow Kafka's rules. Producers, consumers, faults and axes are named with letters, digits, `-` and \
         `_`. Each client has a machine of its own, named after its table and its number (`checkout-0`), and no two machines \
         have one name.";
    NEVER_FIRES = "T028" whole "a fault that cannot happen":
        "The fault's moment lies at or after the end of `run.duration`. Faults happen under load; at the end of the \
         duration everything heals.";
    BAD_FAULT = "T029" local "a fault whose keys do not fit together":
        "A fault has exactly one trigger (`at`, `when`, `after` or `every`), an action with the keys of that action, or \
         `pick` with several of them. `from`, `until` and `times` go with `every`.";
    BAD_GROUP = "T030" local "a consumer group whose keys do not fit together":
        "`[consumer.NAME]` with `members = 6` is a consumer group: its members share the partitions. Its keys are `group` \
         (its id, by default the table's name), `work` (time to process a record) and `commit`. Without `members` it is one \
         client without a group that reads every partition, and these keys mean nothing.";
    BAD_FILE = "T031" local "a file that is named cannot be used":
        "`include` and `properties-file` name files relative to the file that names them: `\"lib/cluster-3.toml\"`, with `/` and \
         never from the root, so that a scenario runs wherever it is copied. A scenario and all its files together are at most \
         256 KiB and 64 files, and no file includes itself. A report carries all of them, and needs none to run again.";
    BAD_PROPERTIES = "T032" local "not a line of a properties file":
        "Java's format: `name=value`, comments start with `#` or `!`, a backslash at the end of a line goes on in the next. \
         `\\n`, `\\t` and `\\u0041` are characters, and a backslash before any other character means that character.";
    BAD_TRANSACTION = "T033" local "transactions whose keys do not fit together":
        "A producer writes in transactions with `transaction = { records = \"1..10\" }`. A consumer group with `to` writes a record for \
         each that it has read, and with commit = \"transaction\" both in one transaction. Each client adds its number to \
         the `transactional.id`, unless `same-id = true`: then they take it from each other.";
    NO_LOAD = "T101" whole "nothing is produced":
        "Without a producer no record is written, and most guarantees end as `not tested`.";
    MIN_INSYNC_UNUSED = "T102" whole "min.insync.replicas protects no write":
        "Kafka refuses writes for want of replicas in sync only with acks=all. With acks=0 and acks=1 it takes them, and they \
         can be lost; readers get nothing new until enough replicas are in sync again.";
    MIN_INSYNC_TOO_HIGH = "T103" whole "min.insync.replicas is above the number of replicas":
        "Kafka counts at most the number of replicas: writes with acks=all succeed while every replica is in sync, and stop \
         when one leaves the ISR.";
    MIN_INSYNC_ALL = "T104" whole "one slow or dead broker stops all writes":
        "min.insync.replicas equals the number of replicas, so writes with acks=all stop as soon as one replica leaves \
         the ISR. Usual is three replicas, two of which have to be in sync. With two replicas, min.insync.replicas=1 keeps writes \
         going as well, but then an acknowledged record may be on one broker only, and is lost with it.";
    UNUSED_TOPIC = "T106" whole "a topic nobody uses":
        "No producer writes to the topic and no consumer reads it.";
    TOO_LONG_FAULT = "T107" whole "a fault that outlasts the run":
        "At the end of `run.duration` every fault heals, so the part beyond it does not happen.";
    NO_EFFECT = "T108" local "a setting without effect in the simulator":
        "Settings of a process (addresses, serializers, encryption, metrics) are accepted and change nothing here. A properties \
         file may have those of the program and its plugins, too.";
    KAFKA_REFUSES = "T109" local "settings that no Kafka works with":
        "Apache Kafka does not start with these settings, or can do nothing with them. The scenario runs all the same, and shows \
         what nobody will see: change the setting first. The help says what Kafka asks for.";
    OTHER_NAME = "T110" local "a setting with a name that is not Kafka's":
        "librdkafka, and the clients made of it, have names of their own for some settings; Spring and Connect put a prefix before \
         Kafka's. They are read as Kafka's. With librdkafka's names come its defaults: without enable.idempotence=true it may store \
         a record twice.";
    BROKERS_REFUSE = "T111" whole "clients that brokers refuse":
        "Each setting is right for itself, and the brokers refuse what the client sends: a record without a key in a compacted \
         topic (INVALID_RECORD), one that is too large (MESSAGE_TOO_LARGE), a session that is too short or too long \
         (INVALID_SESSION_TIMEOUT), a group while the topic of committed offsets cannot be created, or a topic whose name is taken. \
         Such a scenario tests nothing.";
    NEVER_FLUSHED = "T112" whole "a time to sync logs that no broker looks at":
        "flush.ms and log.flush.interval.ms say after what time a log is synced to its disk. Brokers look for such logs every \
         log.flush.scheduler.interval.ms, and by default that is never, in Kafka too. flush.messages needs no look.";
    UNUSED_AXIS = "T113" local "an axis of the matrix that changes nothing":
        "A variant takes the value of an axis where `\"${axis}\"` stands, and what [matrix.set.AXIS] has for it. Without either all \
         its variants are the same, and comparing them says nothing.";
    HASTY_RESTART = "T114" whole "a rolling restart that stops the next broker before the last one is back":
        "A broker that is restarted is let back in only when its old session is over, however soon its process runs again: after \
         broker.heartbeat.interval.ms and broker.session.timeout.ms, 11 s with the defaults. With a shorter `stagger` several \
         brokers are away at once, and writes stop. If that is meant, make `stagger` shorter than `for`.";
    TIGHT_LIMIT = "T115" whole "a timeout or size that may be too small for ordinary work":
        "A request may need more than the setting gives it: round trips, syncs, the wait for replicas, the time for which a \
         fetch is held, or more bytes. Kafka takes the value, and may then get nowhere. The scenario runs, and the setting allows what it \
         holds up.";
    UNLIKE_REAL_DATA = "T116" whole "compression compared with values that shrink to next to nothing":
        "Values are filled with one byte, so every codec makes them far smaller than real data, and variants with compression look \
         better than they are. Say with `compresses-to` how much is left of yours: Kafka's producer reports it as compression-rate-avg.";
    RTO_OF_READERS = "T117" whole "a bound on the recovery time of a fault that only hits consumers":
        "`rto` is the time until writes go on, and those do not wait for consumers: the bound is met however long nobody reads. \
         Bound `max(end-to-end)` or `max(lag(GROUP))` instead.";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_unique_and_ascending() {
        assert!(ALL.windows(2).all(|pair| pair[0].id < pair[1].id));
    }

    #[test]
    fn a_code_is_found_in_any_case() {
        assert_eq!(explain("t012").map(|code| code.id), Some("T012"));
        assert!(explain("T999").is_none());
    }
}
