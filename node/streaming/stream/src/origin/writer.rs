//! Appends frames to a mount's log for as long as this node holds the claim.

use std::sync::Arc;

use autoradio_machine::{Catalog, Origin, OriginKind};
use autoradio_media::{
    Container, Cut, EpochSource, Frame, InputPoint, MountLog, Progress, SpliceKind, Splicer, hls::Segmenter,
};
use autoradio_text::Title;
use futures_util::FutureExt;

use super::{
    Claims, HeldClaim, ReclaimError, Urgency,
    claim::{claim, claim_above, reclaim},
    epoch_source::epoch_source,
    timeline,
};
use crate::{
    logs::{LiveMount, SourceHandle},
    replication::Tail,
};

/// The status of a writer's claim, as this node sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClaimStatus {
    /// The claim is in force.
    Held,
    /// The mount was deleted.
    Deleted,
    /// The given origin has claimed the mount with a higher epoch.
    Overtaken(Arc<Origin>),
    /// The log rejects the writer's frames in favour of a claim that this node does not know. A partition can keep
    /// that claim from arriving.
    Fenced,
    /// The mount must be claimed again, because the claim is gone or the priority has risen.
    Lost,
    /// The mount must be claimed again, because another node needs a merge epoch.
    Forked,
}

/// A sender's progress before and after the item that is being written to the log.
#[derive(Clone, Copy, Debug)]
pub struct SenderProgress {
    /// The sender's id.
    pub sender: u64,
    /// The sequence number at which the sender would resume if this item were not written.
    pub before: u64,
    /// The sequence number at which the sender would resume after this item.
    pub after: u64,
}

/// Appends frames to a mount's log under this node's claim.
pub struct Writer {
    claims: Claims,
    live: Arc<LiveMount>,
    handle: SourceHandle,
    origin: Origin,
    held: HeldClaim,
    would_repeat: bool,
    /// See [`Tail::timeline_ms`].
    other_timeline_ms: Option<u64>,
    /// Set once the stream's format is known.
    splicer: Option<Splicer>,
    /// Marks the HLS segment boundaries. `None` until the first frame.
    segmenter: Option<Segmenter>,
    /// The source's newest title.
    title: Option<Title>,
    /// Whether the title must be written before the next audio, because some log may have another source's title.
    is_title_due: bool,
    /// Whether the audio already in the log has the same container format as this writer's audio.
    continues_stream: bool,
    is_joint_reported: bool,
    sender_progress: Option<SenderProgress>,
    input_point: Option<InputPoint>,
}

/// A fallback's title starts no new Ogg chain. VLC pauses at each new chain, which would make the switch audible.
/// Playout needs the chains, because its titles are the programme's.
fn title_frame(splicer: &mut Splicer, origin: &Origin, title: &Title) -> Frame {
    if origin.kind() == OriginKind::Fallback { splicer.title_without_chain(title) } else { splicer.title(title) }
}

impl Writer {
    /// Creates a writer, after fetching from other nodes the last frames of earlier epochs. Call [`Writer::begin`] to
    /// start the new epoch. `is_lossless` means that a sender resumes where the log ends.
    ///
    /// If those frames have a higher epoch than `held`, the mount is claimed again. See [`Writer::epoch`] for the result.
    pub async fn start(
        claims: &Claims,
        live: &Arc<LiveMount>,
        handle: SourceHandle,
        origin: Origin,
        held: HeldClaim,
        is_lossless: bool,
    ) -> Self {
        let fetch = claims.elsewhere().fetch_tail(live, (held.epoch, &origin), held.previous_holder, is_lossless);
        // Box the large future, so that the task of every source does not reserve memory for it.
        let tail = fetch.boxed().await;
        let held = match tail.higher_epoch {
            Some(epoch) => claim_above(claims, live, &origin, held, epoch).boxed().await,
            None => held,
        };
        Self::new(claims, live, handle, origin, held, tail)
    }

    /// Creates a writer that directly follows another writer on this node, without querying other nodes.
    pub fn follow(
        claims: &Claims,
        live: &Arc<LiveMount>,
        handle: SourceHandle,
        origin: Origin,
        held: HeldClaim,
    ) -> Self {
        Self::new(claims, live, handle, origin, held, Tail { is_complete: true, timeline_ms: None, higher_epoch: None })
    }

    fn new(
        claims: &Claims,
        live: &Arc<LiveMount>,
        handle: SourceHandle,
        origin: Origin,
        held: HeldClaim,
        tail: Tail,
    ) -> Self {
        // A sender that reconnects to the same node has found no node with a longer log.
        let has_moved_here =
            origin.sender.is_some_and(|sender| sender.turn > 0) && held.previous_holder != Some(origin.node);
        let would_repeat = !tail.is_complete && has_moved_here;
        live.slot().set_needs_merge(false);
        handle.set_epoch(held.epoch);
        if !would_repeat {
            live.fence(held.epoch);
        }
        let (claims, live) = (claims.clone(), live.clone());
        Self {
            claims,
            live,
            handle,
            origin,
            held,
            would_repeat,
            other_timeline_ms: tail.timeline_ms,
            splicer: None,
            segmenter: None,
            title: None,
            is_title_due: false,
            continues_stream: false,
            is_joint_reported: false,
            sender_progress: None,
            input_point: None,
        }
    }

    /// The epoch of the writer's claim.
    pub fn epoch(&self) -> u64 {
        self.held.epoch
    }

    /// Whether the sender would resend frames that other nodes have already played. Until the new epoch begins, the log
    /// can still receive those frames by replication.
    pub fn would_repeat(&self) -> bool {
        self.would_repeat
    }

    /// Raises the source's priority. If the priority rises, [`Writer::claim_status`] reports that the mount must be
    /// claimed again.
    pub(crate) fn raise_priority(&mut self, priority: i32) {
        self.origin.priority = self.origin.priority.max(priority);
        self.handle.set_priority(self.origin.priority);
    }

    /// The source's slot on this node.
    pub fn handle(&self) -> &SourceHandle {
        &self.handle
    }

    /// Begins the epoch. Listeners receive `content_type`, which is the detected type and may differ from the declared
    /// one. If `may_resend` is false, the epoch states that its source resends nothing, whatever its kind.
    pub fn begin(&mut self, content_type: &str, may_resend: bool) {
        content_type.clone_into(&mut self.origin.content_type);
        let before = self.live.with_log(|log| Some(log.newest_epoch()?.content_type.clone()));
        self.continues_stream = before.is_some_and(|before| Container::same_stream(&before, content_type));
        let mut source = epoch_source(&self.origin);
        source.resends &= may_resend;
        let logged_sender = self.live.with_log(|log| Some(log.sender_progress()?.sender));
        let resumes = source.resends && self.origin.sender.is_some_and(|sender| Some(sender.id) == logged_sender);
        let mut splicer = self.begin_epoch(source, false);
        let missed = timeline::missed(self.claims.context(), &self.live, self.other_timeline_ms.take());
        if let Some(missed) = missed.filter(|_| !resumes) {
            splicer.skip(missed);
            self.segmenter.insert(timeline::segmenter(self.claims.context(), &self.live, content_type)).skip(missed);
        }
        self.splicer = Some(splicer);
    }

    fn begin_epoch(&mut self, source: EpochSource, is_merge: bool) -> Splicer {
        let (opening, logged) =
            (self.live.opening_title(self.held.epoch, &source), self.live.with_log(MountLog::title));
        self.is_title_due |= is_merge || opening.is_some();
        self.title = self.title.take().or(opening).or(logged);
        self.live.begin_own_epoch(self.held.epoch, &self.origin.content_type, source, is_merge)
    }

    /// Whether the log's audio has the same container format as this writer's. Only then can audio that continues the
    /// log be inserted.
    pub fn continues_stream(&self) -> bool {
        self.continues_stream
    }

    /// Prepares for a discontinuity in the source's frames. The next frames must begin with their headers, at a join
    /// point.
    pub fn restart_splice(&mut self) {
        let title = self.title.as_ref().filter(|_| !self.origin.is_stand_in());
        if let Some(splicer) = &mut self.splicer {
            self.live.with_log(|log| splicer.restart(&self.origin.content_type, log, title));
        }
        self.report_joint();
    }

    /// Begins the epoch in the middle of a stream, continuing from the position of `splicer`. Call this only if no
    /// other source has been on air since the splicer was last used.
    pub fn resume(&mut self, mut splicer: Splicer) {
        let is_merge = self.live.slot().needs_merge();
        self.live.slot().set_needs_merge(false);
        drop(self.begin_epoch(epoch_source(&self.origin), is_merge));
        splicer.renew(self.held.epoch);
        if is_merge {
            splicer.force_chain();
        }
        // Discard the old segmenter, because it may have seen frames that the log rejected.
        self.segmenter = None;
        self.is_joint_reported = splicer.joint().is_some();
        self.splicer = Some(splicer);
    }

    /// Sets the sender's progress for the next write, which must contain exactly one item.
    pub fn set_progress(&mut self, count: SenderProgress) {
        self.sender_progress = Some(count);
    }

    /// Sets the point of a transcoder's input that the next write reaches.
    pub(crate) fn set_input_point(&mut self, point: Option<InputPoint>) {
        self.input_point = point;
    }

    /// Returns the source's title, which may come from an earlier connection of its encoder.
    pub(crate) fn into_title(self) -> Option<Title> {
        self.title
    }

    /// Returns the splicer, with which another writer can continue the stream.
    pub(crate) fn into_splicer(self) -> Option<Splicer> {
        self.splicer
    }

    /// Appends frames to the log. Frames are dropped before [`Writer::begin`].
    pub fn push(&mut self, cuts: impl IntoIterator<Item = Cut>) {
        let Some(splicer) = &mut self.splicer else { return };
        let mut cuts = cuts.into_iter().peekable();
        let mut frames = Vec::with_capacity(cuts.size_hint().0);
        if cuts.peek().is_some() && std::mem::take(&mut self.is_title_due) {
            frames.push(title_frame(splicer, &self.origin, &self.title.clone().unwrap_or_default()));
        }
        frames.extend(cuts.flat_map(|cut| splicer.push(cut)));
        if !frames.is_empty() {
            self.continues_stream = true;
            self.append(frames);
        }
        self.report_joint();
    }

    /// Keeps a title until the next audio. An epoch that ends with only a title would fork the log for nothing.
    pub(crate) fn defer_title(&mut self, title: Title) {
        (self.title, self.is_title_due) = (Some(title), true);
    }

    /// Appends a title to the log. Before the epoch begins, it is kept until the first audio.
    pub fn title(&mut self, title: &Title) {
        self.defer_title(title.clone());
        let Some(splicer) = &mut self.splicer else { return };
        let frame = title_frame(splicer, &self.origin, title);
        self.is_title_due = false;
        self.append(vec![frame]);
    }

    /// Checks the writer's claim against `catalog`.
    pub fn claim_status(&self, catalog: &Catalog) -> ClaimStatus {
        if !self.live.is_in(catalog) {
            return ClaimStatus::Deleted;
        }
        match catalog.origins.get(self.live.name()) {
            Some(claim) if claim.epoch > self.held.epoch => ClaimStatus::Overtaken(claim.origin.clone()),
            Some(claim) if claim.epoch < self.held.epoch || claim.origin.priority < self.origin.priority => {
                ClaimStatus::Lost
            }
            Some(_) if self.live.with_log(MountLog::lowest_accepted_epoch) > self.held.epoch => ClaimStatus::Fenced,
            Some(_) if self.live.slot().needs_merge() => ClaimStatus::Forked,
            Some(_) => ClaimStatus::Held,
            None => ClaimStatus::Lost,
        }
    }

    /// Claims the mount again and continues the stream under a new epoch, unless another source now holds the mount.
    ///
    /// # Errors
    /// The stream cannot continue.
    pub async fn claim_again(&mut self) -> Result<(), ReclaimError> {
        let before = self.held.epoch;
        let attempt = || claim(&self.claims, &self.live, &self.origin, Urgency::Normal);
        self.held = reclaim(self.claims.context(), &self.live, attempt).await?;
        self.handle.received();
        tracing::info!(mount = %self.live.name(), epoch = self.held.epoch, "the mount was claimed again");
        // The parser and the splicer are in the middle of the source's stream, so they cannot continue after another
        // source's frames.
        let newest = self.live.newest().map_or(0, |newest| newest.epoch);
        if newest > before {
            return Err(ReclaimError::Interrupted);
        }
        match self.splicer.take() {
            Some(splicer) => self.resume(splicer),
            None => {
                self.live.fence(self.held.epoch);
                self.live.slot().set_needs_merge(false);
            }
        }
        self.handle.set_epoch(self.held.epoch);
        Ok(())
    }

    fn append(&mut self, frames: Vec<Frame>) {
        if let Some(SenderProgress { sender, before, after }) = self.sender_progress {
            // Frames that the splicer inserts before an item do not advance the sender's progress.
            let next = |at| if at + 1 == frames.len() { after } else { before };
            let mark = |(at, frame): (usize, &Frame)| Progress { position: frame.position, sender, next: next(at) };
            self.live.mark_progress(frames.iter().enumerate().map(mark));
            self.sender_progress = Some(SenderProgress { sender, before: after, after });
        }
        self.live.mark_progress(self.input_point.zip(frames.last()).map(|(point, last)| point.mark(last.position)));
        let segmenter = self
            .segmenter
            .get_or_insert_with(|| timeline::segmenter(self.claims.context(), &self.live, &self.origin.content_type));
        let marks = segmenter.push(&frames, self.claims.context().clock.now_ms());
        // A change of `--latency` starts a new timeline, once the open segment is complete.
        if !marks.is_empty() && segmenter.length() != timeline::segment_length(self.claims.context(), &self.live) {
            self.segmenter = None;
        }
        if let Err(error) = self.live.append_marked(frames, &marks, None, None) {
            // The log has a newer epoch. The next check of the claim ends this writer.
            tracing::debug!(mount = %self.live.name(), %error, "the mount log rejected frames");
        }
    }

    fn report_joint(&mut self) {
        let joint = self.splicer.as_ref().and_then(Splicer::joint);
        let Some(joint) = joint.filter(|_| !self.is_joint_reported) else { return };
        self.is_joint_reported = true;
        let (mount, epoch, metrics) = (self.live.name(), self.held.epoch, &self.claims.context().metrics);
        match joint {
            SpliceKind::First => {}
            SpliceKind::Continued => {
                metrics.splices_continued_total.inc();
                tracing::info!(%mount, epoch, "the stream goes on");
            }
            SpliceKind::NewChain => {
                metrics.splices_new_chain_total.inc();
                tracing::warn!(%mount, epoch, "starting a new logical stream because the source's codec or its settings changed");
            }
        }
    }
}
