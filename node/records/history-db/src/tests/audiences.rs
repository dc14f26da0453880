//! The audience of a play, if listeners rewind or are robots.

use super::*;

/// An HLS connection that receives the audio from `aired_ms` on.
fn rewind(listener: u64, start_ms: i64, length_ms: i64, aired_ms: i64) -> Record {
    let transport = format!("hls-{}", start_ms - aired_ms);
    with_connection(listen(listener, start_ms, length_ms), |connection| connection.transport = transport)
}

/// Three songs of five minutes from `T0` on, with these connections.
fn station(connections: impl IntoIterator<Item = Record>) -> Node {
    Node::with((0..3).map(|at| play(&at.to_string(), T0 + at * 5 * MINUTE, 5 * MINUTE)).chain(connections))
}

/// Each play's sessions, unique listeners and seconds listened.
fn audiences(node: &Node) -> Vec<(u64, u64, u64)> {
    let audiences = node.plays(T0, T0 + DAY).into_iter().map(|play| play.audience.unwrap());
    audiences.map(|it| (it.listeners, it.unique, it.listened_ms / 1000)).collect()
}

#[test]
fn robots_are_in_the_statistics_but_in_no_audience() {
    let node = station([listen(1, T0, MINUTE), robot(listen(2, T0, HOUR))]);
    assert_eq!(audiences(&node), [(1, 1, 60), (0, 0, 0), (0, 0, 0)]);
    assert_eq!(listened(&node.stats(T0, T0 + DAY, By::Player)), [("Robot", HOUR), ("Sonos", MINUTE)]);
}

#[test]
fn rewinding_listener_counts_for_the_play_that_they_received() {
    for start_ms in [T0 + 6 * MINUTE, T0 + 20 * HOUR] {
        let node = station([rewind(1, start_ms, 2 * MINUTE, T0 + MINUTE)]);
        assert_eq!(audiences(&node), [(1, 1, 120), (0, 0, 0), (0, 0, 0)]);
        assert_eq!(listened(&node.stats(start_ms, start_ms + HOUR, By::Mount)), [("/a", 2 * MINUTE)]);
        assert_eq!(listened_ms(&node.first_day()), 2 * MINUTE);
        let mut file = Vec::new();
        node.reader.export_sessions(T0, T0 + DAY, &mut file).unwrap();
        assert!(String::from_utf8(file).unwrap().ends_with(",hls,1,false\n"));
    }
}

#[test]
fn session_counts_once_for_each_play_however_it_jumps() {
    let at = |minute| T0 + minute * MINUTE;
    let node = station([
        listen(1, at(6), MINUTE),
        rewind(1, at(7), MINUTE, at(5)),
        rewind(1, at(8), MINUTE, at(1)),
        rewind(1, at(9), 2 * MINUTE, at(0)),
        listen(1, at(11), MINUTE),
        rewind(1, at(30), MINUTE, at(0)),
    ]);
    assert_eq!(audiences(&node), [(2, 1, 240), (1, 1, 120), (1, 1, 60)]);
}

#[test]
fn open_rewind_does_not_count_for_a_play_that_it_may_not_have_reached() {
    let mut node = station([]);
    node.add([open(rewind(1, T0 + HOUR, 0, T0 + 4 * MINUTE))], T0 + HOUR + 70 * SECOND);
    assert_eq!(audiences(&node), [(1, 1, 55), (0, 0, 0), (0, 0, 0)]);
}

#[test]
fn rewinds_reach_the_plays_of_every_window_once() {
    let starts = || (0..30).map(|at| T0 + at * 10 * MINUTE);
    let plays = starts().map(|start_ms| play(&start_ms.to_string(), start_ms, 10 * MINUTE));
    let rewinds = starts().flat_map(|ms| [(1, HOUR), (2, DAY)].map(|(id, delay)| rewind(id, ms + delay, MINUTE, ms)));
    assert_eq!(audiences(&Node::with(plays.chain(rewinds))), [(2, 2, 120); 30]);
}
