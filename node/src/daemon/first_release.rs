//! Refuses a node-by-node upgrade from the first release, before the Raft folder is opened. The old program can then be
//! started again. A peer of the first release that starts later is kept out by the calls' envelope.

use std::io;

use autoradio_cluster::{membership::first_release_peers, trust::Keyring};
use autoradio_store::{Consensus, Identity};

use super::{StartError, identity};
use crate::config::Config;

/// Exists once the check has passed, so that later starts do not wait for a peer that is down.
const CHECKED_FILE: &str = "peers-checked";

pub(super) async fn check_peers(config: &Config, me: &Identity) -> Result<(), StartError> {
    let checked = config.data_dir.join(CHECKED_FILE);
    let failed = |source: io::Error| StartError::DataDir { dir: config.data_dir.clone(), source };
    if tokio::fs::try_exists(&checked).await.map_err(failed)? {
        return Ok(());
    }
    let mut peers = Consensus::last_known_peers(&identity::raft_dir(config));
    peers.remove(&me.node_id);
    let running = first_release_peers(&Keyring::open(&config.data_dir, me)?, &peers).await;
    if !running.is_empty() {
        return Err(StartError::FirstReleasePeers { urls: running.join(", ") });
    }
    tokio::fs::write(&checked, "").await.map_err(failed)
}
