//! Checks on every node that it could write the nightly backup to its folder, before the present writer fails.

use std::{io, pin::pin, time::Duration};

use autoradio_files::{Notice, data::LastBackup};
use autoradio_machine::hex_id;
use autoradio_runtime::{aligned, object_folder::ObjectFolder};
use tokio::{
    task::spawn_blocking,
    time::{Instant, timeout},
};

use crate::{
    Context, manifest,
    nightly::writer,
    places::{Place, S3},
};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The pauses after a success and after a failure.
const PASSED_PAUSE: Duration = Duration::from_secs(600);
const FAILED_PAUSE: Duration = Duration::from_secs(20);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns whether the folder has a run. It writes nothing into a known place that is empty, which may be the mount
/// point of a share.
fn try_folder(folder: &ObjectFolder, key: &str, is_known: bool) -> io::Result<bool> {
    let has_runs = !folder.list(manifest::FOLDER)?.is_empty();
    if has_runs || !is_known {
        folder.put(key, b"")?;
        folder.delete(key)?;
    }
    Ok(has_runs)
}

fn explain(error: &io::Error) -> String {
    if !matches!(error.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem) {
        return error.to_string();
    }
    format!(
        "{error}; give the folder to the daemon's user, and add it to the service's ReadWritePaths. On a share, that \
         user needs the same user id on every node; here it is {}",
        rustix::process::geteuid().as_raw()
    )
}

/// Returns why this node could not write a backup.
async fn check(context: &Context, place: &Place, on_timeout: impl FnOnce()) -> Option<String> {
    let (folder, is_known) = (ObjectFolder(place.location.clone().into()), place.is_known(context));
    let key = format!(".check-{}", hex_id(context.raft.node_id()));
    let mut job = pin!(spawn_blocking(move || try_folder(&folder, &key, is_known)));
    let result = match timeout(RESPONSE_TIMEOUT, &mut job).await {
        Ok(result) => result,
        // A call to a hung share cannot be cancelled, so each further attempt would take another thread.
        Err(_) => {
            on_timeout();
            job.await
        }
    };
    match result.unwrap_or_else(|error| Err(io::Error::other(error))) {
        Err(error) => Some(explain(&error)),
        Ok(false) => is_known.then(|| place.emptied().to_string()),
        Ok(true) => {
            if let Err(error) = place.remember(context).await {
                tracing::debug!(%error, "cannot note that this node sees the nightly backup; retrying later");
            }
            None
        }
    }
}

/// Runs until it is dropped.
pub(crate) async fn run(context: &Context) {
    let problems = &context.problems;
    let (mut notice, mut checked) = (Notice::default(), None);
    loop {
        aligned::sleep(POLL_INTERVAL).await;
        let (view, settings) = (context.view.now(), context.raft.settings().backup.clone());
        let (place, last) = (Place::new(context, &settings), LastBackup::read(&context.raft, true));
        // A writer that has a run to make reports that run's failure instead.
        let has_run_to_make = writer(&view) == view.me && last.as_ref().is_none_or(|it| it.place != settings.url);
        if view.settings.nightly_place().is_none() || settings.url.starts_with(S3) || has_run_to_make {
            notice.set(problems, None);
            checked = None;
            continue;
        }
        let state = (settings.url.clone(), last.map(|last| last.time_ms), place.is_known(context));
        if !context.life.ready() || checked.as_ref().is_some_and(|(it, until)| *it == state && Instant::now() < *until)
        {
            continue;
        }
        let text =
            |reason: &str| format!("this node could not write the nightly backup to {} now: {reason}", settings.url);
        let failure = check(context, &place, || notice.set(problems, Some(text("the folder does not respond")))).await;
        checked = Some((state, Instant::now() + if failure.is_some() { FAILED_PAUSE } else { PASSED_PAUSE }));
        notice.set(problems, failure.as_deref().map(text));
    }
}
