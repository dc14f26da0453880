//! Elements of `icecast.xml`, read as Icecast reads them.

pub(super) use super::tree::Element;

pub(super) fn children<'a>(parent: Element<'a>, name: &'a str) -> impl Iterator<Item = Element<'a>> {
    parent.children().filter(move |child| child.has_tag_name(name))
}

/// The text of the last child of this name, unless it is empty.
pub(super) fn text<'a>(parent: Element<'a>, name: &'a str) -> Option<&'a str> {
    Some(children(parent, name).last()?.text().trim()).filter(|text| !text.is_empty())
}

/// Parses a boolean. Icecast 2.4 uses numbers, where -1 leaves the choice to the source. Icecast 2.5 also accepts
/// words.
pub(super) fn is_true(text: &str) -> bool {
    ["true", "yes", "on"].iter().any(|word| text.eq_ignore_ascii_case(word)) || text.parse().is_ok_and(|n: i64| n > 0)
}

/// The value of `<option name="…" value="…"/>`.
pub(super) fn option<'a>(parent: Element<'a>, name: &str) -> Option<&'a str> {
    children(parent, "option").find(|option| option.attribute("name") == Some(name))?.attribute("value")
}

pub(super) fn is_default(element: &Element<'_>) -> bool {
    element.attribute("type") == Some("default")
}
