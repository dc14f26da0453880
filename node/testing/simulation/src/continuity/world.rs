//! Runs a scenario: applies the faults, and advances the sources, the nodes and the checks.

use autoradio_machine::MountName;

use super::{
    Planted, Report, Scenario, TICK_MS,
    checks::{Checker, RECOVERY_MS},
    encoder::Encoder,
    ledger::Ledger,
    node::{Disk, Env, Node},
    plan::{Fault, Plan},
    store::Store,
};
use crate::rng::Rng;

/// How long a run is checked after it has recovered from its last fault.
const FINAL_MS: u64 = 3_000;

struct World {
    env: Env,
    nodes: Vec<Node>,
    encoders: Vec<Encoder>,
    checker: Checker,
}

/// Runs a scenario. The same scenario always gives the same report.
#[must_use]
pub fn simulate(scenario: &Scenario) -> Report {
    let mut plan = Plan::of_seed(scenario.seed);
    let mut faults = std::mem::take(&mut plan.faults).into_iter().peekable();
    let end_ms = plan.end_ms + RECOVERY_MS + FINAL_MS;
    let mut world = World::new(scenario, plan);
    for now in (0..end_ms).step_by(TICK_MS as usize) {
        (world.env.now, world.env.ledger.now) = (now, now);
        while let Some((_, fault)) = faults.next_if(|(at, _)| *at <= now) {
            world.apply(fault);
        }
        world.tick();
    }
    Report { nodes: world.nodes.len(), ..world.env.ledger.report }
}

impl World {
    fn new(scenario: &Scenario, plan: Plan) -> Self {
        let Scenario { seed, planted, is_printed } = *scenario;
        let mount = MountName::parse("/live.mp3").expect("the name is valid");
        let needs_majority = planted != Some(Planted::MinorityCommits);
        let store = Store::new(&plan.ids, &mount, needs_majority, Rng::of(seed, "elections", 0));
        let mut ledger = Ledger::default();
        ledger.is_printed = is_printed;
        ledger.note("runs", format_args!("{plan:?}"));
        let encoder = |(index, plan): (usize, &_)| Encoder::new(index, *plan, Rng::of(seed, "encoder", index as u64));
        let encoders = plan.encoders.iter().enumerate().map(encoder).collect();
        let (count, disk) = (plan.ids.len(), Disk { stored: store.committed.clone(), epoch_limit: 0 });
        let env = Env::new(plan, mount, planted, store, ledger);
        let nodes = (0..count).map(|index| Node::boot(index, disk.clone(), &env)).collect();
        Self { checker: Checker::new(&env.plan), env, nodes, encoders }
    }

    fn apply(&mut self, fault: Fault) {
        let env = &mut self.env;
        let kind = match fault {
            Fault::Partition(_) => "partitions",
            Fault::Heal => "heals",
            Fault::PowerOff(_) => "power failures",
            Fault::Boot(_) => "boots",
            Fault::Stall { .. } => "stalls",
            Fault::Disconnect { .. } => "disconnects",
        };
        env.ledger.note(kind, format_args!("{fault:?}, buffers {:?}", self.checker.buffers_ms()));
        self.checker.record(&fault, &self.encoders[0], env);
        match fault {
            Fault::Partition(sides) => env.net.sides = sides,
            Fault::Heal => env.net.sides.fill(0),
            Fault::PowerOff(node) => {
                env.net.power_off(node);
                self.nodes[node].connections.clear();
            }
            Fault::Boot(node) if env.net.is_up[node] => {}
            Fault::Boot(node) => {
                env.net.is_up[node] = true;
                self.nodes[node] = Node::boot(node, self.nodes[node].disk.clone(), env);
            }
            Fault::Stall { encoder, ms } => self.encoders[encoder].pause(env.now + ms),
            Fault::Disconnect { encoder, ms, is_closed } => {
                self.encoders[encoder].pause(env.now + ms);
                if let Some(link) = self.encoders[encoder].link.take().filter(|it| is_closed && env.net.is_up[it.node])
                {
                    self.nodes[link.node].close(link.id, env);
                }
            }
        }
    }

    fn tick(&mut self) {
        let env = &mut self.env;
        env.store.tick(env.now, &env.net);
        for encoder in &mut self.encoders {
            encoder.tick(&mut self.nodes, env);
        }
        for node in 0..self.nodes.len() {
            if env.net.is_up[node] {
                self.nodes[node].tick(env);
            }
        }
        while let Some(envelope) = env.net.next_due(env.now) {
            self.nodes[envelope.to].receive(envelope.from, envelope.message, env);
        }
        self.checker.tick(&mut self.nodes, &self.encoders, env);
    }
}
