//! Searches the nodes' disks as someone would who has seized them.

use std::{
    collections::HashSet,
    fs,
    net::Ipv4Addr,
    path::{Path, PathBuf},
};

use autoradio_history_db::Reader;
use data_encoding::HEXLOWER;
use memchr::memmem;
use ring::hmac;

use crate::{Cluster, Host};

const KEY_BYTES: usize = 32;

/// A copy of the nodes' data folders and logs, and of further files.
pub struct Seizure {
    files: Vec<(PathBuf, Vec<u8>)>,
}

impl Seizure {
    /// Reads the files of the first `nodes` nodes, and everything in `others`.
    #[must_use]
    pub fn of(cluster: &Cluster, nodes: usize, others: &[PathBuf]) -> Self {
        let mut seizure = Self { files: Vec::new() };
        seizure.add(&cluster.testbed.folder("logs"));
        seizure
            .files
            .retain(|(path, _)| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("node")));
        (1..=nodes).for_each(|n| seizure.add(&cluster.data_dir(n)));
        others.iter().for_each(|path| seizure.add(path));
        seizure
    }

    /// A file that a running node has just deleted is left out.
    fn add(&mut self, path: &Path) {
        if let Ok(entries) = fs::read_dir(path) {
            entries.flatten().for_each(|entry| self.add(&entry.path()));
        } else if path.is_file() {
            self.files.extend(fs::read(path).map(|bytes| (path.to_owned(), bytes)));
        }
    }

    /// The files that contain these bytes.
    #[must_use]
    pub fn files_with(&self, bytes: &[u8]) -> Vec<&Path> {
        let has_them = |content: &[u8]| memmem::find(content, bytes).is_some();
        self.files.iter().filter(|(_, content)| has_them(content)).map(|(path, _)| path.as_path()).collect()
    }

    /// The files that contain the client host's address, as text or in either byte order.
    #[must_use]
    pub fn files_with_client_address(&self) -> Vec<&Path> {
        let address: Ipv4Addr = Host::Client.ip().parse().expect("the address is valid");
        let forms = [address.to_string().into_bytes(), address.octets().into(), address.to_bits().to_le_bytes().into()];
        forms.iter().flat_map(|form| self.files_with(form)).collect()
    }

    /// The files with a key that turns the client host's address and `agent` into one of `hashes`.
    #[must_use]
    pub fn files_with_key(&self, agent: &str, hashes: &HashSet<u64>) -> Vec<&Path> {
        const DAILY_BITS: u64 = (1 << 48) - 1;
        let text = format!("{} {agent}", Host::Client.ip());
        let fits = |key: &[u8]| {
            let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
            let hash = u64::from_be_bytes(*tag.as_ref().first_chunk().expect("a tag has 32 bytes"));
            hashes.iter().any(|stored| *stored == hash >> 1 || stored & DAILY_BITS == hash & DAILY_BITS)
        };
        let has_key = |content: &[u8]| (0..content.len()).any(|at| keys_at(&content[at..]).any(|key| fits(&key)));
        self.files.iter().filter(|(_, content)| has_key(content)).map(|(path, _)| path.as_path()).collect()
    }
}

/// The secrets that could begin here: raw bytes, hex, a list in the `MessagePack` format, and a whole JSON object.
fn keys_at(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let is_random = |key: &&[u8]| key.iter().filter(|byte| **byte == 0).count() < 8;
    let raw = bytes.get(..KEY_BYTES).filter(is_random).map(<[u8]>::to_vec);
    let hex = raw.as_ref().and_then(|_| HEXLOWER.decode(bytes.get(..2 * KEY_BYTES)?).ok());
    let list = bytes.strip_prefix(&[0xdc, 0, 32]).and_then(|mut items| {
        (0..KEY_BYTES).map(|_| rmp::decode::read_int::<u8, _>(&mut items).ok()).collect::<Option<Vec<u8>>>()
    });
    let object_end = bytes.starts_with(b"{\"").then(|| bytes.iter().take(200).position(|byte| *byte == b'}'));
    [raw, hex, list, object_end.flatten().map(|end| bytes[..=end].to_vec())].into_iter().flatten()
}

impl Cluster {
    /// The listeners' hashes in node `n`'s history.
    #[must_use]
    pub fn listener_hashes(&self, n: usize) -> HashSet<u64> {
        let reader = Reader::open(self.data_dir(n).join("history/history.db")).expect("the history opens");
        let mut csv = Vec::new();
        if let Some(first_ms) = reader.first_ms().expect("the history is readable") {
            reader.export_sessions(first_ms, first_ms + 86_400_000, &mut csv).expect("the sessions are readable");
        }
        let hash = |line: &str| line.split(',').nth(5).and_then(|hash| hash.parse().ok()).expect("a row has a hash");
        String::from_utf8_lossy(&csv).lines().skip(1).map(hash).collect()
    }
}
