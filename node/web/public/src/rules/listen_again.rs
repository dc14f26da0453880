//! Lists a station's public episodes and podcast feeds on the public page. `web/episodes.js` plays the episodes.

use std::cmp::Reverse;

use autoradio_machine::{Catalog, library::PublicEpisode, show::Show};
use jiff::tz::TimeZone;
use maud::{Html, html};

use super::{
    broadcast::Stream,
    cover::Cover,
    language::{Words, fill},
    markup::{Paging, TimeStyle, picture, summary, time},
    query::Query,
};

const EPISODES_PER_PAGE: usize = 10;
const ANCHOR: &str = "#episodes";

/// One page of a station's episodes.
pub(crate) struct ListenAgain<'a> {
    /// The mount that has the shows.
    source: &'a Stream<'a>,
    /// The shows that publish their episodes in any way.
    shows: Vec<&'a Show>,
    /// The show that the query selects.
    selected: Option<&'a Show>,
    /// Newest first.
    episodes: Vec<(&'a Show, PublicEpisode)>,
    paging: Paging,
}

impl<'a> ListenAgain<'a> {
    /// Returns `None` if no show publishes its episodes.
    pub(crate) fn of(catalog: &'a Catalog, source: &'a Stream<'a>, query: &Query, now_ms: u64) -> Option<Self> {
        let mount = source.mount;
        let shows: Vec<_> = catalog.mounts.get(mount)?.shows.iter().filter(|show| show.publishing.is_on()).collect();
        let selected = shows.iter().copied().find(|show| Some(show.id) == query.show);
        let is_listed = |show: &&Show| show.publishing.listen_again && selected.is_none_or(|it| it.id == show.id);
        let mut found = Vec::new();
        for show in shows.iter().copied().filter(is_listed) {
            let public = catalog.episodes(mount, show.id).into_iter().filter(|(_, it)| it.is_public(show, now_ms));
            found.extend(public.map(|(key, episode)| (episode.aired_ms.start, show, key)));
        }
        found.sort_by_key(|(start_ms, ..)| Reverse(*start_ms));
        let paging = Paging::of(found.len(), EPISODES_PER_PAGE, query.episodes_page);
        let episodes =
            found.into_iter().skip(paging.skipped).take(EPISODES_PER_PAGE).filter_map(|(_, show, key)| {
                Some((show, catalog.public_episode(mount, show, &key.episode_id(), now_ms)?))
            });
        let episodes = episodes.collect();
        (!shows.is_empty()).then_some(Self { source, shows, selected, episodes, paging })
    }

    pub(crate) fn render(&self, query: &Query, zone: &TimeZone) -> Html {
        let words = query.language.words();
        let url = |show: Option<&Show>, episodes_page| {
            Query { show: show.map(|show| show.id), episodes_page, ..query.clone() }.url() + ANCHOR
        };
        let shows = if self.selected.is_some() { self.selected.as_slice() } else { &self.shows };
        html! {
            section.panel.again aria-labelledby="episodes" {
                div.heading {
                    h2 id="episodes" tabindex="-1" { (words.listen_again) }
                    @if self.selected.is_some() { a.chip href=(url(None, 1)) { (words.all_shows) } }
                }
                ul.series { @for show in shows { (self.show(show, &url(Some(*show), 1), words)) } }
                @if self.episodes.is_empty() && shows.iter().any(|show| show.publishing.listen_again) {
                    p.muted { (words.episodes_empty) }
                }
                ol.episodes { @for (show, episode) in &self.episodes { (self.episode(show, episode, zone, words)) } }
                (self.paging.render(&words.pages_of_episodes, words, |page| url(self.selected, page)))
            }
        }
    }

    fn cover(&self, show: &Show) -> Html {
        picture(Cover::of_show(self.source.mount, show).as_ref().unwrap_or(&self.source.cover), "thumb")
    }

    fn show(&self, show: &Show, url: &str, words: &Words) -> Html {
        let label = fill(&words.link_for, &[("label", &words.podcast_feed), ("name", &show.name)]);
        // The episodes of a show that is only a podcast are not listed here.
        let has_link = self.selected.is_none() && show.publishing.listen_again;
        html! {
            li {
                (self.cover(show))
                div.text {
                    h3 dir="auto" { @if has_link { a href=(url) { (show.name) } } @else { (show.name) } }
                    @if self.selected.is_some() { p.muted.lines dir="auto" { (show.description) } }
                    @if let Some(feed) = autoradio_podcast::feed_path(self.source.mount, show) {
                        a.feed href=(feed) aria-label=(label) { (words.podcast_feed) }
                    }
                }
            }
        }
    }

    fn episode(&self, show: &Show, public: &PublicEpisode, zone: &TimeZone, words: &Words) -> Html {
        let (mount, episode) = (self.source.mount, &public.episode);
        let minutes = ((episode.clip().length_ms() + 30_000) / 60_000).max(1);
        let has_chapters = !episode.untrimmed_chapters.is_empty();
        let own_cover = autoradio_podcast::episode_cover_path(mount, show, public).map(Cover::Path);
        html! {
            li {
                @if let Some(cover) = &own_cover { (picture(cover, "thumb")) } @else { (self.cover(show)) }
                div.text {
                    p.title dir="auto" { (public.title) }
                    p.muted {
                        @if !episode.title.is_empty() { bdi { (show.name) } " · " }
                        (time(zone, episode.aired_ms.start, TimeStyle::DayAndClock))
                        " · " (fill(&words.minutes, &[("count", &minutes)]))
                    }
                    @if !episode.description.is_empty() { p.muted.lines dir="auto" { (summary(&episode.description)) } }
                }
                a.chip.listen href=(autoradio_podcast::audio_path(mount, show, public))
                    data-chapters=[has_chapters.then(|| autoradio_podcast::chapters_path(mount, show, public))]
                    aria-label={ (words.listen) ": " (public.title) } { (words.listen) }
            }
        }
    }
}

/// The bar that plays an episode. It is outside the part of the page that the script replaces.
pub(crate) fn episode_player(words: &Words) -> Html {
    html! {
        aside id="episode" aria-label=(words.listen_again) hidden {
            p.title dir="auto" {}
            button type="button" { (words.close) }
            audio controls preload="none" {}
            select aria-label=(words.chapters) hidden {}
            p.muted role="alert" hidden { (words.episode_failed) }
        }
    }
}
