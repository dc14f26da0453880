//! Searches and sorts the tracks, and lists their folders. This module does no IO.

use std::{cmp::Ordering, collections::BTreeMap};

use autoradio_machine::library::{Track, TrackId};
use autoradio_proto::{
    admin::{
        FolderInfo, ListFoldersReply, ListFoldersRequest, ListTracksReply, ListTracksRequest, TRACKS_PER_CALL_MAX,
        TrackInfo,
    },
    failure,
};
use autoradio_text::{invalid, unicode};
use prost::Message;
use tonic::Status;

use super::{Visible, parse_owner, playlists, tracks::info};

/// Each word of a search is compared with every track.
const SEARCH_WORDS_MAX: usize = 16;
/// The most folders in one reply.
const FOLDERS_MAX: usize = 10_000;
/// Half of what radioctl accepts.
const REPLY_BYTES_MAX: usize = 32_000_000;

/// The sort key of a track. Its path breaks ties.
type Key = (String, u64);

type KeyOf = fn(&Track) -> Key;

/// The orders, by their names in a request.
const ORDERS: [(&str, KeyOf); 8] = [
    ("path", |_| Key::default()),
    ("artist", |track| (unicode::fold(&track.tags.artist), 0)),
    ("title", |track| (unicode::fold(&track.tags.title), 0)),
    ("album", |track| (unicode::fold(&track.tags.album), track.tags.track_number.unwrap_or(0).into())),
    ("genre", |track| (unicode::fold(&track.tags.genre), 0)),
    ("year", |track| (String::new(), track.tags.year.unwrap_or(0).into())),
    ("length", |track| (String::new(), track.length_ms())),
    ("added", |track| (String::new(), track.added_ms)),
];

/// Whether the tags and the paths contain all the words, which are folded. `text` is a buffer.
fn has_words(track: &Track, words: &[String], text: &mut String) -> bool {
    text.clear();
    for part in track.tags.texts().into_iter().chain(track.paths.iter().map(String::as_str)) {
        // Folding is slow, and most of a name with an accent needs none.
        let mut rest = part;
        while !rest.is_ascii() {
            let start = rest.bytes().take_while(u8::is_ascii).count();
            let end = rest[start..].find(|c: char| c.is_ascii()).map_or(rest.len(), |length| start + length);
            text.extend([&rest[..start], &unicode::fold(&rest[start..end])]);
            rest = &rest[end..];
        }
        text.push_str(rest);
        text.push(' ');
    }
    text.make_ascii_lowercase();
    let year = track.tags.year;
    words.iter().all(|word| text.contains(word) || (year.is_some() && word.parse().ok() == year))
}

/// The tracks from `start` to before `end` in an order. Only those are sorted.
fn sorted_page<'a>(
    found: &[(TrackId, &'a Track)],
    sort: &str,
    start: usize,
    end: usize,
) -> Result<Vec<(TrackId, &'a Track)>, Status> {
    let name = if sort.is_empty() { "path" } else { sort.strip_prefix('-').unwrap_or(sort) };
    let Some((_, key)) = ORDERS.iter().find(|(known, _)| *known == name) else {
        let names = ORDERS.map(|(name, _)| name).join(", ");
        return Err(failure::invalid(invalid!("cannot sort by {sort:?}; use one of {names}").in_field("sort")));
    };
    if start >= end {
        return Ok(Vec::new());
    }
    // The path is fetched once, because following a track's pointers in each comparison would take most of the time.
    let mut keyed = Vec::from_iter(found.iter().map(|(id, track)| (key(track), track.path(), *id, *track)));
    let order = |a: &(Key, &str, TrackId, &Track), b: &(Key, &str, TrackId, &Track)| -> Ordering {
        let order = a.0.cmp(&b.0).then_with(|| Track::compare_paths(a.1, b.1)).then(a.2.cmp(&b.2));
        if sort.starts_with('-') { order.reverse() } else { order }
    };
    keyed.select_nth_unstable_by(end - 1, order);
    keyed[..end].select_nth_unstable_by(start, order);
    keyed[start..end].sort_unstable_by(order);
    Ok(keyed[start..end].iter().map(|(_, _, id, track)| (*id, *track)).collect())
}

pub(super) fn tracks(visible: &Visible, request: &ListTracksRequest, now_ms: u64) -> Result<ListTracksReply, Status> {
    let (library, references) = (&visible.catalog.library, visible.references());
    let words: Vec<_> = request.search.split_whitespace().map(unicode::fold).collect();
    let limit = if request.limit == 0 { TRACKS_PER_CALL_MAX } else { request.limit as usize };
    if words.len() > SEARCH_WORDS_MAX || limit.max(request.tracks.len()) > TRACKS_PER_CALL_MAX {
        let limits = format!("{SEARCH_WORDS_MAX} words, and list at most {TRACKS_PER_CALL_MAX} tracks at a time");
        return Err(failure::invalid(format!("search for at most {limits}")));
    }
    let owner = request.mount.as_deref().map(parse_owner).transpose()?;
    let chosen = request.tracks.iter().map(|it| references.find(it)).collect::<Result<BTreeMap<_, _>, _>>()?;
    let mut found = match request.playlist.as_str() {
        "" if !chosen.is_empty() => chosen.iter().map(|(id, track)| (*id, *track)).collect(),
        "" => library.tracks.iter().map(|(id, track)| (*id, &**track)).collect(),
        name => playlists::selected(library, playlists::find(visible, name)?.1, true, now_ms),
    };
    let (folder, mut text) = (request.folder.trim_matches('/'), String::new());
    let (mut total_bytes, mut total_length_ms) = (0, 0);
    found.retain(|(id, track)| {
        let is_found = visible.shows(track.mount.as_ref())
            && owner.as_ref().is_none_or(|owner| *owner == track.mount)
            && (chosen.is_empty() || chosen.contains_key(id))
            && (folder.is_empty() || track.path_in(folder).is_some())
            && (words.is_empty() || has_words(track, &words, &mut text));
        if is_found {
            total_bytes += track.bytes;
            total_length_ms += track.length_ms();
        }
        is_found
    });
    let start = request.offset as usize;
    let end = if request.fills_reply { found.len() } else { start.saturating_add(limit).min(found.len()) };
    let page = if request.playlist.is_empty() || !request.sort.is_empty() {
        sorted_page(&found, &request.sort, start, end)?
    } else {
        found.get(start..end).unwrap_or_default().to_vec()
    };
    let mut bytes = 0;
    let fits = |track: &TrackInfo| {
        bytes += track.encoded_len();
        bytes <= REPLY_BYTES_MAX
    };
    Ok(ListTracksReply {
        tracks: page.into_iter().map(|(id, track)| info(id, track)).take_while(fits).collect(),
        total: u32::try_from(found.len()).unwrap_or(u32::MAX),
        total_bytes,
        total_length_ms,
    })
}

pub(super) fn folders(visible: &Visible, request: &ListFoldersRequest) -> Result<ListFoldersReply, Status> {
    let (owner, parent) = (request.mount.as_deref().map(parse_owner).transpose()?, request.folder.trim_matches('/'));
    // For each name: the number of tracks, whether it has subfolders, and the last track that was counted.
    let mut found = BTreeMap::<_, (u32, bool, Option<TrackId>)>::new();
    for (id, track) in visible.tracks().filter(|(_, track)| owner.as_ref().is_none_or(|owner| *owner == track.mount)) {
        for (name, rest) in track.paths.iter().filter_map(|path| Track::path_below(path, parent)?.split_once('/')) {
            let (tracks, has_subfolders, last) = found.entry(unicode::composed(name)).or_default();
            *tracks += u32::from(last.replace(id) != Some(id));
            *has_subfolders |= rest.contains('/');
        }
    }
    let (total, mut found) = (u32::try_from(found.len()).unwrap_or(u32::MAX), Vec::from_iter(found));
    found.sort_by(|a, b| Track::compare_paths(&a.0, &b.0));
    let folders = found.into_iter().take(FOLDERS_MAX).map(|(name, (tracks, has_subfolders, _))| {
        let path = if parent.is_empty() { name.into() } else { format!("{parent}/{name}") };
        FolderInfo { path, tracks, has_subfolders }
    });
    Ok(ListFoldersReply { folders: folders.collect(), total })
}
