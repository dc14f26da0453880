//! The as-run log, and the reports as its views. `AUTORADIO_SEEDS` sets the number of random runs.

use fastrand::Rng;

use super::{
    timeline::{note, session},
    *,
};

fn items(node: &Node, until_ms: i64) -> Vec<PlayRow> {
    let mut items = Vec::new();
    let collect = |item, _: &str| {
        items.push(item);
        Ok(())
    };
    node.reader.items(&range(T0, until_ms), true, collect).unwrap();
    items
}

/// Each item's kind, its start and length in seconds, and its listeners.
fn outline(node: &Node) -> Vec<String> {
    let describe = |it: PlayRow| {
        let (kind, listeners) = (it.kind.as_str(), it.audience.unwrap().listeners);
        format!("{kind} {}+{} {listeners} {}", (it.start_ms - T0) / SECOND, it.length_ms / SECOND, it.cause)
            .trim()
            .to_owned()
    };
    items(node, T0 + DAY).into_iter().map(describe).collect()
}

fn at(second: i64) -> i64 {
    T0 + second * SECOND
}

fn insert(id: u64, start_ms: i64, length_ms: i64) -> Record {
    record(start_ms, length_ms, Detail::Insert(Insert { id, ..Insert::default() }))
}

fn song(id: u64, start_ms: i64, length_ms: i64) -> Record {
    record(start_ms, length_ms, Detail::IdentifiedPlay(track(&["Ann", &id.to_string()]), id))
}

#[test]
fn insert_takes_its_time_and_listeners_from_the_song_unless_it_is_one() {
    let node = Node::with([
        session("playout", "", T0, 70 * SECOND),
        song(1, T0, 36_200),
        insert(2, at(6), 30 * SECOND),
        song(3, T0 + 36_200, 33_800),
        insert(3, at(36), 34 * SECOND),
        listen(1, at(19), 6 * SECOND),
    ]);
    assert_eq!(outline(&node), ["song 0+6 0", "insert 6+30 1", "song 36+33 0"]);
}

#[test]
fn interrupted_song_has_neither_the_time_nor_the_listeners_of_the_fallback() {
    let node = Node::with([
        session("source", "", T0, 12 * SECOND),
        play("One", T0, 12 * SECOND),
        session("fallback", "file:loop", at(12), 40 * SECOND),
        session("source", "", at(52), 20 * SECOND),
        play("One", at(52), 20 * SECOND),
        listen(1, at(20), 10 * SECOND),
        listen(2, at(20), 10 * SECOND),
        listen(2, at(60), 5 * SECOND),
    ]);
    assert_eq!(outline(&node), ["song 0+12 0", "fallback 12+40 2", "song 52+20 1"]);
    let plays = node.plays(T0, T0 + DAY);
    assert_eq!((plays.len(), plays[0].length_ms, plays[0].audience.as_ref().unwrap().listeners), (1, 32 * SECOND, 1));
}

#[test]
fn last_24_hours_end_with_a_whole_item() {
    let node = Node::with([session("source", "", T0 + DAY - HOUR, 2 * HOUR)]);
    assert_eq!(Vec::from_iter(items(&node, T0 + DAY + 1).iter().map(|it| it.length_ms)), [HOUR + 1]);
}

#[test]
fn burst_counts_for_the_audience_but_not_for_the_hours() {
    let late = with_connection(listen(1, at(63), MINUTE), |connection| connection.transport = "http+5000".into());
    let node = Node::with([song(1, T0, MINUTE), song(2, at(60), 2 * MINUTE), late]);
    let audiences = Vec::from_iter(items(&node, T0 + DAY).into_iter().map(|it| it.audience.unwrap()));
    assert_eq!(
        Vec::from_iter(audiences.iter().map(|it| (it.listeners, it.unique, it.listened_ms))),
        [(1, 1, 0), (1, 1, 60_000)]
    );
}

#[test]
fn old_title_of_an_encoder_that_returns_later_is_no_play() {
    let node = Node::with([
        session("source", "", T0, 30 * SECOND),
        play("One", T0, 30 * SECOND),
        session("fallback", "file:loop", at(30), 96 * SECOND),
        session("source", "", at(126), 33 * SECOND),
        play("One", at(126), 3 * SECOND),
        play("Two", at(129), 30 * SECOND),
    ]);
    assert_eq!(outline(&node), ["song 0+30 0", "fallback 30+96 0", "untitled 126+3 0", "song 129+30 0"]);
}

#[test]
fn time_without_records_has_its_cause() {
    let on_air = |from_s| [session("source", "", at(from_s), MINUTE), note("on-air", "", at(from_s), MINUTE)];
    let (mut before, mut node) = (Node::new(1), Node::new(2));
    before.add(on_air(0), at(60));
    node.add(
        on_air(85).into_iter().chain([note("deleted", "", at(145), 1)]).chain(on_air(200)).chain(on_air(300)),
        at(360),
    );
    node.fetch(&before);
    let gaps = Vec::from_iter(outline(&node).into_iter().filter(|item| !item.starts_with("untitled")));
    let unknown = "unknown 260+40 0 no server was running, or none kept records";
    assert_eq!(gaps, ["off_air 60+25 0 all servers were down", "off_air 145+55 0 the mount was deleted", unknown]);
}

#[test]
fn silent_session_is_no_broadcast() {
    let node = Node::with([
        show("ann", T0, HOUR),
        show("bob", T0 + HOUR, HOUR),
        note("silent-source", "", T0 + HOUR / 2, 2 * HOUR),
    ]);
    let found = node.reader.broadcasts(&Selection { mount: Some("/a".into()), ..range(T0, T0 + DAY) }).unwrap();
    assert_eq!(Vec::from_iter(found.iter().map(|it| (it.source.dj.as_str(), it.end_ms))), [("ann", T0 + HOUR / 2)]);
}

/// Records a random programme of about two days. Also returns its items as kind, start and end.
fn programme(rng: &mut Rng) -> (Vec<Record>, Vec<(ItemKind, i64, i64)>) {
    let (mut records, mut script, mut start_ms) = (Vec::new(), Vec::new(), T0);
    for id in 0..60 {
        let (first_ms, second_ms) = (rng.i64(MINUTE..HOUR), rng.i64(MINUTE..HOUR));
        let (middle_ms, both_ms) = (start_ms + first_ms, first_ms + second_ms);
        let source = |kind: &str, length_ms| session(kind, "", start_ms, length_ms);
        let (kinds, new) = match rng.u8(..4) {
            0 => (
                [ItemKind::Song, ItemKind::Insert],
                [source("playout", both_ms), song(id, start_ms, both_ms), insert(id + 100, middle_ms, second_ms)],
            ),
            1 => (
                [ItemKind::Song, ItemKind::Silence],
                [
                    source("source", both_ms),
                    song(id, start_ms, both_ms),
                    note("silent-source", "", middle_ms, second_ms),
                ],
            ),
            2 => (
                [ItemKind::Untitled, ItemKind::Song],
                [source("dj", both_ms), song(id, middle_ms, second_ms), note("on-air", "", start_ms, both_ms)],
            ),
            _ => (
                [ItemKind::Fallback, ItemKind::OffAir],
                [
                    source("fallback", first_ms),
                    note("outage", "", middle_ms, second_ms),
                    note("on-air", "", start_ms, first_ms),
                ],
            ),
        };
        records.extend(new);
        script.extend([(kinds[0], start_ms, middle_ms), (kinds[1], middle_ms, start_ms + both_ms)]);
        start_ms += both_ms;
    }
    (records, script)
}

#[test]
fn every_moment_has_one_item_and_all_views_agree() {
    for seed in 0..std::env::var("AUTORADIO_SEEDS").map_or(3, |count| count.parse().unwrap()) {
        let mut rng = Rng::with_seed(seed);
        let (records, script) = programme(&mut rng);
        let end_ms = script.last().unwrap().2;
        let visits =
            Vec::from_iter((0..40).map(|_| rng.i64(T0..end_ms)).map(|from_ms| from_ms..end_ms.min(from_ms + 3 * HOUR)));
        let listeners = visits.iter().zip(0..).map(|(visit, id)| listen(id, visit.start, visit.end - visit.start));
        let node = Node::with(records.into_iter().chain(listeners));
        let items = items(&node, end_ms);
        assert!(items.array_windows().all(|[a, b]| a.end_ms == b.start_ms), "seed {seed}");
        for item in &items {
            let is_scripted = |(kind, from_ms, until_ms): &_| {
                item.kind == *kind && item.start_ms >= *from_ms && item.end_ms <= *until_ms
            };
            let present = visits.iter().filter(|visit| visit.start < item.end_ms && visit.end > item.start_ms).count();
            assert!(
                script.iter().any(is_scripted) && item.audience.as_ref().unwrap().listeners == present as u64,
                "seed {seed}: {item:?}"
            );
        }
        let heard_ms: u64 = items.iter().map(|item| item.audience.as_ref().unwrap().listened_ms).sum();
        assert_eq!(heard_ms as i64, listened_ms(&node.stats(T0, end_ms, By::Day).total), "seed {seed}");

        let scripted_ms =
            |kinds: &[ItemKind]| script.iter().filter(|it| kinds.contains(&it.0)).map(|it| it.2 - it.1).sum::<i64>();
        let songs = script.iter().filter(|it| it.0 == ItemKind::Song).count();
        let query = TimelineQuery {
            mount: "/a".into(),
            range: T0..end_ms,
            now_ms: end_ms,
            is_deleted: false,
            is_complete: true,
        };
        let log = node.reader.timeline(&query).unwrap();
        assert_eq!(log.total.outage_ms, scripted_ms(&[ItemKind::Silence, ItemKind::OffAir]), "seed {seed}");
        assert_eq!([node.plays(T0, end_ms).len(), log.stretches.iter().map(|it| it.titles as usize).sum()], [songs; 2]);
        for kind in [ReportKind::Plays, ReportKind::Ppl, ReportKind::SoundExchange, ReportKind::SoundExchangeAth] {
            let request =
                ReportRequest { kind, selection: range(T0, end_ms), service: "R".into(), category: 'A', country: None };
            let mut file = Vec::new();
            let summary = node.reader.report(&request, &UTC, &mut file).unwrap();
            let untitled_ms = scripted_ms(&[ItemKind::Untitled, ItemKind::Fallback]);
            assert!(
                summary.plays == songs as u64 && (untitled_ms - summary.untitled_ms as i64).abs() <= 6_000,
                "seed {seed}"
            );
            assert!(String::from_utf8(file).unwrap().to_lowercase().contains("untitled"), "{kind:?}");
        }
    }
}

#[test]
fn silence_does_not_go_back_to_the_song_when_the_source_leaves() {
    let node = Node::with([
        session("source", "", T0, 50 * SECOND),
        play("One", T0, 50 * SECOND),
        note("on-air", "", T0, 40 * SECOND),
        note("silent-source", "silent", at(10), 40 * SECOND),
        note("outage", "gone", at(50), 100 * SECOND),
    ]);
    assert_eq!(outline(&node), ["song 0+10 0", "silence 10+40 0 silent", "off_air 50+100 0 gone"]);
}

#[test]
fn days_without_records_are_an_item() {
    let node = Node::with([T0, T0 + 4 * DAY].map(|start_ms| session("source", "", start_ms, HOUR)));
    let periods = Vec::from_iter(items(&node, T0 + 5 * DAY).iter().map(|it| (it.start_ms - T0, it.end_ms - T0)));
    assert_eq!(periods, [(0, HOUR), (HOUR, 4 * DAY), (4 * DAY, 4 * DAY + HOUR)]);
}

#[test]
fn range_that_begins_or_ends_within_days_without_records_is_covered() {
    let sessions = [T0, T0 + 9 * DAY].map(|start_ms| session("source", "", start_ms, HOUR));
    let node = Node::with(sessions.into_iter().chain([note("deleted", "", T0 + HOUR, 1)]));
    for (from_ms, until_ms) in [(0, 4 * DAY), (3 * DAY, 3 * DAY + HOUR), (3 * DAY, 6 * DAY), (3 * DAY, 9 * DAY + HOUR)]
    {
        let (selection, mut end_ms) =
            (Selection { mount: Some("/a".into()), ..range(T0 + from_ms, T0 + until_ms) }, T0 + from_ms);
        let follow = |item: PlayRow, _: &str| {
            assert_eq!(std::mem::replace(&mut end_ms, item.end_ms), item.start_ms);
            assert!(item.length_ms == HOUR && item.kind == ItemKind::Untitled || item.cause == "the mount was deleted");
            Ok(())
        };
        node.reader.items(&selection, true, follow).unwrap();
        assert_eq!(end_ms, T0 + until_ms);
    }
}

#[test]
fn pass_of_a_file_that_follows_a_resumed_one_is_a_play_of_its_own() {
    let resumed = record(T0, 5 * SECOND, Detail::Play(track(&["Ann", "1"])));
    let node = Node::with([session("fallback", "file:loop", T0, 13 * SECOND), resumed, song(1, at(5), 8 * SECOND)]);
    assert_eq!(outline(&node), ["song 0+5 0", "song 5+8 0"]);
}

#[test]
fn gap_of_a_moment_is_no_outage() {
    let node = Node::with([
        session("dj", "", T0, MINUTE),
        note("outage", "gone", at(58), 4 * SECOND),
        session("playout", "", at(60) + 200, MINUTE),
    ]);
    assert_eq!(outline(&node), ["untitled 0+60 0", "untitled 60+60 0"]);
}

#[test]
fn silence_lasts_until_the_playlists_start() {
    let node = Node::with([
        session("source", "", T0, 40_200),
        play("One", T0, 40_200),
        note("silent-source", "silent", at(10), 30 * SECOND),
        session("playout", "", T0 + 40_200, MINUTE),
    ]);
    assert_eq!(outline(&node), ["song 0+10 0", "silence 10+30 0 silent", "untitled 40+60 0"]);
}
