use super::*;
use crate::complete;
use autoradio_text::credits::{credits, featured_in};

/// The result as `track number/artist: title`.
fn completed(artist: &str, title: &str, path: &str) -> String {
    let artists = Vec::from_iter(Some(artist.to_owned()).filter(|artist| !artist.is_empty()));
    let tags = complete(FileTags { artists, title: title.into(), ..FileTags::default() }, path);
    format!("{}/{}", tags.track_number.map(|number| number.to_string()).unwrap_or_default(), shown(&tags))
}

#[test]
fn name_fills_what_it_clearly_says() {
    for (path, expected) in [
        ("Ann - One.two.mp3", "/Ann: One.two"),
        ("Jazz/01 - Morning.mp3", "1/: Morning"),
        ("12 - Band - Song.mp3", "12/Band: Song"),
        ("03. Ann – Night.wav", "3/Ann: Night"),
        ("04 Song.flac", "4/: Song"),
        ("05-Song.flac", "5/: Song"),
        ("1-03 Song.m4a", "3/: Song"),
        ("2 - 03 - Song.m4a", "3/: Song"),
        ("01.mp3", "1/: 01"),
        ("01 - 1979.mp3", "1/: 1979"),
        ("00 - Band - Song (live).mp3", "/Band: Song (live)"),
        ("Band - 07 - Song.mp3", "7/Band: Song"),
        ("Band - Album - 07 Song.mp3", "7/Band: Song"),
        ("02_Ann_-_Good_Day.ogg", "2/Ann: Good Day"),
        ("10cc - Song.mp3", "/10cc: Song"),
        ("50 Cent - 21 Questions.mp3", "/50 Cent: 21 Questions"),
        ("Jay-Z - Song (Radio Edit).mp3", "/Jay-Z: Song (Radio Edit)"),
        ("Prince - 1999.mp3", "/Prince: 1999"),
        ("Oasis - Live Forever.mp3", "/Oasis: Live Forever"),
        ("311/311 - Down.mp3", "/311: Down"),
        ("01 - 311 - Down.mp3", "1/311: Down"),
        ("101 - Band - Song.mp3", "/Band: Song"),
        ("Bjo\u{308}rk - Song", "/Björk: Song"),
    ] {
        assert_eq!(completed("", "", path), expected);
    }
}

#[test]
fn doubtful_name_is_the_title_as_a_whole() {
    for name in [
        "Jay-Z",
        "311 - Down",
        "1984 - Song",
        "2027-01-04 - News",
        "04.01.2027 - News",
        "20270104 - News",
        "01-04-27 News",
        "News - 2027-01-04",
        "07.30 News",
        "0700 News",
        "99 Luftballons",
        "2-Step",
        "010001_001",
        "Jingle - 01",
        "Evening - 2011 Remaster",
        "Evening - Live",
        "Talk - Part 2",
        "Track 01 - Song",
        "Episode 12 - Bees",
        "Mr. Blue",
    ] {
        assert_eq!(completed("", "", &format!("{name}.mp3")), format!("/: {name}"));
    }
    assert_eq!(completed("", "", "Vol. 2"), "/: Vol. 2");
    assert_eq!(completed("", "", &"é".repeat(400)), format!("/: {}", "é".repeat(128)));
}

#[test]
fn long_chain_of_numbers_ends() {
    assert_eq!(completed("", "", &format!("{}Ann - One.mp3", "101 - ".repeat(30))), "/Ann: One");
}

#[test]
fn tags_take_precedence_over_the_name() {
    for (artist, title, path, expected) in [
        ("Bob", "", "Ann.mp3", "/Bob: Ann"),
        ("Bob", "", "01 - bob - One.mp3", "1/Bob: One"),
        ("Bob", "", "Ann - One.mp3", "/Bob: Ann - One"),
        ("311", "", "311 - Down.mp3", "/311: Down"),
        ("Bob", "Ann - One", "02 x.mp3", "2/Bob: Ann - One"),
        ("", "Ann - One", "x.mp3", "/Ann: One"),
        ("", "ONE", "Ann - One.mp3", "/Ann: ONE"),
        ("", "Dusk - Dawn", "Ann - Dusk - Dawn.mp3", "/Ann: Dusk - Dawn"),
        ("", "Talk", "Interview - raw.wav", "/: Talk"),
        ("", "Evening - 2011 Remaster", "evening.mp3", "/: Evening - 2011 Remaster"),
        ("", "01 - Morning", "x.mp3", "/: 01 - Morning"),
    ] {
        assert_eq!(completed(artist, title, path), expected);
    }
    assert_eq!(complete(FileTags { track_number: Some(12), ..FileTags::default() }, "12 Song.mp3").title, "Song");
}

#[test]
fn credit_yields_itself_and_each_artist() {
    for (credit, expected) in [
        (" ", ""),
        ("The  Beatles", "beatles"),
        ("The The", "the"),
        ("BJO\u{308}RK", "björk"),
        ("Ann Feat. The Bobs", "ann feat. the bobs|ann|bobs"),
        ("Ann (ft. Bob & Cy)", "ann (ft. bob & cy)|ann|bob|cy"),
        ("A, B, and C; D/E", "a, b, and c; d/e|a|b|c|d|e"),
        ("A x B vs. C with D and A", "a x b vs. c with d and a|a|b|c|d"),
        ("Lil Nas X featuring X Ambassadors", "lil nas x featuring x ambassadors|lil nas x|x ambassadors"),
        ("Ann, Jr. & His Orchestra", "ann, jr. & his orchestra|ann"),
        ("Little Feat", "little feat"),
        ("10,000 Maniacs", "10,000 maniacs"),
        ("Nirvana (UK)", "nirvana (uk)"),
    ] {
        assert_eq!(credits(credit).join("|"), expected);
    }
}

#[test]
fn guests_are_found_in_a_title() {
    for (title, expected) in [
        ("One (feat. Ann & The Bobs) [Live]", "ann & the bobs|ann|bobs"),
        ("One [Ft Ann]", "ann"),
        ("One featuring Ann - Radio Edit", "ann"),
        ("One (Remix feat. Ann)", "ann"),
        ("No Mean Feat At All", ""),
        ("50 ft. Queen", ""),
        ("Stay (With Me)", ""),
    ] {
        assert_eq!(featured_in(title).join("|"), expected);
    }
}
