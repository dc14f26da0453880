//! Finds the URLs in the playlists of upstream stations: M3U, PLS, ASX, XSPF and SMIL. HLS playlists are passed on to
//! `hls`.

use autoradio_icy::playlist::{self, lines};
use url::Url;

use super::{
    hls::{self, MediaPlaylist},
    xml_playlist,
};

/// The maximum number of URLs taken from a playlist. Stations list a few servers, or the files of a programme.
pub const ENTRIES_MAX: usize = 256;
/// A line with one of these extensions is a playlist entry even if it contains spaces.
const FILE_EXTENSIONS: [&str; 7] = ["mp3", "aac", "ogg", "oga", "opus", "flac", "webm"];

/// Why a playlist has nothing playable.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlaylistError {
    #[error("the playlist lists no stream")]
    Empty,
    /// No entry is HTTP or HTTPS. The first one has this scheme.
    #[error("the playlist lists only {0}:// URLs; a relay supports http:// and https://")]
    Scheme(String),
    /// A line of an HLS playlist exceeds this many bytes.
    #[error("a line of the HLS playlist is longer than {} KiB", .0 / 1024)]
    LongLine(usize),
    /// An HLS byte range cannot be parsed.
    #[error("the HLS playlist has a malformed byte range")]
    ByteRange,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlaylistContents {
    /// URLs of streams or of other playlists, the best first.
    Urls(Vec<Url>),
    /// The segments of an HLS stream.
    Media(MediaPlaylist),
}

#[derive(Clone, Copy)]
enum Format {
    M3u,
    /// PLS, the INI form of ASX, and Internet shortcuts. The entries' keys are this word and an optional number.
    Ini(&'static str),
    Xml,
}

fn format_of(text: &str) -> Option<Format> {
    let first = lines(text).next()?;
    if first.starts_with('<') {
        return xml_playlist::is_playlist(text).then_some(Format::Xml);
    }
    let entry = lines(text).find(|line| !line.starts_with(['#', ';'])).unwrap_or_default();
    if entry.eq_ignore_ascii_case("[playlist]") {
        Some(Format::Ini("file"))
    } else if entry.eq_ignore_ascii_case("[reference]") {
        Some(Format::Ini("ref"))
    } else if entry.eq_ignore_ascii_case("[internetshortcut]") {
        Some(Format::Ini("url"))
    } else {
        // An M3U playlist needs no header, but a message such as "Not found" must not be requested as a relative URL.
        let is_path = entry.contains(['/', '.']) && !entry.contains([' ', '"', '<', '{']) && !entry.ends_with('.');
        let is_file = entry.rsplit_once('.').is_some_and(|(_, end)| FILE_EXTENSIONS.contains(&&*end.to_lowercase()));
        (first.starts_with('#') || is_path || is_file || lines(text).any(is_absolute)).then_some(Format::M3u)
    }
}

/// Whether the line starts with a scheme and `://`.
fn is_absolute(line: &str) -> bool {
    line.split_once("://").is_some_and(|(scheme, _)| scheme.chars().all(|c| c.is_ascii_alphanumeric()))
}

/// Whether the text is a playlist rather than a web page or a message.
#[must_use]
pub fn is_playlist(text: &str) -> bool {
    format_of(text).is_some()
}

/// Parses a playlist that was fetched from `base`. The format is detected from the text.
///
/// # Errors
/// The playlist has nothing playable.
pub fn read_playlist(text: &str, base: &Url) -> Result<PlaylistContents, PlaylistError> {
    let text = text.trim_start_matches('\u{feff}').trim_start();
    let has_tag = |tags: &[&str]| lines(text).any(|line| tags.iter().any(|tag| line.starts_with(tag)));
    let entries: Vec<String> = match format_of(text) {
        Some(Format::M3u) if has_tag(&["#EXT-X-STREAM-INF", "#EXT-X-MEDIA:"]) => {
            return listed(hls::variants(text, base));
        }
        // A list of streams may carry other HLS tags, such as `#EXT-X-VERSION`.
        // The duration -1 marks an endless stream, which is never a segment.
        Some(Format::M3u)
            if has_tag(&["#EXT-X-TARGETDURATION", "#EXT-X-MEDIA-SEQUENCE"]) && !has_tag(&["#EXTINF:-1"]) =>
        {
            return MediaPlaylist::parse(text, base).map(PlaylistContents::Media);
        }
        Some(Format::M3u) => first_urls(playlist::entries(text)),
        Some(Format::Ini(key)) => first_urls(playlist::numbered_values(text, key)),
        Some(Format::Xml) => xml_playlist::entries(text, ENTRIES_MAX),
        None => Vec::new(),
    };
    let urls: Vec<Url> = entries.iter().filter_map(|entry| join(base, entry)).collect();
    match entries.iter().find_map(|entry| Url::parse(entry).ok()) {
        Some(other) if urls.is_empty() => Err(PlaylistError::Scheme(other.scheme().into())),
        _ => listed(urls),
    }
}

/// An entry that starts with `#` can name a local file, but as a URL it would name the playlist itself.
fn first_urls(entries: Vec<&str>) -> Vec<String> {
    entries.into_iter().filter(|entry| !entry.starts_with('#')).take(ENTRIES_MAX).map(str::to_owned).collect()
}

fn listed(mut urls: Vec<Url>) -> Result<PlaylistContents, PlaylistError> {
    urls.truncate(ENTRIES_MAX);
    if urls.is_empty() { Err(PlaylistError::Empty) } else { Ok(PlaylistContents::Urls(urls)) }
}

/// Resolves a playlist entry against `base`. `None` unless the result is an HTTP or HTTPS URL. Some playlists write
/// `icy://` for a SHOUTcast server, which speaks HTTP.
pub(super) fn join(base: &Url, url: &str) -> Option<Url> {
    let shoutcast = url.strip_prefix("icy://").or_else(|| url.strip_prefix("icyx://"));
    let joined = shoutcast.map_or_else(|| base.join(url), |rest| Url::parse(&format!("http://{rest}")));
    joined.ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<PlaylistContents, PlaylistError> {
        read_playlist(text, &Url::parse("http://radio.example/lists/a").unwrap())
    }

    #[test]
    fn each_format_is_parsed() {
        let expected = ["http://one.example:8000/live.mp3", "http://radio.example/two?a=1&b=2"];
        for text in [
            "#EXTM3U\r\n#EXTINF:-1,One\r\nONE\r\n\r\n/two?a=1&b=2\r\n",
            "#EXTM3U\n#EXT-X-VERSION:3\n#EXTINF:-1,One\nONE\n/two?a=1&b=2",
            "#EXTM3U\n#EXT-X-TARGETDURATION:10\n#EXTINF:-1,\nONE\n/two?a=1&b=2\n#EXT-X-ENDLIST",
            "ONE\r../two?a=1&b=2\rfile:///music/a.mp3",
            "icy://one.example:8000/live.mp3\n/two?a=1&b=2",
            "[playlist]\nNumberOfEntries=2\nFile1=ONE\nTitle1=One\nfile2=/two?a=1&b=2\n",
            "; a comment\n[Playlist]\nFile10 = \"/two?a=1&b=2\"\nFile3=\nFile2=ONE\n",
            "[InternetShortcut]\r\nURL=ONE\r\nIconIndex=0\r\nURL=/two?a=1&b=2\r\n",
            "<?wpl version=\"1.0\"?><smil><body><seq><media src=\"ONE\"/><img src=\"/logo\"/>\
             <audio src='/two?a=1&amp;b=2'/></seq></body></smil>",
            "[Reference]\r\nRef1=ONE\r\nRef2=/two?a=1&b=2\r\n",
            "<?xml version=\"1.0\"?><playlist xmlns=\"http://xspf.org/ns/0/\"><location>/self</location><trackList>\
             <track><location>\n ONE\n</location><title>y</title></track><track><location>/two?a=1&amp;b&#61;2\
             </location></track></trackList></playlist>",
            "<playlist><trackList><track><title>R & B</title><location><![CDATA[ONE]]></location></track>\
             <track><location>/two?a=1&b=2</location></track></trackList></playlist>",
            "<ASX VERSION=3.0><Title>R & B</TITLE><MoreInfo href=\"/about\"/><Entry><REF HREF = 'ONE'></entry>\
             <!-- <ref href=\"/old\"/> --><EntryRef href=\"/two?a=1&b=2\" /></asx>",
            "<!-- x --><asx><entry><title>I <3 it's on</title><ref href=\"mms://one.example/a\"/><ref href=ONE />\
             <ref href=\" /two?a=1&amp;b=2 \"/>",
        ] {
            let Ok(PlaylistContents::Urls(urls)) = read(&text.replace("ONE", expected[0])) else { panic!("{text}") };
            assert_eq!(urls.iter().map(Url::as_str).collect::<Vec<_>>(), expected, "{text}");
        }
    }

    #[test]
    fn pages_and_messages_are_not_playlists() {
        for text in [
            "",
            "Not found",
            "Stream is offline.",
            "{\"url\":\"http://a.example/\"}",
            "<!DOCTYPE html><html><body>\nhttp://a.example/\n<playlist></body>",
            "<?xml version=\"1.0\"?><Error><Code>AccessDenied</Code></Error>",
        ] {
            assert!(!is_playlist(text), "{text}");
        }
        assert!(
            is_playlist("My Song.MP3\n")
                && is_playlist("live/1\n")
                && is_playlist("Our stream:\nhttp://a.example/live")
        );
    }

    #[test]
    fn playlist_without_a_usable_entry_gives_the_reason() {
        assert_eq!(read("#EXTM3U\n").unwrap_err().to_string(), "the playlist lists no stream");
        assert!(
            read("<asx><entry><ref href='mms://a.example/x'/></entry></asx>")
                .unwrap_err()
                .to_string()
                .contains("only mms://")
        );
    }

    #[test]
    fn number_of_entries_is_bounded() {
        let Ok(PlaylistContents::Urls(urls)) = read(&"/a.mp3\n".repeat(1000)) else { panic!() };
        assert_eq!(urls.len(), ENTRIES_MAX);
    }
}
