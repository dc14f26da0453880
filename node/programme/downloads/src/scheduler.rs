//! The leader's task: starts the checks that are due, follows the tracks, and warns before a stale one is due on air.
//!
//! It keeps its timers only in memory. A new leader checks every download at once, which makes up for missed checks.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_files::Notice;
use autoradio_machine::{
    Catalog, UniqueId,
    library::{Download, LibraryWrite},
};
use autoradio_runtime::{aligned, problems::Scope};
use autoradio_text::Action;
use autoradio_timetable::time_zone;
use futures_util::{FutureExt, future::BoxFuture};
use jiff::tz::TimeZone;

use crate::{
    Downloads, Freshness, Outcome,
    check::with_expiry,
    freshness, has_same_source,
    rules::{
        air_times::air_times,
        schedule::{LEAD_MS, Timer},
    },
};

const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// The delay before the first check of a new or changed download. The node that changed it usually checks at once.
const CHANGE_DELAY_MS: u64 = 60_000;

/// What the leader keeps for one download.
struct Watch {
    download: Arc<Download>,
    timer: Timer,
    check: Option<BoxFuture<'static, Outcome>>,
    warning: Notice,
}

pub(crate) async fn run(downloads: &Downloads) {
    let context = downloads.0.library.context();
    let (mut watches, mut was_leader) = (BTreeMap::new(), false);
    loop {
        aligned::sleep(POLL_INTERVAL).await;
        let (catalog, is_leader) = (context.raft.catalog(), context.raft.is_leader());
        let delay_ms = if std::mem::replace(&mut was_leader, is_leader) { CHANGE_DELAY_MS } else { 0 };
        downloads.0.running.with(|running| running.retain(|id, _| catalog.library.downloads.contains_key(id)));
        if !is_leader || catalog.library.downloads.is_empty() {
            watches.clear();
            continue;
        }
        // Each check then reports the unknown time zone.
        let zone = time_zone(&context.raft.settings().zone()).await.unwrap_or(TimeZone::UTC);
        let (now_ms, mut earlier) = (context.clock.now_ms(), std::mem::take(&mut watches));
        let has_mount = |it: &Download| it.mount.as_ref().is_none_or(|mount| catalog.mounts.contains_key(mount));
        for (id, download) in catalog.library.downloads.iter().filter(|(_, it)| has_mount(it)) {
            let known = earlier.remove(id).filter(|watch: &Watch| has_same_source(&watch.download, download));
            let mut watch = known.unwrap_or_else(|| Watch {
                download: download.clone(),
                timer: Timer::new(now_ms + delay_ms),
                check: None,
                warning: Notice::default(),
            });
            watch.download = download.clone();
            watch.check_if_due(downloads, *id, &catalog, &zone, now_ms);
            watch.warning.set_scoped(&context.problems, warning(&catalog, download, &zone, now_ms));
            watches.insert(*id, watch);
        }
        let unchanged = LibraryWrite::new(None, catalog.revision);
        if follow_tracks(unchanged.clone(), &catalog) != unchanged
            && let Err(error) = downloads.0.library.write_index(&|write, now| Ok(follow_tracks(write, now))).await
        {
            tracing::debug!(%error, "cannot update the downloads of changed tracks");
        }
    }
}

impl Watch {
    fn check_if_due(&mut self, downloads: &Downloads, id: UniqueId, catalog: &Catalog, zone: &TimeZone, now_ms: u64) {
        if let Some(check) = &mut self.check {
            let Some(outcome) = check.now_or_never() else { return };
            self.timer.end(outcome.is_ok(), now_ms);
            self.check = None;
        }
        let download = &*self.download;
        let soon = Vec::from_iter(air_times(catalog, download, zone, &(now_ms..now_ms + LEAD_MS + 1)).into_keys());
        let expires_ms = catalog.library.fetched_track(download).map_or(0, |(_, track)| download.expires_ms(track));
        if self.timer.is_due(download, &soon, expires_ms, zone, now_ms) {
            self.timer.begin(now_ms);
            self.check = Some(downloads.check(id, download, crate::Scope::Changes));
        }
    }
}

fn warning(catalog: &Catalog, download: &Download, zone: &TimeZone, now_ms: u64) -> Option<(Scope, String)> {
    let Freshness::StaleAtAirTime(airing) = freshness(catalog, download, zone, now_ms) else { return None };
    let mount = airing.mounts.first()?;
    let text = format!("{:?} will be skipped on {mount}: {}{}", download.path, airing.cause, Action::ListDownloads);
    Some((Scope::Mount(mount.clone()), text))
}

/// Gives each download the place of its track, and each track its expiry. People can move, replace and restore tracks.
fn follow_tracks(mut write: LibraryWrite, catalog: &Catalog) -> LibraryWrite {
    for (id, download) in &catalog.library.downloads {
        let Some((_, track)) = catalog.library.fetched_track(download).filter(|_| write.has_room()) else { continue };
        let path = if track.has_path(&download.path) { &download.path } else { track.path() };
        if track.mount != download.mount || path != download.path {
            let moved = Download { mount: track.mount.clone(), path: path.into(), ..Download::clone(download) };
            write = write.download(*id, Some(&moved));
        }
        write = with_expiry(write, catalog, download);
    }
    write
}

#[cfg(test)]
mod tests {
    use autoradio_machine::library::Track;

    use super::*;
    use crate::rules::example::{DOWNLOAD, NEWS, NOON_MS, news, station};

    #[test]
    fn download_follows_a_moved_track_and_limits_an_uploaded_file() {
        let (mut catalog, start) = (station(), LibraryWrite::new(None, 0));
        assert_eq!(follow_tracks(start.clone(), &catalog), start);

        let uploaded = Track { paths: vec!["World/news.mp3".into()], added_ms: NOON_MS, ..Track::default() };
        catalog.library.tracks.insert(NEWS, Arc::new(uploaded.clone()));
        let moved = Download { path: "World/news.mp3".into(), ..news() };
        let limited = Track { expires_ms: Some(NOON_MS + 7_200_000), ..uploaded };
        assert_eq!(
            follow_tracks(start.clone(), &catalog),
            start.download(DOWNLOAD, Some(&moved)).track(NEWS, &limited)
        );
    }
}
