//! Reports every element and attribute that the import has not used. No IO.
//!
//! The import marks each element that it uses, and this module reports the unmarked elements. The module `advice`
//! only adds advice to the notes.

use std::collections::HashMap;

use autoradio_text::file::trim;

use super::{advice, xml::Element};

/// Maximum length of a name or value that a note quotes, in characters. Icecast's longest name has 24 characters.
const QUOTED_CHARS_MAX: usize = 64;
/// Attributes that identify their element and are never secret.
const SHOWN_ATTRIBUTES: [&str; 3] = ["type", "name", "source"];
/// Sections that have no effect if they are empty.
const SECTIONS: [&str; 7] = ["icecast", "limits", "paths", "logging", "security", "tls-context", "http-headers"];

/// Builds one note for each kind of unused element or attribute, in file order. Each note lists all the lines on which
/// that kind occurs.
pub(super) fn notes(root: Element<'_>) -> Vec<String> {
    let (mut kinds, mut positions) = (Vec::<(String, &str, Vec<usize>)>::new(), HashMap::new());
    for element in root.descendants() {
        for (what, advice) in unused_parts(element) {
            let position = *positions.entry(what.clone()).or_insert(kinds.len());
            if position == kinds.len() {
                kinds.push((what, advice, Vec::new()));
            }
            kinds[position].2.push(element.line());
        }
    }
    let note = |(what, advice, mut lines): (String, &str, Vec<usize>)| {
        lines.dedup();
        let (word, lines) =
            (if lines.len() == 1 { "line" } else { "lines" }, lines.iter().map(usize::to_string).collect::<Vec<_>>());
        format!("{word} {}: {what} is not imported: {advice}.", lines.join(", "))
    };
    kinds.into_iter().map(note).collect()
}

/// Describes the element if it is unused, or else its unused attributes, each with advice.
fn unused_parts(element: Element<'_>) -> Vec<(String, &'static str)> {
    let (has_children, has_text) = (element.children().next().is_some(), !trim(element.text()).is_empty());
    let is_empty_section = !has_text && SECTIONS.contains(&element.name());
    let has_attributes = !element.attributes().is_empty();
    let is_dropped = if has_children {
        has_attributes && !element.children().any(Element::is_used)
    } else {
        has_attributes || !is_empty_section
    };
    if !element.is_used() && is_dropped {
        return vec![(describe(element), advice::for_element(element))];
    }
    // Report only the unused attributes and text. Each unused child gets its own note, which names this element.
    let unused = element.attributes().iter().filter(|it| !it.is_used.get());
    let mut parts: Vec<_> = unused
        .map(|it| {
            let what = format!("the attribute {} of <{}>", short(&it.name), short(element.name()));
            (what, advice::for_attribute(element, &it.name))
        })
        .collect();
    if has_children && has_text {
        parts.push((
            format!("the text between the elements in <{}>", short(element.name())),
            "text outside a setting's element has no effect",
        ));
    }
    parts
}

/// Describes an element by its start tag and its parent. Attribute values that could be secret are omitted.
fn describe(element: Element<'_>) -> String {
    let attribute = |name: &str, value: &str| {
        format!(" {}=\"{}\"", short(name), if SHOWN_ATTRIBUTES.contains(&name) { short(value) } else { "…" })
    };
    let attributes: Vec<_> = element.attributes().iter().map(|it| attribute(&it.name, &it.value)).collect();
    let parent = element.parent_element().filter(|it| it.parent_element().is_some());
    let place = parent.map(|it| format!(" in <{}>", short(it.name()))).unwrap_or_default();
    format!("<{}{}>{place}", short(element.name()), attributes.concat())
}

fn short(text: &str) -> &str {
    text.char_indices().nth(QUOTED_CHARS_MAX).map_or(text, |(end, _)| &text[..end])
}
