//! The settings of a resource as rows, built from its table in `autoradio_settings`.

use std::time::Duration;

use autoradio_proto::admin::MountSettings;
use autoradio_settings::{Json, Kind, Setting, Settings};
use serde_json::Value;

use super::units::count;
use crate::base::duration;

/// The name and the value of each setting that is set or is always shown.
pub(crate) fn rows(settings: &MountSettings) -> Vec<(&'static str, String)> {
    let json = Json::of(settings);
    MountSettings::TABLE.iter().filter_map(|setting| Some((setting.name, display(setting, json.object())?))).collect()
}

/// The rows of the settings that are set, apart from those that the caller has `described` in its own words.
pub(crate) fn other_rows<S: Settings>(settings: &S, described: &str) -> Vec<(&'static str, String)> {
    let json = Json::of(settings);
    let others =
        json.given().filter(|(it, value)| **value != false && !described.split(' ').any(|name| name == it.name));
    others.filter_map(|(setting, _)| Some((setting.name, display(setting, json.object())?))).collect()
}

fn display(setting: &Setting, object: &Value) -> Option<String> {
    let Some(value) = setting.value_in(object) else { return setting.shown_when_unset.map(Into::into) };
    let text = match setting.kind {
        Kind::Duration(_) if *value == 0 => return Some("off".into()),
        Kind::Duration(_) => duration::show(Duration::from_millis(value.as_u64()?)),
        Kind::LongDuration(_) => duration::show(Duration::from_secs(value.as_u64()?)),
        Kind::Count(_) => count(value.as_u64()?.try_into().ok()?),
        Kind::Number(_) | Kind::Integer(_) | Kind::OptionalBool => value.to_string(),
        Kind::Switch => if value.as_bool()? { "yes" } else { "no" }.into(),
        Kind::Flag => value.as_bool()?.then_some(setting.name)?.into(),
        Kind::Text(_) | Kind::Choice(_) => value.as_str()?.into(),
        Kind::Paragraph => value.as_str()?.replace('\n', " "),
        Kind::Time => setting.texts(value).concat(),
        Kind::List(..) | Kind::Items(..) | Kind::Choices(_) => {
            value.as_array()?.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", ")
        }
        Kind::Group(members) | Kind::Section(members) => {
            members.iter().filter_map(|member| display(member, value)).collect::<Vec<_>>().join(", ")
        }
    };
    Some(setting.template.replace("{}", &text))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn groups_and_lists_take_one_row_each() {
        let settings = json!({
            "sid": 1000,
            "silence_after_ms": 0,
            "chain": false,
            "fallback": ["/a", "silence"],
            "relay": {"urls": ["http://a.test", "http://b.test"], "on_demand": true},
            "transcode": {"source": "/a", "codec": "mp3", "bitrate_kbit_per_s": 64, "stereo_mode": "stereo"},
        });
        let rows = rows(&serde_json::from_value(settings).unwrap());
        let rows: Vec<_> = rows.iter().map(|(name, value)| format!("{name}: {value}")).collect();
        for expected in [
            "sid: 1000",
            "silence-after: off",
            "chain: false",
            "fallback: /a, silence",
            "relay: http://a.test, http://b.test, on demand",
            "transcode: from /a, to mp3, 64 kbit/s, stereo",
        ] {
            assert!(rows.iter().any(|row| row == expected), "{expected} is not in {rows:?}");
        }
    }
}
