//! Bans, each stored under `autoradio/cluster/bans/network/CIDR` or `autoradio/cluster/bans/user-agent/TEXT`.

use std::{fmt, net::IpAddr, sync::Arc};

use autoradio_text::{InvalidValue, invalid};
use ipnet::{IpNet, Ipv4Net};
use serde::{Deserialize, Serialize};

use crate::SharedMap;

pub(super) const PREFIX: &str = "autoradio/cluster/bans/";
const NETWORKS: &str = "network/";
const USER_AGENTS: &str = "user-agent/";

/// Maximum number of bans. Every node keeps them in memory, and indexes them again after each change.
pub const BANS_MAX: usize = 100_000;
/// Maximum number of user agent bans. They count towards `BANS_MAX`, and need far more index memory per ban than
/// network bans.
pub const USER_AGENT_BANS_MAX: usize = 10_000;
/// Maximum length of a banned user agent. The user agents of browsers have about 130 bytes.
const USER_AGENT_BYTES_MAX: usize = 256;
/// Maximum length of a ban's reason: one line of text.
const REASON_BYTES_MAX: usize = 256;
/// The prefix length of `::ffff:0:0/96`, the network of IPv4-mapped IPv6 addresses.
const IPV4_MAPPED_BITS: u8 = 96;

/// All bans. An expired ban stays here until the leader removes it, so check [`Ban::is_active`].
pub type Bans = SharedMap<BanTarget, Arc<Ban>>;

/// The listeners to whom a ban applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BanTarget {
    /// A network whose host bits are zero. A single address is a /32 or /128 network. IPv4-mapped addresses are stored
    /// as IPv4.
    Network(IpNet),
    /// Matches every user agent that contains this text, ignoring ASCII case. The text is stored in lower case.
    UserAgent(Arc<str>),
}

/// The duration and the reason of a ban.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ban {
    /// When the ban was added, in milliseconds since 1970.
    #[serde(default)]
    pub added_ms: u64,
    /// When the ban ends, in milliseconds since 1970; `None` for a permanent ban.
    #[serde(default)]
    pub until_ms: Option<u64>,
    /// A note for operators. Listeners never see it.
    #[serde(default)]
    pub reason: String,
}

impl BanTarget {
    /// Parses an address such as `203.0.113.9`, or a network such as `2001:db8::/32`. Host bits are dropped.
    ///
    /// # Errors
    /// The text is neither an address nor a network.
    pub fn network(text: &str) -> Result<Self, InvalidValue> {
        let network = text.parse::<IpAddr>().map(IpNet::from).or_else(|_| text.parse::<IpNet>()).map_err(|_| {
            format!("{text:?} is not an IP address or a network; give one such as 203.0.113.9 or 203.0.113.0/24")
        })?;
        Ok(Self::Network(unmapped(network).unwrap_or(network).trunc()))
    }

    /// A ban of every user agent that contains `text`.
    ///
    /// # Errors
    /// The text is empty or too long, or contains control characters.
    pub fn user_agent(text: &str) -> Result<Self, InvalidValue> {
        let text = text.trim();
        if text.is_empty() || text.len() > USER_AGENT_BYTES_MAX || text.chars().any(char::is_control) {
            return Err(invalid!("a user agent must be 1 to {USER_AGENT_BYTES_MAX} bytes without control characters"));
        }
        Ok(Self::UserAgent(text.to_ascii_lowercase().into()))
    }

    /// The part of the ban's key after [`PREFIX`].
    pub(super) fn entry_name(&self) -> String {
        match self {
            Self::Network(network) => format!("{NETWORKS}{network}"),
            Self::UserAgent(text) => format!("{USER_AGENTS}{text}"),
        }
    }

    /// Parses a ban's key. Only the canonical spelling is accepted, so that each target has exactly one key.
    pub(super) fn from_key(key: &str) -> Option<Self> {
        let name = key.strip_prefix(PREFIX)?;
        let target = match name.strip_prefix(NETWORKS) {
            Some(network) => Self::network(network),
            None => Self::user_agent(name.strip_prefix(USER_AGENTS)?),
        };
        target.ok().filter(|target| target.entry_name() == name)
    }
}

/// The IPv4 network that an IPv4-mapped IPv6 network stands for.
fn unmapped(network: IpNet) -> Option<IpNet> {
    let IpNet::V6(network) = network else { return None };
    let (address, bits) = (network.addr().to_ipv4_mapped()?, network.prefix_len().checked_sub(IPV4_MAPPED_BITS)?);
    Ipv4Net::new(address, bits).ok().map(IpNet::V4)
}

/// The audit log stores this text, so it must not change.
impl fmt::Display for BanTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Network(network) if network.prefix_len() == network.max_prefix_len() => network.addr().fmt(f),
            Self::Network(network) => network.fmt(f),
            Self::UserAgent(text) => write!(f, "user agent \"{text}\""),
        }
    }
}

impl Ban {
    /// Whether the ban applies at `now_ms`.
    #[must_use]
    pub fn is_active(&self, now_ms: u64) -> bool {
        self.until_ms.is_none_or(|until_ms| now_ms < until_ms)
    }

    /// Checks the reason.
    ///
    /// # Errors
    /// The reason is too long, or contains control characters.
    pub fn check(&self) -> Result<(), InvalidValue> {
        if self.reason.len() > REASON_BYTES_MAX || self.reason.chars().any(char::is_control) {
            return Err(invalid!("a ban's reason must be at most {REASON_BYTES_MAX} bytes without control characters"));
        }
        Ok(())
    }

    pub(crate) fn from_json(json: &[u8]) -> Result<Self, InvalidValue> {
        serde_json::from_slice(json).map_err(|error| invalid!("is not a ban's JSON: {error}"))
    }
}
