//! Sees that the local Icecast took its new configuration: a signal has no answer.

use std::time::Duration;

use autoradio_runtime::backoff::Backoff;
use autoradio_watched::{News, Watched};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::feed::Target;
use crate::{context::Context, rules::mark, state::State};

/// How often it is asked while a reload is open.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// Waits before it is told anew: the first (a reload takes two seconds and a half), and the longest.
const BACK_OFF: (Duration, Duration) = (Duration::from_secs(6), Duration::from_secs(120));

/// The configuration that is wanted, and the one that is in force.
#[derive(Default)]
pub(super) struct Reloads {
    /// For who writes the file and signals.
    pub(super) text: watch::Sender<String>,
    /// The store's revision that the text is of.
    wanted: watch::Sender<u64>,
    /// That of the last one which Icecast was seen to have.
    pub(super) taken: watch::Sender<u64>,
}

impl Reloads {
    /// Takes in what is wanted at a revision; the same text is not told twice.
    pub(super) fn want(&self, text: String, revision: u64) {
        self.text.send_if_modified(|old| std::mem::replace(old, text) != *old);
        self.wanted.send_replace(revision);
    }

    /// Has each configuration told anew until Icecast shows its mark; for ever.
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
                    let sentence = format!("Icecast does not take its new configuration; see {}", log.display());
                    problem = Some(ctx.problems.raise(&sentence));
                }
                self.text.send_modify(|_| {});
            }
        }
    }

    /// `None` where it does not answer, which its state tells.
    async fn is_taken(&self, ctx: &Context, target: &Target) -> Option<bool> {
        (ctx.metrics.icecast.get() == State::Running).then_some(())?;
        let stats = target.admin("stats", None).await.ok()?;
        Some(self.text.look(|text| mark(text) == mark(&stats)))
    }
}
