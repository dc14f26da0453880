//! Deletes this node's expired files, corrects the times of misdated ones, and warns of a disk that is filling up.

use autoradio_files::{DataError, Kind, Notice, Policy, disk::Summary};
use autoradio_machine::{MountName, UniqueId};

use super::forecast::{PendingSetting, approximately};
use crate::{
    disk::put,
    file_name::{FileInfo, days_around},
    format::Records,
    kind::Recorded,
    rules::{
        retention::Settings,
        space::{Growth, full_within},
    },
    shared::{Misdated, Shared},
};

/// With a working archive, a file stays on the nodes for at most two file lengths.
const ARCHIVE_DELAY_S: u64 = 1_200;
/// Maximum number of files deleted per mount and round, so that a round stays short.
const DELETIONS_MAX: usize = 200;

/// A file starts less than this before the write that creates it, because a mount log holds no older frames.
const BACKLOG_MS: u64 = 60_000;

pub(super) async fn run(shared: &Shared) {
    let (mut space, mut shortening, mut failure) = (Notice::default(), Notice::default(), Notice::default());
    loop {
        shared.next_round().await;
        let (summary, problems) = (shared.summary(), &shared.ctx.problems);
        let room_bytes = shared.metrics.files.room_bytes.get().unsigned_abs();
        space.set(problems, space_problem(shared, &summary, room_bytes));
        let pending = summary.iter().find_map(|(mount, days)| {
            let pending = PendingSetting::of(shared, mount)?;
            let files = days.values().flat_map(|day| day.notes.oldest.clone());
            pending.deletes_any(files).then(|| pending.problem(mount, "recordings"))
        });
        shortening.set_scoped(problems, pending);
        let mut result = Ok(());
        for misdated in shared.misdated.with(std::mem::take) {
            result = result.and(correct_times(shared, misdated).await);
        }
        // Another node may know of a longer retention time than this node has seen.
        for mount in summary.keys().filter(|_| shared.has_surveyed_all()) {
            result = result.and(expire(shared, &summary, mount).await);
        }
        let text = |error| format!("cannot maintain the recordings: {error}; check the disk of the data folder");
        failure.set(problems, result.err().map(text));
    }
}

fn bytes_of(summary: &Summary<FileInfo>, mount: &MountName) -> u64 {
    summary.get(mount).map_or(0, |days| days.values().map(|day| day.bytes).fold(0, u64::saturating_add))
}

async fn expire(shared: &Shared, summary: &Summary<FileInfo>, mount: &MountName) -> Result<(), DataError> {
    let (retention, limits) = (Recorded::policy(shared, mount), shared.ctx.guard.time().limits);
    let is_expired = |(id, (end_ms, keep_s)): (&UniqueId, &(u64, u64))| {
        retention.of(*id).expiry_ms(*end_ms, *keep_s) <= limits.trusted_ms
    };
    let days = summary.get(mount).into_iter().flatten().filter(|(_, day)| day.notes.oldest.iter().any(is_expired));
    let (days, mount, metrics): (Vec<_>, _, _) =
        (days.map(|(day, _)| *day).collect(), mount.clone(), shared.metrics.clone());
    if days.is_empty() {
        return Ok(());
    }
    let delete = shared.on_disk(move |store| {
        let mut expired = Vec::new();
        for day in days {
            let files = store.finished(&mount, day)?;
            expired.extend(files.into_iter().filter(|file| retention.expiry_ms(file) <= limits.trusted_ms));
            if expired.len() >= DELETIONS_MAX {
                break;
            }
        }
        if expired.iter().all(|file| retention.expiry_ms(file) >= limits.earliest_ms) {
            for file in expired.iter().take(DELETIONS_MAX) {
                store.delete(&mount, file)?;
                metrics.expired_files.inc();
            }
        }
        Ok::<_, DataError>(())
    });
    delete.await
}

async fn correct_times(shared: &Shared, misdated: Misdated) -> Result<(), DataError> {
    let Misdated { mount, first, range_ms: (from_ms, until_ms), correction_ms } = misdated;
    let (listed, times) = (mount.clone(), from_ms.saturating_sub(BACKLOG_MS)..=until_ms.saturating_add(BACKLOG_MS));
    let (files, _) =
        shared.on_disk(move |store| store.list(&listed, days_around(from_ms, until_ms), usize::MAX)).await?;
    for file in files.into_iter().filter(|it| !it.is_open && it.last() >= first && times.contains(&it.start_ms)) {
        let mount = mount.clone();
        let rewrite = shared.on_disk(move |store| {
            put(store, Records::intact(&store.verify(&mount, &file)?)?.contents()?, correction_ms)?;
            Ok::<_, DataError>(store.delete(&mount, &file)?)
        });
        rewrite.await?;
    }
    Ok(())
}

fn space_problem(shared: &Shared, summary: &Summary<FileInfo>, room_bytes: u64) -> Option<String> {
    const FIX: &str = "free disk space, keep recordings for less time, or set an archive";
    let (catalog, health) = (shared.ctx.raft.catalog(), shared.health.with(|health| *health));
    let recorded = shared.logs.recorded();
    if health.is_full {
        return (!recorded.is_empty()).then(|| format!("recording has stopped because the disk is nearly full; {FIX}"));
    }
    let is_archiving = shared.ctx.raft.settings().writable_archive().is_some() && !health.has_archive_failure;
    let growth = |mount: &MountName| {
        let live = shared.logs.get(mount).filter(|live| live.live())?;
        let settings = Settings::lookup(&catalog, mount);
        let local_s = if is_archiving { settings.rewind_s + ARCHIVE_DELAY_S } else { u64::MAX };
        let bytes_per_s = live.with_log(|log| log.bitrate_bits_per_s()) / 8;
        Some(Growth { bytes_per_s, keep_s: settings.keep_s().min(local_s), stored_bytes: bytes_of(summary, mount) })
    };
    let time = full_within(room_bytes, &recorded.iter().filter_map(growth).collect::<Vec<_>>())?;
    Some(format!("recordings will fill the disk in {}; {FIX}", approximately(time)))
}
