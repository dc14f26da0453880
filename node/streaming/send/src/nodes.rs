//! The node addresses that a sender knows, from nodes' reports and from resolving the configured host names.

use std::{net::SocketAddr, sync::Arc};

use autoradio_icy::sender_messages::{ADDRESSES_MAX, Address};
use futures_util::future::join_all;
use tokio::net::lookup_host;

use crate::Options;

/// The candidate addresses for a connection.
#[derive(Debug, Default)]
pub(crate) struct Nodes {
    /// The node addresses that the most recently used node reported.
    pub(crate) reported: Vec<Address>,
    /// Addresses from DNS.
    pub(crate) resolved: Vec<Address>,
    /// The address of the previous connection.
    pub(crate) previous: Option<SocketAddr>,
    /// The address of a connection that stalled. This address is tried first, because the fault may lie in the sender's
    /// own uplink rather than in the node.
    pub(crate) preferred: Option<Address>,
}

impl Nodes {
    /// Returns the addresses in the order to try them. The preferred address comes first, and the other addresses of
    /// the previous node come last.
    pub(crate) fn in_order(&self) -> Vec<Address> {
        let mut all: Vec<Address> = Vec::new();
        for node in self.reported.iter().take(ADDRESSES_MAX).chain(&self.resolved) {
            if all.iter().all(|known| known.at != node.at) {
                all.push(node.clone());
            }
        }
        let previous = self.reported.iter().find(|node| Some(node.at) == self.previous).map(|node| &node.host);
        all.sort_by_key(|node| Some(node.at) == self.previous || Some(&node.host) == previous);
        if let Some(preferred) = &self.preferred {
            all.retain(|node| node.at != preferred.at);
            all.insert(0, preferred.clone());
        }
        all
    }
}

/// Resolves the configured host names, and returns the last error if none resolves. The system's resolver can be slow,
/// so callers with known addresses do not wait for this.
pub(crate) async fn look_up(options: Arc<Options>) -> Result<Vec<Address>, String> {
    let looked = join_all(options.servers.iter().map(|(host, port)| lookup_host((host.as_str(), *port)))).await;
    let (mut resolved, mut why) = (Vec::new(), "no node address was found; check --to".to_owned());
    for ((host, _), addresses) in options.servers.iter().zip(looked) {
        match addresses {
            Ok(addresses) => {
                resolved.extend(addresses.take(ADDRESSES_MAX).map(|at| Address { host: host.clone(), at }))
            }
            Err(error) => why = format!("{host}: {error}"),
        }
    }
    if resolved.is_empty() { Err(why) } else { Ok(resolved) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_deduplicated_and_the_previous_node_is_last() {
        let node = |host: &str, n: u8| Address { host: host.into(), at: ([192, 0, 2, n], 80).into() };
        let mut nodes = Nodes {
            reported: vec![node("one", 1), node("one", 11), node("two", 2)],
            resolved: vec![node("radio", 1), node("radio", 2), node("radio", 3)],
            previous: Some(node("one", 1).at),
            preferred: None,
        };
        assert_eq!(nodes.in_order(), [node("two", 2), node("radio", 3), node("one", 1), node("one", 11)]);
        nodes.preferred = Some(node("one", 1));
        assert_eq!(nodes.in_order(), [node("one", 1), node("two", 2), node("radio", 3), node("one", 11)]);
    }
}
