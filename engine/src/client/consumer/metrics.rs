//! The metrics of a consumer.

use std::rc::{Rc, Weak};

use super::Consumer;
use crate::client::{MetricsReader, Setbacks};
use crate::driver::Platform;
use crate::metrics::ConsumerMetrics;

impl<P: Platform> Consumer<P> {
    /// Its metrics now.
    #[must_use]
    pub fn metrics(&self) -> ConsumerMetrics {
        let (state, now) = (self.shared.state.borrow(), self.shared.cluster.now());
        let lags =
            state.assignment.iter().filter_map(|(name, assigned)| Some((name.clone(), assigned.lag()?)));
        ConsumerMetrics {
            records_consumed: state.consumed.meter(now),
            records_lag: lags.collect(),
            commit_latency_avg: self
                .group
                .as_ref()
                .and_then(|group| group.commit_latency.borrow().average(now)),
        }
    }

    /// What has held it up so far.
    #[doc(hidden)]
    #[must_use]
    pub fn setbacks(&self) -> Setbacks {
        self.shared.cluster.setbacks()
    }

    /// For a task that reads the metrics while another one has the consumer.
    #[must_use]
    pub fn metrics_reader(&self) -> MetricsReader<ConsumerMetrics> {
        let (shared, group) = (Rc::downgrade(&self.shared), self.group.as_ref().map(Rc::downgrade));
        MetricsReader::new(move || {
            let group = group.as_ref().and_then(Weak::upgrade);
            Some(Consumer { shared: shared.upgrade()?, group, owner: false }.metrics())
        })
    }
}
