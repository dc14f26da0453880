//! Finds the newest episode of an RSS or Atom feed. It tolerates the mistakes that podcast apps tolerate.

use autoradio_text::redact;
use encoding_rs::UTF_8;
use jiff::{Timestamp, civil::DateTime, fmt::rfc2822::DateTimeParser, tz::TimeZone};
use quick_xml::{
    Reader,
    escape::unescape,
    events::{BytesStart, Event},
};

use crate::DownloadError;

/// How far ahead an episode may be dated. A bulletin bears the time at which it is to air. An episode with a later date
/// has a wrong one, which must not hide its successors.
const EARLY_MS: u64 = 3_600_000;

/// An entry of a feed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Episode {
    /// The URL of its audio, which may be relative.
    pub(crate) url: String,
    pub(crate) published_ms: Option<u64>,
    guid: String,
    /// Whether the feed declares the URL as audio.
    is_audio: bool,
}

impl Episode {
    /// Differs between episodes. It leaves out the URL's query if it can, because that often has a new token each time.
    pub(crate) fn identity(&self) -> String {
        let is_named = !self.guid.is_empty() || self.published_ms.is_some();
        let url = if is_named { redact::bare_url(&self.url) } else { self.url.clone() };
        format!("{}\n{}\n{url}", self.guid, self.published_ms.unwrap_or(0))
    }

    /// Takes the URL of an element that names a file. Declared audio comes before a file of another or no type.
    fn offer_file(&mut self, tag: &BytesStart<'_>) {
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
            self.is_audio = is_audio;
        }
    }

    fn take_text(&mut self, element: &str, text: &str) {
        match element {
            "guid" | "id" => text.clone_into(&mut self.guid),
            "pubDate" | "pubdate" | "published" => self.published_ms = parse_date(text).or(self.published_ms),
            "updated" | "dc:date" => self.published_ms = self.published_ms.or_else(|| parse_date(text)),
            _ => {}
        }
    }
}

/// The episode to play.
#[derive(Debug)]
pub(crate) struct Newest {
    pub(crate) episode: Episode,
    /// Whether an episode was passed over because of its date.
    pub(crate) has_future_episode: bool,
}

/// Dates and URLs are ASCII, so a legacy charset can be read as UTF-8.
fn decode(body: &[u8]) -> String {
    UTF_8.decode(body).0.into_owned()
}

/// Whether a body that begins like this is XML or HTML.
pub(crate) fn is_document(start: &[u8]) -> bool {
    let text = decode(start);
    let mut chars = text.trim_start().chars();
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

/// Rewrites a date such as `4 January 2027 9:00` in the form of RFC 2822.
fn tidied(date: &str) -> Option<String> {
    let mut words = date.split_whitespace();
    let (day, month, year) = (words.next()?, words.next()?.get(..3)?, words.next()?);
    let (hour, rest) = words.next().unwrap_or("00:00").split_once(':')?;
    let zone = words.next().unwrap_or("+0000").replace(':', "");
    Some(format!("{day} {month} {year} {hour:0>2}:{rest} {zone}"))
}

fn parse_date(text: &str) -> Option<u64> {
    // The weekday is often wrong, or in another language.
    let date = text.split_once(',').map_or(text, |(_, date)| date).trim();
    let rfc_2822 = |date: &str| DateTimeParser::new().parse_timestamp(date).ok();
    let with_offset = || {
        let (time, zone) = date.rsplit_once(' ')?;
        rfc_2822(&format!("{time} {}", zone.replace(':', "")))
    };
    let time = rfc_2822(date)
        .or_else(|| text.parse::<Timestamp>().ok())
        .or_else(with_offset)
        .or_else(|| rfc_2822(&format!("{date} +0000")))
        .or_else(|| rfc_2822(&tidied(date)?))
        .or_else(|| TimeZone::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok());
    time?.as_millisecond().try_into().ok()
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
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag)) if root.is_none() => match tag.name().0 {
                name @ ("rss" | "feed" | "atom:feed" | "rdf:RDF") => root = Some(name.into()),
                _ => return Err(DownloadError::NotAudio),
            },
            Ok(Event::Start(tag)) if is_entry(tag.name().0) => entry = Some(Episode::default()),
            Ok(Event::Start(tag) | Event::Empty(tag)) => {
                text.clear();
                if let Some(entry) = &mut entry {
                    entry.offer_file(&tag);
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
/// end has no readable date, its position decides.
pub(crate) fn newest(body: &[u8], now_ms: u64) -> Result<Newest, DownloadError> {
    let all = episodes(decode(body).trim_start())?;
    let is_future = |episode: &Episode| episode.published_ms.is_some_and(|ms| ms > now_ms + EARLY_MS);
    let has_future_episode = all.iter().any(is_future);
    let mut dates = all.iter().filter_map(|episode| episode.published_ms);
    let is_oldest_first = dates.next().zip(dates.next_back()).is_some_and(|(first, last)| first < last);
    let newer_end = if is_oldest_first { all.len() - 1 } else { 0 };
    let rank =
        |at: usize, it: &Episode| (at == newer_end && it.published_ms.is_none(), !is_future(it), it.published_ms);
    let episode = all.into_iter().enumerate().rev().max_by_key(|(at, it)| rank(*at, it)).map(|(_, it)| it);
    Ok(Newest { episode: episode.ok_or(DownloadError::NoEpisode)?, has_future_episode })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rules::example::NOON_MS;

    fn item(file: &str, date: &str) -> String {
        format!(
            r#"<item><title>Q & A</title><pubDate>{date}</pubDate><enclosure url="{file}" type="audio/mpeg"/></item>"#
        )
    }

    fn rss(items: &[String]) -> String {
        format!("\n<?xml version=\"1.0\"?><rss><channel><pubDate>x</pubDate>{}</channel></rss>", items.concat())
    }

    fn url(feed: &str) -> String {
        newest(feed.as_bytes(), NOON_MS).unwrap().episode.url
    }

    #[test]
    fn date_decides_and_not_the_position() {
        let (old, new) = (item("old", "Tue, 05 Jan 2027 11:30:00 +0100"), item("new", "Tue, 05 Jan 2027 11:00:00 GMT"));
        assert_eq!([url(&rss(&[old.clone(), new.clone()])), url(&rss(&[new, old]))], ["new", "new"]);
        assert_eq!(url(&rss(&[item("first", ""), item("second", "yesterday")])), "first");
        let [odd, a, b] = [item("odd", "gestern"), item("a", "01 Jan 2027"), item("b", "02 Jan 2027")];
        assert_eq!(url(&rss(&[odd.clone(), b.clone(), a.clone()])), "odd");
        assert_eq!([url(&rss(&[a.clone(), b.clone(), odd.clone()])), url(&rss(&[b, a, odd]))], ["odd", "b"]);
    }

    #[test]
    fn episode_with_next_months_date_hides_no_other() {
        let feed = rss(&[item("wrong", "05 Feb 2027 09:00 GMT"), item("early", "05 Jan 2027 12:05 GMT")]);
        let found = newest(feed.as_bytes(), NOON_MS).unwrap();
        assert_eq!((found.episode.url.as_str(), found.has_future_episode), ("early", true));
    }

    #[test]
    fn dates_are_read_as_publishers_write_them() {
        for date in [
            "Tue, 05 Jan 2027 07:00:00 EST",
            "Fri, 5 Jan 2027 12:00:00 GMT",
            "Dienstag, 05 Jan 2027 13:00:00 +01:00",
            "Tue, 05 Jan 2027 12:00:00",
            "2027-01-05T13:00:00+01:00",
            "2027-01-05 12:00:00",
            "Tue, 5 Jan 2027 7:00:00 EST",
            "Tue, 05 January 2027 12:00:00 GMT",
        ] {
            assert_eq!(parse_date(date), Some(NOON_MS), "{date}");
        }
    }

    #[test]
    fn atom_entry_gives_its_audio_and_not_its_page_or_picture() {
        let feed = r#"<feed><entry><updated>2027-01-05T11:00:00Z</updated><published>2026-01-01T00:00:00Z</published>
            <link rel="enclosure" href="corrected.mp3"/></entry>
            <entry><published><![CDATA[2027-01-04T00:00:00Z]]></published><content><p>a<br>b</p></content>
            <link href="page"/><link rel="enclosure" type="image/png" href="cover"/>
            <link rel="enclosure" type="audio/mp4" href="a.m4a?x=1&amp;y=2&z=3"/></entry></feed>"#;
        assert_eq!(url(feed), "a.m4a?x=1&y=2&z=3");
        let wide = Vec::from_iter(format!("\u{feff}{feed}").encode_utf16().flat_map(u16::to_le_bytes));
        assert!(is_document(&wide) && newest(&wide, NOON_MS).is_ok());
    }

    #[test]
    fn document_without_an_episode_is_an_error() {
        let error = |text: &str| newest(text.as_bytes(), NOON_MS).unwrap_err().to_string();
        assert!(error("<!DOCTYPE html><html><body>Please log in</body></html>").contains("web page"));
        assert!(error(&rss(&["<item><title>A post</title></item>".into()])).contains("no episode with audio"));
        assert!(error(rss(&[item("old", "")]).trim_end_matches("</channel></rss>")).contains("incomplete"));
    }

    #[test]
    fn new_token_in_the_url_is_no_new_episode() {
        let identity = |file, date| newest(rss(&[item(file, date)]).as_bytes(), NOON_MS).unwrap().episode.identity();
        let (ten, eleven) = ("05 Jan 2027 10:00 GMT", "05 Jan 2027 11:00 GMT");
        assert_eq!(identity("https://a.example/a.mp3?t=1", ten), identity("https://a.example/a.mp3?t=2", ten));
        assert_ne!(identity("https://a.example/a.mp3", ten), identity("https://a.example/a.mp3", eleven));
    }
}
