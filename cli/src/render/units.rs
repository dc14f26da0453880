//! Human-readable numbers.

pub(super) use autoradio_text::plural;

/// Groups digits with spaces, as in `1 284`. A comma would read as a decimal separator in many countries.
pub(super) fn count(number: u32) -> String {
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
pub(super) fn mbit(bytes_per_s: u64) -> String {
    let tenths = bytes_per_s.saturating_mul(8) / 100_000;
    if tenths < 100 { format!("{}.{}", tenths / 10, tenths % 10) } else { (tenths / 10).to_string() }
}

/// Formats bits per second as kbit/s: `128k`.
pub(super) fn kbit(bits_per_s: u64) -> String {
    format!("{}k", bits_per_s.saturating_add(500) / 1_000)
}

/// Formats a length of audio as players do: `3:05`, `26:01:40`.
pub(super) fn playing_time(ms: u64) -> String {
    match ms.saturating_add(500) / 1_000 {
        s @ ..3_600 => format!("{}:{:02}", s / 60, s % 60),
        s => format!("{}:{:02}:{:02}", s / 3_600, s / 60 % 60, s % 60),
    }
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
}
