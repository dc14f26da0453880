//! Writes XML for hosting panels. A document is a single line, because some panels parse it with regular expressions.

use std::fmt::Display;

use quick_xml::escape::{escape, partial_escape};

/// A document that is being written.
pub struct Xml(String);

impl Xml {
    /// Builds a document with this root element, whose content `fill` writes.
    pub fn document(root: &str, fill: impl FnOnce(&mut Self)) -> String {
        let mut xml = Self("<?xml version=\"1.0\"?>\n".into());
        xml.element(root, None, fill);
        xml.0 + "\n"
    }

    /// Writes an element with an optional attribute. `fill` writes the content.
    pub fn element(&mut self, name: &str, attribute: Option<(&str, &str)>, fill: impl FnOnce(&mut Self)) {
        let attribute = attribute.map(|(key, value)| format!(" {key}=\"{}\"", escape(strip_invalid_chars(value))));
        self.0.extend(["<", name, attribute.as_deref().unwrap_or_default(), ">"]);
        fill(self);
        self.0.extend(["</", name, ">"]);
    }

    /// Writes an element that contains only text.
    pub fn text(&mut self, name: &str, value: impl Display) {
        self.element(name, None, |xml| xml.0.push_str(&partial_escape(strip_invalid_chars(&value.to_string()))));
    }
}

/// Removes characters that XML cannot represent, so that one listener's `User-Agent` cannot break the page.
fn strip_invalid_chars(text: &str) -> String {
    text.replace(|c: char| c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}'), "")
}

/// The `Content-Type` of XML responses.
pub const XML: &str = "text/xml; charset=utf-8";

/// Icecast's `iceresponse` document, which reports whether an admin command succeeded.
#[must_use]
pub fn response(message: &str, is_success: bool) -> String {
    Xml::document("iceresponse", |xml| {
        xml.text("message", message);
        xml.text("return", u8::from(is_success));
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_escaped() {
        let page =
            Xml::document("a", |xml| xml.element("b", Some(("c", "\"&")), |xml| xml.text("d", "</d>\0\u{ffff}é")));
        assert!(page.ends_with("<a><b c=\"&quot;&amp;\"><d>&lt;/d&gt;é</d></b></a>\n"), "{page}");
    }
}
