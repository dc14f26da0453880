//! Spots air as they were ordered, and the report proves it.

use autoradio_audio_simulator::{
    scenario::cluster,
    script::{Event::*, RADIO, Script, Start, Track},
};

const SPOT: Track = Track::new("spots/Bakery.wav", 900, 6, "spots");
const TRACKS: &[Track] =
    &[Track::new("music/Anna - Red.wav", 300, 22, "music"), Track::new("music/Ben - Blue.wav", 500, 25, "music"), SPOT];

/// The spot is ordered for second 60.
fn run_with_power_cut_at(second: u64) {
    cluster(3).run_script(&Script {
        tracks: TRACKS,
        playlists: &[
            &["music", "--folder=music"],
            &["spots", "--folder=spots", "--insert-at-times=01:53", "--on-time"],
        ],
        events: vec![
            (25, Command(&["edit-mount", RADIO, "--playlist=music,spots"])),
            (38, Listen(RADIO)),
            (second, CutPowerOfPlayingNode),
            (second + 11, StartDeadNodes),
            (second + 17, StopListening(RADIO)),
        ],
        orders: vec![(60, &SPOT, Start::OnTime)],
        music: &[(0, &["music"])],
        show_changes_s: &[],
        cycles: &[],
    });
}

#[test]
fn spot_airs_once_and_on_time_when_the_playing_node_dies_just_before_it() {
    run_with_power_cut_at(59);
}

#[test]
fn spot_is_reported_whole_when_the_playing_node_dies_just_after_it() {
    run_with_power_cut_at(67);
}

/// The successor's playout clock differs from the one by which the dead node had planned.
#[test]
fn later_spots_stay_on_time_after_the_playing_node_has_died() {
    cluster(3).run_script(&Script {
        tracks: TRACKS,
        playlists: &[
            &["music", "--folder=music"],
            &["spots", "--folder=spots", "--insert-at-times=01:53,01:53:35", "--on-time"],
        ],
        events: vec![
            (25, Command(&["edit-mount", RADIO, "--playlist=music,spots"])),
            (38, Listen(RADIO)),
            (48, CutPowerOfPlayingNode),
            (70, StartDeadNodes),
            (108, StopListening(RADIO)),
        ],
        orders: vec![(60, &SPOT, Start::OnTime), (95, &SPOT, Start::OnTime)],
        music: &[(0, &["music"])],
        show_changes_s: &[],
        cycles: &[],
    });
}
