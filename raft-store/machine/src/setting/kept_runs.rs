//! The value of the setting `backup-keep`.

use std::{fmt, str::FromStr};

use autoradio_text::{InvalidValue, invalid};

/// How many runs a backup keeps. A run stays if any of the four rules keeps it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeptRuns {
    /// The newest runs.
    pub last: u32,
    /// The last run of each of this many days that have one.
    pub daily: u32,
    /// The same for weeks.
    pub weekly: u32,
    /// The same for months.
    pub monthly: u32,
}

impl KeptRuns {
    /// Each run of a backup reads the description of every earlier run.
    pub const COUNT_MAX: u32 = 400;
}

impl FromStr for KeptRuns {
    type Err = InvalidValue;

    /// Reads `daily=7,weekly=4` or `7 daily, 4 weekly`. A kind that is left out counts as 0.
    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let max = Self::COUNT_MAX;
        let error =
            || invalid!("give each kind at most once, with up to {max} runs: last=7,daily=7,weekly=4,monthly=6");
        let words = Vec::from_iter(text.split([',', '=', ' ']).filter(|word| !word.is_empty()));
        let mut counts = [None; 4];
        for pair in words.chunks(2) {
            let [one, other] = pair else { return Err(error()) };
            let (count, kind) = one.parse().map_or_else(|_| (other.parse().ok(), one), |count| (Some(count), other));
            let index = ["last", "daily", "weekly", "monthly"].iter().position(|it| kind.eq_ignore_ascii_case(it));
            let (count, index): (u32, _) = count.filter(|count| *count <= max).zip(index).ok_or_else(error)?;
            if counts[index].replace(count).is_some() {
                return Err(error());
            }
        }
        match counts.map(Option::unwrap_or_default) {
            [0, 0, 0, 0] => Err("keep at least one run, as in last=1".into()),
            [last, daily, weekly, monthly] => Ok(Self { last, daily, weekly, monthly }),
        }
    }
}

impl fmt::Display for KeptRuns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { last, daily, weekly, monthly } = self;
        write!(f, "last={last},daily={daily},weekly={weekly},monthly={monthly}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_read_as_people_type_them() {
        for text in ["daily=7,monthly=6", "7 daily, 6 Monthly", " monthly = 6 daily=7, last=0"] {
            assert_eq!(text.parse::<KeptRuns>().unwrap().to_string(), "last=0,daily=7,weekly=0,monthly=6");
        }
        for text in ["7", "daily", "daily=0", "daily=-1", "daily=401", "yearly=2", "daily=1,daily=2", "7 7"] {
            assert!(text.parse::<KeptRuns>().is_err(), "{text}");
        }
    }
}
