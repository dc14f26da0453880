//! The configuration of the consensus.

use std::{path::PathBuf, time::Duration};

use autoradio_machine::Level;

use crate::Clock;

/// The configuration of a node's consensus. The default timeouts suit a LAN and disks that honour fsync. Timeouts are
/// extended according to [`crate::Transport::round_trip`].
#[derive(Clone, Debug)]
pub struct Options {
    /// The folder for the log and the snapshots. It is created if it is missing.
    pub dir: PathBuf,
    /// The interval between a leader's heartbeats (default [`Options::HEARTBEAT`]).
    pub heartbeat: Duration,
    /// The minimum and maximum election timeout (default [`Options::ELECTION`]). After receiving a heartbeat, a voter
    /// rejects other candidates until the minimum timeout has passed. Nodes may use different values, as long as no
    /// value is below the default.
    pub election: (Duration, Duration),
    /// The clock that measures leases (default [`Clock::Machine`]).
    pub clock: Clock,
    /// The seed for election jitter. By default it is random.
    pub seed: Option<u64>,
    /// Entries between snapshots (default 5,000).
    pub snapshot_every_entries: u64,
    /// How many log entries before a snapshot are kept for followers that lag (default 2,000).
    pub keep_entries: u64,
    /// Disk space that must stay free, in addition to room for two snapshots, for the node to accept changes (default
    /// [`Options::SPACE_RESERVE_BYTES`]).
    pub space_reserve_bytes: u64,
    /// How long deleted file content stays in the log and in snapshots (default 30 seconds). The delay lets followers
    /// catch up from the log, and lets consecutive deletions share one new snapshot.
    pub erase_after: Duration,
    /// The highest feature level that this node supports (default [`Level::LATEST`]). Tests change it to imitate other
    /// releases.
    pub level: Level,
}

impl Options {
    /// The default heartbeat interval. It gives five heartbeats per lease period, because an overloaded machine may
    /// send some of them late. Heartbeats are answered from memory, so a slow disk or a large entry does not delay
    /// them.
    pub const HEARTBEAT: Duration = Duration::from_millis(100);
    /// The default election timeout. It can be short because of the pre-vote: one paused node or one blocked port does
    /// not cause an election.
    pub const ELECTION: (Duration, Duration) = (Duration::from_millis(500), Duration::from_millis(800));

    /// The default reserve of free disk space. It exceeds what other programs can write between two checks of the free
    /// space. It also covers this node's own writes while it refuses changes: its vote, log metadata and sled segments.
    pub const SPACE_RESERVE_BYTES: u64 = 64 * 1024 * 1024;

    /// The default options for a store in `dir`.
    #[must_use]
    pub fn new(dir: PathBuf) -> Self {
        Self {
            dir,
            heartbeat: Self::HEARTBEAT,
            election: Self::ELECTION,
            clock: Clock::Machine,
            seed: None,
            snapshot_every_entries: 5_000,
            keep_entries: 2_000,
            space_reserve_bytes: Self::SPACE_RESERVE_BYTES,
            erase_after: Duration::from_secs(30),
            level: Level::LATEST,
        }
    }
}
