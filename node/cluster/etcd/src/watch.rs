//! etcd's Watch service.
//!
//! The watch hub notifies a stream only about keys that one of the stream's watches covers. A watch is behind if it
//! starts at a past revision, if its client is slow, or if a snapshot replaced the state. Such a watch reads the
//! store's history up to the current revision, and then continues with the hub's events.
//!
//! Each watch tracks the next revision that it needs. Every event is therefore sent once and in order, whether it comes
//! from the history or from the hub.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_cluster::{caller::Requester, raft::RaftHandle, tls::PeerAddress};
use autoradio_machine::{Access, Event, Machine, Refusal, Revision};
use autoradio_proto::etcd::etcdserverpb::{
    WatchCreateRequest, WatchRequest, WatchResponse, watch_request::RequestUnion,
};
use tokio::time::{Instant, MissedTickBehavior, interval};
use tonic::{Request, Status, Streaming};

use super::{
    ResponseHeader,
    error::cancel_reason,
    error_texts,
    event::SharedEvent,
    header,
    limits::{HISTORY_CHUNK_BYTES, HISTORY_WINDOW, PROGRESS_INTERVAL, WATCHES_MAX, WATCHES_NODE_MAX},
    message_bytes::MessageBytes,
    reauthorise::OpenCall,
    require_leader,
    subscribers::{Notice, Subscriber, Updates},
    watch_buffers::WatchBuffer,
    watch_limits::{WatchLimits, WatchPermit},
    watch_responses::WatchResponses,
    watcher::Watcher,
};
use crate::context::Context;

/// How many watches have their permissions rechecked in one read of the state machine, after users or roles change. One
/// such batch takes a few hundred microseconds.
const RECHECKS_PER_READ: usize = 1_000;

/// How many events are matched against a stream's watches before the task yields. Matching this many takes a few
/// milliseconds.
const EVENTS_PER_YIELD: usize = 50_000;

/// The watch id that etcd uses in responses that belong to no watch.
const NO_WATCH: i64 = -1;

#[derive(Clone)]
pub(super) struct WatchService {
    pub(super) context: Context,
}

impl WatchService {
    /// Opens a watch stream and returns its response body.
    pub(super) fn watch(&self, request: Request<Streaming<WatchRequest>>) -> WatchResponses {
        let hub = &self.context.watch_hub;
        let (raft, stop, buffer) = (self.context.raft.clone(), self.context.stop.clone(), hub.buffers().open());
        let connection = request.extensions().get().map(|PeerAddress(address)| *address);
        let watches = Watches {
            raft: raft.clone(),
            call: OpenCall::new(&raft, Requester::of(&request), hub.watch_auth()),
            subscriber: hub.subscribe(connection),
            seen: 0,
            out: buffer.clone(),
            watchers: BTreeMap::new(),
            next_id: 0,
            limits: hub.limits().clone(),
            _permit: hub.limits().stream(),
        };
        let requires_leader = require_leader::is_required(request.metadata());
        WatchResponses::new(buffer, async move {
            tokio::select! {
                ended = watches.run(request.into_inner()) => ended,
                () = stop.cancelled() => Status::unavailable("etcdserver: server stopped"),
                () = require_leader::lost(&raft), if requires_leader => require_leader::no_leader(),
            }
        })
    }
}

/// The watches of one stream.
struct Watches {
    raft: RaftHandle,
    call: OpenCall,
    subscriber: Subscriber,
    /// Every watch has received its events up to this revision, except watches that start at a later one.
    seen: Revision,
    out: WatchBuffer,
    watchers: BTreeMap<i64, Watcher>,
    next_id: i64,
    limits: Arc<WatchLimits>,
    _permit: WatchPermit,
}

impl Watches {
    /// Serves the stream until an error ends it, and returns that error.
    async fn run(mut self, mut requests: Streaming<WatchRequest>) -> Status {
        let mut tick = interval(PROGRESS_INTERVAL);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut more = true;
        loop {
            // Wait until the client has read the buffered responses. If the subscriber's queue overflows meanwhile, the
            // missed events are later read from the store's history. The connection's keep-alive detects a dead client.
            self.out.drained().await;
            tokio::select! {
                request = requests.message(), if more => match request {
                    Ok(Some(request)) => self.handle_request(request).await,
                    // A client that has closed its request stream still receives events.
                    Ok(None) => more = false,
                    Err(status) => return error_texts::to_etcd_wording(status),
                },
                () = self.subscriber.notified() => self.deliver_notices().await,
                () = self.call.changed() => self.recheck_permissions().await,
                _ = tick.tick() => self.send_progress().await,
            }
        }
    }

    /// Delivers the queued notices. Notices that arrive meanwhile wake the subscriber again.
    async fn deliver_notices(&mut self) {
        let Updates { notices, missed, through } = self.subscriber.take();
        for Notice { batch, ids } in notices {
            // Recheck permissions before sending any event that follows a change of users or roles.
            if self.call.has_changed() {
                self.recheck_permissions().await;
            }
            let mut matched = 0;
            for id in ids {
                if let Some(events) = batch.events() {
                    self.deliver(id, &events, batch.through);
                    matched += events.len();
                } else {
                    // Read the events from the store's history, because the batch was too large to keep or has been
                    // evicted.
                    self.catch_up_from(id, batch.from, self.revision()).await;
                }
                // When many watches match many events, pause so that the client can read and other tasks can run.
                if matched > EVENTS_PER_YIELD || self.out.bytes() > HISTORY_CHUNK_BYTES {
                    matched = 0;
                    self.out.drained().await;
                    tokio::task::yield_now().await;
                    if self.call.has_changed() {
                        self.recheck_permissions().await;
                    }
                }
            }
            self.out.drained().await;
        }
        if let Some(from) = missed {
            self.seen = self.seen.max(from - 1);
            self.catch_up_to(self.revision()).await;
        }
        self.seen = self.seen.max(through);
    }

    /// Cancels the watches that the client is no longer permitted to have.
    async fn recheck_permissions(&mut self) {
        for ids in self.watchers.keys().copied().collect::<Vec<_>>().chunks(RECHECKS_PER_READ) {
            let watchers = &self.watchers;
            let refusals = self.call.read(|machine, who| {
                let check = |id: &i64| {
                    let Watcher { key, end, .. } = watchers.get(id)?;
                    machine.permit(who, Access::Read(key, end)).err().map(|refusal| (*id, cancel_reason(&refusal)))
                };
                Ok(ids.iter().filter_map(check).collect::<Vec<_>>())
            });
            // If the caller can no longer be identified, cancel all its watches.
            let refusals = refusals
                .unwrap_or_else(|refusal| ids.iter().map(|id| (*id, cancel_reason(&refusal))).collect::<Vec<_>>());
            for (watch_id, cancel_reason) in refusals {
                self.end(watch_id);
                let response = WatchResponse { watch_id, canceled: true, cancel_reason, ..WatchResponse::default() };
                self.send(response, self.revision());
            }
            tokio::task::yield_now().await;
        }
    }

    async fn handle_request(&mut self, request: WatchRequest) {
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) => self.create(&request).await,
            Some(RequestUnion::CancelRequest(request)) => self.cancel(request.watch_id),
            Some(RequestUnion::ProgressRequest(_)) => {
                // All earlier events must be sent before the progress response.
                let revision = self.catch_up().await;
                // A client resumes after the last revision it received. So send no progress while a watch starts at a
                // later revision. etcd does the same (etcd #20221).
                if self.watchers.values().all(|watcher| watcher.next <= revision + 1) {
                    self.send(WatchResponse { watch_id: NO_WATCH, ..WatchResponse::default() }, revision);
                }
            }
            None => {}
        }
    }

    /// Cancels a watch, and confirms it to the client if the watch existed.
    fn cancel(&mut self, watch_id: i64) {
        if self.end(watch_id) {
            let response = WatchResponse { watch_id, canceled: true, ..WatchResponse::default() };
            self.send(response, self.revision());
        }
    }

    async fn create(&mut self, request: &WatchCreateRequest) {
        let current = self.revision();
        let watcher = match self.permitted(request, current).await {
            Ok(watcher) => watcher,
            Err(cancel_reason) => {
                let watch_id = NO_WATCH;
                let response = WatchResponse {
                    watch_id,
                    created: true,
                    canceled: true,
                    cancel_reason,
                    ..WatchResponse::default()
                };
                return self.send(response, current);
            }
        };
        let id = watcher.id;
        self.subscriber.add_range(id, &watcher.key, &watcher.end);
        self.watchers.insert(id, watcher);
        let created = WatchResponse { watch_id: id, created: true, ..WatchResponse::default() };
        self.send(created, current);
        // Also send the events from before the subscription began.
        self.catch_up_one(id, self.revision()).await;
    }

    /// Builds the requested watch if the caller may read its range. An open-ended range is checked as a range, not as
    /// one key.
    async fn permitted(&mut self, request: &WatchCreateRequest, current: Revision) -> Result<Watcher, String> {
        let key: &[u8] = if request.key.is_empty() { b"\0" } else { &request.key };
        let access = Access::Read(key, &request.range_end);
        let checked = self.raft.read_as(self.call.requester(), |machine, who| machine.permit(who, access)).await;
        checked.map_err(|refusal| cancel_reason(&refusal))?;
        let (id, permit) = self.allocate(request.watch_id, request.key.len() + request.range_end.len())?;
        Watcher::new(id, permit, request, current)
    }

    /// Allocates a watch id, and a permit for a watch whose keys have `bytes` bytes.
    fn allocate(&mut self, wanted: i64, bytes: usize) -> Result<(i64, WatchPermit), String> {
        let permit = self.limits.watch(bytes).ok_or_else(|| {
            format!("etcdserver: too many watches on this node ({WATCHES_NODE_MAX}); use another node")
        })?;
        Ok((self.free_id(wanted)?, permit))
    }

    /// Returns the requested watch id, or the next free id if `wanted` is 0.
    fn free_id(&mut self, wanted: i64) -> Result<i64, &'static str> {
        if self.watchers.len() >= WATCHES_MAX {
            return Err("etcdserver: too many watches on one stream");
        }
        if wanted != 0 {
            let taken = self.watchers.contains_key(&wanted);
            return if taken { Err("mvcc: duplicate watch ID provided on the WatchStream") } else { Ok(wanted) };
        }
        while self.watchers.contains_key(&self.next_id) {
            self.next_id += 1;
        }
        self.next_id += 1;
        Ok(self.next_id - 1)
    }

    fn deliver(&mut self, id: i64, events: &[SharedEvent], through: Revision) {
        if let Some(watcher) = self.watchers.get_mut(&id) {
            watcher.next = watcher.next.max(self.seen + 1);
            send_events(watcher, events, through, header(&self.raft, through), &self.out);
        }
    }

    /// Brings all watches up to the current revision, and returns it.
    async fn catch_up(&mut self) -> Revision {
        // Deliver the queued notices first, so that less history has to be read.
        self.deliver_notices().await;
        let target = self.revision();
        self.catch_up_to(target).await;
        target
    }

    async fn catch_up_to(&mut self, target: Revision) {
        if self.seen < target {
            for id in self.watchers.keys().copied().collect::<Vec<_>>() {
                self.catch_up_from(id, self.seen + 1, target).await;
            }
            self.seen = target;
        }
    }

    /// Delivers one watch's events up to the revision `target`. All of the watch's events before `from` must already
    /// have been delivered.
    async fn catch_up_from(&mut self, id: i64, from: Revision, target: Revision) {
        if let Some(watcher) = self.watchers.get_mut(&id) {
            watcher.next = watcher.next.max(from);
            self.catch_up_one(id, target).await;
        }
    }

    /// Removes a watch. Returns whether it existed.
    fn end(&mut self, id: i64) -> bool {
        self.subscriber.remove_range(id);
        self.watchers.remove(&id).is_some()
    }

    /// Brings one watch up to `target` from the history. It reads one window at a time, which limits the memory held
    /// for a client that does not read.
    async fn catch_up_one(&mut self, id: i64, target: Revision) {
        let mut window = HISTORY_WINDOW;
        while let Some(watcher) = self.watchers.get_mut(&id).filter(|watcher| watcher.next <= target) {
            let (from, through) = (watcher.next, target.min(watcher.next.saturating_add(window - 1)));
            // Check permission with each read, because users or roles may have changed since the last notification.
            let read = self.call.read(|machine, who| {
                machine.permit(who, Access::Read(&watcher.key, &watcher.end))?;
                machine.history_window(&watcher.key, &watcher.end, from, through)
            });
            let cancelled = match read {
                Ok((events, upto)) => {
                    let (events, upto) = first_chunk(events, upto);
                    send_events(watcher, &events, upto, header(&self.raft, upto), &self.out);
                    // Release the events before waiting, because they hold previous values that may not be sent.
                    drop(events);
                    window = if upto < through { upto + 1 - from } else { HISTORY_WINDOW.min(window * 2) };
                    self.out.drained().await;
                    // Let other tasks run between windows.
                    tokio::task::yield_now().await;
                    continue;
                }
                Err(Refusal::Compacted { compact_revision }) => {
                    WatchResponse { compact_revision, ..WatchResponse::default() }
                }
                Err(refusal @ Refusal::Auth(_)) => {
                    WatchResponse { cancel_reason: cancel_reason(&refusal), ..WatchResponse::default() }
                }
                Err(other) => WatchResponse { cancel_reason: other.to_string(), ..WatchResponse::default() },
            };
            self.end(id);
            self.send(WatchResponse { watch_id: id, canceled: true, ..cancelled }, self.revision());
        }
    }

    /// Sends a progress response to each idle watch that has `progress_notify` set.
    async fn send_progress(&mut self) {
        let current = self.catch_up().await;
        let now = Instant::now();
        let mut due = Vec::new();
        for watcher in self.watchers.values_mut().filter(|watcher| watcher.progress_notify) {
            if watcher.next <= current + 1 && now.duration_since(watcher.last_sent) >= PROGRESS_INTERVAL {
                watcher.last_sent = now;
                due.push(watcher.id);
            }
        }
        for watch_id in due {
            self.send(WatchResponse { watch_id, ..WatchResponse::default() }, current);
        }
    }

    fn revision(&self) -> Revision {
        self.raft.read(Machine::revision)
    }

    /// Sends a response without events.
    fn send(&self, mut response: WatchResponse, revision: Revision) {
        response.header = Some(header(&self.raft, revision));
        self.out.push(&response, &[]);
    }
}

/// Takes the events of whole revisions until their size exceeds [`HISTORY_CHUNK_BYTES`]. Always takes at least one
/// revision. Also returns the last revision covered.
fn first_chunk(events: Vec<Event>, through: Revision) -> (Vec<SharedEvent>, Revision) {
    let (mut bytes, mut revision) = (0, 0);
    let mut chunk = Vec::with_capacity(events.len());
    for event in events {
        let before = std::mem::replace(&mut revision, event.kv.mod_revision);
        if bytes > HISTORY_CHUNK_BYTES && revision != before {
            return (chunk, revision - 1);
        }
        let value = event.prev_kv.as_ref().map_or(0, |kv| kv.value.len());
        bytes += event.kv.key.len() + event.kv.value.len() + value;
        chunk.push(SharedEvent::from(event));
    }
    (chunk, through)
}

/// Sends a watch's events up to the revision `through`. `base_header` is the response header for that revision. All
/// responses take their Raft term from it.
fn send_events(
    watcher: &mut Watcher,
    events: &[SharedEvent],
    through: Revision,
    base_header: ResponseHeader,
    out: &WatchBuffer,
) {
    let prev_kv = watcher.prev_kv;
    for group in watcher.take(events, through) {
        watcher.last_sent = Instant::now();
        let response = WatchResponse {
            header: Some(ResponseHeader { revision: group.revision, ..base_header }),
            watch_id: watcher.id,
            fragment: group.fragment,
            ..WatchResponse::default()
        };
        let events: Vec<&MessageBytes> = group.events.into_iter().map(|event| event.encoded(prev_kv)).collect();
        out.push(&response, &events);
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{EventKind, KeyValue};

    use super::*;

    #[test]
    fn chunk_has_whole_revisions_and_reports_its_end() {
        let change = |revision, bytes| {
            let kv = KeyValue { value: vec![7; bytes].into(), mod_revision: revision, ..KeyValue::default() };
            Event { kind: EventKind::Put, kv, prev_kv: None }
        };
        let large = HISTORY_CHUNK_BYTES + 1;
        let of = |events: Vec<Event>| {
            let (events, upto) = first_chunk(events, 9);
            (events.len(), upto)
        };
        assert_eq!(of(vec![]), (0, 9));
        assert_eq!(of(vec![change(3, 1), change(5, 1)]), (2, 9));
        assert_eq!(of(vec![change(3, large), change(3, large), change(7, 1)]), (2, 6));
        assert_eq!(of(vec![change(3, 1), change(4, large)]), (2, 9));
    }
}
