//! What makes this node a mount's origin: a place at the log, the claim in the store, and the frames that are put into the log for
//! as long as it stands. Who sends may be an encoder, another station, or what stands in for a source.

mod body;
mod claim;
mod epochs;
mod error;
mod gap_filler;
mod health;
mod pump;
mod silence_meter;
mod source_slot;
mod stored_claim;
mod sweep;
mod timeline;
mod writer;

pub use body::Body;
pub use claim::{Claims, Held, Urgency, claim, release};
pub use epochs::highest_epoch;
pub use error::BodyError;
pub use gap_filler::GapFiller;
pub use pump::{Ended, Login, Pump, SavedPump, source_timeout};
pub use source_slot::{seize, take_slot};
pub use sweep::sweep;
pub use writer::{Count, Standing, Writer};
