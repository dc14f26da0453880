//! Turns weekly slots into periods of real time.

use std::ops::Range;

use autoradio_machine::{Dj, Slot};
use jiff::{
    SignedDuration, Timestamp,
    civil::DateTime,
    tz::{AmbiguousOffset, TimeZone},
};

/// How long before a slot its DJ may connect. This is enough for a sound check, and limits how long an encoder that
/// was left running keeps a connection.
pub const EARLY_MS: u64 = 3_600_000;

const WEEK_MINUTES: i64 = 7 * 24 * 60;
/// The weeks whose slots are computed, relative to the current one. Adjacent slots can form a period of almost a week,
/// which is cut short at both ends of this range.
const WEEKS: Range<i64> = -2..4;
/// [`periods`] returns the periods that start within this time. Daylight saving can cancel a slot for one week.
const HORIZON_MS: u64 = 15 * 86_400_000;

/// Whether a DJ may send at a given time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The DJ may be on air.
    Open {
        /// When the current slot began; `None` for a DJ without slots.
        slot_start_ms: Option<u64>,
    },
    /// A slot starts within [`EARLY_MS`]. The DJ may connect, but stays off air.
    Early,
    /// The DJ may not connect.
    Closed,
}

impl Access {
    /// When the current slot began, if there is one.
    #[must_use]
    pub fn slot_start_ms(self) -> Option<u64> {
        if let Self::Open { slot_start_ms } = self { slot_start_ms } else { None }
    }
}

/// Decides whether `dj` may send at `now_ms`.
#[must_use]
pub fn access(dj: &Dj, zone: &TimeZone, now_ms: u64) -> Access {
    let has_slots = !dj.slots.is_empty();
    match periods(dj, zone, now_ms).first() {
        Some(period) if period.start <= now_ms => Access::Open { slot_start_ms: has_slots.then_some(period.start) },
        Some(period) if has_slots && period.start - now_ms <= EARLY_MS => Access::Early,
        _ => Access::Closed,
    }
}

/// How long a DJ who connected early may need to claim the mount when their slot starts.
const CLAIM_DELAY_MS: u64 = 600;

/// Whether the slot of `dj` has just started, so that a waiting source of this `rank` would be replaced at once.
#[must_use]
pub fn is_about_to_outrank(dj: &Dj, rank: (i32, Option<u64>), zone: &TimeZone, now_ms: u64) -> bool {
    // Look ahead too, because the previous slot may have ended by another node's clock.
    let start_ms = access(dj, zone, now_ms.saturating_add(CLAIM_DELAY_MS / 2)).slot_start_ms();
    start_ms.is_some_and(|start_ms| now_ms < start_ms + CLAIM_DELAY_MS) && (dj.priority, start_ms) > rank
}

/// The current and the next periods in which `dj` may send, in milliseconds since 1970. Slots that touch or overlap
/// form one period. A period without a start begins at 0, and a period without an end lasts until `u64::MAX`.
#[must_use]
pub fn periods(dj: &Dj, zone: &TimeZone, now_ms: u64) -> Vec<Range<u64>> {
    let dates = dj.from_ms.unwrap_or(0)..dj.until_ms.unwrap_or(u64::MAX);
    let around_ms = now_ms.max(dates.start);
    let mut periods = if dj.slots.is_empty() || fills_the_week(&dj.slots) {
        vec![dates.clone()]
    } else {
        occurrences(&dj.slots, zone, around_ms).unwrap_or_default()
    };
    periods.retain_mut(|period| {
        *period = period.start.max(dates.start)..period.end.min(dates.end);
        period.end > now_ms.max(period.start) && period.start <= around_ms.saturating_add(HORIZON_MS)
    });
    periods
}

/// The slots of [`WEEKS`], in minutes since Monday 00:00 of the current week.
fn local_minutes(slots: &[Slot]) -> Vec<Range<i64>> {
    let in_week = |week: i64| {
        let shift = move |minute: u16| week * WEEK_MINUTES + i64::from(minute);
        slots.iter().map(|slot| slot.minutes()).map(move |minutes| shift(minutes.start)..shift(minutes.end))
    };
    merge(WEEKS.flat_map(in_week).collect())
}

fn fills_the_week(slots: &[Slot]) -> bool {
    local_minutes(slots).len() == 1
}

/// The slots in the weeks around `around_ms`. Returns `None` near the end of the calendar, in the year 9999.
fn occurrences(slots: &[Slot], zone: &TimeZone, around_ms: u64) -> Option<Vec<Range<u64>>> {
    let today = zone.to_datetime(Timestamp::from_millisecond(around_ms.try_into().ok()?).ok()?).date();
    let since_monday = i64::from(today.weekday().to_monday_zero_offset()) * 24 * 60;
    let instant_ms = |minute: i64| {
        let local = today.at(0, 0, 0, 0).checked_add(SignedDuration::from_mins(minute - since_monday)).ok()?;
        Some(u64::try_from(first_instant(zone, local)?.as_millisecond()).unwrap_or(0))
    };
    let periods = local_minutes(slots).into_iter().map(|slot| Some(instant_ms(slot.start)?..instant_ms(slot.end)?));
    // Merge again, because daylight saving can skip the pause between two slots.
    periods.collect::<Option<_>>().map(merge)
}

/// The first instant at which the zone's clocks show `local` or a later time. This mapping preserves order, so a
/// change of the clocks never makes consecutive slots overlap, and never separates them.
fn first_instant(zone: &TimeZone, local: DateTime) -> Option<Timestamp> {
    let candidates = zone.to_ambiguous_timestamp(local);
    let is_skipped = matches!(candidates.offset(), AmbiguousOffset::Gap { .. });
    let earlier = candidates.earlier().ok()?;
    if is_skipped { zone.following(earlier).next().map(|change| change.timestamp()) } else { Some(earlier) }
}

/// Sorts ranges, and joins those that touch or overlap.
fn merge<T: Copy + Ord>(mut ranges: Vec<Range<T>>) -> Vec<Range<T>> {
    ranges.sort_unstable_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| {
        let touches = next.start <= kept.end;
        if touches {
            kept.end = kept.end.max(next.end);
        }
        touches
    });
    ranges
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Berlin's clocks skip 02:00-03:00 on 2027-03-28, and repeat that hour on 2027-10-31.
    fn berlin() -> TimeZone {
        TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap()
    }

    fn dj(slots: &str) -> Dj {
        let texts: Vec<_> = slots.split(';').map(str::to_owned).collect();
        Dj { slots: Slot::parse_all(&texts).unwrap(), ..Dj::default() }
    }

    fn ms(utc: &str) -> u64 {
        format!("2027-{utc}Z").parse::<Timestamp>().unwrap().as_millisecond().unsigned_abs()
    }

    #[test]
    fn waiting_source_yields_only_at_the_start_of_a_higher_ranking_slot() {
        let start_ms = ms("03-23T19:00");
        for (rank, now_ms, expected) in [
            ((0, None), start_ms - 1_000, false),
            ((0, None), start_ms - 100, true),
            ((0, None), start_ms + 500, true),
            ((0, None), start_ms + 1_000, false),
            ((1, None), start_ms, false),
            ((0, Some(start_ms)), start_ms, false),
        ] {
            assert_eq!(
                is_about_to_outrank(&dj("Tue 20:00-22:00"), rank, &berlin(), now_ms),
                expected,
                "{rank:?} {now_ms}"
            );
        }
    }

    #[test]
    fn slots_follow_the_local_clock() {
        for (slots, now, from, until) in [
            ("Tue 20:00-22:00", "03-22T00:00", "03-23T19:00", "03-23T21:00"),
            ("Tue 20:00-22:00", "03-23T21:00", "03-30T18:00", "03-30T20:00"),
            ("Sun 23:00-01:00", "01-03T23:30", "01-03T22:00", "01-04T00:00"),
            ("Sun 22:00-24:00;Mon 0:00-2:00;Mon 1:00-1:30", "01-03T23:30", "01-03T21:00", "01-04T01:00"),
            // The skipped hour.
            ("Sun 01:00-04:00", "03-27T12:00", "03-28T00:00", "03-28T02:00"),
            ("Sun 02:30-04:00", "03-27T12:00", "03-28T01:00", "03-28T02:00"),
            ("Sun 01:00-02:30", "03-27T12:00", "03-28T00:00", "03-28T01:00"),
            ("Sun 02:00-03:00", "03-21T12:00", "04-04T00:00", "04-04T01:00"),
            ("Sun 01:00-02:00;Sun 03:00-04:00", "03-27T12:00", "03-28T00:00", "03-28T02:00"),
            // The repeated hour.
            ("Sun 02:00-03:00", "10-30T12:00", "10-31T00:00", "10-31T02:00"),
            ("Sun 01:00-02:30", "10-30T12:00", "10-30T23:00", "10-31T00:30"),
            ("Sun 02:30-04:00", "10-31T01:10", "10-31T00:30", "10-31T03:00"),
        ] {
            assert_eq!(periods(&dj(slots), &berlin(), ms(now))[0], ms(from)..ms(until), "{slots} at {now}");
        }
    }

    #[test]
    fn dj_may_connect_an_hour_early() {
        let open = Access::Open { slot_start_ms: Some(ms("01-05T19:00")) };
        for (now, expected) in [
            ("01-05T17:59", Access::Closed),
            ("01-05T18:00", Access::Early),
            ("01-05T19:00", open),
            ("01-05T20:59", open),
            ("01-05T21:00", Access::Closed),
        ] {
            assert_eq!(access(&dj("Tue 20:00-22:00"), &berlin(), ms(now)), expected, "{now}");
        }
    }

    #[test]
    fn dates_limit_the_slots() {
        let (from_ms, until_ms) = (Some(ms("06-01T19:00")), Some(ms("06-08T18:30")));
        let limited = Dj { from_ms, until_ms, ..dj("Tue 20:00-22:00") };
        let expected = [ms("06-01T19:00")..ms("06-01T20:00"), ms("06-08T18:00")..ms("06-08T18:30")];
        assert_eq!(periods(&limited, &berlin(), ms("01-01T00:00")), expected);
        assert_eq!(periods(&limited, &berlin(), ms("06-08T18:30")), []);
        let never = Dj { from_ms: Some(u64::MAX - 1), ..dj("Tue 20:00-22:00") };
        assert_eq!(access(&never, &berlin(), 0), Access::Closed);
    }

    #[test]
    fn dj_without_slots_may_send_only_between_their_dates() {
        let guest = Dj { from_ms: Some(10), until_ms: Some(20), ..Dj::default() };
        let open = Access::Open { slot_start_ms: None };
        let found = [9, 10, 19, 20].map(|now_ms| access(&guest, &berlin(), now_ms));
        assert_eq!(found, [Access::Closed, open, open, Access::Closed]);
    }

    #[test]
    fn slots_that_fill_the_week_never_end() {
        let found = periods(&dj("daily 00:00-24:00"), &berlin(), ms("03-28T01:00"));
        assert_eq!((found.len(), &found[0]), (1, &(0..u64::MAX)));
    }
}
