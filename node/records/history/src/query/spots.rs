//! Turns the airings of inserts into messages, with the totals of each spot.

use std::{collections::BTreeMap, mem};

use autoradio_history_db::{self as db, Reader, Selection, SpotRow, SpotState, SpotsQuery};
use autoradio_machine::{
    Catalog,
    library::{Library, NamedPlaylist, Track, TrackId},
};
use autoradio_proto::admin::{HistoryCoverage, SpotAiring, SpotInfo, SpotsReply};
use autoradio_text::Tags;
use jiff::tz::TimeZone;

use super::{
    results::{LOSS_WARNINGS_MAX, ROWS_PER_MESSAGE, unsigned},
    sink::Sink,
};
use crate::{rules::coverage, storage::ORDER_WATCH_LOG};

/// The most rows of totals. They are sent in one message, which then has less than 2 MiB.
const TOTALS_MAX: usize = 4_000;
/// A time without any running node is found if it began at most this long before the range.
const OUTAGE_LOOKBACK_MS: i64 = 31 * 86_400_000;

pub(super) fn send(
    reader: &Reader,
    mut query: SpotsQuery,
    mut found: HistoryCoverage,
    (zone, catalog): (&TimeZone, &Catalog),
    sink: &Sink,
) -> db::Result<()> {
    found.warnings.extend(outage_warnings(reader, &query, zone)?);
    if let Some(name) = query.tracks.first().cloned() {
        let with_path = catalog.library.tracks.iter().filter(|(_, track)| track.has_path(&name));
        query.tracks.extend(with_path.map(|(id, _)| id.to_string()));
        query.tracks.extend(Some(Tags::clean_text(&name)).filter(|title| !title.is_empty()));
        query.other_playlists = playlists_without(&catalog.library, &query.tracks, query.now_ms.unsigned_abs());
    }
    let (mut reply, mut totals) = (SpotsReply { coverage: Some(found), ..SpotsReply::default() }, Totals::default());
    reader.spots(&query, |row| {
        totals.add(&row)?;
        reply.airings.push(airing(row));
        if reply.airings.len() == ROWS_PER_MESSAGE {
            sink.send(&mem::take(&mut reply))?;
        }
        Ok(())
    })?;
    reply.spots = totals.0.into_values().collect();
    Ok(sink.send(&reply)?)
}

/// The playlists that have none of the tracks with these ids or titles, also not in their steps.
fn playlists_without(library: &Library, tracks: &[String], now_ms: u64) -> Vec<String> {
    let tracks = Vec::from_iter(tracks.iter().map(|name| name.to_lowercase()));
    let is_wanted = |(id, track): &(TrackId, &Track)| {
        tracks.contains(&id.to_string()) || tracks.contains(&track.tags.to_title("").text().to_lowercase())
    };
    let inserts = library.playlists.iter().filter(|(_, playlist)| playlist.is_insert());
    let all = BTreeMap::from_iter(inserts.flat_map(|(name, playlist)| library.with_steps((name, playlist))));
    let has_track = |(_, step): NamedPlaylist<'_>| library.members(step, now_ms).iter().any(is_wanted);
    all.into_iter()
        .filter(|named| !library.with_steps(*named).any(has_track))
        .map(|(name, _)| name.to_string())
        .collect()
}

fn outage_warnings(reader: &Reader, query: &SpotsQuery, zone: &TimeZone) -> db::Result<Vec<String>> {
    let Selection { from_ms, until_ms, .. } = query.selection;
    let watched = reader.sources(&Selection {
        mount: Some(ORDER_WATCH_LOG.into()),
        from_ms: (from_ms - OUTAGE_LOOKBACK_MS).max(0),
        until_ms: (until_ms + OUTAGE_LOOKBACK_MS).min(query.now_ms),
    })?;
    let gaps = watched.iter().zip(watched.iter().skip(1)).map(|(before, after)| before.end_ms..after.start_ms);
    let gaps = gaps.filter(|gap| gap.start.max(from_ms) < gap.end.min(until_ms)).take(LOSS_WARNINGS_MAX);
    Ok(gaps.map(|gap| coverage::unwatched(gap.start, gap.end, zone)).collect())
}

fn airing(SpotRow { start_ms, length_ms, state, insert, listeners }: SpotRow) -> SpotAiring {
    let (state, reason) = match state {
        SpotState::Aired => ("aired", String::new()),
        SpotState::Cut(reason) => ("cut", reason),
        SpotState::Missed(reason) => ("missed", reason),
    };
    SpotAiring {
        time_ms: unsigned(start_ms),
        due_ms: insert.due_ms.map(unsigned),
        state: state.into(),
        reason,
        playlist: insert.playlist,
        clock: insert.clock,
        track: insert.track,
        title: insert.title,
        length_ms: unsigned(length_ms),
        listeners,
        recording: String::new(),
    }
}

/// By playlist and track.
#[derive(Default)]
struct Totals(BTreeMap<(String, String), SpotInfo>);

impl Totals {
    fn add(&mut self, row: &SpotRow) -> db::Result<()> {
        let (playlist, track) = (row.insert.playlist.clone(), row.insert.track.clone());
        let key = (playlist.clone(), track.clone());
        let total = self.0.entry(key).or_insert(SpotInfo { playlist, track, ..SpotInfo::default() });
        // A fetched track changes its title, so the row has the latest.
        total.title.clone_from(&row.insert.title);
        total.listeners += row.listeners.unwrap_or(0);
        match row.state {
            SpotState::Aired => total.aired += 1,
            SpotState::Cut(_) => total.cut += 1,
            SpotState::Missed(_) => total.missed += 1,
        }
        if self.0.len() > TOTALS_MAX {
            let message =
                format!("the time range has more than {TOTALS_MAX} spots: choose a shorter one, or one playlist");
            return Err(db::Error::Invalid(message));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use autoradio_history_db::Insert;

    use super::*;

    fn row(track: &str, state: SpotState, listeners: Option<u64>) -> SpotRow {
        let insert = Insert { playlist: "spots".into(), track: track.into(), ..Insert::default() };
        SpotRow { start_ms: 0, length_ms: 0, state, insert, listeners }
    }

    #[test]
    fn each_track_has_a_total_and_missed_airings_have_their_own() {
        let mut totals = Totals::default();
        for row in [
            row("a", SpotState::Aired, Some(3)),
            row("", SpotState::Missed(String::new()), None),
            row("a", SpotState::Cut(String::new()), Some(2)),
        ] {
            totals.add(&row).unwrap();
        }
        let counts: Vec<_> = totals.0.values().map(|it| (it.aired, it.cut, it.missed, it.listeners)).collect();
        assert_eq!(counts, [(0, 0, 1, 0), (1, 1, 0, 5)]);
        assert!((0..TOTALS_MAX).try_for_each(|id| totals.add(&row(&id.to_string(), SpotState::Aired, None))).is_err());
    }
}
