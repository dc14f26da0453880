//! Confirms that the local Icecast has loaded a new configuration, because SIGHUP is not acknowledged.

use std::time::Duration;

use autoradio_runtime::backoff::Backoff;
use autoradio_watched::{News, Watched};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::feed::Target;
use crate::{context::Context, rules::mark, state::State};

/// How often Icecast is polled while a reload is pending.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The first and the longest delay before the signal is repeated. A reload takes 2.5 s.
const BACK_OFF: (Duration, Duration) = (Duration::from_secs(6), Duration::from_secs(120));

/// Tracks the wanted configuration and the one that Icecast has loaded.
#[derive(Default)]
pub(super) struct Reloads {
    /// The wanted configuration. On each change, the supervisor writes the file and sends SIGHUP.
    pub(super) text: watch::Sender<String>,
    /// The store revision that `text` was generated from.
    wanted: watch::Sender<u64>,
    /// The store revision of the last configuration that Icecast is known to have loaded.
    pub(super) taken: watch::Sender<u64>,
}

impl Reloads {
    /// Sets the wanted configuration. Unchanged text causes no reload.
    pub(super) fn want(&self, text: String, revision: u64) {
        self.text.send_if_modified(|old| std::mem::replace(old, text) != *old);
        self.wanted.send_replace(revision);
    }

    /// Repeats each reload until Icecast's statistics show the configuration's checksum.
    pub(super) async fn confirm(&self, ctx: &Context, target: &Target) {
        let (mut wanted, mut backoff) = (self.wanted.subscribe(), Backoff::new(BACK_OFF.0, BACK_OFF.1));
        wanted.mark_changed();
        while wanted.changed().await.is_ok() {
            backoff.reset();
            let (revision, mut due) = (wanted.latest(), Instant::now() + backoff.step());
            let (mut was_told_anew, mut problem) = (false, None);
            while !wanted.has_changed().unwrap_or(true) {
                sleep(LOOK_EVERY).await;
                match self.is_taken(ctx, target).await {
                    Some(true) => {
                        self.taken.send_replace(revision);
                        break;
                    }
                    Some(false) if Instant::now() >= due => due = Instant::now() + backoff.step(),
                    _ => continue,
                }
                if std::mem::replace(&mut was_told_anew, true) && problem.is_none() {
                    let log = ctx.config.data_dir.join("icecast/error.log");
                    let sentence = format!("Icecast has not loaded its new configuration; see {}", log.display());
                    problem = Some(ctx.problems.raise(&sentence));
                }
                self.text.send_modify(|_| {});
            }
        }
    }

    /// Whether Icecast has loaded the wanted configuration. `None` if it does not respond, which its state already
    /// shows.
    async fn is_taken(&self, ctx: &Context, target: &Target) -> Option<bool> {
        (ctx.metrics.icecast.get() == State::Running).then_some(())?;
        let stats = target.admin("stats", None).await.ok()?;
        Some(self.text.look(|text| mark(text) == mark(&stats)))
    }
}

//~ LOOK_EVERY>POLL_INTERVAL taken>loaded is_taken>is_loaded was_told_anew>was_retried want>set_wanted sentence>message
