//! Round-trip and corruption tests. Compatibility with etcd is tested with the backup code that uses this crate.

use super::{BoltError, Reader, Writer};
use proptest::{collection::btree_map, prelude::*};

type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

fn boxed(pairs: Pairs) -> super::Pairs {
    Box::new(pairs)
}

fn write(buckets: Vec<(&str, Pairs)>) -> Vec<u8> {
    let writer = Writer::new(buckets.into_iter().map(|(name, pairs)| (name, boxed(pairs))).collect());
    let bytes = writer.bytes();
    let file = writer.collect::<Vec<_>>().concat();
    assert_eq!(file.len() as u64, bytes);
    file
}

fn read(file: &[u8], name: &str) -> Result<Option<Pairs>, BoltError> {
    let Some(bucket) = Reader::new(file)?.bucket(name)? else { return Ok(None) };
    bucket
        .pairs()
        .map(|pair| pair.map(|(key, value)| (key.to_vec(), value.to_vec())))
        .collect::<Result<_, _>>()
        .map(Some)
}

fn numbered(count: u32, value: usize) -> Pairs {
    (0..count).map(|number| (number.to_be_bytes().to_vec(), vec![7; value])).collect()
}

#[test]
fn many_large_and_empty_buckets_round_trip() {
    let large = vec![(b"a".to_vec(), vec![1; 1_500_000]), (b"b".to_vec(), vec![]), (vec![b'c'; 9_000], vec![2; 4_096])];
    // Only a few long keys fit into a branch page, so some level of the tree ends with a single leftover element.
    let long: Pairs = (0..=255).map(|first| ([vec![first], vec![0; 1_500]].concat(), vec![])).collect();
    let all = [("many", numbered(200_000, 5)), ("large", large), ("none", vec![]), ("long", long)];
    let file = write(all.to_vec());
    for (name, pairs) in all {
        assert!(read(&file, name).expect("the file is valid") == Some(pairs), "{name}");
    }
    assert_eq!(read(&file, "other"), Ok(None));
    assert_eq!(Reader::new(&file).expect("the file is valid").transaction(), Writer::TRANSACTION);
}

#[test]
fn one_meta_page_suffices_and_truncation_is_reported() {
    let file = write(vec![("one", numbered(10, 5))]);
    for head in [16, 4_096 + 16] {
        let mut damaged = file.clone();
        damaged[head] ^= 1;
        assert!(read(&damaged, "one").is_ok_and(|pairs| pairs.is_some()));
    }
    let cut = &file[..file.len() - 1];
    assert!(matches!(read(cut, "one"), Err(BoltError::Truncated { .. })));
    assert_eq!(read(b"", "one"), Err(BoltError::NotBolt));
}

#[test]
fn cyclic_tree_is_an_error() {
    let mut file = write(vec![("many", numbered(1_000, 5))]);
    // Leaves start at page 3 and are followed by their branch. Make every child pointer of the branch point to the
    // branch itself.
    let branch = (3..).find(|page| file[page * 4_096 + 8] == 1).expect("there are too many pairs for one page");
    let count = usize::from(file[branch * 4_096 + 10]);
    for element in 0..count {
        let at = branch * 4_096 + 16 + element * 16 + 8;
        file[at..at + 8].copy_from_slice(&(branch as u64).to_le_bytes());
    }
    assert!(matches!(read(&file, "many"), Err(BoltError::Page { .. })));
}

proptest! {
    #[test]
    fn random_pairs_round_trip(pairs in btree_map(prop::collection::vec(any::<u8>(), 1..40), 0..6_000usize, 0..300)) {
        let pairs: Pairs = pairs.into_iter().map(|(key, length)| (key, vec![length as u8; length])).collect();
        let file = write(vec![("a", pairs.clone()), ("b", vec![])]);
        prop_assert_eq!(read(&file, "a"), Ok(Some(pairs)));
    }

    #[test]
    fn corruption_never_panics(changes in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..20)) {
        let mut file = write(vec![("a", numbered(400, 30)), ("b", numbered(3, 5_000))]);
        // The meta pages have checksums, so corrupt only the data pages.
        let behind = 3 * 4_096;
        for (place, byte) in changes {
            let place = behind + place.index(file.len() - behind);
            file[place] = byte;
        }
        for name in ["a", "b", "c"] {
            let _any = read(&file, name);
        }
    }
}
