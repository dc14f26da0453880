//! The parts of a mount change that only the daemon handles. The settings are defined in `autoradio_settings`.

use autoradio_machine::{Mount, Revision};
use autoradio_proto::admin::MountSettings;
pub(super) use autoradio_settings::clear;
use autoradio_text::InvalidValue;
use serde::{Serialize, de::DeserializeOwned};

/// The maximum length of a username, in bytes.
const USERNAME_MAX: usize = 64;

/// The default username, which is also the default in most encoders.
pub(super) const DEFAULT_USERNAME: &str = "source";

/// Applies the given settings to the mount. First replaces redacted URLs with the stored ones, and normalizes the
/// charset name.
pub(super) fn apply(mount: &mut Mount, mut settings: MountSettings) -> Result<(), InvalidValue> {
    autoradio_settings::redacted_urls::restore(mount, &mut settings)?;
    settings.charset = settings.charset.as_deref().map(autoradio_icy::charset::canonical).transpose()?;
    autoradio_settings::apply(mount, &settings)
}

/// Checks that a username can be sent with Basic authentication.
pub(super) fn check_username(name: &str) -> Result<(), String> {
    let plain = name.chars().all(|c| !c.is_control() && c != ':');
    if name.is_empty() || name.len() > USERNAME_MAX || !plain {
        return Err(format!("a username must be 1 to {USERNAME_MAX} bytes without colons or control characters"));
    }
    Ok(())
}

/// The serialized name of a unit enum variant.
pub(super) fn word(value: &impl Serialize) -> String {
    let value = serde_json::to_value(value).unwrap_or_default();
    value.as_str().unwrap_or_default().to_owned()
}

/// Parses a unit enum variant from its serialized name.
pub(super) fn parse_variant<T: DeserializeOwned>(variant_name: &str) -> Result<T, String> {
    serde_json::from_value(variant_name.into()).map_err(|error| error.to_string())
}

/// Sets a password, and disconnects the sources that have logged in up to `revision`.
pub(super) fn replace_password(mount: &mut Mount, hash: &str, revision: Revision) {
    hash.clone_into(&mut mount.password_hash);
    mount.logins_from = u64::try_from(revision).unwrap_or_default() + 1;
}

/// A mount with default settings.
pub(super) fn new_mount(username: String, password_hash: String) -> Mount {
    Mount { username, password_hash, ..Mount::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn apply_changes_only_given_settings_and_clear_resets_them() {
        let mut mount = new_mount("source".into(), "hash".into());
        let first = MountSettings { burst_ms: Some(2_000), title: Some("One".into()), ..MountSettings::default() };
        apply(&mut mount, first).unwrap();
        apply(&mut mount, MountSettings { genre: Some("Jazz".into()), ..MountSettings::default() }).unwrap();
        assert_eq!(
            (mount.burst_ms, mount.title.as_deref(), mount.genre.as_deref()),
            (Some(2_000), Some("One"), Some("Jazz"))
        );
        for name in ["burst", "title", "genre"] {
            clear(&mut mount, name).unwrap();
        }
        assert_eq!(mount, new_mount("source".into(), "hash".into()));
        assert!(clear(&mut mount, "password").is_err());
    }

    #[test]
    fn invalid_settings_leave_the_mount_unchanged() {
        let mut mount = new_mount("source".into(), "hash".into());
        let before = mount.clone();
        for bad in [
            MountSettings { burst_ms: Some(30_001), ..MountSettings::default() },
            MountSettings { hold_ms: Some(3_600_001), ..MountSettings::default() },
            MountSettings { title: Some("a\r\nb".into()), ..MountSettings::default() },
            MountSettings { url: Some("x".repeat(1_025)), ..MountSettings::default() },
        ] {
            assert!(apply(&mut mount, bad).is_err());
        }
        assert_eq!(mount, before);
        for bad in ["", "a:b", "a\n", &"x".repeat(65)] {
            assert!(check_username(bad).is_err());
        }
    }
}
