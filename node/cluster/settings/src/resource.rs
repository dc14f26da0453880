//! The operations that every resource with a table of settings has.

use autoradio_text::{InvalidValue, invalid};
use serde::{Serialize, de::DeserializeOwned};

use crate::{Json, Setting};

/// A message of the API whose fields are settings.
pub trait Settings: Clone + Default + Serialize + DeserializeOwned {
    /// One entry for each field, in the order of display.
    const TABLE: &'static [Setting];
}

/// A stored thing that has settings.
pub trait Resource {
    /// Its settings in the API.
    type Settings: Settings;

    /// The values in force, without secrets.
    fn read(&self) -> Self::Settings;

    /// Stores the settings that are present. Use [`change`], which also checks their limits.
    fn update(&mut self, settings: &Self::Settings) -> Result<(), InvalidValue>;

    /// Gives a field of the table its default.
    fn reset(&mut self, field: &str);
}

/// Defines a resource's table, and the functions `read_fields`, `update_fields` and `reset_field`.
///
/// - `fields` are stored under the same name, and `in` lists those of a nested struct. They need no other code.
/// - `combined` settings share stored fields, so the resource converts them itself. It reads them into `Combined`.
/// - `other` names the stored fields that remain.
///
/// No struct here ends in `..`. A field of the message or of the stored struct that has no entry is therefore a
/// compile error, and so is an entry that lacks one of its two fields.
macro_rules! settings_table {
    (
        $stored:ident as $message:ident, $style:ident;
        fields { $($field:ident: $setting:expr,)* }
        $(combined { $($combined:ident: $combined_type:ty = $combined_setting:expr,)* })?
        $(in $part:ident: $part_type:ident { $($inner:ident: $inner_setting:expr,)* })?
        other { $($other:ident),* }
    ) => {
        impl $crate::Settings for $message {
            const TABLE: &'static [Setting] = &[
                $($setting.field(stringify!($field)),)*
                $($($combined_setting.field(stringify!($combined)),)*)?
                $($($inner_setting.field(stringify!($inner)),)*)?
            ];
        }

        struct Combined {
            $($($combined: $combined_type,)*)?
        }

        fn read_fields(stored: &$stored, Combined { $($($combined,)*)? }: Combined) -> $message {
            let $stored { $($field,)* $($part: $part_type { $($inner,)* },)? $($other: _,)* } = stored;
            $message {
                $($field: $field.to_wire(Style::$style),)*
                $($($combined,)*)?
                $($($inner: $inner.to_wire(Style::$style),)*)?
            }
        }

        fn update_fields(stored: &mut $stored, settings: &$message) -> Result<(), InvalidValue> {
            let in_field = |field: &'static str| move |error: InvalidValue| error.in_field(field);
            $(stored.$field.update(&settings.$field, Style::$style).map_err(in_field(stringify!($field)))?;)*
            $($(stored.$part.$inner.update(&settings.$inner, Style::$style).map_err(in_field(stringify!($inner)))?;)*)?
            Ok(())
        }

        fn reset_field(stored: &mut $stored, field: &str) {
            let default = $stored::default();
            match field {
                $(stringify!($field) => stored.$field = default.$field,)*
                $($(stringify!($inner) => stored.$part.$inner = default.$part.$inner,)*)?
                _ => {}
            }
        }
    };
}
pub(crate) use settings_table;

/// The settings that can be cleared.
pub fn clearable<S: Settings>() -> impl Iterator<Item = &'static Setting> {
    S::TABLE.iter().filter(|setting| setting.is_clearable())
}

/// The names of the settings that can be cleared, and that `settings` does not give.
pub fn omitted<S: Settings>(settings: &S) -> Vec<String> {
    let json = Json::of(settings);
    clearable::<S>().filter(|it| it.value_in(json.object()).is_none()).map(|it| it.name.to_owned()).collect()
}

/// The names of the settings that a file for `apply` lifts only if it names them.
pub fn restrictions<S: Settings>() -> impl Iterator<Item = &'static str> {
    S::TABLE.iter().filter(|setting| setting.is_restriction).map(|setting| setting.name)
}

/// Finds a setting that can be cleared, by the name of its option or of its field.
fn find<S: Settings>(name: &str) -> Result<&'static Setting, InvalidValue> {
    let option = name.replace('_', "-");
    let found = clearable::<S>().find(|it| it.name == option || it.field == name);
    found.ok_or_else(|| {
        let valid: Vec<_> = clearable::<S>().map(|setting| setting.name).collect();
        invalid!("unknown setting {name:?}; valid settings are {}", valid.join(", "))
    })
}

/// Resets a setting to its default.
pub fn clear<R: Resource>(resource: &mut R, name: &str) -> Result<(), InvalidValue> {
    find::<R::Settings>(name).map(|setting| resource.reset(setting.field))
}

/// Checks the limits that the table states.
pub(crate) fn check<S: Settings>(settings: &S) -> Result<(), InvalidValue> {
    let json = Json::of(settings);

    // An empty text stands for no value.
    json.given().filter(|(_, value)| *value != "").try_for_each(|(setting, value)| setting.check(value))
}

/// Resets the settings named in `cleared`, and stores those that `settings` has. After an error, discard the resource.
pub fn change<R: Resource>(resource: &mut R, settings: &R::Settings, cleared: &[String]) -> Result<(), InvalidValue> {
    check(settings)?;
    let json = Json::of(settings);
    for name in cleared {
        let setting = find::<R::Settings>(name)?;
        if setting.value_in(json.object()).is_some() {
            return Err(invalid!("cannot both set and clear {name}").in_field(setting.field));
        }
        resource.reset(setting.field);
    }
    resource.update(settings)
}
