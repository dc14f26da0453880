//! The simulated machines: a clock, a network, and real processes that take turns.

mod descriptors;
pub(crate) mod links;
mod process;
pub(crate) mod protocol;
pub(crate) mod tcp;

use std::{
    collections::BTreeMap,
    os::fd::OwnedFd,
    path::PathBuf,
    process::{Command, ExitStatus},
};

use self::{
    descriptors::Descriptors,
    links::{Host, Links},
    process::Process,
    protocol::ChildPace,
    tcp::Tcp,
};
use crate::trace::Trace;

/// The true time at the start of a simulation, unless it sets another: 2027-01-05 20:30 UTC.
pub(crate) const START_WALL_MS: u64 = 1_799_181_000_000;

/// All hosts and their processes.
pub(crate) struct Machines {
    pub(crate) tcp: Tcp,
    pub(crate) trace: Trace,
    /// The running processes, by name.
    pub(crate) processes: BTreeMap<String, Process>,
    /// The processes that have ended by themselves. The owner removes the entries.
    pub(crate) exited: BTreeMap<String, ExitStatus>,
    /// How far each wrong wall clock is ahead.
    pub(crate) clock_errors_ms: BTreeMap<Host, i64>,
    /// The [`ChildPace`] of each host whose ffmpeg has a fault.
    pub(crate) child_paces: BTreeMap<Host, u64>,
    /// The true time at the start.
    pub(crate) start_wall_ms: u64,
    descriptors: Descriptors,
    /// The folder for the processes' files.
    pub(crate) folder: PathBuf,
    shim: PathBuf,
    rng: fastrand::Rng,
}

impl Machines {
    pub(crate) fn new(links: Links, folder: PathBuf, shim: PathBuf, mut rng: fastrand::Rng) -> anyhow::Result<Self> {
        let (processes, exited, clock_errors_ms, trace) = Default::default();
        let (tcp, descriptors) = (Tcp::new(links, rng.fork()), Descriptors::new()?);
        Ok(Self {
            tcp,
            trace,
            processes,
            exited,
            clock_errors_ms,
            child_paces: BTreeMap::new(),
            start_wall_ms: START_WALL_MS,
            descriptors,
            folder,
            shim,
            rng,
        })
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.tcp.now_ms
    }

    /// Adds a line to the trace.
    pub(crate) fn note(&mut self, who: &str, what: impl std::fmt::Display) {
        self.trace.add(self.tcp.now_ms, who, what);
    }

    /// Starts a process. `stored` is the descriptor that its predecessor left for it.
    pub(crate) fn start(
        &mut self,
        name: &str,
        host: Host,
        command: &mut Command,
        stored: Option<OwnedFd>,
    ) -> anyhow::Result<()> {
        command.env("LD_PRELOAD", &self.shim).env("TOKIO_WORKER_THREADS", "1").current_dir(&self.folder);
        if stored.is_some() {
            command.env("LISTEN_FDS", "1").env("LISTEN_FDNAMES", "handover");
        }
        self.tcp.links.without_power.remove(&host);
        let process =
            Process::start(command, (host, self.rng.u64(..)), &self.folder.join(format!("{name}.log")), stored)?;
        self.processes.insert(name.to_owned(), process);
        Ok(())
    }

    /// Lets a host's processes run at the next step. The simulator does not see what they send through a Unix socket.
    pub(crate) fn wake(&mut self, host: Host) {
        self.processes.values_mut().filter(|process| process.host == host).for_each(|process| process.wake_ms = 0);
    }

    pub(crate) fn kill(&mut self, name: &str) -> anyhow::Result<()> {
        self.processes.remove(name);
        Ok(self.descriptors.collect_all(&mut self.tcp)?)
    }

    /// Advances to the next event, but not beyond `until_ms`, and runs the processes that it concerns.
    pub(crate) fn step(&mut self, until_ms: u64) -> anyhow::Result<()> {
        let timers = self.processes.values().filter(|process| !process.is_paused).map(|process| process.wake_ms);
        let network_ms = if self.tcp.changed.is_empty() { self.tcp.next_arrival_ms() } else { 0 };
        let now_ms = timers.chain([network_ms, until_ms]).min().unwrap_or(until_ms).max(self.now_ms() + 1);
        self.tcp.advance(now_ms);
        let hosts = self.descriptors.deliver_all(&mut self.tcp)?;
        let mut has_run = false;
        for (name, process) in &mut self.processes {
            let (host, is_due) = (process.host, process.wake_ms <= now_ms || process.signal.is_some());
            if process.is_paused || !(is_due || hosts.contains(&host)) {
                continue;
            }
            let error_ms = self.clock_errors_ms.get(&host).copied().unwrap_or(0);
            let times_ms = (now_ms, (self.start_wall_ms + now_ms).saturating_add_signed(error_ms));
            let child_pace = self.child_paces.get(&host).copied().unwrap_or(ChildPace::USUAL);
            let status =
                process.run(times_ms, child_pace, |request| self.descriptors.handle(&mut self.tcp, host, request))?;
            self.trace.add_log(now_ms, name, &process.read_log()?);
            self.exited.extend(status.map(|status| (name.clone(), status)));
            has_run = true;
        }
        self.processes.retain(|name, _| !self.exited.contains_key(name));
        if has_run {
            self.descriptors.collect_all(&mut self.tcp)?;
        }
        Ok(())
    }
}
