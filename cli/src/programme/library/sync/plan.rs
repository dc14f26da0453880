//! Decides what makes a folder of the library match a local one. This module does no IO.
//!
//! A track follows its content to another path. If the content is gone, a path that still has a file keeps its track:
//! that makes today's `news.wav` play. [`shifts`] decides the cases in which both apply.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use autoradio_machine::library::{Track, TrackId};
use autoradio_proto::admin::TrackInfo;
use autoradio_text::unicode;

use super::shifts;
use crate::programme::library::{
    sync_summary::{KeepReason, Kept, Move},
    upload_summary::FileNote,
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

/// The changes of one pass.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// Folders that have moved as a whole. `moves` has their tracks too.
    pub(super) folder_moves: Vec<Move>,
    pub(super) moves: Vec<TrackMove>,
    /// The files whose paths have no track after the moves.
    pub(super) additions: Vec<String>,
    /// The files whose tracks have other audio.
    pub(super) replacements: Vec<String>,
    pub(super) removals: Vec<Removal>,
    pub(super) kept: Vec<Kept>,
    /// The files that must wait for another file, or for a track that is in their way.
    pub(super) waiting: Vec<String>,
    /// The files that are left out on purpose.
    pub(super) skipped: Vec<FileNote>,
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

/// The track at each path.
type Owners<'a> = BTreeMap<String, &'a Entry<'a>>;

/// Files that no track has at their path, by their SHA-256.
type Arrivals<'a> = HashMap<&'a str, Vec<&'a str>>;

impl Scope {
    fn has(&self, path: &str) -> bool {
        Track::path_below(path, &self.folder).is_some()
    }
}

impl Entry<'_> {
    fn owns(&self, path: &str, owners: &Owners<'_>) -> bool {
        owners.get(path).is_some_and(|owner| owner.track.id == self.track.id)
    }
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

fn entries<'a>(local: &'a LocalState, scope: &Scope, tracks: &'a [TrackInfo]) -> Vec<Entry<'a>> {
    // The id of a track from release 1.0.0 identifies its content, until the node has read the track again.
    let mut by_old_id = HashMap::new();
    if tracks.iter().any(|track| track.sha256.is_empty()) {
        by_old_id
            .extend(local.files.values().map(|hash| (TrackId::of_file(&scope.mount, hash).to_string(), hash.as_str())));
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
    tracks.map(entry).filter(|entry| entry.paths.iter().any(|path| scope.has(path))).collect()
}

/// Release 1.0.0 let several tracks have one path. The one with the file's content keeps it, or else the first.
fn owners<'a>(local: &LocalState, scope: &Scope, entries: &'a [Entry<'a>]) -> Owners<'a> {
    let mut owners = Owners::new();
    for entry in entries {
        for path in entry.paths.iter().filter(|path| scope.has(path)) {
            let owner = owners.entry(path.clone()).or_insert(entry);
            if local.files.get(path).is_some_and(|hash| entry.sha256 == Some(hash) && owner.sha256 != Some(hash)) {
                *owner = entry;
            }
        }
    }
    owners
}

/// The new path of each track's content, by the track's id and its old path.
fn find_moves<'a>(
    local: &'a LocalState,
    scope: &Scope,
    entries: &'a [Entry<'a>],
    owners: &Owners<'a>,
) -> HashMap<(&'a str, &'a str), &'a str> {
    let (mut at_new_paths, mut others) = (Arrivals::new(), Arrivals::new());
    for (path, hash) in &local.files {
        match owners.get(path) {
            Some(owner) if owner.sha256 == Some(hash) => {}
            None if !local.has_unreadable => at_new_paths.entry(hash).or_default().push(path),
            _ => others.entry(hash).or_default().push(path),
        }
    }
    let take = |arrivals: &mut Arrivals<'a>, entry: &Entry<'_>, path: &str| {
        take_most_similar(arrivals.get_mut(entry.sha256?)?, path)
    };
    let (mut moves, mut unmatched) = (HashMap::new(), Vec::new());
    for entry in entries {
        for path in entry.paths.iter().map(String::as_str).filter(|path| scope.has(path)) {
            match local.files.get(path) {
                Some(hash) if entry.owns(path, owners) => {
                    unmatched.extend((entry.sha256 != Some(hash)).then_some((entry, path)));
                }
                None if local.has_other_entry_at(path) => {}
                _ => match take(&mut at_new_paths, entry, path) {
                    Some(to) => drop(moves.insert((entry.track.id.as_str(), path), to)),
                    None => unmatched.extend(entry.owns(path, owners).then_some((entry, path))),
                },
            }
        }
    }
    for (hash, paths) in at_new_paths {
        others.entry(hash).or_default().extend(paths);
    }
    let renamings = unmatched.iter().filter_map(|(entry, path)| Some((*path, take(&mut others, entry, path)?)));
    let mut renamings = BTreeMap::from_iter(renamings);
    let (has_file, has_track) = (|path: &str| local.files.contains_key(path), |path: &str| owners.contains_key(path));
    // A file that has vanished may be in the place that could not be read.
    renamings.retain(|from, to| has_file(from) || has_track(to) || !local.has_unreadable);
    shifts::retain_moves(&mut renamings, has_file, has_track);
    for (entry, path) in unmatched {
        moves.extend(renamings.get(path).map(|to| ((entry.track.id.as_str(), path), *to)));
    }
    moves
}

/// Plans a sync. `tracks` must include all tracks of the scope, and may include others.
pub(super) fn plan(local: &LocalState, scope: &Scope, tracks: &[TrackInfo]) -> Plan {
    let entries = entries(local, scope, tracks);
    let owners = owners(local, scope, &entries);
    let found = find_moves(local, scope, &entries, &owners);
    let targets = HashSet::<&str>::from_iter(found.values().copied());
    let mut plan = Plan { tracks: entries.len(), ..Plan::default() };
    // A file that is not ready may turn out to have swapped its name with a changed one.
    let changing_sizes = HashSet::<u64>::from_iter(local.changing.values().copied());
    let unsettled = HashSet::<&str>::from_iter(local.changing.keys().filter_map(|path| owners.get(path)?.sha256));
    for (path, hash) in local.files.iter().filter(|(path, _)| !targets.contains(path.as_str())) {
        match owners.get(path).filter(|owner| !found.contains_key(&(owner.track.id.as_str(), path.as_str()))) {
            Some(owner) if owner.sha256 == Some(hash) => plan.unchanged += 1,
            Some(owner) if changing_sizes.contains(&owner.track.bytes) || unsettled.contains(hash.as_str()) => {
                plan.waiting.push(path.clone());
            }
            Some(_) => plan.replacements.push(path.clone()),
            None => plan.additions.push(path.clone()),
        }
    }
    let arriving = local.changing.iter().filter(|(path, _)| !owners.contains_key(*path));
    let smallest_arriving_bytes = arriving.map(|(_, bytes)| *bytes).min();
    for entry in &entries {
        let (mut paths, mut moves, mut lost) = (entry.paths.clone(), Vec::new(), Vec::new());
        let bytes = entry.track.bytes;
        // A larger file cannot be this one, so a long recording does not hold up deletions.
        let may_be_moving = smallest_arriving_bytes.is_some_and(|arriving| arriving <= bytes);
        for (old, path) in entry.paths.iter().zip(&mut paths).filter(|(old, _)| scope.has(old)) {
            let is_displaced = targets.contains(old.as_str());
            if let Some(to) = found.get(&(entry.track.id.as_str(), old.as_str())) {
                *path = (*to).into();
                moves.push(Move { from: old.clone(), to: path.clone() });
            } else if !is_displaced && (local.files.contains_key(old) || local.has_other_entry_at(old)) {
                // Even if another track has the path too, this may be the one that a playlist has chosen.
            } else if let Some(reason) =
                local.reason_to_keep(old, may_be_moving || (is_displaced && changing_sizes.contains(&bytes)))
            {
                plan.kept.push(Kept { path: old.clone(), reason });
            } else {
                lost.push(old.clone());
            }
        }
        if !lost.is_empty() {
            let remaining = entry.paths.iter().zip(&paths).filter(|(old, _)| !lost.contains(old));
            let remaining = remaining.map(|(_, path)| path.clone()).collect();
            plan.removals.push(Removal { id: entry.track.id.clone(), paths: lost, remaining });
        }
        if !moves.is_empty() {
            plan.moves.push(TrackMove { id: entry.track.id.clone(), moves, paths });
        }
    }
    plan.postpone_blocked_moves();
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

    fn reason_to_keep(&self, path: &str, may_be_moving: bool) -> Option<KeepReason> {
        if self.has_unreadable {
            Some(KeepReason::Unreadable)
        } else if self.files.len() + self.changing.len() == 0
            || folders_of(path).any(|it| self.empty_folders.contains(it))
        {
            Some(KeepReason::EmptyFolder)
        } else {
            may_be_moving.then_some(KeepReason::MayBeMoving)
        }
    }
}

/// Finds the folders that have no files any more, and most of whose tracks have moved to one other folder.
fn folder_moves(plan: &Plan, local: &LocalState, scope: &Scope, owners: &Owners<'_>) -> Vec<Move> {
    let moves = plan.moves.iter().flat_map(|track| &track.moves);
    let moves = BTreeMap::from_iter(moves.map(|it| (it.from.clone(), it.to.as_str())));
    let kept = HashSet::<&String>::from_iter(plan.kept.iter().map(|kept| &kept.path));
    let mut candidates = BTreeMap::new();
    for (from, to) in &moves {
        for folder in folders_of(from).filter(|folder| scope.has(folder)) {
            if let Some(new) = to.strip_suffix(&from[folder.len()..]).filter(|new| scope.has(new)) {
                *candidates.entry((folder, new)).or_insert(0) += 1;
            }
        }
    }
    let mut chosen: Vec<Move> = Vec::new();
    let overlap = |a: &str, b: &str| a == b || Track::path_below(a, b).is_some() || Track::path_below(b, a).is_some();
    for ((from, to), count) in candidates {
        let stays = |path: &String| kept.contains(path) || local.has_other_entry_at(path);
        // A folder that was only emptied into another, such as an archive, will get new files.
        let is_there = |path: &String| path == from || Track::path_below(path, from).is_some();
        if below(&local.files, from).next().is_none()
            && (below(owners, to).next().is_none() || !local.empty_folders.iter().chain(&local.unused).any(is_there))
            && below(&moves, from).count() == count
            && below(owners, from).count() < 2 * count
            && !below(owners, from).any(|(path, _)| stays(path))
            && !chosen.iter().any(|it| overlap(&it.from, from) || overlap(&it.to, from) || overlap(&it.from, to))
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
        self.postpone_blocked_moves();
    }

    /// Postpones the moves to the paths of tracks that stay, and the uploads to the paths that these moves would free.
    fn postpone_blocked_moves(&mut self) {
        let mut occupied = Vec::from_iter(self.kept.iter().map(|kept| kept.path.clone()));
        let targets = self.moves.iter().flat_map(|track| track.moves.iter().map(move |it| (it.to.as_str(), track)));
        let (by_target, mut blocked) = (HashMap::<_, _>::from_iter(targets), HashSet::new());
        while let Some(path) = occupied.pop() {
            if let Some(track) = by_target.get(path.as_str()).filter(|track| blocked.insert(track.id.clone())) {
                occupied.extend(track.moves.iter().map(|it| it.from.clone()));
            }
        }
        self.postpone(&blocked);
    }

    /// Postpones the moves of these tracks. An upload to a path that one of them keeps would replace its audio.
    pub(super) fn postpone(&mut self, ids: &HashSet<String>) {
        let moves = Vec::from_iter(self.moves.extract_if(.., |it| ids.contains(&it.id)).flat_map(|it| it.moves));
        let kept = HashSet::<&String>::from_iter(moves.iter().map(|it| &it.from));
        self.waiting.extend(self.additions.extract_if(.., |path| kept.contains(path)));
        self.waiting.extend(moves.into_iter().map(|it| it.to));
    }

    /// Takes the removals of the tracks that are in the way of a move. They must be made before all moves.
    pub(super) fn take_displaced(&mut self) -> Vec<Removal> {
        let targets = HashSet::<&String>::from_iter(self.moves.iter().flat_map(|track| &track.moves).map(|it| &it.to));
        let is_displaced = |removal: &mut Removal| removal.paths.iter().any(|path| targets.contains(path));
        let mut displaced = Vec::from_iter(self.removals.extract_if(.., is_displaced));
        for removal in &mut displaced {
            // The track's other paths may move too.
            let Some(track) = self.moves.iter_mut().find(|track| track.id == removal.id) else { continue };
            track.paths.clone_from(&removal.remaining);
            for path in &mut removal.remaining {
                if let Some(it) = track.moves.iter().find(|it| it.to == *path) {
                    path.clone_from(&it.from);
                }
            }
        }
        displaced
    }
}

#[cfg(test)]
#[path = "plan_tests.rs"]
mod tests;
