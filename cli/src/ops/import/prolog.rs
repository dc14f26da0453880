//! Checks the XML declaration and the document type declaration, which quick-xml passes on unparsed. No IO.

use std::{collections::HashMap, ops::Range};

use super::parser::is_name;

/// Checks the syntax of `<?xml …?>`. A mistake here could select the wrong encoding.
pub(super) fn check_declaration(markup: &str) -> Result<(), &'static str> {
    let mut rest = markup.strip_prefix("<?xml").unwrap_or_default();
    let mut value_of = |name: &str| {
        let equals = after_space(rest)?.strip_prefix(name)?.trim_ascii_start().strip_prefix('=')?;
        let (value, after) = literal(equals.trim_ascii_start())?;
        rest = after;
        Some(value)
    };
    let is_label = |label: &str| {
        label.starts_with(|c: char| c.is_ascii_alphabetic())
            && label.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c))
    };
    let is_valid =
        value_of("version").and_then(|it| it.strip_prefix("1.")).is_some_and(|minor| minor.parse::<u8>().is_ok())
            && value_of("encoding").is_none_or(is_label)
            && value_of("standalone").is_none_or(|word| ["yes", "no"].contains(&word));
    if is_valid && rest.trim_ascii_start() == "?>" {
        return Ok(());
    }
    Err(r#"the first line must have the form <?xml version="1.0" encoding="UTF-8"?>"#)
}

/// Finds the value of each internal entity in the document type declaration at `range`. If a name is declared twice,
/// the first declaration wins. External entities are skipped, so referring to them is an error.
///
/// An error includes the offset of the mistake. Attribute defaults and parameter entities are errors, because libxml2
/// applies them and this parser does not.
pub(super) fn declared_entities(
    text: &str,
    range: Range<usize>,
) -> Result<HashMap<&str, Range<usize>>, (usize, &'static str)> {
    const UNSUPPORTED: &str = "<!DOCTYPE> may declare only elements and text entities; remove this declaration";
    let offset = |rest: &str| range.end - rest.len();
    let markup = text.get(range.clone()).unwrap_or_default();
    let mut rest = internal_subset(markup).ok_or((range.start, "invalid <!DOCTYPE>"))?;
    let mut entities = HashMap::new();
    loop {
        rest = rest.trim_ascii_start();
        let after = |end| rest.split_once(end).map(|(_, rest)| rest);
        let next = match rest {
            _ if rest.strip_prefix(']').unwrap_or(rest).trim_ascii_start() == ">" => return Ok(entities),
            _ if rest.starts_with("<!--") => after("-->"),
            _ if rest.starts_with("<?") => after("?>"),
            _ if rest.starts_with("<!ELEMENT") => after(">"),
            _ => entity(rest).and_then(|(name, value, tail)| {
                if let Some(value) = value {
                    let end = offset(tail) - 1;
                    entities.entry(name).or_insert(end - value.len()..end);
                }
                tail.trim_ascii_start().strip_prefix('>')
            }),
        };
        rest = next.ok_or((offset(rest), UNSUPPORTED))?;
    }
}

/// Returns the text after the `[` of a document type declaration. If the declaration has no internal subset, returns
/// its closing `>`.
fn internal_subset(markup: &str) -> Option<&str> {
    let named = after_space(markup.strip_prefix("<!DOCTYPE")?)?;
    let (name, rest) = named.split_at(named.find(|c: char| c.is_ascii_whitespace() || "[>".contains(c))?);
    let rest = after_space(rest).and_then(after_external_id).unwrap_or(rest).trim_ascii_start();
    rest.strip_prefix('[').or((rest == ">").then_some(rest)).filter(|_| is_name(name))
}

/// Splits an entity declaration into its name, its value unless it is external, and the text after the last quote.
fn entity(markup: &str) -> Option<(&str, Option<&str>, &str)> {
    let named = after_space(markup.strip_prefix("<!ENTITY")?)?;
    let (name, definition) = named.split_once(|c: char| c.is_ascii_whitespace()).filter(|(name, _)| is_name(name))?;
    let definition = definition.trim_ascii_start();
    if let Some(rest) = after_external_id(definition) {
        return Some((name, None, rest));
    }
    let (value, rest) = literal(definition)?;
    // XML resolves character references when an entity is declared, so a reference to `<` or `&` would become markup.
    let is_markup = |reference: &str| {
        let number = reference.split(';').next().unwrap_or_default();
        let code = number.strip_prefix('x').map_or_else(|| number.parse(), |hex| u32::from_str_radix(hex, 16));
        code.is_ok_and(|code| code == u32::from('<') || code == u32::from('&'))
    };
    (!value.contains('%') && !value.split("&#").skip(1).any(is_markup)).then_some((name, Some(value), rest))
}

fn after_external_id(text: &str) -> Option<&str> {
    let after_literal = |text| Some(literal(after_space(text)?)?.1);
    after_literal(text.strip_prefix("SYSTEM").or_else(|| after_literal(text.strip_prefix("PUBLIC")?))?)
}

/// Strips leading white space. Returns `None` if the text does not start with white space.
fn after_space(text: &str) -> Option<&str> {
    Some(text.trim_ascii_start()).filter(|rest| rest.len() < text.len())
}

/// Splits a leading quoted string into its content and the text after it.
fn literal(text: &str) -> Option<(&str, &str)> {
    let quote = text.chars().next().filter(|c| ['"', '\''].contains(c))?;
    text[1..].split_once(quote)
}
