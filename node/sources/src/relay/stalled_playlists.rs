//! Remembers HLS playlists that stopped updating without an end tag, because their station went off the air. It also
//! remembers where a stream changed its codec. A new connection must not replay the segments before either point.

use std::{
    collections::VecDeque,
    ops::Range,
    sync::{Arc, Mutex},
};

use autoradio_text::redact;
use url::Url;

use crate::relay::rules::{MediaPlaylist, Segment};

/// The maximum number of stalled playlists to remember. It exceeds the number of URLs that a relay can have.
const LISTS_MAX: usize = 32;
const UNPOISONED: &str = "the playlist lock is never poisoned";

/// A playlist's URL without its query, and its last segment's number and URL. The segment's URL is needed because some
/// servers number every playlist from zero.
type PlaylistEnd = (String, (u64, Location));
/// See [`Segment::location`].
type Location = (String, Option<Range<u64>>);

/// The HLS playlists that stalled: their last segment was played, and no new segment appeared. Clones share the state.
#[derive(Clone, Debug, Default)]
pub(super) struct StalledPlaylists {
    ends: Arc<Mutex<VecDeque<PlaylistEnd>>>,
    /// The first segment after the most recent change of codec.
    format_change: Arc<Mutex<Option<(u64, Location)>>>,
}

impl StalledPlaylists {
    /// Records that `segment` has another codec than the segment before it.
    pub(super) fn record_format_change(&self, segment: &Segment) {
        *self.format_change.lock().expect(UNPOISONED) = Some((segment.sequence, segment.location()));
    }

    /// Returns the segment that was recorded as a change of codec, unless it is before `earliest`. The record is used
    /// only once.
    pub(super) fn format_change<'a>(&self, list: &'a MediaPlaylist, earliest: &Segment) -> Option<&'a Segment> {
        let changed = self.format_change.lock().expect(UNPOISONED).clone()?;
        let segment = list.segments.iter().find(|it| (it.sequence, it.location()) == changed)?;
        *self.format_change.lock().expect(UNPOISONED) = None;
        Some(segment).filter(|segment| segment.sequence >= earliest.sequence)
    }

    /// Records that no segment followed this version of the playlist.
    pub(super) fn record(&self, url: &Url, list: &MediaPlaylist) {
        if let Some(end) = playlist_end(url, list) {
            add(&mut self.ends.lock().expect(UNPOISONED), end);
        }
    }

    /// Whether the playlist is unchanged since it was recorded. Opening it again would replay its last segments.
    pub(super) fn is_stalled(&self, url: &Url, list: &MediaPlaylist) -> bool {
        playlist_end(url, list).is_some_and(|end| self.ends.lock().expect(UNPOISONED).contains(&end))
    }

    /// Returns the first segment that has appeared since the playlist was recorded as stalled, ignoring segments before
    /// `earliest`. Returns `None` if the playlist was never recorded as stalled.
    pub(super) fn first_new<'a>(
        &self,
        url: &Url,
        list: &'a MediaPlaylist,
        earliest: &'a Segment,
    ) -> Option<&'a Segment> {
        let url = redact::bare_url(url.as_str());
        let (_, (_, noted)) = self.ends.lock().expect(UNPOISONED).iter().find(|(of, _)| *of == url)?.clone();
        let is_new = |segment: &&Segment| segment.location() != noted;
        // Compare segments by URL, because some servers number each playlist from zero.
        list.segments.iter().rev().take_while(|segment| segment.sequence >= earliest.sequence).take_while(is_new).last()
    }
}

fn add(all: &mut VecDeque<PlaylistEnd>, end: PlaylistEnd) {
    all.retain(|(of, _)| *of != end.0);
    all.push_back(end);
    let excess = all.len().saturating_sub(LISTS_MAX);
    all.drain(..excess);
}

fn playlist_end(url: &Url, list: &MediaPlaylist) -> Option<PlaylistEnd> {
    let last = list.segments.last()?;
    Some((redact::bare_url(url.as_str()), (last.sequence, last.location())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_segments_after_the_noted_one_are_new() {
        let url = Url::parse("http://a.example/x.m3u8").unwrap();
        let list = |numbers: std::ops::Range<u64>| {
            let segments: String = numbers.clone().map(|number| format!("#EXTINF:6,\n{number}.ts\n")).collect();
            MediaPlaylist::parse(&format!("#EXTM3U\n#EXT-X-MEDIA-SEQUENCE:{}\n{segments}", numbers.start), &url)
                .unwrap()
        };
        let lists = StalledPlaylists::default();
        let first_new = |list: MediaPlaylist| lists.first_new(&url, &list, &list.segments[1]).map(|it| it.sequence);
        assert_eq!(first_new(list(0..5)), None);
        lists.record(&url, &list(0..5));
        assert_eq!([list(0..5), list(2..7), list(20..25)].map(first_new), [None, Some(5), Some(21)]);
    }

    #[test]
    fn playlist_is_stalled_until_its_last_segment_changes() {
        let url = |text: &str| Url::parse(text).unwrap();
        let list = |first: u64| {
            let text = format!("#EXTM3U\n#EXT-X-MEDIA-SEQUENCE:{}\n#EXTINF:6,\n{first}.ts\n", first.min(8));
            MediaPlaylist::parse(&text, &url("http://a.example/")).unwrap()
        };
        let lists = StalledPlaylists::default();
        lists.record(&url("http://a.example/x.m3u8?token=1"), &list(7));
        let has = |text: &str, first| lists.is_stalled(&url(text), &list(first));
        assert!(has("http://a.example/x.m3u8?token=2", 7));
        assert!(!has("http://a.example/x.m3u8?token=2", 8) && !has("http://a.example/y.m3u8", 7));
        lists.record(&url("http://a.example/x.m3u8"), &list(8));
        assert!(
            has("http://a.example/x.m3u8", 8) && !has("http://a.example/x.m3u8", 9),
            "a different segment with the same number"
        );
        (0..100).for_each(|at| lists.record(&url(&format!("http://a.example/{at}")), &list(7)));
        assert_eq!(lists.ends.lock().unwrap().len(), LISTS_MAX);
    }
}
