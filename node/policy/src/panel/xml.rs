//! XML as panels expect it: on one line, since some read it with regular expressions.

use std::fmt::Display;

use quick_xml::escape::{escape, partial_escape};

/// A document that is being written.
pub(super) struct Xml(String);

impl Xml {
    /// A whole document with this root.
    pub(super) fn document(root: &str, fill: impl FnOnce(&mut Self)) -> String {
        let mut xml = Self("<?xml version=\"1.0\"?>\n".into());
        xml.element(root, None, fill);
        xml.0 + "\n"
    }

    pub(super) fn element(&mut self, name: &str, attribute: Option<(&str, &str)>, fill: impl FnOnce(&mut Self)) {
        let attribute = attribute.map(|(key, value)| format!(" {key}=\"{}\"", escape(allowed(value))));
        self.0.extend(["<", name, attribute.as_deref().unwrap_or_default(), ">"]);
        fill(self);
        self.0.extend(["</", name, ">"]);
    }

    /// An element with nothing but text.
    pub(super) fn text(&mut self, name: &str, value: impl Display) {
        self.element(name, None, |xml| xml.0.push_str(&partial_escape(allowed(&value.to_string()))));
    }
}

/// Without the characters that XML has no way to write: one listener's `User-Agent` must not break the page.
fn allowed(text: &str) -> String {
    text.replace(|c: char| c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}'), "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_becomes_markup() {
        let page =
            Xml::document("a", |xml| xml.element("b", Some(("c", "\"&")), |xml| xml.text("d", "</d>\0\u{ffff}é")));
        assert!(page.ends_with("<a><b c=\"&quot;&amp;\"><d>&lt;/d&gt;é</d></b></a>\n"), "{page}");
    }
}
