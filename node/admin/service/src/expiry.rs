//! Tells an administrator how much stored data a retention setting will delete, and when (invariant 14).

use std::time::Duration;

use autoradio_episodes::expired_count;
use autoradio_files::{layout::timestamp, rules::deletion::DELAY_MS};
use autoradio_library::bin;
use autoradio_machine::{Catalog, KeptRuns, MountName, Setting};
use autoradio_placement::settings::ClusterSettings;
use autoradio_proto::admin::{StatsRequest, stats_request::Grouping};
use autoradio_text::{plural, size};
use futures_util::{StreamExt, TryStreamExt, stream};
use tokio::time::{Instant, timeout_at};
use tonic::Status;

use crate::Context;

/// How long a change waits for the amounts. The client's timeout also covers the change itself.
const COUNT_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for `radioctl delete-expired`.
const LONG_COUNT_TIMEOUT: Duration = Duration::from_secs(100);
const CONCURRENT_MOUNTS_MAX: usize = 8;
const HISTORY_SETTINGS: [Setting; 2] = [Setting::HistoryRetention, Setting::HistoryTotalsRetention];

/// How long a setting keeps its data. `None` if that is for ever, or if the setting is not about retention.
fn kept_ms(settings: &ClusterSettings, setting: Setting) -> Option<u64> {
    let time = match setting {
        Setting::HistoryRetention => settings.history_retention,
        Setting::HistoryTotalsRetention => settings.history_totals_retention,
        Setting::BinRetention => settings.bin_retention,
        _ => None,
    };
    time?.as_millis().try_into().ok()
}

/// Describes the history that a setting deletes at `time_ms`, among the history from `from_ms` on.
async fn history(
    context: &Context,
    setting: Setting,
    (from_ms, time_ms): (u64, u64),
    deadline: Instant,
) -> Option<String> {
    let until_ms = time_ms.saturating_sub(kept_ms(&context.raft.settings(), setting)?);
    let count = async {
        let request = StatsRequest { from_ms, until_ms, by: Grouping::Month.into(), ..StatsRequest::default() };
        let replies: Vec<_> = context.history.stats(request).await?.try_collect().await?;
        Ok::<_, Status>(replies.last().and_then(|reply| reply.total.as_ref()).map_or(0, |total| total.sessions))
    };
    let sessions = match timeout_at(deadline, Box::pin(count)).await {
        _ if until_ms <= from_ms => return None,
        Ok(Ok(0)) => return None,
        Ok(Ok(1)) => "1 listener session".into(),
        Ok(Ok(sessions)) => format!("{sessions} listener sessions"),
        Ok(Err(_)) | Err(_) => "all listener sessions".into(),
    };
    let what = if setting == Setting::HistoryRetention { "the records" } else { "the daily totals" };
    Some(format!("{what} of {sessions} from before {}", timestamp(until_ms).strftime("%Y-%m-%d")))
}

/// Describes the recordings of each mount that have expired at `time_ms`.
async fn recordings(context: &Context, mounts: Vec<MountName>, time_ms: u64, deadline: Instant) -> Vec<String> {
    let describe = |mount: MountName| async move {
        match timeout_at(deadline, context.recordings.expiring_bytes(&mount, time_ms)).await {
            Ok(0) => None,
            Ok(bytes) => Some(format!("{} of recordings of {mount}", size::show(bytes))),
            Err(_) => Some(format!("the older recordings of {mount}")),
        }
    };
    let counts: Vec<_> = mounts.into_iter().map(describe).collect();
    stream::iter(counts).buffered(CONCURRENT_MOUNTS_MAX).collect::<Vec<_>>().await.into_iter().flatten().collect()
}

/// Describes the items of the bin that have expired at `time_ms`.
fn bin_items(context: &Context, time_ms: u64) -> Option<String> {
    let deleted_by_ms = time_ms.checked_sub(kept_ms(&context.raft.settings(), Setting::BinRetention)?);
    let count = bin::expired(&context.raft.catalog(), deleted_by_ms).len();
    (count > 0).then(|| format!("{} in the bin", plural(count, "item")))
}

fn keeps_fewer_runs(before: KeptRuns, now: KeptRuns) -> bool {
    now.last < before.last || now.daily < before.daily || now.weekly < before.weekly || now.monthly < before.monthly
}

fn announce(what: &str, time_ms: u64, setting: &str) -> String {
    format!("{what} will be deleted in 24 h, at {}; raise {setting} before then to keep them", timestamp(time_ms))
}

/// The warning for a cluster setting that has just been changed, if it is shorter than it was.
pub(crate) async fn after_setting(context: &Context, setting: Setting, before: &ClusterSettings) -> Option<String> {
    let (now_ms, before_ms) = (context.history.calendar().now_ms, kept_ms(before, setting).unwrap_or(u64::MAX));
    if setting == Setting::BackupKeep && keeps_fewer_runs(before.backup_keep, context.raft.settings().backup_keep) {
        let what = "the runs of a backup that are no longer kept, and the audio that only they have,";
        return Some(announce(what, now_ms + DELAY_MS, setting.name()));
    }
    kept_ms(&context.raft.settings(), setting).filter(|kept_ms| *kept_ms < before_ms)?;
    let range_ms = (now_ms.saturating_sub(before_ms), now_ms + DELAY_MS);
    let what = match setting {
        Setting::BinRetention => bin_items(context, range_ms.1)?,
        _ => history(context, setting, range_ms, Instant::now() + COUNT_TIMEOUT).await?,
    };
    Some(announce(&what, range_ms.1, setting.name()))
}

/// The warnings for the mounts whose `record` has just been set, shortened or cleared.
pub(crate) async fn after_mounts(context: &Context, mut mounts: Vec<MountName>, before: &Catalog) -> Vec<String> {
    let after = context.raft.catalog();
    mounts.retain(|name| match [before, &after].map(|it| it.mounts.get(name).map(|it| it.record_s)) {
        [Some(Some(old)), Some(Some(new))] => new < old,
        [Some(old), Some(new)] => old != new,
        _ => false,
    });
    let time_ms = context.history.calendar().now_ms + DELAY_MS;
    let expiring = recordings(context, mounts, time_ms, Instant::now() + COUNT_TIMEOUT).await;
    expiring.iter().map(|what| announce(what, time_ms, "the mount's retention")).collect()
}

/// Describes the data that has expired under the current settings and the current clock.
pub(crate) async fn expired(context: &Context) -> Vec<String> {
    let (now_ms, deadline) = (context.history.calendar().now_ms, Instant::now() + LONG_COUNT_TIMEOUT);
    let mut expired = Vec::new();
    for setting in HISTORY_SETTINGS {
        expired.extend(history(context, setting, (0, now_ms), deadline).await);
    }
    expired.extend(recordings(context, context.recordings.mounts(), now_ms, deadline).await);
    match crate::shows::time_zone(&context.raft).await.map(|zone| expired_count(&context.raft.catalog(), &zone, now_ms))
    {
        Ok(0) => {}
        Ok(1) => expired.push("1 episode or uploaded file".into()),
        Ok(count) => expired.push(format!("{count} episodes and uploaded files")),
        Err(_) => expired.push("any expired episodes".into()),
    }
    expired.extend(bin_items(context, now_ms));
    if keeps_fewer_runs(context.data.kept_runs(), context.raft.settings().backup_keep) {
        expired.push("the runs of a backup that backup-keep no longer keeps, during its next run".into());
    }
    expired
}
