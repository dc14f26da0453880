//! Counts the plays of episodes. A listener counts once for each episode and local day, however many requests they
//! send and whichever nodes serve them.

use jiff::tz::TimeZone;
use rusqlite::Connection;

use super::stats;
use crate::{
    error::Result,
    query::{EpisodePlays, Selection},
    rules::totals::Grouping,
};

pub(crate) fn plays(db: &Connection, selection: &Selection, zone: &TimeZone) -> Result<EpisodePlays> {
    selection.check()?;
    let mut plays = EpisodePlays::default();
    let coverage = stats::each_period(db, selection, (&[Grouping::EPISODES], None), zone, |period| {
        for mut group in period.groups {
            let (count, _) = group.totals.listeners.count();
            *plays.by_day.entry(period.label.clone()).or_default() += count;
            *plays.by_episode.entry((group.mount, group.value)).or_default() += count;
        }
    })?;
    Ok(EpisodePlays { coverage, ..plays })
}
