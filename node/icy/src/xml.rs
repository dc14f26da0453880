//! XML as panels expect it: on one line, since some read it with regular expressions.

use std::fmt::Display;

use quick_xml::escape::{escape, partial_escape};

/// A document that is being written.
pub struct Xml(String);

impl Xml {
    /// A whole document with this root.
    pub fn document(root: &str, fill: impl FnOnce(&mut Self)) -> String {
        let mut xml = Self("<?xml version=\"1.0\"?>\n".into());
        xml.element(root, None, fill);
        xml.0 + "\n"
    }

    /// An element with an optional attribute, whose content `fill` writes.
    pub fn element(&mut self, name: &str, attribute: Option<(&str, &str)>, fill: impl FnOnce(&mut Self)) {
        let attribute = attribute.map(|(key, value)| format!(" {key}=\"{}\"", escape(allowed(value))));
        self.0.extend(["<", name, attribute.as_deref().unwrap_or_default(), ">"]);
        fill(self);
        self.0.extend(["</", name, ">"]);
    }

    /// An element with nothing but text.
    pub fn text(&mut self, name: &str, value: impl Display) {
        self.element(name, None, |xml| xml.0.push_str(&partial_escape(allowed(&value.to_string()))));
    }
}

/// Without the characters that XML has no way to write: one listener's `User-Agent` must not break the page.
fn allowed(text: &str) -> String {
    text.replace(|c: char| c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}'), "")
}

/// The MIME type of the pages in XML.
pub const XML: &str = "text/xml; charset=utf-8";

/// The answer to a command that was carried out, or not.
#[must_use]
pub fn response(message: &str, is_done: bool) -> String {
    Xml::document("iceresponse", |xml| {
        xml.text("message", message);
        xml.text("return", u8::from(is_done));
    })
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
