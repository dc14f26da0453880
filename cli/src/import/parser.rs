//! Builds a [`Document`] with roxmltree.
//!
//! Icecast reads its file with libxml2. This module rejects the declarations that roxmltree would read differently.

use std::ops::Range;

use roxmltree::{Error, ParsingOptions};

use super::tree::{Attribute, Document, Node};

/// Maximum total number of elements, text nodes and comments. A file of 10,000 mounts with 30 settings each has
/// 900,000.
const NODES_MAX: u32 = 1_500_000;
/// The nesting depth of entities that roxmltree allows. It treats deeper nesting as a reference loop.
pub(super) const ENTITY_DEPTH_MAX: usize = 10;

/// Parses `text`. The caller must have bounded the size to which its entities expand.
pub(super) fn parse(text: &str) -> Result<Document, String> {
    let options = ParsingOptions { allow_dtd: true, nodes_limit: NODES_MAX, ..ParsingOptions::default() };
    let xml = roxmltree::Document::parse_with_options(text, options).map_err(|error| describe(&error, text))?;
    check_declarations(&xml)?;
    Ok(copy_elements(&xml))
}

fn describe(error: &Error, text: &str) -> String {
    let line = match error {
        Error::NodesLimitReached => return format!("the file has more than {NODES_MAX} XML nodes; split it"),
        // These errors have no position. roxmltree finds them at the end of the file.
        Error::NoRootNode | Error::UnclosedRootNode | Error::UnexpectedEndOfStream => text.lines().count().max(1),
        _ => error.pos().row as usize,
    };
    // The message can quote any character of the file.
    let reason = error.to_string().replace(char::is_control, " ");
    format!("line {line}: the file is not valid XML: {reason}")
}

/// Rejects declarations that would give the import other values than Icecast sees.
fn check_declarations(xml: &roxmltree::Document<'_>) -> Result<(), String> {
    let reject = |at, advice| Err(format!("line {}: {advice}", xml.text_pos_at(at).row));
    for range in declaration_ranges(xml) {
        let text = &xml.input_text()[range.clone()];
        // roxmltree ignores the default values of attributes.
        if let Some(at) = text.find("<!ATTLIST") {
            return reject(range.start + at, "<!ATTLIST> is not supported; write the attributes in their elements");
        }
        // XML resolves character references when an entity is declared, so `<` and `&` become markup. roxmltree does
        // not do that in every case.
        if let Some((at, _)) = text.match_indices("&#").find(|(at, _)| is_markup_reference(&text[*at..])) {
            return reject(range.start + at, "an entity must not write < or & as a number; use &lt; or &amp;");
        }
    }
    Ok(())
}

/// The byte ranges before the root element that are not comments or processing instructions.
fn declaration_ranges(xml: &roxmltree::Document<'_>) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut start = 0;
    for node in xml.root().children() {
        ranges.push(start..node.range().start);
        if node.is_element() {
            break;
        }
        start = node.range().end;
    }
    ranges
}

/// Whether `text` starts with a character reference to `<` or `&`.
fn is_markup_reference(text: &str) -> bool {
    let Some(rest) = text.strip_prefix("&#") else { return false };
    let number = rest.split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap_or_default();
    let code = number.strip_prefix('x').map_or_else(|| number.parse(), |hex| u32::from_str_radix(hex, 16));
    code.is_ok_and(|code| code == u32::from('<') || code == u32::from('&'))
}

fn copy_elements(xml: &roxmltree::Document<'_>) -> Document {
    let elements: Vec<_> = xml.root_element().descendants().filter(roxmltree::Node::is_element).collect();
    // roxmltree numbers its nodes in document order.
    let index_of = |id: usize| elements.partition_point(|element| element.id().get_usize() < id);
    let mut nodes = Vec::with_capacity(elements.len());
    for element in &elements {
        let attributes = element.attributes().map(|attribute| Attribute {
            name: attribute.name().into(),
            value: attribute.value().into(),
            ..Attribute::default()
        });
        let texts = element.children().filter(roxmltree::Node::is_text).filter_map(|child| child.text());
        nodes.push(Node {
            name: element.tag_name().name().into(),
            attributes: attributes.collect(),
            text: texts.collect(),
            parent: element.parent_element().map(|parent| index_of(parent.id().get_usize())),
            end: index_of(element.id().get_usize() + element.descendants().len()),
            source_bytes: element.range().len(),
            ..Node::default()
        });
    }
    set_lines(&mut nodes, &elements, xml.input_text());
    Document(nodes)
}

/// Counts the lines in one pass, because roxmltree would count from the start of the file for each element.
fn set_lines(nodes: &mut [Node], elements: &[roxmltree::Node<'_, '_>], text: &str) {
    // An element from an entity starts in the entity's declaration, so the offsets need sorting.
    let mut starts: Vec<_> = elements.iter().map(|element| element.range().start).zip(nodes).collect();
    starts.sort_by_key(|(start, _)| *start);
    let (mut counted, mut line) = (0, 1);
    for (start, node) in starts {
        line += text[counted..start].matches('\n').count();
        counted = start;
        node.line = line;
    }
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
            assert!(error.starts_with("line 2: "), "{second_line}: {error}");
        }
        assert!(parse(" ").unwrap_err().contains("root node"));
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
            "<!DOCTYPE a [<!-- --><!ENTITY e '&#x26;amp;'>]>",
        ] {
            assert!(parse(&format!("{prolog}<a/>")).unwrap_err().starts_with("line 1: "), "{prolog}");
        }
        parse("<?xml version = '1.0' encoding=\"x\" standalone='no' ?><!DOCTYPE a SYSTEM 'a[1].dtd'><a/>").unwrap();
    }

    #[test]
    fn unsupported_declarations_are_allowed_in_comments() {
        parse("<!-- &#60; --><!DOCTYPE a [<!-- <!ATTLIST a k CDATA 'v'> -->]><a>&#60;</a>").unwrap();
    }

    #[test]
    fn any_white_space_may_follow_the_start_of_the_declaration() {
        for (space, line) in [(' ', 1), ('\t', 1), ('\n', 2)] {
            assert_eq!(parse(&format!("<?xml{space}version='1.0'?><a/>")).unwrap().root_element().line(), line);
        }
    }

    #[test]
    fn entity_in_an_attribute_may_contain_less_than() {
        let document = parse("<!DOCTYPE a [<!ENTITY e 'x&lt;y'>]><a k='&e;'>&e;<![CDATA[&lt;]]>&lt;</a>").unwrap();
        assert_eq!(document.root_element().attribute("k"), Some("x<y"));
        assert_eq!(document.root_element().text(), "x<y&lt;<");
    }

    #[test]
    fn elements_know_their_line() {
        let document = parse("<!DOCTYPE a [\n<!ENTITY e '<c/>'>]>\n<a><!--\n--><b\n/>\n&e;</a>").unwrap();
        assert_eq!(document.root_element().descendants().map(|it| it.line()).collect::<Vec<_>>(), [3, 4, 2]);
    }

    #[test]
    fn external_entities_and_loops_are_rejected() {
        for (declaration, reason) in
            [("SYSTEM 'other.xml'", "unknown entity"), ("'&e;'", "loop"), ("'<b>'", "expected 'b' tag")]
        {
            let error = parse(&format!("<!DOCTYPE a [<!ENTITY e {declaration}>]><a>&e;</a>")).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }

    #[test]
    fn node_count_is_limited() {
        let error = parse(&format!("<a>{}</a>", "<?p?>x".repeat(NODES_MAX as usize / 2))).unwrap_err();
        assert!(error.contains("XML nodes"), "{error}");
    }
}
