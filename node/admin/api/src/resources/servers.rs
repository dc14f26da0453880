//! Adding, removing and checking nodes.

use autoradio_admin::{Operation, Removal};
use autoradio_machine::hex_id;
use autoradio_proto::admin::{DoctorRequest, FindingInfo, ops_server::Ops};
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Writer, created},
    cluster::NodePath,
};
use crate::{
    auth::Login,
    web::{Api, Json, Message, Page, Paging, Path, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(create_join_command))
        .routes(routes!(remove_node))
        .routes(routes!(list_removals))
        .routes(routes!(run_doctor))
}

/// The state of a backup or a removal.
#[derive(Serialize, ToSchema)]
pub(super) struct OperationState {
    /// The id of the node that does the work.
    node: String,
    requested_by: String,
    requested_ms: u64,
    /// `running`, `done` or `failed`.
    state: &'static str,
    /// The current step; empty at the start.
    step: String,
    /// The finished part of the step, from 0 to 100. Null if the step's length is unknown.
    percent: Option<u64>,
    /// Why the operation failed.
    error: Option<String>,
}

impl From<Operation> for OperationState {
    fn from(operation: Operation) -> Self {
        let Operation { node, requested_by, requested_ms, step, done, total, has_ended, error, .. } = operation;
        let state = match (has_ended, &error) {
            (false, _) => "running",
            (true, None) => "done",
            (true, Some(_)) => "failed",
        };
        let percent = done.min(total).saturating_mul(100).checked_div(total);
        Self { node: hex_id(node), requested_by, requested_ms, state, step, percent, error }
    }
}

#[derive(Serialize, ToSchema)]
struct JoinCommand {
    /// A shell command for root on the new machine. Keep it secret, because it gives full control of the cluster.
    command: String,
    /// When the command stops working. Null if the cluster runs without TLS, so that joining needs no token.
    expires_ms: Option<u64>,
}

/// Create the command that adds a node
///
/// The command admits one node, within an hour.
#[utoipa::path(post, path = "/join-commands", tag = "cluster", responses((status = 201, description = "The command", body = JoinCommand)))]
async fn create_join_command(State(api): State<Api>, Writer(login): Writer) -> Result<Created<JoinCommand>, Problem> {
    let join = api.admin.join_command(&login.requester()).await?;
    Ok(created(JoinCommand { command: join.command, expires_ms: join.expires_ms }))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewRemoval {
    /// Proceed even if some data has no other copy.
    #[serde(default)]
    discard_data: bool,
}

#[derive(Serialize, ToSchema)]
struct RemovalResult {
    /// False while the node hands over its data.
    removed: bool,
    /// One sentence for each kind of data that was given up.
    discarded: Vec<String>,
}

/// Remove a node
///
/// A reachable node is drained, hands over its data, and then leaves. `GET /removals` shows its progress, and putting
/// it back into service cancels the removal. An unreachable node is removed at once.
#[utoipa::path(
    post, path = "/nodes/{node}/removal", tag = "cluster", params(NodePath), request_body = NewRemoval,
    responses(
        (status = 200, description = "The node is removed", body = RemovalResult),
        (status = 202, description = "The node has begun to leave", body = RemovalResult),
    )
)]
async fn remove_node(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(path): Path<NodePath>,
    Json(new): Json<NewRemoval>,
) -> Result<(StatusCode, Json<RemovalResult>), Problem> {
    Ok(match Box::pin(api.admin.remove_node(&login.requester(), &path.node, new.discard_data)).await? {
        Removal::Done(discarded) => (StatusCode::OK, Json(RemovalResult { removed: true, discarded })),
        Removal::Started => (StatusCode::ACCEPTED, Json(RemovalResult { removed: false, discarded: Vec::new() })),
    })
}

/// List the removals that are running or have failed
#[utoipa::path(get, path = "/removals", tag = "cluster", params(Paging), responses((status = 200, description = "The removals", body = Page<OperationState>)))]
async fn list_removals(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<OperationState>>, Problem> {
    let removals = api.admin.removals(&login.requester()).await?.into_iter().map(OperationState::from);
    paging.page(removals.collect(), |removal| removal.node.clone()).map(Json)
}

#[derive(Serialize, ToSchema)]
struct Findings {
    findings: Vec<Finding>,
}

#[derive(Serialize, ToSchema)]
pub(super) struct Finding {
    #[serde(flatten)]
    info: FindingInfo,
    /// `cure` in its parts.
    fix: Message,
}

impl Finding {
    pub(super) fn list(findings: Vec<FindingInfo>) -> Vec<Self> {
        findings.into_iter().map(|info| Self { fix: Message::of(&info.cure), info }).collect()
    }
}

/// Check the nodes, their ports and the domain
///
/// Runs the checks of `radioctl doctor`, which take up to 20 s. Works without a majority.
#[utoipa::path(get, path = "/doctor", tag = "cluster", responses((status = 200, description = "The findings", body = Findings)))]
async fn run_doctor(State(api): State<Api>, login: Login) -> Result<Json<Findings>, Problem> {
    let reply = api.admin.doctor(login.request(DoctorRequest::default())).await?;
    Ok(Json(Findings { findings: Finding::list(reply.into_inner().findings) }))
}
