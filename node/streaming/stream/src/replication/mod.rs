//! Replication: mount logs are copied from node to node, and resumed by position.
//!
//! `reconciler` decides which logs this node copies, and `follower` chooses the node to copy each log from. `replicate`
//! appends the received frames. `serve` and `publish` are the sending side.

mod compact;
mod epoch_tail;
mod follower;
mod fork;
mod history;
mod publish;
pub(crate) mod reconciler;
mod replicate;
mod serve;
pub(crate) mod spare_connections;
mod video_pause;
mod wire;

pub(crate) use epoch_tail::Tail;
pub use serve::Replication;
