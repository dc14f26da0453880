//! A weekly slot, and its stored spelling.

use std::{fmt, ops::Range};

use autoradio_text::clock::DAY_MINUTES;
use jiff::civil::Date;
use serde::{Deserialize, Serialize};

use super::spelling::{self, SlotError};

/// A text in the store that is not the stored spelling of a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a stored slot must be written exactly like \"Tue 20:00-22:00\"")]
pub struct StoredSlotError;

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

    /// The slot in minutes since Monday 00:00. The end may lie in the following week. An end at :59 includes that minute.
    #[must_use]
    pub fn minutes(self) -> Range<u16> {
        let Range { start, end } = self.written_minutes();
        start..end + u16::from(end % 60 == 59)
    }

    fn written_minutes(self) -> Range<u16> {
        self.start_minute..self.start_minute + self.length_minutes
    }

    /// Whether the slot starts on the weekday of `date`.
    #[must_use]
    pub fn starts_on(self, date: Date) -> bool {
        self.start_minute / DAY_MINUTES == u16::from(date.weekday().to_monday_zero_offset().unsigned_abs())
    }
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", spelling::day_name(self.start_minute), spelling::times(self.written_minutes()))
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
    type Error = StoredSlotError;

    fn try_from(text: String) -> Result<Self, StoredSlotError> {
        match Self::parse_all(std::slice::from_ref(&text)).as_deref() {
            Ok([slot]) if slot.to_string() == text => Ok(*slot),
            _ => Err(StoredSlotError),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{spelling::WEEK_MINUTES, *};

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
            "Tue 8p-10p",
            "8-10pm on Tuesdays",
            "Tue 20:00:00-22:00:00",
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
            ("Mon 06:00-midnight", "Mon 06:00-24:00"),
            ("Mon 07:00-9pm", "Mon 07:00-21:00"),
            ("Sat 6pm-08:00", "Sat 18:00-08:00"),
            ("Sat noon-01:00", "Sat 12:00-01:00"),
            ("Mon 9am-5pm", "Mon 09:00-17:00"),
            ("Mon 10:30-11pm", "Mon 22:30-23:00"),
            ("Mon 9-midnight", "Mon 21:00-24:00"),
            ("Mon 22-2", "Mon 22:00-02:00"),
            ("Mon 8-22", "Mon 08:00-22:00"),
            ("Mon 10:00-02:00", "Mon 10:00-02:00"),
            ("Fri 8pm-Fri midnight", "Fri 20:00-24:00"),
            ("Fri 8pm-Fri 10", "Fri 20:00-22:00"),
            ("Mon 0:00-24:00", "Mon 00:00-24:00"),
            ("Fri 22:00-Sun 6:00", "Fri 22:00-Sun 06:00"),
            ("Sat-Mon 7-9", "Mon 07:00-09:00, Sat 07:00-09:00, Sun 07:00-09:00"),
            ("Wed,Mon and Wed 7:30-9", "Mon 07:30-09:00, Wed 07:30-09:00"),
            ("weekends 7-9", "Sat 07:00-09:00, Sun 07:00-09:00"),
        ] {
            assert_eq!(parse(text).as_deref(), Ok(expected), "{text}");
        }
        for (texts, usual) in [
            (&["every day 7-9", "07:00-09:00", "7-9 daily"][..], "Mon-Sun 7-9"),
            (&["M-F 6a-10a", "6-10am weekdays", "Monday through Friday 6-10"], "Mon-Fri 06:00-10:00"),
            (&["weekends", "Sat, Sun all day"], "Sat-Sun 00:00-24:00"),
        ] {
            texts.iter().for_each(|text| assert_eq!(parse(text).unwrap(), parse(usual).unwrap(), "{text}"));
        }
    }

    #[test]
    fn invalid_slots_are_rejected_with_a_reason() {
        for (text, reason) in [
            ("", "a day of the week"),
            ("T 20-22", "a day of the week"),
            ("Tue 20:00:30-22:00", "no seconds"),
            ("Tue 20:00", "a start and an end"),
            ("Tue 20:00-22:00 UTC", "station's time zone"),
            ("Tue 20:00-25:00", "00:00 to 24:00"),
            ("Tue 20:60-22:00", "00:00 to 24:00"),
            ("Tue 20:5-22:00", "00:00 to 24:00"),
            ("Tue 13pm-2pm", "00:00 to 24:00"),
            ("Tue 24:00-02:00", "00:00 of the next day"),
            ("Tue 20:00-20:00", "the same"),
            ("Tue 20:00-Tue 20:00", "the same"),
            ("Mon-Fri 9-5", r#""09:00-17:00" or "09:00-05:00""#),
            ("Mon 9:00-Mon 5:00", r#""09:00-17:00" or "#),
            ("Sun 12-2", r#""12:00-14:00" or "12:00-02:00""#),
            ("Sun 10-02:00", r#""22:00-02:00" or "10:00-02:00""#),
            ("Mon 6:00-midnight", r#""18:00-24:00" or "06:00-24:00""#),
            ("Sat 10:00-11pm", r#""22:00-23:00" or "10:00-23:00""#),
            ("Fri 8-Sat 2am", r#""20:00-02:00" or "08:00-02:00""#),
            ("Fri 22:00-Sun midnight", r#""22:00-Sun 00:00" or "22:00-Mon 00:00""#),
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

    #[test]
    fn stored_spelling_is_never_ambiguous() {
        let lengths = (30..WEEK_MINUTES).step_by(30);
        for start_minute in (0..24 * 60).step_by(30) {
            for slot in lengths.clone().map(|length_minutes| Slot { start_minute, length_minutes }) {
                assert_eq!(Slot::try_from(slot.to_string()), Ok(slot));
            }
        }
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
