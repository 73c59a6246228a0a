//! One time that a fault fires on a served cluster.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use tribunal_engine::client::{NewTopic, ProducerRecord};
use tribunal_engine::id::TopicName;
use tribunal_engine::message::MorePartitions;
use tribunal_engine::rng::Rng;
use tribunal_scenario::units::DurationRange;
use tribunal_stage::{Fact, Hold, NodeState, Party, RequestRule, Treatment, spawn, within};

use super::fault::{Effect, Injection, OnProcess, OnRequest, Requests};
use super::world::World;
use crate::trial::Burst;

/// For an action that ends by itself.
const OPERATION_MAX: Duration = Duration::from_secs(60);
/// How long a leader is without its followers before it dies. They stay in the ISR for longer.
const ISOLATED: Duration = Duration::from_millis(1500);

pub(super) struct Firing {
    pub(super) action: &'static str,
    /// Empty if it found nothing to hit.
    pub(super) targets: Vec<String>,
    /// Whether an application may stop at it.
    pub(super) is_fatal: bool,
    pub(super) began: Duration,
    pub(super) ended: Cell<Option<Duration>>,
    /// Why an operation has failed.
    pub(super) failure: RefCell<Option<String>>,
    /// Ends it early.
    pub(super) must_end: Cell<bool>,
    /// Whether it ends by itself, without a duration.
    pub(super) is_operation: bool,
    holds: RefCell<Vec<Hold>>,
    affected: Cell<u64>,
}

fn drawn(range: DurationRange, rng: &mut Rng) -> impl Fn() -> Duration + use<> {
    let rng = RefCell::new(Rng::from_seed(rng.next_u64()));
    move || range.at(rng.borrow_mut().unit())
}

fn on_process(world: &World, how: OnProcess, party: Party) -> Result<Hold, String> {
    let (stage, application) = (&world.stage, world.trial.as_ref().map(|trial| &trial.application));
    Ok(match (party, how, application) {
        (Party::Node(node), OnProcess::Crash, _) => stage.crash(node),
        (Party::Node(node), OnProcess::Restart, _) => stage.stop(node),
        (Party::Node(node), OnProcess::Pause, _) => stage.pause(node),
        (Party::Node(node), OnProcess::ReplaceDisk, _) => stage.replace_disk(node),
        (Party::Client(_), _, None) => {
            return Err("the processes of clients are not the cluster's; use `tribunal try`".to_owned());
        }
        (Party::Client(_), OnProcess::ReplaceDisk, _) => {
            return Err("only the disk of a broker can be replaced".to_owned());
        }
        (Party::Client(index), OnProcess::Crash, Some(application)) => application.crash(index),
        (Party::Client(index), OnProcess::Restart, Some(application)) => application.stop(index),
        (Party::Client(index), OnProcess::Pause, Some(application)) => application.pause(index),
    })
}

fn on_requests(world: &World, own: &Requests, rng: &mut Rng) -> (Vec<String>, Hold) {
    let clients =
        own.clients.as_ref().map_or_else(|| world.clients(), |clients| world.resolve(clients, &[], rng));
    let brokers = world.resolve(&own.brokers, &[], rng);
    let topics = own.topic.as_ref().map(|topic| world.topics(topic));
    let apis = own.apis.iter().map(|key| format!("{key:?}")).collect::<Vec<_>>().join(", ");
    let mut targets = topics.as_ref().map_or_else(
        || vec![apis.clone()],
        |topics| topics.iter().map(|topic| format!("{apis} for {topic}")).collect(),
    );
    targets.retain(|_| !clients.is_empty() && !brokers.is_empty());
    let rule = RequestRule {
        treatment: match &own.how {
            OnRequest::Refuse(errors) => Treatment::Refuse(errors.clone()),
            OnRequest::Delay(by) => Treatment::Delay(Box::new(drawn(*by, rng))),
            OnRequest::DropResponse => Treatment::DropResponse,
        },
        apis: own.apis.clone(),
        brokers: brokers
            .iter()
            .filter_map(|party| if let Party::Node(node) = party { Some(*node) } else { None })
            .collect(),
        clients: clients
            .iter()
            .filter_map(|party| if let Party::Client(index) = party { Some(*index) } else { None })
            .collect(),
        topics,
        share: own.share,
        most: own.most.map(u64::from),
        rng: RefCell::new(Rng::from_seed(rng.next_u64())),
    };
    (targets, world.stage.intercept(rule))
}

/// Returns how many things it has changed.
async fn operate(world: &World, name: &str, effect: &Effect) -> Result<u64, String> {
    let (stage, first) = (&world.stage, |name: &TopicName| {
        world.topics(name).into_iter().next().unwrap_or_else(|| name.clone())
    });
    match (effect, &world.trial) {
        (Effect::Rebalance(group), _) => match stage.rebalance(&world.group(group)).await {
            true => Ok(1),
            false => Err(format!("the group {group} has no member that sends heartbeats")),
        },
        (Effect::AddPartitions(topic, total), _) => {
            let (topic, count) = (first(topic), total.cast_signed());
            let more = MorePartitions { topic: topic.clone(), count, assignments: None };
            let results = stage
                .kafka()
                .admin()
                .create_partitions(vec![more], false)
                .await
                .into_result()
                .map_err(|error| error.to_string())?;
            if let Some(refused) = results.into_iter().find(|result| result.error.is_error()) {
                return Err(refused.error_message.unwrap_or_else(|| refused.error.to_string()));
            }
            Ok(stage
                .wait(OPERATION_MAX, |state| state.partitions_of(topic.as_str()).count() >= *total as usize)
                .await
                .into())
        }
        (Effect::Send(topic, burst), Some(trial)) => Ok(trial.inject(name, &first(topic), burst).await),
        (Effect::Send(topic, Burst::Record(key, value)), None) => {
            if stage.state().partitions_of(topic.as_str()).next().is_none() {
                // If it exists by now, the record is written all the same.
                _ = stage.kafka().admin().create_topic(NewTopic::new(topic.as_str(), -1, -1)).await;
            }
            let record = ProducerRecord {
                key: (!key.is_empty()).then(|| key.clone().into()),
                ..ProducerRecord::new(topic.clone(), value.clone())
            };
            let producer =
                stage.kafka().producer(&[("max.block.ms", "5000")]).map_err(|error| error.to_string())?;
            let sent = producer.send(record).await.into_result();
            producer.close().await;
            sent.map(|_| 1).map_err(|error| format!("cannot write to {topic}: {error}"))
        }
        _ => Err("only a trial has input records; give `record` instead of `records` or `repeat`".to_owned()),
    }
}

impl Firing {
    /// Lets a fault act, until its time is over or it [must end](Firing::must_end).
    pub(super) fn begin(
        world: &World,
        name: &str,
        injection: &Injection,
        rng: &mut Rng,
    ) -> Result<Rc<Firing>, String> {
        if injection.attempts.is_some() && world.trial.is_none() {
            return Err("only a trial knows the attempts of an application; remove `attempts`".to_owned());
        }
        let (stage, mut parties) = (&world.stage, Vec::new());
        let named =
            |parties: &[Party]| parties.iter().map(|party| world.in_words(*party)).collect::<Vec<_>>();
        let mut sides = |[one, other]: &[Vec<_>; 2]| {
            let one = world.resolve(one, &[], rng);
            let other = world.resolve(other, &one, rng);
            let targets = [&one, &other].map(|side| named(side).join(", ")).join(" | ");
            (vec![targets; usize::from(!one.is_empty() && !other.is_empty())], one, other)
        };
        let (targets, holds) = match &injection.effect {
            Effect::Partition { sides: given, is_one_way } => {
                let (targets, one, other) = sides(given);
                (targets, vec![stage.partition(one, other, *is_one_way)])
            }
            Effect::SlowLink { sides: given, latency } => {
                let (targets, one, other) = sides(given);
                (targets, vec![stage.slow_link(one, other, drawn(*latency, rng))])
            }
            Effect::Process(how, targets) => {
                parties = world.resolve(targets, &[], rng);
                // Clients first: they are refused before anything is done.
                (
                    named(&parties),
                    parties
                        .iter()
                        .rev()
                        .map(|party| on_process(world, *how, *party))
                        .collect::<Result<_, _>>()?,
                )
            }
            Effect::Requests(requests) => {
                let (targets, hold) = on_requests(world, requests, rng);
                (targets, vec![hold])
            }
            Effect::Rebalance(group) => (vec![format!("group {}", world.group(group))], Vec::new()),
            Effect::IsolateAndCrash(topic) => {
                let leader = world.weakest_leader(topic);
                parties.extend(leader.map(Party::Node));
                (named(&parties), leader.map(|leader| stage.cut_followers(leader)).into_iter().collect())
            }
            Effect::Dependency(how, name) => {
                let names = world.dependencies(name)?;
                let holds = names.iter().map(|name| stage.disturb_dependency(name, *how)).collect();
                (names.iter().map(|name| format!("dependency {name}")).collect(), holds)
            }
            Effect::ExpireCredentials => (vec!["all logins".to_owned()], vec![stage.expire_credentials()]),
            Effect::Send(..) if world.trial.as_ref().is_some_and(|trial| trial.setup.load.is_some()) => {
                (vec!["the load".to_owned()], Vec::new())
            }
            Effect::AddPartitions(topic, _) | Effect::Send(topic, _) => {
                (world.topics(topic).iter().map(|topic| format!("topic {topic}")).collect(), Vec::new())
            }
        };
        let firing = Rc::new(Firing {
            action: injection.action,
            targets,
            is_fatal: injection.effect.is_fatal(),
            began: stage.now(),
            ended: Cell::new(None),
            failure: RefCell::default(),
            must_end: Cell::new(false),
            is_operation: injection.effect.is_operation(),
            holds: RefCell::new(holds),
            affected: Cell::new(0),
        });
        let is_brief = firing.targets.is_empty()
            || matches!(injection.effect, Effect::Process(OnProcess::Restart | OnProcess::ReplaceDisk, _));
        let duration = injection
            .duration
            .filter(|_| !firing.targets.is_empty())
            .map_or(if is_brief { Duration::ZERO } else { Duration::MAX }, |range| range.at(rng.unit()));
        stage.note(Fact::Fault { name: name.to_owned(), is_active: true });
        let (own, world, name, effect) =
            (Rc::clone(&firing), world.clone(), name.to_owned(), injection.effect.clone());
        let attempts = injection.attempts;
        spawn(async move {
            own.act(&world, (&name, &effect), &parties, duration).await;
            if let Some((trial, attempts)) =
                world.trial.as_ref().zip(attempts).filter(|_| !own.targets.is_empty())
            {
                trial
                    .await_attempts(attempts, (own.began, own.is_fatal), || {
                        (!own.must_end.get()).then(|| own.affected())
                    })
                    .await;
            }
            own.affected.set(own.affected());
            own.holds.take();
            own.ended.set(Some(world.stage.now()));
            world.stage.note(Fact::Fault { name, is_active: false });
        });
        Ok(firing)
    }

    async fn act(
        &self,
        world: &World,
        (name, effect): (&str, &Effect),
        parties: &[Party],
        duration: Duration,
    ) {
        let stage = &world.stage;
        if self.is_operation {
            match within(OPERATION_MAX, operate(world, name, effect))
                .await
                .unwrap_or_else(|| Err("the cluster did not respond".to_owned()))
            {
                Ok(changed) => self.affected.set(changed),
                Err(why) => _ = self.failure.replace(Some(why)),
            }
            return;
        }
        let has_stopped = |party: &Party| match party {
            Party::Node(node) => stage.state().nodes.get(node) == Some(&NodeState::Down),
            Party::Client(index) => {
                world.trial.as_ref().is_none_or(|trial| !trial.application.is_running(*index))
            }
        };
        match (effect, parties) {
            (Effect::Process(OnProcess::Restart, _), _) => {
                stage.wait(OPERATION_MAX, |_| parties.iter().all(has_stopped)).await;
            }
            (Effect::IsolateAndCrash(_), [Party::Node(leader)]) => {
                stage.wait(ISOLATED, |_| self.must_end.get()).await;
                // Only the crash reaches clients.
                let cut = self.holds.replace(vec![stage.crash(*leader)]);
                drop(cut);
            }
            _ => {}
        }
        // A delay holds its last request for its time.
        let (most, last) = match effect {
            Effect::Requests(Requests { most: Some(most), how: OnRequest::Delay(by), .. }) => {
                (u64::from(*most), by.max)
            }
            Effect::Requests(Requests { most: Some(most), .. }) => (u64::from(*most), Duration::ZERO),
            _ => (u64::MAX, Duration::ZERO),
        };
        let until = stage.now().saturating_add(duration);
        stage.wait(duration, |_| self.must_end.get() || self.affected() >= most).await;
        stage.wait(last.min(until.saturating_sub(stage.now())), |_| self.must_end.get()).await;
    }

    /// The requests, messages, connections or processes that it has affected so far.
    pub(super) fn affected(&self) -> u64 {
        self.affected.get() + self.holds.borrow().iter().map(Hold::affected).sum::<u64>()
    }
}
