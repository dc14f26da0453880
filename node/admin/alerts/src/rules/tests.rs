//! Runs the monitors of a simulated cluster, in steps of half a second.

mod conditions;
mod senders;
mod witnesses;

use std::{collections::BTreeSet, sync::Arc};

use autoradio_machine::NodeId;
use autoradio_placement::{ClusterView, LoadReport, example::Example};
use jiff::tz::TimeZone;

use super::*;

const STEP_MS: u64 = 500;
/// Tuesday, 5 January 2027, 20:00 UTC.
const START_MS: u64 = 1_799_179_200_000;

#[derive(Default)]
struct Node {
    monitor: Monitor,
    ledger: Ledger,
    started_ms: u64,
    /// The message in flight, and the time at which it arrives.
    sending: Option<(Dispatch, u64)>,
    /// The other nodes' last reports, with their times.
    reports: BTreeMap<NodeId, (u64, LoadReport)>,
}

struct Simulation {
    /// The mounts, and the nodes' loads apart from their ledgers.
    example: Example,
    nodes: BTreeMap<NodeId, Node>,
    /// The nodes that do not run.
    halted: BTreeSet<NodeId>,
    /// The nodes on one side of a partition.
    cut_off: BTreeSet<NodeId>,
    /// The nodes that cannot reach the receiver.
    offline: BTreeSet<NodeId>,
    delivery_ms: u64,
    last_backup_ms: Option<u64>,
    now_ms: u64,
    received: Vec<Message>,
}

impl Simulation {
    /// A cluster with a source on `/a`, and an alert for all conditions with a delay of 10 s.
    fn new(nodes: u8) -> Self {
        let mut example = Example::nodes(nodes);
        example.view.catalog.alerts = [Alert { id: 1, delay_s: Some(10), ..Alert::default() }].into();
        let mut simulation = Self {
            example,
            nodes: (1..=nodes.into()).map(|id| (id, Node::default())).collect(),
            halted: BTreeSet::new(),
            cut_off: BTreeSet::new(),
            offline: BTreeSet::new(),
            delivery_ms: 0,
            last_backup_ms: None,
            now_ms: START_MS,
            received: Vec::new(),
        };
        simulation.connect("/a");
        assert_eq!(simulation.run(5), NONE);
        simulation
    }

    /// Puts a source on air, whose audio every node has.
    fn connect(&mut self, mount: &str) {
        let nodes: Vec<_> = self.nodes.keys().copied().collect();
        self.example.on_air(mount, 1, 1, 1, &nodes);
    }

    fn disconnect(&mut self) {
        self.example.view.catalog.origins.clear();
    }

    fn alert(&mut self) -> &mut Alert {
        &mut Arc::make_mut(&mut self.example.view.catalog.alerts)[0]
    }

    /// Starts a new process, which has only what the previous one saved.
    fn restart(&mut self, id: NodeId) {
        let old = self.nodes.remove(&id).unwrap();
        let monitor = Monitor { memory: old.monitor.memory, ..Monitor::default() };
        self.nodes.insert(id, Node { monitor, ledger: old.ledger, started_ms: self.now_ms, ..Node::default() });
        self.halted.remove(&id);
    }

    /// Returns the titles of the messages that arrive within this time.
    fn run(&mut self, seconds: u64) -> Vec<String> {
        let before = self.received.len();
        (0..seconds * 1_000 / STEP_MS).for_each(|_| self.step());
        self.received[before..].iter().map(|message| message.title.clone()).collect()
    }

    fn last(&self) -> &Message {
        self.received.last().unwrap()
    }

    fn step(&mut self) {
        self.now_ms += STEP_MS;
        let running: Vec<_> = self.nodes.keys().copied().filter(|id| !self.halted.contains(id)).collect();
        for &me in &running {
            let (view, now_ms, node) = (self.view(me), self.now_ms, self.nodes.get_mut(&me).unwrap());
            view.loads.values().filter_map(|it| it.load.ledger.as_ref()).for_each(|other| node.ledger.merge(other));
            node.ledger.prune(&view.catalog, now_ms);
            let facts = Facts {
                view: &view,
                zone: Some(&TimeZone::UTC),
                now_ms,
                last_backup_ms: self.last_backup_ms,
                level: autoradio_machine::Level::LATEST,
            };
            let due = node.monitor.poll(&facts, &node.ledger, |_| node.sending.is_none(), now_ms).pop();
            node.sending = node.sending.take().or(due.map(|dispatch| (dispatch, now_ms + self.delivery_ms)));
            if let Some((dispatch, _)) = node.sending.take_if(|(_, arrives_ms)| *arrives_ms <= now_ms) {
                let error =
                    self.offline.contains(&me).then(|| Failure { error: "no route".into(), retry_after_ms: None });
                self.received.extend(error.is_none().then(|| dispatch.message.clone()));
                dispatch.record(&mut node.ledger, me, now_ms, error);
            }
        }
        for &from in &running {
            let (node, load) = (&self.nodes[&from], self.example.load(from));
            (load.started_ms, load.ledger) = (Some(node.started_ms), Some(Arc::new(node.ledger.clone())));
            load.sending_alerts = node.sending.iter().map(|(dispatch, _)| dispatch.alert.id).collect();
            for to in running.iter().filter(|to| self.cut_off.contains(to) == self.cut_off.contains(&from)) {
                self.nodes.get_mut(to).unwrap().reports.insert(from, (self.now_ms, self.example.report(from).clone()));
            }
        }
    }

    fn view(&self, me: NodeId) -> ClusterView {
        let aged = |(id, (at_ms, report)): (&NodeId, &(u64, LoadReport))| {
            (*id, LoadReport { age_ms: if *id == me { 0 } else { self.now_ms - at_ms }, load: report.load.clone() })
        };
        let loads: BTreeMap<_, _> = self.nodes[&me].reports.iter().map(aged).collect();
        let quorum = loads.values().filter(|report| report.age_ms < 2_000).count() > self.nodes.len() / 2;
        ClusterView { me, loads, quorum, ..self.example.view() }
    }
}

const NONE: [&str; 0] = [];
const DEAD_AIR: &str = "Dead air on /a";
const DEAD_AIR_ENDED: &str = "Resolved: dead air on /a has ended";
