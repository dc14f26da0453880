//! An event shared by many watches. The first watch that sends it encodes it for all of them.

use std::{ops::Deref, sync::OnceLock};

use autoradio_machine::{Event, EventKind, KeyValue};
use autoradio_proto::etcd::mvccpb;
use bytes::Bytes;
use prost::Message;

use super::{
    message_bytes::{MessageBytes, field_len},
    responses,
};

/// Protobuf field numbers in `mvccpb.Event` and `mvccpb.KeyValue`.
const KV: u32 = 2;
const PREV_KV: u32 = 3;
const VALUE: u32 = 5;

/// An event with its cached encodings.
#[derive(Debug)]
pub(super) struct SharedEvent {
    event: Event,
    plain: OnceLock<MessageBytes>,
    with_prev: OnceLock<MessageBytes>,
}

impl From<Event> for SharedEvent {
    fn from(event: Event) -> Self {
        Self { event, plain: OnceLock::new(), with_prev: OnceLock::new() }
    }
}

impl Deref for SharedEvent {
    type Target = Event;

    fn deref(&self) -> &Event {
        &self.event
    }
}

impl SharedEvent {
    /// The event as an encoded `mvccpb.Event`, with the previous key-value pair if `with_prev` is set.
    pub(super) fn encoded(&self, with_prev: bool) -> &MessageBytes {
        match &self.event.prev_kv {
            Some(before) if with_prev => self.with_prev.get_or_init(|| encode(&self.event, Some(before))),
            _ => self.plain.get_or_init(|| encode(&self.event, None)),
        }
    }
}

fn encode(event: &Event, before: Option<&KeyValue>) -> MessageBytes {
    let kind = match event.kind {
        EventKind::Put => mvccpb::event::EventType::Put,
        EventKind::Delete => mvccpb::event::EventType::Delete,
    };
    let mut parts = MessageBytes::default();
    parts.put(&mvccpb::Event { r#type: kind.into(), ..mvccpb::Event::default() });
    put_pair(&mut parts, KV, &event.kv);
    if let Some(before) = before {
        put_pair(&mut parts, PREV_KV, before);
    }
    parts
}

/// Appends a key-value pair as field `tag`. A long value is shared with the store instead of being copied.
pub(super) fn put_pair(parts: &mut MessageBytes, tag: u32, kv: &KeyValue) {
    let before = responses::pair(KeyValue { value: Bytes::new(), lease: 0, ..kv.clone() });
    let after = mvccpb::KeyValue { lease: kv.lease, ..mvccpb::KeyValue::default() };
    let value = if kv.value.is_empty() { 0 } else { field_len(VALUE, kv.value.len()) };
    parts.put_field_head(tag, before.encoded_len() + value + after.encoded_len());
    parts.put(&before);
    if value > 0 {
        parts.put_field_head(VALUE, kv.value.len());
        parts.put_bytes(&kv.value);
    }
    parts.put(&after);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(value: &[u8], lease: i64) -> KeyValue {
        let value = Bytes::copy_from_slice(value);
        KeyValue { key: "k".into(), value, create_revision: 3, mod_revision: 300, version: 7, lease }
    }

    #[test]
    fn encoding_matches_prost_and_is_cached() {
        let long = vec![9; 5_000];
        for (kind, value, lease, before) in [
            (EventKind::Put, &b"v"[..], 0, None),
            (EventKind::Put, &long, 17, Some(pair(&long, 3))),
            (EventKind::Delete, &[], 0, Some(pair(b"old", 0))),
        ] {
            let event = SharedEvent::from(Event { kind, kv: pair(value, lease), prev_kv: before });
            for with_prev in [false, true] {
                let mut parts = event.encoded(with_prev).clone();
                let bytes = std::iter::from_fn(|| parts.pop()).collect::<Vec<_>>().concat();
                let mut wanted = mvccpb::Event {
                    r#type: if kind == EventKind::Put { 0 } else { 1 },
                    kv: Some(responses::pair(event.kv.clone())),
                    prev_kv: event.prev_kv.clone().map(responses::pair),
                };
                if !with_prev {
                    wanted.prev_kv = None;
                }
                assert_eq!(bytes, wanted.encode_to_vec());
                assert!(std::ptr::eq(event.encoded(with_prev), event.encoded(with_prev)));
            }
        }
    }
}
