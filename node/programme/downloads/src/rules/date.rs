//! Reads the dates of feeds. Few follow RFC 2822, and the feed libraries take unknown zones for UTC.

use autoradio_text::{quantity::take_while, unicode::fold};
use jiff::{civil::Date, tz::TimeZone};

/// How far ahead an episode may be dated. A bulletin bears the time at which it is to air. An episode with a later date
/// has a wrong one, which must not hide its successors.
const EARLY_MS: u64 = 3_600_000;

/// How the names of the months begin in English, German, French, Spanish, Italian, Portuguese and Dutch.
const MONTHS: [&str; 12] = [
    "jan ene gen",
    "feb fev",
    "mar mrz mrt maa mae",
    "apr avr abr",
    "may mai mei mag",
    "jun juin giu",
    "jul juil lug",
    "aug aou ago",
    "sep set",
    "oct okt ott out",
    "nov",
    "dec dez dic",
];

/// The names of zones, by the minutes that they are ahead of UTC. A name's usual meaning comes first.
const ZONES: [(i16, &str); 26] = [
    (0, "z ut utc gmt wet"),
    (-150, "ndt"),
    (-180, "adt brt art"),
    (-210, "nst"),
    (-240, "edt ast"),
    (-300, "est cdt"),
    (-360, "cst mdt"),
    (-420, "mst pdt"),
    (-480, "pst akdt"),
    (-540, "akst"),
    (-600, "hst"),
    (330, "ist"),
    (60, "cet met mez bst west wat ist"),
    (120, "cest mest mesz eet cat sast"),
    (180, "eest msk eat idt ast"),
    (300, "pkt"),
    (420, "wib ict"),
    (480, "awst hkt sgt wita pht cst"),
    (540, "jst kst wit"),
    (570, "acst"),
    (600, "aest chst"),
    (630, "acdt"),
    (660, "aedt"),
    (720, "nzst"),
    (780, "nzdt"),
    (-660, "sst"),
];
/// The offsets of the world's zones, in minutes.
const EASTMOST: i16 = 14 * 60;
const WESTMOST: i16 = -12 * 60;

/// The times that a date can mean, in milliseconds since 1970. They differ if its zone is missing, unknown or ambiguous.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FeedDate {
    earliest_ms: u64,
    pub(crate) usual_ms: u64,
    latest_ms: u64,
    /// Whether it can also mean any time between these.
    lacks_zone: bool,
}

impl FeedDate {
    /// `None` if the text has no date, or if its day and month could be swapped.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = fold(text.trim());
        if let Some(ms) = text.parse::<u32>().ok().filter(|_| text.len() == 10).map(|s| u64::from(s) * 1_000) {
            return Some(Self { earliest_ms: ms, usual_ms: ms, latest_ms: ms, lacks_zone: false });
        }
        let (before, time) = split_at_time(&text);
        // If only the time is unreadable, the day still shows that an episode is old.
        let (seconds, after) = read_time(time).unwrap_or((0, ""));
        let (offset, rest) = split_offset(after);
        let date = read_date(&format!("{before} {rest}"))?;
        let local_s = TimeZone::UTC.to_timestamp(date.into()).ok()?.as_second() + seconds;
        let offsets = offset.map_or_else(|| offsets_of(&rest), |minutes| [minutes; 3]);
        let lacks_zone = (offsets[0], offsets[2]) == (EASTMOST, WESTMOST);
        let [earliest_ms, usual_ms, latest_ms] =
            offsets.map(|minutes| u64::try_from((local_s - i64::from(minutes) * 60) * 1_000).ok());
        Some(Self { earliest_ms: earliest_ms?, usual_ms: usual_ms?, latest_ms: latest_ms?, lacks_zone })
    }

    /// Takes a date that names no zone for a local one. `offset_s` is that of the cluster's zone.
    pub(crate) fn or_local(self, offset_s: i32) -> Self {
        let names_none = self.lacks_zone && self.usual_ms != self.earliest_ms;
        let shift_ms = if names_none { -i64::from(offset_s) * 1_000 } else { 0 };
        Self { usual_ms: self.usual_ms.saturating_add_signed(shift_ms), ..self }
    }

    pub(crate) fn is_future(self, now_ms: u64) -> bool {
        self.earliest_ms > now_ms + EARLY_MS
    }

    /// The reading that is nearest to a time at which the file is known to have appeared. Without one, it is the usual
    /// reading, or the earliest if that lies in the future.
    pub(crate) fn published_ms(self, appeared_ms: Option<u64>, now_ms: u64) -> u64 {
        let usual_ms = if self.usual_ms > now_ms + EARLY_MS { self.earliest_ms } else { self.usual_ms };
        let Some(appeared_ms) = appeared_ms else { return usual_ms };
        if self.lacks_zone {
            return appeared_ms.clamp(self.earliest_ms, self.latest_ms);
        }
        // A file may be uploaded long before its date, so only a close match shows another meaning of a zone's name.
        let readings = [usual_ms, self.earliest_ms, self.latest_ms];
        readings.into_iter().find(|ms| ms.abs_diff(appeared_ms) <= EARLY_MS).unwrap_or(usual_ms)
    }
}

fn words(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphabetic()).filter(|word| !word.is_empty())
}

fn digits<'a>(rest: &mut &'a str) -> &'a str {
    take_while(rest, |c| c.is_ascii_digit())
}

/// Splits before the digits that precede the first colon.
fn split_at_time(text: &str) -> (&str, &str) {
    let colon = text.find(':');
    text.split_at(colon.map_or(text.len(), |at| text[..at].trim_end_matches(|c: char| c.is_ascii_digit()).len()))
}

/// The seconds since midnight, and the text after them.
fn read_time(mut rest: &str) -> Option<(i64, &str)> {
    let mut parts = vec![digits(&mut rest).parse::<u8>().ok()?];
    while let Some(after) = rest.strip_prefix(':').filter(|_| parts.len() < 3) {
        rest = after;
        parts.push(digits(&mut rest).parse().ok().filter(|part| *part <= 60)?);
    }
    if let Some(after) = rest.strip_prefix('.') {
        rest = after;
        digits(&mut rest);
    }
    let meridiem = [("am", 0), ("a.m.", 0), ("pm", 12), ("p.m.", 12)].into_iter().find_map(|(word, hours)| {
        let after = rest.trim_start().strip_prefix(word)?;
        (!after.starts_with(char::is_alphabetic)).then_some((hours, after))
    });
    if let Some((hours, after)) = meridiem {
        parts[0] = if parts[0] > 12 { parts[0] } else { parts[0] % 12 + hours };
        rest = after;
    }
    let seconds = parts.iter().zip([3_600, 60, 1]).map(|(part, unit)| i64::from(*part) * unit).sum();
    (parts[0] <= 24).then_some((seconds, rest))
}

/// Takes an offset such as `+0100`, `-05:00` or `+2` out of the text after the time. Returns it in minutes.
fn split_offset(text: &str) -> (Option<i16>, String) {
    let Some((before, mut rest)) = text.split_once(['+', '-']) else { return (None, text.into()) };
    let sign = if text[before.len()..].starts_with('-') { -1 } else { 1 };
    let number = take_while(&mut rest, |c| c.is_ascii_digit() || c == ':').replace(':', "");
    let minutes =
        number.parse::<i16>().ok().map(|it| if number.len() <= 2 { it * 60 } else { it / 100 * 60 + it % 100 });
    match minutes.map(|minutes| sign * minutes).filter(|minutes| (WESTMOST..=EASTMOST).contains(minutes)) {
        // A comment after the offset only repeats it.
        Some(minutes) => (Some(minutes), format!("{before} {}", rest.split('(').next().unwrap_or_default())),
        None => (None, before.into()),
    }
}

/// The greatest, the usual and the least offset of a zone's name. An unknown name must not make a file younger.
fn offsets_of(text: &str) -> [i16; 3] {
    let Some(name) = words(text).next() else { return [EASTMOST, 0, WESTMOST] };
    let offsets = || ZONES.iter().filter(|(_, names)| names.split(' ').any(|it| it == name)).map(|zone| zone.0);
    [offsets().max().unwrap_or(EASTMOST), offsets().next().unwrap_or(EASTMOST), offsets().min().unwrap_or(WESTMOST)]
}

fn read_date(text: &str) -> Option<Date> {
    let numbers = text.split(|c: char| !c.is_ascii_digit()).filter(|number| !number.is_empty());
    let numbers: Vec<i16> = numbers.map(|number| number.parse().ok()).collect::<Option<_>>()?;
    let month_of = |word: &str| (1..).zip(MONTHS).find(|(_, names)| names.split(' ').any(|it| word.starts_with(it)));
    // The weekday comes first, and may look like a month, as Spanish `mar` does.
    let named = words(text).rev().find_map(month_of).map(|(month, _)| month);
    let (year, month, day) = match (named, &numbers[..]) {
        (Some(month), &[year @ (32..), day] | &[day, year]) => (year, month, day),
        (_, &[year @ (1_000..), month, day]) => (year, month, day),
        (_, &[day, month, year]) if day > 12 || day == month || text.matches('.').count() >= 2 => (year, month, day),
        (_, &[month, day @ (13..), year]) => (year, month, day),
        _ => return None,
    };
    let century = match year {
        ..70 => 2_000,
        70..100 => 1_900,
        _ => 0,
    };
    Date::new(century + year, month.try_into().ok()?, day.try_into().ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::example::NOON_MS;

    const HOUR_MS: u64 = 3_600_000;

    #[test]
    fn dates_are_read_as_publishers_write_them() {
        for date in [
            "Tue, 05 Jan 2027 07:00:00 EST",
            "Fri, 5 Jan 27 12:00 GMT",
            "Dienstag, 05. Januar 2027 13:00:00 +01:00",
            "mar, 05 ene 2027 13:00:00 CET",
            "Tue, 05 Jan 2027 23:00:00 AEDT",
            "Tue, 05 Jan 2027 12:00:00",
            "Tue Jan  5 12:00:00 2027 GMT",
            "Tue Jan 05 07:00:00 -0500 2027",
            "Tue Jan 05 2027 13:00:00 GMT+0100 (Central European Standard Time)",
            "January 5th, 2027 7:00 AM EST",
            "2027-01-05T17:30:00.250+05:30",
            "2027-01-05T12:00:00Z",
            "2027年1月5日 21:00 JST",
            "05.01.2027 14:00 GMT+2",
            "Tue, 05 Jan 2027 20:00:00 CST",
            "Tue, 05 Jan 2027 06:00:00 CST",
            "1799150400",
        ] {
            assert_eq!(FeedDate::parse(date).map(|it| it.published_ms(None, NOON_MS)), Some(NOON_MS), "{date}");
        }
        for date in ["", "gestern", "05/01/2027", "5 Jan", "31 Feb 2027", "12:00", "1 Jan 1960"] {
            assert_eq!(FeedDate::parse(date), None, "{date}");
        }
    }

    #[test]
    fn early_upload_does_not_age_an_episode_whose_zone_has_two_meanings() {
        let date = FeedDate::parse("05 Jan 2027 06:00 CST").unwrap();
        assert_eq!(date.published_ms(Some(NOON_MS - 10 * HOUR_MS), NOON_MS), NOON_MS);
        assert_eq!(date.published_ms(Some(NOON_MS - 14 * HOUR_MS), NOON_MS), NOON_MS - 14 * HOUR_MS);
    }

    #[test]
    fn date_without_a_zone_is_local_and_one_with_a_wrong_time_keeps_its_day() {
        let published_ms = |text| FeedDate::parse(text).unwrap().or_local(11 * 3_600).published_ms(None, NOON_MS);
        assert_eq!(["05 Jan 2027 13:00", "05 Jan 2027 02:00 GMT"].map(published_ms), [NOON_MS - 10 * HOUR_MS; 2]);
        let old = FeedDate::parse("Wed, 27 May 2020 34:50:00 -0400").unwrap();
        assert!(old.published_ms(Some(NOON_MS), NOON_MS) < NOON_MS - 999 * HOUR_MS);
    }

    #[test]
    fn unknown_zone_makes_no_file_younger_than_it_is_known_to_be() {
        let date = FeedDate::parse("05 Jan 2027 14:00 XYZ").unwrap();
        assert_eq!(date.published_ms(None, NOON_MS), NOON_MS - 12 * HOUR_MS);
        assert_eq!(date.published_ms(Some(NOON_MS - HOUR_MS), NOON_MS), NOON_MS - HOUR_MS);
        assert_eq!(date.published_ms(Some(NOON_MS + 99 * HOUR_MS), NOON_MS + 99 * HOUR_MS), NOON_MS + 14 * HOUR_MS);
    }
}
