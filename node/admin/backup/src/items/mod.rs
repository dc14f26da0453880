//! The items that can be restored one by one, whether they come from the bin or from a backup.

mod broadcasts;
mod candidate;
mod mount_parts;
mod places;
mod restorer;
mod selection;
mod warnings;

pub use self::{
    candidate::{Candidate, Content, Kind, State, describe_audio, name_some},
    restorer::{Restoration, restore},
    selection::Selection,
};
