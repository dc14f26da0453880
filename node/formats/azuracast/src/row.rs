//! Reads values by name. Releases differ in their columns and keys, so a missing one reads as empty.

use std::str::FromStr;

use serde_json::Value;

use crate::sql::Columns;

pub(crate) struct Row<'a> {
    pub(crate) columns: &'a Columns,
    pub(crate) values: &'a [Option<String>],
}

impl Row<'_> {
    pub(crate) fn get(&self, column: &str) -> Option<&str> {
        self.values.get(*self.columns.get(column)?)?.as_deref()
    }

    pub(crate) fn text(&self, column: &str) -> String {
        self.get(column).unwrap_or_default().to_owned()
    }

    pub(crate) fn optional<T: FromStr>(&self, column: &str) -> Option<T> {
        self.get(column)?.parse().ok()
    }

    pub(crate) fn number<T: FromStr + Default>(&self, column: &str) -> T {
        self.optional(column).unwrap_or_default()
    }

    pub(crate) fn flag(&self, column: &str) -> bool {
        self.get(column) == Some("1")
    }

    /// A flag that is on in the releases that lack it.
    pub(crate) fn flag_or_true(&self, column: &str) -> bool {
        self.get(column) != Some("0")
    }

    pub(crate) fn config(&self, column: &str) -> Config {
        Config(self.get(column).and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default())
    }

    /// A JSON list, or a list with commas.
    pub(crate) fn list(&self, column: &str) -> Vec<String> {
        let config = self.config(column);
        items(&if config.0.is_array() { config.0 } else { self.text(column).into() })
    }
}

/// The value of a JSON column. PHP stores numbers and flags as text if they come from a form.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Config(pub Value);

impl Config {
    /// The value without surrounding spaces. It is empty if the key is missing.
    #[must_use]
    pub fn text(&self, key: &str) -> String {
        text(&self.0[key])
    }

    /// `None` unless the value is such a number.
    #[must_use]
    pub fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        self.text(key).parse().ok()
    }

    /// False if the key is missing.
    #[must_use]
    pub fn flag(&self, key: &str) -> bool {
        matches!(self.text(key).as_str(), "true" | "1")
    }

    /// The items of a JSON list, or of a text with commas or line breaks.
    #[must_use]
    pub fn list(&self, key: &str) -> Vec<String> {
        items(&self.0[key])
    }

    /// The keys that have a value which is not empty.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        let fields = self.0.as_object().into_iter().flatten();
        fields.filter(|(_, value)| !text(value).is_empty()).map(|(key, _)| key.as_str())
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.trim().to_owned(),
        Value::Number(_) | Value::Bool(_) => value.to_string(),
        Value::Null | Value::Array(_) | Value::Object(_) => String::new(),
    }
}

fn items(value: &Value) -> Vec<String> {
    let mut all: Vec<String> = match value {
        Value::Array(values) => values.iter().map(text).collect(),
        other => text(other).split([',', '\n']).map(|item| item.trim().to_owned()).collect(),
    };
    all.retain(|item| !item.is_empty());
    all
}
