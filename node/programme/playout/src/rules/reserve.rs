//! A mount's reserve: songs that are already encoded, and play if the programme runs out.
//!
//! The reserve costs no encoding. It refers to the segments of earlier programmes, and keeps their files.

use std::{collections::BTreeSet, ops::Range, time::Duration};

use autoradio_machine::library::{Library, PlaylistName, TrackId};
use autoradio_placement::seeded_hash::mix;
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use super::{Entry, OutputFormat, Programme, Segment, programme::Content};

/// The reserve keeps this much music. That takes 29 MB at 128 kbit/s.
const LENGTH: Duration = Duration::from_secs(30 * 60);
/// Limits the work for a library of very short tracks.
const EXCERPTS_MAX: usize = 200;
/// A longer track is not played to its end once the programme is ready again.
const SONG_MAX: Duration = Duration::from_secs(10 * 60);
/// A shorter excerpt is not worth its joint.
const EXCERPT_MIN: Duration = Duration::from_secs(2);

/// The frames of one segment that belong to one song alone. Its overlaps are left out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Excerpt {
    pub segment: u64,
    /// The indices of the frames in the segment's file.
    pub frames: Range<u64>,
    /// The frames of the song before the excerpt.
    pub elapsed: u64,
    pub entry_id: u64,
    pub track: TrackId,
    /// Identifies the track's audio. Release 1.0.0 did not store it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub added_ms: Option<u64>,
    pub playlist: Option<PlaylistName>,
    pub title: Title,
    /// The song's length, in samples.
    pub length: u64,
}

impl Excerpt {
    fn new(format: OutputFormat, segment: &Segment, entry: &Entry) -> Option<Self> {
        let size = format.frame_samples();
        let first = (entry.start + entry.fade_in).div_ceil(size).max(segment.start);
        let end = (entry.ending() / size).min(segment.end);
        (end >= first + format.frames(EXCERPT_MIN)).then(|| Self {
            segment: segment.id,
            frames: first - segment.start..end - segment.start,
            elapsed: first - entry.start / size,
            entry_id: entry.id,
            track: entry.track,
            added_ms: Some(entry.added_ms),
            playlist: entry.playlist.clone(),
            title: entry.title.clone(),
            length: entry.length,
        })
    }

    /// Identifies the excerpt in the progress marks of the mount's log.
    pub(crate) fn id(&self) -> u64 {
        mix(self.segment ^ mix(self.frames.start))
    }

    fn count(&self) -> u64 {
        self.frames.end - self.frames.start
    }

    /// Whether both have some of the same audio, because their entry was planned twice.
    fn overlaps(&self, other: &Self) -> bool {
        self.entry_id == other.entry_id
            && self.elapsed < other.elapsed + other.count()
            && other.elapsed < self.elapsed + self.count()
    }
}

/// The songs that may be in a reserve.
pub(crate) struct Selection<'a> {
    pub library: &'a Library,
    /// The entries that were skipped or removed from the queue.
    pub dropped: &'a [u64],
    /// Whether the tracks of shows' playlists count, because the mount has no other music.
    pub includes_shows: bool,
}

impl Selection<'_> {
    /// Whether the track has neither been deleted nor got other audio.
    fn has_audio(&self, id: TrackId, added_ms: Option<u64>) -> bool {
        self.library.tracks.get(&id).is_some_and(|track| added_ms.is_none_or(|ms| ms == track.added_ms))
    }

    /// Jingles and shows belong to their times.
    fn admits(&self, entry: &Entry) -> bool {
        let is_music = match entry.placement.content {
            None => !entry.is_jingle && entry.placement.run_up_to_ms.is_none(),
            Some(Content::Playlist(_)) => self.includes_shows && !entry.is_jingle,
            Some(Content::File(_)) => false,
        };
        is_music && self.has_audio(entry.track, Some(entry.added_ms)) && !self.dropped.contains(&entry.id)
    }
}

/// The frame of a reserve that plays next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Cursor {
    excerpt: u64,
    frame: u64,
    is_within_song: bool,
}

/// The excerpts, oldest first. They play in a loop. Nodes store the reserve as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Reserve {
    format: Option<OutputFormat>,
    excerpts: Vec<Excerpt>,
    #[serde(skip)]
    cursor: Option<Cursor>,
}

impl Reserve {
    /// Adds the programme's new segments, and removes the oldest and the unwanted excerpts. Returns whether that has
    /// changed anything.
    pub(crate) fn update(&mut self, programme: &Programme, on_disk: &BTreeSet<u64>, selection: &Selection<'_>) -> bool {
        let (format, before) = (programme.format, Vec::from_iter(self.excerpts.iter().map(Excerpt::id)));
        if self.format.replace(format) != Some(format) {
            self.excerpts.clear();
        }
        let known = BTreeSet::from_iter(self.segments());
        for segment in programme.segments.iter().filter(|it| on_disk.contains(&it.id) && !known.contains(&it.id)) {
            let songs = programme.entries.iter().filter(|entry| selection.admits(entry));
            songs.filter_map(|entry| Excerpt::new(format, segment, entry)).for_each(|excerpt| self.add(excerpt));
        }
        self.excerpts.retain(|it| on_disk.contains(&it.segment) && selection.has_audio(it.track, it.added_ms));
        // A skipped song is better than silence.
        if self.excerpts.iter().any(|it| !selection.dropped.contains(&it.entry_id)) {
            self.excerpts.retain(|it| !selection.dropped.contains(&it.entry_id));
        }
        self.drop_oldest(programme);
        !self.excerpts.iter().map(Excerpt::id).eq(before)
    }

    fn add(&mut self, new: Excerpt) {
        // The song that is playing from the reserve must reach its end.
        if self.song_on_air() == Some(new.entry_id) {
            return;
        }
        self.excerpts.retain(|old| !old.overlaps(&new));
        let is_later_part = |old: &Excerpt| old.entry_id == new.entry_id && old.elapsed > new.elapsed;
        let after_earlier_part = self.excerpts.iter().rposition(|old| old.entry_id == new.entry_id).map(|at| at + 1);
        let at = self.excerpts.iter().position(is_later_part).or(after_earlier_part);
        self.excerpts.insert(at.unwrap_or(self.excerpts.len()), new);
    }

    /// Removes whole songs. Those of the programme stay, because the next update would add them again.
    fn drop_oldest(&mut self, programme: &Programme) {
        let on_air = self.song_on_air();
        let is_free = |id: &u64| Some(*id) != on_air && programme.entries.iter().all(|entry| entry.id != *id);
        while (self.excerpts.len() > EXCERPTS_MAX
            || self.excerpts.iter().map(Excerpt::count).sum::<u64>() > programme.format.frames(LENGTH))
            && let Some(oldest) = self.excerpts.iter().map(|it| it.entry_id).find(is_free)
        {
            self.excerpts.retain(|it| it.entry_id != oldest);
        }
        // A single track may be many hours long.
        while self.excerpts.iter().map(Excerpt::count).sum::<u64>() > 2 * programme.format.frames(LENGTH)
            && programme.segments.iter().all(|segment| segment.id != self.excerpts[0].segment)
        {
            self.excerpts.remove(0);
        }
    }

    /// The segments whose files the reserve needs.
    pub(crate) fn segments(&self) -> impl Iterator<Item = u64> {
        self.excerpts.iter().map(|excerpt| excerpt.segment)
    }

    /// The segments of at least the next `frames` frames.
    pub(crate) fn next_segments(&self, frames: u64) -> Vec<u64> {
        let (at, mut counted) = (self.place().map_or(0, |(at, _)| at), 0);
        let mut excerpts = self.excerpts[at..].iter().chain(&self.excerpts[..at]);
        // The current excerpt may be nearly over, so it does not count.
        let current = excerpts.next();
        let later = excerpts.take_while(|it| {
            counted += it.count();
            counted - it.count() < frames
        });
        current.into_iter().chain(later).map(|excerpt| excerpt.segment).collect()
    }

    /// The index of the cursor's excerpt, unless that has been removed.
    fn place(&self) -> Option<(usize, Cursor)> {
        let cursor = self.cursor?;
        Some((self.excerpts.iter().position(|it| it.id() == cursor.excerpt)?, cursor))
    }

    fn song_on_air(&self) -> Option<u64> {
        self.place().filter(|(_, cursor)| cursor.is_within_song).map(|(at, _)| self.excerpts[at].entry_id)
    }

    /// Whether the next frame continues a song that should play to its end.
    pub(crate) fn is_within_song(&self) -> bool {
        let is_song =
            |at: usize| self.format.is_some_and(|format| self.excerpts[at].length <= format.samples(SONG_MAX));
        self.place().is_some_and(|(at, cursor)| cursor.is_within_song && is_song(at))
    }

    /// The frame that plays next, as an index in its excerpt's segment. `None` if there is no audio in this format.
    pub(crate) fn next(&self, format: OutputFormat) -> Option<(&Excerpt, u64)> {
        let first = self.excerpts.first().filter(|_| self.format == Some(format))?;
        Some(self.place().map_or((first, first.frames.start), |(at, cursor)| (&self.excerpts[at], cursor.frame)))
    }

    /// Continues with a frame of an excerpt, or after that excerpt if the frame is beyond it. Returns false if the
    /// reserve has no such excerpt.
    pub(crate) fn seek(&mut self, excerpt: u64, frame: u64) -> bool {
        let Some(at) = self.excerpts.iter().position(|it| it.id() == excerpt) else { return false };
        let (current, next) = (&self.excerpts[at], &self.excerpts[(at + 1) % self.excerpts.len()]);
        self.cursor = Some(match current.frames.contains(&frame) {
            true => Cursor { excerpt, frame, is_within_song: true },
            false => Cursor {
                excerpt: next.id(),
                frame: next.frames.start,
                is_within_song: next.entry_id == current.entry_id && next.elapsed > current.elapsed,
            },
        });
        true
    }

    /// Passes over the rest of an interrupted song, so that the reserve's next use begins with a new one.
    pub(crate) fn finish_song(&mut self) {
        while let Some((_, cursor)) = self.place().filter(|(_, cursor)| cursor.is_within_song) {
            self.seek(cursor.excerpt, u64::MAX);
        }
    }
}
