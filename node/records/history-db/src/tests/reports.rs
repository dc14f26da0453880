//! The contents of the three reports.

use super::*;

fn request(kind: ReportKind) -> ReportRequest {
    ReportRequest { kind, selection: range(T0, T0 + 31 * DAY), service: "Radio X".into(), category: 'A', country: None }
}

fn report(node: &Node, request: &ReportRequest, zone: &TimeZone) -> (Vec<String>, ReportSummary) {
    let mut output = Vec::new();
    let summary = node.reader.report(request, zone, &mut output).unwrap();
    (String::from_utf8(output).unwrap().lines().map(String::from).collect(), summary)
}

/// One hour with four plays. A listener in the US hears all of it, and two others hear the first play.
fn station() -> Node {
    let tracks: [&[&str]; 4] = [
        &["Ann", "One", "", "", "USRC17607839"],
        &["Björk", "Two", "Album", "Label"],
        &["Ann", "One", "", "", "USRC17607839"],
        &["", "Jingle", "Album"],
    ];
    let plays = tracks
        .into_iter()
        .zip(0..)
        .map(|(fields, at)| record(T0 + at * 15 * MINUTE, 15 * MINUTE, Detail::Play(track(fields))));
    Node::with(plays.chain([
        play("November", T0 - MINUTE, MINUTE),
        listen_in("US", 1, T0, HOUR),
        listen_in("DE", 2, T0, 9 * MINUTE),
        listen_in("", 3, T0, 6 * MINUTE),
    ]))
}

#[test]
fn soundexchange_sums_the_performances_of_each_recording() {
    let (lines, summary) = report(&station(), &request(ReportKind::SoundExchange), &UTC);
    assert_eq!(
        lines,
        [
            "^NAME_OF_SERVICE^|^TRANSMISSION_CATEGORY^|^FEATURED_ARTIST^|^SOUND_RECORDING_TITLE^|^ISRC^|^ALBUM_TITLE^|\
             ^MARKETING_LABEL^|^ACTUAL_TOTAL_PERFORMANCES^",
            "^RADIO X^|^A^|^ANN^|^ONE^|^USRC17607839^|^^|^^|4",
            "^RADIO X^|^A^|^BJÖRK^|^TWO^|^^|^ALBUM^|^LABEL^|1",
            "^RADIO X^|^A^|^^|^JINGLE^|^^|^ALBUM^|^^|1",
        ]
    );
    assert_eq!(summary.file_name, "RADIOX01122026-31122026_A.txt");
    assert_eq!((summary.plays, summary.incomplete_plays, summary.incomplete.len()), (4, 1, 1));
    assert_eq!(summary.incomplete[0].missing, ["artist", "ISRC or album and label"]);
}

#[test]
fn soundexchange_can_count_one_country() {
    let request = ReportRequest { country: Some("us".into()), category: 'b', ..request(ReportKind::SoundExchange) };
    let (lines, summary) = report(&station(), &request, &UTC);
    assert_eq!(lines[1], "^RADIO X^|^B^|^ANN^|^ONE^|^USRC17607839^|^^|^^|2");
    assert!(summary.file_name.ends_with("_B.txt"));
    assert_eq!((summary.performances, summary.unlocated_performances), (6, 1));
}

#[test]
fn soundexchange_needs_a_service_and_a_category() {
    let (node, valid) = (station(), request(ReportKind::SoundExchange));
    for invalid in [ReportRequest { service: " ".into(), ..valid.clone() }, ReportRequest { category: '/', ..valid }] {
        let mut output = Vec::new();
        assert!(matches!(node.reader.report(&invalid, &UTC, &mut output), Err(Error::Invalid(_))));
        assert!(output.is_empty());
    }
}

#[test]
fn ppl_multiplies_listener_hours_by_tracks_per_hour() {
    let mut node = station();
    node.add([on("/b", play("Long", T0, HOUR)), on("/b", listen_in("US", 4, T0, 45 * MINUTE))], T0);
    let (lines, summary) = report(&node, &request(ReportKind::Ppl), &UTC);
    assert_eq!(
        lines,
        [
            "mount,country,listener_hours,percent_of_listener_hours,average_tracks_per_hour,performances,untitled_hours",
            "/a,all,1.2500,100.00,4.00,5,0.0000",
            "/a,unknown,0.1000,8.00,4.00,0,0.0000",
            "/a,DE,0.1500,12.00,4.00,1,0.0000",
            "/a,US,1.0000,80.00,4.00,4,0.0000",
            "/b,all,0.7500,100.00,1.00,1,0.0000",
            "/b,US,0.7500,100.00,1.00,1,0.0000",
            "all,all,2.0000,100.00,2.88,6,0.0000",
            "all,unknown,0.1000,5.00,4.00,0,0.0000",
            "all,DE,0.1500,7.50,4.00,1,0.0000",
            "all,US,1.7500,87.50,2.71,5,0.0000",
        ]
    );
    assert_eq!(summary.file_name, "ppl_2026-12-01_2026-12-31.csv");
}

#[test]
fn plays_report_has_a_column_for_each_country() {
    let (lines, _) = report(&station(), &request(ReportKind::Plays), &UTC);
    assert_eq!(
        lines,
        [
            "mount,start,length_s,artist,title,album,label,isrc,missing,listeners,unique_listeners,listener_hours,\
             listeners_unknown,listeners_DE,listeners_US",
            "/a,2026-12-01T00:00:00+00:00,900.0,Ann,One,,,USRC17607839,,3,3,0.5000,1,1,1",
            "/a,2026-12-01T00:15:00+00:00,900.0,Björk,Two,Album,Label,,,1,1,0.2500,0,0,1",
            "/a,2026-12-01T00:30:00+00:00,900.0,Ann,One,,,USRC17607839,,1,1,0.2500,0,0,1",
            "/a,2026-12-01T00:45:00+00:00,900.0,,Jingle,Album,,,artist,1,1,0.2500,0,0,1",
        ]
    );
}

#[test]
fn play_belongs_to_the_local_month_in_which_it_started() {
    let zone = TimeZone::posix("EST5EDT,M3.2.0,M11.1.0").unwrap();
    let node =
        Node::with([play("Late", time("2026-12-01T04:59Z"), 2 * MINUTE), listen(1, time("2026-12-01T05:00Z"), HOUR)]);
    let lines = |month| {
        let (from_ms, until_ms) = month_range(2026, month, &zone).unwrap();
        report(&node, &ReportRequest { selection: range(from_ms, until_ms), ..request(ReportKind::Plays) }, &zone).0
    };
    assert_eq!(lines(11)[1..], ["/a,2026-11-30T23:59:00-05:00,120.0,Ann,Late,,,,,1,1,0.0167,1"]);
    assert_eq!(lines(12).len(), 1);
}

#[test]
fn titles_stay_text() {
    let fields = ["@Ann", "=1+1", " -A, \"B\"\n=C", "+D^|E", "\t1"];
    let node = Node::with([record(T0, MINUTE, Detail::Play(track(&fields)))]);
    let csv = report(&node, &request(ReportKind::Plays), &UTC).0.join("\n");
    let rows: Vec<_> = csv::Reader::from_reader(csv.as_bytes()).records().map(|row| row.unwrap()).collect();
    assert_eq!(rows.len(), 1);
    assert_eq!(rows[0].iter().skip(3).take(5).collect::<Vec<_>>(), fields.map(|text| format!("'{text}")));
    let (lines, _) = report(&node, &request(ReportKind::SoundExchange), &UTC);
    assert_eq!(lines[1..], ["^RADIO X^|^A^|^@ANN^|^=1+1^|^1^|^-A, \"B\" =C^|^+D  E^|0"]);
}

#[test]
fn list_of_incomplete_plays_is_limited_but_their_count_is_not() {
    let plays = (0..=MAX_INCOMPLETE_ROWS as i64).chain([0]).zip(0..);
    let node = Node::with(plays.map(|(title, at)| play(&title.to_string(), T0 + at * HOUR / 2, MINUTE)));
    let (_, summary) = report(&node, &request(ReportKind::SoundExchange), &UTC);
    assert_eq!((summary.incomplete_plays, summary.incomplete.len()), (1002, MAX_INCOMPLETE_ROWS));
    assert_eq!((summary.incomplete[0].plays, summary.incomplete[0].first_ms), (2, T0));
}

#[test]
fn expired_sessions_leave_audiences_empty_and_ppl_whole() {
    let mut node = station();
    let (ppl, _) = report(&node, &request(ReportKind::Ppl), &UTC);
    node.maintain(&keep_days(1), &UTC, T0 + 3 * DAY);
    let (lines, summary) = report(&node, &request(ReportKind::Plays), &UTC);
    assert_eq!(lines[1], "/a,2026-12-01T00:00:00+00:00,900.0,Ann,One,,,USRC17607839,,,,,,,");
    assert_eq!(summary.coverage.expired_before_ms, Some(T0 + DAY));
    assert_eq!(report(&node, &request(ReportKind::Ppl), &UTC).0, ppl);
}

#[test]
fn failed_output_fails_the_report() {
    let node = station();
    for kind in [ReportKind::SoundExchange, ReportKind::Ppl, ReportKind::Plays] {
        let result = node.reader.report(&request(kind), &UTC, &mut [0_u8; 10].as_mut_slice());
        assert!(matches!(result, Err(Error::Io(_))), "{kind:?}");
    }
}

#[test]
fn form_with_tuning_hours_is_ascii_and_has_a_channel_for_each_mount() {
    let mut node = station();
    let song = record(T0, HOUR, Detail::Play(track(&["Beyoncé", "Don’t｜Кино", "", "", "USSM11603176"])));
    node.add([on("/b", song), on("/b", listen_in("US", 4, T0, 45 * MINUTE)), robot(listen_in("US", 5, T0, HOUR))], T0);
    let request = ReportRequest { country: Some("US".into()), ..request(ReportKind::SoundExchangeAth) };
    let (lines, summary) = report(&node, &request, &UTC);
    assert_eq!(
        lines,
        [
            "^NAME_OF_SERVICE^|^TRANSMISSION_CATEGORY^|^FEATURED_ARTIST^|^SOUND_RECORDING_TITLE^|^ISRC^|^ALBUM_TITLE^|\
             ^MARKETING_LABEL^|^ACTUAL_TOTAL_PERFORMANCES^|^AGGREGATE_TUNING_HOURS^|^CHANNEL_OR_PROGRAM_NAME^|\
             ^PLAY_FREQUENCY^",
            "^RADIO X^|^A^|^ANN^|^ONE^|^USRC17607839^|^^|^^|2|1.00|^/A^|2",
            "^RADIO X^|^A^|^BJORK^|^TWO^|^^|^ALBUM^|^LABEL^|1|1.00|^/A^|1",
            "^RADIO X^|^A^|^^|^JINGLE^|^^|^ALBUM^|^^|1|1.00|^/A^|1",
            "^RADIO X^|^A^|^BEYONCE^|^DON'T KINO^|^USSM11603176^|^^|^^|1|0.75|^/B^|1",
        ]
    );
    assert_eq!((summary.file_name.as_str(), summary.incomplete_plays), ("RADIOX20261201-20261231.txt", 1));
}

#[test]
fn robots_change_no_royalty_figure() {
    let mut node = station();
    node.add([robot(listen_in("US", 4, T0, HOUR)), on("/b", robot(listen_in("US", 4, T0, HOUR)))], T0);
    for _ in ["from connections", "from daily totals"] {
        for kind in [ReportKind::SoundExchange, ReportKind::SoundExchangeAth, ReportKind::Ppl, ReportKind::Plays] {
            assert_eq!(report(&node, &request(kind), &UTC), report(&station(), &request(kind), &UTC), "{kind:?}");
        }
        node.maintain(&KEEP_ALL, &UTC, T0 + 3 * DAY);
    }
    node.maintain(&keep_days(1), &UTC, T0 + 3 * DAY);
    let (lines, _) = report(&node, &request(ReportKind::Ppl), &UTC);
    assert_eq!(lines[1], "/a,all,1.2500,100.00,4.00,5,0.0000");
}
