//! Writes the admin pages as XML for hosting panels, or as HTML for people. A document is a single line, because some
//! panels parse it with regular expressions.

use std::fmt::Display;

use quick_xml::escape::{escape, partial_escape};

/// The form in which a document is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Icecast's XML.
    Xml,
    /// A plain page, which shows the elements as nested lists of names and values.
    Html,
}

impl Format {
    /// The value of `Content-Type`.
    #[must_use]
    pub fn mime(self) -> &'static str {
        match self {
            Self::Xml => XML,
            Self::Html => "text/html; charset=utf-8",
        }
    }

    /// Builds a document with the root element `root`. `fill` writes the element's content.
    pub fn document(self, root: &str, fill: impl FnOnce(&mut Xml)) -> String {
        let mut xml = Xml { format: self, text: String::new() };
        match self {
            Self::Xml => {
                xml.element(root, None, fill);
                ["<?xml version=\"1.0\"?>\n", &xml.text, "\n"].concat()
            }
            Self::Html => {
                fill(&mut xml);
                html_page(&["<dl>", &xml.text, "</dl>"].concat())
            }
        }
    }

    /// Icecast's `iceresponse` document, which reports whether an admin command succeeded.
    #[must_use]
    pub fn response(self, message: &str, is_success: bool) -> String {
        self.document("iceresponse", |xml| {
            xml.text("message", message);
            xml.text("return", u8::from(is_success));
        })
    }
}

/// A document that is being written.
pub struct Xml {
    format: Format,
    text: String,
}

impl Xml {
    /// Builds an XML document with the root element `root`. `fill` writes the element's content.
    pub fn document(root: &str, fill: impl FnOnce(&mut Self)) -> String {
        Format::Xml.document(root, fill)
    }

    /// Writes an element with an optional attribute. `fill` writes the content.
    pub fn element(&mut self, name: &str, attribute: Option<(&str, &str)>, fill: impl FnOnce(&mut Self)) {
        let attribute = attribute.map(|(key, value)| format!(" {key}=\"{}\"", escaped(value))).unwrap_or_default();
        match self.format {
            Format::Xml => self.text.extend(["<", name, &attribute, ">"]),
            Format::Html => self.text.extend(["<dt><b>", name, &attribute, "</b></dt><dd><dl>"]),
        }
        fill(self);
        match self.format {
            Format::Xml => self.text.extend(["</", name, ">"]),
            Format::Html => self.text.push_str("</dl></dd>"),
        }
    }

    /// Writes an element that contains only text.
    pub fn text(&mut self, name: &str, value: impl Display) {
        let value = partial_escape(strip_invalid_chars(&value.to_string()));
        match self.format {
            Format::Xml => self.text.extend(["<", name, ">", &value, "</", name, ">"]),
            Format::Html => self.text.extend(["<dt>", name, "</dt><dd>", &value, "</dd>"]),
        }
    }
}

/// Escapes text for an element or a quoted attribute.
#[must_use]
pub fn escaped(text: &str) -> String {
    escape(strip_invalid_chars(text)).into_owned()
}

/// A complete HTML page around `body`, which is markup.
#[must_use]
pub fn html_page(body: &str) -> String {
    format!(
        "<!doctype html>\n<html lang=\"en\"><meta charset=\"utf-8\"><title>autoradio</title><nav><a href=\"/\">Stations</a> \
         <a href=\"/admin/stats.xsl\">Statistics</a> <a href=\"/admin/listmounts.xsl\">Mounts</a></nav>{body}</html>\n"
    )
}

/// Removes characters that XML cannot represent, so that one listener's `User-Agent` cannot break the page.
fn strip_invalid_chars(text: &str) -> String {
    text.replace(|c: char| c.is_control() || matches!(c, '\u{fffe}' | '\u{ffff}'), "")
}

/// The `Content-Type` of XML responses.
pub const XML: &str = "text/xml; charset=utf-8";

/// [`Format::response`] as XML.
#[must_use]
pub fn response(message: &str, is_success: bool) -> String {
    Format::Xml.response(message, is_success)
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

    #[test]
    fn text_is_escaped_in_html() {
        let page = Format::Html.document("a", |xml| xml.element("b", Some(("c", "<i>")), |xml| xml.text("d", "<i>&")));
        let expected = "<dt><b>b c=\"&lt;i&gt;\"</b></dt><dd><dl><dt>d</dt><dd>&lt;i&gt;&amp;</dd></dl></dd>";
        assert!(page.contains(expected), "{page}");
    }
}
