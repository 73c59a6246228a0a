//! The metrics of a producer.

use std::rc::Rc;

use super::{Producer, Shared};
use crate::client::{MetricsReader, Setbacks};
use crate::driver::Platform;
use crate::metrics::{ProducerMetrics, Sensor};

#[derive(Default)]
pub(super) struct Sensors {
    pub(super) sent: Sensor,
    pub(super) failed: Sensor,
    /// In milliseconds.
    pub(super) request_latency: Sensor,
    pub(super) retries: u64,
}

impl<P: Platform> Shared<P> {
    /// Counts records that have failed and are not retried.
    #[cold]
    pub(super) fn note_failed(&self, records: usize) {
        self.sensors.borrow_mut().failed.record(self.now(), records as f64);
    }

    fn metrics(&self) -> ProducerMetrics {
        let (sensors, now) = (self.sensors.borrow(), self.now());
        ProducerMetrics {
            record_send: sensors.sent.meter(now),
            record_error: sensors.failed.meter(now),
            request_latency_avg: sensors.request_latency.average(now),
        }
    }
}

impl<P: Platform> Producer<P> {
    /// Its metrics now.
    #[must_use]
    pub fn metrics(&self) -> ProducerMetrics {
        self.shared.metrics()
    }

    /// What has held it up so far.
    #[doc(hidden)]
    #[must_use]
    pub fn setbacks(&self) -> Setbacks {
        Setbacks { retries: self.shared.sensors.borrow().retries, ..self.shared.cluster.setbacks() }
    }

    /// For a task that reads the metrics while another one has the producer.
    #[must_use]
    pub fn metrics_reader(&self) -> MetricsReader<ProducerMetrics> {
        let shared = Rc::downgrade(&self.shared);
        MetricsReader::new(move || Some(shared.upgrade()?.metrics()))
    }
}
