//! Decides who may use port 2379 (invariant 17). Every request passes through here before any service sees it.
//!
//! A caller needs a login, unless they are a local administrator or in a trusted network. Those get what etcd gives an
//! anonymous caller: everything while auth is disabled, and nothing otherwise. Only a local administrator can still
//! manage the members then, so that `etcdctl member add` works as in etcd's bootstrap steps.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use autoradio_cluster::{
    caller::{Requester, SocketUser},
    raft::RaftHandle,
};
use autoradio_machine::{Access, AuthRefusal, Credentials, Machine};
use autoradio_runtime::{accounts, socket_owner};
use autoradio_text::base64;
use axum::{
    extract::{Request, State},
    http::{HeaderMap, StatusCode, header::AUTHORIZATION, request::Parts},
    middleware::Next,
    response::Response,
};
use tokio::{net::TcpStream, sync::OnceCell, task::spawn_blocking};
use tonic::{Code, Status};

use super::request_filter::is_grpc;
use crate::{
    context::NeedsLogin,
    error::{from_raft, from_refusal},
    gateway,
};

const LOGIN_REQUIRED: &str = "autoradio: this port needs a login, except for root and the group autoradio-admin on the \
    node itself. Log in with --user, or list the caller's network in trusted-networks in /etc/autoradio/autoradio.toml";

/// Request extension with the ends of a TCP connection. Clones share the result of the lookup.
#[derive(Clone, Debug)]
pub(super) struct TcpCaller(Arc<Connection>);

#[derive(Debug)]
struct Connection {
    client: SocketAddr,
    server: SocketAddr,
    has_certificate: bool,
    administrator: OnceCell<Option<SocketUser>>,
}

impl TcpCaller {
    pub(super) fn new(stream: &TcpStream, has_certificate: bool) -> io::Result<Self> {
        let (client, server) = (stream.peer_addr()?, stream.local_addr()?);
        Ok(Self(Arc::new(Connection { client, server, has_certificate, administrator: OnceCell::new() })))
    }

    /// The caller's account, if it is local and may administer the node.
    async fn administrator(&self) -> Option<&SocketUser> {
        let Connection { client, server, .. } = *self.0;
        let look_up = move || -> io::Result<Option<SocketUser>> {
            let uid = socket_owner::other_program(client, server)?;
            Ok(uid.filter(|uid| accounts::is_administrator(*uid)).map(SocketUser::of))
        };
        let found =
            self.0.administrator.get_or_try_init(async || spawn_blocking(look_up).await.map_err(io::Error::other)?);
        found
            .await
            .inspect_err(|error| tracing::warn!(%error, "cannot find the account of a local client"))
            .ok()?
            .as_ref()
    }
}

/// The state of [`admit`].
#[derive(Clone)]
pub struct Admission {
    pub raft: RaftHandle,
    /// Whether an address is in `--trusted-networks`.
    pub is_trusted: Arc<dyn Fn(IpAddr) -> bool + Send + Sync>,
}

/// The kinds of requests that have their own rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Subject {
    /// Load balancers' checks, which reveal no more than `/healthz`.
    Health,
    Login,
    Members,
    /// They name hidden mounts.
    Metrics,
    Other,
}

impl Subject {
    fn of(path: &str) -> Self {
        let in_gateway = path.strip_prefix("/v3/").or_else(|| path.strip_prefix("/v3beta/")).unwrap_or_default();
        if matches!(path, "/health" | "/version" | "/grpc.health.v1.Health/Check") {
            Self::Health
        } else if path == "/etcdserverpb.Auth/Authenticate" || in_gateway == "auth/authenticate" {
            Self::Login
        } else if path.starts_with("/etcdserverpb.Cluster/")
            || path.starts_with("/v2/members")
            || in_gateway.starts_with("cluster/")
        {
            Self::Members
        } else if path == "/metrics" {
            Self::Metrics
        } else {
            Self::Other
        }
    }
}

/// Middleware for the whole port.
pub async fn admit(State(admission): State<Admission>, request: Request, next: Next) -> Response {
    let (mut parts, body) = request.into_parts();
    match admission.check(&mut parts).await {
        Ok(()) => next.run(Request::from_parts(parts, body)).await,
        Err(status) if is_grpc(&parts.headers) => status.into_http(),
        Err(status) => {
            let mut response = gateway::error_response(&status);
            if !parts.uri.path().starts_with("/v3") && status.code() == Code::InvalidArgument {
                *response.status_mut() = StatusCode::UNAUTHORIZED;
            }
            response
        }
    }
}

impl Admission {
    /// Leaves the caller in the request's extensions if the services would otherwise see someone else.
    async fn check(&self, parts: &mut Parts) -> Result<(), Status> {
        let tcp = parts.extensions.get::<TcpCaller>().cloned();
        let tcp = tcp.ok_or_else(|| Status::internal("the request has no connection information"))?;
        let (subject, from) = (Subject::of(parts.uri.path()), tcp.0.client);
        if subject == Subject::Health {
            return Ok(());
        }
        let is_enabled = self.raft.read(Machine::auth_enabled);
        if subject == Subject::Members
            && is_enabled
            && Requester::from_parts(&parts.extensions, &parts.headers).credentials == Credentials::None
            && basic_login(&parts.headers).is_none()
            && let Some(SocketUser(name)) = tcp.administrator().await
        {
            parts.extensions.insert(Requester::trusted(name, from.to_string()));
            return Ok(());
        }
        if tcp.0.has_certificate || (self.is_trusted)(from.ip()) || tcp.administrator().await.is_some() {
            return Ok(());
        }
        parts.extensions.insert(NeedsLogin);
        if subject == Subject::Login {
            return Ok(());
        }
        let requester = Requester::from_parts(&parts.extensions, &parts.headers);
        let requester = match basic_login(&parts.headers) {
            Some((user, password)) => {
                self.raft.check_password(&user, &password, from.ip()).await.map_err(|error| from_raft(&error))?;
                Some(requester.as_user(&user))
            }
            None => requester.with_required_token(),
        };
        // etcd's clients recognize its own error by the text, and then log in.
        let no_login = || {
            if is_enabled {
                from_refusal(&AuthRefusal::UserEmpty.into())
            } else if self.raft.read(Machine::accepts_logins) {
                Status::permission_denied(LOGIN_REQUIRED)
            } else {
                Status::permission_denied(format!("{LOGIN_REQUIRED}. Logins work only once all nodes are upgraded"))
            }
        };
        let requester = requester.ok_or_else(no_login)?;
        let access = if subject == Subject::Metrics { Access::Root } else { Access::Authenticated };
        let permitted = self.raft.read_as(&requester, |machine, who| machine.permit(who, access)).await;
        permitted.map_err(|refusal| from_refusal(&refusal))?;
        parts.extensions.insert(requester);
        Ok(())
    }
}

/// The user and password of a Basic authentication, which etcd's v2 API uses.
pub(crate) fn basic_login(headers: &HeaderMap) -> Option<(String, String)> {
    let value = headers.get(AUTHORIZATION)?.to_str().ok()?;
    let decoded = base64::decode(value.strip_prefix("Basic ")?.trim().as_bytes())?;
    let (user, password) = std::str::from_utf8(&decoded).ok()?.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}
