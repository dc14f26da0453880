//! Random mixes of songs, inserts, DJs, fallbacks, silence, listeners and a fault. `AUTORADIO_SEEDS` sets their number.

use autoradio_audio_simulator::{
    scenario::cluster,
    script::{Event::*, Live, RADIO, Script, Track},
};
use fastrand::Rng;

const TRACKS: &[Track] = &[
    Track::new("music/Anna - Red.wav", 300, 12, "music"),
    Track::new("music/Ben - Blue.wav", 500, 17, "music"),
    Track::new("jingles/Jingle.wav", 700, 4, "jingles"),
    Track::new("local/Cleo - Local.wav", 900, 9, "local"),
    Track::new("spare/Loop.wav", 1_100, 8, ""),
];

fn mix(seed: u64) -> Script {
    let mut rng = Rng::with_seed(seed);
    let stand_in: &[&str] = match seed % 3 {
        0 => &["edit-mount", RADIO, "--playlist=music,jingles,local"],
        1 => &["edit-mount", RADIO, "--fallback=file:Loop.wav"],
        _ => &["edit-mount", RADIO, "--fallback=silence"],
    };
    let mut events = vec![(0, Command(&["put-file", "spare/Loop.wav"])), (28, Command(stand_in)), (36, Listen(RADIO))];
    let (first_s, second_s) = (20..rng.u64(45..60), rng.u64(95..110)..rng.u64(180..190));
    let silent_s = second_s.start + rng.u64(8..20);
    events.extend([(silent_s, Mute('B', true)), (silent_s + rng.u64(36..45), Mute('B', false))]);
    events.push((0, SendTitles(rng.choice(['A', 'B']).expect("there are two"))));
    let (stop_s, fault_s) = (rng.u64(50..150), rng.u64(65..85));
    events.extend([(stop_s, StopListening(RADIO)), (stop_s + rng.u64(8..20), Listen(RADIO))]);
    events.extend([(fault_s, CutPowerOfPlayingNode), (fault_s + 9, StartDeadNodes)]);
    events.extend([(200, StopListening(RADIO)), (200, CompareOnlyReports)]);
    events.sort_by_key(|(second, _)| *second);
    let mut source =
        |letter, is_dj, connected_s| Live { letter, is_dj, node: rng.u8(1..=3), connected_s, on_air_s: Vec::new() };
    Script {
        tracks: TRACKS,
        playlists: &[
            &["music", "--folder=music", "--crossfade=off"],
            &["jingles", "--folder=jingles", "--jingle-every=1"],
            &["local", "--folder=local", "--insert-at-times=01:53:15", "--inserts-are-songs=true"],
        ],
        sources: vec![source('A', false, first_s), source('B', true, second_s)],
        events,
        orders: Vec::new(),
        music: &[],
        show_changes_s: &[],
        cycles: &[],
    }
}

#[test]
fn reports_agree_with_what_listeners_received() {
    for seed in 0..std::env::var("AUTORADIO_SEEDS").map_or(3, |count| count.parse().unwrap()) {
        println!("seed {seed}");
        cluster(3).seed(seed).run_script(&mix(seed));
    }
}
