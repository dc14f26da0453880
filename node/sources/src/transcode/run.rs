//! Runs the transcoder of one job, and restarts it when it exits.

use std::{
    pin::pin,
    time::{Duration, Instant},
};

use autoradio_placement::deadline::POLL_INTERVAL;
use autoradio_runtime::{address::reachable, backoff::Backoff, child::Password, problems::Scope};
use autoradio_stream::{convert::ConvertError, ingest::Ingest};
use tokio::time::sleep;

use super::{
    ffmpeg,
    job::{Failure, Outputs},
    liquidsoap::{Liquidsoap, RETRY_AFTER},
    program::Program,
    titles,
};
use crate::Context;
use crate::transcode::script::{Endpoint, script};

/// The first and the longest delay before a restart.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(30));
/// The failure count and the backoff are reset after the transcoder has run this long.
const STABLE_AFTER: Duration = Duration::from_secs(60);
/// After this many consecutive failures, the job is left to another node.
const FAILURES_MAX: u32 = 3;
/// liquidsoap is restarted if it sends nothing for this long while its source is live. It normally reconnects by itself
/// after three seconds.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(20);
/// After a stall, other nodes have this long to take the job, because the next ffmpeg on this node may hang too.
const STALLED_RETRY_AFTER: Duration = Duration::from_millis(1_500);

/// Why one run of a transcoder has failed.
enum RunError {
    Exited(String),
    /// ffmpeg has stopped producing audio.
    Stalled,
}

/// Runs until the job is stopped.
///
/// # Errors
/// ffmpeg has stalled, or the transcoder failed [`FAILURES_MAX`] times in a row.
pub(super) async fn run(ctx: &Context, ingest: &Ingest, outputs: &Outputs) -> Result<(), Failure> {
    let (mut backoff, mut failures) = (Backoff::new(BACK_OFF.0, BACK_OFF.1), 0);
    loop {
        outputs.stop.run_until_cancelled(wait_for_audio(ctx, outputs)).await;
        let began = Instant::now();
        let Some(error) = run_once(ctx, ingest, outputs).await else { return Ok(()) };
        if lacks_audio(ctx, outputs) {
            continue;
        }
        ctx.metrics.transcoder_failures_total.inc();
        let why = match error {
            RunError::Exited(why) => why,
            RunError::Stalled => {
                let why = ConvertError::Stalled.to_string();
                return Err(Failure { job: outputs.job(), why, retry_after: STALLED_RETRY_AFTER });
            }
        };
        if began.elapsed() >= STABLE_AFTER {
            backoff.reset();
            failures = 0;
        }
        failures += 1;
        if failures >= FAILURES_MAX {
            return Err(Failure { job: outputs.job(), why, retry_after: RETRY_AFTER });
        }
        let wait = backoff.next_delay();
        tracing::warn!(source = %outputs.source, %why, wait_ms = wait.as_millis(), "the transcoder exited; restarting it");
        if outputs.stop.run_until_cancelled(sleep(wait)).await.is_none() {
            return Ok(());
        }
    }
}

fn lacks_audio(ctx: &Context, outputs: &Outputs) -> bool {
    ctx.view.now().codec(&outputs.source).is_some_and(|codec| codec.is_video_only())
}

/// Shows a problem for as long as the source is video without audio.
async fn wait_for_audio(ctx: &Context, outputs: &Outputs) {
    if !lacks_audio(ctx, outputs) {
        return;
    }
    let _problem = ctx.problems.raise(
        Scope::Mount(outputs.source.clone()),
        &format!(
            "cannot transcode {}: its source sends video without audio; add an audio track in the encoder",
            outputs.source
        ),
    );
    while lacks_audio(ctx, outputs) {
        sleep(POLL_INTERVAL).await;
    }
}

/// Runs the transcoder once. Returns why it failed, or `None` if the job was stopped.
async fn run_once(ctx: &Context, ingest: &Ingest, outputs: &Outputs) -> Option<RunError> {
    if outputs.stop.is_cancelled() {
        return None;
    }
    match Program::find(&ctx.config) {
        None => Some(RunError::Exited("neither liquidsoap nor ffmpeg is installed".into())),
        Some(Program::Ffmpeg(_)) => run_ffmpeg(ctx, ingest, outputs).await,
        Some(Program::Liquidsoap(liquidsoap)) => {
            run_liquidsoap(ctx, &liquidsoap, outputs).await.map(|why| RunError::Exited(format!("liquidsoap {why}")))
        }
    }
}

/// Keeps the outputs' titles up to date. Returns if the source becomes video without audio.
async fn copy_titles(ctx: &Context, outputs: &Outputs) {
    while !lacks_audio(ctx, outputs) {
        titles::copy_titles(ctx, &outputs.job());
        sleep(POLL_INTERVAL).await;
    }
}

async fn run_ffmpeg(ctx: &Context, ingest: &Ingest, outputs: &Outputs) -> Option<RunError> {
    let job = outputs.job();
    let [(mount, settings)] = Vec::from_iter(&job.outputs)[..] else {
        // The job was made for liquidsoap. After this failure, each of its outputs gets a job of its own.
        return Some(RunError::Exited("liquidsoap is no longer installed".into()));
    };
    ctx.metrics.transcoder_starts_total.inc();
    // A job stops when its last output is retired.
    let stop = outputs.stop.child_token();
    let mut transcode = pin!(ffmpeg::transcode(ingest, mount, settings, &stop));
    tokio::select! {
        ended = &mut transcode => match ended.err()? {
            ConvertError::Stalled => Some(RunError::Stalled),
            error => Some(RunError::Exited(error.to_string())),
        },
        () = copy_titles(ctx, outputs) => {
            stop.cancel();
            let why = transcode.await.map_or_else(|error| error.to_string(), |()| "ffmpeg received no audio".into());
            Some(RunError::Exited(why))
        }
    }
}

async fn run_liquidsoap(ctx: &Context, liquidsoap: &Liquidsoap, outputs: &Outputs) -> Option<String> {
    let job = outputs.job();
    let Some(endpoint) = ctx.config.http_listen.first() else {
        return Some("needs this node's HTTP server, which is disabled".into());
    };
    let password = match Password::random() {
        Ok(password) => password,
        Err(error) => return Some(format!("needs a password, which could not be generated: {error}")),
    };
    let mut tokens = outputs.tokens();
    tokens.retain(|mount, _| job.outputs.contains_key(mount));
    let registration = ctx.transcoders.register(password.clone(), job.source.clone(), tokens);
    let endpoint = Endpoint { address: reachable(*endpoint), password: password.reveal() };
    let mut running = match liquidsoap.start(&script(&endpoint, &job)).await {
        Ok(running) => running,
        Err(error) => return Some(format!("failed to start: {error}")),
    };
    ctx.metrics.transcoder_starts_total.inc();
    let stalled = async {
        let clock = ctx.logs.clock();
        let mut sent = clock.now();
        while clock.now().saturating_sub(sent) < OUTPUT_TIMEOUT {
            sleep(POLL_INTERVAL).await;
            if registration.sending() > 0 || !ctx.logs.get(&job.source).is_some_and(|live| live.live()) {
                sent = clock.now();
            }
        }
    };
    let failure = tokio::select! {
        why = running.wait() => return Some(why),
        () = outputs.stop.cancelled() => None,
        () = copy_titles(ctx, outputs) => Some("received no audio".into()),
        () = stalled => Some(format!("sent nothing for {OUTPUT_TIMEOUT:?} although its source was live")),
    };
    running.kill().await;
    failure
}
