//! Elements of `icecast.xml`, read as Icecast reads them.
//!
//! The functions whose names start with `take` mark what they return as imported. The other functions mark nothing.

use autoradio_text::file::trim;

pub(super) use super::tree::Element;

/// The text of an element or attribute, with the line on which its element starts.
#[derive(Clone, Copy)]
pub(super) struct Value<'a> {
    pub(super) text: &'a str,
    pub(super) element: Element<'a>,
}

pub(super) fn children<'a>(parent: Element<'a>, name: &'a str) -> impl Iterator<Item = Element<'a>> {
    parent.children().filter(move |child| child.has_tag_name(name))
}

/// The text of the last child of this name, unless it is empty.
pub(super) fn text<'a>(parent: Element<'a>, name: &'a str) -> Option<&'a str> {
    Some(trim(children(parent, name).last()?.text())).filter(|text| !text.is_empty())
}

/// Like [`text`], and marks the child as imported.
pub(super) fn take<'a>(parent: Element<'a>, name: &'a str) -> Option<Value<'a>> {
    let element = children(parent, name).last()?;
    element.mark_used(&[]);
    Some(Value { text: trim(element.text()), element }).filter(|value| !value.text.is_empty())
}

/// Like [`take`], but returns only the text.
pub(super) fn take_text<'a>(parent: Element<'a>, name: &'a str) -> Option<&'a str> {
    take(parent, name).map(|value| value.text)
}

/// Takes a child of a section such as `<paths>`, which may occur several times. The last section that has the child is
/// used.
pub(super) fn take_in<'a>(root: Element<'a>, section: &'a str, name: &'a str) -> Option<Value<'a>> {
    take(children(root, section).filter(|it| children(*it, name).next().is_some()).last()?, name)
}

/// Parses a boolean. Icecast 2.4 uses numbers, where -1 leaves the choice to the source. Icecast 2.5 also accepts
/// words.
pub(super) fn is_true(text: &str) -> bool {
    ["true", "yes", "on"].iter().any(|word| text.eq_ignore_ascii_case(word)) || text.parse().is_ok_and(|n: i64| n > 0)
}

/// The last `<option name="…" value="…"/>` of this name, unless its value is empty.
pub(super) fn option<'a>(parent: Element<'a>, name: &str) -> Option<Value<'a>> {
    let element = children(parent, "option").filter(|option| option.attribute("name") == Some(name)).last()?;
    Some(Value { text: element.attribute("value")?, element }).filter(|value| !value.text.is_empty())
}

/// Like [`option`], and marks the option as imported.
pub(super) fn take_option<'a>(parent: Element<'a>, name: &str) -> Option<Value<'a>> {
    option(parent, name).inspect(|value| value.element.mark_used(&["name", "value"]))
}

pub(super) fn is_default(element: &Element<'_>) -> bool {
    element.attribute("type") == Some("default")
}
