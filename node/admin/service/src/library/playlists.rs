//! Creates, changes, lists and deletes playlists. This module does no IO.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_machine::{
    Catalog, MountName,
    library::{Library, LibraryWrite, Members, NamedPlaylist, Playlist, PlaylistName, Selection, Track, TrackId},
};
use autoradio_proto::{
    admin::{
        ListPlaylistsReply, ListPlaylistsRequest, PlaylistContent, PlaylistInfo, PlaylistSettings, PutPlaylistReply,
        PutPlaylistRequest,
    },
    failure,
};
use autoradio_schedule::Clock;
use autoradio_settings::{ETag, Resource};
use autoradio_text::{Action, InvalidValue, advise, invalid, plural, shell};
use tonic::Status;

use super::{
    Visible, clocks, common_owner, existing_owner, owner_text, playlist_warnings,
    references::{References, folded},
};
use crate::{if_match::IfMatch, playlist_users};

/// The most unknown tracks that a reply names.
const WARNINGS_MAX: usize = 100;

pub(super) fn find<'a>(visible: &'a Visible, name: &str) -> Result<(PlaylistName, &'a Playlist), Status> {
    let name = name.parse().map_err(failure::invalid)?;
    match visible.catalog.library.playlists.get(&name).filter(|playlist| visible.shows(playlist.mount.as_ref())) {
        Some(playlist) => Ok((name, playlist)),
        None => Err(failure::not_found(advise!(Action::ListPlaylists, "no playlist {name}"))),
    }
}

/// The tracks that a playlist selects, or those of a clock's steps, each once. They include the inserts that playout
/// does not draw as songs. `is_sorted` orders the folders' tracks as they play, which takes most of the time.
pub(super) fn selected<'a>(
    library: &'a Library,
    playlist: &Playlist,
    is_sorted: bool,
    now_ms: u64,
) -> Vec<(TrackId, &'a Track)> {
    let members = Members::among(library, std::iter::empty(), now_ms);
    library.members_by(playlist, |part| {
        members.of(&Playlist { shuffle: part.shuffle || !is_sorted, ..part.clone() }, now_ms)
    })
}

/// Describes playlists. It finds the mounts' playlists only once.
struct Describer<'a> {
    library: &'a Library,
    users: BTreeMap<&'a PlaylistName, BTreeSet<&'a MountName>>,
    now_ms: u64,
}

impl<'a> Describer<'a> {
    fn new(catalog: &'a Catalog, now_ms: u64) -> Self {
        Self { library: &catalog.library, users: playlist_users::users(catalog), now_ms }
    }

    fn info(&self, name: &PlaylistName, playlist: &Playlist) -> PlaylistInfo {
        let tracks = selected(self.library, playlist, false, self.now_ms);
        PlaylistInfo {
            track_count: u32::try_from(tracks.len()).unwrap_or(u32::MAX),
            length_ms: tracks.iter().map(|(_, track)| track.length_ms()).sum(),
            ..self.without_totals(name, playlist)
        }
    }

    fn without_totals(&self, name: &PlaylistName, playlist: &Playlist) -> PlaylistInfo {
        PlaylistInfo {
            name: name.to_string(),
            mount: owner_text(playlist.mount.as_ref()),
            tracks: playlist.tracks.iter().map(ToString::to_string).collect(),
            folders: playlist.folders.clone(),
            settings: Some(playlist.read()),
            etag: ETag::of_playlist(playlist).to_string(),
            track_count: 0,
            length_ms: 0,
            mounts: self.users.get(name).into_iter().flatten().map(ToString::to_string).collect(),
        }
    }
}

pub(super) fn list(visible: &Visible, request: &ListPlaylistsRequest, now_ms: u64) -> ListPlaylistsReply {
    let describer = Describer::new(&visible.catalog, now_ms);
    let shown = visible.catalog.library.playlists.iter().filter(|(_, it)| visible.shows(it.mount.as_ref()));
    let names = BTreeSet::from_iter(request.names.iter().map(String::as_str));
    let wanted = shown.filter(|(name, _)| names.is_empty() || names.contains(name.as_str()));
    let describe = if request.omits_totals { Describer::without_totals } else { Describer::info };
    ListPlaylistsReply { playlists: wanted.map(|(name, playlist)| describe(&describer, name, playlist)).collect() }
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
    let references =
        References::new(library, |track: &Track| track.is_usable_by(owner.as_ref())).sharing(&visible.file_names);
    let earlier = std::mem::take(&mut playlist.tracks);
    for reference in &content.tracks {
        match if content.skip_unknown { references.find_imported(reference) } else { references.find(reference) } {
            Ok((id, _)) => playlist.tracks.push(id),
            Err(status) if content.skip_unknown => warnings.push(format!("left out: {}", status.message())),
            Err(status) => return Err(status),
        }
    }
    playlist.folders = content.folders.iter().map(|folder| folder.trim_matches('/').to_owned()).collect();
    if playlist.tracks.is_empty() && playlist.folders.is_empty() && playlist.selection == Selection::default() {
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

/// Replaces words such as `tomorrow` by their dates.
fn with_dates(mut settings: PlaylistSettings, clock: &Clock) -> Result<PlaylistSettings, InvalidValue> {
    for (field, text) in [("first_date", &mut settings.first_date), ("last_date", &mut settings.last_date)] {
        if let Some(text) = text.as_mut().filter(|text| !text.trim().is_empty()) {
            *text = clock.date(text).map_err(|error| error.in_field(field))?.to_string();
        }
    }
    Ok(settings)
}

/// Whether this content is the default, which nobody would miss.
fn is_whole_library<T>(tracks: &[T], folders: &[String]) -> bool {
    tracks.is_empty() && matches!(folders, [folder] if folder.trim_matches('/').is_empty())
}

/// Removes the content of a playlist that has steps, and returns the warnings. Only a request that gives an empty
/// content gives up tracks or folders.
fn empty_clock(playlist: &mut Playlist, content: Option<&PlaylistContent>) -> Result<Vec<String>, InvalidValue> {
    let is_empty = playlist.tracks.is_empty() && playlist.folders.is_empty();
    let has_own = !is_empty && !is_whole_library(&playlist.tracks, &playlist.folders);
    match content {
        Some(content) if !content.tracks.is_empty() || !content.folders.is_empty() => {
            let error = invalid!("a clock has no tracks or folders of its own; give them to one of its steps");
            return Err(error.in_field("clock"));
        }
        None if has_own => {
            let error =
                invalid!("a clock would lose this playlist's tracks and folders; create another playlist for it");
            let advice = Action::CreatePlaylist.with("NAME --clock PLAYLIST,PLAYLIST");
            return Err(error.in_field("clock").with_advice(advice));
        }
        _ => {}
    }
    playlist.tracks.clear();
    playlist.folders.clear();
    Ok(Vec::from_iter(has_own.then(|| "it is now a clock, and no longer has its own tracks and folders".into())))
}

/// The playlist with another owner. Fails if a mount or a clock would lose the playlist, or if it would lose tracks.
fn given(
    catalog: &Catalog,
    (name, old): NamedPlaylist<'_>,
    owner: Option<MountName>,
    now_ms: u64,
) -> Result<Playlist, Status> {
    let (library, new) = (&catalog.library, Playlist { mount: owner, ..old.clone() });
    if let Some(owner) = &new.mount {
        if playlist_users::users(catalog).get(name).is_some_and(|users| users.iter().any(|user| *user != owner)) {
            return Err(failure::conflict(format!("another mount plays {name}; take it off that mount first")));
        }
        if let Some((clock, _)) = clocks::listing(library, name).find(|(_, clock)| clock.mount != new.mount) {
            return Err(failure::conflict(format!("the clock {clock} lists {name}; give the clock to {owner} first")));
        }
    }
    let is_lost = |(_, track): &&(TrackId, &Track)| !track.is_usable_by(new.mount.as_ref());
    let lost = selected(library, old, false, now_ms).iter().filter(is_lost).count();
    if lost > 0 {
        let tracks = plural(lost, "track");
        return Err(failure::conflict(format!("{name} would lose {tracks} of its present mount; share those first")));
    }
    Ok(new)
}

/// The playlist that a request asks for, and the warnings about its content. The caller checks a clock's steps, which
/// other playlists of the same file may change.
pub(crate) fn wanted(
    visible: &Visible,
    request: &PutPlaylistRequest,
    seed: u32,
    clock: &Clock,
) -> Result<(Playlist, Vec<String>), Status> {
    let name: PlaylistName =
        request.name.parse().map_err(|error: InvalidValue| failure::invalid(error.in_field("name")))?;
    let mut playlist = if !request.create {
        find(visible, &request.name)?.1.clone()
    } else if let Some(name) =
        visible.catalog.library.playlists.keys().find(|it| folded(it.as_str()) == folded(name.as_str()))
    {
        return Err(failure::exists(
            invalid!("the playlist {name} exists; choose another name, or edit it").in_field("name"),
        ));
    } else {
        Playlist { mount: existing_owner(&visible.catalog, &request.mount)?, seed, ..Playlist::default() }
    };
    if let Some(mount) = &request.give_to {
        let owner = existing_owner(&visible.catalog, mount)?;
        playlist = given(&visible.catalog, (&name, &playlist), owner, clock.now_ms)?;
    }
    let (was_clock, had_selection) = (!playlist.clock.is_empty(), playlist.selection != Selection::default());
    let settings = with_dates(request.settings.clone().unwrap_or_default(), clock).map_err(failure::invalid)?;
    autoradio_settings::change(&mut playlist, &settings, &request.clear).map_err(failure::invalid)?;
    let has_selection = playlist.selection != Selection::default();
    let everything = PlaylistContent { folders: vec![String::new()], ..PlaylistContent::default() };
    let mut warnings = match request.content.as_ref() {
        content if !playlist.clock.is_empty() => {
            let content = content.filter(|it| was_clock || !is_whole_library(&it.tracks, &it.folders));
            empty_clock(&mut playlist, content).map_err(failure::invalid)?
        }
        Some(content) => fill(visible, &mut playlist, content)?,
        None if request.create => fill(visible, &mut playlist, &everything)?,
        None if was_clock && !has_selection => {
            let advice = Action::EditPlaylist.with(format!("{} FOLDER --clear clock", shell::quote(name.as_str())));
            return Err(failure::invalid(advise!(advice, "without its steps, {name} has no tracks; give it some")));
        }
        None => Vec::new(),
    };
    playlist.check().map_err(failure::invalid)?;
    if has_selection && playlist.folders.is_empty() {
        playlist.folders.push(String::new());
        if !playlist.tracks.is_empty() {
            warnings.push("its chosen tracks all play, and the selection adds tracks of the whole library".into());
        }
    }
    if had_selection && !has_selection && request.content.is_none() && playlist.folders.iter().any(String::is_empty) {
        warnings.push("without its selection, it has the whole library".into());
    }
    Ok((playlist, warnings))
}

pub(super) fn put(
    visible: &Visible,
    request: &PutPlaylistRequest,
    expected: &IfMatch,
    seed: u32,
    clock: &Clock,
) -> Result<(LibraryWrite, PutPlaylistReply), Status> {
    if !request.create {
        expected.check(&ETag::of_playlist(find(visible, &request.name)?.1))?;
    }
    let (playlist, mut warnings) = wanted(visible, request, seed, clock)?;
    let name: PlaylistName = request.name.parse().map_err(failure::invalid)?;
    let mut after = visible.clone();
    after.catalog.library.playlists.insert(name.clone(), Arc::new(playlist.clone()));
    clocks::check_steps(&after, &name, &playlist).map_err(failure::invalid)?;
    warnings.extend(playlist_warnings::warnings(&after.catalog.library, &playlist, clock));
    let info = Describer::new(&after.catalog, clock.now_ms).info(&name, &playlist);
    let old_owner = visible.catalog.library.playlists.get(&name).map(|it| it.mount.as_ref());
    let owner = common_owner(old_owner.into_iter().chain([playlist.mount.as_ref()]));
    let write = LibraryWrite::new(owner, visible.catalog.revision).playlist(&name, Some(&playlist));
    Ok((write, PutPlaylistReply { playlist: Some(info), warnings }))
}

/// Rejects the deletion of a playlist that a show, a clock or a mount lists.
pub(crate) fn check_unused(catalog: &Catalog, name: &PlaylistName) -> Result<(), Status> {
    for (mount, settings) in &catalog.mounts {
        if let Some(show) = settings.shows.iter().find(|show| show.playlist() == Some(name)) {
            let advice = Action::EditShow.on(mount).with(format!("{} --clear playlist", shell::quote(&show.name)));
            return Err(failure::conflict(advise!(
                advice,
                "the show {:?} on {mount} plays {name}; change its content first",
                show.name
            )));
        }
    }
    if let Some((clock, _)) = clocks::listing(&catalog.library, name).find(|(clock, _)| *clock != name) {
        let advice = clocks::change_steps(clock);
        return Err(failure::conflict(advise!(advice, "the clock {clock} lists {name}; remove that step first")));
    }
    if let Some((mount, _)) = catalog.mounts.iter().find(|(_, it)| it.playlist.iter().any(|it| it.name == *name)) {
        let advice = Action::EditMount.on(mount).with(format!("--remove-playlist {}", shell::quote(name.as_str())));
        return Err(failure::conflict(advise!(advice, "{mount} plays {name}; take it off the mount first")));
    }
    Ok(())
}

pub(super) fn delete(
    visible: &Visible,
    name: &str,
    expected: &IfMatch,
) -> Result<(LibraryWrite, PlaylistName), Status> {
    let (name, playlist) = find(visible, name)?;
    expected.check(&ETag::of_playlist(playlist))?;
    check_unused(&visible.catalog, &name)?;
    Ok((LibraryWrite::new(playlist.mount.clone(), visible.catalog.revision).playlist(&name, None), name))
}
