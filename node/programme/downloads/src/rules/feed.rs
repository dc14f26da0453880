//! Finds the newest episode of an RSS or Atom feed. It tolerates the mistakes that podcast apps tolerate.

use autoradio_text::{file::TextFile, redact};
use quick_xml::{
    Reader,
    escape::unescape,
    events::{BytesStart, Event},
};
use url::Url;

use super::date::FeedDate;
use crate::DownloadError;

/// How much of a date an error quotes.
const QUOTED_CHARS_MAX: usize = 60;
/// How many intervals between episodes show a feed's rhythm.
const RECENT_INTERVALS: usize = 5;
const DAY_S: u64 = 86_400;

/// An entry of a feed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Episode {
    /// The URL of its audio, which may be relative.
    url: String,
    /// The values of `xml:base` that apply to the URL, from the outermost.
    bases: Vec<String>,
    pub(crate) date: Option<FeedDate>,
    /// Its date as the feed has it, if that cannot be read.
    unreadable_date: String,
    guid: String,
    /// Whether the feed declares the URL as audio.
    is_audio: bool,
}

impl Episode {
    /// Differs between episodes. It leaves out the URL's query if it can, because that often has a new token each time.
    pub(crate) fn identity(&self) -> String {
        let is_named = !self.guid.is_empty() || self.date.is_some();
        let url = if is_named { redact::bare_url(&self.url) } else { self.url.clone() };
        format!("{}\n{}\n{url}", self.guid, self.date.map_or(0, |date| date.usual_ms))
    }

    pub(crate) fn file_url(&self, feed_url: &Url) -> Result<Url, url::ParseError> {
        self.bases.iter().chain([&self.url]).try_fold(feed_url.clone(), |base, reference| base.join(reference))
    }

    /// When it was published. `appeared_ms` is a time at which its file is known to have appeared.
    pub(crate) fn published_ms(&self, appeared_ms: Option<u64>, now_ms: u64) -> Result<u64, DownloadError> {
        let published_ms = self.date.map(|date| date.published_ms(appeared_ms, now_ms)).or(appeared_ms);
        match published_ms {
            None if !self.unreadable_date.is_empty() => Err(DownloadError::Date(self.unreadable_date.clone())),
            _ => Ok(published_ms.map_or(now_ms, |ms| ms.min(now_ms))),
        }
    }

    /// Takes the URL of an element that names a file. Declared audio comes before a file of another or no type.
    fn offer_file(&mut self, tag: &BytesStart<'_>, bases: &[String]) {
        let url = match tag.name().0 {
            "enclosure" | "media:content" => attribute(tag, "url"),
            "link" | "atom:link" if attribute(tag, "rel") == "enclosure" => attribute(tag, "href"),
            _ => return,
        };
        let kind = attribute(tag, "type").to_ascii_lowercase();
        let is_audio = kind.starts_with("audio/");
        // `media:content` is mostly a picture, and often has no type.
        let is_other = tag.name().0 == "media:content"
            || ["image/", "text/", "application/pdf"].iter().any(|other| kind.starts_with(other));
        if !url.is_empty() && !self.is_audio && (is_audio || (self.url.is_empty() && !is_other)) {
            self.url = url;
            self.bases = [bases, &[attribute(tag, "xml:base")]].concat();
            self.is_audio = is_audio;
        }
    }

    fn take_text(&mut self, element: &str, text: &str) {
        match element {
            "guid" | "id" => text.clone_into(&mut self.guid),
            "pubDate" | "pubdate" | "published" => self.take_date(text),
            "updated" | "dc:date" if self.date.is_none() => self.take_date(text),
            _ => {}
        }
    }

    fn take_date(&mut self, text: &str) {
        match FeedDate::parse(text) {
            None => self.unreadable_date = text.chars().take(QUOTED_CHARS_MAX).collect(),
            date => self.date = date,
        }
    }
}

/// The episode to play.
#[derive(Debug)]
pub(crate) struct Newest {
    pub(crate) episode: Episode,
    /// Whether an episode was passed over because of its date.
    pub(crate) has_future_episode: bool,
    /// The usual time between the recent episodes, rounded to whole days.
    pub(crate) interval_s: u32,
}

/// The median passes over a bonus episode or a holiday.
fn usual_interval_s(mut dates_ms: Vec<u64>) -> u32 {
    dates_ms.sort_unstable();
    let recent = dates_ms.array_windows().rev().take(RECENT_INTERVALS);
    let mut intervals_ms = Vec::from_iter(recent.map(|[earlier, later]| later - earlier));
    intervals_ms.sort_unstable();
    let median_ms = intervals_ms.get(intervals_ms.len().saturating_sub(1) / 2).copied().unwrap_or(0);
    u32::try_from((median_ms / 1_000 + DAY_S / 2) / DAY_S * DAY_S).unwrap_or(u32::MAX)
}

/// Whether a body that begins like this is XML or HTML.
pub(crate) fn is_document(start: &[u8]) -> bool {
    let file = TextFile::decode(start);
    let mut chars = file.text().trim_start().chars();
    chars.next() == Some('<') && chars.next().is_some_and(|c| c.is_ascii_alphabetic() || c == '?' || c == '!')
}

/// Decodes entities. Many feeds leave the `&` in a URL as it is.
fn unescaped(text: &str) -> String {
    unescape(text).map_or_else(|_| text.replace("&amp;", "&").replace("&#038;", "&"), Into::into)
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> String {
    let mut attributes = tag.html_attributes();
    attributes.with_checks(false);
    let found = attributes.map_while(Result::ok).find(|attribute| attribute.key.0 == name);
    found.map(|attribute| unescaped(attribute.value.trim())).unwrap_or_default()
}

fn is_entry(name: &str) -> bool {
    matches!(name, "item" | "entry" | "atom:entry")
}

/// The entries that have a file, in the feed's order.
fn episodes(xml: &str) -> Result<Vec<Episode>, DownloadError> {
    let mut reader = Reader::from_str(xml);
    let config = reader.config_mut();
    config.check_end_names = false;
    config.allow_unmatched_ends = true;
    config.allow_dangling_amp = true;
    let (mut root, mut entry, mut text, mut all) = (None::<String>, None::<Episode>, String::new(), Vec::new());
    // The bases of the root, the channel and the entry.
    let mut bases = <[String; 3]>::default();
    loop {
        let event = reader.read_event();
        if let Ok(Event::Start(tag)) = &event {
            let levels = [root.is_none(), tag.name().0 == "channel", is_entry(tag.name().0)];
            if let Some((base, _)) = bases.iter_mut().zip(levels).find(|(_, is_level)| *is_level) {
                *base = attribute(tag, "xml:base");
            }
        }
        match event {
            Ok(Event::Start(tag)) if root.is_none() => match tag.name().0 {
                name @ ("rss" | "feed" | "atom:feed" | "rdf:RDF") => root = Some(name.into()),
                _ => return Err(DownloadError::NotAudio),
            },
            Ok(Event::Start(tag)) if is_entry(tag.name().0) => entry = Some(Episode::default()),
            Ok(Event::Start(tag) | Event::Empty(tag)) => {
                text.clear();
                if let Some(entry) = &mut entry {
                    entry.offer_file(&tag, &bases);
                }
            }
            Ok(Event::Text(part)) => text.push_str(&part),
            Ok(Event::CData(part)) => text.push_str(&part),
            Ok(Event::GeneralRef(name)) => text.push_str(&unescaped(&format!("&{};", &*name))),
            Ok(Event::End(tag)) if root.as_deref() == Some(tag.name().0) => return Ok(all),
            Ok(Event::End(tag)) if is_entry(tag.name().0) => all.extend(entry.take().filter(|it| !it.url.is_empty())),
            Ok(Event::End(tag)) => {
                if let Some(entry) = &mut entry {
                    entry.take_text(tag.name().0, text.trim());
                }
            }
            Ok(Event::Eof) | Err(_) if root.is_none() => return Err(DownloadError::NotAudio),
            // The part that is missing may have the newest episode.
            Ok(Event::Eof) | Err(_) => return Err(DownloadError::DamagedFeed),
            Ok(_) => {}
        }
    }
}

/// The episode with the latest date. Among equal dates, the first one is the newest. If the episode at the feed's newer
/// end has no readable date, its position decides. `charset` applies unless the feed declares one.
pub(crate) fn newest(body: &[u8], charset: &str, now_ms: u64) -> Result<Newest, DownloadError> {
    let file = TextFile::decode_xml(body, charset).unwrap_or_else(|_| TextFile::decode(body));
    let all = episodes(file.text().trim_start())?;
    let usual_ms = |episode: &Episode| episode.date.map(|date| date.usual_ms);
    let is_future = |episode: &Episode| episode.date.is_some_and(|date| date.is_future(now_ms));
    let has_future_episode = all.iter().any(is_future);
    let interval_s = usual_interval_s(all.iter().filter(|it| !is_future(it)).filter_map(usual_ms).collect());
    let mut dates = all.iter().filter_map(usual_ms);
    let ends_ms = dates.next().zip(dates.next_back());
    let unreadable = all.iter().find(|it| it.date.is_none() && !it.unreadable_date.is_empty());
    if let Some(episode) = unreadable.filter(|_| ends_ms.is_none() && all.len() > 1) {
        // Nothing shows at which end the feed grows.
        return Err(DownloadError::Date(episode.unreadable_date.clone()));
    }
    let newer_end = if ends_ms.is_some_and(|(first, last)| first < last) { all.len() - 1 } else { 0 };
    let rank = |at: usize, it: &Episode| (at == newer_end && it.date.is_none(), !is_future(it), usual_ms(it));
    let episode = all.into_iter().enumerate().rev().max_by_key(|(at, it)| rank(*at, it)).map(|(_, it)| it);
    Ok(Newest { episode: episode.ok_or(DownloadError::NoEpisode)?, has_future_episode, interval_s })
}

#[cfg(test)]
mod tests;
