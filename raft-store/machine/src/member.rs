//! Cluster members, stored under `autoradio/members/NAME`.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use bytes::Bytes;
use sha2::{Digest, Sha256};

use crate::{ClusterId, LogIndex, NodeId, Refusal, mvcc::Mvcc, span::Span};

/// A cluster member. Whether it votes is recorded by Raft, not here.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The node id, hex in JSON.
    #[serde(with = "crate::hex_serde")]
    pub id: NodeId,
    /// The node name. If the member was added without a name, this is empty until the member starts.
    pub name: String,
    /// The URLs at which other nodes reach the member (`http://host:2380`).
    pub peer_urls: Vec<String>,
    /// The URLs at which etcd clients reach the member; empty until it has started.
    #[serde(default)]
    pub client_urls: Vec<String>,
    /// The member's public addresses and capacity.
    #[serde(default)]
    pub public: PublicFace,
    /// Whether new listeners and sources are to be sent elsewhere.
    #[serde(default)]
    pub drained: bool,
    /// Whether the member stays a learner until it is promoted manually.
    #[serde(default)]
    pub learner: bool,
}

/// A member's public addresses, ports and capacity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicFace {
    /// The addresses that DNS returns for the member.
    pub ips: Vec<IpAddr>,
    /// The port of the HTTP server.
    pub http_port: u16,
    /// The port of the local Icecast; 0 if there is none.
    pub icecast_port: u16,
    /// Maximum number of listeners; 0 for no limit.
    pub max_clients: u32,
    /// The bandwidth in Mbit/s; 0 if unknown.
    pub bwlimit_mbit_per_s: u32,
    /// The program's version.
    pub version: String,
}

/// A member's key is this prefix plus its name, or its id in hex while it has no name.
pub const MEMBERS_PREFIX: &str = "autoradio/members/";

/// Maximum length of a member's name, which is used as a DNS label.
const NAME_BYTES_MAX: usize = 63;
const URLS_MAX: usize = 8;
const URL_BYTES_MAX: usize = 255;

impl Member {
    /// The member's key in the store.
    #[must_use]
    pub fn key(&self) -> Bytes {
        Bytes::from(format!("{MEMBERS_PREFIX}{}", self.label()))
    }

    /// Whether the member has ever started.
    #[must_use]
    pub fn started(&self) -> bool {
        !self.client_urls.is_empty()
    }

    /// Whether the member's peer URLs say that it has a certificate.
    #[must_use]
    pub fn uses_tls(&self) -> bool {
        self.peer_urls.iter().all(|url| url.starts_with("https://"))
    }

    /// Whether one of `urls` is a peer URL of this member. The scheme changes when the member gets its certificate.
    #[must_use]
    pub fn is_at(&self, urls: &[String]) -> bool {
        let address = |url: &String| url.split_once("://").map(|(_, rest)| rest.to_owned());
        self.peer_urls.iter().any(|own| urls.iter().any(|url| address(own) == address(url)))
    }

    /// The member's name, or its id while it has no name.
    pub(crate) fn label(&self) -> String {
        if self.name.is_empty() { crate::hex_id(self.id) } else { self.name.clone() }
    }

    pub(crate) fn to_json(&self) -> Bytes {
        crate::values::json(self)
    }

    pub(crate) fn from_json(json: &[u8]) -> Option<Self> {
        serde_json::from_slice(json).ok()
    }
}

/// All members, sorted by key.
pub(crate) fn all(store: &Mvcc) -> Vec<Member> {
    // `0` is the byte after `/`, so this range covers exactly the prefix.
    let span = Span { start: MEMBERS_PREFIX.as_bytes(), end: b"autoradio/members0" };
    store.newest(span).filter_map(|pair| Member::from_json(pair.value)).collect()
}

pub(crate) fn find(store: &Mvcc, id: NodeId) -> Option<Member> {
    all(store).into_iter().find(|m| m.id == id)
}

/// Derives the id of the member that the log entry at `index` adds. The id is never zero, and differs between entries.
pub(crate) fn new_id(cluster: ClusterId, index: LogIndex, peer_urls: &[String]) -> NodeId {
    let mut hash = Sha256::new();
    hash.update(cluster.to_be_bytes());
    hash.update(index.to_be_bytes());
    for url in peer_urls {
        hash.update(url.as_bytes());
        hash.update([0]);
    }
    let digest = hash.finalize();
    let (first, _) = digest.split_first_chunk::<8>().expect("a SHA-256 digest has 32 bytes");
    u64::from_be_bytes(*first).max(1)
}

/// Validates a member's name and URLs, and checks that no other member uses them.
pub(crate) fn check(member: &Member, others: &[Member]) -> Result<(), Refusal> {
    if member.peer_urls.is_empty() || member.peer_urls.len() > URLS_MAX || !member.peer_urls.iter().all(|u| url_ok(u)) {
        return Err(Refusal::BadPeerUrls);
    }
    if member.client_urls.len() > URLS_MAX || !member.client_urls.iter().all(|u| url_ok(u)) {
        return Err(Refusal::BadPeerUrls);
    }
    let label = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    if member.name.len() > NAME_BYTES_MAX || !member.name.chars().all(label) {
        let reason = format!(
            "a name may have at most {NAME_BYTES_MAX} characters: letters, digits, dashes, underscores and dots"
        );
        return Err(Refusal::Invalid { key: format!("{MEMBERS_PREFIX}{}", member.name), reason });
    }
    for other in others.iter().filter(|o| o.id != member.id) {
        if other.peer_urls.iter().any(|url| member.peer_urls.contains(url)) {
            return Err(Refusal::PeerUrlsExist);
        }
        if other.key() == member.key() {
            return Err(Refusal::MemberNameExists { name: member.name.clone() });
        }
    }
    Ok(())
}

/// Whether the URL is `http://` or `https://` with a host and a port, and no path.
fn url_ok(url: &str) -> bool {
    let rest = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
    let Some((host, port)) = rest.and_then(|r| r.rsplit_once(':')) else { return false };
    let is_host_char = |c: char| c.is_ascii_alphanumeric() || "-_.:[]".contains(c);
    url.len() <= URL_BYTES_MAX && !host.is_empty() && host.chars().all(is_host_char) && port.parse::<u16>().is_ok()
}
