//! Checks the parts of the table that the compiler cannot check.

use std::collections::BTreeSet;

use autoradio_machine::{Alert, Dj, Mount, library::Playlist, show::Show};
use autoradio_proto::admin::MountSettings;
use serde_json::{Value, json};

use super::*;

const ALL: &[Setting] = MountSettings::TABLE;

fn new_mount() -> Mount {
    Mount { username: "source".into(), password_hash: "$argon2id$x".into(), ..Mount::default() }
}

/// Settings in which only `setting` is set. This panics if the value does not fit the field's type.
fn only(setting: &Setting, value: Value) -> MountSettings {
    serde_json::from_value(json!({ setting.field: value })).expect(setting.name)
}

/// A valid value.
fn example(setting: &Setting) -> Value {
    let text = |placeholder: &str| match placeholder {
        "URL" | "URL|file:NAME" => "http://radio.example/a",
        "file:NAME" => "file:jingle.mp3",
        "CODE" => "DE",
        "COLOR" => "#4f3fd0",
        "FORMAT" => "aac 48000 Hz mono",
        "SLOT" => "Tue 20:00-22:00",
        "NAME" => "Music",
        "DATE" => "2027-03-31",
        "MINUTE" => "30",
        "TIME" => "08:15",
        "YEARS" => "1980-1989",
        _ if placeholder.starts_with("MOUNT") => "/other",
        _ => "text",
    };
    match &setting.kind {
        Kind::Duration(range) | Kind::LongDuration(range) | Kind::Count(range) | Kind::Number(range) => {
            json!(range.start())
        }
        Kind::Integer(_) | Kind::Time => json!(1),
        Kind::Paragraph => json!("one\ntwo"),
        Kind::Choices(choices) => json!([choices[0]]),
        Kind::Switch | Kind::OptionalBool | Kind::Flag => json!(true),
        Kind::Text(placeholder) => json!(text(placeholder)),
        Kind::Choice(choices) => json!(choices[0]),
        Kind::List(placeholder, _) | Kind::Items(placeholder, _) => json!([text(placeholder)]),
        Kind::Group(members) | Kind::Section(members) => {
            // MP3 takes a quality or a bit rate, not both.
            members.iter().filter(|it| it.name != "quality").map(|it| (it.field, example(it))).collect()
        }
    }
}

#[test]
fn every_setting_is_stored_read_back_and_cleared() {
    for setting in ALL {
        let (mut mount, settings) = (new_mount(), only(setting, example(setting)));
        apply(&mut mount, &settings).expect(setting.name);
        apply(&mut mount, &MountSettings::default()).expect(setting.name);
        let public = settings.public.or(Some(false));
        let gets_playlists = !settings.playlist.is_empty();
        let convert_sources = settings.convert_sources.or(gets_playlists.then_some(true));
        assert_eq!(mount.read(), MountSettings { public, convert_sources, ..settings }, "{}", setting.name);
        mount.convert_sources &= !gets_playlists;
        assert_eq!(Mount::from_json(&mount.to_json()).as_ref(), Ok(&mount));
        let cleared = clear(&mut mount, setting.name);
        assert_eq!(cleared.is_ok(), setting.is_clearable());
        assert_eq!(mount == new_mount(), cleared.is_ok(), "{}", setting.name);
    }
}

#[test]
fn mounts_stored_without_any_setting_are_readable() {
    let stored = br#"{"username":"source","password_hash":"$argon2id$x"}"#;
    assert_eq!(Mount::from_json(stored), Ok(new_mount()), "a new field needs #[serde(default)]");
}

#[test]
fn groups_list_every_field_of_their_message() {
    for group in ALL.iter().filter(|setting| !setting.members().is_empty()) {
        let json = Json::of(&only(group, json!({})));
        let fields: BTreeSet<_> = json.object()[group.field].as_object().unwrap().keys().map(String::as_str).collect();
        assert_eq!(fields, group.members().iter().map(|member| member.field).collect(), "{}", group.name);
    }
}

/// An option is named as its field, without the unit.
#[test]
fn names_follow_from_field_names() {
    for setting in ALL {
        let name = ["_kbit_per_s", "_ms", "_s"].iter().fold(setting.field, |name, unit| name.trim_end_matches(unit));
        assert_eq!(setting.name, name.replace('_', "-"));
        assert_eq!(setting.field.ends_with("_ms"), matches!(setting.kind, Kind::Duration(_)), "{}", setting.name);
        let is_seconds = setting.field.ends_with("_s") && !setting.field.ends_with("_per_s");
        assert_eq!(is_seconds, matches!(setting.kind, Kind::LongDuration(_)), "{}", setting.name);
    }
}

#[test]
fn documented_limits_are_enforced() {
    for setting in ALL {
        let is_accepted = |value| {
            let mut mount = new_mount();
            apply(&mut mount, &only(setting, value)).is_ok() && mount.check().is_ok()
        };
        let (inside, outside): (Vec<Value>, Vec<Value>) = match &setting.kind {
            Kind::Duration(range) | Kind::LongDuration(range) | Kind::Count(range) | Kind::Number(range) => {
                let beyond = [range.start().checked_sub(1), range.end().checked_add(1)];
                (
                    vec![json!(range.start()), json!(range.end())],
                    beyond.into_iter().flatten().map(Value::from).collect(),
                )
            }
            Kind::List(_, max) => {
                let list = |length| Value::from(vec![example(setting)[0].clone(); length]);
                (vec![list(*max)], vec![list(max + 1)])
            }
            _ => continue,
        };
        assert!(inside.into_iter().all(is_accepted), "{} rejects a value within its limits", setting.name);
        assert!(!outside.into_iter().any(is_accepted), "Mount::check does not enforce the limits of {}", setting.name);
    }
}

#[test]
fn clear_accepts_every_spelling_of_the_api() {
    for name in ["burst_ms", "hold_ms", "max_listeners", "source_timeout", "hls_aac", "fallback_after", "silence_after"]
    {
        assert_eq!(clear(&mut new_mount(), name), Ok(()));
    }
    for name in ["transcode", "allow-private", "password", ""] {
        assert!(clear(&mut new_mount(), name).is_err(), "{name}");
    }
}

#[test]
fn groups_are_serialized_in_table_order_and_without_secrets() {
    let (mut mount, relay) = (new_mount(), json!({"relay": {"urls": ["http://u:secret@a.test/"]}}));
    apply(&mut mount, &serde_json::from_value(relay).unwrap()).unwrap();
    let text = serde_json::to_string(&Json::of(&mount.read())).unwrap();
    assert!(
        text.contains(r#""relay":{"urls":["http://…@a.test/"],"on_demand":false,"allow_private":false}"#),
        "{text}"
    );
}

/// Stores, reads and clears each setting, apart from `except`.
fn check_table<R: Resource + Default>(except: &[&str]) {
    let json = |resource: &R| Json::of(&resource.read()).object().clone();
    for setting in R::Settings::TABLE.iter().filter(|setting| !except.contains(&setting.name)) {
        let value = match (&setting.kind, setting.name) {
            (Kind::Number(range), _) => json!(range.end()),
            (_, "inserts") => json!(true),
            (Kind::OptionalBool, _) => json!(false),
            (_, "language") => json!("de"),
            _ => example(setting),
        };
        let (mut resource, name) = (R::default(), [setting.name.to_owned()]);
        let settings: R::Settings = serde_json::from_value(json!({ setting.field: value })).expect(setting.name);
        change(&mut resource, &settings, &[]).expect(setting.name);
        change(&mut resource, &R::Settings::default(), &[]).expect(setting.name);
        assert_eq!(json(&resource)[setting.field], value, "{}", setting.name);
        assert!(change(&mut resource, &settings, &name).is_err(), "{} is both set and cleared", setting.name);
        let is_cleared = change(&mut resource, &R::Settings::default(), &name).is_ok();
        assert_eq!(
            [is_cleared, json(&resource) == json(&R::default())],
            [setting.is_clearable(); 2],
            "{}",
            setting.name
        );
    }
}

#[test]
fn settings_of_the_other_resources_are_stored_read_back_and_cleared() {
    check_table::<Playlist>(&[]);
    check_table::<Dj>(&[]);
    check_table::<autoradio_machine::library::Download>(&["path", "url"]);
    check_table::<Alert>(&["url"]);
    check_table::<Show>(&[
        "slot",
        "runs",
        "from",
        "until",
        "playlist",
        "track",
        "relay",
        "relay-allow-private",
        "repeat-of",
    ]);
}

#[test]
fn value_beyond_a_limit_names_its_field() {
    fn field<R: Resource + Default>(settings: Value) -> Option<&'static str> {
        change(&mut R::default(), &serde_json::from_value(settings).unwrap(), &[]).unwrap_err().field()
    }
    assert_eq!(field::<Playlist>(json!({"crossfade_ms": 15_001})), Some("crossfade_ms"));
    assert_eq!(field::<Dj>(json!({"priority": -101})), Some("priority"));
    assert_eq!(field::<Dj>(json!({"slots": ["Someday"]})), Some("slots"));
    assert_eq!(field::<Alert>(json!({"conditions": ["disk", "rain"]})), Some("conditions"));
    assert_eq!(field::<Show>(json!({"category": "Polka"})), Some("category"));
}

#[test]
fn alert_keeps_its_secret_when_the_redacted_url_is_sent_back() {
    let mut alert = Alert { url: "https://ntfy.example/secret".into(), ..Alert::default() };
    let shown = alert.read();
    assert_eq!(shown.url, "https://ntfy.example/…");
    change(&mut alert, &shown, &[]).unwrap();
    assert_eq!(alert.url, "https://ntfy.example/secret");
    assert_eq!(change(&mut Alert::default(), &shown, &[]).unwrap_err().field(), Some("url"));
}

#[test]
fn typed_texts_give_the_same_values() {
    for setting in TABLES.iter().flat_map(|(_, table)| *table) {
        let Some((range, _)) = setting.kind.duration_range() else { continue };
        for value in [json!(range.start()), json!(range.end())] {
            assert_eq!(setting.parse(&setting.texts(&value)[0]), Ok(value), "{}", setting.name);
        }
    }
}
