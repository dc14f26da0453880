//! How the consensus runs.

use std::{path::PathBuf, time::Duration};

use autoradio_machine::Level;

use crate::Clock;

/// How the consensus runs. Times are for a LAN with fsyncing disks; they grow with [`crate::Transport::round_trip`].
#[derive(Clone, Debug)]
pub struct Options {
    /// Folder of log and snapshots; made if missing.
    pub dir: PathBuf,
    /// How often a leader tells the others that it lives (default [`Options::HEARTBEAT`]).
    pub heartbeat: Duration,
    /// For how long no leader is heard before a voter stands for election: at least, and at most (default
    /// [`Options::ELECTION`]). A voter that hears a leader votes for nobody else within the first. Nodes may differ,
    /// as long as none has less than the default.
    pub election: (Duration, Duration),
    /// What leases are counted by (default [`Clock::Machine`]).
    pub clock: Clock,
    /// What random waits follow from; by default the system chooses.
    pub seed: Option<u64>,
    /// Entries between snapshots (default 5,000).
    pub snapshot_every_entries: u64,
    /// Entries kept behind a snapshot for followers that lag (default 2,000).
    pub keep_entries: u64,
    /// What must stay free on the disk, besides room for two snapshots, for changes to be taken (default
    /// [`Options::SPACE_RESERVE_BYTES`]).
    pub space_reserve_bytes: u64,
    /// How long deleted file content stays in the log and in snapshots (default 30 seconds). Followers catch up from the log
    /// meanwhile, and deletions in a row share one new snapshot.
    pub erase_after: Duration,
    /// The newest feature level that this node follows (default [`Level::KNOWN`]; tests are older, or newer).
    pub level: Level,
}

impl Options {
    /// Five in a lease: a machine with more work than cores may be late with some. It is answered from memory, so that a slow
    /// disk or a large entry on its way delays none.
    pub const HEARTBEAT: Duration = Duration::from_millis(100);
    /// Who misses a leader asks the others whether they do, so that a pause of one node, or a port that is closed, costs
    /// nobody an election: the times can be short.
    pub const ELECTION: (Duration, Duration) = (Duration::from_millis(500), Duration::from_millis(800));

    /// What stays free unless something else is set: more than a disk that others fill loses between two looks, and than
    /// this node's own vote, marks and segments need while changes are refused.
    pub const SPACE_RESERVE_BYTES: u64 = 64 * 1024 * 1024;

    /// The defaults for a folder.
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
            level: Level::KNOWN,
        }
    }
}
