//! A station with hourly news, for tests.

use std::sync::Arc;

use autoradio_machine::{
    Catalog, Mount, MountName, UniqueId,
    library::{Download, DownloadState, InsertRule, Playlist, Track, TrackId},
};

pub(crate) const MINUTE_MS: u64 = 60_000;
/// Tuesday, 5 January 2027, 12:00 UTC.
pub(crate) const NOON_MS: u64 = 1_799_150_400_000;
pub(crate) const DOWNLOAD: UniqueId = UniqueId(1);
pub(crate) const NEWS: TrackId = TrackId(2);

pub(crate) fn live() -> MountName {
    "/live.mp3".parse().unwrap()
}

/// Its file was published at 11:50, and is stale from 13:50 on.
pub(crate) fn news() -> Download {
    let published_ms = NOON_MS - 10 * MINUTE_MS;
    Download {
        path: "News/latest.mp3".into(),
        url: "https://news.example/latest.mp3".into(),
        max_age_s: Some(7_200),
        state: DownloadState { track: Some(NEWS), sha256: "a".into(), published_ms, ..DownloadState::default() },
        ..Download::default()
    }
}

/// The folder of the news plays on the hour.
pub(crate) fn station() -> Catalog {
    let (mut catalog, expires_ms) = (Catalog::default(), Some(NOON_MS + 110 * MINUTE_MS));
    let track = Track { paths: vec![news().path], sha256: "a".into(), expires_ms, ..Track::default() };
    let insert =
        Playlist { folders: vec!["News".into()], insert: Some(InsertRule::AtMinute(0)), ..Playlist::default() };
    catalog.library.tracks.insert(NEWS, Arc::new(track));
    catalog.library.downloads.insert(DOWNLOAD, Arc::new(news()));
    catalog.library.playlists.insert("news".parse().unwrap(), Arc::new(insert));
    catalog.mounts.insert(live(), Arc::new(Mount { playlist: vec!["news".parse().unwrap()], ..Mount::default() }));
    catalog
}
