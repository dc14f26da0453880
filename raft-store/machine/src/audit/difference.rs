//! Formats old and new values for the audit log, showing only changed fields and no secrets.

use autoradio_text::redact::{self, HIDDEN};
use serde_json::{Map, Value};

use crate::Level;

/// Shown for a secret whose value has changed.
const CHANGED: &str = "(hidden, changed)";

/// Whether a field with this name holds a secret. Every release must write the same audit entries when it replays the
/// log, so this list of names must not change.
fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["password", "secret", "hash", "token", "private"].iter().any(|part| name.contains(part))
}

/// Hides secrets by the rule that was in force at `level`.
fn hide_secrets(level: Level, value: &mut Value) {
    if level >= Level::THIRD { redact::json("", value) } else { hide_secrets_before_third_level(value) }
}

/// Hides secrets by the rule used below level 3, which leaves a URL's query visible. The rule must not change, because
/// older nodes use it when they apply the same log entries.
fn hide_secrets_before_third_level(value: &mut Value) {
    match value {
        Value::Object(fields) => fields.iter_mut().for_each(|(name, value)| match value {
            Value::Null => {}
            _ if is_secret_name(name) => *value = HIDDEN.into(),
            inner => hide_secrets_before_third_level(inner),
        }),
        Value::Array(values) => values.iter_mut().for_each(hide_secrets_before_third_level),
        Value::String(text) if text.contains("://") && text.contains('@') => *value = HIDDEN.into(),
        _ => {}
    }
}

/// Maximum size of a value that is parsed as JSON for the audit log. A mount's JSON is far smaller, and a large value
/// would be truncated anyway.
const READ_BYTES_MAX: usize = 64 << 10;

fn object(bytes: &[u8]) -> Option<Map<String, Value>> {
    if bytes.len() > READ_BYTES_MAX {
        return None;
    }
    match serde_json::from_slice(bytes) {
        Ok(Value::Object(fields)) => Some(fields),
        _ => None,
    }
}

fn render(level: Level, fields: Map<String, Value>) -> String {
    let mut value = Value::Object(fields);
    hide_secrets(level, &mut value);
    value.to_string()
}

/// Returns the old and new values of the fields that differ. A value that is not JSON may be secret, so only its length
/// is shown.
pub(super) fn difference(level: Level, old: Option<&[u8]>, new: Option<&[u8]>) -> (String, String) {
    let length = |bytes: &[u8]| format!("({} bytes)", bytes.len());
    let one = |bytes: &[u8]| object(bytes).map_or_else(|| length(bytes), |fields| render(level, fields));
    let (Some(old), Some(new)) = (old, new) else {
        return (old.map_or_else(String::new, one), new.map_or_else(String::new, one));
    };
    let (Some(mut before), Some(mut after)) = (object(old), object(new)) else { return (length(old), length(new)) };
    let same: Vec<String> =
        before.iter().filter(|(name, value)| after.get(*name) == Some(*value)).map(|(name, _)| name.clone()).collect();
    for name in same {
        before.remove(&name);
        after.remove(&name);
    }
    for (name, value) in &mut after {
        if is_secret_name(name) && before.contains_key(name) {
            *value = CHANGED.into();
        }
    }
    let changed: Vec<String> = after.iter().filter(|(_, v)| **v == CHANGED).map(|(name, _)| name.clone()).collect();
    let mut after = Value::Object(after);
    hide_secrets(level, &mut after);
    if let Value::Object(fields) = &mut after {
        changed.into_iter().for_each(|name| drop(fields.insert(name, CHANGED.into())));
    }
    (render(level, before), after.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_fields_are_shown_without_secrets() {
        let old = br#"{"username":"source","password_hash":"$argon2id$a","title":null,"public":false}"#;
        let new = br#"{"username":"source","password_hash":"$argon2id$b","title":"One","public":false}"#;
        let (before, after) = difference(Level::LATEST, Some(old), Some(new));
        assert_eq!(before, r#"{"password_hash":"(hidden)","title":null}"#);
        assert_eq!(after, r#"{"password_hash":"(hidden, changed)","title":"One"}"#);
        let (before, after) = difference(Level::LATEST, None, Some(new));
        assert!(before.is_empty() && after.contains("One") && !after.contains("argon2"), "{after}");
        let (before, after) = difference(Level::LATEST, Some(old), None);
        assert!(after.is_empty() && before.contains("source") && !before.contains("argon2"), "{before}");
    }

    #[test]
    fn nested_secrets_and_non_json_values_are_hidden() {
        let nested = br#"{"relay":{"url":"http://x","secretKey":"s3cr3t"},"list":[{"token":"t0k3n"}]}"#;
        let (_, after) = difference(Level::LATEST, None, Some(nested));
        assert!(after.contains("http://x") && !after.contains("s3cr3t") && !after.contains("t0k3n"), "{after}");
        assert_eq!(difference(Level::LATEST, None, Some(b"hunter2")), (String::new(), "(7 bytes)".into()));
        assert_eq!(difference(Level::LATEST, Some(b"1"), Some(b"22")), ("(1 bytes)".into(), "(2 bytes)".into()));
    }
}
