//! Decides when to order a certificate. This module does no IO. All times are Unix times in seconds.
//!
//! Let's Encrypt allows five failed validations per hour, and pauses a name that keeps failing more than once a day.
//! It issues five certificates per week for the same names. The delays here stay within those limits.

use autoradio_placement::status::https::Lifetime;
use serde::{Deserialize, Serialize};

const HOUR_S: i64 = 60 * 60;
const DAY_S: i64 = 24 * HOUR_S;

/// The version of the stored [`RenewalState`].
pub(crate) const STATE_VERSION: u32 = 1;
/// The delays after consecutive orders that count against the CA's limits. The last delay repeats.
const ORDER_DELAYS_S: [i64; 7] = [60, HOUR_S, 2 * HOUR_S, 4 * HOUR_S, 8 * HOUR_S, 16 * HOUR_S, DAY_S];
/// The delays after consecutive failures before validation, such as an unreachable CA. The last delay repeats.
const REQUEST_DELAYS_S: [i64; 9] = [5, 20, 60, 300, 900, HOUR_S, 3 * HOUR_S, 9 * HOUR_S, DAY_S];
/// How long a failing delegation check blocks orders. The node's resolver may see a different zone than the CA does,
/// and that must not let a certificate expire.
const CHECK_BLOCKS_S: i64 = DAY_S;
/// The longest `Retry-After` that is honoured. Let's Encrypt's longest rate limit lasts a week.
pub(crate) const RETRY_AFTER_MAX_S: i64 = 7 * DAY_S;
/// The shortest and longest time between requests for renewal information (RFC 9773 §4.3.2).
const POLL_LIMITS_S: (i64, i64) = (10, DAY_S);
/// The time between requests for renewal information if the CA sends no `Retry-After`.
const POLL_DEFAULT_S: i64 = 6 * HOUR_S;
/// The time until a failed request for renewal information is retried.
const POLL_RETRY_S: i64 = HOUR_S;

/// The result of checking that DNS queries for the domain reach this cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "result", content = "reason")]
pub enum DelegationCheck {
    /// A resolver returned the cluster's test record.
    Passed,
    /// A working resolver did not return the test record, or the zone's CAA records forbid the CA.
    Failed(String),
    /// No resolver works, so the delegation is unknown.
    Inconclusive(String),
}

/// The period in which the CA wants the certificate to be renewed (RFC 9773 §4.2).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RenewalWindow {
    /// The start of the period.
    pub start_s: i64,
    /// The end of the period.
    pub end_s: i64,
    /// A random time within the period, at which the leader renews the certificate.
    pub chosen_s: i64,
    /// The CA's page that explains the period; may be empty.
    pub explanation_url: String,
}

/// The leader's progress in obtaining and renewing the certificate. It is stored, so that the next leader continues it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RenewalState {
    pub(crate) version: u32,
    /// A hash of the domain and the CA's directory.
    pub(crate) target_hash: String,
    /// A hash of the email address and the external account binding.
    pub(crate) account_hash: String,
    /// The serial number of the stored certificate; empty if there is none for the domain and the CA.
    pub serial: String,
    /// When a leader first saw that certificate.
    pub(crate) first_seen_s: i64,
    /// Consecutive certificates that were replaced automatically in the first third of their lifetime.
    pub(crate) early_renewals: u32,
    /// Consecutive orders that reached validation and produced no certificate.
    pub(crate) failed_orders: u32,
    /// Consecutive attempts that failed before validation.
    pub(crate) failed_requests: u32,
    /// Why the last attempt failed; empty if it did not, or if a later attempt has reached validation.
    pub(crate) last_error: String,
    /// Whether an order has reached validation and is still in progress.
    pub(crate) is_validating: bool,
    /// The end of the back-off.
    pub(crate) backoff_until_s: i64,
    /// The time that the CA's last `Retry-After` named.
    pub(crate) retry_after_s: i64,
    /// The latest delegation check. The check runs only while a certificate is due.
    pub check: Option<DelegationCheck>,
    /// Until when a failing check blocks orders.
    pub(crate) check_blocks_until_s: i64,
    /// How often a check that started to pass has shortened the back-off.
    pub(crate) shortcuts: u32,
    /// The earliest time to which such a check may shorten the back-off again.
    pub(crate) next_shortcut_s: i64,
    /// The id of the last `radioctl cert renew` request that the leader has seen.
    pub request_id: i64,
    /// Whether that request still waits for a certificate.
    pub is_requested: bool,
    /// Whether the next attempt ignores the delegation check.
    pub(crate) skips_check: bool,
    /// The CA's renewal window for the certificate, if it offers one.
    pub window: Option<RenewalWindow>,
    /// Why the last request for renewal information failed; empty if it did not.
    pub window_error: String,
    /// When to request renewal information again.
    pub next_poll_s: i64,
}

/// The delay after `count` consecutive events; 0 after none.
fn delay_s(delays_s: &[i64], count: u32) -> i64 {
    delays_s.iter().take(count as usize).next_back().copied().unwrap_or(0)
}

impl RenewalState {
    /// Ends the back-off if the settings have changed, because the change may fix the failure.
    pub(crate) fn observe_settings(&mut self, target_hash: &str, account_hash: &str) {
        if self.target_hash != target_hash {
            *self = Self { target_hash: target_hash.into(), request_id: self.request_id, ..Self::default() };
        }
        if self.account_hash != account_hash {
            self.account_hash = account_hash.into();
            (self.failed_requests, self.backoff_until_s) = (0, 0);
        }
        self.version = STATE_VERSION;
    }

    /// Starts afresh if the stored certificate, given by its serial number and lifetime, is a different one.
    pub(crate) fn observe_certificate(&mut self, certificate: Option<(&str, Lifetime)>, now_s: i64) {
        let serial = certificate.map_or("", |(serial, _)| serial);
        if self.serial == serial {
            return;
        }
        let was_early = certificate.is_some_and(|(_, lifetime)| {
            !self.serial.is_empty() && !self.is_requested && now_s < self.first_seen_s.saturating_add(third_s(lifetime))
        });
        *self = Self {
            version: self.version,
            target_hash: std::mem::take(&mut self.target_hash),
            account_hash: std::mem::take(&mut self.account_hash),
            serial: serial.into(),
            first_seen_s: now_s,
            early_renewals: if was_early { self.early_renewals.saturating_add(1) } else { 0 },
            retry_after_s: self.retry_after_s,
            request_id: self.request_id,
            ..Self::default()
        };
    }

    /// Accepts a request from `radioctl cert renew`, unless it was seen before. A request ends the back-off, but not a
    /// wait that the CA has demanded.
    pub(crate) fn observe_request(&mut self, id: i64, skips_check: bool, now_s: i64) {
        if id == self.request_id {
            return;
        }
        (self.request_id, self.is_requested, self.skips_check) = (id, true, skips_check);
        (self.backoff_until_s, self.check) = (0, None);
        if self.retry_after_s <= now_s {
            self.last_error.clear();
        }
    }

    /// Records a delegation check. A check that starts to pass ends the back-off. Such shortcuts have a back-off of
    /// their own, so that an unstable delegation cannot exhaust the CA's limits.
    pub(crate) fn observe_check(&mut self, check: DelegationCheck, now_s: i64) {
        use DelegationCheck::{Failed, Inconclusive, Passed};
        let shortcut_s = self.next_shortcut_s.max(now_s);
        match (&self.check, &check) {
            (Some(Failed(_) | Inconclusive(_)), Passed) if shortcut_s < self.backoff_until_s => {
                self.backoff_until_s = shortcut_s;
                self.shortcuts = self.shortcuts.saturating_add(1);
                let delay_s = delay_s(&ORDER_DELAYS_S, self.shortcuts.saturating_add(1));
                self.next_shortcut_s = shortcut_s.saturating_add(delay_s);
            }
            (None | Some(Passed | Inconclusive(_)), Failed(_)) => self.check_blocks_until_s = now_s + CHECK_BLOCKS_S,
            _ => {}
        }
        self.check = Some(check);
    }

    /// Records the CA's renewal window; `None` if the CA offers none. The chosen time is kept while the window is the
    /// same, because choosing again at every poll would favour early times.
    pub(crate) fn observe_window(&mut self, window: Option<RenewalWindow>, retry_after_s: Option<i64>, now_s: i64) {
        let period = |window: &Option<RenewalWindow>| window.as_ref().map(|window| (window.start_s, window.end_s));
        if period(&window) != period(&self.window) {
            self.window = window;
        }
        self.window_error.clear();
        self.next_poll_s = now_s + retry_after_s.unwrap_or(POLL_DEFAULT_S).clamp(POLL_LIMITS_S.0, POLL_LIMITS_S.1);
    }

    /// Records a failed request for renewal information. The last known window stays in force.
    pub(crate) fn poll_failed(&mut self, error: String, retry_after_s: Option<i64>, now_s: i64) {
        self.window_error = error;
        self.next_poll_s = now_s + retry_after_s.unwrap_or(POLL_RETRY_S).clamp(POLL_LIMITS_S.0, POLL_LIMITS_S.1);
    }

    /// Counts the order as failed before the CA validates it, so that it also counts if the leader dies.
    pub(crate) fn begin_validation(&mut self, now_s: i64) {
        self.failed_orders = self.failed_orders.saturating_add(1);
        self.backoff_until_s = now_s + delay_s(&ORDER_DELAYS_S, self.failed_orders);
        self.check_blocks_until_s = now_s + CHECK_BLOCKS_S;
        self.is_validating = true;
        self.last_error.clear();
    }

    /// The number of failed attempts since the last certificate. An order in progress has not failed.
    #[must_use]
    pub fn failures(&self) -> u32 {
        self.failed_orders.saturating_sub(self.is_validating.into()).saturating_add(self.failed_requests)
    }

    /// Records a failed attempt. `retry_after_s` is the delay that the CA has demanded.
    pub(crate) fn attempt_failed(&mut self, error: String, retry_after_s: Option<i64>, now_s: i64) {
        let delay_s = if std::mem::take(&mut self.is_validating) {
            delay_s(&ORDER_DELAYS_S, self.failed_orders)
        } else {
            self.failed_requests = self.failed_requests.saturating_add(1);
            delay_s(&REQUEST_DELAYS_S, self.failed_requests)
        };
        self.backoff_until_s = now_s + delay_s;
        if let Some(retry_after_s) = retry_after_s {
            self.retry_after_s = now_s + retry_after_s.min(RETRY_AFTER_MAX_S);
        }
        (self.last_error, self.skips_check) = (error, false);
    }

    /// When the certificate is due for renewal: within the CA's window, or else after two thirds of its lifetime. A
    /// window cannot postpone the renewal into the last tenth of the lifetime.
    #[must_use]
    pub fn renewal_s(&self, lifetime: Lifetime) -> i64 {
        match &self.window {
            Some(window) => window.chosen_s.min(lifetime.not_after_s - lifetime.length_s() / 10),
            None => lifetime.renewal_s(),
        }
    }

    /// Whether a new certificate is needed. `lifetime` is that of the stored certificate.
    pub(crate) fn is_due(&self, lifetime: Option<Lifetime>, now_s: i64) -> bool {
        self.is_requested || lifetime.is_none_or(|lifetime| self.renewal_s(lifetime) <= now_s)
    }

    /// The earliest time for the next attempt.
    pub(crate) fn next_attempt_s(&self, lifetime: Option<Lifetime>) -> i64 {
        let check_s = if self.blocking_check().is_some() { self.check_blocks_until_s } else { 0 };
        self.backoff_until_s.max(self.retry_after_s).max(check_s).max(self.early_renewal_hold_s(lifetime))
    }

    /// Why the leader cannot obtain the certificate that is due, if anything prevents it.
    pub(crate) fn problem(&self, lifetime: Option<Lifetime>, now_s: i64) -> Option<String> {
        if !self.is_due(lifetime, now_s) {
            None
        } else if let Some(reason) = self.blocking_check() {
            Some(match self.last_error.as_str() {
                "" => reason.into(),
                error => format!("{reason}; the last attempt failed: {error}"),
            })
        } else if !self.last_error.is_empty() {
            Some(self.last_error.clone())
        } else {
            let text =
                "each new certificate is due for renewal too soon; check the voters' clocks and the CA's notices";
            (now_s < self.early_renewal_hold_s(lifetime)).then(|| text.into())
        }
    }

    fn blocking_check(&self) -> Option<&str> {
        match &self.check {
            Some(DelegationCheck::Failed(reason)) if !self.skips_check => Some(reason),
            _ => None,
        }
    }

    /// Slows down successful orders if every new certificate is due at once, as with a wrong clock or a faulty CA.
    fn early_renewal_hold_s(&self, lifetime: Option<Lifetime>) -> i64 {
        let Some(lifetime) = lifetime.filter(|_| !self.is_requested && self.early_renewals > 0) else { return 0 };
        self.first_seen_s.saturating_add(delay_s(&ORDER_DELAYS_S, self.early_renewals).min(third_s(lifetime)))
    }
}

fn third_s(lifetime: Lifetime) -> i64 {
    lifetime.length_s() / 3
}

#[cfg(test)]
#[path = "rules_tests.rs"]
mod tests;
