//! Renders the public page. It is complete without JavaScript; `web/page.js` keeps it current and adds the player.

use autoradio_icy::xml::escaped;
use autoradio_machine::MountName;
use jiff::{Timestamp, tz::TimeZone};
use maud::{DOCTYPE, Markup, html};

use super::{
    broadcast::{Broadcast, Stream, query_value},
    cover::Cover,
    directory::{Directory, Query},
    markup::{badge, picture, song_lines},
};

/// Everything that the page shows.
pub(crate) struct Page<'a> {
    /// The node's URL as the client sees it, without a trailing slash.
    pub(crate) base: &'a str,
    pub(crate) timezone: TimeZone,
    /// The name of the whole site.
    pub(crate) name: String,
    pub(crate) query: &'a Query,
    /// The station at the top of the page, and the mount that its player plays. `None` if nothing is listed.
    pub(crate) selected: Option<(Broadcast<'a>, &'a MountName)>,
    /// Whether the query names a mount that is not listed.
    pub(crate) is_missing: bool,
    pub(crate) directory: Directory<'a>,
}

impl Page<'_> {
    pub(crate) fn render(&self) -> String {
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head { (self.head()) }
                body {
                    div id="page" {
                        header {
                            h1 { a href="/" { (self.name) } }
                            @if self.directory.is_shown() { a.chip href="#streams" { "All streams" } }
                        }
                        main {
                            div {
                                @if self.is_missing {
                                    p.notice { "That stream does not exist, or is not public." }
                                }
                            }
                            @match &self.selected {
                                Some((broadcast, mount)) => { (self.station(broadcast, broadcast.stream(mount))) }
                                None => { (empty_state()) }
                            }
                            @if self.directory.is_shown() { (self.directory.render(self.query)) }
                        }
                        footer { "Streaming with autoradio · " a href="/admin/" { "Staff login" } }
                    }
                    p id="status" role="status" {}
                }
            }
        };
        page.into_string()
    }

    fn head(&self) -> Markup {
        let stream = self.selected.as_ref().map(|(broadcast, mount)| broadcast.stream(mount));
        let title = match stream {
            Some(stream) if self.query.mount.is_some() && stream.name != self.name => {
                format!("{} · {}", stream.name, self.name)
            }
            _ => self.name.clone(),
        };
        let description = stream.map(|stream| stream.description.clone()).filter(|text| !text.is_empty());
        let description = description.unwrap_or_else(|| format!("Listen to {title} live."));
        let cover = stream.map_or(&Cover::Default, |stream| &stream.cover);
        html! {
            meta charset="utf-8";
            meta name="viewport" content="width=device-width, initial-scale=1";
            meta name="color-scheme" content="light dark";
            title { (title) }
            meta name="description" content=(description);
            meta property="og:type" content="website";
            meta property="og:site_name" content=(self.name);
            meta property="og:title" content=(title);
            meta property="og:description" content=(description);
            meta property="og:image" content=(cover.url(self.base));
            meta name="twitter:card" content="summary";
            link rel="icon" href=(cover.url(""));
            link rel="stylesheet" href="/static/public/page.css";
            script src="/static/player.js" defer {}
            script src="/static/public/page.js" type="module" {}
        }
    }

    fn station(&self, broadcast: &Broadcast<'_>, stream: &Stream<'_>) -> Markup {
        html! {
            (hero(broadcast, stream))
            div.columns {
                (self.recent_songs(broadcast))
                div.stack {
                    (app_links(broadcast, stream, self.base))
                    (embed_code(stream, self.base))
                }
            }
        }
    }

    fn recent_songs(&self, broadcast: &Broadcast<'_>) -> Markup {
        html! {
            section.panel aria-labelledby="recent" {
                h2 id="recent" { "Recently played" }
                @if broadcast.history.is_empty() {
                    p.muted { "Songs appear here after they have played." }
                } @else {
                    ol.songs {
                        @for play in &broadcast.history {
                            li {
                                (picture(&broadcast.art(Some(&play.song)), "thumb"))
                                div.text { (song_lines(&play.song)) }
                                (self.time(play.song.started_ms))
                            }
                        }
                    }
                }
            }
        }
    }

    /// The time of day in the cluster's time zone. The script converts it to the listener's.
    fn time(&self, at_ms: u64) -> Markup {
        let at =
            i64::try_from(at_ms / 1_000).ok().and_then(|at_s| Timestamp::from_second(at_s).ok()).unwrap_or_default();
        let clock = self.timezone.to_datetime(at).strftime("%H:%M").to_string();
        html! { time datetime=(at.to_string()) { (clock) } }
    }
}

fn empty_state() -> Markup {
    html! {
        section.panel.empty {
            (picture(&Cover::Default, "cover"))
            h2 { "Nothing is on air yet" }
            p.muted { "This station has no public streams. They appear here as soon as it starts broadcasting." }
            p.muted { "Is this your station? " a href="/admin/" { "Log in to add a stream" } "." }
        }
    }
}

/// The script updates elements by position, so the player's ancestors must have the same siblings in every state.
fn hero(broadcast: &Broadcast<'_>, stream: &Stream<'_>) -> Markup {
    let song = broadcast.current.as_ref().filter(|song| !song.title.text().is_empty());
    let art = song.and_then(|song| Cover::of_title(&song.title)).unwrap_or_else(|| stream.cover.clone());
    let listeners = broadcast.listeners();
    let has_video = stream.resolution.is_some();
    html! {
        section.hero.video[has_video] aria-labelledby="selected" {
            (picture(&art, "backdrop"))
            (picture(&art, "cover"))
            div.about {
                div {
                    p.facts {
                        (badge(broadcast))
                        @if let Some(genre) = &broadcast.genre { span { (genre) } }
                        @if listeners > 0 { span { (listeners) @if has_video { " watching" } @else { " listening" } } }
                        @if let Some(website) = &broadcast.website { a href=(website) { "Website" } }
                    }
                    h2 id="selected" tabindex="-1" dir="auto" { (stream.name) }
                    @if !stream.description.is_empty() { p.description dir="auto" { (stream.description) } }
                }
                div.now {
                    @if let Some(song) = song {
                        h3 { "Now playing" }
                        (song_lines(song))
                    } @else if broadcast.current.is_none() {
                        p { "Press play to listen as soon as the next broadcast begins." }
                    }
                }
                autoradio-player mount=(stream.mount.as_str()) name=(stream.name) cover=(stream.cover.url(""))
                    video[has_video] {}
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

fn app_links(broadcast: &Broadcast<'_>, selected: &Stream<'_>, base: &str) -> Markup {
    let link = |stream: &Stream<'_>, label: &str, url: String| {
        html! { a.chip href=(url) aria-label={ (label) " for " (stream.mount.as_str()) } { (label) } }
    };
    html! {
        section.panel aria-labelledby="apps" {
            h2 id="apps" { @if selected.resolution.is_some() { "Watch in an app" } @else { "Listen in an app" } }
            p.muted { "Open a playlist in VLC, a radio app or a smart speaker, or paste the address." }
            @for stream in broadcast.streams() {
                div.stream {
                    div.row {
                        @if stream.cover != broadcast.source.cover { (picture(&stream.cover, "thumb")) }
                        h3 { (stream_label(stream, &broadcast.source)) }
                    }
                    @if stream.description != broadcast.source.description { p.muted { (stream.description) } }
                    (copy_field(&stream.url(base, ""), &format!("Copy the address of {}", stream.mount)))
                    div.row {
                        (link(stream, "M3U", stream.url("", ".m3u")))
                        (link(stream, "PLS", stream.url("", ".pls")))
                        (link(stream, "XSPF", stream.url("", ".xspf")))
                        @if let Some(url) = stream.hls_url("") { (link(stream, "HLS", url)) }
                        @if stream.mount != selected.mount { (link(stream, "Use in the player", stream.page_url(""))) }
                    }
                }
            }
        }
    }
}

/// Such as `MP3 · 128 kbit/s`. The stream's name is included if it differs from the station's, or nothing else is known.
fn stream_label(stream: &Stream<'_>, source: &Stream<'_>) -> String {
    let format = stream.format.map(|format| match format {
        "opus" => "Opus".to_owned(),
        "vorbis" => "Ogg Vorbis".to_owned(),
        acronym => acronym.to_uppercase(),
    });
    let format = stream.resolution.map(|(width, height)| format!("Video {width}×{height}")).or(format);
    let name = (stream.name != source.name || format.is_none()).then(|| stream.name.clone());
    let bitrate = stream.bitrate_kbit_per_s.map(|rate| format!("{rate} kbit/s"));
    [name, format, bitrate].into_iter().flatten().collect::<Vec<_>>().join(" · ")
}

fn embed_code(stream: &Stream<'_>, base: &str) -> Markup {
    let size = match stream.resolution {
        Some(_) => r#"width="640" height="432" allowfullscreen style="border: 0; max-width: 100%""#,
        None => r#"width="400" height="72" style="border: 0""#,
    };
    let code = format!(
        r#"<iframe src="{base}/player.html?mount={}" title="{}" {size}></iframe>"#,
        query_value(stream.mount.as_str()),
        escaped(&stream.name)
    );
    html! {
        section.panel aria-labelledby="embed" {
            h2 id="embed" { "Embed the player" }
            p.muted { "Paste this code into your website." }
            (copy_field(&code, "Copy the embed code"))
        }
    }
}

/// The script shows the button.
fn copy_field(text: &str, label: &str) -> Markup {
    html! { div.copy { code { (text) } button type="button" aria-label=(label) hidden { "Copy" } } }
}
