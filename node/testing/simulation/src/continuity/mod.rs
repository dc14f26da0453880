//! Simulates one mount on 2, 3 or 5 nodes, to check the design in `docs/architecture/continuity.md` (invariants 2, 3, 5 and 13).
//!
//! Epochs, claims, takeover rules, the choice of upstreams, the playout clock, the regulator, mount logs and the state machine are the
//! product's code. The consensus, the network and the daemon's tasks are models that advance in steps of 50 ms. Start at [`simulate`].

mod checks;
mod claim;
mod encoder;
mod ledger;
mod net;
mod node;
mod origin;
mod plan;
mod player;
mod replication;
mod store;
mod vacancy;
mod world;

use std::{collections::BTreeMap, time::Duration};

use autoradio_media::playout::PlayerBuffer;
pub use world::simulate;

/// The step of virtual time.
const TICK_MS: u64 = 50;
/// The play time of every frame.
const FRAME_MS: u64 = 100;
const FRAME_US: u32 = 100_000;
/// The default length of the burst, the audio that a new listener receives at once.
const BURST: Duration = Duration::from_secs(5);
const BUFFER: PlayerBuffer = PlayerBuffer { min: BURST, max: BURST, frame: Duration::from_millis(FRAME_MS) };

/// The parameters of one simulation run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// Determines the cluster, its sources and all faults.
    pub seed: u64,
    /// A deliberate bug to enable, if any.
    pub planted: Option<Planted>,
    /// Whether to print each event.
    pub is_printed: bool,
}

impl Scenario {
    /// The scenario for a seed, without any deliberate bug.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        Self { seed, planted: None, is_printed: false }
    }
}

/// A deliberate bug in the model, used to show that a check can fail. None of these bugs is in the product.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Planted {
    /// Every claim needs a majority.
    NoProvisionalClaims,
    /// All nodes put the same node tag into their epochs, so two nodes can choose the same epoch.
    NoNodeTag,
    /// Nodes accept frames of an older epoch.
    NoFencing,
    /// A leader commits without a majority.
    MinorityCommits,
    /// Frames are played as they arrive, and a fallback does not fill the deficit.
    NoClock,
    /// After a partition, a subscriber whose log has forked receives the whole backlog from the other side.
    NoForkCheck,
    /// A node that switches to the log from the other side of a partition does not track or fill the gap in its
    /// listeners' audio.
    NoForkOffset,
    /// A working source yields to any claim with a higher epoch, instead of contesting the claim.
    NoContest,
    /// A source that was replaced never goes back on air.
    NoReturn,
    /// The fallback replaces a source that has stalled for a second.
    EarlyFallback,
    /// After moving to another node, `radioctl send` continues with its newest frame instead of resuming where it
    /// stopped.
    NoResume,
}

/// What a run checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// An epoch is claimed once (invariant 2).
    OneOriginPerEpoch,
    /// No node accepts a frame of an older epoch after one of a newer epoch (invariant 2).
    EpochOrder,
    /// A position has the same bytes on all nodes (invariant 3).
    SameBytes,
    /// The store does not change on a side without a majority (invariant 5).
    MinorityCommitsNothing,
    /// The nodes on each side of a partition agree on one origin and receive its audio (invariant 5).
    SideHasAudio,
    /// Each side plays its working source of the highest priority (invariant 5).
    BestProgramme,
    /// A listener at a working source's node hears every frame of that source, and nothing else.
    WorkingSourceIsHeard,
    /// No frame is lost in a source stall that the players' buffers can bridge (invariant 13).
    CoveredStallLosesNothing,
    /// A sender that moves to another node loses and repeats no frame.
    SenderIsLossless,
    /// No player's buffer runs empty (invariant 13).
    NoDropout,
    /// Each player's buffer returns to within 1.5 s of the burst length (invariant 13).
    NoLastingDelay,
}

/// The result of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The size of the cluster.
    pub nodes: usize,
    /// The first failure of each check. The map is empty if the run passed.
    pub findings: BTreeMap<Check, String>,
    /// How often each kind of event happened, which shows that a run exercised the design.
    pub counts: BTreeMap<&'static str, u64>,
    /// A hash of all frames that the nodes accepted, and of when they did.
    pub trace: u64,
}

fn at(ms: u64) -> Duration {
    Duration::from_millis(ms)
}
