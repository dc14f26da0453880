//! Detects peers that run the first release of autoradio. That release has no feature levels and applies log entries by
//! different rules, so it cannot share a cluster with this version.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::NodeId;
use autoradio_proto::peer::{ClockRequest, join_client::JoinClient};
use futures_util::future::{BoxFuture, join_all};
use tokio::time::timeout;
use tonic::{Code, transport::Channel};

use crate::{
    peer::PeerUrl,
    trust::{Keyring, PeerName},
};

/// Timeout for probing a peer's release. It covers TCP, TLS and the request at the longest supported round trip,
/// because no round trip has been measured yet. An unreachable peer fails sooner, at the connect timeout.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// How to upgrade a cluster of the first release.
pub const FIRST_RELEASE_UPGRADE: &str = "the first build of autoradio 0.1.0 cannot share a cluster with this \
    version. Stop all nodes, install this version on each, then start them all; see docs/operating/upgrades.md";

/// Whether the node behind `channel` runs the first release, which is the only release without the `Join.Clock` RPC.
pub(super) async fn runs_first_release(channel: Channel) -> bool {
    let response = timeout(PROBE_TIMEOUT, JoinClient::new(channel).clock(ClockRequest {})).await;
    matches!(response, Ok(Err(status)) if status.code() == Code::Unimplemented)
}

/// The URLs of the peers that are running the first release now.
pub fn first_release_peers<'a>(
    keyring: &'a Keyring,
    peers: &'a BTreeMap<NodeId, String>,
) -> BoxFuture<'a, Vec<String>> {
    let probe = move |node_id: NodeId, url: &'a String| async move {
        let at: PeerUrl = url.parse().ok()?;
        let channel = match keyring.clock_config(PeerName { node_id, ..keyring.name() }).filter(|_| at.tls()) {
            Some(config) => at.channel_over(at.connect_tls(config).await.ok()?).await.ok()?,
            None => at.plain(),
        };
        runs_first_release(channel).await.then(|| url.clone())
    };
    Box::pin(async move {
        let probes = peers.iter().map(|(node_id, url)| timeout(PROBE_TIMEOUT, probe(*node_id, url)));
        join_all(probes).await.into_iter().filter_map(|found| found.ok().flatten()).collect()
    })
}
