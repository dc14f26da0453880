//! When a certificate is renewed, and what is said of one that was not.

use serde::{Deserialize, Serialize};

/// What a node says of its HTTPS.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HttpsLoad {
    /// `https://host1.radio.example.org`, where it serves that with a valid certificate; else empty.
    pub url: String,
    /// When its certificate ends, in seconds since 1970; 0 where it has none.
    pub not_after_s: i64,
    /// What is wrong, and what to do.
    pub problems: Vec<String>,
}

/// From when to when a certificate is good, in seconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lifetime {
    /// Its beginning.
    pub not_before_s: i64,
    /// Its end.
    pub not_after_s: i64,
}

const DAY_S: i64 = 24 * 60 * 60;
/// However long a certificate lives, nobody is troubled earlier than this before its end.
const WARNING_MAX_S: i64 = 28 * DAY_S;

impl Lifetime {
    fn length_s(self) -> i64 {
        self.not_after_s.saturating_sub(self.not_before_s)
    }

    /// Whether two thirds of it are over.
    #[must_use]
    pub fn is_due(self, now_s: i64) -> bool {
        self.not_after_s.saturating_sub(now_s) <= self.length_s() / 3
    }

    /// What is to be said in its last quarter: whoever renews it should have by then.
    #[must_use]
    pub fn warning(self, now_s: i64) -> Option<String> {
        let when = match self.not_after_s.saturating_sub(now_s) {
            ..0 => "has expired".to_owned(),
            left_s if left_s >= WARNING_MAX_S.min(self.length_s() / 4) => return None,
            left_s if left_s < 2 * DAY_S => format!("expires in {} h", left_s / 3_600),
            left_s => format!("expires in {} days", left_s / DAY_S),
        };
        Some(format!("its certificate for HTTPS {when}; renew its files, or see to acme-email and the leader's log"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renewal_comes_first_and_a_warning_weeks_before_the_end() {
        let days = |days| Lifetime { not_before_s: 0, not_after_s: days * DAY_S };
        assert!(!days(90).is_due(60 * DAY_S - 1) && days(90).is_due(60 * DAY_S));
        assert_eq!(
            [days(90).warning(67 * DAY_S), days(6).warning(4 * DAY_S), days(365).warning(330 * DAY_S)],
            [None, None, None]
        );
        for (day, words) in [(68, "in 22 days"), (89, "in 24 h"), (91, "has expired")] {
            assert!(days(90).warning(day * DAY_S).unwrap().contains(words), "{day}");
        }
    }
}
