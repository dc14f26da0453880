//! Lets a request give a duration as text, such as `"30 days"`, instead of a number.

use autoradio_settings::Settings;
use autoradio_text::{
    duration::{self, SECOND},
    invalid,
};
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, Error},
};
use serde_json::Value;

use super::Problem;

/// Deserializes a field that counts seconds.
pub(crate) fn seconds<'de, D: Deserializer<'de>, T: DeserializeOwned>(field: D) -> Result<T, D::Error> {
    let value = match Value::deserialize(field)? {
        Value::String(text) => duration::parse_count(&text, SECOND).map_err(D::Error::custom)?.into(),
        other => other,
    };
    T::deserialize(value).map_err(D::Error::custom)
}

/// Converts the settings of a request. An error names its field.
pub(crate) fn settings<S: Settings>(mut settings: Value) -> Result<Option<S>, Problem> {
    for setting in S::TABLE {
        if let Some((valid, unit)) = setting.kind.duration_range()
            && let Some(value) = settings.get_mut(setting.field)
            && let Some(text) = value.as_str()
        {
            let [min, max] = [valid.start(), valid.end()].map(|count| duration::exact(unit * *count));
            let invalid = |why: String| {
                Problem::invalid(
                    invalid!("{} must be a duration from {min} to {max}{why}", setting.name).in_field(setting.field),
                )
            };
            let is_bare_number = text.trim().parse::<f64>().is_ok();
            let is_ambiguous = matches!(setting.kind.parse_duration(text), Err(duration::DurationError::Ambiguous(_)));
            *value = match setting.parse(text) {
                // The field's name suggests milliseconds, whereas a typed number is in seconds.
                _ if unit != SECOND && is_bare_number => return Err(invalid(", with a unit".into())),
                Ok(count)
                    if count.as_u64().and_then(|it| u32::try_from(it).ok()).is_some_and(|it| valid.contains(&it)) =>
                {
                    count
                }
                Err(readings) if is_bare_number || is_ambiguous => return Err(invalid(format!(": {readings}"))),
                _ => return Err(invalid(String::new())),
            };
        }
    }
    serde_json::from_value(settings).map_err(|error| Problem::invalid(format!("invalid JSON body: {error}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn durations_are_numbers_or_text() {
        let given = json!({"hold_ms": "30s", "burst_ms": 30, "record_s": "30 days", "title": "30"});
        let Ok(Some(parsed)) = settings::<autoradio_proto::admin::MountSettings>(given) else {
            panic!("the settings are valid")
        };
        assert_eq!((parsed.hold_ms, parsed.burst_ms, parsed.record_s), (Some(30_000), Some(30), Some(2_592_000)));
        for invalid in [
            json!({"hold_ms": "1y"}),
            json!({"hold_ms": "30"}),
            json!({"record_s": "90"}),
            json!({"sid": "1"}),
            json!("1s"),
        ] {
            assert!(settings::<autoradio_proto::admin::MountSettings>(invalid).is_err());
        }
        assert_eq!([json!("1h"), json!(5), json!(null)].map(|it| seconds(it).ok()), [Some(3_600), Some(5), None]);
    }
}
