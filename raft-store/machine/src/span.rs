//! Ranges of keys.

use std::ops::Bound;

use crate::{alarm::is_internal_key, schema};

/// A range of keys, as in etcd. An empty `end` means the single key `start`. An `end` of one zero byte means all keys
/// from `start` on.
///
/// The internal keys below `autoradio/` are included only in ranges that start there. A read, delete, watch, comparison
/// or permission over all keys therefore covers only clients' keys. etcd likewise hides its internal data from ranges.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span<'a> {
    /// The first key.
    pub start: &'a [u8],
    /// The exclusive end. Empty for the single key `start`, or one zero byte for all keys from `start` on.
    pub end: &'a [u8],
}

impl<'a> Span<'a> {
    /// Whether the span contains a key.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        let inside = match self.end {
            [] => key == self.start,
            [0] => key >= self.start,
            end => key >= self.start && key < end,
        };
        inside && (is_internal_key(self.start) || !is_internal_key(key))
    }

    /// Splits the span into one or two contiguous ranges that hold the same keys.
    pub fn parts(self) -> impl Iterator<Item = Self> {
        let own = schema::ROOT.as_bytes();
        let reaches = |key: &[u8]| self.end == [0] || self.end > key;
        let (first, second) = if self.start < own && reaches(own) {
            let behind = Self { start: schema::ROOT_END, end: self.end };
            (Self { end: own, ..self }, reaches(schema::ROOT_END).then_some(behind))
        } else {
            (self, None)
        };
        std::iter::once(first).chain(second)
    }

    /// The bounds of a contiguous span. An end below the start gives an empty range, because `BTreeMap::range` would
    /// panic on it.
    pub(crate) fn bounds(&self) -> (Bound<&'a [u8]>, Bound<&'a [u8]>) {
        let start = Bound::Included(self.start);
        match self.end {
            [] => (start, start),
            [0] => (start, Bound::Unbounded),
            end => (start, Bound::Excluded(end.max(self.start))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn has(span: Span<'_>, key: &[u8]) -> bool {
        BTreeSet::from([key]).range::<[u8], _>(span.bounds()).next().is_some()
    }

    #[test]
    fn internal_keys_are_only_in_ranges_that_start_there() {
        let words: [&[u8]; 12] = [
            b"",
            b"\0",
            b"a",
            b"autoradio",
            b"autoradio.",
            b"autoradio/",
            b"autoradio/a",
            b"autoradio/b",
            b"autoradio0",
            b"autoradio1",
            b"b",
            b"\xff",
        ];
        for start in words {
            for end in words {
                let span = Span { start, end };
                for key in words {
                    let plain = has(span, key);
                    let hidden = key.starts_with(b"autoradio/") && !start.starts_with(b"autoradio/");
                    assert_eq!(span.contains(key), plain && !hidden, "{span:?} {key:?}");
                    let in_parts = span.parts().filter(|part| has(*part, key)).count();
                    assert_eq!(in_parts, usize::from(plain && !hidden), "{span:?} {key:?}");
                }
            }
        }
    }
}
