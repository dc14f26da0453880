//! Tests of the decisions about episodes.

use std::{ops::Range, sync::Arc};

use autoradio_library::retention::collections;
use autoradio_machine::{
    Catalog, FALLBACK_PRIORITY, Mount, MountName, RELAY_PRIORITY, Recording, Slot, UniqueId,
    library::{BroadcastKey, Chapter, Clip, Episode, EpisodeSource, Trim},
    show::{Content, Recurrence, Show, Times},
};
use autoradio_recording::RecordedSource;
use jiff::{Timestamp, tz::TimeZone};

use super::{
    chapters::Positions,
    expiry::expired,
    own_audio::OwnAudio,
    pending::{SETTLE_MS, pending},
};
use crate::Edit;

const HOUR_MS: u64 = 3_600_000;

/// A time in January 2027, whose 5th is a Tuesday.
fn ms(day_and_time: &str) -> u64 {
    format!("2027-01-{day_and_time}Z").parse::<Timestamp>().unwrap().as_millisecond().unsigned_abs()
}

fn name() -> MountName {
    "/live.mp3".parse().unwrap()
}

fn show(id: u64, slot: &str) -> Show {
    let times = Times {
        slots: Slot::parse_all(&[slot.into()]).unwrap(),
        from: "2027-01-04".parse().unwrap(),
        ..Times::default()
    };
    Show { id: UniqueId(id), name: format!("Show {id}"), times, ..Show::default() }
}

fn repeat(id: u64, slot: &str, original: u64) -> Show {
    Show { content: Some(Content::RepeatOf(UniqueId(original))), ..show(id, slot) }
}

fn station(record_s: Option<u32>, shows: &[Show]) -> Catalog {
    let mut catalog = Catalog::default();
    catalog.mounts.insert(name(), Arc::new(Mount { record_s, shows: shows.into(), ..Mount::default() }));
    catalog
}

fn key(show: u64, start: &str) -> BroadcastKey {
    BroadcastKey {
        show: UniqueId(show),
        regular_start: format!("2027-01-{start}").parse().unwrap(),
        mount: UniqueId::NONE,
    }
}

/// Adds an episode of one hour, which is available a minute after its end.
fn add(catalog: &mut Catalog, show: u64, start: &str) {
    let aired_ms = ms(start)..ms(start) + HOUR_MS;
    let episode = Episode { available_ms: aired_ms.end + 60_000, aired_ms, ..Episode::default() };
    catalog.library.episodes.insert(key(show, start), Arc::new(episode));
}

fn parts(catalog: &Catalog, now: &str) -> Vec<(u64, Vec<(u64, u64)>)> {
    let hours = |part: &Range<u64>| (part.start / HOUR_MS % 24, part.end / HOUR_MS % 24);
    let found = pending(catalog, &TimeZone::UTC, ms(now) + SETTLE_MS + 1);
    found.iter().map(|it| (it.show.id.0, it.parts.iter().map(hours).collect())).collect()
}

#[test]
fn broadcast_is_pending_once_without_the_time_that_another_show_took() {
    let mut special = show(2, "Tue 19:00-20:00");
    special.times.runs = Recurrence::Once;
    let mut catalog = station(Some(60), &[show(1, "Tue 18:00-22:00"), special]);
    assert_eq!(parts(&catalog, "05T19:59"), []);
    assert_eq!(parts(&catalog, "05T20:00"), [(2, vec![(19, 20)])]);
    add(&mut catalog, 2, "05T19:00");
    let rest = [(1, vec![(18, 19), (20, 22)])];
    assert_eq!(parts(&catalog, "05T22:00"), rest);
    catalog.mounts = station(Some(60), &[show(1, "Tue 18:00-22:00")]).mounts;
    assert_eq!(parts(&catalog, "07T21:00"), rest, "the special was deleted after its broadcast");
    assert_eq!(parts(&catalog, "07T22:00"), [], "an episode that has been deleted is not built again");
}

#[test]
fn episodes_need_a_reason_to_record_and_a_known_schedule() {
    let (mut original, mut again) = (show(1, "Tue 18:00-19:00"), repeat(2, "Tue 20:00-21:00", 1));
    let ids = |shows: &[Show]| parts(&station(None, shows), "05T23:00").iter().map(|it| it.0).collect::<Vec<_>>();
    assert!(ids(&[original.clone()]).is_empty());
    assert_eq!(ids(&[original.clone(), again.clone()]), [1]);
    again.publishing.podcast = true;
    assert_eq!(ids(&[original.clone(), again.clone()]), [1, 2]);
    original.times.set_ms = ms("05T19:00");
    assert_eq!(ids(&[original, again]), [2]);
}

/// The sources that an episode from Tuesday 20:00 keeps. The show's DJ is on air from 20:10 to 20:20.
fn kept(mut show: Show, has_upload: bool) -> Vec<&'static str> {
    show.publishing.podcast = true;
    let mut catalog = station(None, &[show]);
    if has_upload {
        catalog.library.uploads.insert(key(2, "05T20:00"), Arc::default());
    }
    let pending = pending(&catalog, &TimeZone::UTC, ms("05T22:00")).remove(0);
    let session = (!pending.show.djs.is_empty()).then(|| ms("05T20:10")..ms("05T20:20"));
    let own = OwnAudio::new(&catalog, &pending, Vec::from_iter(session));
    let (slot, earlier) = (Some(ms("05T20:00")), Some(ms("05T19:00")));
    let sources = [
        ("previous show's last track", FALLBACK_PRIORITY, earlier, "05T20:00"),
        ("rotation", FALLBACK_PRIORITY, None, "05T20:05"),
        ("content", FALLBACK_PRIORITY, slot, "05T20:06"),
        ("DJ without a slot", 0, None, "05T20:09:59.7"),
        ("encoder", 0, None, "05T20:19:59.7"),
        ("DJ", 0, slot, "05T20:25"),
        ("takeover", 1, None, "05T20:30"),
        ("show's relay", RELAY_PRIORITY, slot, "05T20:35"),
        ("mount's relay", RELAY_PRIORITY, None, "05T20:40"),
    ];
    let is_kept = |(_, priority, slot_start_ms, start): &(&str, i32, Option<u64>, &str)| {
        let is_fallback = *priority == FALLBACK_PRIORITY;
        let source = RecordedSource { priority: *priority, slot_start_ms: *slot_start_ms, resends: false };
        own.includes(Recording { mount_id: UniqueId::NONE, start_ms: ms(start), is_fallback }, Some(source))
    };
    sources.into_iter().filter(is_kept).map(|(name, ..)| name).collect()
}

#[test]
fn prerecorded_show_has_nothing_that_filled_its_slot() {
    let expected = ["content", "DJ", "takeover", "show's relay"];
    assert_eq!(kept(show(2, "Tue 20:00-21:00"), true), expected);
    assert_eq!(kept(repeat(2, "Tue 20:00-21:00", 1), false), expected);
}

#[test]
fn automation_around_a_late_dj_is_left_out() {
    let live = Show { djs: vec!["anna".into()], ..show(2, "Tue 20:00-21:00") };
    assert_eq!(kept(live, false), ["content", "DJ without a slot", "DJ", "takeover", "show's relay"]);
}

#[test]
fn show_without_djs_and_content_has_the_mounts_own_sources() {
    let kept = kept(show(2, "Tue 20:00-21:00"), false);
    assert!(kept.contains(&"encoder") && kept.contains(&"mount's relay") && !kept.contains(&"rotation"), "{kept:?}");
}

#[test]
fn only_its_djs_can_send_a_live_show_without_an_upload() {
    let mut catalog = station(Some(60), &[Show { djs: vec!["anna".into()], ..show(2, "Tue 20:00-21:00") }]);
    let pending = pending(&catalog, &TimeZone::UTC, ms("05T22:00")).remove(0);
    assert!(!pending.has_content(&catalog));
    catalog.library.uploads.insert(key(2, "05T20:00"), Arc::default());
    assert!(pending.has_content(&catalog));
}

#[test]
fn repeat_does_not_switch_to_an_episode_that_appears_meanwhile() {
    let mut catalog = station(None, &[show(1, "Tue 18:00-19:00")]);
    let repeated = |catalog: &Catalog, start| catalog.repeated(&name(), UniqueId(1), ms(start)).map(|it| it.0);
    add(&mut catalog, 1, "12T18:00");
    assert_eq!(repeated(&catalog, "12T19:00"), Some(key(1, "12T18:00")), "a late episode is better than none");
    add(&mut catalog, 1, "05T18:00");
    assert_eq!(repeated(&catalog, "12T19:00"), Some(key(1, "05T18:00")));
    assert_eq!(repeated(&catalog, "12T20:00"), Some(key(1, "12T18:00")));
    Arc::make_mut(catalog.library.episodes.get_mut(&key(1, "12T18:00")).unwrap()).is_withdrawn = true;
    assert_eq!(repeated(&catalog, "12T20:00"), Some(key(1, "05T18:00")));
}

#[test]
fn episode_is_stored_for_the_longest_setting_and_while_a_repeat_needs_it() {
    let expired_at = |record_s, shows: &[Show], now| {
        let mut catalog = station(record_s, shows);
        add(&mut catalog, 1, "05T18:00");
        add(&mut catalog, 1, "12T18:00");
        catalog.library.uploads.insert(key(1, "12T18:00"), Arc::default());
        let found = expired(&catalog, &collections(&catalog)[0], &TimeZone::UTC, ms(now));
        (found.episodes.len(), found.uploads.len())
    };
    let shows = [show(1, "Tue 18:00-19:00"), repeat(2, "Wed 18:00-19:00", 1)];
    assert_eq!(expired_at(None, &shows[..1], "19T18:59"), (0, 0));
    assert_eq!(expired_at(None, &shows[..1], "19T19:00"), (1, 1));
    assert_eq!(expired_at(None, &shows[..1], "31T00:00"), (2, 1));
    assert_eq!(expired_at(Some(20 * 86_400), &shows[..1], "31T00:00"), (1, 1));
    assert_eq!(expired_at(None, &shows, "31T00:00"), (1, 1));
    assert_eq!(expired_at(None, &[], "13T00:00"), (1, 1), "the show was deleted");
}

#[test]
fn podcast_and_uploaded_audio_stay_by_default() {
    let expired_of = |expire_s, source| {
        let mut podcast = show(1, "Tue 18:00-19:00");
        (podcast.publishing.podcast, podcast.publishing.expire_s) = (true, expire_s);
        let mut catalog = station(None, &[podcast]);
        add(&mut catalog, 1, "05T18:00");
        Arc::make_mut(catalog.library.episodes.get_mut(&key(1, "05T18:00")).unwrap()).source = source;
        expired(&catalog, &collections(&catalog)[0], &TimeZone::UTC, ms("31T00:00")).episodes.len()
    };
    assert_eq!([None, Some(60)].map(|expire_s| expired_of(expire_s, EpisodeSource::Broadcast)), [0, 1]);
    assert_eq!(expired_of(Some(60), EpisodeSource::Replacement), 0);
}

#[test]
fn episodes_of_another_mount_with_the_same_show_id_are_not_found() {
    let mut catalog = station(None, &[show(1, "Tue 18:00-19:00")]);
    catalog.library.episodes.insert(BroadcastKey { mount: UniqueId(7), ..key(1, "05T18:00") }, Arc::default());
    assert!(catalog.episodes(&name(), UniqueId(1)).is_empty() && collections(&catalog)[0].owner.is_none());
}

fn starts(chapters: &[Chapter]) -> Vec<(u64, &str)> {
    chapters.iter().map(|it| (it.start_ms / 1_000, it.title.as_str())).collect()
}

#[test]
fn chapters_skip_interruptions_and_follow_the_trim() {
    let mut positions = Positions::default();
    (100..130).chain(150..200).for_each(|second| positions.push(second * 1_000, 1_000_000));
    let plays = [
        (0, 101, "Before"),
        (101, 120, "One"),
        (120, 130, "Two"),
        (135, 145, "Lost"),
        (150, 160, "Two"),
        (160, 300, "Three\n"),
    ];
    let plays = plays.map(|(start, end, title)| (start * 1_000..end * 1_000, title.to_owned()));
    let mut episode = Episode { untrimmed_chapters: positions.chapters(plays.into()), ..Episode::default() };
    assert_eq!(starts(&episode.chapters()), [(0, "One"), (20, "Two"), (40, "Three")]);
    episode.trim = Some(Trim { range_ms: 25_000..50_000, clip: Clip::default() });
    assert_eq!(starts(&episode.chapters()), [(0, "Two"), (15, "Three")]);
    episode.trim = Some(Trim { range_ms: 0..40_000, clip: Clip::default() });
    assert_eq!(starts(&episode.chapters()), [(0, "One"), (20, "Two")]);
}

#[test]
fn trim_keeps_the_other_end_and_stays_within_the_audio() {
    let mut episode =
        Episode { trim: Some(Trim { range_ms: 5_000..50_000, clip: Clip::default() }), ..Episode::default() };
    episode.untrimmed.track.levels.length_us = 59_500_000;
    let range = |trim_start_ms, trim_end_ms| {
        Edit { trim_start_ms, trim_end_ms, ..Edit::default() }.trimmed_range(&episode).ok()
    };
    assert_eq!(range(Some(9_000), None), Some(Some(9_000..50_000)));
    assert_eq!(range(None, Some(60_000)), Some(Some(5_000..59_500)));
    assert_eq!(range(Some(0), Some(0)), Some(None));
    for (start, end) in [(None, Some(61_000)), (Some(49_500), None), (Some(u64::MAX), None), (None, Some(u64::MAX))] {
        assert_eq!(range(start, end), None, "{start:?} {end:?}");
    }
}

#[test]
fn uploaded_episode_stays_until_its_show_is_gone() {
    let mut catalog = station(None, &[show(1, "Tue 20:00-21:00")]);
    let episode = Edit { publish_ms: Some(0), ..Edit::default() }.new_episode(UniqueId(9), ms("05T10:00")).unwrap();
    catalog.library.episodes.insert(key(1, "05T10:00:01"), Arc::new(episode));
    let count =
        |catalog: &Catalog| expired(catalog, &collections(catalog)[0], &TimeZone::UTC, ms("30T10:00")).episodes.len();
    assert_eq!(count(&catalog), 0);
    catalog.mounts = station(None, &[]).mounts;
    assert_eq!(count(&catalog), 1);
}

#[test]
fn only_an_uploaded_episode_can_get_another_time() {
    let edit = Edit { publish_ms: Some(7), season: Some(0), number: Some(4), ..Edit::default() };
    let uploaded = Edit { season: Some(2), ..Edit::default() }.new_episode(UniqueId(9), 1).unwrap();
    let changed = edit.describe(&uploaded, 2).unwrap();
    assert_eq!((changed.aired_ms, changed.season, changed.number), (7..7, None, Some(4)));
    assert!(edit.describe(&Episode { upload_id: None, ..uploaded }, 2).is_err());
    for wrong in [
        Edit { publish_ms: Some(u64::MAX), ..Edit::default() },
        Edit { number: Some(100_000), ..Edit::default() },
        Edit { guid: Some("a\nb".into()), ..Edit::default() },
        Edit { trim_end_ms: Some(5), ..Edit::default() },
    ] {
        assert!(wrong.new_episode(UniqueId(9), 1).is_err(), "{wrong:?}");
    }
}
