//! Delivers the plain stream to admitted listeners. Each gets one write per second, from shared buffers.
//!
//! A [`task`] sends the burst and handles every unusual case. In the steady state, a listener on plain TCP has no task:
//! it is a [`row`] in the [`table`] of one of the [`fanout`] loops.

mod delivery;
mod fanout;
pub(crate) mod hold;
pub(crate) mod intro;
pub(crate) mod newcomers;
mod progress;
mod reconnects;
mod rejoin;
mod row;
mod table;
pub(crate) mod task;
mod unsent;

use std::{sync::Arc, time::Duration};

use autoradio_machine::MountName;
use autoradio_media::icy::IcyInserter;
use autoradio_runtime::connection_limits::{ConnectionPermit, FairPermit};
use autoradio_stream::logs::{Burst, ListenerHandle, ListenerRegistration, ListenerStart, Session};
use tokio::time::{Instant, error::Elapsed, timeout};
use tokio_util::task::task_tracker::TaskTrackerToken;

use crate::{bandwidth::Reservation, context::Context, metrics::ListenerGaugeGuard};
pub(crate) use delivery::Delivery;
use delivery::DepartureGuard;
use hold::until_current;
pub(crate) use intro::IntroPlayback;
pub(crate) use progress::Progress;

/// How long to wait for the first frame of a mount that has a source.
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to check a listener's TCP state. It is also the time after which a probe request is closed. Probes are not
/// counted as listeners, so a client could otherwise listen without being counted.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(15);

/// Why a listener was disconnected.
enum DisconnectReason {
    /// The client closed the connection, or the connection failed.
    Closed,
    /// The client did not read fast enough.
    TooSlow(&'static str),
    /// The mount had no source for longer than its hold time, or this node is isolated and receives no audio for the
    /// mount.
    NoSource,
    /// The mount was deleted.
    Deleted,
    /// The stream's format changed. Either the content type already sent no longer applies, or the player cannot decode
    /// the new format.
    FormatChanged,
    /// An operator or an access rule disconnected the listener.
    Killed,
}

impl DisconnectReason {
    fn log(self, ctx: &Context, mount: &MountName) {
        match self {
            Self::Killed => tracing::info!(%mount, "listener disconnected by an operator or an access rule"),
            Self::Closed => tracing::debug!(%mount, "listener closed the connection"),
            Self::TooSlow(why) => {
                count_slow(ctx, mount);
                tracing::info!(%mount, "listener dropped for being too slow: {why}");
            }
            Self::NoSource if ctx.logs.isolation().is_starved(mount) => {
                tracing::debug!(%mount, "listener disconnected: this node has no majority and no audio for the mount");
            }
            Self::NoSource => {
                tracing::info!(%mount, "listener disconnected: the mount had no source for longer than its hold time")
            }
            Self::Deleted => tracing::debug!(%mount, "listener disconnected: the mount was deleted"),
            Self::FormatChanged => {
                tracing::info!(%mount, "listener disconnected: its player cannot decode the stream's new format")
            }
        }
    }
}

/// Counts a listener who has missed audio or is dropped for being too slow.
pub(crate) fn count_slow(ctx: &Context, mount: &MountName) {
    ctx.metrics.slow_listeners_total.inc();
    ctx.logs.audience().count_slow(mount);
}

/// The resources that a listener holds while it is connected.
pub(crate) struct Permit {
    /// The listener's slot under `--max-clients`. A listener that was handed over by the previous process stays
    /// connected even if no slot is free, and then has `None`.
    pub(crate) _slot: Option<FairPermit>,
    pub(crate) bandwidth: Reservation,
    /// The result of checking the listener against the mount's access rules.
    pub(crate) pass: autoradio_access::Pass,
}

impl Permit {
    /// Creates a permit without enforcing the limits, for a listener that is already connected and so cannot be
    /// refused.
    pub(crate) fn unchecked(ctx: &Context, session: &Session, mount: &MountName) -> Self {
        let (bandwidth, _) = ctx.bandwidth.reserve(&ctx.logs, &ctx.view.now(), mount);
        Self { _slot: ctx.listener_slots.acquire(session.ip).ok(), bandwidth, pass: ctx.access.resume(session) }
    }
}

/// An admitted listener, without its connection.
pub(crate) struct Listener {
    mount: MountName,
    listening: ListenerHandle,
    progress: Progress,
    /// The listener's entry in the mount's listener list. `None` for a transcoder.
    attendance: Option<ListenerRegistration>,
    /// When the listener joined this mount in this process.
    joined_at: Instant,
    /// Whether the listener is a transcoder, which stays connected however long the mount has no source.
    pub(crate) is_transcoder: bool,
    _counted: Option<ListenerGaugeGuard>,
    /// The listener's slot and bandwidth. `None` for a transcoder.
    permit: Option<Permit>,
    /// The listener's permit from the connection limiter.
    pub(crate) connection_permit: Option<Arc<ConnectionPermit>>,
    /// Set if the mount has an intro. Records when the listener leaves, so that the intro is skipped if they reconnect.
    _departure: Option<Box<DepartureGuard>>,
    /// A handover to the next process waits until this token is dropped.
    _stream: TaskTrackerToken,
}

impl Listener {
    /// Creates a listener. It is counted and listed immediately, before its first byte is sent.
    pub(crate) fn new(
        delivery: &Delivery,
        mount: MountName,
        listening: ListenerHandle,
        progress: Progress,
        permit: Option<Permit>,
    ) -> Box<Self> {
        let (ctx, is_person) = (delivery.context(), !progress.player.is_probe);
        let has_intro =
            ctx.raft.with_catalog(|catalog| catalog.mounts.get(&mount).is_some_and(|it| it.intro.is_some()));
        Box::new(Self {
            _departure: (is_person && has_intro).then(|| DepartureGuard::new(delivery, &mount, &progress.session)),
            attendance: match (is_person, &permit) {
                (true, _) => Some(ctx.logs.audience().register(&mount, progress.session.clone())),
                (false, Some(_)) => Some(ctx.logs.audience().register_probe(&mount, progress.session.clone())),
                (false, None) => None,
            },
            mount,
            listening,
            progress,
            joined_at: Instant::now(),
            is_transcoder: false,
            _counted: is_person.then(|| ListenerGaugeGuard::new(&ctx.metrics)),
            permit,
            connection_permit: None,
            _stream: ctx.handover.stream(),
        })
    }
}

/// Joins the mount at its live position. Returns `Ok(None)` if the mount ends first. A timeout is an error, so that the
/// player tries its next URL instead of playing old audio.
pub(crate) async fn join_now(
    ctx: &Context,
    listening: &mut ListenerHandle,
    burst: Burst,
) -> Result<Option<ListenerStart>, Elapsed> {
    let joined = async {
        until_current(ctx, listening.live()).await;
        listening.join(burst).await
    };
    timeout(JOIN_TIMEOUT, joined).await
}

/// What a listener's response starts with.
pub(crate) struct Head {
    /// The bytes to write before the audio.
    pub(crate) bytes: Vec<u8>,
    /// Inserts titles into the audio, if the response announced them.
    pub(crate) icy: Option<Box<IcyInserter>>,
    /// The intro that precedes the live audio.
    pub(crate) intro: Option<Box<IntroPlayback>>,
}
