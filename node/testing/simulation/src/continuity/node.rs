//! One node: its state, its load reports, and its view of the claims in force.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_machine::{Claim, MountName, NodeId};
use autoradio_media::{
    Frame, LogError, LogLimits, MountLog, Position,
    playout::{ForkOffset, PlayoutClock},
};
use autoradio_placement::{
    ClusterView, Load, LoadReport, MountLoad,
    claims::{ClaimInputs, ClaimReport, EXPIRY_MS},
};

use super::{
    FRAME_US, Planted, TICK_MS, at,
    claim::Attempt,
    ledger::{Audio, Ledger},
    net::{LogEnd, Message, Net},
    origin::{Connection, Writer},
    plan::Plan,
    replication::Replication,
    store::{Store, Stored},
};

const REPORT_EVERY_MS: u64 = 1_000;
/// A follower forgets its leader after this long without a heartbeat.
const LEADER_TIMEOUT_MS: u64 = 800;
/// The time after a node's start within which every reachable node has sent it a load report.
const REPORTS_DUE_MS: u64 = 3_000;

/// The simulated environment that all nodes share.
pub(super) struct Env {
    pub(super) now: u64,
    pub(super) plan: Plan,
    pub(super) mount: MountName,
    pub(super) planted: Option<Planted>,
    pub(super) net: Net,
    pub(super) store: Store,
    pub(super) ledger: Ledger,
    last_id: u64,
}

impl Env {
    pub(super) fn new(plan: Plan, mount: MountName, planted: Option<Planted>, store: Store, ledger: Ledger) -> Self {
        let net = Net::new(plan.ids.len(), plan.latency_ms);
        Self { now: 0, plan, mount, planted, net, store, ledger, last_id: 0 }
    }

    pub(super) fn has(&self, planted: Planted) -> bool {
        self.planted == Some(planted)
    }

    pub(super) fn unique_id(&mut self) -> u64 {
        self.last_id += 1;
        self.last_id
    }

    pub(super) fn index_of(&self, id: NodeId) -> usize {
        self.plan.ids.iter().position(|other| *other == id).expect("only members make claims")
    }
}

/// The part of a node's state that survives a reboot.
#[derive(Clone, Default)]
pub(super) struct Disk {
    pub(super) stored: Stored,
    /// The contents of the node's `epoch-limit` file.
    pub(super) epoch_limit: u64,
}

pub(super) struct Node {
    pub(super) index: usize,
    pub(super) disk: Disk,
    /// The epoch limit at the start of this process.
    pub(super) first_epoch: u64,
    pub(super) started_ms: u64,
    leader_seen_ms: Option<u64>,
    next_report_ms: u64,
    pub(super) own: ClaimReport,
    reported: ClaimInputs,
    is_catalog_stale: bool,
    pub(super) view: ClusterView,
    /// The mount's current claim, according to this node's view of the cluster.
    pub(super) claim: Option<Claim>,
    pub(super) log: MountLog,
    pub(super) clock: PlayoutClock,
    pub(super) offset: ForkOffset,
    /// The last frame that was accepted, and when.
    pub(super) accepted: Option<(Position, u64)>,
    /// The frames that the node's player has not received yet.
    pub(super) output: Vec<Audio>,
    pub(super) connections: Vec<Connection>,
    pub(super) attempt: Option<Attempt>,
    pub(super) writer: Option<Writer>,
    pub(super) fallback_due_ms: Option<u64>,
    pub(super) fallback_retry_ms: u64,
    pub(super) replication: Replication,
}

impl Node {
    pub(super) fn boot(index: usize, disk: Disk, env: &Env) -> Self {
        Self {
            index,
            first_epoch: disk.epoch_limit,
            started_ms: env.now,
            leader_seen_ms: None,
            next_report_ms: env.now,
            own: ClaimReport { created: disk.stored.catalog.created(&env.mount), ..ClaimReport::default() },
            reported: ClaimInputs::default(),
            is_catalog_stale: true,
            view: ClusterView { me: env.plan.ids[index], ..ClusterView::default() },
            claim: None,
            log: MountLog::new(LogLimits::default()),
            clock: PlayoutClock::default(),
            offset: ForkOffset::default(),
            accepted: None,
            output: Vec::new(),
            connections: Vec::new(),
            attempt: None,
            writer: None,
            fallback_due_ms: None,
            fallback_retry_ms: 0,
            replication: Replication::default(),
            disk,
        }
    }

    pub(super) fn tick(&mut self, env: &mut Env) {
        self.view.loads.values_mut().for_each(|heard| heard.age_ms += TICK_MS);
        self.follow_store(env);
        if env.now >= self.next_report_ms {
            self.report(env);
        }
        self.expire_reports(env);
        self.refresh_catalog(env);
        self.close_idle_connections(env);
        self.check_standing(env);
        self.fill_vacancy(env);
        self.advance_attempt(env);
        self.write(env);
        self.store_own_claim(env);
        self.follow(env);
        self.serve(env);
    }

    pub(super) fn receive(&mut self, from: usize, message: Message, env: &mut Env) {
        match message {
            Message::Report(load) => self.take_report(env.plan.ids[from], load, env),
            Message::Ask => self.send(from, Message::Answer(self.holder_answer(env.now)), env),
            Message::Answer(answer) => self.take_answer(from, answer, env),
            Message::Head { epoch, priority } => {
                self.fence(epoch, priority, env);
                self.send(from, Message::HeadReply { epoch, newest: self.log.newest() }, env);
            }
            Message::HeadReply { epoch, newest } => self.take_head(from, epoch, newest),
            Message::Fetch { epoch, end } => {
                self.send(from, Message::Fetched { epoch, batch: self.tail(end, env) }, env)
            }
            Message::Fetched { epoch, batch } => self.take_tail(epoch, batch, env),
            Message::Subscribe { id, end } => self.add_subscriber(from, id, end, env),
            Message::Subscribed { id } => self.take_subscribed(id),
            Message::Unsubscribe { id } => self.remove_subscriber(id),
            Message::Frames { id, batch } => self.take_frames(id, batch, env),
        }
    }

    pub(super) fn send(&self, to: usize, message: Message, env: &mut Env) {
        env.net.send(env.now, self.index, to, message);
    }

    pub(super) fn others(&self, env: &Env) -> impl Iterator<Item = usize> + use<> {
        let me = self.index;
        (0..env.plan.ids.len()).filter(move |other| *other != me)
    }

    pub(super) fn follow_store(&mut self, env: &Env) {
        if env.store.serves(self.index, &env.net) {
            self.leader_seen_ms = Some(env.now);
            if self.disk.stored.catalog.revision != env.store.committed.catalog.revision {
                (self.disk.stored, self.is_catalog_stale) = (env.store.committed.clone(), true);
            }
        }
    }

    pub(super) fn knows_leader(&self, now: u64) -> bool {
        self.leader_seen_ms.is_some_and(|seen| now < seen + LEADER_TIMEOUT_MS)
    }

    /// Whether the other nodes have had time to report since the start.
    pub(super) fn is_informed(&self, env: &Env) -> bool {
        env.now >= self.started_ms + REPORTS_DUE_MS || self.view.loads.len() == env.plan.ids.len()
    }

    /// The age of a node's last report.
    pub(super) fn report_age_ms(&self, node: NodeId) -> Option<u64> {
        self.view.loads.get(&node).map(|heard| heard.age_ms)
    }

    /// Sends a load report to all nodes.
    pub(super) fn report(&mut self, env: &mut Env) {
        let Position { epoch, seq } = self.log.newest().unwrap_or_default();
        let log = MountLoad { epoch, seq, has_waiting_source: self.has_waiting_source(), ..MountLoad::default() };
        let load = Arc::new(Load {
            ready: true,
            mounts: BTreeMap::from([(env.mount.clone(), log)]),
            claims: Arc::new(BTreeMap::from([(env.mount.clone(), self.own.clone())])),
            ..Load::default()
        });
        self.others(env).for_each(|other| self.send(other, Message::Report(load.clone()), env));
        self.next_report_ms = env.now + REPORT_EVERY_MS;
        self.take_report(self.view.me, load, env);
    }

    fn take_report(&mut self, from: NodeId, load: Arc<Load>, env: &Env) {
        let before = self.reported.reports.insert(from, load.claims.clone());
        self.is_catalog_stale |= before.as_ref() != Some(&load.claims);
        self.view.loads.insert(from, LoadReport { age_ms: 0, load });
        self.expire_reports(env);
        self.refresh_catalog(env);
    }

    fn expire_reports(&mut self, env: &Env) {
        let awake_ms = env.now - self.started_ms;
        let is_expired =
            |id: &NodeId| awake_ms >= EXPIRY_MS && self.report_age_ms(*id).is_none_or(|age| age >= EXPIRY_MS);
        let expired: Vec<_> = env.plan.ids.iter().copied().filter(is_expired).collect();
        let is_store_stale = env.now >= self.leader_seen_ms.unwrap_or(self.started_ms) + EXPIRY_MS;
        self.is_catalog_stale |= expired != self.reported.expired || is_store_stale != self.reported.is_store_stale;
        (self.reported.expired, self.reported.is_store_stale) = (expired, is_store_stale);
    }

    pub(super) fn refresh_catalog(&mut self, env: &Env) {
        if std::mem::take(&mut self.is_catalog_stale) {
            self.view.catalog = self.reported.apply(&self.disk.stored.catalog);
            self.claim = self.view.catalog.origins.get(&env.mount).cloned();
        }
    }

    pub(super) fn log_end(&self, now: u64) -> LogEnd {
        LogEnd { newest: self.log.newest(), lead_us: self.offset.lead_us(self.clock, at(now)) }
    }

    /// Appends a frame, and returns whether the log accepted it.
    pub(super) fn append(&mut self, frame: Frame, env: &mut Env) -> bool {
        let (position, audio) = (frame.position, Audio::of(&frame.data));
        match self.log.append_after_gap(frame) {
            Ok(_) => {}
            Err(LogError::StaleEpoch { .. }) if env.has(Planted::NoFencing) => {}
            Err(_) => return false,
        }
        let previous = self.accepted.replace((position, env.now)).map(|(position, _)| position);
        env.ledger.accepted(self.index, previous, position, audio);
        self.clock.advance(at(env.now), FRAME_US.into());
        self.output.push(audio);
        true
    }
}
