//! API tokens.

use autoradio_admin::logins::LoginsService;
use autoradio_proto::admin::{
    ApiTokenInfo, CreateApiTokenRequest, ListApiTokensRequest, RevokeApiTokenRequest, logins_server::Logins,
};
use axum::{extract::State, http::StatusCode};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::change::{Created, Writer, created};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query, durations},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_api_tokens, create_api_token)).routes(routes!(revoke_api_token))
}

fn service(api: &Api) -> LoginsService {
    LoginsService::new(api.node.clone())
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewApiToken {
    /// The name in lists and in the audit log.
    name: Option<String>,
    /// `owner`, `operator` or `viewer`.
    #[schema(example = "viewer")]
    role: String,
    /// The start of the names of an operator's mounts, such as `/dj/`.
    prefix: Option<String>,
    /// The lifetime in seconds, or as text such as `"90 days"`. Without one, or with 0, the token never expires.
    #[serde(default, deserialize_with = "durations::seconds")]
    valid_s: Option<u64>,
}

#[derive(Serialize, ToSchema)]
struct ApiTokenWithSecret {
    /// The bearer token. It is returned only once, because only its hash is stored.
    token: String,
    info: ApiTokenInfo,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct TokenPath {
    /// The token's id, or its name if no other token has that name.
    id: String,
}

/// List the API tokens
#[utoipa::path(
    get, path = "/api-tokens", tag = "people", params(Paging),
    responses((status = 200, description = "The tokens, oldest first", body = Page<ApiTokenInfo>))
)]
async fn list_api_tokens(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<ApiTokenInfo>>, Problem> {
    let tokens = service(&api).list_api_tokens(login.request(ListApiTokensRequest {})).await?.into_inner().tokens;
    paging.page(tokens, |token| token.id.clone()).map(Json)
}

/// Create an API token
#[utoipa::path(
    post, path = "/api-tokens", tag = "people", request_body = NewApiToken,
    responses((status = 201, description = "The token", body = ApiTokenWithSecret))
)]
async fn create_api_token(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(new): Json<NewApiToken>,
) -> Result<Created<ApiTokenWithSecret>, Problem> {
    let request = CreateApiTokenRequest {
        name: new.name.unwrap_or_default(),
        role: new.role,
        prefix: new.prefix.unwrap_or_default(),
        valid_s: new.valid_s.unwrap_or_default(),
    };
    let reply = service(&api).create_api_token(login.request(request)).await?.into_inner();
    Ok(created(ApiTokenWithSecret { token: reply.secret, info: reply.token.unwrap_or_default() }))
}

/// Revoke an API token
#[utoipa::path(delete, path = "/api-tokens/{id}", tag = "people", params(TokenPath), responses((status = 204, description = "Revoked")))]
async fn revoke_api_token(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(token): Path<TokenPath>,
) -> Result<StatusCode, Problem> {
    service(&api).revoke_api_token(login.request(RevokeApiTokenRequest { id: token.id })).await?;
    Ok(StatusCode::NO_CONTENT)
}
