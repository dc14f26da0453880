//! Caches the peers' addresses in a file. A node whose snapshot is unreadable has lost its membership list, and needs
//! this file to fetch a new snapshot.

use std::{collections::BTreeMap, io, path::Path};

use autoradio_machine::NodeId;
use autoradio_runtime::watched::WatchReceiverExt;
use tokio::sync::watch;

use crate::{Consensus, RaftStatus, files};

const FORMAT: u8 = 1;
const FILE: &str = "peers";

#[derive(serde::Serialize, serde::Deserialize)]
struct PeersFile {
    format: u8,
    addresses: BTreeMap<String, String>,
}

impl Consensus {
    /// The members' peer URLs as of the last run of the node in `dir`. Does not open the store.
    #[must_use]
    pub fn last_known_peers(dir: &Path) -> BTreeMap<NodeId, String> {
        read(dir)
    }
}

/// Reads the cached addresses. The result is empty if the file is missing, invalid or in a newer format.
pub(crate) fn read(dir: &Path) -> BTreeMap<NodeId, String> {
    let known = std::fs::read(dir.join(FILE)).ok().and_then(|bytes| serde_json::from_slice::<PeersFile>(&bytes).ok());
    let addresses = known.filter(|known| known.format <= FORMAT).map(|known| known.addresses).unwrap_or_default();
    addresses.into_iter().filter_map(|(id, addr)| Some((NodeId::from_str_radix(&id, 16).ok()?, addr))).collect()
}

fn write(dir: &Path, addresses: &BTreeMap<NodeId, String>) -> io::Result<()> {
    let addresses = addresses.iter().map(|(id, addr)| (format!("{id:x}"), addr.clone())).collect();
    files::replace(&dir.join(FILE), &serde_json::to_vec(&PeersFile { format: FORMAT, addresses })?)
}

/// Spawns a task that keeps the file up to date until the consensus stops.
pub(crate) fn spawn_writer(dir: std::path::PathBuf, mut status: watch::Receiver<RaftStatus>) {
    tokio::spawn(async move {
        let mut written = read(&dir);
        loop {
            let addresses = status.latest().addresses;
            if !addresses.is_empty() && addresses != written {
                let (dir, now) = (dir.clone(), addresses.clone());
                match tokio::task::spawn_blocking(move || write(&dir, &now)).await {
                    Ok(Ok(())) => {}
                    Ok(Err(error)) => tracing::warn!(%error, "failed to save the peer addresses"),
                    Err(error) => tracing::warn!(%error, "failed to save the peer addresses"),
                }
                // A failed write is retried only when the addresses change again.
                written = addresses;
            }
            if status.changed().await.is_err() {
                return;
            }
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_round_trip_and_invalid_file_reads_as_empty() {
        let dir = tempfile::tempdir().unwrap();
        assert!(read(dir.path()).is_empty());
        let all = BTreeMap::from([(u64::MAX, "http://a:2380".to_owned()), (1, "http://b:2380".to_owned())]);
        write(dir.path(), &all).unwrap();
        assert_eq!(read(dir.path()), all);
        std::fs::write(dir.path().join(FILE), "{").unwrap();
        assert!(read(dir.path()).is_empty());
    }
}
