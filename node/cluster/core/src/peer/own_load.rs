//! This node's load report, serialized once and shared by all recipients.

use std::sync::{Arc, OnceLock};

use autoradio_placement::{Load, reports::load_change::LoadChange};
use bytes::Bytes;
use serde::Serialize;

/// A load report, both complete and as a delta against the previous one.
#[derive(Debug, Default)]
pub struct OwnLoad {
    load: Arc<Load>,
    /// The previous report's sequence number, and the delta against that report.
    change: Option<(u64, Bytes)>,
    /// The complete report, serialized on first use.
    whole: OnceLock<Bytes>,
}

impl OwnLoad {
    /// Builds the report that follows this one.
    #[must_use]
    pub fn followed_by(&self, load: Arc<Load>) -> Self {
        let change = json(&LoadChange::between(&self.load, &load));
        Self { load, change: Some((self.load.sequence, change)), whole: OnceLock::new() }
    }

    /// Builds the load report for a peer. `last` is the sequence number of the latest report that the peer has. Returns
    /// a delta with its base sequence number if possible, and the complete report otherwise.
    pub(crate) fn payload_after(&self, last: Option<u64>) -> (Bytes, Option<u64>) {
        match &self.change {
            Some((before, change)) if last == Some(*before) => (change.clone(), last),
            _ => (self.whole.get_or_init(|| json(&*self.load)).clone(), None),
        }
    }

    pub(crate) fn sequence(&self) -> u64 {
        self.load.sequence
    }
}

fn json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("a load report always serializes").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load(sequence: u64) -> Arc<Load> {
        Arc::new(Load { sequence, version: "0.1.0".into(), ..Load::default() })
    }

    #[test]
    fn peer_that_missed_a_report_gets_a_complete_one() {
        let third = OwnLoad::default().followed_by(load(1)).followed_by(load(2)).followed_by(load(3));
        assert_eq!(third.payload_after(Some(2)).1, Some(2));
        for last in [None, Some(1), Some(3)] {
            let (whole, after) = third.payload_after(last);
            assert_eq!((serde_json::from_slice::<Load>(&whole).unwrap(), after), ((*load(3)).clone(), None));
        }
    }
}
