//! Stands in for a mount's source, until one comes.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{FALLBACK_PRIORITY, Fallback, Mount, MountName, Origin};
use autoradio_media::Format;
use autoradio_policy::{
    fallback::{DEAD_AIR, has_source},
    response_heads::Refuse,
};
use autoradio_process::backoff::jittered;
use autoradio_text::Title;
use autoradio_watched::News;
use tokio::{
    sync::mpsc,
    time::{Instant, interval, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{
    feed::{Feed, Piece},
    renditions::ready,
};
use crate::{
    context::Context,
    onair::{LiveMount, Seat, SourceHandle, SourceState},
    origin::{Claims, Standing, Writer, claim, release},
};

/// How much of what players were not sent is made up for.
const BEHIND_MAX: Duration = Duration::from_secs(10);
/// How often it is looked whether there is a better fallback.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How long a source that fell silent is given to let its place go.
const PLACE_LIMIT: Duration = Duration::from_secs(1);
/// A source that is connected and sends nothing for so long is not heard any more: players have burst enough for less, and mobile lines
/// often stand still for two seconds.
const STALLED: Duration = Duration::from_millis(3_500);
/// What changing over costs players of their buffers is given back with each fallback.
const CHANGE: Duration = Duration::from_millis(500);
/// A fallback that could not be had is tried again after so long.
const PASSED_MAX: Duration = Duration::from_secs(60);

/// Why one fallback ended.
enum Over {
    /// A source has come, or the mount is gone.
    Source,
    /// There is nothing more of it, or a better one; the mount is still claimed, by this epoch.
    Fallback(u64),
}

/// The fallback that is heard.
struct Heard {
    which: Fallback,
    content_type: String,
    /// Whether a source is there all the while, whose sound is silent.
    for_dead_air: bool,
    /// Those that are preferred to it, and could not be had.
    passed: Vec<Fallback>,
    since: Instant,
}

/// Whether a source that is connected here is not heard any more. In FLAC silence takes no bytes, and that of a concert is its own.
pub(super) fn has_stalled(live: &LiveMount, source: SourceState) -> bool {
    source.is_dead_air || (source.idle >= STALLED && !live.codec().contains("flac"))
}

/// Lets the mount's fallbacks be heard, the best that there is, until a source comes.
pub(super) async fn stand_in(claims: &Claims, name: &MountName, stop: CancellationToken) {
    let ctx = claims.context();
    let live = ctx.on_air.open(name, &ctx.raft.catalog());
    let mut held = None;
    let for_dead_air = live.source().is_some_and(|source| source.is_dead_air);
    while let Some(mount) = ctx.raft.catalog().mounts.get(name).cloned() {
        let there = there(ctx, &live, &mount);
        let behind = live.silent_for().map_or(Duration::ZERO, |silent| (silent + CHANGE).min(BEHIND_MAX));
        let Some((which, content_type, feed)) = Feed::open(ctx, &live, &mount, behind).await else {
            // Nobody is heard: others may have more luck, or this node later.
            if let Some(epoch) = held {
                release(ctx, name.clone(), epoch);
            }
            sleep(jittered(LOOK_EVERY)).await;
            return;
        };
        // A source that may come to life again must not lose its place for nothing.
        if !claims.are_possible() {
            return;
        }
        let Some(handle) = place(&live, &stop).await else { return };
        // Those before it were passed over, and would be again.
        let passed = there.into_iter().take_while(|other| *other != which).collect();
        let carried = carry(
            claims,
            &live,
            handle,
            Heard { which, content_type, for_dead_air, passed, since: Instant::now() },
            feed,
        );
        match carried.await {
            Over::Fallback(epoch) if !stop.is_cancelled() => held = Some(epoch),
            _ => return,
        }
    }
}

/// The place of this node's source: free, or of one that fell silent.
async fn place(live: &Arc<LiveMount>, stop: &CancellationToken) -> Option<(SourceHandle, Seat)> {
    let (titles, _) = mpsc::channel(1);
    let seat = Seat { priority: FALLBACK_PRIORITY, titles, stop: stop.child_token(), aside: CancellationToken::new() };
    let taken = async {
        loop {
            if let Some(handle) = live.take_source(&seat) {
                return Some(handle);
            }
            if live.source().is_some_and(|source| !has_stalled(live, source)) {
                return None;
            }
            live.displace(|source| source.is_dead_air || source.idle >= STALLED);
            sleep(Duration::from_millis(20)).await;
        }
    };
    Some((timeout(PLACE_LIMIT, taken).await.ok()??, seat))
}

/// Claims the mount for one fallback, and puts it into the log.
async fn carry(
    claims: &Claims,
    live: &Arc<LiveMount>,
    (handle, seat): (SourceHandle, Seat),
    heard: Heard,
    mut feed: Feed,
) -> Over {
    let (ctx, Heard { which, content_type, .. }) = (claims.context(), &heard);
    let origin = Origin {
        node: ctx.raft.node_id(),
        content_type: content_type.clone(),
        source: if heard.for_dead_air { DEAD_AIR } else { "fallback" }.into(),
        user_agent: which.to_string(),
        priority: FALLBACK_PRIORITY,
        ..Origin::default()
    };
    let begun = async {
        let held = claim(claims, live, &origin).await?;
        tracing::info!(mount = %live.name(), epoch = held.epoch, "no source: {which} is heard");
        Ok::<_, Refuse>(Writer::start(claims, live, handle, origin.clone(), held).await)
    };
    let begun = tokio::select! {
        begun = begun => begun,
        // A claim that was made all the same is the source's to take over.
        () = seat.aside.cancelled() => return Over::Source,
        () = seat.stop.cancelled() => return Over::Source,
    };
    let mut writer = match begun {
        Ok(writer) => writer,
        Err(refuse) => {
            tracing::debug!(mount = %live.name(), "no fallback from here: {}", refuse.text());
            return Over::Source;
        }
    };
    writer.begin(content_type);
    let (mut catalogs, mut leases) = (ctx.raft.watch_catalog(), ctx.raft.watch_node_lease());
    let mut looks = interval(LOOK_EVERY);
    let over = loop {
        tokio::select! {
            biased;
            () = seat.aside.cancelled() => return Over::Source,
            () = seat.stop.cancelled() => break Over::Source,
            pieces = feed.next() => match pieces {
                Some(pieces) => take(&mut writer, pieces),
                None => break Over::Fallback(writer.epoch()),
            },
            _ = looks.tick() => if heard.is_over(ctx, live) { break Over::Fallback(writer.epoch()) },
            Ok(()) = catalogs.changed() => {}
            Ok(()) = leases.changed() => {}
        }
        match writer.standing(&catalogs.latest(), leases.latest()) {
            Standing::Held => {}
            Standing::Deleted | Standing::Overtaken(_) => return Over::Source,
            Standing::Lost => {
                if writer.claim_anew().await.is_err() {
                    return Over::Source;
                }
            }
        }
    };
    // The next one claims the mount over this.
    if matches!(over, Over::Source) {
        release(ctx, live.name().clone(), writer.epoch());
    }
    over
}

fn take(writer: &mut Writer, pieces: Vec<Piece>) {
    writer.handle().received();
    for piece in pieces {
        match piece {
            Piece::Cut(cut) => writer.push([cut]),
            Piece::Title(title) => writer.title(&Title::decode(title.as_bytes())),
        }
    }
}

/// The mount's fallbacks that have something to be heard now.
fn there(ctx: &Context, live: &LiveMount, mount: &Mount) -> Vec<Fallback> {
    let (view, catalog) = (ctx.view.now(), ctx.raft.catalog());
    let is_there = |fallback: &&Fallback| match fallback {
        Fallback::Mount(other) => has_source(&view, &catalog, other),
        Fallback::File(name) => ready(ctx, live.name(), name, live.with_log(Format::of).as_ref()).is_some(),
        Fallback::Silence => true,
    };
    mount.fallback.iter().filter(is_there).cloned().collect()
}

impl Heard {
    /// Whether there is a better one now, or this is none any more.
    fn is_over(&self, ctx: &Context, live: &LiveMount) -> bool {
        let Some(mount) = ctx.raft.catalog().mounts.get(live.name()).cloned() else { return false };
        let is_passed = |other: &Fallback| self.since.elapsed() < PASSED_MAX && self.passed.contains(other);
        there(ctx, live, &mount).into_iter().find(|other| !is_passed(other)).is_none_or(|best| best != self.which)
    }
}
