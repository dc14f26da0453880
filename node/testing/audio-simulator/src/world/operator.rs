//! Runs the commands of faults one after another, while other faults go on.

use std::process::Command;

use anyhow::Context;

use super::World;
use crate::{
    machine::links::Host,
    music::song_name,
    plan::{Fault, FaultKind, MusicEdit},
    station::nodes,
};

/// The name of the process that runs the current command.
const OPERATOR: &str = "operator";

/// The command that begins or ends a fault. One that ends it is repeated until it succeeds.
pub(super) struct Order {
    pub(super) fault: Fault,
    begins: bool,
    /// Whether a node that must join has its token.
    has_token: bool,
}

impl Order {
    /// The node that needs a join token before the command can run.
    fn needs_token(&self) -> Option<Host> {
        let FaultKind::Leave(node) = self.fault.kind else { return None };
        (!self.begins && !self.has_token).then_some(node)
    }
}

impl World<'_> {
    pub(super) fn order(&mut self, fault: &Fault, begins: bool) -> anyhow::Result<()> {
        let order = Order { fault: fault.clone(), begins, has_token: false };
        if self.command(&order).is_some() {
            self.orders.push_back(order);
        }
        self.step_operator()
    }

    fn command(&self, order: &Order) -> Option<Command> {
        let (mount, radioctl) = (self.plan.mounts[0].name.as_str(), |words: &[&str]| self.nodes.radioctl(words));
        Some(match (&order.fault.kind, order.begins) {
            (FaultKind::Drain(node), true) => radioctl(&["drain", &nodes::name(*node)]),
            (FaultKind::Drain(node), false) => radioctl(&["undrain", &nodes::name(*node)]),
            (FaultKind::Leave(node), true) => self.nodes.leave(*node),
            (FaultKind::Leave(node), false) => self.nodes.join(*node),
            (FaultKind::Skip, true) => radioctl(&["queue", mount, "skip"]),
            (FaultKind::Edit(MusicEdit::RemoveNext), true) => radioctl(&["queue", mount, "remove", "1"]),
            (FaultKind::Edit(MusicEdit::Request(song)), true) => {
                radioctl(&["queue", mount, "add", &format!("songs/{}.wav", song_name(*song))])
            }
            (FaultKind::Edit(MusicEdit::OwnLoudness), begins) => {
                radioctl(&["playlist", "edit", "songs", &format!("--normalize={}", !begins)])
            }
            _ => return None,
        })
    }

    /// Collects the result of the current command, and starts the next one.
    pub(super) fn step_operator(&mut self) -> anyhow::Result<()> {
        if let Some(host) = self.machines.processes.get(OPERATOR).map(|process| process.host) {
            self.machines.wake(host);
            return Ok(());
        }
        if let Some(status) = self.machines.exited.remove(OPERATOR) {
            let order = self.orders.pop_front().context("the operator ran without an order")?;
            if status.success() && order.needs_token().is_some() {
                self.orders.push_front(Order { has_token: true, ..order });
            } else {
                self.end_order(Order { has_token: false, ..order }, status.success());
            }
        }
        let Some(order) = self.orders.front() else { return Ok(()) };
        if let Some((mut command, member)) = order.needs_token().map(|node| self.nodes.create_token(node)) {
            command.stdout(std::fs::File::create(self.machines.folder.join(nodes::TOKEN_FILE))?);
            return self.machines.start(OPERATOR, member, &mut command, None);
        }
        let Some((mut command, node)) = self.command(order).zip(self.node_for(&order.fault)) else { return Ok(()) };
        let words = Vec::from_iter(command.get_args().map(|word| word.to_string_lossy()));
        self.machines.note("COMMAND", format_args!("{} on n{node}", words.join(" ")));
        self.machines.start(OPERATOR, node, &mut command, None)
    }

    fn end_order(&mut self, order: Order, has_succeeded: bool) {
        let now_ms = self.machines.now_ms();
        self.machines.note("COMMAND", if has_succeeded { "has succeeded" } else { "has failed" });
        // The checks count from the time at which the command has taken effect.
        let is_own = |it: &&mut Fault| it.kind == order.fault.kind && it.from_ms == order.fault.from_ms;
        if let Some(fault) = self.faults.iter_mut().find(is_own) {
            fault.until_ms = fault.until_ms.max(now_ms);
        }
        if has_succeeded {
            return;
        }
        // A change needs a majority, and a queue needs its mount's keepers.
        let is_disturbed = self
            .episode_faults()
            .any(|it| it.kind.is_of_node() && it.kind != order.fault.kind && !matches!(it.kind, FaultKind::Drain(_)));
        if !is_disturbed {
            self.report(now_ms, format!("the command of {} has failed", order.fault));
        } else if !order.begins {
            self.orders.push_front(order);
        }
    }

    fn episode_faults(&self) -> impl Iterator<Item = &Fault> {
        self.faults.iter().filter(|it| Some(&it.from_ms) >= self.episode_starts_ms.last())
    }

    /// The node on which a fault's command runs. The operator avoids the nodes that fail in this episode.
    fn node_for(&self, fault: &Fault) -> Option<Host> {
        if let FaultKind::Leave(node) = fault.kind {
            return Some(node);
        }
        self.running_nodes()
            .min_by_key(|node| self.episode_faults().any(|it| it.kind.is_of_node() && it.kind.names(*node)))
    }
}
