//! Reads a fault for a served cluster. What cannot be done to one is refused by name.

use tribunal_engine::config::nearest::{list, suggest};
use tribunal_engine::error::ErrorCode;
use tribunal_engine::id::TopicName;
use tribunal_engine::message::ApiKey;
use tribunal_scenario::action::ACTIONS;
use tribunal_scenario::expr::{Expr, Quantity};
use tribunal_scenario::plan::Trigger;
use tribunal_scenario::request_fault::{APIS, Api};
use tribunal_scenario::target::Target;
use tribunal_scenario::units::DurationRange;
use tribunal_scenario::{expr, units};
use tribunal_stage::DependencyFault;

use super::keys::{Keys, told};
use crate::trial::Burst;

const SERVED: [&str; 16] = [
    "crash",
    "isolate-and-crash",
    "restart",
    "pause",
    "replace-disk",
    "partition",
    "slow-link",
    "refuse",
    "delay",
    "drop-response",
    "rebalance",
    "add-partitions",
    "send",
    "cut",
    "stall",
    "expire-credentials",
];
/// The most partitions that a fault gives a topic.
pub const PARTITIONS_MAX: u32 = 1000;
/// The most records that one fault sends.
pub const BURST_MAX: u32 = 10_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum OnProcess {
    Crash,
    Restart,
    Pause,
    ReplaceDisk,
}

#[derive(Clone, Debug)]
pub(super) enum OnRequest {
    Refuse(Vec<(ApiKey, ErrorCode)>),
    Delay(DurationRange),
    DropResponse,
}

#[derive(Clone, Debug)]
pub(super) struct Requests {
    pub(super) how: OnRequest,
    pub(super) apis: Vec<ApiKey>,
    pub(super) brokers: Vec<Target>,
    pub(super) clients: Option<Vec<Target>>,
    pub(super) topic: Option<TopicName>,
    pub(super) share: f64,
    pub(super) most: Option<u32>,
}

#[derive(Clone, Debug)]
pub(super) enum Effect {
    Process(OnProcess, Vec<Target>),
    Partition {
        sides: [Vec<Target>; 2],
        is_one_way: bool,
    },
    SlowLink {
        sides: [Vec<Target>; 2],
        latency: DurationRange,
    },
    Requests(Requests),
    Rebalance(String),
    AddPartitions(TopicName, u32),
    Send(TopicName, Burst),
    /// A leader of this topic.
    IsolateAndCrash(TopicName),
    /// With the name of the dependency, or `each`.
    Dependency(DependencyFault, String),
    ExpireCredentials,
}

impl Effect {
    /// Whether it ends by itself, without a duration.
    pub(super) fn is_operation(&self) -> bool {
        matches!(self, Effect::Rebalance(_) | Effect::AddPartitions(..) | Effect::Send(..))
    }

    /// Whether clients get an error that no retry is expected to get past.
    pub(super) fn is_fatal(&self) -> bool {
        match self {
            Effect::Requests(Requests { how: OnRequest::Refuse(errors), .. }) => {
                errors.iter().any(|(_, error)| !error.is_retriable())
            }
            other => matches!(other, Effect::ExpireCredentials),
        }
    }
}

/// What a trial must have for a fault to be a part of it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Need {
    /// An input topic, or a load.
    Records,
    Input,
    Dependency,
    Login,
}

const NEEDS: [(&str, Need); 4] = [
    ("records", Need::Records),
    ("input", Need::Input),
    ("dependency", Need::Dependency),
    ("login", Need::Login),
];

/// What a fault does when it fires.
#[derive(Clone, Debug)]
pub(super) struct Injection {
    pub(super) action: &'static str,
    pub(super) effect: Effect,
    /// `None`: until it is ended.
    pub(super) duration: Option<DurationRange>,
    /// In a trial, it lasts longer until the application has tried a record so often.
    pub(super) attempts: Option<u32>,
}

/// `[fault.NAME]`.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub(super) name: String,
    pub(super) trigger: Trigger,
    pub(super) chance: f64,
    /// Each with its weight.
    pub(super) injections: Vec<(u32, Injection)>,
    pub(super) is_optional: bool,
    pub(super) needs: Option<Need>,
}

/// The form of a target that a served cluster does not have.
fn unserved(target: &Target) -> Option<&Target> {
    match target {
        Target::Any(set) | Target::Minority(set) | Target::Majority(set) => unserved(set),
        Target::Except(one, other) => unserved(one).or_else(|| unserved(other)),
        Target::Broker(_)
        | Target::AllBrokers
        | Target::Controller
        | Target::OneController(_)
        | Target::AllControllers => None,
        Target::Leader(_) | Target::Followers(_) | Target::AnyFollower(_) | Target::Isr(_) => None,
        Target::Coordinator(_) | Target::Consumer(_) | Target::Rest => None,
        other => Some(other),
    }
}

fn check(keys: &Keys, key: &str, target: Target) -> Result<Target, String> {
    match unserved(&target) {
        Some(form) => Err(keys.problem(
            key,
            &format!("`{form}` is no target here; name brokers, or the clients as `consumer app`"),
        )),
        None => Ok(target),
    }
}

fn targets(keys: &mut Keys, key: &'static str) -> Result<Option<Vec<Target>>, String> {
    let one = |keys: &Keys, text: &String| {
        check(keys, key, Target::parse(text).map_err(|problem| keys.problem(key, &told(&problem)))?)
    };
    keys.texts(key)?.map(|texts| texts.iter().map(|text| one(keys, text)).collect()).transpose()
}

fn required_targets(keys: &mut Keys, key: &'static str) -> Result<Vec<Target>, String> {
    let found = targets(keys, key)?;
    keys.required(key, found)
}

fn topic(keys: &mut Keys) -> Result<Option<TopicName>, String> {
    let name = keys.text("topic")?;
    name.map(|name| {
        TopicName::check(&name).map(|()| TopicName::new(&name)).map_err(|why| keys.problem("topic", &why))
    })
    .transpose()
}

fn requests(keys: &mut Keys, action: &str) -> Result<Requests, String> {
    let (names, known) = (keys.texts("api")?, APIS.iter().map(Api::name).collect::<Vec<_>>());
    let find = |name: &String| {
        let unknown = || {
            keys.problem(
                "api",
                &format!("`{name}` cannot be affected; {}", suggest(name, known.iter().map(String::as_str))),
            )
        };
        APIS.iter().find(|api| api.name() == *name).ok_or_else(unknown)
    };
    let apis = keys.required("api", names)?.iter().map(find).collect::<Result<Vec<_>, _>>()?;
    let how = match action {
        "refuse" => {
            let wanted = keys.text("error")?;
            let error = |api: &&Api| {
                let found = api
                    .errors
                    .iter()
                    .find(|error| wanted.as_ref().is_none_or(|wanted| error.name() == wanted));
                let legal = if api.errors.is_empty() {
                    "no error".to_owned()
                } else {
                    format!("only {}", list(api.errors.iter().map(|error| error.name())))
                };
                found.map(|error| (api.key, *error)).ok_or_else(|| {
                    keys.problem("error", &format!("{} can be refused with {legal}", api.name()))
                })
            };
            OnRequest::Refuse(apis.iter().map(error).collect::<Result<_, _>>()?)
        }
        "delay" => keys.durations("by").and_then(|by| keys.required("by", by)).map(OnRequest::Delay)?,
        _ => OnRequest::DropResponse,
    };
    let topic = topic(keys)?;
    let names_topics = |key| {
        matches!(
            key,
            ApiKey::Produce
                | ApiKey::Fetch
                | ApiKey::ListOffsets
                | ApiKey::OffsetCommit
                | ApiKey::TxnOffsetCommit
        )
    };
    if let Some(api) = apis.iter().find(|api| topic.is_some() && !names_topics(api.key)) {
        return Err(
            keys.problem("topic", &format!("{} cannot be limited to a topic; remove the key", api.name()))
        );
    }
    Ok(Requests {
        how,
        apis: apis.iter().map(|api| api.key).collect(),
        brokers: targets(keys, "target")?.unwrap_or_else(|| vec![Target::AllBrokers]),
        clients: targets(keys, "client")?,
        topic,
        share: keys.parsed("share", units::share)?.unwrap_or(1.0),
        most: keys.number("requests", 1..=u32::MAX)?,
    })
}

fn effect(keys: &mut Keys, action: &str) -> Result<Effect, String> {
    let mut on_process = |how| Ok(Effect::Process(how, required_targets(keys, "target")?));
    let one_target = |keys: &mut Keys| {
        keys.parsed("target", Target::parse).and_then(|target| keys.required("target", target))
    };
    match action {
        "crash" => on_process(OnProcess::Crash),
        "restart" => on_process(OnProcess::Restart),
        "pause" => on_process(OnProcess::Pause),
        "replace-disk" => on_process(OnProcess::ReplaceDisk),
        "partition" => {
            let sides = [required_targets(keys, "side-a")?, required_targets(keys, "side-b")?];
            match keys.text("cut")?.as_deref() {
                cut @ (None | Some("full" | "one-way")) => {
                    Ok(Effect::Partition { sides, is_one_way: cut == Some("one-way") })
                }
                Some(_) => Err(keys.problem("cut", "expected `full` or `one-way`")),
            }
        }
        "slow-link" => {
            let Target::Link(one, other) = one_target(keys)? else {
                return Err(keys.problem("target", "expected a link, such as `link(broker 1, consumer app)`"));
            };
            let (sides, latency) = (
                [vec![check(keys, "target", *one)?], vec![check(keys, "target", *other)?]],
                keys.durations("latency")?,
            );
            Ok(Effect::SlowLink { sides, latency: keys.required("latency", latency)? })
        }
        "rebalance" => match one_target(keys)? {
            Target::Consumer(group) => Ok(Effect::Rebalance(group)),
            _ => Err(keys.problem("target", "expected a group, as in `consumer billing`")),
        },
        "add-partitions" => {
            let Target::Topic(name) = one_target(keys)? else {
                return Err(keys.problem("target", "expected a topic, as in `topic orders`"));
            };
            let total = keys.number("partitions", 2..=PARTITIONS_MAX)?;
            Ok(Effect::AddPartitions(TopicName::new(&name), keys.required("partitions", total)?))
        }
        "send" => {
            let topic = topic(keys).and_then(|topic| keys.required("topic", topic))?;
            let burst = match (keys.number("records", 1..=BURST_MAX)?, keys.number("repeat", 1..=BURST_MAX)?)
            {
                (Some(_), Some(_)) => return Err(keys.problem("repeat", "give either `records` or `repeat`")),
                (Some(records), None) => Burst::Next(records),
                (None, Some(records)) => Burst::Repeat(records),
                (None, None) => {
                    let (key, record) = (keys.text("key")?.unwrap_or_default(), keys.text("record")?);
                    Burst::Record(key, keys.required("record", record)?)
                }
            };
            Ok(Effect::Send(topic, burst))
        }
        "isolate-and-crash" => {
            topic(keys).and_then(|topic| keys.required("topic", topic)).map(Effect::IsolateAndCrash)
        }
        "expire-credentials" => Ok(Effect::ExpireCredentials),
        "cut" | "stall" => {
            let name = keys.text("dependency").and_then(|name| keys.required("dependency", name))?;
            Ok(Effect::Dependency(
                if action == "cut" { DependencyFault::Cut } else { DependencyFault::Stall },
                name,
            ))
        }
        "drop-response" if let Some(name) = keys.text("dependency")? => {
            Ok(Effect::Dependency(DependencyFault::DropResponse, name))
        }
        _ => requests(keys, action).map(Effect::Requests),
    }
}

pub(super) fn injection(keys: &mut Keys) -> Result<Injection, String> {
    let name = keys.text("action").and_then(|name| keys.required("action", name))?;
    let Some(action) = SERVED.into_iter().find(|known| *known == name) else {
        let what = match ACTIONS.iter().any(|(known, _)| *known == name) {
            true => format!("`{name}` can only be simulated; a served cluster has {}", list(SERVED)),
            false => format!("there is no action `{name}`; {}", suggest(&name, SERVED)),
        };
        return Err(keys.problem("action", &what));
    };
    if keys.take("stagger").is_some() {
        return Err(
            keys.problem("stagger", "it can only be simulated; write a fault for each target, with `after`")
        );
    }
    let effect = effect(keys, action)?;
    let has_attempts = matches!(effect, Effect::Requests(_) | Effect::Dependency(..));
    let attempts = if has_attempts { keys.number("attempts", 1..=1000)? } else { None };
    Ok(Injection {
        action,
        duration: if effect.is_operation() { None } else { keys.durations("for")? },
        effect,
        attempts,
    })
}

/// An expression whose measures a served cluster knows.
pub(super) fn condition(keys: &mut Keys) -> Result<Option<Expr>, String> {
    use Quantity::{Acked, Consumed, Epoch, Isr, Lag, Members, Rebalances, Time};
    let Some(expression) = keys.parsed("when", expr::parse)? else { return Ok(None) };
    let is_known = |quantity: &Quantity| {
        matches!(quantity, Time | Acked | Consumed | Isr(_) | Epoch(_) | Lag(_) | Members(_) | Rebalances(_))
    };
    if let Some((quantity, _)) =
        expression.quantities().into_iter().find(|(quantity, window)| window.is_some() || !is_known(quantity))
    {
        let known = "time, acked, consumed, isr, epoch, lag, members and rebalances, as they are now";
        return Err(keys.problem(
            "when",
            &format!("`{quantity}` cannot be used like this; a served cluster has {known}"),
        ));
    }
    Ok(Some(expression))
}

fn trigger(keys: &mut Keys) -> Result<Trigger, String> {
    let after = keys
        .parsed("after", tribunal_scenario::moment)?
        .map(|(fault, moment, delay)| Trigger::After { fault, moment, delay });
    let mut given: Vec<Trigger> =
        [keys.durations("at")?.map(Trigger::At), condition(keys)?.map(Trigger::When), after]
            .into_iter()
            .flatten()
            .collect();
    if let Some(gap) = keys.durations("every")? {
        if gap.min < std::time::Duration::from_millis(100) {
            return Err(keys.problem("every", "the shortest interval is 100ms"));
        }
        let (from, until) = (keys.parsed("from", units::duration)?, keys.parsed("until", units::duration)?);
        given.push(Trigger::Every { gap, from, until, times: keys.number("times", 1..=u32::MAX)? });
    }
    given
        .pop()
        .filter(|_| given.is_empty())
        .ok_or_else(|| keys.problem("at", "exactly one of `at`, `when`, `after` and `every` is required"))
}

impl Fault {
    pub(super) fn new(name: String, mut keys: Keys) -> Result<Fault, String> {
        let weighted = |mut own: Keys| {
            let found = (own.number("weight", 1..=1_000_000)?.unwrap_or(1), injection(&mut own)?);
            own.finish().map(|()| found)
        };
        let injections = match keys.list_of_tables("pick")? {
            Some(pick) => pick.into_iter().map(weighted).collect::<Result<_, String>>()?,
            None => vec![(1, injection(&mut keys)?)],
        };
        let (chance, is_optional) =
            (keys.parsed("chance", units::share)?.unwrap_or(1.0), keys.flag("optional")?);
        let needs = keys.choice("needs", &NEEDS)?;
        let fault = Fault { name, trigger: trigger(&mut keys)?, chance, injections, is_optional, needs };
        keys.finish().map(|()| fault)
    }
}
