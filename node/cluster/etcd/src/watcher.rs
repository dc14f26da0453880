//! One watch of a stream: its key range, its filters and its position.

use autoradio_machine::{Event, EventKind, Revision, Span};
use autoradio_proto::etcd::etcdserverpb::{WatchCreateRequest, watch_create_request::FilterType};
use bytes::Bytes;
use tokio::time::Instant;

use super::{event::SharedEvent, limits::WATCH_RESPONSE_BYTES, watch_limits::WatchPermit};

#[derive(Debug)]
pub(super) struct Watcher {
    pub(super) id: i64,
    pub(super) key: Bytes,
    pub(super) end: Bytes,
    /// The next revision to send. All earlier events were sent or did not match. The stream's own position may be
    /// further ahead.
    pub(super) next: Revision,
    pub(super) progress_notify: bool,
    /// When the last response was sent.
    pub(super) last_sent: Instant,
    puts: bool,
    deletes: bool,
    /// Whether events include the previous key-value pair.
    pub(super) prev_kv: bool,
    fragment: bool,
    _permit: WatchPermit,
}

impl Watcher {
    /// Builds a watch, or returns the cancel reason. As in etcd, an empty key means the smallest key.
    pub(super) fn new(
        id: i64,
        permit: WatchPermit,
        request: &WatchCreateRequest,
        current: Revision,
    ) -> Result<Self, String> {
        // Copy the keys, so that a watch that lives for months does not retain the whole request message.
        let key = if request.key.is_empty() { Bytes::from_static(b"\0") } else { Bytes::copy_from_slice(&request.key) };
        let end = Bytes::copy_from_slice(&request.range_end);
        if !end.is_empty() && end[..] != [0] && end <= key {
            return Err("mvcc: watcher range is empty".into());
        }
        let without = |filter: FilterType| request.filters.contains(&i32::from(filter));
        Ok(Self {
            id,
            key,
            end,
            next: if request.start_revision > 0 { request.start_revision } else { current + 1 },
            progress_notify: request.progress_notify,
            last_sent: Instant::now(),
            puts: !without(FilterType::Noput),
            deletes: !without(FilterType::Nodelete),
            prev_kv: request.prev_kv,
            fragment: request.fragment,
            _permit: permit,
        })
    }

    fn wants(&self, event: &Event) -> bool {
        let inside = Span { start: &self.key, end: &self.end }.contains(&event.kv.key);
        let kind = match event.kind {
            EventKind::Put => self.puts,
            EventKind::Delete => self.deletes,
        };
        inside && kind && event.kv.mod_revision >= self.next
    }

    /// Advances to `through` and returns the matching events, grouped into responses. Events that were already sent are
    /// skipped.
    pub(super) fn take<'a>(&mut self, events: &'a [SharedEvent], through: Revision) -> Vec<EventGroup<'a>> {
        if through < self.next {
            return Vec::new();
        }
        let mut splitter =
            EventSplitter { fragment: self.fragment, done: Vec::new(), events: Vec::new(), bytes: 0, revision: 0 };
        for event in events.iter().filter(|event| self.wants(event)) {
            splitter.add(event, event.encoded(self.prev_kv).len());
        }
        self.next = through + 1;
        splitter.finish(through)
    }
}

/// The events of one response.
#[derive(Debug)]
pub(super) struct EventGroup<'a> {
    /// The revision up to which this response delivers events.
    pub(super) revision: Revision,
    /// Whether more events of this revision follow.
    pub(super) fragment: bool,
    pub(super) events: Vec<&'a SharedEvent>,
}

/// Splits events into responses. It splits between revisions, and within one only if the client accepts fragments.
struct EventSplitter<'a> {
    fragment: bool,
    done: Vec<EventGroup<'a>>,
    events: Vec<&'a SharedEvent>,
    bytes: usize,
    revision: Revision,
}

impl<'a> EventSplitter<'a> {
    fn add(&mut self, event: &'a SharedEvent, bytes: usize) {
        let same = event.kv.mod_revision == self.revision;
        if self.bytes + bytes > WATCH_RESPONSE_BYTES && !self.events.is_empty() && (!same || self.fragment) {
            self.end_group(same);
        }
        self.bytes += bytes;
        self.revision = event.kv.mod_revision;
        self.events.push(event);
    }

    fn end_group(&mut self, fragment: bool) {
        self.bytes = 0;
        self.done.push(EventGroup { revision: self.revision, fragment, events: std::mem::take(&mut self.events) });
    }

    fn finish(mut self, through: Revision) -> Vec<EventGroup<'a>> {
        if !self.events.is_empty() {
            self.revision = through;
            self.end_group(false);
        }
        self.done
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::KeyValue;

    use super::{super::watch_limits::WatchLimits, *};

    fn change(key: &str, revision: Revision, bytes: usize) -> SharedEvent {
        let value = vec![b'x'; bytes].into();
        let kv = KeyValue { key: key.to_owned().into(), value, mod_revision: revision, ..KeyValue::default() };
        Event { kind: EventKind::Put, kv, prev_kv: None }.into()
    }

    fn permit() -> WatchPermit {
        Arc::new(WatchLimits::new(1, 0)).watch(0).expect("there is room for one")
    }

    fn watch(key: &'static str, end: &'static [u8], fragment: bool) -> Watcher {
        let (key, range_end) = (key.into(), Bytes::from_static(end));
        let request = WatchCreateRequest { key, range_end, start_revision: 2, fragment, ..Default::default() };
        Watcher::new(7, permit(), &request, 1).expect("the range is not empty")
    }

    #[test]
    fn each_event_is_taken_once_and_in_order() {
        let mut watcher = watch("a", b"c", false);
        let events = [change("a", 2, 1), change("b", 3, 1), change("c", 4, 1)];
        let first = watcher.take(&events[..2], 3);
        assert_eq!(first.iter().map(|group| group.events.len()).sum::<usize>(), 2);
        assert!(watcher.take(&events, 3).is_empty(), "seen before");
        assert!(watcher.take(&events, 4).is_empty(), "outside the watched range");
        assert_eq!(watcher.next, 5);
    }

    #[test]
    fn responses_split_within_a_revision_only_with_fragment() {
        let half = WATCH_RESPONSE_BYTES / 2 + 1;
        let events = [change("a", 2, half), change("b", 3, half), change("c", 3, half)];
        let whole = watch("a", b"\0", false).take(&events, 3);
        let lengths: Vec<_> = whole.iter().map(|group| (group.events.len(), group.fragment)).collect();
        assert_eq!(lengths, [(1, false), (2, false)]);
        let split = watch("a", b"\0", true).take(&events, 3);
        let lengths: Vec<_> = split.iter().map(|group| (group.events.len(), group.fragment)).collect();
        assert_eq!(lengths, [(1, false), (1, true), (1, false)]);
        assert_eq!(split.iter().map(|group| group.revision).collect::<Vec<_>>(), [2, 3, 3]);
    }

    #[test]
    fn watch_does_not_retain_the_request_message() {
        let message = Bytes::from(vec![b'k'; 8_192]);
        let request =
            WatchCreateRequest { key: message.slice(..3), range_end: message.slice(..4), ..Default::default() };
        let watcher = Watcher::new(0, permit(), &request, 1);
        drop(request);
        assert!(watcher.is_ok() && message.is_unique());
    }

    #[test]
    fn a_range_that_ends_before_it_begins_is_refused() {
        let request = WatchCreateRequest { key: "b".into(), range_end: "a".into(), ..Default::default() };
        assert!(Watcher::new(0, permit(), &request, 1).is_err());
    }
}
