//! Ranges of keys.

use std::ops::Bound;

use crate::own_keys::OWN_PREFIXES;

/// A range of keys, as in etcd. An empty `end` means the single key `start`. An `end` of one zero byte means all keys
/// from `start` on.
///
/// The keys that the cluster owns are included only in ranges that start at their prefix: see `own_keys.rs`.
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
        let mut prefixes = OWN_PREFIXES.iter().map(|own| own.keys.start);
        inside && prefixes.all(|prefix| self.start.starts_with(prefix) || !key.starts_with(prefix))
    }

    /// Splits the span into contiguous ranges that hold the same keys.
    pub fn parts(self) -> impl Iterator<Item = Self> {
        let mut rest = Some(self);
        std::iter::from_fn(move || {
            let span = rest.take()?;
            let Some(own) = OWN_PREFIXES.iter().find(|own| span.crosses(own.keys.start)) else { return Some(span) };
            rest = span.crosses(own.keys.end).then_some(Self { start: own.keys.end, ..span });
            Some(Self { end: own.keys.start, ..span })
        })
    }

    /// Whether the span starts before `key` and ends after it.
    pub(crate) fn crosses(&self, key: &[u8]) -> bool {
        self.start < key && (self.end == [0] || self.end > key)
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
        let words: [&[u8]; 16] = [
            b"",
            b"\0",
            b"a",
            b"autoradio",
            b"autoradio-files",
            b"autoradio-files/",
            b"autoradio-files/a",
            b"autoradio-files0",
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
                    let is_hidden_by = |own: &[u8]| key.starts_with(own) && !start.starts_with(own);
                    let hidden = is_hidden_by(b"autoradio/") || is_hidden_by(b"autoradio-files/");
                    assert_eq!(span.contains(key), plain && !hidden, "{span:?} {key:?}");
                    let in_parts = span.parts().filter(|part| has(*part, key)).count();
                    assert_eq!(in_parts, usize::from(plain && !hidden), "{span:?} {key:?}");
                }
            }
        }
    }
}
