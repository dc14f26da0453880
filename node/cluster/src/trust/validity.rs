//! [`Validity`]: a certificate's validity period, and when to renew it.

use std::time::Duration;

use autoradio_placement::clocks;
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
    pub fn from(now_s: u64, life: Duration) -> Self {
        Self {
            not_before_s: now_s.saturating_sub(clocks::AGREE_MS / 1_000),
            not_after_s: now_s.saturating_add(life.as_secs()),
        }
    }

    /// Whether `now_s` is within the period.
    #[must_use]
    pub fn holds(&self, now_s: u64) -> bool {
        (self.not_before_s..=self.not_after_s).contains(&now_s)
    }

    /// Whether the certificate should be renewed.
    ///
    /// Renewal is due after about two thirds of the lifetime. `jitter` (0 to 255) varies that by about a tenth, so that
    /// nodes created together do not renew together.
    /// A certificate that is not valid yet is due at once: it was issued by a wrong clock, and others would reject it
    /// until its start.
    #[must_use]
    pub fn is_due(&self, now_s: u64, dice: u8) -> bool {
        let life_s = self.not_after_s.saturating_sub(self.not_before_s);
        let renew_at_s = self.not_before_s + life_s * 6 / 10 + life_s * 13 / 100 * u64::from(dice) / 255;
        !(self.not_before_s..renew_at_s).contains(&now_s)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_S: u64 = 24 * 3_600;
    const NOW_S: u64 = 1_800_000_000;

    fn made(now_s: u64) -> Validity {
        Validity::from(now_s, Duration::from_secs(90 * DAY_S))
    }

    #[test]
    fn another_is_due_after_two_thirds_of_its_life() {
        let dues = [0, 128, 255].map(|dice| (0..200).find(|day| made(NOW_S).is_due(NOW_S + day * DAY_S, dice)));
        assert_eq!(dues, [Some(54), Some(60), Some(66)], "in days");
    }

    /// A clock that is 80 days ahead for a few seconds must not leave a certificate that is rejected for months.
    #[test]
    fn one_of_the_future_is_due_at_once_and_so_is_one_of_the_past() {
        let ahead = made(NOW_S + 80 * DAY_S);
        assert!(ahead.is_due(NOW_S, 128) && !ahead.holds(NOW_S));
        let behind = made(0);
        assert!(behind.is_due(NOW_S, 128) && !behind.holds(NOW_S), "issued by a clock that was never set");
        assert!(
            made(NOW_S).holds(NOW_S - DAY_S) && !made(NOW_S).is_due(NOW_S - DAY_S, 128),
            "clocks may be a day apart"
        );
    }
}

//~ dice>jitter holds>contains_time life>lifetime life_s>lifetime_s made>issued_at another_is_due_after_two_thirds_of_its_life>renewal_is_due_after_two_thirds_of_the_lifetime one_of_the_future_is_due_at_once_and_so_is_one_of_the_past>future_and_expired_certificates_are_due_at_once
