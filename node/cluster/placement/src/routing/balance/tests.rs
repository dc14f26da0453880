use super::*;
use crate::example::{Example, name};

/// How often each node is first in 3,000 playlists.
fn first_choice_counts(cluster: &Example) -> Vec<u32> {
    let mut count = vec![0; cluster.view.catalog.members.len()];
    for seed in 0..3_000 {
        count[best_nodes(&cluster.view, &LbPolicy::default(), &name("/a"), 4, seed)[0] as usize - 1] += 1;
    }
    count
}

#[test]
fn all_of_fifty_nodes_come_first_though_three_have_the_stream() {
    let mut cluster = Example::nodes(50);
    cluster.on_air("/a", 2, 7, 10, &[2, 4, 6]);
    assert!(
        first_choice_counts(&cluster).iter().all(|count| (30..100).contains(count)),
        "{:?}",
        first_choice_counts(&cluster)
    );
}

#[test]
fn a_node_whose_listeners_get_no_audio_comes_last() {
    let mut cluster = Example::nodes(3);
    cluster.on_air("/a", 2, 7, 10, &[2]);
    let log = cluster.log("/a", 3, 7, 5);
    (log.live, log.listeners) = (false, 1);
    assert!((0..50).all(|seed| best_nodes(&cluster.view, &LbPolicy::default(), &name("/a"), 9, seed)[2] == 3));
}

#[test]
fn a_node_of_a_tenth_of_the_size_gets_a_tenth_of_the_listeners() {
    // Limited by bandwidth, by listeners, and by both. Node 1 is always unlimited.
    for limits in [[(100, 9_000), (10, 9_000)], [(1_000, 1_000), (1_000, 100)], [(100, 3_100), (10, 312)]] {
        let mut cluster = Example::nodes(3);
        for (id, limit) in (2..).zip(limits) {
            let public = &mut cluster.member(id).public;
            (public.bwlimit_mbit_per_s, public.max_clients) = limit;
        }
        let found = first_choice_counts(&cluster);
        assert!((100..190).contains(&found[2]) && found[0].abs_diff(found[1]) < 170, "{limits:?}: {found:?}");
    }
}

#[test]
fn a_listener_is_redirected_only_to_a_node_that_is_better_off() {
    let mut cluster = Example::nodes(3);
    (1..=3).for_each(|id| cluster.member(id).public.bwlimit_mbit_per_s = 8);
    cluster.member(3).drained = true;
    let targets = [500_000, 950_000, 1_000_000].map(|needed| {
        cluster.load(2).needed_bytes_per_s = Some(needed);
        [Room::Reserve, Room::Exhausted].map(|room| redirect_target(&cluster.view, &name("/a"), room, 0, |_| true))
    });
    assert_eq!(targets, [[Some(2), Some(2)], [None, Some(2)], [None, None]]);
    cluster.load(2).bwlimit_is_guess = true;
    assert_eq!(redirect_target(&cluster.view, &name("/a"), Room::Exhausted, 0, |_| true), Some(2));
    assert_eq!(redirect_target(&cluster.view, &name("/a"), Room::Exhausted, 0, |_| false), None);
}

#[test]
fn the_emptier_node_gets_more() {
    let mut cluster = Example::nodes(3);
    for (id, listeners) in [(1, 0), (2, 50), (3, 80)] {
        cluster.member(id).public.max_clients = 100;
        cluster.load(id).listeners = listeners;
    }
    let first_choice_counts = |spec: &str| {
        let policy: LbPolicy = spec.parse().unwrap();
        let mut count = [0; 3];
        (0..3000).for_each(|seed| count[best_nodes(&cluster.view, &policy, &name("/a"), 3, seed)[0] as usize - 1] += 1);
        count
    };
    // The expected ratio is 100 : 50 : 20.
    let found = first_choice_counts("listeners_score,weighted");
    assert!(
        (1600..1930).contains(&found[0]) && (750..1010).contains(&found[1]) && (270..440).contains(&found[2]),
        "{found:?}"
    );
    assert_eq!(first_choice_counts("listeners_score,best"), [3000, 0, 0]);
    assert!(first_choice_counts("listeners_score,random").iter().all(|n| (900..1100).contains(n)));
    // The fullest node never wins a comparison of two.
    let least = first_choice_counts("listeners_score,least");
    assert!((1_850..2_150).contains(&least[0]) && least[2] == 0, "{least:?}");
    let shares: Vec<_> = explain(&cluster.view, &"listeners_score,best".parse().unwrap(), &name("/a"))
        .iter()
        .map(|node| (node.score_percent, node.share_percent))
        .collect();
    assert_eq!(shares, [(100, 100), (50, 0), (20, 0)]);
}

#[test]
fn full_and_dead_nodes() {
    let mut cluster = Example::nodes(3);
    cluster.report(1).age_ms = 9_000;
    cluster.member(2).public.bwlimit_mbit_per_s = 10;
    cluster.load(2).sent_bytes_per_s = 1_250_000;
    assert_eq!(best_nodes(&cluster.view, &LbPolicy::default(), &name("/a"), 3, 0), [3]);
    cluster.member(3).public.ips.clear();
    // Only the full node is left, which is better than none.
    assert_eq!(best_nodes(&cluster.view, &LbPolicy::default(), &name("/a"), 3, 0), [2]);
    assert!(best_nodes(&Example::nodes(0).view, &LbPolicy::default(), &name("/a"), 3, 0).is_empty());
}

#[test]
fn listen_url_prefers_name_then_ipv4() {
    let mut cluster = Example::nodes(1);
    let url = |cluster: &mut Example, domain: &str| {
        let member = cluster.member(1);
        url_at(member, domain, member.public.http_port, &name("/a+b/ü.ogg"))
    };
    assert_eq!(url(&mut cluster, "radio.test").as_deref(), Some("http://host1.radio.test/a+b/%C3%BC.ogg"));
    cluster.member(1).public.http_port = 8080;
    assert_eq!(url(&mut cluster, "").as_deref(), Some("http://192.0.2.1:8080/a+b/%C3%BC.ogg"));
    cluster.member(1).public.ips.remove(0);
    assert_eq!(url(&mut cluster, "").as_deref(), Some("http://[2001:db8::1]:8080/a+b/%C3%BC.ogg"));
    cluster.member(1).public.ips.clear();
    assert_eq!(url(&mut cluster, ""), None);
    cluster.member(1).name.clear();
    assert_eq!(url(&mut cluster, "radio.test"), None);
}
