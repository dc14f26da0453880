//! Starts and ends the faults.

use std::{
    fs::File,
    io::Write as _,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use autoradio_system::{Cluster, Host, Job, wait_until};

use super::faults::{Fault, Kind, next};
pub(crate) const HOSTS: usize = 3;
/// The prefix of a single fault's line in the fault log. `RECOVERED` marks the recovery.
pub(crate) const ALONE: &str = "alone: ";
const RECOVERED: &str = "well: ";
/// How soon the cluster must recover from a single fault.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
/// The bandwidth of a slow link, in Mbit/s.
const SLOW_MBIT: &str = "20";
/// A script that keeps writing values close to etcd's size limit.
const LARGE_VALUES: &str = "for turn in {1..1000}; do head --bytes 1400000 /dev/zero | tr '\\0' x | \
    ETCDCTL_API=3 etcdctl --endpoints $1 put large/$((turn % 4)); sleep 1; done";

/// The action that ends a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Undo {
    Restart(usize),
    Resume(usize),
    Thaw(usize),
    SetClock(usize),
    Heal(usize),
    HealAll,
    StopLoad,
}

/// Injects faults as the seed dictates.
pub(crate) struct Nemesis<'a> {
    cluster: &'a mut Cluster,
    random: fastrand::Rng,
    due: Vec<(Instant, Undo)>,
    /// Programs that keep CPUs or links busy.
    busy: Vec<Job>,
    /// The fault log, which `chaos-load` reads to attribute outages.
    faults: File,
}

impl<'a> Nemesis<'a> {
    pub(crate) fn new(cluster: &'a mut Cluster, seed: u64, faults: File) -> Self {
        Self { cluster, random: fastrand::Rng::with_seed(seed), due: Vec::new(), busy: Vec::new(), faults }
    }

    pub(crate) fn shuffled(&mut self, mut faults: Vec<Fault>) -> Vec<Fault> {
        self.random.shuffle(&mut faults);
        faults
    }

    /// Appends a line to the fault log. Host 0 means all hosts.
    fn note(&mut self, host: usize, what: &str) {
        let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis();
        writeln!(self.faults, "{now_ms} {host} {what}").expect("the file of faults");
    }

    fn undo(&mut self, undo: Undo) {
        match undo {
            Undo::Restart(n) => self.cluster.restart(n),
            Undo::Resume(n) => self.cluster.resume(n),
            Undo::Thaw(n) => self.cluster.thaw(n),
            Undo::SetClock(n) => self.cluster.set_clock(n, "+0"),
            Undo::Heal(n) => drop(self.cluster.testbed.script(&["heal", &n.to_string()])),
            Undo::HealAll => {
                self.busy.clear();
                drop(self.cluster.testbed.script(&["heal"]));
            }
            Undo::StopLoad => self.busy.clear(),
        }
    }

    /// Ends the faults that are due, or all of them.
    fn undo_due(&mut self, all: bool) {
        let now = Instant::now();
        let (over, rest): (Vec<_>, Vec<_>) = self.due.drain(..).partition(|(at, _)| all || *at <= now);
        self.due = rest;
        over.into_iter().for_each(|(_, undo)| self.undo(undo));
    }

    pub(crate) fn end_all(&mut self) {
        self.undo_due(true);
    }

    pub(crate) fn wait_a_little(&mut self) {
        let wait_ms = self.random.u64(200..2_000);
        std::thread::sleep(Duration::from_millis(wait_ms));
        self.undo_due(false);
    }

    /// Whether the node is not killed, paused or frozen. A node that writes to a frozen disk cannot even be killed.
    fn is_up(&self, n: usize) -> bool {
        let affects_node = |undo: &Undo| matches!(undo, Undo::Restart(m) | Undo::Resume(m) | Undo::Thaw(m) if *m == n);
        !self.due.iter().any(|(_, undo)| affects_node(undo))
    }

    /// Picks a running node, preferring the leader half of the time.
    fn victim(&mut self) -> Option<usize> {
        let up: Vec<_> = (1..=HOSTS).filter(|n| self.is_up(*n)).collect();
        let any = *up.get(self.random.usize(..HOSTS) % up.len().max(1))?;
        let led_by = if self.random.bool() { self.cluster.leader(any).filter(|n| self.is_up(*n)) } else { None };
        Some(led_by.unwrap_or(any))
    }

    /// Starts a random fault in addition to the active ones.
    pub(crate) fn begin_any(&mut self, kinds: &[Kind]) {
        let total: u64 = kinds.iter().map(|kind| kind.weight()).sum();
        let mut roll = self.random.u64(..total);
        let is_it = |kind: &&Kind| {
            let found = roll < kind.weight();
            roll = roll.saturating_sub(kind.weight());
            found
        };
        let Some(kind) = kinds.iter().find(is_it).copied() else { return };
        let Some(victim) = self.victim() else { return };
        let lasts = kind.lasts_ms();
        let lasts_ms = self.random.u64(lasts);
        let what = self.begin(kind, victim, Duration::from_millis(lasts_ms));
        self.note(kind.host(victim), &what);
    }

    /// Starts a fault and schedules its end. Returns a description.
    fn begin(&mut self, kind: Kind, victim: usize, lasts: Duration) -> String {
        let (n, other) = (victim.to_string(), next(victim));
        let (undo, what) = match kind {
            Kind::Killed => {
                self.cluster.kill(victim);
                (Undo::Restart(victim), format!("kill -9 of host{n}"))
            }
            Kind::Stopped => {
                self.cluster.pause(victim);
                (Undo::Resume(victim), format!("host{n} stands still"))
            }
            Kind::CutOff => {
                drop(self.cluster.testbed.script(&["cut", &n]));
                (Undo::Heal(victim), format!("host{n} is cut off"))
            }
            Kind::OneWayCut => {
                drop(self.cluster.testbed.script(&["cut", &n, &other.to_string()]));
                (Undo::Heal(victim), format!("host{n} is not heard by host{other}"))
            }
            Kind::Closed => {
                drop(self.cluster.testbed.script(&["close", &n]));
                (Undo::Heal(victim), format!("port 2380 of host{n} is closed"))
            }
            Kind::Frozen => {
                self.cluster.freeze(victim);
                (Undo::Thaw(victim), format!("the disk of host{n} hangs"))
            }
            Kind::Busy => {
                let processors = std::thread::available_parallelism().map_or(1, usize::from);
                self.busy = busy(self.cluster, 2 * processors);
                (Undo::StopLoad, format!("{} busy processes on {processors} processors", 2 * processors))
            }
            Kind::Slow => {
                (1..=HOSTS).for_each(|n| drop(self.cluster.testbed.script(&["slow", &n.to_string(), SLOW_MBIT])));
                let at = format!("{}:2379", Host::Node(victim).ip());
                let line = ["bash", "-c", LARGE_VALUES, "large", &at];
                self.busy.push(self.cluster.testbed.spawn(Host::Client, "large.log", &line));
                (Undo::HealAll, format!("links of {SLOW_MBIT} Mbit/s, under large values"))
            }
            Kind::WrongClock => {
                self.cluster.kill(victim);
                self.cluster.set_clock(victim, "+80d");
                self.cluster.restart(victim);
                (Undo::SetClock(victim), format!("host{n} starts with a clock that is 80 days ahead"))
            }
        };
        self.due.push((Instant::now() + lasts, undo));
        what
    }

    /// Injects one fault into a healthy cluster, and waits until it has ended and the cluster has recovered.
    pub(crate) fn alone(&mut self, fault: Fault) {
        let led_by = self.wait_for_leader("before the next fault");
        let victim = if fault.of_leader { led_by } else { next(led_by) };
        let who = if fault.of_leader { "leads" } else { "follows" };
        let lasts = fault.kind.lasts_alone();
        let begun = Instant::now();
        let what = self.begin(fault.kind, victim, lasts);
        self.note(fault.kind.host(victim), &format!("{ALONE}{what}; host{victim} {who}"));
        std::thread::sleep(lasts.saturating_sub(begun.elapsed()));
        self.end_all();
        if fault.kind == Kind::WrongClock {
            // Force new connections, which present any certificate that the node issued while its clock was wrong.
            self.cluster.kill(victim);
            self.cluster.restart(victim);
        }
        self.wait_for_leader(&what);
        self.note(0, &format!("{RECOVERED}{what}: over"));
    }

    /// Waits until all nodes agree on a leader, and returns it.
    fn wait_for_leader(&self, after: &str) -> usize {
        wait_until(&format!("one leader to all, after: {after}"), RECOVERY_TIMEOUT, || self.cluster.agreed_leader()).0
    }
}

/// Starts processes that spin on the CPU.
pub(crate) fn busy(cluster: &Cluster, count: usize) -> Vec<Job> {
    let line = ["bash", "-c", "while :; do :; done"];
    (0..count).map(|n| cluster.testbed.spawn(Host::Client, &format!("busy{n}.log"), &line)).collect()
}
