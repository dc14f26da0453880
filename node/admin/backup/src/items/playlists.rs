//! Finds the tracks and steps that come back with a playlist. This module does no IO.

use std::{collections::BTreeSet, iter};

use autoradio_machine::{
    Catalog,
    bin::Item,
    library::{Library, Members, Playlist, PlaylistName, Selection, TrackId},
};

use super::{Candidate, Content, State};

fn playlist_of(item: &Candidate) -> Option<(&PlaylistName, &Playlist)> {
    if let Content::Item(Item::Playlist { name, playlist }) = &item.content { Some((name, playlist)) } else { None }
}

fn track_of(item: &Candidate) -> Option<TrackId> {
    if let Content::Item(Item::Track { id, .. }) = &item.content { Some(*id) } else { None }
}

/// The pending tracks and playlists among the items. Of those with one id or name, the first counts.
fn library_of(items: &[Candidate]) -> Library {
    let mut library = Library::default();
    for item in items.iter().rev().filter(|item| item.state == State::Pending) {
        match &item.content {
            Content::Item(Item::Track { id, track }) => drop(library.tracks.insert(*id, track.clone())),
            Content::Item(Item::Playlist { name, playlist }) => {
                drop(library.playlists.insert(name.clone(), playlist.clone()))
            }
            _ => {}
        }
    }
    library
}

/// The tracks that a playlist or its steps have at any time.
fn tracks_of(library: &Library, playlist: &Playlist) -> BTreeSet<TrackId> {
    let members = Members::among(library, iter::empty(), 0);
    let found = library.members_by(playlist, |part| {
        let selection = Selection { newer_than_s: None, older_than_s: None, ..part.selection.clone() };
        members.of(&Playlist { selection, shuffle: true, ..part.clone() }, 0)
    });
    found.into_iter().map(|(id, _)| id).collect()
}

fn steps_of<'a>(library: &'a Library, playlist: &Playlist) -> BTreeSet<&'a PlaylistName> {
    library.steps(playlist).flat_map(|step| library.with_steps(step)).map(|(name, _)| name).collect()
}

/// The positions of the tracks and steps of the chosen playlists, among the items of a backup.
pub(crate) fn parts_of_playlists(items: &[Candidate], chosen: &BTreeSet<usize>) -> Vec<usize> {
    let playlists = Vec::from_iter(chosen.iter().filter_map(|at| playlist_of(&items[*at])));
    let library = if playlists.is_empty() { Library::default() } else { library_of(items) };
    let tracks = BTreeSet::from_iter(playlists.iter().flat_map(|(_, playlist)| tracks_of(&library, playlist)));
    let steps = BTreeSet::from_iter(playlists.iter().flat_map(|(_, playlist)| steps_of(&library, playlist)));
    let is_part = |item: &Candidate| {
        track_of(item).is_some_and(|id| tracks.contains(&id))
            || playlist_of(item).is_some_and(|(name, _)| steps.contains(name))
    };
    (0..items.len()).filter(|at| items[*at].state == State::Pending && is_part(&items[*at])).collect()
}

/// The positions of what the chosen playlists lack, among the items of the bin, which come newest first. A track that
/// had left a playlist before its deletion stays in the bin, unless the playlist would be empty.
#[must_use]
pub fn lacking_in_playlists(catalog: &Catalog, items: &[Candidate], chosen: &BTreeSet<usize>) -> Vec<usize> {
    let deleted_ms = |item: &Candidate| item.bin_id.and_then(|id| catalog.bin.entries.get(&id)).map(|it| it.deleted_ms);
    let returning = chosen.iter().filter_map(|at| Some((playlist_of(&items[*at])?, deleted_ms(&items[*at]))));
    let returning = Vec::from_iter(returning.filter(|((name, _), _)| !catalog.library.playlists.contains_key(*name)));
    let mut binned = if returning.is_empty() { Library::default() } else { library_of(items) };
    binned.playlists.extend(catalog.library.playlists.clone());
    let present = Library { playlists: binned.playlists.clone(), ..catalog.library.clone() };
    let mut found = Vec::new();
    for ((_, playlist), since_ms) in returning {
        let (mut tracks, mut steps) = (tracks_of(&binned, playlist), steps_of(&binned, playlist));
        tracks.retain(|id| !catalog.library.tracks.contains_key(id));
        steps.retain(|name| !catalog.library.playlists.contains_key(*name));
        let is_empty = !tracks.is_empty() && tracks_of(&present, playlist).is_empty();
        for (at, item) in items.iter().enumerate() {
            let is_track =
                track_of(item).is_some_and(|id| tracks.remove(&id)) && (is_empty || deleted_ms(item) >= since_ms);
            found.extend((is_track || playlist_of(item).is_some_and(|(name, _)| steps.remove(name))).then_some(at));
        }
    }
    found
}
