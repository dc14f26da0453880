//! The nodes that a sender knows of: those that nodes named, and all addresses of the names that it was given.

use std::{net::SocketAddr, sync::Arc};

use autoradio_policy::sender_messages::{ADDRESSES_MAX, Address};
use futures_util::future::join_all;
use tokio::net::lookup_host;

use crate::Options;

/// Where a sender can go.
#[derive(Debug, Default)]
pub(crate) struct Nodes {
    /// By the last node.
    pub(crate) told: Vec<Address>,
    /// By DNS.
    pub(crate) found: Vec<Address>,
    /// Where it was last.
    pub(crate) left: Option<SocketAddr>,
    /// The address to stay at, because the fault may be in the sender's own line.
    pub(crate) kept: Option<Address>,
}

impl Nodes {
    /// In the order in which they are tried: the address that is kept comes first, and otherwise the machine that was left comes
    /// last, under whichever address.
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

/// All addresses of the names that were given; where there is none, why. It takes as long as the system's resolver does, and nothing that
/// can do without waits for it.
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
