//! Human-readable numbers and times.

pub(crate) use autoradio_text::plural;

/// Groups digits with spaces, as in `1 284`. A comma would read as a decimal separator in many countries.
pub(crate) fn count(number: u32) -> String {
    let digits = number.to_string();
    let mut out = String::new();
    for (n, digit) in digits.chars().enumerate() {
        if n > 0 && (digits.len() - n).is_multiple_of(3) {
            out.push(' ');
        }
        out.push(digit);
    }
    out
}

/// Formats bytes per second as Mbit/s: `0.3`, `66`.
pub(crate) fn mbit(bytes_per_s: u64) -> String {
    let tenths = bytes_per_s.saturating_mul(8) / 100_000;
    if tenths < 100 { format!("{}.{}", tenths / 10, tenths % 10) } else { (tenths / 10).to_string() }
}

/// Formats bits per second as kbit/s: `128k`.
pub(crate) fn kbit(bits_per_s: u64) -> String {
    format!("{}k", bits_per_s.saturating_add(500) / 1_000)
}

/// Formats a length of audio as players do: `3:05`, `26:01:40`.
pub(crate) fn playing_time(ms: u64) -> String {
    match ms.saturating_add(500) / 1_000 {
        s @ ..3_600 => format!("{}:{:02}", s / 60, s % 60),
        s => format!("{}:{:02}:{:02}", s / 3_600, s / 60 % 60, s % 60),
    }
}

/// Formats a time as RFC 3339 in UTC.
pub(crate) fn time(at_ms: u64) -> String {
    time_of_second(i64::try_from(at_ms / 1_000).unwrap_or(i64::MAX))
}

pub(crate) fn time_of_second(seconds: i64) -> String {
    // Print `?` for a time after the year 9999, which jiff cannot represent.
    jiff::Timestamp::from_second(seconds).map_or_else(|_| "?".into(), |time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers() {
        assert_eq!([0, 999, 1_284, 1_234_567].map(count), ["0", "999", "1 284", "1 234 567"]);
        assert_eq!([0, 40_000, 1_249_999, 8_250_000].map(mbit), ["0.0", "0.3", "9.9", "66"]);
        assert_eq!([0, 59_500, 93_700_000].map(playing_time), ["0:00", "1:00", "26:01:40"]);
        assert_eq!(kbit(127_900), "128k");
        assert_eq!((plural(1, "node"), plural(3, "node")), ("1 node".into(), "3 nodes".into()));
    }

    #[test]
    fn times_are_rfc_3339() {
        for (at_ms, text) in [(0, "1970-01-01T00:00:00Z"), (1_795_892_430_000, "2026-11-28T19:00:30Z"), (u64::MAX, "?")]
        {
            assert_eq!(time(at_ms), text);
        }
    }
}
