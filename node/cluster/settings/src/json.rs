//! The public JSON form of a resource's settings.

use serde::{Serialize, Serializer, ser::SerializeMap};
use serde_json::Value;

use crate::{Kind, Setting, Settings};

/// Settings as a JSON object.
///
/// It serializes every setting, in the order of the table. A setting that is not set is `null`, except that a switch is
/// `false` and a list is empty.
#[derive(Debug)]
pub struct Json {
    table: &'static [Setting],
    object: Value,
}

impl Json {
    /// Converts a message.
    #[must_use]
    pub fn of<S: Settings>(settings: &S) -> Self {
        let object = serde_json::to_value(settings).expect("settings have string keys and always serialize");
        Self { table: S::TABLE, object }
    }

    /// The settings that have a value.
    pub fn given(&self) -> impl Iterator<Item = (&'static Setting, &Value)> {
        self.table.iter().filter_map(|setting| Some((setting, setting.value_in(&self.object)?)))
    }

    /// The object to pass to [`Setting::value_in`].
    #[must_use]
    pub fn object(&self) -> &Value {
        &self.object
    }
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Ordered(self.table, &self.object).serialize(serializer)
    }
}

/// An object whose fields are serialized in the order of their settings. `Value` would sort them by name.
struct Ordered<'a>(&'a [Setting], &'a Value);

impl Serialize for Ordered<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(Some(self.0.len()))?;
        for setting in self.0 {
            match (&setting.kind, &self.1[setting.field]) {
                (Kind::Switch, Value::Null) => map.serialize_entry(setting.field, &false)?,
                (_, group @ Value::Object(_)) => {
                    map.serialize_entry(setting.field, &Ordered(setting.members(), group))?
                }
                (_, value) => map.serialize_entry(setting.field, value)?,
            }
        }
        map.end()
    }
}
