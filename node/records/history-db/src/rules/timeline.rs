//! Merges the parts of a play or a source session that different origins recorded, and drops the titles that a
//! stall or a failover showed for a moment.

use std::{collections::BTreeMap, ops::Range};

use super::{airings::Airing, calendar::MINUTE_MS};
use crate::record::{Source, Track, WriterId};

/// The longest gap within a play or a source session. It covers a lost heartbeat and a failover.
pub(crate) const MAX_GAP_MS: i64 = 60_000;
/// An overlap of up to this length with the next entry is clock skew, and is cut off. A longer overlap means that a
/// partitioned cluster had two origins.
pub(crate) const MAX_SKEW_MS: i64 = 3_000;
/// The number of a mount's latest entries that a part is compared with.
const RECENT: usize = 8;
/// A source that has reconnected sends its first title within this time.
const FIRST_TITLE_MS: i64 = 3_000;
/// A source that returns with an older title has corrected it after this time. Otherwise it plays that song again.
const MAX_STALE_MS: i64 = 10_000;
/// How long ago such a title may have ended. Every scan looks back further, so all scans agree.
const MAX_STALE_AGE_MS: i64 = 30 * MINUTE_MS;

/// The content of a timeline entry.
pub(crate) trait Subject {
    /// Shorter entries are dropped once they have ended.
    const MIN_LENGTH_MS: i64 = 0;

    /// Whether two adjacent parts are the same play or session.
    fn is_same(&self, other: &Self) -> bool;
    /// Whether it has an id of its own.
    fn is_identified(&self) -> bool {
        false
    }
    /// Takes over the details that a later part adds.
    fn absorb(&mut self, _later: &Self) {}
}

/// A source, with its DJ's id.
impl Subject for (Source, Option<u64>) {
    fn is_same(&self, other: &Self) -> bool {
        self == other
    }
}

/// A title on air.
pub(crate) struct Play {
    pub track: Track,
    /// The id that playout gave the play. A part without one continues any play with its title.
    pub id: Option<u64>,
    /// Empty if it is unknown.
    pub playlist: String,
}

impl Subject for Play {
    const MIN_LENGTH_MS: i64 = 1_000;

    fn is_same(&self, other: &Self) -> bool {
        let other_play = self.id.zip(other.id).is_some_and(|(own, other)| own != other);
        let (own, other) = (&self.track, &other.track);
        let other_recording = !own.isrc.is_empty() && !other.isrc.is_empty() && own.isrc != other.isrc;
        let same_name = !own.text.is_empty() || (own.artist == other.artist && own.title == other.title);
        own.text == other.text && same_name && !other_recording && !other_play
    }

    fn is_identified(&self) -> bool {
        self.id.is_some()
    }

    fn absorb(&mut self, later: &Self) {
        self.id = self.id.or(later.id);
        if self.playlist.is_empty() {
            self.playlist.clone_from(&later.playlist);
        }
        let (track, later) = (&mut self.track, &later.track);
        let fields = [&mut track.title, &mut track.artist, &mut track.album, &mut track.label, &mut track.isrc];
        for (own, new) in fields.into_iter().zip([&later.title, &later.artist, &later.album, &later.label, &later.isrc])
        {
            if !new.is_empty() {
                own.clone_from(new);
            }
        }
    }
}

pub(crate) struct Entry<T> {
    pub mount: String,
    pub start_ms: i64,
    pub end_ms: i64,
    pub open: bool,
    pub subject: T,
    /// The writer and the end of the entry's first part.
    pub first_part: (WriterId, i64),
    pub airing: Airing,
    /// The interruptions between its parts, in order.
    pub gaps: Vec<Range<i64>>,
}

impl<T> Entry<T> {
    /// The times between its interruptions.
    pub(crate) fn periods(&self) -> impl Iterator<Item = Range<i64>> {
        let starts = [self.start_ms].into_iter().chain(self.gaps.iter().map(|gap| gap.end));
        let ends = self.gaps.iter().map(|gap| gap.start).chain([self.end_ms]);
        starts.zip(ends).map(|(start_ms, end_ms)| start_ms..end_ms.min(self.end_ms)).filter(|period| !period.is_empty())
    }

    /// Whether the entry has ended without covering any time.
    pub(super) fn is_empty(&self) -> bool {
        self.end_ms <= self.start_ms && !self.open
    }

    /// Whether the entry began while the other source of `part` was on air, which means a partition.
    fn is_parallel_to(&self, part: &Self) -> bool {
        self.airing.source.is_some_and(|source| Some(source) != part.airing.source)
            && part.airing.since_ms.is_some_and(|since_ms| since_ms < self.start_ms)
            && !self.open
    }
}

/// An entry, with the state of its merging.
struct Merged<T> {
    entry: Entry<T>,
    /// Whether the entry was continued after later ones had begun.
    is_resumed: bool,
    /// Whether a source session began with this entry, and went back to an older title with it.
    is_repetition: bool,
    /// The entry's end before a part from the other side of a partition cut it. `separates` uses the cut end, so that
    /// a short play does not split the other side's play in two.
    uncut_end_ms: Option<i64>,
}

impl<T: Subject> Merged<T> {
    /// Whether the entry is too short to be real if it ends at `end_ms`.
    fn is_spurious(&self, end_ms: i64) -> bool {
        end_ms - self.entry.start_ms < if self.is_repetition { MAX_STALE_MS } else { T::MIN_LENGTH_MS }
    }

    /// Whether a part after this entry cannot continue one from before it. A fallback only interrupts a source's play,
    /// and a source only interrupts a fallback's.
    fn separates(&self, part: &Entry<T>) -> bool {
        !self.is_spurious(self.end_before(part.start_ms).unwrap_or(self.entry.end_ms))
            && self.entry.airing.is_fallback == part.airing.is_fallback
    }

    /// The entry's end if the next part starts at `start_ms`. `None` if they overlap for too long.
    fn end_before(&self, start_ms: i64) -> Option<i64> {
        let entry = &self.entry;
        (entry.start_ms < start_ms && entry.end_ms - start_ms <= MAX_SKEW_MS).then(|| entry.end_ms.min(start_ms))
    }

    fn end_at(&mut self, part: &Entry<T>) {
        let Some(end_ms) = self.end_before(part.start_ms) else { return };
        if self.entry.is_parallel_to(part) {
            self.uncut_end_ms = self.uncut_end_ms.max(Some(self.entry.end_ms));
        }
        (self.entry.end_ms, self.entry.open) = (end_ms, false);
    }

    /// The entry's end, including its overlap with the other side of a partition.
    fn full_end_ms(&self) -> i64 {
        self.uncut_end_ms.map_or(self.entry.end_ms, |end_ms| end_ms.max(self.entry.end_ms))
    }

    /// Returns the entry, unless it is too short.
    fn finish(self) -> Option<Entry<T>> {
        let end_ms = self.full_end_ms();
        (self.entry.open || !self.is_spurious(end_ms)).then_some(Entry { end_ms, ..self.entry })
    }
}

pub(crate) struct Timeline<T> {
    entries: Vec<Merged<T>>,
    /// The indexes of each mount's entries.
    mounts: BTreeMap<String, Vec<usize>>,
}

/// Whether the part is a fallback's, and a source was on air for more than a moment after the entry ended.
fn has_restarted<T>(part: &Entry<T>, entry: &Entry<T>) -> bool {
    part.airing.replaced_ms.is_some_and(|replaced_ms| replaced_ms >= entry.end_ms)
}

/// Whether the part is the next pass of a fallback's file. A file that resumes in its middle has no id.
fn is_next_pass<T: Subject>(part: &Entry<T>, entry: &Entry<T>) -> bool {
    let follows = part.airing.is_fallback && entry.airing.is_fallback && part.start_ms >= entry.end_ms - MAX_SKEW_MS;
    follows && part.subject.is_identified() && !entry.subject.is_identified()
}

/// Whether a part continues the entry at `index`, which is one of the `recent` ones.
fn continues<T: Subject>(entries: &[Merged<T>], recent: &[usize], index: usize, part: &Entry<T>) -> bool {
    let entry = &entries[index].entry;
    let gap_ms = part.start_ms - entries[index].full_end_ms();
    let is_separated = || {
        let mut others = recent.iter().map(|other| (*other, &entries[*other]));
        has_restarted(part, entry)
            || others.any(|(at, other)| {
                (at > index || (other.is_resumed && other.entry.end_ms > entry.end_ms)) && other.separates(part)
            })
    };
    entry.subject.is_same(&part.subject)
        && !is_next_pass(part, entry)
        && (gap_ms < 0 || (gap_ms <= MAX_GAP_MS && !is_separated()))
}

/// Whether a source begins a new session with a title that it had already replaced, or had before a long gap.
fn is_repetition<T: Subject>(entries: &[Merged<T>], recent: &[usize], part: &Entry<T>) -> bool {
    let peers = || recent.iter().map(|index| &entries[*index]).filter(|it| it.separates(part)).map(|it| &it.entry);
    let has_replaced = |last: &Entry<T>| {
        last.airing.source == part.airing.source
            && !has_restarted(part, last)
            && match part.start_ms - last.end_ms <= MAX_GAP_MS {
                true => !last.subject.is_same(&part.subject),
                false => !part.airing.is_fallback,
            }
    };
    part.airing.since_ms.is_some_and(|since_ms| part.start_ms - since_ms <= FIRST_TITLE_MS)
        && peers().max_by_key(|entry| entry.end_ms).is_some_and(has_replaced)
        && peers().any(|older| older.subject.is_same(&part.subject) && part.start_ms - older.end_ms <= MAX_STALE_AGE_MS)
}

impl<T: Subject> Timeline<T> {
    pub(crate) fn new() -> Self {
        Self { entries: Vec::new(), mounts: BTreeMap::new() }
    }

    /// Adds a part, and returns the entry that contains it. Parts must arrive in order of start time.
    pub(crate) fn push(&mut self, part: Entry<T>) -> Option<&Entry<T>> {
        if part.is_empty() {
            return None;
        }
        let indexes = self.mounts.entry(part.mount.clone()).or_default();
        let (recent, last) = (&indexes[indexes.len().saturating_sub(RECENT)..], indexes.last().copied());
        let continued = recent.iter().copied().rfind(|index| continues(&self.entries, recent, *index, &part));
        // A source that returns may show its former title for a moment. The song has not lasted through the gap.
        let follows_gap = continued.is_some_and(|index| part.start_ms - self.entries[index].entry.end_ms > MAX_SKEW_MS);
        if follows_gap && !part.open && part.end_ms - part.start_ms < T::MIN_LENGTH_MS {
            return None;
        }
        let is_repetition = continued.is_none() && is_repetition(&self.entries, recent, &part);
        // A part that overlaps its entry repeats what another origin has recorded, and ends no other entry.
        let follows_others = continued.is_none_or(|index| self.entries[index].full_end_ms() <= part.start_ms);
        for index in recent.iter().copied().filter(|index| follows_others && Some(*index) != continued) {
            if Some(index) == last || self.entries[index].is_resumed {
                self.entries[index].end_at(&part);
            }
        }
        let Some(index) = continued else {
            indexes.push(self.entries.len());
            self.entries.push(Merged { entry: part, is_resumed: false, is_repetition, uncut_end_ms: None });
            return self.entries.last().map(|merged| &merged.entry);
        };
        let gap = self.entries[index].full_end_ms()..part.start_ms;
        let Merged { entry, is_resumed, .. } = &mut self.entries[index];
        entry.gaps.extend(Some(gap).filter(|gap| gap.end - gap.start > T::MIN_LENGTH_MS));
        *is_resumed |= follows_others && continued != last;
        entry.subject.absorb(&part.subject);
        if part.end_ms >= entry.end_ms {
            (entry.end_ms, entry.open) = (part.end_ms, part.open);
        }
        Some(entry)
    }

    /// Whether the part, or a later one of its mount, can change an entry that started before `time_ms`.
    pub(crate) fn can_change_before(&self, part: &Entry<T>, time_ms: i64) -> bool {
        let recent = self.mounts.get(&part.mount).into_iter().flatten().rev().take(RECENT);
        recent
            .map(|index| &self.entries[*index])
            .any(|it| it.entry.start_ms < time_ms && part.start_ms <= it.full_end_ms() + MAX_GAP_MS)
    }

    pub(crate) fn count(&self) -> usize {
        self.entries.len()
    }

    /// Returns the merged entries in order of start time.
    pub(crate) fn finish(self) -> Vec<Entry<T>> {
        self.entries.into_iter().filter_map(Merged::finish).collect()
    }
}
