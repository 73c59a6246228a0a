//! The result of `tribunal swarm`: the data of `swarm.json`, and the sentences that the page and the terminal share.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::artifact::Outcome;
use crate::format;

/// The version of `swarm.json`.
pub const FORMAT: u32 = 1;

/// A swarm that has ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Swarm {
    /// [`FORMAT`].
    pub format: u32,
    /// The build. Another one may draw other worlds from the same numbers.
    pub engine_version: String,
    /// The number of the first world.
    pub first: u64,
    /// The number of the last one.
    pub last: u64,
    /// The options that all worlds were drawn with, as a command line has them.
    pub options: Vec<String>,
    /// What the reader should know about these options, in sentences.
    pub notes: Vec<String>,
    /// With the user's settings, the sentences about what was simulated and what was assumed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub basis: Option<String>,
    /// Whether it was interrupted.
    pub partial: bool,
    /// The worlds that ran.
    pub worlds: u64,
    /// How many of them each class has.
    pub classes: Vec<(String, u64)>,
    /// How often a fault fired.
    pub faults: u64,
    /// Virtual time, in nanoseconds.
    pub simulated_ns: u64,
    /// A hash over the events of all worlds, in hexadecimal.
    pub hash: String,
    /// The groups of findings, the gravest first.
    pub findings: Vec<Finding>,
    /// With the user's settings, the worst outage. It is no finding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outage: Option<Outage>,
    /// Worlds without a finding that tested nothing, or left a guarantee undecided, by their reason.
    pub open: Vec<(String, Worlds)>,
    /// The states of a cluster that are told apart.
    pub states: Vec<String>,
    /// For each action of a fault, the number of worlds in which it began in each state.
    pub coverage: Vec<(String, Vec<u64>)>,
}

/// Some worlds.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Worlds {
    /// How many.
    pub count: u64,
    /// The numbers of the first ten.
    pub first: Vec<u64>,
}

/// What kind of finding it is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// A bug in Tribunal ended the run.
    Panic,
    /// A guarantee is violated although the settings promise it.
    Broken,
    /// A guarantee is violated for a reason that the world was not drawn with.
    Allowed,
    /// A watchdog reports something.
    Slow,
}

/// The worlds whose gravest finding is the same.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Finding {
    /// Its kind.
    pub verdict: Verdict,
    /// The guarantee and the settings that allow its violation, the watchdog, or the message of the panic.
    pub name: String,
    /// The worlds that have it.
    pub worlds: Worlds,
    /// The one with the fewest faults.
    pub world: u64,
    /// What happened in that one.
    pub example: String,
    /// The other findings of these worlds.
    pub also: Vec<String>,
    /// What was left of that world after shrinking.
    pub small: Option<Small>,
}

/// The longest time in which a partition acknowledged no write, although enough brokers and controllers could reach each other.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Outage {
    /// Its length, in nanoseconds.
    pub length_ns: u64,
    /// Its world.
    pub world: u64,
    /// Where, when and during which faults it was, in a sentence.
    pub example: String,
    /// The longest outage however many machines were down, in nanoseconds.
    pub overall_ns: u64,
    /// The world of that one.
    pub overall_world: u64,
    /// What was left of `world` after shrinking.
    pub small: Option<Small>,
}

impl Outage {
    /// Both lengths, in a sentence.
    #[must_use]
    pub fn in_words(&self) -> String {
        let [own, overall] =
            [self.length_ns, self.overall_ns].map(|nanos| format::time(Duration::from_nanos(nanos)));
        let more = (own != overall)
            .then(|| format!(", and for up to {overall} otherwise (world {})", self.overall_world));
        format!(
            "Writes stopped for up to {own} while enough brokers, controllers and producers could reach each other{}.",
            more.unwrap_or_default()
        )
    }
}

/// A small scenario with a finding or an outage.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Small {
    /// The directory with `scenario.toml` and its `report.html`, relative to the swarm's.
    pub directory: String,
    /// What it has: `2 faults, 3 brokers, ...`.
    pub size: String,
    /// Its text.
    pub scenario: String,
}

impl Verdict {
    /// Its word.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Verdict::Panic => "panic",
            Verdict::Broken => "broken",
            Verdict::Allowed => "allowed",
            Verdict::Slow => "slow",
        }
    }

    /// The outcome whose color and symbol it has.
    #[must_use]
    pub fn outcome(self) -> Outcome {
        match self {
            Verdict::Panic | Verdict::Broken => Outcome::Broken,
            Verdict::Allowed | Verdict::Slow => Outcome::Allowed,
        }
    }
}

impl Worlds {
    /// `12 worlds: 3, 17, ...`
    #[must_use]
    pub fn in_words(&self) -> String {
        let more = (self.count > self.first.len() as u64).then(|| "...".to_owned());
        let numbers: Vec<String> = self.first.iter().map(u64::to_string).chain(more).collect();
        format!("{}: {}", format::plural(self.count, "world"), numbers.join(", "))
    }
}

impl Swarm {
    /// `Worlds 1..100`, with the options.
    #[must_use]
    pub fn title(&self) -> String {
        [format!("Worlds {}..{}", self.first, self.last)]
            .iter()
            .chain(&self.options)
            .cloned()
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// The command that writes the scenario of a world.
    #[must_use]
    pub fn print_command(&self, world: u64) -> String {
        let options: String = self.options.iter().map(|option| format!(" {option}")).collect();
        format!("tribunal swarm --print {world}{options} > world-{world}.toml")
    }

    /// The worlds that had no finding and decided everything.
    fn held(&self) -> u64 {
        let others =
            self.findings.iter().map(|it| &it.worlds).chain(self.open.iter().map(|(_, worlds)| worlds));
        self.worlds.saturating_sub(format::total(others.map(|worlds| worlds.count)))
    }

    /// The outcome, its word, and a sentence.
    #[must_use]
    pub fn headline(&self) -> (Outcome, String, String) {
        let worlds = format::plural(self.worlds, "world");
        let partial = if self.partial { " The swarm was interrupted." } else { "" };
        let (outcome, word, sentence) = match self.findings.first() {
            Some(gravest) => {
                let found = format::count(format::total(self.findings.iter().map(|it| it.worlds.count)));
                let findings = format::plural(self.findings.len() as u64, "finding");
                (
                    gravest.verdict.outcome(),
                    gravest.verdict.word(),
                    format!("{findings} in {found} of {worlds}."),
                )
            }
            None if self.held() == 0 => {
                (Outcome::NotTested, "not tested", format!("None of {worlds} decided every guarantee."))
            }
            None => {
                let rate = format::rule_of_three(self.held());
                let bound =
                    format!("Among worlds like these, the share with a finding is {rate} (95 % confidence).");
                (Outcome::Held, "held", format!("No finding in {worlds}. {bound}"))
            }
        };
        let outage = self.outage.as_ref().map(|outage| format!(" {}", outage.in_words())).unwrap_or_default();
        let basis = self.basis.as_ref().map(|basis| format!(" {basis}")).unwrap_or_default();
        (
            outcome,
            format!("{} {}", outcome.glyph(), word.to_uppercase()),
            format!("{sentence}{partial}{outage}{basis}"),
        )
    }

    /// What ran, in a sentence.
    #[must_use]
    pub fn extent(&self) -> String {
        let classes: Vec<String> =
            self.classes.iter().map(|(class, count)| format!("{} {class}", format::count(*count))).collect();
        let (faults, time) =
            (format::plural(self.faults, "fault"), format::count(self.simulated_ns / 1_000_000_000));
        format!("{}; {faults} in {time} s of virtual time", classes.join(", "))
    }

    /// How much of the table of faults and states was reached, in a sentence.
    #[must_use]
    pub fn reach(&self) -> String {
        let cells = || self.coverage.iter().flat_map(|(_, worlds)| worlds);
        let reached = cells().filter(|worlds| **worlds > 0).count();
        format!("{reached} of {} combinations of a fault and a state of the cluster", cells().count())
    }
}
