//! etcd's `/health`. It checks that a linearizable read succeeds. With `?serializable=true` it checks only this node.

use autoradio_cluster::raft::RaftError;
use axum::{
    Json,
    extract::{RawQuery, State},
    http::StatusCode,
    response::{IntoResponse, Response},
};
use serde_json::json;

use crate::{Context, alarms::name as alarm_name};

/// The query parameters of `/health`.
#[derive(Debug, Default, PartialEq, Eq)]
struct HealthQuery {
    serializable: bool,
    /// The alarms to ignore, by their etcd names.
    exclude: Vec<String>,
}

impl HealthQuery {
    /// Parses the query. Unknown parameters are ignored, as in etcd.
    fn of(query: &str) -> Self {
        let words = || query.split('&');
        let exclude = words().filter_map(|word| word.strip_prefix("exclude=")).map(str::to_owned).collect();
        Self { serializable: words().any(|word| word == "serializable=true"), exclude }
    }
}

/// Serves `/health`.
pub async fn health_page(State(context): State<Context>, RawQuery(query): RawQuery) -> Response {
    let params = HealthQuery::of(&query.unwrap_or_default());
    let reason = reason(&context, &params).await;
    let (code, healthy) = if reason.is_empty() {
        (StatusCode::OK, "true")
    } else {
        tracing::debug!(reason, "/health reports unhealthy");
        (StatusCode::SERVICE_UNAVAILABLE, "false")
    };
    (code, Json(json!({ "health": healthy, "reason": reason }))).into_response()
}

/// The failure reason in etcd's wording, or an empty string if healthy.
async fn reason(context: &Context, params: &HealthQuery) -> String {
    const NO_LEADER: &str = "RAFT NO LEADER";
    let status = context.raft.status();
    if let Some(fatal) = status.fatal {
        return format!("RANGE ERROR:{fatal}");
    }
    let alarms = context.raft.read(autoradio_machine::Machine::alarms);
    // A full local disk is reported as NOSPACE while it lasts. Unlike a real alarm, it needs no disarming.
    let full = context.raft.space().full.then(|| alarm_name(autoradio_machine::AlarmKind::NoSpace));
    let mut active = full.into_iter().chain(alarms.iter().map(|alarm| alarm_name(alarm.kind)));
    if let Some(name) = active.find(|name| !params.exclude.iter().any(|excluded| excluded == name)) {
        return format!("ALARM {name}");
    }
    if params.serializable {
        return String::new();
    }
    if status.leader.is_none() {
        return NO_LEADER.into();
    }
    match context.raft.barrier().await {
        Ok(()) => String::new(),
        Err(RaftError::NoLeader) => NO_LEADER.into(),
        Err(error) => format!("RANGE ERROR:{error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_true_is_true() {
        let two = HealthQuery::of("exclude=NOSPACE&x&exclude=CORRUPT");
        assert_eq!((two.serializable, two.exclude), (false, vec!["NOSPACE".into(), "CORRUPT".into()]));
        assert!(HealthQuery::of("exclude=NOSPACE&serializable=true").serializable);
        for other in ["", "serializable=1", "serializable=", "serializable", "x=serializable=true"] {
            assert!(!HealthQuery::of(other).serializable, "{other}");
        }
    }
}
