//! Decides which show has the mount at each time.

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use autoradio_machine::{Mount, UniqueId, show::Recurrence};
use autoradio_text::duration::DAY_MS;
use jiff::tz::TimeZone;

use crate::{
    Broadcast, broadcasts,
    calendar::{self, overlap},
};

/// An uninterrupted period in which a broadcast has the mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Airtime<'a> {
    /// The broadcast.
    pub broadcast: Broadcast<'a>,
    /// All of the broadcast's period, or a part that overlapping shows leave to it.
    pub period: Range<u64>,
}

/// Two broadcasts that are scheduled for the same time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Overlap<'a> {
    /// The broadcast that takes precedence.
    pub winner: Broadcast<'a>,
    /// The other broadcast.
    pub loser: Broadcast<'a>,
}

impl Overlap<'_> {
    /// The time that both broadcasts share.
    #[must_use]
    pub fn period(&self) -> Range<u64> {
        let (winner, loser) = (&self.winner.period, &self.loser.period);
        winner.start.max(loser.start)..winner.end.min(loser.end)
    }

    /// Why the winner takes precedence.
    #[must_use]
    pub fn reason(&self) -> &'static str {
        match (rank(&self.winner), rank(&self.loser)) {
            (winner, loser) if winner.0 > loser.0 && self.winner.is_moved() => "it was moved there",
            (winner, loser) if winner.0 > loser.0 => "it runs less often",
            (winner, loser) if winner.1 > loser.1 => "it starts later",
            (winner, loser) if winner.2 > loser.2 => "it is shorter",
            _ => "the times are equal and its id is higher",
        }
    }
}

/// Of two overlapping broadcasts, the higher one wins: the rarer, then the one that starts later, then the shorter.
fn rank(broadcast: &Broadcast<'_>) -> (u8, u64, Reverse<u64>, UniqueId) {
    let rarity = match broadcast.show.times.runs {
        _ if broadcast.is_moved() => 3,
        Recurrence::Once => 3,
        Recurrence::Nth(_) | Recurrence::Last => 2,
        Recurrence::EverySecondWeek => 1,
        Recurrence::Weekly => 0,
    };
    (rarity, broadcast.period.start, Reverse(broadcast.period.end), broadcast.show.id)
}

fn of_mount<'a>(mount: &'a Mount, zone: &TimeZone, during: &Range<u64>) -> Vec<Broadcast<'a>> {
    mount.shows.iter().flat_map(|show| broadcasts(show, zone, during)).collect()
}

/// The airtimes that overlap `during`, in order. They are not cut at the ends of `during`, and never overlap each other.
#[must_use]
pub fn timetable<'a>(mount: &'a Mount, zone: &TimeZone, during: &Range<u64>) -> Vec<Airtime<'a>> {
    let periods = of_mount(mount, zone, during).into_iter().map(|broadcast| broadcast.period);
    // A broadcast outside `during` can shorten one that reaches into it.
    let Some(extent) = periods.reduce(|a, b| a.start.min(b.start)..a.end.max(b.end)) else { return Vec::new() };
    let mut candidates = of_mount(mount, zone, &extent);
    candidates.sort_by_key(|broadcast| Reverse(rank(broadcast)));
    let mut by_end = BTreeMap::<u64, Airtime<'a>>::new();
    for broadcast in candidates {
        let Range { mut start, end } = broadcast.period;
        let taken = by_end.range(start + 1..).map(|(_, airtime)| &airtime.period).take_while(|it| it.start < end);
        let mut free = Vec::new();
        for taken in taken.chain([&(end..end)]) {
            free.extend((start < taken.start).then_some(start..taken.start));
            start = taken.end;
        }
        by_end.extend(free.into_iter().map(|period| (period.end, Airtime { broadcast: broadcast.clone(), period })));
    }
    by_end.into_values().filter(|airtime| overlap(&airtime.period, during)).collect()
}

/// The airtime that includes `now_ms`.
#[must_use]
pub fn on_air<'a>(mount: &'a Mount, zone: &TimeZone, now_ms: u64) -> Option<Airtime<'a>> {
    timetable(mount, zone, &(now_ms..now_ms.saturating_add(1))).pop()
}

/// Finds the overlaps of a mount's shows. It works out each week only once, however many shows it is asked about.
#[derive(Debug)]
pub struct OverlapFinder<'a> {
    mount: &'a Mount,
    zone: &'a TimeZone,
    /// The broadcasts that reach into each day since 1970, for the weeks that were needed so far.
    by_day: BTreeMap<u64, Vec<Broadcast<'a>>>,
}

impl<'a> OverlapFinder<'a> {
    #[must_use]
    pub fn new(mount: &'a Mount, zone: &'a TimeZone) -> Self {
        Self { mount, zone, by_day: BTreeMap::new() }
    }

    fn of_day(&mut self, day: u64) -> &[Broadcast<'a>] {
        if !self.by_day.contains_key(&day) {
            let first = day - day % 7;
            let week = of_mount(self.mount, self.zone, &(first * DAY_MS..(first + 7) * DAY_MS));
            for day in first..first + 7 {
                let of_day = week.iter().filter(|it| overlap(&it.period, &(day * DAY_MS..(day + 1) * DAY_MS)));
                self.by_day.insert(day, of_day.cloned().collect());
            }
        }
        &self.by_day[&day]
    }

    /// For each show that overlaps the show `id` within a year, the first overlap that it wins and the first that it loses.
    pub fn of_show(&mut self, id: UniqueId, now_ms: u64) -> Vec<Overlap<'a>> {
        let Some(show) = self.mount.show(id) else { return Vec::new() };
        let start_ms = now_ms.max(calendar::day_ms(self.zone, show.times.from).start);
        let mut found = BTreeMap::new();
        for own in broadcasts(show, self.zone, &(now_ms..start_ms + 366 * DAY_MS)) {
            let during = own.period.start.max(now_ms)..own.period.end;
            for day in during.start / DAY_MS..during.end.div_ceil(DAY_MS) {
                for other in self.of_day(day).iter().filter(|other| overlap(&other.period, &during)) {
                    if (other.show.id, other.regular_start) == (id, own.regular_start) {
                        continue;
                    }
                    let (winner, loser) = if rank(&own) > rank(other) { (&own, other) } else { (other, &own) };
                    let first = || Overlap { winner: winner.clone(), loser: loser.clone() };
                    found.entry((winner.show.id, loser.show.id)).or_insert_with(first);
                }
            }
        }
        let mut found: Vec<_> = found.into_values().collect();
        found.sort_by_key(|overlap| overlap.period().start);
        found
    }
}
