//! The node addresses that a sender knows, from nodes' reports and from resolving the configured host names.

use std::{net::SocketAddr, sync::Arc};

use autoradio_icy::sender_messages::{ADDRESSES_MAX, Address};
use futures_util::future::join_all;
use tokio::net::lookup_host;

use crate::Options;

/// The candidate addresses for a connection.
#[derive(Debug, Default)]
pub(crate) struct Nodes {
    /// Addresses from the last node's report.
    pub(crate) told: Vec<Address>,
    /// Addresses from DNS.
    pub(crate) found: Vec<Address>,
    /// The address of the previous connection.
    pub(crate) left: Option<SocketAddr>,
    /// The address to try first, because the fault may be in the sender's own uplink.
    pub(crate) kept: Option<Address>,
}

impl Nodes {
    /// Returns the addresses in the order to try them. The preferred address comes first, and the other addresses of
    /// the previous node come last.
    pub(crate) fn in_order(&self) -> Vec<Address> {
        let mut all: Vec<Address> = Vec::new();
        for node in self.told.iter().take(ADDRESSES_MAX).chain(&self.found) {
            if all.iter().all(|known| known.at != node.at) {
                all.push(node.clone());
            }
        }
        let left = self.told.iter().find(|node| Some(node.at) == self.left).map(|node| &node.host);
        all.sort_by_key(|node| Some(node.at) == self.left || Some(&node.host) == left);
        if let Some(kept) = &self.kept {
            all.retain(|node| node.at != kept.at);
            all.insert(0, kept.clone());
        }
        all
    }
}

/// Resolves the configured host names, and returns the last error if none resolves. The system's resolver can be slow,
/// so callers with known addresses do not wait for this.
pub(crate) async fn look_up(options: Arc<Options>) -> Result<Vec<Address>, String> {
    let looked = join_all(options.servers.iter().map(|(host, port)| lookup_host((host.as_str(), *port)))).await;
    let (mut found, mut why) = (Vec::new(), "no node has an address".to_owned());
    for ((host, _), addresses) in options.servers.iter().zip(looked) {
        match addresses {
            Ok(addresses) => found.extend(addresses.take(ADDRESSES_MAX).map(|at| Address { host: host.clone(), at })),
            Err(error) => why = format!("{host}: {error}"),
        }
    }
    if found.is_empty() { Err(why) } else { Ok(found) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_address_is_tried_once_and_the_machine_that_was_left_last() {
        let node = |host: &str, n: u8| Address { host: host.into(), at: ([192, 0, 2, n], 80).into() };
        let mut nodes = Nodes {
            told: vec![node("one", 1), node("one", 11), node("two", 2)],
            found: vec![node("radio", 1), node("radio", 2), node("radio", 3)],
            left: Some(node("one", 1).at),
            kept: None,
        };
        assert_eq!(nodes.in_order(), [node("two", 2), node("radio", 3), node("one", 1), node("one", 11)]);
        nodes.kept = Some(node("one", 1));
        assert_eq!(nodes.in_order(), [node("one", 1), node("two", 2), node("radio", 3), node("one", 11)]);
    }
}

//~ told>reported found>resolved left>previous kept>preferred each_address_is_tried_once_and_the_machine_that_was_left_last>addresses_are_deduplicated_and_the_previous_node_is_last
