//! The cluster's status and its nodes.

use autoradio_machine::hex_id;
use autoradio_proto::admin::{BackupInfo, DataInfo, NodeInfo, SetDrainedRequest, StatusRequest, admin_server::Admin};
use autoradio_settings::ETag;
use axum::extract::State;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Editor, Tagged, tagged},
    mount_list::is_playing,
};
use crate::{
    auth::Login,
    web::{Api, Json, Message, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(get_status))
        .routes(routes!(list_nodes))
        .routes(routes!(get_node, edit_node))
}

/// The state of the cluster, as the responding node sees it.
#[derive(Serialize, ToSchema)]
pub(super) struct ClusterStatus {
    cluster_id: String,
    domain: String,
    /// `healthy`, `degraded` or `unavailable`.
    health: String,
    /// Whether there is a majority, which changes need.
    quorum: bool,
    /// How many more nodes can fail without losing the majority or any data.
    can_lose: u32,
    /// How many more voters can fail without losing the majority.
    voters_spare: u32,
    /// The copies of the history and of the recordings.
    data: Vec<DataInfo>,
    /// The last complete backup.
    last_backup: Option<BackupInfo>,
    voters: u32,
    /// The name of the responding node.
    answered_by: String,
    /// Each problem, with its fix.
    problems: Vec<String>,
    /// The same problems, in their parts.
    problem_messages: Vec<Message>,
    /// A sentence on what works without a majority.
    without_majority: String,
    /// Recently rejected sources, newest first.
    rejected_sources: Vec<String>,
    nodes: Vec<NodeInfo>,
    listeners: u64,
    mounts: usize,
    mounts_playing: usize,
    /// The number of mounts that play a fallback, have a failing relay, or wait for audio.
    mounts_impaired: usize,
    now_ms: u64,
}

pub(super) async fn status(api: &Api, login: &Login) -> Result<ClusterStatus, Problem> {
    let reply = api.admin.status(login.request(StatusRequest {})).await?.into_inner();
    let playing = || reply.mounts.iter().filter_map(|mount| mount.playing.as_ref());
    Ok(ClusterStatus {
        listeners: reply.mounts.iter().map(|mount| u64::from(mount.listeners)).sum(),
        mounts: reply.mounts.len(),
        mounts_playing: playing().filter(|playing| is_playing(&playing.kind)).count(),
        mounts_impaired: playing().filter(|playing| playing.impaired).count(),
        now_ms: api.now_ms(),
        cluster_id: reply.cluster_id,
        domain: reply.domain,
        health: reply.health,
        quorum: reply.quorum,
        can_lose: reply.can_lose,
        voters_spare: reply.voters_spare,
        data: reply.data,
        last_backup: reply.last_backup,
        voters: reply.voters,
        answered_by: reply.answered_by,
        problem_messages: Message::list(&reply.problems),
        problems: reply.problems,
        without_majority: reply.without_majority,
        rejected_sources: reply.rejected_sources,
        nodes: reply.nodes,
    })
}

/// Get the cluster's status
#[utoipa::path(get, path = "/status", tag = "cluster", responses((status = 200, description = "The status", body = ClusterStatus)))]
async fn get_status(State(api): State<Api>, login: Login) -> Result<Json<ClusterStatus>, Problem> {
    status(&api, &login).await.map(Json)
}

#[derive(Serialize, ToSchema)]
struct Node {
    #[serde(flatten)]
    info: NodeInfo,
    /// Whether new listeners are sent to other nodes. Unlike `state`, this is also known of an unreachable node.
    drained: bool,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
pub(super) struct NodePath {
    /// The node's name or id.
    pub(super) node: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NodeChange {
    drained: bool,
}

async fn nodes(api: &Api, request: tonic::Request<StatusRequest>) -> Result<Vec<Node>, Problem> {
    let nodes = api.admin.status(request).await?.into_inner().nodes;
    let members = api.context.raft.catalog().members;
    let is_drained = |id: &str| members.values().any(|member| member.drained && hex_id(member.id) == id);
    Ok(nodes.into_iter().map(|info| Node { drained: is_drained(&info.id), info }).collect())
}

fn select(nodes: Vec<Node>, name: &str) -> Result<Tagged<Node>, Problem> {
    let node = nodes.into_iter().find(|node| node.info.name == name || node.info.id == name);
    let node = node.ok_or_else(|| Problem::not_found(format!("there is no node {name}")))?;
    Ok(tagged(ETag::of_node(&node.info.id, node.drained), node))
}

/// List the nodes
#[utoipa::path(get, path = "/nodes", tag = "cluster", params(Paging), responses((status = 200, description = "The nodes, by name", body = Page<Node>)))]
async fn list_nodes(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<Node>>, Problem> {
    paging.page(nodes(&api, login.request(StatusRequest {})).await?, |node| node.info.id.clone()).map(Json)
}

/// Get a node
#[utoipa::path(
    get, path = "/nodes/{node}", tag = "cluster", params(NodePath),
    responses((status = 200, description = "The node", body = Node, headers(("ETag" = String))))
)]
async fn get_node(State(api): State<Api>, login: Login, Path(path): Path<NodePath>) -> Result<Tagged<Node>, Problem> {
    select(nodes(&api, login.request(StatusRequest {})).await?, &path.node)
}

/// Drain a node, or put it back into service
#[utoipa::path(
    patch, path = "/nodes/{node}", tag = "cluster", params(NodePath), request_body = NodeChange,
    responses((status = 200, description = "The node", body = Node, headers(("ETag" = String))))
)]
async fn edit_node(
    State(api): State<Api>,
    editor: Editor,
    Path(path): Path<NodePath>,
    Json(change): Json<NodeChange>,
) -> Result<Tagged<Node>, Problem> {
    api.admin
        .set_drained(editor.request(SetDrainedRequest { node: path.node.clone(), drained: change.drained }))
        .await?;
    select(nodes(&api, editor.request(StatusRequest {})).await?, &path.node)
}
