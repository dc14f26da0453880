//! The Keep service: member removal, backup, restore and recovery. It is served only on the admin socket, which only
//! its owner and group can open.

use std::{path::PathBuf, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_etcd::backup::{self, Upload};
use autoradio_machine::{Command, Machine, Member, MemberUpdate, NodeId, Response as Answer, hex_id};
use autoradio_placement::{ClusterView, eligibility, label::node_label, membership};
use autoradio_proto::keep::{
    BackupRequest, LeaveRequest, Piece, RecoverReply, RecoverRequest, RemoveNodeReply, RemoveNodeRequest, RestoreReply,
    Voter,
    keep_server::{Keep, KeepServer},
};
use autoradio_store::Identity;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::{Context, NodeHandle, error::from_raft};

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

    /// Creates and starts a cluster from this node's data. Also returns where the old data is kept.
    async fn recover(&self) -> Result<(NewCluster, PathBuf), Status>;
}

/// Creates the Keep service.
#[must_use]
pub fn keep_service(node: NodeHandle, daemon: Box<dyn Recovery>) -> KeepServer<impl Keep> {
    KeepServer::new(KeepService { node, daemon })
}

struct KeepService {
    node: NodeHandle,
    daemon: Box<dyn Recovery>,
}

impl KeepService {
    /// Removes a member if that is safe. The reply has the number of remaining voters.
    async fn remove(&self, context: &Context, asker: &Requester, id: NodeId) -> Result<RemoveNodeReply, Status> {
        let view = context.view.with_current_voters(&context.raft);
        membership::check_removal(&view, id).map_err(|refused| Status::failed_precondition(refused.to_string()))?;
        let remove = Command::MemberRemove { id };
        let done = context.raft.propose_as(asker, remove).await.map_err(|error| from_raft(&error))?;
        let Answer::Member(Member { id, name, .. }) = done.response else {
            return Err(Status::internal("unexpected response to the member removal"));
        };
        let left = view.voters.iter().filter(|voter| **voter != id).count();
        Ok(RemoveNodeReply { id: hex_id(id), name, voters_left: u32::try_from(left).unwrap_or(u32::MAX) })
    }
}

fn find(view: &ClusterView, node: &str) -> Result<NodeId, Status> {
    let mut members = view.catalog.members.values();
    let found = members.find(|member| member.name == node || hex_id(member.id) == node).map(|member| member.id);
    found.ok_or_else(|| Status::not_found(format!("no node {node}; list nodes with: radioctl node list")))
}

#[tonic::async_trait]
impl Keep for KeepService {
    type BackupStream = ReceiverStream<Result<Piece, Status>>;

    async fn remove_node(&self, request: Request<RemoveNodeRequest>) -> Result<Response<RemoveNodeReply>, Status> {
        let (asker, context) = (Requester::of(&request), self.node.context()?);
        let id = find(&context.view.now(), &request.into_inner().node)?;
        if id == context.raft.node_id() {
            let reason = "a node cannot remove itself with this command; use: radioctl node leave";
            return Err(Status::failed_precondition(reason));
        }
        Ok(Response::new(self.remove(&context, &asker, id).await?))
    }

    /// Drains this node, transfers leadership, then removes the node. The node stops once the other members have
    /// applied the removal. Its sources are then disconnected, and their encoders reconnect to another node.
    async fn leave(&self, request: Request<LeaveRequest>) -> Result<Response<RemoveNodeReply>, Status> {
        let (asker, context) = (Requester::of(&request), self.node.context()?);
        let (raft, id) = (&context.raft, context.raft.node_id());
        let refused = |refused: membership::UnsafeRemoval| Status::failed_precondition(refused.to_string());
        membership::check_removal(&context.view.with_current_voters(raft), id).map_err(refused)?;
        let drained = MemberUpdate { id, drained: Some(true), ..MemberUpdate::default() };
        raft.propose_as(&asker, Command::MemberUpdate(drained)).await.map_err(|error| from_raft(&error))?;
        if raft.is_leader()
            && let Err(error) = raft.transfer_leadership(None, TRANSFER_TIMEOUT).await
        {
            tracing::warn!(%error, "cannot transfer leadership before leaving");
        }
        Ok(Response::new(self.remove(&context, &asker, id).await?))
    }

    async fn backup(&self, _request: Request<BackupRequest>) -> Result<Response<Self::BackupStream>, Status> {
        let to = |backup::BackupChunk { data, remaining_bytes }| Piece { data, remaining_bytes };
        Ok(Response::new(backup::stream(&self.node.context()?.etcd, (), to).await?))
    }

    async fn restore(&self, request: Request<Streaming<Piece>>) -> Result<Response<RestoreReply>, Status> {
        let upload = Upload::begin(request.into_inner()).await?;
        // Reject before receiving the backup, so that a running node spends no memory on data that it will not use.
        self.daemon.check_no_node()?;
        let file = upload.finish().await?;
        let read = tokio::task::spawn_blocking(move || backup::read(&file));
        let state = read.await.map_err(|error| Status::internal(error.to_string()))?;
        let state = state.map_err(|error| Status::invalid_argument(error.to_string()))?;
        let made = self.daemon.restore(state).await?;
        Ok(Response::new(RestoreReply {
            cluster_id: hex_id(made.identity.cluster_id),
            node_id: hex_id(made.identity.node_id),
            revision: made.revision,
            mounts: u32::try_from(made.mounts).unwrap_or(u32::MAX),
        }))
    }

    async fn recover(&self, request: Request<RecoverRequest>) -> Result<Response<RecoverReply>, Status> {
        let context = self.node.context()?;
        let confirm = request.into_inner().confirm;
        let own = hex_id(context.raft.cluster_id());
        if !confirm.is_empty() && confirm != own {
            return Err(Status::invalid_argument(format!("wrong cluster id {confirm}: this cluster's id is {own}")));
        }
        if context.raft.barrier().await.is_ok() {
            let reason = "the cluster has a majority, so there is nothing to recover; remove a dead node with \
                          radioctl node remove NAME";
            return Err(Status::failed_precondition(reason));
        }
        let mut reply = recovery_preview(&context);
        if confirm.is_empty() {
            return Ok(Response::new(reply));
        }
        drop(context);
        let (made, kept) = self.daemon.recover().await?;
        reply.done = true;
        reply.new_cluster_id = hex_id(made.identity.cluster_id);
        reply.new_node_id = hex_id(made.identity.node_id);
        reply.revision = made.revision;
        reply.kept_in = kept.display().to_string();
        Ok(Response::new(reply))
    }
}

/// Describes the voters that a recovery would drop, and this node's log position.
fn recovery_preview(context: &Context) -> RecoverReply {
    let (view, status) = (context.view.now(), context.raft.status());
    let voter = |id: &NodeId| Voter {
        name: node_label(&view, *id),
        answers: eligibility::is_alive(&view, *id),
        heard_ms: view.loads.get(id).map(|report| report.age_ms),
    };
    RecoverReply {
        cluster_id: hex_id(context.raft.cluster_id()),
        name: context.name.clone(),
        voters: status.voters.iter().map(voter).collect(),
        last_index: status.last_log_index,
        revision: context.raft.read(Machine::revision),
        ..RecoverReply::default()
    }
}
