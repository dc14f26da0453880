//! The elements that several parts of the public page share.

use autoradio_icy::head::first_chars;
use autoradio_placement::reports::song::Song;
use autoradio_timetable::local_time;
use jiff::tz::TimeZone;
use maud::{Html, html};

use super::{
    broadcast::Broadcast,
    color::Color,
    cover::Cover,
    language::{Words, fill},
    schedule::timestamp,
};

/// The longest description in a list. A daily show would otherwise repeat a long text seven times.
const SUMMARY_CHARS_MAX: usize = 300;

/// The elements that the heads of all pages have.
pub(super) fn shared_head(title: &str, color: Option<Color>) -> Html {
    html! {
        meta charset="utf-8";
        meta name="viewport" content="width=device-width, initial-scale=1";
        meta name="color-scheme" content="light dark";
        title { (title) }
        link rel="stylesheet" href="/static/public/page.css";
        // The script changes this link when the listener chooses another station.
        link id="colors" rel="stylesheet" href=[color.map(Color::style_sheet_path)];
        @if let Some(color) = color {
            meta name="theme-color" content=(color);
        }
        script src="/static/public/page.js" type="module" {}
    }
}

/// The element in which the script shows its messages. Its attributes hold their texts.
pub(super) fn status_line(words: &Words) -> Html {
    html! {
        p id="status" role="status" data-unreachable=(words.unreachable) data-copied=(words.copied)
            data-selected=(words.copy_by_hand) {}
    }
}

/// A cover. It has no alternative text, because the name that it illustrates is always beside it.
pub(super) fn picture(cover: &Cover, class: &str) -> Html {
    html! { img class=(class) src=(cover.url("")) alt="" loading="lazy"; }
}

pub(super) fn song_lines(song: &Song) -> Html {
    let tags = song.title.tags();
    html! {
        p.title dir="auto" { @if tags.title.is_empty() { (song.title.text()) } @else { (tags.title) } }
        @if !tags.artist.is_empty() && !tags.title.is_empty() { p.artist dir="auto" { (tags.artist) } }
    }
}

/// Shows whether the station is on air, and whether a DJ is live.
pub(super) fn badge(broadcast: &Broadcast<'_>, words: &Words) -> Html {
    let (class, text) = match (&broadcast.live, &broadcast.current) {
        (Some(live), _) if !live.streamer.is_empty() && live.streamer != broadcast.source.name => {
            ("badge live", fill(&words.live_with, &[("name", &live.streamer)]))
        }
        (Some(_), _) => ("badge live", words.live.clone()),
        (None, Some(_)) => ("badge on", words.on_air.clone()),
        (None, None) => ("badge", words.off_air.clone()),
    };
    html! { span class=(class) { (text) } }
}

/// The script shows the button.
pub(super) fn copy_field(text: &str, label: &str, words: &Words) -> Html {
    html! { div.copy { code { (text) } button type="button" aria-label=(label) hidden { (words.copy) } } }
}

/// The start of a description.
pub(super) fn summary(description: &str) -> String {
    let start = first_chars(description, SUMMARY_CHARS_MAX);
    if start.len() < description.len() { format!("{}…", start.trim_end()) } else { start.to_owned() }
}

/// The parts of a time that are shown.
#[derive(Clone, Copy, Debug)]
pub(super) enum TimeStyle {
    Clock,
    /// The script omits the day if it is today.
    DayAndClock,
    /// Like `DayAndClock`, but without the script only the clock is shown.
    Recent,
}

/// A time in the cluster's time zone. The script converts it to the listener's.
pub(super) fn time(zone: &TimeZone, at_ms: u64, style: TimeStyle) -> Html {
    let pattern = if matches!(style, TimeStyle::DayAndClock) { "%Y-%m-%d %H:%M" } else { "%H:%M" };
    let text = local_time(zone, at_ms).strftime(pattern).to_string();
    html! { time.clock[matches!(style, TimeStyle::Clock)] datetime=(timestamp(at_ms)) { (text) } }
}

/// The position in a list that has pages.
#[derive(Clone, Copy, Debug)]
pub(super) struct Paging {
    /// Counted from 1.
    pub(super) page: usize,
    pages: usize,
    /// The number of items on earlier pages.
    pub(super) skipped: usize,
}

impl Paging {
    /// A page number out of range selects the nearest page.
    pub(super) fn of(items: usize, per_page: usize, requested: usize) -> Self {
        let pages = items.div_ceil(per_page).max(1);
        let page = requested.clamp(1, pages);
        Self { page, pages, skipped: (page - 1) * per_page }
    }

    /// The links to the neighbouring pages. `url` gives a page's URL.
    pub(super) fn render(&self, label: &str, words: &Words, url: impl Fn(usize) -> String) -> Html {
        let Self { page, pages, .. } = *self;
        html! {
            @if pages > 1 {
                nav.row aria-label=(label) {
                    @if page > 1 { a.chip rel="prev" href=(url(page - 1)) { (words.previous_page) } }
                    span.muted { (fill(&words.page_of, &[("page", &page), ("pages", &pages)])) }
                    @if page < pages { a.chip rel="next" href=(url(page + 1)) { (words.next_page) } }
                }
            }
        }
    }
}
