//! Describes shows and broadcasts for replies.

use std::ops::Range;

use autoradio_machine::{Mount, MountName, show::Show};
use autoradio_placement::ClusterView;
use autoradio_proto::admin::{BroadcastInfo, ShowInfo, ShowSettings};
use autoradio_settings::{ETag, Resource};
use autoradio_timetable::{self as timetable, Airtime, Broadcast};
use jiff::{civil::DateTime, tz::TimeZone};

use crate::next_broadcast;

/// A DJ sees their broadcasts this far ahead, which includes the next one of a monthly show.
const DJ_HORIZON_MS: u64 = 100 * 86_400_000;
/// The most broadcasts that a DJ sees.
const DJ_BROADCASTS_MAX: usize = 30;

/// A mount's schedule at one time.
pub struct Schedule<'a> {
    /// The cluster's state.
    pub view: &'a ClusterView,
    /// The mount's path.
    pub name: &'a MountName,
    /// The mount, which may be newer than the view's.
    pub mount: &'a Mount,
    /// The time zone of the schedule.
    pub zone: &'a TimeZone,
    /// The cluster time.
    pub now_ms: u64,
}

/// Nearly every show has its next broadcast within this time, so a list of shows needs one timetable.
const SHARED_TIMETABLE_MS: u64 = 8 * 86_400_000;

fn local_text(time: DateTime) -> String {
    time.strftime("%Y-%m-%dT%H:%M").to_string()
}

impl Schedule<'_> {
    /// All shows, by name.
    pub fn shows(&self) -> Vec<ShowInfo> {
        let mut shows: Vec<_> = self.mount.shows.iter().collect();
        shows.sort_by_cached_key(|show| show.name.to_lowercase());
        let week = self.now_ms..self.now_ms + SHARED_TIMETABLE_MS;
        let airtimes = timetable::timetable(self.mount, self.zone, &week);
        shows.into_iter().map(|show| self.show_within(show, &week, &airtimes)).collect()
    }

    /// Describes a show, except for the problems of its feed.
    pub fn show(&self, show: &Show) -> ShowInfo {
        self.show_within(show, &(0..0), &[])
    }

    /// `airtimes` are those during `known`.
    fn show_within(&self, show: &Show, known: &Range<u64>, airtimes: &[Airtime<'_>]) -> ShowInfo {
        let settings = settings(self.mount, show);
        let changed = show.times.changes.keys().filter_map(|start| timetable::broadcast_at(show, self.zone, *start));
        let describe = |it: Broadcast<'_>| {
            if known.contains(&it.period.start) && known.contains(&it.period.end) {
                self.broadcast(&it, airtimes)
            } else {
                self.broadcast(&it, &timetable::timetable(self.mount, self.zone, &it.period))
            }
        };
        ShowInfo {
            id: show.id.to_string(),
            mount: self.name.to_string(),
            etag: ETag::of_show(Some(&settings)).to_string(),
            settings: Some(settings),
            next: next_broadcast(show, self.zone, self.now_ms).map(describe),
            changes: changed.filter(|it| it.period.end > self.now_ms).map(describe).collect(),
            feed_path: autoradio_podcast::feed_path(self.name, show).unwrap_or_default(),
            feed_problems: Vec::new(),
        }
    }

    /// The broadcasts of the chosen shows that overlap `during`, by their start.
    pub fn broadcasts(&self, during: &Range<u64>, is_chosen: impl Fn(&Show) -> bool) -> Vec<BroadcastInfo> {
        self.describe_all(&self.find(during, is_chosen))
    }

    /// The current and the next broadcasts of a DJ's shows.
    pub fn of_dj(&self, dj: &str) -> Vec<BroadcastInfo> {
        let mut found = self.find(&(self.now_ms..self.now_ms + DJ_HORIZON_MS), |show| show.has_dj(dj));
        found.truncate(DJ_BROADCASTS_MAX);
        found.chunks(1).flat_map(|broadcast| self.describe_all(broadcast)).collect()
    }

    fn find(&self, during: &Range<u64>, is_chosen: impl Fn(&Show) -> bool) -> Vec<Broadcast<'_>> {
        let shows = self.mount.shows.iter().filter(|show| is_chosen(show));
        let mut found: Vec<_> = shows.flat_map(|show| timetable::all_broadcasts(show, self.zone, during)).collect();
        found.sort_by_key(|broadcast| broadcast.period.start);
        found
    }

    fn describe_all(&self, sorted: &[Broadcast<'_>]) -> Vec<BroadcastInfo> {
        let start_ms = sorted.first().map_or(0, |first| first.period.start);
        let end_ms = sorted.iter().map(|broadcast| broadcast.period.end).max().unwrap_or(0);
        let timetable = timetable::timetable(self.mount, self.zone, &(start_ms..end_ms));
        sorted.iter().map(|broadcast| self.broadcast(broadcast, &timetable)).collect()
    }

    /// `timetable` must cover the broadcast.
    fn broadcast(&self, broadcast: &Broadcast<'_>, timetable: &[Airtime<'_>]) -> BroadcastInfo {
        let Broadcast { show, regular_start, period, .. } = broadcast;
        let during = timetable[timetable.partition_point(|it| it.period.end <= period.start)..].iter();
        let mut loses_to = Vec::new();
        for other in during.take_while(|it| it.period.start < period.end).map(|it| it.broadcast.show) {
            if !broadcast.is_cancelled() && other.id != show.id && !loses_to.contains(&other.name) {
                loses_to.push(other.name.clone());
            }
        }
        let state = match broadcast.change {
            None => "regular",
            Some(_) if broadcast.is_cancelled() => "cancelled",
            Some(_) => "moved",
        };
        BroadcastInfo {
            mount: self.name.to_string(),
            show_id: show.id.to_string(),
            show_name: show.name.clone(),
            regular_start: local_text(*regular_start),
            start_ms: period.start,
            end_ms: period.end,
            start: local_text(timetable::local_time(self.zone, period.start)),
            end: local_text(timetable::local_time(self.zone, period.end)),
            state: state.into(),
            loses_to,
            has_upload: self.view.catalog.upload(self.name, show.id, *regular_start).is_some(),
        }
    }
}

/// A show's settings, without the secrets in its relay's URLs.
#[must_use]
pub fn settings(mount: &Mount, show: &Show) -> ShowSettings {
    let repeat_of = show.repeat_of().and_then(|id| mount.show(id)).map(|original| original.name.clone());
    // A client that sends these settings back with a playlist then gets the default.
    let inserts = show.playlist().map(|_| show.inserts);
    ShowSettings { repeat_of, inserts, ..show.read() }
}
