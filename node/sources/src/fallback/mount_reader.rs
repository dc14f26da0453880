//! Reads another mount's log as a fallback.

use std::{sync::Arc, time::Duration};

use autoradio_machine::MountName;
use autoradio_media::{
    Container, Cut, Format, Frame, FrameKind, MountLog, Position, Progress,
    playout::{TOLERANCE_US, duration, micros},
};
use autoradio_placement::{deadline::Deadline, failover::fallback::will_resume, seeded_hash::mix};
use autoradio_stream::{
    logs::{ListenerHandle, LiveMount},
    origin::SenderProgress,
};
use autoradio_text::Title;
use tokio::{sync::watch, time::timeout};

use super::feed::FeedItem;
use crate::Context;

/// The maximum size of one read.
const READ_BYTES: usize = 256 * 1024;

/// A log with this many readers is read at intervals. Waking each reader for each frame would cost most of their CPU time.
const BATCHED_READERS_MIN: usize = 16;

/// How much longer the listeners of `live` can wait for its fallback `other` to resume. `None` if they cannot, or if
/// `other` does not make up for interruptions.
pub(super) fn resume_timeout(ctx: &Context, live: &LiveMount, other: &MountName) -> Option<Duration> {
    let catalog = ctx.raft.catalog();
    let buffer = live.player_buffer(catalog.mounts.get(live.name()).map(Arc::as_ref));
    let deficit = live.playout().deficit()?;
    let claim_time = Deadline::new(buffer.min, deficit, ctx.peers.longest_round_trip()).dead_holder_time();
    // The origin needs only a new claim for the next fallback. It can thus outwait the stall limit of `other`, at which
    // that mount's own fallback starts. Another node must first take the mount over.
    let limit = match live.slot().source() {
        Some(_) => buffer.min.saturating_sub(claim_time),
        None => buffer.min.saturating_sub(2 * claim_time).min(buffer.stall_limit()),
    };
    let time = limit.checked_sub(deficit)?;
    (!time.is_zero() && will_resume(&catalog, other, live.name())).then_some(time)
}

/// A cursor in another mount's log.
pub(super) struct MountReader {
    live: Arc<LiveMount>,
    /// Keeps the log replicated to this node.
    _listening: ListenerHandle,
    appends: watch::Receiver<u64>,
    /// The last frame that was read.
    after: Option<Position>,
    /// The headers to send first.
    header: Option<Frame>,
    /// The title to send first.
    title: Option<Title>,
    content_type: String,
}

impl MountReader {
    /// Opens the log of the mount `other`, and waits until this node's copy is up to date. The caller must apply a
    /// timeout. `None` if the copy shows that the mount has stalled.
    pub(super) async fn open(ctx: &Context, other: &MountName) -> Option<(Self, Format)> {
        let catalog = ctx.raft.catalog();
        let (listening, live) = (ctx.logs.listen(other, &catalog).as_probe(), ctx.logs.open(other, &catalog));
        let mut appends = live.appends();
        let describe = |log: &MountLog| {
            Some((log.epoch_start(log.join_point(0)?.first.epoch)?.content_type.clone(), Format::of(log)?))
        };
        loop {
            appends.mark_unchanged();
            if live.is_current()
                && let Some((content_type, format)) = live.with_log(describe)
            {
                let after = live.newest();
                return Some((
                    Self { live, _listening: listening, appends, after, header: None, title: None, content_type },
                    format,
                ));
            }
            // Load reports show a stall seconds later. A longer wait would use up the time that the next fallback needs.
            let wait = if live.is_behind(&ctx.view.now()) { Duration::MAX } else { live.stalls_in()? };
            timeout(wait, appends.changed()).await.ok()?.ok()?;
        }
    }

    /// Like [`Self::open`], but first waits up to `time` for the mount to make up for an interruption. The reader then
    /// finds the frame that follows the last one it has supplied.
    pub(super) async fn open_resumed(ctx: &Context, other: &MountName, time: Duration) -> Option<(Self, Format)> {
        let catalog = ctx.raft.catalog();
        let (_listening, live) = (ctx.logs.listen(other, &catalog).as_probe(), ctx.logs.open(other, &catalog));
        let mut appends = live.appends();
        let jitter = duration(TOLERANCE_US) + live.player_buffer(None).frame;
        let resumed = async {
            appends.mark_unchanged();
            // The wait ends with the next frames, whether or not they fill the whole gap.
            if !live.is_current() || live.playout().deficit().is_some_and(|deficit| deficit > jitter) {
                appends.changed().await.ok()?;
            }
            Self::open(ctx, other).await
        };
        timeout(time, resumed).await.ok()?
    }

    pub(super) fn content_type(&self) -> &str {
        &self.content_type
    }

    /// The id under which progress through one epoch of this mount is recorded.
    fn progress_id(&self, epoch: u64) -> u64 {
        mix(mix(self.live.created()) ^ epoch)
    }

    /// See [`super::feed::Feed::seek`].
    pub(super) fn seek(&mut self, progress: Option<Progress>, deficit: Duration) -> Duration {
        // Choose the start so that this mount's log and the fallback's log are equally far ahead of real time. Both
        // mounts then have the same jitter. A larger deficit is that mount's own outage, and must not drain these buffers.
        let jitter_us = TOLERANCE_US + micros(self.live.player_buffer(None).frame);
        let wanted_us = (micros(deficit) + self.live.playout().lead_us().unwrap_or(0).max(-jitter_us)).max(0);
        let is_resume_point =
            |at: Position| progress.is_some_and(|it| it.next == at.seq + 1 && it.sender == self.progress_id(at.epoch));
        let found = self.live.with_log(|log| {
            let has_video = Format::of(log).is_some_and(|format| format.picture_size().is_some());
            // The other mount may be changing its origin at the same moment. Its next frames then fill the gap.
            if let Some(last) = log.newest().filter(|at| !has_video && is_resume_point(*at)) {
                return Some((last, log.header_for(last), log.title(), wanted_us));
            }
            let mut later = log.frames().skip_while(|frame| !is_resume_point(frame.position)).skip(1);
            let next = later.find(|frame| frame.kind == FrameKind::Join).map(|frame| frame.position);
            // The next key frame may be seconds away, and silence cannot make up for skipped video. Repeat some instead.
            let next = next.filter(|next| !has_video || log.audio_us_after(next.before()) >= wanted_us);
            let first = next.or_else(|| Some(log.join_point(wanted_us.unsigned_abs())?.first))?;
            Some((first.before(), log.header_for(first), log.title_before(first), log.audio_us_after(first.before())))
        });
        let Some((after, header, title, available_us)) = found else { return deficit };
        (self.after, self.header, self.title) = (Some(after), header, title);
        duration(wanted_us - available_us)
    }

    /// Whether to let frames accumulate before the next read.
    pub(super) fn should_batch(&self) -> bool {
        self.live.reader_count() >= BATCHED_READERS_MIN && self.live.newest() <= self.after
    }

    /// Waits until there is a frame to read. `None` if the other mount has stalled, and the listeners of `reader` cannot
    /// wait for it.
    pub(super) async fn wait_for_frames(&mut self, ctx: &Context, reader: &LiveMount) -> Option<()> {
        loop {
            self.appends.mark_unchanged();
            if self.live.newest() > self.after {
                return Some(());
            }
            let time = self.live.stalls_in().filter(|time| !time.is_zero());
            let time = time.or_else(|| resume_timeout(ctx, reader, self.live.name()))?;
            if let Ok(changed) = timeout(time, self.appends.changed()).await {
                changed.ok()?;
            }
        }
    }

    /// See [`super::feed::Feed::take`]. The fallback ends when the mount that it reads switches to another container
    /// format.
    pub(super) fn take(&mut self, wanted: Duration) -> Option<Vec<FeedItem>> {
        let frames = self.live.with_log(|log| {
            let frames = log.after(self.after, READ_BYTES).ok()?;
            let start = frames.last().and_then(|last| log.epoch_start(last.position.epoch));
            start.is_none_or(|start| Container::same_stream(&start.content_type, &self.content_type)).then_some(frames)
        })?;
        let cut =
            |frame: Frame| FeedItem::Cut(Cut { kind: frame.kind, duration_us: frame.duration_us, data: frame.data });
        let title = self.title.take().map(FeedItem::Title);
        let mut items: Vec<_> = title.into_iter().chain(self.header.take().map(cut)).collect();
        let mut length = Duration::ZERO;
        for frame in frames {
            let Position { epoch, seq } = frame.position;
            self.after = Some(frame.position);
            length += Duration::from_micros(frame.duration_us.into());
            items.push(FeedItem::Progress(SenderProgress {
                sender: self.progress_id(epoch),
                before: seq,
                after: seq + 1,
            }));
            items.push(match frame.kind {
                FrameKind::Title => FeedItem::Title(Title::decode(&frame.data)),
                _ => cut(frame),
            });
            if length >= wanted {
                break;
            }
        }
        Some(items)
    }
}
