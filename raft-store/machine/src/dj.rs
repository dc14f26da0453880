//! People who may send to a mount, each with a password of his own.

use serde::{Deserialize, Serialize};

use crate::mount::check_hash;

/// The priorities that a dj may have; the mount's own user has 0.
const PRIORITIES: std::ops::RangeInclusive<i32> = -100..=100;

/// Who may send to a mount.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dj {
    /// The password's hash, as a PHC string.
    pub password_hash: String,
    /// −100 to 100. Who has a higher one takes the mount over, and gives it back when he ends.
    #[serde(default)]
    pub priority: i32,
    /// From when on, in milliseconds since 1970; `None`: always.
    #[serde(default)]
    pub from_ms: Option<u64>,
    /// Until when, in milliseconds since 1970; `None`: for good.
    #[serde(default)]
    pub until_ms: Option<u64>,
}

impl Dj {
    /// Whether it is his time.
    #[must_use]
    pub fn may_send(&self, now_ms: u64) -> bool {
        self.from_ms.is_none_or(|from| from <= now_ms) && self.until_ms.is_none_or(|until| now_ms < until)
    }

    /// Checks what was written.
    ///
    /// # Errors
    /// What is wrong, and what would be right.
    pub fn check(&self) -> Result<(), String> {
        check_hash(&self.password_hash)?;
        if !PRIORITIES.contains(&self.priority) {
            return Err(format!("the priority must be {} to {}", PRIORITIES.start(), PRIORITIES.end()));
        }
        if self.from_ms.zip(self.until_ms).is_some_and(|(from, until)| from >= until) {
            return Err("the time must begin before it ends".into());
        }
        Ok(())
    }
}

/// An operator's word that somebody has the mount, whatever the priorities are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Takeover {
    /// The dj; empty for the mount's own user.
    pub dj: String,
    /// What his source has for as long as it stays connected: above every dj's, and above that of takeovers before.
    pub priority: i32,
    /// Until when it may come, in milliseconds since 1970.
    pub until_ms: u64,
}

impl Takeover {
    /// How long an encoder is waited for, in milliseconds: somebody has to be called, and to press a button.
    pub const OPEN_MS: u64 = 300_000;

    /// One that goes before the one before.
    #[must_use]
    pub fn after(before: Option<&Self>, dj: &str, now_ms: u64) -> Self {
        let priority = before.map_or(0, |before| before.priority).max(*PRIORITIES.end()).saturating_add(1);
        Self { dj: dj.to_owned(), priority, until_ms: now_ms.saturating_add(Self::OPEN_MS) }
    }
}
