//! The rights of a control panel that has logged in with a mount's password. `apply` checks them too, so they must not
//! change.

use serde::{Deserialize, de::DeserializeOwned};

use super::{GuardedSettings, Right};
use crate::{MOUNTS_PREFIX, Machine, MountName};

#[derive(Deserialize, PartialEq)]
struct Password {
    password_hash: String,
}

impl Machine {
    /// Whether a panel with the password of `own` has a right. While auth is disabled, it may name any other mount, as
    /// in Icecast. It never gets the audio of a protected mount that has another password.
    pub(super) fn has_panel_right(&self, own: &MountName, right: &Right) -> bool {
        let own = own.as_str();
        let has_same_password =
            |other: &str| self.stored::<Password>(own).is_some_and(|it| Some(it) == self.stored(other));
        let settings = |name: &str| self.stored::<GuardedSettings>(name).unwrap_or_default();
        match right {
            Right::PassOnAudio(other) => has_same_password(other),
            Right::UseMount(other) => {
                let (mine, is_from) = (settings(own), |it: &GuardedSettings, name: &str| it.source() == Some(name));
                !self.auth_enabled()
                    || has_same_password(other)
                    || mine.fallback.contains(other)
                    || mine.variants.contains(other)
                    || is_from(&mine, other)
                    || is_from(&settings(other), own)
            }
            _ => false,
        }
    }

    fn stored<T: DeserializeOwned>(&self, mount: &str) -> Option<T> {
        serde_json::from_slice(self.store.get(format!("{MOUNTS_PREFIX}{mount}").as_bytes())?.value).ok()
    }
}

impl GuardedSettings {
    fn source(&self) -> Option<&str> {
        self.transcode.as_ref().map(|transcode| transcode.source.as_str())
    }
}
