//! Decides when a mount must start playing its fallback.

use std::time::Duration;

use super::gaps::PAUSE_MAX;
use crate::{Context, relay::ends_with_show_file};
use autoradio_machine::{Catalog, Mount, MountName, NodeId, OriginKind, Rank};
use autoradio_media::{MountLog, playout::PlayerBuffer};
use autoradio_placement::{
    ClusterView,
    deadline::{Deadline, FRAME_INTERVAL_MAX, request_time},
    failover::fallback,
    nodes::eligibility::can_supply,
};
use autoradio_stream::logs::LiveMount;

/// How long `radioctl send` may take to send its first frames before the fallback starts. The sender first resends the
/// audio that listeners missed, which takes several round trips if it is on another continent. A transcoder
/// needs as long to start and to catch up.
const NEW_SENDER_TIME: Duration = Duration::from_millis(1_500);

/// For this long after its start, a show's content waits for the show's DJ, but not for the mount's last source.
const SHOW_START_MS: u64 = 3_000;

/// Players with less audio than this cannot wait until a dead node's load report is late, and then for the takeover.
const SHORT_BUFFER: Duration = Duration::from_secs(3);

/// Why a mount needs its fallback.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    NeverConnected,
    Disconnected,
    /// The source is connected to this node, but has fallen too far behind real time.
    Stalled,
    /// The source's connection to this node broke. `radioctl send` reconnects and resends the missing audio.
    Interrupted,
    DeadAir,
    Unreachable(NodeId),
    /// This node's copy has forked, and the source on that node sends nothing that could end the fork. The listeners
    /// there may have more audio left, so that node would start the fallback too late.
    Forked(NodeId),
    /// The node that played the fallback has stopped, or may have died.
    FallbackEnded(Option<NodeId>),
    /// A show's content outranks the source.
    ShowBegan,
    /// A show's relayed file has ended, so no source will return.
    FileEnded,
}

impl Cause {
    /// The text for [`autoradio_machine::Origin::reason`]. `None` if the previous fallback's reason still applies.
    pub(super) fn reason(self) -> Option<&'static str> {
        Some(match self {
            Self::NeverConnected => "no source has connected",
            Self::Disconnected | Self::Interrupted => "the source disconnected",
            Self::Stalled | Self::Forked(_) => "the source stalled",
            Self::DeadAir => "the source is silent",
            Self::Unreachable(_) => "the source's server is unreachable",
            Self::ShowBegan => "a show has begun",
            Self::FileEnded => "the show's file has ended",
            Self::FallbackEnded(_) => return None,
        })
    }

    /// Whether only this node can detect the cause. If so, this node starts the fallback without waiting for
    /// higher-ranked nodes.
    pub(super) fn is_local(self) -> bool {
        matches!(self, Self::Stalled | Self::Interrupted | Self::DeadAir)
    }

    /// Whether the mount has no source, and no listener has audio left that a fallback could continue.
    fn is_off_air(self, deficit: Option<Duration>, buffer: PlayerBuffer) -> bool {
        matches!(self, Self::NeverConnected | Self::Disconnected) && deficit.is_none_or(|it| it >= buffer.min)
    }

    /// The node that may have died or cannot help. It is not considered when choosing a node to play the fallback.
    pub(super) fn suspect(self) -> Option<NodeId> {
        match self {
            Self::Unreachable(node) | Self::Forked(node) | Self::FallbackEnded(Some(node)) => Some(node),
            _ => None,
        }
    }

    /// The mount's `--fallback-after`. Without one, playlists leave a DJ who has disconnected the time to return.
    fn delay(self, mount: &Mount, buffer: PlayerBuffer) -> Option<Duration> {
        let awaits_dj = self == Self::Disconnected && !mount.playlist.is_empty();
        let after = mount.fallback_after_ms.map(|ms| Duration::from_millis(ms.into()));
        after.or(awaits_dj.then(|| PAUSE_MAX.min(buffer.stall_limit())))
    }

    /// How much audio listeners may miss before the fallback is due. `after` is the mount's `--fallback-after`.
    fn limit(self, after: Option<Duration>, buffer: PlayerBuffer, deadline: Deadline) -> Duration {
        let stall_limit = buffer.stall_limit().max(after.unwrap_or_default());
        match self {
            Self::NeverConnected | Self::Disconnected => after.unwrap_or(fallback::DEFAULT_DELAY.min(stall_limit)),
            Self::Stalled | Self::Interrupted => stall_limit,
            Self::Unreachable(_) | Self::Forked(_) => stall_limit.saturating_sub(deadline.dead_holder_time()),
            // A fallback writes ahead of real time, so it is never late by itself.
            Self::FallbackEnded(Some(_)) if buffer.min < SHORT_BUFFER => {
                FRAME_INTERVAL_MAX + deadline.round_trip + buffer.frame
            }
            Self::FallbackEnded(Some(_)) => {
                let latest = buffer.stall_limit().saturating_sub(deadline.dead_holder_time());
                latest.min(2 * deadline.dead_holder_time()) + buffer.frame
            }
            Self::FallbackEnded(None) | Self::DeadAir | Self::ShowBegan | Self::FileEnded => Duration::ZERO,
        }
    }
}

/// Whether a source has had no time to fill the gap before its epoch. One that sends nothing gets only the time of a
/// request or of a normal pause, because the listeners are running dry when this matters.
fn is_new(held_for: Duration, idle: Duration, resends: bool, deadline: Deadline) -> bool {
    let start_time = match idle >= held_for {
        _ if resends => NEW_SENDER_TIME,
        true => request_time(deadline.round_trip).max(FRAME_INTERVAL_MAX),
        false => deadline.dead_holder_time(),
    };
    held_for < start_time
}

/// Whether a source could go on air that is no DJ of the show that began at `start_ms`. When the show's DJ has left, such
/// a source leaves the mount to the show's content for a moment only.
fn precedes_source(ctx: &Context, view: &ClusterView, name: &MountName, start_ms: u64) -> bool {
    fallback::has_ready_source(view, name) && !ctx.playout.has_waiting_dj(name, start_ms)
}

/// A mount that may need its fallback.
#[derive(Clone, Copy, Debug)]
pub(super) struct Vacancy {
    pub(super) cause: Cause,
    /// The audio that listeners have missed; `None` if this node has no clock for the mount.
    deficit: Option<Duration>,
    limit: Duration,
}

impl Vacancy {
    /// Determines why the mount may need its fallback. Returns `None` if a working source or another node supplies its
    /// audio.
    pub(super) fn of(
        ctx: &Context,
        view: &ClusterView,
        catalog: &Catalog,
        (name, mount): (&MountName, &Mount),
    ) -> Option<Self> {
        let show_start_ms = (!mount.shows.is_empty()).then(|| ctx.playout.show_content(name)).flatten();
        let is_starting = |start_ms: u64| ctx.clock.now_ms() < start_ms + SHOW_START_MS;
        // A claim for the show's file would delay the claim of its DJ, and listeners would hear a fragment of the file.
        let is_dj_next = show_start_ms.is_some_and(|ms| is_starting(ms) && ctx.playout.has_waiting_dj(name, ms));
        let show_start_ms = show_start_ms.filter(|_| !is_dj_next);
        if let Some((start_ms, claim)) = show_start_ms.zip(catalog.origins.get(name))
            && !claim.origin.is_stand_in()
            && claim.origin.rank() < Rank::of_show_content(start_ms)
        {
            return Some(Self { cause: Cause::ShowBegan, deficit: None, limit: Duration::ZERO });
        }
        let live = ctx.logs.get(name);
        let source = live.as_ref().and_then(|live| live.slot().source());
        let buffer =
            live.as_ref().map_or_else(|| LiveMount::default_buffer(mount), |live| live.player_buffer(Some(mount)));
        // The clock of a log that lags behind the origin matters only if listeners wait for it and no frames arrive.
        let is_behind = source.is_none() && live.as_ref().is_some_and(|live| live.reported_end(view) > live.newest());
        let current = live
            .as_ref()
            .filter(|live| !is_behind || (!live.live() && !live.has_run_out(buffer) && live.feeds().listeners() > 0));
        let deficit = current.and_then(|live| live.playout().deficit());
        let holder = catalog.origins.get(name).map(|claim| &claim.origin);
        let is_transcoded = holder.is_some_and(|origin| origin.kind() == OriginKind::Transcoder)
            && mount.transcode.as_ref().is_some_and(|transcode| catalog.origins.contains_key(&transcode.source));
        let resends = is_transcoded || holder.is_some_and(|origin| origin.sender.is_some());
        let deadline = Deadline::new(buffer.min, deficit.unwrap_or_default(), ctx.peers.longest_round_trip());
        let cause = match (source, catalog.origins.get(name)) {
            // A source without an epoch is still claiming the mount.
            (Some(source), _) if source.epoch == 0 || is_new(source.held_for, source.idle, resends, deadline) => {
                return None;
            }
            (Some(source), _) if source.is_dead_air => Cause::DeadAir,
            // Never treat FLAC as stalled. A silent FLAC stream sends almost no data, so it looks the same as a stalled
            // stream.
            (Some(_), _) if live.as_ref().is_some_and(|live| live.slot().codec().is_quiet_when_silent()) => {
                return None;
            }
            (Some(_), _) => Cause::Stalled,
            (None, None) if current.is_some_and(|live| live.with_log(MountLog::ends_with_fallback)) => {
                Cause::FallbackEnded(None)
            }
            (None, None) if current.is_some_and(|live| live.with_log(ends_with_show_file)) => Cause::FileEnded,
            (None, None) if live.as_ref().is_some_and(|live| live.newest().is_some()) => Cause::Disconnected,
            (None, None) => Cause::NeverConnected,
            (None, Some(claim)) if claim.origin.node == view.me && claim.origin.is_stand_in() => {
                Cause::FallbackEnded(None)
            }
            (None, Some(claim)) if claim.origin.node == view.me => Cause::Interrupted,
            (None, Some(claim)) => {
                let node = claim.origin.node;
                let has_forked =
                    || deficit.and(current).and_then(|live| live.newest()).is_some_and(|end| end.epoch > claim.epoch);
                let is_gone = match deficit {
                    Some(_) if claim.origin.is_stand_in() && buffer.min < SHORT_BUFFER => true,
                    Some(_) => is_behind || fallback::is_holder_suspect(view, name, claim),
                    None => !can_supply(view, node) && !fallback::is_received(view, name, claim.epoch),
                };
                (is_gone || has_forked()).then_some(match is_gone {
                    _ if claim.origin.is_stand_in() => Cause::FallbackEnded(Some(node)),
                    true => Cause::Unreachable(node),
                    false => Cause::Forked(node),
                })?
            }
        };
        if is_dj_next && cause.is_off_air(deficit, buffer) {
            return None;
        }
        let is_urgent = |ms| is_starting(ms) || (cause == Cause::Disconnected && precedes_source(ctx, view, name, ms));
        let after = show_start_ms.is_some_and(is_urgent).then_some(Duration::ZERO).or(cause.delay(mount, buffer));
        let mut limit = cause.limit(after, buffer, deadline);
        // Another node's transcoder is about to continue the audio, so it gets the time that a stalled source would.
        if is_transcoded && matches!(cause, Cause::Unreachable(_)) {
            limit = limit.max(buffer.stall_limit().min(buffer.min.saturating_sub(deadline.dead_holder_time())));
        }
        Some(Self { cause, deficit: deficit.or(source.map(|source| source.idle)), limit })
    }
}

/// Measures how long a mount has needed its fallback.
#[derive(Debug, Default)]
pub(super) struct VacancyClock {
    seen_since: Option<Duration>,
    due_since: Option<Duration>,
}

impl VacancyClock {
    /// How long the fallback has been due; `None` if it is not.
    pub(super) fn overdue(&mut self, vacancy: Option<Vacancy>, now: Duration) -> Option<Duration> {
        self.seen_since = vacancy.map(|_| self.seen_since.unwrap_or(now));
        let seen_for = self.seen_since.map(|since| now.saturating_sub(since));
        let is_due = vacancy.is_some_and(|it| it.deficit.or(seen_for) >= Some(it.limit));
        self.due_since = is_due.then(|| self.due_since.unwrap_or(now));
        self.due_since.map(|since| now.saturating_sub(since))
    }

    /// Restarts the timer that measures how long the fallback has been due. Nodes wait for a delay that depends on
    /// their rank before they start a fallback. This is called while no fallback has audio, so that the delay begins
    /// only once a fallback has audio.
    pub(super) fn restart_turns(&mut self) {
        self.due_since = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn limits_ms(after_ms: Option<u64>, burst_ms: u64) -> [u128; 5] {
        let buffer = PlayerBuffer { min: ms(burst_ms), max: ms(burst_ms), frame: Duration::ZERO };
        let causes = [
            Cause::Disconnected,
            Cause::Stalled,
            Cause::Unreachable(1),
            Cause::FallbackEnded(Some(1)),
            Cause::FallbackEnded(None),
        ];
        causes.map(|cause| cause.limit(after_ms.map(ms), buffer, Deadline::new(buffer.min, ms(0), ms(0))).as_millis())
    }

    #[test]
    fn stall_is_tolerated_as_long_as_the_buffer_covers_it() {
        assert_eq!(limits_ms(None, 5_000), [2_000, 3_500, 2_900, 1_200, 0]);
        assert_eq!(limits_ms(None, 10_000), [2_000, 8_500, 7_900, 1_200, 0]);
        assert_eq!(limits_ms(None, 2_000), [1_500, 1_500, 900, 400, 0]);
    }

    #[test]
    fn fallback_after_does_not_delay_a_fallback_that_was_playing() {
        assert_eq!(limits_ms(Some(60_000), 5_000), [60_000, 60_000, 59_400, 1_200, 0]);
    }

    #[test]
    fn new_encoder_that_sends_nothing_delays_the_fallback_less() {
        let deadline = Deadline::new(ms(5_000), ms(4_000), ms(0));
        let is_new_at = |held_ms, idle_ms, is_sender| is_new(ms(held_ms), ms(idle_ms), is_sender, deadline);
        assert_eq!([350, 400].map(|held_ms| is_new_at(held_ms, 900, false)), [true, false]);
        assert_eq!([400, 700].map(|held_ms| is_new_at(held_ms, 100, false)), [true, false]);
        assert!(is_new_at(1_000, 1_000, true));
    }

    #[test]
    fn vacancy_counts_by_the_deficit_or_else_from_when_it_was_seen() {
        let vacancy = |deficit| Some(Vacancy { cause: Cause::Disconnected, deficit, limit: ms(2_000) });
        let mut clock = VacancyClock::default();
        assert_eq!(clock.overdue(vacancy(Some(ms(10_000))), ms(100)), Some(ms(0)));
        assert_eq!(clock.overdue(vacancy(Some(ms(10_400))), ms(500)), Some(ms(400)));
        clock.restart_turns();
        assert_eq!(clock.overdue(vacancy(Some(ms(70_000))), ms(60_000)), Some(ms(0)));
        assert_eq!(clock.overdue(None, ms(61_000)), None);
        assert_eq!(
            [62_000, 63_000, 64_000].map(|now| clock.overdue(vacancy(None), ms(now))),
            [None, None, Some(ms(0))]
        );
    }
}
