//! Playlists that list several nodes, so that a player moves to the next one when a node dies.

use crate::text::on_one_line;

#[cfg(test)]
mod tests;

/// `.m3u` (audio/x-mpegurl): the URLs in order of preference. `title` names the stream.
#[must_use]
pub fn m3u(title: &str, urls: &[String]) -> String {
    let title = on_one_line(title);
    // A length of -1 means an endless stream.
    let entries: String = urls.iter().map(|url| format!("#EXTINF:-1,{title}\n{}\n", clean_url(url))).collect();
    format!("#EXTM3U\n{entries}")
}

/// `.pls` (audio/x-scpls).
#[must_use]
pub fn pls(title: &str, urls: &[String]) -> String {
    let title = on_one_line(title);
    let entry = |(n, url): (usize, &String)| format!("File{n}={}\nTitle{n}={title}\nLength{n}=-1\n", clean_url(url));
    let entries: String = (1..).zip(urls).map(entry).collect();
    format!("[playlist]\nNumberOfEntries={}\n{entries}Version=2\n", urls.len())
}

/// `.xspf` (application/xspf+xml).
#[must_use]
pub fn xspf(title: &str, urls: &[String]) -> String {
    let title = escape(&on_one_line(title));
    let track = |location| format!("    <track><location>{location}</location><title>{title}</title></track>\n");
    let tracks: String = urls.iter().map(|url| track(escape(&clean_url(url)))).collect();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<playlist version=\"1\" xmlns=\"http://xspf.org/ns/0/\">\n  \
         <title>{title}</title>\n  <trackList>\n{tracks}  </trackList>\n</playlist>\n"
    )
}

/// Removes whitespace and control characters, so that a URL cannot inject a line.
fn clean_url(url: &str) -> String {
    url.chars().filter(|c| !c.is_control() && !c.is_whitespace()).collect()
}

/// Escapes XML text or an attribute, and drops characters that XML 1.0 forbids. The caller has removed control
/// characters.
fn escape(text: &str) -> String {
    // `&` comes first, because the other entities contain it.
    let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;"), ('\'', "&apos;")];
    let valid = text.replace(['\u{fffe}', '\u{ffff}'], "");
    entities.into_iter().fold(valid, |text, (character, entity)| text.replace(character, entity))
}
