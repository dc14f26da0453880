//! `/healthz`, which tells load balancers and supervisors whether this node should get listeners.

use autoradio_placement::{
    ClusterView,
    failover::isolation,
    mounts::visibility::is_listed,
    nodes::eligibility::{IneligibleReason, eligibility},
};
use axum::{
    extract::State,
    http::StatusCode,
    response::{IntoResponse, Response},
};

use super::StatusPages;

/// Serves `/healthz`.
pub async fn healthz(State(pages): State<StatusPages>) -> Response {
    match unhealthy(&pages, &pages.view.now()) {
        // Streams keep playing on a full disk, so the node is still healthy.
        None if pages.raft.as_ref().is_some_and(|raft| raft.space().full) => {
            (StatusCode::OK, "ok; the disk is full, so changes are refused until space is freed\n").into_response()
        }
        None => (StatusCode::OK, "ok\n").into_response(),
        Some(why) => (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).into_response(),
    }
}

fn unhealthy(pages: &StatusPages, view: &ClusterView) -> Option<String> {
    if pages.stop.is_cancelled() {
        return Some("the node is stopping".to_owned());
    }
    if pages.raft.as_ref().is_some_and(|raft| raft.status().fatal.is_some()) {
        return Some("Raft has stopped; the node's log has the cause".to_owned());
    }
    if !pages.life.ready() {
        return Some("the node is starting".to_owned());
    }
    if let Some(own) = view.loads.get(&view.me).filter(|_| isolation::fails_health_check(view)) {
        let shown: Vec<_> = own.load.starved.iter().filter(|name| is_listed(&view.catalog, name)).cloned().collect();
        let reason =
            if shown.is_empty() { "it has no majority, and no audio".into() } else { isolation::reason(&shown) };
        return Some(format!("this node gets no new listeners: {reason}"));
    }
    // A node without a majority is healthy while it has audio (invariant 5). A node at its limits is healthy too.
    match eligibility(view, view.me) {
        Ok(()) | Err(IneligibleReason::ClientsFull | IneligibleReason::BandwidthFull | IneligibleReason::Starved) => {
            None
        }
        Err(why) => Some(format!("this node gets no new listeners: {why}")),
    }
}
