//! Decides when a DJ may send, from their dates, their own weekly slots and their shows.

use std::ops::Range;

use autoradio_machine::{Dj, Mount, Rank, Slot, StationZone};
use autoradio_text::duration::DAY_MS;
use jiff::tz::TimeZone;

use crate::{
    UnknownTimeZone,
    calendar::{self, merge},
    timetable,
};

/// How long before a slot its DJ may connect. This is enough for a sound check, and limits how long an encoder that
/// was left running keeps a connection.
pub const EARLY_MS: u64 = 3_600_000;
/// How long a DJ who connected early may need to claim the mount when their slot starts.
const CLAIM_DELAY_MS: u64 = 600;

const WEEK_MINUTES: u16 = 7 * 24 * 60;
/// Adjacent slots can form a period of almost a week.
const PERIOD_MAX_MS: u64 = 8 * DAY_MS;
/// [`DjTimes::periods`] returns the periods that start within this time. Daylight saving can cancel a slot for one week.
const HORIZON_MS: u64 = 15 * DAY_MS;
/// How far [`DjTimes::periods`] searches if there is no period within [`HORIZON_MS`].
const FAR_HORIZON_MS: u64 = 366 * DAY_MS;

/// Whether a DJ may send at a given time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The DJ may be on air.
    Open {
        /// When the current slot or show began; `None` for a DJ who has neither.
        slot_start_ms: Option<u64>,
    },
    /// A slot starts within [`EARLY_MS`]. The DJ may connect, but stays off air.
    Early {
        /// When the slot starts; `None` while this node does not know the time or its zone.
        slot_start_ms: Option<u64>,
    },
    /// The DJ may not connect.
    Closed,
}

impl Access {
    /// Whether the DJ is waiting for a slot.
    #[must_use]
    pub fn is_early(self) -> bool {
        matches!(self, Self::Early { .. })
    }

    /// When the current slot began, if there is one.
    #[must_use]
    pub fn slot_start_ms(self) -> Option<u64> {
        if let Self::Open { slot_start_ms } = self { slot_start_ms } else { None }
    }
}

/// The times of one DJ of a mount.
#[derive(Clone, Copy, Debug)]
pub struct DjTimes<'a> {
    mount: &'a Mount,
    name: &'a str,
    /// The DJ's account.
    pub dj: &'a Dj,
}

impl<'a> DjTimes<'a> {
    /// The times of the DJ with this name, if the mount has such a DJ.
    #[must_use]
    pub fn of(mount: &'a Mount, name: &str) -> Option<Self> {
        mount.djs.get_key_value(name).map(|(name, dj)| Self { mount, name, dj })
    }

    /// The times of each DJ of a mount.
    pub fn all(mount: &'a Mount) -> impl Iterator<Item = Self> {
        mount.djs.iter().map(move |(name, dj)| Self { mount, name, dj })
    }

    /// Whether the DJ may send only during their slots and shows. They may have none.
    #[must_use]
    pub fn is_scheduled(&self) -> bool {
        !self.dj.slots.is_empty() || self.has_show() || self.dj.any_time == Some(false)
    }

    fn has_show(&self) -> bool {
        self.mount.shows.iter().any(|show| show.has_dj(self.name))
    }

    /// Loads the time zone. A DJ who is not scheduled needs none, and gets UTC.
    ///
    /// # Errors
    /// This node does not know the zone.
    pub async fn time_zone(&self, zone: &StationZone) -> Result<TimeZone, UnknownTimeZone> {
        if self.is_scheduled() { crate::time_zone(zone).await } else { Ok(TimeZone::UTC) }
    }

    /// Decides whether the DJ may send at `now_ms`.
    #[must_use]
    pub fn access(&self, zone: &TimeZone, now_ms: u64) -> Access {
        let is_scheduled = self.is_scheduled();
        match self.periods_within(zone, now_ms, EARLY_MS).first() {
            Some(period) if period.start <= now_ms => {
                Access::Open { slot_start_ms: is_scheduled.then_some(period.start) }
            }
            Some(period) if is_scheduled && period.start - now_ms <= EARLY_MS => {
                Access::Early { slot_start_ms: Some(period.start) }
            }
            _ => Access::Closed,
        }
    }

    /// Whether the DJ's slot has just started, so that a waiting source of this `rank` would be replaced at once.
    #[must_use]
    pub fn is_about_to_outrank(&self, rank: Rank, zone: &TimeZone, now_ms: u64) -> bool {
        // Look ahead too, because the previous slot may have ended by another node's clock.
        let start_ms = self.access(zone, now_ms.saturating_add(CLAIM_DELAY_MS / 2)).slot_start_ms();
        start_ms.is_some_and(|start_ms| now_ms < start_ms + CLAIM_DELAY_MS)
            && Rank::of_source(self.dj.priority, start_ms) > rank
    }

    /// The current and the next periods in which the DJ may send. Slots and shows that touch or overlap form one
    /// period. A period without a start begins at 0, and a period without an end lasts until `u64::MAX`.
    #[must_use]
    pub fn periods(&self, zone: &TimeZone, now_ms: u64) -> Vec<Range<u64>> {
        let periods = self.periods_within(zone, now_ms, HORIZON_MS);
        if periods.is_empty() && self.has_show() {
            return self.periods_within(zone, now_ms, FAR_HORIZON_MS).into_iter().take(1).collect();
        }
        periods
    }

    fn periods_within(&self, zone: &TimeZone, now_ms: u64, horizon_ms: u64) -> Vec<Range<u64>> {
        let dates = self.dj.from_ms.unwrap_or(0)..self.dj.until_ms.unwrap_or(u64::MAX);
        let around_ms = now_ms.max(dates.start);
        let last_ms = around_ms.saturating_add(horizon_ms);
        let mut periods = if !self.is_scheduled() || fills_the_week(&self.dj.slots) {
            vec![dates.clone()]
        } else {
            self.scheduled(zone, &(around_ms..last_ms.saturating_add(1)))
        };
        periods.retain_mut(|period| {
            *period = period.start.max(dates.start)..period.end.min(dates.end);
            period.end > now_ms.max(period.start) && period.start <= last_ms
        });
        periods
    }

    /// The DJ's slots and airtimes that overlap `during`, and the slots that are adjacent to those.
    fn scheduled(&self, zone: &TimeZone, during: &Range<u64>) -> Vec<Range<u64>> {
        let wider = during.start.saturating_sub(PERIOD_MAX_MS)..during.end.saturating_add(PERIOD_MAX_MS);
        let dates = calendar::dates_around(zone, &wider);
        let slots = self.dj.slots.iter().flat_map(|slot| calendar::occurrences(*slot, &dates));
        let mut periods: Vec<_> = slots.map(|local| calendar::real_time(zone, &local)).collect();
        if self.has_show() {
            let airtimes = timetable(self.mount, zone, during).into_iter();
            periods.extend(airtimes.filter(|it| it.broadcast.show.has_dj(self.name)).map(|it| it.period));
        }
        merge(periods)
    }
}

fn fills_the_week(slots: &[Slot]) -> bool {
    let in_week = |week: u16| {
        let shift = move |minute: u16| week * WEEK_MINUTES + minute;
        slots.iter().map(move |slot| shift(slot.minutes().start)..shift(slot.minutes().end))
    };
    merge((0..3).flat_map(in_week).collect()).len() == 1
}
