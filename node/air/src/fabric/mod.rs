//! Mount logs copied from node to node, resumed by position.

mod epoch_tail;
mod fork;
mod replicate;
mod serve;
mod wire;

pub(crate) use replicate::start;
pub use serve::Fabric;
