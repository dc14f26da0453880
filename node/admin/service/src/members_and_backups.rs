//! The Keep service: member removal, backup, restore and recovery. It is served only on the admin socket, which only
//! its owner and group can open.

use std::{path::PathBuf, sync::Arc, time::Duration};

use autoradio_backup::{parse_store, reset_place};
use autoradio_cluster::caller::Requester;
use autoradio_etcd::backup::{self, Upload};
use autoradio_files::data::Progress;
use autoradio_machine::{Command, Machine, Member, MemberUpdate, NodeId, Response as Answer, hex_id};
use autoradio_placement::{
    ClusterView,
    nodes::{eligibility::is_unknown, membership},
};
use autoradio_proto::{
    failure,
    keep::{
        BackupRequest, DeleteExpiredReply, DeleteExpiredRequest, FindNodesReply, FindNodesRequest, LeaveOutput,
        LeaveRequest, Piece, RecoverOutput, RecoverRequest, RemoveNodeReply, RemoveNodeRequest, ResetBackupReply,
        ResetBackupRequest, RestartNowReply, RestartNowRequest, RestoreReply, TransferInput, TransferOutput,
        keep_server::{Keep, KeepServer},
        leave_output, recover_output,
    },
};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_store::Identity;
use autoradio_text::{Action, advise};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::{
    Context, NoNode, NodeHandle,
    backup::{create_cluster, transfer},
    error::{from_backup, from_raft},
    expiry, moved_nodes,
    progress::{self, Messages},
    recovery,
};

/// How long a leaving node waits for the leadership transfer.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// A cluster created from existing state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewCluster {
    /// The new ids of the cluster and of its only node.
    pub identity: Identity,
    /// The store's revision.
    pub revision: i64,
    /// The number of mounts.
    pub mounts: usize,
}

/// The daemon's part of a restore or a recovery. The work continues if the client disconnects.
#[tonic::async_trait]
pub trait Recovery: Send + Sync + 'static {
    /// Checks that the daemon runs no node.
    ///
    /// # Errors
    /// The daemon is a member of a cluster.
    fn check_no_node(&self) -> Result<(), Status>;

    /// Creates and starts a cluster from a backup.
    async fn restore(&self, state: Machine) -> Result<NewCluster, Status>;

    /// Creates and starts a cluster from this node's data, with `gaps` applied. Also returns where the old data is kept.
    async fn recover(&self, gaps: Vec<Command>) -> Result<(NewCluster, PathBuf), Status>;
}

/// Creates the Keep service.
#[must_use]
pub fn keep_service(node: NodeHandle, daemon: Box<dyn Recovery>) -> KeepServer<impl Keep> {
    KeepServer::new(KeepService { node, daemon: daemon.into() })
}

struct KeepService {
    node: NodeHandle,
    daemon: Arc<dyn Recovery>,
}

/// Waits until a node that has just started can tell which members are down. That takes ten seconds at most.
pub(super) async fn await_known_members(context: &Context) -> Result<(), Status> {
    let is_known = |view: &Arc<ClusterView>| !view.catalog.members.keys().any(|id| is_unknown(view, *id));
    let mut views = context.view.watch();
    let known = context.stop.run_until_cancelled(views.until(is_known)).await;
    known.and_then(Result::ok).map(drop).ok_or_else(|| NoNode::Stopping.into())
}

pub(super) fn check_removal(context: &Context, id: NodeId) -> Result<ClusterView, Status> {
    let view = context.view.with_current_voters(&context.raft);
    membership::check_removal(&view, id).map_err(|refused| failure::conflict(refused.to_string()))?;
    Ok(view)
}

/// Removes a member whose data is taken care of, if the majority survives that.
async fn remove(
    context: &Context,
    asker: &Requester,
    id: NodeId,
    discarded: Vec<String>,
) -> Result<RemoveNodeReply, Status> {
    let view = check_removal(context, id)?;
    let done = context.raft.propose_as(asker, Command::MemberRemove { id }).await.map_err(|error| from_raft(&error))?;
    let Answer::Member(Member { id, name, .. }) = done.response else {
        return Err(Status::internal("unexpected response to the member removal"));
    };
    let left = view.voters.iter().filter(|voter| **voter != id).count();
    Ok(RemoveNodeReply { id: hex_id(id), name, voters_left: u32::try_from(left).unwrap_or(u32::MAX), discarded })
}

/// Stores the gaps that a node leaves. Without a majority, that fails as the removal would.
async fn release(context: &Context, id: NodeId, discard: bool) -> Result<Vec<String>, Status> {
    context.raft.barrier().await.map_err(|error| from_raft(&error))?;
    Ok(Box::pin(context.data.release(id, discard)).await?)
}

/// Removes another node without a hand-over.
pub(super) async fn remove_at_once(
    context: &Context,
    asker: &Requester,
    id: NodeId,
    discard: bool,
) -> Result<RemoveNodeReply, Status> {
    if id == context.raft.node_id() {
        let reason = "a node cannot remove itself with this command; use: radioctl node leave";
        return Err(failure::conflict(reason));
    }
    await_known_members(context).await?;
    check_removal(context, id)?;
    let discarded = release(context, id, discard).await?;
    remove(context, asker, id, discarded).await
}

/// Drains this node, and then makes it leave.
async fn leave(
    context: &Context,
    asker: &Requester,
    discard: bool,
    progress: &Progress,
) -> Result<RemoveNodeReply, Status> {
    let (raft, id) = (&context.raft, context.raft.node_id());
    await_known_members(context).await?;
    check_removal(context, id)?;
    let drained = MemberUpdate { id, drained: Some(true), ..MemberUpdate::default() };
    raft.propose_as(asker, Command::MemberUpdate(drained)).await.map_err(|error| from_raft(&error))?;
    let advice = "Check radioctl status, and run the command again to continue. To give the \
                  data up, add --discard-data. To stay in the cluster, run radioctl undrain";
    let left = hand_over_and_remove(context, asker, discard, progress, advice).await;
    left.map_err(|status| failure::after("the node is drained", &status))
}

/// Hands over this drained node's data and its leadership, and removes it. The node stops once the other members have
/// applied the removal. Its sources are then disconnected, and their encoders reconnect to another node. `advice` follows
/// the error of a failed hand-over.
pub(super) async fn hand_over_and_remove(
    context: &Context,
    asker: &Requester,
    discard: bool,
    progress: &Progress,
    advice: &str,
) -> Result<RemoveNodeReply, Status> {
    let (raft, id) = (&context.raft, context.raft.node_id());
    let discarded = if discard {
        release(context, id, true).await?
    } else {
        let handed_over = context.stop.run_until_cancelled(Box::pin(context.data.hand_over(progress))).await;
        handed_over.ok_or(NoNode::Stopping)?.map_err(|error| failure::conflict(format!("{error}. {advice}")))?;
        Vec::new()
    };
    progress.begin("leaving the cluster".into());
    if raft.is_leader()
        && let Err(error) = raft.transfer_leadership(None, TRANSFER_TIMEOUT).await
    {
        tracing::warn!(%error, "cannot transfer leadership before leaving");
    }
    remove(context, asker, id, discarded).await
}

pub(super) fn find(view: &ClusterView, node: &str) -> Result<NodeId, Status> {
    let mut members = view.catalog.members.values();
    let found = members.find(|member| member.name == node || hex_id(member.id) == node).map(|member| member.id);
    found.ok_or_else(|| failure::not_found(advise!(Action::ListNodes, "no node {node}")))
}

#[tonic::async_trait]
impl Keep for KeepService {
    type BackupStream = ReceiverStream<Result<Piece, Status>>;
    type LeaveWithProgressStream = Messages<LeaveOutput>;
    type RecoverWithProgressStream = Messages<RecoverOutput>;
    type TransferStream = Messages<TransferOutput>;

    async fn remove_node(&self, request: Request<RemoveNodeRequest>) -> Result<Response<RemoveNodeReply>, Status> {
        let (asker, context) = (Requester::of(&request), self.node.context()?);
        let id = find(&context.view.now(), &request.get_ref().node)?;
        remove_at_once(&context, &asker, id, request.get_ref().discard_data).await.map(Response::new)
    }

    async fn leave_with_progress(
        &self,
        request: Request<LeaveRequest>,
    ) -> Result<Response<Messages<LeaveOutput>>, Status> {
        let (asker, context, discard) = (Requester::of(&request), self.node.context()?, request.get_ref().discard_data);
        let to_message = |progress| LeaveOutput { message: Some(leave_output::Message::Progress(progress)) };
        Ok(Response::new(progress::report(to_message, |progress, _| {
            Box::pin(async move {
                let reply = leave(&context, &asker, discard, &progress).await?;
                Ok(LeaveOutput { message: Some(leave_output::Message::Reply(reply)) })
            })
        })))
    }

    async fn transfer(
        &self,
        request: Request<Streaming<TransferInput>>,
    ) -> Result<Response<Messages<TransferOutput>>, Status> {
        let (node, daemon, asker) = (self.node.clone(), self.daemon.clone(), Requester::of(&request));
        Ok(Response::new(transfer(node, daemon, asker, request.into_inner())))
    }

    async fn delete_expired(
        &self,
        request: Request<DeleteExpiredRequest>,
    ) -> Result<Response<DeleteExpiredReply>, Status> {
        let context = self.node.context()?;
        context.raft.barrier().await.map_err(|error| from_raft(&error))?;
        let expired = Box::pin(expiry::expired(&context)).await;
        if request.get_ref().confirm {
            context.data.delete_expired().await?;
            tracing::warn!(?expired, "an administrator has confirmed the deletion of expired data");
        }
        Ok(Response::new(DeleteExpiredReply { expired }))
    }

    async fn backup(&self, _request: Request<BackupRequest>) -> Result<Response<Self::BackupStream>, Status> {
        let to = |backup::BackupChunk { data, remaining_bytes }| Piece { data, remaining_bytes };
        Ok(Response::new(backup::stream(&self.node.context()?.etcd, (), to).await?))
    }

    async fn restore(&self, request: Request<Streaming<Piece>>) -> Result<Response<RestoreReply>, Status> {
        let upload = Upload::begin(request.into_inner()).await?;
        // Reject before receiving the backup, so that a running node spends no memory on data that it will not use.
        self.daemon.check_no_node()?;
        let state = parse_store(upload.finish().await?).await.map_err(from_backup)?;
        Ok(Response::new(create_cluster(&*self.daemon, state).await?))
    }

    async fn recover_with_progress(
        &self,
        request: Request<RecoverRequest>,
    ) -> Result<Response<Messages<RecoverOutput>>, Status> {
        let (context, daemon) = (self.node.context()?, self.daemon.clone());
        let to_message = |progress| RecoverOutput { message: Some(recover_output::Message::Progress(progress)) };
        Ok(Response::new(progress::report(to_message, |progress, _| {
            Box::pin(async move {
                let reply = recovery::recover(context, &*daemon, request.into_inner(), &progress).await?;
                Ok(RecoverOutput { message: Some(recover_output::Message::Reply(reply)) })
            })
        })))
    }

    async fn restart_now(&self, _: Request<RestartNowRequest>) -> Result<Response<RestartNowReply>, Status> {
        self.node.context()?.restart.force()?;
        Ok(Response::new(RestartNowReply {}))
    }

    async fn find_nodes(&self, request: Request<FindNodesRequest>) -> Result<Response<FindNodesReply>, Status> {
        moved_nodes::find(&self.node.context()?, request.into_inner().addresses).await.map(Response::new)
    }

    async fn reset_backup(&self, request: Request<ResetBackupRequest>) -> Result<Response<ResetBackupReply>, Status> {
        reset_place(&self.node.context()?.backup, &request.get_ref().place).await.map_err(from_backup)?;
        Ok(Response::new(ResetBackupReply {}))
    }
}
