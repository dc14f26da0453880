//! Simulates claims and mount logs, to check invariants 2 and 3 (`docs/architecture.md`).
//! This module covers claims below feature level 4.
//!
//! Claims, takeover rules and mount logs are the product's code. Replication is a model, and is deliberately cruder
//! than the real one: an origin pushes to every node until a node rejects its epoch.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_machine::{Claim, Command, LeaseId, MountName, NodeId, Origin, Response, claim_origin, release_origin};
use autoradio_media::{EpochStart, Frame, FrameKind, LogError, LogLimits, MountLog, Position};
use autoradio_placement::takeover::{Decision, HolderResponse, decide};
use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout};

use crate::{
    findings::Findings,
    net::UNPOISONED,
    scenario::Planted,
    server::{CLUSTER, Server, place_of},
    wire::{Address, Envelope, Failure, Reply, Request},
};

const PUSH: Duration = Duration::from_millis(60);
/// A source that sends nothing for this long counts as disconnected.
const SOURCE_TIMEOUT: Duration = Duration::from_millis(1_200);
/// The timeout of a request to another node.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(300);
/// The delay before an unanswered request to the node that holds the mount's claim is repeated.
const RETRY_DELAY: Duration = Duration::from_millis(100);
const PUSH_BYTES_MAX: usize = 4 * 1024;
const CONTENT_TYPE: &str = "audio/mpeg";

/// A global record of all origins and frames.
#[derive(Clone, Default)]
pub(crate) struct SharedLedger(Arc<Mutex<Ledger>>);

#[derive(Default)]
struct Ledger {
    origins: BTreeMap<(MountName, u64), NodeId>,
    frames: BTreeMap<(MountName, Position), Bytes>,
}

impl SharedLedger {
    /// The number of epochs that had an origin.
    pub(crate) fn epochs(&self) -> usize {
        self.0.lock().expect(UNPOISONED).origins.len()
    }
}

/// One node's state for one mount.
struct MountState {
    log: MountLog,
    /// The newest epoch that this node knows.
    known: u64,
    last: Option<Position>,
    source: Option<Source>,
}

/// A source that is connected to this node.
#[derive(Clone, Copy)]
struct Source {
    /// The epoch of the source's claim. `None` while the claim is still pending.
    epoch: Option<u64>,
    next: u64,
    last_chunk: Instant,
}

/// The mounts of one node process.
pub(crate) struct Mounts {
    name: String,
    id: NodeId,
    book: SharedLedger,
    findings: Findings,
    planted: Planted,
    mounts: Mutex<BTreeMap<MountName, MountState>>,
    /// The last position in each mount log that each other node has reported.
    followers: Mutex<BTreeMap<(MountName, NodeId), Position>>,
    lease: Mutex<Option<LeaseId>>,
}

impl Mounts {
    pub(crate) fn new(name: String, id: NodeId, book: SharedLedger, findings: Findings, planted: Planted) -> Self {
        let (mounts, followers, lease) = (Mutex::default(), Mutex::default(), Mutex::default());
        Self { name, id, book, findings, planted, mounts, followers, lease }
    }

    fn mount_state<T>(&self, mount: &MountName, f: impl FnOnce(&mut MountState) -> T) -> T {
        let mut mounts = self.mounts.lock().expect(UNPOISONED);
        let fresh = || MountState { log: MountLog::new(LogLimits::default()), known: 0, last: None, source: None };
        f(mounts.entry(mount.clone()).or_insert_with(fresh))
    }

    /// Whether a source of the mount is connected to this node, or is being admitted by it.
    pub(crate) fn has_source(&self, mount: &MountName) -> bool {
        self.mount_state(mount, |mount_state| {
            mount_state.source.is_some_and(|source| source.last_chunk.elapsed() < SOURCE_TIMEOUT)
        })
    }

    /// Accepts frames from a node that believes it is the origin.
    pub(crate) fn take(&self, mount: &MountName, starts: Vec<EpochStart>, frames: Vec<Frame>) -> Reply {
        let newest = self.mount_state(mount, |mount_state| {
            for start in starts {
                if mount_state.log.begin_epoch(start).is_err() && !self.planted.no_fence {
                    return Err(Failure::Stale);
                }
            }
            for frame in frames {
                match mount_state.log.append_after_gap(frame.clone()) {
                    Ok(_) => self.check_accepted(mount, mount_state, &frame),
                    Err(LogError::Duplicate(_)) => {}
                    Err(_) if self.planted.no_fence => self.check_accepted(mount, mount_state, &frame),
                    Err(_) => return Err(Failure::Stale),
                }
            }
            Ok(mount_state.log.newest())
        });
        newest.map_or_else(Reply::Failed, |newest| Reply::Frames { newest })
    }

    /// Checks the invariants for an accepted frame, independently of the log's own checks.
    fn check_accepted(&self, mount: &MountName, mount_state: &mut MountState, frame: &Frame) {
        let position = frame.position;
        if position.epoch < mount_state.known {
            let known = mount_state.known;
            self.findings
                .add_internal(format!("{} took {position:?} of {mount} when it knew of epoch {known}", self.name));
        }
        if mount_state.last.is_some_and(|last| position <= last) {
            self.findings
                .add_internal(format!("{} took {position:?} of {mount} after {:?}", self.name, mount_state.last));
        }
        mount_state.known = mount_state.known.max(position.epoch);
        mount_state.last = Some(position);
        let mut book = self.book.0.lock().expect(UNPOISONED);
        let bytes = book.frames.entry((mount.clone(), position)).or_insert_with(|| frame.data.clone());
        if *bytes != frame.data {
            self.findings.add_internal(format!(
                "{} and another node have different bytes at {position:?} of {mount}",
                self.name
            ));
        }
    }

    /// Begins a claimed epoch at the end of the local log.
    fn begin(&self, mount: &MountName, epoch: u64) -> bool {
        let other = self.book.0.lock().expect(UNPOISONED).origins.insert((mount.clone(), epoch), self.id);
        if let Some(other) = other {
            self.findings
                .add_internal(format!("epoch {epoch} of {mount} has two origins: {other:x} and {:x}", self.id));
        }
        self.mount_state(mount, |mount_state| {
            let start = EpochStart::new(epoch, CONTENT_TYPE, mount_state.log.newest());
            let begun = mount_state.log.begin_epoch(start).is_ok();
            mount_state.log.fence(epoch);
            mount_state.known = mount_state.known.max(epoch);
            if let Some(source) = mount_state.source.as_mut() {
                source.epoch = Some(epoch);
            }
            begun
        })
    }

    /// Appends a source's chunk. Returns false if the epoch has ended.
    fn append(&self, mount: &MountName, piece: Bytes) -> bool {
        self.mount_state(mount, |mount_state| {
            let Some(source) = mount_state.source.as_mut() else { return false };
            let Some(epoch) = source.epoch else { return true };
            let position = Position { epoch, seq: source.next };
            source.next += 1;
            let frame = Frame { position, kind: FrameKind::Join, duration_us: 60_000, data: piece };
            let appended = mount_state.log.append(frame.clone()).is_ok();
            if appended {
                self.check_accepted(mount, mount_state, &frame);
            }
            appended || self.planted.no_fence
        })
    }

    /// Removes the source, and returns its epoch if it had one.
    fn end(&self, mount: &MountName) -> Option<u64> {
        self.mount_state(mount, |mount_state| mount_state.source.take()).and_then(|source| source.epoch)
    }
}

/// Handles a chunk from a source that is connected to this node.
pub(crate) async fn source(server: &Server, mount: &MountName, piece: Bytes) -> Reply {
    let air = &server.air;
    let known = air.mount_state(mount, |mount_state| {
        let known = mount_state.source.is_some();
        let source = mount_state.source.get_or_insert(Source { epoch: None, next: 0, last_chunk: Instant::now() });
        source.last_chunk = Instant::now();
        known
    });
    let on_air = if known { true } else { claim(server, mount).await.is_some_and(|epoch| air.begin(mount, epoch)) };
    if on_air && air.append(mount, piece) {
        return Reply::Source(true);
    }
    release_claim(server, mount).await;
    Reply::Failed(Failure::Stale)
}

async fn release_claim(server: &Server, mount: &MountName) {
    if let Some(epoch) = server.air.end(mount) {
        // If the release fails, the next source queries this node and takes the claim over.
        drop(server.propose(Command::Txn(release_origin(mount, epoch))).await);
    }
}

fn present(server: &Server, mount: &MountName) -> Option<Claim> {
    server.consensus.read(|machine| machine.catalog().origins.get(mount).cloned())
}

async fn claim(server: &Server, mount: &MountName) -> Option<u64> {
    let present = present(server, mount);
    let began = Instant::now();
    let expected = loop {
        let answer = match &present {
            None => HolderResponse::Exited,
            Some(claim) if claim.origin.node == server.id => {
                HolderResponse::Responded { has_source: false, source_idle_ms: 0, epoch: claim.epoch, priority: None }
            }
            Some(claim) => ask(server, claim, mount, began).await,
        };
        match decide(present.as_ref(), server.id, None, answer) {
            Decision::Free => break 0,
            Decision::TakeOver { expected_mod_revision, .. } => break expected_mod_revision,
            Decision::Busy => return None,
            Decision::Retry => sleep(RETRY_DELAY).await,
        }
    };
    let origin = Origin {
        node: server.id,
        content_type: CONTENT_TYPE.into(),
        source: "encoder".into(),
        user_agent: String::new(),
        ice: BTreeMap::new(),
        ..Origin::default()
    };
    let txn = claim_origin(mount, expected, &origin, lease(server).await?);
    match server.propose(Command::Txn(txn)).await {
        Ok(Reply::Proposed { revision, response: Response::Txn { succeeded: true, .. } }) => {
            u64::try_from(revision).ok()
        }
        _ => None,
    }
}

async fn ask(server: &Server, claim: &Claim, mount: &MountName, began: Instant) -> HolderResponse {
    let none =
        || HolderResponse::NoResponse { waited_ms: u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX) };
    let holder = claim.origin.node;
    let Some(to) = server.consensus.status().addresses.get(&holder).and_then(|a| place_of(a)) else {
        return none();
    };
    let envelope = Envelope { cluster: CLUSTER, target: holder, from: server.id };
    let request = Request::HasSource { envelope, mount: mount.clone() };
    match timeout(REQUEST_TIMEOUT, server.net.call(Address::Node(server.place), to, request)).await {
        Ok(Ok(Reply::Source(has_source))) => {
            HolderResponse::Responded { has_source, source_idle_ms: 0, epoch: claim.epoch, priority: None }
        }
        _ => none(),
    }
}

/// The lease that this process attaches its claims to.
async fn lease(server: &Server) -> Option<LeaseId> {
    let known = *server.air.lease.lock().expect(UNPOISONED);
    if known.is_some() {
        return known;
    }
    match server.propose(Command::LeaseGrant { id: 0, ttl_s: 60 }).await {
        Ok(Reply::Proposed { response: Response::Lease { id, .. }, .. }) => {
            *server.air.lease.lock().expect(UNPOISONED) = Some(id);
            Some(id)
        }
        _ => None,
    }
}

/// Pushes this node's frames to all other nodes, and releases sources that are idle or were replaced.
pub(crate) async fn push(server: Arc<Server>) {
    loop {
        sleep(PUSH).await;
        let sources: Vec<_> = {
            let mounts = server.air.mounts.lock().expect(UNPOISONED);
            mounts
                .iter()
                .filter_map(|(mount, mount_state)| mount_state.source.map(|source| (mount.clone(), source)))
                .collect()
        };
        for (mount, source) in sources {
            let Some(epoch) = source.epoch else { continue };
            // This node's own claim may not be applied yet, so only a newer claim proves a takeover.
            let overtaken = present(&server, &mount).is_some_and(|claim| claim.epoch > epoch);
            if source.last_chunk.elapsed() > SOURCE_TIMEOUT || (overtaken && !server.planted.no_fence) {
                release_claim(&server, &mount).await;
                continue;
            }
            for (id, addr) in server.consensus.status().addresses {
                if let Some(to) = place_of(&addr).filter(|_| id != server.id) {
                    tokio::spawn(push_one(server.clone(), mount.clone(), id, to));
                }
            }
        }
    }
}

async fn push_one(server: Arc<Server>, mount: MountName, id: NodeId, to: usize) {
    let air = &server.air;
    let place = (mount.clone(), id);
    let after = air.followers.lock().expect(UNPOISONED).get(&place).copied();
    let found = air.mount_state(&mount, |mount_state| {
        let frames = mount_state
            .log
            .after(after, PUSH_BYTES_MAX)
            .or_else(|_| mount_state.log.after(None, PUSH_BYTES_MAX))
            .ok()?;
        let mut starts: Vec<_> =
            frames.iter().filter_map(|frame| mount_state.log.epoch_start(frame.position.epoch).cloned()).collect();
        starts.dedup();
        Some((starts, frames))
    });
    let Some((starts, frames)) = found.filter(|(_, frames)| !frames.is_empty()) else { return };
    let envelope = Envelope { cluster: CLUSTER, target: id, from: server.id };
    let request = Request::Frames { envelope, mount: mount.clone(), starts, frames };
    match timeout(REQUEST_TIMEOUT, server.net.call(Address::Node(server.place), to, request)).await {
        Ok(Ok(Reply::Frames { newest: Some(newest) })) => {
            air.followers.lock().expect(UNPOISONED).insert(place, newest);
        }
        // Stop the source, because the receiving node knows a newer epoch.
        Ok(Ok(Reply::Failed(Failure::Stale))) if !server.planted.no_fence => drop(air.end(&mount)),
        _ => {}
    }
}
