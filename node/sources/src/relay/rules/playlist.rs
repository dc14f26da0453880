//! Parses the playlists of upstream stations.

use quick_xml::{Reader, events::Event};
use url::Url;

use super::hls::{self, MediaPlaylist};

/// The maximum number of URLs taken from a playlist. Stations list only a few servers, and a relay tries at most this
/// many in one round.
const URLS_MAX: usize = 8;

/// The contents of a playlist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PlaylistContents {
    /// URLs of streams or of other playlists, the best first.
    Urls(Vec<Url>),
    /// The segments of an HLS stream.
    Media(MediaPlaylist),
}

/// MIME types of playlists.
const TYPES: [&str; 12] = [
    "audio/x-mpegurl",
    "audio/mpegurl",
    "application/x-mpegurl",
    "application/mpegurl",
    "application/vnd.apple.mpegurl",
    "application/vnd.apple.mpegurl.audio",
    "audio/x-scpls",
    "audio/scpls",
    "application/pls+xml",
    "application/pls",
    "application/x-scpls",
    "application/xspf+xml",
];
/// File extensions that identify a playlist when the server sends a generic content type.
const EXTENSIONS: [&str; 4] = [".m3u", ".m3u8", ".pls", ".xspf"];

/// Whether a response with this content type and path is a playlist.
#[must_use]
pub fn is_playlist(content_type: &str, path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    let is_generic = content_type.is_empty()
        || content_type.starts_with("text/")
        || ["application/octet-stream", "binary/octet-stream", "application/xml"].contains(&content_type);
    TYPES.contains(&content_type) || (is_generic && EXTENSIONS.iter().any(|extension| path.ends_with(extension)))
}

/// Parses a playlist that was fetched from `base`. The format (M3U, HLS, PLS or XSPF) is detected from the text.
///
/// # Errors
/// The playlist has nothing playable.
pub fn read_playlist(text: &str, base: &Url) -> Result<PlaylistContents, String> {
    let text = text.trim_start_matches('\u{feff}').trim_start();
    if text.contains("#EXT-X-STREAM-INF") || text.contains("#EXT-X-MEDIA:") {
        return listed(hls::variants(text, base));
    }
    if text.contains("#EXT-X-") {
        return MediaPlaylist::parse(text, base).map(PlaylistContents::Media);
    }
    let lines = text.lines().map(str::trim);
    let urls: Vec<String> = if text.starts_with('<') {
        locations(text)
    } else if text.get(..10).is_some_and(|start| start.eq_ignore_ascii_case("[playlist]")) {
        let is_file = |name: &str| name.len() > 4 && name.get(..4).is_some_and(|f| f.eq_ignore_ascii_case("file"));
        let entries = lines.filter_map(|line| line.split_once('='));
        entries.filter(|(name, _)| is_file(name)).map(|(_, url)| url.trim().to_owned()).collect()
    } else {
        lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect()
    };
    listed(urls.iter().filter_map(|url| join(base, url)).collect())
}

fn listed(mut urls: Vec<Url>) -> Result<PlaylistContents, String> {
    urls.truncate(URLS_MAX);
    if urls.is_empty() { Err("the playlist lists no stream".into()) } else { Ok(PlaylistContents::Urls(urls)) }
}

/// Resolves a playlist entry against `base`. `None` unless the result is an HTTP or HTTPS URL.
pub(super) fn join(base: &Url, url: &str) -> Option<Url> {
    base.join(url).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host())
}

/// The contents of the `<location>` elements of an XSPF playlist.
fn locations(text: &str) -> Vec<String> {
    let (mut reader, mut found, mut within) = (Reader::from_str(text), Vec::new(), false);
    loop {
        match reader.read_event() {
            Ok(Event::Start(tag)) => {
                within = tag.local_name().as_ref() == "location";
                if within {
                    found.push(String::new());
                }
            }
            Ok(Event::Text(part)) if within => {
                if let Some(url) = found.last_mut() {
                    url.push_str(part.trim());
                }
            }
            // Decode only `&amp;`, because no other entity occurs in URLs.
            Ok(Event::GeneralRef(name)) if within && &*name == "amp" => {
                if let Some(url) = found.last_mut() {
                    url.push('&');
                }
            }
            Ok(Event::End(_)) => within = false,
            Ok(Event::Eof) | Err(_) => return found,
            Ok(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn urls(text: &str) -> Vec<String> {
        match read_playlist(text, &Url::parse("http://radio.example/lists/a.m3u").unwrap()) {
            Ok(PlaylistContents::Urls(urls)) => urls.iter().map(Url::to_string).collect(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn each_format_is_parsed() {
        let two = ["http://one.example:8000/live.mp3", "http://radio.example/two.mp3?a=1&b=2"];
        for text in [
            "#EXTM3U\r\n#EXTINF:-1,One\r\nhttp://one.example:8000/live.mp3\r\n\r\n/two.mp3?a=1&b=2\r\n",
            "http://one.example:8000/live.mp3\n../two.mp3?a=1&b=2\nfile:///etc/passwd",
            "[playlist]\nNumberOfEntries=2\nFile1=http://one.example:8000/live.mp3\nTitle1=One\nfile2=/two.mp3?a=1&b=2\n",
            "<?xml version=\"1.0\"?><playlist xmlns=\"http://xspf.org/ns/0/\"><title>x</title><trackList><track>\
             <location>http://one.example:8000/live.mp3</location><title>y</title></track><track><location>\
             /two.mp3?a=1&amp;b=2</location></track></trackList></playlist>",
        ] {
            assert_eq!(urls(text), two, "{text}");
        }
        assert!(read_playlist("#EXTM3U\n", &Url::parse("http://a/").unwrap()).is_err());
    }

    #[test]
    fn master_playlist_orders_audio_first_then_by_bandwidth() {
        let text = "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=64000,CODECS=\"mp4a.40.2\"\nlow.m3u8\n\
                    #EXT-X-STREAM-INF:AVERAGE-BANDWIDTH=1,BANDWIDTH=128000\nhigh.m3u8\n";
        assert_eq!(urls(text), ["http://radio.example/lists/high.m3u8", "http://radio.example/lists/low.m3u8"]);
        let text = format!("{text}#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"a,b\",URI=\"sound.m3u8\"\n");
        assert_eq!(urls(&text)[0], "http://radio.example/lists/sound.m3u8");
    }

    #[test]
    fn playlists_are_detected_by_type_or_extension() {
        for (content_type, path, is) in [
            ("audio/x-scpls", "/listen", true),
            ("audio/mpeg", "/live.m3u", false),
            ("text/plain", "/live.PLS", true),
            ("text/html", "/", false),
            ("application/vnd.apple.mpegurl", "/x", true),
        ] {
            assert_eq!(is_playlist(content_type, path), is, "{content_type} {path}");
        }
    }
}
