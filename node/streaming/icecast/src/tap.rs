//! Reads a mount's log for the feed to the local Icecast.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use autoradio_cluster::view::ViewHandle;
use autoradio_machine::MountName;
use autoradio_media::{Change, Container, FrameKind, Position};
use autoradio_placement::{failover::fallback, mounts::stream_info};
use autoradio_stream::logs::{LiveMount, MountLogs};
use autoradio_text::Title;
use bytes::Bytes;
use tokio::{sync::watch, time::timeout};

use crate::{FeedItem, StreamStart, Tap};

/// The maximum size of one read.
const READ_BYTES: usize = 64 * 1024;
/// The duration of the burst that a new feed starts with. It is short because Icecast keeps its own burst for
/// listeners.
const BURST_US: u64 = 2_000_000;
/// Frames are batched for this long, because Icecast's CPU use grows with the number of writes.
const BATCH_DELAY: Duration = Duration::from_millis(250);

/// How often to check whether a mount without a source still exists.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// How often to check whether to end a feed that receives no frames.
const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long a mount without listeners is still fed to Icecast after its last frame. This gives Icecast's listener count
/// time to include everyone who connected before the source left.
const NO_LISTENER_HOLD: Duration = Duration::from_secs(3);
/// The longest gap between frames that is allowed for a connected source, even if the mount's hold time is shorter. The
/// value equals Icecast's default source timeout.
const SOURCE_PAUSE_MAX: Duration = Duration::from_secs(10);

/// A reader with a weak reference to a mount's log. If nothing else uses the log, the log is dropped and the reader
/// ends.
pub(crate) struct LogTap {
    live: Weak<LiveMount>,
    name: MountName,
    appends: watch::Receiver<u64>,
    view: ViewHandle,
    logs: MountLogs,
    /// The position of the first frame that was sent on the current connection to Icecast.
    first: Option<Position>,
    at: Option<Position>,
    content_type: String,
    pending_header: Option<Bytes>,
}

impl LogTap {
    #[must_use]
    pub(crate) fn new(live: &Arc<LiveMount>, view: ViewHandle, logs: MountLogs) -> Self {
        Self {
            live: Arc::downgrade(live),
            name: live.name().clone(),
            appends: live.appends(),
            view,
            logs,
            first: None,
            at: None,
            content_type: String::new(),
            pending_header: None,
        }
    }

    fn hold(&self) -> Option<Duration> {
        fallback::hold(&self.view.now(), &self.name)
    }

    /// Whether to keep feeding a mount that has had no frames for the duration `silent`. Icecast shows a fed mount as
    /// live, so the feed continues only if the mount has listeners or is expected to resume.
    fn is_held(&self, silent: Duration) -> bool {
        let catalog = &self.view.now().catalog;
        let has_source = catalog.origins.contains_key(&self.name);
        let will_resume = has_source || catalog.mounts.get(&self.name).is_some_and(|mount| mount.has_stand_in());
        self.hold().is_some_and(|hold| silent < hold || (has_source && silent < SOURCE_PAUSE_MAX))
            && !self.logs.isolation().is_starved(&self.name)
            && (silent < NO_LISTENER_HOLD || will_resume || self.logs.indirect_listeners(&self.name) > 0)
    }

    /// Starts at a join point. Returns `None` if the mount is not live or has no join point.
    fn join(&mut self, live: &LiveMount) -> Option<StreamStart> {
        if !live.is_current() {
            return None;
        }
        let (point, content_type, title) = live.with_log(|log| {
            let point = log.join_point(BURST_US)?;
            let content_type = log.epoch_start(point.first.epoch).map(|e| e.content_type.clone());
            Some((point, content_type.unwrap_or_default(), log.title()))
        })?;
        self.first = Some(point.first);
        self.at = Some(match point.first {
            Position { epoch, seq: 0 } => Position { epoch: epoch.saturating_sub(1), seq: u64::MAX },
            Position { epoch, seq } => Position { epoch, seq: seq - 1 },
        });
        self.pending_header = point.header.map(|header| header.data);
        self.content_type.clone_from(&content_type);
        let ice = stream_info::of_mount(&self.view.now().catalog, &self.name);
        Some(StreamStart { content_type, ice: ice.into_iter().collect(), title: title.unwrap_or_default() })
    }

    /// Reads the next item from the log, or `None` if there is nothing new.
    fn read(&mut self, live: &LiveMount) -> Option<FeedItem> {
        // The next frame has been evicted from the log. Restart at a join point, with the headers.
        let Ok(frames) = live.with_log(|log| log.after(self.at, READ_BYTES)) else { return Some(FeedItem::NewType) };
        let mut audio = Vec::new();
        for frame in frames {
            let content_type =
                live.with_log(|log| log.epoch_start(frame.position.epoch).map(|e| e.content_type.clone()));
            // A format change needs a new connection. Otherwise Icecast would keep the old WebM header, and its
            // listeners would keep their old decoders.
            let format_changed = Some(frame.position) != self.first
                && live.with_log(|log| log.change(&frame)).is_some_and(|change| change != Change::Setup);
            if format_changed || content_type.is_some_and(|new| !Container::same_stream(&new, &self.content_type)) {
                return Some(FeedItem::NewType);
            }
            if frame.kind != FrameKind::Title {
                audio.push(frame.data);
            } else if audio.is_empty() {
                self.at = Some(frame.position);
                return Some(FeedItem::Title(Title::decode(&frame.data)));
            } else {
                // The next call returns the title, after the audio that precedes it.
                break;
            }
            self.at = Some(frame.position);
        }
        (!audio.is_empty()).then_some(FeedItem::Audio(audio))
    }
}

#[async_trait::async_trait]
impl Tap for LogTap {
    async fn begin(&mut self) -> Option<StreamStart> {
        loop {
            self.appends.mark_unchanged();
            // The strong reference is dropped before any await.
            if let Some(beginning) = self.live.upgrade().and_then(|live| self.join(&live)) {
                return Some(beginning);
            }
            self.hold()?;
            // The timeout repeats the check above while no frames arrive.
            if matches!(timeout(POLL_INTERVAL, self.appends.changed()).await, Ok(Err(_))) {
                return None;
            }
        }
    }

    async fn next(&mut self) -> FeedItem {
        if let Some(header) = self.pending_header.take() {
            return FeedItem::Audio(vec![header]);
        }
        loop {
            self.appends.mark_unchanged();
            let Some((next, silent)) =
                self.live.upgrade().map(|live| (self.read(&live), live.idle_for().unwrap_or_default()))
            else {
                return FeedItem::End;
            };
            if let Some(next) = next {
                if matches!(next, FeedItem::Audio(_)) {
                    tokio::time::sleep(BATCH_DELAY).await;
                }
                return next;
            }
            if !self.is_held(silent) || matches!(timeout(IDLE_POLL_INTERVAL, self.appends.changed()).await, Ok(Err(_)))
            {
                return FeedItem::End;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Catalog;
    use autoradio_media::{EpochStart, Frame};
    use autoradio_placement::{ClusterView, fixture};

    use super::*;

    /// MP3 frames of a second each, at 44.1 kHz (0x90) or 48 (0x94).
    fn append(live: &LiveMount, epoch: u64, rate: u8) {
        live.begin_epoch(EpochStart::new(epoch, "audio/mpeg", live.newest())).unwrap();
        let (kind, data) = (FrameKind::Join, Bytes::from([[0xff, 0xfb, rate, 0xc0], [0; 4]].concat()));
        let frame = |seq| Frame { position: Position { epoch, seq }, kind, duration_us: 1_000_000, data: data.clone() };
        live.append(vec![frame(0), frame(1)], None).unwrap();
    }

    #[test]
    fn incompatible_format_causes_one_reconnect() {
        let (logs, name) = (MountLogs::default(), MountName::parse("/live.mp3").unwrap());
        let (_views, view) = ViewHandle::channel(fixture::view());
        let live = logs.open(&name, &Catalog::default());
        let mut tap = LogTap::new(&live, view, logs.clone());
        let is_audio = |next| matches!(next, Some(FeedItem::Audio(frames)) if frames.len() == 2);
        append(&live, 1, 0x90);
        assert!(tap.join(&live).is_some() && is_audio(tap.read(&live)));
        append(&live, 2, 0x90);
        assert!(is_audio(tap.read(&live)));
        append(&live, 3, 0x94);
        assert_eq!(tap.read(&live), Some(FeedItem::NewType));
        assert!(tap.join(&live).is_some() && is_audio(tap.read(&live)));
    }

    #[test]
    fn title_from_an_older_origin_is_sanitized() {
        let (logs, name) = (MountLogs::default(), MountName::parse("/live.mp3").unwrap());
        let (_views, view) = ViewHandle::channel(fixture::view());
        let live = logs.open(&name, &Catalog::default());
        let mut tap = LogTap::new(&live, view, logs.clone());
        append(&live, 1, 0x90);
        assert!(tap.join(&live).is_some() && tap.read(&live).is_some());
        let (position, data) = (Position { epoch: 1, seq: 2 }, Bytes::from_static(b"a';StreamUrl='b\r\n"));
        live.append(vec![Frame { position, kind: FrameKind::Title, duration_us: 0, data }], None).unwrap();
        let Some(FeedItem::Title(title)) = tap.read(&live) else { panic!("expected a title") };
        assert_eq!(title.text(), "a’;StreamUrl=’b");
        assert_eq!(tap.join(&live).unwrap().title, title);
    }

    #[test]
    fn without_a_hold_a_source_may_still_pause_between_its_frames() {
        let (logs, name) = (MountLogs::default(), MountName::parse("/live.ogg").unwrap());
        let live = logs.open(&name, &Catalog::default());
        let is_held = |view: &ClusterView, silent_s| {
            let (_views, view) = ViewHandle::channel(view.clone());
            LogTap::new(&live, view, logs.clone()).is_held(Duration::from_secs(silent_s))
        };
        let mut view = fixture::view();
        Arc::make_mut(view.catalog.mounts.get_mut(&name).unwrap()).hold_ms = Some(0);
        assert!(is_held(&view, 1) && !is_held(&view, 10));
        logs.isolation().set(Some([name.clone()].into()));
        assert!(!is_held(&view, 1), "the mount is starved");
        logs.isolation().set(None);
        view.catalog.origins.remove(&name);
        assert!(!is_held(&view, 1));
    }

    /// If the feed kept the log alive, mounts that have ended would stay in the status forever.
    #[tokio::test]
    async fn tap_does_not_keep_an_unused_log_alive() {
        let (logs, name) = (MountLogs::default(), MountName::parse("/live.ogg").unwrap());
        let (_views, view) = ViewHandle::channel(fixture::view());
        let live = logs.open(&name, &Catalog::default());
        let mut tap = LogTap::new(&live, view, logs.clone());
        assert!(logs.remove_unused(&live));
        drop(live);
        assert!(logs.get(&name).is_none());
        assert_eq!(timeout(Duration::from_secs(10), tap.begin()).await, Ok(None));
        assert_eq!(timeout(Duration::from_secs(10), tap.next()).await, Ok(FeedItem::End));
    }
}
