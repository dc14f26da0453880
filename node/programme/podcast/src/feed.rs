//! Writes a show's feed in RSS 2.0, with Apple's tags and those of Podcasting 2.0.

use autoradio_icy::{target::percent_encode, xml::escaped};
use autoradio_machine::{
    Catalog, ContentId, MountName, Picture,
    library::{Episode, PublicEpisode},
    show::Show,
};
use autoradio_placement::mounts::{
    stream_info,
    visibility::{is_hidden, is_protected},
};
use data_encoding::HEXLOWER;
use jiff::{Timestamp, fmt::rfc2822::DateTimePrinter};
use serde_json::json;
use sha1::Sha1;
use sha2::{Digest, Sha256};

use crate::address::{audio_path, chapters_path, episode_cover_path, feed_path, versioned_cover_path};

/// The media type of a feed.
pub const FEED_TYPE: &str = "application/rss+xml; charset=utf-8";
/// The media type of a chapters file.
pub const CHAPTERS_TYPE: &str = "application/json+chapters";
/// A feed lists the newest episodes up to this number. It is built for each request, and apps poll it.
pub(crate) const EPISODES_MAX: usize = 500;
/// A longer description of the show is not repeated in the episodes that have none.
const REPEATED_BYTES_MAX: usize = 300;
const START: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<rss version=\"2.0\" \
    xmlns:itunes=\"http://www.itunes.com/dtds/podcast-1.0.dtd\" \
    xmlns:podcast=\"https://podcastindex.org/namespace/1.0\" xmlns:atom=\"http://www.w3.org/2005/Atom\">\n<channel>\n";
/// The UUID namespace of `podcast:guid`.
const GUID_NAMESPACE: u128 = 0xead4c236_bf58_58c6_a2c6_a6b28d128cb6;

/// The cover in a feed.
pub type Artwork<'a> = Picture<'a>;

/// A show's podcast at one time.
#[derive(Clone, Copy)]
pub struct Feed<'a> {
    /// The cluster's configuration.
    pub catalog: &'a Catalog,
    /// The show's mount.
    pub mount: &'a MountName,
    /// The show.
    pub show: &'a Show,
    /// The time that decides which episodes have expired.
    pub now_ms: u64,
}

impl<'a> Feed<'a> {
    /// The show's cover, or else the mount's, or else the logo. A URL with a login is not published.
    #[must_use]
    pub fn artwork(&self) -> Option<Artwork<'a>> {
        let of_mount = self.catalog.mounts.get(self.mount).and_then(|mount| mount.cover.as_deref());
        let cover = [self.show.cover.as_deref(), of_mount].into_iter().flatten().find_map(Picture::of);
        cover.or_else(|| self.catalog.logo(Some(self.mount)))
    }

    /// The public page that has the show.
    fn home(&self, base: &str) -> String {
        if self.catalog.has_own_appearance(self.mount) && !self.is_unlisted() {
            format!("{base}/?station={}", percent_encode(self.mount.as_str(), b"/-._~"))
        } else {
            format!("{base}/")
        }
    }

    /// A name that a source announces is not used, because it changes with each DJ.
    pub(crate) fn author(&self) -> Option<&'a str> {
        let station = || stream_info::configured(self.catalog, self.mount, "name");
        self.show.publishing.author.as_deref().or_else(station).filter(|name| !name.trim().is_empty())
    }

    pub(crate) fn episodes(&self) -> Vec<PublicEpisode> {
        let mut episodes = self.catalog.public_episodes(self.mount, self.show, self.now_ms);
        episodes.truncate(EPISODES_MAX);
        episodes
    }

    /// Whether directories and search engines must not list the show.
    #[must_use]
    pub fn is_unlisted(&self) -> bool {
        is_hidden(self.catalog, self.mount) || is_protected(self.catalog, self.mount)
    }

    /// The feed, or `None` if the show's podcast is off. `base` is the node's URL as the client sees it. `query` holds
    /// the client's credentials, which each URL repeats. `cover` is the content of an uploaded [`Self::artwork`],
    /// and its media type.
    #[must_use]
    pub fn to_xml(&self, base: &str, query: &str, cover: Option<(ContentId, &str)>) -> Option<String> {
        let (Self { catalog, mount, show, .. }, mut xml) = (*self, Xml(START.to_owned()));
        let url = |path: &str| format!("{base}{path}{}{query}", if query.is_empty() { "" } else { "?" });
        let (path, home) = (feed_path(mount, show)?, self.home(base));
        xml.text("title", &show.name);
        xml.text("link", stream_info::configured(catalog, mount, "url").unwrap_or(&home));
        xml.empty("atom:link", &[("href", &url(&path)), ("rel", "self"), ("type", "application/rss+xml")]);
        xml.text(
            "description",
            &as_description(if show.description.is_empty() { &show.name } else { &show.description }),
        );
        // The host is left out, so that the id is the same under each of the cluster's names.
        xml.text("podcast:guid", &show.publishing.guid.clone().unwrap_or_else(|| guid(&path)));
        xml.text("itunes:new-feed-url", show.publishing.moved_to.as_deref().unwrap_or_default());
        if let Some(email) = &show.publishing.email {
            xml.0 += "<itunes:owner>\n";
            xml.text("itunes:name", self.author().unwrap_or(&show.name));
            xml.text("itunes:email", email);
            xml.0 += "</itunes:owner>\n";
        }
        xml.text("language", show.publishing.language.as_deref().unwrap_or_default());
        xml.text("itunes:author", self.author().unwrap_or_default());
        xml.text("itunes:explicit", &show.publishing.explicit.to_string());
        xml.text("itunes:block", if self.is_unlisted() { "Yes" } else { "" });
        match (show.publishing.parent_category(), &show.publishing.category) {
            (Some(parent), Some(category)) => {
                xml.0 += &format!("<itunes:category text=\"{}\">\n", escaped(parent));
                xml.empty("itunes:category", &[("text", category)]);
                xml.0 += "</itunes:category>\n";
            }
            (None, Some(category)) => xml.empty("itunes:category", &[("text", category)]),
            (_, None) => {}
        }
        match (self.artwork(), cover) {
            (Some(Artwork::Remote(image)), _) => xml.empty("itunes:image", &[("href", image)]),
            (Some(Artwork::File(_)), Some((content, media_type))) => {
                let image = url(&versioned_cover_path(mount, show, &format!("-{content:x}"), media_type));
                xml.empty("itunes:image", &[("href", &image)]);
            }
            _ => {}
        }
        self.episodes().iter().for_each(|episode| self.write_item(&mut xml, episode, &url));
        Some(xml.0 + "</channel>\n</rss>\n")
    }

    fn write_item(&self, xml: &mut Xml, public: &PublicEpisode, url: &dyn Fn(&str) -> String) {
        let (Self { mount, show, .. }, episode, clip) = (*self, &public.episode, public.episode.clip());
        xml.0 += "<item>\n";
        xml.text("title", &public.title);
        let inherits = episode.description.is_empty() && show.description.len() <= REPEATED_BYTES_MAX;
        let description = if inherits { &show.description } else { &episode.description };
        xml.text("description", &as_description(description));
        xml.0 += &format!("<guid isPermaLink=\"false\">{}</guid>\n", escaped(&episode.guid_in(show.id, &public.id)));
        xml.text("pubDate", &rfc2822(episode.aired_ms.start).unwrap_or_default());
        let (audio, bytes) = (url(&audio_path(mount, show, public)), clip.track.bytes.to_string());
        xml.empty("enclosure", &[("url", &audio), ("length", &bytes), ("type", episode.format.content_type())]);
        xml.text("itunes:duration", &((clip.length_ms() + 500) / 1_000).to_string());
        for (tag, number) in [("itunes:season", episode.season), ("itunes:episode", episode.number)] {
            xml.text(tag, &number.map(|number| number.to_string()).unwrap_or_default());
        }
        if let Some(cover) = episode_cover_path(mount, show, public) {
            xml.empty("itunes:image", &[("href", &url(&cover))]);
        }
        if !episode.untrimmed_chapters.is_empty() {
            let chapters = url(&chapters_path(mount, show, public));
            xml.empty("podcast:chapters", &[("url", &chapters), ("type", CHAPTERS_TYPE)]);
        }
        xml.0 += "</item>\n";
    }
}

struct Xml(String);

impl Xml {
    /// Writes nothing if the text is empty.
    fn text(&mut self, name: &str, text: &str) {
        if !text.is_empty() {
            let lines: Vec<_> = text.lines().map(escaped).collect();
            self.0 += &format!("<{name}>{}</{name}>\n", lines.join("\n"));
        }
    }

    fn empty(&mut self, name: &str, attributes: &[(&str, &str)]) {
        let list: String = attributes.iter().map(|(key, value)| format!(" {key}=\"{}\"", escaped(value))).collect();
        self.0 += &format!("<{name}{list}/>\n");
    }
}

/// Apps read a description as HTML if it looks like HTML. Such text is therefore escaped as HTML, in a paragraph that
/// leaves them no doubt.
fn as_description(text: &str) -> String {
    let has_entity = text.split('&').skip(1).any(|rest| rest.starts_with(|c: char| c.is_alphanumeric() || c == '#'));
    if !has_entity && !text.contains('<') {
        return text.to_owned();
    }
    // gPodder's parser garbles named entities that are close to each other.
    let html = text.replace('&', "&#38;").replace('<', "&#60;").replace('>', "&#62;");
    format!("<p>{}</p>", html.replace('\n', "<br>"))
}

fn rfc2822(time_ms: u64) -> Option<String> {
    let time = Timestamp::from_millisecond(time_ms.try_into().ok()?).ok()?;
    DateTimePrinter::new().timestamp_to_rfc9110_string(&time).ok()
}

/// A UUID of version 5 (RFC 9562).
pub(crate) fn guid(name: &str) -> String {
    let input = [&GUID_NAMESPACE.to_be_bytes(), name.as_bytes()].concat();
    let mut id = Sha1::digest(input).to_vec();
    (id[6], id[8]) = (id[6] & 0x0f | 0x50, id[8] & 0x3f | 0x80);
    [0..4, 4..6, 6..8, 8..10, 10..16].map(|part| HEXLOWER.encode(&id[part])).join("-")
}

/// An episode's chapters in the JSON format of Podcasting 2.0.
#[must_use]
pub fn chapters(episode: &Episode) -> String {
    let list = episode.chapters().into_iter();
    let list: Vec<_> = list.map(|it| json!({ "startTime": it.start_ms as f64 / 1_000.0, "title": it.title })).collect();
    json!({ "version": "1.2.0", "chapters": list }).to_string()
}

/// A hash of a document, for its `ETag`.
#[must_use]
pub fn version_of(document: &str) -> String {
    HEXLOWER.encode(&Sha256::digest(document.as_bytes())[..16])
}
