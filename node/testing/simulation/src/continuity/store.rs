//! The real state machine behind a model of the consensus: a side with a majority commits after an election.

use autoradio_machine::{
    ApplyResult, Catalog, Command, InitRequest, LeaseId, Machine, Member, Mount, MountName, NodeId, Origin, PutRequest,
    Response, Revision, claim_origin, release_origin,
};
use autoradio_placement::claims::EXPIRY_MS;

use super::net::Net;
use crate::rng::Rng;

/// A node's copy of the store, which survives a reboot.
#[derive(Clone, Default)]
pub(super) struct Stored {
    pub(super) catalog: Catalog,
    /// The mod revision of the mount's claim; 0 if there is none.
    pub(super) claim_revision: Revision,
}

pub(super) struct Store {
    machine: Machine,
    index: u64,
    mount: MountName,
    ids: Vec<NodeId>,
    /// Each node's lease, and when the leader last renewed it.
    leases: Vec<(LeaseId, u64)>,
    leader: Option<usize>,
    election_ms: Option<u64>,
    needs_majority: bool,
    rng: Rng,
    pub(super) committed: Stored,
}

impl Store {
    pub(super) fn new(ids: &[NodeId], mount: &MountName, needs_majority: bool, mut rng: Rng) -> Self {
        let mut store = Self {
            machine: Machine::default(),
            index: 0,
            mount: mount.clone(),
            ids: ids.to_vec(),
            leases: Vec::new(),
            leader: Some(rng.below(ids.len() as u64) as usize),
            election_ms: None,
            needs_majority,
            rng,
            committed: Stored::default(),
        };
        let member = |(place, id): (usize, &NodeId)| Member {
            id: *id,
            name: format!("node{place}"),
            peer_urls: vec![format!("http://node{place}:2380")],
            ..Member::default()
        };
        store.apply(&Command::Init(InitRequest {
            cluster_id: 1,
            members: ids.iter().enumerate().map(member).collect(),
        }));
        let settings = br#"{"username":"source","password_hash":"$argon2id$v=19$m=1$x"}"#;
        let value = Mount::from_json(settings).expect("the mount's settings are valid").to_json();
        store.apply(&Command::Put(PutRequest { key: mount.key(), value, ..PutRequest::default() }));
        store.leases = ids.iter().map(|_| (store.grant(), 0)).collect();
        store
    }

    fn apply(&mut self, command: &Command) -> Response {
        self.index += 1;
        let ApplyResult { result, revision, events } = self.machine.apply(self.index, command);
        if !events.is_empty() {
            let catalog = self.machine.catalog();
            let claim_revision = if catalog.origins.contains_key(&self.mount) { revision } else { 0 };
            self.committed = Stored { catalog, claim_revision };
        }
        result.expect("the simulation proposes only valid commands")
    }

    fn grant(&mut self) -> LeaseId {
        match self.apply(&Command::NodeLease { ttl_s: (EXPIRY_MS / 1_000).cast_signed() }) {
            Response::Lease { id, .. } => id,
            other => panic!("a lease request got the response {other:?}"),
        }
    }

    /// Elects a leader if a majority of nodes is connected and has no leader. Also revokes the leases of unreachable
    /// nodes.
    pub(super) fn tick(&mut self, now: u64, net: &Net) {
        let may_lead = |node: &usize| net.has_majority(*node) || (!self.needs_majority && net.is_up[*node]);
        self.leader = self.leader.filter(may_lead);
        let Some(leader) = self.leader else {
            let candidates: Vec<_> = (0..self.ids.len()).filter(may_lead).collect();
            if candidates.is_empty() {
                self.election_ms = None;
            } else if now >= *self.election_ms.get_or_insert_with(|| now + self.rng.within(500..=1_600)) {
                (self.leader, self.election_ms) = (self.rng.pick(&candidates), None);
                self.leases.iter_mut().for_each(|(_, renewed)| *renewed = now);
            }
            return;
        };
        for node in 0..self.ids.len() {
            let (id, renewed) = self.leases[node];
            if net.connects(leader, node) {
                self.leases[node].1 = now;
            } else if now >= renewed + EXPIRY_MS {
                self.apply(&Command::LeaseRevoke { id });
                self.leases[node] = (self.grant(), now);
            }
        }
    }

    /// Whether the node reaches a leader that can commit.
    pub(super) fn serves(&self, node: usize, net: &Net) -> bool {
        self.leader.is_some_and(|leader| net.connects(leader, node))
    }

    /// Stores a claim by compare-and-swap, and returns whether the comparison held.
    pub(super) fn claim(&mut self, node: usize, expected: Revision, origin: &Origin) -> bool {
        let txn = claim_origin(&self.mount, expected, origin, self.leases[node].0);
        matches!(self.apply(&Command::Txn(txn)), Response::Txn { succeeded: true, .. })
    }

    pub(super) fn release(&mut self, expected: Revision) {
        self.apply(&Command::Txn(release_origin(&self.mount, expected.unsigned_abs())));
    }
}
