//! Collects the input of [`diagnose`] from all nodes and from public DNS, concurrently.

use std::time::Duration;

use autoradio_cluster::trust::now_ms;
use autoradio_machine::NodeId;
use autoradio_placement::{
    ClusterView,
    label::node_label,
    nodes::eligibility::is_alive,
    status::doctor::{Diagnostics, DiagnosticsResult, check_authentication, diagnose},
};
use autoradio_proto::{
    admin::{DoctorReply, LinkInfo},
    failure,
    peer::ExamineRequest,
};
use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::Status;

use crate::{context::Context, station::domain};

/// Timeout for one node's report. The node's own probes take at most five seconds.
const EXAMINE_TIMEOUT: Duration = Duration::from_secs(8);

/// Runs all checks. `resolver` is an IP address, or empty to use the system's resolvers.
pub(super) async fn run(context: &Context, resolver: &str) -> Result<DoctorReply, Status> {
    let resolver = (!resolver.is_empty()).then(|| resolver.parse()).transpose();
    let resolver = resolver.map_err(|_| failure::invalid("the resolver must be an IP address, such as 192.0.2.53"))?;
    let view = context.view.now();
    let nodes = join_all(view.catalog.members.keys().map(|node| examine_node(context, *node)));
    let (nodes, outside) = tokio::join!(nodes, domain::look_up(&view, resolver));
    let mut findings = diagnose(&view, &nodes.into_iter().collect(), outside.as_ref());
    findings.push(check_authentication(context.raft.read(|machine| machine.auth_enabled())));
    Ok(DoctorReply { findings: findings.into_iter().map(domain::finding_info).collect(), links: links(&view) })
}

/// Every measured link between reachable nodes.
fn links(view: &ClusterView) -> Vec<LinkInfo> {
    let mut links = Vec::new();
    for (&from, report) in view.loads.iter().filter(|(from, _)| is_alive(view, **from)) {
        for (&to, link) in report.load.links.iter().filter(|(to, _)| is_alive(view, **to)) {
            let lag_ms = view.loads.get(&to).and_then(|report| report.load.replication_lag_ms.get(&from));
            links.push(LinkInfo {
                from: node_label(view, from),
                to: node_label(view, to),
                rtt_ms: link.rtt_ms,
                loss_ppm: link.loss_ppm,
                uses_bbr: link.uses_bbr,
                replication_lag_ms: lag_ms.copied().unwrap_or(0),
            });
        }
    }
    links
}

async fn examine_node(context: &Context, node: NodeId) -> (NodeId, DiagnosticsResult) {
    let asked_ms = now_ms();
    let answer =
        timeout(EXAMINE_TIMEOUT, request_examination(context, node)).await.unwrap_or_else(|_| Err("timed out".into()));
    (node, DiagnosticsResult { request_times_ms: (asked_ms, now_ms()), response: answer })
}

async fn request_examination(context: &Context, node: NodeId) -> Result<Diagnostics, String> {
    let reply = if node == context.raft.node_id() {
        context.inspector.examine().await
    } else {
        let mut client = context.peers.client(node).map_err(|error| error.to_string())?;
        client.examine(ExamineRequest {}).await.map_err(|status| status.message().to_owned())?.into_inner()
    };
    serde_json::from_str(&reply.json).map_err(|error| format!("invalid response: {error}"))
}
