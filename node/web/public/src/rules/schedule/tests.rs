use autoradio_icy::head::{HeadResult, parse_head};
use autoradio_machine::{
    Slot, UniqueId,
    show::{DateChange, Times},
};
use serde_json::{Value, json};

use super::{
    json::{InvalidParameter, PlayerShows, Selection, rows},
    *,
};

fn ms(utc: &str) -> u64 {
    format!("2027-{utc}Z").parse::<Timestamp>().unwrap().as_millisecond().unsigned_abs()
}

fn show(id: u64, name: &str, slot: &str) -> Show {
    let slots = Slot::parse_all(&[slot.to_owned()]).unwrap();
    let times = Times { slots, from: "2027-01-01".parse().unwrap(), ..Times::default() };
    Show { id: UniqueId(id << 33), name: name.into(), times, ..Show::default() }
}

/// The news interrupt the jazz show, which is cancelled on 30 March. Berlin's clocks change on 28 March.
fn schedule(description: &str) -> Schedule {
    let mut jazz =
        Show { djs: vec!["login".into()], description: description.into(), ..show(1, "Jazz", "Tue 20:00-22:00") };
    jazz.times.changes.insert("2027-03-30T20:00".parse().unwrap(), DateChange::Cancelled);
    let mount = Mount { shows: vec![jazz, show(2, "News", "Tue 21:00-21:10")], ..Mount::default() };
    Schedule::of(mount.into(), Vec::new(), TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap(), ms("03-23T19:30"))
}

fn request(query: &str) -> Result<Value, InvalidParameter> {
    let HeadResult::Head { head, .. } = parse_head(format!("GET /?{query} HTTP/1.0\r\n\r\n").as_bytes()) else {
        panic!("{query} is malformed");
    };
    let schedule = schedule("Cool");
    Ok(json!(rows(&schedule, &Selection::of(&head, &schedule, ms("03-23T19:30"))?)))
}

fn starts(query: &str) -> Vec<String> {
    let rows = request(query).unwrap();
    rows.as_array().unwrap().iter().map(|row| row["start"].as_str().unwrap()[5..].to_owned()).collect()
}

#[test]
fn rows_have_azuracasts_shape_and_no_login_names() {
    let rows = request("").unwrap();
    let first = json!({
        "id": 1, "type": "streamer", "name": "Jazz", "title": "Jazz", "description": "Cool",
        "start_timestamp": ms("03-23T19:00") / 1_000, "start": "2027-03-23T20:00:00+01:00",
        "end_timestamp": ms("03-23T20:00") / 1_000, "end": "2027-03-23T21:00:00+01:00", "is_now": true,
    });
    assert_eq!((&rows[0], rows.as_array().unwrap().len()), (&first, 5));
    assert_eq!((&rows[1]["type"], &rows[1]["is_now"]), (&json!("playlist"), &json!(false)));
    assert!(!rows.to_string().contains("login"));
}

#[test]
fn parameters_select_the_rows() {
    for query in [
        "start=2027-03-24&end=2027-03-30",
        "start=2027-03-30&end=2027-03-24",
        "start=2027-03-30T00:00:00%2B02:00&end=2027-03-31T00:00:00+02:00",
        "now=2027-03-23T22:00&rows=1",
        "now=2027-03-30+19:05:00Z&rows=1",
    ] {
        assert_eq!(starts(query), ["03-30T21:00:00+02:00"], "{query}");
    }
    assert!(starts("start=0001-01-01&end=9999-12-31").len() < 100 && starts("now=9999-12-30").is_empty());
    assert_eq!(request("start=2027-02-30"), Err(InvalidParameter::Time("start")));
    assert_eq!(request("now=soon"), Err(InvalidParameter::Time("now")));
    assert_eq!(request("rows=-1"), Err(InvalidParameter::Rows));
}

#[test]
fn player_asks_again_when_the_show_changes() {
    let schedule = schedule("");
    let at = |utc| {
        let shows = json!(PlayerShows::of(None, Some(&schedule), None, ms(utc)));
        json!([shows["now"]["name"], shows["next"]["name"], shows["refresh_ms"]])
    };
    assert_eq!(at("03-23T18:59:50"), json!([null, "Jazz", 10_000]));
    assert_eq!(at("03-23T19:59"), json!(["Jazz", "News", 60_000]));
    assert_eq!(at("03-23T20:00"), json!(["News", "Jazz", 120_000]));
}

#[test]
fn calendar_escapes_and_folds_text_and_has_unique_ids() {
    let calendar = calendar::render(&schedule(&format!("a;b,c\\\nEND:VEVENT{}", "ö".repeat(99))), "Radio");
    assert!(calendar.split("\r\n").all(|line| line.len() <= 75 && !line.contains('\n')), "{calendar}");
    assert!(calendar.replace("\r\n ", "").contains(&format!(r"DESCRIPTION:a\;b\,c\\\nEND:VEVENT{}", "ö".repeat(99))));
    assert!(calendar.contains("DTSTART:20270406T180000Z") && !calendar.contains("DTSTART:20270330T180000Z"));
    let ids: BTreeSet<_> = calendar.lines().filter(|line| line.starts_with("UID:")).collect();
    assert_eq!((ids.len(), calendar.matches("BEGIN:VEVENT").count()), (28, 28));
}
