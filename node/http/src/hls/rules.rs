//! Pure HLS rules: URL paths, listener counting, and AAC siblings.

mod audience;
mod sibling;
#[cfg(test)]
mod tests;

pub use audience::{CountingNodes, Seats, household, household_of};
pub use sibling::{SiblingChange, check, is_sibling, sibling_changes, sound_of};

use autoradio_icy::paths::HLS_FOLDER;
use autoradio_icy::paths::url_path;
use autoradio_machine::MountName;

/// The suffix that turns a mount's name into the path of its playlist.
const PLAYLIST: &str = ".m3u8";

/// The HLS resource that a request path names.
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

/// Parses an HLS path into its mount and resource. Returns `None` for any other path.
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

/// The URI of a variant's playlist, relative to `mount`'s multivariant playlist.
#[must_use]
pub fn variant_uri(mount: &MountName, variant: &MountName) -> String {
    let up = vec![".."; mount.as_str().matches('/').count()].join("/");
    format!("{up}{}{PLAYLIST}", url_path(variant))
}

//~ PLAYLIST>PLAYLIST_SUFFIX
