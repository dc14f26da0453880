//! An index from keys to their watchers, so that a change is not compared with every watch.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use autoradio_machine::Span;
use bytes::Bytes;

/// Key ranges and their watchers.
///
/// Single keys and prefixes, which are nearly all watches, are found by lookup. Other ranges are scanned, and identical
/// ranges share one entry.
#[derive(Debug)]
pub(super) struct WatchIndex<T> {
    keys: BTreeMap<Bytes, BTreeSet<T>>,
    prefixes: BTreeMap<Bytes, BTreeSet<T>>,
    ranges: BTreeMap<(Bytes, Bytes), BTreeSet<T>>,
}

impl<T> Default for WatchIndex<T> {
    fn default() -> Self {
        Self { keys: BTreeMap::new(), prefixes: BTreeMap::new(), ranges: BTreeMap::new() }
    }
}

/// The end of the range of keys that start with `prefix`. The last byte of `prefix` must not be 0xff.
fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    if let Some(last) = end.last_mut() {
        *last = last.saturating_add(1);
    }
    end
}

/// Whether the range contains exactly the keys that start with `key`.
fn is_prefix(key: &[u8], end: &[u8]) -> bool {
    match (key.split_last(), end.split_last()) {
        (Some((last, before)), Some((end_last, same))) => before == same && last.checked_add(1) == Some(*end_last),
        _ => false,
    }
}

/// Whether `span` contains any of the sorted `keys`.
fn has_any(span: Span<'_>, keys: &[&[u8]]) -> bool {
    span.parts().any(|part| {
        let first = keys.partition_point(|key| *key < part.start);
        keys.get(first).is_some_and(|key| part.contains(key))
    })
}

fn remove_from<K: Ord, T: Ord>(map: &mut BTreeMap<K, BTreeSet<T>>, key: &K, watcher: &T) {
    if let Some(all) = map.get_mut(key) {
        all.remove(watcher);
        if all.is_empty() {
            map.remove(key);
        }
    }
}

impl<T: Copy + Ord> WatchIndex<T> {
    /// Adds a watcher of a range.
    pub(super) fn add(&mut self, key: &Bytes, end: &Bytes, watcher: T) {
        let all = match &end[..] {
            [] => self.keys.entry(key.clone()).or_default(),
            end if is_prefix(key, end) => self.prefixes.entry(key.clone()).or_default(),
            _ => self.ranges.entry((key.clone(), end.clone())).or_default(),
        };
        all.insert(watcher);
    }

    /// Removes a watcher of a range.
    pub(super) fn remove(&mut self, key: &Bytes, end: &Bytes, watcher: T) {
        match &end[..] {
            [] => remove_from(&mut self.keys, key, &watcher),
            end if is_prefix(key, end) => remove_from(&mut self.prefixes, key, &watcher),
            _ => remove_from(&mut self.ranges, &(key.clone(), end.clone()), &watcher),
        }
    }

    /// Appends the watchers of any of `keys`, which must be sorted and distinct. Each range matches at most once.
    pub(super) fn find(&self, keys: &[&[u8]], found: &mut Vec<T>) {
        found.extend(keys.iter().filter_map(|key| self.keys.get(*key)).flatten());
        if keys.len() < self.prefixes.len() {
            let mut prefixes = BTreeMap::new();
            keys.iter().for_each(|key| self.find_prefixes(key, &mut prefixes));
            found.extend(prefixes.into_values().flatten());
        } else {
            // There are at least as many keys as prefixes, so search the keys for each prefix instead.
            let all_of = |prefix: &Bytes| has_any(Span { start: prefix, end: &prefix_end(prefix) }, keys);
            found.extend(self.prefixes.iter().filter(|(prefix, _)| all_of(prefix)).flat_map(|(_, all)| all));
        }
        let ranges = self.ranges.iter().filter(|((start, end), _)| has_any(Span { start, end }, keys));
        found.extend(ranges.flat_map(|(_, all)| all));
    }

    /// Adds to `found` each watched prefix that `key` starts with.
    fn find_prefixes<'a>(&'a self, key: &[u8], found: &mut BTreeMap<&'a Bytes, &'a BTreeSet<T>>) {
        // Find the last entry that sorts at or before the key. If the entry is a prefix of the key, it is the longest
        // watched prefix. Any other watched prefix lies within the bytes that the entry and the key have in common.
        let mut rest = key;
        while let Some((prefix, all)) =
            self.prefixes.range::<[u8], _>((Bound::Unbounded, Bound::Included(rest))).next_back()
        {
            let same = prefix.iter().zip(rest).take_while(|(one, other)| one == other).count();
            if same < prefix.len() {
                rest = &rest[..same];
                continue;
            }
            // A range that starts before the cluster's internal keys does not include them.
            if (Span { start: prefix, end: b"\0" }).contains(key) {
                found.insert(prefix, all);
            }
            rest = &rest[..same.saturating_sub(1)];
            if same == 0 {
                break;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn word() -> impl Strategy<Value = Vec<u8>> {
        let letter = prop_oneof![Just(0u8), Just(b'a'), Just(b'b'), Just(b'c'), Just(0xff)];
        prop_oneof![4 => prop::collection::vec(letter, 1..4), 1 => Just(b"autoradio/a".to_vec()), 1 => Just(b"autoradi".to_vec())]
    }

    fn range() -> impl Strategy<Value = (Bytes, Bytes)> {
        let prefix_end = |key: &[u8]| {
            let mut end = key.to_vec();
            end.iter_mut().next_back().into_iter().for_each(|last| *last = last.wrapping_add(1));
            end
        };
        (word(), 0..4, word()).prop_map(move |(key, kind, other)| {
            let end = match kind {
                0 => vec![],
                1 => prefix_end(&key),
                2 => vec![0],
                _ => other,
            };
            (key.into(), end.into())
        })
    }

    proptest! {
        #[test]
        fn finds_exactly_the_ranges_that_contain_a_key(
            ranges in prop::collection::vec(range(), 0..12), gone in prop::collection::vec(any::<bool>(), 12),
            keys in prop::collection::btree_set(word(), 1..12),
        ) {
            let mut index = WatchIndex::default();
            for (watcher, (start, end)) in ranges.iter().enumerate() {
                index.add(start, end, watcher);
            }
            let mut wanted = BTreeSet::new();
            for (watcher, (start, end)) in ranges.iter().enumerate() {
                if gone[watcher] {
                    index.remove(start, end, watcher);
                } else if keys.iter().any(|key| Span { start, end }.contains(key)) {
                    wanted.insert(watcher);
                }
            }
            let mut found = Vec::new();
            index.find(&keys.iter().map(Vec::as_slice).collect::<Vec<_>>(), &mut found);
            found.sort_unstable();
            prop_assert_eq!(found, wanted.into_iter().collect::<Vec<_>>(), "each watcher is found once");
            for (watcher, (start, end)) in ranges.iter().enumerate() {
                index.remove(start, end, watcher);
            }
            prop_assert!(index.keys.is_empty() && index.prefixes.is_empty() && index.ranges.is_empty());
        }
    }
}
