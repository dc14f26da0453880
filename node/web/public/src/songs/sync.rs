//! Fetches the songs that this node has missed from the other nodes, one node at a time.

use std::{collections::BTreeMap, time::Duration};

use autoradio_cluster::peer::PeerError;
use autoradio_machine::NodeId;
use autoradio_placement::nodes::eligibility::is_alive;
use autoradio_proto::peer::{SongsDigest, SongsReply, SongsRequest};
use autoradio_runtime::aligned;
use tokio::time::timeout;

use super::{Lists, Songs};

/// How often a node compares its lists with one other node's.
const INTERVAL: Duration = Duration::from_secs(10);
/// The interval after a start, until [`STARTUP_SYNCS`] comparisons have been made.
const STARTUP_INTERVAL: Duration = Duration::from_millis(500);
/// One comparison is not enough after a start, because the other node may have just started too.
const STARTUP_SYNCS: u32 = 3;
const RPC_TIMEOUT: Duration = Duration::from_secs(10);
/// A reply ends after this much title text. Its JSON then stays far below gRPC's limit of 4 MiB.
const PAGE_TEXT_BYTES: usize = 256 << 10;
/// The most lists in one reply.
const PAGE_LISTS_MAX: usize = 250;

#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Connect(#[from] PeerError),
    #[error(transparent)]
    Rpc(#[from] tonic::Status),
    #[error("no response within {RPC_TIMEOUT:?}")]
    TimedOut,
    #[error("malformed response: {0}")]
    Malformed(#[from] serde_json::Error),
}

pub(super) async fn run(songs: &Songs) {
    let (mut previous, mut syncs) = (songs.context.raft.node_id(), 0_u32);
    loop {
        aligned::sleep(if syncs < STARTUP_SYNCS { STARTUP_INTERVAL } else { INTERVAL }).await;
        let view = songs.context.view.now();
        let peers = view.loads.keys().copied().filter(|node| *node != view.me && is_alive(&view, *node));
        // The next node in order of id, starting again after the last.
        let Some(node) = peers.min_by_key(|node| (*node <= previous, *node)) else { continue };
        (previous, syncs) = (node, syncs.saturating_add(1));
        if let Err(error) = fetch(songs, node).await {
            // The next round uses another node.
            tracing::debug!(node = %format_args!("{node:x}"), %error, "cannot fetch the recent songs");
        }
    }
}

async fn fetch(songs: &Songs, node: NodeId) -> Result<(), SyncError> {
    let (mut client, mut after) = (songs.context.peers.client(node)?, String::new());
    loop {
        let digests = songs.with_lists(|lists| {
            let remaining = lists.iter().filter(|(mount, _)| mount.as_str() > after.as_str());
            remaining.map(|(mount, list)| SongsDigest { mount: mount.to_string(), digest: list.digest() }).collect()
        });
        let call = client.songs(SongsRequest { after: after.clone(), digests });
        let reply = timeout(RPC_TIMEOUT, call).await.map_err(|_| SyncError::TimedOut)??.into_inner();
        let lists: Lists = serde_json::from_slice(&reply.lists)?;
        let last = lists.keys().next_back().map(ToString::to_string);
        songs.merge(lists);
        match last {
            Some(last) if reply.more && last > after => after = last,
            _ => return Ok(()),
        }
    }
}

impl Songs {
    /// Responds with the lists that differ from the caller's.
    pub(crate) fn serve_peer(&self, request: &SongsRequest) -> serde_json::Result<SongsReply> {
        let (page, more) = self.with_lists(|lists| differing(lists, request));
        Ok(SongsReply { lists: serde_json::to_vec(&page)?.into(), more })
    }
}

/// One page of the lists that differ from the caller's, and whether another page follows.
fn differing(lists: &Lists, request: &SongsRequest) -> (Lists, bool) {
    let known: BTreeMap<&str, u64> = request.digests.iter().map(|it| (it.mount.as_str(), it.digest)).collect();
    let (mut page, mut text_bytes) = (Lists::new(), 0);
    for (mount, list) in lists.iter().filter(|(mount, _)| mount.as_str() > request.after.as_str()) {
        if known.get(mount.as_str()) == Some(&list.digest()) {
            continue;
        }
        if text_bytes >= PAGE_TEXT_BYTES || page.len() == PAGE_LISTS_MAX {
            return (page, true);
        }
        text_bytes += list.text_bytes();
        page.insert(mount.clone(), list.clone());
    }
    (page, false)
}

#[cfg(test)]
mod tests {
    use autoradio_placement::example::name;

    use super::*;
    use crate::rules::song_list::SongList;

    #[test]
    fn only_differing_lists_are_sent_in_pages() {
        let mut list = SongList::new(1);
        list.record_title(&"A".into(), "", 1_000);
        let lists: Lists = (0..=PAGE_LISTS_MAX + 1).map(|n| (name(&format!("/{n:04}")), list.clone())).collect();
        let digests = vec![
            SongsDigest { mount: "/0000".into(), digest: list.digest() },
            SongsDigest { mount: "/0001".into(), digest: SongList::new(1).digest() },
        ];
        let (first, more) = differing(&lists, &SongsRequest { after: String::new(), digests });
        assert_eq!((first.len(), first.keys().next(), more), (PAGE_LISTS_MAX, Some(&name("/0001")), true));
        let after = first.keys().next_back().unwrap().to_string();
        let (second, more) = differing(&lists, &SongsRequest { after, digests: Vec::new() });
        assert_eq!((second.len(), more), (1, false));
    }
}
