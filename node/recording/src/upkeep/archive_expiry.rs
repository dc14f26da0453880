//! Deletes expired recordings from the archive. The reachable member with the lowest id does this for the cluster.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_machine::MountName;
use autoradio_placement::eligibility::is_alive;

use super::{forecast::PendingSetting, rounds::next_round};
use crate::{
    archive::ArchivedRecordings,
    error::RecordingError,
    notice::Notice,
    rules::retention::{Retention, Settings},
    shared::Shared,
};

/// The range of the interval between sweeps. Within the range, it is a quarter of the shortest retention time.
const INTERVAL_S: (u64, u64) = (15, 3_600);
const RETRY_DELAY: Duration = Duration::from_secs(30);
/// How many of a mount's oldest days are searched for files that a shortened setting will delete. The files of the
/// first two days may expire before that setting applies.
const SHORTENING_DAYS: usize = 3;

pub(super) async fn run(shared: &Shared) {
    let (mut last_sweep, mut has_failed, mut notice) = (None::<Instant>, false, Notice::default());
    let (mut shortening, mut swept_settings) = (Notice::default(), (None, BTreeMap::new()));
    loop {
        next_round(shared).await;
        let view = shared.ctx.view.now();
        let is_other_first = view.catalog.members.keys().any(|node| *node < view.me && is_alive(&view, *node));
        // Without a majority, this node might not know that a retention time was raised.
        if view.settings.archive.is_none() || is_other_first || !view.quorum {
            notice.set(&shared.ctx.problems, None);
            shortening.set(&shared.ctx.problems, None);
            last_sweep = None;
            continue;
        }
        let shortest_s = Settings::of_recorded(&view.catalog).values().map(|it| it.record_s).filter(|s| *s > 0).min();
        let interval = Duration::from_secs((shortest_s.unwrap_or(u64::MAX) / 4).clamp(INTERVAL_S.0, INTERVAL_S.1));
        let settings = (view.settings.archive.clone(), shared.settings_since.with(|known| known.clone()));
        let interval = if has_failed { RETRY_DELAY.min(interval) } else { interval };
        if settings == swept_settings && last_sweep.is_some_and(|at| at.elapsed() < interval) {
            continue;
        }
        swept_settings = settings;
        let failure = sweep(shared).await.map(|text| shortening.set(&shared.ctx.problems, text)).err();
        (last_sweep, has_failed) = (Some(Instant::now()), failure.is_some());
        shared.ctx.metrics.archive_errors.inc_by(has_failed.into());
        let text = |error| format!("cannot delete expired recordings from the archive: {error}");
        notice.set(&shared.ctx.problems, failure.map(text));
    }
}

/// Returns the announcement of the first mount whose shortened setting will delete archived files.
async fn sweep(shared: &Shared) -> Result<Option<String>, RecordingError> {
    let Some(archive) = ArchivedRecordings::open(shared).await? else { return Ok(None) };
    let mut shortening = None;
    for mount in archive.mounts().await? {
        sweep_mount(shared, &archive, &mount).await?;
        if shortening.is_none() {
            shortening = shortening_problem(shared, &archive, &mount).await?;
        }
    }
    Ok(shortening)
}

async fn shortening_problem(
    shared: &Shared,
    archive: &ArchivedRecordings,
    mount: &MountName,
) -> Result<Option<String>, RecordingError> {
    let Some(pending) = PendingSetting::of(shared, mount) else { return Ok(None) };
    for day in archive.days(mount).await?.into_iter().take(SHORTENING_DAYS) {
        let files = archive.files_of(mount, day).await?;
        if pending.deletes_any(files.iter().map(|file| (file.end_ms, file.keep_s))) {
            return Ok(Some(pending.problem(mount, "recordings in the archive")));
        }
    }
    Ok(None)
}

/// Deletes the expired files of the oldest days, up to the first day that has none.
async fn sweep_mount(shared: &Shared, archive: &ArchivedRecordings, mount: &MountName) -> Result<(), RecordingError> {
    let (days, mut last_keep_s) = (archive.days(mount).await?, 0);
    if let Some(day) = days.last().copied().filter(|_| shared.retention(mount).settings.record_s == 0) {
        last_keep_s = archive.files_of(mount, day).await?.into_iter().max().map_or(0, |newest| newest.keep_s);
    }
    for day in days {
        let mut files = archive.files_of(mount, day).await?;
        let (retention, (now_ms, clock)) = (shared.retention(mount), shared.checked_time());
        let retention = Retention { last_keep_s: retention.last_keep_s.max(last_keep_s), ..retention };
        let is_empty = files.is_empty();
        files.retain(|file| retention.expiry_ms(file.end_ms, file.keep_s) <= now_ms);
        let overdue_ms = files.iter().map(|file| now_ms - retention.expiry_ms(file.end_ms, file.keep_s)).max();
        if !is_empty && !overdue_ms.is_some_and(|overdue_ms| clock.allows_deletion(overdue_ms)) {
            break;
        }
        for file in files {
            archive.delete(mount, &file).await?;
            shared.ctx.metrics.expired_files.inc();
        }
    }
    Ok(())
}
