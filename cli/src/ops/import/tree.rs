//! A read-only tree of XML elements, stored in one vector so that deep nesting uses no stack.

/// One element. Names have no namespace prefix.
#[derive(Debug, Default)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) attributes: Vec<(String, String)>,
    /// The text before the first child element, comment or processing instruction.
    pub(super) text: String,
    pub(super) parent: Option<usize>,
    /// The index after the last descendant.
    pub(super) end: usize,
    /// The size of the element in the file, with its tags.
    pub(super) source_bytes: usize,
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
        self.node().attributes.iter().find(|(key, _)| key == name).map(|(_, value)| value.as_str())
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
