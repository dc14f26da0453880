//! Loads the node's identity from disk, or obtains one by creating or joining a cluster.

use std::{collections::BTreeMap, time::Duration};

use autoradio_cluster::{
    membership::{self, JoinError, Joined},
    trust::{self, Authority, CERTIFICATE_LIFE, Credentials, JoinToken, Keyring, PeerName, TrustError},
};
use autoradio_proto::peer::JoinReply;
use autoradio_store::{Consensus, Identity, StoreError};
use rcgen::KeyPair;
use tokio::{task::JoinSet, time::Instant};

use super::{
    FirstMember, Founding, Start, StartError,
    ask_to_join::{Waiting, applicant, ask_all},
};
use crate::config::{ClusterState, Config};

/// How long a join is retried.
const JOIN_LIMIT: Duration = Duration::from_secs(60);

/// Rounds of probes while a listed member does not respond. That happens when founders start together. It also happens
/// on a busy host, whose cluster must not be created a second time.
const PROBE_ROUNDS: u32 = 2;

/// How long to retry when the cluster still lists this node although its data directory is empty. An operator may be
/// stopping, wiping and restarting all listed nodes in turn, and a node needs up to 15 seconds to stop.
const FORMER_LIMIT: Duration = Duration::from_secs(20);

/// How long a cluster that just responded must stay away before this node creates a new one. It may be restarting.
const QUIET: Duration = Duration::from_secs(3);

/// The subdirectory for the Raft log, snapshots and identity.
const RAFT_DIR: &str = "raft";

/// The node's identity and its bootstrap record.
pub(crate) struct Found {
    pub(crate) identity: Identity,
    /// Present until the Raft log holds the same facts.
    pub(super) birth: Option<Founding>,
}

/// The path of the Raft directory.
pub(super) fn raft_dir(config: &Config) -> std::path::PathBuf {
    config.data_dir.join(RAFT_DIR)
}

/// The identity on disk, if there is one.
pub(super) fn on_disk(config: &Config) -> Result<Option<Found>, StartError> {
    let io = |source| StartError::DataDir { dir: config.data_dir.clone(), source };
    if let Some(words) = super::copied_folder_mark::condemned(&config.data_dir).map_err(io)? {
        return Err(StartError::Twin(words));
    }
    let birth = Founding::load(&config.data_dir).map_err(io)?;
    // The bootstrap record is written before the identity, so after a crash only the record may exist.
    let lives = match Consensus::identity(&raft_dir(config)) {
        // The node rejoined after its directory was moved aside, and crashed before it created the new one.
        Err(StoreError::MovedAside { node_id, .. })
            if birth.as_ref().is_some_and(|birth| birth.identity.node_id != node_id) =>
        {
            None
        }
        lives => lives?,
    };
    let identity = lives.or(birth.as_ref().map(|birth| birth.identity.clone()));
    Ok(identity.map(|identity| Found { birth: birth.filter(|birth| birth.identity == identity), identity }))
}

/// Like [`on_disk`], but `init` and `join` ignore a damaged directory that was moved aside, because they create a new
/// id.
pub(crate) fn on_disk_for(config: &Config, start: &Start) -> Result<Option<Found>, StartError> {
    match on_disk(config) {
        Err(StartError::Store(StoreError::MovedAside { .. })) if *start != Start::Found => Ok(None),
        found => found,
    }
}

/// Loads the node's identity, or creates one.
pub(super) async fn find(config: &Config, start: &Start) -> Result<Found, StartError> {
    let found = on_disk_for(config, start)?;
    let birth = match (start, found) {
        (Start::Found, Some(found)) => return Ok(found),
        (_, Some(found)) => return Err(StartError::AlreadyMember { cluster_id: found.identity.cluster_id }),
        (start, None) => {
            // Keys left by an earlier node in this directory do not belong to the new node.
            Keyring::forget(&config.data_dir)?;
            make(config, start).await?
        }
    };
    birth.store(&config.data_dir).map_err(|source| StartError::DataDir { dir: config.data_dir.clone(), source })?;
    Ok(Found { identity: birth.identity.clone(), birth: Some(birth) })
}

async fn make(config: &Config, start: &Start) -> Result<Founding, StartError> {
    match start {
        Start::Init => alone(config),
        Start::Join(host) => join(config, vec![peer_url(host)], false).await,
        Start::JoinByToken(host, token) => join_by_token(config, &peer_url(host), token).await,
        Start::Found => listed(config).await,
    }
}

pub(super) fn alone(config: &Config) -> Result<Founding, StartError> {
    let birth = Founding::alone(trust::random()?, &config.name, &own_url(config));
    if own_url(config).starts_with("https://") {
        let now_s = trust::now_ms() / 1_000;
        let authority = Authority::create(birth.identity.cluster_id)?;
        let key = new_key()?;
        let name = PeerName::from(&birth.identity);
        let issued = authority.issue(name, key.public_key_raw(), now_s, CERTIFICATE_LIFE)?;
        let credentials = Credentials::new(&key, issued, authority.certificate().clone())?;
        Keyring::found(&config.data_dir, &credentials, Some(&authority))?;
    }
    Ok(birth)
}

fn new_key() -> Result<KeyPair, TrustError> {
    let failed =
        |error: rcgen::Error| TrustError::Crypto { what: "generating this node's key", reason: error.to_string() };
    KeyPair::generate().map_err(failed)
}

fn own_url(config: &Config) -> String {
    config.peer_urls.first().cloned().unwrap_or_default()
}

/// Bootstraps from `--initial-cluster`. If no listed member belongs to a running cluster, this node creates one.
/// Otherwise it joins as an added member (see etcd's runtime reconfiguration guide). etcd rejects that join when the
/// state is `new`, but operators often leave that value in the file.
async fn listed(config: &Config) -> Result<Founding, StartError> {
    if config.initial_cluster.is_empty() {
        return Err(StartError::NotInitialised);
    }
    let is_other = |(name, url): &&(String, String)| *name != config.name && !config.peer_urls.contains(url);
    let others: Vec<String> = config.initial_cluster.iter().filter(is_other).map(|(_, url)| url.clone()).collect();
    // Only `member add` prints a list with an unnamed member, so the cluster exists.
    let existing = config.initial_cluster_state == ClusterState::Existing
        || config.initial_cluster.iter().any(|(name, _)| name.is_empty());
    if existing {
        return join(config, others, true).await;
    }
    if let Some(birth) = join_while_any_lives(config, &others).await? {
        return Ok(birth);
    }
    if config.initial_cluster.iter().any(|(_, url)| url.starts_with("https://")) {
        return Err(StartError::ListedTls);
    }
    Founding::listed(&config.initial_cluster_token, &config.initial_cluster, &config.name)
        .ok_or_else(|| StartError::NotListed { name: config.name.clone() })
}

/// Joins the cluster of the other listed members while it is running. Returns `None` if this node must create the
/// cluster. Every attempt probes again: the others may be wiped at any time, and would then wait for this node to
/// create the cluster with them.
async fn join_while_any_lives(config: &Config, others: &[String]) -> Result<Option<Founding>, StartError> {
    let applicant = applicant(config, true);
    let began = Instant::now();
    let (mut waiting, mut quiet_since) = (Waiting::new(JOIN_LIMIT), None);
    loop {
        if any_lives(others).await {
            quiet_since = None;
            match ask_all(others, &applicant).await {
                Ok(reply) => return Ok(Some(from_reply(reply))),
                Err(error) if error.is_for_now() => waiting.hear(&error),
                Err(error @ JoinError::Taken { .. }) if began.elapsed() < FORMER_LIMIT => waiting.hear(&error),
                Err(error) => return Err(error.into()),
            }
        } else if !waiting.heard() || quiet_since.get_or_insert_with(Instant::now).elapsed() >= QUIET {
            return Ok(None);
        }
        waiting.wait(others).await?;
    }
}

/// Whether any of `urls` belongs to a running cluster. If so, the remaining listed members must join it.
async fn any_lives(urls: &[String]) -> bool {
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
async fn join(config: &Config, urls: Vec<String>, must_be_added: bool) -> Result<Founding, StartError> {
    let applicant = applicant(config, must_be_added);
    let mut waiting = Waiting::new(JOIN_LIMIT);
    loop {
        match ask_all(&urls, &applicant).await {
            Ok(reply) => return Ok(from_reply(reply)),
            Err(error) if error.is_for_now() => waiting.hear(&error),
            Err(error) => return Err(error.into()),
        }
        waiting.wait(&urls).await?;
    }
}

/// Joins with a token, retrying until the member at `url` accepts or permanently rejects this node.
async fn join_by_token(config: &Config, url: &str, token: &JoinToken) -> Result<Founding, StartError> {
    let applicant = applicant(config, false);
    // All attempts use one key: the first consumes the token, and only the same key gets the same response again.
    let key = Keyring::joining_key(&config.data_dir)?;
    let mut waiting = Waiting::new(JOIN_LIMIT);
    loop {
        match membership::join_by_token(url, &applicant, token, &key).await {
            Ok(Joined { reply, issued, ca }) => {
                let birth = from_reply(reply);
                Keyring::found(&config.data_dir, &Credentials::new(&key, issued, ca)?, None)?;
                return Ok(birth);
            }
            Err(error) if error.is_for_now() => waiting.hear(&error),
            Err(error) => return Err(error.into()),
        }
        waiting.wait(std::slice::from_ref(&url.to_owned())).await?;
    }
}

fn from_reply(reply: JoinReply) -> Founding {
    let members = reply.members.into_iter().map(|member| FirstMember {
        id: member.node_id,
        name: member.name,
        peer_url: member.peer_url,
    });
    let identity = Identity { cluster_id: reply.cluster_id, node_id: reply.node_id };
    Founding { identity, founder: false, members: members.collect() }
}

/// Turns `host`, `host:port` or a URL into a peer URL. The defaults are `https` and port 2380.
pub(super) fn peer_url(host: &str) -> String {
    let (scheme, bare) = host.split_once("://").unwrap_or(("https", host));
    let bare = bare.trim_end_matches('/');
    let bare = match bare.parse::<std::net::Ipv6Addr>() {
        Ok(ip) => format!("[{ip}]"),
        Err(_) => bare.to_owned(),
    };
    let has_port = bare.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok()) && !bare.ends_with(']');
    if has_port { format!("{scheme}://{bare}") } else { format!("{scheme}://{bare}:2380") }
}

/// The peer URLs known at bootstrap.
pub(super) fn first_urls(birth: Option<&Founding>) -> BTreeMap<u64, String> {
    birth.map(Founding::urls).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_taken_as_people_write_them() {
        for (host, url) in [
            ("host1", "https://host1:2380"),
            ("host1:1234", "https://host1:1234"),
            ("http://host1:2380/", "http://host1:2380"),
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

//~ JOIN_LIMIT>JOIN_TIMEOUT FORMER_LIMIT>FORMER_MEMBER_TIMEOUT Found>NodeIdentity birth>bootstrap lives>stored any_lives>any_is_running join_while_any_lives>join_running_cluster words>message waiting>retry
