//! Unions of key ranges, for the permissions of a role and the deletes of a transaction.

use std::borrow::Borrow;

use bytes::Bytes;
use imbl::OrdSet;

use crate::span::Span;

/// Disjoint, non-adjacent ranges, sorted by start. An end of `None` is unbounded.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ranges(Vec<(Bytes, Option<Bytes>)>);

/// The end of a range. A greater value extends further.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RangeEnd<'a> {
    /// An exclusive end.
    To(&'a Bytes),
    /// No end.
    Open,
}

/// The key immediately after `key`, which is the end of a single-key range.
fn after(key: &[u8]) -> Bytes {
    [key, b"\0"].concat().into()
}

/// Converts etcd's range end (empty for one key, a zero byte for unbounded) to an exclusive end, or `None` if
/// unbounded.
fn end_of(key: &[u8], range_end: &[u8]) -> Option<Bytes> {
    match range_end {
        [] => Some(after(key)),
        [0] => None,
        end => Some(Bytes::copy_from_slice(end)),
    }
}

impl Ranges {
    /// Adds a range, given as key and range end. A range that ends before it begins is empty.
    pub(crate) fn add(&mut self, key: &[u8], range_end: &[u8]) {
        for part in (Span { start: key, end: range_end }).parts() {
            self.add_part(Bytes::copy_from_slice(part.start), end_of(part.start, part.end));
        }
    }

    fn add_part(&mut self, mut start: Bytes, mut end: Option<Bytes>) {
        if end.as_ref().is_some_and(|end| *end <= start) {
            return;
        }
        // Merge the new range with those that it overlaps or touches.
        let first = self.0.partition_point(|(_, last)| last.as_ref().is_some_and(|last| *last < start));
        let behind = self.0.partition_point(|(next, _)| end.as_ref().is_none_or(|end| next <= end));
        for (from, last) in self.0.drain(first..behind) {
            start = start.min(from);
            end = end.zip(last).map(|(end, last)| end.max(last));
        }
        self.0.insert(first, (start, end));
    }

    /// Adds all ranges of `other`.
    pub(crate) fn add_all(&mut self, other: &Self) {
        for (start, end) in &other.0 {
            self.add_part(start.clone(), end.clone());
        }
    }

    /// Whether any range contains the key.
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        self.reach(key).is_some()
    }

    /// The end of the range that contains `key`, if there is one.
    fn reach(&self, key: &[u8]) -> Option<RangeEnd<'_>> {
        let place = self.0.partition_point(|(start, _)| &start[..] <= key);
        match self.0.get(place.checked_sub(1)?)? {
            (_, None) => Some(RangeEnd::Open),
            (_, Some(end)) => (key < &end[..]).then_some(RangeEnd::To(end)),
        }
    }
}

/// Whether the union of `all` covers a range. A range that ends before it begins is treated as the single key `key`.
pub(crate) fn cover(all: &[impl Borrow<Ranges>], key: &[u8], range_end: &[u8]) -> bool {
    Span { start: key, end: range_end }.parts().all(|part| cover_part(all, part.start, part.end))
}

fn cover_part(all: &[impl Borrow<Ranges>], key: &[u8], range_end: &[u8]) -> bool {
    let end = match range_end {
        [0] => None,
        end if end <= key => Some(after(key)),
        end => Some(Bytes::copy_from_slice(end)),
    };
    let mut from = key;
    loop {
        match all.iter().filter_map(|ranges| ranges.borrow().reach(from)).max() {
            None => return false,
            Some(RangeEnd::Open) => return true,
            Some(RangeEnd::To(reach)) if end.as_ref().is_some_and(|end| end <= reach) => return true,
            Some(RangeEnd::To(reach)) => from = reach,
        }
    }
}

/// Whether every key in `keys` is in some range of `all`. The check iterates over ranges rather than keys, because a
/// lease may have many keys.
pub(crate) fn cover_keys(all: &[impl Borrow<Ranges>], keys: &OrdSet<Bytes>) -> bool {
    let mut next = keys.get_min();
    while let Some(key) = next {
        match all.iter().filter_map(|ranges| ranges.borrow().reach(key)).max() {
            None => return false,
            Some(RangeEnd::Open) => return true,
            Some(RangeEnd::To(reach)) => next = keys.range::<_, Bytes>(reach..).next(),
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn of(list: &[(Bytes, Bytes)]) -> Ranges {
        let mut ranges = Ranges::default();
        list.iter().for_each(|(key, end)| ranges.add(key, end));
        ranges
    }

    fn ranges(list: &[(&'static str, &'static str)]) -> Ranges {
        of(&list.iter().map(|(key, end)| ((*key).into(), (*end).into())).collect::<Vec<_>>())
    }

    impl Ranges {
        fn cover(&self, key: &[u8], range_end: &[u8]) -> bool {
            cover(&[self], key, range_end)
        }
    }

    #[test]
    fn adjacent_ranges_are_merged() {
        let union = ranges(&[("a", "c"), ("c", "e"), ("x", "")]);
        assert!(union.cover(b"a", b"e") && union.cover(b"b", b"d") && union.cover(b"d", b""));
        assert!(!union.cover(b"a", b"f") && !union.cover(b"e", b"") && !union.cover(b"a", b"\0"));
        assert!(union.cover(b"x", b"") && union.cover(b"x", b"x\0") && !union.cover(b"x", b"x\0\0"));
        assert!(!union.cover(b"xy", b""));
    }

    #[test]
    fn an_open_end_covers_all_that_follow_and_only_an_open_end_covers_an_open_end() {
        let union = ranges(&[("m", "\0"), ("a", "b"), ("n", "p")]);
        assert!(union.cover(b"m", b"\0") && union.cover(b"zz", b"\0") && union.cover(b"n", b"zzz"));
        assert!(!union.cover(b"l", b"\0") && !union.cover(b"a", b"\0"));
        assert!(!ranges(&[("a", "\u{7f}")]).cover(b"b", b"\0"));
        assert!(ranges(&[("\0", "\0")]).cover(b"\0", b"\0"));
    }

    /// A permission for all keys covers only clients' keys. Internal keys must be granted explicitly.
    #[test]
    fn full_range_neither_grants_nor_requires_internal_keys() {
        let (all, own) = (ranges(&[("\0", "\0")]), ranges(&[("autoradio/", "autoradio0")]));
        assert!(all.cover(b"\0", b"\0") && all.cover(b"autoradio", b"b") && !all.cover(b"autoradio/a", b""));
        assert!(own.cover(b"autoradio/a", b"") && !own.cover(b"a", b"b"));
        let (below, behind) = (("a", "autoradio/"), ("autoradio0", "b"));
        assert!(ranges(&[below, behind]).cover(b"a", b"b"), "the range excludes the internal keys");
        let mut both = Ranges::default();
        [&all, &own, &own].into_iter().for_each(|one| both.add_all(one));
        assert!(both.cover(b"autoradio/a", b"") && both.cover(b"autoradio/", b"\0"));
        assert!(!all.contains(b"autoradio/a"), "deleting all keys does not touch internal keys");
    }

    #[test]
    fn inverted_range_grants_nothing_and_requires_its_first_key() {
        assert_eq!(ranges(&[("b", "a")]), Ranges::default());
        let union = ranges(&[("b", "c")]);
        assert!(union.cover(b"b", b"a") && !union.cover(b"c", b"a"));
    }

    proptest! {
        #[test]
        fn union_covers_exactly_its_parts(
            parts in prop::collection::vec((0..20u8, 0..22u8), 0..8), cut in 0..8usize, from in 0..20u8, to in 0..22u8,
        ) {
            let end_of = |to: u8| if to == 21 { vec![0] } else { vec![to + 1] };
            let list: Vec<(Bytes, Bytes)> =
                parts.iter().map(|(from, to)| (vec![from + 1].into(), end_of(*to).into())).collect();
            let (one, other) = list.split_at(cut.min(list.len()));
            let (one, other) = (of(one), of(other));
            let mut union = one.clone();
            union.add_all(&other);
            prop_assert_eq!(&union, &of(&list));
            // Keys 0 to 20 are the relevant ones. An unbounded range extends well beyond them.
            let keys = |from: u8, to: u8| -> BTreeSet<u8> {
                if to == 21 { (from..=30).collect() } else { (from..to).collect() }
            };
            let allowed: BTreeSet<u8> = parts.iter().flat_map(|(from, to)| keys(*from, *to)).collect();
            let requested = if to <= from { BTreeSet::from([from]) } else { keys(from, to) };
            let covered = requested.is_subset(&allowed);
            prop_assert_eq!(union.cover(&[from + 1], &end_of(to)), covered);
            prop_assert_eq!(cover(&[&one, &other], &[from + 1], &end_of(to)), covered);
            let requested: BTreeSet<Bytes> = requested.into_iter().map(|key| vec![key + 1].into()).collect();
            prop_assert_eq!(cover_keys(&[&one, &other], &requested.into_iter().collect()), covered);
        }
    }
}
