//! Lists of pieces that stand still: their station is off the air, and nobody has said so in them.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
};

use autoradio_policy::relay::MediaPlaylist;
use autoradio_text::redact;
use url::Url;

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
