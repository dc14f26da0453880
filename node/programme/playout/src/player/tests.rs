//! Plays generated programmes. Each frame's data is its number on the timeline for which it was encoded.

use std::collections::BTreeSet;

use autoradio_machine::library::Playlist;
use autoradio_media::FrameKind;

use super::*;
use crate::{
    deck::Edition,
    render::Encoded,
    rules::{Selection, tests::Station},
};

/// MP3 frames per second, roughly.
const SECOND: u64 = 38;

/// A deck with the first plan of a programme. With songs of 30 s, it ends after the third.
fn deck(song_ms: u64) -> (Station, Arc<Locked<Deck>>) {
    let mut station = Station::songs(9, 9, song_ms, Playlist::default());
    station.plan_with(|_| {});
    let deck = Arc::new(Locked::<Deck>::default());
    install(&station, &deck);
    deck.with(|deck| (deck.is_current, deck.needs_music) = (true, true));
    (station, deck)
}

fn install(station: &Station, deck: &Locked<Deck>) {
    let header = [0xff, 0xfb, 0x90, 0x44];
    let data = |number: u64| [&header[..], &number.to_be_bytes(), &[0; 405]].concat().into();
    let cut = |number| Cut { kind: FrameKind::Join, duration_us: 26_122, data: data(number) };
    deck.with(|deck| {
        for segment in &station.programme.segments {
            let frames = (segment.start..segment.end).map(cut).collect();
            deck.loaded.insert(segment.id, Arc::new(Encoded { header: None, frames }));
        }
        deck.edition = Some(Edition::new(station.programme.clone()));
        let selection = Selection { library: &station.library, dropped: &[], includes_shows: false };
        deck.reserve.update(&station.programme, &BTreeSet::from_iter(deck.loaded.keys().copied()), &selection);
    });
}

fn on_air(deck: &Arc<Locked<Deck>>, logged: Option<SenderProgress>, now_ms: u64) -> Player {
    let mut player = Player::open(deck.clone()).unwrap();
    player.go_on_air(logged.map(log_end), now_ms);
    player
}

fn log_end(progress: SenderProgress) -> autoradio_media::Progress {
    let position = autoradio_media::Position { epoch: 1, seq: progress.after };
    autoradio_media::Progress { position, sender: progress.sender, next: progress.after }
}

/// The frames' numbers, the titles, and the last progress.
fn play(player: &mut Player, seconds: u64) -> (Vec<u64>, Vec<String>, SenderProgress) {
    let (mut numbers, mut titles, mut last) = (Vec::new(), Vec::new(), None);
    for item in player.take(Duration::from_secs(seconds)).unwrap() {
        match item {
            Item::Title(title) => titles.push(title.text().to_owned()),
            Item::Frame(cut, progress) => {
                numbers.push(u64::from_be_bytes(cut.data[4..12].try_into().unwrap()));
                last = Some(progress);
            }
        }
    }
    (numbers, titles, last.unwrap())
}

fn jumps(numbers: &[u64]) -> Vec<(u64, u64)> {
    numbers.windows(2).filter(|two| two[1] != two[0] + 1).map(|two| (two[0] / SECOND, two[1] / SECOND)).collect()
}

#[test]
fn reserve_plays_whole_songs_until_the_programme_is_ready_again() {
    let (mut station, deck) = deck(30_000);
    let mut player = on_air(&deck, None, 0);
    let (mut numbers, titles, _) = play(&mut player, 120);
    assert_eq!(titles, ["A0 - T0", "A1 - T1", "A2 - T2", "A0 - T0", "A1 - T1"]);
    assert!(deck.with(|deck| deck.is_dry()));
    station.position = deck.with(|deck| deck.progress.position);
    assert_eq!(station.position, station.programme.end(), "the programme waits");
    station.plan_with(|_| {});
    install(&station, &deck);
    let (later, titles, _) = play(&mut player, 40);
    numbers.extend(later);
    assert_eq!(jumps(&numbers), [(84, 0), (27, 30), (56, 84)]);
    assert_eq!(titles.last().unwrap(), "A3 - T3");
}

#[test]
fn another_node_continues_within_the_reserve() {
    let ((_, first), (station, second)) = (deck(30_000), deck(30_000));
    let (numbers, _, progress) = play(&mut on_air(&first, None, 0), 120);
    second.with(|deck| deck.progress.position = station.programme.end());
    let (later, titles, _) = play(&mut on_air(&second, Some(progress), 0), 1);
    assert_eq!((later[0], &titles[..]), (numbers.last().unwrap() + 1, &["A1 - T1".to_owned()][..]));
}

#[test]
fn reserve_does_not_play_on_a_mount_without_tracks() {
    let (station, deck) = deck(30_000);
    deck.with(|deck| deck.needs_music = false);
    let mut player = on_air(&deck, None, 0);
    assert_eq!(play(&mut player, 120).0.len() as u64, station.programme.end());
    assert!(player.take(Duration::from_secs(1)).is_none() && !deck.with(|deck| deck.has_audio()));
}

#[test]
fn track_starts_whole_if_the_anchor_is_set_between_the_claim_and_the_first_frame() {
    let (mut station, deck) = deck(30_000);
    let mut player = Player::open(deck.clone()).unwrap();
    station.programme.anchor_ms = Some(1_000_000);
    install(&station, &deck);
    deck.with(|deck| deck.follow_clock(None, 1_000_300));
    // The log has 2 s of the previous source's audio left.
    player.go_on_air(None, 1_002_300);
    assert_eq!(play(&mut player, 1).0[0], 0);
}

#[test]
fn restart_continues_with_the_next_frame_even_if_the_anchor_is_stale() {
    let (mut station, deck) = deck(30_000);
    let (numbers, _, progress) = play(&mut on_air(&deck, None, 0), 10);
    station.programme.anchor_ms = Some(1_000_000);
    install(&station, &deck);
    let first_after_break = |aired_ms, now_ms| {
        deck.with(|deck| {
            deck.progress.aired_ms = aired_ms;
            deck.follow_clock(Some(log_end(progress)), now_ms);
        });
        play(&mut on_air(&deck, Some(progress), now_ms), 1).0[0]
    };
    assert_eq!(first_after_break(1_047_000, 1_048_000), numbers.last().unwrap() + 1);
    assert_eq!(first_after_break(1_010_000, 1_048_000) / SECOND, 48, "after a long break, the clock decides");
}

#[test]
fn long_track_of_the_reserve_ends_as_soon_as_the_programme_is_ready() {
    let (mut station, deck) = deck(3_600_000);
    let (mut player, end) = (on_air(&deck, None, 0), station.programme.end());
    play(&mut player, end / SECOND + 20);
    station.position = end;
    station.plan_with(|_| {});
    install(&station, &deck);
    assert_eq!(play(&mut player, 1).0[0], end);
}

/// The titles and the play ids of the next audio, and its last progress.
fn plays(player: &mut Player, seconds: u64) -> (Vec<(String, Option<u64>)>, SenderProgress) {
    let (mut plays, mut last) = (Vec::new(), None);
    for item in player.take(Duration::from_secs(seconds)).unwrap() {
        match item {
            Item::Title(title) => plays.push((title.text().to_owned(), title.play_id())),
            Item::Frame(_, progress) => last = Some(progress),
        }
    }
    (plays, last.unwrap())
}

#[test]
fn each_play_of_one_song_has_its_own_id_which_another_node_keeps() {
    let mut station = Station::songs(1, 1, 30_000, Playlist::default());
    station.plan_with(|_| {});
    let [first, second] = [(); 2].map(|()| {
        let deck = Arc::new(Locked::<Deck>::default());
        install(&station, &deck);
        deck.with(|deck| deck.is_current = true);
        deck
    });
    let (played, progress) = plays(&mut on_air(&first, None, 0), 40);
    let [(text, Some(id)), (next_text, Some(next_id))] = &played[..] else { panic!("{played:?}") };
    assert!(text == next_text && id != next_id, "{played:?}");
    assert_eq!(plays(&mut on_air(&second, Some(progress), 0), 1).0, played[1..]);
}

fn titles(player: &mut Player, seconds: u64) -> (Vec<Title>, SenderProgress) {
    let (mut titles, mut last) = (Vec::new(), None);
    for item in player.take(Duration::from_secs(seconds)).unwrap() {
        match item {
            Item::Title(title) => titles.push(title),
            Item::Frame(_, progress) => last = Some(progress),
        }
    }
    (titles, last.unwrap())
}

#[test]
fn insert_is_marked_on_the_title_of_the_song_before_it() {
    let (mut station, deck) = deck(30_000);
    let entries = &mut station.programme.entries;
    (entries[1].is_jingle, entries[1].title) = (true, entries[0].title.clone());
    (entries[1].insert_title, entries[1].due_ms) = (Some("Bakery".into()), Some(7));
    let (id, playlist) = (entries[1].id, entries[0].playlist.clone().unwrap());
    install(&station, &deck);
    let (played, progress) = titles(&mut on_air(&deck, None, 0), 40);
    let [song, marked] = &played[..] else { panic!("{played:?}") };
    assert!(song.playlist() == playlist.as_str() && marked.changes_only_insert(Some(song)), "{played:?}");
    let insert = marked.insert().unwrap();
    assert_eq!((insert.id, insert.title.as_str(), insert.due_ms), (id, "Bakery", Some(7)));
    assert_eq!(titles(&mut on_air(&deck, Some(progress), 0), 1).0, played[1..], "another node sends the same title");
    let after_dj = titles(&mut on_air(&deck, None, 0), 1).0;
    assert_eq!(after_dj, [Title::default().with_insert(&insert)], "after a DJ, the song before has not played");
}

#[test]
fn take_stops_at_the_last_frame_of_a_show() {
    let (mut station, deck) = deck(30_000);
    let programme = &mut station.programme;
    programme.entries[0].placement.show_start_ms = Some(1);
    let next_song = programme.entries[1].start / programme.format.frame_samples();
    install(&station, &deck);
    let mut player = on_air(&deck, None, 0);
    assert!(player.show().is_some());
    let (numbers, titles, _) = play(&mut player, 60);
    assert_eq!((numbers.len() as u64, titles.len(), player.show()), (next_song, 1, None));
}
