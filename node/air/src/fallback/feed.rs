//! Where the frames of a fallback come from.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Fallback, Mount, MountName};
use autoradio_media::{Container, Cut, Format, FrameKind, MountLog, Position, Silence};
use autoradio_policy::fallback::has_source;
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout},
};

use super::playlist::Playlist;
use crate::{
    context::Context,
    onair::{Listening, LiveMount},
};

/// How long another mount's log is given to come to this node.
const JOIN_LIMIT: Duration = Duration::from_millis(1_500);
/// A mount that brought nothing for so long is no fallback any more.
const SILENT_MAX: Duration = Duration::from_secs(2);
/// What is read at once.
const READ_BYTES: usize = 64 * 1024;
/// More than this is never made up for.
const DUE_MAX: Duration = Duration::from_secs(12);
/// How much of silence or a file is made at once.
const STEP: Duration = Duration::from_millis(250);

/// A piece of what is heard.
pub(super) enum Piece {
    Cut(Cut),
    Title(String),
}

impl Piece {
    /// How long it plays.
    pub(super) fn length(&self) -> Duration {
        match self {
            Self::Cut(cut) => Duration::from_micros(cut.duration_us.into()),
            Self::Title(_) => Duration::ZERO,
        }
    }
}

/// What is heard.
pub(super) enum Feed {
    Mount(Reader),
    Files(Box<Playlist>, RealTime),
    Silence(Silence, RealTime),
}

/// Has sound made as fast as it plays.
pub(super) struct RealTime {
    /// When what was made so far ends.
    end: Instant,
}

impl RealTime {
    fn new(behind: Duration) -> Self {
        let now = Instant::now();
        Self { end: now.checked_sub(behind).unwrap_or(now) }
    }

    /// Waits until more is due, and asks `make` for so much.
    async fn next(&mut self, make: impl FnOnce(Duration) -> Option<Vec<Piece>>) -> Option<Vec<Piece>> {
        sleep_until(self.end).await;
        if self.end.elapsed() > DUE_MAX {
            // This process slept: nobody waited for what was not heard.
            self.end = Instant::now();
        }
        let pieces = make(self.end.elapsed().max(STEP))?;
        // Frames that do not say their length must not be played without a pause.
        self.end += pieces.iter().map(Piece::length).sum::<Duration>().max(Duration::from_millis(10));
        Some(pieces)
    }
}

/// Another mount's log.
pub(super) struct Reader {
    live: Arc<LiveMount>,
    /// Has the log copied to this node.
    _listening: Listening,
    appends: watch::Receiver<u64>,
    at: Option<Position>,
    header: Option<Cut>,
    content_type: String,
}

impl Feed {
    /// The first fallback that can be had, and that who listens to `live` can go on with. It begins so much in the past: as much as
    /// players were not sent meanwhile.
    pub(super) async fn open(
        ctx: &Context,
        live: &LiveMount,
        mount: &Mount,
        behind: Duration,
    ) -> Option<(Fallback, String, Self)> {
        for fallback in &mount.fallback {
            let opened = match fallback {
                Fallback::Mount(other) if has_source(&ctx.view.now(), &ctx.raft.catalog(), other) => {
                    timeout(JOIN_LIMIT, Reader::open(ctx, live, other, behind)).await.ok().flatten()
                }
                Fallback::Mount(_) => None,
                Fallback::File(name) => {
                    let at = mount.files().position(|other| other == name).unwrap_or_default();
                    let opened = Playlist::open(ctx, live, at, name);
                    opened.map(|(content_type, files)| {
                        (content_type, Self::Files(Box::new(files), RealTime::new(behind)))
                    })
                }
                Fallback::Silence => live.with_log(|log| {
                    let content_type = log.epoch_start(log.newest()?.epoch)?.content_type.clone();
                    let silence = Silence::after(log)?;
                    Some((content_type, Self::Silence(silence, RealTime::new(behind))))
                }),
            };
            if let Some((content_type, feed)) = opened {
                return Some((fallback.clone(), content_type, feed));
            }
        }
        None
    }

    /// What comes next; `None` where nothing comes any more.
    pub(super) async fn next(&mut self) -> Option<Vec<Piece>> {
        match self {
            Self::Mount(reader) => reader.next().await,
            Self::Files(files, time) => time.next(|due| files.next(due)).await,
            Self::Silence(silence, time) => {
                time.next(|due| Some(silence.next(due).into_iter().map(Piece::Cut).collect())).await
            }
        }
    }
}

impl Reader {
    /// Waits until the log is there.
    async fn open(ctx: &Context, live: &LiveMount, other: &MountName, behind: Duration) -> Option<(String, Feed)> {
        let catalog = ctx.raft.catalog();
        let listening = ctx.on_air.listen(other, &catalog).as_probe();
        let source = ctx.on_air.open(other, &catalog);
        let mut appends = source.appends();
        let behind_us = u64::try_from(behind.as_micros()).unwrap_or(u64::MAX);
        let join = |log: &MountLog| {
            let point = log.join_point(behind_us)?;
            let content_type = log.epoch_start(point.first.epoch)?.content_type.clone();
            Some((point, content_type, Format::of(log)?))
        };
        let (point, content_type, format) = loop {
            appends.mark_unchanged();
            if source.live()
                && !source.catching_up()
                && let Some(joined) = source.with_log(join)
            {
                break joined;
            }
            appends.changed().await.ok()?;
        };
        // One log after the other: mounts may be each other's fallback.
        if live.with_log(Format::of).is_some_and(|heard| !heard.can_go_on_with(&format)) {
            tracing::warn!(mount = %live.name(), fallback = %other, "players could not go on with this fallback: it is passed over");
            return None;
        }
        let header = point.header.map(|header| Cut { kind: header.kind, duration_us: 0, data: header.data });
        let reader = Self {
            live: source,
            _listening: listening,
            appends,
            at: before(point.first),
            header,
            content_type: content_type.clone(),
        };
        Some((content_type, Feed::Mount(reader)))
    }

    async fn next(&mut self) -> Option<Vec<Piece>> {
        if let Some(header) = self.header.take() {
            return Some(vec![Piece::Cut(header)]);
        }
        loop {
            self.appends.mark_unchanged();
            let (frames, content_type) = self.live.with_log(|log| {
                let frames = log.after(self.at, READ_BYTES).ok()?;
                let start = frames.last().and_then(|last| log.epoch_start(last.position.epoch));
                let content_type = start.map(|start| start.content_type.clone());
                Some((frames, content_type))
            })?;
            if content_type.is_some_and(|new| !Container::same_stream(&new, &self.content_type)) {
                return None;
            }
            if let Some(last) = frames.last() {
                self.at = Some(last.position);
                let piece = |frame: autoradio_media::Frame| match frame.kind {
                    FrameKind::Title => Piece::Title(String::from_utf8_lossy(&frame.data).into_owned()),
                    kind => Piece::Cut(Cut { kind, duration_us: frame.duration_us, data: frame.data }),
                };
                return Some(frames.into_iter().map(piece).collect());
            }
            let left = SILENT_MAX.saturating_sub(self.live.silent_for().unwrap_or(SILENT_MAX));
            if left.is_zero() || timeout(left, self.appends.changed()).await.is_ok_and(|changed| changed.is_err()) {
                return None;
            }
        }
    }
}

/// The place before a frame's.
fn before(first: Position) -> Option<Position> {
    Some(match first {
        Position { epoch, seq: 0 } => Position { epoch: epoch.saturating_sub(1), seq: u64::MAX },
        Position { epoch, seq } => Position { epoch, seq: seq - 1 },
    })
}
