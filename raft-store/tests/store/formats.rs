//! Data folders of every earlier snapshot format open in this version.
//!
//! `tests/fixtures/NAME.folder` is a packed node folder in which the key `kept` has the value `NAME`. To create one,
//! run `AUTORADIO_FIXTURE=NAME cargo test -p autoradio-store --test store keep_this_format -- --ignored`.

use std::{
    fs,
    path::{Path, PathBuf},
};

use autoradio_machine::Machine;
use autoradio_store::{Consensus, StoreError};

use crate::Cluster;

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures");
/// The shortest run of equal bytes that is worth run-length encoding.
const RUN_MIN: usize = 16;
/// The snapshot format of release `ff069e2`.
const FIRST_RELEASED_FORMAT: u8 = 4;

/// A file's path and its run-length encoded contents.
#[derive(serde::Serialize, serde::Deserialize)]
struct PackedFile {
    path: String,
    parts: Vec<Part>,
}

#[derive(serde::Serialize, serde::Deserialize)]
enum Part {
    Run(u8, usize),
    Bytes(Vec<u8>),
}

fn pack(bytes: &[u8]) -> Vec<Part> {
    let (mut parts, mut plain) = (Vec::new(), Vec::new());
    for run in bytes.chunk_by(|a, b| a == b) {
        if run.len() < RUN_MIN {
            plain.extend_from_slice(run);
            continue;
        }
        if !plain.is_empty() {
            parts.push(Part::Bytes(std::mem::take(&mut plain)));
        }
        parts.push(Part::Run(run[0], run.len()));
    }
    if !plain.is_empty() {
        parts.push(Part::Bytes(plain));
    }
    parts
}

fn unpack(parts: &[Part]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for part in parts {
        match part {
            Part::Run(byte, count) => bytes.resize(bytes.len() + count, *byte),
            Part::Bytes(plain) => bytes.extend_from_slice(plain),
        }
    }
    bytes
}

fn pack_folder(dir: &Path, below: &str, packed: &mut Vec<PackedFile>) {
    let mut entries: Vec<_> = fs::read_dir(dir).unwrap().map(Result::unwrap).collect();
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let path = format!("{below}{}", entry.file_name().to_string_lossy());
        if entry.path().is_dir() {
            pack_folder(&entry.path(), &format!("{path}/"), packed);
        } else {
            packed.push(PackedFile { path, parts: pack(&fs::read(entry.path()).unwrap()) });
        }
    }
}

fn unpack_folder(packed: &[PackedFile], dir: &Path) {
    for file in packed {
        let path = dir.join(&file.path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, unpack(&file.parts)).unwrap();
    }
    // sled needs this folder, and empty folders are not packed.
    fs::create_dir_all(dir.join("log/blobs")).unwrap();
}

fn fixtures() -> Vec<(String, Vec<PackedFile>)> {
    let mut paths: Vec<PathBuf> = fs::read_dir(FIXTURES).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "folder"));
    paths.sort();
    let read = |path: PathBuf| {
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        (name, postcard::from_bytes(&fs::read(&path).unwrap()).unwrap())
    };
    paths.into_iter().map(read).collect()
}

/// Reads the state's format version from a snapshot file. That byte follows the magic bytes, the file format and the
/// metadata.
fn state_format(snapshot: &[u8]) -> u8 {
    let metadata_bytes = u32::from_be_bytes(snapshot[8..12].try_into().unwrap());
    snapshot[12 + metadata_bytes as usize]
}

#[test]
fn every_released_snapshot_format_has_a_fixture() {
    let files = fixtures().into_iter().flat_map(|(_, packed)| packed);
    let snapshots = files.filter(|file| file.path.ends_with(".snap"));
    let formats: Vec<u8> = snapshots.map(|file| state_format(&unpack(&file.parts))).collect();
    for format in FIRST_RELEASED_FORMAT..=Machine::default().to_snapshot()[0] {
        assert!(
            formats.contains(&format),
            "no fixture has format {format}, only {formats:?}; see the top of this file"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_fixture_opens_with_its_data() {
    let all = fixtures();
    assert!(all.iter().any(|(name, _)| name == "format-1"), "the oldest fixture exists");
    for (name, packed) in all {
        let dir = tempfile::tempdir().unwrap();
        unpack_folder(&packed, &dir.path().join("unpacked"));
        let identity = Consensus::identity(&dir.path().join("unpacked")).unwrap().unwrap();
        let mut cluster = Cluster::in_folder(dir.path(), 20);
        cluster.cluster_id = identity.cluster_id;
        cluster.custom_folders.insert(identity.node_id, dir.path().join("unpacked"));
        // Open the folder twice: as the older release wrote it, and as this release left it.
        for round in 0..2 {
            cluster.start(identity.node_id).await.unwrap_or_else(|error| panic!("{name}, {round}: {error}"));
            cluster.leader().await;
            cluster.put("after", "1").await;
            assert_eq!(cluster.get(identity.node_id, "kept").as_deref(), Some(name.as_str()));
            assert_eq!(cluster.get(identity.node_id, "large").map_or(0, |large| large.len()), 150_000, "{name}");
            cluster.stop(identity.node_id).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn newer_snapshot_format_asks_for_upgrade() {
    let mut cluster = Cluster::with(1, 20).await;
    cluster.put("a", "1").await;
    cluster.node(1).snapshot_now(crate::TIMEOUT).await.unwrap();
    cluster.stop(1).await;
    for path in crate::disk::snapshot_files(&cluster.folder(1).join("snapshots")) {
        let mut bytes = fs::read(&path).unwrap();
        let body = bytes.len() - 4;
        bytes[7] += 1;
        let checksum = crc32c::crc32c(&bytes[..body]).to_be_bytes();
        bytes[body..].copy_from_slice(&checksum);
        fs::write(path, bytes).unwrap();
    }
    let error = cluster.start(1).await.expect_err("the snapshot format is too new");
    assert!(matches!(error, StoreError::Newer { .. }) && error.to_string().contains("upgrade autoradio"), "{error}");
    assert!(cluster.folder(1).join("log").exists(), "the folder must not be quarantined");
}

/// Packs the folder named by `AUTORADIO_FIXTURE_FROM`, or by default that of a new node after a short workload.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "makes a fixture"]
async fn keep_this_format() {
    let name = std::env::var("AUTORADIO_FIXTURE").expect("AUTORADIO_FIXTURE is the fixture's name");
    let mut packed = Vec::new();
    if let Ok(from) = std::env::var("AUTORADIO_FIXTURE_FROM") {
        pack_folder(Path::new(&from), "", &mut packed);
    } else {
        let mut cluster = Cluster::with(1, 20).await;
        cluster.put("large", &"x".repeat(150_000)).await;
        cluster.put_numbers("a", 30).await;
        cluster.stop(1).await;
        cluster.start(1).await.unwrap();
        cluster.leader().await;
        cluster.put("kept", &name).await;
        cluster.stop(1).await;
        pack_folder(&cluster.folder(1), "", &mut packed);
    }
    fs::create_dir_all(FIXTURES).unwrap();
    fs::write(Path::new(FIXTURES).join(format!("{name}.folder")), postcard::to_vec(&packed).unwrap()).unwrap();
}
