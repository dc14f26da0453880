//! Chooses a mount's fallback, and reads its frames at the pace of the mount's playout clock.

use std::time::Duration;

use autoradio_machine::{Fallback, Mount};
use autoradio_media::{
    Cut, Format, Silence,
    playout::{TOLERANCE_US, duration},
};
use autoradio_placement::fallback::has_audio_for;
use autoradio_stream::{logs::LiveMount, origin::Count};
use tokio::time::{sleep, timeout};

use super::{mount_reader::MountReader, playlist::Playlist};
use crate::Context;

/// Silence and files are produced in steps of this length.
const STEP: Duration = Duration::from_millis(250);
/// The shortest pause between two steps, in case the frames have no duration.
const STEP_MIN: Duration = Duration::from_millis(10);

/// A piece of a fallback.
pub(super) enum Piece {
    Cut(Cut),
    Title(String),
    /// The place in the fallback that the next cut has, for a node that takes the fallback over.
    Place(Count),
}

impl Piece {
    /// How long it plays.
    pub(super) fn length(&self) -> Duration {
        match self {
            Self::Cut(cut) => Duration::from_micros(cut.duration_us.into()),
            Self::Title(_) | Self::Place(_) => Duration::ZERO,
        }
    }
}

/// The frames of one fallback.
pub(super) enum Feed {
    Mount(MountReader),
    Files(Box<Playlist>),
    Silence(Silence),
}

/// A fallback that has audio.
pub(super) struct Choice {
    pub(super) fallback: Fallback,
    pub(super) content_type: String,
    pub(super) format: Format,
    /// Whether every player of the mount can continue with it.
    pub(super) is_compatible: bool,
    pub(super) feed: Feed,
}

impl Choice {
    /// The best fallback that has audio. A compatible programme is preferred to one that some players cannot follow, and any
    /// programme to silence. `patience` is the time for copying another mount's log to this node.
    pub(super) async fn best(ctx: &Context, live: &LiveMount, mount: &Mount, patience: Duration) -> Option<Self> {
        let mut incompatible = None;
        for fallback in &mount.fallback {
            if *fallback == Fallback::Silence && incompatible.is_some() {
                break;
            }
            match Self::open(ctx, live, (mount, fallback), patience).await {
                Some(choice) if choice.is_compatible => return Some(choice),
                choice => incompatible = incompatible.or(choice),
            }
        }
        incompatible
    }

    async fn open(
        ctx: &Context,
        live: &LiveMount,
        (mount, fallback): (&Mount, &Fallback),
        patience: Duration,
    ) -> Option<Self> {
        let (content_type, format, feed) = match fallback {
            Fallback::Mount(other) if has_audio_for(&ctx.view.now(), &ctx.raft.catalog(), other, live.name()) => {
                let (reader, format) = timeout(patience, MountReader::open(ctx, other)).await.ok()??;
                (reader.content_type().to_owned(), format, Feed::Mount(reader))
            }
            Fallback::Mount(_) => return None,
            Fallback::File(name) => {
                let at = mount.files().position(|other| other == name).unwrap_or_default();
                let (content_type, files) = Playlist::open(ctx, live.name(), at, name)?;
                (content_type, files.format().clone(), Feed::Files(Box::new(files)))
            }
            Fallback::Silence => live.with_log(|log| {
                let content_type = log.epoch_start(log.newest()?.epoch)?.content_type.clone();
                Some((content_type, Format::of(log)?, Feed::Silence(Silence::after(log)?)))
            })?,
        };
        let is_compatible = live.with_log(Format::of).is_none_or(|playing| playing.can_go_on_with(&format));
        Some(Self { fallback: fallback.clone(), content_type, format, is_compatible, feed })
    }
}

impl Feed {
    /// Moves to the frame after the log's last, if that is from this fallback. Otherwise another mount is read from `deficit` in
    /// its past. Returns the part of the deficit for which the feed has no audio.
    pub(super) async fn seek(&mut self, live: &LiveMount, deficit: Duration) -> Duration {
        let place = live.with_log(|log| log.newest_progress());
        match self {
            Self::Mount(reader) => return reader.seek(place, deficit),
            Self::Files(files) => files.seek(place).await,
            Self::Silence(_) => {}
        }
        Duration::ZERO
    }

    /// The next pieces, about `wanted` long. Empty if another mount has no new frame; `None` if the fallback has ended.
    pub(super) fn take(&mut self, wanted: Duration) -> Option<Vec<Piece>> {
        match self {
            Self::Mount(reader) => reader.take(wanted),
            Self::Files(files) => files.next(wanted),
            Self::Silence(silence) => Some(silence.next(wanted).into_iter().map(Piece::Cut).collect()),
        }
    }

    /// Waits until the mount's clock has room for more, and takes that. Nothing is lost if the future is dropped.
    pub(super) async fn next(&mut self, live: &LiveMount) -> Option<Vec<Piece>> {
        let lead_us = || live.lead_us().unwrap_or(0);
        let Self::Mount(reader) = self else {
            sleep(duration(lead_us()).max(STEP_MIN)).await;
            return self.take(duration(-lead_us()).max(STEP));
        };
        if lead_us() >= TOLERANCE_US {
            sleep(duration(lead_us() - TOLERANCE_US / 2)).await;
        }
        reader.wait_for_frames().await?;
        self.take(duration(TOLERANCE_US - lead_us()))
    }
}
