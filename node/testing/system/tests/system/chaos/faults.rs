//! The kinds of fault, with their weights and durations.

use std::{ops::Range, time::Duration};

use autoradio_system::Cluster;

use super::nemesis::HOSTS;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// `kill -9`.
    Killed,
    /// `SIGSTOP`. A resumed leader still believes that it leads, while clients hold locks.
    Stopped,
    /// The node is partitioned from all others.
    CutOff,
    /// The node's packets to one other node are dropped. It still receives everything.
    OneWayCut,
    /// A firewall blocks incoming connections to the node's port 2380.
    Closed,
    /// The node's disk hangs, so every write blocks.
    Frozen,
    /// More busy processes than CPUs.
    Busy,
    /// The links between nodes are limited to 20 Mbit/s, while clients write values of up to 1.4 MB.
    Slow,
    /// The node restarts with its clock 80 days ahead for five seconds.
    WrongClock,
}

impl Kind {
    pub(crate) const ALL: [Self; 9] = [
        Self::Killed,
        Self::Stopped,
        Self::CutOff,
        Self::OneWayCut,
        Self::Closed,
        Self::Frozen,
        Self::Busy,
        Self::Slow,
        Self::WrongClock,
    ];

    /// The name used in `AUTORADIO_CHAOS_FAULTS`.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Killed => "kill",
            Self::Stopped => "stop",
            Self::CutOff => "cut",
            Self::OneWayCut => "unheard",
            Self::Closed => "closed",
            Self::Frozen => "frozen",
            Self::Busy => "busy",
            Self::Slow => "slow",
            Self::WrongClock => "clock",
        }
    }

    /// Prepares the fault before the nodes start. Fails if this machine does not support it.
    pub(crate) fn prepare(self, cluster: &mut Cluster) -> Result<(), String> {
        match self {
            Self::Frozen => (1..=HOSTS).try_for_each(|n| cluster.give_disk(n)),
            Self::WrongClock => (1..=HOSTS).try_for_each(|n| cluster.give_clock(n)),
            Self::Closed => check_supported(cluster, &["close", "1"]),
            Self::Slow => check_supported(cluster, &["slow", "1", "20"]),
            _ => Ok(()),
        }
    }

    /// The host whose clients are affected, or 0 for all hosts.
    pub(crate) fn host(self, victim: usize) -> usize {
        match self {
            Self::Busy | Self::Slow => 0,
            // The next host gets no responses from the victim, so its clients have to move.
            Self::OneWayCut => next(victim),
            _ => victim,
        }
    }

    /// The fault's share of the overlapping faults, in percent.
    pub(crate) fn weight(self) -> u64 {
        match self {
            Self::Killed => 28,
            Self::Stopped => 22,
            Self::CutOff | Self::Closed | Self::Frozen => 10,
            Self::OneWayCut => 8,
            Self::Busy | Self::Slow | Self::WrongClock => 4,
        }
    }

    /// The duration when faults overlap, in milliseconds.
    pub(crate) fn lasts_ms(self) -> Range<u64> {
        match self {
            Self::Killed => 100..2_500,
            Self::Stopped => 200..4_000,
            Self::CutOff | Self::Frozen => 500..5_000,
            Self::OneWayCut | Self::Closed => 500..6_000,
            Self::Busy | Self::Slow => 2_000..6_000,
            Self::WrongClock => 4_000..5_000,
        }
    }

    /// The duration as a single fault: longer than the relevant timeouts.
    pub(crate) fn lasts_alone(self) -> Duration {
        Duration::from_secs(match self {
            Self::Killed => 3,
            Self::WrongClock => 5,
            Self::Stopped => 7,
            _ => 10,
        })
    }
}

/// The host after this one.
pub(crate) fn next(host: usize) -> usize {
    host % HOSTS + 1
}

fn check_supported(cluster: &Cluster, arguments: &[&str]) -> Result<(), String> {
    let check_supported = cluster.testbed.try_script(arguments);
    drop(cluster.testbed.script(&["heal"]));
    check_supported
}

/// A fault that is injected on its own.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fault {
    pub(crate) kind: Kind,
    pub(crate) of_leader: bool,
}

impl Fault {
    pub(crate) fn of_leader(kind: Kind) -> Self {
        Self { kind, of_leader: true }
    }

    /// Every single fault of a leader or a follower, except kills.
    pub(crate) fn alone(kinds: &[Kind]) -> Vec<Self> {
        let all = kinds.iter().filter(|kind| **kind != Kind::Killed);
        let whose = |kind: Kind| match kind {
            // These faults affect all nodes, so one run is enough.
            Kind::Busy | Kind::Slow => vec![true],
            // This fault restarts the node. Apply it only to a follower, because killing the leader already tests a
            // leader's restart.
            Kind::WrongClock => vec![false],
            _ => vec![true, false],
        };
        all.flat_map(|kind| whose(*kind).into_iter().map(|of_leader| Self { kind: *kind, of_leader })).collect()
    }
}
