//! Finds the members that are no longer at their stored addresses. A member proves its identity with its certificate, so
//! any address may be tried.

use std::time::Duration;

use autoradio_machine::{Member, NodeId};
use autoradio_placement::{ClusterView, nodes::moved};
use autoradio_runtime::aligned;
use futures_util::future::{BoxFuture, join_all};
use tokio_util::sync::CancellationToken;

use crate::{peer::Peers, raft::RaftHandle, view::ViewHandle};

/// Load reports, which bring the addresses, have the same interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Searches for unreachable members until `stop`.
pub fn follow_moved_peers(raft: RaftHandle, view: ViewHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    let work = async move {
        loop {
            aligned::sleep(POLL_INTERVAL).await;
            let peers = raft.peers();
            let (stored, in_raft) = (peers.urls(), raft.status().addresses);
            peers.retain_moved(|node, url| {
                stored.contains_key(&node) && [&stored, &in_raft].iter().any(|urls| urls.get(&node) != Some(url))
            });
            let unreached = peers.reachability().unreached();
            if unreached.is_empty() {
                peers.set_given_addresses(Vec::new());
            }
            search(peers, &view.now(), |node| unreached.contains_key(&node)).await;
        }
    };
    Box::pin(async move { stop.run_until_cancelled(work).await.unwrap_or(()) })
}

/// Tries these addresses for all members now, and later for those that are unreachable. Returns each member that was
/// found, with its peer URL.
pub async fn find_peers_at(peers: &Peers, view: &ClusterView, addresses: Vec<String>) -> Vec<(NodeId, String)> {
    peers.set_given_addresses(addresses);
    search(peers, view, |node| node != view.me).await
}

async fn search(peers: &Peers, view: &ClusterView, is_wanted: impl Fn(NodeId) -> bool) -> Vec<(NodeId, String)> {
    let members = view.catalog.members.values().filter(|member| is_wanted(member.id));
    join_all(members.map(|member| find(peers, view, member))).await.into_iter().flatten().collect()
}

async fn find(peers: &Peers, view: &ClusterView, member: &Member) -> Option<(NodeId, String)> {
    let mut urls = moved::candidates(view, member, &peers.given_addresses());
    let known = peers.moved().remove(&member.id);
    // The member may have gone back to its stored address.
    urls.extend(member.peer_urls.first().filter(|_| known.is_some()).cloned());
    let probes = urls.into_iter().map(async |url| peers.is_at(member.id, &url).await.then_some(url));
    let url = join_all(probes).await.into_iter().flatten().next()?;
    if known.as_ref().or(member.peer_urls.first()) != Some(&url) {
        tracing::info!("found {} at its new address {url}", member.name);
        peers.set_moved(member.id, url.clone());
    }
    Some((member.id, url))
}
