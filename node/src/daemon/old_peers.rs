//! Refuses to start beside a running peer whose program does not support [`Level::MINIMUM`]. The check runs before the
//! Raft directory is opened, so that the old program can be started again.

use std::{io, time::Duration};

use autoradio_cluster::{membership::old_peers, trust::Keyring};
use autoradio_machine::Level;
use autoradio_store::{Consensus, Identity};

use super::{StartError, identity};
use crate::config::Config;

/// Holds the minimum level once the cluster has reached it, so that later starts do not wait for a peer that is down.
/// Releases up to 1.1.0 empty this file at each start.
const CHECKED_FILE: &str = "peers-checked";

/// Covers TCP, TLS and the requests at the longest supported round trip, because none has been measured yet.
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// Listeners that were handed over wait for the probe, and low-latency players have 2.5 s of audio. An old peer that the
/// probe misses is treated like one that is down.
const HANDOVER_PROBE_TIMEOUT: Duration = Duration::from_secs(1);

fn failed(config: &Config, source: io::Error) -> StartError {
    StartError::DataDir { dir: config.data_dir.clone(), source }
}

async fn is_recorded(config: &Config) -> io::Result<bool> {
    match tokio::fs::read(config.data_dir.join(CHECKED_FILE)).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        read => Ok(read? == Level::MINIMUM.to_string().as_bytes()),
    }
}

pub(super) async fn check(config: &Config, me: &Identity, is_handover: bool) -> Result<(), StartError> {
    if is_recorded(config).await.map_err(|error| failed(config, error))? {
        return Ok(());
    }
    let mut peers = Consensus::last_known_peers(&identity::raft_dir(config));
    peers.remove(&me.node_id);
    let keyring = Keyring::open(&config.data_dir, me)?;
    let timeout = if is_handover { HANDOVER_PROBE_TIMEOUT } else { PROBE_TIMEOUT };
    let running = old_peers(me, &keyring, &peers, timeout).await;
    if !running.is_empty() {
        return Err(StartError::OldPeers { urls: running.join(", ") });
    }
    Ok(())
}

/// Records that the cluster has the minimum level.
pub(super) async fn record(config: &Config) {
    let recorded = match is_recorded(config).await {
        Ok(false) => tokio::fs::write(config.data_dir.join(CHECKED_FILE), Level::MINIMUM.to_string()).await,
        checked => checked.map(drop),
    };
    if let Err(error) = recorded {
        tracing::warn!("cannot record the peer version check; it will be repeated: {}", failed(config, error));
    }
}
