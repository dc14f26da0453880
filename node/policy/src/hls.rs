//! HLS in a cluster: what its paths name, whose sound a mount's playlist has, and when a segment may be listed.

mod audience;
mod sibling;
#[cfg(test)]
mod tests;

pub use audience::{CountingNodes, Seats, household, household_of};
pub use sibling::{SiblingChange, check, is_sibling, sibling_changes, sound_of};

use autoradio_machine::MountName;

use crate::{
    ClusterView,
    balance::url_path,
    fitness::{is_alive, is_prompt},
};

/// What a mount's name is followed by, for its playlist and for the folder of all else.
const PLAYLIST: &str = ".m3u8";
const FOLDER: &str = ".hls";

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
        Some((folder.strip_suffix(FOLDER)?, resource))
    };
    let (mount, resource) = in_folder().or_else(|| Some((path.strip_suffix(PLAYLIST)?, Resource::Playlist)))?;
    Some((MountName::parse(mount).ok()?, resource))
}

/// The folder of a mount's segments, relative to its playlist.
#[must_use]
pub fn folder_uri(mount: &MountName) -> String {
    // With a colon it would be a URL with a scheme.
    url_path(mount).rsplit('/').next().unwrap_or_default().replace(':', "%3A") + FOLDER
}

/// A variant's playlist, relative to the playlist of `mount`'s variants.
#[must_use]
pub fn variant_uri(mount: &MountName, variant: &MountName) -> String {
    let up = vec![".."; mount.as_str().matches('/').count()].join("/");
    format!("{up}{}{PLAYLIST}", url_path(variant))
}

/// Whether the other nodes have a mount's log up to this (epoch, sequence). Then its segment outlives this node, and a player whose
/// next request comes to another is not kept waiting. Once it `is_overdue`, one other node is enough: a slow one holds up nobody.
#[must_use]
pub fn is_replicated(view: &ClusterView, mount: &MountName, upto: (u64, u64), is_overdue: bool) -> bool {
    let others = view.loads.iter().filter(|(id, _)| **id != view.me && is_alive(view, **id));
    let logs = others.filter_map(|(id, heard)| heard.load.mounts.get(mount).map(|log| (*id, log)));
    let (mut is_had, mut is_copied, mut is_awaited) = (false, false, false);
    for (node, log) in logs {
        let has = (log.epoch, log.seq) >= upto;
        is_had |= has;
        is_copied |= log.live;
        is_awaited |= !has && log.live && is_prompt(view, node);
    }
    (is_had || !is_copied) && (is_overdue || !is_awaited)
}
