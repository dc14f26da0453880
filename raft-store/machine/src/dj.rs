//! DJs: people who may send to a mount, each with their own password.

mod slot;
mod spelling;

use std::ops::RangeInclusive;

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};
pub use slot::{Slot, StoredSlotError};
pub use spelling::SlotError;

use crate::mount::check_hash;

/// A DJ's account on a mount.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dj {
    /// The password's hash, as a PHC string.
    pub password_hash: String,
    /// The DJ's priority, from −100 to 100. A source with a higher priority takes over the mount until it disconnects.
    #[serde(default)]
    pub priority: i32,
    /// When the DJ may start sending, in milliseconds since 1970; `None` for no restriction.
    #[serde(default)]
    pub from_ms: Option<u64>,
    /// When the DJ's access ends, in milliseconds since 1970; `None` for never.
    #[serde(default)]
    pub until_ms: Option<u64>,
    /// The weekly slots in which the DJ may send, in the cluster's time zone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub slots: Vec<Slot>,
    /// Whether the DJ may play the mount's tracks and the shared ones from their page.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub library: bool,
    /// Whether the DJ may send while they have neither slots nor shows. `None` means that they may.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub any_time: Option<bool>,
}

impl Dj {
    /// The valid priorities of a DJ. The mount's own user has priority 0.
    pub const PRIORITIES: RangeInclusive<i32> = -100..=100;

    /// Whether the DJ may use the library. They may prepare a show before their access starts, but not after it ends.
    #[must_use]
    pub fn may_use_library(&self, now_ms: u64) -> bool {
        self.library && self.until_ms.is_none_or(|until_ms| now_ms < until_ms)
    }

    /// Validates the account.
    pub fn check(&self) -> Result<(), InvalidValue> {
        check_hash(&self.password_hash)?;
        if !Self::PRIORITIES.contains(&self.priority) {
            return Err(invalid!("the priority must be {} to {}", Self::PRIORITIES.start(), Self::PRIORITIES.end()));
        }
        if self.from_ms.zip(self.until_ms).is_some_and(|(from, until)| from >= until) {
            return Err(invalid!("the start time must be before the end time").in_field("until_ms"));
        }
        if self.slots.len() > Slot::PER_DJ_MAX {
            return Err(invalid!("a DJ can have at most {} slots", Slot::PER_DJ_MAX));
        }
        Ok(())
    }
}

/// An operator's override that gives the mount to one source, regardless of priorities.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeover {
    /// The DJ's name; empty for the mount's own user.
    pub dj: String,
    /// The source's priority while it stays connected. This priority is higher than that of any DJ or earlier takeover.
    pub priority: i32,
    /// The deadline for the source to connect, in milliseconds since 1970.
    pub until_ms: u64,
}

impl Takeover {
    /// How long a takeover waits for the encoder to connect, in milliseconds. This gives the operator time to call the
    /// DJ, who then starts the encoder.
    pub const OPEN_MS: u64 = 300_000;

    /// Creates a takeover that outranks the previous one.
    #[must_use]
    pub fn after(before: Option<&Self>, dj: &str, now_ms: u64) -> Self {
        let priority = before.map_or(0, |before| before.priority).max(*Dj::PRIORITIES.end()).saturating_add(1);
        Self { dj: dj.to_owned(), priority, until_ms: now_ms.saturating_add(Self::OPEN_MS) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn library_is_open_until_the_access_ends() {
        let guest = Dj { library: true, from_ms: Some(10), until_ms: Some(20), ..Dj::default() };
        assert_eq!([0, 19, 20].map(|now_ms| guest.may_use_library(now_ms)), [true, true, false]);
        assert!(!Dj::default().may_use_library(0));
    }

    #[test]
    fn stored_fields_round_trip() {
        for stored in [
            r#"{"password_hash":"x","priority":0,"from_ms":null,"until_ms":null}"#,
            r#"{"password_hash":"x","priority":0,"from_ms":null,"until_ms":null,"slots":["Mon 00:00-24:00","Fri 22:00-Sun 06:00","Sun 23:00-01:00"]}"#,
            r#"{"password_hash":"x","priority":0,"from_ms":null,"until_ms":null,"library":true}"#,
        ] {
            let dj: Dj = serde_json::from_str(stored).unwrap();
            assert_eq!(serde_json::to_string(&dj).unwrap(), stored);
        }
    }
}
