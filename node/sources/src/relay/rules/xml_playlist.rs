//! Reads the entries of ASX, XSPF and SMIL playlists.
//!
//! ASX only resembles XML: names have any case, tags stay unclosed, and titles contain `&`, `<` and quotes. The text is
//! therefore split at each `<`, and quick-xml parses single tags and entities. One bad title cannot hide the entries.

use quick_xml::{escape::unescape, events::attributes::Attributes};

/// The longest entity that occurs in URLs, such as `&#x0026;`.
const ENTITY_BYTES_MAX: usize = 10;

/// An opening or closing tag.
struct Tag<'a> {
    /// The name in lower case, without a namespace prefix. A closing tag's name starts with `/`.
    name: String,
    attributes: &'a str,
    /// The rest of the document.
    after: &'a str,
}

/// The document's tags, without comments, declarations and processing instructions.
fn tags(mut rest: &str) -> impl Iterator<Item = Tag<'_>> {
    std::iter::from_fn(move || {
        loop {
            rest = rest.split_once('<')?.1;
            if let Some(comment) = rest.strip_prefix("!--") {
                rest = comment.split_once("-->")?.1;
            } else if rest.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/') {
                let (tag, after) = rest.split_at(rest.find(['<', '>'])?);
                let (name, attributes) = tag.split_once(char::is_whitespace).unwrap_or((tag, ""));
                let local = name.split_once(':').filter(|_| !name.starts_with('/')).map_or(name, |(_, local)| local);
                rest = after;
                return Some(Tag {
                    name: local.to_ascii_lowercase(),
                    attributes,
                    after: after.trim_start_matches('>'),
                });
            }
        }
    })
}

/// Whether the root element is that of ASX, XSPF or SMIL.
pub(super) fn is_playlist(text: &str) -> bool {
    tags(text).next().is_some_and(|root| matches!(root.name.as_str(), "asx" | "playlist" | "smil"))
}

/// The first `count_max` URLs: ASX's `REF` and `ENTRYREF`, the `location` of XSPF's tracks, and SMIL's media.
pub(super) fn entries(text: &str, count_max: usize) -> Vec<String> {
    // A `location` before the first track is the address of the playlist itself.
    let mut has_track = false;
    let entry = |tag: Tag<'_>| match tag.name.as_str() {
        "ref" | "entryref" => attribute(tag.attributes, "href").or_else(|| attribute(tag.attributes, "src")),
        "audio" | "media" => attribute(tag.attributes, "src"),
        "location" if has_track => Some(content(tag.after)),
        name => {
            has_track |= name == "track";
            None
        }
    };
    tags(text).filter_map(entry).take(count_max).filter(|url| !url.is_empty()).collect()
}

fn attribute(attributes: &str, name: &str) -> Option<String> {
    let mut attributes = Attributes::html(attributes, 0);
    attributes.with_checks(false);
    let found = attributes.map_while(Result::ok).find(|attribute| attribute.key.0.eq_ignore_ascii_case(name))?;
    Some(decode_entities(found.value.trim()))
}

/// The text up to the next tag.
fn content(after_tag: &str) -> String {
    match after_tag.trim_start().strip_prefix("<![CDATA[") {
        Some(data) => {
            data.split(['<', '>']).next().and_then(|data| data.strip_suffix("]]")).unwrap_or_default().trim().to_owned()
        }
        None => decode_entities(after_tag.split('<').next().unwrap_or_default().trim()),
    }
}

/// Decodes XML entities. An `&` that starts no entity stays, because many playlists do not escape their URLs.
fn decode_entities(text: &str) -> String {
    let mut parts = text.split('&');
    let mut decoded = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let entity = part.split_once(';').filter(|(name, _)| name.len() < ENTITY_BYTES_MAX);
        let known = entity.and_then(|(name, rest)| Some(unescape(&format!("&{name};")).ok()?.into_owned() + rest));
        decoded.push_str(&known.unwrap_or_else(|| format!("&{part}")));
    }
    decoded
}
