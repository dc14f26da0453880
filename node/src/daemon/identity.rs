//! Loads the node's identity from disk, or obtains one by creating or joining a cluster.

use std::{collections::BTreeMap, time::Duration};

use autoradio_cluster::{
    membership::{self, JoinError, JoinOutcome},
    trust::{self, Authority, CERTIFICATE_LIFETIME, Credentials, JoinToken, Keyring, PeerName, TrustError},
};
use autoradio_store::{Consensus, Identity, StoreError};
use rcgen::KeyPair;
use tokio::{task::JoinSet, time::Instant};

use super::{
    Bootstrap, FirstMember, Start, StartError,
    join_request::{JoinRetry, applicant, request_join},
};
use crate::config::{ClusterState, Config};

/// How long a join is retried.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);

/// How many times to probe a listed member that does not respond. The member may still be starting. It may also be a
/// busy member of a running cluster, and this node must not create that cluster a second time.
const PROBE_ROUNDS: u32 = 2;

/// How long to retry if this node's data directory is empty but the cluster still lists the node as a member. An
/// operator may be stopping, wiping and restarting all listed nodes in turn, and a node needs up to 15 seconds to stop.
const FORMER_MEMBER_TIMEOUT: Duration = Duration::from_secs(20);

/// How long to wait before creating a new cluster when an existing cluster has stopped responding, because that cluster
/// may be restarting.
const QUIET: Duration = Duration::from_secs(3);

/// The subdirectory for the Raft log, snapshots and identity.
const RAFT_DIR: &str = "raft";

/// The node's identity and its bootstrap record.
pub(crate) struct NodeIdentity {
    pub(crate) identity: Identity,
    /// The bootstrap record, present until the Raft log holds the same data.
    pub(super) bootstrap: Option<Bootstrap>,
}

/// The path of the Raft directory.
pub(super) fn raft_dir(config: &Config) -> std::path::PathBuf {
    config.data_dir.join(RAFT_DIR)
}

/// The identity on disk, if there is one.
pub(crate) fn on_disk(config: &Config) -> Result<Option<NodeIdentity>, StartError> {
    let io = |source| StartError::DataDir { dir: config.data_dir.clone(), source };
    if let Some(message) = super::copied_folder_mark::read_marker(&config.data_dir).map_err(io)? {
        return Err(StartError::DuplicateNodeId(message));
    }
    let bootstrap = Bootstrap::load(&config.data_dir).map_err(io)?;
    // The bootstrap record is written before the identity, so after a crash only the record may exist.
    let stored = match Consensus::identity(&raft_dir(config)) {
        // The node rejoined after its Raft directory was moved aside, then crashed before creating a new directory.
        Err(StoreError::MovedAside { node_id, .. })
            if bootstrap.as_ref().is_some_and(|bootstrap| bootstrap.identity.node_id != node_id) =>
        {
            None
        }
        stored => stored?,
    };
    let identity = stored.or(bootstrap.as_ref().map(|bootstrap| bootstrap.identity.clone()));
    Ok(identity.map(|identity| NodeIdentity {
        bootstrap: bootstrap.filter(|bootstrap| bootstrap.identity == identity),
        identity,
    }))
}

/// Loads the identity like [`on_disk`]. For `init` and `join`, a damaged Raft directory that was moved aside is not an
/// error. These commands create a new node id, so they do not need the old data.
pub(crate) fn on_disk_for(config: &Config, start: &Start) -> Result<Option<NodeIdentity>, StartError> {
    match on_disk(config) {
        Err(StartError::Store(StoreError::MovedAside { .. })) if *start != Start::Existing => Ok(None),
        found => found,
    }
}

/// Loads the node's identity, or creates one.
pub(super) async fn find(config: &Config, start: &Start) -> Result<NodeIdentity, StartError> {
    let (found, io) =
        (on_disk_for(config, start)?, |source| StartError::DataDir { dir: config.data_dir.clone(), source });
    let bootstrap = match (start, found) {
        (Start::Existing, Some(found)) => return Ok(found),
        (_, Some(found)) => return Err(StartError::AlreadyMember { cluster_id: found.identity.cluster_id }),
        (start, None) => {
            // Keys left by an earlier node in this directory do not belong to the new node.
            Keyring::clear(&config.data_dir)?;
            make(config, start).await?
        }
    };
    bootstrap.store(&config.data_dir).map_err(io)?;
    Ok(NodeIdentity { identity: bootstrap.identity.clone(), bootstrap: Some(bootstrap) })
}

async fn make(config: &Config, start: &Start) -> Result<Bootstrap, StartError> {
    match start {
        Start::Init => alone(config),
        Start::JoinByToken(host, token) => join_by_token(config, &peer_url(host), token).await,
        Start::Existing => listed(config).await,
    }
}

pub(super) fn alone(config: &Config) -> Result<Bootstrap, StartError> {
    let url = config.peer_urls.first().map(|url| peer_url(url)).unwrap_or_default();
    with_new_ca(config, Bootstrap::alone(trust::random()?, &config.name, &url))
}

fn with_new_ca(config: &Config, bootstrap: Bootstrap) -> Result<Bootstrap, StartError> {
    let authority = Authority::create(bootstrap.identity.cluster_id)?;
    let (key, name) = (new_key()?, PeerName::from(&bootstrap.identity));
    let issued = authority.issue(name, key.public_key_raw(), trust::now_ms() / 1_000, CERTIFICATE_LIFETIME)?;
    let credentials = Credentials::new(&key, issued, authority.certificate().clone())?;
    Keyring::initialise(&config.data_dir, &credentials, Some(&authority))?;
    Ok(bootstrap)
}

fn new_key() -> Result<KeyPair, TrustError> {
    let failed =
        |error: rcgen::Error| TrustError::Crypto { what: "generating this node's key", reason: error.to_string() };
    autoradio_cluster::trust::generate_key().map_err(failed)
}

/// Bootstraps from `--initial-cluster`. If no listed member belongs to a running cluster, this node creates the
/// cluster. Otherwise it joins as an added member (see etcd's runtime reconfiguration guide). Unlike etcd, it does so
/// even with `--initial-cluster-state=new`, because operators often leave that value in the file.
async fn listed(config: &Config) -> Result<Bootstrap, StartError> {
    if config.initial_cluster.is_empty() {
        return Err(StartError::NotInitialised);
    }
    let is_other = |(name, url): &&(String, String)| *name != config.name && !config.peer_urls.contains(url);
    let others: Vec<String> = config.initial_cluster.iter().filter(is_other).map(|(_, url)| url.clone()).collect();
    // Treat a list with an unnamed member as an existing cluster, because only `member add` prints such a list.
    let existing = config.initial_cluster_state == ClusterState::Existing
        || config.initial_cluster.iter().any(|(name, _)| name.is_empty());
    if existing {
        return join_as_announced(config, &others).await;
    }
    if let Some(bootstrap) = join_running_cluster(config, &others).await? {
        return Ok(bootstrap);
    }
    let bootstrap = Bootstrap::listed(&config.initial_cluster_token, &config.initial_cluster, &config.name);
    let bootstrap = bootstrap.ok_or_else(|| StartError::NotListed { name: config.name.clone() })?;
    if super::removed::has_left(config, bootstrap.identity.cluster_id) {
        return Err(StartError::NotInitialised);
    }
    if bootstrap.members.len() == 1 {
        return with_new_ca(config, bootstrap);
    }
    if config.initial_cluster.iter().any(|(_, url)| url.starts_with("https://")) {
        return Err(StartError::ListedTls);
    }
    // The first leader creates the CA.
    Ok(bootstrap)
}

/// Joins the cluster that the other listed members are already running. Returns `None` if this node must create the
/// cluster. Each attempt probes the members again, because their data may be wiped at any time. Members without data
/// would wait for this node to create the cluster with them.
async fn join_running_cluster(config: &Config, others: &[String]) -> Result<Option<Bootstrap>, StartError> {
    let applicant = applicant(config);
    let began = Instant::now();
    let (mut retry, mut quiet_since) = (JoinRetry::new(JOIN_TIMEOUT), None);
    loop {
        if any_is_running(others).await {
            quiet_since = None;
            let key = Keyring::joining_key(&config.data_dir)?;
            match request_join(others, &applicant, &key).await {
                Ok(outcome) => return joined(config, &key, outcome).map(Some),
                Err(error) if error.is_retryable() => retry.record_error(&error),
                Err(error @ JoinError::Conflict { .. }) if began.elapsed() < FORMER_MEMBER_TIMEOUT => {
                    retry.record_error(&error)
                }
                Err(error) => return Err(error.into()),
            }
        } else if !retry.has_failed() || quiet_since.get_or_insert_with(Instant::now).elapsed() >= QUIET {
            return Ok(None);
        }
        retry.wait(others).await?;
    }
}

/// Whether any of `urls` belongs to a node of a running cluster. If so, the other members of the initial list must join
/// that cluster.
async fn any_is_running(urls: &[String]) -> bool {
    for _ in 0..PROBE_ROUNDS {
        let mut probes = JoinSet::new();
        for url in urls {
            let url = url.clone();
            probes.spawn(async move { membership::probe(&url).await });
        }
        let answers = probes.join_all().await;
        if answers.contains(&Some(true)) {
            return true;
        }
        if !answers.contains(&None) {
            return false;
        }
    }
    false
}

/// Retries the members at `urls` until one accepts or permanently rejects this node.
async fn join_as_announced(config: &Config, urls: &[String]) -> Result<Bootstrap, StartError> {
    let (applicant, key) = (applicant(config), Keyring::joining_key(&config.data_dir)?);
    let mut retry = JoinRetry::new(JOIN_TIMEOUT);
    loop {
        match request_join(urls, &applicant, &key).await {
            Ok(outcome) => return joined(config, &key, outcome),
            Err(error) if error.is_retryable() => retry.record_error(&error),
            Err(error) => return Err(error.into()),
        }
        retry.wait(urls).await?;
    }
}

/// Joins with a token, retrying until the member at `url` accepts or permanently rejects this node.
async fn join_by_token(config: &Config, url: &str, token: &JoinToken) -> Result<Bootstrap, StartError> {
    let applicant = applicant(config);
    // All attempts use the same key. The first attempt consumes the token, and a retry is accepted only with that key.
    let key = Keyring::joining_key(&config.data_dir)?;
    let mut retry = JoinRetry::new(JOIN_TIMEOUT);
    loop {
        match membership::join_by_token(url, &applicant, token, &key).await {
            Ok(outcome) => return joined(config, &key, outcome),
            Err(error) if error.is_retryable() => retry.record_error(&error),
            Err(error) => return Err(error.into()),
        }
        retry.wait(std::slice::from_ref(&url.to_owned())).await?;
    }
}

fn joined(config: &Config, key: &KeyPair, outcome: JoinOutcome) -> Result<Bootstrap, StartError> {
    let JoinOutcome { reply, issued, ca } = outcome;
    Keyring::initialise(&config.data_dir, &Credentials::new(key, issued, ca)?, None)?;
    let members = reply.members.into_iter().map(|member| FirstMember {
        id: member.node_id,
        name: member.name,
        peer_url: member.peer_url,
    });
    let identity = Identity { cluster_id: reply.cluster_id, node_id: reply.node_id };
    Ok(Bootstrap { identity, founder: false, members: members.collect() })
}

/// Turns `host`, `host:port` or a URL into a peer URL with `https`. The default port is 2380.
pub(super) fn peer_url(host: &str) -> String {
    let bare = host.split_once("://").map_or(host, |(_, rest)| rest).trim_end_matches('/');
    let bare = match bare.parse::<std::net::Ipv6Addr>() {
        Ok(ip) => format!("[{ip}]"),
        Err(_) => bare.to_owned(),
    };
    let has_port = bare.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok()) && !bare.ends_with(']');
    if has_port { format!("https://{bare}") } else { format!("https://{bare}:2380") }
}

/// The peer URLs known at bootstrap.
pub(super) fn first_urls(bootstrap: Option<&Bootstrap>) -> BTreeMap<u64, String> {
    bootstrap.map(Bootstrap::urls).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_taken_as_people_write_them() {
        for (host, url) in [
            ("host1", "https://host1:2380"),
            ("host1:1234", "https://host1:1234"),
            ("http://host1:2380/", "https://host1:2380"),
            ("https://host1", "https://host1:2380"),
            ("10.0.0.1", "https://10.0.0.1:2380"),
            ("fd00::1", "https://[fd00::1]:2380"),
            ("[fd00::1]", "https://[fd00::1]:2380"),
            ("[fd00::1]:99", "https://[fd00::1]:99"),
        ] {
            assert_eq!(peer_url(host), url);
        }
    }
}
