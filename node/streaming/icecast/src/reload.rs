//! Confirms that the local Icecast has loaded a new configuration, because SIGHUP is not acknowledged.

use std::time::Duration;

use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use autoradio_runtime::{backoff::Backoff, problems::Scope};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::feed::Target;
use crate::{context::Context, rules::config_marker, state::State};

/// How often Icecast is polled while a reload is pending.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The first and the longest delay before SIGHUP is sent again. A reload takes 2.5 s.
const BACK_OFF: (Duration, Duration) = (Duration::from_secs(6), Duration::from_secs(120));

/// Tracks the wanted configuration and the one that Icecast has loaded.
#[derive(Default)]
pub(super) struct Reloads {
    /// The wanted configuration. On each change, the supervisor writes the file and sends SIGHUP.
    pub(super) text: watch::Sender<String>,
    /// The store revision that `text` was generated from.
    wanted: watch::Sender<u64>,
    /// The store revision of the last configuration that Icecast is known to have loaded.
    pub(super) loaded: watch::Sender<u64>,
}

impl Reloads {
    /// Sets the wanted configuration. Unchanged text causes no reload.
    pub(super) fn set_wanted(&self, text: String, revision: u64) {
        self.text.send_if_modified(|old| std::mem::replace(old, text) != *old);
        self.wanted.send_replace(revision);
    }

    /// Repeats each reload until Icecast's statistics show the checksum of the new configuration.
    pub(super) async fn confirm(&self, ctx: &Context, target: &Target) {
        let (mut wanted, mut backoff) = (self.wanted.subscribe(), Backoff::new(BACK_OFF.0, BACK_OFF.1));
        wanted.mark_changed();
        while wanted.changed().await.is_ok() {
            backoff.reset();
            let (revision, mut due) = (wanted.latest(), Instant::now() + backoff.next_delay());
            let (mut was_retried, mut problem) = (false, None);
            while !wanted.has_changed().unwrap_or(true) {
                sleep(POLL_INTERVAL).await;
                match self.is_loaded(ctx, target).await {
                    Some(true) => {
                        self.loaded.send_replace(revision);
                        break;
                    }
                    Some(false) if Instant::now() >= due => due = Instant::now() + backoff.next_delay(),
                    _ => continue,
                }
                if std::mem::replace(&mut was_retried, true) && problem.is_none() {
                    let log = ctx.config.data_dir.join("icecast/error.log");
                    let message = format!("Icecast has not loaded its new configuration; see {}", log.display());
                    problem = Some(ctx.problems.raise(Scope::Node, &message));
                }
                self.text.send_modify(|_| {});
            }
        }
    }

    /// Whether Icecast has loaded the wanted configuration. Returns `None` if Icecast does not respond. The supervisor
    /// reports that problem separately.
    async fn is_loaded(&self, ctx: &Context, target: &Target) -> Option<bool> {
        (ctx.metrics.icecast.get() == State::Running).then_some(())?;
        let stats = target.admin("stats", &[]).await.ok()?;
        Some(self.text.with_value(|text| config_marker(text) == config_marker(&stats)))
    }
}
