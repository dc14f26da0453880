//! Runs one plan: sets up the station, injects the faults, and collects the findings.

mod faults;
mod hls;
mod operator;
mod playout;
mod script;
mod setup;
mod week;

use std::{
    collections::{BTreeSet, VecDeque},
    rc::Rc,
};

use anyhow::{Context, bail};
use serde_json::Value;

use crate::{
    Finding, Options, Report,
    checks::Situation,
    machine::{Machines, links::Host},
    music::Library,
    plan::{Episode, Fault, MountPlan, Plan, WARM_UP_MS},
    programme::Programme,
    records,
    report::Reception,
    station::{
        feed_server::FeedServer,
        hls_player::HlsPlayer,
        listener::{Listener, Symptom},
        nodes::{self, Nodes, RADIOCTL},
        source::{Source, WRITE_INTERVAL_MS},
        visitor::Visitor,
        webhook_receiver::WebhookReceiver,
    },
};

/// The time that the nodes get to elect a leader and to raise the feature level.
const START_MS: u64 = 10_000;
/// The time that a new listener gets before its node may fail.
const JOIN_MS: u64 = 6_000;
/// The time after the last episode in which recordings and plays are written and copied.
const WRITE_OUT_MS: u64 = 70_000;
const RADIOCTL_TIMEOUT_MS: u64 = 120_000;
/// The exit code with which `radioctl status` reports problems.
const DEGRADED: i32 = 8;
/// Log messages that show a fault, each with its finding. No link that carries video is ever full.
const UNEXPECTED_MESSAGES: [(&str, &str); 2] = [
    ("replication of video is paused", "needless video pause"),
    ("pending-accept streams reached limit", "cancelled requests closed a connection between nodes"),
];

/// The state of a run.
pub(crate) struct World<'a> {
    pub(crate) machines: Machines,
    /// The results so far.
    pub(crate) results: Report,
    /// The undisturbed run of playout.
    reference: Option<Rc<Programme>>,
    plan: &'a Plan,
    library: Option<Library>,
    episode_starts_ms: Vec<u64>,
    /// The faults of the episodes that have begun, with the nodes that they hit.
    faults: Vec<Fault>,
    orders: VecDeque<operator::Order>,
    nodes: Nodes,
    sources: Vec<Source>,
    listeners: Vec<Listener>,
    hls_players: Vec<HlsPlayer>,
    visitors: Vec<Visitor>,
    webhook_receiver: WebhookReceiver,
    feed_server: FeedServer,
    /// The output of `radioctl programme`, if a script has fetched it.
    preview: Option<Value>,
    /// For each mount, the frames of its first source that listeners who have left received.
    heard: Vec<BTreeSet<u64>>,
    /// The nodes that were asked to restart.
    restarting: BTreeSet<Host>,
    /// The nodes that were asked to stop.
    stopping: BTreeSet<Host>,
    rng: fastrand::Rng,
}

impl<'a> World<'a> {
    pub(crate) fn new(plan: &'a Plan, machines: Machines, options: &Options, rng: fastrand::Rng) -> Self {
        let nodes = Nodes::new(plan.nodes, options.programs.clone(), options.log_level.clone());
        let (results, sources, listeners, hls_players, restarting, stopping) = Default::default();
        let heard = vec![BTreeSet::new(); plan.mounts.len()];
        Self {
            machines,
            results,
            reference: None,
            plan,
            library: None,
            episode_starts_ms: Vec::new(),
            faults: Vec::new(),
            orders: VecDeque::new(),
            nodes,
            sources,
            listeners,
            hls_players,
            visitors: plan.visits.iter().map(|visit| Visitor::new(visit, &plan.mounts[0].name, plan.nodes)).collect(),
            webhook_receiver: WebhookReceiver::default(),
            feed_server: FeedServer::default(),
            preview: None,
            heard,
            restarting,
            stopping,
            rng,
        }
    }

    pub(crate) fn run(&mut self, reference: Option<Rc<Programme>>) -> anyhow::Result<()> {
        self.reference = reference;
        self.set_up()?;
        self.run_commands_until(WARM_UP_MS - JOIN_MS)?;
        for episode in &self.plan.episodes {
            self.run_episode(episode.clone())?;
        }
        self.run_commands_until(self.plan.commands.last().map_or(0, |command| command.at_ms))?;
        self.listeners.iter_mut().for_each(|listener| listener.disconnect(&mut self.machines));
        self.remove_listeners()?;
        std::mem::take(&mut self.hls_players).into_iter().for_each(|player| self.end_hls_player(player));
        if self.plan.checks_records {
            self.run_until(self.machines.now_ms() + WRITE_OUT_MS)?;
            self.check_records()?;
        }
        for (message, finding) in UNEXPECTED_MESSAGES {
            let lines = self.machines.trace.lines.iter().filter(|(_, line)| line.contains(message));
            for at_ms in Vec::from_iter(lines.map(|(at_ms, _)| *at_ms)) {
                self.report(at_ms, finding.into());
            }
        }
        Ok(())
    }

    pub(crate) fn into_report(self) -> Report {
        Report {
            plan: self.plan.clone(),
            simulated_ms: self.machines.now_ms(),
            digest: self.machines.trace.digest(),
            trace: self.machines.trace.lines,
            ..self.results
        }
    }

    /// Like [`Self::run_until`], but also runs the plan's commands that become due.
    fn run_commands_until(&mut self, until_ms: u64) -> anyhow::Result<()> {
        for command in self.plan.commands[self.results.outputs.len()..].iter().take_while(|it| it.at_ms <= until_ms) {
            self.run_until(command.at_ms)?;
            self.machines.note("COMMAND", command.arguments.join(" "));
            let output = self.radioctl_json(&Vec::from_iter(command.arguments.iter().map(String::as_str)))?;
            self.results.outputs.push(output);
        }
        self.run_until(until_ms)
    }

    fn report(&mut self, at_ms: u64, text: String) {
        self.machines.note("FINDING", &text);
        let from_ms = self.plan.episodes.iter().map(|it| it.end_ms).take_while(|end_ms| *end_ms < at_ms).last();
        self.results.findings.push(Finding { at_ms, episode_start_ms: from_ms.unwrap_or(0), text });
    }

    fn running_nodes(&self) -> impl Iterator<Item = Host> {
        (1..=self.plan.nodes)
            .filter(|node| self.machines.processes.get(&nodes::name(*node)).is_some_and(|it| !it.is_paused))
    }

    /// Runs a command on the first node that is running, and returns its output.
    fn radioctl(&mut self, arguments: &[&str]) -> anyhow::Result<Vec<u8>> {
        let node = self.running_nodes().next().context("radioctl needs a node that is running")?;
        self.nodes.start_radioctl(&mut self.machines, node, arguments)?;
        let deadline_ms = self.machines.now_ms() + RADIOCTL_TIMEOUT_MS;
        while self.machines.processes.contains_key(RADIOCTL) && self.machines.now_ms() < deadline_ms {
            self.run_until(self.machines.now_ms() + 1)?;
        }
        if !self.machines.exited.remove(RADIOCTL).is_some_and(|status| matches!(status.code(), Some(0 | DEGRADED))) {
            bail!("radioctl {} failed", arguments.join(" "));
        }
        Ok(Nodes::radioctl_output(&self.machines)?)
    }

    fn radioctl_json(&mut self, arguments: &[&str]) -> anyhow::Result<Value> {
        Ok(serde_json::from_slice(&self.radioctl(arguments)?)?)
    }

    fn run_episode(&mut self, mut episode: Episode) -> anyhow::Result<()> {
        self.add_hls_players();
        self.episode_starts_ms.push(self.machines.now_ms());
        self.add_listeners()?;
        if episode.aims_at_origin {
            episode.aim_at(self.playing_node(&self.plan.mounts[0].name)?);
        }
        self.faults.extend(episode.faults.iter().cloned());
        let starts = episode.faults.iter().map(|fault| (fault.from_ms, true, fault));
        let mut changes =
            Vec::from_iter(starts.chain(episode.faults.iter().map(|fault| (fault.until_ms, false, fault))));
        changes.sort_by_key(|(at_ms, ..)| *at_ms);
        self.run_commands_until(changes.first().map_or(WARM_UP_MS, |(at_ms, ..)| *at_ms))?;
        self.sample_buffers();
        for (at_ms, begins, fault) in changes {
            self.run_commands_until(at_ms)?;
            self.switch(fault, begins)?;
        }
        self.run_commands_until(episode.end_ms - JOIN_MS)?;
        self.add_listeners()?;
        self.run_commands_until(episode.end_ms)?;
        if let Some(order) = self.orders.front() {
            bail!("the command of {} has not succeeded", order.fault);
        }
        self.sample_buffers();
        let check =
            |it: &Listener| self.situation(it.mount).check_healed(it).err().map(|why| format!("{why} ({})", it.name));
        for finding in Vec::from_iter(self.listeners.iter().filter(|it| it.is_connected()).filter_map(check)) {
            self.report(episode.end_ms, finding);
        }
        Ok(())
    }

    fn sample_buffers(&mut self) {
        for listener in self.listeners.iter_mut().filter(|listener| listener.is_connected()) {
            listener.buffer_samples_ms.push(listener.buffered_ms);
            listener.dry_ms = 0;
        }
    }

    /// Gives each mount listeners on up to three nodes. One that has run dry without a fallback starts again.
    fn add_listeners(&mut self) -> anyhow::Result<()> {
        if !self.visitors.is_empty() {
            return Ok(());
        }
        for listener in &mut self.listeners {
            let is_drained = !self.plan.mounts[listener.mount].is_protected() && listener.was_dry_ms.is_some();
            if is_drained && self.episode_starts_ms.last() == Some(&self.machines.now_ms()) {
                listener.disconnect(&mut self.machines);
            }
        }
        self.remove_listeners()?;
        for mount in self.plan.mounts.iter().enumerate() {
            let taken = Vec::from_iter(self.listeners.iter().filter(|it| it.mount == mount.0).map(|it| it.node));
            let mut free = Vec::from_iter((1..=self.plan.nodes).filter(|node| !taken.contains(node)));
            self.rng.shuffle(&mut free);
            for node in free.into_iter().take(3 - taken.len()) {
                self.listeners.push(Listener::connect(&mut self.machines, node, mount, self.reference.clone()));
            }
        }
        Ok(())
    }

    fn remove_listeners(&mut self) -> anyhow::Result<()> {
        for listener in Vec::from_iter(self.listeners.extract_if(.., |listener| !listener.is_connected())) {
            let music = self.check_music(&listener)?;
            let reception = Reception::new(&self.plan.mounts[listener.mount], listener.node, &listener.sequence);
            self.results.listeners.push(Reception { buffers_ms: listener.buffer_samples_ms, music, ..reception });
            let first_source = self.plan.mounts[listener.mount].sources[0].letter;
            for (first, count) in listener.sequence.runs {
                let first = first.filter(|(letter, _)| *letter == first_source);
                self.heard[listener.mount].extend(first.into_iter().flat_map(|(_, number)| number..number + count));
            }
        }
        Ok(())
    }

    fn situation(&self, mount: usize) -> Situation<'_> {
        self.situation_at(mount, self.machines.now_ms())
    }

    fn situation_at(&self, mount: usize, at_ms: u64) -> Situation<'_> {
        Situation {
            plan: self.plan,
            mount: &self.plan.mounts[mount],
            sources: &self.sources,
            listeners: &self.listeners,
            trace: &self.machines.trace,
            all_faults: &self.faults,
            episode_start_ms: self.episode_starts_ms.iter().copied().rfind(|ms| *ms <= at_ms).unwrap_or(0),
            now_ms: at_ms,
        }
    }

    /// When the mount's fallbacks have started since `from_ms`, newest first.
    fn fallback_starts_ms(&self, mount: &MountPlan, from_ms: u64) -> impl Iterator<Item = u64> {
        self.machines.trace.find(format!("is heard mount={} ", mount.name), from_ms).map(|(at_ms, _)| at_ms)
    }

    fn run_until(&mut self, until_ms: u64) -> anyhow::Result<()> {
        while self.machines.now_ms() < until_ms {
            let turn_ms = (self.machines.now_ms() + 1).next_multiple_of(WRITE_INTERVAL_MS);
            self.machines.step(turn_ms.min(until_ms))?;
            if self.machines.now_ms() == turn_ms {
                self.restart_nodes()?;
                self.step_operator()?;
                self.step_clients();
            }
        }
        Ok(())
    }

    /// Starts the nodes that have exited, as systemd does.
    fn restart_nodes(&mut self) -> anyhow::Result<()> {
        for node in 1..=if self.machines.exited.is_empty() { 0 } else { self.plan.nodes } {
            let Some(status) = self.machines.exited.remove(&nodes::name(node)) else { continue };
            if self.stopping.remove(&node) && status.success() {
                continue;
            }
            if !(self.restarting.remove(&node) && status.success()) {
                bail!("n{node} has exited: {status}");
            }
            self.nodes.start(&mut self.machines, node)?;
        }
        Ok(())
    }

    fn step_clients(&mut self) {
        let now_ms = self.machines.now_ms();
        for index in 0..self.sources.len() {
            let (source, node) = (&mut self.sources[index], self.rng.u8(1..=self.plan.nodes));
            if let Some(response) =
                source.step(&mut self.machines, node).filter(|response| !response.starts_with("503"))
            {
                let finding = format!("source rejected: {} got {response}", source.plan.letter);
                self.report(now_ms, finding);
            }
        }
        for index in 0..self.listeners.len() {
            for symptom in self.listeners[index].step(&mut self.machines) {
                let listener = &self.listeners[index];
                let is_excused = self.situation(listener.mount).excuses(listener, &symptom);
                self.judge(&listener.name.clone(), &symptom, is_excused);
            }
        }
        self.step_hls_players();
        for index in 0..self.visitors.len() {
            if let Err(symptom) = self.visitors[index].step(&mut self.machines) {
                self.judge(&self.plan.visits[index].agent, &symptom, false);
            }
        }
        self.feed_server.step(&mut self.machines);
        let bodies = self.webhook_receiver.step(&mut self.machines.tcp);
        self.results.webhooks.extend(bodies.into_iter().map(|body| (now_ms, body)));
    }

    fn judge(&mut self, player: &str, symptom: &Symptom, is_excused: bool) {
        self.judge_at(self.machines.now_ms(), player, &format!("{symptom:?}"), is_excused);
    }

    fn judge_at(&mut self, at_ms: u64, player: &str, symptom: &str, is_excused: bool) {
        if is_excused {
            self.machines.note(player, format_args!("{symptom}, which the manual admits"));
            self.results.allowed_symptoms.push(format!("at {at_ms} ms: {symptom} ({player})"));
        } else {
            self.report(at_ms, format!("{symptom} ({player})"));
        }
    }

    fn check_records(&mut self) -> anyhow::Result<()> {
        for (index, mount) in self.plan.mounts.iter().enumerate() {
            let history = self.radioctl_json(&["history", &mount.name])?;
            for play in history["plays"].as_array().into_iter().flatten() {
                self.machines.note(
                    &mount.name,
                    format_args!("{} {} {} s {}", play["start"], play["text"], play["length_s"], play["dj"]),
                );
            }
            let heard = (&self.heard[index], &Vec::from_iter(self.fallback_starts_ms(mount, 0))[..]);
            let mut differences = records::check_play_log(self.plan, mount, &self.sources, heard, &history);
            if mount.is_recorded {
                let recording = self.radioctl(&["recording", "get", &mount.name, "--from=1h", "--raw"])?;
                differences.extend(records::check_recording(self.plan, mount, &self.heard[index], recording));
            }
            differences.into_iter().for_each(|(at_ms, text)| self.report(at_ms, text));
        }
        Ok(())
    }
}
