//! Combines a mount's source sessions with the witnesses' notes into stretches that cover a period without gaps.

use std::ops::Range;

use crate::{
    day_log::{AirTime, AlertRow, MAX_ENTRY_NAMES, OnAir, Stretch},
    record::Source,
};

/// A gap of up to this length is a hand-over between sources. The players' buffers cover it.
const HAND_OVER_MS_MAX: i64 = 2_000;
/// A shorter gap is within the error with which two nodes date the same frames.
const GAP_MS_MIN: i64 = 500;
/// The time in which playlists or a standby source follow a silent source that has left the air.
const TAKEOVER_MS_MAX: i64 = 1_000;
/// A mount's playlists, relay or transcoder may need this long to start, which is no outage.
pub(crate) const START_UP_MS: i64 = 10_000;
/// Witnesses notice a loss of audio within this time after the last record of its source.
const NOTICED_WITHIN_MS: i64 = 10_000;
/// A witness's note can outlast its state by this time.
const NOTE_LAG_MS: i64 = 3_000;
/// The number of latest parts that a new part is compared with.
const RECENT: usize = 8;
const UNOBSERVED: &str = "no server was running, or none kept records";
const ALL_DOWN: &str = "all servers were down";
const DELETED: &str = "the mount was deleted";
/// A node's last heartbeat is at most this long after its last note, because its shutdown takes no longer.
const SHUTDOWN_MS_MAX: i64 = 15_000;
const RECORDS_MISSING: &str = "the records of the server that had the source are missing";
const SILENT_FALLBACK: &str = "the fallback is silence";

/// A source session or a note. A note has its kind in `kind`, its text in `agent`, and its show in `dj`.
pub(crate) type Part = (Range<i64>, Source);

/// Adds a part, or extends an equal one that another node has recorded. Parts must arrive in order of start time.
pub(crate) fn add_part(parts: &mut Vec<Part>, (period, source): Part) {
    let mut recent = parts.iter_mut().rev().take(RECENT);
    match recent.find(|(known, other)| known.end >= period.start && *other == source) {
        Some((known, _)) => known.end = known.end.max(period.end),
        None => parts.push((period, source)),
    }
}

/// A mount's state in a note. If witnesses disagree, the greater state wins: one that sees audio has the better view.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Noted {
    Idle,
    Outage,
    OnAir,
    SilentSource,
}

fn noted(note: &Source) -> Option<Noted> {
    match note.kind.as_str() {
        "idle" => Some(Noted::Idle),
        "outage" => Some(Noted::Outage),
        "on-air" => Some(Noted::OnAir),
        "silent-source" => Some(Noted::SilentSource),
        _ => None,
    }
}

pub(crate) fn audio_of(source: &Source) -> (OnAir, &str) {
    match source.kind.as_str() {
        "playout" => (OnAir::Playlist, ""),
        "dj" => (OnAir::Dj, &source.dj),
        "relay" => (OnAir::Relay, ""),
        "transcoder" => (OnAir::Transcoder, &source.agent),
        "fallback" if source.agent == "silence" => (OnAir::Silence, ""),
        "fallback" => (OnAir::Fallback, &source.agent),
        _ => (OnAir::Encoder, ""),
    }
}

pub(super) fn is_live(on_air: OnAir) -> bool {
    matches!(on_air, OnAir::Dj | OnAir::Encoder | OnAir::Relay | OnAir::Transcoder)
}

/// Walks through parts in order of time.
struct Cursor<'a> {
    later: &'a [Part],
    current: Vec<&'a Part>,
}

impl<'a> Cursor<'a> {
    /// The parts that contain a time, oldest first. The times must not decrease.
    fn at(&mut self, time_ms: i64) -> impl Iterator<Item = &'a Source> {
        let (begun, later) = self.later.split_at(self.later.partition_point(|(period, _)| period.start <= time_ms));
        self.later = later;
        self.current.extend(begun);
        self.current.retain(|(period, _)| period.end > time_ms);
        self.current.iter().copied().map(|(_, source)| source)
    }
}

/// Describes a period in which no record begins or ends.
fn describe(period: Range<i64>, source: Option<&Source>, note: Option<&Source>) -> Stretch {
    let (state, text) = (note.and_then(noted), note.map_or("", |note| note.agent.as_str()));
    let is_lasting = period.end - period.start > NOTE_LAG_MS;
    let (on_air, name, cause) = match (source.map(audio_of), state) {
        (Some((on_air, _)), Some(Noted::SilentSource)) if is_live(on_air) => (OnAir::Silence, "", text),
        (Some((OnAir::Silence, _)) | None, Some(Noted::Idle)) => (OnAir::Idle, "", text),
        (Some((OnAir::Silence, _)), None) => (OnAir::Silence, "", SILENT_FALLBACK),
        (Some((OnAir::Silence, _)), _) | (None, Some(Noted::SilentSource)) => (OnAir::Silence, "", text),
        (Some((OnAir::Fallback, name)), Some(Noted::OnAir)) => (OnAir::Fallback, name, text),
        (Some((OnAir::Playlist, _)), Some(Noted::OnAir)) if is_lasting => (OnAir::Playlist, "", text),
        (Some((on_air, name)), _) => (on_air, name, ""),
        (None, Some(Noted::Outage)) => (OnAir::OffAir, "", text),
        (None, Some(Noted::OnAir)) => (OnAir::Unknown, "", RECORDS_MISSING),
        (None, None) => (OnAir::Unknown, "", UNOBSERVED),
    };
    Stretch {
        period,
        on_air,
        name: name.to_owned(),
        show: note.map(|note| note.dj.clone()).unwrap_or_default(),
        causes: (!cause.is_empty()).then(|| cause.to_owned()).into_iter().collect(),
        playlists: Vec::new(),
        titles: 0,
        began_earlier: false,
        continues: false,
    }
}

pub(super) fn add_name(names: &mut Vec<String>, name: &str) {
    if !name.is_empty() && names.len() < MAX_ENTRY_NAMES && names.iter().all(|known| known != name) {
        names.push(name.to_owned());
    }
}

fn is_unexplained(stretch: &Stretch) -> bool {
    stretch.on_air == OnAir::Unknown && stretch.causes.iter().all(|cause| cause == RECORDS_MISSING)
}

fn length_ms(stretch: &Stretch) -> i64 {
    stretch.period.end - stretch.period.start
}

fn has_same_audio(a: &Stretch, b: &Stretch) -> bool {
    (a.on_air, &a.name) == (b.on_air, &b.name)
}

/// Extends a stretch by the one that follows it. The longer of the two gives the kind.
fn join(last: &mut Stretch, next: Stretch) {
    if length_ms(&next) > length_ms(last) {
        last.on_air = next.on_air;
    }
    if last.show.is_empty() && !last.on_air.has_audio() {
        last.show = next.show;
    }
    last.period.end = next.period.end;
    next.causes.iter().for_each(|cause| add_name(&mut last.causes, cause));
}

/// Appends a stretch, or joins it to the last one. A time without audio stays one stretch across shows and causes.
fn append(all: &mut Vec<Stretch>, next: Stretch) {
    let is_continued = |last: &&mut Stretch| {
        has_same_audio(last, &next)
            && (last.show == next.show || !last.on_air.has_audio())
            && is_unexplained(last) == is_unexplained(&next)
    };
    match all.last_mut().filter(is_continued) {
        Some(last) => join(last, next),
        None => all.push(next),
    }
}

/// Explains the times without any record. They begin with the mount's deletion, or with the end of the last witness.
fn explain_unobserved(stretches: &mut [Stretch], notes: &[Part], stops_ms: &[i64]) {
    for at in 1..stretches.len().saturating_sub(1) {
        let was_due = stretches[at - 1].on_air != OnAir::Idle;
        let stretch = &mut stretches[at];
        if stretch.on_air != OnAir::Unknown || stretch.causes.iter().all(|cause| cause != UNOBSERVED) {
            continue;
        }
        let is_near = |time_ms: &i64| (time_ms - stretch.period.start).abs() <= SHUTDOWN_MS_MAX;
        let (on_air, cause) = if notes.iter().any(|(period, note)| note.kind == "deleted" && is_near(&period.start)) {
            (OnAir::Idle, DELETED)
        } else if stops_ms.iter().any(is_near) {
            (if was_due { OnAir::OffAir } else { OnAir::Idle }, ALL_DOWN)
        } else {
            continue;
        };
        stretch.on_air = on_air;
        stretch.causes = vec![cause.to_owned()];
    }
}

/// Assigns the moments in which a source had stopped, but the witnesses had not noticed that yet.
fn settle_gaps(stretches: Vec<Stretch>) -> Vec<Stretch> {
    let (mut all, mut rest) = (Vec::<Stretch>::new(), stretches.into_iter().peekable());
    while let Some(stretch) = rest.next() {
        // After a mount's first, short broadcast, the witnesses need a moment to learn that audio is due.
        let is_late_note = stretch.on_air == OnAir::Idle
            && length_ms(&stretch) <= NOTE_LAG_MS
            && all.last().is_some_and(|last| last.on_air.has_audio());
        if let Some(next) = rest.peek_mut().filter(|next| is_late_note && next.on_air.is_outage()) {
            next.period.start = stretch.period.start;
            continue;
        }
        // A silent source's session lasts until its replacement starts, a moment after the silence has ended.
        let is_replaced = rest.peek().is_some_and(|next| next.on_air.has_audio() && !has_same_audio(&stretch, next));
        if is_live(stretch.on_air)
            && is_replaced
            && length_ms(&stretch) <= TAKEOVER_MS_MAX
            && let Some(last) = all.last_mut().filter(|last| last.on_air == OnAir::Silence)
        {
            last.period.end = stretch.period.end;
            continue;
        }
        if is_unexplained(&stretch) {
            let is_noticed = |next: &&mut Stretch| next.on_air.is_outage() || next.on_air == OnAir::Idle;
            if let Some(next) = rest.peek_mut().filter(is_noticed).filter(|_| length_ms(&stretch) <= NOTICED_WITHIN_MS)
            {
                next.period.start = stretch.period.start;
                continue;
            }
            if let Some(last) = all.last_mut().filter(|_| length_ms(&stretch) <= HAND_OVER_MS_MAX) {
                last.period.end = stretch.period.end;
                continue;
            }
        }
        append(&mut all, stretch);
    }
    all
}

/// Whether listeners could not notice an outage, given the audio before and after it. `is_audible` is set if they
/// received silence during a part of it, or if their buffers were already empty.
fn is_unnoticeable(before: OnAir, outage: &Stretch, is_audible: bool, after: OnAir) -> bool {
    let length_ms = length_ms(outage);
    match (before, after) {
        (OnAir::Unknown, _) | (_, OnAir::Unknown) => false,
        (OnAir::Idle, OnAir::Playlist | OnAir::Relay | OnAir::Transcoder) => length_ms <= START_UP_MS,
        // The witnesses note the start and the end of a show a moment later than its source.
        (OnAir::Idle, _) | (_, OnAir::Idle) => length_ms <= NOTE_LAG_MS,
        _ => length_ms < GAP_MS_MIN || (!is_audible && length_ms <= HAND_OVER_MS_MAX),
    }
}

/// The times for which the witnesses noted more than a brief outage. Its cause may change meanwhile.
fn stalls(notes: &[Part]) -> Vec<Range<i64>> {
    let mut all = Vec::<Range<i64>>::new();
    for (period, _) in notes.iter().filter(|(_, note)| noted(note) == Some(Noted::Outage)) {
        match all.last_mut().filter(|last| period.start <= last.end) {
            Some(last) => last.end = last.end.max(period.end),
            None => all.push(period.clone()),
        }
    }
    all.retain(|period| period.end - period.start > NOTE_LAG_MS);
    all
}

/// Gives the time of an unnoticeable outage to a neighbour.
fn settle_outages(stretches: Vec<Stretch>, notes: &[Part], outages: Outages) -> Vec<Stretch> {
    // A session that follows a stall is dated back by the listeners' buffers, so its gap is only what they did not cover.
    let stalls = stalls(notes);
    let (mut all, mut rest) = (Vec::<Stretch>::new(), stretches.into_iter().peekable());
    while let Some(mut stretch) = rest.next() {
        if stretch.on_air.is_outage() {
            let mut parts = vec![stretch.clone()];
            while let Some(part) = rest.next_if(|next| next.on_air.is_outage()) {
                parts.push(part.clone());
                join(&mut stretch, part);
            }
            let has_silence = parts.iter().any(|part| part.on_air == OnAir::Silence);
            let is_stalled = stalls.iter().any(|it| it.start <= stretch.period.end && stretch.period.start < it.end);
            if let Some((last, next)) = all.last_mut().zip(rest.peek_mut())
                && is_unnoticeable(last.on_air, &stretch, has_silence || is_stalled, next.on_air)
            {
                let boundary_ms = if next.on_air == OnAir::Idle { stretch.period.start } else { stretch.period.end };
                last.period.end = boundary_ms;
                next.period.start = boundary_ms;
                continue;
            }
            if outages == Outages::InParts {
                parts.into_iter().for_each(|part| append(&mut all, part));
                continue;
            }
        }
        append(&mut all, stretch);
    }
    all
}

/// Joins the moment between the start or end of a show's audio and the witnesses' note of it to the rest of that audio.
fn settle_shows(stretches: Vec<Stretch>) -> Vec<Stretch> {
    let mut all = Vec::<Stretch>::new();
    for next in stretches {
        let is_same_entry = |last: &&mut Stretch| {
            let is_brief = length_ms(last).min(length_ms(&next)) <= NOTE_LAG_MS;
            last.on_air.has_audio() && has_same_audio(last, &next) && (is_brief || last.show == next.show)
        };
        match all.last_mut().filter(is_same_entry) {
            Some(last) => {
                if length_ms(&next) > length_ms(last) {
                    last.show.clone_from(&next.show);
                }
                join(last, next);
            }
            None => all.push(next),
        }
    }
    all
}

/// Whether the silence and the time off air of one outage are separate stretches.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outages {
    Whole,
    InParts,
}

/// Divides a period into stretches. Both lists are in order of start time. `stops_ms` are the times at which nodes ended.
pub(crate) fn stretches(
    period: &Range<i64>,
    sources: &[Part],
    notes: &[Part],
    stops_ms: &[i64],
    outages: Outages,
) -> Vec<Stretch> {
    let edges = sources.iter().chain(notes).flat_map(|(part, _)| [part.start, part.end]).chain([period.start]);
    let mut edges: Vec<_> = edges.filter(|edge| period.contains(edge)).chain([period.end]).collect();
    edges.sort_unstable();
    edges.dedup();
    let [mut sessions, mut witnessed] = [sources, notes].map(|later| Cursor { later, current: Vec::new() });
    let mut all = Vec::new();
    for (&start_ms, &end_ms) in edges.iter().zip(edges.iter().skip(1)) {
        // Sessions overlap in a partition, where the side without the live source plays a stand-in.
        let rank = |on_air: OnAir| (is_live(on_air), on_air == OnAir::Playlist, on_air.has_audio());
        let source = sessions.at(start_ms).max_by_key(|source| rank(audio_of(source).0));
        let note = witnessed.at(start_ms).filter(|note| noted(note).is_some()).max_by_key(|note| noted(note));
        append(&mut all, describe(start_ms..end_ms, source, note));
    }
    explain_unobserved(&mut all, notes, stops_ms);
    settle_shows(settle_outages(settle_gaps(all), notes, outages))
}

/// Adds up the parts of the stretches that lie within a period.
pub(crate) fn air_time(period: Range<i64>, stretches: &[Stretch]) -> AirTime {
    let mut total = AirTime::default();
    for stretch in stretches {
        let length_ms = (stretch.period.end.min(period.end) - stretch.period.start.max(period.start)).max(0);
        match stretch.on_air {
            OnAir::Silence | OnAir::OffAir => total.outage_ms += length_ms,
            OnAir::Idle => total.idle_ms += length_ms,
            OnAir::Unknown => total.unknown_ms += length_ms,
            _ => total.on_air_ms += length_ms,
        }
        total.fallback_ms += if stretch.on_air == OnAir::Fallback { length_ms } else { 0 };
        total.outages += u32::from(stretch.on_air.is_outage() && length_ms > 0);
    }
    AirTime { period, ..total }
}

/// The incidents among the notes, oldest first. Each witness and each receiver has its own note of an incident.
pub(crate) fn alerts<'a>(notes: impl Iterator<Item = &'a Part>) -> Vec<AlertRow> {
    let mut notes: Vec<_> = notes.filter(|(_, it)| matches!(it.kind.as_str(), "alert" | "undelivered-alert")).collect();
    notes.sort_by_key(|(period, note)| (&note.agent, period.start));
    let mut rows = Vec::<AlertRow>::new();
    for (period, note) in notes {
        let is_delivered = note.kind == "alert";
        match rows.last_mut().filter(|row| row.title == note.agent && row.period.end >= period.start) {
            Some(row) => {
                row.period.end = row.period.end.max(period.end);
                row.is_delivered |= is_delivered;
            }
            None => rows.push(AlertRow { period: period.clone(), title: note.agent.clone(), is_delivered }),
        }
    }
    rows.sort_by_key(|row| row.period.start);
    rows
}
