//! DJs: people who may send to a mount, each with their own password.

use serde::{Deserialize, Serialize};

use crate::mount::check_hash;

/// The valid priorities of a DJ. The mount's own user has priority 0.
const PRIORITIES: std::ops::RangeInclusive<i32> = -100..=100;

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
}

impl Dj {
    /// Whether `now_ms` is within the DJ's time window.
    #[must_use]
    pub fn may_send(&self, now_ms: u64) -> bool {
        self.from_ms.is_none_or(|from| from <= now_ms) && self.until_ms.is_none_or(|until| now_ms < until)
    }

    /// Validates the account.
    ///
    /// # Errors
    /// A message that names the invalid field and its valid values.
    pub fn check(&self) -> Result<(), String> {
        check_hash(&self.password_hash)?;
        if !PRIORITIES.contains(&self.priority) {
            return Err(format!("the priority must be {} to {}", PRIORITIES.start(), PRIORITIES.end()));
        }
        if self.from_ms.zip(self.until_ms).is_some_and(|(from, until)| from >= until) {
            return Err("the start time must be before the end time".into());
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
        let priority = before.map_or(0, |before| before.priority).max(*PRIORITIES.end()).saturating_add(1);
        Self { dj: dj.to_owned(), priority, until_ms: now_ms.saturating_add(Self::OPEN_MS) }
    }
}
