//! Refuses to start while a peer runs autoradio's first release. The check runs before the Raft directory is opened, so
//! that the old binary can still be restarted. If such a peer starts later, the `Envelope` check on peer RPCs rejects
//! that peer.

use std::io;

use autoradio_cluster::{membership::first_release_peers, trust::Keyring};
use autoradio_machine::{Level, Machine};
use autoradio_store::{Consensus, Identity};

use super::{StartError, identity};
use crate::config::Config;

/// Marker file that disables the check for peers running autoradio's first release, so that later starts do not wait
/// for a peer that is down. The file is written as soon as it is certain that no member runs that release.
const CHECKED_FILE: &str = "peers-checked";

fn failed(config: &Config, source: io::Error) -> StartError {
    StartError::DataDir { dir: config.data_dir.clone(), source }
}

pub(super) async fn check_peers(config: &Config, me: &Identity) -> Result<(), StartError> {
    if tokio::fs::try_exists(config.data_dir.join(CHECKED_FILE)).await.map_err(|error| failed(config, error))? {
        return Ok(());
    }
    let mut peers = Consensus::last_known_peers(&identity::raft_dir(config));
    peers.remove(&me.node_id);
    let running = first_release_peers(&Keyring::open(&config.data_dir, me)?, &peers).await;
    if !running.is_empty() {
        return Err(StartError::FirstReleasePeers { urls: running.join(", ") });
    }
    Ok(())
}

/// Records that the peer version check is no longer needed, unless an upgrade from the first release is still in
/// progress.
pub(super) async fn record_if_done(config: &Config, consensus: &Consensus) {
    if consensus.is_upgraded_from_first_release && consensus.read(Machine::level) == Level::FIRST {
        return;
    }
    if let Err(error) = tokio::fs::write(config.data_dir.join(CHECKED_FILE), "").await {
        tracing::warn!("cannot record the peer version check; it will be repeated: {}", failed(config, error));
    }
}
