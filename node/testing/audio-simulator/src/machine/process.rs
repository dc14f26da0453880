//! A real process that runs only when the simulator lets it.

use std::{
    fs::File,
    io::{self, Read},
    os::fd::{AsFd, OwnedFd},
    path::Path,
    process::{Child, Command, ExitStatus},
    time::Duration,
};

use anyhow::Context;
use rustix::net::{AddressFamily, SocketFlags, SocketType, sockopt};

use super::{
    links::Host,
    protocol::{self, Request, Words},
};

/// The real time after which a process that keeps control counts as stuck.
const STUCK_AFTER: Duration = Duration::from_secs(120);
/// The monotonic clock's reading at the start of the simulation.
const UPTIME_MS: u64 = 1_000_000;
const NS_PER_MS: u64 = 1_000_000;
/// Each process's clocks are ahead by less than this. `fastrand` takes its seed from the clock, so processes that start
/// together would otherwise draw the same numbers.
const SKEW_NS_MAX: u64 = 100_000;

/// Dropping a process kills it.
pub(crate) struct Process {
    pub(crate) host: Host,
    pub(crate) is_paused: bool,
    /// The signal that the process receives when it next runs.
    pub(crate) signal: Option<i32>,
    /// When the process's next timer expires.
    pub(super) wake_ms: u64,
    child: Child,
    control: OwnedFd,
    log: File,
    seed: u64,
    /// The descriptor that the previous process stored for this one.
    stored: Option<OwnedFd>,
}

impl Process {
    /// Starts a program, and waits until its shim asks for the time.
    pub(super) fn start(
        command: &mut Command,
        (host, seed): (Host, u64),
        log: &Path,
        stored: Option<OwnedFd>,
    ) -> anyhow::Result<Self> {
        let (control, theirs) =
            rustix::net::socketpair(AddressFamily::UNIX, SocketType::SEQPACKET, SocketFlags::CLOEXEC, None)?;
        sockopt::set_socket_timeout(&control, sockopt::Timeout::Recv, Some(STUCK_AFTER))?;
        let spawned = command.stdin(theirs).stderr(File::create(log)?).spawn();
        // Close this process's copy of the other end, which would hide the child's exit.
        command.stdin(std::process::Stdio::null());
        let child = spawned.with_context(|| format!("cannot start {}", command.get_program().display()))?;
        let log = File::open(log)?;
        let process = Self { host, is_paused: false, signal: None, wake_ms: 0, child, control, log, seed, stored };
        protocol::receive(&process.control)?.context("the shim was not loaded; build it with scripts/simulate")?;
        Ok(process)
    }

    /// Runs the process until all its threads wait. `handle` replies to requests about sockets. Returns the exit status if
    /// the process has ended.
    pub(super) fn run(
        &mut self,
        (now_ms, wall_ms): (u64, u64),
        child_pace: u64,
        mut handle: impl FnMut(Words) -> io::Result<(Words, Option<OwnedFd>)>,
    ) -> anyhow::Result<Option<ExitStatus>> {
        let signal = self.signal.take().unwrap_or(0) as u64;
        let [monotonic_ns, wall_ns] = [UPTIME_MS + now_ms, wall_ms].map(|ms| ms * NS_PER_MS + self.seed % SKEW_NS_MAX);
        let mut reply = ([monotonic_ns, wall_ns, signal, self.seed, child_pace, 0], self.stored.take());
        loop {
            protocol::send(&self.control, &reply.0, reply.1.take().as_ref().map(AsFd::as_fd))?;
            match protocol::receive(&self.control)
                .context("a process is stuck, or waits in a call that is not simulated")?
            {
                Some(([Request::IDLE, wake_ns, ..], _)) => {
                    self.wake_ms = (wake_ns.div_ceil(NS_PER_MS) - UPTIME_MS).max(now_ms + 1);
                    return Ok(None);
                }
                Some((request, _)) => reply = handle(request)?,
                None => return Ok(Some(self.child.wait()?)),
            }
        }
    }

    /// The text that the process has logged since the last call.
    pub(super) fn read_log(&mut self) -> io::Result<String> {
        let (mut bytes, mut buffer) = (Vec::new(), [0; 1_024]);
        while let length @ 1.. = self.log.read(&mut buffer)? {
            bytes.extend(&buffer[..length]);
        }
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Err(error) = self.child.kill().and_then(|()| self.child.wait()) {
            eprintln!("cannot kill process {}: {error}", self.child.id());
        }
    }
}
