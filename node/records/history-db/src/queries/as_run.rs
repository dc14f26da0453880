//! Reads the as-run log, one window at a time. The play log, the reports and the timeline are views of it.

use std::{
    collections::BTreeMap,
    ops::{ControlFlow, Range},
};

use rusqlite::Connection;

use super::{
    audiences::{AudienceReader, Heard},
    neighbours::Neighbours,
    plays::{MARGIN_MS, widened},
};
use crate::{
    day_log::{OnAir, notes_log},
    error::Result,
    query::{Coverage, ItemKind, MAX_SOURCE_ROWS, PlayRow, Selection},
    record::{Insert, Source, Track, WriterId},
    rules::{
        airings::Airings,
        as_run::{Item, Owner, Records},
        calendar::{DAY_MS, MINUTE_MS},
        sessions::LOOKBACK_MS,
        spots::InsertAirings,
        stretches::{self, Outages, Part},
        timeline::{Entry, MAX_GAP_MS, MAX_SKEW_MS, Play, Timeline},
    },
    tables::{days, records::Kind, scan, writers},
};

/// The number of plays that are in memory at a time. The tests use a small number, so that they cross many windows.
const WINDOW_PLAYS: usize = if cfg!(test) { 7 } else { 10_000 };

/// Selects the items of a range, and the detail that is computed for them.
#[derive(Clone, Copy)]
pub(crate) struct Listing {
    pub kinds: fn(ItemKind) -> bool,
    /// Whether it includes the song or the insert that is on air at the start of the range.
    pub with_earlier: bool,
    pub with_audience: bool,
    /// Whether a song or an insert that was interrupted is listed once for each of its periods, so that no items overlap.
    pub in_periods: bool,
    /// Whether the database has the records of every node.
    pub is_complete: bool,
}

impl Listing {
    pub(crate) const SONGS: Self = Self {
        kinds: |kind| kind == ItemKind::Song,
        with_earlier: true,
        with_audience: true,
        in_periods: false,
        is_complete: false,
    };
}

/// An item without its audience.
pub(crate) struct Logged {
    pub row: PlayRow,
    pub periods: Vec<Range<i64>>,
    /// For a song, the writer and the end of its first part.
    pub first_part: Option<(WriterId, i64)>,
    /// For untitled audio, the DJ.
    pub dj: String,
}

#[derive(Default)]
struct MountRecords {
    sources: Vec<Part>,
    notes: Vec<Part>,
    plays: Vec<Entry<Play>>,
    inserts: InsertAirings,
}

/// The times at which the nodes' processes have ended. They prove nothing unless the records are complete.
pub(super) fn stops_ms(db: &Connection, is_complete: bool) -> Result<Vec<i64>> {
    Ok(if is_complete { writers::all(db)?.iter().map(|writer| writer.heartbeat_ms).collect() } else { Vec::new() })
}

/// Passes the items to `visit` in order of start time. Those other than songs and inserts are cut to the range, and
/// divided at the end of each window.
pub(crate) fn each_item(
    db: &Connection,
    selection: &Selection,
    listing: Listing,
    mut visit: impl FnMut(Logged) -> Result<()>,
) -> Result<Coverage> {
    selection.check()?;
    let (unrecorded, stops_ms) = (days::Unrecorded::read(db)?, stops_ms(db, listing.is_complete)?);
    let (mut from_ms, mut reader) = (selection.from_ms, AudienceReader::default());
    // The first time after `from_ms` at which a record can begin.
    let mut resumed_ms = from_ms;
    let neighbours = match selection.mount.as_ref().filter(|_| listing.in_periods) {
        Some(mount) => [Neighbours::read(db, mount, selection)?, Neighbours::read(db, &notes_log(mount), selection)?],
        None => Default::default(),
    };
    while resumed_ms < selection.until_ms {
        // The last 24 hours, with the present moment, are one window.
        let is_last = selection.until_ms - resumed_ms <= DAY_MS + MINUTE_MS;
        let until_ms = if is_last { selection.until_ms } else { resumed_ms + DAY_MS };
        let day = Selection { from_ms, until_ms, ..selection.clone() };
        let with_earlier = listing.with_earlier && from_ms == selection.from_ms;
        let bordering = neighbours.each_ref().map(|it| it.of_window(&day, selection));
        let (mut items, until_ms) = read_window(db, &day, bordering, Listing { with_earlier, ..listing }, &stops_ms)?;
        // The time without records is an item too, so the next window starts where the items end.
        from_ms = items.iter().map(|item| item.row.end_ms.min(until_ms)).fold(from_ms, i64::max);
        items.retain(|item| (listing.kinds)(item.row.kind));
        let counted = items.iter().filter(|_| listing.with_audience);
        let heard = Vec::from_iter(counted.map(|item| Heard { mount: &item.row.mount, periods: &item.periods }));
        for (index, audience) in reader.count(db, &widened(&day), &unrecorded, &heard)? {
            // A first burst is dated back by its length, but has no audio from a time off air.
            let is_unheard = items[index].row.kind == ItemKind::OffAir && audience.listened_ms == 0;
            items[index].row.audience = Some(if is_unheard { Default::default() } else { audience });
        }
        items.into_iter().try_for_each(&mut visit)?;
        let firsts =
            [scan::first_ms(db, Kind::Play, until_ms - 1)?, scan::first_ms(db, Kind::Source, until_ms - MARGIN_MS)?];
        resumed_ms = firsts.into_iter().flatten().min().map_or(i64::MAX, |next_ms| next_ms.max(until_ms));
        if neighbours.iter().any(Neighbours::has_later) {
            resumed_ms = resumed_ms.min(until_ms.max(selection.until_ms - 1));
        }
    }
    Ok(Coverage { expired_before_ms: unrecorded.end_within(selection.from_ms, selection.until_ms) })
}

/// Returns the first items of the range, and the time before which all have been returned.
fn read_window(
    db: &Connection,
    range: &Selection,
    [sessions, notes]: [Neighbours; 2],
    listing: Listing,
    stops_ms: &[i64],
) -> Result<(Vec<Logged>, i64)> {
    let Listing { with_earlier, in_periods, .. } = listing;
    let from_ms = range.from_ms - if with_earlier { MARGIN_MS } else { LOOKBACK_MS };
    let (scanned, mut mounts) = (Selection { from_ms, ..widened(range) }, BTreeMap::<String, MountRecords>::new());
    let airings = read_sources(db, &scanned, &mut mounts)?;
    if let Some(mount) = &range.mount {
        let own = mounts.entry(mount.clone()).or_default();
        sessions.add_to(&mut own.sources);
        notes.add_to(&mut own.notes);
    }
    let (plays, until_ms) = read_plays(db, range, &scanned, &airings)?;
    let last_ms = plays.iter().map(|play| play.end_ms).fold(until_ms, i64::max).min(scanned.until_ms);
    for play in plays {
        mounts.entry(play.mount.clone()).or_default().plays.push(play);
    }
    scan::parts(db, &Selection { until_ms: last_ms + MAX_GAP_MS, ..scanned }, |part: Entry<Insert>| {
        mounts.entry(part.mount.clone()).or_default().inserts.push(part);
        Ok(ControlFlow::Continue(()))
    })?;
    let (window, mut all) = (range.from_ms..until_ms, Vec::new());
    for (mount, MountRecords { sources, notes, plays, inserts }) in mounts {
        // A deletion's note only marks a moment.
        let lasting = notes.iter().filter(|(_, note)| note.kind != "deleted");
        let periods = sources.iter().chain(lasting).map(|(period, _)| period.clone());
        let periods = periods.chain(plays.iter().map(|play| play.start_ms..play.end_ms));
        let Some(span) = periods.reduce(|a, b| a.start.min(b.start)..a.end.max(b.end)) else { continue };
        let stretches = stretches::stretches(&span, &sources, &notes, stops_ms, Outages::InParts);
        let records = Records { stretches: &stretches, plays: &plays, inserts: &inserts.all };
        let items = if in_periods { records.periods() } else { records.items() };
        let items = items.into_iter().filter_map(|item| within(item, &window, with_earlier));
        all.extend(items.map(|item| describe(&mount, &records, item)));
    }
    all.sort_by_key(|item| item.row.start_ms);
    Ok((all, until_ms))
}

/// Adds the source sessions and the notes to their mounts. Of too many sessions, the result has only the first ones.
fn read_sources(db: &Connection, range: &Selection, mounts: &mut BTreeMap<String, MountRecords>) -> Result<Airings> {
    let (mut airings, mut count, prefix) = (Airings::default(), 0, notes_log(""));
    let mut add = |part: Entry<(Source, Option<u64>)>| {
        let new = (part.start_ms..part.end_ms, part.subject.0.clone());
        if let Some(mount) = part.mount.strip_prefix(&prefix).filter(|mount| !mount.is_empty()) {
            stretches::add_part(&mut mounts.entry(mount.to_owned()).or_default().notes, new);
        } else if part.mount.starts_with('/') {
            stretches::add_part(&mut mounts.entry(part.mount.clone()).or_default().sources, new);
            count = if count < MAX_SOURCE_ROWS { airings.push(part) } else { count };
        }
        Ok(ControlFlow::Continue(()))
    };
    scan::parts(db, range, &mut add)?;
    if let Some(mount) = &range.mount {
        scan::parts(db, &Selection { mount: Some(notes_log(mount)), ..range.clone() }, &mut add)?;
    }
    Ok(airings)
}

/// Returns the first plays that start in the range with those around them, and the time before which none is missing.
fn read_plays(
    db: &Connection,
    range: &Selection,
    scanned: &Selection,
    airings: &Airings,
) -> Result<(Vec<Entry<Play>>, i64)> {
    let Selection { from_ms, mut until_ms, .. } = *range;
    let (mut timeline, mut count, mut last_end_ms) = (Timeline::new(), 0, from_ms);
    scan::parts(db, scanned, |part: Entry<Play>| {
        if part.start_ms >= (until_ms + MAX_SKEW_MS).max(last_end_ms + MAX_GAP_MS + 1) {
            return Ok(ControlFlow::Break(()));
        }
        if (from_ms..until_ms).contains(&part.start_ms) {
            count += 1;
            if count == WINDOW_PLAYS {
                until_ms = part.start_ms + 1;
            }
        }
        if (part.start_ms < until_ms + MAX_SKEW_MS || timeline.can_change_before(&part, until_ms))
            && let Some(play) =
                timeline.push(Entry { airing: airings.of(&part), ..part }).filter(|play| play.start_ms < until_ms)
        {
            last_end_ms = last_end_ms.max(play.end_ms);
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok((timeline.finish(), until_ms))
}

fn within(item: Item, window: &Range<i64>, with_earlier: bool) -> Option<Item> {
    let (start_ms, end_ms) = (item.periods.first()?.start, item.periods.last()?.end);
    let inside = Some(start_ms.max(window.start)..end_ms.min(window.end)).filter(|inside| !inside.is_empty())?;
    match item.owner {
        Owner::Stretch(_) => Some(Item { periods: vec![inside], ..item }),
        _ => (with_earlier || window.contains(&start_ms)).then_some(item),
    }
}

fn describe(mount: &str, records: &Records<'_>, Item { owner, periods }: Item) -> Logged {
    let mut row = PlayRow {
        mount: mount.to_owned(),
        kind: ItemKind::Song,
        start_ms: periods.first().map_or(0, |first| first.start),
        end_ms: periods.last().map_or(0, |last| last.end),
        length_ms: periods.iter().map(|period| period.end - period.start).sum(),
        open: false,
        track: Track::default(),
        playlist: String::new(),
        cause: String::new(),
        audience: None,
    };
    let (mut first_part, mut dj) = (None, String::new());
    match owner {
        Owner::Play(index) => {
            let play = &records.plays[index];
            row.open = play.open && play.end_ms == row.end_ms;
            row.track = play.subject.track.clone();
            row.playlist.clone_from(&play.subject.playlist);
            first_part = Some(play.first_part);
        }
        Owner::Insert(index) => {
            let insert = &records.inserts[index].insert;
            row.kind = ItemKind::Insert;
            row.track.text.clone_from(&insert.title);
            row.playlist.clone_from(&insert.playlist);
        }
        Owner::Stretch(index) => {
            let stretch = &records.stretches[index];
            if stretch.on_air == OnAir::Dj {
                dj.clone_from(&stretch.name);
            }
            row.cause = stretch.causes.join("; ");
            row.kind = match stretch.on_air {
                OnAir::Playlist | OnAir::Dj | OnAir::Encoder | OnAir::Relay | OnAir::Transcoder => ItemKind::Untitled,
                OnAir::Fallback => ItemKind::Fallback,
                OnAir::Silence => ItemKind::Silence,
                OnAir::OffAir | OnAir::Idle => ItemKind::OffAir,
                OnAir::Unknown => ItemKind::Unknown,
            };
        }
    }
    Logged { row, periods, first_part, dj }
}
