//! Renders the public page. It is complete without JavaScript; `web/page.js` keeps it current and adds the player.

use jiff::tz::TimeZone;
use maud::{DOCTYPE, Html, html};

use super::{
    broadcast::{Broadcast, Stream},
    color::Color,
    cover::Cover,
    directory::Directory,
    embed,
    language::{Words, fill},
    listen_again::{ListenAgain, episode_player},
    markup::{TimeStyle, badge, copy_field, picture, shared_head, song_lines, status_line, time},
    query::Query,
    requests::panel,
    schedule::week::Week,
};

/// Everything that the page shows.
pub(crate) struct Page<'a> {
    /// The node's URL as the client sees it, without a trailing slash.
    pub(crate) base: &'a str,
    pub(crate) timezone: TimeZone,
    pub(crate) color: Option<Color>,
    pub(crate) logo: Option<Cover>,
    /// The name of the whole site, or of the station on its own page.
    pub(crate) name: String,
    pub(crate) query: &'a Query,
    pub(crate) words: &'a Words,
    /// The station at the top of the page, and the mount that its player plays. `None` if nothing is listed.
    pub(crate) selected: Option<(&'a Broadcast<'a>, &'a Stream<'a>)>,
    /// The selected station's schedule, if it has shows.
    pub(crate) week: Option<Week<'a>>,
    pub(crate) listen_again: Option<ListenAgain<'a>>,
    /// Whether the query names a mount that is not listed.
    pub(crate) is_missing: bool,
    pub(crate) directory: Directory<'a>,
}

impl Page<'_> {
    pub(crate) fn render(&self) -> String {
        let (words, language) = (self.words, self.query.language);
        let home = self.selected.filter(|_| self.query.is_own_page).map(|(it, _)| it.station.default_mount.as_str());
        let page = html! {
            (DOCTYPE)
            html lang=(language.code()) {
                head { (self.head()) }
                body {
                    div id="page" {
                        header {
                            h1 {
                                a href=(self.query.only(home).url()) {
                                    @if let Some(logo) = &self.logo { (picture(logo, "logo")) }
                                    bdi { (self.name) }
                                }
                            }
                            @if self.directory.is_shown() { a.chip href="#streams" { (words.all_streams) } }
                        }
                        main {
                            div { @if self.is_missing { p.notice { (words.missing) } } }
                            @match self.selected {
                                Some((broadcast, stream)) => { (self.station(broadcast, stream)) }
                                None => { (empty_state(words)) }
                            }
                            @if self.directory.is_shown() { (self.directory.render(self.query)) }
                        }
                        footer {
                            (words.credit) " · " a href="/admin/" { (words.staff_login) }
                            @if language.is_machine_translated() { " · " (words.machine_translation) }
                        }
                    }
                    (episode_player(words))
                    (status_line(words))
                }
            }
        };
        page.into_string()
    }

    fn head(&self) -> Html {
        let stream = self.selected.map(|(_, stream)| stream);
        let title = match stream {
            Some(stream) if self.query.mount.is_some() && stream.name != self.name => {
                format!("{} · {}", stream.name, self.name)
            }
            _ => self.name.clone(),
        };
        let description = stream.map(|stream| stream.description.clone()).filter(|text| !text.is_empty());
        let description = description.unwrap_or_else(|| fill(&self.words.listen_live, &[("name", &title)]));
        let cover = stream.map_or(&Cover::Default, |stream| &stream.cover);
        html! {
            script src="/static/player.js" defer {}
            (shared_head(&title, self.color))
            meta name="description" content=(description);
            meta property="og:type" content="website";
            meta property="og:site_name" content=(self.name);
            meta property="og:title" content=(title);
            meta property="og:description" content=(description);
            meta property="og:image" content=(cover.url(self.base));
            meta name="twitter:card" content="summary";
            link rel="icon" href=(self.logo.as_ref().unwrap_or(cover).url(""));
        }
    }

    fn station(&self, broadcast: &Broadcast<'_>, stream: &Stream<'_>) -> Html {
        html! {
            (self.hero(broadcast, stream))
            div { @if broadcast.takes_requests { (panel::render(broadcast.station, self.words)) } }
            div { @if let Some(week) = &self.week { (week.render(&self.words.schedule, self.base)) } }
            div { @if let Some(episodes) = &self.listen_again { (episodes.render(self.query, &self.timezone)) } }
            (self.recent_songs(broadcast))
            details.technical {
                summary { (self.words.technical) }
                div.columns {
                    (self.app_links(broadcast, stream))
                    (embed::codes(stream, self.week.is_some(), self.base, self.words))
                }
            }
        }
    }

    fn recent_songs(&self, broadcast: &Broadcast<'_>) -> Html {
        html! {
            section.panel.recent aria-labelledby="recent" {
                h2 id="recent" { (self.words.recent) }
                @if broadcast.history.is_empty() {
                    p.muted { (self.words.recent_empty) }
                } @else {
                    ol.songs {
                        @for play in &broadcast.history {
                            li {
                                (picture(&broadcast.art(Some(&play.song)), "thumb"))
                                div.text { (song_lines(&play.song)) }
                                (time(&self.timezone, play.song.started_ms, TimeStyle::Recent))
                            }
                        }
                    }
                }
            }
        }
    }

    /// The script updates elements by position, so the player's ancestors must have the same siblings in every state.
    fn hero(&self, broadcast: &Broadcast<'_>, stream: &Stream<'_>) -> Html {
        let song = broadcast.current.as_ref().filter(|song| !song.title.text().is_empty());
        let art = song.and_then(|song| Cover::of_title(&song.title)).or_else(|| self.week.as_ref()?.current_cover());
        let art = art.as_ref().unwrap_or(&stream.cover);
        let (words, listeners, has_video) = (self.words, broadcast.listeners(), stream.resolution.is_some());
        let audience = if has_video { &words.watching } else { &words.listening };
        html! {
            section.hero.video[has_video] aria-labelledby="selected" {
                (picture(art, "backdrop"))
                (picture(art, "cover"))
                div.about {
                    div {
                        p.facts {
                            (badge(broadcast, words))
                            @if let Some(genre) = &broadcast.genre { span { (genre) } }
                            @if listeners > 0 { span { (fill(audience, &[("count", &listeners)])) } }
                            @if let Some(website) = &broadcast.website { a href=(website) { (words.website) } }
                        }
                        h2 id="selected" tabindex="-1" dir="auto" { (stream.name) }
                        @if !stream.description.is_empty() { p.description dir="auto" { (stream.description) } }
                    }
                    div.shows { @if let Some(week) = &self.week { (week.now_and_next()) } }
                    div.now {
                        @if let Some(song) = song {
                            h3 { (words.now_playing) }
                            (song_lines(song))
                        } @else if broadcast.current.is_none() {
                            p { (words.off_air_hint) }
                        }
                    }
                    autoradio-player mount=(stream.mount.as_str()) name=(stream.name) cover=(stream.cover.url(""))
                        lang=(self.query.language.code()) video[has_video] {}
                    noscript {
                        @if has_video {
                            video controls playsinline preload="none" {
                                @if let Some(url) = stream.hls_url("") {
                                    source src=(url) type="application/vnd.apple.mpegurl";
                                }
                                source src=(stream.url("", ""));
                            }
                        } @else {
                            audio controls preload="none" src=(stream.url("", "")) {}
                        }
                    }
                }
            }
        }
    }

    fn app_links(&self, broadcast: &Broadcast<'_>, selected: &Stream<'_>) -> Html {
        let words = self.words;
        let link = |stream: &Stream<'_>, label: &str, url: String| {
            let description = fill(&words.link_for, &[("label", &label), ("name", stream.mount)]);
            html! { a.chip href=(url) aria-label=(description) { (label) } }
        };
        html! {
            section.panel aria-labelledby="apps" {
                h2 id="apps" {
                    @if selected.resolution.is_some() { (words.watch_in_app) } @else { (words.listen_in_app) }
                }
                p.muted { (words.app_hint) }
                @for stream in broadcast.streams() {
                    @let copy_label = fill(&words.copy_address, &[("name", stream.mount)]);
                    div.stream {
                        div.row {
                            @if stream.cover != broadcast.source.cover { (picture(&stream.cover, "thumb")) }
                            h3 { (stream_label(stream, &broadcast.source, words)) }
                        }
                        @if stream.description != broadcast.source.description { p.muted { (stream.description) } }
                        (copy_field(&stream.url(self.base, ""), &copy_label, words))
                        div.row {
                            (link(stream, "M3U", stream.url("", ".m3u")))
                            (link(stream, "PLS", stream.url("", ".pls")))
                            (link(stream, "XSPF", stream.url("", ".xspf")))
                            @if let Some(url) = stream.hls_url("") { (link(stream, "HLS", url)) }
                            @if stream.mount != selected.mount {
                                (link(stream, &words.use_in_player, self.query.only(Some(stream.mount.as_str())).url()))
                            }
                        }
                    }
                }
            }
        }
    }
}

fn empty_state(words: &Words) -> Html {
    html! {
        section.panel.empty {
            (picture(&Cover::Default, "cover"))
            h2 { (words.empty_heading) }
            p.muted { (words.empty_text) }
            p.muted { (words.empty_question) " " a href="/admin/" { (words.empty_login) } "." }
        }
    }
}

/// Such as `MP3 · 128 kbit/s`. The stream's name is included if it differs from the station's, or nothing else is known.
fn stream_label(stream: &Stream<'_>, source: &Stream<'_>, words: &Words) -> String {
    let format = stream.format.map(|format| match format {
        "opus" => "Opus".to_owned(),
        "vorbis" => "Ogg Vorbis".to_owned(),
        acronym => acronym.to_uppercase(),
    });
    let format = stream.resolution.map(|(width, height)| format!("{} {width}×{height}", words.video)).or(format);
    let name = (stream.name != source.name || format.is_none()).then(|| stream.name.clone());
    let bitrate = stream.bitrate_kbit_per_s.map(|rate| format!("{rate} kbit/s"));
    [name, format, bitrate].into_iter().flatten().collect::<Vec<_>>().join(" · ")
}
