//! A tree of XML elements, stored in one vector so that deep nesting uses no stack.
//!
//! The tree records which elements and attributes the import has used, so that it can report all others.

use std::cell::Cell;

/// One attribute. Its name has no namespace prefix.
#[derive(Debug, Default)]
pub(super) struct Attribute {
    pub(super) name: String,
    pub(super) value: String,
    pub(super) is_used: Cell<bool>,
}

/// One element. Names have no namespace prefix.
#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) attributes: Vec<Attribute>,
    /// The text that is directly in the element, without its comments and child elements.
    pub(super) text: String,
    pub(super) parent: Option<usize>,
    /// The index after the last descendant.
    pub(super) end: usize,
    /// The size of the element in the file, with its tags.
    pub(super) source_bytes: usize,
    /// The line of the start tag, from 1. For an element from an entity, that line is in the entity's declaration.
    pub(super) line: usize,
    pub(super) is_used: Cell<bool>,
}

/// All elements in document order. The first is the root, which always exists.
#[derive(Debug)]
pub(super) struct Document(pub(super) Vec<Node>);

impl Document {
    pub(super) fn root_element(&self) -> Element<'_> {
        Element { nodes: &self.0, index: 0 }
    }
}

/// A reference to an element of a [`Document`].
#[derive(Clone, Copy)]
pub(super) struct Element<'a> {
    nodes: &'a [Node],
    index: usize,
}

impl<'a> Element<'a> {
    fn node(self) -> &'a Node {
        &self.nodes[self.index]
    }

    /// The element's position in document order.
    pub(super) fn index(self) -> usize {
        self.index
    }

    pub(super) fn name(self) -> &'a str {
        &self.node().name
    }

    pub(super) fn has_tag_name(self, name: &str) -> bool {
        self.name() == name
    }

    pub(super) fn text(self) -> &'a str {
        &self.node().text
    }

    pub(super) fn source_bytes(self) -> usize {
        self.node().source_bytes
    }

    pub(super) fn attribute(self, name: &str) -> Option<&'a str> {
        self.attributes().iter().find(|it| it.name == name).map(|it| it.value.as_str())
    }

    pub(super) fn attributes(self) -> &'a [Attribute] {
        &self.node().attributes
    }

    pub(super) fn line(self) -> usize {
        self.node().line
    }

    pub(super) fn is_used(self) -> bool {
        self.node().is_used.get()
    }

    /// Records that the element and the named attributes are imported. Its children are not affected.
    pub(super) fn mark_used(self, attributes: &[&str]) {
        self.node().is_used.set(true);
        self.attributes()
            .iter()
            .filter(|it| attributes.contains(&it.name.as_str()))
            .for_each(|it| it.is_used.set(true));
    }

    /// Marks the element and its descendants as reported, so that they get no further notes.
    pub(super) fn mark_reported(self) {
        for element in self.descendants() {
            element.node().is_used.set(true);
            element.attributes().iter().for_each(|it| it.is_used.set(true));
        }
    }

    pub(super) fn has_attribute(self, name: &str) -> bool {
        self.attribute(name).is_some()
    }

    pub(super) fn parent_element(self) -> Option<Self> {
        Some(Self { index: self.node().parent?, ..self })
    }

    pub(super) fn children(self) -> impl Iterator<Item = Self> {
        let child_at = move |index| (index < self.node().end).then_some(Self { index, ..self });
        std::iter::successors(child_at(self.index + 1), move |child| child_at(child.node().end))
    }

    /// This element and all elements below it, in document order.
    pub(super) fn descendants(self) -> impl Iterator<Item = Self> {
        (self.index..self.node().end).map(move |index| Self { index, ..self })
    }
}
