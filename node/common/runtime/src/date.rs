//! Formats the HTTP `Date` header.

use std::cell::RefCell;

use jiff::{Timestamp, fmt::rfc2822::DateTimePrinter};

thread_local! {
    /// Cache of the last formatted second.
    static LAST: RefCell<(i64, String)> = const { RefCell::new((i64::MIN, String::new())) };
}

/// Returns the current time in the format of RFC 9110 §5.6.7.
#[must_use]
pub fn now() -> String {
    let now = Timestamp::now();
    LAST.with_borrow_mut(|last| {
        if last.0 != now.as_second() {
            // Formatting fails only for years after 9999.
            *last = (now.as_second(), DateTimePrinter::new().timestamp_to_rfc9110_string(&now).unwrap_or_default());
        }
        last.1.clone()
    })
}
