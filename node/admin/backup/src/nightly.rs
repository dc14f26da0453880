//! Writes the backup that the cluster setting `backup` asks for: every night, and when an owner requests one.
//! Also copies the audio of the items that an owner has restored from it.

use std::time::Duration;

use autoradio_files::{
    DataError, Notice,
    data::{
        LastBackup, Progress,
        operations::{self, Kind, Operation},
    },
};
use autoradio_machine::NodeId;
use autoradio_placement::{ClusterView, nodes::eligibility::is_alive, settings::ArchiveSettings};
use autoradio_runtime::{aligned, backoff::Backoff, watched::WatchReceiverExt};
use autoradio_text::duration::DAY_MS;
use futures_util::future::BoxFuture;
use tokio::time::Instant;

use crate::{
    Context,
    places::{self, Place},
    probe,
    restore_data::{Source, WantedAudio},
    write,
};

const POLL_INTERVAL: Duration = Duration::from_secs(5);
const RESTORE_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The first and the longest pause after a failure.
const RETRY_DELAY: (Duration, Duration) = (Duration::from_secs(30), Duration::from_secs(3_600));
/// A backup is due at 02:00 UTC, as the nodes' own snapshots are.
const DUE_MS: u64 = 2 * 3_600_000;

/// Numbers the days that begin when a backup is due.
fn night(time_ms: u64) -> u64 {
    time_ms.saturating_sub(DUE_MS) / DAY_MS
}

/// A backup from another night is old, also if a wrong clock has dated it in the future.
fn is_due(last: Option<&LastBackup>, place: &str, now_ms: u64) -> bool {
    last.is_none_or(|last| last.place != place || night(last.time_ms) != night(now_ms))
}

/// The node that writes backups: the reachable member with the lowest id, which keeps a folder's backup on one machine.
#[must_use]
pub fn writer(view: &ClusterView) -> NodeId {
    let earlier = view.catalog.members.keys().copied().filter(|node| *node < view.me && is_alive(view, *node));
    earlier.min().unwrap_or(view.me)
}

/// Runs until it is dropped.
pub fn run_nightly_backups(context: Context) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        tokio::join!(Box::pin(write_backups(&context)), probe::run(&context), Box::pin(restore_audio(&context)));
    })
}

async fn write_backups(context: &Context) {
    let (mut failure, mut backoff) = (Notice::default(), Backoff::new(RETRY_DELAY.0, RETRY_DELAY.1));
    let mut failed = None::<(ArchiveSettings, bool, Instant)>;
    // The time and the error of the last request that this node has run.
    let mut finished = None::<(u64, Option<String>)>;
    let mut current_night = night(context.clock.now_ms());
    loop {
        aligned::sleep(POLL_INTERVAL).await;
        let view = context.view.now();
        let settings = view.settings.backup.clone();
        let requested = operations::read(&context.raft, Kind::Backup).map(|(operation, _)| operation);
        let requested = requested.filter(|operation| operation.is_waiting_for(view.me));
        if let Some((operation, (requested_ms, error))) = requested.as_ref().zip(finished.as_ref())
            && operation.requested_ms == *requested_ms
        {
            // Only its outcome could not be stored.
            operations::end(&context.raft, Kind::Backup, operation, error.clone()).await;
            continue;
        }
        let (last, now_ms) = (|| LastBackup::read(&context.raft, true), context.clock.now_ms());
        let is_needed = || writer(&view) == view.me && is_due(last().as_ref(), &settings.url, now_ms);
        // Earlier failures do not delay the next night's backup.
        if std::mem::replace(&mut current_night, night(now_ms)) != current_night {
            backoff.reset();
            failed = None;
        }
        if failed.take_if(|(tried, ..)| *tried != settings).is_some() {
            failure.set(&context.problems, None);
            backoff.reset();
        }
        if requested.is_none() && (view.settings.nightly_place().is_none() || !is_needed()) {
            failure.set(&context.problems, None);
            backoff.reset();
            failed = None;
            continue;
        }
        // A place that has been reset is tried at once.
        let is_known = Place::new(context, &settings).is_known(context);
        let is_waiting =
            failed.as_ref().is_some_and(|(_, was_known, until)| (is_known || !was_known) && Instant::now() < *until);
        if (is_waiting && requested.is_none()) || !view.quorum || !context.life.ready() {
            continue;
        }
        let error = match &requested {
            Some(operation) => back_up_on_request(context, &settings, operation).await,
            None => back_up(context, &settings, &Progress::default()).await.err(),
        };
        let has_failed = error.is_some();
        finished = requested.map(|operation| (operation.requested_ms, error.as_ref().map(ToString::to_string)));
        failure.set(
            &context.problems,
            error.map(|error| format!("the nightly backup to {} failed: {error}", settings.url)),
        );
        // A backup that could not be noted waits too.
        failed =
            (has_failed || is_needed()).then(|| (settings.clone(), is_known, Instant::now() + backoff.next_delay()));
        if failed.is_none() {
            backoff.reset();
        }
    }
}

/// Runs the requests for restored audio. Each covers all audio that the cluster lacks, so it replaces the one before.
async fn restore_audio(context: &Context) {
    let raft = &context.raft;
    loop {
        aligned::sleep(RESTORE_POLL_INTERVAL).await;
        let Some((operation, _)) = operations::read(raft, Kind::Restore) else { continue };
        if !operation.is_waiting_for(raft.node_id()) || !context.life.ready() || !raft.has_majority() {
            continue;
        }
        let progress = Progress::default();
        let work = Box::pin(async {
            let store = open(&raft.settings().backup.clone()).await?;
            let source = Source { context, store: &*store, progress: &progress, is_dry_run: false };
            first_problem(source.audio(&raft.catalog(), &WantedAudio::ALL).await?.problems)
        });
        let error = operations::with_reports(raft, Kind::Restore, &operation, &progress, work).await.err();
        operations::end(raft, Kind::Restore, &operation, error.as_ref().map(ToString::to_string)).await;
    }
}

async fn open(settings: &ArchiveSettings) -> Result<Box<dyn autoradio_files::ObjectStore>, DataError> {
    if settings.url.is_empty() {
        return Err(DataError::Blocked("the place for backups was removed before the work began".into()));
    }
    places::open_place(settings).await
}

fn first_problem(problems: Vec<String>) -> Result<(), DataError> {
    problems.into_iter().next().map_or(Ok(()), |problem| Err(DataError::Blocked(problem)))
}

/// Runs a requested backup, and returns its error.
async fn back_up_on_request(context: &Context, settings: &ArchiveSettings, operation: &Operation) -> Option<DataError> {
    let (raft, progress) = (&context.raft, Progress::default());
    let work = Box::pin(back_up(context, settings, &progress));
    let error = operations::with_reports(raft, Kind::Backup, operation, &progress, work).await.err();
    operations::end(raft, Kind::Backup, operation, error.as_ref().map(ToString::to_string)).await;
    error
}

async fn back_up(context: &Context, settings: &ArchiveSettings, progress: &Progress) -> Result<(), DataError> {
    let run = async {
        let store = open(settings).await?;
        let options = write::Options { verify: false, is_nightly: true };
        write::run(context, &*store, &Place::new(context, settings), options, progress).await
    };
    // A run to a failing store can take hours, and must not delay the one to the corrected place.
    let mut views = context.view.watch();
    let result = tokio::select! {
        result = run => result?,
        Ok(_) = views.until(|view| view.settings.backup != *settings) => {
            return Err(DataError::Blocked("the backup's settings were changed during the run".into()));
        }
    };
    let bytes: u64 = result.data.iter().map(|data| data.bytes).sum();
    tracing::info!(place = settings.url, bytes, notes = ?result.notes, "wrote the nightly backup");
    first_problem(result.problems)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_is_due_once_a_night_and_at_once_for_a_new_place() {
        let last = LastBackup { time_ms: 10 * DAY_MS + DUE_MS, place: "/a".into(), node: "n".into() };
        let due = |place, now_ms| is_due(Some(&last), place, now_ms);
        assert!(!due("/a", 11 * DAY_MS + DUE_MS - 1) && due("/a", 11 * DAY_MS + DUE_MS));
        assert!(due("/b", last.time_ms) && due("/a", 5 * DAY_MS) && is_due(None, "/a", 0));
    }
}
