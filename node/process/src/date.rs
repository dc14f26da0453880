//! HTTP's `Date`.

use std::cell::RefCell;

use jiff::{Timestamp, fmt::rfc2822::DateTimePrinter};

thread_local! {
    /// The second that was asked for last, and its text.
    static LAST: RefCell<(i64, String)> = const { RefCell::new((i64::MIN, String::new())) };
}

/// The time now, as in RFC 9110 §5.6.7.
#[must_use]
pub fn now() -> String {
    let now = Timestamp::now();
    LAST.with_borrow_mut(|last| {
        if last.0 != now.as_second() {
            // Only years beyond 9999 have no such form.
            *last = (now.as_second(), DateTimePrinter::new().timestamp_to_rfc9110_string(&now).unwrap_or_default());
        }
        last.1.clone()
    })
}
