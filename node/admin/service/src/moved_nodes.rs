//! Looks for the other members at addresses that an administrator names.

use autoradio_cluster::{membership::find_peers_at, peer::PeerUrl};
use autoradio_machine::Member;
use autoradio_placement::{
    label::{node_label, sorted_labels},
    nodes::{eligibility::can_supply, moved::url_at},
};
use autoradio_proto::{
    failure,
    keep::{FindNodesReply, FoundNode},
};
use tonic::Status;

use crate::Context;

/// One for each node of the largest cluster. Each is tried for every member.
const ADDRESSES_MAX: usize = 50;

pub(crate) async fn find(context: &Context, addresses: Vec<String>) -> Result<FindNodesReply, Status> {
    let words = addresses.iter().flat_map(|text| text.split([',', ' '])).filter(|word| !word.is_empty());
    let without_scheme =
        |word: &str| word.split_once("://").map_or(word, |(_, rest)| rest).trim_end_matches('/').to_owned();
    let addresses = Vec::from_iter(words.map(without_scheme));
    if !(1..=ADDRESSES_MAX).contains(&addresses.len()) {
        return Err(failure::invalid(format!("give 1 to {ADDRESSES_MAX} addresses")));
    }
    let is_invalid =
        |it: &&String| it.contains(['/', '@']) || url_at(&Member::default(), it).parse::<PeerUrl>().is_err();
    if let Some(address) = addresses.iter().find(is_invalid) {
        return Err(failure::invalid(format!("{address:?} is not a host name or an IP address, such as 192.0.2.7")));
    }
    let view = context.view.now();
    let found = find_peers_at(&context.peers, &view, addresses).await;
    let is_missing = |id: &_| *id != view.me && !can_supply(&view, *id) && !found.iter().any(|(node, _)| node == id);
    let missing = sorted_labels(&view, view.catalog.members.keys().copied().filter(is_missing));
    let found = found.into_iter().map(|(node, peer_url)| FoundNode { name: node_label(&view, node), peer_url });
    Ok(FindNodesReply { found: found.collect(), missing })
}
