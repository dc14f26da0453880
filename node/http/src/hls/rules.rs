//! HLS in a cluster: what its paths name, whose sound a mount's playlist has, and when a segment may be listed.

mod audience;
mod sibling;
#[cfg(test)]
mod tests;

pub use audience::{CountingNodes, Seats, household, household_of};
pub use sibling::{SiblingChange, check, is_sibling, sibling_changes, sound_of};

use autoradio_icy::paths::HLS_FOLDER;
use autoradio_icy::paths::url_path;
use autoradio_machine::MountName;

/// What a mount's name is followed by, for its playlist and for the folder of all else.
const PLAYLIST: &str = ".m3u8";

/// What a request is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// `/PATH.m3u8`
    Playlist,
    /// `/PATH.hls/variants.m3u8`
    Variants,
    /// `/PATH.hls/NUMBER.EXT`
    Segment(u64),
    /// `/PATH.hls/CHECKSUM.mp4`: an initialization section.
    Init(u32),
}

/// The mount and what of it a path names, if it is one of HLS.
#[must_use]
pub fn resource(path: &str) -> Option<(MountName, Resource)> {
    let in_folder = || {
        let (folder, file) = path.rsplit_once('/')?;
        let resource = match file.split_once('.')? {
            ("variants", "m3u8") => Resource::Variants,
            (number, "mp3" | "aac" | "m4s") => Resource::Segment(number.parse().ok()?),
            (checksum, "mp4") => Resource::Init(checksum.parse().ok()?),
            _ => return None,
        };
        Some((folder.strip_suffix(HLS_FOLDER)?, resource))
    };
    let (mount, resource) = in_folder().or_else(|| Some((path.strip_suffix(PLAYLIST)?, Resource::Playlist)))?;
    Some((MountName::parse(mount).ok()?, resource))
}

/// A variant's playlist, relative to the playlist of `mount`'s variants.
#[must_use]
pub fn variant_uri(mount: &MountName, variant: &MountName) -> String {
    let up = vec![".."; mount.as_str().matches('/').count()].join("/");
    format!("{up}{}{PLAYLIST}", url_path(variant))
}
