//! A served cluster with faults, on a thread of this process, for tests with any Kafka client.
//!
//! Its methods are the requests of the control port, and block. `examples/faults.rs` uses it.

#![expect(clippy::disallowed_methods, reason = "this cluster is real")]

use std::io;
use std::rc::Rc;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

pub use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tribunal_engine::client::block_on;
use tribunal_serve::{ClusterPlan, ServerProperties};
use tribunal_stage::http::{Call, Reply};
use tribunal_stage::{Access, Options, Stage, spawn};
use tribunal_try::faults::Control;

type Asked = (Call, mpsc::Sender<Reply>);

/// Three brokers on free ports. Topics are created on first use. Dropping it stops them, and removes their data.
#[derive(Debug)]
pub struct Cluster {
    bootstrap: String,
    running: Option<(UnboundedSender<Asked>, JoinHandle<()>)>,
}

/// A fault that lasts until this is dropped, or until its `for` is over.
#[derive(Debug)]
#[must_use = "the fault ends when it is dropped"]
pub struct Fault<'c> {
    cluster: &'c Cluster,
    path: String,
}

async fn serve(
    plan: &ClusterPlan,
    started: &mpsc::Sender<io::Result<String>>,
    mut calls: UnboundedReceiver<Asked>,
) {
    let stage = match Stage::start(
        plan,
        Options {
            first_port: 0,
            clients: 1,
            on_event: Arc::new(|_, _| {}),
            publish: None,
            access: Access::default(),
        },
    )
    .await
    {
        Ok(stage) => stage,
        Err(error) => return drop(started.send(Err(io::Error::other(error)))),
    };
    let control = Rc::new(Control::new(&stage));
    _ = started.send(Ok(stage.bootstrap(0).to_owned()));
    while let Some((call, reply)) = calls.recv().await {
        let control = Rc::clone(&control);
        spawn(async move { _ = reply.send(control.respond(call).await) });
    }
    stage.close();
}

fn has_ended<E>(_: E) -> io::Error {
    io::Error::other("the thread of the cluster has ended")
}

impl Cluster {
    /// Starts it with these broker settings, and waits until it serves.
    ///
    /// # Errors
    /// An invalid setting, or no port or temporary directory.
    pub fn start(settings: &[(&str, &str)]) -> io::Result<Cluster> {
        let mut properties = ServerProperties::default();
        settings
            .iter()
            .try_for_each(|(name, value)| properties.add_flag(&format!("{name}={value}")))
            .map_err(|problem| io::Error::other(problem.to_string()))?;
        properties.add_default("testing", "group.initial.rebalance.delay.ms", "0");
        let plan = ClusterPlan::new(3, None, 0, properties, true).map_err(|problems| {
            io::Error::other(problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"))
        })?;
        let ((calls, asked), (started, start)) = (unbounded_channel(), mpsc::channel());
        let thread = std::thread::Builder::new()
            .name("cluster".to_owned())
            .spawn(move || block_on(serve(&plan, &started, asked)))?;
        Ok(Cluster { bootstrap: start.recv().map_err(has_ended)??, running: Some((calls, thread)) })
    }

    /// `bootstrap.servers`.
    #[must_use]
    pub fn bootstrap_servers(&self) -> &str {
        &self.bootstrap
    }

    /// Any request of the control port, such as `GET` and `/v1/state`.
    ///
    /// # Errors
    /// The message with which it is refused.
    pub fn request(&self, method: &str, path: &str, body: &Value) -> io::Result<Value> {
        let (call, (reply, replied)) = (
            Call { method: method.to_owned(), path: path.to_owned(), body: body.to_string().into_bytes() },
            mpsc::channel(),
        );
        self.running.as_ref().ok_or_else(|| has_ended(()))?.0.send((call, reply)).map_err(has_ended)?;
        match replied.recv().map_err(has_ended)? {
            (200, body) => Ok(body),
            (_, body) => Err(io::Error::other(body["error"].as_str().unwrap_or_default())),
        }
    }

    /// Begins a fault with the keys of a scenario: `json!({ "action": "crash", "target": "leader(orders/0)" })`.
    ///
    /// # Errors
    /// If it is invalid, or its target does not exist.
    pub fn fault(&self, keys: &Value) -> io::Result<Fault<'_>> {
        Ok(Fault {
            cluster: self,
            path: format!("/v1/faults/{}", self.request("POST", "/v1/faults", keys)?["id"]),
        })
    }

    /// Waits until an expression is true, such as `lag(billing) == 0`.
    ///
    /// # Errors
    /// If it is invalid, or not true in time.
    pub fn wait(&self, when: &str, within: Duration) -> io::Result<()> {
        self.request(
            "POST",
            "/v1/wait",
            &json!({ "when": when, "within": format!("{}ms", within.as_millis()) }),
        )
        .map(drop)
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if let Some((calls, thread)) = self.running.take() {
            drop(calls);
            // Its panic has been printed.
            _ = thread.join();
        }
    }
}

impl Fault<'_> {
    /// The requests, messages or connections that it has affected so far.
    ///
    /// # Errors
    /// If the cluster was reset since.
    pub fn affected(&self) -> io::Result<u64> {
        Ok(self.cluster.request("GET", &self.path, &Value::Null)?["affected"].as_u64().unwrap_or(0))
    }
}

impl Drop for Fault<'_> {
    fn drop(&mut self) {
        // A reset may have ended it.
        _ = self.cluster.request("DELETE", &self.path, &Value::Null);
    }
}
