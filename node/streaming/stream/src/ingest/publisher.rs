//! The lifecycle of an accepted source. It starts as a [`Publisher`], becomes a [`Publication`], and ends as a
//! [`StoppedSource`].

use std::{net::SocketAddr, sync::Arc};

use autoradio_machine::{MountName, Origin};
use autoradio_media::{Position, playout::SourceKind};
use autoradio_text::Title;
use tokio::{
    io::AsyncRead,
    sync::{mpsc, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

use super::{Ingest, rules::Deferral};
use crate::{
    Context,
    logs::{LiveMount, SourceControl, SourceHandle},
    origin::{Body, Claims, EndReason, HeldClaim, Login, Pump, SavedPump, SocketOf, release},
};

/// The capacity of a source's queue of title updates. Encoders send at most one title every few seconds.
const TITLES_MAX: usize = 16;

/// How an accepted source begins.
pub(super) enum Start {
    OnAir(SourceHandle, HeldClaim),
    Deferred(Deferral),
}

/// Creates a source's control channels, and the queue through which its pump receives titles.
pub(super) fn new_control(ctx: &Context, priority: i32) -> (SourceControl, mpsc::Receiver<Title>) {
    let (titles, receiver) = mpsc::channel(TITLES_MAX);
    (SourceControl::new(priority, titles, ctx.stop.child_token()), receiver)
}

/// A source that was accepted, but whose client has not received the response yet.
#[must_use = "call `start` or `cancel`; otherwise the claim stays until it is swept"]
pub struct Publisher {
    pub(super) claims: Claims,
    pub(super) live: Arc<LiveMount>,
    pub(super) control: SourceControl,
    pub(super) titles: mpsc::Receiver<Title>,
    pub(super) origin: Origin,
    pub(super) login: Option<Login>,
    pub(super) start: Start,
    pub(super) kind: SourceKind,
    /// When the source first tried to go on air.
    pub(super) began: Instant,
    pub(super) from: SocketAddr,
    pub(super) user_agent: String,
}

impl Publisher {
    /// Releases the claim. Call this if the handshake cannot be completed.
    pub fn cancel(self) {
        if let Start::OnAir(_, held) = &self.start {
            release(self.claims.context(), self.live.name().clone(), held.epoch);
        }
    }

    /// Prepares the mount log for the source's audio. Call this after the handshake, because it may wait for other nodes.
    pub async fn start(self) -> Publication {
        let Self { claims, live, control, titles, origin, login, start, kind, began, from, user_agent } = self;
        let (mount, raft) = (live.name().clone(), &claims.context().raft);
        let (address, agent) = (raft.source_detail(from), raft.source_detail(format!("{user_agent:?}")));
        let (on_air, is_covered) = match start {
            Start::OnAir(handle, held) => {
                tracing::info!(%mount, from = address, agent, dj = origin.dj, epoch = held.epoch, "on air");
                (Some((handle, held)), false)
            }
            Start::Deferred(Deferral::Covered) => {
                tracing::info!(%mount, from = address, agent, dj = origin.dj, "source connected; it is on standby while other audio is on air");
                (None, true)
            }
            Start::Deferred(Deferral::UntilSlot) => {
                tracing::info!(%mount, from = address, agent, dj = origin.dj, "source connected early, and goes on air when the DJ's slot starts");
                (None, kind != SourceKind::File)
            }
            Start::Deferred(Deferral::UntilFirstFrame) => {
                tracing::info!(%mount, from = address, agent, dj = origin.dj, "source connected, and goes on air when its first frame arrives");
                (None, false)
            }
        };
        let mut pump = Pump::start(claims.clone(), live, control, origin, login, on_air, kind).await;
        pump.note_admission(began.elapsed());
        Publication { claims, mount, from, pump: if is_covered { pump.covered() } else { pump }, titles }
    }
}

impl Ingest {
    /// Restores a source that the previous process handed over. The source does not authenticate again.
    pub async fn resume(&self, live: Arc<LiveMount>, from: SocketAddr, saved: SavedPump) -> Publication {
        let (claims, mount) = (self.claims().clone(), live.name().clone());
        let (control, titles) = new_control(self.context(), saved.origin.priority);
        let pump = Pump::resume(claims.clone(), live, control, saved).await;
        Publication { claims, mount, from, pump, titles }
    }
}

/// An accepted source whose audio can now be read. It is either on air or waiting for the mount.
pub struct Publication {
    claims: Claims,
    mount: MountName,
    from: SocketAddr,
    pump: Pump,
    titles: mpsc::Receiver<Title>,
}

impl Publication {
    /// Extracts an ICY metadata block after every `bytes` bytes of audio. `None` means that the stream has no such blocks.
    pub fn with_metaint(self, bytes: Option<usize>) -> Self {
        Self { pump: self.pump.with_metaint(bytes), ..self }
    }

    /// Converts the audio to the mount's format, whatever the mount's settings are.
    pub fn always_converted(self) -> Self {
        Self { pump: self.pump.always_converted(), ..self }
    }

    /// The frame of `input` at which a transcoder should start to read, so that it continues the mount's audio.
    pub fn transcoder_start(&self, input: &LiveMount) -> Option<Position> {
        self.pump.transcoder_start(input)
    }

    /// Declares that the audio is transcoded from `input`, from its frame `first` on. Audio that the mount has already
    /// played is then left out. Without `first`, the transcoder is taken to start at the newest frame.
    pub fn transcoding(self, input: Arc<LiveMount>, first: Option<Position>) -> Self {
        Self { pump: self.pump.transcoding(input, first), ..self }
    }

    /// Watches whether listeners are receiving this source's audio.
    pub fn watch_playing(&self) -> watch::Receiver<bool> {
        self.pump.watch_playing()
    }

    /// Splits this value into the pump, which reads the source, and its title queue. For protocols that decide for
    /// themselves when to release the claim.
    pub fn into_parts(self) -> (Pump, mpsc::Receiver<Title>) {
        (self.pump, self.titles)
    }

    /// Plays the audio from `stream` until the source ends, or until `handover` is cancelled.
    pub async fn run<S: AsyncRead + Unpin>(
        self,
        stream: &mut S,
        socket_of: SocketOf<S>,
        body: &mut Body,
        handover: &CancellationToken,
    ) -> StoppedSource {
        let Self { claims, mount, from, mut pump, titles } = self;
        let reason = handover.run_until_cancelled(pump.run_on_socket(stream, socket_of, body, titles)).await;
        if reason.is_none() {
            pump.drain_conversion().await;
            pump.flush();
        }
        StoppedSource { claims, mount, from, reason, saved: pump.save() }
    }
}

/// A source whose connection is no longer being read. It has released this node's source slot, but may still hold the
/// mount's claim.
#[must_use = "call `finish` or `into_saved`; otherwise the mount stays claimed until the next periodic cleanup"]
pub struct StoppedSource {
    claims: Claims,
    mount: MountName,
    from: SocketAddr,
    reason: Option<EndReason>,
    saved: SavedPump,
}

impl StoppedSource {
    /// Why the source ended; `None` if a handover interrupted it.
    pub fn reason(&self) -> Option<&EndReason> {
        self.reason.as_ref()
    }

    /// Whether an operator disconnected the source.
    pub fn is_kicked(&self) -> bool {
        let mount = self.claims.context().known_mount(&self.mount);
        self.saved.is_on_air && mount.is_some_and(|mount| mount.kicked_epoch == self.saved.epoch)
    }

    /// Whether the next process can continue this source. A transcoder cannot be continued: it exits with this process.
    pub fn can_hand_over(&self) -> bool {
        self.reason.is_none() && self.saved.origin.rules().stays_connected
    }

    /// Keeps the claim, and returns the state that the next process passes to [`Ingest::resume`].
    pub fn into_saved(self) -> SavedPump {
        self.saved
    }

    /// Releases the claim, and logs why the source ended.
    pub fn finish(self) {
        let Self { claims, mount, from, reason, saved: SavedPump { epoch, is_on_air, .. } } = self;
        let (ctx, reason) = (claims.context(), reason.unwrap_or(EndReason::Stopped));
        if let EndReason::Unplayable(why) = &reason {
            ctx.metrics.rejections.record(mount.as_str(), from.ip(), &why.to_string());
            ctx.logs.shows().record_refusal(&mount, why.to_string());
        }
        if is_on_air && !matches!(reason, EndReason::Overtaken) {
            release(ctx, mount.clone(), epoch);
        }
        if !matches!(reason, EndReason::Unplayable(_)) {
            tracing::info!(%mount, from = ctx.raft.source_detail(from), epoch, "off air: {reason}");
        }
    }
}
