//! Delivers the plain stream to admitted listeners. Each gets one write per second, from shared buffers.
//!
//! A [`task`] sends the burst and handles every unusual case. In the steady state, a listener on plain TCP has no task:
//! it is a [`row`] in the [`table`] of one of the [`fanout`] loops.

mod delivery;
mod fanout;
pub(crate) mod hold;
mod progress;
mod reconnects;
mod rejoin;
mod row;
mod table;
pub(crate) mod task;
mod unsent;

use std::{net::IpAddr, sync::Arc, time::Duration};

use autoradio_machine::MountName;
use autoradio_media::icy::IcyInserter;
use autoradio_runtime::connection_limits::{Guest, Share};
use autoradio_stream::logs::{Attendance, Burst, Joined, Listening};
use tokio::time::{Instant, error::Elapsed, timeout};
use tokio_util::task::task_tracker::TaskTrackerToken;

use crate::{bandwidth::Reservation, context::Context, metrics::Counted};
pub(crate) use delivery::Delivery;
use hold::until_current;
pub(crate) use progress::Progress;

/// How long to wait for the first frame of a mount that has a source.
const JOIN_LIMIT: Duration = Duration::from_secs(10);
/// How often to check a listener's TCP state. A probe is closed after this time, so that no client listens uncounted.
const ASK_EVERY: Duration = Duration::from_secs(15);

/// Why a listener was disconnected.
enum Ended {
    /// The client closed the connection, or the connection failed.
    Gone,
    /// The client did not read fast enough.
    Slow(&'static str),
    /// The mount had no source for longer than its hold, or is starved.
    NoSource,
    /// The mount was deleted.
    Deleted,
    /// The stream's format changed, and the open response or the player cannot follow.
    Other,
    /// An operator disconnected the listener.
    Killed,
}

impl Ended {
    fn tell(self, ctx: &Context, mount: &MountName) {
        match self {
            Self::Killed => tracing::info!(%mount, "listener disconnected by an operator"),
            Self::Gone => tracing::debug!(%mount, "listener gone"),
            Self::Slow(why) => {
                ctx.metrics.slow_listeners_total.inc();
                tracing::info!(%mount, "listener dropped for being too slow: {why}");
            }
            Self::NoSource if ctx.on_air.isolation().is_starved(mount) => {
                tracing::debug!(%mount, "listener disconnected: no majority and no audio");
            }
            Self::NoSource => tracing::info!(%mount, "listener disconnected: no source for longer than its hold"),
            Self::Deleted => tracing::debug!(%mount, "listener disconnected: the mount was deleted"),
            Self::Other => {
                tracing::info!(%mount, "listener disconnected: its player cannot decode the stream's new format")
            }
        }
    }
}

/// The resources that a listener holds while it is connected.
pub(crate) struct Permit {
    /// One of `--max-clients`. A listener that is taken over from the previous process stays without one if there is
    /// none.
    pub(crate) _slot: Option<Share>,
    pub(crate) bandwidth: Reservation,
}

impl Permit {
    /// For a listener that is already connected, and so cannot be refused.
    pub(crate) fn regardless(ctx: &Context, ip: IpAddr, mount: &MountName) -> Self {
        let (bandwidth, _) = ctx.bandwidth.reserve(&ctx.on_air, &ctx.view.now(), mount);
        Self { _slot: ctx.listener_places.take(ip).ok(), bandwidth }
    }
}

/// An admitted listener, without its connection.
pub(crate) struct Listener {
    mount: MountName,
    listening: Listening,
    progress: Progress,
    /// `None` for a probe.
    attendance: Option<Attendance>,
    /// When the listener joined this mount in this process.
    joined_at: Instant,
    /// A transcoder stays connected however long the mount has no source.
    pub(crate) is_transcoder: bool,
    _counted: Option<Counted>,
    /// `None` for a transcoder.
    permit: Option<Permit>,
    /// The listener's permit from the connection limiter.
    pub(crate) guest: Option<Arc<Guest>>,
    /// A handover waits until this token is dropped.
    _stream: TaskTrackerToken,
}

impl Listener {
    /// Counts and lists the listener at once, before its first byte is sent.
    pub(crate) fn new(
        ctx: &Context,
        mount: MountName,
        listening: Listening,
        progress: Progress,
        permit: Option<Permit>,
    ) -> Box<Self> {
        let is_person = !progress.player.is_probe;
        Box::new(Self {
            attendance: is_person.then(|| ctx.on_air.audience().attend(&mount, progress.session.clone())),
            mount,
            listening,
            progress,
            joined_at: Instant::now(),
            is_transcoder: false,
            _counted: is_person.then(|| Counted::new(&ctx.metrics)),
            permit,
            guest: None,
            _stream: ctx.handover.stream(),
        })
    }
}

/// Joins at the live position; `Ok(None)` if the mount ends first. After a timeout the player should try its next URL,
/// not play old audio.
pub(crate) async fn join_now(
    ctx: &Context,
    listening: &mut Listening,
    burst: Burst,
) -> Result<Option<Joined>, Elapsed> {
    let joined = async {
        until_current(ctx, listening.live()).await;
        listening.join(burst).await
    };
    timeout(JOIN_LIMIT, joined).await
}

/// What a listener's response starts with.
pub(crate) struct Head {
    /// The bytes to write before the audio.
    pub(crate) bytes: Vec<u8>,
    /// Inserts titles into the audio, if the response announced them.
    pub(crate) icy: Option<Box<IcyInserter>>,
}

//~ JOIN_LIMIT>JOIN_TIMEOUT ASK_EVERY>LIVENESS_INTERVAL Ended>DisconnectReason Other>FormatChanged Slow>TooSlow Gone>Closed tell>log guest>connection_permit regardless>unchecked
