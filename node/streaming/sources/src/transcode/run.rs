//! Runs liquidsoap for one job, and restarts it when it exits.

use std::time::{Duration, Instant};

use autoradio_media::is_video_only;
use autoradio_placement::deadline::POLL_INTERVAL;
use autoradio_runtime::{address::reachable, backoff::Backoff, child::Password};
use autoradio_stream::problems::Scope;
use tokio::time::{MissedTickBehavior, interval, sleep};

use super::{job::Outputs, liquidsoap::Liquidsoap, titles};
use crate::Context;
use crate::transcode::script::{Endpoint, script};

/// The first and the longest delay before a restart.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(30));
/// The failure count and the backoff are reset after liquidsoap has run this long.
const STABLE_AFTER: Duration = Duration::from_secs(60);
/// After this many consecutive failures, the job is left to another node.
const FAILURES_MAX: u32 = 3;
/// liquidsoap is restarted if it sends nothing for this long while its source is live. It normally reconnects by itself
/// after three seconds.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs until the job is stopped.
///
/// # Errors
/// liquidsoap failed [`FAILURES_MAX`] times in a row. The message describes the last failure.
pub(super) async fn run(ctx: &Context, outputs: &Outputs) -> Result<(), String> {
    let (mut backoff, mut failures) = (Backoff::new(BACK_OFF.0, BACK_OFF.1), 0);
    loop {
        outputs.stop.run_until_cancelled(wait_for_audio(ctx, outputs)).await;
        let began = Instant::now();
        let Some(why) = run_once(ctx, outputs).await else { return Ok(()) };
        if lacks_audio(ctx, outputs) {
            continue;
        }
        ctx.metrics.transcoder_failures_total.inc();
        if began.elapsed() >= STABLE_AFTER {
            backoff.reset();
            failures = 0;
        }
        failures += 1;
        if failures >= FAILURES_MAX {
            return Err(why);
        }
        let wait = backoff.next_delay();
        tracing::warn!(source = %outputs.source, %why, wait_ms = wait.as_millis(), "the transcoder exited; restarting it");
        if outputs.stop.run_until_cancelled(sleep(wait)).await.is_none() {
            return Ok(());
        }
    }
}

fn lacks_audio(ctx: &Context, outputs: &Outputs) -> bool {
    ctx.view.now().codec(&outputs.source).is_some_and(is_video_only)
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

/// Runs liquidsoap once. Returns why it failed, or `None` if the job was stopped.
async fn run_once(ctx: &Context, outputs: &Outputs) -> Option<String> {
    let (job, stop) = (outputs.job(), &outputs.stop);
    if stop.is_cancelled() {
        return None;
    }
    let Some(liquidsoap) = Liquidsoap::find(&ctx.config) else { return Some("is no longer installed".into()) };
    let Some(endpoint) = ctx.config.http_listen.first() else {
        return Some("needs this node's HTTP server, which is disabled".into());
    };
    let password = match Password::random() {
        Ok(password) => password,
        Err(error) => return Some(format!("needs a password, which could not be generated: {error}")),
    };
    let registration = ctx.transcoders.register(password.clone(), job.source.clone(), outputs.tokens());
    let endpoint = Endpoint { address: reachable(*endpoint), password: password.reveal() };
    let mut running = match liquidsoap.start(&script(&endpoint, &job)).await {
        Ok(running) => running,
        Err(error) => return Some(format!("failed to start: {error}")),
    };
    ctx.metrics.transcoder_starts_total.inc();
    let mut polls = interval(POLL_INTERVAL);
    polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let clock = ctx.logs.clock();
    let mut sent = clock.now();
    let failure = loop {
        tokio::select! {
            why = running.wait() => return Some(why),
            () = stop.cancelled() => break None,
            _ = polls.tick() => {}
        }
        if lacks_audio(ctx, outputs) {
            break Some("received no audio".into());
        }
        titles::copy_titles(ctx, &outputs.job());
        let source_sends = ctx.logs.get(&job.source).is_some_and(|live| live.live());
        if registration.sending() > 0 || !source_sends {
            sent = clock.now();
        } else if clock.now().saturating_sub(sent) >= OUTPUT_TIMEOUT {
            break Some(format!("sent nothing for {OUTPUT_TIMEOUT:?} although its source was live"));
        }
    };
    running.kill().await;
    failure
}
