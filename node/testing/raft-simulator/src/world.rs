//! The simulation loop: advances virtual time, and runs the final checks.

use std::{collections::BTreeMap, sync::atomic::Ordering};

use autoradio_check::{
    FinalState, Verdict, check_final_states, check_locks, check_revisions, check_watches, linearizable,
};
use autoradio_machine::{NodeId, RangeRequest};
use autoradio_store::Role;

use crate::{
    client::{Clients, KEYS, value},
    findings::{Findings, Report},
    member::{Admin, Order, Orders},
    nemesis::Nemesis,
    net::{Net, Packet, UNPOISONED},
    node::{Shared, Slot, VirtualRuntime},
    panics,
    rng::Rng,
    scenario::Scenario,
    server::address,
    trace::Trace,
    wire::Address,
};

/// The step of virtual time.
const TICK_MS: u64 = 4;
/// The number of node addresses in the network.
const SLOTS: usize = 7;
const CLIENTS: u32 = 5;
/// The number of clients that compete for locks.
const HOLDERS: u32 = 4;
/// The number of extra writers: one for probe writes and one for large values.
const WRITERS: u64 = 2;
/// How long the cluster may take to form.
const BOOTSTRAP_TIMEOUT_MS: u64 = 20_000;
/// How long the nodes may take to converge after the last fault.
const CONVERGENCE_TIMEOUT_MS: u64 = 30_000;
/// How long a removed node keeps running, unaware of its removal.
const ZOMBIE_MS: std::ops::RangeInclusive<u64> = 500..=5_000;
/// The most steps per key that the linearizability search may take.
const STEPS_MAX: usize = 2_000_000;

/// The state of a run.
pub(crate) struct World {
    pub(crate) now_ms: u64,
    pub(crate) shared: Shared,
    pub(crate) slots: Vec<Slot>,
    /// Whether a membership change is in progress.
    pub(crate) changing: bool,
    pub(crate) crowd: Clients,
    clients: VirtualRuntime,
    orders: Orders,
    made: bool,
    rng: Rng,
    admins: u64,
}

/// Runs a scenario to its end, or to the first finding.
#[must_use]
pub fn simulate(scenario: &Scenario) -> Report {
    let _kept = panics::PanicCapture::start();
    World::new(scenario).run(scenario)
}

impl World {
    fn new(scenario: &Scenario) -> Self {
        let net = Net::new(Rng::of(scenario.seed, "net", 0), Trace::new(scenario.events));
        let shared = Shared {
            seed: scenario.seed,
            net: net.clone(),
            disks: crate::server::Disks::default(),
            findings: Findings::new(scenario.planted.histories_only),
            applied: crate::observer::SharedHistory::default(),
            planted: scenario.planted,
        };
        Self {
            now_ms: 0,
            shared,
            slots: (0..SLOTS).map(Slot::new).collect(),
            changing: false,
            crowd: Clients::new(net),
            clients: VirtualRuntime::new(0, &mut Rng::of(scenario.seed, "clients", 0), 1_000),
            orders: Orders::default(),
            made: false,
            rng: Rng::of(scenario.seed, "world", 0),
            admins: 0,
        }
    }

    fn run(&mut self, scenario: &Scenario) -> Report {
        let mut nemesis = Nemesis::new(Rng::of(scenario.seed, "nemesis", 0), u64::MAX, scenario.single);
        if self.make() {
            nemesis = Nemesis::new(Rng::of(scenario.seed, "nemesis", 0), self.now_ms + 300, scenario.single);
            let until_ms = self.now_ms + scenario.faults_ms;
            while self.now_ms < until_ms && !self.shared.findings.any() {
                nemesis.act(self);
                self.tick();
            }
            nemesis.heal(self);
            self.converge();
            // Run the final checks only if nothing was found so far. After a finding the histories are incomplete, so
            // the checks would only report its consequences.
            if !self.shared.findings.any() {
                self.check();
            }
        }
        let (events, trace, lines) = self.shared.net.trace();
        let history = self.crowd.history();
        Report {
            seed: scenario.seed,
            findings: self.shared.findings.all(),
            answered: history.iter().filter(|op| op.is_completed()).count(),
            operations: history.len(),
            faults: nemesis.faults,
            snapshots_taken: self.shared.applied.snapshots_taken(),
            membership_changes: nemesis.membership_changes,
            holds: self.crowd.holds.lock().expect(UNPOISONED).len(),
            longest_outage_ms: nemesis.longest_outage_ms,
            events,
            trace,
            lines,
        }
    }

    /// Creates a cluster of three or five nodes, and then starts the clients.
    fn make(&mut self) -> bool {
        let count = if self.rng.chance(500) { 3 } else { 5 };
        let voters: Vec<(NodeId, usize)> = (0..count).map(|place| (0x100 + place as NodeId, place)).collect();
        for (id, place) in &voters {
            self.settle(*id, *place);
        }
        let addresses: BTreeMap<_, _> = voters.iter().map(|(id, place)| (*id, address(*place))).collect();
        self.slots[0].bootstrap(addresses, &self.shared.findings);
        let admin = self.admin();
        self.clients.spawn(admin.make(voters));
        while !self.made && self.now_ms < BOOTSTRAP_TIMEOUT_MS && !self.shared.findings.any() {
            self.tick();
        }
        if !self.made {
            self.shared.findings.add(format!("the cluster was not created within {BOOTSTRAP_TIMEOUT_MS} ms"));
            return false;
        }
        self.crowd.running.store(u64::from(CLIENTS + HOLDERS) + WRITERS, Ordering::Relaxed);
        for number in 0..CLIENTS {
            let rng = Rng::of(self.shared.seed, "client", number.into());
            self.clients.spawn(self.crowd.clone().client(number, rng));
        }
        for number in 0..HOLDERS {
            let rng = Rng::of(self.shared.seed, "holder", number.into());
            self.clients.spawn(self.crowd.clone().holder(number, rng));
        }
        self.clients.spawn(self.crowd.clone().probe());
        self.clients.spawn(self.crowd.clone().write_large_values(Rng::of(self.shared.seed, "heavy", 0)));
        true
    }

    fn settle(&mut self, id: NodeId, place: usize) {
        self.crowd.directory.lock().expect(UNPOISONED).insert(id, place);
        self.slots[place].settle(id, &self.shared);
        self.start(place);
    }

    fn start(&mut self, place: usize) {
        self.shared.net.note(&("start", place), &[]);
        if let Err(error) = self.slots[place].start(self.now_ms, &self.shared) {
            self.shared.findings.add(format!("node{place} does not start: {error}"));
        }
    }

    fn admin(&mut self) -> Admin {
        self.admins += 1;
        let rng = Rng::of(self.shared.seed, "admin", self.admins);
        Admin { crowd: self.crowd.clone(), orders: self.orders.clone(), rng }
    }

    pub(crate) fn add_member(&mut self, place: usize) {
        self.changing = true;
        let admin = self.admin();
        self.clients.spawn(admin.add(place));
    }

    pub(crate) fn remove_member(&mut self, id: NodeId, place: usize) {
        self.changing = true;
        let admin = self.admin();
        self.clients.spawn(admin.remove(id, place));
    }

    /// Advances all nodes and clients by one tick.
    fn tick(&mut self) {
        self.now_ms += TICK_MS;
        self.apply_orders();
        for slot in 0..self.slots.len() {
            self.due(slot);
        }
        for packet in self.shared.net.arrived(self.now_ms) {
            match packet {
                Packet::Request { to, .. } | Packet::Reply { to: Address::Node(to), .. } => {
                    self.slots[to].deliver(packet, &self.shared.net);
                }
                // Sending fails if the caller has timed out, which is fine.
                Packet::Reply { reply, answer, .. } => drop(answer.send(*reply)),
                Packet::Lost { .. } => {}
            }
        }
        for slot in self.slots.iter_mut().filter(|slot| !slot.paused()) {
            if let Some(life) = &slot.process {
                life.driven.drive(self.now_ms);
            }
            slot.check_status(&self.shared.findings);
        }
        self.clients.drive(self.now_ms);
        panics::all().into_iter().for_each(|panic| self.shared.findings.add_internal(panic));
    }

    /// Applies the administrator's orders.
    fn apply_orders(&mut self) {
        let orders = std::mem::take(&mut *self.orders.lock().expect(UNPOISONED));
        for order in orders {
            self.shared.net.note(&order, &[]);
            match order {
                Order::Made => self.made = true,
                Order::Over => self.changing = false,
                Order::Start { place, id } => self.settle(id, place),
                Order::Stop { place, id } if self.slots[place].id == Some(id) => {
                    let zombie_ms = self.rng.within(ZOMBIE_MS);
                    self.slots[place].stop_ms = Some(self.now_ms + zombie_ms);
                }
                Order::Stop { .. } => {}
            }
        }
    }

    /// Restarts, resumes or stops the node in this slot, if that is due.
    fn due(&mut self, place: usize) {
        let (now_ms, slot) = (self.now_ms, &mut self.slots[place]);
        if slot.stop_ms.is_some_and(|at| at <= now_ms) {
            self.shared.net.note(&("stop", place), &[]);
            slot.kill(&self.shared.net);
            if let Some(id) = slot.id {
                self.crowd.directory.lock().expect(UNPOISONED).remove(&id);
            }
            *slot = Slot::new(place);
            return;
        }
        if slot.resume_ms.is_some_and(|at| at <= now_ms) {
            let first_the_clock = self.rng.chance(500);
            self.shared.net.note(&("resume", place, first_the_clock), &[]);
            self.slots[place].resume(now_ms, &self.shared.net, first_the_clock);
        }
        if self.slots[place].thaw_ms.is_some_and(|at| at <= now_ms) {
            self.shared.net.note(&("thaw", place), &[]);
            self.slots[place].thaw();
        }
        if self.slots[place].restart_ms.is_some_and(|at| at <= now_ms) {
            self.start(place);
        }
    }

    /// Stops the clients, and runs until all nodes are back and have applied the whole log.
    fn converge(&mut self) {
        self.crowd.stop.store(true, Ordering::Relaxed);
        let until_ms = self.now_ms + CONVERGENCE_TIMEOUT_MS;
        while !self.has_converged() && !self.shared.findings.any() {
            if self.now_ms >= until_ms {
                let states = self.slots.iter().filter_map(|slot| {
                    let status = slot.process.as_ref()?.server.consensus.status();
                    Some(format!("node{}: {status:?}", slot.place))
                });
                let states: Vec<_> = states.collect();
                self.shared
                    .findings
                    .add_internal(format!("not converged after {CONVERGENCE_TIMEOUT_MS} ms: {}", states.join("\n")));
                return;
            }
            self.tick();
        }
    }

    fn has_converged(&self) -> bool {
        let idle = self.crowd.running.load(Ordering::Relaxed) == 0;
        if self.shared.planted.histories_only {
            return idle;
        }
        let running = |slot: &Slot| {
            slot.restart_ms.is_none() && slot.resume_ms.is_none() && slot.thaw_ms.is_none() && slot.stop_ms.is_none()
        };
        if !idle || self.changing || !self.slots.iter().all(running) {
            return false;
        }
        let statuses: Vec<_> =
            self.slots.iter().filter_map(|s| Some(s.process.as_ref()?.server.consensus.status())).collect();
        let Some(leader) = statuses.iter().filter(|s| s.role == Role::Leader).max_by_key(|s| s.term) else {
            return false;
        };
        let known = leader.voters.len() + leader.learners.len();
        let abstains = |slot: &Slot| slot.process.as_ref().is_some_and(|life| life.server.consensus.is_behind());
        known == statuses.len()
            && !self.slots.iter().any(abstains)
            && statuses.iter().all(|s| s.applied_index == leader.last_log_index)
    }

    /// Runs the checkers on the recorded histories and final states.
    fn check(&self) {
        let findings = &self.shared.findings;
        let history = self.crowd.history();
        match linearizable(&history, STEPS_MAX) {
            Verdict::Holds { .. } => {}
            Verdict::Violated(violation) => findings.add(violation.to_string()),
            Verdict::Undecided(keys) => findings.add(format!("undecided within {STEPS_MAX} steps: {keys:?}")),
        }
        if let Err(violation) = check_revisions(&history) {
            findings.add(violation.to_string());
        }
        if let Err(violation) = check_locks(&self.crowd.holds.lock().expect(UNPOISONED)) {
            findings.add(violation.to_string());
        }
        if self.shared.planted.histories_only {
            return;
        }
        if let Err(violation) = check_watches(&self.shared.applied.watched(), &history) {
            findings.add(violation.to_string());
        }
        let finals: Vec<_> = self.slots.iter().filter_map(final_state).collect();
        if let Err(violation) = check_final_states(&finals, None) {
            findings.add(violation.to_string());
        }
        let lives = self.slots.iter().filter_map(|slot| slot.process.as_ref());
        let snapshots: Vec<_> = lives.map(|life| life.server.consensus.read(|m| m.to_snapshot())).collect();
        if snapshots.windows(2).any(|pair| pair[0] != pair[1]) && !findings.any() {
            findings.add("state machines differ although they applied the same entries");
        }
    }
}

fn final_state(slot: &Slot) -> Option<FinalState> {
    let consensus = &slot.process.as_ref()?.server.consensus;
    let all = RangeRequest { key: KEYS.into(), range_end: "key0".into(), ..RangeRequest::default() };
    consensus.read(|machine| {
        let kvs = machine.range(&all).ok()?.kvs;
        let pair = |kv: &autoradio_machine::KeyValue| {
            let key = String::from_utf8_lossy(&kv.key).into_owned();
            Some((key, (value(&kv.value)?, kv.mod_revision)))
        };
        Some(FinalState {
            member: format!("node{}", slot.place),
            revision: machine.revision(),
            hash: machine.hash(0).ok()?,
            keys: kvs.iter().filter_map(pair).collect(),
        })
    })
}
