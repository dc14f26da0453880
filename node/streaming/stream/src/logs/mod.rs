//! This node's mount logs, shared by the HTTP server, replication, the local Icecast and the status.
//!
//! Start with [`MountLogs`], the registry, and [`LiveMount`], the state of one mount.

mod awake_clock;
mod backlog;
mod burst;
mod chunks;
mod grant;
mod hls_window;
mod isolation;
mod latency;
mod listener_registry;
mod live;
#[cfg(test)]
mod ogg_tests;
mod registry;
mod replication_state;
mod shows;

pub use awake_clock::AwakeClock;
pub use backlog::Backlog;
pub use burst::Burst;
pub use chunks::{BurstPart, Chunk, Lagged, ListenerStart};
pub use grant::{Departure, Grant, Proof};
pub use hls_window::{MediaPlaylist, Window};
pub use isolation::Isolation;
pub use latency::LatencyProfile;
pub use listener_registry::{AGENT_CHARS_MAX, Audience, ListenerCommand, ListenerRegistration, PAGE_SIZE, Session};
pub use live::{ChunkFeedId, CopyStatus, Cursor, Delivery, Feeds, Next, Playout, Subscriber, WaitingSource};
pub(crate) use live::{Floor, SoundReading, TITLE_LEAD_MAX};
pub use live::{ListenerHandle, LiveMount, SourceControl, SourceHandle, SourceSlot, SourceState};
pub use registry::MountLogs;
pub use replication_state::ReplicationState;
pub use shows::Shows;
pub(crate) use shows::encoder_id;
