//! `/v2/stats/*`: the leader, and the counters of the v2 key store.
//! The counters are always 0, as in an etcd that is used only through v3. Latencies between members are in `/metrics`
//! instead.

use std::collections::BTreeMap;

use autoradio_machine::hex_id;
use autoradio_store::Role;
use axum::{
    Json,
    extract::State,
    http::{StatusCode, header::CONTENT_TYPE},
    response::{IntoResponse, Response},
};
use serde_json::{Value, json};

use super::{answer::Error, duration};
use crate::context::Context;

/// The counters of etcd's v2 store, in etcd's order.
const STORE: [&str; 16] = [
    "getsSuccess",
    "getsFail",
    "setsSuccess",
    "setsFail",
    "deleteSuccess",
    "deleteFail",
    "updateSuccess",
    "updateFail",
    "createSuccess",
    "createFail",
    "compareAndSwapSuccess",
    "compareAndSwapFail",
    "compareAndDeleteSuccess",
    "compareAndDeleteFail",
    "expireCount",
    "watchers",
];

/// `/v2/stats/self`.
#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct SelfStats {
    name: String,
    id: String,
    state: &'static str,
    start_time: String,
    leader_info: LeaderInfo,
    recv_append_request_cnt: u64,
    send_append_request_cnt: u64,
}

#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
struct LeaderInfo {
    leader: String,
    uptime: String,
    start_time: String,
}

/// Describes this node and its leader. The leader's uptime is not tracked, so this node's uptime is reported instead.
pub(super) async fn self_stats(State(context): State<Context>) -> Json<SelfStats> {
    let status = context.raft.status();
    let state = match status.role {
        Role::Leader => "StateLeader",
        Role::Candidate => "StateCandidate",
        Role::Follower | Role::Learner => "StateFollower",
    };
    let started = context.life.started_at();
    let up = context.life.uptime();
    let (leader, start_time) = (status.leader.map(hex_id).unwrap_or_default(), started.to_string());
    Json(SelfStats {
        name: context.config.name.clone(),
        id: hex_id(context.raft.node_id()),
        state,
        start_time: start_time.clone(),
        leader_info: LeaderInfo { leader, uptime: duration::format_go(up), start_time },
        recv_append_request_cnt: 0,
        send_append_request_cnt: 0,
    })
}

/// The counters of the v2 store.
pub(super) async fn store() -> Response {
    let counters: Vec<String> = STORE.iter().map(|name| format!("\"{name}\":0")).collect();
    ([(CONTENT_TYPE, "application/json")], format!("{{{}}}", counters.join(","))).into_response()
}

/// `/v2/stats/leader`.
#[derive(serde::Serialize)]
struct LeaderStats {
    leader: String,
    followers: BTreeMap<String, Value>,
}

/// Lists the leader's followers. As in etcd, other nodes reject the request.
pub(super) async fn leader(State(context): State<Context>) -> Response {
    let status = context.raft.status();
    if status.role != Role::Leader {
        return Error::new(StatusCode::FORBIDDEN, "not current leader").into_response();
    }
    let others = status.voters.iter().chain(&status.learners).filter(|id| **id != status.node_id);
    let unknown = json!({
        "latency": { "current": 0, "average": 0, "standardDeviation": 0, "minimum": 0, "maximum": 0 },
        "counts": { "fail": 0, "success": 0 },
    });
    let followers = others.map(|id| (hex_id(*id), unknown.clone())).collect();
    Json(LeaderStats { leader: hex_id(status.node_id), followers }).into_response()
}
