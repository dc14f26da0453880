//! Claiming a mount's source lease.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{
    Claim, Command, LeaseId, MountName, NodeId, Origin, RangeRequest, Refusal, Response, claim_origin, release_origin,
};
use autoradio_policy::{
    response_heads::Refuse,
    takeover::{
        Decision, HolderAnswer, RESTART_KEY, by_priority, by_turn, decide, has_moved, is_mute, may_be_back,
        outlives_restart, stalled_ms,
    },
    transcode::by_lease,
};
use autoradio_process::backoff::jittered;
use autoradio_store::Proposed;
use autoradio_watched::{News, Watched};
use tokio::time::{sleep, timeout};

use crate::{
    context::Context,
    onair::{Elsewhere, LiveMount},
};

/// How often a claim is made anew when another came between.
const TRIES: usize = 3;
/// Before a holder that did not answer is asked again.
const ASK_EVERY: Duration = Duration::from_millis(100);
/// How long a holder whose source has left it is waited for: a LAN answers in a millisecond, another continent in 300.
const FORMER_LIMIT: Duration = Duration::from_millis(300);
/// How long a node that has just started, or lost its lease, is given to get one.
const LEASE_LIMIT: Duration = Duration::from_secs(2);
/// How long giving a claim back may take; the sweep tries again.
const RELEASE_LIMIT: Duration = Duration::from_secs(5);
/// How often claims without a source are looked for.
const SWEEP_EVERY: Duration = Duration::from_secs(2);

/// A claim that was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    /// Its fencing number.
    pub(crate) epoch: u64,
    /// The lease that it hangs on.
    pub(crate) lease: LeaseId,
    /// The holder before, unless it is known to live, and how long it is still to be waited for.
    pub(crate) gone: Option<(NodeId, Duration)>,
}

/// Claims mounts for this node. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Claims {
    context: Context,
    elsewhere: Arc<dyn Elsewhere>,
}

impl Claims {
    pub(crate) fn new(context: Context, elsewhere: Arc<dyn Elsewhere>) -> Self {
        Self { context, elsewhere }
    }

    pub(crate) fn context(&self) -> &Context {
        &self.context
    }

    /// Whether anything can be claimed now: without a majority nothing can.
    pub(crate) fn are_possible(&self) -> bool {
        let raft = &self.context.raft;
        raft.node_lease().is_some() && raft.watch_leader().value().is_some()
    }

    /// The other nodes, as far as mounts go.
    pub(crate) fn elsewhere(&self) -> &dyn Elsewhere {
        &*self.elsewhere
    }
}

/// Claims the mount for the source that is connected to this node.
///
/// # Errors
/// What to answer the source.
pub(crate) async fn claim(claims: &Claims, live: &Arc<LiveMount>, origin: &Origin) -> Result<Held, Refuse> {
    let (ctx, mount) = (claims.context(), live.name());
    for _ in 0..TRIES {
        let present = ctx.raft.catalog().origins.get(mount).cloned();
        let expected = match decision(claims, live, present.as_ref(), origin).await {
            Decision::Free => 0,
            Decision::TakeOver { expected_mod_revision, why } => {
                tracing::info!(%mount, "taking the mount over: {why}");
                expected_mod_revision
            }
            Decision::Busy => return Err(Refuse::MountInUse),
            // Another holds it by now.
            Decision::AskAgain => continue,
        };
        let claimed = async {
            let lease = lease(ctx).await?;
            Ok((lease, propose(ctx, Command::Txn(claim_origin(mount, expected, origin, lease))).await))
        };
        let (claimed, gone) = tokio::join!(claimed, gone(claims, live, present.as_ref(), origin));
        let (lease, proposed) = claimed?;
        if proposed.as_ref().is_err_and(|error| matches!(error.refusal(), Some(Refusal::LeaseNotFound))) {
            // This node was cut off, and has not heard yet that its lease is gone: another comes at once.
            let _another = timeout(LEASE_LIMIT, ctx.raft.watch_node_lease().until(|now| *now != Some(lease))).await;
            continue;
        }
        let proposed = proposed.map_err(|error| Refuse::Busy(format!("the mount cannot be claimed: {error}")))?;
        match proposed.response {
            Response::Txn { succeeded: true, .. } => {
                let epoch = u64::try_from(proposed.revision).unwrap_or_default();
                return Ok(Held { epoch, lease, gone });
            }
            // Another claim came between: it is in the catalog now, as the proposal was applied here.
            Response::Txn { .. } => {}
            other => return Err(Refuse::Busy(format!("the claim was answered with {other:?}"))),
        }
    }
    Err(Refuse::MountInUse)
}

/// What [`Held::gone`] says. Where a sender has moved, nobody has asked the holder yet: that is done while the claim is made, which
/// may take an election, and not after it.
async fn gone(
    claims: &Claims,
    live: &LiveMount,
    present: Option<&Claim>,
    newcomer: &Origin,
) -> Option<(NodeId, Duration)> {
    let holder = &present.filter(|claim| claim.origin.node != newcomer.node)?.origin;
    if !has_moved(holder, newcomer) {
        return Some((holder.node, FORMER_LIMIT));
    }
    match timeout(FORMER_LIMIT, claims.elsewhere().ask_holder(holder.node, live)).await {
        Ok(HolderAnswer::Answered { .. }) => None,
        Ok(_) => Some((holder.node, FORMER_LIMIT)),
        Err(_) => Some((holder.node, Duration::ZERO)),
    }
}

/// Proposes a claim; anew where another node leads meanwhile. A leader that died without a word would be waited for
/// while the encoder hears nothing, and a claim that was carried out after all is one of this node's own.
async fn propose(ctx: &Context, command: Command) -> Result<Proposed, RaftError> {
    let mut status = ctx.raft.watch_status();
    let asked = status.latest().leader;
    tokio::select! {
        proposed = ctx.raft.propose(command.clone()) => return proposed,
        Ok(_) = status.until(|now| now.leader.is_some() && now.leader != asked) => {}
    }
    ctx.raft.propose(command).await
}

/// Asks the holder until it is known what to do: three seconds at most.
async fn decision(claims: &Claims, live: &LiveMount, claim: Option<&Claim>, newcomer: &Origin) -> Decision {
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
    // A node that slept while it asked has not been left without an answer for so long.
    let (clock, asked_ms) = (ctx.on_air.clock(), |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
    let began = clock.now();
    loop {
        if ctx.raft.catalog().origins.get(live.name()).map(|claim| claim.epoch) != Some(present.epoch) {
            return Decision::AskAgain;
        }
        let waited = clock.now().saturating_sub(began);
        let heard = ctx.view.now().loads.get(&holder).map(|heard| heard.age_ms);
        let answer = if holder == me {
            // The place of this node's source was free, or it would not be ours.
            HolderAnswer::Answered { has_source: false, source_idle_ms: 0, epoch: present.epoch }
        } else {
            match claims.elsewhere().ask_holder(holder, live).await {
                HolderAnswer::NoAnswer { .. } => {
                    HolderAnswer::NoAnswer { asked_ms: asked_ms(clock.now().saturating_sub(began)) }
                }
                answer => answer,
            }
        };
        if is_quiet(ctx, live.name(), &present.origin, newcomer, answer) {
            return Decision::Busy;
        }
        match decide(claim, me, heard, answer) {
            Decision::AskAgain => {}
            Decision::Busy if may_be_back(&present.origin, newcomer) && is_mute(answer, asked_ms(waited)) => {}
            decided => return decided,
        }
        sleep(jittered(ASK_EVERY)).await;
    }
}

/// Whether the holder's source has sent nothing for a while since it is silent, in a codec in which that takes no bytes.
fn is_quiet(ctx: &Context, mount: &MountName, holder: &Origin, newcomer: &Origin, answer: HolderAnswer) -> bool {
    let HolderAnswer::Answered { has_source: true, source_idle_ms, .. } = answer else { return false };
    let view = ctx.view.now();
    let log = view.loads.get(&holder.node).and_then(|heard| heard.load.mounts.get(mount));
    let is_rival = !may_be_back(holder, newcomer) && !newcomer.is_fallback();
    is_rival && log.is_some_and(|log| source_idle_ms < stalled_ms(&log.codec, false))
}

fn is_restarting(raft: &RaftHandle, node: NodeId) -> bool {
    let turn = raft.read(|machine| machine.range(&RangeRequest { key: RESTART_KEY.into(), ..RangeRequest::default() }));
    turn.ok()
        .zip(raft.catalog().members.get(&node))
        .is_some_and(|(turn, member)| turn.kvs.iter().any(|kv| kv.value == member.name))
}

async fn lease(ctx: &Context) -> Result<LeaseId, Refuse> {
    let (mut leases, mut leaders) = (ctx.raft.watch_node_lease(), ctx.raft.watch_leader());
    let found = timeout(LEASE_LIMIT, async {
        // The lease stands while nobody leads, and nothing can be claimed then.
        leaders.until(Option::is_some).await?;
        leases.until(Option::is_some).await
    });
    let found = found.await;
    match found {
        Ok(Ok(lease)) => Ok(lease.unwrap_or_default()),
        _ => Err(Refuse::Busy("no majority of the cluster can be reached, so no mount can be claimed here".into())),
    }
}

/// Gives a claim back in the background.
pub(crate) fn release(ctx: &Context, mount: MountName, epoch: u64) {
    let raft = ctx.raft.clone();
    ctx.tasks.spawn(async move { give_back(&raft, &mount, epoch).await });
}

async fn give_back(raft: &RaftHandle, mount: &MountName, epoch: u64) {
    match timeout(RELEASE_LIMIT, raft.propose(Command::Txn(release_origin(mount, epoch)))).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => tracing::info!(%mount, %error, "the claim is left to the next source, or to the next sweep"),
        Err(_) => tracing::info!(%mount, "the claim is left to the next source, or to the next sweep: no answer"),
    }
}

/// Gives back, until the node stops, what is claimed for this node and has no source here: claims that could not be given
/// back while nobody led, that were carried out after their source had been refused, or that a former life of this node
/// made. Their lease lives as long as the node, so that nothing else would end them.
pub(crate) async fn sweep(ctx: Context) {
    let mut before = BTreeSet::new();
    while ctx.stop.run_until_cancelled(sleep(SWEEP_EVERY)).await.is_some() {
        let me = ctx.raft.node_id();
        let has_source = |mount| ctx.on_air.get(mount).is_some_and(|live| live.source().is_some());
        let catalog = ctx.raft.catalog();
        let mine = catalog.origins.iter().filter(|(mount, claim)| claim.origin.node == me && !has_source(mount));
        let found: BTreeSet<_> = mine.map(|(mount, claim)| (mount.clone(), claim.epoch)).collect();
        // Twice: the first time it may be on its way back. A source that comes meanwhile has another epoch.
        for (mount, epoch) in found.intersection(&before) {
            tracing::info!(%mount, epoch, "a claim without a source is given back");
            if ctx.stop.run_until_cancelled(give_back(&ctx.raft, mount, *epoch)).await.is_none() {
                return;
            }
        }
        before = found;
    }
}
