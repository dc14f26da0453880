use super::*;
use crate::{
    example::{Example, name},
    nodes::{link::Link, reach::ConnectFailure},
};

/// A cluster in which every node holds `/live`, whose origin is node 1.
fn cluster(size: u8, rtt_ms: impl Fn(NodeId, NodeId) -> u32) -> Example {
    let (mut it, all) = (Example::nodes(size), (1..=NodeId::from(size)).collect::<Vec<_>>());
    it.on_air("/live", 1, 7, 100, &all);
    for &a in &all {
        it.load(a).links = all.iter().map(|&b| (b, Link { rtt_ms: rtt_ms(a, b), ..Link::default() })).collect();
    }
    it
}

fn tree(it: &Example) -> Tree {
    Topology::of(&it.view).tree(&name("/live"), None)
}

#[test]
fn fifty_nodes_get_a_flat_tree_with_few_children_each() {
    let it = cluster(50, |a, b| ((a * b) % 9) as u32);
    let tree = tree(&it);
    assert_eq!(tree.members.len(), 50);
    assert!((1..=50).all(|node| tree.children(node).len() <= CHILDREN_MAX));
    assert!((2..=50).all(|node| (1..=3).contains(&tree.depth(node))));
    let followers = FollowerPool::of(&it.view).followers(&name("/live"), 1);
    assert!(followers.iter().all(|node| tree.parent(*node) == Some(1)));
}

#[test]
fn small_cluster_copies_from_the_origin() {
    assert_eq!(tree(&cluster(6, |_, _| 150)).children(1).len(), 5);
}

#[test]
fn stream_crosses_to_each_region_about_once() {
    let tree = tree(&cluster(50, |a, b| if a % 5 == b % 5 { 2 } else { 150 }));
    let crossings = (2..=50).filter(|node| tree.parent(*node).unwrap() % 5 != node % 5).count();
    assert!((4..=6).contains(&crossings), "{crossings}");
    assert!((1..=50).all(|node| tree.children(node).len() <= CHILDREN_MAX));
}

#[test]
fn dead_leftover_empty_and_unreachable_nodes_feed_nobody() {
    let inner = |it: &Example| (2..=25).find(|node| tree(it).depth(*node) == 1 && !tree(it).children(*node).is_empty());
    let faults: [fn(&mut Example, NodeId); 4] = [
        |it, node| it.report(node).age_ms = 60_000,
        |it, node| it.log("/live", node, 7, 9).is_leftover = true,
        |it, node| it.log("/live", node, 0, 0).live = false,
        |it, node| (1..=25).for_each(|other| drop(it.load(other).unreached.insert(node, ConnectFailure::default()))),
    ];
    for fault in faults {
        let mut it = cluster(25, |_, _| 1);
        let node = inner(&it).unwrap();
        fault(&mut it, node);
        let tree = tree(&it);
        assert!(tree.children(node).is_empty());
        assert!((2..=25).all(|other| other == node || tree.parent(other).is_some()));
    }
}

#[test]
fn nodes_that_disagree_form_no_cycle() {
    let own_parent = |node: NodeId| {
        let mut it = cluster(30, |a, b| (mix(a * b + node) % 300) as u32);
        (2..=30)
            .filter(|other| mix(other ^ node << 8).is_multiple_of(3))
            .for_each(|other| it.load(other).mounts.clear());
        Topology::of(&it.view).tree(&name("/live"), Some(node)).parent(node)
    };
    let parents: Vec<_> = (1..=30).map(own_parent).collect();
    for node in 2..=30 {
        let path = std::iter::successors(Some(node), |node| parents[usize::try_from(node - 1).unwrap()]);
        assert_eq!(path.take(30).last(), Some(1));
    }
}

#[test]
fn mount_without_a_living_origin_has_no_tree() {
    let mut it = cluster(5, |_, _| 1);
    it.report(1).age_ms = 60_000;
    assert_eq!(tree(&it), Tree::default());
}
