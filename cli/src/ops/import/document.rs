//! Decodes and parses an XML file, within limits that bound the parser's memory and time. No IO.

use std::{borrow::Cow, collections::HashMap};

use autoradio_runtime::input::size;
use encoding_rs::{Encoding, WINDOWS_1252};

use super::{
    parser::{self, ENTITY_DEPTH_MAX},
    tree::Document,
};

/// Maximum attributes per element, because the parser compares every pair. Icecast's elements have fewer than 20.
const ATTRIBUTES_MAX: usize = 256;
/// Maximum namespace declarations, because the parser searches them for each prefixed name. Icecast uses none.
const NAMESPACES_MAX: usize = 100;
/// Maximum entity declarations, because the size of each entity is computed once per level of nesting.
const ENTITIES_MAX: usize = 256;
/// Maximum total size of the text that the entity references expand to.
const EXPANDED_BYTES_MAX: usize = 16 << 20;

/// Decodes the file to text. A byte order mark determines the encoding. Without one, the order of preference is UTF-8
/// (if valid), the encoding in the XML declaration, and Latin-1.
pub(super) fn decode(bytes: &[u8]) -> Cow<'_, str> {
    if let (None, Ok(text)) = (Encoding::for_bom(bytes), std::str::from_utf8(bytes)) {
        return text.into();
    }
    let declared = || {
        let declaration =
            std::str::from_utf8(bytes.strip_prefix(b"<?xml")?.split(|byte| *byte == b'>').next()?).ok()?;
        let encoding = Encoding::for_label(quoted(declaration.split_once("encoding")?.1).as_bytes())?;
        (encoding.output_encoding() != encoding_rs::UTF_8).then_some(encoding)
    };
    declared().unwrap_or(WINDOWS_1252).decode(bytes).0
}

pub(super) fn parse(text: &str) -> Result<Document, String> {
    check_markup(text).and_then(|()| check_entities(text))?;
    parser::parse(text)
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
        let limit = size(EXPANDED_BYTES_MAX as u64);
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
