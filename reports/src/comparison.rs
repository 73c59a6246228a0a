//! Variants against each other: which one to take, and at what price.
//!
//! The first thing in which they differ decides: records lost, records without exactly one result, torn transactions, records
//! stored twice, records skipped by groups, sends that failed, writes that heap up, readers that are too slow, members of groups that were stopped, the
//! longest outage, the longest wait of readers. What all variants do alike is no reason to take one, but harm that the best one
//! does, too, is told.

use crate::artifact::{
    Figures, GuaranteeVerdict, Outcome, Percentiles, Refusal, RunArtifact, Setting, Variant,
};
use crate::backlog::{backlog, gets_through, heaped_up};
use crate::variant::{FIRST_QUESTION, choice, end_to_end, outage};
use crate::{format, readers};
use std::cmp::Reverse;

/// The one that tells of records that consumer groups skipped.
pub(crate) const SKIPPED: &str = "at-least-once-processing";
/// The one that counts the results of records.
const EXACTLY_ONCE: &str = "exactly-once-processing";
/// The one that tells whether transactions count whole.
pub(crate) const ATOMIC: &str = "transactions-atomic";
/// The one that tells of records that are stored twice.
const ONCE: &str = "no-duplicates";
/// From this share of sends on, in thousandths, it counts that they fail.
pub(crate) const FAILED_MIN: u64 = 10;
/// Variants that a sentence names besides the best one.
const NAMED_MAX: usize = 3;

/// Which variant to take.
pub(crate) struct Comparison {
    /// `Use acks=all: it lost nothing in 40 runs.`
    pub(crate) sentence: String,
    /// `acks=1 lost records in 12 of 40 runs, 18 in total.`
    pub(crate) others: String,
    /// `Produce latency compared with acks=1: p50 +2.20 ms, p99 +3.70 ms.` Empty if nothing was measured.
    pub(crate) price: String,
    /// Whether nothing went wrong with it.
    pub(crate) is_clean: bool,
}

/// The sends that failed, or whose end nobody knows, in thousandths.
pub(crate) fn failed_share(figures: &Figures) -> u64 {
    let (failed, all) = failed_of(figures);
    let share = (u128::from(failed) * 1_000).checked_div(u128::from(all)).unwrap_or(0);
    u64::try_from(share).unwrap_or(u64::MAX)
}

/// The sends that failed, or whose end nobody knows, and all there were.
pub(crate) fn failed_of(figures: &Figures) -> (u64, u64) {
    let failed = format::total([figures.failed, figures.unknown]);
    (failed, format::total([figures.acked, failed]))
}

/// Why most sends failed. While a partition has too few replicas its producers also see leaders move: of reasons that are
/// about as frequent, the one with a setting explains the others.
pub(crate) fn main_refusal(figures: &Figures) -> Option<&Refusal> {
    let first = figures.refusals.first()?;
    let explains = |refusal: &&Refusal| refusal.why.contains("min.insync.replicas=");
    Some(figures.refusals.iter().filter(|one| one.sends >= first.sends / 2).find(explains).unwrap_or(first))
}

/// `: NOT_ENOUGH_REPLICAS`. Artifacts of all versions store [`Refusal::UNTIL_THE_END`], so it is reworded only when it is shown.
pub(crate) fn because(refusal: &Refusal) -> String {
    match refusal.why.as_str() {
        Refusal::UNTIL_THE_END => ": no response before the run ended".to_owned(),
        why => format!(": {why}"),
    }
}

/// Whether records are only gone because they were old or many: that is what was asked for.
pub(crate) fn by_retention(verdict: &GuaranteeVerdict) -> bool {
    verdict.allowed_by.as_deref().is_some_and(are_of_retention)
}

/// Whether settings that allow something, joined by `, `, are those of retention and no others.
#[must_use]
pub fn are_of_retention(settings: &str) -> bool {
    settings.split(", ").all(|one| one.starts_with("retention."))
}

/// Whether an outage, in nanoseconds, is so much longer than another that it matters.
#[must_use]
pub fn much_longer(outage: u64, than: u64) -> bool {
    outage / 3 >= than / 2 && outage.saturating_sub(than) >= 3_000_000_000
}

/// A thing in which variants differ: smaller is better, and two values on one side of the step are alike.
struct Measure {
    /// The guarantee that it counts the cases of, if it does.
    guarantee: Option<&'static str>,
    value: fn(&Variant) -> u64,
    differ: fn(u64, u64) -> bool,
    says: fn(&Variant) -> String,
    /// The setting that decided the value, where no verdict names it.
    decided_by: fn(&Variant) -> Option<&str>,
    /// Whether what is better costs producers something.
    has_price: bool,
    /// Whether the sentence ends with the sends that failed, where so many did that it counts.
    names_failed: bool,
    /// Whether the value is zero if all is well.
    is_harm: bool,
}

const MEASURES: &[Measure] = &[
    Measure {
        guarantee: Some(FIRST_QUESTION),
        value: lost_records,
        differ: |best, worst| best == 0 && worst > 0,
        says: lost,
        decided_by: |_| None,
        has_price: true,
        names_failed: true,
        is_harm: true,
    },
    Measure {
        guarantee: Some(EXACTLY_ONCE),
        value: |variant| cases(variant, EXACTLY_ONCE),
        differ: |best, worst| best == 0 && worst > 0,
        says: |variant| {
            let held = "wrote exactly one output record per input record";
            tells(variant, EXACTLY_ONCE, held, "had duplicate or missing output", for_records)
        },
        decided_by: |_| None,
        has_price: true,
        names_failed: false,
        is_harm: true,
    },
    Measure {
        guarantee: Some(ATOMIC),
        value: |variant| cases(variant, ATOMIC),
        differ: |best, worst| best == 0 && worst > 0,
        says: |variant| {
            tells(variant, ATOMIC, "kept transactions atomic", "broke transaction atomicity", for_records)
        },
        decided_by: |_| None,
        has_price: true,
        names_failed: false,
        is_harm: true,
    },
    Measure {
        guarantee: Some(ONCE),
        value: |variant| cases(variant, ONCE),
        differ: |best, worst| best == 0 && worst > 0,
        says: |variant| tells(variant, ONCE, "wrote no duplicates", "wrote duplicates", format::count),
        decided_by: |_| None,
        has_price: true,
        names_failed: false,
        is_harm: true,
    },
    Measure {
        guarantee: Some(SKIPPED),
        value: |variant| cases(variant, SKIPPED),
        differ: |best, worst| best == 0 && worst > 0,
        says: |variant| tells(variant, SKIPPED, "skipped nothing", "skipped records", format::count),
        decided_by: |_| None,
        has_price: false,
        names_failed: false,
        is_harm: true,
    },
    Measure {
        guarantee: None,
        value: |variant| failed_share(&variant.figures),
        differ: |best, worst| best < FAILED_MIN && worst >= FAILED_MIN,
        says: failed,
        decided_by: |_| None,
        has_price: true,
        names_failed: false,
        is_harm: true,
    },
    Measure {
        guarantee: None,
        value: backlog,
        differ: |best, worst| best == 0 && worst > 0,
        says: gets_through,
        decided_by: |_| None,
        has_price: true,
        names_failed: false,
        is_harm: true,
    },
    Measure {
        guarantee: None,
        value: behind,
        differ: |best, worst| best == 0 && worst > 0,
        says: |variant| match behind(variant) {
            0 => "kept up with the producers".to_owned(),
            _ if is_overtaken(variant) => {
                "fell so far behind that retention deleted unread records".to_owned()
            }
            records => format!("fell {} behind", format::plural(records, "record")),
        },
        decided_by: |_| None,
        has_price: false,
        names_failed: false,
        is_harm: true,
    },
    Measure {
        guarantee: None,
        value: |variant| stopped(variant).into(),
        // A difference of less than one percent is one of the seeds.
        differ: |best, worst| worst >= best.saturating_add(10_000).max(best.saturating_mul(3) / 2),
        says: |variant| match stopped(variant) {
            0 => "never blocked its consumers".to_owned(),
            share => format!("blocked its consumers {} of the time", format::millionths(share)),
        },
        decided_by: |_| None,
        has_price: false,
        names_failed: false,
        is_harm: false,
    },
    Measure {
        guarantee: None,
        value: outage,
        differ: |best, worst| much_longer(worst, best),
        says: |variant| format!("had a longest write outage of {}", format::duration(outage(variant))),
        decided_by: |_| None,
        has_price: true,
        names_failed: false,
        is_harm: false,
    },
    Measure {
        guarantee: None,
        value: read_wait,
        differ: |best, worst| much_longer(worst, best),
        says: |variant| {
            let is_cut = readers::wait(variant).is_some_and(|wait| wait.ends_with_the_load);
            let when = if is_cut { " during the load" } else { "" };
            format!("kept consumers waiting for up to {}{when}", format::duration(read_wait(variant)))
        },
        decided_by: |variant| readers::wait(variant)?.setting,
        has_price: false,
        names_failed: false,
        is_harm: false,
    },
];

/// The first measure in which variants differ, and the best of them by it.
struct Decision<'a> {
    artifact: &'a RunArtifact,
    /// Of the measure, in [`MEASURES`].
    place: usize,
    measure: &'static Measure,
    /// All that there are to choose from.
    variants: Vec<&'a Variant>,
    best: &'a Variant,
    /// Those that are worse by the measure. The neighbour comes first: the step that a reader thinks about.
    others: Vec<&'a Variant>,
}

/// Compares the variants; `None` if there is one, or if they do not differ in anything that matters.
pub(crate) fn compare(artifact: &RunArtifact) -> Option<Comparison> {
    let decision = (0..MEASURES.len()).find_map(|place| Decision::by(artifact, place))?;
    (!decision.would_mislead()).then(|| Comparison {
        sentence: decision.sentence(),
        others: format!("{}{}.{}", decision.of_the_others(), decision.dearer(), decision.but()),
        price: decision.price(),
        is_clean: decision.is_clean(),
    })
}

impl<'a> Decision<'a> {
    /// `None` if this measure gives nothing to choose by.
    fn by(artifact: &'a RunArtifact, place: usize) -> Option<Decision<'a>> {
        let measure = &MEASURES[place];
        let mut variants = choices(artifact, measure);
        variants.retain(|variant| !evades(artifact, variant));
        if !measure.names_failed && wants_every_record(artifact) {
            // Whoever wants to keep every record is not told to take what promises less, however fast it is.
            let least = variants.iter().map(|variant| risk(variant)).min().unwrap_or(0);
            variants.retain(|variant| risk(variant) <= least.max(MILD));
        }
        let least = variants.iter().map(|variant| (measure.value)(variant)).min()?;
        let worse_than =
            |good| variants.iter().copied().filter(move |one| (measure.differ)(good, (measure.value)(one)));
        // What a setting allows that all of them have is chance, and nothing to choose by.
        worse_than(least).find(|variant| is_of_choice(artifact, measure, variant))?;
        let best = *variants.iter().min_by_key(|variant| rank((measure, least), artifact, variant))?;
        let mut others: Vec<&Variant> = worse_than((measure.value)(best)).collect();
        others.sort_by_key(|variant| Reverse(p50(variant)));
        Some(Decision { artifact, place, measure, variants, best, others })
    }

    /// The best one with each of the faults that the matrix has.
    fn with_any_fault(&self) -> impl Iterator<Item = &'a Variant> {
        self.artifact.variants.iter().filter(|variant| choice(variant) == choice(self.best))
    }

    /// The harm that the best one does, each with the place of its measure.
    fn harms(&self) -> impl Iterator<Item = (usize, &'static Measure)> {
        MEASURES.iter().enumerate().filter(|(_, one)| one.is_harm && (one.differ)(0, (one.value)(self.best)))
    }

    /// Whether another variant does much less of this harm than the best one.
    fn is_worse_in(&self, harm: &Measure) -> bool {
        self.variants.iter().any(|one| (harm.value)(one) < (harm.value)(self.best) / 2)
    }

    /// Whether the best one only looks so, or something else has to be said first.
    fn would_mislead(&self) -> bool {
        let Decision { measure, variants, best, .. } = self;
        // Whoever asks about the rest wants to know first that records were lost with all of them, or may be.
        let may_lose = |variant: &Variant| variant.verdict(FIRST_QUESTION).is_some_and(|it| it.undecided > 0);
        let loses = self.with_any_fault().any(|variant| lost_records(variant) > 0 || may_lose(variant));
        // A send that fails early does not wait, and gives readers nothing to do: that makes nobody faster.
        let fails_less =
            |one: &Variant| failed_share(&one.figures) + FAILED_MIN <= failed_share(&best.figures);
        // Nor is a group that stands still ever behind.
        let goes_on = |one: &Variant| readers::stands_still(best) && !readers::stands_still(one);
        // What has heaped up with it may be of an outage or of too much load: nobody can say that it keeps up.
        let heaps = |one: &Variant| heaped_up(one.figures.acked_late, one.figures.acked);
        let is_in_doubt = heaps(best) && backlog(best) == 0;
        let is_no_worse = |one: &&Variant| {
            fails_less(one)
                || goes_on(one)
                || is_in_doubt && (backlog(one) > 0 || !measure.is_harm && !heaps(one))
        };
        // Nor does it count that somebody waits less who does much more harm.
        let does_more_harm = !measure.is_harm && self.harms().any(|(_, harm)| self.is_worse_in(harm));
        loses || measure.guarantee.is_none() && variants.iter().any(is_no_worse) || does_more_harm
    }

    /// The setting with which the best one may lose records, if another is safer.
    fn gamble(&self) -> Option<&String> {
        let safer = || self.others.iter().any(|other| risk(other) < risk(self.best));
        luck(self.best).filter(|_| !self.measure.names_failed && safer())
    }

    /// Whether the sentence ends with the sends that failed with the best one.
    fn names_failed(&self) -> bool {
        self.measure.names_failed && failed_share(&self.best.figures) >= FAILED_MIN
    }

    fn sentence(&self) -> String {
        let best = self.best;
        // Whether waiting is worse than what may be lost is for the reader to say.
        let take = if self.gamble().is_some() { choice(best) } else { recommended(self.artifact, best) };
        // What fails with the others, too, is no price of the best one.
        let as_much =
            |one: &&Variant| failed_share(&one.figures) + FAILED_MIN / 2 >= failed_share(&best.figures);
        let alike = self.names_failed() && self.others.iter().all(as_much);
        let alike = if alike { " (the other variants had about as many failures, or more)" } else { "" };
        format!("{take} {}{alike}.", (self.measure.says)(best))
    }

    fn told(&self, variant: &Variant) -> String {
        format!("{} {}", choice(variant), (self.measure.says)(variant))
    }

    fn of_the_others(&self) -> String {
        let named: Vec<String> = self.others.iter().take(NAMED_MAX).map(|one| self.told(one)).collect();
        let more = match self.others.len().saturating_sub(NAMED_MAX) {
            0 => String::new(),
            more => format!("; likewise for {}", format::plural(more as u64, "more variant")),
        };
        format!("{}{more}", named.join("; "))
    }

    /// One that is as good by the measure, and worse for those who write: it is why the best one is the best.
    fn dearer(&self) -> String {
        let Decision { measure, variants, best, .. } = self;
        let dearer = variants.iter().filter(|one| {
            !(measure.differ)((measure.value)(best), (measure.value)(one))
                && failed_share(&one.figures) > failed_share(&best.figures).max(FAILED_MIN)
        });
        let dearer = dearer.min_by_key(|one| failed_share(&one.figures)).filter(|_| measure.has_price);
        dearer.map_or_else(String::new, |one| format!("; {}", self.told(one)))
    }

    /// ` But acks=all fell 30 records behind.` What weighs more than the measure is always told, what weighs less if it is a price.
    fn but(&self) -> String {
        let best = self.best;
        let told =
            self.harms().filter(|(at, harm)| *at < self.place || *at > self.place && self.is_worse_in(harm));
        let told = told.map(|(_, harm)| (harm, (harm.says)(best)));
        let told =
            told.filter(|(_, says)| !self.names_failed() || *says != failed(best)).map(|(harm, says)| {
                let is_least =
                    self.artifact.variants.iter().all(|one| (harm.value)(one) >= (harm.value)(best));
                if is_least { format!("{says} (no other variant did better)") } else { says }
            });
        let stands = readers::stands_still(best).then(|| "had a stalled consumer group".to_owned());
        let harm: Vec<String> = told.chain(stands).collect();
        if harm.is_empty() { String::new() } else { format!(" But {} {}.", choice(best), harm.join(" and ")) }
    }

    fn price(&self) -> String {
        let Decision { artifact, measure, best, .. } = self;
        let neighbour = self.others.first();
        let sentences = [
            self.gamble().map(|setting| format!("With {setting}, acknowledged records can still be lost.")),
            neighbour.filter(|_| measure.has_price).and_then(|other| price(best, other)),
            chooses(artifact, best, "min.insync.replicas").then(|| ELIGIBLE_REPLICAS.to_owned()),
            neighbour
                .and_then(|other| readers::price_of_shorter((measure.decided_by)(other)?))
                .map(str::to_owned),
        ];
        let sentences: Vec<String> = sentences.into_iter().flatten().collect();
        let for_groups = neighbour.map_or_else(String::new, |other| price_for_groups(best, other));
        format!("{}{for_groups}", sentences.join(" ")).trim_start().to_owned()
    }

    fn is_clean(&self) -> bool {
        let went_wrong =
            |verdict: &GuaranteeVerdict| matches!(verdict.outcome, Outcome::Allowed | Outcome::Broken);
        let is_clean = |variant: &Variant| {
            !variant.verdicts.iter().any(went_wrong) && failed_share(&variant.figures) < FAILED_MIN
        };
        self.gamble().is_none() && self.with_any_fault().all(is_clean)
    }
}

/// Whether a variant never came to test what went wrong with another, like a group that reads nothing: that does not make it better.
fn evades(artifact: &RunArtifact, variant: &Variant) -> bool {
    MEASURES.iter().filter_map(|measure| measure.guarantee).any(|guarantee| {
        variant.verdict(guarantee).is_some_and(|verdict| verdict.outcome == Outcome::NotTested)
            && artifact.variants.iter().any(|other| cases(other, guarantee) > 0)
    })
}

/// Whether what went wrong with a variant has to do with what it is: a promise broke, or it has another value of the setting that
/// allows it.
fn is_of_choice(artifact: &RunArtifact, measure: &Measure, variant: &Variant) -> bool {
    let found = measure.guarantee.and_then(|guarantee| variant.verdict(guarantee));
    let allowed = found.and_then(|verdict| verdict.allowed_by.as_deref());
    let Some(allowed) = allowed.or((measure.decided_by)(variant)) else { return true };
    allowed.split(", ").any(|one| {
        let one = one.trim_end_matches(" (default)");
        let (name, value) = one.split_once('=').unwrap_or((one, ""));
        // The brokers' default for a setting of topics has another name.
        let name = if name == "log.flush.interval.messages" { "flush.messages" } else { name };
        let mut rows = artifact.configuration.iter().filter(|setting| setting.name == name);
        if name == "consumer_byte_rate" {
            return true;
        }
        // A feature of the cluster is chosen by the protocol that lacks it.
        let value = match name {
            "transaction.version" => "transactions-without-epochs",
            "eligible.leader.replicas.version" => "no-eligible-leader-replicas",
            _ => value,
        };
        // A commit mode is no setting of Kafka: the axis has it.
        rows.any(|setting| setting.variant.is_some()) || variant.axes.iter().any(|axis| axis.value == value)
    })
}

/// The setting because of which it was luck if nothing was lost.
fn luck(variant: &Variant) -> Option<&String> {
    variant.verdict(FIRST_QUESTION)?.luck.as_ref()
}

/// A risk that only matters when machines lose their power, or several fail at once: it is told with the answer.
const MILD: u8 = 1;

/// How little a variant promises about acknowledged records, from 0 for everything.
fn risk(variant: &Variant) -> u8 {
    match luck(variant).map(String::as_str) {
        None => 0,
        Some("acks=0") => 3,
        Some("acks=1") => 2,
        Some(_) => MILD,
    }
}

/// Whether the scenario says that no acknowledged record may be lost.
fn wants_every_record(artifact: &RunArtifact) -> bool {
    let says = |text: &str| text.starts_with("holds ") && text.contains(FIRST_QUESTION);
    artifact.expectations.iter().any(|expectation| says(&expectation.text))
}

/// What consumer groups pay for the better variant: records that wait much longer, and records that are processed again.
fn price_for_groups(best: &Variant, other: &Variant) -> String {
    let waits = |variant: &Variant| {
        variant.figures.groups.iter().filter_map(|group| group.max_lag_age_ns).max().unwrap_or(0)
    };
    let mut price = String::new();
    let (longer, than) = (waits(best), waits(other));
    if much_longer(longer, than) {
        let (longer, than) = (format::duration(longer), format::duration(than));
        price.push_str(&format!(" Consumer lag reaches {longer} instead of {than}."));
    }
    let (longer, than) = (read_wait(best), read_wait(other));
    if price.is_empty() && much_longer(longer, than) {
        let (longer, than) = (format::duration(longer), format::duration(than));
        price.push_str(&format!(" Consumers wait for up to {longer} instead of {than}."));
    }
    let again = repeated(best);
    // Where results are counted, a record that is processed again is no matter.
    if again > repeated(other) && best.verdict(EXACTLY_ONCE).is_none() {
        let (records, with) = (format::plural(again, "record"), choice(best));
        price.push_str(&format!(" With {with}, consumer groups reprocessed {records}."));
    }
    price
}

/// Records that groups processed again.
fn repeated(variant: &Variant) -> u64 {
    format::total(variant.figures.groups.iter().filter_map(|group| group.repeated))
}

/// Variants to choose from. Of those that differ in their faults only, the one that did worst speaks for all: nobody chooses what
/// breaks.
fn choices<'a>(artifact: &'a RunArtifact, measure: &Measure) -> Vec<&'a Variant> {
    let mut found: Vec<&Variant> = Vec::new();
    let badness = |variant: &Variant| ((measure.value)(variant), failed_share(&variant.figures));
    for variant in artifact.variants.iter().filter(|variant| variant.figures.acked > 0) {
        match found.iter_mut().find(|one| choice(one) == choice(variant)) {
            None => found.push(variant),
            Some(one) if badness(variant) > badness(one) => *one = variant,
            Some(_) => {}
        }
    }
    found
}

/// What `min.insync.replicas` rests on when the last replicas in sync lose their power.
pub const ELIGIBLE_REPLICAS: &str = "To protect against power failures, min.insync.replicas needs eligible \
    leader replicas (eligible.leader.replicas.version=1), which only clusters created with Kafka 4.1 or \
    later have by default.";

/// Settings that a recommendation names besides the label.
const SETTINGS_MAX: usize = 2;

/// Whether the variants differ in this setting, and this one has more than one of them.
fn chooses(artifact: &RunArtifact, variant: &Variant, name: &str) -> bool {
    let mut own = artifact.configuration.iter().filter(|setting| {
        setting.variant.as_ref() == Some(&variant.label) && setting.name == name && setting.value != "1"
    });
    own.next().is_some()
}

/// `Use acks=all: it`, with the settings behind a name that is not Kafka's: `Use assignor=new (group.protocol=consumer): it`.
/// Variants that differ in no setting are nothing to choose from: `protocol=safe`.
fn recommended(artifact: &RunArtifact, best: &Variant) -> String {
    let own = artifact.configuration.iter().filter(|setting| setting.variant.as_ref() == Some(&best.label));
    let mut set: Vec<&Setting> = own.filter(|setting| setting.changed).collect();
    if set.is_empty() {
        return choice(best);
    }
    // What clients and topics have is the choice; the cluster's settings only make it comparable.
    if set.iter().any(|setting| setting.scope != "cluster") {
        set.retain(|setting| setting.scope != "cluster");
    }
    let written = set.iter().map(|setting| {
        let differs = set.iter().any(|other| other.name == setting.name && other.value != setting.value);
        let whose = if differs { format!(" for {}", setting.scope) } else { String::new() };
        format!("{}={}{whose}", setting.name, setting.value)
    });
    let label = choice(best);
    let is_said = |one: &String| label.split(", ").any(|axis| axis == one);
    let mut behind: Vec<String> = written.filter(|one| !is_said(one)).collect();
    behind.dedup();
    if behind.len() > SETTINGS_MAX {
        behind.truncate(SETTINGS_MAX);
        behind.push("…".to_owned());
    }
    if set.iter().any(|setting| setting.name == "acks") {
        // What acks=all waits for is half of the answer, also if all variants have it.
        let least = artifact.configuration.iter().find(|setting| {
            setting.name == "min.insync.replicas" && setting.variant.is_none() && setting.changed
        });
        behind.extend(least.map(|setting| format!("with {}={}", setting.name, setting.value)));
    }
    let behind = if behind.is_empty() { String::new() } else { format!(" ({})", behind.join(", ")) };
    format!("Use {label}{behind}: it")
}

/// The best has the smallest value; of those that do not differ the one whose sends do not fail, then one that promises to lose
/// nothing and what is measured, then one of whose sends not a single one failed, then one with more copies, then one that promises
/// more of the rest, then one whose groups process fewer records again, then one with Kafka's own timeouts, then the fastest for
/// writers and readers together.
fn rank(
    (measure, least): (&Measure, u64),
    artifact: &RunArtifact,
    variant: &Variant,
) -> (u64, u64, u8, bool, Reverse<u64>, usize, u64, bool, u64) {
    let failed = failed_share(&variant.figures);
    let (some_failed, _) = failed_of(&variant.figures);
    let own_luck = measure.guarantee.and_then(|name| variant.verdict(name)?.luck.as_ref());
    let lucky = u8::from(luck(variant).is_some()) + u8::from(own_luck.is_some());
    let failed = if failed < FAILED_MIN { 0 } else { failed };
    let value = (measure.value)(variant);
    let is_tuned = |setting: &Setting| {
        setting.variant.as_ref() == Some(&variant.label)
            && setting.name.ends_with("timeout.ms")
            && setting.default.as_ref().is_some_and(|default| *default != setting.value)
    };
    (
        if (measure.differ)(least, value) { value } else { least },
        failed,
        lucky,
        some_failed > 0,
        Reverse(copies(artifact, variant)),
        variant.verdicts.iter().filter(|verdict| verdict.luck.is_some() || verdict.occurrences > 0).count(),
        repeated(variant),
        measure.guarantee.is_none() && artifact.configuration.iter().any(is_tuned),
        // What only readers do differently moves the latency of writes by chance: the first of the file is taken.
        if measure.has_price {
            p50(variant).saturating_add(end_to_end(variant, |all| all.p50_ns).unwrap_or(0))
        } else {
            0
        },
    )
}

/// Copies of each partition, where variants differ in them.
fn copies(artifact: &RunArtifact, variant: &Variant) -> u64 {
    let own =
        artifact.configuration.iter().filter(|setting| setting.variant.as_ref() == Some(&variant.label));
    let copies = own.filter(|setting| setting.name == "replication.factor");
    copies.filter_map(|setting| setting.value.parse().ok()).min().unwrap_or(0)
}

/// `, although acks=1 does not guarantee this`, if it was luck that a guarantee held.
fn unpromised(variant: &Variant, guarantee: &str) -> String {
    let luck = variant.verdict(guarantee).and_then(|verdict| verdict.luck.as_ref());
    luck.map_or_else(String::new, |setting| format!(", although {setting} does not guarantee this"))
}

/// Acknowledged records that are gone and should not be: what retention deletes is not lost.
fn lost_records(variant: &Variant) -> u64 {
    let deleted = variant.verdict(FIRST_QUESTION).is_some_and(by_retention);
    if deleted { 0 } else { variant.figures.lost }
}

/// Records by which a reader fell behind. One that retention has overtaken has little left to read, and has not kept up.
fn behind(variant: &Variant) -> u64 {
    readers::most_behind(variant).max(is_overtaken(variant).into())
}

fn is_overtaken(variant: &Variant) -> bool {
    let skips = [SKIPPED, "no-skipped-records"].into_iter().filter_map(|name| variant.verdict(name));
    skips
        .filter_map(|one| one.allowed_by.as_deref())
        .any(|settings| settings.split(", ").any(are_of_retention))
}

/// How often a guarantee did not hold.
fn cases(variant: &Variant, guarantee: &str) -> u64 {
    variant.verdict(guarantee).map_or(0, |verdict| verdict.occurrences)
}

/// `skipped nothing in 4 runs`, or `skipped records in 2 of 4 runs, 12 in total`: what is said if a guarantee held, and if not.
/// `total` prints the number of records.
fn tells(variant: &Variant, guarantee: &str, held: &str, did: &str, total: fn(u64) -> String) -> String {
    match variant.verdict(guarantee).filter(|verdict| verdict.occurrences > 0) {
        None => {
            let luck = unpromised(variant, guarantee);
            format!("{held} in {}{luck}", format::plural(variant.seeds, "run"))
        }
        Some(verdict) => format!(
            "{did} in {} of {}, {} in total",
            format::count(verdict.seeds_affected),
            format::plural(variant.seeds, "run"),
            total(verdict.occurrences)
        ),
    }
}

fn for_records(count: u64) -> String {
    format!("for {}", format::plural(count, "record"))
}

fn p50(variant: &Variant) -> u64 {
    variant.figures.latency.all.p50_ns
}

fn lost(variant: &Variant) -> String {
    let hit = variant.verdict(FIRST_QUESTION);
    let failed = failed_share(&variant.figures);
    let price = match failed < FAILED_MIN {
        true => String::new(),
        false => format!(", but {}", without_success(variant)),
    };
    let Some(lost) = variant.lost() else { return format!("could not be read at the end{price}") };
    let unchecked = match variant.unchecked() {
        0 => String::new(),
        records => format!(" ({} could not be read at the end)", format::plural(records, "record")),
    };
    match (lost, hit) {
        (0, _) => {
            let luck = unpromised(variant, FIRST_QUESTION);
            format!("lost nothing in {}{unchecked}{luck}{price}", format::plural(variant.seeds, "run"))
        }
        (lost, Some(hit)) => format!(
            "lost records in {} of {}, {} in total{unchecked}",
            format::count(hit.seeds_affected),
            format::plural(variant.seeds, "run"),
            format::count(lost)
        ),
        (lost, None) => format!("lost {}", format::plural(lost, "record")),
    }
}

fn without_success(variant: &Variant) -> String {
    let (failed, all) = failed_of(&variant.figures);
    let why = main_refusal(&variant.figures).map_or_else(String::new, because);
    format!("{} of sends failed or had an unknown outcome{why}", format::share(failed, all))
}

fn failed(variant: &Variant) -> String {
    let figures = &variant.figures;
    let (failed, all) = failed_of(figures);
    let why = main_refusal(figures).filter(|_| failed_share(figures) >= FAILED_MIN);
    let why = why.map_or_else(String::new, because);
    format!("failed {} of sends{why}", format::share(failed, all))
}

/// The largest share of their time that the members of a group were stopped.
fn stopped(variant: &Variant) -> u32 {
    let shares = variant.figures.groups.iter().filter_map(|group| group.stopped_millionths);
    shares.max().unwrap_or(0)
}

fn read_wait(variant: &Variant) -> u64 {
    readers::wait(variant).map_or(0, |wait| wait.nanos)
}

/// What the better variant costs, outside faults where there are figures of both.
fn price(dear_one: &Variant, cheap: &Variant) -> Option<String> {
    let outside = |variant: &Variant| variant.figures.latency.outside_faults;
    let both = outside(dear_one).samples > 0 && outside(cheap).samples > 0;
    let figures = |variant: &Variant| if both { outside(variant) } else { variant.figures.latency.all };
    let outages = (outage(dear_one), outage(cheap));
    let (dear, other) = (figures(dear_one), figures(cheap));
    let latency = (dear.samples > 0 && other.samples > 0)
        .then_some([(dear.p50_ns, other.p50_ns), (dear.p99_ns, other.p99_ns)]);
    let price = price_of(latency, outages)?;
    let results = match (result_time(dear_one), result_time(cheap)) {
        (Some(dear), Some(cheap)) => format!(
            "; input-to-output latency: p50 {}, p99 {}",
            format::difference(dear.p50_ns, cheap.p50_ns),
            format::difference(dear.p99_ns, cheap.p99_ns)
        ),
        _ => later_reads(dear_one, cheap).unwrap_or_default(),
    };
    let compared = if latency.is_some() { "Produce latency compared" } else { "Compared" };
    Some(format!("{compared} with {}: {price}{results}.", choice(cheap)))
}

/// `; end-to-end latency: p50 +2.40 s`, if the latency of writes does not explain it: readers wait for long transactions, too.
fn later_reads(dear_one: &Variant, cheap: &Variant) -> Option<String> {
    let (dear, other) = (end_to_end(dear_one, |all| all.p50_ns)?, end_to_end(cheap, |all| all.p50_ns)?);
    let explained = other.saturating_add(p50(dear_one).saturating_sub(p50(cheap)));
    (dear / 2 > explained).then(|| format!("; end-to-end latency: p50 {}", format::difference(dear, other)))
}

/// How long it takes from a record to the result that a group writes for it; the slowest group counts.
fn result_time(variant: &Variant) -> Option<&Percentiles> {
    let times = variant.figures.groups.iter().filter_map(|group| group.result_time.as_ref());
    times.filter(|time| time.samples > 0).max_by_key(|time| time.p50_ns)
}

/// What one choice costs against another: latency at p50 and p99, outside faults, and a partition that cannot be written for
/// much longer. Each pair is the one and the other, in nanoseconds. With `latency`, the text is meant to follow `Produce latency:`.
#[must_use]
pub fn price_of(latency: Option<[(u64, u64); 2]>, (outage, other): (u64, u64)) -> Option<String> {
    // The histogram's steps and the order of events make so much of a difference by themselves.
    let is_none = |(one, other): &(u64, u64)| *one <= other + other / 50;
    let latency = latency.map(|pairs| match pairs {
        _ if pairs.iter().all(is_none) => "no significant increase".to_owned(),
        [p50, p99] => {
            format!("p50 {}, p99 {}", format::difference(p50.0, p50.1), format::difference(p99.0, p99.1))
        }
    });
    let outage = much_longer(outage, other).then(|| {
        format!("the longest outage is {} instead of {}", format::duration(outage), format::duration(other))
    });
    let parts: Vec<String> = [latency, outage].into_iter().flatten().collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}

/// What safety costs here: the safest variant against the fastest one that lost records. `None` if no variant
/// lost a record, or all did, or one of them measured nothing.
#[must_use]
pub fn price_line(artifact: &RunArtifact) -> Option<String> {
    let measured = || artifact.variants.iter().filter(|variant| variant.figures.latency.all.samples > 0);
    let safe = measured().filter(|variant| variant.lost() == Some(0)).min_by_key(|variant| p50(variant))?;
    // The dearest of the unsafe ones is the neighbour: the step a reader thinks about taking.
    let unsafe_one =
        measured().filter(|variant| variant.figures.lost > 0).max_by_key(|variant| p50(variant))?;
    let price = price(safe, unsafe_one)?;
    Some(format!("{} {}; {} {}. {price}", safe.label, lost(safe), unsafe_one.label, lost(unsafe_one)))
}
