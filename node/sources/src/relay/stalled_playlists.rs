//! Lists of pieces that stand still: their station is off the air, and nobody has said so in them.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
};

use autoradio_text::redact;
use url::Url;

use crate::relay::rules::{MediaPlaylist, Segment};

/// More than a relay has URLs.
const LISTS_MAX: usize = 32;
const UNPOISONED: &str = "nothing panics while it holds the lists";

/// Where a list was, without what differs from one time to the next, and its last piece: some count from nothing in each list.
type Still = (String, (u64, String));

/// Lists whose last piece was heard, and after which none came. Clones are one.
#[derive(Clone, Debug, Default)]
pub(super) struct StillLists(Arc<Mutex<VecDeque<Still>>>);

impl StillLists {
    /// Notes that no more came after this list.
    pub(super) fn note(&self, url: &Url, list: &MediaPlaylist) {
        if let Some(still) = still(url, list) {
            add(&mut self.0.lock().expect(UNPOISONED), still);
        }
    }

    /// Whether the list is still what it was then. To begin with it again would bring its last pieces again, each time.
    pub(super) fn has(&self, url: &Url, list: &MediaPlaylist) -> bool {
        still(url, list).is_some_and(|still| self.0.lock().expect(UNPOISONED).contains(&still))
    }

    /// The first segment from `earliest` on that has appeared since the list was noted. `None` if it was never noted.
    pub(super) fn first_new<'a>(
        &self,
        url: &Url,
        list: &'a MediaPlaylist,
        earliest: &'a Segment,
    ) -> Option<&'a Segment> {
        let url = redact::bare_url(url.as_str());
        let (_, (_, noted)) = self.0.lock().expect(UNPOISONED).iter().find(|(of, _)| *of == url)?.clone();
        let is_new = |segment: &&Segment| redact::bare_url(segment.url.as_str()) != noted;
        // By URL, because some servers number each playlist from zero.
        list.segments.iter().rev().take_while(|segment| segment.sequence >= earliest.sequence).take_while(is_new).last()
    }
}

fn add(all: &mut VecDeque<Still>, still: Still) {
    all.retain(|(of, _)| *of != still.0);
    all.push_back(still);
    let excess = all.len().saturating_sub(LISTS_MAX);
    all.drain(..excess);
}

fn still(url: &Url, list: &MediaPlaylist) -> Option<Still> {
    let last = list.segments.last()?;
    Some((redact::bare_url(url.as_str()), (last.sequence, redact::bare_url(last.url.as_str()))))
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
        let lists = StillLists::default();
        let first_new = |list: MediaPlaylist| lists.first_new(&url, &list, &list.segments[1]).map(|it| it.sequence);
        assert_eq!(first_new(list(0..5)), None);
        lists.note(&url, &list(0..5));
        assert_eq!([list(0..5), list(2..7), list(20..25)].map(first_new), [None, Some(5), Some(21)]);
    }

    #[test]
    fn a_list_is_still_until_it_has_another_end() {
        let url = |text: &str| Url::parse(text).unwrap();
        let list = |first: u64| {
            let text = format!("#EXTM3U\n#EXT-X-MEDIA-SEQUENCE:{}\n#EXTINF:6,\n{first}.ts\n", first.min(8));
            MediaPlaylist::parse(&text, &url("http://a.example/")).unwrap()
        };
        let lists = StillLists::default();
        lists.note(&url("http://a.example/x.m3u8?token=1"), &list(7));
        let has = |text: &str, first| lists.has(&url(text), &list(first));
        assert!(has("http://a.example/x.m3u8?token=2", 7));
        assert!(!has("http://a.example/x.m3u8?token=2", 8) && !has("http://a.example/y.m3u8", 7));
        lists.note(&url("http://a.example/x.m3u8"), &list(8));
        assert!(
            has("http://a.example/x.m3u8", 8) && !has("http://a.example/x.m3u8", 9),
            "the same number, another piece"
        );
        (0..100).for_each(|at| lists.note(&url(&format!("http://a.example/{at}")), &list(7)));
        assert_eq!(lists.0.lock().unwrap().len(), LISTS_MAX);
    }
}
