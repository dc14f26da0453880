//! Builds a [`Document`] from the events of quick-xml.
//!
//! quick-xml only splits its input into events. This module expands entities and rejects XML that is not well-formed.
//! It reads the entities in the document type declaration, and rejects declarations that could change other content.

use std::{collections::HashMap, fmt::Display, ops::Range};

use quick_xml::{
    Reader, XmlVersion,
    escape::resolve_predefined_entity,
    events::{BytesRef, BytesStart, Event},
    name::{PrefixDeclaration, QName},
};

use super::{
    prolog,
    tree::{Attribute, Document, Node},
};

/// Maximum total number of elements, text nodes and comments. A file of 10,000 mounts with 30 settings each has
/// 900,000.
const NODES_MAX: usize = 1_500_000;
/// Maximum nesting depth of entities. Deeper nesting is treated as a reference loop.
pub(super) const ENTITY_DEPTH_MAX: usize = 10;
/// Maximum number of nested entity references that one reference in the document may expand to.
const NESTED_REFERENCES_MAX: usize = 255;

/// Parses `text`. The caller must have bounded the size to which its entities expand.
pub(super) fn parse(text: &str) -> Result<Document, String> {
    let mut parser = Parser { text, ..Parser::default() };
    if let Some((at, invalid)) = text.char_indices().find(|(_, c)| !is_xml_char(*c)) {
        return Err(parser.error(at, format!("the character {invalid:?} is not allowed")));
    }
    parser.read(0..text.len(), 0)?;
    if parser.nodes.is_empty() {
        return Err(parser.error(text.len(), "there is no root element"));
    }
    Ok(Document(parser.nodes))
}

/// An element whose end tag has not been read yet.
struct OpenElement {
    index: usize,
    /// The offset of the start tag.
    start: usize,
    /// The number of namespace prefixes that were in scope before this element.
    outer_prefixes: usize,
}

#[derive(Default)]
struct Parser<'a> {
    text: &'a str,
    nodes: Vec<Node>,
    open: Vec<OpenElement>,
    /// The namespace prefixes in scope.
    prefixes: Vec<String>,
    /// The position of each entity's value in `text`. `None` until the document type declaration has been read.
    entities: Option<HashMap<&'a str, Range<usize>>>,
    node_count: usize,
    /// The number of line breaks before the current XML event. Content expanded from an entity is attributed to the
    /// line of the entity reference.
    line_breaks: usize,
    nested_references: usize,
    /// Whether the previous event was text. Adjacent texts count as one node.
    is_in_text: bool,
}

impl Parser<'_> {
    /// Reads the document (`depth` 0) or the value of an entity, which may contain elements.
    fn read(&mut self, range: Range<usize>, depth: usize) -> Result<(), String> {
        let (text, outer_elements) = (self.text, self.open.len());
        let mut reader = Reader::from_str(&text[range.clone()]);
        reader.config_mut().check_comments = true;
        reader.config_mut().expand_empty_elements = true;
        let offset = |position: u64| usize::try_from(position).map_or(range.end, |position| range.start + position);
        loop {
            let at = offset(reader.buffer_position());
            let event = reader.read_event().map_err(|error| self.error(offset(reader.error_position()), error))?;
            let end = offset(reader.buffer_position());
            let is_inside_root = !self.open.is_empty();
            match event {
                Event::Start(tag) if is_inside_root || self.nodes.is_empty() => self.start_element(&tag, at)?,
                Event::End(_) => self.end_element(end),
                Event::Text(content) if is_inside_root => match content.find("]]>") {
                    Some(found) => return Err(self.error(at + found, "]]> is not allowed in text")),
                    None => self.add_text(&content.xml10_content())?,
                },
                Event::Text(content) => {
                    if let Some(found) = content.find(|c: char| !c.is_ascii_whitespace()) {
                        return Err(self.error(at + found, "text outside the root element"));
                    }
                }
                Event::CData(content) if is_inside_root => self.add_text(&content.xml10_content())?,
                Event::GeneralRef(reference) if is_inside_root => self.expand(&reference, at, depth)?,
                Event::PI(_) if !is_instruction(&text[at..end]) => {
                    return Err(self.error(at, "invalid processing instruction"));
                }
                Event::Comment(_) | Event::PI(_) => self.add_markup()?,
                Event::Decl(_) if at == 0 => {
                    prolog::check_declaration(&text[..end]).map_err(|it| self.error(at, it))?
                }
                Event::DocType(_) if self.nodes.is_empty() && self.entities.is_none() => {
                    let entities = prolog::declared_entities(text, at..end);
                    self.entities = Some(entities.map_err(|(at, reason)| self.error(at, reason))?);
                }
                Event::Decl(_) => return Err(self.error(at, "nothing may come before <?xml …?>")),
                Event::DocType(_) => return Err(self.error(at, "misplaced <!DOCTYPE>")),
                Event::Eof => {
                    let Some(open) = self.open[outer_elements..].last() else { return Ok(()) };
                    return Err(self.error(open.start, format!("<{}> is not closed", self.nodes[open.index].name)));
                }
                _ => return Err(self.error(at, "content outside the root element")),
            }
            if depth == 0 {
                self.line_breaks += text.as_bytes()[at..end].split(|byte| *byte == b'\n').count() - 1;
            }
        }
    }

    fn start_element(&mut self, tag: &BytesStart<'_>, at: usize) -> Result<(), String> {
        self.add_markup()?;
        if !has_separated_attributes(tag) {
            return Err(self.error(at, "a space or a quote is missing between two attributes"));
        }
        let outer_prefixes = self.prefixes.len();
        let (mut names, mut attributes) = (vec![tag.name()], Vec::new());
        for attribute in tag.attributes() {
            let attribute = attribute.map_err(|error| self.error(at, error))?;
            if attribute.value.contains('<') {
                return Err(self.error(at, "an attribute value contains <; write &lt;"));
            }
            let resolve = |name: &str| resolve_predefined_entity(name).or_else(|| self.text.get(self.entity(name)?));
            let value = attribute.normalized_value_with(XmlVersion::Explicit1_0, ENTITY_DEPTH_MAX, resolve);
            let value = value.map_err(|error| self.error(at, error))?.into_owned();
            if let Some(c) = value.chars().find(|c| !is_xml_char(*c)) {
                return Err(self.error(at, format!("the character {c:?} is not allowed")));
            }
            match attribute.key.as_namespace_binding() {
                Some(PrefixDeclaration::Named(prefix)) => self.prefixes.push(prefix.into()),
                Some(PrefixDeclaration::Default) => {}
                None => {
                    names.push(attribute.key);
                    let name = attribute.key.local_name().into_inner().into();
                    attributes.push(Attribute { name, value, ..Attribute::default() });
                }
            }
        }
        names.into_iter().try_for_each(|name| self.check_name(name, at))?;
        let (name, parent) = (tag.local_name().into_inner().into(), self.open.last().map(|open| open.index));
        self.open.push(OpenElement { index: self.nodes.len(), start: at, outer_prefixes });
        self.nodes.push(Node { name, attributes, parent, line: self.line_breaks + 1, ..Node::default() });
        Ok(())
    }

    /// Handles an end tag. quick-xml has already checked that it matches the start tag.
    fn end_element(&mut self, end: usize) {
        let Some(open) = self.open.pop() else { return };
        self.nodes[open.index].end = self.nodes.len();
        self.nodes[open.index].source_bytes = end.saturating_sub(open.start);
        self.prefixes.truncate(open.outer_prefixes);
        self.is_in_text = false;
    }

    fn check_name(&self, name: QName<'_>, at: usize) -> Result<(), String> {
        let (local, prefix) = name.decompose();
        if !is_name(local.into_inner()) {
            return Err(self.error(at, format!("{:?} is not a valid name", name.into_inner())));
        }
        match prefix.map(|prefix| prefix.into_inner()) {
            Some(prefix) if prefix != "xml" && !self.prefixes.iter().any(|declared| declared == prefix) => {
                Err(self.error(at, format!("unknown namespace prefix {prefix:?}")))
            }
            _ => Ok(()),
        }
    }

    fn entity(&self, name: &str) -> Option<Range<usize>> {
        self.entities.as_ref()?.get(name).cloned()
    }

    fn expand(&mut self, reference: &BytesRef<'_>, at: usize, depth: usize) -> Result<(), String> {
        let name: &str = reference;
        match reference.resolve_char_ref().map_err(|error| self.error(at, error))? {
            Some(c) if is_xml_char(c) => return self.add_text(c.encode_utf8(&mut [0; 4])),
            Some(c) => return Err(self.error(at, format!("the character {c:?} is not allowed"))),
            None => {}
        }
        if let Some(text) = resolve_predefined_entity(name) {
            return self.add_text(text);
        }
        let value = self.entity(name).ok_or_else(|| self.error(at, format!("unknown entity &{name};")))?;
        self.nested_references = if depth == 0 { 0 } else { self.nested_references + 1 };
        if depth >= ENTITY_DEPTH_MAX || self.nested_references > NESTED_REFERENCES_MAX {
            return Err(self.error(at, "XML entities form a loop, or one entity refers to too many other entities"));
        }
        self.read(value, depth + 1)
    }

    fn add_text(&mut self, text: &str) -> Result<(), String> {
        if let Some(open) = self.open.last() {
            self.nodes[open.index].text += text;
        }
        if std::mem::replace(&mut self.is_in_text, true) { Ok(()) } else { self.count_node() }
    }

    /// Records a node that is not text.
    fn add_markup(&mut self) -> Result<(), String> {
        self.is_in_text = false;
        self.count_node()
    }

    fn count_node(&mut self) -> Result<(), String> {
        self.node_count += 1;
        // The comparison is strict because the document itself counts as one more node.
        if self.node_count < NODES_MAX {
            return Ok(());
        }
        Err(format!("the file has more than {NODES_MAX} XML nodes; split it"))
    }

    /// An error message with the line and column of the byte offset `at`.
    fn error(&self, at: usize, reason: impl Display) -> String {
        let before = self.text.char_indices().take_while(|(offset, _)| *offset < at);
        let (line, column) =
            before.fold((1, 1), |(line, column), (_, c)| if c == '\n' { (line + 1, 1) } else { (line, column + 1) });
        format!("line {line}: the file is not valid XML: {reason} at {line}:{column}")
    }
}

/// Whether white space follows each attribute value except the last. quick-xml does not check this.
fn has_separated_attributes(mut tag: &str) -> bool {
    while let Some(at) = tag.find(['"', '\'']) {
        let (quote, value) = tag[at..].split_at(1);
        tag = value.split_once(quote).map_or("", |(_, rest)| rest);
        if tag.starts_with(|c: char| !c.is_ascii_whitespace()) {
            return false;
        }
    }
    true
}

/// Whether a processing instruction has a valid target.
fn is_instruction(markup: &str) -> bool {
    let content = markup.strip_prefix("<?").and_then(|it| it.strip_suffix("?>")).unwrap_or_default();
    let target = content.split(|c: char| c.is_ascii_whitespace()).next().unwrap_or_default();
    is_name(target) && !target.eq_ignore_ascii_case("xml")
}

/// The `Char` production of XML 1.0.
fn is_xml_char(c: char) -> bool {
    matches!(c, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)
}

/// The `Name` production of XML 1.0 without the colon, limited to letters and digits. Icecast's names are all ASCII.
pub(super) fn is_name(name: &str) -> bool {
    let is_start = |c: char| c.is_ascii_alphabetic() || c == '_' || (c >= '\u{c0}' && c.is_alphabetic());
    name.starts_with(is_start) && name.chars().all(|c| is_start(c) || matches!(c, '0'..='9' | '-' | '.' | '\u{b7}'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_attributes_and_entities_are_decoded() {
        let document = parse(
            "<!DOCTYPE a [<!-- <!ENTITY e 'comment'> --><!ENTITY e 'x&amp;y'><!ENTITY e 'second'>\
             <!ENTITY m '<c>&e;</c>'>]><a xmlns:n='u'><n:b k='&e;&#33;'>1&lt;<![CDATA[&2]]><!-- -->3</n:b>&m;<d/></a>",
        )
        .unwrap();
        let children = document.root_element().children();
        let children: Vec<_> = children.map(|it| (it.name(), it.text(), it.attribute("k"))).collect();
        assert_eq!(children, [("b", "1<&23", Some("x&y!")), ("c", "x&y", None), ("d", "", None)]);
    }

    #[test]
    fn malformed_xml_is_rejected_with_its_line() {
        for second_line in [
            "<b></c></a>",
            "<b>",
            "x & y</a>",
            "&unknown;</a>",
            "<b k=1/></a>",
            "<b k='1' k='2'/></a>",
            "<b k='<'/></a>",
            "<b k='1'l='2'/></a>",
            "<b k='&#1;'/></a>",
            "<b“/></a>",
            "<?XML x?></a>",
            "<? x?></a>",
            "<1/></a>",
            "<n:b/></a>",
            "<!-- -- --></a>",
            "]]></a>",
            "\u{1}</a>",
            "</a>text",
            "</a><a/>",
            "<?xml version='1.0'?></a>",
        ] {
            let error = parse(&format!("<a>\n{second_line}\n")).unwrap_err();
            assert!(error.contains(" at 2:"), "{second_line}: {error}");
        }
        assert!(parse(" ").unwrap_err().contains("no root element"));
    }

    #[test]
    fn malformed_declarations_are_rejected() {
        for prolog in [
            "<?xml version='1.0' encoding=latin1?>",
            "<?xml version='1.0'encoding='latin1'?>",
            "<?xml version='1.0' charset='latin1'?>",
            "<?xml encoding='latin1'?>",
            "<?xml version='1.0'><b?>",
            "<!doctype a>",
            "<!DOCTYPE a [<!ATTLIST mount type CDATA 'default'>]>",
            "<!DOCTYPE a [<b/>]>",
            "<!DOCTYPE a [<!ENTITY e 'x' 'y'>]>",
            "<!DOCTYPE a [<!ENTITY e '&#60;b/>'>]>",
        ] {
            assert!(parse(&format!("{prolog}<a/>")).unwrap_err().starts_with("line 1: "), "{prolog}");
        }
        parse("<?xml version = '1.0' encoding=\"x\" standalone='no' ?><!DOCTYPE a SYSTEM 'a[1].dtd'><a/>").unwrap();
    }

    #[test]
    fn elements_know_their_line() {
        let document = parse("<!DOCTYPE a [\n<!ENTITY e '<c/>'>]>\n<a><!--\n--><b\n/>\n&e;</a>").unwrap();
        assert_eq!(document.root_element().descendants().map(|it| it.line()).collect::<Vec<_>>(), [3, 4, 6]);
    }

    #[test]
    fn external_entities_and_loops_are_rejected() {
        for (declaration, reason) in
            [("SYSTEM 'other.xml'", "unknown entity"), ("'&e;'", "loop"), ("'<b>'", "not closed")]
        {
            let error = parse(&format!("<!DOCTYPE a [<!ENTITY e {declaration}>]><a>&e;</a>")).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn node_count_is_limited() {
        let error = parse(&format!("<a>{}</a>", "<?p?>x".repeat(NODES_MAX / 2))).unwrap_err();
        assert!(error.contains("XML nodes"), "{error}");
    }
}
