//! A mount's timeline and its time on air.

use super::*;

pub(super) fn session(kind: &str, agent: &str, start_ms: i64, length_ms: i64) -> Record {
    record(start_ms, length_ms, Detail::Source(Source { dj: String::new(), kind: kind.into(), agent: agent.into() }))
}

pub(super) fn note(kind: &str, text: &str, start_ms: i64, length_ms: i64) -> Record {
    on(&notes_log("/a"), session(kind, text, start_ms, length_ms))
}

fn song(playlist: &str, start_ms: i64, length_ms: i64) -> Record {
    let (track, id) = (track(&["Ann", &start_ms.to_string()]), start_ms.unsigned_abs());
    record(start_ms, length_ms, Detail::PlaylistPlay(track, id, playlist.into()))
}

fn query(from_ms: i64, until_ms: i64, now_ms: i64) -> TimelineQuery {
    TimelineQuery { mount: "/a".into(), range: from_ms..until_ms, now_ms, is_deleted: false, is_complete: false }
}

/// The timeline from `T0` until now, which is `length_ms` later.
fn log(records: impl IntoIterator<Item = Record>, length_ms: i64) -> DayLog {
    Node::with(records).reader.timeline(&query(T0, T0 + length_ms, T0 + length_ms)).unwrap()
}

/// Each stretch's kind, and its start in seconds after `T0`.
fn outline(log: &DayLog) -> Vec<(OnAir, i64)> {
    assert!(log.stretches.windows(2).all(|pair| pair[0].period.end == pair[1].period.start), "{log:?}");
    log.stretches.iter().map(|it| (it.on_air, (it.period.start - T0) / SECOND)).collect()
}

#[test]
fn dj_without_titles_is_on_air_and_an_outage_has_its_causes() {
    let records = [
        show("anna", T0, HOUR),
        note("on-air", "", T0, HOUR + 3 * SECOND),
        note("outage", "the server is unreachable", T0 + HOUR + 3 * SECOND, 7 * SECOND),
        note("outage", "no source is connected", T0 + HOUR + 10 * SECOND, 591 * SECOND),
        session("fallback", "file:loop.mp3", T0 + HOUR + 10 * MINUTE, 50 * MINUTE),
        note("on-air", "the source disconnected", T0 + HOUR + 601 * SECOND, HOUR),
    ];
    let log = log(records, 2 * HOUR);
    assert_eq!(outline(&log), [(OnAir::Dj, 0), (OnAir::OffAir, 3_600), (OnAir::Fallback, 4_200)]);
    assert_eq!((log.stretches[0].name.as_str(), log.stretches[0].titles), ("anna", 0));
    assert_eq!(log.stretches[1].causes, ["the server is unreachable", "no source is connected"]);
    assert_eq!(log.stretches[2].causes, ["the source disconnected"]);
    let AirTime { on_air_ms, fallback_ms, outage_ms, outages, .. } = log.total;
    assert_eq!((on_air_ms, fallback_ms, outage_ms, outages), (110 * MINUTE, 50 * MINUTE, 10 * MINUTE, 1));
}

#[test]
fn time_after_the_last_heartbeat_of_the_only_node_is_unknown() {
    let mut node = Node::new(1);
    node.add([open(show("anna", T0, 0)), open(note("on-air", "", T0, 0))], T0 + HOUR);
    let mut restarted = Node::new(2);
    restarted.fetch(&node);
    restarted.add([open(show("anna", T0 + HOUR + SECOND, 0))], T0 + 2 * HOUR);
    let log = restarted.reader.timeline(&query(T0, T0 + 4 * HOUR, T0 + 4 * HOUR)).unwrap();
    assert_eq!(outline(&log), [(OnAir::Dj, 0), (OnAir::Unknown, 3_600), (OnAir::Dj, 3_601), (OnAir::Unknown, 7_200)]);
    assert_eq!((log.total.outages, log.total.unknown_ms), (0, 2 * HOUR + SECOND));
    assert!(log.total.share().unwrap() < 0.5);
}

#[test]
fn hand_over_is_no_outage_but_missing_records_are_unknown() {
    let playout = |start_s, length_s| session("playout", "", T0 + start_s * SECOND, length_s * SECOND);
    let log = log([note("on-air", "", T0, HOUR), playout(0, 100), playout(101, 99), playout(500, 3_100)], HOUR);
    assert_eq!(outline(&log), [(OnAir::Playlist, 0), (OnAir::Unknown, 200), (OnAir::Playlist, 500)]);
}

#[test]
fn isolated_node_does_not_make_an_outage_of_a_show() {
    let isolated =
        [note("outage", "unreachable", T0 + MINUTE, MINUTE), session("fallback", "silence", T0 + MINUTE, MINUTE)];
    let log = log([show("anna", T0, HOUR), note("on-air", "", T0, HOUR)].into_iter().chain(isolated), HOUR);
    assert_eq!((outline(&log), log.total.share()), (vec![(OnAir::Dj, 0)], Some(1.0)));
}

#[test]
fn silent_source_and_silent_fallback_are_one_outage() {
    let records = [
        session("source", "butt", T0, 10 * MINUTE),
        note("silent-source", "the source is silent", T0 + 9 * MINUTE, MINUTE),
        session("fallback", "silence", T0 + 10 * MINUTE, HOUR),
        note("outage", "the source is silent", T0 + 10 * MINUTE, HOUR),
    ];
    let log = log(records, HOUR);
    assert_eq!(outline(&log), [(OnAir::Encoder, 0), (OnAir::Silence, 540)]);
    assert!(log.stretches[1].continues && log.stretches[1].causes == ["the source is silent"]);
}

#[test]
fn playlists_in_rotation_share_a_stretch_and_a_show_has_its_own() {
    let names = ["pop", "rock", "pop", "rock", "pop", "night", "night", "night", "night", "night"];
    let songs = names.into_iter().zip(0..).map(|(name, at)| song(name, T0 + at * 5 * MINUTE, 5 * MINUTE));
    let source = Source { dj: "Late".into(), kind: "on-air".into(), agent: String::new() };
    let late = on(&notes_log("/a"), record(T0 + 40 * MINUTE + SECOND, HOUR, Detail::Source(source)));
    let log = log(songs.chain([session("playout", "", T0, HOUR), late]), 50 * MINUTE);
    let found: Vec<_> = log.stretches.iter().map(|it| (it.playlists.join(" "), it.show.as_str(), it.titles)).collect();
    assert_eq!(found, [("pop rock".into(), "", 5), ("night".into(), "", 3), ("night".into(), "Late", 2)]);
    assert_eq!(outline(&log).len(), 3);
}

#[test]
fn playlists_share_a_stretch_although_a_dj_interrupts_their_first_turn() {
    let songs = [song("hits", T0, 12 * MINUTE), song("oldies", T0 + 12 * MINUTE, 4 * MINUTE)];
    let sessions = [session("playout", "", T0, 16 * MINUTE), show("anna", T0 + 16 * MINUTE, HOUR)];
    let log = log(songs.into_iter().chain(sessions), HOUR);
    assert_eq!(outline(&log), [(OnAir::Playlist, 0), (OnAir::Dj, 960)]);
    assert_eq!(log.stretches[0].playlists, ["hits", "oldies"]);
}

#[test]
fn outage_across_midnight_is_whole_but_each_day_counts_its_part() {
    let node = Node::with([
        show("anna", T0 - 2 * HOUR, HOUR),
        note("outage", "no source is connected", T0 - HOUR, 3 * HOUR),
        show("bob", T0 + 2 * HOUR, 2 * DAY),
    ]);
    let log = node.reader.timeline(&query(T0, T0 + DAY, T0 + 2 * DAY)).unwrap();
    assert_eq!((&log.stretches[0].period, log.total.outage_ms), (&(T0 - HOUR..T0 + 2 * HOUR), 2 * HOUR));
    assert!(!log.stretches[0].began_earlier && log.stretches[1].continues && log.stretches[1].period.end == T0 + DAY);
}

#[test]
fn months_are_local_and_omit_idle_time_and_the_time_before_the_mount_existed() {
    let (start_ms, berlin) = (time("2026-11-30T20:00+01:00"), TimeZone::fixed(jiff::tz::offset(1)));
    let node = Node::with([
        show("anna", start_ms, 3 * HOUR),
        note("outage", "no source is connected", start_ms + 3 * HOUR, 2 * HOUR),
        note("idle", "", start_ms + 5 * HOUR, 10 * HOUR),
        show("anna", start_ms + 15 * HOUR, 9 * HOUR),
    ]);
    let shares = |query: &TimelineQuery| {
        let months = node.reader.months_on_air(query, &berlin).unwrap();
        Vec::from_iter(months.into_iter().map(|(month, time)| (month, time.share().unwrap())))
    };
    let expected = [("2026-11".to_owned(), 0.75), ("2026-12".to_owned(), 0.9)];
    assert_eq!(shares(&query(0, start_ms + DAY, start_ms + DAY)), expected);
    let later_ms = start_ms + 90 * DAY;
    assert_eq!(shares(&TimelineQuery { is_deleted: true, ..query(0, later_ms, later_ms) }), expected);
}

#[test]
fn incident_is_listed_once_for_all_its_witnesses() {
    let log = log(
        [
            show("anna", T0, HOUR),
            note("undelivered-alert", "Dead air on /a", T0 + MINUTE, MINUTE),
            note("alert", "Dead air on /a", T0 + MINUTE, 2 * MINUTE),
            on(&notes_log(""), session("undelivered-alert", "Node b is down", T0, MINUTE)),
            on(&notes_log("/b"), session("alert", "Dead air on /b", T0, MINUTE)),
        ],
        HOUR,
    );
    let found: Vec<_> = log.alerts.iter().map(|it| (it.title.as_str(), it.period.end - T0, it.is_delivered)).collect();
    assert_eq!(found, [("Node b is down", MINUTE, false), ("Dead air on /a", 3 * MINUTE, true)]);
    assert_eq!(outline(&log), [(OnAir::Dj, 0)]);
}

#[test]
fn long_range_is_rejected_and_a_mount_without_records_has_no_timeline() {
    let reader = &Node::new(1).reader;
    let error = reader.timeline(&query(T0, T0 + 33 * DAY, T0 + 40 * DAY)).unwrap_err();
    assert!(error.to_string().contains("at most 32 days"), "{error}");
    assert_eq!(reader.timeline(&query(T0, T0 + DAY, T0 + DAY)).unwrap(), DayLog::default());
}

#[test]
fn start_of_a_new_mount_is_no_outage() {
    let log = log([note("outage", "starting", T0, 2 * SECOND), session("relay", "", T0 + 2 * SECOND, HOUR)], HOUR);
    assert_eq!((outline(&log), log.total.share()), (vec![(OnAir::Relay, 2)], Some(1.0)));
}

#[test]
fn outage_after_a_short_first_broadcast_begins_when_the_source_left() {
    let outage = note("outage", "no source is connected", T0 + 3 * SECOND, HOUR);
    let log = log([note("idle", "", T0, 3 * SECOND), show("anna", T0, SECOND), outage], HOUR);
    assert_eq!(outline(&log), [(OnAir::Dj, 0), (OnAir::OffAir, 1)]);
}

/// The outline of two hours in which the witnesses note a gap after the first hour. `before` and `after` are kinds of
/// sessions, or `idle`.
fn around_gap(before: &str, gap_ms: i64, after: &str) -> Vec<OnAir> {
    let hour = |kind: &str, start_ms| match kind {
        "idle" => note("idle", "", start_ms, HOUR),
        _ => session(kind, "", start_ms, HOUR),
    };
    let gap = note("outage", "no source is connected", T0 + HOUR, gap_ms);
    let log = log([hour(before, T0), gap, hour(after, T0 + HOUR + gap_ms)], 2 * HOUR);
    outline(&log).into_iter().map(|(on_air, _)| on_air).collect()
}

#[test]
fn gap_between_sources_is_an_outage_only_if_it_outlasts_a_hand_over() {
    assert_eq!(around_gap("dj", 400, "playout"), [OnAir::Dj, OnAir::Playlist]);
    assert_eq!(around_gap("playout", 2_000, "playout"), [OnAir::Playlist]);
    assert_eq!(around_gap("dj", 2_100, "dj"), [OnAir::Dj, OnAir::OffAir, OnAir::Dj]);
}

#[test]
fn start_and_end_of_a_programme_are_no_outages_unless_they_are_late_or_early() {
    assert_eq!(around_gap("idle", 4_000, "playout"), [OnAir::Idle, OnAir::Playlist]);
    assert_eq!(around_gap("idle", 1_000, "dj"), [OnAir::Idle, OnAir::Dj]);
    assert_eq!(around_gap("dj", 1_000, "idle"), [OnAir::Dj, OnAir::Idle]);
    assert_eq!(around_gap("idle", 11_000, "playout"), [OnAir::Idle, OnAir::OffAir, OnAir::Playlist]);
    assert_eq!(around_gap("idle", 4_000, "dj"), [OnAir::Idle, OnAir::OffAir, OnAir::Dj]);
    assert_eq!(around_gap("dj", 4_000, "idle"), [OnAir::Dj, OnAir::OffAir, OnAir::Idle]);
}

#[test]
fn rest_of_a_stall_that_the_buffers_did_not_cover_is_an_outage() {
    let records = [
        session("playout", "", T0, MINUTE),
        note("on-air", "", T0, MINUTE + SECOND),
        note("outage", "its source has stalled", T0 + MINUTE + SECOND, 3 * SECOND),
        note("outage", "its node is unreachable", T0 + MINUTE + 4 * SECOND, 3 * SECOND),
        session("playout", "", T0 + MINUTE + 2 * SECOND, HOUR),
    ];
    let AirTime { outages, outage_ms, .. } = log(records, HOUR).total;
    assert_eq!((outages, outage_ms), (1, 2 * SECOND));
}

#[test]
fn brief_silence_between_sources_is_an_outage() {
    let records = [
        show("anna", T0, MINUTE),
        note("outage", "no source is connected", T0 + MINUTE, SECOND),
        session("fallback", "silence", T0 + MINUTE + 600, 400),
        show("anna", T0 + MINUTE + SECOND, HOUR),
    ];
    let AirTime { outages, outage_ms, .. } = log(records, HOUR).total;
    assert_eq!((outages, outage_ms), (1, SECOND));
}

#[test]
fn show_is_one_entry_although_the_witnesses_note_it_late() {
    let source = Source { dj: "Late".into(), kind: "on-air".into(), agent: String::new() };
    let records = [
        session("playout", "", T0, MINUTE),
        show("anna", T0 + MINUTE, MINUTE),
        on(&notes_log("/a"), record(T0 + MINUTE + 300, MINUTE, Detail::Source(source))),
        session("playout", "", T0 + 2 * MINUTE, HOUR),
    ];
    let log = log(records, HOUR);
    assert_eq!(outline(&log), [(OnAir::Playlist, 0), (OnAir::Dj, 60), (OnAir::Playlist, 120)]);
    assert_eq!(Vec::from_iter(log.stretches.iter().map(|it| it.show.as_str())), ["", "Late", ""]);
}
