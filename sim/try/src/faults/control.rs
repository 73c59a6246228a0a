//! What the control port responds.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use tribunal_engine::driver::real::seed;
use tribunal_engine::rng::Rng;
use tribunal_scenario::expr::Facts as _;
use tribunal_scenario::{expr, units};
use tribunal_stage::http::{Call, Reply, WAIT_MAX, problem};
use tribunal_stage::{Entry, Fact, Stage};

use super::fault::{condition, injection};
use super::firing::Firing;
use super::keys::Keys;
use super::topics;
use super::world::World;

const WAIT_DEFAULT: Duration = Duration::from_secs(30);
/// Faults that have ended are forgotten beyond so many.
pub const FAULTS_MAX: usize = 1000;
/// The most events or commits in one response.
pub const ENTRIES_MAX: usize = 10_000;
const ROUTES: &str = "GET /v1/state, POST /v1/faults, GET and DELETE /v1/faults[/ID], POST /v1/wait, GET /v1/groups/GROUP/commits, GET /v1/events, POST /v1/topics, GET and POST /v1/topics/NAME/records, and POST /v1/reset";

/// The control port of a stage, without HTTP.
pub struct Control {
    stage: Stage,
    faults: RefCell<BTreeMap<u64, Rc<Firing>>>,
    last_fault: Cell<u64>,
    began: Cell<Duration>,
    /// A reset excludes everything that changes the cluster.
    changing: tokio::sync::Mutex<()>,
}

fn keys(body: &[u8]) -> Result<Keys, String> {
    serde_json::from_slice(body)
        .map(Keys::new)
        .map_err(|error| format!("the body must be a JSON object without null: {error}"))
}

fn described(id: u64, firing: &Firing) -> Value {
    json!({ "id": id, "action": firing.action, "targets": firing.targets, "active": firing.ended.get().is_none(), "affected": firing.affected() })
}

impl Control {
    /// It changes nothing yet.
    #[must_use]
    pub fn new(stage: &Stage) -> Control {
        Control {
            stage: stage.clone(),
            faults: RefCell::default(),
            last_fault: Cell::new(0),
            began: Cell::new(stage.now()),
            changing: tokio::sync::Mutex::default(),
        }
    }

    fn world(&self) -> World {
        World { stage: self.stage.clone(), trial: None, began: self.began.get() }
    }

    /// Responds to one request.
    pub async fn respond(&self, call: Call) -> Reply {
        let (path, query) = call.path.split_once('?').unwrap_or((&call.path, ""));
        let segments: Vec<&str> = path.strip_prefix("/v1/").unwrap_or_default().split('/').collect();
        let replied = match (call.method.as_str(), segments.as_slice()) {
            ("GET", ["state"]) => Ok((200, self.stage.state().to_json())),
            ("POST", ["faults"]) => self.begin(&call.body).await,
            (method @ ("GET" | "DELETE"), ["faults", id @ ..]) if id.len() < 2 => {
                Ok(self.known(id.first().copied(), method == "DELETE").await)
            }
            ("POST", ["wait"]) => self.wait(&call.body).await,
            ("GET", ["events"]) => self.entries(query, "events", |_| true),
            ("GET", ["groups", id, "commits"]) => {
                let id = percent_decode_str(id).decode_utf8_lossy();
                self.entries(
                    query,
                    "commits",
                    |fact| matches!(fact, Fact::Commit { group, .. } if *group == id),
                )
            }
            ("POST", ["topics"]) => async { topics::create(&self.stage, keys(&call.body)?).await }.await,
            ("POST", ["topics", name, "records"]) => topics::write(&self.stage, name, &call.body).await,
            ("GET", ["topics", name, "records"]) => topics::read(&self.stage, name, query).await,
            ("POST", ["reset"]) => Ok(self.reset().await),
            _ => Ok(problem(404, &format!("there is no such request; there are {ROUTES}"))),
        };
        replied.unwrap_or_else(|why| problem(400, &why))
    }

    async fn begin(&self, body: &[u8]) -> Result<Reply, String> {
        let mut keys = keys(body)?;
        let injection = injection(&mut keys)?;
        keys.finish()?;
        let (id, firing) = {
            let _changing = self.changing.lock().await;
            let id = self.last_fault.get() + 1;
            let firing =
                Firing::begin(&self.world(), &id.to_string(), &injection, &mut Rng::from_seed(seed()))?;
            let mut faults = self.faults.borrow_mut();
            let forgotten = faults
                .iter()
                .find(|(_, old)| faults.len() >= FAULTS_MAX && old.ended.get().is_some())
                .map(|(id, _)| *id);
            forgotten.iter().for_each(|id| _ = faults.remove(id));
            faults.insert(id, Rc::clone(&firing));
            self.last_fault.set(id);
            (id, firing)
        };
        if firing.targets.is_empty() {
            firing.must_end.set(true);
            return Ok(problem(409, "the target does not exist at the moment; see /v1/state"));
        }
        self.stage.wait(Duration::MAX, |_| !firing.is_operation || firing.ended.get().is_some()).await;
        Ok(firing.failure.take().map_or_else(|| (200, described(id, &firing)), |why| problem(409, &why)))
    }

    /// One fault or all, after they have ended if they must.
    async fn known(&self, id: Option<&str>, must_end: bool) -> Reply {
        let mut chosen = self.faults.borrow().clone();
        chosen.retain(|known, _| id.is_none_or(|id| id == known.to_string()));
        if must_end {
            chosen.values().for_each(|firing| firing.must_end.set(true));
            self.stage
                .wait(Duration::MAX, |_| chosen.values().all(|firing| firing.ended.get().is_some()))
                .await;
        }
        let mut all = chosen.iter().map(|(id, firing)| described(*id, firing));
        match id {
            None => (200, json!({ "faults": all.collect::<Value>() })),
            Some(_) => {
                all.next().map_or_else(|| problem(404, "there is no fault with this id"), |one| (200, one))
            }
        }
    }

    async fn wait(&self, body: &[u8]) -> Result<Reply, String> {
        let mut keys = keys(body)?;
        let expression = condition(&mut keys).and_then(|when| keys.required("when", when))?;
        let limit = keys.parsed("within", units::duration)?.unwrap_or(WAIT_DEFAULT);
        if limit > WAIT_MAX {
            return Err(keys.problem("within", &format!("the longest wait is {}", units::show(WAIT_MAX))));
        }
        keys.finish()?;
        let (world, began) = (self.world(), self.stage.now());
        if self.stage.wait(limit, |_| expression.evaluate(&world) == Some(true)).await {
            return Ok((200, json!({ "after_ms": (self.stage.now() - began).as_millis() })));
        }
        let value = |quantity| match world.value(quantity, None) {
            Some(expr::Value::Count(count)) => json!(count),
            other => other.map(|value| value.to_string()).into(),
        };
        let values: Value = expression
            .quantities()
            .into_iter()
            .map(|(quantity, _)| (quantity.to_string(), value(quantity)))
            .collect();
        Ok((
            408,
            json!({ "error": format!("`{expression}` was not true within {}: {values}", units::show(limit)), "values": values }),
        ))
    }

    fn entries(&self, query: &str, name: &str, is_wanted: impl Fn(&Fact) -> bool) -> Result<Reply, String> {
        let since = if query.is_empty() {
            Some(0)
        } else {
            query.strip_prefix("since=").and_then(|number| number.parse().ok())
        };
        let entries = self.stage.entries_after(
            since.ok_or("the only parameter is since=NUMBER, the number of the last event that you have")?,
        );
        Ok((
            200,
            json!({ name: entries.iter().filter(|entry| is_wanted(&entry.fact)).take(ENTRIES_MAX).map(Entry::to_json).collect::<Value>() }),
        ))
    }

    async fn reset(&self) -> Reply {
        let _changing = self.changing.lock().await;
        self.known(None, true).await;
        self.faults.take();
        let reset = self.stage.reset().await;
        self.began.set(self.stage.now());
        reset.map_or_else(|error| problem(500, &error.to_string()), |()| (200, json!({})))
    }
}
