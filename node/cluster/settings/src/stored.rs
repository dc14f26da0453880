//! Conversion between the API's `MountSettings` and the stored `Mount`.

use std::{fmt::Display, str::FromStr};

use autoradio_machine::Mount;
use autoradio_proto::admin::MountSettings;
use autoradio_text::redact;

use crate::{ALL, Kind, table};

/// Why a change of a mount's settings was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MountSettingError {
    /// No setting of this name can be cleared.
    #[error("unknown setting {:?}; valid settings are {}", .0, clearable().collect::<Vec<_>>().join(", "))]
    Unknown(String),
    /// A value is invalid. The text describes the valid values.
    #[error("{0}")]
    Invalid(String),
}

pub(crate) fn invalid(reason: impl Display) -> MountSettingError {
    MountSettingError::Invalid(reason.to_string())
}

/// Turns entries of the form `field: Setting` into the table and into the functions that visit each field.
macro_rules! mount_settings {
    ($($field:ident: $setting:expr,)*) => {
        /// Every mount setting.
        pub const ALL: &[Setting] = &[$($setting.field(stringify!($field))),*];

        pub(crate) fn read(mount: &Mount) -> MountSettings {
            // Neither struct ends in `..`, so a field without an entry is a compile error. The fields that are named
            // here are not settings.
            let Mount { $($field,)* username: _, password_hash: _, takeover: _, djs: _, shows: _, kicked_epoch: _, logins_from: _ } =
                mount;
            MountSettings { $($field: $field.to_wire()),* }
        }

        pub(crate) fn update(mount: &mut Mount, settings: MountSettings) -> Result<(), MountSettingError> {
            $(mount.$field.update(settings.$field)?;)*
            Ok(())
        }

        pub(crate) fn reset(mount: &mut Mount, field: &str) {
            $(if field == stringify!($field) {
                mount.$field = Default::default();
            })*
        }
    };
}
pub(crate) use mount_settings;

/// A field of `Mount` whose counterpart in `MountSettings` has the type `Wire`.
pub(crate) trait Stored<Wire> {
    /// The value for a response, with secrets redacted.
    fn to_wire(&self) -> Wire;

    /// Takes the value from a request. If the request has none, the field stays unchanged.
    fn update(&mut self, wire: Wire) -> Result<(), MountSettingError>;
}

impl<T: Clone> Stored<Option<T>> for Option<T> {
    fn to_wire(&self) -> Self {
        self.clone()
    }

    fn update(&mut self, wire: Self) -> Result<(), MountSettingError> {
        *self = wire.or(self.take());
        Ok(())
    }
}

impl Stored<Option<bool>> for bool {
    fn to_wire(&self) -> Option<bool> {
        self.then_some(true)
    }

    fn update(&mut self, wire: Option<bool>) -> Result<(), MountSettingError> {
        *self = wire.unwrap_or(*self);
        Ok(())
    }
}

impl<T: Display + FromStr<Err: Display>> Stored<Vec<String>> for Vec<T> {
    fn to_wire(&self) -> Vec<String> {
        self.iter().map(ToString::to_string).collect()
    }

    fn update(&mut self, wire: Vec<String>) -> Result<(), MountSettingError> {
        if !wire.is_empty() {
            let items = wire.iter().map(|item| item.parse::<T>().map_err(invalid));
            *self = items.collect::<Result<_, _>>()?;
        }
        Ok(())
    }
}

/// The settings of a stored mount, with secrets redacted.
#[must_use]
pub fn to_wire(mount: &Mount) -> MountSettings {
    // Unlike other switches, `public` is present in responses even when it is false.
    let public = Some(mount.public);
    let [auth_url, auth_remove_url] =
        [&mount.auth_url, &mount.auth_remove_url].map(|url| url.as_deref().map(redact::url));
    MountSettings { public, auth_url, auth_remove_url, ..table::read(mount) }
}

/// Stores the settings that are present in `settings`, and leaves the others unchanged. A mount that gets its first
/// playlist converts its sources, unless `settings` turns that off.
///
/// # Errors
/// A value is invalid. The mount is then unchanged.
pub fn apply(mount: &mut Mount, settings: MountSettings) -> Result<(), MountSettingError> {
    let mut changed = mount.clone();
    changed.convert_sources |= mount.playlist.is_empty() && !settings.playlist.is_empty();
    table::update(&mut changed, settings)?;
    for code in changed.allow_countries.iter_mut().chain(&mut changed.deny_countries) {
        *code = code.trim().to_ascii_uppercase();
    }
    changed.check_settings().map_err(invalid)?;
    *mount = changed;
    Ok(())
}

/// The names that [`clear`] accepts.
pub fn clearable() -> impl Iterator<Item = &'static str> {
    ALL.iter().filter(|setting| !matches!(setting.kind, Kind::Section(_))).map(|setting| setting.name)
}

/// Resets a setting to its default. Its name may be spelled with `_` in place of `-`.
///
/// # Errors
/// No such setting can be cleared.
pub fn clear(mount: &mut Mount, name: &str) -> Result<(), MountSettingError> {
    let canonical = match name {
        // The API also accepts these two by their field names.
        "burst_ms" => "burst".into(),
        "hold_ms" => "hold".into(),
        _ => name.replace('_', "-"),
    };
    match ALL.iter().find(|setting| setting.name == canonical && !matches!(setting.kind, Kind::Section(_))) {
        Some(setting) => table::reset(mount, setting.field),
        None => return Err(MountSettingError::Unknown(name.into())),
    }
    Ok(())
}
