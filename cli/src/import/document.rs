//! Decodes and parses an XML file, within limits that bound the parser's memory and time. No IO.

use std::{collections::HashMap, ops::Range};

use autoradio_text::{file::TextFile, size};

use super::{
    parser::{self, ENTITY_DEPTH_MAX},
    tree::Document,
};

/// Maximum attributes per element, because the parser compares every pair. Icecast's elements have fewer than 20.
const ATTRIBUTES_MAX: usize = 256;
/// Maximum number of XML namespace declarations. It is limited because the parser searches all declarations for each
/// prefixed name. Icecast uses no namespaces.
const NAMESPACES_MAX: usize = 100;
/// The maximum number of entity declarations. The limit is needed because the size of each entity is computed once per
/// level of nesting.
const ENTITIES_MAX: usize = 256;
/// Maximum total size of the text that the entity references expand to.
const EXPANDED_BYTES_MAX: usize = 16 << 20;

/// Decodes and parses the file. Bytes that are invalid in the file's encoding are tolerated only in comments.
pub(super) fn read(bytes: &[u8]) -> Result<Document, String> {
    let file = TextFile::decode_xml(bytes, "UTF-8").map_err(|error| error.to_string())?;
    let text = file.text();
    for range in outside_comments(text) {
        file.check(range).map_err(|error| {
            format!("{error}, or name its encoding in the first line, as in <?xml version=\"1.0\" encoding=\"windows-1252\"?>")
        })?;
    }
    check_markup(text).and_then(|()| check_entities(text))?;
    parser::parse(text)
}

/// The byte ranges of `text` that are not comments.
fn outside_comments(text: &str) -> impl Iterator<Item = Range<usize>> {
    let after = |from: usize, end: &str| text[from..].find(end).map_or(text.len(), |at| from + at + end.len());
    let mut start = 0;
    std::iter::from_fn(move || {
        let (from, at) = (start, text[start..].find("<!").map_or(text.len(), |at| start + at));
        let is_comment = text[at..].starts_with("<!--");
        start = match &text[at..] {
            _ if is_comment => after(at + "<!--".len(), "-->"),
            rest if rest.starts_with("<![CDATA[") => after(at, "]]>"),
            _ => after(at, "<!"),
        };
        (from < text.len()).then_some(from..if is_comment { at } else { start })
    })
}

fn check_markup(text: &str) -> Result<(), String> {
    let attributes =
        |tag: &str| tag.split('=').skip(1).filter(|rest| rest.trim_start().starts_with(['"', '\''])).count();
    if text.split('<').any(|tag| attributes(tag) > ATTRIBUTES_MAX) {
        return Err(format!("an element has more than {ATTRIBUTES_MAX} attributes"));
    }
    if text.matches("xmlns").count() > NAMESPACES_MAX {
        return Err(format!("the file declares more than {NAMESPACES_MAX} XML namespaces"));
    }
    Ok(())
}

/// Rejects a file whose entities would expand to too much text. The parser itself does not limit the expansion.
fn check_entities(text: &str) -> Result<(), String> {
    let declarations = text.match_indices("<!ENTITY").take(ENTITIES_MAX + 1);
    let entities: Vec<_> = declarations.map(|(at, keyword)| name_and_value(&text[at + keyword.len()..])).collect();
    if entities.len() > ENTITIES_MAX {
        return Err(format!("the file declares more than {ENTITIES_MAX} XML entities"));
    }
    // Check the declared size first, because it bounds the work of computing the expanded size.
    let declared_bytes: usize = entities.iter().map(|(name, value)| name.len() + value.len()).sum();
    if declared_bytes > EXPANDED_BYTES_MAX || referenced_bytes(text, &expanded_sizes(&entities)) > EXPANDED_BYTES_MAX {
        let limit = size::show(EXPANDED_BYTES_MAX as u64);
        return Err(format!("the XML entities may expand to more than {limit}; replace them with their text"));
    }
    Ok(())
}

fn name_and_value(declaration: &str) -> (&str, &str) {
    (declaration.split_ascii_whitespace().next().unwrap_or_default(), quoted(declaration))
}

/// The size of each entity with its references resolved. If a name is declared twice, the larger value counts.
fn expanded_sizes<'a>(entities: &[(&'a str, &str)]) -> HashMap<&'a str, usize> {
    let mut sizes = HashMap::new();
    for _ in 0..ENTITY_DEPTH_MAX {
        for (name, value) in entities {
            let expanded = value.len().saturating_add(referenced_bytes(value, &sizes));
            let known = sizes.entry(*name).or_insert(0);
            *known = expanded.max(*known);
        }
    }
    sizes
}

/// The sum of the sizes of all entities that `text` refers to.
fn referenced_bytes(text: &str, sizes: &HashMap<&str, usize>) -> usize {
    let names = text.split('&').skip(1).filter_map(|rest| Some(rest.split_once(';')?.0));
    names.filter_map(|name| sizes.get(name).copied()).fold(0, usize::saturating_add)
}

/// The first quoted string, without its quotes.
fn quoted(text: &str) -> &str {
    let Some(at) = text.find(['"', '\'']) else { return "" };
    let (quote, rest) = text[at..].split_at(1);
    rest.split(quote).next().unwrap_or_default()
}
