//! Gives records to the application: through its input topics, or through the load.

use std::io::Write as _;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use serde_json::json;
use tribunal_engine::client::ProducerRecord;
use tribunal_engine::id::TopicName;
use tribunal_stage::{sleep, spawn};

use super::learning::CALM;
use super::{TICK, Trial};
use crate::command::COMMAND_MAX;
use crate::evidence::{Line, Record, index};
use crate::feed::{CALLS_MAX, Made, RECORDS_MAX, Template};

/// The calm phase repeats the first lines, to show which of them have outputs.
const CALM_LINES_MAX: usize = 50;
const CALM_REPEATS: u32 = 5;
/// No more is sent while the application is so far behind.
const BACKLOG_MAX: Duration = Duration::from_secs(15);

/// What the fault `send` sends.
#[derive(Clone, Debug)]
pub(crate) enum Burst {
    /// So many of the next inputs.
    Next(u32),
    /// So many of the last inputs once more, with the same numbers.
    Repeat(u32),
    /// A key and a value, of which nothing is expected.
    Record(String, String),
}

impl Trial {
    /// Its index and its number, unless there are too many.
    fn new_record(&self, line: Option<Line>) -> Option<(usize, u32)> {
        let mut evidence = self.evidence.borrow_mut();
        let index = Some(evidence.records.len()).filter(|index| *index < RECORDS_MAX)?;
        evidence.records.push(Record::new(line, self.stage.now()));
        Some((index, evidence.number(index)))
    }

    fn write_down(&self, topic: Option<&TopicName>, number: u32, [key, value]: [&[u8]; 2]) {
        if let Some(mut file) = self.inputs_file.as_ref() {
            let [key, value] = [key, value].map(String::from_utf8_lossy);
            let line = json!({ "topic": topic.map(TopicName::as_str), "number": number, "key": key, "value": value });
            if let Err(error) = file.write_all(format!("{line}\n").as_bytes()) {
                self.failure.replace(Some(format!("cannot write the inputs for --check: {error}")));
            }
        }
    }

    fn produce(self: &Rc<Self>, (record, number): (usize, u32), mut made: Made) {
        made.headers.push(("tribunal-id".into(), Some(number.to_string().into())));
        let (sending, trial) = (self.producer.send_with_headers(made.record, made.headers), Rc::clone(self));
        self.in_flight.update(|count| count + 1);
        spawn(async move {
            match sending.await.into_result() {
                Ok(written) => {
                    trial
                        .evidence
                        .borrow_mut()
                        .acknowledged(record, (written.partition, index(written.offset.unwrap_or_default())));
                }
                Err(error) => {
                    trial.failure.replace(Some(format!("an input could not be written: {error}")));
                }
            }
            trial.in_flight.update(|count| count - 1);
        });
    }

    fn make(&self, (input, line): Line, number: u32) -> Option<Made> {
        self.makers[input].make(line, number).map_err(|why| self.failure.replace(Some(why))).ok()
    }

    fn call(self: &Rc<Self>, (record, number): (usize, u32)) {
        self.in_flight.update(|count| count + 1);
        let trial = Rc::clone(self);
        spawn(async move {
            let Some(load) = &trial.setup.load else { return };
            match load.call(&trial.stage, number, &trial.command_log).await {
                Ok(()) => {
                    trial.evidence.borrow_mut().records[record].is_accepted = true;
                    trial.write_down(None, number, [b"", &load.value(number)]);
                }
                Err(why) => _ = trial.last_refusal.replace(Some(why)),
            }
            trial.in_flight.update(|count| count - 1);
        });
    }

    fn has_room(&self) -> bool {
        self.setup.load.is_none() || self.in_flight.get() < CALLS_MAX
    }

    pub(super) fn send_line(self: &Rc<Self>, line: Line) -> Option<usize> {
        let new @ (record, number) = self.new_record(Some(line))?;
        if self.setup.load.is_some() {
            self.call(new);
            return Some(record);
        }
        let made = self.make(line, number)?;
        self.write_down(Some(&made.record.topic), number, [&made.key, &made.value]);
        self.evidence.borrow_mut().records[record].key = self.setup.is_ordered.then(|| made.key.clone());
        self.produce(new, made);
        Some(record)
    }

    /// As fast as possible. Returns how many were accepted.
    pub(super) async fn send_lines(self: &Rc<Self>, lines: impl IntoIterator<Item = Line>) -> u64 {
        let mut sent = Vec::new();
        for line in lines {
            self.stage.wait(Duration::MAX, |_| self.has_room()).await;
            sent.extend((!self.is_in_trouble()).then(|| self.send_line(line)).flatten());
        }
        let accepted =
            || sent.iter().filter(|record| self.evidence.borrow().records[**record].is_accepted).count();
        // A load may refuse some, and has confirmed the others by now.
        self.stage.wait(COMMAND_MAX, |_| self.setup.load.is_some() || accepted() == sent.len()).await;
        self.stage.wait(Duration::from_secs(1), |_| accepted() == sent.len()).await;
        accepted() as u64
    }

    /// How many lines of an input the calm phase has.
    pub(super) fn calm_lines(&self, input: usize) -> usize {
        self.setup.inputs.get(input).map_or(1, |own| {
            let fit = usize::try_from((CALM / CALM_REPEATS).as_nanos() / own.interval.as_nanos().max(1))
                .unwrap_or(usize::MAX);
            own.lines.len().min(fit.clamp(1, CALM_LINES_MAX))
        })
    }

    fn next_line(&self, input: usize) -> Line {
        let all = self.setup.inputs.get(input).filter(|_| !self.is_calm.get()).map(|own| own.lines.len());
        let next = self.next_lines[input].replace(self.next_lines[input].get() + 1);
        (input, next % all.unwrap_or_else(|| self.calm_lines(input)))
    }

    /// What the fault `name` sends to a topic, or else through the load. Returns how many records were accepted.
    pub(crate) async fn inject(self: &Rc<Self>, name: &str, topic: &TopicName, burst: &Burst) -> u64 {
        let input = self.inputs().position(|input| input == topic).or(self.setup.load.as_ref().map(|_| 0));
        let sent: Vec<(usize, usize)> = match burst {
            Burst::Next(count) => {
                return self.send_lines((0..*count).filter_map(|_| Some(self.next_line(input?)))).await;
            }
            Burst::Repeat(count) => {
                let evidence = self.evidence.borrow();
                let records =
                    evidence.records.iter().enumerate().rev().filter(|(_, record)| !record.places.is_empty());
                let lines = records.filter_map(|(index, record)| {
                    Some((index, record.line.filter(|line| Some(line.0) == input)?))
                });
                let last: Vec<(usize, Line)> = lines.take(*count as usize).collect();
                let again = last.into_iter().rev().filter_map(|(record, line)| {
                    self.produce(
                        (record, evidence.number(record)),
                        self.make(line, evidence.number(record))?,
                    );
                    Some((record, evidence.records[record].places.len()))
                });
                again.collect()
            }
            Burst::Record(key, value) => {
                let Some(new @ (index, number)) = self.new_record(None) else { return 0 };
                let [key, value] = [key, value].map(|text| Template::new(text.as_bytes()).fill(number));
                let record = ProducerRecord {
                    key: Some(key.clone().into()).filter(|key: &Bytes| !key.is_empty()),
                    ..ProducerRecord::new(topic.clone(), value.clone())
                };
                self.evidence.borrow_mut().senders.insert(index, name.to_owned());
                self.write_down(Some(topic), number, [&key, &value]);
                self.produce(new, Made { key, value, record, headers: Vec::new() });
                vec![(index, 0)]
            }
        };
        let written = || {
            sent.iter()
                .filter(|(record, places)| self.evidence.borrow().records[*record].places.len() > *places)
                .count()
        };
        self.stage.wait(COMMAND_MAX, |_| written() == sent.len()).await;
        written() as u64
    }

    pub(super) async fn feed(self: Rc<Self>, input: usize) {
        let Some(interval) = self.setup.intervals().nth(input) else { return };
        let rate: f64 = self.setup.intervals().map(|interval| 1.0 / interval.as_secs_f64()).sum();
        let mut next = self.stage.now();
        loop {
            // Topics within the application may have many records for each input, and those have no numbers.
            let open = self
                .progress
                .borrow()
                .open
                .iter()
                .filter_map(|place| self.evidence.borrow().logs.slot(place)?.record)
                .count();
            let is_behind = open as f64 > rate / f64::from(self.slowdown.get()) * BACKLOG_MAX.as_secs_f64();
            if !self.is_feeding.get() || is_behind || !self.has_room() {
                next = self.stage.now() + TICK;
            }
            while next <= self.stage.now() && self.has_room() {
                self.send_line(self.next_line(input));
                next += interval * self.slowdown.get();
            }
            sleep(next.saturating_sub(self.stage.now()).min(TICK)).await;
        }
    }
}
