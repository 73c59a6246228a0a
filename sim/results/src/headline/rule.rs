//! The rule that gives the first word: everything that takes the check mark away, the gravest first.

use std::cmp::Reverse;

use super::{Word, extent};
use crate::artifact::{
    ClientImpact, ClientKind, GuaranteeVerdict, ObstacleKind, Outcome, RateSearch, RunArtifact, Stop, Variant,
};
use crate::sends::{failed_of, failed_share, failures};
use crate::variant::{FIRST_QUESTION, is_of_progress, with};
use crate::violations::{elsewhere, explanation, happened, leading};
use crate::{Cause, backlog, format, moves, sites};

/// The kinds of findings, the gravest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rank {
    /// A promise of the settings was broken.
    Broken,
    /// Data was lost or is wrong.
    Lost,
    /// A client failed or is stuck.
    Ended,
    /// A client or the replication cannot keep up.
    Slow,
    /// Sends failed or blocked, or an outage lasted until its fault ended.
    Outage,
    /// The runs cannot tell.
    Undecided,
}

/// A reason to give no check mark, from the variant in which it was worst.
pub(crate) struct Finding<'a> {
    pub(crate) rank: Rank,
    pub(crate) word: Word,
    pub(crate) sentence: String,
    /// Why it happened; empty if that is not known.
    pub(crate) cause: String,
    pub(crate) variant: Option<&'a Variant>,
    /// The verdict that it reports.
    pub(crate) verdict: Option<&'a GuaranteeVerdict>,
    /// The length of the stop that it reports.
    pub(super) stop_ns: Option<u64>,
}

impl<'a> Finding<'a> {
    pub(super) fn new(rank: Rank, word: Word, variant: Option<&'a Variant>, sentence: &str) -> Finding<'a> {
        Finding {
            rank,
            word,
            sentence: sentence.to_owned(),
            cause: String::new(),
            variant,
            verdict: None,
            stop_ns: None,
        }
    }

    pub(super) fn because(self, cause: String) -> Finding<'a> {
        Finding { cause, ..self }
    }
}

/// Some variants of a run.
#[derive(Clone, Copy)]
pub(crate) struct Scope<'s, 'a> {
    pub(crate) artifact: &'a RunArtifact,
    pub(crate) variants: &'s [&'a Variant],
}

impl<'a> Scope<'_, 'a> {
    /// All findings, the gravest first. A check mark needs none.
    pub(crate) fn findings(self) -> Vec<Finding<'a>> {
        let (stuck, of_progress) =
            (self.ended(false), |verdict: &GuaranteeVerdict| is_of_progress(&verdict.guarantee));
        let is_told =
            |verdict: &GuaranteeVerdict| stuck.as_ref().is_some_and(|it| it.verdict == Some(verdict));
        let no_progress = self.violated(Rank::Ended, Outcome::Allowed, &|it| of_progress(it) && !is_told(it));
        let failed = self.ended(true);
        // What a client leaves undone when it stops for good is not a matter of time.
        let has_ended = failed.is_some() || stuck.is_some();
        let all = [
            self.violated(Rank::Broken, Outcome::Broken, &|_| true),
            self.lost_with_a_site(),
            self.violated(Rank::Lost, Outcome::Allowed, &|it| !of_progress(it) && !sites::explains(it)),
            self.dropped(),
            self.diverged(),
            failed,
            stuck,
            no_progress,
            self.obstacle(ObstacleKind::Refused, Rank::Ended, Word::Stuck),
            self.obstacle(ObstacleKind::Stuck, Rank::Ended, Word::Stuck),
            self.obstacle(ObstacleKind::TooSlow, Rank::Slow, Word::TooSlow),
            self.behind(),
            self.replication_behind(),
            self.disk_behind(),
            self.failed_transactions(true)
                .or_else(|| self.failed_sends())
                .or_else(|| self.failed_transactions(false)),
            self.blocked().or_else(|| self.unsent()),
            self.moved_into_an_outage(),
            self.outage(),
            self.erased(),
            self.obstacle(ObstacleKind::Undecided, Rank::Undecided, Word::Undecided),
            self.topic_deleted()
                .or_else(|| self.untested())
                .or_else(|| self.undecided().or_else(|| self.waiting()).filter(|_| !has_ended)),
        ];
        let doubts = self.artifact.bench.iter().flat_map(crate::artifact::Bench::doubts);
        let is_meant = |search: &&RateSearch| self.variants.iter().any(|it| it.label == search.variant);
        let searches =
            self.artifact.searches.iter().filter(|search| !search.is_decided() && is_meant(search));
        let doubts = doubts
            .chain(searches.map(|search| search.in_full(self.artifact)))
            .map(|sentence| Finding::new(Rank::Undecided, Word::Undecided, None, &sentence));
        all.into_iter().flatten().chain(doubts).collect()
    }

    /// The client with the largest key, of those that have one; of equal ones the first.
    pub(super) fn worst<K: Ord>(
        self,
        key: impl Fn(&'a ClientImpact) -> Option<K>,
    ) -> Option<(&'a Variant, &'a ClientImpact)> {
        let all = self
            .variants
            .iter()
            .flat_map(|one| one.figures.impact.whole.clients.iter().map(move |client| (*one, client)));
        let keyed = all.filter_map(|(variant, client)| Some((key(client)?, variant, client)));
        keyed
            .reduce(|best, next| if next.0 > best.0 { next } else { best })
            .map(|(_, variant, client)| (variant, client))
    }

    fn violated(
        self,
        rank: Rank,
        outcome: Outcome,
        counts: &dyn Fn(&GuaranteeVerdict) -> bool,
    ) -> Option<Finding<'a>> {
        let (variant, verdict) =
            leading(self.variants, |verdict| verdict.outcome == outcome && counts(verdict))?;
        let word = if outcome == Outcome::Broken { Word::Broken } else { Word::Allowed };
        let finding = Finding::new(rank, word, Some(variant), &happened(self.artifact, variant, verdict));
        let cause = format!("{}{}", explanation(verdict), elsewhere(self.variants, variant, verdict));
        Some(Finding { verdict: Some(verdict), ..finding.because(cause) })
    }

    fn lost_with_a_site(self) -> Option<Finding<'a>> {
        let (variant, _) = leading(self.variants, sites::explains)?;
        let variant =
            sites::worst(self.variants).filter(|it| !it.figures.sites.losses.is_empty()).unwrap_or(variant);
        let verdict = variant.verdict(FIRST_QUESTION).filter(|verdict| sites::explains(verdict));
        match sites::losses(variant) {
            Some(sentence) => {
                Some(Finding { verdict, ..Finding::new(Rank::Lost, Word::Allowed, Some(variant), &sentence) })
            }
            None => self.violated(Rank::Lost, Outcome::Allowed, &sites::explains),
        }
    }

    /// A site to which clients have failed back lacks acknowledged records that another one has.
    fn diverged(self) -> Option<Finding<'a>> {
        let all = self.variants.iter().rev().filter(|variant| moves::left_diverged(variant) > 0);
        let variant = all.max_by_key(|variant| moves::left_diverged(variant))?;
        Some(Finding::new(Rank::Lost, Word::Allowed, Some(variant), &moves::divergence(variant)?))
    }

    fn moved_into_an_outage(self) -> Option<Finding<'a>> {
        self.variants.iter().find_map(|variant| {
            Some(Finding::new(Rank::Outage, Word::Unavailable, Some(variant), &moves::waited(variant)?))
        })
    }

    /// Records that a client leaves out violate no guarantee of a stream, but they are missing from its results.
    fn dropped(self) -> Option<Finding<'a>> {
        let (variant, client) =
            self.worst(|it| (it.dropped > 0).then(|| it.dropped.saturating_mul(1_000_000) / it.due.max(1)))?;
        let what =
            match variant.figures.streams.get(&client.name).filter(|_| client.kind == ClientKind::Stream) {
                Some(stream) => crate::streams::dropped(stream),
                None if variant.verdict("every-change-arrives").is_some_and(|it| it.occurrences > 0) => {
                    return None;
                }
                None => format!(
                    "{} ({})",
                    client.records(client.dropped),
                    format::share(client.dropped, client.due)
                ),
            };
        let sentence = format::sentence(&format!("{client} dropped {what}{}", with(variant)));
        Some(Finding::new(Rank::Lost, Word::Allowed, Some(variant), &sentence))
    }

    fn ended(self, has_failed: bool) -> Option<Finding<'a>> {
        let (variant, client) = self.worst(|it| {
            Some((it.ended.as_ref().filter(|_| it.has_failed() == has_failed)?.runs, it.waiting))
        })?;
        let ended = client.ended.as_ref()?;
        let runs = format!(
            "{}, in {} of {}",
            with(variant),
            format::count(ended.runs),
            format::plural(variant.seeds, "run")
        );
        let left = match client.waiting {
            0 => String::new(),
            waiting => {
                format!("It left {} of {} undone.", format::count(waiting), client.records(client.due))
            }
        };
        if let Some(error) = &ended.error {
            let sentence = format::sentence(&format!("{client} failed for good{runs}: {error}"));
            return Some(Finding::new(Rank::Ended, Word::Failed, Some(variant), &sentence).because(left));
        }
        let verdict = variant
            .verdict("groups-progress")
            .filter(|it| it.outcome == Outcome::Allowed && client.kind == ClientKind::Group);
        let repeats = if client.repeated > client.done { " and repeats the same records" } else { "" };
        let allowed = verdict.map_or_else(String::new, |it| crate::violations::allowed(it.allowing()));
        let sentence = format::sentence(&format!("{client} is stuck for good{repeats}{runs}{allowed}"));
        let cause = verdict.map_or(left.clone(), |it| format!("{} {left}", it.explanation));
        Some(Finding {
            verdict,
            ..Finding::new(Rank::Ended, Word::Stuck, Some(variant), &sentence).because(cause)
        })
    }

    fn behind(self) -> Option<Finding<'a>> {
        // Where producers queue up, their consumers are not to blame.
        let (variant, client) =
            self.worst(|it| Some((Reverse(it.kind != ClientKind::Producer), it.behind.as_ref()?.records)))?;
        let behind = client.behind.as_ref()?;
        let (records, with) = (client.records(behind.records), with(variant));
        let how = match behind.at_the_end {
            true => format!("it had not read {records}{with} when the run ended"),
            false => format!("it fell {records} behind{with}"),
        };
        // Retention keeps the backlog of such a client small.
        let skipped = match client.skipped {
            lost @ 1.. if client.kind == ClientKind::Group => {
                format!(
                    ", and it skipped {} in {}",
                    format::count(lost),
                    format::plural(variant.seeds, "run")
                )
            }
            _ => String::new(),
        };
        let sentence = format::sentence(&format!("{client} does not keep up with the load: {how}{skipped}"));
        let rate = (client.kind == ClientKind::Producer && backlog::left_of(&variant.figures).0 > 0)
            .then(|| format!("Producers {}.", backlog::gets_through(variant)));
        let is_slow =
            |one: &&&Variant| one.figures.impact.whole.find(client).is_some_and(|it| it.behind.is_some());
        let others = match self.variants.iter().filter(is_slow).count() as u64 - 1 {
            0 => None,
            others => Some(format!("{} did not keep up either.", format::plural(others, "other variant"))),
        };
        let why = match (&behind.why, client.kind) {
            (Some(why), _) => Some(why.text.clone()),
            (None, ClientKind::Producer) => variant.limit(),
            (None, _) => variant.bottleneck(),
        };
        let cause: Vec<String> = why.into_iter().chain(rate).chain(others).collect();
        Some(Finding::new(Rank::Slow, Word::TooSlow, Some(variant), &sentence).because(cause.join(" ")))
    }

    /// An operation that does not get to its end under the load.
    fn obstacle(self, kind: ObstacleKind, rank: Rank, word: Word) -> Option<Finding<'a>> {
        self.variants.iter().find_map(|variant| {
            let obstacle = variant.obstacles().find(|obstacle| obstacle.kind == kind)?;
            let sentence = match variant.label.as_str() {
                "" => format::sentence(&obstacle.why.text),
                label => format::sentence(&format!("with {label}, {}", obstacle.why.text)),
            };
            Some(Finding::new(rank, word, Some(variant), &sentence).because(obstacle.remedy.clone()))
        })
    }

    fn erased(self) -> Option<Finding<'a>> {
        self.variants.iter().find_map(|variant| {
            let why = variant.figures.impact.erased.as_ref()?;
            let sentence = format!("Existing data may be lost{}. {}", with(variant), format::sentence(why));
            Some(Finding::new(Rank::Undecided, Word::Undecided, Some(variant), &sentence))
        })
    }

    fn replication_behind(self) -> Option<Finding<'a>> {
        self.variants.iter().find_map(|variant| {
            let why = variant.figures.impact.whole.cluster.behind.as_ref();
            let why = why.filter(|why| variant.obstacles().all(|obstacle| obstacle.why != **why))?;
            let sentence = format!("Replication was too slow{}. {why}", with(variant));
            Some(
                Finding::new(Rank::Slow, Word::TooSlow, Some(variant), &sentence)
                    .because(variant.bottleneck().unwrap_or_default()),
            )
        })
    }

    fn disk_behind(self) -> Option<Finding<'a>> {
        let of_variant = |variant: &&'a Variant| {
            Some(Finding::new(Rank::Slow, Word::TooSlow, Some(variant), &variant.overloaded_disk()?))
        };
        self.variants.iter().find_map(of_variant)
    }

    fn failed_sends(self) -> Option<Finding<'a>> {
        let has_failed = |variant: &&&Variant| {
            let (clients, refusals) = (&variant.figures.impact.whole, &variant.figures.refusals);
            // A send that had no response when the run ended has failed, unless the run was too short.
            let is_short = variant.figures.impact.abandoned_runs > 0
                || variant.verdict("recovers").is_some_and(|verdict| verdict.undecided > 0);
            let is_unanswered = |why: &crate::artifact::Refusal| why.causes.contains(&Cause::RunEnded);
            clients.total(|it| it.failed) > 0
                && refusals.iter().any(|why| !why.is(&Cause::ClientDied) && !is_unanswered(why))
                || !is_short && refusals.iter().any(is_unanswered)
        };
        let variant = self
            .variants
            .iter()
            .filter(has_failed)
            .max_by_key(|it| (failed_share(&it.figures), failed_of(&it.figures)))?;
        Some(Finding::new(Rank::Outage, Word::Unavailable, Some(variant), &failures(variant)))
    }

    /// `9 of 42 transactions were not committed: they took longer than transaction.timeout.ms=2000.`
    fn failed_transactions(self, most: bool) -> Option<Finding<'a>> {
        let all = self.variants.iter().filter_map(|one| Some((*one, one.figures.transactions.as_ref()?)));
        let all = all.filter(|(_, counts)| counts.failed > 0 && (!most || counts.failed >= counts.committed));
        let (variant, counts) = all.max_by_key(|(_, it)| {
            it.failed.saturating_mul(1_000) / format::total([it.committed, it.failed])
        })?;
        let all = format::plural(format::total([counts.committed, counts.failed]), "transaction");
        let which = match counts.committed {
            0 => format!("None of {all} was committed"),
            _ => format!("{} of {all} were not committed", format::count(counts.failed)),
        };
        let why = counts.why.as_ref().map_or_else(String::new, |why| format!(": {why}"));
        let cause = "Consumers with isolation.level=read_committed never see their records.".to_owned();
        Some(
            Finding::new(
                Rank::Outage,
                Word::Unavailable,
                Some(variant),
                &format!("{which}{}{why}.", with(variant)),
            )
            .because(cause),
        )
    }

    fn blocked(self) -> Option<Finding<'a>> {
        let (variant, client) = self.worst(|it| Some(it.blocked.as_ref()?.length_ns))?;
        let time = format::duration(client.blocked.as_ref()?.length_ns);
        let sentence = format!(
            "The buffer.memory of {client} filled up, so send() blocked for up to {time}{}.",
            with(variant)
        );
        let cause = "Meanwhile, its healthy partitions got no writes either.".to_owned();
        Some(Finding::new(Rank::Outage, Word::Unavailable, Some(variant), &sentence).because(cause))
    }

    /// A producer with transactions blocks until each has ended, and what is due meanwhile is never sent.
    fn unsent(self) -> Option<Finding<'a>> {
        let all =
            self.variants.iter().filter_map(|one| Some((*one, one.figures.transactions.as_ref()?.unsent)));
        let (variant, unsent) = all.max_by_key(|(_, unsent)| *unsent).filter(|(_, unsent)| *unsent > 0)?;
        let is_slow = |it: &ClientImpact| it.kind == ClientKind::Producer && it.behind.is_some();
        let sentence = format!(
            "Producers left {} unsent{}, because they waited for transactions to end.",
            format::plural(unsent, "record"),
            with(variant)
        );
        (!variant.figures.impact.whole.clients.iter().any(is_slow))
            .then(|| Finding::new(Rank::Outage, Word::Unavailable, Some(variant), &sentence))
    }

    /// An outage that nothing but the end of its fault ended.
    fn outage(self) -> Option<Finding<'a>> {
        let of_partitions = self.variants.iter().filter_map(|one| {
            Some((*one, "Writes".to_owned(), one.figures.impact.whole.cluster.outage.as_ref()?))
        });
        let of_client = || {
            let (variant, client) = self.worst(|it| Some(it.outage.as_ref()?.length_ns))?;
            Some((variant, client.to_string(), client.outage.as_ref()?))
        };
        let (variant, who, Stop { length_ns, seed, fault }) =
            of_partitions.max_by_key(|(.., stop)| stop.length_ns).or_else(of_client)?;
        let (time, fault) = (format::duration(*length_ns), fault.as_ref()?);
        let sentence = format!(
            "{who} stopped for {time}{} (seed {seed}), and did not resume before fault {fault} had ended",
            with(variant)
        );
        let finding =
            Finding::new(Rank::Outage, Word::Unavailable, Some(variant), &format::sentence(&sentence));
        Some(Finding { stop_ns: Some(*length_ns), ..finding })
    }

    /// It is the reason for whatever else a measurement did not test or decide.
    fn topic_deleted(self) -> Option<Finding<'a>> {
        let sentence = self.artifact.bench.as_ref()?.deletion()?;
        Some(Finding::new(Rank::Undecided, Word::Undecided, None, &sentence))
    }

    /// The run proves nothing, or not what it was meant to.
    fn untested(self) -> Option<Finding<'a>> {
        let Scope { artifact, variants } = self;
        let not_tested = |sentence: &str, cause| {
            Some(Finding::new(Rank::Undecided, Word::NotTested, None, sentence).because(cause))
        };
        let first_reason = || {
            artifact
                .not_tested
                .first()
                .map(|first| format::sentence(&format!("{}: {}", first.what, first.reason)))
        };
        let has_tried = |variant: &&Variant| {
            failed_of(&variant.figures).1 > 0 || variant.figures.impact.whole.total(|it| it.due) > 0
        };
        let of_loss = variants.first().and_then(|variant| variant.verdict(FIRST_QUESTION));
        if let Some(verdict) = of_loss.filter(|_| !variants.iter().any(has_tried)) {
            let warning = artifact
                .warnings
                .first()
                .map(|warning| format!("A warning may explain why: {}", format::sentence(&warning.text)));
            let what = if variants.iter().all(|variant| variant.seeds == 0) {
                "No run finished"
            } else {
                "Nothing was written"
            };
            let cause = warning.unwrap_or_else(|| format::sentence(&verdict.explanation));
            return not_tested(&format!("{what}: this run says nothing about the settings."), cause);
        }
        if artifact.run.partial && variants.iter().all(|it| it.figures.impact.abandoned_runs == it.seeds) {
            return not_tested(
                "The run was interrupted, so it tested no guarantee.",
                "The figures are those so far.".to_owned(),
            );
        }
        if let Some(fault) = artifact.not_tested.iter().find(|one| !one.causes.is_empty()) {
            let sentence = format::sentence(&format!("{} had no effect: {}", fault.what, fault.reason));
            return not_tested(&sentence, "The guarantees were not tested against this fault.".to_owned());
        }
        if variants
            .iter()
            .flat_map(|variant| &variant.verdicts)
            .all(|it| it.outcome == Outcome::NotTested && it.undecided == 0)
        {
            let why = first_reason()
                .unwrap_or_else(|| "Nothing was observed that could have broken a guarantee.".to_owned());
            return not_tested("No guarantee was tested: this run proves nothing.", why);
        }
        let asked = if artifact.run.partial { 0 } else { artifact.campaign.seeds.len() as u64 };
        let unfinished =
            |variant: &Variant| variant.figures.impact.abandoned_runs + asked.saturating_sub(variant.seeds);
        let variant = variants.iter().find(|variant| unfinished(variant) > 0)?;
        let sentence = format!(
            "{} ended early{}, and tested nothing.",
            format::plural(unfinished(variant), "run"),
            with(variant)
        );
        not_tested(&sentence, String::new())
    }

    fn undecided(self) -> Option<Finding<'a>> {
        let all = self
            .variants
            .iter()
            .flat_map(|variant| variant.verdicts.iter().map(move |verdict| (*variant, verdict)));
        let all = all.filter(|(_, verdict)| verdict.undecided > 0 && verdict.outcome == Outcome::NotTested);
        let (variant, verdict) =
            all.min_by_key(|(_, it)| (it.guarantee != FIRST_QUESTION, it.guarantee != "recovers"))?;
        let runs = format!(
            "{} of {}{}",
            format::count(verdict.undecided),
            format::plural(variant.seeds, "run"),
            with(variant)
        );
        let sentence = format::sentence(&match verdict.guarantee.as_str() {
            FIRST_QUESTION => format!(
                "in {runs} it is unknown whether acknowledged records were lost, because {}",
                verdict.explanation
            ),
            id => format!("the guarantee {id} is undecided in {runs}: {}", verdict.explanation),
        });
        let waiting = self.waiting().map(|waiting| waiting.sentence).unwrap_or_default();
        Some(Finding::new(Rank::Undecided, Word::Undecided, Some(variant), &sentence).because(waiting))
    }

    /// Work that was left over although nobody was too slow for it.
    fn waiting(self) -> Option<Finding<'a>> {
        let (variant, client) = self.worst(|it| {
            (it.waiting > 0 && it.ended.is_none() && it.behind.is_none()).then_some(it.waiting)
        })?;
        let sentence = format!(
            "The run ended while {} still waited for {client}{}.",
            client.records(client.waiting),
            with(variant)
        );
        let cause = "Increase `settle` to see whether it catches up.".to_owned();
        Some(Finding::new(Rank::Undecided, Word::Undecided, Some(variant), &sentence).because(cause))
    }

    /// The extent, of the variant in which something stopped for longest. A single client's stop that was `told` is not repeated.
    pub(super) fn extent(self, told: Option<u64>) -> Vec<String> {
        let variant =
            self.variants.iter().rev().max_by_key(|variant| variant.figures.impact.whole.longest_stop());
        crate::operations::sentences(self.artifact, self.variants)
            .into_iter()
            .filter(|_| !self.artifact.is_scaled())
            .chain(variant.and_then(|variant| extent::stopped(variant, told)))
            .chain(extent::latency(self.variants).filter(|_| !self.artifact.is_scaled()))
            .collect()
    }
}
