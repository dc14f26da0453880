//! A flipped bit in a node's files must be either detected or harmless.
//!
//! `AUTORADIO_ROT_BITS` sets the number of flips, and `AUTORADIO_ROT_SEED` selects them.

use std::{
    fs,
    path::{Path, PathBuf},
};

use fastrand::Rng;
use tempfile::TempDir;

use crate::{
    Cluster, TIMEOUT,
    power::{SNAPSHOT_EVERY, check_recovery, setting, value},
};

const BITS: u64 = 32;
const WRITES: u64 = 50;

fn files(dir: &Path, found: &mut Vec<PathBuf>) {
    let mut entries: Vec<_> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            files(&path, found);
        } else if fs::read(&path).unwrap().iter().any(|byte| *byte != 0) {
            found.push(path);
        }
    }
}

pub(crate) fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let (path, name) = entry.map(|entry| (entry.path(), entry.file_name())).unwrap();
        if path.is_dir() {
            copy(&path, &to.join(name));
        } else {
            fs::copy(&path, to.join(name)).unwrap();
        }
    }
}

/// Copies a folder and flips one bit in it. The bit is in a non-zero byte, because sled's files are mostly zeros. Also
/// returns the location of the bit.
fn corrupted_copy(source: &Path, seed: u64) -> (TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    copy(source, dir.path());
    let (mut all, mut rng) = (Vec::new(), Rng::with_seed(seed));
    files(&dir.path().join("1"), &mut all);
    let path = &all[rng.usize(..all.len())];
    let mut bytes = fs::read(path).unwrap();
    let at = std::iter::repeat_with(|| rng.usize(..bytes.len())).find(|at| bytes[*at] != 0).unwrap();
    bytes[at] ^= 1 << rng.usize(..8);
    fs::write(path, bytes).unwrap();
    (dir, format!("{} at {at}", path.display()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_turned_bit_anywhere_loses_nothing_that_was_acknowledged() {
    let source = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::in_folder(source.path(), SNAPSHOT_EVERY);
    cluster.bootstrap(1).await;
    for number in 1..=WRITES {
        cluster.put("n", &value(number)).await;
    }
    cluster.stop(1).await;
    let (count, seed) = (setting("AUTORADIO_ROT_BITS", BITS), setting("AUTORADIO_ROT_SEED", 1));
    let (mut tally, mut wrong) = (std::collections::BTreeMap::<_, u32>::new(), Vec::new());
    // Open one store at a time, as a node does. All sled databases of a process share one lock, and sled holds that
    // lock for seconds while it searches a damaged tree. Other stores could neither write nor close meanwhile.
    for turn in 0..count {
        let (dir, what) = corrupted_copy(source.path(), seed * 1_000_003 + turn);
        match check_recovery(dir.path(), Some(WRITES), TIMEOUT).await {
            Ok(how) => *tally.entry(how).or_default() += 1,
            Err(fault) => wrong.push(format!("{what}: {fault}")),
        }
    }
    println!("{count} flipped bits, seed {seed}: {tally:?}");
    assert!(wrong.is_empty(), "{} of {count} went unnoticed: {wrong:#?}", wrong.len());
    assert!(tally.contains_key("refused"), "no bit mattered: {tally:?}");
}
