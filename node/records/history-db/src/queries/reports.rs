//! The royalty reports. `docs/reference/records.md` defines their figures.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{BufWriter, Write},
};

use csv::ByteRecord;
use jiff::tz::TimeZone;
use rusqlite::Connection;

use super::{
    as_run::{self, Listing},
    listening, plays, stats,
};
use crate::{
    error::{Error, Result},
    query::{
        Audience, IncompletePlay, ItemKind, MAX_INCOMPLETE_ROWS, MAX_REPORT_TRACKS, PlayRow, ReportKind, ReportRequest,
        ReportSummary, Selection,
    },
    record::Track,
    rules::{
        calendar::{self, HOUR_MS},
        text::{soundexchange_ascii, soundexchange_text, spreadsheet_text},
        totals::{Dimension, Grouping},
    },
};

const SOUNDEXCHANGE_HEADER: [&str; 8] = [
    "NAME_OF_SERVICE",
    "TRANSMISSION_CATEGORY",
    "FEATURED_ARTIST",
    "SOUND_RECORDING_TITLE",
    "ISRC",
    "ALBUM_TITLE",
    "MARKETING_LABEL",
    "ACTUAL_TOTAL_PERFORMANCES",
];
/// The further columns of the form with aggregate tuning hours.
const TUNING_HOURS_HEADER: [&str; 3] = ["AGGREGATE_TUNING_HOURS", "CHANNEL_OR_PROGRAM_NAME", "PLAY_FREQUENCY"];
const PPL_HEADER: [&str; 7] = [
    "mount",
    "country",
    "listener_hours",
    "percent_of_listener_hours",
    "average_tracks_per_hour",
    "performances",
    "untitled_hours",
];
/// The title under which a report lists audio that had none.
const UNTITLED: &str = "(untitled audio)";
/// A source that has just connected may need this long to send its title.
const FIRST_TITLE_MS: i64 = 3_000;
const PLAYS_HEADER: [&str; 12] = [
    "mount",
    "start",
    "length_s",
    "artist",
    "title",
    "album",
    "label",
    "isrc",
    "missing",
    "listeners",
    "unique_listeners",
    "listener_hours",
];

/// The figures of one row of a SoundExchange report.
#[derive(Default)]
struct Usage {
    plays: u64,
    /// `None` if the sessions of all its plays are deleted.
    performances: Option<u64>,
}

impl Usage {
    fn performances(&self) -> String {
        self.performances.map_or_else(String::new, |count| count.to_string())
    }
}

/// A mount's time on air.
#[derive(Clone, Copy, Default)]
struct Aired {
    plays: u64,
    /// The time of songs, inserts and silence.
    known_ms: u64,
    untitled_ms: u64,
}

struct Report<'a> {
    db: &'a Connection,
    request: &'a ReportRequest,
    zone: &'a TimeZone,
}

pub(crate) fn report(
    db: &Connection,
    request: &ReportRequest,
    zone: &TimeZone,
    output: &mut dyn Write,
) -> Result<ReportSummary> {
    request.selection.check()?;
    let report = Report { db, request, zone };
    let summary = match request.kind {
        ReportKind::SoundExchange => report.soundexchange(output)?,
        ReportKind::SoundExchangeAth => report.soundexchange_ath(output)?,
        ReportKind::Ppl => report.ppl(output)?,
        ReportKind::Plays => report.plays(output)?,
    };
    Ok(ReportSummary { file_name: report.file_name()?, ..summary })
}

fn missing_fields(track: &Track, kind: ReportKind) -> Vec<String> {
    let lacks = |text: &str| text.trim().is_empty();
    let unidentified = lacks(&track.isrc) && (lacks(&track.album) || lacks(&track.label));
    let checks = [
        ("artist", lacks(&track.artist)),
        ("title", lacks(&track.title)),
        (
            "ISRC or album and label",
            unidentified && matches!(kind, ReportKind::SoundExchange | ReportKind::SoundExchangeAth),
        ),
    ];
    checks.into_iter().filter(|(_, missing)| *missing).map(|(field, _)| field.to_owned()).collect()
}

/// The fields that identify a recording in a SoundExchange report.
fn recording_fields(track: &Track, field: fn(&str) -> String) -> String {
    [&track.artist, &track.title, &track.isrc, &track.album, &track.label].map(|text| field(text)).join("|")
}

fn check_tracks(count: usize) -> Result<()> {
    if count > MAX_REPORT_TRACKS {
        return Err(Error::Invalid(format!(
            "more than {MAX_REPORT_TRACKS} different tracks: report one mount at a time"
        )));
    }
    Ok(())
}

fn country_label(code: &str) -> String {
    if code.is_empty() { "unknown".to_owned() } else { spreadsheet_text(code).into_owned() }
}

fn hours(time_ms: u64) -> f64 {
    time_ms as f64 / HOUR_MS as f64
}

impl Report<'_> {
    fn file_name(&self) -> Result<String> {
        let ReportRequest { kind, selection, service, category, .. } = self.request;
        let first = calendar::date_at(selection.from_ms, self.zone)?;
        let last = calendar::date_at(selection.from_ms.max(selection.until_ms - 1), self.zone)?;
        Ok(match kind {
            ReportKind::SoundExchange => {
                let service: String = service.chars().filter(char::is_ascii_alphanumeric).take(100).collect();
                let (first, last) = (first.strftime("%d%m%Y"), last.strftime("%d%m%Y"));
                format!(
                    "{service}{first}-{last}_{category}.txt",
                    service = service.to_uppercase(),
                    category = category.to_ascii_uppercase()
                )
            }
            ReportKind::SoundExchangeAth => {
                let service: String =
                    soundexchange_ascii(service).chars().filter(char::is_ascii_alphanumeric).take(100).collect();
                format!("{service}{}-{}.txt", first.strftime("%Y%m%d"), last.strftime("%Y%m%d"))
            }
            ReportKind::Ppl => format!("ppl_{first}_{last}.csv"),
            ReportKind::Plays => format!("plays_{first}_{last}.csv"),
        })
    }

    /// Passes each song and each untitled item to `visit`, and lists the songs that lack required fields.
    fn each_play(&self, mut visit: impl FnMut(&PlayRow) -> Result<()>) -> Result<ReportSummary> {
        let kinds = |kind| matches!(kind, ItemKind::Song | ItemKind::Untitled | ItemKind::Fallback);
        self.each_item(Listing { kinds, with_earlier: false, ..Listing::SONGS }, &mut visit)
    }

    fn each_item(&self, listing: Listing, mut visit: impl FnMut(&PlayRow) -> Result<()>) -> Result<ReportSummary> {
        let mut summary = ReportSummary::default();
        let mut listed: BTreeMap<(String, Track), usize> = BTreeMap::new();
        let coverage = as_run::each_item(self.db, &self.request.selection, listing, |item| {
            let mut play = item.row;
            if matches!(play.kind, ItemKind::Untitled | ItemKind::Fallback) {
                if play.length_ms <= FIRST_TITLE_MS {
                    return Ok(());
                }
                play.track.title = UNTITLED.to_owned();
                summary.untitled_ms += play.length_ms.unsigned_abs();
            }
            visit(&play)?;
            if play.kind != ItemKind::Song {
                return Ok(());
            }
            summary.plays += 1;
            let missing = missing_fields(&play.track, self.request.kind);
            if missing.is_empty() {
                return Ok(());
            }
            summary.incomplete_plays += 1;
            let key = (play.mount, play.track);
            if let Some(index) = listed.get(&key) {
                summary.incomplete[*index].plays += 1;
            } else if listed.len() < MAX_INCOMPLETE_ROWS {
                let (mount, track) = key.clone();
                listed.insert(key, summary.incomplete.len());
                summary.incomplete.push(IncompletePlay { mount, first_ms: play.start_ms, plays: 1, track, missing });
            }
            Ok(())
        })?;
        Ok(ReportSummary { coverage, ..summary })
    }

    /// The countries that have listeners, in order.
    fn countries(&self, selection: &Selection) -> Result<Vec<String>> {
        let mut countries = BTreeSet::new();
        let grouping = Grouping { per_mount: selection.mount.is_some(), dimension: Dimension::Country };
        stats::each_period(self.db, selection, (&[grouping], None), self.zone, |period| {
            countries.extend(period.groups.into_iter().map(|group| group.value));
        })?;
        Ok(countries.into_iter().collect())
    }

    /// Whether a SoundExchange report counts the listeners in this country.
    fn counts(&self, code: &str) -> bool {
        self.request.country.as_ref().is_none_or(|only| only.eq_ignore_ascii_case(code))
    }

    /// Sums the plays by the key of their row in a SoundExchange report.
    fn usage<K: Ord>(&self, key_of: impl Fn(&PlayRow) -> K) -> Result<(BTreeMap<K, Usage>, ReportSummary)> {
        let ReportRequest { service, category, .. } = self.request;
        if service.trim().is_empty() {
            return Err(Error::Invalid("a SoundExchange report needs the name of the service".to_owned()));
        }
        if !category.is_ascii_alphabetic() {
            return Err(Error::Invalid("the transmission category must be a letter, such as A".to_owned()));
        }
        let mut rows: BTreeMap<K, Usage> = BTreeMap::new();
        let (mut performances, mut unlocated_performances) = (0_u64, 0_u64);
        let summary = self.each_play(|play| {
            let usage = rows.entry(key_of(play)).or_default();
            usage.plays += 1;
            let Some(audience) = &play.audience else { return check_tracks(rows.len()) };
            let own = usage.performances.get_or_insert(0);
            for (code, count) in &audience.countries {
                performances += count;
                if self.counts(code) {
                    *own += count;
                } else if code.is_empty() {
                    unlocated_performances += count;
                }
            }
            check_tracks(rows.len())
        })?;
        Ok((rows, ReportSummary { performances, unlocated_performances, ..summary }))
    }

    fn soundexchange(&self, output: &mut dyn Write) -> Result<ReportSummary> {
        let (rows, summary) = self.usage(|play| recording_fields(&play.track, soundexchange_text))?;
        let mut output = BufWriter::new(output);
        writeln!(output, "{}", SOUNDEXCHANGE_HEADER.map(soundexchange_text).join("|"))?;
        let service =
            [self.request.service.as_str(), &self.request.category.to_string()].map(soundexchange_text).join("|");
        for (track, usage) in rows {
            writeln!(output, "{service}|{track}|{}", usage.performances())?;
        }
        output.flush()?;
        Ok(summary)
    }

    /// Each mount is a channel. Its tuning hours are repeated in each of its rows.
    fn soundexchange_ath(&self, output: &mut dyn Write) -> Result<ReportSummary> {
        let (rows, summary) =
            self.usage(|play| (play.mount.clone(), recording_fields(&play.track, soundexchange_ascii)))?;
        let mounts = listening::by_mount(self.db, &self.request.selection, self.zone)?;
        let mut output = BufWriter::new(output);
        let header = SOUNDEXCHANGE_HEADER.into_iter().chain(TUNING_HOURS_HEADER).map(soundexchange_ascii);
        writeln!(output, "{}", header.collect::<Vec<_>>().join("|"))?;
        let service =
            [self.request.service.as_str(), &self.request.category.to_string()].map(soundexchange_ascii).join("|");
        for ((mount, track), usage) in rows {
            let (plays, performances) = (usage.plays, usage.performances());
            let countries = mounts.get(&mount).into_iter().flatten().filter(|(code, _)| self.counts(code));
            let (tuned, channel) = (hours(countries.map(|(_, time_ms)| time_ms).sum()), soundexchange_ascii(&mount));
            writeln!(output, "{service}|{track}|{performances}|{tuned:.2}|{channel}|{plays}")?;
        }
        output.flush()?;
        Ok(summary)
    }

    fn ppl(&self, output: &mut dyn Write) -> Result<ReportSummary> {
        let selection = &self.request.selection;
        let mut aired: BTreeMap<String, Aired> = BTreeMap::new();
        let kinds = |kind| !matches!(kind, ItemKind::OffAir | ItemKind::Unknown);
        let listing = Listing { kinds, with_earlier: false, with_audience: false, ..Listing::SONGS };
        let summary = self.each_item(listing, |item| {
            let own = aired.entry(item.mount.clone()).or_default();
            own.plays += u64::from(item.kind == ItemKind::Song);
            let is_untitled = matches!(item.kind, ItemKind::Untitled | ItemKind::Fallback);
            *if is_untitled { &mut own.untitled_ms } else { &mut own.known_ms } += item.length_ms.unsigned_abs();
            Ok(())
        })?;
        let mounts = listening::by_mount(self.db, selection, self.zone)?;
        let mut csv = csv::Writer::from_writer(output);
        csv.write_record(PPL_HEADER)?;
        let mut all: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
        for (mount, countries) in &mounts {
            let Aired { plays, known_ms, untitled_ms } = aired.get(mount).copied().unwrap_or_default();
            let tracks_per_hour = if known_ms == 0 { 0.0 } else { plays as f64 / hours(known_ms) };
            let mut own = BTreeMap::new();
            for (country, listened_ms) in countries {
                let figures = (hours(*listened_ms), hours(*listened_ms) * tracks_per_hour);
                own.insert(country.as_str(), figures);
                let sum = all.entry(country).or_default();
                *sum = (sum.0 + figures.0, sum.1 + figures.1);
            }
            write_ppl_rows(&mut csv, mount, &own, untitled_ms)?;
        }
        write_ppl_rows(&mut csv, "all", &all, summary.untitled_ms)?;
        csv.flush()?;
        Ok(summary)
    }

    fn plays(&self, output: &mut dyn Write) -> Result<ReportSummary> {
        // The last play may reach beyond the selection, and have listeners from further countries there.
        let selection = &self.request.selection;
        let reach = Selection { until_ms: selection.until_ms + plays::MARGIN_MS, ..selection.clone() };
        let countries = self.countries(&reach)?;
        let mut csv = csv::Writer::from_writer(output);
        let columns = countries.iter().map(|code| format!("listeners_{}", country_label(code)));
        csv.write_record(PLAYS_HEADER.map(str::to_owned).into_iter().chain(columns))?;
        // The CSV writer is several times faster with a whole record than with single fields.
        let mut record = ByteRecord::new();
        let summary = self.each_play(|play| {
            let track = &play.track;
            record.clear();
            record.push_field(spreadsheet_text(&play.mount).as_bytes());
            record.push_field(calendar::local_time(play.start_ms, self.zone)?.as_bytes());
            record.push_field(format!("{:.1}", play.length_ms as f64 / 1000.0).as_bytes());
            for text in [&track.artist, &track.title, &track.album, &track.label, &track.isrc] {
                record.push_field(spreadsheet_text(text).as_bytes());
            }
            let known = if play.kind == ItemKind::Song { track } else { &Track::default() };
            record.push_field(missing_fields(known, ReportKind::Plays).join(" and ").as_bytes());
            match &play.audience {
                Some(audience) => push_audience(&mut record, audience, &countries),
                None => record.extend(std::iter::repeat_n("", 3 + countries.len())),
            }
            Ok(csv.write_byte_record(&record)?)
        })?;
        csv.flush()?;
        Ok(summary)
    }
}

/// Adds a play's audience to its row, with a field for each of `countries`.
fn push_audience(record: &mut ByteRecord, audience: &Audience, countries: &[String]) {
    record.push_field(audience.listeners.to_string().as_bytes());
    record.push_field(audience.unique.to_string().as_bytes());
    record.push_field(format!("{:.4}", hours(audience.listened_ms)).as_bytes());
    // Both lists are sorted.
    let mut counts = audience.countries.iter().peekable();
    for code in countries {
        while counts.next_if(|(own, _)| own < code).is_some() {}
        match counts.next_if(|(own, _)| own == code) {
            Some((_, count)) => record.push_field(count.to_string().as_bytes()),
            None => record.push_field(b"0"),
        }
    }
}

/// Writes the total of a mount and a row for each country. The values are listener hours and performances.
fn write_ppl_rows(
    csv: &mut csv::Writer<&mut dyn Write>,
    mount: &str,
    countries: &BTreeMap<&str, (f64, f64)>,
    untitled_ms: u64,
) -> Result<()> {
    let untitled = format!("{:.4}", hours(untitled_ms));
    let total = countries.values().fold((0.0, 0.0), |sum, own| (sum.0 + own.0, sum.1 + own.1));
    let ratio = |part: f64, whole: f64| if whole > 0.0 { part / whole } else { 0.0 };
    for (country, (hours, performances)) in [(&"all", &total)].into_iter().chain(countries) {
        csv.write_record([
            spreadsheet_text(mount).into_owned(),
            country_label(country),
            format!("{hours:.4}"),
            format!("{:.2}", 100.0 * ratio(*hours, total.0)),
            format!("{:.2}", ratio(*performances, *hours)),
            format!("{performances:.0}"),
            untitled.clone(),
        ])?;
    }
    Ok(())
}
