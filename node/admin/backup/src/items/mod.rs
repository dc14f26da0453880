//! The items that can be restored one by one, whether they come from the bin or from a backup.

mod broadcasts;
mod candidate;
mod mount_parts;
mod places;
mod playlists;
mod restorer;
mod selection;
mod warnings;

pub(crate) use self::playlists::parts_of_playlists;
pub use self::{
    candidate::{Candidate, Content, Kind, State, describe_audio, name_some},
    playlists::lacking_in_playlists,
    restorer::{Restoration, restore},
    selection::Selection,
};
