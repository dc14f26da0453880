//! This node's mount logs, shared by the HTTP server, replication, the local Icecast and the status.
//!
//! Start with [`MountLogs`], the registry, and [`LiveMount`], the state of one mount.

mod audience;
mod awake_clock;
mod burst;
mod chunks;
mod hls_window;
mod isolation;
mod live;
#[cfg(test)]
mod ogg_tests;
mod peer_queries;
mod registry;
mod replication_state;
mod shows;

pub use audience::{AGENT_CHARS_MAX, Attendance, Audience, Order, PAGE, Session};
pub use awake_clock::AwakeClock;
pub use burst::Burst;
pub use chunks::{Chunk, Joined, Missed};
pub use hls_window::{Listed, Window};
pub use isolation::Isolation;
pub use live::{Cursor, LineId, Next, Subscriber, WaitingSource, Way};
pub use live::{Listening, LiveMount, Seat, SourceHandle, SourceState};
pub use peer_queries::{Elsewhere, Tail};
pub use registry::OnAir;
pub use replication_state::ReplicationState;
pub use shows::Shows;
