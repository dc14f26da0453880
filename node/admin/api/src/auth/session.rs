//! The routes that start, describe and end a session.

use std::net::IpAddr;

use autoradio_admin::{
    Context,
    logins::{self, Login},
};
use autoradio_icy::forwarded::Client;
use autoradio_placement::routing::extra_ports::base_url_for;
use axum::{
    extract::State,
    http::{StatusCode, header::SET_COOKIE, request::Parts},
    response::{IntoResponse, Response},
};
use serde::{Deserialize, Serialize};
use tonic::{Code, Status};
use utoipa::{
    Modify, ToSchema,
    openapi::{
        OpenApi,
        security::{ApiKey, ApiKeyValue, Http, HttpAuthScheme, SecurityRequirement, SecurityScheme},
    },
};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{cookie, extract::Connection};
use crate::web::{Api, Json, Problem};

/// The caller's identity, and the data that the console needs to keep working when a node dies.
#[derive(Serialize, ToSchema)]
struct Session {
    /// `user`, `link`, `dj` or `token`.
    kind: &'static str,
    name: String,
    /// `owner`, `operator`, `viewer` or `dj`. A user whose roles were made with etcdctl has `custom` or `none`.
    role: String,
    /// The mount prefixes that an operator manages.
    prefixes: Vec<String>,
    /// A DJ's mount.
    mount: Option<String>,
    /// The value of `X-CSRF-Token` for changes that are authenticated by the cookie. Null for an API token.
    csrf_token: Option<String>,
    /// A bearer token for this session, valid at every node for 10 minutes. Null for an API token.
    ticket: Option<String>,
    /// When the session or token expires.
    expires_ms: Option<u64>,
    /// The base URLs of the nodes that accept the ticket. Behind a proxy, only the proxy's URL.
    nodes: Vec<String>,
    /// Whether this connection uses the node's self-signed certificate, which listeners' players would reject.
    is_self_signed: bool,
    /// The cluster's time zone.
    timezone: String,
    /// For an operator of some mounts, it is the name of their own station, if that has one.
    station_name: String,
    /// The mount that new music belongs to by default. Null unless some mounts have their own operators.
    default_mount: Option<String>,
}

/// Either `username` and `password`, or `invitation` and the chosen `password`, or `link`, or `ticket`.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct LoginRequest {
    /// The name of a user, or else of a DJ.
    username: Option<String>,
    password: Option<String>,
    /// With `username`: log in as a DJ of this mount.
    mount: Option<String>,
    /// The secret in a link from `radioctl console`.
    link: Option<String>,
    /// The ticket of an existing session.
    ticket: Option<String>,
    /// The secret in an invitation's link.
    invitation: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PasswordChange {
    current_password: String,
    /// At least 12 characters.
    password: String,
}

pub(crate) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(show, log_in, log_out)).routes(routes!(change_password))
}

/// Show the caller's session or token
///
/// Works without a majority.
#[utoipa::path(get, path = "/session", tag = "session", operation_id = "get_session",
    responses((status = 200, description = "The session, with a new ticket", body = Session)))]
async fn show(State(api): State<Api>, parts: Parts) -> Result<Json<Session>, Problem> {
    let connection = Connection::of(&parts)?;
    // Check this even without credentials, so that the console can warn before anybody types a password.
    connection.require_encryption(&api.context)?;
    let login = connection.authenticate(&api.context).await?;
    describe(&api.context, connection.client, &login)
}

/// Log in
///
/// Sets the session cookie. A ticket works without a majority. Wrong passwords are throttled with status 429.
#[utoipa::path(post, path = "/session", tag = "session", operation_id = "log_in", security(()),
    request_body = LoginRequest,
    responses((status = 200, description = "The session", body = Session)))]
async fn log_in(
    State(api): State<Api>,
    parts: Parts,
    body: Result<Json<LoginRequest>, Problem>,
) -> Result<Response, Problem> {
    let connection = Connection::of(&parts)?;
    connection.require_encryption(&api.context)?;
    connection.require_same_origin()?;
    let (raft, from) = (&api.context.raft, connection.client.address.ip());
    // Secrets are not throttled. They cannot be guessed, and an owner needs them while passwords are.
    let login = match body?.0 {
        LoginRequest {
            username: Some(name),
            password: Some(password),
            mount,
            link: None,
            ticket: None,
            invitation: None,
        } => {
            require_majority_for_login(&api).await?;
            let attempt = logins::log_in_with_password(raft, &name, &password, mount.as_deref(), from);
            throttled(&api, &name, from, attempt).await?
        }
        LoginRequest {
            username: None,
            password: Some(password),
            mount: None,
            link: None,
            ticket: None,
            invitation: Some(secret),
        } => {
            require_majority_for_login(&api).await?;
            logins::accept_invitation(raft, &secret, &password, from).await?
        }
        LoginRequest {
            username: None,
            password: None,
            mount: None,
            link: Some(link),
            ticket: None,
            invitation: None,
        } => {
            require_majority_for_login(&api).await?;
            logins::log_in_with_link(raft, &link, from).await?
        }
        LoginRequest {
            username: None,
            password: None,
            mount: None,
            link: None,
            ticket: Some(ticket),
            invitation: None,
        } => logins::authenticate_ticket(raft, &ticket, from).await?,
        _ => {
            return Err(Problem::invalid(
                "send either username and password, or invitation and password, or link, or ticket",
            ));
        }
    };
    with_cookie(&api, &connection, &login)
}

/// Change your own password
///
/// Ends all sessions of the user or the DJ, and starts a new one. A DJ who is on air is disconnected. Wrong passwords
/// are throttled with status 429.
#[utoipa::path(put, path = "/session/password", tag = "session", request_body = PasswordChange,
    responses((status = 200, description = "The new session", body = Session)))]
async fn change_password(
    State(api): State<Api>,
    parts: Parts,
    body: Result<Json<PasswordChange>, Problem>,
) -> Result<Response, Problem> {
    let connection = Connection::of(&parts)?;
    let (login, from) = (connection.authenticate(&api.context).await?, connection.client.address.ip());
    let PasswordChange { current_password, password } = body?.0;
    api.require_majority().await?;
    let attempt = logins::change_password(&api.context.raft, &login, &current_password, &password, from);
    with_cookie(&api, &connection, &throttled(&api, &login.name, from, attempt).await?)
}

/// The response that describes a new session, and sets its cookie.
fn with_cookie(api: &Api, connection: &Connection<'_>, login: &Login) -> Result<Response, Problem> {
    let (secret, expires_ms) =
        login.secret().zip(login.expires_ms).ok_or_else(|| Problem::internal("the login has no session"))?;
    let max_age_s = expires_ms.saturating_sub(api.now_ms()) / 1_000;
    let cookie = cookie::write(connection.client, connection.head, secret, max_age_s);
    Ok(([(SET_COOKIE, cookie)], describe(&api.context, connection.client, login)?).into_response())
}

async fn require_majority_for_login(api: &Api) -> Result<(), Problem> {
    api.require_majority().await.map_err(|_| {
        no_majority(
            "You cannot log in now, because this node cannot reach a majority of the cluster. Existing sessions and \
             API tokens still work. To find the missing nodes, run on this node: radioctl status",
        )
    })
}

fn no_majority(detail: &str) -> Problem {
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, detail).with_code("no_majority")
}

/// Runs `check`, which verifies a password of `name`, unless too many wrong ones were tried.
async fn throttled(
    api: &Api,
    name: &str,
    from: IpAddr,
    check: impl Future<Output = Result<Login, Status>>,
) -> Result<Login, Problem> {
    let is_wrong = |login: &Result<Login, Status>| {
        login.as_ref().is_err_and(|status| matches!(status.code(), Code::Unauthenticated | Code::PermissionDenied))
    };
    let raft = &api.context.raft;
    // Any other name may be a DJ's, with or without a typing error.
    let logs_address = raft.read(|machine| machine.auth_user(name).is_some()) || raft.settings().log_source_addresses;
    let login = raft.guesses().run(name, from, logs_address, check, is_wrong).await.map_err(|throttled| {
        let detail = format!("{throttled}. An owner can log in at once with: radioctl console");
        Problem::new(StatusCode::TOO_MANY_REQUESTS, detail).with_code("throttled").retry_after(throttled.wait_s)
    })?;
    Ok(login?)
}

/// Log out
///
/// Ends the session and its tickets at every node. Without a majority, only deletes the cookie and returns status 503.
#[utoipa::path(delete, path = "/session", tag = "session", operation_id = "log_out",
    responses((status = 204, description = "The session has ended")))]
async fn log_out(State(api): State<Api>, parts: Parts) -> Result<Response, Problem> {
    let connection = Connection::of(&parts)?;
    let login = connection.authenticate(&api.context).await?;
    let ended = match api.require_majority().await {
        Ok(()) => logins::log_out(&api.context.raft, &login).await.map_err(Problem::from),
        Err(_) => {
            let detail = "This browser is logged out, but the session stays valid wherever else it is used, \
                          because this node cannot reach a majority of the cluster.";
            Err(no_majority(detail))
        }
    };
    // Delete the cookie even after a failure, so that nobody is left logged in on a shared computer.
    let cookie = cookie::write(connection.client, connection.head, "", 0);
    Ok(([(SET_COOKIE, cookie)], ended.map(|()| StatusCode::NO_CONTENT)).into_response())
}

fn describe(context: &Context, client: &Client, login: &Login) -> Result<Json<Session>, Problem> {
    let (view, home) = (context.view.now(), autoradio_admin::HomeStation::of(&context.raft, &login.requester));
    Ok(Json(Session {
        kind: login.kind.as_str(),
        name: login.name.clone(),
        role: login.role.clone(),
        prefixes: login.prefixes.clone(),
        mount: login.mount.as_ref().map(ToString::to_string),
        csrf_token: login.csrf_token(),
        ticket: login.ticket()?,
        expires_ms: login.expires_ms,
        nodes: node_urls(context, client),
        is_self_signed: client.is_secure && !client.is_proxied && context.https.certificate.self_signed().is_some(),
        timezone: view.settings.timezone.clone(),
        station_name: home.name.unwrap_or_else(|| view.settings.station_name.clone()),
        default_mount: home.mount.as_ref().map(ToString::to_string),
    }))
}

/// The base URLs at which this client can reach the nodes. A client behind a proxy gets only the proxy's URL.
///
/// The console sends its ticket to these URLs. A plain HTTP URL is therefore listed only if the node would accept the
/// ticket there. For example, a client in an SSH tunnel gets the nodes' HTTPS URLs, or none.
#[must_use]
fn node_urls(context: &Context, client: &Client) -> Vec<String> {
    if client.is_proxied {
        return client.base_url().into_iter().collect();
    }
    let view = context.view.now();
    let urls = view.catalog.members.values().filter_map(|member| {
        let url = |is_secure| base_url_for(&view, member, is_secure, client.extra_port);
        let is_local = !member.public.ips.is_empty() && member.public.ips.iter().all(IpAddr::is_loopback);
        let may_use_http = !client.is_secure && (view.settings.insecure_logins || is_local);
        url(!may_use_http)
    });
    urls.collect()
}

/// Adds the two ways to authenticate to the OpenAPI document, as the default of all operations.
pub(crate) struct SecuritySchemes;

impl Modify for SecuritySchemes {
    fn modify(&self, document: &mut OpenApi) {
        let mut bearer = Http::new(HttpAuthScheme::Bearer);
        bearer.description = Some("An API token, or the ticket of a session.".into());
        let about_cookie = format!(
            "Set by `POST /api/v1/session`. Over plain HTTP it is named `{}`. Changes also need the header \
             `X-CSRF-Token`.",
            cookie::PLAIN_NAME
        );
        let cookie = ApiKey::Cookie(ApiKeyValue::with_description(cookie::SECURE_NAME, about_cookie.as_str()));
        let components = document.components.get_or_insert_default();
        components.add_security_scheme("bearer", SecurityScheme::Http(bearer));
        components.add_security_scheme("cookie", SecurityScheme::ApiKey(cookie));
        document.security = Some(["bearer", "cookie"].map(|name| SecurityRequirement::new(name, [""; 0])).into());
    }
}
