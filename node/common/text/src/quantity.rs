//! The parts that durations, sizes and times share: numbers, words, and the error for a text with two readings.

/// A text that people use with two meanings. Each reading is spelled in a form that has only one.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it can mean \"{0}\" or \"{1}\"; write the one that you mean")]
pub struct Ambiguous(pub String, pub String);

/// A [`Number`] counts in billionths, so decimal fractions are exact.
const ONE: u128 = 1_000_000_000;

/// A decimal number that is not negative. A huge number saturates, so that callers report it as too large.
#[derive(Clone, Copy)]
pub(crate) struct Number(u128);

impl Number {
    /// Reads `15`, `1.5`, `1,5` or `1 500` from the start of `rest`.
    pub(crate) fn read(rest: &mut &str) -> Result<Option<Self>, Ambiguous> {
        let digits = |rest: &mut &str| take_while(rest, |c| c.is_ascii_digit()).to_owned();
        let mut whole = digits(rest);
        while let Some(mut ahead) = rest.strip_prefix(' ')
            && let group = digits(&mut ahead)
            && group.len() == 3
        {
            (whole, *rest) = (whole + &group, ahead);
        }
        let has_comma = rest.starts_with(',');
        let mut fraction = String::new();
        if let Some(after) = rest.strip_prefix(['.', ',']) {
            *rest = after;
            fraction = digits(rest);
        }
        if has_comma && fraction.len() == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0') {
            let unit = *rest;
            return Err(Ambiguous(format!("{whole}.{fraction}{unit}"), format!("{whole}{fraction}{unit}")));
        }
        let has_digits = !(whole.is_empty() && fraction.is_empty());
        Ok(has_digits.then(|| Self(format!("{whole}{fraction:0<9.9}").parse().unwrap_or(u128::MAX))))
    }

    /// The number multiplied by `unit`, rounded down.
    pub(crate) fn times(self, unit: u128) -> u128 {
        self.0.checked_mul(unit).map_or(u128::MAX, |product| product / ONE)
    }

    /// The whole part and the fraction.
    pub(crate) fn split(self) -> (u128, Self) {
        (self.0 / ONE, Self(self.0 % ONE))
    }
}

/// Removes the wanted characters from the start of `rest`, and returns them.
pub fn take_while<'a>(rest: &mut &'a str, is_wanted: fn(char) -> bool) -> &'a str {
    let (taken, after) = rest.split_at(rest.find(|c| !is_wanted(c)).unwrap_or(rest.len()));
    *rest = after;
    taken
}

/// Removes white space and the first of `words` that follows it. Returns whether one did.
pub fn skip(rest: &mut &str, words: &[&str]) -> bool {
    let after = words.iter().find_map(|word| rest.trim_start().strip_prefix(word));
    *rest = after.unwrap_or(rest);
    after.is_some()
}
