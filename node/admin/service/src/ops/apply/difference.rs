//! Lists the settings in which two mounts differ, with secrets redacted. It compares their stored JSON, so a new
//! setting needs no code here.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::Mount;
use autoradio_proto::admin::{MountSettings, SettingChange};
use autoradio_settings::{Json, Kind, Setting, Settings};
use autoradio_text::redact;
use serde_json::Value;

/// The settings that every listener sees. A query in one of their URLs is no secret.
const PUBLIC_TEXTS: [&str; 4] = ["title", "description", "genre", "url"];

pub(super) fn difference(old: &Mount, new: &Mount) -> Vec<SettingChange> {
    let [old, new] = [old, new].map(|mount| {
        let mut settings = BTreeMap::new();
        flatten("", serde_json::to_value(mount).expect("a mount always serializes"), &mut settings);
        settings
    });
    let names: BTreeSet<_> = old.keys().chain(new.keys()).filter(|name| old.get(*name) != new.get(*name)).collect();
    let change = |name: &String| {
        let [old, new] =
            [&old, &new].map(|all| all.get(name).map(|value| redacted(name, value.clone())).unwrap_or_default());
        let shown = setting(name).map_or_else(|| name.trim_end_matches("_ms").replace('_', "-"), |it| it.name.into());
        SettingChange { name: shown, old, new }
    };
    names.into_iter().map(change).collect()
}

/// Lists the differences between two sets of settings that have no secrets.
pub(super) fn of_settings<S: Settings>(old: &S, new: &S) -> Vec<SettingChange> {
    let (old, new) = (Json::of(old), Json::of(new));
    let change = |setting: &Setting| {
        let value = |json: &Json| setting.value_in(json.object()).filter(|value| **value != false).cloned();
        let [old, new] =
            [&old, &new].map(|json| value(json).map(|it| setting.texts(&it).join(", ")).unwrap_or_default());
        (old != new).then(|| SettingChange { name: setting.name.into(), old, new })
    };
    S::TABLE.iter().filter_map(change).collect()
}

/// The setting that is stored in this field. `None` for a member of a group, which is shown under its field's name.
fn setting(field: &str) -> Option<&'static Setting> {
    MountSettings::TABLE.iter().find(|setting| setting.field == field)
}

/// Collects the values that are set, under dotted names such as `relay.urls`.
fn flatten(name: &str, value: Value, into: &mut BTreeMap<String, Value>) {
    match value {
        Value::Object(fields) => {
            for (field, value) in fields {
                flatten(format!("{name}.{field}").trim_start_matches('.'), value, into);
            }
        }
        Value::Null | Value::Bool(false) => {}
        Value::Array(none) if none.is_empty() => {}
        Value::String(none) if none.is_empty() => {}
        value => drop(into.insert(name.to_owned(), value)),
    }
}

fn redacted(name: &str, mut value: Value) -> String {
    let may_have_login = value.as_str().is_some_and(|text| text.contains('@'));
    if may_have_login || !PUBLIC_TEXTS.contains(&name) {
        redact::json(name, &mut value);
    }
    format_value(name, &value)
}

fn format_value(name: &str, value: &Value) -> String {
    if let (Some(seconds), Some(Setting { kind: Kind::LongDuration(_), .. })) = (value.as_u64(), setting(name)) {
        return autoradio_machine::format_time(seconds.saturating_mul(1_000));
    }
    match (value, value.as_u64().filter(|_| name.ends_with("_ms"))) {
        (_, Some(ms)) if ms % 1_000 == 0 => format!("{}s", ms / 1_000),
        (_, Some(ms)) => format!("{ms}ms"),
        (Value::String(text), _) => text.clone(),
        (Value::Array(values), _) => {
            values.iter().map(|value| format_value(name, value)).collect::<Vec<_>>().join(", ")
        }
        (other, _) => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Relay;

    use super::*;

    #[test]
    fn changed_url_password_is_reported_but_redacted() {
        let mount = |password: &str, burst_ms| {
            let urls = vec![format!("http://a:{password}@b.test/c?token={password}")];
            Mount { relay: Some(Relay { urls, on_demand: false, allow_private: false }), burst_ms, ..Mount::default() }
        };
        let found = difference(&mount("one", Some(2_000)), &mount("two", None));
        let found: Vec<_> = found.iter().map(|it| format!("{} {}>{}", it.name, it.old, it.new)).collect();
        assert_eq!(found, ["burst 2s>", "relay.urls http://…@b.test/c?…>http://…@b.test/c?…"]);
    }

    /// Programs read these names and values, so they must not change.
    #[test]
    fn names_and_values_are_those_of_the_releases() {
        let stored = serde_json::json!({
            "username": "anna", "password_hash": "x", "burst_ms": 1_500, "hold_ms": 120_000, "max_listeners": 1_000,
            "public": true, "title": "A", "description": "http://u:p@b.test/", "genre": "C", "url": "http://d.test/?e#f",
            "charset": "windows-1251", "source_timeout_ms": 60_000, "chain": true, "sid": 1,
            "fallback": ["/a", "silence"], "fallback_after_ms": 500, "silence_after_ms": 3_000, "hls_aac": true,
            "variants": ["/b"], "max_listen_time_ms": 60_000, "record_s": 86_400, "rewind_s": 60,
            "relay": {"urls": ["http://g.test/h"], "on_demand": true, "allow_private": true},
            "transcode": {"source": "/c", "codec": "mp3", "bitrate_kbit_per_s": 64, "samplerate_hz": 44_100,
                "channels": 2, "quality": 3, "stereo_mode": "stereo"},
        });
        let found = difference(&Mount::default(), &serde_json::from_value(stored).unwrap());
        let found: Vec<_> = found.iter().map(|it| format!("{}={}", it.name, it.new)).collect();
        assert_eq!(
            found.join(" "),
            "burst=1500ms chain=true charset=windows-1251 description=http://…@b.test/ fallback=/a, silence \
             fallback-after=500ms genre=C hls-aac=true hold=120s max-listen-time=60s max-listeners=1000 \
             password-hash=(hidden) public=true record=1d relay.allow-private=true relay.on-demand=true \
             relay.urls=http://g.test/h rewind=1m sid=1 silence-after=3s source-timeout=60s title=A \
             transcode.bitrate-kbit-per-s=64 transcode.channels=2 transcode.codec=mp3 transcode.quality=3 \
             transcode.samplerate-hz=44100 transcode.source=/c transcode.stereo-mode=stereo url=http://d.test/?e#f \
             username=anna variants=/b"
        );
    }
}
