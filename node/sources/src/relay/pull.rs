//! Runs one relay on this node: connects, retries and fails over between its URLs.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Catalog, MountName, Origin};
use autoradio_placement::deadline::REVIEW_INTERVAL;
use autoradio_placement::routing::relay_address::check_destination;
use autoradio_runtime::{
    backoff::{Backoff, jittered},
    problems::{Problem, Scope},
};
use autoradio_stream::{
    Context,
    logs::LiveMount,
    origin::{Claims, release},
};
use autoradio_text::{redact, sanitize};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::{choice::first_of, client::Client, fetch::Fetch, hls::StartAt, job::Job};
use crate::relay::rules::has_remote_listeners;

/// The first and the longest delay before the URLs are retried.
const RETRY_BACKOFF: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(30));
/// A connection that lasts this long counts as healthy. When such a connection ends, the relay reconnects immediately.
pub(super) const HEALTHY_AFTER: Duration = Duration::from_secs(20);
/// The first and the longest delay before trying to fail back to a URL that is listed earlier.
const FAILBACK_BACKOFF: (Duration, Duration) = (Duration::from_secs(20), Duration::from_secs(300));
/// How long a relay's connection may be idle before a second connection is tried in parallel, as initial and maximum
/// values. The timeout doubles whenever the new connection stalls too.
const STALL_TIMEOUT: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(30));
/// If the mount had audio within this time, the upstream HLS playlist may still list the next segments, so the relay
/// can resume without a gap.
const RECENT: Duration = Duration::from_secs(30);

/// The longest reason in the status, because it is sent to every node each second.
const REASON_CHARS_MAX: usize = 400;

/// The index of a URL, and its open stream.
pub(super) type OpenStream = (usize, Fetch);

/// The step that follows the end of a connection.
pub(super) enum NextStep {
    /// Try the URLs again.
    Retry,
    /// Switch to this stream, which is already open.
    Switch(OpenStream),
    /// Stop: another source has the mount, no listener is left, or the mount was changed.
    Stop,
}

/// The state of a relay that runs on this node.
pub(super) struct Puller<'a> {
    pub(super) claims: &'a Claims,
    pub(super) name: &'a MountName,
    pub(super) live: Arc<LiveMount>,
    pub(super) job: Job,
    /// Holds the failure of a show's relay.
    problem: watch::Sender<Option<Problem>>,
    pub(super) client: Client,
    pub(super) stop: CancellationToken,
    /// The epoch of this node's claim, if it holds one.
    pub(super) claimed: Option<u64>,
    /// When the show's file began, if any node has had it on air.
    pub(super) aired_ms: Option<u64>,
    /// The index of a URL that failed soon after connecting. It is tried last.
    pub(super) failed_url: Option<usize>,
    /// Whether the last stream failed after it was opened. The reason then stays in the status until a stream has
    /// proved itself on air.
    pub(super) has_stream_failed: bool,
    pub(super) stall_timeout: Duration,
    pub(super) failback: Backoff,
}

/// Relays the mount until another source takes over or the relay is no longer needed.
pub(super) async fn pull(claims: &Claims, name: &MountName, job: Job, aired_ms: Option<u64>, stop: CancellationToken) {
    let ctx = claims.context();
    let catalog = ctx.raft.catalog();
    let (raft, allow_private) = (ctx.raft.clone(), job.relay.allow_private);
    let address_filter =
        move |host: &str, ip| if allow_private { Ok(()) } else { check_destination(&raft.catalog(), host, ip) };
    let (raft, mount) = (ctx.raft.clone(), name.clone());
    let charset = move || raft.catalog().mounts.get(&mount)?.charset.clone();
    let mut puller = Puller {
        claims,
        name,
        live: ctx.logs.open(name, &catalog),
        client: Client::new(address_filter).with_charset(charset).playing_file_once(job.show.is_some()),
        job,
        problem: watch::Sender::default(),
        stop: stop.clone(),
        claimed: None,
        aired_ms,
        failed_url: None,
        has_stream_failed: false,
        stall_timeout: STALL_TIMEOUT.0,
        failback: Backoff::new(FAILBACK_BACKOFF.0, FAILBACK_BACKOFF.1),
    };
    let began = Instant::now();
    // `run` is not cancelled from here. It watches `stop` itself, and releases its source slot.
    if let Some(Some((claimed, found))) = stop.run_until_cancelled(puller.begin(&catalog)).await {
        puller.claimed = claimed;
        puller.run(found).await;
    }
    if let Some(epoch) = puller.claimed {
        release(ctx, name.clone(), epoch);
    }
    // Pause if the relay ended quickly, because a restart before the next load reports would probably fail in the
    // same way.
    if began.elapsed() < REVIEW_INTERVAL {
        let _stopped = stop.run_until_cancelled(sleep(jittered(REVIEW_INTERVAL))).await;
    }
}

impl Puller<'_> {
    pub(super) fn ctx(&self) -> &Context {
        self.claims.context()
    }

    async fn run(&mut self, mut found: Result<OpenStream, String>) {
        let (mut retry, mut last_logged) = (Backoff::new(RETRY_BACKOFF.0, RETRY_BACKOFF.1), String::new());
        loop {
            let began = Instant::now();
            let failure = found.as_ref().err().map(String::as_str);
            if failure.is_some() || !self.has_stream_failed {
                self.has_stream_failed = false;
                self.show_failure(failure);
            }
            let after = match found {
                Ok(found) => {
                    last_logged.clear();
                    self.copy_stream(found).await
                }
                Err(why) => {
                    if why != last_logged {
                        tracing::warn!(mount = %self.name, "all relay URLs failed; retrying: {why}");
                        last_logged = why;
                    }
                    // Release the mount, so that its fallback can play meanwhile.
                    if let Some(epoch) = self.claimed.take() {
                        release(self.ctx(), self.name.clone(), epoch);
                    }
                    NextStep::Retry
                }
            };
            if began.elapsed() >= FAILBACK_BACKOFF.1 {
                self.failback.reset();
            }
            match after {
                NextStep::Switch(stream) => {
                    // Back off further each time a connection stalls or fails early.
                    let was_healthy = began.elapsed() >= HEALTHY_AFTER;
                    self.stall_timeout =
                        if was_healthy { STALL_TIMEOUT.0 } else { (self.stall_timeout * 2).min(STALL_TIMEOUT.1) };
                    self.failback.next_delay();
                    found = Ok(stream);
                    continue;
                }
                NextStep::Retry if began.elapsed() >= HEALTHY_AFTER => {
                    retry.reset();
                    (self.failed_url, self.stall_timeout) = (None, STALL_TIMEOUT.0);
                }
                NextStep::Retry if self.stop.run_until_cancelled(sleep(retry.next_delay())).await.is_none() => return,
                NextStep::Retry => {}
                NextStep::Stop => return,
            }
            if !self.is_wanted() {
                return;
            }
            let Some(next) = self.stop.run_until_cancelled(self.find(self.url_order())).await else { return };
            found = next;
        }
    }

    /// Sets or clears the reason that `radioctl status` shows for this relay.
    pub(super) fn show_failure(&self, reason: Option<&str>) {
        let (ctx, mount) = (self.ctx(), self.name);
        let Some((show, _)) = &self.job.show else {
            return ctx.logs.shows().set_relay_failure(mount, &self.job.relay, reason);
        };
        self.problem.send_replace(reason.map(|reason| {
            let reason: String = sanitize::line(&redact::urls_in(reason)).chars().take(REASON_CHARS_MAX).collect();
            let text = format!("the relay of the show {show:?} on {mount} has failed: {reason}");
            ctx.problems.show(Scope::Mount(mount.clone()), &text)
        }));
    }

    /// Whether the mount still has this relay. The reconciler stops the relay of a show.
    pub(super) fn is_configured(&self, catalog: &Catalog) -> bool {
        self.job.show.is_some()
            || catalog.mounts.get(self.name).is_some_and(|it| it.relay.as_ref() == Some(&self.job.relay))
    }

    /// Whether this node should still relay the mount.
    fn is_wanted(&self) -> bool {
        let (ctx, catalog) = (self.ctx(), self.ctx().raft.catalog());
        let claim = catalog.origins.get(self.name);
        let is_own = |origin: &Origin| self.job.owns(origin) && origin.node == ctx.raft.node_id();
        let is_free = claim.is_none_or(|claim| self.is_covered() || is_own(&claim.origin));
        let is_same = self.is_configured(&catalog) && self.live.is_in(&catalog);
        is_free && is_same && (!self.job.relay.on_demand || self.has_listeners())
    }

    /// Whether a new connection starts off air, because a fallback or a show has the mount.
    pub(super) fn is_covered(&self) -> bool {
        let (catalog, now_ms) = (self.ctx().raft.catalog(), self.ctx().clock.now_ms());
        self.job.is_covered(catalog.origins.get(self.name).map(|claim| &*claim.origin), now_ms)
    }

    /// Whether the mount has a listener on any node, including one that is waiting for audio.
    pub(super) fn has_listeners(&self) -> bool {
        self.ctx().logs.has_listeners(self.name) || has_remote_listeners(&self.ctx().view.now(), self.name)
    }

    /// The indexes of the URLs, in the order in which to try them.
    pub(super) fn url_order(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.job.relay.urls.len()).collect();
        order.sort_by_key(|at| Some(*at) == self.failed_url);
        order
    }

    pub(super) async fn find(&self, order: Vec<usize>) -> Result<OpenStream, String> {
        let urls = order.into_iter().filter_map(|at| Some((at, self.job.relay.urls.get(at)?.clone())));
        let start = match self.live.idle_for() {
            _ if self.is_covered() => StartAt::NewSegment,
            Some(silent) if silent < RECENT => StartAt::Overlap,
            _ => StartAt::Usual,
        };
        first_of(&self.client, &self.ctx().tasks, urls.collect::<Vec<_>>(), start).await
    }
}
