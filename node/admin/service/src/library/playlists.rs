//! Creates, changes, lists and deletes playlists. This module does no IO.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::library::{LibraryWrite, Playlist, PlaylistName, Track, TrackId};
use autoradio_proto::{
    admin::{ListPlaylistsReply, PlaylistContent, PlaylistInfo, PutPlaylistReply, PutPlaylistRequest},
    failure,
};
use autoradio_settings::{ETag, Resource};
use autoradio_text::{Action, InvalidValue, advise, invalid, shell};
use tonic::Status;

use super::{Visible, existing_owner, owner_text, references::References, tracks::length_ms};
use crate::if_match::IfMatch;

/// The most unknown tracks that a reply names.
const WARNINGS_MAX: usize = 100;

pub(super) fn find<'a>(visible: &'a Visible, name: &str) -> Result<(PlaylistName, &'a Playlist), Status> {
    let name = name.parse().map_err(failure::invalid)?;
    match visible.catalog.library.playlists.get(&name).filter(|playlist| visible.shows(playlist.mount.as_ref())) {
        Some(playlist) => Ok((name, playlist)),
        None => Err(failure::not_found(advise!(Action::ListPlaylists, "no playlist {name}"))),
    }
}

fn info(visible: &Visible, name: &PlaylistName, playlist: &Playlist) -> PlaylistInfo {
    // The order does not matter here, and a shuffled playlist is not sorted.
    let members = visible.catalog.library.members(&Playlist { shuffle: true, ..playlist.clone() });
    let users = visible.catalog.mounts.iter().filter(|(_, mount)| {
        mount.playlist.iter().any(|it| it.name == *name) || mount.shows.iter().any(|it| it.playlist() == Some(name))
    });
    PlaylistInfo {
        name: name.to_string(),
        mount: owner_text(playlist.mount.as_ref()),
        tracks: playlist.tracks.iter().map(ToString::to_string).collect(),
        folders: playlist.folders.clone(),
        settings: Some(playlist.read()),
        etag: ETag::of_playlist(playlist).to_string(),
        track_count: u32::try_from(members.len()).unwrap_or(u32::MAX),
        length_ms: members.iter().map(|(_, track)| length_ms(track)).sum(),
        mounts: users.map(|(mount, _)| mount.to_string()).collect(),
    }
}

pub(super) fn list(visible: &Visible) -> ListPlaylistsReply {
    let shown = visible.catalog.library.playlists.iter().filter(|(_, it)| visible.shows(it.mount.as_ref()));
    ListPlaylistsReply { playlists: shown.map(|(name, playlist)| info(visible, name, playlist)).collect() }
}

/// The `new` tracks, and those of the `earlier` list that keep their places. Each of these follows the nearest track
/// that came before it and is still there, as far as the playlist has room.
fn with_places(new: &[TrackId], earlier: &[TrackId], keeps_place: impl Fn(TrackId) -> bool) -> Vec<TrackId> {
    let (staying, mut room) = (BTreeSet::from_iter(new), Playlist::TRACKS_MAX.saturating_sub(new.len()));
    let (mut followers, mut last) = (BTreeMap::<Option<TrackId>, Vec<TrackId>>::new(), None);
    for id in earlier {
        if staying.contains(id) {
            last = Some(*id);
        } else if room > 0 && keeps_place(*id) {
            followers.entry(last).or_default().push(*id);
            room -= 1;
        }
    }
    let mut all = followers.remove(&None).unwrap_or_default();
    for id in new {
        all.push(*id);
        all.extend(followers.remove(&Some(*id)).unwrap_or_default());
    }
    all
}

/// Returns the warnings.
fn fill(visible: &Visible, playlist: &mut Playlist, content: &PlaylistContent) -> Result<Vec<String>, Status> {
    if content.tracks.len() > Playlist::TRACKS_MAX {
        let max = Playlist::TRACKS_MAX;
        return Err(failure::invalid(format!("a playlist can list at most {max} tracks; give it folders instead")));
    }
    let (library, owner, mut warnings) = (&visible.catalog.library, playlist.mount.clone(), Vec::new());
    let references = References::new(library, |track: &Track| track.is_usable_by(owner.as_ref()));
    let earlier = std::mem::take(&mut playlist.tracks);
    for reference in &content.tracks {
        match if content.skip_unknown { references.find_imported(reference) } else { references.find(reference) } {
            Ok((id, _)) => playlist.tracks.push(id),
            Err(status) if content.skip_unknown => warnings.push(format!("left out: {}", status.message())),
            Err(status) => return Err(status),
        }
    }
    playlist.folders = content.folders.iter().map(|folder| folder.trim_matches('/').to_owned()).collect();
    if playlist.tracks.is_empty() && playlist.folders.is_empty() {
        return Err(failure::invalid(advise!(Action::AddTracks, "the playlist would have no tracks; add them first")));
    }
    let is_in_bin = |id| !library.tracks.contains_key(&id) && visible.catalog.bin.track_from(id) == Some(id);
    playlist.tracks = with_places(&playlist.tracks, &earlier, is_in_bin);
    if warnings.len() > WARNINGS_MAX {
        let more = warnings.split_off(WARNINGS_MAX).len();
        warnings.push(format!("{more} more tracks were left out"));
    }
    playlist.check().map_err(failure::invalid)?;
    for folder in &playlist.folders {
        if !library.tracks.values().any(|track| track.is_usable_by(owner.as_ref()) && track.path_in(folder).is_some()) {
            let place = if folder.is_empty() { "the library".into() } else { format!("the folder {folder}") };
            warnings.push(format!("{place} has no tracks for this playlist yet"));
        }
    }
    Ok(warnings)
}

/// The playlist that a request asks for, and the warnings.
pub(crate) fn wanted(
    visible: &Visible,
    request: &PutPlaylistRequest,
    seed: u32,
) -> Result<(Playlist, Vec<String>), Status> {
    let name: PlaylistName =
        request.name.parse().map_err(|error: InvalidValue| failure::invalid(error.in_field("name")))?;
    let everything = PlaylistContent { folders: vec![String::new()], ..PlaylistContent::default() };
    let (mut playlist, content) = if !request.create {
        (find(visible, &request.name)?.1.clone(), request.content.as_ref())
    } else if visible.catalog.library.playlists.contains_key(&name) {
        return Err(failure::exists(
            invalid!("the playlist {name} exists; choose another name, or edit it").in_field("name"),
        ));
    } else {
        let playlist =
            Playlist { mount: existing_owner(&visible.catalog, &request.mount)?, seed, ..Playlist::default() };
        (playlist, request.content.as_ref().or(Some(&everything)))
    };
    let settings = request.settings.unwrap_or_default();
    autoradio_settings::change(&mut playlist, &settings, &request.clear).map_err(failure::invalid)?;
    let warnings = content.map(|content| fill(visible, &mut playlist, content)).transpose()?.unwrap_or_default();
    playlist.check().map_err(failure::invalid)?;
    Ok((playlist, warnings))
}

pub(super) fn put(
    visible: &Visible,
    request: &PutPlaylistRequest,
    expected: &IfMatch,
    seed: u32,
) -> Result<(LibraryWrite, PutPlaylistReply), Status> {
    if !request.create {
        expected.check(&ETag::of_playlist(find(visible, &request.name)?.1))?;
    }
    let (playlist, warnings) = wanted(visible, request, seed)?;
    let name = request.name.parse().map_err(failure::invalid)?;
    let write = LibraryWrite::new(playlist.mount.clone(), visible.catalog.revision).playlist(&name, Some(&playlist));
    Ok((write, PutPlaylistReply { playlist: Some(info(visible, &name, &playlist)), warnings }))
}

pub(crate) fn delete(
    visible: &Visible,
    name: &str,
    expected: &IfMatch,
) -> Result<(LibraryWrite, PlaylistName), Status> {
    let (name, playlist) = find(visible, name)?;
    expected.check(&ETag::of_playlist(playlist))?;
    for (mount, settings) in &visible.catalog.mounts {
        if let Some(show) = settings.shows.iter().find(|show| show.playlist() == Some(&name)) {
            let advice = Action::EditShow.on(mount).with(format!("{} --clear playlist", shell::quote(&show.name)));
            return Err(failure::conflict(advise!(
                advice,
                "the show {:?} on {mount} plays {name}; change its content first",
                show.name
            )));
        }
    }
    if let Some(mount) = info(visible, &name, playlist).mounts.first() {
        let advice = Action::EditMount.on(mount).with("--clear playlist");
        return Err(failure::conflict(advise!(advice, "{mount} plays {name}; give it other playlists, or none")));
    }
    Ok((LibraryWrite::new(playlist.mount.clone(), visible.catalog.revision).playlist(&name, None), name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn deleted_tracks_keep_their_places_when_the_others_move() {
        let ids = |numbers: &[u64]| Vec::from_iter(numbers.iter().copied().map(TrackId));
        let kept = with_places(&ids(&[3, 1, 4]), &ids(&[10, 1, 2, 11, 12, 3]), |id| id.0 >= 10);
        assert_eq!(kept, ids(&[10, 3, 1, 11, 12, 4]));
    }
}
