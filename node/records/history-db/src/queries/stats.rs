//! Listener statistics. Whole days come from the daily totals, and everything else from raw connections.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use rusqlite::Connection;

use super::rollup;
use crate::{
    error::{Error, Result},
    query::{By, Coverage, Figures, MAX_STATS_ROWS, Selection, Stats, StatsRow},
    rules::{
        calendar::{self, DAY_MS, HOUR_MS, MINUTE_MS},
        totals::{Dimension, Group, Grouping, Totals},
    },
    tables::{
        days::{self, Day, State},
        records::Kind,
        scan,
    },
};

/// The totals of a minute, an hour or a day, or of the part of it that lies in the selection.
pub(crate) struct Period {
    pub label: String,
    /// The start of its day.
    pub day_ms: i64,
    pub from_ms: i64,
    pub until_ms: i64,
    pub groups: Vec<Group>,
}

/// Passes the totals of each day, or of each hour or minute of `step_ms`, to `visit` in order of time.
pub(crate) fn each_period(
    db: &Connection,
    selection: &Selection,
    (groupings, step_ms): (&[Grouping], Option<i64>),
    zone: &TimeZone,
    mut visit: impl FnMut(Period),
) -> Result<Coverage> {
    let mount = selection.mount.as_deref();
    let totals_ms = days::expiry(db)?.totals_ms;
    let mut expired_before_ms = (selection.from_ms < totals_ms).then_some(totals_ms);
    // Days before the first connection have no cached totals, and a range may start decades earlier.
    let kind = if groupings == [Grouping::EPISODES] { Kind::Episode } else { Kind::Connection };
    let first_ms = scan::first_ms(db, kind, selection.from_ms)?.unwrap_or(i64::MAX);
    for day in days::covering(db, selection.from_ms, selection.until_ms, zone)? {
        let (from_ms, until_ms) = (day.start_ms.max(selection.from_ms), day.end_ms.min(selection.until_ms));
        let whole = (from_ms, until_ms) == (day.start_ms, day.end_ms) && step_ms.is_none();
        if day.state == State::Sealed && !whole {
            expired_before_ms = expired_before_ms.max(Some(day.end_ms));
            // A sealed day cannot be split. It counts for the range that contains its middle.
            if step_ms.is_some() || !(from_ms..until_ms).contains(&day.start_ms.midpoint(day.end_ms)) {
                continue;
            }
        }
        if day.state == State::Sealed || (day.state == State::Cached && whole) {
            let groups = days::groups(db, &day, groupings, mount)?;
            visit(Period {
                label: day.date,
                day_ms: day.start_ms,
                from_ms: day.start_ms,
                until_ms: day.end_ms,
                groups,
            });
            continue;
        }
        let (labels, bounds) = divide(&day, from_ms, until_ms, step_ms, zone)?;
        let is_empty = day.state == State::Expired || until_ms <= first_ms;
        let computed = if is_empty { Vec::new() } else { rollup::periods(db, &bounds, groupings, mount)? };
        let mut computed = computed.into_iter();
        for (label, range) in labels.into_iter().zip(bounds.windows(2)) {
            let groups = computed.next().unwrap_or_default();
            visit(Period { label, day_ms: day.start_ms, from_ms: range[0], until_ms: range[1], groups });
        }
    }
    Ok(Coverage { expired_before_ms })
}

/// Returns the labels and bounds of the periods in a part of a day.
fn divide(
    day: &Day,
    from_ms: i64,
    until_ms: i64,
    step_ms: Option<i64>,
    zone: &TimeZone,
) -> Result<(Vec<String>, Vec<i64>)> {
    let Some(step_ms) = step_ms else { return Ok((vec![day.date.clone()], vec![from_ms, until_ms])) };
    let (mut labels, mut bounds, mut time_ms) = (Vec::new(), vec![from_ms], from_ms);
    while time_ms < until_ms {
        let (label, end_ms) = calendar::period_at(time_ms, step_ms, zone)?;
        time_ms = end_ms.min(until_ms);
        labels.push(label);
        bounds.push(time_ms);
    }
    Ok((labels, bounds))
}

/// The sum of consecutive periods. Listeners can be told apart only within a day, so they are counted day by day.
#[derive(Default)]
struct Sum {
    range: Option<(i64, i64)>,
    /// Its listeners are those of the day that starts at `day_ms`.
    totals: Totals,
    day_ms: i64,
    /// The number of earlier days that had listeners.
    days: u64,
    daily_uniques: u64,
    is_estimate: bool,
}

impl Sum {
    fn add(&mut self, period: &Period, totals: Option<&Totals>) {
        if std::mem::replace(&mut self.day_ms, period.day_ms) != period.day_ms {
            self.end_day();
        }
        if let Some(totals) = totals {
            self.totals.append(totals, self.range.is_none());
        }
        self.range = Some((self.range.map_or(period.from_ms, |range| range.0), period.until_ms));
    }

    fn end_day(&mut self) {
        let (count, is_estimate) = std::mem::take(&mut self.totals.listeners).count();
        self.days += u64::from(count > 0);
        self.daily_uniques += count;
        self.is_estimate |= is_estimate;
    }

    /// A part of `whole`, such as a country, has its range and its number of days.
    fn into_row(mut self, key: String, whole: Option<&Self>) -> StatsRow {
        self.end_day();
        let ((from_ms, until_ms), days) =
            (whole.unwrap_or(&self).range.unwrap_or_default(), whole.unwrap_or(&self).days);
        // The partial days at the ends of a range count as one. A day can last 25 hours.
        let divisor = days.min(((until_ms - from_ms - HOUR_MS).max(1) as u64).div_ceil(DAY_MS as u64));
        let figures = Figures {
            unique: self.daily_uniques.div_ceil(divisor.max(1)),
            unique_estimated: self.is_estimate || (divisor == 1 && days > 1),
            unique_is_average: divisor > 1,
            ..self.totals.into_figures(until_ms - from_ms)
        };
        StatsRow { key, from_ms, until_ms, figures }
    }
}

fn check_rows(selection: &Selection, by: By) -> Result<()> {
    let (row_ms, unit) = match by {
        By::Minute => (MINUTE_MS, "minutes"),
        By::Hour => (HOUR_MS, "hours"),
        By::Day => (DAY_MS, "days"),
        _ => return Ok(()),
    };
    if (selection.until_ms - selection.from_ms) / row_ms < MAX_STATS_ROWS as i64 {
        return Ok(());
    }
    Err(Error::Invalid(format!(
        "the time range has more than {MAX_STATS_ROWS} {unit}: choose a shorter range or group by month"
    )))
}

pub(crate) fn stats(db: &Connection, selection: &Selection, by: By, zone: &TimeZone) -> Result<Stats> {
    selection.check()?;
    check_rows(selection, by)?;
    let overall = Grouping { per_mount: selection.mount.is_some(), dimension: Dimension::All };
    let detail = match by {
        By::Minute | By::Hour | By::Day | By::Month => None,
        By::Mount => Some(Grouping { per_mount: true, ..overall }),
        By::Country => Some(Grouping { dimension: Dimension::Country, ..overall }),
        By::Player => Some(Grouping { dimension: Dimension::Player, ..overall }),
    };
    let groupings: Vec<Grouping> = [overall].into_iter().chain(detail.filter(|detail| *detail != overall)).collect();
    let is_in = |grouping: Grouping, group: &Group| {
        group.dimension == grouping.dimension && group.mount.is_empty() != grouping.per_mount
    };
    let (mut rows, mut total) = (Vec::new(), Sum::default());
    let mut current: Option<(String, Sum)> = None;
    let mut groups: BTreeMap<String, Sum> = BTreeMap::new();
    let step_ms = match by {
        By::Minute => Some(MINUTE_MS),
        By::Hour => Some(HOUR_MS),
        _ => None,
    };
    let coverage = each_period(db, selection, (&groupings, step_ms), zone, |period| {
        let all = period.groups.iter().find(|group| is_in(overall, group)).map(|group| &group.totals);
        if let Some(detail) = detail {
            for group in period.groups.iter().filter(|group| is_in(detail, group)) {
                let key = if by == By::Mount { &group.mount } else { &group.value };
                // A group that first appears later has continued no session into the range.
                let sum = groups.entry(key.clone()).or_insert_with(|| Sum { range: total.range, ..Sum::default() });
                sum.add(&period, Some(&group.totals));
                sum.end_day();
            }
        } else {
            let month = period.label.rsplit_once('-').filter(|_| by == By::Month);
            let key = month.map_or(period.label.as_str(), |(month, _)| month);
            rows.extend(current.take_if(|(old, _)| old != key).map(|(old, sum)| sum.into_row(old, None)));
            current.get_or_insert_with(|| (key.to_owned(), Sum::default())).1.add(&period, all);
        }
        total.add(&period, all);
    })?;
    rows.extend(current.map(|(key, sum)| sum.into_row(key, None)));
    total.end_day();
    if detail.is_some() {
        rows.extend(groups.into_iter().map(|(key, sum)| sum.into_row(key, Some(&total))));
        rows.sort_by(|a, b| b.figures.listener_hours.total_cmp(&a.figures.listener_hours));
    }
    Ok(Stats { rows, total: total.into_row(String::new(), None).figures, coverage })
}
