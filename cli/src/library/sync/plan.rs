//! Decides what makes a folder of the library match a local one. This module does no IO.
//!
//! A path that still has a file keeps its track, whatever the content is now: that makes today's `news.wav` play. A
//! track follows its content only from a path that has lost its file to a path that has no track.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use autoradio_proto::admin::TrackInfo;
use autoradio_text::unicode;
use ring::digest::{SHA256, digest};

use crate::{
    library::upload::transfer::hex,
    sync_summary::{KeepReason, Kept, Move},
};

/// The state of the local folder, by paths in the library.
#[derive(Debug, Default)]
pub(super) struct LocalState {
    /// The SHA-256 of each file that is ready.
    pub(super) files: BTreeMap<String, String>,
    /// The size of each file that may still be written.
    pub(super) changing: BTreeMap<String, u64>,
    /// The files and folders that exist, but are not uploaded.
    pub(super) unused: BTreeSet<String>,
    pub(super) empty_folders: BTreeSet<String>,
    pub(super) has_unreadable: bool,
}

/// The part of the library that a sync may change.
#[derive(Clone, Debug)]
pub(super) struct Scope {
    /// Empty for the whole library.
    pub(super) folder: String,
    /// Empty for the shared tracks.
    pub(super) mount: String,
}

/// The steps, in the order in which they are applied.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// Folders that have moved as a whole. `moves` has their tracks too.
    pub(super) folder_moves: Vec<Move>,
    pub(super) moves: Vec<TrackMove>,
    /// The files whose paths have no track.
    pub(super) additions: Vec<String>,
    /// The files whose tracks have other audio.
    pub(super) replacements: Vec<String>,
    pub(super) removals: Vec<Removal>,
    pub(super) kept: Vec<Kept>,
    pub(super) unchanged: usize,
    /// The number of tracks in the scope.
    pub(super) tracks: usize,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct TrackMove {
    pub(super) id: String,
    pub(super) moves: Vec<Move>,
    /// All the track's paths afterwards.
    pub(super) paths: Vec<String>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Removal {
    pub(super) id: String,
    pub(super) paths: Vec<String>,
    /// The track's other paths. If there is none, the track goes to the bin.
    pub(super) remaining: Vec<String>,
}

/// A track in the scope.
struct Entry<'a> {
    track: &'a TrackInfo,
    /// All its paths, in the composed form.
    paths: Vec<String>,
    sha256: Option<&'a str>,
}

fn is_inside(path: &str, folder: &str) -> bool {
    folder.is_empty() || path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

/// The folders that contain a path, outermost first.
fn folders_of(path: &str) -> impl Iterator<Item = &str> {
    path.match_indices('/').map(|(at, _)| &path[..at])
}

/// The entries in a folder and its subfolders.
fn below<'a, V>(map: &'a BTreeMap<String, V>, folder: &str) -> impl Iterator<Item = (&'a String, &'a V)> + use<'a, V> {
    // `0` follows `/`.
    map.range(format!("{folder}/")..format!("{folder}0"))
}

/// The id that release 1.0.0 gave to a file. It identifies the content until the node has read the track again.
fn first_release_id(mount: &str, sha256: &str) -> String {
    let bytes = (0..sha256.len()).step_by(2).filter_map(|at| u8::from_str_radix(sha256.get(at..at + 2)?, 16).ok());
    let scoped = Vec::from_iter(mount.bytes().chain([0]).chain(bytes));
    hex(&digest(&SHA256, &scoped).as_ref()[..8])
}

fn entries<'a>(local: &'a LocalState, scope: &Scope, tracks: &'a [TrackInfo]) -> Vec<Entry<'a>> {
    let mut by_old_id = HashMap::new();
    if tracks.iter().any(|track| track.sha256.is_empty()) {
        by_old_id.extend(local.files.values().map(|hash| (first_release_id(&scope.mount, hash), hash.as_str())));
    }
    // A listing has a track twice if the library changes between two pages.
    let mut seen = HashSet::new();
    let tracks = tracks.iter().filter(|track| track.mount == scope.mount && seen.insert(&track.id));
    let entry = |track: &'a TrackInfo| {
        let mut paths = Vec::new();
        for path in track.paths.iter().map(|path| unicode::composed(path).into_owned()) {
            if !paths.contains(&path) {
                paths.push(path);
            }
        }
        let sha256 = if track.sha256.is_empty() { by_old_id.get(&track.id).copied() } else { Some(&*track.sha256) };
        Entry { track, paths, sha256 }
    };
    tracks.map(entry).filter(|entry| entry.paths.iter().any(|path| is_inside(path, &scope.folder))).collect()
}

/// Plans a sync. `tracks` must include all tracks of the scope, and may include others.
pub(super) fn plan(local: &LocalState, scope: &Scope, tracks: &[TrackInfo]) -> Plan {
    let entries = entries(local, scope, tracks);
    // Release 1.0.0 let several tracks have one path. The one with the file's content keeps it, or else the first.
    let mut owners = BTreeMap::new();
    for entry in &entries {
        for path in entry.paths.iter().filter(|path| is_inside(path, &scope.folder)) {
            let owner = owners.entry(path.clone()).or_insert(entry);
            if local.files.get(path).is_some_and(|hash| entry.sha256 == Some(hash) && owner.sha256 != Some(hash)) {
                *owner = entry;
            }
        }
    }
    let mut plan = Plan { tracks: entries.len(), ..Plan::default() };
    let mut unclaimed: HashMap<&str, Vec<&str>> = HashMap::new();
    for (path, hash) in &local.files {
        match owners.get(path) {
            Some(owner) if owner.sha256 == Some(hash) => plan.unchanged += 1,
            Some(_) => plan.replacements.push(path.clone()),
            None => unclaimed.entry(hash).or_default().push(path),
        }
    }
    let arriving = local.changing.iter().filter(|(path, _)| !owners.contains_key(*path));
    let smallest_arriving_bytes = arriving.map(|(_, bytes)| *bytes).min();
    for entry in &entries {
        let (mut paths, mut moves, mut lost) = (entry.paths.clone(), Vec::new(), Vec::new());
        for path in paths.iter_mut().filter(|path| is_inside(path, &scope.folder)) {
            let has_file = local.files.contains_key(path);
            let is_owner = owners.get(path).is_some_and(|owner| owner.track.id == entry.track.id);
            if (has_file && is_owner) || (!has_file && local.has_other_entry_at(path)) {
                continue;
            }
            let copies = entry.sha256.and_then(|hash| unclaimed.get_mut(hash)).filter(|_| !local.has_unreadable);
            if let Some(to) = copies.and_then(|copies| take_most_similar(copies, path)) {
                moves.push(Move { from: std::mem::replace(path, to.into()), to: to.into() });
            } else if has_file {
                // Another track has the path too, but this may be the one that a playlist has chosen.
            } else if let Some(reason) = local.reason_to_keep(path, entry.track.bytes, smallest_arriving_bytes) {
                plan.kept.push(Kept { path: path.clone(), reason });
            } else {
                lost.push(path.clone());
            }
        }
        if !lost.is_empty() {
            let remaining = paths.iter().filter(|path| !lost.contains(path)).cloned().collect();
            plan.removals.push(Removal { id: entry.track.id.clone(), paths: lost, remaining });
        }
        if !moves.is_empty() {
            plan.moves.push(TrackMove { id: entry.track.id.clone(), moves, paths });
        }
    }
    plan.additions = unclaimed.into_values().flatten().map(String::from).collect();
    plan.additions.sort_unstable();
    plan.folder_moves = folder_moves(&plan, local, scope, &owners);
    plan
}

/// Removes and returns the path that shares the longest ending with `path`.
fn take_most_similar<'a>(paths: &mut Vec<&'a str>, path: &str) -> Option<&'a str> {
    let similarity = |other: &str| other.bytes().rev().zip(path.bytes().rev()).take_while(|(a, b)| a == b).count();
    let index = (0..paths.len()).rev().max_by_key(|index| similarity(paths[*index]))?;
    Some(paths.remove(index))
}

impl LocalState {
    fn has_other_entry_at(&self, path: &str) -> bool {
        self.changing.contains_key(path) || folders_of(path).chain([path]).any(|it| self.unused.contains(it))
    }

    fn reason_to_keep(&self, path: &str, bytes: u64, smallest_arriving_bytes: Option<u64>) -> Option<KeepReason> {
        if self.has_unreadable {
            Some(KeepReason::Unreadable)
        } else if self.files.len() + self.changing.len() == 0
            || folders_of(path).any(|it| self.empty_folders.contains(it))
        {
            Some(KeepReason::EmptyFolder)
        } else {
            // A larger file cannot be this one, so a long recording does not hold up deletions.
            smallest_arriving_bytes.is_some_and(|arriving| arriving <= bytes).then_some(KeepReason::MayBeMoving)
        }
    }
}

/// Finds the folders that have no files any more, and most of whose tracks have moved to one new folder.
fn folder_moves(plan: &Plan, local: &LocalState, scope: &Scope, owners: &BTreeMap<String, &Entry<'_>>) -> Vec<Move> {
    let moves = plan.moves.iter().flat_map(|track| &track.moves);
    let moves = BTreeMap::from_iter(moves.map(|it| (it.from.clone(), it.to.as_str())));
    let kept = HashSet::<&String>::from_iter(plan.kept.iter().map(|kept| &kept.path));
    let mut candidates = BTreeMap::new();
    for (from, to) in &moves {
        for folder in folders_of(from).filter(|folder| is_inside(folder, &scope.folder)) {
            if let Some(new) = to.strip_suffix(&from[folder.len()..]).filter(|new| is_inside(new, &scope.folder)) {
                *candidates.entry((folder, new)).or_insert(0) += 1;
            }
        }
    }
    let mut chosen: Vec<Move> = Vec::new();
    let overlap = |a: &str, b: &str| a == b || is_inside(a, b) || is_inside(b, a);
    for ((from, to), count) in candidates {
        let stays = |path: &String| kept.contains(path) || local.has_other_entry_at(path);
        if below(&local.files, from).next().is_none()
            && below(owners, to).next().is_none()
            && below(&moves, from).count() == count
            && below(owners, from).count() < 2 * count
            && !below(owners, from).any(|(path, _)| stays(path))
            && !chosen.iter().any(|it| overlap(&it.from, from) || overlap(&it.to, to))
        {
            chosen.push(Move { from: from.into(), to: to.into() });
        }
    }
    chosen
}

impl Plan {
    /// Keeps the tracks of the removals that `should_keep` selects.
    pub(super) fn keep(&mut self, reason: KeepReason, should_keep: impl Fn(&Removal) -> bool) {
        for removal in self.removals.extract_if(.., |removal| should_keep(removal)) {
            self.kept.extend(removal.paths.into_iter().map(|path| Kept { path, reason }));
        }
    }
}

#[cfg(test)]
#[path = "plan_tests.rs"]
mod tests;
