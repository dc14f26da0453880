//! Decides when to renew a certificate, and when to warn that it expires.

use std::time::Duration;

use autoradio_text::{Action, duration};
use serde::{Deserialize, Serialize};

/// The HTTPS part of a node's load report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HttpsLoad {
    /// The node's base URL, such as `https://host1.radio.example.org`; empty unless it serves HTTPS with a valid
    /// certificate.
    pub url: String,
    /// When the certificate expires, in seconds since 1970; 0 without a certificate.
    pub not_after_s: i64,
    /// The node's HTTPS problems, with their fixes.
    pub problems: Vec<String>,
}

/// A certificate's validity period, in seconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lifetime {
    /// The start of the period.
    pub not_before_s: i64,
    /// The end of the certificate's validity period, in seconds since 1970.
    pub not_after_s: i64,
}

const DAY_S: i64 = 24 * 60 * 60;
/// The expiry warning starts at most this long in advance, even for a long-lived certificate.
const WARNING_MAX_S: i64 = 28 * DAY_S;

impl Lifetime {
    /// The length of the period.
    #[must_use]
    pub fn length_s(self) -> i64 {
        self.not_after_s.saturating_sub(self.not_before_s)
    }

    /// When renewal is due unless the CA names a time, which is after two thirds of the period.
    #[must_use]
    pub fn renewal_s(self) -> i64 {
        self.not_after_s.saturating_sub(self.length_s() / 3)
    }

    /// Returns an expiry warning if the certificate is near the end of its validity period (at most the last quarter),
    /// when renewal is overdue.
    #[must_use]
    pub fn warning(self, now_s: i64) -> Option<String> {
        let when = match self.not_after_s.saturating_sub(now_s) {
            ..0 => "has expired".to_owned(),
            left_s if left_s >= WARNING_MAX_S.min(self.length_s() / 4) => return None,
            left_s => format!("expires in {}", duration::roughly(Duration::from_secs(left_s.unsigned_abs()))),
        };
        Some(format!(
            "its HTTPS certificate {when}; renew the certificate files, or check its renewal{}",
            Action::ShowCertificate
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renewal_comes_first_and_a_warning_weeks_before_the_end() {
        let days = |days| Lifetime { not_before_s: 0, not_after_s: days * DAY_S };
        assert_eq!(days(90).renewal_s(), 60 * DAY_S);
        assert_eq!(
            [days(90).warning(67 * DAY_S), days(6).warning(4 * DAY_S), days(365).warning(330 * DAY_S)],
            [None, None, None]
        );
        for (day, words) in [(68, "in 22 days"), (89, "in 24 h"), (91, "has expired")] {
            assert!(days(90).warning(day * DAY_S).unwrap().contains(words), "{day}");
        }
    }
}
