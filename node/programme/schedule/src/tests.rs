use autoradio_machine::{
    Dj, Mount, Slot, UniqueId,
    library::{Levels, Track, TrackId},
    show::Show,
};
use autoradio_placement::ClusterView;
use autoradio_proto::admin::{ChangeBroadcastRequest, ShowSettings, change_broadcast_request::Change};
use jiff::tz::TimeZone;
use serde_json::json;

use super::*;

/// Tuesday, 5 January 2027, at 23:00.
fn clock() -> Clock {
    Clock { zone: TimeZone::UTC, now_ms: 1_799_190_000_000 }
}

fn mount() -> Mount {
    let bob = Dj { slots: Slot::parse_all(&["Wed 21-23".into()]).unwrap(), ..Dj::default() };
    Mount { djs: [("anna".into(), Dj::default()), ("bob".into(), bob)].into(), ..Mount::default() }
}

fn edited(mount: &Mount, before: &Show, settings: serde_json::Value) -> Result<Show, String> {
    let settings: ShowSettings = serde_json::from_value(settings).unwrap();
    edit::apply(mount, before, &settings, &[], &clock()).map_err(String::from)
}

fn created(settings: serde_json::Value) -> Result<Show, String> {
    let id = UniqueId::of_dj_name(&settings.to_string());
    edited(&mount(), &Show { id, ..Show::default() }, settings)
}

fn next(show: &Show) -> String {
    let broadcast = edit::next_broadcast(show, &TimeZone::UTC, clock().now_ms).unwrap();
    autoradio_timetable::local_time(&TimeZone::UTC, broadcast.period.start).strftime("%m-%d %H:%M").to_string()
}

#[test]
fn new_show_starts_with_its_current_or_next_slot() {
    for (slot, runs, expected) in [
        ("Tue 20-22", "once", "01-12 20:00"),
        ("Tue 20-22", "every-second-week", "01-12 20:00"),
        ("Mon 22:00-Wed 06:00", "weekly", "01-04 22:00"),
        ("Tue 20-22", "first", "02-02 20:00"),
        ("2027-03-02 20-22", "once", "03-02 20:00"),
    ] {
        assert_eq!(next(&created(json!({"slots": [slot], "runs": runs})).unwrap()), expected, "{slot} {runs}");
    }
}

#[test]
fn invalid_settings_are_rejected_with_a_reason() {
    for (settings, reason) in [
        (json!({}), "needs a time"),
        (json!({"slots": ["2027-01-04 20-22"]}), "no broadcast"),
        (json!({"slots": ["Tue 20-22"], "until": "2027-01-11"}), "no broadcast"),
        (json!({"slots": ["2027-03-02 20-22"], "runs": "weekly"}), "only broadcast"),
        (json!({"slots": ["Tue 20-22"], "runs": "daily"}), "every-second-week"),
        (json!({"slots": ["Tue 20-22"], "from": "5.13.2027"}), "not a date"),
        (json!({"slots": ["Tue 20-22"], "from": "1 Jan"}), "2027-01-01 or 2028-01-01"),
        (json!({"slots": ["Tue 20-22"], "playlist": "a", "relay_urls": ["http://a.test/"]}), "only one"),
        (json!({"slots": ["Tue 20-22"], "playlist": "a", "track": "0000000000000001"}), "only one"),
        (json!({"slots": ["Tue 20-22"], "inserts": true}), "only during a show's playlist"),
        (json!({"slots": ["Tue 20-22"], "repeat_of": "nothing"}), "another show"),
        (json!({"slots": ["Tue 20-22"], "category": "Jazz"}), "Music"),
    ] {
        let error = created(settings.clone()).unwrap_err();
        assert!(error.contains(reason), "{settings}: {error}");
    }
}

#[test]
fn settings_from_a_reply_change_nothing() {
    let settings = json!({"name": "a", "slots": ["Wed 20-22"], "runs": "once", "expire_s": 60, "category": "tv and film",
        "relay_urls": ["http://u:secret@a.test/"]});
    let show = created(settings).unwrap();
    let shown = serde_json::to_value(describe::settings(&mount(), &show)).unwrap();
    assert!(!shown.to_string().contains("secret") && shown["category"] == "TV & Film", "{shown}");
    assert_eq!(edited(&mount(), &show, shown), Ok(show));
}

#[test]
fn only_a_show_that_gets_its_first_playlist_gets_inserts() {
    let new = created(json!({"slots": ["Tue 20-22"], "playlist": "a"})).unwrap();
    let old = Show { inserts: false, ..new.clone() };
    let live = created(json!({"slots": ["Tue 20-22"]})).unwrap();
    let mut sent_back = serde_json::to_value(describe::settings(&mount(), &live)).unwrap();
    sent_back["playlist"] = "a".into();
    for (before, settings, expected) in [
        (&new, json!({"playlist": "b"}), true),
        (&new, json!({"inserts": false}), false),
        (&new, json!({"track": "0000000000000001"}), false),
        (&old, json!({"playlist": "b"}), false),
        (&old, json!({"inserts": true}), true),
        (&live, json!({"playlist": "a", "inserts": false}), false),
        (&live, sent_back, true),
    ] {
        assert_eq!(edited(&mount(), before, settings.clone()).unwrap().inserts, expected, "{settings}");
    }
}

#[test]
fn broadcast_is_cancelled_moved_and_restored() {
    let change = |show: &Show, date: &str, change| {
        let request = ChangeBroadcastRequest { broadcast: date.into(), change: Some(change), ..Default::default() };
        edit::change_broadcast(show, &request, &clock())
    };
    let show = created(json!({"slots": ["Tue 20-22"]})).unwrap();
    let cancelled = change(&show, "2027-01-12", Change::Cancel(true)).unwrap();
    let moved = change(&cancelled, "2027-01-12", Change::MoveTo("tomorrow 6-8pm".into())).unwrap();
    assert_eq!([next(&cancelled), next(&moved)], ["01-19 20:00", "01-06 18:00"]);
    assert_eq!(change(&moved, "tomorrow", Change::Restore(true)), Ok(show.clone()));
    assert!(change(&show, "today", Change::Cancel(true)).is_err(), "it has ended");
    assert!(change(&show, "2027-01-12", Change::MoveTo("today 18-20".into())).is_err(), "it is in the past");
}

#[test]
fn track_that_is_too_long_or_stale_gets_a_warning() {
    let show = created(json!({"slots": ["Wed 10:00-10:05"], "track": "0000000000000001"})).unwrap();
    let warned = |seconds: u64, expires_ms| {
        let levels = Levels { end_us: seconds * 1_000_000, ..Levels::default() };
        let track = Track { paths: vec!["news.mp3".into()], levels, expires_ms, ..Track::default() };
        let (mut view, Clock { zone, now_ms }) = (ClusterView::default(), clock());
        view.catalog.library.tracks.insert(TrackId(1), track.into());
        let (mount, name) = (Mount { shows: vec![show.clone()], ..mount() }, "/a".parse().unwrap());
        let schedule = Schedule { view: &view, name: &name, mount: &mount, zone: &zone, now_ms };
        warnings::after_change(&schedule, None, &show).concat()
    };
    assert_eq!(warned(300, None), "");
    assert!(warned(330, None).contains("30 s longer than the show"));
    assert!(warned(60, Some(1)).contains("stale"));
}

#[test]
fn warnings_name_the_winner_of_each_overlap() {
    let jazz = created(json!({"name": "Jazz", "slots": ["Wed 20-22"], "playlist": "jazz"})).unwrap();
    let gala = created(json!({"name": "Gala", "slots": ["2027-01-13 19:00-21:30"], "djs": ["anna"]})).unwrap();
    let (mount, name) = (Mount { shows: vec![jazz, gala.clone()], ..mount() }, "/a".parse().unwrap());
    let (view, Clock { zone, now_ms }) = (ClusterView::default(), clock());
    let schedule = Schedule { view: &view, name: &name, mount: &mount, zone: &zone, now_ms };
    let expected = [
        r#""Gala" and "Jazz" overlap, first on Wed 2027-01-13 20:00-21:30; "Gala" wins, because it runs less often"#,
        r#""Gala" and a time of bob overlap, first on Wed 2027-01-13 21:00-21:30; bob wins while they send"#,
    ];
    assert_eq!(warnings::after_change(&schedule, None, &gala), expected);
    let listed = schedule.broadcasts(&(now_ms..now_ms + 9 * 86_400_000), |_| true);
    assert_eq!(listed.iter().map(|it| it.loses_to.join(",")).collect::<Vec<_>>(), ["", "", "Gala"]);
}

#[test]
fn cancelled_date_follows_its_broadcast_to_the_new_time() {
    for (old, new, cancelled, expected) in [
        (&["Tue 12:00-13:00"][..], &["Tue 12:30-13:30"][..], "19T12:00", Some("19T12:30")),
        (&["Sun 23:30-23:59"], &["Mon 00:30-01:00"], "17T23:30", Some("18T00:30")),
        (&["Tue 12:00-13:00"], &["Tue 13:00-14:00", "Tue 16:00-17:00"], "19T12:00", Some("19T13:00")),
        (&["Tue 12:00-13:00"], &["Wed 12:00-13:00", "Fri 12:00-13:00"], "19T12:00", Some("20T12:00")),
        (&["Tue 12:00-13:00"], &["Sat 12:00-13:00"], "19T12:00", Some("23T12:00")),
        (&["daily 10:00-11:00"], &["daily 23:00-23:30"], "19T10:00", Some("19T23:00")),
        (&["Tue 12:00-13:00", "Thu 12:00-13:00"], &["Tue 12:00-13:00"], "21T12:00", None),
    ] {
        let time = |text: &str| format!("2027-01-{text}").parse::<jiff::civil::DateTime>().unwrap();
        let mut show = created(json!({"name": "Jazz", "slots": old})).unwrap();
        show.times.changes.insert(time(cancelled), autoradio_machine::show::DateChange::Cancelled);
        let edited =
            apply(&mount(), &show, &serde_json::from_value(json!({"slots": new})).unwrap(), &[], &clock()).unwrap();
        assert_eq!(edited.times.changes.keys().next().copied(), expected.map(time), "{old:?} to {new:?}");
    }
}
