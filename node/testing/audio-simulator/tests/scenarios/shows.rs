//! DJs take a mount over, and hand it back.

use autoradio_audio_simulator::{
    Report,
    scenario::*,
    script::{Event, Live, RADIO, Script, Track},
};

use crate::MP3;

#[test]
fn standby_source_covers_a_dj_who_stalls_or_leaves_on_any_node() {
    let report = cluster(2)
        .mount(mount(MP3, encoder('D').on_nodes([1, 2]).dj_until_minute(25)).standby(encoder('A').on_nodes([1])))
        .episode([
            (Stall('D', true), 46_000..53_000),
            (Absence('D'), 58_000..64_000),
            (Stall('D', true), 69_000..76_000),
            (Absence('D'), 81_000..87_000),
        ])
        .run();
    assert_eq!(report.assert_no_symptom().assert_buffers_kept().listener('D', 2).letters(), "DADADADAD");
}

#[test]
fn show_starts_and_ends_on_time_without_a_majority() {
    let report = cluster(2)
        .mount(mount(MP3, encoder('D').on_nodes([2]).show_in_minutes(1..2)).standby(encoder('A').on_nodes([2])))
        .episode([(PowerCut(1), 46_000..123_000)])
        .run();
    let listener = report.assert_no_symptom().listener('D', 2);
    assert_eq!(listener.letters(), "ADA");
    let show_ms = &listener.runs[1].audio_ms;
    assert!(show_ms.start.abs_diff(60_000) <= 1_000 && show_ms.end.abs_diff(120_000) <= 1_000, "{show_ms:?}");
}

/// The encoder leaves before the show, while the DJ is connected and checks their sound.
#[test]
fn audio_from_before_a_show_does_not_fill_the_gap_at_its_start() {
    for (fallback, left_ms) in [(Fallback::None, 58_000), (Fallback::None, 55_000), (Fallback::Silence, 58_500)] {
        let sources = mount(MP3, encoder('D').on_nodes([2]).show_in_minutes(1..2)).standby(encoder('A').on_nodes([1]));
        let report = cluster(2).mount(sources.fallback(fallback)).episode([(Absence('A'), left_ms..70_000)]).run();
        let show = report.listener('D', 1).runs.iter().find(|run| run.letter == 'D').expect("the DJ goes on air");
        assert!((59_700..61_500).contains(&show.audio_ms.start), "{left_ms}: {:?}", show.audio_ms);
    }
}

#[test]
fn playlist_continues_after_a_show() {
    cluster(2)
        .mount(mount(Opus(10), encoder('A')).playout(2))
        .episode([(Show, 46_000..58_000)])
        .healed_by_ms(90_000)
        .run()
        .assert_buffers_kept();
}

/// One ffmpeg runs for the whole show, and the node feeds it through a pipe.
#[test]
fn show_in_another_format_is_converted_without_a_gap() {
    let report = cluster(1)
        .mount(mount(Mp3(44_100), encoder('A').in_format(Opus(10))).playout(5))
        .episode([(Show, 46_000..66_000)])
        .run();
    let starts =
        |text: &str| Vec::from_iter(report.trace.iter().filter(|it| it.1.contains(text)).map(|it| it.0 / 1_000));
    assert_eq!(starts("converting the source"), [46]);
    assert!(matches!(starts("playing the playlists")[..], [_, 66..=69]));
    report.assert_buffers_kept();
}

/// The show of the DJ D begins at second 60, and has a file. The station's encoder E sends all the time.
fn run_show_with_file(dj_node: u8, dj_until_s: u64) -> Report {
    const FILE: Track = Track::new("talk/Dora - Talk.wav", 900, 60, "");
    const SHOW: &[&str] =
        &["show", "create", RADIO, "Talk", "--slot=Sun 01:53-01:54", "--dj=dj-d", "--track", FILE.path];
    let on_air_s = vec![(60, dj_until_s.min(120))];
    let dj = Live { letter: 'D', is_dj: true, node: dj_node, connected_s: 45..dj_until_s, on_air_s };
    let encoder = Live { letter: 'E', is_dj: false, node: 1, connected_s: 20..120, on_air_s: vec![(20, 60)] };
    cluster(3).round_trip_ms(80).run_script(&Script {
        tracks: &[FILE],
        playlists: &[],
        sources: vec![dj, encoder],
        events: vec![(0, Event::Command(SHOW)), (50, Event::Listen(RADIO)), (80, Event::StopListening(RADIO))],
        orders: Vec::new(),
        music: &[(0, &[""])],
        show_changes_s: &[],
        cycles: &[],
    })
}

/// Each node has another turn to claim the mount for the file, and another distance to the leader.
#[test]
fn file_of_a_show_leaves_the_mount_to_its_waiting_dj() {
    for dj_node in 1..=3 {
        // The nodes see the show end up to a moment after second 120, and the DJ stays until then.
        let report = run_show_with_file(dj_node, 121);
        assert!(report.trace.iter().all(|(_, line)| !line.contains("playing a show")), "with the DJ on {dj_node}");
    }
}

#[test]
fn file_of_a_show_follows_its_dj_although_an_encoder_waits() {
    run_show_with_file(2, 70);
}

/// The encoder waits on the same node as the DJ of the next show.
#[test]
fn dj_who_is_early_does_not_hide_a_waiting_encoder() {
    const FILE: Track = Track::new("talk/Dora - Talk.wav", 900, 60, "");
    const SHOW: &[&str] =
        &["show", "create", RADIO, "Talk", "--slot=Sun 01:53-01:54", "--dj=dj-d", "--track", FILE.path];
    const NEXT: &[&str] = &["show", "create", RADIO, "Later", "--slot=Sun 01:55-01:56", "--dj=dj-b"];
    let source = |letter, connected_s, on_air_s| Live { letter, is_dj: letter != 'E', node: 1, connected_s, on_air_s };
    cluster(2).run_script(&Script {
        tracks: &[FILE],
        playlists: &[],
        sources: vec![
            source('B', 40..120, Vec::new()),
            source('D', 45..70, vec![(60, 70)]),
            source('E', 20..120, vec![(20, 60)]),
        ],
        events: vec![
            (0, Event::Command(SHOW)),
            (0, Event::Command(NEXT)),
            (50, Event::Listen(RADIO)),
            (80, Event::StopListening(RADIO)),
        ],
        orders: Vec::new(),
        music: &[(0, &[""])],
        show_changes_s: &[],
        cycles: &[],
    });
}

/// The DJs of one show change within a second, while the DJ of the next show is already connected.
#[test]
fn dj_who_is_early_does_not_turn_a_short_pause_into_the_file_of_the_show() {
    const FILE: Track = Track::new("talk/Dora - Talk.wav", 900, 60, "");
    const SHOW: &[&str] =
        &["show", "create", RADIO, "Talk", "--slot=Sun 01:53-01:54", "--dj=dj-c", "--dj=dj-d", "--track", FILE.path];
    const NEXT: &[&str] = &["show", "create", RADIO, "Later", "--slot=Sun 01:54-01:55", "--dj=dj-b"];
    let dj = |letter, connected_s| Live { letter, is_dj: true, node: 1, connected_s, on_air_s: Vec::new() };
    let report = cluster(2).run_script(&Script {
        tracks: &[FILE],
        playlists: &[],
        sources: vec![dj('B', 40..120), dj('C', 45..70), dj('D', 71..120)],
        events: vec![(0, Event::Command(SHOW)), (0, Event::Command(NEXT)), (80, Event::Status("dj-d"))],
        orders: Vec::new(),
        music: &[(0, &[""])],
        show_changes_s: &[],
        cycles: &[],
    });
    assert!(report.trace.iter().all(|(_, line)| !line.contains("playing a show")));
}
