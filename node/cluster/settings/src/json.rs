//! The public JSON form of a mount's settings.

use autoradio_proto::admin::MountSettings;
use serde::{Serialize, Serializer, ser::SerializeMap};
use serde_json::Value;

use crate::{ALL, Kind, Setting};

/// A mount's settings as a JSON object.
///
/// It serializes every setting, in the order of the table. A setting that is not set is `null`, except that a switch is
/// `false` and a list is empty.
#[derive(Debug)]
pub struct Json(Value);

impl Json {
    /// The object to pass to [`Setting::value_in`].
    #[must_use]
    pub fn object(&self) -> &Value {
        &self.0
    }
}

impl From<&MountSettings> for Json {
    fn from(settings: &MountSettings) -> Self {
        Self(serde_json::to_value(settings).expect("settings have string keys and always serialize"))
    }
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Ordered(ALL, &self.0).serialize(serializer)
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
