//! The mount logs of this node. Front, fabric, Icecast and status meet here.

mod audience;
mod awake;
mod chunks;
mod elsewhere;
mod live;
#[cfg(test)]
mod ogg_tests;
mod registry;
mod shows;

pub(crate) use audience::{Audience, Order, Session};
pub use awake::AwakeClock;
pub use chunks::{Chunk, Joined, Missed};
pub use elsewhere::Elsewhere;
pub(crate) use live::Way;
pub use live::{Listening, LiveMount, Seat, SourceHandle, SourceState};
pub use registry::OnAir;
pub use shows::Shows;
