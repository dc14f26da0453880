//! Episodes that have no broadcast, and the details that any episode can have in a podcast feed.

use std::{ops::RangeInclusive, sync::Arc};

use autoradio_text::{InvalidValue, invalid};
use jiff::{ToSpan, civil::DateTime};

use super::{BroadcastKey, Episode};
use crate::{COVER_BYTES_MAX, Catalog, MountName, UniqueId};

impl Episode {
    /// The longest guid. Many hosts use a URL.
    pub const GUID_BYTES_MAX: usize = 500;
    /// The valid numbers of a season and of an episode.
    pub const NUMBERS: RangeInclusive<u32> = 1..=99_999;
    /// The end of the year 2200. The bound catches a time that was given in another unit.
    pub const PUBLISH_MS_MAX: u64 = 7_289_654_400_000;

    /// Whether it was uploaded instead of broadcast. It then stays until a person deletes it or its show.
    #[must_use]
    pub fn is_uploaded(&self) -> bool {
        self.upload_id.is_some()
    }

    /// Whether it waits for its publication time.
    #[must_use]
    pub fn is_scheduled(&self, now_ms: u64) -> bool {
        self.is_uploaded() && now_ms < self.aired_ms.start
    }

    /// The guid in force. `id` is as in [`BroadcastKey::episode_id`].
    #[must_use]
    pub fn guid_in(&self, show: UniqueId, id: &str) -> String {
        if self.guid.is_empty() { format!("{show}-{id}") } else { self.guid.clone() }
    }

    pub(super) fn check_details(&self) -> Result<(), InvalidValue> {
        if self.guid.len() > Self::GUID_BYTES_MAX || self.guid.contains(char::is_control) {
            let max = Self::GUID_BYTES_MAX;
            return Err(invalid!("the guid must be one line of at most {max} bytes").in_field("guid"));
        }
        if self.cover.as_ref().is_some_and(|cover| cover.track.bytes > COVER_BYTES_MAX as u64) {
            return Err(invalid!("the cover can have at most {} MiB", COVER_BYTES_MAX >> 20));
        }
        for (field, number) in [("season", self.season), ("number", self.number)] {
            if number.is_some_and(|number| !Self::NUMBERS.contains(&number)) {
                return Err(invalid!("the {field} must be 1 to {}", Self::NUMBERS.end()).in_field(field));
            }
        }
        if self.is_uploaded() && self.aired_ms.start > Self::PUBLISH_MS_MAX {
            return Err(invalid!("the publication time must be before the year 2201").in_field("publish_ms"));
        }
        Ok(())
    }
}

impl Catalog {
    /// The episode of a show that has this guid in its feed.
    #[must_use]
    pub fn episode_with_guid(
        &self,
        mount: &MountName,
        show: UniqueId,
        guid: &str,
    ) -> Option<(BroadcastKey, &Arc<Episode>)> {
        self.episodes(mount, show).into_iter().find(|(key, episode)| episode.guid_in(show, &key.episode_id()) == guid)
    }

    /// The episode that an upload has added.
    #[must_use]
    pub fn uploaded_episode(
        &self,
        mount: &MountName,
        show: UniqueId,
        upload_id: UniqueId,
    ) -> Option<(BroadcastKey, &Arc<Episode>)> {
        self.episodes(mount, show).into_iter().find(|(_, episode)| episode.upload_id == Some(upload_id))
    }

    /// A free key for an uploaded episode, from the local time of its publication on. No broadcast can get that key.
    /// An episode in the bin keeps its key, so that it can return.
    #[must_use]
    pub fn key_for_upload(&self, mount: &MountName, show: UniqueId, published: DateTime) -> Option<BroadcastKey> {
        let first = published.with().subsec_nanosecond(0).build().ok()?;
        let is_in_bin = |start| self.bin.episodes().any(|(_, it)| (it.key.show, it.key.regular_start) == (show, start));
        let is_free =
            |start: &DateTime| start.second() != 0 && self.episode(mount, show, *start).is_none() && !is_in_bin(*start);
        let regular_start = first.series(1.second()).find(is_free)?;
        Some(BroadcastKey { show, regular_start, mount: self.mount_id(mount) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::show::{Publishing, Show};

    /// Stored episodes must stay readable, so this text may only gain fields.
    const STORED: &str = concat!(
        r#"{"aired_ms":{"start":5000,"end":5000},"available_ms":1,"source":"upload","format":"mp3","#,
        r#""untrimmed":CLIP,"upload_id":"2a","guid":"https://old.test/?p=7","season":2,"number":14,"cover":CLIP}"#,
    );
    const CLIP: &str = concat!(
        r#"{"id":"1","track":{"paths":["a.png"],"bytes":9,"has_cover":false,"added_ms":1,"#,
        r#""levels":{"length_us":0,"start_us":0,"end_us":0,"loudness_cdb":null,"peak_cdb":0},"tags":TAGS}}"#,
    );

    fn stored() -> Episode {
        let tags = serde_json::to_string(&crate::library::TrackTags::default()).unwrap();
        serde_json::from_str(&STORED.replace("CLIP", &CLIP.replace("TAGS", &tags))).unwrap()
    }

    #[test]
    fn stored_upload_is_read() {
        let episode = stored();
        assert_eq!((episode.check(), episode.clips().count()), (Ok(()), 2));
        assert_eq!((episode.upload_id, episode.season, episode.number), (Some(UniqueId(42)), Some(2), Some(14)));
    }

    #[test]
    fn upload_is_public_from_its_time_on_and_is_found_by_its_guid() {
        let (mut catalog, mount) = (Catalog::default(), MountName::parse("/a").unwrap());
        let show = Show { publishing: Publishing { podcast: true, ..Publishing::default() }, ..Show::default() };
        let key = catalog.key_for_upload(&mount, show.id, "2020-03-01T12:00".parse().unwrap()).unwrap();
        catalog.library.episodes.insert(key, stored().into());
        let id_at = |now_ms| Some(catalog.public_episode_with_guid(&mount, &show, "https://old.test/?p=7", now_ms)?.id);
        assert_eq!(id_at(4_999), None);
        assert_eq!([5_000, Episode::PUBLISH_MS_MAX].map(id_at), ["20200301-120001"; 2].map(|id| Some(id.to_owned())));
        assert!(catalog.repeated(&mount, show.id, 4_999).is_none(), "a repeat does not play it early");
        assert!(catalog.repeated(&mount, show.id, 5_000).is_some());
    }

    #[test]
    fn uploads_of_one_minute_never_take_the_key_of_a_broadcast() {
        let (mut catalog, mount) = (Catalog::default(), MountName::parse("/a").unwrap());
        for _ in 0..130 {
            let key = catalog.key_for_upload(&mount, UniqueId(1), "1999-12-31T23:59:00.5".parse().unwrap()).unwrap();
            assert_eq!(key.to_string().parse(), Ok(key));
            assert!(key.regular_start.second() != 0 && catalog.library.episodes.insert(key, Arc::default()).is_none());
        }
        assert_eq!(BroadcastKey::start_of("20270105-200000"), None, "an id has one spelling");
    }
}
