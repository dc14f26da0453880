//! The music goes on when ffmpeg is late, and on the mounts that depend on it.

use autoradio_audio_simulator::{Report, scenario::*};

const MP3: Format = Mp3(44_100);

fn station(nodes: u8, format: Format) -> Plan {
    cluster(nodes).mount(mount(format, encoder('A')).playout(5))
}

fn problems(report: &Report, command: usize) -> String {
    report.outputs[command]["problems"].to_string()
}

#[test]
fn other_node_encodes_when_ffmpeg_hangs_on_the_playing_one() {
    let report = station(2, MP3)
        .command(75_000, &["status"])
        .episode([(Ffmpeg(1, Stuck), 46_000..125_000)])
        .at_origin()
        .healed_by_ms(126_000)
        .run();
    report.assert_no_symptom().assert_lossless('A');
    assert!(problems(&report, 0).contains("could not take over the music of /a.mp3: ffmpeg does not respond"));
}

#[test]
fn only_node_warns_in_time_and_repeats_songs_until_ffmpeg_works_again() {
    let report = station(1, Opus(10))
        .command(40_000, &["alert", "add", "json", WEBHOOK_URL])
        .command(150_000, &["status"])
        .command(215_000, &["queue", "/a.opus"])
        .episode([(Ffmpeg(1, Killed), 46_000..160_000)])
        .healed_by_ms(220_000)
        .run();
    let runs = &report.assert_buffers_kept().listener('A', 1).runs;
    // The reserve begins with the first song. Afterwards, the programme continues where it had run out.
    assert!(runs.iter().any(|run| run.letter == 'P' && run.audio_ms.start == 0), "{runs:?}");
    assert!(runs.last().unwrap().audio_ms.contains(&runs[0].audio_ms.end), "{runs:?}");
    let states =
        Vec::from_iter(report.webhooks.iter().map(|(_, body)| format!("{} {}", body["condition"], body["state"])));
    assert_eq!(states, [r#""late-music" "firing""#, r#""late-music" "resolved""#]);
    let (_, warning) = &report.webhooks[0];
    assert!(warning["text"].as_str().unwrap().contains("s of prepared audio"), "{warning}");
    assert!(problems(&report, 1).contains("is late, so earlier songs are repeated. n1: ffmpeg was killed"));
    assert!(report.outputs[2]["prepared_ms"].as_u64().unwrap() > 30_000);
}

#[test]
fn node_that_takes_over_continues_the_song_from_the_reserve() {
    let report = station(2, MP3)
        .command(139_000, &["queue", "/a.mp3"])
        .episode([
            (Ffmpeg(1, Stuck), 46_000..145_000),
            (Ffmpeg(2, Stuck), 46_000..145_000),
            (PowerCut(2), 134_000..140_000),
        ])
        .healed_by_ms(147_000)
        .run();
    let queue = &report.assert_buffers_kept().outputs[0];
    assert!(queue["prepared_ms"] == 0 && queue["current"]["starts_in_ms"].as_i64().unwrap() < -5_000, "{queue}");
    let has_line = |text| report.trace.iter().any(|(ms, line)| (134_000..139_000).contains(ms) && line.contains(text));
    assert!(has_line("playing the playlists"), "node 2 must be the one that played");
    assert!(!has_line(" gets "), "the listener's audio has a joint");
}

#[test]
fn slow_node_skips_a_track_and_returns_after_a_show_with_new_music() {
    let report = station(1, MP3)
        .command(95_000, &["queue", "/a.mp3"])
        .command(185_000, &["queue", "/a.mp3"])
        .episode([(Ffmpeg(1, Slow(80)), 45_000..190_000), (Skip, 70_000..70_000), (Show, 110_000..150_000)])
        .healed_by_ms(195_000)
        .run();
    assert_eq!(report.assert_buffers_kept().listener('A', 1).letters().matches('A').count(), 1);
    assert!(!report.trace.iter().any(|(_, line)| line.contains("not encoded in time")));
    assert!(report.outputs.iter().all(|queue| queue["prepared_ms"].as_u64().unwrap() > 0));
}

#[test]
fn hang_after_a_skip_is_no_dead_air() {
    station(1, MP3)
        .episode([(Ffmpeg(1, Slow(5)), 45_000..50_900), (Skip, 50_000..50_000), (Ffmpeg(1, Stuck), 51_000..100_000)])
        .run()
        .assert_buffers_kept();
}

#[test]
fn mount_that_falls_back_to_playout_loses_nothing_when_a_node_dies() {
    station(3, MP3)
        .round_trip_ms(80)
        .mount(mount(MP3, encoder('B')).fallback(Fallback::FirstMount))
        .episode([(Kill(1), 47_000..52_000)])
        .at_origin()
        .healed_by_ms(66_000)
        .episode([(PowerCut(1), 67_000..72_000)])
        .at_origin()
        .healed_by_ms(86_000)
        .episode([(PowerCut(1), 87_000..92_000)])
        .at_origin()
        .healed_by_ms(106_000)
        .run()
        .assert_no_symptom()
        .assert_lossless('A')
        .assert_lossless('B');
}

#[test]
fn mount_that_falls_back_to_playout_repeats_nothing_when_both_change_their_node() {
    station(2, MP3)
        .round_trip_ms(20)
        .mount(mount(MP3, encoder('B')).fallback(Fallback::FirstMount))
        .episode([(Leave(1), 47_000..77_000)])
        .at_origin()
        .episode([(Leave(2), 100_300..130_300)])
        .at_origin()
        .run()
        .assert_no_symptom();
}

#[test]
fn mount_that_falls_back_to_playout_waits_until_that_covers_a_stalled_dj() {
    let report = station(2, MP3)
        .round_trip_ms(80)
        .mount(mount(MP3, encoder('B')).fallback(Fallback::FirstMount))
        .episode([(Show, 46_000..66_000), (Stall('A', false), 52_000..60_000)])
        .healed_by_ms(85_000)
        .run();
    assert!(!report.trace.iter().any(|(ms, line)| *ms > 46_000 && line.contains("the fallback silence is heard")));
    assert_eq!(report.listener('B', 1).letters(), report.listener('A', 1).letters());
}

#[test]
fn dropouts_of_a_dj_become_pauses() {
    let report = station(1, MP3)
        .command(56_500, &["queue", "/a.mp3"])
        .command(62_900, &["queue", "/a.mp3"])
        .episode([(Show, 46_000..70_000), (Absence('A'), 55_000..56_500), (Absence('A'), 61_000..63_000)])
        .run();
    assert_eq!(report.assert_buffers_kept().listener('A', 1).letters(), "PA-A-A-");
    assert!(report.outputs.iter().all(|queue| queue["is_on_air"] == false));
    let starts = report.trace.iter().filter(|(_, line)| line.contains("playing the playlists"));
    assert_eq!(starts.count(), 2);
}

#[test]
fn skip_and_edits_of_the_queue_survive_the_death_of_the_playing_node() {
    let report = cluster(2)
        .mount(mount(Opus(10), encoder('A')).playout(5).in_order())
        .episode([(Edit(Request(6)), 45_000..45_000), (Skip, 46_000..46_000), (PowerCut(1), 51_000..56_000)])
        .at_origin()
        .run();
    let stayed = report.listeners.iter().max_by_key(|listener| listener.music.len()).unwrap();
    let songs = Vec::from_iter(stayed.music.iter().map(|passage| passage.track).filter(|track| *track > 0));
    assert_eq!(songs, [1, 2, 6, 3]);
}

#[test]
fn segues_stay_exact_when_the_playing_node_dies() {
    let report = cluster(2)
        .mount(mount(MP3, encoder('A')).playout(5).in_order().segues())
        .episode([(PowerCut(1), 50_000..60_000)])
        .at_origin()
        .healed_by_ms(90_000)
        .run();
    report.assert_no_symptom().assert_lossless('A');
    assert!(report.listeners.iter().any(|listener| listener.music.len() >= 3), "no listener heard two segues");
}
