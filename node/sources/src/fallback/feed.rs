//! Chooses a mount's fallback, and reads its frames at the pace of the mount's playout clock.

use std::time::Duration;

use autoradio_machine::{Fallback, FileName, Mount};
use autoradio_media::{
    Cut, Format, Silence,
    playout::{TOLERANCE_US, duration},
};
use autoradio_placement::failover::fallback::has_audio_for;
use autoradio_playout::{Item, Player, ShowPart};
use autoradio_runtime::aligned;
use autoradio_stream::{logs::LiveMount, origin::SenderProgress};
use autoradio_text::Title;
use tokio::time::{sleep, timeout};

use super::{
    mount_reader::{MountReader, resume_timeout},
    playlist::Playlist,
};
use crate::Context;

/// Silence and files are produced in steps of this length.
const STEP: Duration = Duration::from_millis(250);
/// The shortest pause between two steps, in case the frames have no duration.
const STEP_MIN: Duration = Duration::from_millis(10);

/// An item read from a fallback.
pub(super) enum FeedItem {
    Cut(Cut),
    Title(Title),
    /// The file that plays from now on.
    File(FileName),
    /// The position of the next frame within the fallback, so that another node can resume there.
    Progress(SenderProgress),
}

impl FeedItem {
    /// The item's playing time.
    pub(super) fn length(&self) -> Duration {
        match self {
            Self::Cut(cut) => Duration::from_micros(cut.duration_us.into()),
            Self::Title(_) | Self::File(_) | Self::Progress(_) => Duration::ZERO,
        }
    }
}

/// The frames of one fallback.
pub(super) enum Feed {
    Mount(MountReader),
    Files(Box<Playlist>),
    Silence(Silence),
    Playout(Box<Player>),
}

/// How long a choice may wait for another mount's log to be replicated to this node.
#[derive(Clone, Copy)]
pub(super) enum Wait {
    Briefly(Duration),
    /// This long, or longer for a mount that is about to resume after its own interruption.
    ForFailover(Duration),
}

/// A fallback that has audio.
pub(super) struct Choice {
    pub(super) fallback: Fallback,
    pub(super) content_type: String,
    pub(super) format: Format,
    /// Whether every player of the mount can decode the fallback's format without reconnecting.
    pub(super) is_compatible: bool,
    /// Whether the fallback is in the mount's own format. It then plays even after a guest in another one.
    is_own_format: bool,
    pub(super) feed: Feed,
}

impl Choice {
    /// Chooses the best fallback that has audio. The first choice is a mount or file in a compatible format, the second
    /// is a mount or file that some players cannot decode, and the last is silence.
    pub(super) async fn best(ctx: &Context, live: &LiveMount, mount: &Mount, wait: Wait) -> Option<Self> {
        let mut incompatible = None;
        for fallback in mount.stand_ins() {
            if *fallback == Fallback::Silence && incompatible.is_some() {
                break;
            }
            match Self::open(ctx, live, (mount, fallback), wait).await {
                Some(choice) if choice.suits_mount() => return Some(choice),
                choice => incompatible = incompatible.or(choice),
            }
        }
        incompatible
    }

    pub(super) fn suits_mount(&self) -> bool {
        self.is_compatible || self.is_own_format
    }

    async fn open(ctx: &Context, live: &LiveMount, (mount, fallback): (&Mount, &Fallback), wait: Wait) -> Option<Self> {
        let (content_type, format, feed) = match fallback {
            Fallback::Mount(other) => {
                let (copy_timeout, resume_timeout) = match wait {
                    Wait::Briefly(timeout) => (timeout, None),
                    Wait::ForFailover(timeout) => (timeout, resume_timeout(ctx, live, other)),
                };
                let (reader, format) = match resume_timeout {
                    Some(time) => MountReader::open_resumed(ctx, other, time.max(copy_timeout)).await?,
                    None if has_audio_for(&ctx.view.now(), &ctx.raft.catalog(), other, live.name()) => {
                        timeout(copy_timeout, MountReader::open(ctx, other)).await.ok()??
                    }
                    None => return None,
                };
                (reader.content_type().to_owned(), format, Feed::Mount(reader))
            }
            Fallback::File(name) => {
                let at = mount.files().position(|other| other == name).unwrap_or_default();
                let (content_type, files) = Playlist::open(ctx, live.name(), at, name)?;
                (content_type, files.format().clone(), Feed::Files(Box::new(files)))
            }
            Fallback::Playout => {
                let player = ctx.playout.player(live.name())?;
                (player.content_type().to_owned(), player.format().clone(), Feed::Playout(Box::new(player)))
            }
            Fallback::Silence => live.with_log(|log| {
                let content_type = log.epoch_start(log.newest()?.epoch)?.content_type.clone();
                Some((content_type, Format::of(log)?, Feed::Silence(Silence::after(log)?)))
            })?,
        };
        let is_compatible = live.with_log(Format::of).is_none_or(|playing| playing.is_compatible_with(&format));
        let is_own_format = *fallback == Fallback::Playout && ctx.playout.restores_format(live.name(), mount);
        Some(Self { fallback: fallback.clone(), content_type, format, is_compatible, is_own_format, feed })
    }
}

impl Feed {
    /// The show whose audio is next, if the feed is playout.
    pub(super) fn show(&self) -> Option<ShowPart> {
        if let Self::Playout(player) = self { player.show() } else { None }
    }

    /// Sets the position at which the feed starts. `deficit` is the amount of audio that listeners have missed. If the
    /// log's last frame came from this fallback, the feed resumes after that frame. Otherwise a fallback mount starts
    /// `deficit` before its newest frame. Returns the part of the deficit that the feed cannot fill.
    pub(super) async fn seek(&mut self, live: &LiveMount, deficit: Duration) -> Duration {
        let progress = live.with_log(|log| log.newest_progress());
        match self {
            Self::Mount(reader) => return reader.seek(progress, deficit),
            Self::Files(files) => files.seek(live).await,
            Self::Silence(_) | Self::Playout(_) => {}
        }
        Duration::ZERO
    }

    /// Takes about `wanted` of audio. The result is empty if a fallback mount has no new frame, and `None` if the
    /// fallback has ended.
    pub(super) fn take(&mut self, wanted: Duration) -> Option<Vec<FeedItem>> {
        match self {
            Self::Mount(reader) => reader.take(wanted),
            Self::Files(files) => files.next(wanted),
            Self::Playout(player) => {
                let convert = |item| match item {
                    Item::Title(title) => vec![FeedItem::Title(title)],
                    Item::Frame(cut, progress) => vec![FeedItem::Progress(progress), FeedItem::Cut(cut)],
                };
                Some(player.take(wanted)?.into_iter().flat_map(convert).collect())
            }
            Self::Silence(silence) => Some(silence.next(wanted).into_iter().map(FeedItem::Cut).collect()),
        }
    }

    /// Waits until more audio is due according to the mount's playout clock, and returns the audio that is due. Cancel
    /// safe.
    pub(super) async fn next(&mut self, ctx: &Context, live: &LiveMount) -> Option<Vec<FeedItem>> {
        let lead_us = || live.playout().lead_us().unwrap_or(0);
        let Self::Mount(reader) = self else {
            sleep(duration(lead_us()).max(STEP_MIN)).await;
            return self.take(duration(-lead_us()).max(STEP));
        };
        if lead_us() >= TOLERANCE_US {
            sleep(duration(lead_us() - TOLERANCE_US / 2)).await;
        } else if reader.should_batch() {
            aligned::sleep(STEP).await;
        }
        reader.wait_for_frames(ctx, live).await?;
        self.take(duration(TOLERANCE_US - lead_us()))
    }
}
