//! The list of stations on the public page, with its search and its pages.

use autoradio_machine::{Catalog, MountName};
use maud::{Html, html};

use super::{
    broadcast::{Broadcast, detail},
    language::fill,
    markup::{Paging, badge, picture},
    query::{PARAMETER_CHARS_MAX, Query},
    stations::Station,
};

/// The number of stations per page. It fills rows of two, three or four.
pub(crate) const STATIONS_PER_PAGE: usize = 24;
/// The search field appears with more stations than this.
const STATIONS_WITHOUT_SEARCH_MAX: usize = 8;

/// One page of the stations that match the search.
#[derive(Debug)]
pub(crate) struct Directory<'a> {
    shown: Vec<Broadcast<'a>>,
    selected: Option<u32>,
    stations: usize,
    matches: usize,
    paging: Paging,
}

impl<'a> Directory<'a> {
    /// `selected` is the id of the station at the top of the page.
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
        let paging = Paging::of(found.len(), STATIONS_PER_PAGE, query.page);
        let shown = found.iter().copied().skip(paging.skipped).take(STATIONS_PER_PAGE).map(broadcast);
        Self { shown: shown.collect(), selected, stations: stations.len(), matches: found.len(), paging }
    }

    pub(crate) fn is_shown(&self) -> bool {
        self.stations > 1
    }

    pub(crate) fn render(&self, query: &Query) -> Html {
        let (mount, words) = (query.mount.as_deref(), query.language.words());
        let matches = match self.matches {
            0 => &words.matches_none,
            1 => &words.matches_one,
            _ => &words.matches_many,
        };
        html! {
            section.directory aria-labelledby="streams" {
                div.heading {
                    h2 id="streams" tabindex="-1" { (words.all_streams) }
                    @if self.stations > STATIONS_WITHOUT_SEARCH_MAX || !query.search.is_empty() {
                        form role="search" action="/#streams" {
                            input type="search" name="q" value=(query.search) aria-label=(words.search_streams)
                                placeholder=(words.search_hint) maxlength=(PARAMETER_CHARS_MAX);
                            button { (words.search) }
                            @if let Some(mount) = mount { input type="hidden" name="mount" value=(mount); }
                            @if query.has_language { input type="hidden" name="lang" value=(query.language.code()); }
                        }
                    }
                }
                p.muted id="matches" {
                    @if !query.search.is_empty() {
                        (fill(matches, &[("count", &self.matches), ("search", &query.search)]))
                    }
                }
                ul.cards { @for broadcast in &self.shown { (self.card(broadcast, query)) } }
                (self.paging.render(&words.pages_of_streams, words, |page| Query { page, ..query.clone() }.url() + "#streams"))
            }
        }
    }

    fn card(&self, broadcast: &Broadcast<'_>, query: &Query) -> Html {
        let (station, source) = (broadcast.station, &broadcast.source);
        let song = broadcast.current.as_ref().map(|song| song.title.text()).filter(|text| !text.is_empty());
        let selected = query.only(Some(station.default_mount.as_str()));
        let url = Query { search: query.search.clone(), page: self.paging.page, ..selected }.url();
        html! {
            li.card {
                (picture(&source.cover, "thumb"))
                div.text {
                    h3 dir="auto" {
                        a href=(url) aria-current=[(self.selected == Some(station.id)).then_some("true")] { (source.name) }
                    }
                    @if !source.description.is_empty() { p.muted dir="auto" { (source.description) } }
                    p.state {
                        (badge(broadcast, query.language.words()))
                        @if let Some(song) = song { span.song dir="auto" { (song) } }
                    }
                }
            }
        }
    }
}
