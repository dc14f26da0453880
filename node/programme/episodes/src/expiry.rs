//! Moves expired episodes to the bin, and deletes expired uploads from the index. The library then deletes their audio.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_files::{DataError, Notice};
use autoradio_library::{Library, LibraryError, retention::collections};
use autoradio_machine::{Catalog, Level, Machine, library::LibraryWrite};
use autoradio_runtime::aligned;
use jiff::tz::TimeZone;

use crate::{
    index,
    rules::expiry::{Expired, expired},
};

const INTERVAL: Duration = Duration::from_secs(30);
/// An episode has up to three clips and an upload has one. All must fit into one command.
const ENTRIES_PER_WRITE: usize = LibraryWrite::ENTRIES_MAX / 6;
/// Every node searches all mounts for each episode that moves to the bin, while it applies the command.
const BINNED_PER_WRITE: usize = 25;

pub(crate) async fn run(library: &Library) {
    let (ctx, mut notice) = (library.context(), Notice::default());
    loop {
        aligned::sleep(INTERVAL).await;
        let is_empty = ctx.raft.with_catalog(|it| it.library.episodes.is_empty() && it.library.uploads.is_empty());
        let failure = if ctx.raft.is_leader() && !is_empty { sweep(library).await.err() } else { None };
        notice.set(&ctx.problems, failure.map(|error| format!("cannot delete expired episodes: {error}")));
    }
}

async fn sweep(library: &Library) -> Result<(), LibraryError> {
    let ctx = library.context();
    let zone = autoradio_timetable::time_zone(&ctx.raft.settings().zone()).await;
    let zone = zone.map_err(|error| DataError::Blocked(error.to_string()))?;
    // The bin takes the episode of a broadcast from this level on, and only in somebody's name.
    let has_bin = ctx.raft.read(Machine::level) >= Level::ELEVENTH;
    let station = Requester::trusted("the station", "expiry");
    let build = |catalog: &Catalog, write: LibraryWrite| {
        let (now_ms, mut all, mut binned) = (ctx.guard.time().limits.trusted_ms, Expired::default(), Vec::new());
        for collection in collections(catalog).iter().filter(|it| ctx.guard.hold(&it.subject(), &it.rule()).is_none()) {
            let found = expired(catalog, collection, &zone, now_ms);
            match collection.owner {
                Some(_) => binned.extend(found.episodes.into_iter().filter(|_| has_bin)),
                None => all.episodes.extend(found.episodes),
            }
            all.uploads.extend(found.uploads);
        }
        let write = binned.into_iter().take(BINNED_PER_WRITE).fold(write, LibraryWrite::move_episode_to_bin);
        let write = all.episodes.into_iter().take(ENTRIES_PER_WRITE).fold(write, |write, key| {
            write.episode(key, catalog.library.episodes.get(&key).map(Arc::as_ref), None, now_ms)
        });
        Ok(all.uploads.into_iter().take(ENTRIES_PER_WRITE).fold(write, |write, key| {
            write.upload(key, catalog.library.uploads.get(&key).map(Arc::as_ref), None, now_ms)
        }))
    };
    match index::write(&ctx.raft, (Some(&station), None), build).await {
        // The status reports a lost majority by itself.
        Err(LibraryError::Raft(error)) => tracing::debug!(%error, "expired episodes stay for now"),
        result => result?,
    }
    Ok(())
}

/// The number of episodes and uploads that have expired under the current settings and the given time.
#[must_use]
pub fn expired_count(catalog: &Catalog, zone: &TimeZone, now_ms: u64) -> usize {
    let found = collections(catalog).into_iter().map(|collection| expired(catalog, &collection, zone, now_ms));
    found.map(|it| it.episodes.len() + it.uploads.len()).sum()
}
