//! Renders the shows of the coming week, for the public page and for the embed.
//!
//! The days are those of the cluster's time zone. `web/times.js` regroups the shows by the listener's days.

use autoradio_text::duration::DAY_MS;
use autoradio_timetable::local_time;
use maud::{Html, html};

use super::{Entry, Schedule};
use crate::rules::{
    broadcast::{Stream, query_value},
    cover::Cover,
    language::Words,
    markup::{TimeStyle, picture, summary, time},
};

/// The most shows in the week.
const ENTRIES_MAX: usize = 500;
/// With more shows than this, only the first day is unfolded.
const UNFOLDED_ENTRIES_MAX: usize = 14;

/// A station's schedule at one moment.
pub(crate) struct Week<'a> {
    pub(crate) schedule: &'a Schedule,
    /// The mount that has the shows.
    pub(crate) source: &'a Stream<'a>,
    pub(crate) now_ms: u64,
    pub(crate) words: &'a Words,
}

impl Week<'_> {
    /// Whether any show is on air or still to come.
    pub(crate) fn has_shows(&self) -> bool {
        self.schedule.during(self.now_ms..u64::MAX).next().is_some()
    }

    /// The cover of the show that is on air, if it has its own.
    pub(crate) fn current_cover(&self) -> Option<Cover> {
        Cover::of_show(self.source.mount, self.schedule.now_and_next(self.now_ms).0?.show)
    }

    pub(crate) fn now_and_next(&self) -> Html {
        let (now, next) = self.schedule.now_and_next(self.now_ms);
        html! {
            @if let Some(now) = now {
                div {
                    h3 { (self.words.show_now) }
                    p.title dir="auto" { (now.show.name) }
                    p { (self.period(&now)) }
                }
            }
            @if let Some(next) = next {
                div {
                    h3 { (self.words.show_next) }
                    p.title dir="auto" { (next.show.name) }
                    p { (time(&self.schedule.zone, next.period.start, TimeStyle::DayAndClock)) }
                }
            }
        }
    }

    /// The week under `heading`. `base` is the node's URL.
    pub(crate) fn render(&self, heading: &str, base: &str) -> Html {
        let (words, zone) = (self.words, &self.schedule.zone);
        let entries: Vec<_> = self.schedule.during(self.now_ms..self.now_ms + 7 * DAY_MS).take(ENTRIES_MAX).collect();
        // A show that is on air belongs to today, even if it began yesterday.
        let date_of = |entry: &Entry<'_>| local_time(zone, entry.period.start.max(self.now_ms)).date();
        // Calendar apps subscribe to a webcal link. They would import an http link only once.
        let host = base.split_once("://").map_or(base, |(_, host)| host);
        let calendar = format!("/api/schedule.ics?mount={}", query_value(self.source.mount.as_str()));
        html! {
            section.panel.schedule aria-labelledby="schedule" {
                div.heading {
                    h2 id="schedule" dir="auto" { (heading) }
                    div.row {
                        a.chip href={ "webcal://" (host) (calendar) } { (words.calendar) }
                        a.chip href=(calendar) { "iCalendar" }
                    }
                }
                @if entries.is_empty() {
                    p.muted { (words.schedule_empty) }
                } @else {
                    p.muted { (words.time_zone) " " span.zone { (zone.iana_name().unwrap_or("UTC")) } }
                }
                div.week {
                    @for (index, day) in entries.chunk_by(|a, b| date_of(a) == date_of(b)).enumerate() {
                        @let date = date_of(&day[0]);
                        @let weekday = usize::from(date.weekday().to_monday_zero_offset().unsigned_abs());
                        details open[index == 0 || entries.len() <= UNFOLDED_ENTRIES_MAX] {
                            summary { (words.weekdays[weekday]) ", " (date) }
                            ol { @for entry in day { (self.entry(entry)) } }
                        }
                    }
                }
            }
        }
    }

    fn entry(&self, entry: &Entry<'_>) -> Html {
        let (show, is_now) = (entry.show, entry.period.contains(&self.now_ms));
        let cover = Cover::of_show(self.source.mount, show);
        html! {
            li aria-current=[is_now.then_some("time")] {
                (picture(cover.as_ref().unwrap_or(&self.source.cover), "thumb"))
                div.text {
                    p.state { span { (self.period(entry)) } @if is_now { span.badge.on { (self.words.show_now) } } }
                    p.title dir="auto" { (show.name) }
                    @if !show.description.is_empty() { p.muted.lines dir="auto" { (summary(&show.description)) } }
                }
            }
        }
    }

    fn period(&self, Entry { period, .. }: &Entry<'_>) -> Html {
        let zone = &self.schedule.zone;
        let style = if period.end - period.start > DAY_MS { TimeStyle::DayAndClock } else { TimeStyle::Clock };
        html! { (time(zone, period.start, style)) " – " (time(zone, period.end, style)) }
    }
}
