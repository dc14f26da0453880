//! The leases of transcoding mounts. A lease that cannot be stored is *provisional*: the node only lists it in its
//! claim reports, and stores it once a majority is reachable again (invariant 5).

use crate::Context;
use autoradio_machine::{
    Catalog, Command, MountName, Response, Revision, Transcoder, TxnRequest, claim_transcoding, release_transcoding,
};
use autoradio_placement::{
    deadline::{STORE_TIMEOUT, request_time},
    failover::transcode::{Vacancy, provisional_revision},
};
use tokio::time::{sleep, timeout};

#[derive(PartialEq, Eq)]
enum Write {
    Stored,
    /// A comparison failed: another write came first.
    Conflict,
    /// There is no leader, or the write failed or timed out.
    Unavailable,
}

/// Acquires the transcoder leases for all mounts in `vacancy`, or for none of them. `stored` is the state of the store
/// when the vacancy was found.
pub(super) async fn acquire(ctx: &Context, vacancy: &Vacancy, stored: &Catalog) -> bool {
    match store(ctx, stored, vacancy.expected.keys().collect()).await {
        Write::Stored => return true,
        Write::Conflict => return false,
        Write::Unavailable => {}
    }
    if !ctx.raft.claims().is_informed() {
        return false;
    }
    let Some(revision) = provisional_revision(&ctx.raft.catalog(), ctx.raft.node_id(), vacancy) else { return false };
    vacancy.expected.keys().for_each(|name| report(ctx, name, revision));
    // If two nodes take the same lease at once, the losing node usually finds out before it starts a transcoder.
    sleep(request_time(ctx.peers.longest_round_trip())).await;
    true
}

/// Takes a provisional lease.
pub(super) fn report(ctx: &Context, mount: &MountName, revision: Revision) {
    ctx.raft.claims().edit(mount, |report| report.transcoding = Some(revision));
}

/// The revision of this node's provisional lease.
fn reported(ctx: &Context, mount: &MountName) -> Option<Revision> {
    ctx.raft.claims().own().get(mount)?.transcoding
}

fn withdraw(ctx: &Context, mount: &MountName) {
    if reported(ctx, mount).is_some() {
        ctx.raft.claims().edit(mount, |report| report.transcoding = None);
    }
}

/// Tries to write this node's provisional leases on these mounts to the store. Once a lease is stored, the node stops
/// reporting it as provisional.
pub(super) async fn store_provisional(ctx: &Context, mounts: Vec<&MountName>) {
    // Read the stored catalog first. If another node's lease is stored between the two reads, the transaction's
    // comparison then fails.
    let (stored, in_force, me) = (ctx.raft.claims().stored(), ctx.raft.catalog(), ctx.raft.node_id());
    let mut due = Vec::new();
    for name in mounts {
        let Some(revision) = reported(ctx, name) else { continue };
        // Withdraw the provisional lease only once a newer lease is stored. An earlier stored lease of this node may be
        // attached to a node lease that is about to expire.
        if stored.transcoders.get(name).is_some_and(|lease| lease.node == me && lease.revision > revision) {
            withdraw(ctx, name);
        } else if in_force.transcoders.get(name).is_some_and(|lease| lease.node == me) {
            due.push(name);
        }
    }
    if !due.is_empty() && store(ctx, &stored, due).await == Write::Stored {
        tracing::info!("provisional transcoding leases were stored");
    }
}

/// Releases this node's leases of these mounts. If a stored lease cannot be deleted now, the reconciler retries later.
pub(super) async fn release(ctx: &Context, mounts: Vec<&MountName>) {
    let mut txn = TxnRequest { compare: Vec::new(), success: Vec::new(), failure: Vec::new() };
    let stored = ctx.raft.claims().stored();
    for name in mounts {
        withdraw(ctx, name);
        if let Some(lease) = stored.transcoders.get(name).filter(|lease| lease.node == ctx.raft.node_id()) {
            let one = release_transcoding([name], lease.revision);
            txn.compare.extend(one.compare);
            txn.success.extend(one.success);
        }
    }
    if !txn.success.is_empty() && write(ctx, txn).await != Write::Stored {
        tracing::debug!("cannot release the transcoding leases yet");
    }
}

/// Stores this node's leases of these mounts, provided that their keys have not changed since the catalog `stored`.
async fn store(ctx: &Context, stored: &Catalog, mounts: Vec<&MountName>) -> Write {
    let Some(node_lease) = ctx.raft.node_lease() else { return Write::Unavailable };
    let transcoder = Transcoder { node: ctx.raft.node_id(), name: ctx.config.name.clone() };
    let revision = |name: &MountName| stored.transcoders.get(name).map_or(0, |lease| lease.revision);
    let txn = claim_transcoding(mounts.into_iter().map(|name| (name, revision(name))), &transcoder, node_lease);
    write(ctx, txn).await
}

async fn write(ctx: &Context, txn: TxnRequest) -> Write {
    if !ctx.raft.has_majority() {
        return Write::Unavailable;
    }
    let limit = ctx.peers.consensus_timeout(STORE_TIMEOUT);
    let why = match timeout(limit, ctx.raft.propose(Command::Txn(txn))).await {
        Ok(Ok(proposed)) if matches!(proposed.response, Response::Txn { succeeded: true, .. }) => return Write::Stored,
        Ok(Ok(_)) => return Write::Conflict,
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("no response in {limit:.1?}"),
    };
    tracing::debug!(%why, "transcoding leases could not be written");
    Write::Unavailable
}
