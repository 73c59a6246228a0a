//! One direction between two clusters, with everything that runs for it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;

use futures_util::FutureExt as _;
use futures_util::future::{Either, select, select_all, try_join_all};
use tokio::sync::{Notify, Semaphore};
use tribunal_connect::{Error, Worker};
use tribunal_engine::client::{ConsumedRecord, Kafka, Offsets};
use tribunal_engine::driver::{Clock as _, Platform, watch};
use tribunal_engine::id::{TopicName, TopicPartition};
use tribunal_engine::offset::Offset;
use tribunal_engine::time::Instant;
use tribunal_engine::variant::{MirrorBug, ProtocolVariant};

use crate::FlowConfig;
use crate::ask::Cluster;
use crate::checkpoints::Checkpoints;
use crate::inventory::Inventory;
use crate::owner::Owner;
use crate::position::CONNECTOR;
use crate::replay::Replay;
use crate::source::MirrorSource;
use crate::syncs::SyncQueue;
use crate::topics::Mirrored;
use crate::translation::Translator;

/// Hears what a flow does. Partitions have their names at the source.
pub trait Observer {
    /// A record was read from the source.
    fn read(&self, _record: &ConsumedRecord) {}
    /// The target has acknowledged its copy. With `acks=0` the offset there is not known.
    fn acknowledged(&self, _partition: &TopicPartition, _upstream: Offset, _downstream: Option<Offset>) {}
    /// A poll of the source has ended, and the consumer has these positions.
    fn polled(&self, _positions: &dyn Fn() -> Offsets) {}
    /// The source no longer has records that were to be copied.
    fn source_lost(&self, _partition: &TopicPartition, _what: &str) {}
}

impl Observer for () {}

/// What the parts of a flow share.
pub(crate) struct Shared<P: Platform> {
    pub(crate) config: FlowConfig,
    pub(crate) source: Cluster<P>,
    pub(crate) target: Cluster<P>,
    pub(crate) observer: Box<dyn Observer>,
    pub(crate) bug: MirrorBug,
    pub(crate) topics: watch::Sender<BTreeMap<TopicName, Mirrored>>,
    pub(crate) inventory: RefCell<Inventory>,
    /// Asks for the ids of the topics to be compared now.
    pub(crate) check_ids: Notify,
    /// They are unchanged.
    pub(crate) ids_checked: Notify,
    /// One for each partition that is read.
    pub(crate) replays: RefCell<BTreeMap<TopicPartition, Rc<Replay>>>,
    pub(crate) syncs: RefCell<SyncQueue>,
    pub(crate) syncs_due: Notify,
    pub(crate) translator: RefCell<Translator>,
    pub(crate) checkpoints: RefCell<Checkpoints>,
    /// Checkpoints are not loaded or synced while some are being reset.
    pub(crate) checkpoints_turn: Semaphore,
}

impl<P: Platform> Shared<P> {
    pub(crate) fn now(&self) -> Instant {
        self.source.clock().now().mono
    }

    /// The copy cannot be what it should be. `remedy` begins a sentence, which ends with the setting that accepts this.
    pub(crate) fn fail_or_continue(&self, what: &str, remedy: &str) -> Result<(), Error> {
        if self.config.fails_on_loss {
            return Err(Error::Fatal(format!("{what}. {remedy}, set on.source.loss=continue for one start")));
        }
        tracing::error!("{}: {what}; continuing, because on.source.loss=continue", self.config);
        Ok(())
    }
}

/// One direction between two clusters. If two processes run it, one of them fails.
pub struct Flow<P: Platform>(Shared<P>);

impl<P: Platform> Flow<P> {
    /// It does nothing before it runs.
    #[must_use]
    pub fn new(config: FlowConfig, source: &Kafka<P>, target: &Kafka<P>) -> Flow<P> {
        Flow(Shared {
            source: Cluster::new(&config.source, source),
            target: Cluster::new(&config.target, target),
            observer: Box::new(()),
            bug: MirrorBug::None,
            topics: watch::Sender::default(),
            inventory: RefCell::default(),
            check_ids: Notify::new(),
            ids_checked: Notify::new(),
            replays: RefCell::default(),
            syncs: RefCell::new(SyncQueue::new(config.offset_lag_max)),
            syncs_due: Notify::new(),
            translator: RefCell::default(),
            checkpoints: RefCell::default(),
            checkpoints_turn: Semaphore::new(1),
            config,
        })
    }

    /// The same, which tells `observer` what it does.
    #[must_use]
    pub fn observed_by(self, observer: impl Observer + 'static) -> Flow<P> {
        Flow(Shared { observer: Box::new(observer), ..self.0 })
    }

    /// The same with the known bug that `variant` gives a mirror.
    #[must_use]
    pub fn with_variant(self, variant: ProtocolVariant) -> Flow<P> {
        Flow(Shared {
            bug: variant.mirror,
            translator: RefCell::new(Translator::with_bug(variant.mirror)),
            ..self.0
        })
    }

    /// Runs until `stop` ends, and then stores its offsets. It outlasts any outage of either cluster. A flow that is not enabled only
    /// writes heartbeats.
    ///
    /// # Errors
    /// Why it cannot go on, such as records that the source has deleted before they were mirrored.
    pub async fn run_until(self, stop: impl Future<Output = ()>) -> Result<(), Error> {
        let shared = Rc::new(self.0);
        let mut refusal = None;
        let stop = async {
            let refused =
                select_all([&shared.source, &shared.target].map(|cluster| cluster.refused().boxed_local()));
            if let Either::Right(((error, ..), _)) = select(pin!(stop), refused).await {
                refusal = Some(error);
            }
        };
        let ended = Flow::own_and_run(&shared, stop).await;
        refusal.map_or(ended, Err)
    }

    async fn own_and_run(shared: &Rc<Shared<P>>, stop: impl Future<Output = ()>) -> Result<(), Error> {
        let mut stop = pin!(stop);
        // MirrorMaker's workers form a group instead, and a scenario has only one.
        let is_owned = shared.config.is_enabled && !shared.config.predicts_mirrormaker;
        let Some(topic) = shared.config.new_offsets_topic().filter(|_| is_owned) else {
            return Flow::run(shared, stop).await;
        };
        let owner = match select(stop.as_mut(), pin!(Owner::claim(shared, topic))).await {
            Either::Left(_) => return Ok(()),
            Either::Right((claimed, _)) => claimed?,
        };
        let ended = match select(pin!(owner.defend()), pin!(Flow::run(shared, stop))).await {
            // It stores nothing more: its offsets would replace those of the new owner.
            Either::Left((error, _)) => return Err(error),
            Either::Right((ended, _)) => ended,
        };
        owner.release().await;
        ended
    }

    async fn run(shared: &Rc<Shared<P>>, stop: impl Future<Output = ()>) -> Result<(), Error> {
        let producer = shared.syncs_producer().filter(|_| shared.config.is_enabled);
        let mut parts = vec![shared.emit_heartbeats().boxed_local()];
        if shared.config.is_enabled {
            parts.extend([
                shared.follow_topics().boxed_local(),
                shared.sync_settings().boxed_local(),
                shared.write_syncs(producer.as_ref()).boxed_local(),
                shared.emit_checkpoints().boxed_local(),
                shared.sync_groups().boxed_local(),
            ]);
            // The clusters of a scenario have no ACLs.
            parts.extend((!shared.config.predicts_mirrormaker).then(|| shared.report_hidden().boxed_local()));
        }
        let mut failure = None;
        let until_stopped = async {
            match select(pin!(stop), try_join_all(parts)).await {
                Either::Left(_) => {}
                Either::Right((Ok(_), stop)) => stop.await,
                Either::Right((Err(error), _)) => failure = Some(error),
            }
        };
        if !shared.config.is_enabled {
            until_stopped.await;
            return failure.map_or(Ok(()), Err);
        }
        let mut settings = shared.config.worker.clone();
        settings.bootstrap_servers = shared.target.servers();
        let mut worker = Worker::new(&shared.target.kafka, settings);
        worker.add_source(MirrorSource::new(shared), [("name", CONNECTOR)].into_iter().collect())?;
        let ended = worker.run_until(until_stopped).await;
        if let Some(producer) = &producer {
            let limit = shared.config.worker.flush_timeout;
            _ = shared.source.clock().timeout(limit, shared.write_due_syncs(producer)).await;
        }
        failure.map_or(ended.map_err(|failed| failed.error), Err)
    }
}
