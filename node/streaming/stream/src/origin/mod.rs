//! The origin of a mount: the node that writes the mount's log.
//!
//! A source becomes the origin with [`seize`], which takes this node's source slot and the cluster-wide claim. A
//! [`Writer`] then appends frames for as long as the claim holds, and a [`Pump`] feeds the writer from a connection.
//! The source may be an encoder, a relay or a fallback.

mod body;
mod claim;
mod epoch_source;
mod epochs;
mod error;
mod health;
mod pump;
mod silence_meter;
mod source_slot;
mod stored_claim;
mod sweep;
mod timeline;
mod video_check;
mod writer;

pub use body::Body;
pub use claim::{Claims, HeldClaim, Urgency, claim, claim_if, release};
pub use epochs::highest_epoch;
pub use error::{BodyError, ClaimError, ReclaimError};
pub(crate) use pump::dj_priority;
pub use pump::{EndReason, FINISH_TRACK_MAX_MS, Login, Pump, SavedPump, SocketOf, TRANSCODER_BURST, source_timeout};
pub use source_slot::{seize, take_slot};
pub use stored_claim::StoreError;
pub use sweep::sweep;
pub use writer::{ClaimStatus, SenderProgress, Writer};
