//! Lays out one bucket as a B+ tree. The layout is computed from key and value lengths alone, before anything is
//! written.

use std::ops::Range;

use super::page::{BRANCH, ELEMENT_BYTES, HEADER_BYTES, IS_BUCKET, LEAF, PAGE_BYTES, put_header, to_u32};

/// The key-value pairs of a bucket, in strictly ascending key order.
pub(crate) trait SortedPairs {
    /// The number of pairs.
    fn count(&self) -> usize;
    /// The lengths of the key and the value at `index`.
    fn lengths(&self, index: usize) -> (usize, usize);
    /// Appends the key at `index` to `out`.
    fn put_key(&self, index: usize, out: &mut Vec<u8>);
    /// Appends the value at `index` to `out`.
    fn put_value(&self, index: usize, out: &mut Vec<u8>);
}

/// The boxed contents of one bucket.
pub(crate) type Pairs = Box<dyn SortedPairs + Send + Sync>;

impl SortedPairs for Vec<(Vec<u8>, Vec<u8>)> {
    fn count(&self) -> usize {
        self.len()
    }

    fn lengths(&self, index: usize) -> (usize, usize) {
        (self[index].0.len(), self[index].1.len())
    }

    fn put_key(&self, index: usize, out: &mut Vec<u8>) {
        out.extend_from_slice(&self[index].0);
    }

    fn put_value(&self, index: usize, out: &mut Vec<u8>) {
        out.extend_from_slice(&self[index].1);
    }
}

/// A planned page.
struct Node {
    page: u64,
    /// Index of the first pair in this page or its subtree.
    pair: usize,
    /// Index of this page's first element: a pair for a leaf, or a node of the level below for a branch.
    element: usize,
    bytes: usize,
}

impl Node {
    fn pages(&self) -> u64 {
        self.bytes.div_ceil(PAGE_BYTES) as u64
    }
}

/// The pages of a bucket, level by level: leaves first, the root last.
pub(crate) struct Tree {
    pairs: Pairs,
    /// Whether the values are buckets.
    of_buckets: bool,
    levels: Vec<Vec<Node>>,
}

impl Tree {
    /// Plans the tree. Page numbers start at `next`, which is advanced past the last page.
    pub(crate) fn new(pairs: Pairs, of_buckets: bool, next: &mut u64) -> Self {
        let lengths = |pair| pairs.lengths(pair);
        let leaves = level(pairs.count(), 1, |pair| (pair, lengths(pair).0 + lengths(pair).1), next);
        let mut levels = vec![leaves];
        while let Some(below) = levels.last().filter(|level| level.len() > 1) {
            let child = |element: usize| (below[element].pair, lengths(below[element].pair).0);
            // bbolt gives every branch at least two children.
            let level = level(below.len(), 2, child, next);
            levels.push(level);
        }
        Self { pairs, of_buckets, levels }
    }

    /// The number of the root page.
    pub(crate) fn root(&self) -> u64 {
        self.levels.last().and_then(|level| level.first()).map_or(0, |root| root.page)
    }

    /// Serializes the page at `cursor` (level, index), including its overflow pages, and advances the cursor. Returns
    /// `None` after the last page.
    pub(crate) fn page(&self, cursor: &mut (usize, usize)) -> Option<Vec<u8>> {
        let (level, at) = *cursor;
        let nodes = self.levels.get(level)?;
        *cursor = if at + 1 < nodes.len() { (level, at + 1) } else { (level + 1, 0) };
        let below = level.checked_sub(1).map(|below| &self.levels[below]);
        let all = below.map_or(self.pairs.count(), Vec::len);
        let (node, end) = (nodes.get(at)?, nodes.get(at + 1).map_or(all, |next| next.element));
        Some(self.write(node, node.element..end, below))
    }

    fn write(&self, node: &Node, elements: Range<usize>, below: Option<&Vec<Node>>) -> Vec<u8> {
        let whole = node.bytes.next_multiple_of(PAGE_BYTES);
        let mut out = Vec::with_capacity(whole);
        let kind = if below.is_some() { BRANCH } else { LEAF };
        put_header(&mut out, node.page, kind, elements.len(), node.pages() - 1);
        let flags = if self.of_buckets { IS_BUCKET } else { 0 };
        // The offset from the current element to its key.
        let mut distance = elements.len() * ELEMENT_BYTES;
        for element in elements.clone() {
            let pair = below.map_or(element, |below| below[element].pair);
            let (key, value) = self.pairs.lengths(pair);
            if let Some(below) = below {
                out.extend([distance, key].map(|number| to_u32(number).to_le_bytes()).as_flattened());
                out.extend(below[element].page.to_le_bytes());
                distance += key;
            } else {
                out.extend(flags.to_le_bytes());
                out.extend([distance, key, value].map(|number| to_u32(number).to_le_bytes()).as_flattened());
                distance += key + value;
            }
            distance -= ELEMENT_BYTES;
        }
        for element in elements {
            if let Some(below) = below {
                self.pairs.put_key(below[element].pair, &mut out);
            } else {
                self.pairs.put_key(element, &mut out);
                self.pairs.put_value(element, &mut out);
            }
        }
        out.resize(whole, 0);
        out
    }
}

/// Distributes `count` elements over pages of at least `min_elements` each. `describe` returns an element's first pair
/// and its size in bytes.
fn level(count: usize, min_elements: usize, describe: impl Fn(usize) -> (usize, usize), next: &mut u64) -> Vec<Node> {
    let mut nodes = vec![Node { page: 0, pair: 0, element: 0, bytes: HEADER_BYTES }];
    for element in 0..count {
        let (pair, bytes) = describe(element);
        let bytes = ELEMENT_BYTES + bytes;
        let last = nodes.last_mut().expect("the list starts with one node");
        if last.bytes + bytes > PAGE_BYTES && element - last.element >= min_elements {
            nodes.push(Node { page: 0, pair, element, bytes: HEADER_BYTES + bytes });
        } else {
            last.bytes += bytes;
        }
    }
    // Merge a last page with too few elements into the previous page, which may overflow as a result.
    if let [.., before, last] = &mut nodes[..]
        && count - last.element < min_elements
    {
        before.bytes += last.bytes - HEADER_BYTES;
        nodes.pop();
    }
    for node in &mut nodes {
        node.page = *next;
        *next += node.pages();
    }
    nodes
}
