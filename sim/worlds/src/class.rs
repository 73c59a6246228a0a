//! What a world promises, and the limits on its faults that keep it inside that promise.

use crate::draw::Draw;

/// A cause that may allow a violation in a world.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Accepted {
    /// This setting, whatever its value.
    Setting(&'static str),
    /// This setting with this value.
    Value(&'static str, &'static str),
    /// The settings whose names begin so.
    Settings(&'static str),
    /// This action of a fault.
    Action(&'static str),
    /// The fault with this name.
    Fault(&'static str),
    /// The loss of this site.
    SiteLoss(&'static str),
    /// The restart of a producer.
    ProducerRestart,
    /// A sequence of events in which no setting has a part, and whose description begins so.
    Events(&'static str),
}

/// What no setting of Kafka prevents: a guarantee, and the cause of its violation.
pub(crate) const NEVER_PROMISED: [(&str, Accepted); 11] = [
    // A request can arrive after its client has given it up.
    ("order-per-partition", Accepted::ProducerRestart),
    ("commits-never-regress", Accepted::Setting("request.timeout.ms")),
    ("commits-never-regress", Accepted::Setting("socket.timeout.ms")),
    ("acknowledged-commit-survives", Accepted::Setting("request.timeout.ms")),
    ("acknowledged-commit-survives", Accepted::Setting("socket.timeout.ms")),
    // The Java producer has bugs in its sequence numbers.
    ("no-duplicates", Accepted::Events("Kafka's bug ")),
    ("order-per-partition", Accepted::Events("Kafka's bug ")),
    ("recovers", Accepted::Events("Kafka's bug ")),
    // A group waits while every replica of its offsets is down.
    ("groups-progress", Accepted::Value("offsets.topic.replication.factor", "3")),
    ("groups-progress", Accepted::Value("offsets.topic.replication.factor", "5")),
    // A fault can hold up a member's work, or its commit, for longer than `max.poll.interval.ms`.
    ("groups-progress", Accepted::Settings("max.poll.")),
];

/// What a world promises.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Class {
    /// Safe settings, and faults that Kafka promises to survive.
    Safe,
    /// Safe settings, and no fault.
    Calm,
    /// Safe settings, and one broker whose disk corrupts or loses data.
    RareHardware,
    /// One setting is not safe.
    Weakened(Weakness),
    /// The user's settings, and faults that safe settings survive.
    Own,
}

/// The one thing that is not safe in a world.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Weakness {
    /// `acks=0`
    NoAcks,
    /// `acks=1`
    LeaderAck,
    /// `enable.idempotence=false`
    NoIdempotence,
    /// `min.insync.replicas=1`
    OneInSync,
    /// `unclean.leader.election.enable=true`
    UncleanElection,
    /// Any number of brokers lose power, and none flushes.
    NoFlush,
    /// A short `retention.ms`.
    Retention,
    /// A group commits records that it has not processed.
    EarlyCommit,
}

/// How the faults of a world are kept from destroying committed records.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Durability {
    /// Brokers flush every write, so any of them may lose power.
    Flushed,
    /// No broker loses power, so any of them may crash.
    Powered,
    /// Fewer brokers than `min.insync.replicas` lose data, and no other shuts down uncleanly (KIP-966).
    FewLosses,
    /// They are not.
    Unlimited,
}

impl Class {
    pub(crate) fn draw(draw: &mut Draw) -> Class {
        let weakness = draw.one(&Weakness::ALL);
        draw.weighted(&[
            (80, Class::Safe),
            (2, Class::Calm),
            (8, Class::RareHardware),
            (10, Class::Weakened(weakness)),
        ])
    }

    /// Its name in results.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Class::Safe => "safe",
            Class::Calm => "without faults",
            Class::RareHardware => "with faulty hardware",
            Class::Weakened(_) => "with one weak setting",
            Class::Own => "with your settings",
        }
    }

    pub(crate) fn hypothesis(self) -> String {
        match self {
            Class::Safe => "With safe settings, these faults lose nothing.".to_owned(),
            Class::Calm => "Without faults, nothing is lost and no leader changes.".to_owned(),
            Class::RareHardware => {
                "With safe settings, only the faults of one disk can explain a violation.".to_owned()
            }
            Class::Weakened(weakness) => format!("Only {} can explain a violation.", weakness.words()),
            Class::Own => "With these settings, ordinary failures lose nothing.".to_owned(),
        }
    }

    pub(crate) fn durability(self, draw: &mut Draw) -> Durability {
        match self {
            Class::RareHardware | Class::Weakened(Weakness::OneInSync) => Durability::FewLosses,
            Class::Weakened(Weakness::NoFlush) => Durability::Unlimited,
            Class::Own => draw.one(&[Durability::Powered, Durability::FewLosses]),
            _ => draw.weighted(&[
                (2, Durability::Flushed),
                (2, Durability::Powered),
                (1, Durability::FewLosses),
            ]),
        }
    }
}

impl Weakness {
    const ALL: [Weakness; 8] = [
        Weakness::NoAcks,
        Weakness::LeaderAck,
        Weakness::NoIdempotence,
        Weakness::OneInSync,
        Weakness::UncleanElection,
        Weakness::NoFlush,
        Weakness::Retention,
        Weakness::EarlyCommit,
    ];

    fn words(self) -> &'static str {
        match self {
            Weakness::NoAcks => "acks=0",
            Weakness::LeaderAck => "acks=1",
            Weakness::NoIdempotence => "enable.idempotence=false",
            Weakness::OneInSync => "min.insync.replicas=1",
            Weakness::UncleanElection => "unclean.leader.election.enable=true",
            Weakness::NoFlush => "the absence of flushes",
            Weakness::Retention => "retention.ms",
            Weakness::EarlyCommit => "a commit before processing",
        }
    }

    /// The settings by which a verdict names it. Idempotence requires `acks=all`.
    pub(crate) fn settings(self) -> &'static [Accepted] {
        const IN_FLIGHT: Accepted = Accepted::Setting("max.in.flight.requests.per.connection");
        match self {
            Weakness::NoAcks => {
                &[Accepted::Value("acks", "0"), Accepted::Value("enable.idempotence", "false"), IN_FLIGHT]
            }
            Weakness::LeaderAck => {
                &[Accepted::Value("acks", "1"), Accepted::Value("enable.idempotence", "false"), IN_FLIGHT]
            }
            Weakness::NoIdempotence => &[Accepted::Value("enable.idempotence", "false"), IN_FLIGHT],
            Weakness::OneInSync => &[Accepted::Value("min.insync.replicas", "1")],
            Weakness::UncleanElection => &[Accepted::Value("unclean.leader.election.enable", "true")],
            Weakness::NoFlush => &[Accepted::Settings("flush."), Accepted::Settings("log.flush.interval.")],
            Weakness::Retention => {
                &[Accepted::Setting("retention.ms"), Accepted::Setting("message.timestamp.type")]
            }
            Weakness::EarlyCommit => &[
                Accepted::Value("commit", "before-processing"),
                Accepted::Value("commit", "auto-async"),
                Accepted::Value("enable.auto.commit", "true"),
            ],
        }
    }
}
