//! Links at which users choose their password. `POST /session` accepts them.

use autoradio_proto::admin::{
    InvitationInfo, InviteUserReply, InviteUserRequest, ListInvitationsRequest, passwords_server::Passwords,
};
use axum::extract::State;
use serde::Deserialize;
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::change::{Created, Writer, created};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Problem, Query},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_invitations, create_invitation))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewInvitation {
    #[schema(example = "anna")]
    name: String,
    /// `owner`, `operator` or `viewer` adds a user. Without a role, the user must exist, and their password works until
    /// the link is used.
    #[schema(example = "viewer")]
    role: Option<String>,
    /// The start of the names of an operator's mounts, such as `/dj/`.
    prefix: Option<String>,
}

/// List the open invitations
#[utoipa::path(get, path = "/invitations", tag = "people", params(Paging), responses((status = 200, description = "The invitations, by user", body = Page<InvitationInfo>)))]
async fn list_invitations(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<InvitationInfo>>, Problem> {
    let mut open = api.admin.list_invitations(login.request(ListInvitationsRequest {})).await?.into_inner().invitations;
    open.sort_by(|a, b| a.name.cmp(&b.name));
    paging.page(open, |invitation| invitation.name.clone()).map(Json)
}

/// Invite a user
///
/// The link works once, within 7 days, and replaces the user's earlier link.
#[utoipa::path(
    post, path = "/invitations", tag = "people", request_body = NewInvitation,
    responses((status = 201, description = "The invitation and its link", body = InviteUserReply))
)]
async fn create_invitation(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(NewInvitation { name, role, prefix }): Json<NewInvitation>,
) -> Result<Created<InviteUserReply>, Problem> {
    let request = InviteUserRequest { name, role: role.unwrap_or_default(), prefix: prefix.unwrap_or_default() };
    Ok(created(api.admin.invite_user(login.request(request)).await?.into_inner()))
}
