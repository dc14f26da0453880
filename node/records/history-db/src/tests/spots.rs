//! The airings of inserts, and the orders that have none. Times are seconds after `T0`.

use super::*;

fn at(second: i64) -> i64 {
    T0 + second * SECOND
}

fn between(start_s: i64, end_s: i64, detail: Detail) -> Record {
    record(at(start_s), (end_s - start_s) * SECOND, detail)
}

/// A spot of 30 s.
fn spot(id: u64, due_s: Option<i64>) -> Insert {
    let (playlist, track, title) = ("spots".into(), "00000000000000a1".into(), "Bakery".into());
    Insert { id, due_ms: due_s.map(at), planned_ms: 30_000, playlist, clock: String::new(), track, title }
}

fn aired(start_s: i64, end_s: i64, insert: Insert) -> Record {
    between(start_s, end_s, Detail::Insert(insert))
}

fn order(playlist: &str, due_s: i64, obstacle: &str) -> Record {
    let order = Order { due_ms: at(due_s), playlist: playlist.into(), obstacle: obstacle.into(), ..Order::default() };
    record(at(due_s), 1, Detail::Order(order))
}

/// The order of a step of the playlist `break`.
fn step_order(step: u32, playlist: &str, due_s: i64, obstacle: &str) -> Record {
    let (playlist, clock, obstacle) = (playlist.into(), "break".into(), obstacle.into());
    record(at(due_s), 1, Detail::Order(Order { due_ms: at(due_s), playlist, clock, step, obstacle }))
}

fn source(kind: &str, start_s: i64, end_s: i64) -> Record {
    let dj = if kind == "dj" { "ada" } else { "" }.into();
    between(start_s, end_s, Detail::Source(Source { dj, kind: kind.into(), agent: "/a".into() }))
}

fn song(id: u64, start_s: i64, end_s: i64) -> Record {
    between(start_s, end_s, Detail::PlaylistPlay(track(&["Ann", "One"]), id, "hits".into()))
}

fn query(now_s: i64) -> SpotsQuery {
    let selection = Selection { mount: Some("/a".into()), from_ms: T0, until_ms: at(now_s) };
    SpotsQuery {
        selection,
        now_ms: at(now_s),
        is_complete: true,
        playlist: None,
        tracks: Vec::new(),
        other_playlists: Vec::new(),
    }
}

fn rows(node: &Node, query: &SpotsQuery) -> Vec<SpotRow> {
    let mut rows = Vec::new();
    let collect = |row| {
        rows.push(row);
        Ok(())
    };
    node.reader.spots(query, collect).unwrap();
    rows
}

fn outcomes(node: &Node, now_s: i64) -> Vec<String> {
    let describe = |row: SpotRow| match ((row.start_ms - T0) / SECOND, row.state) {
        (second, SpotState::Aired) => format!("{second} aired"),
        (second, SpotState::Cut(reason)) => format!("{second} cut: {reason}"),
        (second, SpotState::Missed(reason)) => format!("{second} missed: {reason}"),
    };
    rows(node, &query(now_s)).into_iter().map(describe).collect()
}

#[test]
fn insert_takes_its_time_from_the_song_and_is_in_no_royalty_report() {
    let music = [source("playout", 0, 400), song(1, 0, 200), song(2, 200, 400), listen(1, T0, HOUR)];
    let with_spot = Node::with(music.into_iter().chain([order("spots", 100, ""), aired(170, 200, spot(9, Some(100)))]));
    let (selection, service, mut file) = (range(T0, T0 + DAY), "Radio".into(), Vec::new());
    let request = ReportRequest { kind: ReportKind::Plays, selection, service, category: 'A', country: None };
    with_spot.reader.report(&request, &UTC, &mut file).unwrap();
    let report = String::from_utf8(file).unwrap();
    assert_eq!(
        Vec::from_iter(report.lines().filter_map(|line| line.split(',').nth(2))),
        ["length_s", "170.0", "200.0"]
    );
    let plays = with_spot.plays(T0, T0 + DAY);
    assert_eq!((plays.len(), plays[0].playlist.as_str()), (2, "hits"));
    assert_eq!(outcomes(&with_spot, 400), ["170 aired"]);
}

#[test]
fn airing_that_several_nodes_recorded_across_a_failover_counts_once() {
    let mut node = Node::with([order("spots", 100, ""), aired(100, 110, spot(1, Some(100)))]);
    let mut successor = Node::new(2);
    let parts = [aired(100, 112, spot(1, Some(100))), aired(115, 133, spot(1, Some(100)))];
    successor.add(parts.into_iter().chain([order("spots", 100, "")]), T0);
    node.fetch(&successor);
    assert_eq!(outcomes(&node, 9_000), ["100 aired"]);
    assert_eq!(rows(&node, &query(9_000))[0].length_ms, 30 * SECOND);
}

#[test]
fn break_fulfils_its_order_and_each_of_its_short_inserts_is_listed() {
    let step = |id| Insert { clock: "break".into(), planned_ms: 1_000, ..spot(id, Some(100)) };
    let orders = [step_order(0, "spots", 100, ""), step_order(1, "spots", 100, "")];
    let node = Node::with(orders.into_iter().chain([aired(100, 101, step(1)), aired(101, 102, step(2))]));
    assert_eq!(outcomes(&node, 9_000), ["100 aired", "101 aired"]);
    let count = |playlist: Option<&str>, tracks: &[&str]| {
        let (playlist, tracks) = (playlist.map(Into::into), tracks.iter().map(ToString::to_string).collect());
        rows(&node, &SpotsQuery { playlist, tracks, ..query(9_000) }).len()
    };
    assert_eq!(
        [count(Some("break"), &[]), count(Some("spots"), &["BAKERY"]), count(None, &["00000000000000a1"])],
        [2; 3]
    );
    assert_eq!([count(Some("news"), &[]), count(None, &["Butcher"])], [0; 2]);
}

#[test]
fn spot_that_is_missed_within_a_break_is_listed() {
    let step = |id, playlist: &str| Insert { clock: "break".into(), playlist: playlist.into(), ..spot(id, Some(100)) };
    let node = Node::with([
        source("playout", 0, 160),
        step_order(0, "jingle", 100, "it was removed from the queue"),
        step_order(1, "bakery", 100, ""),
        step_order(2, "news", 100, "its track was stale"),
        step_order(3, "jingle", 100, ""),
        step_order(4, "garage", 100, ""),
        aired(100, 130, step(1, "bakery")),
        aired(130, 160, step(2, "jingle")),
        source("dj", 160, 900),
    ]);
    let states = |playlist: &str| {
        let rows = rows(&node, &SpotsQuery { playlist: Some(playlist.into()), ..query(900) });
        Vec::from_iter(rows.into_iter().map(|row| row.state))
    };
    let missed = |reason: &str| SpotState::Missed(reason.into());
    assert_eq!(states("bakery"), [SpotState::Aired]);
    assert_eq!(states("news"), [missed("its track was stale")]);
    assert_eq!(states("jingle"), [missed("it was removed from the queue"), SpotState::Aired]);
    assert_eq!(states("garage"), [missed("the DJ ada went on air before its turn")]);
    assert_eq!(states("break").len(), 5);
}

#[test]
fn missed_airing_has_its_reason() {
    let node = Node::with([
        source("dj", 0, 1_000),
        order("a", 500, "its playlist had no track"),
        order("b", 1_500, ""),
        source("playout", 2_000, 6_000),
        song(1, 2_000, 4_000),
        order("c", 2_100, ""),
        order("c", 2_100, "it was removed from the queue"),
        order("spots", 2_500, ""),
        order("spots", 3_500, ""),
        aired(3_970, 4_000, spot(1, Some(3_500))),
        song(2, 4_000, 5_000),
        order("d", 4_500, ""),
        song(3, 5_000, 6_000),
        order("e", 5_500, ""),
        source("relay", 6_000, 7_000),
    ]);
    let expected = [
        "500 missed: the DJ ada was on air",
        "1500 missed: the mount was off air",
        "2100 missed: it was removed from the queue",
        "2500 missed: a long track was still playing at its next time",
        "3970 aired",
        "4500 missed: the reason is not known",
        "5500 missed: a relay went on air before its turn",
    ];
    assert_eq!(outcomes(&node, 7_000), expected);
    let uncertain = &rows(&node, &SpotsQuery { is_complete: false, ..query(7_000) })[1];
    assert_eq!(uncertain.state, SpotState::Missed("the mount was off air, or its records are missing".into()));
}

#[test]
fn airing_that_waits_for_a_long_song_or_still_plays_is_not_listed() {
    let waiting = Node::with([source("playout", 0, 3_000), song(1, 0, 3_000), order("spots", 100, "")]);
    assert_eq!(outcomes(&waiting, 3_000), [""; 0]);
    let playing = Node::with([source("playout", 0, 120), order("spots", 100, ""), aired(100, 120, spot(1, Some(100)))]);
    assert_eq!(outcomes(&playing, 120), [""; 0]);
}

#[test]
fn airing_that_starts_again_after_a_dj_is_a_new_one() {
    let node = Node::with([
        source("playout", 0, 102),
        order("spots", 100, ""),
        aired(100, 102, spot(1, Some(100))),
        source("dj", 102, 140),
        source("playout", 140, 300),
        aired(140, 170, spot(1, Some(100))),
    ]);
    assert_eq!(outcomes(&node, 400), ["100 cut: the DJ ada went on air", "140 aired"]);
    assert_eq!(Vec::from_iter(rows(&node, &query(400)).iter().map(|row| row.length_ms / SECOND)), [2, 30]);
}

#[test]
fn cut_airing_has_its_reason() {
    let node = Node::with([
        source("playout", 0, 210),
        aired(100, 110, spot(1, None)),
        aired(200, 210, spot(2, None)),
        source("source", 210, 300),
        source("playout", 300, 400),
        aired(300, 310, spot(3, None)),
    ]);
    let expected = [
        "100 cut: it was skipped, or faded out for the schedule",
        "200 cut: an encoder went on air",
        "300 cut: the playlists went on air during it",
    ];
    assert_eq!(outcomes(&node, 400), expected);
}

#[test]
fn audience_includes_transcoded_mounts_and_no_robots() {
    let node = Node::with([
        aired(100, 130, spot(1, None)),
        listen(1, at(0), 110 * SECOND),
        listen(2, at(0), 90 * SECOND),
        robot(listen(3, at(0), HOUR)),
        on("/copy", source("transcoder", 0, 1_000)),
        on("/copy", listen(4, at(120), HOUR)),
        on("/other", listen(5, at(0), HOUR)),
    ]);
    assert_eq!(rows(&node, &query(9_000))[0].listeners, Some(2));
}

#[test]
fn long_range_lists_each_airing_once() {
    let days = [0, 3, 4, 5, 90];
    let node = Node::with(days.map(|day| aired(day * 86_400 + 86_390, day * 86_400 + 86_420, spot(1, None))));
    assert_eq!(outcomes(&node, 100 * 86_400), days.map(|day| format!("{} aired", day * 86_400 + 86_390)));
}

#[test]
fn airings_outlast_the_sessions_and_expire_with_the_plays() {
    let mut node = Node::with([aired(100, 130, spot(1, None)), order("spots", 200, "why"), listen(1, T0, HOUR)]);
    node.maintain(&keep_days(2), &UTC, T0 + 10 * DAY);
    assert_eq!(outcomes(&node, 9_000), ["100 aired", "200 missed: why"]);
    assert_eq!(rows(&node, &query(9_000))[0].listeners, None);
    node.maintain(&keep_days(2), &UTC, T0 + 410 * DAY);
    assert_eq!(node.count("records"), 0);
}

/// With `AUTORADIO_WRITE_FIXTURES=1`, this test writes its fixture if it is missing.
#[test]
fn records_of_spots_keep_their_format() {
    let step = Insert { clock: "break".into(), ..spot(u64::MAX, Some(100)) };
    let node = Node::with([song(7, 0, 130), aired(100, 130, step.clone()), step_order(3, "spots", 200, "why")]);
    let (path, batch) = ("fixtures/v1-spots.batch", node.reader.batch(1, 0, 10).unwrap().unwrap().encode().unwrap());
    if std::env::var_os("AUTORADIO_WRITE_FIXTURES").is_some() && !std::fs::exists(path).unwrap() {
        std::fs::write(path, batch).unwrap();
    }
    let mut copy = Node::new(3);
    copy.store.apply(&Batch::decode(&std::fs::read(path).unwrap()).unwrap()).unwrap();
    for node in [node, copy] {
        node.reader.check().unwrap();
        assert_eq!(outcomes(&node, 9_000), ["100 aired", "200 missed: why"]);
        assert_eq!(rows(&node, &query(9_000))[0].insert, step);
        assert_eq!(node.plays(T0, T0 + DAY)[0].playlist, "hits");
    }
}

#[test]
fn spot_that_follows_a_source_early_belongs_to_the_range_of_its_order() {
    let node = Node::with([aired(-7, 23, spot(1, Some(0))), order("spots", 0, ""), song(2, 23, 400)]);
    assert_eq!(outcomes(&node, 400), ["-7 aired"]);
    let selection = Selection { mount: Some("/a".into()), from_ms: T0 - DAY, until_ms: T0 };
    assert_eq!(rows(&node, &SpotsQuery { selection, ..query(400) }).len(), 0);
}
