use autoradio_icy::paths::{Resource, hls_folder_uri, resource};
use autoradio_placement::{
    ClusterView,
    example::{Example, name},
    replication::followers::is_replicated,
};

use super::*;

#[test]
fn paths_are_parsed_and_relative_uris_built() {
    for (path, found) in [
        ("/a/live.mp3.m3u8", Some(Resource::Playlist)),
        ("/a/live.mp3.hls/variants.m3u8", Some(Resource::Variants)),
        ("/a/live.mp3.hls/rewind.m3u8", Some(Resource::Rewind)),
        ("/a/live.mp3.hls/17.mp3", Some(Resource::Segment(17))),
        ("/a/live.mp3.hls/4.mp4", Some(Resource::Init(4))),
        ("/a/live.mp3.hls/x.mp3", None),
        ("/a/live.mp3/17.mp3", None),
        ("/.m3u8", None),
    ] {
        assert_eq!(resource(path), found.map(|it| (name("/a/live.mp3"), it)), "{path}");
    }
    assert_eq!(hls_folder_uri(&name("/a/ü:b")), "%C3%BC%3Ab.hls");
    assert_eq!(variant_uri(&name("/a/b"), &name("/low")), "../../low.m3u8");
}

#[test]
fn segment_waits_for_replicas_unless_they_are_dead_or_overdue() {
    let mut it = Example::nodes(3);
    it.view.me = 1;
    let listed =
        |it: &Example| [false, true].map(|is_overdue| is_replicated(&it.view, &name("/a"), (7, 10), is_overdue));
    assert_eq!(listed(&it), [true, true], "no other node has the mount");
    it.log("/a", 2, 6, 99);
    assert_eq!(listed(&it), [false, true], "node 2 is on another side of a fork");
    it.log("/a", 2, 7, 9);
    it.log("/a", 3, 7, 9);
    assert_eq!(listed(&it), [false, false]);
    it.log("/a", 2, 8, 0);
    assert_eq!(listed(&it), [false, true]);
    it.report(3).age_ms = 2_000;
    assert_eq!(listed(&it), [true, true]);
}

#[test]
fn nodes_agree_on_the_counting_node_and_identical_players_count_twice() {
    let mut it = Example::nodes(5);
    let groups: Vec<_> = (0..100).map(|n| client_group([192, 0, 2, n].into(), "mpv", "")).collect();
    let counting = |it: &Example, me| {
        let view = ClusterView { me, ..it.view.clone() };
        groups.iter().map(|group| CountingNodes::of(&view).node_for(*group)).collect::<Vec<_>>()
    };
    let before = counting(&it, 1);
    assert!(before == counting(&it, 2) && (1..=5).all(|node| before.contains(&node)));
    it.report(3).age_ms = 60_000;
    assert!(before.iter().zip(counting(&it, 1)).all(|(before, after)| (*before == 3) == (*before != after)));
    let mut seats = FetchCounts::default();
    assert_eq!([5, 6, 5, 7, 6, 7].map(|segment| seats.record(segment)), [0, 0, 1, 0, 1, 1]);
}

#[test]
fn small_node_counts_few_groups() {
    let mut it = Example::nodes(3);
    for (id, max_clients) in [(1, 1_000), (2, 1_000), (3, 100)] {
        it.member(id).public.max_clients = max_clients;
    }
    let nodes = CountingNodes::of(&it.view);
    assert!((70..130).contains(&(0..2_100).filter(|group| nodes.node_for(*group) == 3).count()));
}

#[test]
fn query_is_added_to_segments_and_initialization_sections() {
    let playlist = "#EXTM3U\n#EXT-X-MAP:URI=\"a.hls/7.mp4\"\n#EXTINF:6.0,\na.hls/1.m4s?v=2\n";
    let expected = "#EXTM3U\n#EXT-X-MAP:URI=\"a.hls/7.mp4?t=x\"\n#EXTINF:6.0,\na.hls/1.m4s?v=2&t=x\n";
    assert_eq!(["", "t=x"].map(|query| super::with_query_in_uris(playlist.into(), query)), [playlist, expected]);
}

#[test]
fn players_may_be_failing_over_only_shortly_after_a_node_was_lost() {
    let mut it = Example::nodes(3);
    let after = |age_ms| {
        it.report(2).age_ms = age_ms;
        super::has_just_lost_a_node(&it.view)
    };
    assert_eq!([500, 5_000, 60_000].map(after), [false, true, false]);
}
