//! Spots air as they were ordered, and the report proves it.

use autoradio_audio_simulator::{
    scenario::cluster,
    script::{Event::*, Live, RADIO, Script, Start, Track},
};

const SPOT: Track = Track::new("spots/Bakery.wav", 900, 6, "spots");
const RED: Track = Track::new("music/Anna - Red.wav", 300, 22, "music");
const BLUE: Track = Track::new("music/Ben - Blue.wav", 500, 25, "music");
const TRACKS: &[Track] = &[RED, BLUE, SPOT];

/// The spot is ordered for second 60.
fn run_with_power_cut_at(second: u64) {
    cluster(3).run_script(&Script {
        tracks: TRACKS,
        playlists: &[
            &["music", "--folder=music"],
            &["spots", "--folder=spots", "--insert-at-times=01:53", "--on-time"],
        ],
        sources: Vec::new(),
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

/// Each track is on two of the three nodes, so the first one lacks a spot while it is alone.
#[test]
fn spots_air_on_time_soon_after_the_nodes_that_have_them_return() {
    const GARAGE: Track = Track::new("spots/Garage.wav", 1_100, 4, "garage");
    const HOTEL: Track = Track::new("spots/Hotel.wav", 1_300, 4, "hotel");
    const MARKET: Track = Track::new("spots/Market.wav", 1_500, 4, "market");
    cluster(3).run_script(&Script {
        tracks: &[RED, BLUE, GARAGE, HOTEL, MARKET],
        playlists: &[
            &["music", "--folder=music"],
            &["garage", "--track=spots/Garage.wav", "--insert-at-times=01:54", "--on-time"],
            &["hotel", "--track=spots/Hotel.wav", "--insert-at-times=01:54:04", "--on-time"],
            &["market", "--track=spots/Market.wav", "--insert-at-times=01:54:08", "--on-time"],
        ],
        sources: Vec::new(),
        events: vec![
            (25, Command(&["edit-mount", RADIO, "--playlist=music,garage,hotel,market"])),
            (32, LoseMajority),
            (85, Status("is passed over")),
            (90, StartDeadNodes),
            (105, Listen(RADIO)),
            (140, StopListening(RADIO)),
        ],
        orders: vec![(120, &GARAGE, Start::OnTime), (124, &HOTEL, Start::OnTime), (128, &MARKET, Start::OnTime)],
        music: &[(0, &["music"])],
        show_changes_s: &[],
        cycles: &[],
    });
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
        sources: Vec::new(),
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

/// An encoder sends until `end_s`, and the spot is ordered for second 60.
fn run_with_source_until(end_s: u64, start: Start) {
    let source = Live { letter: 'E', is_dj: false, node: 2, connected_s: 20..end_s, on_air_s: vec![(20, end_s)] };
    cluster(3).round_trip_ms(80).run_script(&Script {
        tracks: TRACKS,
        playlists: &[
            &["music", "--folder=music"],
            &["spots", "--folder=spots", "--insert-at-times=01:53", "--on-time"],
        ],
        sources: vec![source],
        events: vec![
            (25, Command(&["edit-mount", RADIO, "--playlist=music,spots"])),
            (38, Listen(RADIO)),
            (80, StopListening(RADIO)),
        ],
        orders: vec![(60, &SPOT, start)],
        music: &[(0, &["music"])],
        show_changes_s: &[],
        cycles: &[],
    });
}

#[test]
fn spot_is_on_time_after_a_source_that_ends_just_before_it() {
    run_with_source_until(54, Start::OnTime);
}

#[test]
fn spot_follows_a_source_that_ends_just_after_its_time() {
    run_with_source_until(64, Start::AfterSource(64));
}

#[test]
fn song_makes_way_for_a_spot_soon_after_a_source_has_ended() {
    run_with_source_until(47, Start::OnTime);
}
