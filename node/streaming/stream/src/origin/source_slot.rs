//! A mount's source slot on this node, which holds one source at a time.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Claim, Origin};
use autoradio_placement::{
    deadline::{CHECK_INTERVAL, SENDING_WITHIN},
    failover::takeover::{has_moved, may_be_reconnect, stalled_ms},
};
use tokio::time::{sleep, timeout};

use super::{ClaimError, Claims, HeldClaim, Urgency, claim_if, pump::READ_INTERVAL_MAX, release};
use crate::{
    context::Context,
    logs::{LiveMount, SourceControl, SourceHandle, SourceState},
};

/// How long a source may take to leave the slot. That includes the conversion of its last frames.
pub(super) const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);

/// Claims a mount for a source, and makes it the mount's active source on this node. A working source is displaced only
/// after its successor holds the claim.
///
/// # Errors
/// Another source holds the mount, or the claim cannot be recorded.
pub async fn seize(
    claims: &Claims,
    live: &Arc<LiveMount>,
    (origin, control): (&Origin, &SourceControl),
    urgency: Urgency,
) -> Result<(SourceHandle, HeldClaim), ClaimError> {
    let ctx = claims.context();
    let present = ctx.raft.catalog().origins.get(live.name()).cloned();
    let known_epoch = present.as_ref().map_or(0, |claim| claim.epoch);
    let is_replaceable = |present: &Claim| present.origin.rank() <= origin.rank() || has_moved(&present.origin, origin);
    let is_outranked_here = live.slot().source().is_some_and(|source| source.priority > control.priority);
    if is_outranked_here
        || !present.is_some_and(|present| present.origin.rank() < origin.rank() || has_moved(&present.origin, origin))
    {
        let handle = free_slot(ctx, live, (origin, control), urgency).await.ok_or(ClaimError::MountInUse)?;
        // A higher source that has claimed the mount meanwhile may be waiting for this slot.
        let may_replace = |present: &Claim| present.epoch <= known_epoch || is_replaceable(present);
        return Ok((handle, claim_if(claims, live, origin, urgency, may_replace).await?));
    }
    let held = claim_if(claims, live, origin, urgency, is_replaceable).await?;
    let handle = take_slot(live, control, || {
        live.slot().displace(|present| present.epoch < held.epoch && present.priority <= control.priority)
    })
    .await;
    handle.map(|handle| (handle, held)).ok_or_else(|| {
        release(ctx, live.name().clone(), held.epoch);
        ClaimError::MountInUse
    })
}

/// Takes the source slot if it is free, or if its source has a lower priority or has stalled.
///
/// The slot may be held by a dead connection of the newcomer's own encoder. In that case the newcomer waits until the
/// old connection counts as stalled, because encoders do not retry after a rejection.
async fn free_slot(
    ctx: &Context,
    live: &Arc<LiveMount>,
    (newcomer, control): (&Origin, &SourceControl),
    urgency: Urgency,
) -> Option<SourceHandle> {
    let clock = ctx.logs.clock();
    let (mut began, mut was_claiming) = (clock.now(), false);
    loop {
        if let Some(handle) = SourceHandle::acquire(live, control) {
            return Some(handle);
        }
        // A stalled source keeps its connection when a waiting source replaces it.
        let is_idle = |idle| {
            urgency == Urgency::BuffersLow && idle >= SENDING_WITHIN && !live.slot().codec().is_quiet_when_silent()
        };
        if live.slot().displace(|present| present.priority < control.priority || is_idle(present.idle)) {
            break;
        }
        if was_claiming {
            began = clock.now();
        }
        let waited = clock.now().saturating_sub(began);
        let Some(SourceState { idle, epoch, priority, .. }) = live.slot().source() else { continue };
        let holder = ctx.raft.catalog().origins.get(live.name()).cloned();
        let may_be_back = holder.is_some_and(|claim| may_be_reconnect(&claim.origin, newcomer));
        let until_stalled = Duration::from_millis(stalled_ms(&live.slot().codec(), may_be_back)).saturating_sub(idle);
        // Only its claim shows whether a source that has just connected is the same encoder.
        let is_claiming = epoch == 0 && priority == control.priority;
        if std::mem::replace(&mut was_claiming, is_claiming) && !may_be_back && until_stalled.is_zero() {
            return None;
        }
        if until_stalled.is_zero() {
            // A source with a higher priority returns by itself, so it keeps its connection.
            if !live.slot().displace(|present| present.priority > control.priority) {
                live.slot().stop_source();
            }
            break;
        }
        // Reject the newcomer if the old connection has sent data meanwhile, because the newcomer is then a different
        // encoder. The first read may return earlier data.
        if !is_claiming && (!may_be_back || idle + READ_INTERVAL_MAX < waited) {
            return None;
        }
        sleep(until_stalled.min(CHECK_INTERVAL)).await;
    }
    take_slot(live, control, || true).await
}

/// Waits until the mount's source slot is free, and takes it. `evict` asks the current source to disconnect, and
/// returns false if that source must stay.
pub async fn take_slot(
    live: &Arc<LiveMount>,
    control: &SourceControl,
    evict: impl Fn() -> bool,
) -> Option<SourceHandle> {
    let mut changes = live.slot().watch();
    let taken = async {
        loop {
            if let Some(handle) = SourceHandle::acquire(live, control) {
                return Some(handle);
            }
            if !evict() {
                return SourceHandle::acquire(live, control);
            }
            changes.changed().await.ok()?;
        }
    };
    timeout(LEAVE_TIMEOUT, taken).await.ok().flatten()
}
