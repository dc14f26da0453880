//! The placeholders in a webhook's URL, and the form in which the URL is shown.

use autoradio_machine::Hook;
use autoradio_text::{InvalidValue, invalid, redact};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use url::{Position, Url};

use super::Event;

/// The names that may stand in braces.
const PLACEHOLDERS: [&str; 9] = ["artist", "title", "album", "song", "mount", "dj", "event", "reason", "node"];
/// Everything but the unreserved characters of RFC 3986, so that a value cannot add a parameter or a path segment.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// The longest path segment that is shown. Tokens are longer, or have digits or capitals.
const WORD_BYTES_MAX: usize = 15;

/// Splits `text` at its first placeholder: the text before it, its name, and the text after it.
fn next_placeholder(text: &str) -> Option<(&str, &str, &str)> {
    text.match_indices('{').find_map(|(at, _)| {
        let (name, after) = text[at + 1..].split_once('}')?;
        let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_');
        is_name.then_some((&text[..at], name, after))
    })
}

/// Checks and normalizes a URL that a user has typed. Also returns whether it has placeholders.
///
/// # Errors
/// The URL is invalid, or a placeholder is unknown or stands before the path.
pub fn parse(typed: &str) -> Result<(String, bool), InvalidValue> {
    let url = Url::parse(typed).map_err(|error| invalid!("{error}; write the URL as https://example.org/hook"))?;
    if next_placeholder(typed).is_none() {
        return Ok((url.into(), false));
    }
    let with_braces = |part: &str| part.replace("%7B", "{").replace("%7D", "}");
    if next_placeholder(&with_braces(&url[..Position::BeforePath])).is_some() {
        return Err("placeholders can stand only in the URL's path and query".into());
    }
    let template = [&url[..Position::BeforePath], &with_braces(url.path()), &url[Position::AfterPath..]].concat();
    let mut rest = template.as_str();
    while let Some((_, name, after)) = next_placeholder(rest) {
        if !PLACEHOLDERS.contains(&name) {
            return Err(invalid!("{{{name}}} is not a placeholder; use {{{}}}", PLACEHOLDERS.join("}, {")));
        }
        rest = after;
    }
    Ok((template, true))
}

/// The URL to which the webhook sends this event.
///
/// # Errors
/// The stored URL is invalid.
pub fn filled(hook: &Hook, event: &Event) -> Result<Url, url::ParseError> {
    let (mut url, mut rest) = (String::new(), hook.url.as_str());
    while let Some((before, name, after)) = next_placeholder(rest).filter(|_| hook.is_template) {
        url += before;
        match value(name, event) {
            // As a path segment, these would lead to another path, even if they were encoded.
            dots if matches!(dots.as_str(), "." | "..") && !url.contains('?') => url += "_",
            value => url.extend(utf8_percent_encode(&value, ENCODED)),
        }
        rest = after;
    }
    Url::parse(&(url + rest))
}

fn value(name: &str, event: &Event) -> String {
    let title = event.details.tagged_title.as_ref().or(event.details.title.as_ref()).cloned().unwrap_or_default();
    match name {
        "artist" => title.tags().artist.into(),
        "title" => title.tags().title.into(),
        "album" => title.tags().album.into(),
        "song" => title.text().into(),
        field => serde_json::json!(event)[field].as_str().unwrap_or_default().into(),
    }
}

/// The URL without its user, password and query, and with `…` for each path segment that is not a plain word.
#[must_use]
pub fn shown(url: &str) -> String {
    let (origin, bare) = (redact::origin(url), redact::bare_url(url));
    let is_word = |segment: &str| {
        segment.len() <= WORD_BYTES_MAX && segment.chars().all(|c| c.is_ascii_lowercase() || "-_.{}".contains(c))
    };
    let segments = bare.strip_prefix(&origin).unwrap_or_default().split('/');
    let path: Vec<_> = segments.map(|segment| if is_word(segment) { segment } else { "…" }).collect();
    origin + &path.join("/")
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Topic;

    use super::*;
    use crate::rules::Details;

    fn send(typed: &str, title: &str) -> String {
        let (url, is_template) = parse(typed).unwrap();
        let hook = Hook { id: 1, event: Topic::Title, url, is_template, uses_get: true, mount: None };
        let details = Details { title: Some(title.into()), mount: Some("/a.mp3".into()), ..Details::default() };
        filled(&hook, &Event { event: Topic::Title, id: String::new(), node: "n".into(), details }).unwrap().into()
    }

    #[test]
    fn values_stay_within_their_place() {
        assert_eq!(
            send("http://a.test/{event}?id=s1&title={title}&artist={artist}&m={mount}&dj={dj}", "Bö&id=2 - {dj}#/"),
            "http://a.test/title?id=s1&title=%7Bdj%7D%23%2F&artist=B%C3%B6%26id%3D2&m=%2Fa.mp3&dj="
        );
        assert_eq!(send("http://a.test/x/{song}/y?{song}", ".."), "http://a.test/x/_/y?..");
        assert_eq!(send("http://a.test/?json={1}", "x"), "http://a.test/?json={1}");
    }

    #[test]
    fn misplaced_and_unknown_placeholders_are_rejected() {
        for (url, mistake) in [
            ("http://{title}.test/", "only in the URL's path"),
            ("http://{title}@a.test/", "only in the URL's path"),
            ("http://a.test/?t={Titel}", "{Titel} is not a placeholder; use {artist}, {title}"),
        ] {
            assert!(parse(url).unwrap_err().to_string().contains(mistake), "{url}");
        }
    }

    #[test]
    fn tokens_in_the_path_are_hidden() {
        assert_eq!(shown("https://u:p@a.test/services/T0/abcdefghijklmnopq?key=1"), "https://a.test/services/…/…");
        assert_eq!(shown("http://a.test:81/radio/hook.php"), "http://a.test:81/radio/hook.php");
    }
}
