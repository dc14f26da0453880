//! A simulated node: a slot with a persistent disk, and the process that runs on it.

use std::{collections::BTreeMap, ops::RangeInclusive, path::PathBuf, sync::Arc, time::Duration};

use autoradio_machine::NodeId;
use autoradio_store::{Clock, Consensus, Identity, Options, Storage, StoreError};
use tokio::{
    runtime::{Builder, Runtime},
    time::Instant,
};

use crate::{
    disk::{DiskImage, SimDisk},
    findings::Findings,
    leases::{Leases, keep_leases},
    net::{Net, Packet},
    observer::{ApplyObserver, SharedHistory},
    reconciler::reconcile_membership,
    rng::Rng,
    scenario::Planted,
    server::{CLUSTER, Disks, LastSeen, Server, SimTransport},
    wire::{Failure, Reply},
};

/// Clock speeds in thousandths of real time, so that the nodes' clocks drift apart.
const RATE: RangeInclusive<u64> = 985..=1_015;

/// The time that restoring an image takes. The writes that the old disk has acknowledged are complete by then.
const RESTORE_MS: u64 = 400;

/// State that all nodes share.
#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) seed: u64,
    pub(crate) net: Net,
    pub(crate) disks: Disks,
    pub(crate) findings: Findings,
    pub(crate) applied: SharedHistory,
    pub(crate) planted: Planted,
}

/// A runtime whose clock and tasks only advance when it is driven.
pub(crate) struct VirtualRuntime {
    runtime: Runtime,
    /// The clock speed in thousandths of real time.
    rate: u64,
    born: Instant,
    born_ms: u64,
}

impl VirtualRuntime {
    pub(crate) fn new(now_ms: u64, rng: &mut Rng, rate: u64) -> Self {
        let mut builder = Builder::new_current_thread();
        seed(builder.enable_time().start_paused(true), rng);
        let runtime = builder.build().expect("a runtime without IO can always be built");
        let born = runtime.block_on(async { Instant::now() });
        Self { runtime, rate, born, born_ms: now_ms }
    }

    /// Converts simulation time to this runtime's clock.
    fn at(&self, now_ms: u64) -> Instant {
        self.born + Duration::from_micros((now_ms - self.born_ms) * self.rate)
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(task);
    }

    /// Runs all tasks up to `now_ms`, each at its scheduled time.
    pub(crate) fn drive(&self, now_ms: u64) {
        let until = self.at(now_ms);
        self.runtime.block_on(async { tokio::time::sleep_until(until).await });
    }

    /// Jumps the clock to `now_ms`, so that all timers in between fire late.
    pub(crate) fn jump(&self, now_ms: u64) {
        let until = self.at(now_ms);
        self.runtime.block_on(async {
            tokio::time::advance(until.saturating_duration_since(Instant::now())).await;
        });
    }
}

/// Seeds tokio's RNG, which needs `tokio_unstable`. That RNG picks the branch of a `select!`, which openraft uses, and
/// the order in which a `watch` channel wakes its receivers.
#[cfg(tokio_unstable)]
fn seed(builder: &mut Builder, dice: &mut Rng) {
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&dice.next_u64().to_le_bytes()));
}

#[cfg(not(tokio_unstable))]
fn seed(_: &mut Builder, _: &mut Rng) {}

/// One process of a node, from its start until it is killed.
pub(crate) struct Process {
    pub(crate) driven: VirtualRuntime,
    pub(crate) server: Arc<Server>,
}

/// A network address, and the node that currently uses the address.
pub(crate) struct Slot {
    pub(crate) place: usize,
    pub(crate) id: Option<NodeId>,
    disk: Option<SimDisk>,
    image: Option<DiskImage>,
    /// The image that replaces the disk at the next start.
    restored: Option<DiskImage>,
    was_rolled_back: bool,
    pub(crate) process: Option<Process>,
    starts: u64,
    /// The highest term that the node has reported.
    term: u64,
    /// When a killed node restarts.
    pub(crate) restart_ms: Option<u64>,
    /// When a paused node resumes.
    pub(crate) resume_ms: Option<u64>,
    /// When a hanging disk recovers.
    pub(crate) thaw_ms: Option<u64>,
    /// When a removed node is stopped for good.
    pub(crate) stop_ms: Option<u64>,
    /// Packets that arrived while the node was paused.
    held: Vec<Packet>,
}

impl Slot {
    pub(crate) fn new(place: usize) -> Self {
        Self {
            place,
            id: None,
            disk: None,
            image: None,
            restored: None,
            was_rolled_back: false,
            process: None,
            starts: 0,
            term: 0,
            restart_ms: None,
            resume_ms: None,
            thaw_ms: None,
            stop_ms: None,
            held: Vec::new(),
        }
    }

    pub(crate) fn paused(&self) -> bool {
        self.resume_ms.is_some()
    }

    /// Puts a new node with an empty disk into the slot.
    pub(crate) fn settle(&mut self, id: NodeId, shared: &Shared) {
        let disk = SimDisk::new(Rng::of(shared.seed, "disk", id), shared.planted);
        shared.disks.lock().expect(crate::net::UNPOISONED).insert(id, disk.clone());
        (self.id, self.disk) = (Some(id), Some(disk));
        (self.restart_ms, self.resume_ms, self.thaw_ms, self.stop_ms) = (None, None, None, None);
    }

    /// Starts the node on its disk.
    pub(crate) fn start(&mut self, now_ms: u64, shared: &Shared) -> Result<(), StoreError> {
        let (Some(id), Some(disk)) = (self.id, self.disk.clone()) else { return Ok(()) };
        if let Some(image) = self.restored.take() {
            disk.restore(image);
            self.term = 0;
            self.was_rolled_back = true;
        }
        self.starts += 1;
        self.restart_ms = None;
        let mut rng = Rng::of(shared.seed, "life", id ^ (self.starts << 32));
        let entries = rng.within(40..=200);
        let rate = rng.within(RATE);
        let driven = VirtualRuntime::new(now_ms, &mut rng, rate);
        let options = Options {
            clock: Clock::Tokio(driven.born),
            seed: Some(rng.next_u64()),
            snapshot_every_entries: entries,
            keep_entries: entries / 4,
            ..Options::new(PathBuf::from("simulated"))
        };
        let (name, heard) = (format!("node{} ({id:x})", self.place), LastSeen::default());
        let net = shared.net.clone();
        let wire = Arc::new(SimTransport {
            id,
            place: self.place,
            net: net.clone(),
            last_seen: heard.clone(),
            planted: shared.planted,
        });
        let witness = Arc::new(ApplyObserver::new(name, shared.applied.clone(), shared.findings.clone()));
        driven.spawn(disk.clone().serve());
        let storage = Storage { disk: Arc::new(disk.clone()), files: Arc::new(disk) };
        let identity = Identity { cluster_id: CLUSTER, node_id: id };
        let consensus =
            driven.runtime.block_on(async { Consensus::start(options, identity, storage, wire, witness).await })?;
        let server = Arc::new(Server {
            id,
            place: self.place,
            consensus,
            net,
            last_seen: heard,
            disks: shared.disks.clone(),
            findings: shared.findings.clone(),
            planted: shared.planted,
            leases: Leases::default(),
            gate: tokio::sync::Mutex::default(),
        });
        driven.spawn(reconcile_membership(server.clone()));
        driven.spawn(keep_leases(server.clone()));
        self.process = Some(Process { driven, server });
        Ok(())
    }

    /// Checks that the consensus is running and that the term never decreases. Losing a term would also lose its vote.
    pub(crate) fn check_status(&mut self, findings: &Findings) {
        let Some(process) = &self.process else { return };
        let status = process.server.consensus.status();
        // Skip the comparison while the term is 0, which means that the consensus has not read its vote yet.
        let has_read_vote = status.term > 0;
        if has_read_vote && status.term < self.term {
            findings
                .add_internal(format!("node{} forgot its vote: term {} after {}", self.place, status.term, self.term));
        }
        self.term = self.term.max(status.term);
        if process.server.consensus.is_rolled_back() && !self.was_rolled_back {
            findings.add_internal(format!("node{} wrongly believes that its disk was rolled back", self.place));
        }
        if let Some(fatal) = status.fatal {
            findings.add_internal(format!("the consensus of node{} stopped: {fatal}", self.place));
        }
    }

    /// Makes a new cluster of these voters.
    pub(crate) fn bootstrap(&self, voters: BTreeMap<NodeId, String>, findings: &Findings) {
        let Some(process) = &self.process else { return };
        if let Err(error) = process.driven.runtime.block_on(process.server.consensus.bootstrap(voters)) {
            findings.add_internal(format!("the cluster could not be created: {error}"));
        }
    }

    /// Kills the node. Unsynced writes may be lost.
    pub(crate) fn kill(&mut self, net: &Net) {
        self.process = None;
        net.reset(self.place);
        self.held.clear();
        self.resume_ms = None;
        self.thaw();
        if let Some(disk) = &self.disk {
            disk.crash();
        }
    }

    /// Keeps a copy of the disk for [`Self::roll_back`].
    pub(crate) fn take_image(&mut self) {
        self.image = self.disk.as_ref().map(SimDisk::image);
    }

    /// Makes a killed node start from its last image, if it has one.
    pub(crate) fn roll_back(&mut self) {
        self.restored = self.image.take();
        self.restart_ms = self.restart_ms.map(|at_ms| at_ms + RESTORE_MS);
    }

    /// Sets the duration of each sync. `None` restores the normal duration.
    pub(crate) fn slow_disk(&self, sync_ms: Option<RangeInclusive<u64>>) {
        self.disk.iter().for_each(|disk| disk.set_slowed(sync_ms.clone()));
    }

    /// Blocks the disk until `until_ms`.
    pub(crate) fn hang(&mut self, until_ms: u64) {
        self.thaw_ms = Some(until_ms);
        self.disk.iter().for_each(|disk| disk.set_hanging(true));
    }

    /// Unblocks the disk.
    pub(crate) fn thaw(&mut self) {
        self.thaw_ms = None;
        self.disk.iter().for_each(|disk| disk.set_hanging(false));
    }

    pub(crate) fn deliver(&mut self, packet: Packet, net: &Net) {
        let Some(process) = self.process.as_ref() else {
            if let Packet::Request { from, answer, .. } = packet {
                let number = net.register_request(self.place, from, answer);
                net.answer(self.place, number, Reply::Failed(Failure::Unreachable));
            }
            return;
        };
        if self.resume_ms.is_some() {
            self.held.push(packet);
            return;
        }
        match packet {
            Packet::Request { from, request, answer, .. } => {
                let (server, net, place) = (process.server.clone(), net.clone(), self.place);
                let number = net.register_request(place, from, answer);
                process.driven.spawn(async move {
                    let reply = server.handle(*request).await;
                    net.answer(place, number, reply);
                });
            }
            // Sending fails if the caller has timed out, which is fine.
            Packet::Reply { reply, answer, .. } => drop(answer.send(*reply)),
            Packet::Lost { .. } => {}
        }
    }

    /// Resumes a paused node: its clock jumps, and it receives the queued packets.
    pub(crate) fn resume(&mut self, now_ms: u64, net: &Net, clock_first: bool) {
        self.resume_ms = None;
        let held = std::mem::take(&mut self.held);
        if let (true, Some(process)) = (clock_first, &self.process) {
            process.driven.jump(now_ms);
        }
        held.into_iter().for_each(|packet| self.deliver(packet, net));
        if let (false, Some(process)) = (clock_first, &self.process) {
            process.driven.jump(now_ms);
        }
    }
}
