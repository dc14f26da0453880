//! Frames into a mount's log, for as long as this node holds the claim.

use std::{sync::Arc, time::Duration};

use autoradio_icy::response_heads::Refuse;
use autoradio_machine::{Catalog, LeaseId, Origin};
use autoradio_media::{Container, Cut, Frame, Joint, Progress, Splicer, hls::Segmenter};
use autoradio_runtime::backoff::Backoff;
use autoradio_text::Title;
use tokio::time::{Instant, sleep, timeout_at};

use super::{Claims, Held, Urgency, claim, timeline};
use crate::logs::{LiveMount, SourceHandle, Tail};

/// How long a holder that lost its lease tries to claim the mount anew: after a pause of its process it has to find the cluster
/// first, and get another lease. Meanwhile nothing of its source goes out.
const RECLAIM_LIMIT: Duration = Duration::from_secs(10);
/// The first wait between two tries, and the longest.
const RECLAIM_EVERY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// How the claim stands, as this node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    Held,
    /// The mount is no more.
    Deleted,
    /// This claim has a higher epoch.
    Overtaken(Arc<Origin>),
    /// The mount must be claimed again: the claim is gone, the priority has risen, or a merge epoch is needed.
    Lost,
}

/// How far a sender that numbers its frames has come, before the piece that is being put into the log and after it.
#[derive(Clone, Copy, Debug)]
pub struct Count {
    pub sender: u64,
    pub before: u64,
    pub after: u64,
}

/// Puts frames into a mount's log under this node's claim.
pub struct Writer {
    claims: Claims,
    live: Arc<LiveMount>,
    handle: SourceHandle,
    origin: Origin,
    held: Held,
    would_repeat: bool,
    /// Once it is known what comes.
    splicer: Option<Splicer>,
    /// From its first frame on.
    segmenter: Option<Segmenter>,
    /// The newest title. One that comes before the epoch begins is written then.
    title: Option<Title>,
    /// Whether the log's audio is in this writer's container.
    continues_stream: bool,
    joint_told: bool,
    count: Option<Count>,
}

impl Writer {
    /// Fetches what other nodes have of the epochs before; this one begins with [`Writer::begin`].
    pub async fn start(
        claims: &Claims,
        live: &Arc<LiveMount>,
        handle: SourceHandle,
        origin: Origin,
        held: Held,
    ) -> Self {
        let tail = claims.elsewhere().fetch_tail(live, (held.epoch, origin.priority), held.former).await;
        // A sender that comes back to this node has found no better one.
        let has_moved_here = origin.sender.is_some_and(|sender| sender.turn > 0) && held.former != Some(origin.node);
        let would_repeat = tail == Tail::Incomplete && has_moved_here;
        if !would_repeat {
            live.fence(held.epoch);
        }
        live.set_needs_merge(false);
        handle.set_epoch(held.epoch);
        let (claims, live) = (claims.clone(), live.clone());
        Self {
            claims,
            live,
            handle,
            origin,
            held,
            would_repeat,
            splicer: None,
            segmenter: None,
            title: None,
            continues_stream: false,
            joint_told: false,
            count: None,
        }
    }

    pub fn epoch(&self) -> u64 {
        self.held.epoch
    }

    /// Whether its sender would resend frames that other nodes have played. The log still accepts those frames from them until
    /// the epoch begins.
    pub fn would_repeat(&self) -> bool {
        self.would_repeat
    }

    /// Has the claim made anew, if this is higher than its priority.
    pub(crate) fn raise_priority(&mut self, priority: i32) {
        self.origin.priority = self.origin.priority.max(priority);
    }

    /// The place that it has on this node.
    pub fn handle(&self) -> &SourceHandle {
        &self.handle
    }

    /// Begins the epoch with what comes, whatever the source said: listeners are told that type.
    pub fn begin(&mut self, content_type: &str) {
        content_type.clone_into(&mut self.origin.content_type);
        let before = self.live.with_log(|log| Some(log.epoch_start(log.newest()?.epoch)?.content_type.clone()));
        self.continues_stream = before.is_some_and(|before| Container::same_stream(&before, content_type));
        self.splicer = Some(self.live.begin_own_epoch(self.held.epoch, content_type, false));
        if let Some(title) = self.title.take() {
            self.title(&title);
        }
    }

    /// Whether the log's audio is in this writer's container, so that audio which follows the log can be inserted.
    pub fn continues_stream(&self) -> bool {
        self.continues_stream
    }

    /// Prepares for cuts that do not follow the last ones. They must begin with their headers, at a join point.
    pub fn restart_splice(&mut self) {
        let title = self.title.as_ref().filter(|_| !self.origin.is_fallback());
        if let Some(splicer) = &mut self.splicer {
            self.live.with_log(|log| splicer.restart(&self.origin.content_type, log, title));
        }
        self.tell_joint();
    }

    /// Begins the epoch in the middle of the stream that this splicer was at, with nobody else between.
    pub fn go_on(&mut self, mut splicer: Splicer) {
        let is_merge = self.live.needs_merge();
        self.live.set_needs_merge(false);
        drop(self.live.begin_own_epoch(self.held.epoch, &self.origin.content_type, is_merge));
        splicer.renew(self.held.epoch);
        if is_merge {
            splicer.force_chain();
        }
        // It may have seen frames that the log refused.
        self.segmenter = None;
        self.joint_told = splicer.joint().is_some();
        self.splicer = Some(splicer);
    }

    /// Says which of a sender's pieces comes next, alone.
    pub fn count(&mut self, count: Count) {
        self.count = Some(count);
    }

    /// What another writer can go on with.
    pub(crate) fn into_splicer(self) -> Option<Splicer> {
        self.splicer
    }

    /// Puts frames into the log; none before it has begun.
    pub fn push(&mut self, cuts: impl IntoIterator<Item = Cut>) {
        let Some(splicer) = &mut self.splicer else { return };
        let frames: Vec<_> = cuts.into_iter().flat_map(|cut| splicer.push(cut)).collect();
        if !frames.is_empty() {
            self.live.set_ends_with_fallback(self.origin.is_fallback());
            self.continues_stream = true;
            self.put(frames);
        }
        self.tell_joint();
    }

    pub fn title(&mut self, title: &Title) {
        self.title = Some(title.clone());
        let Some(splicer) = &mut self.splicer else { return };
        // A fallback is to come and go unnoticed, and VLC pauses where an Ogg chain begins.
        let frame = if self.origin.is_fallback() { splicer.title_without_chain(title) } else { splicer.title(title) };
        self.put(vec![frame]);
    }

    pub fn standing(&self, catalog: &Catalog, lease: Option<LeaseId>) -> Standing {
        // A picture from before the claim says nothing on it.
        if self.held.lease.is_some() && catalog.revision.unsigned_abs() < self.held.epoch {
            return Standing::Held;
        }
        if !self.live.is_in(catalog) {
            return Standing::Deleted;
        }
        match catalog.origins.get(self.live.name()) {
            Some(claim) if claim.epoch > self.held.epoch => Standing::Overtaken(claim.origin.clone()),
            Some(claim) if claim.epoch < self.held.epoch || claim.origin.priority < self.origin.priority => {
                Standing::Lost
            }
            Some(_) if self.live.needs_merge() && self.claims.are_possible() => Standing::Lost,
            // Without a majority, nobody can say that the lease is gone.
            Some(_) if self.held.lease.zip(lease).is_none_or(|(held, now)| held == now) => Standing::Held,
            _ => Standing::Lost,
        }
    }

    /// Continues the stream under another epoch, unless another source has the mount.
    ///
    /// # Errors
    /// Why there is none.
    pub async fn claim_again(&mut self) -> Result<(), String> {
        let before = self.held.epoch;
        let (until, mut backoff) = (Instant::now() + RECLAIM_LIMIT, Backoff::new(RECLAIM_EVERY.0, RECLAIM_EVERY.1));
        self.held = loop {
            let why = match timeout_at(until, claim(&self.claims, &self.live, &self.origin, Urgency::Usual)).await {
                Ok(Ok(held)) => break held,
                Ok(Err(Refuse::MountInUse)) => return Err(Refuse::MountInUse.text()),
                // Its lease may be one that is over, which it has not heard yet.
                Ok(Err(refuse)) => refuse.text(),
                Err(_) => format!("no answer within {RECLAIM_LIMIT:?}"),
            };
            if Instant::now() >= until || !self.live.is_in(&self.claims.context().raft.catalog()) {
                return Err(why);
            }
            sleep(backoff.step()).await;
        };
        self.handle.received();
        tracing::info!(mount = %self.live.name(), epoch = self.held.epoch, "the mount was claimed anew");
        // The parser is in the middle of the source's stream, and so is the splicer.
        let newest = self.live.newest().map_or(0, |newest| newest.epoch);
        if newest > before {
            return Err("another source was on air meanwhile".into());
        }
        match self.splicer.take() {
            Some(splicer) => self.go_on(splicer),
            None => {
                self.live.fence(self.held.epoch);
                self.live.set_needs_merge(false);
            }
        }
        self.handle.set_epoch(self.held.epoch);
        Ok(())
    }

    fn put(&mut self, frames: Vec<Frame>) {
        if let Some(Count { sender, before, after }) = self.count {
            // What the splicer puts in front of a piece is not that piece.
            let next = |at| if at + 1 == frames.len() { after } else { before };
            let mark = |(at, frame): (usize, &Frame)| Progress { position: frame.position, sender, next: next(at) };
            self.live.mark_progress(frames.iter().enumerate().map(mark));
            self.count = Some(Count { sender, before: after, after });
        }
        let segmenter = self
            .segmenter
            .get_or_insert_with(|| timeline::segmenter(self.claims.context(), &self.live, &self.origin.content_type));
        let marks = segmenter.push(&frames);
        if let Err(error) = self.live.append_marked(frames, &marks, None) {
            // A newer epoch came into the log: the catalog will say so in a moment, and the writer ends.
            tracing::debug!(mount = %self.live.name(), %error, "frames were not taken");
        }
    }

    fn tell_joint(&mut self) {
        let joint = self.splicer.as_ref().and_then(Splicer::joint);
        let Some(joint) = joint.filter(|_| !self.joint_told) else { return };
        self.joint_told = true;
        let (mount, epoch, metrics) = (self.live.name(), self.held.epoch, &self.claims.context().metrics);
        match joint {
            Joint::First => {}
            Joint::Continued => {
                metrics.splices_continued_total.inc();
                tracing::info!(%mount, epoch, "the stream goes on");
            }
            Joint::NewChain => {
                metrics.splices_new_chain_total.inc();
                tracing::warn!(%mount, epoch, "a new chain begins: the source's codec or its settings are others");
            }
        }
    }
}
