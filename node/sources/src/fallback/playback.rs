//! Plays a mount's fallbacks on this node until a source takes over.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Claim, FALLBACK_PRIORITY, Fallback, Mount, MountName, Origin, OriginKind};
use autoradio_media::playout::{LeadTrend, TOLERANCE_US, duration, micros};
use autoradio_placement::{deadline::REVIEW_INTERVAL, failover::fallback::has_audio_for};
use autoradio_playout::ShowPart;
use autoradio_runtime::backoff::jittered;
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_stream::{
    logs::{LiveMount, SourceControl, SourceHandle},
    origin::{ClaimError, ClaimStatus, Claims, HeldClaim, Urgency, Writer, claim_if, release, seize, take_slot},
};
use tokio::{
    sync::mpsc,
    time::{Instant, interval, sleep},
};
use tokio_util::sync::CancellationToken;

use super::{
    feed::{Choice, Feed, FeedItem, Wait},
    gaps::silence,
    mount_reader::resume_timeout,
    renditions::ready,
    vacancy::Cause,
};
use crate::Context;

/// A fallback that was skipped is retried after this time.
const SKIPPED_RETRY_AFTER: Duration = Duration::from_secs(60);

/// Why one fallback ended.
enum EndReason {
    /// A source or another node has taken over, or the mount was deleted.
    Source,
    /// The fallback ran out of audio, a better one is available, or a show needs another claim. The mount is still
    /// claimed, with this epoch.
    Fallback(u64),
}

/// When and why the mount lost its source. The values stay the same when another fallback starts or another node takes
/// over.
#[derive(Clone, Debug, Default)]
pub(super) struct Outage {
    pub(super) since_ms: Option<u64>,
    pub(super) reason: String,
}

/// How a fallback gets its claim.
enum Takeover {
    /// It has displaced a working source, and has the claim already.
    Done(HeldClaim),
    /// It replaces the claim of this node's previous fallback, which has this epoch.
    From(u64),
    /// It has displaced this node's source, which claimed the mount and then sent nothing.
    FromEmptySource,
    Vacant,
}

/// The `slot_start_ms` and `since_ms` of playout's claim during a show. The first gives the show's content its rank.
/// The second tells a waiting DJ that the track from before the show has ended.
fn show_times(show: Option<ShowPart>, since_ms: Option<u64>) -> (Option<u64>, Option<u64>) {
    (show.filter(|show| show.is_content).map(|show| show.start_ms), since_ms.max(show.map(|show| show.start_ms)))
}

/// The fallback that is playing.
struct CurrentFallback {
    fallback: Fallback,
    /// The fallbacks that are listed before this one and were skipped.
    skipped: Vec<Fallback>,
    /// The skipped mounts whose copies had not arrived in time.
    late: Vec<Fallback>,
    since: Instant,
}

/// Plays the best of the mount's fallbacks until a source connects.
pub(super) async fn play_fallbacks(
    ctx: &Context,
    claims: &Claims,
    name: &MountName,
    (cause, mut outage): (Cause, Outage),
    stop: CancellationToken,
) {
    let live = ctx.logs.open(name, &ctx.raft.catalog());
    let (displaced, mut held) = (live.slot().source().map(|source| source.epoch), None);
    while let Some(mount) = ctx.raft.catalog().mounts.get(name).cloned() {
        let available = available(ctx, &live, &mount, None);
        let wait = Wait::ForFailover(claims.context().deadline(&live).timeout());
        let Some(choice) = Choice::best(ctx, &live, &mount, wait).await else {
            // Release the claim, because another node may be able to play a fallback. This node can also try again
            // later.
            if let Some(epoch) = held {
                release(claims.context(), name.clone(), epoch);
            }
            sleep(jittered(REVIEW_INTERVAL)).await;
            return;
        };
        // A stalled source keeps its slot if it has recovered.
        let has_recovered = cause == Cause::Stalled
            && held.is_none()
            && live.playout().deficit().is_some_and(|it| micros(it) < TOLERANCE_US);
        if has_recovered {
            return;
        }
        let slot_start_ms;
        (slot_start_ms, outage.since_ms) = show_times(choice.feed.show(), outage.since_ms);
        let origin = Origin {
            node: ctx.raft.node_id(),
            content_type: choice.content_type.clone(),
            source: if cause == Cause::DeadAir { Origin::DEAD_AIR } else { "fallback" }.into(),
            user_agent: choice.fallback.to_string(),
            priority: FALLBACK_PRIORITY,
            since_ms: outage.since_ms,
            slot_start_ms,
            reason: outage.reason.clone(),
            ..Origin::default()
        };
        let control = SourceControl::new(origin.rank().priority(), mpsc::channel(1).0, stop.child_token());
        let slot = match (cause, held) {
            // A working source is not replaced by audio that some of its listeners cannot decode.
            (Cause::ShowBegan, None) if !origin.is_show_content() || !choice.suits_mount() => None,
            (Cause::ShowBegan, None) => seize(claims, &live, (&origin, &control), Urgency::Normal)
                .await
                .inspect_err(|error| tracing::debug!(mount = %name, "cannot claim the mount for its show: {error}"))
                .map_or(None, |(handle, held)| Some((handle, Takeover::Done(held)))),
            _ => take_slot(&live, &control, || live.slot().displace(|source| Some(source.epoch) == displaced))
                .await
                .map(|handle| (handle, Takeover::after(&live, held, displaced))),
        };
        let Some((handle, takeover)) = slot else { return };
        let preferred = mount.stand_ins().take_while(|other| **other != choice.fallback);
        let skipped: Vec<_> = preferred.filter(|other| available.contains(other)).cloned().collect();
        let late = skipped.iter().filter(|other| lacks_copy(ctx, other)).cloned().collect();
        let playing = CurrentFallback { fallback: choice.fallback.clone(), skipped, late, since: Instant::now() };
        match play(ctx, claims, &live, (handle, control, takeover), (origin, playing), choice).await {
            EndReason::Fallback(epoch) if !stop.is_cancelled() => held = Some(epoch),
            _ => return,
        }
    }
}

/// Claims the mount for one fallback, and writes it to the log.
async fn play(
    ctx: &Context,
    claims: &Claims,
    live: &Arc<LiveMount>,
    (handle, control, takeover): (SourceHandle, SourceControl, Takeover),
    (origin, playing): (Origin, CurrentFallback),
    mut choice: Choice,
) -> EndReason {
    let begun = async {
        let follows_own = matches!(takeover, Takeover::From(_) | Takeover::FromEmptySource);
        let held = takeover.claim(claims, live, &origin).await?;
        let has_end = held.previous_holder == Some(origin.node) && live.reported_end(&ctx.view.now()) <= live.newest();
        // The previous writer may have played nothing, so listeners cannot wait for an unreachable node again.
        let mut writer = match follows_own && has_end {
            true => Writer::follow(claims, live, handle, origin.clone(), held),
            false => Writer::start(claims, live, handle, origin.clone(), held, false).await,
        };
        begin(ctx, live, &mut writer, &mut choice).await;
        Ok::<_, ClaimError>(writer)
    };
    let begun = tokio::select! {
        begun = begun => begun,
        // Keep the claim when a source arrives, because that source takes it over.
        () = control.displace.cancelled() => return EndReason::Source,
        () = control.stop.cancelled() => return EndReason::Source,
    };
    let mut writer = match begun {
        Ok(writer) => writer,
        Err(error) => {
            tracing::debug!(mount = %live.name(), "cannot claim the mount for its fallback: {error}");
            return EndReason::Source;
        }
    };
    let mut catalogs = ctx.raft.watch_catalog();
    let (mut polls, mut trend, is_timed) =
        (interval(REVIEW_INTERVAL), LeadTrend::default(), choice.format.describe().is_timed());
    let over = loop {
        tokio::select! {
            biased;
            () = control.displace.cancelled() => return EndReason::Source,
            () = control.stop.cancelled() => break EndReason::Source,
            _ = polls.tick() => if playing.is_over(ctx, live) { break EndReason::Fallback(writer.epoch()) },
            items = choice.feed.next(ctx, live) => {
                let Some(items) = items else { break EndReason::Fallback(writer.epoch()) };
                if let Feed::Playout(player) = &choice.feed {
                    player.note_aired(writer.epoch(), ctx.clock.now_ms());
                }
                write(&mut writer, items);
                if show_times(choice.feed.show(), origin.since_ms) != (origin.slot_start_ms, origin.since_ms)
                    || (origin.kind() != OriginKind::Playout && ctx.playout.show_content(live.name()).is_some() && playing.is_over(ctx, live))
                {
                    break EndReason::Fallback(writer.epoch());
                }
                if !is_timed {
                    live.playout().set_lead_us(0);
                } else if trend.record(live.playout().now(), live.playout().lead_us().unwrap_or(0)).is_some() {
                    // The fallback mount's stream has gaps. Restarting the fallback fills them.
                    break EndReason::Fallback(writer.epoch());
                }
            }
            Ok(()) = catalogs.changed() => {}
        }
        // Limit how much missed audio is made up for, because players' buffers have run empty after a pause of this
        // process.
        live.limit_deficit(ctx.raft.catalog().mounts.get(live.name()).map(Arc::as_ref));
        match writer.claim_status(&catalogs.latest()) {
            ClaimStatus::Held => {}
            ClaimStatus::Lost | ClaimStatus::Forked if writer.claim_again().await.is_ok() => {}
            _ => return EndReason::Source,
        }
    };
    // When another fallback follows, it replaces the claim, so the claim is not released.
    if matches!(over, EndReason::Source) {
        release(claims.context(), live.name().clone(), writer.epoch());
    }
    over
}

impl Takeover {
    /// `fallback` and `source` are the epochs of this node's previous fallback and of the source that was displaced.
    fn after(live: &LiveMount, fallback: Option<u64>, source: Option<u64>) -> Self {
        match (fallback, source, live.newest()) {
            (Some(epoch), ..) => Self::From(epoch),
            (None, Some(epoch), Some(newest)) if newest.epoch < epoch => Self::FromEmptySource,
            _ => Self::Vacant,
        }
    }

    async fn claim(self, claims: &Claims, live: &Arc<LiveMount>, origin: &Origin) -> Result<HeldClaim, ClaimError> {
        let may_replace = |present: &Claim| !matches!(self, Self::From(epoch) if epoch != present.epoch);
        let held = match self {
            Self::Done(held) => held,
            Self::From(_) | Self::FromEmptySource | Self::Vacant => {
                claim_if(claims, live, origin, Urgency::BuffersLow, may_replace).await?
            }
        };
        let (mount, epoch, reason) = (live.name(), held.epoch, &origin.reason);
        match origin.kind() == OriginKind::Playout {
            true if origin.is_show_content() => tracing::info!(%mount, epoch, "playing a show"),
            true => tracing::info!(%mount, epoch, reason, "playing the playlists"),
            false => tracing::info!(%mount, epoch, reason, "no source: the fallback {} is heard", origin.user_agent),
        }
        Ok(held)
    }
}

/// Starts the fallback's epoch in the log, and positions the feed so that it fills the gap since the last frame.
async fn begin(ctx: &Context, live: &LiveMount, writer: &mut Writer, choice: &mut Choice) {
    let settings = ctx.raft.catalog().mounts.get(live.name()).cloned();
    if live.playout().lead_us().is_none() {
        // Start the playout clock behind real time, so that the log holds a burst for the first listeners.
        live.playout().set_lead_us(-micros(live.player_buffer(settings.as_deref()).min));
    }
    live.limit_deficit(settings.as_deref());
    if !choice.is_compatible {
        tracing::warn!(mount = %live.name(), "the fallback is in another format ({}); players that cannot decode that format are disconnected", choice.format.describe());
    }
    writer.begin(&choice.content_type, true);
    writer.handle().set_codec(choice.format.describe());
    if let Feed::Playout(player) = &mut choice.feed {
        let lead_ms = live.playout().lead_us().unwrap_or(0) / 1_000;
        let due_ms = ctx.clock.now_ms().saturating_add_signed(lead_ms);
        player.go_on_air(live.with_log(|log| log.newest_progress()), due_ms);
    }
    let missing = choice.feed.seek(live, live.playout().deficit().unwrap_or_default()).await;
    if missing > duration(TOLERANCE_US) && matches!(choice.feed, Feed::Mount(_)) {
        let cuts = if writer.continues_stream() { silence(live, missing) } else { Vec::new() };
        if cuts.is_empty() {
            live.playout().with_clock(|clock, now| clock.advance(now, micros(missing)));
        } else {
            writer.push(cuts);
            writer.restart_splice();
        }
    }
}

fn write(writer: &mut Writer, items: Vec<FeedItem>) {
    writer.handle().received();
    for item in items {
        match item {
            FeedItem::Cut(cut) => writer.push([cut]),
            FeedItem::Title(title) => writer.title(&title),
            FeedItem::File(name) => writer.handle().set_file(name.to_reference()),
            FeedItem::Progress(count) => writer.set_progress(count),
        }
    }
}

/// The mount's fallbacks that have audio now. The `current` one also counts while it is about to resume.
fn available(ctx: &Context, live: &LiveMount, mount: &Mount, current: Option<&Fallback>) -> Vec<Fallback> {
    let (view, catalog) = (ctx.view.now(), ctx.raft.catalog());
    let has_audio = |fallback: &&Fallback| match fallback {
        Fallback::Mount(other) => {
            has_audio_for(&view, &catalog, other, live.name())
                || (current == Some(*fallback) && resume_timeout(ctx, live, other).is_some())
        }
        Fallback::File(name) => ready(ctx, live.name(), name, None).is_some(),
        Fallback::Silence => true,
        Fallback::Playout => ctx.playout.has_audio(live.name()),
    };
    mount.stand_ins().filter(has_audio).cloned().collect()
}

/// Whether the fallback is a mount of which this node has no current copy.
fn lacks_copy(ctx: &Context, fallback: &Fallback) -> bool {
    matches!(fallback, Fallback::Mount(other) if ctx.logs.get(other).is_none_or(|live| !live.is_current()))
}

impl CurrentFallback {
    /// Whether the current fallback should end, either because it has no audio or because a preferred fallback now has
    /// audio.
    fn is_over(&self, ctx: &Context, live: &LiveMount) -> bool {
        let Some(mount) = ctx.raft.catalog().mounts.get(live.name()).cloned() else { return false };
        let is_skipped = |other: &Fallback| {
            let has_arrived = self.late.contains(other) && !lacks_copy(ctx, other);
            self.since.elapsed() < SKIPPED_RETRY_AFTER && self.skipped.contains(other) && !has_arrived
        };
        available(ctx, live, &mount, Some(&self.fallback))
            .into_iter()
            .find(|other| !is_skipped(other))
            .is_none_or(|best| best != self.fallback)
    }
}
