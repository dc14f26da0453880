//! Adds the plays of episodes to statistics. This module does no IO.

use std::{cmp::Reverse, collections::BTreeMap};

use autoradio_history_db::{By, EpisodePlays};
use autoradio_machine::{Catalog, MountName, library::BroadcastKey};
use autoradio_proto::admin::StatsRow;

/// Sets the plays in the rows of days, months and mounts. A mount without live listeners gets a row like `empty`.
pub(super) fn add_to(rows: &mut Vec<StatsRow>, by: By, plays: &EpisodePlays, empty: &StatsRow) {
    let mut sums: BTreeMap<&str, u64> = BTreeMap::new();
    let mut add = |key, count: &u64| *sums.entry(key).or_default() += count;
    match by {
        By::Day => plays.by_day.iter().for_each(|(day, count)| add(day.as_str(), count)),
        By::Month => {
            plays.by_day.iter().for_each(|(day, count)| add(day.rsplit_once('-').map_or("", |it| it.0), count))
        }
        By::Mount => plays.by_episode.iter().for_each(|((mount, _), count)| add(mount.as_str(), count)),
        By::Minute | By::Hour | By::Country | By::Player => return,
    }
    rows.iter_mut().for_each(|row| row.episode_plays = Some(sums.remove(row.key.as_str()).unwrap_or(0)));
    let others = sums.into_iter();
    rows.extend(others.map(|(key, count)| StatsRow {
        key: key.to_owned(),
        episode_plays: Some(count),
        ..empty.clone()
    }));
}

/// One row like `empty` for each episode, the most played first.
pub(super) fn rows(plays: &EpisodePlays, catalog: &Catalog, empty: &StatsRow) -> Vec<StatsRow> {
    let row = |((mount, episode), count): (&(String, String), &u64)| {
        let (show_id, episode_id) = episode.split_once('/').unwrap_or_default();
        StatsRow {
            key: name(catalog, mount, show_id, episode_id).unwrap_or_else(|| episode.clone()),
            episode_plays: Some(*count),
            mount: Some(mount.clone()),
            show_id: Some(show_id.to_owned()),
            episode_id: Some(episode_id.to_owned()),
            ..empty.clone()
        }
    };
    let mut rows: Vec<_> = plays.by_episode.iter().map(row).collect();
    rows.sort_by_key(|row| Reverse(row.episode_plays));
    rows
}

/// `None` if the show was deleted. An episode that was deleted has its default title.
fn name(catalog: &Catalog, mount: &str, show_id: &str, episode_id: &str) -> Option<String> {
    let (mount, start) = (MountName::parse(mount).ok()?, BroadcastKey::start_of(episode_id)?);
    let show = catalog.mounts.get(&mount)?.show(show_id.parse().ok()?)?;
    Some(match catalog.episode(&mount, show.id, start) {
        Some((key, episode)) if episode.title.is_empty() => episode.title_in(show, &key),
        Some((_, episode)) => format!("{}: {}", show.name, episode.title),
        None => format!("{}, {}", show.name, start.date()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plays_are_summed_by_month_and_by_mount() {
        let by_day = [("2026-12-30", 1), ("2026-12-31", 2), ("2027-01-01", 4)].map(|(day, count)| (day.into(), count));
        let by_episode = [("/a", "1/x", 3), ("/b", "2/x", 4)].map(|(mount, id, n)| ((mount.into(), id.into()), n));
        let plays = EpisodePlays { by_day: by_day.into(), by_episode: by_episode.into(), ..EpisodePlays::default() };
        let counted = |by, keys: &[&str]| {
            let mut rows = keys.iter().map(|key| StatsRow { key: (*key).into(), ..StatsRow::default() }).collect();
            add_to(&mut rows, by, &plays, &StatsRow::default());
            Vec::from_iter(rows.iter().map(|row| row.episode_plays))
        };
        assert_eq!(counted(By::Month, &["2026-11", "2026-12", "2027-01"]), [0, 3, 4].map(Some));
        assert_eq!(counted(By::Mount, &["/c", "/b"]), [0, 4, 3].map(Some));
        assert_eq!(counted(By::Country, &["DE"]), [None]);
        let rows = rows(&plays, &Catalog::default(), &StatsRow::default());
        assert_eq!(Vec::from_iter(rows.iter().map(|row| row.key.as_str())), ["2/x", "1/x"]);
    }
}
