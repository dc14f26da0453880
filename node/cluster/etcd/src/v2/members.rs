//! `/v2/members`, as in etcd 3.4's `members_api.md`.
//! An added member does not count towards the quorum until it has started. The reconciler adds it to Raft after its
//! first report.

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    Access, Command, Member, MemberAdd, MemberUpdate, NodeId, Refusal, Response as Answer, hex_id,
};
use axum::{
    Json,
    body::Body,
    extract::{Path, Request, State},
    http::{HeaderMap, Method, StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};

use super::{
    access::RequestCredentials,
    answer::{Error, not_allowed},
    urls,
};
use crate::context::Context;

/// Maximum size of a request body. A body holds only a few URLs and is far smaller.
const BODY_BYTES_MAX: usize = 64 << 10;

const METHODS: &str = "GET,POST,DELETE,PUT";

/// `/v2/members`: GET lists, POST adds.
pub(super) async fn all(State(context): State<Context>, request: Request) -> Response {
    match *request.method() {
        Method::GET => match RequestCredentials::of(&request).check(&context, Access::Authenticated).await {
            Ok(_) => list(&context).into_response(),
            Err(error) => error.into_response(),
        },
        Method::POST => add(&context, request).await,
        _ => not_allowed(METHODS),
    }
}

/// `/v2/members/ID`: PUT changes the peer URLs, and DELETE removes the member. GET supports only the id `leader`.
pub(super) async fn one(State(context): State<Context>, Path(id): Path<String>, request: Request) -> Response {
    let done = match *request.method() {
        Method::GET if id == "leader" => return leader(&context).into_response(),
        Method::GET => Err(Error::new(StatusCode::NOT_FOUND, "Not found")),
        // Handle a POST as adding a member and ignore the id in the path, as etcd does.
        Method::POST => return add(&context, request).await,
        Method::PUT => update(&context, &id, request).await,
        Method::DELETE => remove(&context, &id, RequestCredentials::of(&request)).await,
        _ => return not_allowed(METHODS),
    };
    done.map_or_else(IntoResponse::into_response, |()| StatusCode::NO_CONTENT.into_response())
}

/// A member in etcd's JSON format and field order.
#[derive(serde::Serialize)]
struct MemberJson {
    id: String,
    /// Empty until the member has started.
    name: String,
    #[serde(rename = "peerURLs")]
    peer_urls: Vec<String>,
    #[serde(rename = "clientURLs")]
    client_urls: Vec<String>,
}

fn to_json(member: &Member) -> MemberJson {
    MemberJson {
        id: hex_id(member.id),
        name: if member.started() { member.name.clone() } else { String::new() },
        peer_urls: member.peer_urls.clone(),
        client_urls: member.client_urls.clone(),
    }
}

#[derive(serde::Serialize)]
struct List {
    members: Vec<MemberJson>,
}

/// This node's copy of the member list, ordered by id. Like etcd, it does not consult the leader.
fn list(context: &Context) -> Json<List> {
    Json(List { members: context.raft.catalog().members.values().map(|member| to_json(member)).collect() })
}

fn leader(context: &Context) -> Result<Json<MemberJson>, Error> {
    let during_election = || Error::new(StatusCode::SERVICE_UNAVAILABLE, "During election");
    let leader = context.raft.status().leader.ok_or_else(during_election)?;
    context.raft.catalog().members.get(&leader).map(|member| Json(to_json(member))).ok_or_else(during_election)
}

async fn add(context: &Context, request: Request) -> Response {
    match try_add(context, request).await {
        Ok(member) => (StatusCode::CREATED, Json(to_json(&member))).into_response(),
        Err(error) => error.into_response(),
    }
}

async fn try_add(context: &Context, request: Request) -> Result<Member, Error> {
    let requester = RequestCredentials::of(&request).check(context, Access::Root).await?;
    let peer_urls = peer_urls(request).await?;
    let add = MemberAdd { name: String::new(), peer_urls, learner: false };
    let proposed =
        context.raft.propose_as(&requester, Command::MemberAdd(add)).await.map_err(|error| Error::from(&error))?;
    match proposed.response {
        Answer::Member(member) => Ok(member),
        other => {
            tracing::error!(?other, "unexpected response to adding a member");
            Err(Error::new(StatusCode::INTERNAL_SERVER_ERROR, "Internal Server Error"))
        }
    }
}

async fn update(context: &Context, text: &str, request: Request) -> Result<(), Error> {
    let requester = RequestCredentials::of(&request).check(context, Access::Root).await?;
    let id = parse(text)?;
    let peer_urls = Some(peer_urls(request).await?);
    let command = Command::MemberUpdate(MemberUpdate { id, peer_urls, ..MemberUpdate::default() });
    change(context, &requester, id, text, command).await
}

async fn remove(context: &Context, text: &str, credentials: RequestCredentials) -> Result<(), Error> {
    let requester = credentials.check(context, Access::Root).await?;
    let id = parse(text)?;
    let checked =
        autoradio_placement::nodes::membership::check_removal(&context.view.with_current_voters(&context.raft), id);
    if let Err(refused @ autoradio_placement::nodes::membership::UnsafeRemoval::Quorum { .. }) = checked {
        return Err(Error::new(StatusCode::INTERNAL_SERVER_ERROR, refused.to_string()));
    }
    (context.release_data)(id).await.map_err(|status| Error::new(StatusCode::CONFLICT, status.message()))?;
    change(context, &requester, id, text, Command::MemberRemove { id }).await
}

async fn change(
    context: &Context,
    requester: &Requester,
    id: NodeId,
    text: &str,
    command: Command,
) -> Result<(), Error> {
    let removes = matches!(command, Command::MemberRemove { .. });
    match context.raft.propose_as(requester, command).await {
        Ok(_) => Ok(()),
        Err(error) if matches!(error.refusal(), Some(Refusal::MemberNotFound)) => {
            // If this node has not applied a very recent removal yet, the member is reported as unknown instead.
            if removes && context.raft.read(|machine| machine.was_removed(id)) {
                return Err(Error::new(StatusCode::GONE, format!("Member permanently removed: {text}")));
            }
            Err(Error::no_member(text))
        }
        Err(error) => Err(Error::from(&error)),
    }
}

/// Parses a member id: hex digits without a sign.
fn parse(text: &str) -> Result<NodeId, Error> {
    let is_hex = text.bytes().all(|byte| byte.is_ascii_hexdigit());
    NodeId::from_str_radix(text, 16).ok().filter(|_| is_hex).ok_or_else(|| Error::no_member(text))
}

async fn peer_urls(request: Request) -> Result<Vec<String>, Error> {
    check_type(request.headers())?;
    let body = axum::body::to_bytes(Body::new(request.into_body()), BODY_BYTES_MAX).await;
    let body = body.map_err(|error| Error::new(StatusCode::BAD_REQUEST, error.to_string()))?;
    urls::from_body(&body).map_err(|reason| Error::new(StatusCode::BAD_REQUEST, reason))
}

/// Requires the JSON content type. Browsers send it cross-site only after a CORS preflight, so this blocks forged
/// requests.
fn check_type(headers: &HeaderMap) -> Result<(), Error> {
    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    // Parameters such as `; charset=utf-8` are ignored.
    if kind.split(';').next().is_some_and(|kind| kind.trim() == "application/json") {
        return Ok(());
    }
    let message = format!("Bad Content-Type {kind}, accept application/json");
    Err(Error::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_hex_and_nothing_else() {
        assert_eq!(parse("667880157b8812c8"), Ok(0x6678_8015_7b88_12c8));
        for bad in ["zz", "", "+1", "-1", "0x1", "1ffffffffffffffff", "leader"] {
            assert_eq!(parse(bad), Err(Error::no_member(bad)), "{bad}");
        }
    }

    #[test]
    fn json_type_is_accepted_with_or_without_charset() {
        let checked = |kind: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(CONTENT_TYPE, kind.parse().unwrap());
            check_type(&headers)
        };
        assert_eq!(checked("application/json"), Ok(()));
        assert_eq!(checked("application/json; charset=utf-8"), Ok(()));
        assert!(checked("text/plain").is_err() && checked("application/jsonx").is_err());
    }

    #[test]
    fn a_member_that_has_not_started_has_no_name() {
        let member = Member { id: 0xab, peer_urls: vec!["http://a:1".into()], name: "a".into(), ..Member::default() };
        let text = serde_json::to_string(&to_json(&member)).unwrap();
        assert_eq!(text, r#"{"id":"ab","name":"","peerURLs":["http://a:1"],"clientURLs":[]}"#);
    }
}
