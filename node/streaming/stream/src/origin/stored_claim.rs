//! Writes and deletes a mount's claim in the replicated store.

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{
    Command, LeaseId, Level, Machine, MountName, Origin, RangeRequest, Refusal, Response, Revision, claim_origin,
    origin_key, release_origin,
};
use autoradio_placement::deadline::STORE_TIMEOUT;
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_store::ProposalResult;
use tokio::time::timeout;

/// Why a claim was not stored.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// The stored claim or this node's lease has changed, so the caller must decide again whether to take over the
    /// mount.
    #[error("the claim or this node's lease has changed")]
    Changed,
    /// No leader or no node lease was available in time.
    #[error("this node cannot reach a majority of the cluster, so it cannot claim a mount")]
    NoMajority,
    /// The proposal failed.
    #[error("the mount cannot be claimed: {0}")]
    Raft(#[from] RaftError),
}

/// The epoch and the mod revision of the mount's stored claim.
fn stored(raft: &RaftHandle, mount: &MountName) -> Option<(u64, Revision)> {
    let range = raft.read(|machine| machine.range(&RangeRequest { key: origin_key(mount), ..RangeRequest::default() }));
    let kv = range.ok()?.kvs.into_iter().next()?;
    let epoch = Origin::from_json(&kv.value).ok().and_then(|origin| origin.epoch);
    Some((epoch.unwrap_or(kv.mod_revision.unsigned_abs()), kv.mod_revision))
}

/// Stores a claim, unless the stored claim's epoch is higher than `replaces`.
pub(super) async fn store(
    raft: &RaftHandle,
    mount: &MountName,
    origin: &Origin,
    replaces: u64,
) -> Result<(), StoreError> {
    let lease = node_lease(raft).await?;
    let (present, revision) = stored(raft, mount).unwrap_or_default();
    if present > replaces {
        return Err(StoreError::Changed);
    }
    // Nodes of earlier releases need the address to recognize a reconnect. The rise of the level erases it.
    let origin = if raft.read(Machine::level) >= Level::ELEVENTH { origin.without_client() } else { origin.clone() };
    match propose(raft, Command::Txn(claim_origin(mount, revision, &origin, lease))).await {
        Ok(ProposalResult { response: Response::Txn { succeeded: true, .. }, .. }) => Ok(()),
        // The other claim is in the catalog now, because the proposal was applied here.
        Ok(_) => Err(StoreError::Changed),
        Err(error) if matches!(error.refusal(), Some(Refusal::LeaseNotFound)) => {
            // This node was partitioned and has not yet noticed that its lease expired. It gets a new lease at once.
            let renewed = timeout(
                raft.peers().consensus_timeout(STORE_TIMEOUT),
                raft.watch_node_lease().until(|now| *now != Some(lease)),
            )
            .await;
            Err(if renewed.is_ok() { StoreError::Changed } else { error.into() })
        }
        Err(error) => Err(error.into()),
    }
}

/// Proposes a claim. If the leader changes meanwhile, proposes it again, because a leader that lost power never
/// responds. If the first proposal was applied after all, the stored claim already belongs to this node.
async fn propose(raft: &RaftHandle, command: Command) -> Result<ProposalResult, RaftError> {
    let mut status = raft.watch_status();
    let first_leader = status.latest().leader;
    tokio::select! {
        proposed = raft.propose(command.clone()) => return proposed,
        Ok(_) = status.until(|now| now.leader.is_some() && now.leader != first_leader) => {}
    }
    raft.propose(command).await
}

/// Waits for the node lease, which is missing after the node has started or lost it.
async fn node_lease(raft: &RaftHandle) -> Result<LeaseId, StoreError> {
    let (mut leases, mut leaders) = (raft.watch_node_lease(), raft.watch_leader());
    let found = timeout(raft.peers().consensus_timeout(STORE_TIMEOUT), async {
        // Wait for a leader as well as a lease. The node keeps its lease while there is no leader, but cannot store a
        // claim then.
        leaders.until(Option::is_some).await?;
        leases.until(Option::is_some).await
    });
    found.await.ok().and_then(Result::ok).flatten().ok_or(StoreError::NoMajority)
}

/// Deletes the stored claim if it has this epoch. If that fails, the periodic cleanup of claims tries again.
pub(super) async fn delete(raft: &RaftHandle, mount: &MountName, epoch: u64) {
    let Some((_, revision)) = stored(raft, mount).filter(|(stored, _)| *stored == epoch && raft.has_majority()) else {
        return;
    };
    if let Err(error) = raft.propose(Command::Txn(release_origin(mount, revision.unsigned_abs()))).await {
        tracing::debug!(%mount, %error, "cannot delete a released claim; retrying");
    }
}
