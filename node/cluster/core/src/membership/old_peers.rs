//! Detects peers whose program does not support [`Level::MINIMUM`]. Those releases do not report their level on
//! request, so the probes infer it from calls that change nothing.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{Level, NodeId};
use autoradio_proto::peer::{JoinRequest, UnfinishedRequest, join_client::JoinClient, peer_client::PeerClient};
use autoradio_store::Identity;
use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use tokio::time::timeout;
use tonic::Code;

use crate::{
    peer::{Envelope, PeerUrl},
    trust::{Keyring, PeerName},
};

/// The code with which a member of any release rejects a joining node that does not support the cluster's level.
pub(super) const BELOW_CLUSTER_LEVEL: Code = Code::FailedPrecondition;
/// The code with which this version rejects an old node while its own cluster is below the minimum level.
pub(super) const BELOW_MINIMUM_LEVEL: Code = Code::OutOfRange;

/// The join request of an old node. A member that would admit such a node rejects it as an invalid argument instead,
/// because it has no peer URL.
pub(super) fn old_node_request() -> JoinRequest {
    JoinRequest { name: "probe".into(), level: Level::MINIMUM.number() - 1, ..JoinRequest::default() }
}

enum Finding<'a> {
    ClusterHasMinimumLevel,
    OldProgram(&'a str),
}

/// The URLs of the peers that are running an old program now. The result is empty as soon as one peer shows that the
/// cluster has reached the minimum level, so that a rolling upgrade does not wait for peers that are down.
pub fn old_peers<'a>(
    me: &'a Identity,
    keyring: &'a Keyring,
    peers: &'a BTreeMap<NodeId, String>,
    probe_timeout: Duration,
) -> BoxFuture<'a, Vec<&'a str>> {
    Box::pin(async move {
        let mut probes = FuturesUnordered::new();
        for (node_id, url) in peers {
            probes.push(timeout(probe_timeout, probe(me, keyring, *node_id, url)));
        }
        let mut urls = Vec::new();
        while let Some(finding) = probes.next().await {
            match finding {
                Ok(Some(Finding::ClusterHasMinimumLevel)) => return Vec::new(),
                Ok(Some(Finding::OldProgram(url))) => urls.push(url),
                Ok(None) | Err(_) => {}
            }
        }
        urls.sort_unstable();
        urls
    })
}

async fn probe<'a>(me: &Identity, keyring: &Keyring, node_id: NodeId, url: &'a str) -> Option<Finding<'a>> {
    let at: PeerUrl = url.parse().ok()?;
    let channel = match keyring.client_config(PeerName { node_id, ..keyring.name() }) {
        Some(config) => match at.connect_tls(config).await {
            Ok(stream) => at.channel_over(stream).await.ok()?,
            Err(_) if !at.tls() => at.plain(),
            Err(_) => return None,
        },
        None => at.plain(),
    };
    let rejection = JoinClient::new(channel.clone()).join(old_node_request()).await.err()?;
    // A status that has a source is a local transport error.
    if rejection.code() == BELOW_MINIMUM_LEVEL || std::error::Error::source(&rejection).is_some() {
        return None;
    }
    if rejection.code() == BELOW_CLUSTER_LEVEL {
        return Some(Finding::ClusterHasMinimumLevel);
    }
    // The peer may still run 1.1.0, in a cluster whose level waits for an absent member. That release added this RPC.
    // The first two builds of 0.1.0 reject the envelope before they look for the RPC.
    let mut client = PeerClient::with_interceptor(channel, Envelope::new(me, node_id));
    let failure = client.unfinished(UnfinishedRequest::default()).await.err()?;
    matches!(failure.code(), Code::Unimplemented | Code::FailedPrecondition).then_some(Finding::OldProgram(url))
}
