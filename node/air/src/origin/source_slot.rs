//! The place of a mount's source on this node: one at a time.

use std::{sync::Arc, time::Duration};

use autoradio_machine::Origin;
use autoradio_policy::{
    response_heads::Refuse,
    takeover::{has_moved, may_be_back, stalled_ms},
};
use tokio::time::{sleep, timeout};

use super::{Claims, Held, claim, release};
use crate::{
    context::Context,
    onair::{LiveMount, Seat, SourceHandle},
};

/// How long a source that has to go is given to let its place go.
const LIMIT: Duration = Duration::from_secs(3);
/// How often its place is looked at meanwhile.
const EVERY: Duration = Duration::from_millis(20);

/// Claims a mount for a source, and gives it this node's place. Where its priority decides, the claim is first: a source that lives must
/// not go for one that cannot be on air, since there is no majority.
///
/// # Errors
/// What to answer the source.
pub(crate) async fn seize(
    claims: &Claims,
    live: &Arc<LiveMount>,
    origin: &Origin,
    seat: &Seat,
) -> Result<(SourceHandle, Held), Refuse> {
    let ctx = claims.context();
    let present = ctx.raft.catalog().origins.get(live.name()).map(|claim| claim.origin.priority);
    if present.is_none_or(|present| present >= origin.priority) {
        let handle = place(ctx, live, origin, seat).await.ok_or(Refuse::MountInUse)?;
        return Ok((handle, claim(claims, live, origin).await?));
    }
    let held = claim(claims, live, origin).await?;
    let handle = place(ctx, live, origin, seat).await;
    handle.map(|handle| (handle, held)).ok_or_else(|| {
        release(ctx, live.name().clone(), held.epoch);
        Refuse::MountInUse
    })
}

/// The place of this node's source. One of lower priority gives way, and one that has stalled is put out of it. Who may have it
/// himself, by a connection that is dead, waits for that: encoders take a refusal as final.
async fn place(ctx: &Context, live: &Arc<LiveMount>, newcomer: &Origin, seat: &Seat) -> Option<SourceHandle> {
    let clock = ctx.on_air.clock();
    let began = clock.now();
    loop {
        if let Some(handle) = live.take_source(seat) {
            return Some(handle);
        }
        if live.displace(|present| present.priority < seat.priority) {
            break;
        }
        let waited = clock.now().saturating_sub(began);
        let Some(idle) = live.source().map(|source| source.idle) else { continue };
        let holder = ctx.raft.catalog().origins.get(live.name()).cloned();
        let has_moved = holder.as_ref().is_some_and(|claim| has_moved(&claim.origin, newcomer));
        let may_be_back = holder.is_some_and(|claim| may_be_back(&claim.origin, newcomer));
        let stalled = Duration::from_millis(stalled_ms(&live.codec(), may_be_back || newcomer.is_fallback()));
        if has_moved || idle >= stalled {
            live.stop_source();
            break;
        }
        // What sent something meanwhile lives, and is another.
        if !may_be_back || idle < waited {
            return None;
        }
        sleep(EVERY).await;
    }
    let freed = async {
        loop {
            if let Some(handle) = live.take_source(seat) {
                return handle;
            }
            sleep(EVERY).await;
        }
    };
    timeout(LIMIT, freed).await.ok()
}
