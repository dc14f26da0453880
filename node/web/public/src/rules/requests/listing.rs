//! The list of songs that may be requested, in AzuraCast's format.

use autoradio_icy::head::{RequestHead, first_chars};
use autoradio_library::cover_path;
use serde::Serialize;

use super::index::{Column, IndexedSong, SongIndex};
use crate::rules::{azuracast::Track, broadcast::query_value};

/// A longer search phrase is truncated.
pub(crate) const PHRASE_CHARS_MAX: usize = 100;
/// The largest page.
pub(crate) const PER_PAGE_MAX: usize = 100;
/// A list without pages ends after this many songs, which take about 5 MB.
pub(crate) const PLAIN_SONGS_MAX: usize = 10_000;

const PHRASE: &str = "searchPhrase";
const SORT: &str = "sort";
const SORT_ORDER: &str = "sortOrder";
/// Each has two names. The second is the one in links.
const PER_PAGE: [&str; 2] = ["rowCount", "per_page"];
const PAGE: [&str; 2] = ["current", "page"];

/// The request without the list's parameters. The rest are its credentials, which must be the same for each search, so
/// that an authentication backend sees one session.
pub(crate) fn without_parameters(head: &RequestHead) -> RequestHead {
    let is_kept = |name: &str| ![PHRASE, SORT, SORT_ORDER].iter().chain(&PER_PAGE).chain(&PAGE).any(|it| *it == name);
    let mut head = head.clone();
    head.query.retain(|(name, _)| is_kept(name));
    if let Some((path, query)) = head.target.split_once('?') {
        let pairs: Vec<_> = query.split('&').filter(|pair| pair.split('=').next().is_some_and(is_kept)).collect();
        head.target = format!("{path}?{}", pairs.join("&"));
    }
    head
}

/// The parameters of the list.
#[derive(Clone, Debug)]
pub(crate) struct ListQuery {
    phrase: String,
    column: Column,
    is_descending: bool,
    /// `None` selects the plain list.
    per_page: Option<usize>,
    /// Counted from 1.
    page: usize,
}

/// The parts of the URLs in a list.
#[derive(Clone, Debug)]
pub(crate) struct Urls {
    /// The node's URL as the client sees it.
    pub(crate) base: String,
    /// Such as `/api/station/1`.
    pub(crate) station_path: String,
    /// The query with the listener's credentials. It may be empty.
    pub(crate) credentials: String,
    /// The picture for songs without a cover.
    pub(crate) default_art: String,
}

/// A rendered list.
#[derive(Debug)]
pub(crate) struct Listing {
    pub(crate) json: Vec<u8>,
    /// The number of songs that match, on all pages.
    pub(crate) total: usize,
}

#[derive(Serialize)]
struct Row<'a> {
    request_id: String,
    request_url: String,
    song: Track<'a>,
}

#[derive(Serialize)]
struct Page<'a> {
    page: usize,
    per_page: usize,
    total: usize,
    total_pages: usize,
    links: Links,
    rows: Vec<Row<'a>>,
}

#[derive(Serialize)]
struct Links {
    first: String,
    previous: String,
    next: String,
    last: String,
}

impl ListQuery {
    /// Like AzuraCast, this replaces invalid values instead of rejecting them.
    pub(crate) fn of(head: &RequestHead) -> Self {
        let number = |names: [&str; 2]| {
            let text = names.into_iter().find_map(|name| head.parameter(name))?;
            Some(text.parse::<usize>().unwrap_or(0))
        };
        Self {
            phrase: first_chars(head.parameter(PHRASE).unwrap_or_default().trim(), PHRASE_CHARS_MAX).to_owned(),
            column: match head.parameter(SORT) {
                Some("title" | "name") => Column::Title,
                Some("album") => Column::Album,
                Some("genre") => Column::Genre,
                _ => Column::Artist,
            },
            is_descending: head.parameter(SORT_ORDER).is_some_and(|order| order.eq_ignore_ascii_case("desc")),
            per_page: number(PER_PAGE).map(|count| if count == 0 { PER_PAGE_MAX } else { count.min(PER_PAGE_MAX) }),
            page: number(PAGE).unwrap_or(1).max(1),
        }
    }

    pub(crate) fn has_pages(&self) -> bool {
        self.per_page.is_some()
    }

    /// Searches and renders. A page after the last one has no rows.
    pub(crate) fn render(&self, index: &SongIndex, urls: &Urls) -> serde_json::Result<Listing> {
        let mut found = index.search(&self.phrase, self.column);
        if self.is_descending {
            found.reverse();
        }
        let total = found.len();
        let (skipped, count) = match self.per_page {
            Some(per_page) => ((self.page - 1).saturating_mul(per_page), per_page),
            None => (0, PLAIN_SONGS_MAX),
        };
        let shown = found.into_iter().skip(skipped).take(count);
        let titled: Vec<_> = shown.map(|song| (song, song.track.tags.to_title(""))).collect();
        let rows = titled.iter().map(|(song, title)| Row {
            request_id: song.id.to_string(),
            request_url: urls.request(song),
            song: Track::of(title.text(), title.tags(), &song.track.tags.genre, urls.art(song)),
        });
        let rows: Vec<_> = rows.collect();
        let json = match self.per_page {
            Some(per_page) => {
                let (page, total_pages) = (self.page, total.div_ceil(per_page).max(1));
                let link = |page: usize| self.link(urls, per_page, page.clamp(1, total_pages));
                let links = Links {
                    first: link(1),
                    previous: link(page - 1),
                    next: link(page.saturating_add(1)),
                    last: link(total_pages),
                };
                serde_json::to_vec(&Page { page, per_page, total, total_pages, links, rows })?
            }
            None => serde_json::to_vec(&rows)?,
        };
        Ok(Listing { json, total })
    }

    fn link(&self, urls: &Urls, per_page: usize, page: usize) -> String {
        let sort = match self.column {
            Column::Artist => None,
            Column::Title => Some("title"),
            Column::Album => Some("album"),
            Column::Genre => Some("genre"),
        };
        let parameters = [
            (!urls.credentials.is_empty()).then(|| urls.credentials.clone()),
            (!self.phrase.is_empty()).then(|| format!("{PHRASE}={}", query_value(&self.phrase))),
            sort.map(|sort| format!("{SORT}={sort}")),
            self.is_descending.then(|| format!("{SORT_ORDER}=desc")),
            Some(format!("{}={per_page}&{}={page}", PER_PAGE[1], PAGE[1])),
        ];
        format!("{}/requests?{}", urls.station_path, parameters.into_iter().flatten().collect::<Vec<_>>().join("&"))
    }
}

impl Urls {
    fn request(&self, song: &IndexedSong) -> String {
        let separator = if self.credentials.is_empty() { "" } else { "?" };
        format!("{}/request/{}{separator}{}", self.station_path, song.id, self.credentials)
    }

    fn art(&self, song: &IndexedSong) -> String {
        let path = cover_path(song.id, &song.track);
        if path.is_empty() { self.default_art.clone() } else { format!("{}{path}", self.base) }
    }
}
