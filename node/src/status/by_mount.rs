//! A metric with one value per mount. Unlike a `Family`, it does not allocate or hash per mount, which matters with
//! thousands of mounts.

use std::fmt;

use autoradio_machine::MountName;
use prometheus_client::{
    encoding::{EncodeMetric, MetricEncoder},
    metrics::{MetricType, TypedMetric},
};

/// Metric values by mount, in the order in which they were added.
#[derive(Debug)]
pub(super) struct ByMount<M>(Vec<(MountName, M)>);

impl<M> ByMount<M> {
    pub(super) fn new() -> Self {
        Self(Vec::new())
    }

    pub(super) fn add(&mut self, mount: &MountName, value: M) {
        self.0.push((mount.clone(), value));
    }
}

impl<M: EncodeMetric + TypedMetric> EncodeMetric for ByMount<M> {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for (mount, value) in &self.0 {
            let labels = [("mount", mount.as_str())];
            value.encode(encoder.encode_family(&labels)?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        M::TYPE
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
