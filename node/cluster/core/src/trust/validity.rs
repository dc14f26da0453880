//! [`Validity`]: a certificate's validity period, and when to renew it.

use std::time::Duration;

use autoradio_placement::nodes::clocks;
use serde::{Deserialize, Serialize};

/// A certificate's validity period, in seconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validity {
    /// The first second of the period.
    pub not_before_s: u64,
    /// The last second of the period.
    pub not_after_s: u64,
}

impl Validity {
    /// The period for a certificate issued at `now_s`. It is backdated for hosts whose clocks are behind.
    #[must_use]
    pub fn from(now_s: u64, lifetime: Duration) -> Self {
        Self {
            not_before_s: now_s.saturating_sub(clocks::SKEW_MAX_MS / 1_000),
            not_after_s: now_s.saturating_add(lifetime.as_secs()),
        }
    }

    /// Whether `now_s` is within the period.
    #[must_use]
    pub fn contains_time(&self, now_s: u64) -> bool {
        (self.not_before_s..=self.not_after_s).contains(&now_s)
    }

    /// Whether the certificate should be renewed.
    ///
    /// Renewal is due after about two thirds of the lifetime. `jitter` (0 to 255) varies that by about a tenth, so that
    /// nodes created together do not renew together.
    /// A certificate that is not valid yet is due at once. The issuer's clock was wrong, and clients would reject the
    /// certificate until its validity begins.
    #[must_use]
    pub fn is_due(&self, now_s: u64, jitter: u8) -> bool {
        let lifetime_s = self.not_after_s.saturating_sub(self.not_before_s);
        let renew_at_s = self.not_before_s + lifetime_s * 6 / 10 + lifetime_s * 13 / 100 * u64::from(jitter) / 255;
        !(self.not_before_s..renew_at_s).contains(&now_s)
    }
}

#[cfg(test)]
mod tests {
    use autoradio_text::duration::DAY_S;

    use super::*;

    const NOW_S: u64 = 1_800_000_000;

    fn issued_at(now_s: u64) -> Validity {
        Validity::from(now_s, Duration::from_secs(90 * DAY_S))
    }

    #[test]
    fn renewal_is_due_after_two_thirds_of_the_lifetime() {
        let dues =
            [0, 128, 255].map(|jitter| (0..200).find(|day| issued_at(NOW_S).is_due(NOW_S + day * DAY_S, jitter)));
        assert_eq!(dues, [Some(54), Some(60), Some(66)], "in days");
    }

    /// A clock that is 80 days ahead for a few seconds must not leave a certificate that is rejected for months.
    #[test]
    fn future_and_expired_certificates_are_due_at_once() {
        let ahead = issued_at(NOW_S + 80 * DAY_S);
        assert!(ahead.is_due(NOW_S, 128) && !ahead.contains_time(NOW_S));
        let behind = issued_at(0);
        assert!(behind.is_due(NOW_S, 128) && !behind.contains_time(NOW_S), "issued by a clock that was never set");
        assert!(
            issued_at(NOW_S).contains_time(NOW_S - DAY_S) && !issued_at(NOW_S).is_due(NOW_S - DAY_S, 128),
            "clocks may be a day apart"
        );
    }
}
