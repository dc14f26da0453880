//! A test cluster, whichever way its nodes are hosted.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    ops::{Deref, DerefMut},
    time::Duration,
};

use crate::eventually_within;

/// One way to host nodes. It holds the state that outlives a node's process, such as folders and options.
pub trait Hosting: Sized {
    /// A node's number.
    type Id: Copy + Ord + Debug;
    /// The handle of a running node.
    type Node;

    /// The leader that a test may rely on, if there is one. For daemons, it is [`Cluster::named_by_all`].
    fn settled_leader(cluster: &Cluster<Self>) -> Option<Self::Id>;
}

/// A hosting whose nodes are tasks of the test's own runtime.
pub trait AsyncHosting: Hosting {
    /// How long the cluster may take to elect a leader.
    const TIMEOUT: Duration;

    /// Starts a node from its data folder.
    fn start_node(&mut self, id: Self::Id) -> impl Future<Output = Self::Node>;

    /// Stops a node, and waits until its data folder is free.
    fn stop_node(&self, id: Self::Id, node: Self::Node) -> impl Future<Output = ()>;
}

/// The running nodes of a test cluster. It dereferences to its hosting.
#[derive(Debug)]
pub struct Cluster<H: Hosting> {
    // The first field, so that the nodes are dropped before their folders.
    nodes: BTreeMap<H::Id, H::Node>,
    hosting: H,
}

impl<H: Hosting> Cluster<H> {
    /// A cluster in which no node runs yet.
    pub fn new(hosting: H) -> Self {
        Self { nodes: BTreeMap::new(), hosting }
    }

    /// Adds a node that has been started.
    pub fn insert(&mut self, id: H::Id, node: H::Node) {
        assert!(self.nodes.insert(id, node).is_none(), "node {id:?} runs already");
    }

    /// Takes out a running node, which the caller then ends.
    pub fn remove(&mut self, id: H::Id) -> H::Node {
        self.nodes.remove(&id).expect("the node runs")
    }

    /// The handle of a running node.
    pub fn handle(&self, id: H::Id) -> &H::Node {
        self.nodes.get(&id).expect("the node runs")
    }

    /// A node's handle, or `None` if it has been stopped.
    pub fn handle_mut(&mut self, id: H::Id) -> Option<&mut H::Node> {
        self.nodes.get_mut(&id)
    }

    /// The running nodes, in ascending order.
    pub fn running_ids(&self) -> impl Iterator<Item = H::Id> {
        self.nodes.keys().copied()
    }

    /// The running node that all running nodes name as their leader.
    pub fn named_by_all(&self, leader_of: impl Fn(H::Id) -> Option<H::Id>) -> Option<H::Id> {
        let mut named = self.running_ids().map(leader_of);
        named.next()?.filter(|leader| self.nodes.contains_key(leader) && named.all(|other| other == Some(*leader)))
    }

    /// The leader, by the rule of [`Hosting::settled_leader`].
    pub fn agreed_leader(&self) -> Option<H::Id> {
        H::settled_leader(self)
    }
}

impl<H: AsyncHosting> Cluster<H> {
    /// Waits for [`Cluster::agreed_leader`].
    pub async fn leader(&self) -> H::Id {
        eventually_within("there is one leader", H::TIMEOUT, async || self.agreed_leader()).await
    }

    /// Waits for a leader, and returns the first running node that is not the leader.
    pub async fn follower(&self) -> H::Id {
        let leader = self.leader().await;
        self.running_ids().find(|id| *id != leader).expect("there is a follower")
    }

    /// Stops a running node.
    pub async fn stop(&mut self, id: H::Id) {
        let node = self.remove(id);
        self.hosting.stop_node(id, node).await;
    }

    /// Starts a stopped node from its data folder.
    pub async fn restart(&mut self, id: H::Id) {
        let node = self.hosting.start_node(id).await;
        self.insert(id, node);
    }

    /// Stops all other nodes, in ascending order.
    pub async fn stop_all_but(&mut self, survivor: H::Id) {
        for id in self.running_ids().filter(|id| *id != survivor).collect::<Vec<_>>() {
            self.stop(id).await;
        }
    }

    /// Stops all nodes, in ascending order.
    pub async fn stop_all(&mut self) {
        while let Some((id, node)) = self.nodes.pop_first() {
            self.hosting.stop_node(id, node).await;
        }
    }
}

/// Makes a wrapper dereference to its field. Only this crate can add methods to [`Cluster`], so each hosting wraps it in
/// a type that has the hosting's own constructors and methods.
#[macro_export]
macro_rules! deref_to {
    ($wrapper:ty, $field:tt: $target:ty) => {
        impl std::ops::Deref for $wrapper {
            type Target = $target;

            fn deref(&self) -> &$target {
                &self.$field
            }
        }

        impl std::ops::DerefMut for $wrapper {
            fn deref_mut(&mut self) -> &mut $target {
                &mut self.$field
            }
        }
    };
}

impl<H: Hosting> Deref for Cluster<H> {
    type Target = H;

    fn deref(&self) -> &H {
        &self.hosting
    }
}

impl<H: Hosting> DerefMut for Cluster<H> {
    fn deref_mut(&mut self) -> &mut H {
        &mut self.hosting
    }
}

/// The number of voters in a cluster of daemons. A fourth node stays a learner, and at most five nodes vote.
#[must_use]
pub fn voters_among(members: usize) -> usize {
    if members == 4 { 3 } else { members.min(5) }
}
