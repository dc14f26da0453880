//! Answers the HTTP-01 challenges of the leader's certificate order (RFC 8555 §8.3). The CA may ask any node.

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::{ACME_HTTP_CHALLENGE_KEY, RangeRequest};
use axum::{
    extract::{Path, State},
    http::StatusCode,
    response::{IntoResponse, Response},
};

use super::StatusPages;

fn key_authorization(raft: &RaftHandle, token: &str) -> Option<String> {
    let request = RangeRequest { key: ACME_HTTP_CHALLENGE_KEY.into(), ..RangeRequest::default() };
    let stored = raft.read(|machine| machine.range(&request)).ok()?.kvs.pop()?.value;
    let is_wanted = |line: &&str| line.split_once('.').is_some_and(|(own, _)| own == token);
    std::str::from_utf8(&stored).ok()?.lines().find(is_wanted).map(str::to_owned)
}

/// Serves `/.well-known/acme-challenge/TOKEN`.
pub async fn acme_challenge(State(pages): State<StatusPages>, Path(token): Path<String>) -> Response {
    let Some(raft) = pages.raft.as_ref().filter(|raft| !raft.settings().acme_email.is_empty()) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    // The leader may have stored the challenge a moment ago.
    let found = match key_authorization(raft, &token) {
        None if raft.has_majority() && raft.barrier().await.is_ok() => key_authorization(raft, &token),
        found => found,
    };
    found.map_or_else(|| StatusCode::NOT_FOUND.into_response(), IntoResponse::into_response)
}
