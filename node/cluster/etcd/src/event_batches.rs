//! Batches of events, shared by all watch streams and bounded in total size.
//!
//! A stream whose client does not read keeps its undelivered batches alive, including values that the store has already
//! compacted.
//! So the oldest events are evicted when the total is too large. A stream that reaches an evicted batch reads the
//! store's history instead.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, Weak},
};

use autoradio_machine::{Event, KeyValue, Revision};
use bytes::Bytes;

use super::{
    event::SharedEvent,
    limits::{HUB_BATCH_BYTES, HUB_BYTES_MAX, HUB_KEYS_MAX},
};

/// An event's overhead beyond its keys and values: the struct, and the encoded copy of short fields.
const EVENT_BYTES: usize = 512;

const UNPOISONED: &str = "the event lock is not poisoned";

/// The events of one batch of applied entries.
#[derive(Debug)]
pub(super) struct Batch {
    events: Mutex<Option<Arc<[SharedEvent]>>>,
    /// The changed keys. `None` means that any key may have changed.
    pub(super) keys: Option<Vec<Bytes>>,
    /// The batch covers the revisions `from..=through`.
    pub(super) from: Revision,
    pub(super) through: Revision,
}

impl Batch {
    /// A batch whose events must be read from the store's history.
    pub(super) fn without_events(keys: Option<Vec<Bytes>>, from: Revision, through: Revision) -> Arc<Self> {
        Arc::new(Self { events: Mutex::default(), keys, from, through })
    }

    /// The events, or `None` if they were evicted or too large to keep.
    pub(super) fn events(&self) -> Option<Arc<[SharedEvent]>> {
        self.events.lock().expect(UNPOISONED).clone()
    }
}

/// The batches that some stream may still hold, oldest first.
#[derive(Debug, Default)]
pub(super) struct Batches {
    retained: VecDeque<(usize, Weak<Batch>)>,
    bytes: usize,
}

impl Batches {
    /// Creates a batch from at least one event. If the events are too large, the batch omits them.
    pub(super) fn add(&mut self, events: &[Event], through: Revision) -> Arc<Batch> {
        let bytes = events.iter().map(cost_bytes).sum();
        let from = events.first().map_or(through, |event| event.kv.mod_revision);
        let keys = || events.iter().map(|event| event.kv.key.clone()).collect();
        let keys = (events.len() <= HUB_KEYS_MAX).then(keys);
        if bytes > HUB_BATCH_BYTES {
            return Batch::without_events(keys, from, through);
        }
        let events = events.iter().cloned().map(SharedEvent::from).collect();
        let batch = Arc::new(Batch { events: Mutex::new(Some(events)), keys, from, through });
        self.retained.push_back((bytes, Arc::downgrade(&batch)));
        self.bytes += bytes;
        while let Some((bytes, oldest)) = self.retained.front()
            && (self.bytes > HUB_BYTES_MAX || oldest.strong_count() == 0)
        {
            if let Some(oldest) = oldest.upgrade() {
                *oldest.events.lock().expect(UNPOISONED) = None;
            }
            self.bytes -= bytes;
            self.retained.pop_front();
        }
        batch
    }
}

/// The memory that an event retains. This includes the previous key-value pair, which is the largest part of a delete
/// event.
fn cost_bytes(event: &Event) -> usize {
    let pair = |kv: &KeyValue| kv.key.len() + kv.value.len();
    EVENT_BYTES + pair(&event.kv) + event.prev_kv.as_ref().map_or(0, pair)
}

#[cfg(test)]
mod tests {
    use autoradio_machine::EventKind;

    use super::*;

    /// The event for deleting a key whose value had `bytes` bytes.
    fn deletes(bytes: usize) -> Vec<Event> {
        let kv = KeyValue { key: "k".into(), ..KeyValue::default() };
        let before = KeyValue { value: vec![7; bytes].into(), ..kv.clone() };
        vec![Event { kind: EventKind::Delete, kv, prev_kv: Some(before) }]
    }

    /// If previous values were not counted, an unread watch could retain the deleted values of 256 batches.
    #[test]
    fn previous_values_count_and_oldest_batches_are_evicted() {
        let mut batches = Batches::default();
        let large = batches.add(&deletes(HUB_BATCH_BYTES), 1);
        assert!(large.events().is_none() && large.keys.as_ref().is_some_and(|keys| keys[..] == ["k"]));
        let half = HUB_BATCH_BYTES / 2;
        let stalled: Vec<_> = (0..200).map(|revision| batches.add(&deletes(half), revision)).collect();
        assert!(batches.bytes <= HUB_BYTES_MAX);
        let retained: Vec<_> =
            stalled.iter().filter(|batch| batch.events().is_some()).map(|batch| batch.through).collect();
        assert!(
            retained.len() >= HUB_BYTES_MAX / HUB_BATCH_BYTES && retained.is_sorted() && retained.last() == Some(&199),
            "{retained:?}"
        );
        drop(stalled);
        batches.add(&deletes(1), 200);
        assert_eq!(batches.retained.len(), 1, "batches that no stream holds are dropped");
    }
}
