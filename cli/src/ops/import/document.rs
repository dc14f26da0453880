//! From bytes to an XML document, within limits that bound the parser's memory and time. Pure.

use std::borrow::Cow;

use autoradio_process::input::size;
use encoding_rs::{Encoding, WINDOWS_1252};
use roxmltree::{Document, ParsingOptions};

/// Elements, texts and comments together: 10,000 mounts with 30 settings each have 900,000. Each takes about 100 bytes.
const NODES_MAX: u32 = 1_500_000;
/// The parser compares each attribute of an element with all the others. Icecast's elements have fewer than 20.
const ATTRIBUTES_MAX: usize = 256;
/// The parser copies the inherited namespaces into each element that declares one. Icecast uses none.
const NAMESPACES_MAX: usize = 100;
/// The parser searches the declared entities for each reference.
const ENTITIES_MAX: usize = 256;
/// The text that all entity references may expand to.
const EXPANDED_BYTES_MAX: usize = 16 << 20;
/// The most references that the parser resolves for one reference in the document.
const NESTED_REFERENCES: usize = 256;

/// Decodes by the byte order mark, else as UTF-8 if that is valid, else as the XML declaration says, else as Latin-1.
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

pub(super) fn parse(text: &str) -> Result<Document<'_>, String> {
    check_markup(text).and_then(|()| check_entities(text))?;
    let options = ParsingOptions { allow_dtd: true, nodes_limit: NODES_MAX, ..ParsingOptions::default() };
    Document::parse_with_options(text, options).map_err(|error| match error {
        roxmltree::Error::NodesLimitReached => format!("it has more than {NODES_MAX} XML nodes; split it"),
        error => format!("it is not valid XML: {error}"),
    })
}

fn check_markup(text: &str) -> Result<(), String> {
    let attributes =
        |tag: &str| tag.split('=').skip(1).filter(|rest| rest.trim_start().starts_with(['"', '\''])).count();
    if text.split('<').any(|tag| attributes(tag) > ATTRIBUTES_MAX) {
        return Err(format!("an element has more than {ATTRIBUTES_MAX} attributes"));
    }
    if text.matches("xmlns").count() > NAMESPACES_MAX {
        return Err(format!("it declares more than {NAMESPACES_MAX} XML namespaces"));
    }
    Ok(())
}

/// Uses an upper bound of the expansion: the parser has no limit on its size.
fn check_entities(text: &str) -> Result<(), String> {
    let declarations = text.match_indices("<!ENTITY").take(ENTITIES_MAX + 1);
    let values: Vec<&str> = declarations.map(|(at, _)| quoted(&text[at..])).collect();
    if values.len() > ENTITIES_MAX {
        return Err(format!("it declares more than {ENTITIES_MAX} XML entities"));
    }
    let longest = values.iter().map(|value| value.len()).max().unwrap_or_default();
    let nested = if values.iter().any(|value| references(value) > 0) { NESTED_REFERENCES } else { 1 };
    if references(text).saturating_mul(longest).saturating_mul(nested) > EXPANDED_BYTES_MAX {
        let limit = size(EXPANDED_BYTES_MAX as u64);
        return Err(format!("its XML entities may expand to more than {limit}; replace them with their text"));
    }
    Ok(())
}

/// Counts references to declared entities.
fn references(text: &str) -> usize {
    let is_built_in = |rest: &str| ["#", "amp;", "lt;", "gt;", "quot;", "apos;"].iter().any(|it| rest.starts_with(it));
    text.split('&').skip(1).filter(|rest| !is_built_in(rest)).count()
}

/// The first quoted string, without its quotes.
fn quoted(text: &str) -> &str {
    let Some(at) = text.find(['"', '\'']) else { return "" };
    let (quote, rest) = text[at..].split_at(1);
    rest.split(quote).next().unwrap_or_default()
}
