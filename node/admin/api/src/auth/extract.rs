//! The extractors that identify the caller of a route.

use std::net::SocketAddr;

use autoradio_admin::{Context, logins};
use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_icy::{forwarded::Client, head::RequestHead};
use autoradio_machine::MountName;
use autoradio_proto::consent::Consent;
use axum::{
    extract::{FromRef, FromRequestParts, Request},
    http::request::Parts,
    middleware::Next,
    response::{IntoResponse, Response},
};
use subtle::ConstantTimeEq;

use super::{cookie, rules};
use crate::web::Problem;

/// A request's client and head, as the HTTP server determined them.
pub(super) struct Connection<'a> {
    pub(super) client: &'a Client,
    pub(super) head: &'a RequestHead,
}

impl<'a> Connection<'a> {
    pub(super) fn of(parts: &'a Parts) -> Result<Self, Problem> {
        match (parts.extensions.get(), parts.extensions.get()) {
            (Some(client), Some(head)) => Ok(Self { client, head }),
            _ => Err(Problem::internal("the request did not come from the HTTP server; this is a bug")),
        }
    }

    pub(super) fn require_encryption(&self, context: &Context) -> Result<(), Problem> {
        if context.view.now().settings.insecure_logins {
            return Ok(());
        }
        logins::check_encryption(self.client, self.head, &context.http.config.trusted_proxies)
            .map_err(|reason| Problem::forbidden(reason.to_string()).with_code("https_required"))
    }

    pub(super) fn require_same_origin(&self) -> Result<(), Problem> {
        if !rules::is_cross_origin(self.client, self.head) {
            return Ok(());
        }
        let detail = "a page of another origin cannot log in or use the session cookie; send a bearer token instead. \
                      If you use the console through a proxy, the proxy must forward the Host header";
        Err(Problem::forbidden(detail).with_code("cross_origin"))
    }

    /// Verifies the bearer token, or else the cookie. Accepts every kind of login.
    pub(super) async fn authenticate(&self, context: &Context) -> Result<logins::Login, Problem> {
        let (raft, from) = (&context.raft, self.client.address.ip());
        if let Some(bearer) = rules::bearer(self.head) {
            self.require_encryption(context)?;
            return Ok(logins::authenticate_bearer(raft, bearer, from).await?);
        }
        let Some(secret) = cookie::read(self.client, self.head) else {
            return Err(Problem::unauthenticated(
                "log in, or send the header Authorization: Bearer TOKEN. For a login link, run: radioctl console. \
                 For a token, run: radioctl api-token create",
            ));
        };
        self.require_encryption(context)?;
        let is_change = !matches!(self.head.method.as_str(), "GET" | "HEAD");
        // A WebSocket handshake is a GET, and CORS does not apply to it.
        if is_change || self.head.header("upgrade").is_some() {
            self.require_same_origin()?;
        }
        let login = logins::authenticate_cookie(raft, secret, from).await?;
        if is_change {
            self.require_csrf_token(&login)?;
        }
        Ok(login)
    }

    fn require_csrf_token(&self, login: &logins::Login) -> Result<(), Problem> {
        match (self.head.header("x-csrf-token"), login.csrf_token()) {
            (Some(sent), Some(expected)) if bool::from(sent.as_bytes().ct_eq(expected.as_bytes())) => Ok(()),
            _ => {
                let detail = "the header X-CSRF-Token is missing or wrong; reload the page, or send the csrf_token of \
                              GET /api/v1/session";
                Err(Problem::forbidden(detail).with_code("csrf"))
            }
        }
    }
}

/// A caller with a role in the cluster: a user, the holder of a login link, or an API token. Rejects a DJ's session.
#[derive(Clone)]
pub(crate) struct Login {
    login: logins::Login,
    raft: RaftHandle,
}

impl Login {
    /// The identity that the admin service checks.
    pub(crate) fn requester(&self) -> Requester {
        self.login.requester.clone()
    }

    /// Wraps a message for the admin service, with this caller's identity.
    pub(crate) fn request<T>(&self, message: T) -> tonic::Request<T> {
        let mut request = tonic::Request::new(message);
        request.extensions_mut().insert(self.requester());
        request
    }

    /// False after a logout, a revocation or the login's expiry. Long-running responses poll this.
    pub(crate) fn is_current(&self) -> bool {
        self.login.is_current(&self.raft)
    }
}

impl<S: Sync> FromRequestParts<S> for Login
where
    Context: FromRef<S>,
{
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let context = Context::from_ref(state);
        let mut login = Connection::of(parts)?.authenticate(&context).await?;
        if login.kind == logins::LoginKind::Dj {
            return Err(Problem::forbidden("a DJ can use only the DJ page and the routes below /api/v1/dj"));
        }
        if let Some(value) = parts.headers.get(Consent::HEADER) {
            // Not every route would obey a dry run.
            let consent = Consent::named(value.as_bytes()).filter(|consent| *consent != Consent::DryRun);
            login.requester.consent =
                consent.ok_or_else(|| Problem::invalid("Autoradio-Confirm must be ask or yes"))?;
        }
        Ok(Self { login, raft: context.raft })
    }
}

/// A DJ who logged in with their own password. Rejects all other logins.
#[derive(Clone)]
pub(crate) struct DjLogin {
    pub(crate) mount: MountName,
    pub(crate) name: String,
    pub(crate) address: SocketAddr,
    login: logins::Login,
    raft: RaftHandle,
}

impl DjLogin {
    /// False after a logout, the DJ's removal or the session's expiry.
    pub(crate) fn is_current(&self) -> bool {
        self.login.is_current(&self.raft)
    }
}

impl<S: Sync> FromRequestParts<S> for DjLogin
where
    Context: FromRef<S>,
{
    type Rejection = Problem;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Problem> {
        let (context, connection) = (Context::from_ref(state), Connection::of(parts)?);
        let login = connection.authenticate(&context).await?;
        let Some(mount) = login.mount.clone() else {
            return Err(Problem::forbidden("this route is for DJs; log in with a DJ's name and password"));
        };
        Ok(Self { mount, name: login.name.clone(), address: connection.client.address, login, raft: context.raft })
    }
}

/// Restricts a page outside the API to console logins and API tokens. Call it from a middleware.
pub async fn require_login(context: &Context, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    match Login::from_request_parts(&mut parts, context).await {
        Ok(_) => next.run(Request::from_parts(parts, body)).await,
        Err(problem) => problem.into_response(),
    }
}

/// Whether a request for a page outside the API has a bearer token that may see every mount.
///
/// # Errors
/// The response to a token that is not valid.
pub async fn has_token_for_all_mounts(context: &Context, parts: &mut Parts) -> Result<bool, Box<Response>> {
    let checked = async {
        if rules::bearer(Connection::of(parts)?.head).is_none() {
            return Ok(false);
        }
        let login = Login::from_request_parts(parts, context).await?;
        Ok(autoradio_admin::sees_all_mounts(&context.raft, &login.requester()).await?)
    };
    checked.await.map_err(|problem: Problem| Box::new(problem.into_response()))
}
