//! The list of stations on the public page, with its search and its pages.

use autoradio_icy::head::{RequestHead, first_chars};
use autoradio_machine::{Catalog, MountName};
use maud::{Markup, html};

use super::{
    broadcast::{Broadcast, detail, query_value},
    markup::{badge, picture},
    stations::Station,
};

/// The number of stations per page. It fills rows of two, three or four.
pub(crate) const STATIONS_PER_PAGE: usize = 24;
/// The search field appears with more stations than this.
const STATIONS_WITHOUT_SEARCH_MAX: usize = 8;
/// Longer parameters are truncated. No mount has a longer name.
const PARAMETER_CHARS_MAX: usize = 256;

/// The page's query parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Query {
    /// `mount`: the mount to show at the top.
    pub(crate) mount: Option<String>,
    /// `q`: words that a listed station must contain.
    pub(crate) search: String,
    /// `page`, counted from 1.
    pub(crate) page: usize,
}

impl Query {
    pub(crate) fn of(head: &RequestHead) -> Self {
        let text = |name| head.parameter(name).map(|text| first_chars(text.trim(), PARAMETER_CHARS_MAX).to_owned());
        Self {
            mount: text("mount").filter(|mount| !mount.is_empty()),
            search: text("q").unwrap_or_default(),
            page: text("page").and_then(|page| page.parse().ok()).unwrap_or(1),
        }
    }

    fn url(&self, mount: Option<&str>, page: usize) -> String {
        let parameters = [
            mount.map(|mount| format!("mount={}", query_value(mount))),
            (!self.search.is_empty()).then(|| format!("q={}", query_value(&self.search))),
            (page > 1).then(|| format!("page={page}")),
        ];
        format!("/?{}", parameters.into_iter().flatten().collect::<Vec<_>>().join("&"))
    }
}

/// One page of the stations that match the search.
#[derive(Debug)]
pub(crate) struct Directory<'a> {
    shown: Vec<Broadcast<'a>>,
    selected: Option<u32>,
    stations: usize,
    matches: usize,
    page: usize,
    pages: usize,
}

impl<'a> Directory<'a> {
    /// `selected` is the id of the station at the top of the page. A page number out of range shows the nearest page.
    pub(crate) fn of(
        catalog: &Catalog,
        stations: &'a [Station],
        (query, selected): (&Query, Option<u32>),
        broadcast: impl Fn(&'a Station) -> Broadcast<'a>,
    ) -> Self {
        let search = query.search.to_lowercase();
        let words: Vec<&str> = search.split_whitespace().collect();
        let is_match = |mount: &MountName| {
            let details = ["name", "description", "genre"].into_iter().filter_map(|key| detail(catalog, mount, key));
            let text = details.fold(mount.to_string(), |text, detail| text + " " + &detail).to_lowercase();
            words.iter().all(|word| text.contains(word))
        };
        let found: Vec<_> = stations.iter().filter(|it| words.is_empty() || it.mounts.iter().any(is_match)).collect();
        let pages = found.len().div_ceil(STATIONS_PER_PAGE).max(1);
        let page = query.page.clamp(1, pages);
        let shown = found.iter().copied().skip((page - 1) * STATIONS_PER_PAGE).take(STATIONS_PER_PAGE).map(broadcast);
        Self { shown: shown.collect(), selected, stations: stations.len(), matches: found.len(), page, pages }
    }

    pub(crate) fn is_shown(&self) -> bool {
        self.stations > 1
    }

    pub(crate) fn render(&self, query: &Query) -> Markup {
        let mount = query.mount.as_deref();
        html! {
            section.directory aria-labelledby="streams" {
                div.heading {
                    h2 id="streams" tabindex="-1" { "All streams" }
                    @if self.stations > STATIONS_WITHOUT_SEARCH_MAX || !query.search.is_empty() {
                        form role="search" action="/#streams" {
                            input type="search" name="q" value=(query.search) aria-label="Search streams"
                                placeholder="Name or genre" maxlength=(PARAMETER_CHARS_MAX);
                            button { "Search" }
                            @if let Some(mount) = mount { input type="hidden" name="mount" value=(mount); }
                        }
                    }
                }
                p.muted id="matches" {
                    @if !query.search.is_empty() {
                        @match self.matches {
                            0 => { "No stream matches “" (query.search) "”. Try fewer words." }
                            1 => { "1 stream matches “" (query.search) "”." }
                            count => { (count) " streams match “" (query.search) "”." }
                        }
                    }
                }
                ul.cards { @for broadcast in &self.shown { (self.card(broadcast, query)) } }
                @if self.pages > 1 {
                    nav.row aria-label="Pages of streams" {
                        @if self.page > 1 {
                            a.chip rel="prev" href={ (query.url(mount, self.page - 1)) "#streams" } { "Previous" }
                        }
                        span.muted { "Page " (self.page) " of " (self.pages) }
                        @if self.page < self.pages {
                            a.chip rel="next" href={ (query.url(mount, self.page + 1)) "#streams" } { "Next" }
                        }
                    }
                }
            }
        }
    }

    fn card(&self, broadcast: &Broadcast<'_>, query: &Query) -> Markup {
        let (station, source) = (broadcast.station, &broadcast.source);
        let song = broadcast.current.as_ref().map(|song| song.title.text()).filter(|text| !text.is_empty());
        let url = query.url(Some(station.default_mount.as_str()), self.page);
        html! {
            li.card {
                (picture(&source.cover, "thumb"))
                div.text {
                    h3 dir="auto" {
                        a href=(url) aria-current=[(self.selected == Some(station.id)).then_some("true")] { (source.name) }
                    }
                    @if !source.description.is_empty() { p.muted dir="auto" { (source.description) } }
                    p.state { (badge(broadcast)) @if let Some(song) = song { span.song dir="auto" { (song) } } }
                }
            }
        }
    }
}
