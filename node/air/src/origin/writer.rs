//! Frames into a mount's log, for as long as this node holds the claim.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Catalog, LeaseId, Origin};
use autoradio_media::{Cut, Frame, Joint, Progress, Splicer, hls::Segmenter};
use autoradio_policy::response_heads::Refuse;
use autoradio_process::backoff::Backoff;
use autoradio_text::Title;
use tokio::time::{Instant, sleep, timeout_at};

use super::{Claims, Held, claim, timeline};
use crate::onair::{LiveMount, SourceHandle};

/// How long a holder that lost its lease tries to claim the mount anew: after a pause of its process it has to find the cluster
/// first, and get another lease. Meanwhile nothing of its source goes out.
const RECLAIM_LIMIT: Duration = Duration::from_secs(10);
/// The first wait between two tries, and the longest.
const RECLAIM_EVERY: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// How the claim stands, as this node sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Held,
    /// The mount is no more.
    Deleted,
    /// Another holds the mount, with this priority.
    Overtaken(i32),
    Lost,
}

/// How far a sender that numbers its frames has come, before the piece that is being put into the log and after it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Count {
    pub(super) sender: u64,
    pub(super) before: u64,
    pub(super) after: u64,
}

/// Puts frames into a mount's log under this node's claim.
pub(crate) struct Writer {
    claims: Claims,
    live: Arc<LiveMount>,
    handle: SourceHandle,
    origin: Origin,
    held: Held,
    /// Once it is known what comes.
    splicer: Option<Splicer>,
    /// From its first frame on.
    segmenter: Option<Segmenter>,
    /// One that came before the first frame.
    first_title: Option<Title>,
    joint_told: bool,
    count: Option<Count>,
}

impl Writer {
    /// Fetches what other nodes have of the epochs before; this one begins with [`Writer::begin`].
    pub(crate) async fn start(
        claims: &Claims,
        live: &Arc<LiveMount>,
        handle: SourceHandle,
        origin: Origin,
        held: Held,
    ) -> Self {
        claims.elsewhere().fetch_tail(live, held.epoch, held.gone).await;
        live.fence(held.epoch);
        handle.set_epoch(held.epoch);
        let (claims, live) = (claims.clone(), live.clone());
        Self {
            claims,
            live,
            handle,
            origin,
            held,
            splicer: None,
            segmenter: None,
            first_title: None,
            joint_told: false,
            count: None,
        }
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.held.epoch
    }

    /// Has the claim made anew, if this is higher than its priority.
    pub(crate) fn raise_priority(&mut self, priority: i32) {
        self.origin.priority = self.origin.priority.max(priority);
    }

    /// The place that it has on this node.
    pub(crate) fn handle(&self) -> &SourceHandle {
        &self.handle
    }

    /// Begins the epoch with what comes, whatever the source said: listeners are told that type.
    pub(crate) fn begin(&mut self, content_type: &str) {
        content_type.clone_into(&mut self.origin.content_type);
        self.splicer = Some(self.live.begin_own_epoch(self.held.epoch, content_type));
        if let Some(title) = self.first_title.take() {
            self.title(&title);
        }
    }

    /// Begins the epoch in the middle of the stream that this splicer was at, with nobody else between.
    pub(crate) fn go_on(&mut self, mut splicer: Splicer) {
        drop(self.live.begin_own_epoch(self.held.epoch, &self.origin.content_type));
        splicer.renew(self.held.epoch);
        // It may have seen frames that the log refused.
        self.segmenter = None;
        self.joint_told = splicer.joint().is_some();
        self.splicer = Some(splicer);
    }

    /// Says which of a sender's pieces comes next, alone.
    pub(super) fn count(&mut self, count: Count) {
        self.count = Some(count);
    }

    /// What another writer can go on with.
    pub(crate) fn into_splicer(self) -> Option<Splicer> {
        self.splicer
    }

    /// Puts frames into the log; none before it has begun.
    pub(crate) fn push(&mut self, cuts: impl IntoIterator<Item = Cut>) {
        let Some(splicer) = &mut self.splicer else { return };
        let frames: Vec<_> = cuts.into_iter().flat_map(|cut| splicer.push(cut)).collect();
        if !frames.is_empty() {
            self.put(frames);
        }
        self.tell_joint();
    }

    pub(crate) fn title(&mut self, title: &Title) {
        match &mut self.splicer {
            Some(splicer) => {
                // A fallback is to come and go unnoticed, and VLC pauses where an Ogg chain begins.
                let frame =
                    if self.origin.is_fallback() { splicer.title_without_chain(title) } else { splicer.title(title) };
                self.put(vec![frame]);
            }
            None => self.first_title = Some(title.clone()),
        }
    }

    pub(crate) fn standing(&self, catalog: &Catalog, lease: Option<LeaseId>) -> Standing {
        // A picture from before the claim says nothing on it.
        if u64::try_from(catalog.revision).unwrap_or_default() < self.held.epoch {
            return Standing::Held;
        }
        if !self.live.is_in(catalog) {
            return Standing::Deleted;
        }
        match catalog.origins.get(self.live.name()) {
            Some(claim) if claim.epoch > self.held.epoch => Standing::Overtaken(claim.origin.priority),
            Some(claim) if claim.origin.priority < self.origin.priority => Standing::Lost,
            // Without a majority nobody can say that the lease is gone: those who can be reached are served on. Another
            // epoch fences this one's frames wherever it is known, and is learned of with the majority.
            Some(_) if lease.is_none() || lease == Some(self.held.lease) => Standing::Held,
            _ => Standing::Lost,
        }
    }

    /// The node's lease ran out under a source that still sends: another epoch, if nobody else has begun one.
    ///
    /// # Errors
    /// Why there is none.
    pub(crate) async fn claim_anew(&mut self) -> Result<(), String> {
        let before = self.held.epoch;
        let (until, mut backoff) = (Instant::now() + RECLAIM_LIMIT, Backoff::new(RECLAIM_EVERY.0, RECLAIM_EVERY.1));
        self.held = loop {
            let why = match timeout_at(until, claim(&self.claims, &self.live, &self.origin)).await {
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
            None => self.live.fence(self.held.epoch),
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
