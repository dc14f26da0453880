//! Removes what has expired from the bin, deletes discarded audio and unused keys, and trims the cache.

use std::{collections::BTreeSet, io, time::Duration};

use autoradio_files::{DataError, Notice, ObjectFiles, layout::day_of, rules::copies::Holder};
use autoradio_machine::{
    Command, Response,
    library::{AudioId, LibraryWrite},
};
use autoradio_runtime::aligned;
use tokio::task::spawn_blocking;

use crate::{Shared, bin, cache, file::group_of, kind::Tracks};

const INTERVAL: Duration = Duration::from_secs(30);
/// Deleted audio stays listed for this long, so that nodes that were down also delete it.
const LISTED_MS: u64 = 90 * 24 * 3_600_000;

pub(crate) async fn run(shared: &Shared) {
    let (mut notice, mut gone_from_archive) = (Notice::default(), BTreeSet::new());
    if let Err(error) = shared.work_folder().await {
        tracing::debug!(%error, "cannot delete the temporary files of an earlier process");
    }
    loop {
        aligned::sleep(INTERVAL).await;
        shared.jobs.with(|jobs| jobs.retain(|_, job| !job.is_abandoned()));
        let emptied = expire_bin(shared).await;
        let swept = sweep(shared, &mut gone_from_archive).await;
        let failure = emptied.and(swept).and(forget_old_keys(shared).await).err();
        notice.set(&shared.files.ctx.problems, failure.map(|error| format!("cannot delete unused tracks: {error}")));
    }
}

/// Removes the expired entries of the bin. A round that meets another write leaves the rest to the next one.
async fn expire_bin(shared: &Shared) -> Result<(), DataError> {
    let (raft, guard) = (&shared.files.ctx.raft, &shared.files.ctx.guard);
    if !raft.is_leader() || raft.with_catalog(|catalog| catalog.bin.entries.is_empty()) || raft.barrier().await.is_err()
    {
        return Ok(());
    }
    let ((subject, rule), now_ms) = (bin::rule(&raft.settings()), guard.time().limits.trusted_ms);
    let limit_ms =
        now_ms.checked_sub(rule.keep_s.saturating_mul(1_000)).filter(|_| guard.hold(&subject, &rule).is_none());
    loop {
        let catalog = raft.catalog();
        let next = move || bin::next_removal(&catalog, &bin::expired(&catalog, limit_ms), now_ms);
        let Some(write) = spawn_blocking(next).await.map_err(io::Error::other)? else { return Ok(()) };
        let proposed = raft.propose(Command::Bin(Box::new(write))).await;
        let response = proposed.map_err(|error| DataError::Blocked(error.to_string()))?.response;
        if !matches!(response, Response::Txn { succeeded: true, .. }) {
            return Ok(());
        }
    }
}

async fn sweep(shared: &Shared, gone_from_archive: &mut BTreeSet<AudioId>) -> Result<(), DataError> {
    let (files, raft, cache) = (&shared.files, &shared.files.ctx.raft, shared.cache.clone());
    let limit_bytes = raft.settings().library_cache_bytes.unwrap_or(cache::DEFAULT_BYTES);
    files.on_disk(move |_| cache.trim(limit_bytes)).await?;
    let (partial_files, catalog) = (shared.partial_files.clone(), raft.catalog());
    files.on_disk(move |_| partial_files.trim(&catalog)).await?;
    // A node that lags may not know that a track was restored.
    if raft.with_catalog(|catalog| catalog.library.discarded.is_empty()) || raft.barrier().await.is_err() {
        return Ok(());
    }
    let (catalog, now_ms, summary) = (raft.catalog(), files.ctx.guard.time().limits.trusted_ms, files.summary());
    let expired: BTreeSet<_> =
        catalog.library.discarded.iter().filter(|(_, ms)| **ms <= now_ms).map(|it| *it.0).collect();
    let folder_of = |audio: &AudioId| (group_of(audio.track), day_of(audio.added_ms));
    for (group, day) in expired.iter().map(folder_of).collect::<BTreeSet<_>>() {
        if summary.get(&group).is_some_and(|days| days.contains_key(&day)) {
            let own = files.list(Holder::Node(files.me()), &group, day..=day).await?;
            for file in own.into_iter().map(|it| it.file).filter(|file| expired.contains(&file.audio)) {
                let group = group.clone();
                files.on_disk(move |folder| folder.delete(&group, &file)).await?;
            }
        }
    }
    if !raft.is_leader() {
        return Ok(());
    }
    if let Some(bucket) = files.writable_archive().await? {
        let archive = ObjectFiles::<Tracks>::new(&bucket);
        for (group, day) in expired.difference(gone_from_archive).map(folder_of).collect::<BTreeSet<_>>() {
            for file in archive.files_of(&group, day).await?.iter().filter(|file| expired.contains(&file.audio)) {
                archive.delete(&group, file).await?;
            }
        }
        *gone_from_archive = expired;
    }
    Ok(())
}

/// Deletes the edits of queues that no longer exist, and the entries of audio that was deleted long ago.
async fn forget_old_keys(shared: &Shared) -> Result<(), DataError> {
    let (raft, now_ms) = (&shared.files.ctx.raft, shared.files.ctx.guard.time().limits.trusted_ms);
    let catalog = raft.catalog();
    let (start, count) = (LibraryWrite::new(None, catalog.revision), LibraryWrite::ENTRIES_MAX / 2);
    let old = catalog.library.discarded.iter().filter(|(_, from_ms)| from_ms.saturating_add(LISTED_MS) < now_ms);
    let unused =
        catalog.library.queues.keys().filter(|name| catalog.mounts.get(*name).is_none_or(|it| !it.has_playout()));
    let write = old.take(count).fold(start.clone(), |write, (audio, _)| write.discard(*audio, None));
    let write = unused.take(count).fold(write, |write, name| write.queue(name, None));
    if write != start && raft.is_leader() {
        raft.propose(Command::Library(write)).await.map_err(|error| DataError::Blocked(error.to_string()))?;
    }
    Ok(())
}
