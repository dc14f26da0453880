//! Begins and ends the faults of a run.

use anyhow::ensure;

use super::World;
use crate::{
    machine::protocol::ChildPace,
    plan::{Fault, FaultKind, FfmpegFault},
    station::{listener::Listener, nodes},
};

fn child_pace(fault: FfmpegFault) -> u64 {
    match fault {
        FfmpegFault::Slow(turn_ms) => turn_ms * 1_000_000,
        FfmpegFault::Stuck => ChildPace::STUCK,
        FfmpegFault::Killed => ChildPace::KILLED,
    }
}

impl World<'_> {
    /// Begins or ends a fault.
    pub(super) fn switch(&mut self, fault: &Fault, begins: bool) -> anyhow::Result<()> {
        let machines = &mut self.machines;
        machines.note("FAULT", format_args!("{} {:?}", if begins { "begins" } else { "ends" }, fault.kind));
        let (all, links) = (1..=self.plan.nodes, &mut machines.tcp.links);
        match (&fault.kind, begins) {
            (FaultKind::Kill(node) | FaultKind::PowerCut(node), true) => {
                if fault.kind == FaultKind::PowerCut(*node) {
                    machines.tcp.cut_power(*node);
                }
                machines.kill(&nodes::name(*node))?;
            }
            (FaultKind::Kill(node) | FaultKind::PowerCut(node), false) => self.nodes.start(machines, *node)?,
            (FaultKind::Stop(node), true) => {
                machines.processes.entry(nodes::name(*node)).and_modify(|it| it.signal = Some(libc::SIGTERM));
                self.stopping.insert(*node);
                self.nodes.take_stored(*node)?;
            }
            (FaultKind::Stop(node), false) => {
                ensure!(!self.stopping.contains(node), "n{node} has not stopped");
                self.nodes.start(machines, *node)?;
            }
            (FaultKind::Restart(node), true) => {
                machines.processes.entry(nodes::name(*node)).and_modify(|it| it.signal = Some(libc::SIGUSR2));
                self.restarting.insert(*node);
                self.nodes.take_stored(*node)?;
            }
            (FaultKind::Restart(_), false) => {}
            (FaultKind::Leave(node), false) => {
                ensure!(self.orders.iter().all(|it| it.fault != *fault), "n{node} has not left");
                self.order(fault, begins)?;
            }
            (FaultKind::Pause(node), _) => {
                drop(machines.processes.entry(nodes::name(*node)).and_modify(|it| it.is_paused = begins))
            }
            (FaultKind::Partition(side), true) => {
                for other in all.filter(|it| !side.contains(it)) {
                    links.cut.extend(side.iter().flat_map(|one| [(*one, other), (other, *one)]));
                }
            }
            (FaultKind::OneWay(node, is_inbound), true) => {
                let others = all.filter(|other| other != node);
                links.cut.extend(others.map(|other| if *is_inbound { (other, *node) } else { (*node, other) }));
            }
            (FaultKind::Partition(_) | FaultKind::OneWay(..), false) => links.cut.clear(),
            (FaultKind::Degrade(node, delay_ms, loss), _) => {
                links.degraded = begins.then_some((*node, *delay_ms, *loss))
            }
            (FaultKind::Throttle(node, bytes_per_s), _) => links.throttled = begins.then_some((*node, *bytes_per_s)),
            (FaultKind::WrongClock(node, error_s), _) => {
                machines.clock_errors_ms.insert(*node, if begins { error_s * 1_000 } else { 0 });
            }
            (FaultKind::Stall(letter, is_sent), _) => {
                let stalled = self.sources.iter_mut().filter(|source| source.plan.letter == *letter);
                stalled.for_each(|source| source.stall = begins.then_some(*is_sent));
            }
            (FaultKind::Absence(letter), _) => {
                let absent = self.sources.iter_mut().filter(|source| source.plan.letter == *letter);
                absent.for_each(|source| source.switch(machines, !begins));
            }
            (FaultKind::Show, _) => self.sources[0].switch(machines, begins),
            (FaultKind::Skip | FaultKind::Edit(_) | FaultKind::Drain(_) | FaultKind::Leave(_), _) => {
                self.order(fault, begins)?
            }
            (FaultKind::Ffmpeg(node, fault), true) => drop(machines.child_paces.insert(*node, child_pace(*fault))),
            (FaultKind::Ffmpeg(node, _), false) => drop(machines.child_paces.remove(node)),
        }
        let is_dead = |it: &&mut Listener| begins && fault.kind.dead_node() == Some(it.node);
        self.listeners.iter_mut().filter(is_dead).for_each(|it| it.disconnect(&mut self.machines));
        Ok(())
    }
}
