//! Reads what the application has done: its writes, its topics, and what the user's commands say.

use std::collections::BTreeSet;
use std::rc::Rc;

use bytes::Bytes;
use tribunal_engine::id::TopicPartition;
use tribunal_stage::{Write, sleep};

use super::{INPUTS_FILE, TICK, Trial};
use crate::application::VARIABLES;
use crate::command::{self, COMMAND_MAX};
use crate::evidence::index;
use crate::evidence::numbers::Content;
use crate::setup::Service;
use crate::verdict::Checked;

/// A check that fails is run so often, since a store may lag behind its commits.
const CHECKS: u32 = 3;

impl Trial {
    fn written_partitions(&self) -> Vec<TopicPartition> {
        let evidence = self.evidence.borrow();
        self.stage
            .state()
            .partitions
            .keys()
            .filter(|partition| evidence.targets.contains_key(&partition.topic))
            .cloned()
            .collect()
    }

    /// Whether there are outputs that it has not read, also those behind an open transaction.
    pub(super) fn is_reader_behind(&self) -> bool {
        let is_behind = |partition: &TopicPartition| {
            self.reader.position(partition).map_or(0, |at| at.offset.0)
                < self.stage.state().partitions[partition].end.0
        };
        self.written_partitions().iter().any(is_behind)
    }

    pub(super) fn hear_write(&self, write: &Write<'_>) {
        let mut evidence = self.evidence.borrow_mut();
        let contents = write
            .records
            .iter()
            .map(|record| Content::new(&self.registry, [&record.key, &record.value], &record.headers));
        let named: BTreeSet<usize> = evidence.named(contents.flat_map(|content| content.numbers));
        evidence.attempt(self.stage.now(), write, &named);
    }

    pub(super) async fn read_outputs(self: Rc<Self>) {
        loop {
            let partitions = self.written_partitions();
            if partitions != self.reader.assignment() {
                self.reader.assign(partitions);
            }
            let records = self.reader.poll(10 * TICK).await;
            self.reader.take_events();
            let evidence = &mut *self.evidence.borrow_mut();
            for record in records {
                let (topic, parts) = (&record.partition.topic, [&record.key, &record.value]);
                let headers: Vec<Bytes> =
                    record.headers.iter().filter_map(|(_, value)| value.clone()).collect();
                let Content { numbers, decoded } = Content::new(&self.registry, parts, &headers);
                let named = evidence.named(numbers);
                evidence.output(self.stage.now(), &(record.partition.clone(), index(record.offset)), &named);
                evidence.writes.iter_mut().for_each(|writes| writes.found(topic, parts));
                if let Some(value) = record.value.as_deref().filter(|_| evidence.is_output(topic)) {
                    let line = named
                        .last()
                        .and_then(|record| evidence.records[*record].line)
                        .filter(|_| self.is_calm.get());
                    evidence.totals.take(
                        topic,
                        (record.key.as_ref(), line),
                        (value, decoded),
                        evidence.first_number,
                    );
                }
            }
        }
    }

    /// Runs the command of `--processed`, if there is one.
    pub(super) async fn list_processed(&self) -> Result<(), String> {
        let Some(line) = &self.setup.processed else { return Ok(()) };
        let why = match command::run(&self.stage, command::shell(line), COMMAND_MAX).await {
            Ok(done) if done.status.success() => {
                self.evidence.borrow_mut().listed(self.stage.now(), &done.stdout);
                return Ok(());
            }
            Ok(done) => done.failure("--processed", self.command_log.clone()),
            Err(error) => error.to_string(),
        };
        Err(format!("the command of --processed has failed: {why}"))
    }

    /// Runs the command of `--check`, if there is one.
    pub(super) async fn check(&self) -> Option<Checked> {
        let (line, path) = (Service::shell(self.setup.check.as_ref()?), self.setup.folder.join(INPUTS_FILE));
        let environment =
            self.environment.clone().with("bootstrap", &VARIABLES, self.stage.own_bootstrap()).with(
                "inputs",
                &["TRIBUNAL_INPUTS"],
                &std::path::absolute(&path).unwrap_or(path).display().to_string(),
            );
        let mut attempts = 1..CHECKS;
        loop {
            return Some(match command::run(&self.stage, environment.command(&line), COMMAND_MAX).await {
                Ok(done) if done.status.success() => Checked::Passed,
                Ok(_) if attempts.next().is_some() => {
                    sleep(100 * TICK).await;
                    continue;
                }
                Ok(done) => {
                    let why = done.failure("--check", self.command_log.clone());
                    if done.status.code() == Some(1) { Checked::Failed(why) } else { Checked::Unknown(why) }
                }
                Err(error) => Checked::Unknown(error.to_string()),
            });
        }
    }
}
