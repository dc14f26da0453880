//! Deletes expired recordings from the archive. The reachable member with the lowest id does this for the cluster.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_files::{DataError, Kind, Notice, ObjectFiles, Policy, layout::Day};
use autoradio_machine::{MountName, UniqueId};
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_runtime::problems::Scope;

use super::forecast::PendingSetting;
use crate::{
    kind::{Recorded, hold},
    rules::retention::Settings,
    shared::Shared,
};

type ArchivedRecordings<'a> = ObjectFiles<'a, Recorded>;

const KEEPS_VERSIONS: &str = "the archive's bucket keeps deleted recordings as versions, and the key may not delete \
    those; allow it to, or add a lifecycle rule that deletes noncurrent versions";

/// The range of the interval between sweeps. Within the range, it is a quarter of the shortest retention time.
const INTERVAL_S: (u64, u64) = (15, 3_600);
const RETRY_DELAY: Duration = Duration::from_secs(30);
/// How many of a mount's oldest days are searched for files that a shortened setting will delete. The files of the
/// first two days may expire before that setting applies.
const SHORTENING_DAYS: usize = 3;

pub(super) async fn run(shared: &Shared) {
    let (mut last_sweep, mut has_failed, mut notice) = (None::<Instant>, false, Notice::default());
    let (mut shortening, mut swept_settings) = (Notice::default(), None);
    loop {
        shared.next_round().await;
        let view = shared.ctx.view.now();
        let is_other_first = view.catalog.members.keys().any(|node| *node < view.me && is_alive(&view, *node));
        // Without a majority, this node might not know that a retention time was raised.
        if view.settings.writable_archive().is_none() || is_other_first || !view.quorum || !shared.has_surveyed_all() {
            notice.set(&shared.ctx.problems, None);
            shortening.set(&shared.ctx.problems, None);
            last_sweep = None;
            continue;
        }
        let shortest_s = Settings::of_recorded(&view.catalog).values().map(|it| it.record_s).filter(|s| *s > 0).min();
        let interval = Duration::from_secs((shortest_s.unwrap_or(u64::MAX) / 4).clamp(INTERVAL_S.0, INTERVAL_S.1));
        let rules = Recorded::rules(shared);
        let held = Settings::of_recorded(&view.catalog).into_keys().map(|mount| hold(shared, &mount).is_some());
        let settings = Some((view.settings.archive.clone(), rules, held.collect::<Vec<_>>()));
        let interval = if has_failed { RETRY_DELAY.min(interval) } else { interval };
        if settings == swept_settings && last_sweep.is_some_and(|at| at.elapsed() < interval) {
            continue;
        }
        swept_settings = settings;
        let failure = sweep(shared).await.map(|text| shortening.set_scoped(&shared.ctx.problems, text)).err();
        (last_sweep, has_failed) = (Some(Instant::now()), failure.is_some());
        shared.metrics.files.archive_errors.inc_by(has_failed.into());
        let text = |error| format!("cannot delete expired recordings from the archive: {error}");
        notice.set(&shared.ctx.problems, failure.map(text));
    }
}

/// Returns a warning that deleted files still take space, or else the announcement of the first mount whose shortened
/// setting will delete archived files.
async fn sweep(shared: &Shared) -> Result<Option<(Scope, String)>, DataError> {
    let Some(bucket) = shared.writable_archive().await? else { return Ok(None) };
    let (archive, mut shortening) = (ArchivedRecordings::new(&bucket), None);
    for mount in archive.groups().await? {
        sweep_mount(shared, &archive, &mount).await?;
        if shortening.is_none() {
            shortening = shortening_problem(shared, &archive, &mount).await?;
        }
    }
    Ok(bucket.client.keeps_versions().then(|| (Scope::Node, KEEPS_VERSIONS.into())).or(shortening))
}

async fn shortening_problem(
    shared: &Shared,
    archive: &ArchivedRecordings<'_>,
    mount: &MountName,
) -> Result<Option<(Scope, String)>, DataError> {
    let Some(pending) = PendingSetting::of(shared, mount) else { return Ok(None) };
    for day in archive.days(mount).await?.into_iter().take(SHORTENING_DAYS) {
        let files = archive.files_of(mount, day).await?;
        if pending.deletes_any(files.iter().map(|file| (file.mount_id, (file.end_ms, file.keep_s)))) {
            return Ok(Some(pending.problem(mount, "recordings in the archive")));
        }
    }
    Ok(None)
}

/// Deletes the expired files of the oldest days, up to the first day on which the newest mount of this name has none.
async fn sweep_mount(shared: &Shared, archive: &ArchivedRecordings<'_>, mount: &MountName) -> Result<(), DataError> {
    let (days, mut newest_keep_s) = (archive.days(mount).await?, BTreeMap::new());
    let Some(last_day) = days.last() else { return Ok(()) };
    let newest = archive.files_of(mount, *last_day).await?.into_iter().max();
    newest_keep_s.extend(newest.map(|file| (file.mount_id, file.keep_s)));
    for (index, day) in days.iter().enumerate() {
        let mut files = archive.files_of(mount, *day).await?;
        let (mut retention, limits) = (Recorded::policy(shared, mount), shared.ctx.guard.time().limits);
        for id in files.iter().map(|file| file.mount_id) {
            if retention.of(id).settings.record_s == 0 && !newest_keep_s.contains_key(&id) {
                let keep_s = last_keep_s(archive, mount, &days[index..], id).await?;
                newest_keep_s.insert(id, keep_s);
            }
        }
        newest_keep_s.iter().for_each(|(id, keep_s)| retention.note_newest(*id, *keep_s));
        let has_newest_mount = files.iter().any(|file| newest.is_none_or(|newest| newest.mount_id == file.mount_id));
        files.retain(|file| retention.expiry_ms(file) <= limits.trusted_ms);
        let earliest_ms = files.iter().map(|file| retention.expiry_ms(file)).min();
        if earliest_ms.map_or(has_newest_mount, |earliest_ms| earliest_ms < limits.earliest_ms) {
            break;
        }
        for file in files {
            archive.delete(mount, &file).await?;
            shared.metrics.expired_files.inc();
        }
    }
    Ok(())
}

/// The retention time of the newest file with this mount id.
async fn last_keep_s(
    archive: &ArchivedRecordings<'_>,
    mount: &MountName,
    days: &[Day],
    id: UniqueId,
) -> Result<u64, DataError> {
    for day in days.iter().rev() {
        if let Some(newest) = archive.files_of(mount, *day).await?.into_iter().filter(|it| it.mount_id == id).max() {
            return Ok(newest.keep_s);
        }
    }
    Ok(0)
}
