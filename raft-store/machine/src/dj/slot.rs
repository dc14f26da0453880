//! A weekly slot, and its stored spelling.

use std::{fmt, ops::Range};

use serde::{Deserialize, Serialize};

use super::spelling::{self, DAY_MINUTES, DAYS, SlotError};

const WEEK_MINUTES: u16 = 7 * DAY_MINUTES;

/// A period in local time that repeats every week. It may cross midnight and the end of the week.
///
/// It is stored as text: `Tue 20:00-22:00`, `Sun 23:00-01:00` or `Fri 22:00-Sun 06:00`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Slot {
    /// Counted from Monday 00:00.
    start_minute: u16,
    /// At least one minute, and less than a week.
    length_minutes: u16,
}

impl Slot {
    /// The maximum number of slots per DJ: four a day. With 200 DJs, the mount still fits in one value of the store.
    pub const PER_DJ_MAX: usize = 28;

    /// Parses slots as people type them, such as `tuesday 8-10pm` or `Mon-Fri 7:00-9:00`. Returns them in the order of
    /// the week, without duplicates.
    ///
    /// # Errors
    /// The first text that is not a slot.
    pub fn parse_all(texts: &[String]) -> Result<Vec<Self>, SlotError> {
        let mut slots = Vec::new();
        for text in texts {
            for minutes in spelling::parse(text)? {
                let length_minutes = minutes.end - minutes.start;
                slots.push(Self { start_minute: minutes.start, length_minutes });
            }
        }
        slots.sort_unstable();
        slots.dedup();
        Ok(slots)
    }

    /// The slot in minutes since Monday 00:00. The end may lie in the following week.
    #[must_use]
    pub fn minutes(self) -> Range<u16> {
        self.start_minute..self.start_minute + self.length_minutes
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let day = |minute: u16| &DAYS[usize::from(minute % WEEK_MINUTES / DAY_MINUTES)][..3];
        let clock = |minute: u16| format!("{:02}:{:02}", minute % DAY_MINUTES / 60, minute % 60);
        let Range { start, end } = self.minutes();
        write!(f, "{} {}-", day(start), clock(start))?;
        if start % DAY_MINUTES + self.length_minutes == DAY_MINUTES {
            f.write_str("24:00")
        } else if self.length_minutes < DAY_MINUTES {
            f.write_str(&clock(end))
        } else {
            write!(f, "{} {}", day(end), clock(end))
        }
    }
}

impl From<Slot> for String {
    fn from(slot: Slot) -> Self {
        slot.to_string()
    }
}

/// Accepts only the stored spelling, so that a later version can accept more from people without changing the result
/// of `apply` (invariant 6).
impl TryFrom<String> for Slot {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match Self::parse_all(std::slice::from_ref(&text)).as_deref() {
            Ok([slot]) if slot.to_string() == text => Ok(*slot),
            _ => Err("a stored slot must be written exactly like \"Tue 20:00-22:00\"".into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn parse(text: &str) -> Result<String, String> {
        let slots = Slot::parse_all(&[text.to_owned()]).map_err(|error| error.to_string())?;
        Ok(slots.iter().map(Slot::to_string).collect::<Vec<_>>().join(", "))
    }

    #[test]
    fn common_spellings_are_accepted() {
        for text in [
            "Tue 20:00-22:00",
            " tuesday 20:00 – 22:00 ",
            "TUES. 20.00-22.00",
            "Tuesdays, 8-10pm",
            "every Tue from 8 p.m. to 10 PM",
            "tu 20-22",
            "Tue 20h-22h00",
            "Tue: 2000-2200",
            "Tue 20:00-Tue 22:00",
        ] {
            assert_eq!(parse(text).as_deref(), Ok("Tue 20:00-22:00"), "{text}");
        }
        for (text, expected) in [
            ("Sun 23:00-1:00", "Sun 23:00-01:00"),
            ("Sun 23:00 - Mon 01:00", "Sun 23:00-01:00"),
            ("Fri 22:00-0:00", "Fri 22:00-24:00"),
            ("Fri 10pm-midnight", "Fri 22:00-24:00"),
            ("Fri 10-2am", "Fri 22:00-02:00"),
            ("Fri 11-1pm", "Fri 11:00-13:00"),
            ("Fri 8pm-10", "Fri 20:00-22:00"),
            ("Fri 12am-noon", "Fri 00:00-12:00"),
            ("Mon 0:00-24:00", "Mon 00:00-24:00"),
            ("Fri 22:00-Sun 6:00", "Fri 22:00-Sun 06:00"),
            ("Sat-Mon 7-9", "Mon 07:00-09:00, Sat 07:00-09:00, Sun 07:00-09:00"),
            ("Wed,Mon and Wed 7:30-9", "Mon 07:30-09:00, Wed 07:30-09:00"),
            ("weekends 7-9", "Sat 07:00-09:00, Sun 07:00-09:00"),
        ] {
            assert_eq!(parse(text).as_deref(), Ok(expected), "{text}");
        }
        assert_eq!(parse("every day 7-9"), parse("Mon-Sun 7-9"));
    }

    #[test]
    fn invalid_slots_are_rejected_with_a_reason() {
        for (text, reason) in [
            ("", "a day of the week"),
            ("20:00-22:00", "a day of the week"),
            ("T 20-22", "a day of the week"),
            ("Tue", "a start and an end"),
            ("Tue 20:00", "a start and an end"),
            ("Tue 20:00-22:00 UTC", "cluster's time zone"),
            ("Tue 20:00-25:00", "00:00 to 24:00"),
            ("Tue 20:60-22:00", "00:00 to 24:00"),
            ("Tue 20:5-22:00", "00:00 to 24:00"),
            ("Tue 13pm-2pm", "00:00 to 24:00"),
            ("Tue 24:00-02:00", "00:00 of the next day"),
            ("Tue 20:00-20:00", "the same"),
            ("Tue 20:00-Tue 20:00", "the same"),
            ("Mon-Fri 20:00-Sat 02:00", "only one day"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(reason), "{text}: {error}");
        }
        assert!(parse(&"Tue,".repeat(100)).unwrap_err().len() < 300);
    }

    #[test]
    fn store_accepts_only_the_stored_spelling() {
        assert!(serde_json::from_str::<Slot>(r#""Tue 8-10pm""#).is_err());
    }

    proptest! {
        #[test]
        fn stored_spelling_round_trips(start_minute in 0..WEEK_MINUTES, length_minutes in 1..WEEK_MINUTES) {
            let slot = Slot { start_minute, length_minutes };
            prop_assert_eq!(Slot::try_from(slot.to_string()), Ok(slot));
        }

        #[test]
        fn accepted_text_is_a_valid_slot(text in "(Tue|Sun|Sa-Mo|é) [0-9]{1,5}(:00|:59|pm)?-(Tue |Mon )?[0-9]{1,5}(:00|am)?") {
            for slot in Slot::parse_all(&[text]).unwrap_or_default() {
                prop_assert_eq!(Slot::try_from(slot.to_string()), Ok(slot));
            }
        }
    }
}
