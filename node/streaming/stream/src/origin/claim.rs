//! Claims a mount for a source on this node, with or without a majority (`docs/architecture/continuity.md`).

use std::{sync::Arc, time::Duration};

use autoradio_cluster::raft::{ClaimTable, RaftHandle};
use autoradio_machine::{Claim, MountName, NodeId, Origin, OriginKind, RangeRequest};
use autoradio_placement::{
    ClusterView,
    deadline::{CHECK_INTERVAL, RETRY_BACKOFF, WAIT_MAX},
    failover::{
        takeover::{
            Decision, HolderResponse, HolderWait, RESTART_KEY, by_priority, by_reported_priority, by_turn, by_urgency,
            decide, has_moved, is_only_link_broken, may_be_reconnect, outlives_restart, stalled_ms,
        },
        transcode::by_lease,
    },
    nodes::eligibility::{LIVENESS_TIMEOUT_MS, can_supply, has_fresh_report},
};
use autoradio_runtime::{
    backoff::{Backoff, jittered},
    watched::WatchReceiverExt,
};
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::{
    ClaimError,
    epochs::EpochGenerator,
    stored_claim::{StoreError, delete, store},
};
use crate::{Replication, context::Context, logs::LiveMount};

/// How many times a claim is attempted while the mount's claim keeps changing. Fallbacks that replace each other must not
/// make an encoder give up.
const CLAIM_ATTEMPTS: usize = 10;
/// The time after which the claim of a sender that has moved here from another node becomes provisional. It is short
/// because the sender must be on air before the fallback starts, and because there is no competing claim. On a LAN, the
/// claim is stored within this time.
const MOVED_STORE_TIMEOUT: Duration = Duration::from_millis(100);
/// How long a source that was on air tries to claim its mount again, after a handover or a lost claim. The node needs
/// time to reach the cluster. The source is not read meanwhile, and the kernel can buffer about this much audio.
const RECLAIM_TIMEOUT: Duration = Duration::from_secs(15);

/// How long a claim waits for the mount's current holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// The mount's current holder gets the full timeout to respond or to resume sending.
    Normal,
    /// Listeners' buffers are about to run empty, so the current holder of the claim gets less time to respond or to
    /// resume sending.
    BuffersLow,
}

/// A claim that this node has acquired.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeldClaim {
    /// The claim's fencing number.
    pub epoch: u64,
    /// The node that held the replaced claim. It may be this node.
    pub previous_holder: Option<NodeId>,
}

/// Claims mounts for this node. Cheap to clone.
#[derive(Clone)]
pub struct Claims {
    context: Context,
    elsewhere: Arc<Replication>,
    epochs: Arc<EpochGenerator>,
}

impl Claims {
    /// Reads the epoch limit from the data directory. Create one per process and clone it.
    pub fn new(context: Context) -> Self {
        let elsewhere = Arc::new(Replication::new(context.clone()));
        Self { epochs: Arc::new(EpochGenerator::open(&context.data_dir)), context, elsewhere }
    }

    /// The handles of the node that makes the claims.
    pub fn context(&self) -> &Context {
        &self.context
    }

    /// Queries other nodes about a mount.
    pub fn elsewhere(&self) -> &Replication {
        &self.elsewhere
    }
}

/// Claims the mount for the source that is connected to this node.
///
/// # Errors
/// Another source holds the mount, or the claim cannot be recorded.
pub async fn claim(
    claims: &Claims,
    live: &Arc<LiveMount>,
    origin: &Origin,
    urgency: Urgency,
) -> Result<HeldClaim, ClaimError> {
    claim_if(claims, live, origin, urgency, |_| true).await
}

/// Like [`claim`], but replaces only a claim that `may_replace` accepts. At the start of a show, several sources on one
/// node claim the mount at once, and the winner may not have the source slot yet.
///
/// # Errors
/// Another source holds the mount, or the claim cannot be recorded.
pub async fn claim_if(
    claims: &Claims,
    live: &Arc<LiveMount>,
    origin: &Origin,
    urgency: Urgency,
    may_replace: impl Fn(&Claim) -> bool,
) -> Result<HeldClaim, ClaimError> {
    let (raft, mount) = (&claims.context().raft, live.name());
    for _ in 0..CLAIM_ATTEMPTS {
        if raft.has_majority() {
            raft.claims().trust_store();
        }
        // Read both the stored claim and the claim in force. They differ if the stored claim was released or has
        // expired.
        let stored = raft.claims().stored().origins.get(mount).map_or(0, |claim| claim.epoch);
        let present = raft.catalog().origins.get(mount).cloned();
        if present.as_ref().is_some_and(|present| !may_replace(present)) {
            break;
        }
        match decision(claims, live, present.as_ref(), (origin, urgency)).await {
            Decision::Free => {}
            Decision::TakeOver { why } => tracing::info!(%mount, "taking the mount over: {why}"),
            Decision::Busy => return Err(ClaimError::MountInUse),
            // The claim has changed while its holder was queried.
            Decision::Retry => continue,
        }
        let replaces = present.as_ref().map_or(0, |claim| claim.epoch).max(stored);
        let holder = present.as_ref().map(|claim| &claim.origin);
        let has_moved = holder.is_some_and(|holder| has_moved(holder, origin));
        let store_timeout = if has_moved { MOVED_STORE_TIMEOUT } else { claims.context().deadline(live).timeout() };
        match record(claims, live, origin, replaces, store_timeout).await {
            Ok(epoch) => {
                return Ok(HeldClaim { epoch, previous_holder: holder.map(|holder| holder.node) });
            }
            Err(StoreError::Changed) => {}
            Err(error) => return Err(ClaimError::NotRecorded(error)),
        }
    }
    Err(ClaimError::MountInUse)
}

/// Replaces this node's claim `held` with one above `epoch`. A source that has just ended on another node can have the
/// higher epoch, because the nodes' clocks differ and load reports take time.
///
/// Returns `held` if another claim has replaced it, or if the new one cannot be recorded. The writer's next check of its
/// claim then decides.
pub(super) async fn claim_above(
    claims: &Claims,
    live: &Arc<LiveMount>,
    origin: &Origin,
    held: HeldClaim,
    epoch: u64,
) -> HeldClaim {
    let mount = live.name();
    tracing::info!(%mount, epoch = held.epoch, higher = epoch, "claiming the mount again, because an earlier source had a higher epoch");
    live.slot().note_epoch(epoch);
    match claim_if(claims, live, origin, Urgency::Normal, |present| present.epoch == held.epoch).await {
        Ok(again) => HeldClaim { previous_holder: held.previous_holder, ..again },
        Err(error) => {
            tracing::info!(%mount, "cannot claim the mount again: {error}");
            held
        }
    }
}

/// Repeats an `attempt` to claim the mount while the claim cannot be recorded. For example, the node's lease may have
/// expired without the node knowing it yet.
pub(super) async fn reclaim<T, F: Future<Output = Result<T, ClaimError>>>(
    ctx: &Context,
    live: &LiveMount,
    attempt: impl Fn() -> F,
) -> Result<T, ClaimError> {
    let (until, mut backoff) = (Instant::now() + RECLAIM_TIMEOUT, Backoff::new(RETRY_BACKOFF.0, RETRY_BACKOFF.1));
    loop {
        match timeout_at(until, attempt()).await.map_err(|_| ClaimError::NotRecorded(StoreError::NoMajority))? {
            Err(ClaimError::NotRecorded(_)) if Instant::now() < until && live.is_in(&ctx.raft.catalog()) => {}
            result => return result,
        }
        sleep(backoff.next_delay()).await;
    }
}

/// Records a claim that supersedes all claims up to the epoch `replaces`. Returns its epoch.
async fn record(
    claims: &Claims,
    live: &LiveMount,
    origin: &Origin,
    replaces: u64,
    store_timeout: Duration,
) -> Result<u64, StoreError> {
    let (ctx, raft, mount) = (claims.context(), &claims.context().raft, live.name());
    let epoch = claims.epochs.next(ctx, live).await;
    let origin = Arc::new(Origin { epoch: Some(epoch), ..origin.clone() });
    let _proposed = (origin.kind() == OriginKind::Encoder).then(|| Proposal::report(raft.claims(), mount, &origin));
    let stored = tokio::select! {
        biased;
        () = until_store_is_late(ctx, Instant::now() + store_timeout) => Err(StoreError::NoMajority),
        stored = store(raft, mount, &origin, replaces) => stored,
    };
    match stored {
        Ok(()) => {}
        Err(StoreError::Changed) => return Err(StoreError::Changed),
        Err(error) => {
            let limit = ctx.peers.consensus_timeout(Duration::from_millis(LIVENESS_TIMEOUT_MS)) + WAIT_MAX;
            timeout(limit, raft.claims().until_informed()).await.map_err(|_| StoreError::NoMajority)?;
            if raft.catalog().origins.get(mount).is_some_and(|claim| claim.epoch > replaces && claim.epoch != epoch) {
                return Err(StoreError::Changed);
            }
            let why = if matches!(error, StoreError::NoMajority) {
                "it is not yet stored on a majority of the voters".into()
            } else {
                error.to_string()
            };
            tracing::info!(%mount, epoch, "the claim is provisional: {why}");
        }
    }
    raft.claims().edit(mount, |report| {
        if report.highest() < epoch {
            report.held = Some(origin.clone());
        }
    });
    Ok(epoch)
}

/// Guard for the report of a claim that is being stored. No node then sees the claim without its address for long.
struct Proposal<'a> {
    table: &'a ClaimTable,
    mount: &'a MountName,
    epoch: Option<u64>,
}

impl<'a> Proposal<'a> {
    fn report(table: &'a ClaimTable, mount: &'a MountName, origin: &Arc<Origin>) -> Self {
        table.edit(mount, |report| report.proposed = Some(origin.clone()));
        Self { table, mount, epoch: origin.epoch }
    }
}

impl Drop for Proposal<'_> {
    fn drop(&mut self) {
        self.table.edit(self.mount, |report| drop(report.proposed.take_if(|origin| origin.epoch == self.epoch)));
    }
}

/// Waits until a claim must stop waiting for the store. That requires that this node knows the claims of all reachable
/// nodes.
async fn until_store_is_late(ctx: &Context, deadline: Instant) {
    let (mut leaders, mut views) = (ctx.raft.watch_leader(), ctx.view.watch());
    // Do not wait for a leader that cannot be reached. With a long election timeout, electing its successor takes
    // too long.
    let is_leader_overdue = |view: &Arc<ClusterView>| {
        view.leader.is_some_and(|leader| {
            view.loads.contains_key(&leader) && !(has_fresh_report(view, leader) && can_supply(view, leader))
        })
    };
    ctx.raft.claims().until_informed().await;
    tokio::select! {
        Ok(_) = leaders.until(Option::is_none) => {}
        Ok(_) = views.until(is_leader_overdue) => {}
        () = sleep_until(deadline) => {}
    }
}

/// Decides whether the newcomer may take the mount. Waits up to three seconds for the holder's first response, and as
/// long again for its source to send.
async fn decision(
    claims: &Claims,
    live: &LiveMount,
    claim: Option<&Claim>,
    (newcomer, urgency): (&Origin, Urgency),
) -> Decision {
    let ctx = claims.context();
    let me = ctx.raft.node_id();
    let Some(present) = claim else { return Decision::Free };
    let by_lease = || by_lease(&ctx.raft.catalog(), live.name(), present, newcomer);
    if let Some(over) = by_turn(present, newcomer).or_else(|| by_priority(present, newcomer)).or_else(by_lease) {
        return over;
    }
    let holder = present.origin.node;
    if holder != me && outlives_restart(&present.origin, newcomer) && is_restarting(&ctx.raft, holder) {
        return Decision::Busy;
    }
    // This clock stops while the process is suspended, so a suspension does not count as time without a response.
    let clock = ctx.logs.clock();
    let mut wait = HolderWait::new(clock.now());
    loop {
        if ctx.raft.catalog().origins.get(live.name()).map(|claim| claim.epoch) != Some(present.epoch) {
            return Decision::Retry;
        }
        let (sent, heard) = (clock.now(), ctx.view.now().loads.get(&holder).map(|heard| heard.net_age_ms(me)));
        let answer = if holder == me {
            // The caller has this node's source slot, so no other source is connected here.
            HolderResponse::Responded { has_source: false, source_idle_ms: 0, epoch: present.epoch, priority: None }
        } else {
            claims.elsewhere().query_holder(holder, live).await
        };
        let answer = wait.record(clock.now(), answer);
        if let Some(over) = by_reported_priority(present, newcomer, answer) {
            return over;
        }
        let may_be_link_fault = matches!(answer, HolderResponse::NoResponse { .. }) && urgency == Urgency::Normal;
        if may_be_sending_silence(ctx, live.name(), &present.origin, newcomer, answer) {
            return Decision::Busy;
        }
        let log_epoch = live.newest().unwrap_or_default().epoch;
        let urgent = by_urgency(present, newcomer, log_epoch, answer).filter(|_| urgency == Urgency::BuffersLow);
        match urgent.unwrap_or_else(|| decide(present, me, heard, answer.net_of(ctx.peers.round_trip(holder)))) {
            Decision::Retry => {}
            // Check this only after the wait, because a node that wakes from a pause has outdated reports.
            Decision::TakeOver { .. }
                if may_be_link_fault && is_only_link_broken(&ctx.view.now(), live.name(), present) =>
            {
                return Decision::Busy;
            }
            Decision::Busy if may_be_reconnect(&present.origin, newcomer) && wait.is_source_idle(sent, answer) => {}
            decided => return decided,
        }
        sleep(jittered(CHECK_INTERVAL)).await;
    }
}

/// Whether the source that holds the mount may only appear idle, because it is sending silence in a codec that encodes
/// silence in very few bytes.
fn may_be_sending_silence(
    ctx: &Context,
    mount: &MountName,
    holder: &Origin,
    newcomer: &Origin,
    answer: HolderResponse,
) -> bool {
    let HolderResponse::Responded { has_source: true, source_idle_ms, .. } = answer else { return false };
    let view = ctx.view.now();
    let is_rival = !may_be_reconnect(holder, newcomer) && !newcomer.is_stand_in();
    is_rival && view.log(holder.node, mount).is_some_and(|log| source_idle_ms < stalled_ms(&log.codec, false))
}

fn is_restarting(raft: &RaftHandle, node: NodeId) -> bool {
    let turn = raft.read(|machine| machine.range(&RangeRequest { key: RESTART_KEY.into(), ..RangeRequest::default() }));
    turn.ok()
        .zip(raft.catalog().members.get(&node))
        .is_some_and(|(turn, member)| turn.kvs.iter().any(|kv| kv.value == member.name))
}

/// Releases a claim. Reachable nodes learn of the release at once, and the stored claim is deleted in the background.
pub fn release(ctx: &Context, mount: MountName, epoch: u64) {
    ctx.raft.claims().edit(&mount, |report| {
        report.released = report.released.max(epoch);
        report.held.take_if(|held| held.epoch <= Some(epoch));
    });
    let raft = ctx.raft.clone();
    ctx.tasks.spawn(async move { delete(&raft, &mount, epoch).await });
}
