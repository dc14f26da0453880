//! The parameters of a run.

/// Deliberate bugs in the simulation's storage, network or clients, used to show that the checkers can fail. None of
/// these bugs is in the product.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Planted {
    /// The disk acknowledges a sync before the data is durable.
    pub ack_before_sync: bool,
    /// The vote is never synced, so a crash restores the previous vote.
    pub forget_vote: bool,
    /// A leader serves reads without confirming its leadership with a majority.
    pub read_without_barrier: bool,
    /// A leader renews leases based on its last leadership check, which may predate a pause.
    pub stale_keep_alive: bool,
    /// Appends of any size time out after one heartbeat interval and are resent.
    pub short_append_timeout: bool,
    /// Disables the checks of internal state, so that only the clients' histories count.
    pub histories_only: bool,
}

/// A fault that is injected on its own into a healthy cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SingleFault {
    /// A node is killed.
    Killed,
    /// A node is paused and later resumed.
    Paused,
    /// A node's disk hangs and later recovers.
    DiskHangs,
    /// A node is killed while all disks are slow, which also delays votes.
    SlowDisks,
    /// A node can send requests, but receives none from other nodes.
    PortClosed,
    /// Links are slow while large values are written.
    SlowLinks,
    /// A node's outgoing traffic, incoming traffic, or both are cut.
    CutOff,
    /// Like `CutOff`, but only for about the length of an election, and with syncs of 100 ms. The old leader returns
    /// just as a new one is being elected.
    CutShort,
    /// A node is killed, and starts again from an image of its disk that is some seconds old.
    RolledBack,
}

impl SingleFault {
    /// Every kind of single fault.
    pub const ALL: [Self; 9] = [
        Self::Killed,
        Self::Paused,
        Self::DiskHangs,
        Self::SlowDisks,
        Self::PortClosed,
        Self::SlowLinks,
        Self::CutOff,
        Self::CutShort,
        Self::RolledBack,
    ];
}

/// What to do with a run's events, besides adding them to the trace's hash.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Events {
    /// Discard the events.
    #[default]
    Dropped,
    /// Print each event.
    Printed,
    /// Keep the events for the report.
    Kept,
}

/// The parameters of one simulation run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// Determines all random choices.
    pub seed: u64,
    /// How long faults are injected, in milliseconds of virtual time.
    pub faults_ms: u64,
    /// Restricts the run to single faults of this kind. With `None`, the seed chooses the faults.
    pub single: Option<SingleFault>,
    /// The deliberate bugs to enable.
    pub planted: Planted,
    /// What to do with the run's events.
    pub events: Events,
}

impl Scenario {
    /// The usual length of a run.
    pub const FAULTS_MS: u64 = 20_000;

    /// The default scenario for a seed.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        Self { seed, faults_ms: Self::FAULTS_MS, single: None, planted: Planted::default(), events: Events::default() }
    }
}
