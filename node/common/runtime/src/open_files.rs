//! Divides the open-file limit among the node's ports.
//!
//! A process that runs out of descriptors cannot write its Raft log or a snapshot, and exits. Each port therefore has a
//! connection limit. The limits are computed once, from the open-file limit, and leave enough descriptors for storage
//! and for connections to other nodes.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Default for `--max-clients` when the open-file limit is low.
pub const DEFAULT_MAX_CLIENTS: u32 = 1_000;

/// File descriptors reserved for the node itself. The log, database and snapshots need about 30. Listening sockets, the
/// runtime and Icecast's pipes need about 50. Peers need 200: two connections to each of 50 nodes, and the same number
/// of reconnects. The rest is for DNS lookups, and for connections that are being closed because a port is full (2
/// times 64).
const RESERVED: u64 = 512;

/// The connection limit for one kind of connection: its minimum, and its usual value when descriptors are plentiful.
struct Quota {
    min: u64,
    usual: u64,
}

/// Quota for HTTP connections other than listeners: one source for each of 1,000 mounts, page requests, incomplete
/// requests, and clients that are about to be refused.
const HTTP: Quota = Quota { min: 96, usual: 2_048 };
/// Quota for etcd clients. Each client library needs one connection.
const CLIENTS: Quota = Quota { min: 64, usual: 2_048 };
/// Quota for connections from other nodes. It is sized for 50 nodes, with room for connections that are closing.
const PEERS: Quota = Quota { min: 96, usual: 1_024 };
/// Quota for DNS over TCP, which is used only after truncated responses and by tests.
const DNS: Quota = Quota { min: 16, usual: 256 };
/// Connections to the admin socket, from administrators and their scripts.
const ADMIN: Quota = Quota { min: 16, usual: 128 };
/// Quota for connections to the local Icecast. Each mount needs one.
const FEEDS: Quota = Quota { min: 32, usual: 1_024 };

/// Extra file descriptors for audio connections between nodes. In a large cluster with lossy links, a node has 32
/// connections to and 32 from each of 50 nodes. These connections may use the descriptors granted beyond
/// [`ConnectionLimits::files_wanted`], half for each direction. No warning is logged if fewer are available.
const AUDIO: u64 = 2 * 1_600;

const QUOTAS: [Quota; 6] = [HTTP, CLIENTS, PEERS, DNS, ADMIN, FEEDS];

/// The maximum number of concurrent connections of each kind, across all of a node's addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConnectionLimits {
    /// The maximum number of listeners: `--max-clients`, or fewer if there are not enough file descriptors.
    pub listeners: u32,
    /// Other HTTP connections: sources, pages and incomplete requests.
    pub http: usize,
    /// Connections from etcd clients and `radioctl --server`.
    pub clients: usize,
    /// Incoming connections from other nodes.
    pub peers: usize,
    /// DNS connections over TCP.
    pub dns: usize,
    /// Connections to the admin socket.
    pub admin: usize,
    /// Connections to the local Icecast, one per mount.
    pub feeds: usize,
    /// The value of `--max-clients`.
    requested_listeners: u32,
    /// The open-file limit.
    granted: u64,
}

impl ConnectionLimits {
    /// Returns the open-file limit needed for `max_clients` listeners and the usual limits on all other ports.
    #[must_use]
    pub fn files_wanted(max_clients: u32) -> u64 {
        RESERVED + u64::from(max_clients) + QUOTAS.iter().map(|quota| quota.usual).sum::<u64>()
    }

    /// Returns the highest useful open-file limit, which includes the extra audio connections.
    #[must_use]
    pub fn files_useful(max_clients: u32) -> u64 {
        Self::files_wanted(max_clients) + AUDIO
    }

    /// Returns the lowest open-file limit that allows one listener.
    #[must_use]
    pub fn files_needed() -> u64 {
        RESERVED + QUOTAS.iter().map(|quota| quota.min).sum::<u64>() + 1
    }

    /// Divides the `granted` file descriptors among the kinds of connection. Each kind first gets its minimum.
    /// Listeners then get up to `max_clients`, and the rest is split proportionally among the other kinds. Returns
    /// `None` if no descriptor is left for a listener.
    #[must_use]
    pub fn new(max_clients: u32, granted: u64) -> Option<Self> {
        let free = (granted + 1).checked_sub(Self::files_needed()).filter(|free| *free > 0)?;
        let listeners = max_clients.min(u32::try_from(free).unwrap_or(u32::MAX));
        let missing: u64 = QUOTAS.iter().map(|quota| quota.usual - quota.min).sum();
        let left = (free - u64::from(listeners)).min(missing);
        let limit_for = |quota: Quota| {
            let limit = quota.min + (quota.usual - quota.min) * left / missing;
            usize::try_from(limit).unwrap_or(usize::MAX)
        };
        let audio = granted.saturating_sub(Self::files_wanted(max_clients)).min(AUDIO);
        Some(Self {
            listeners,
            http: limit_for(HTTP),
            clients: limit_for(CLIENTS),
            peers: limit_for(PEERS) + usize::try_from(audio / 2).unwrap_or(0),
            dns: limit_for(DNS),
            admin: limit_for(ADMIN),
            feeds: limit_for(FEEDS),
            requested_listeners: max_clients,
            granted,
        })
    }

    /// The number of listeners requested with `--max-clients`.
    #[must_use]
    pub fn requested_listeners(&self) -> u32 {
        self.requested_listeners
    }

    /// Returns a warning for the administrator if the open-file limit is too low for `--max-clients`.
    #[must_use]
    pub fn shortage_warning(&self) -> Option<String> {
        let (Self { listeners, requested_listeners, granted, .. }, wanted) =
            (self, Self::files_wanted(self.requested_listeners));
        (*granted < wanted).then(|| {
            let taken = if listeners < requested_listeners {
                format!("only {listeners} listeners")
            } else {
                "fewer clients".to_owned()
            };
            format!(
                "the open-file limit is {granted}, but --max-clients {requested_listeners} needs {wanted} files, \
                 so the node accepts {taken}; set LimitNOFILE={wanted} in its systemd unit, or use ulimit -n or \
                 docker run --ulimit nofile={wanted}"
            )
        })
    }
}

impl Default for ConnectionLimits {
    /// The limits for the default options, with enough descriptors.
    fn default() -> Self {
        let granted = Self::files_wanted(DEFAULT_MAX_CLIENTS);
        Self::new(DEFAULT_MAX_CLIENTS, granted).expect("files_wanted is at least files_needed")
    }
}

/// Returns the hard limit on open files.
#[must_use]
pub fn hard_limit() -> u64 {
    getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX)
}

/// Raises the soft limit on open files to `wanted`, capped at the hard limit. Returns the resulting soft limit.
pub fn raise(wanted: u64) -> u64 {
    let now = getrlimit(Resource::Nofile);
    let hard = now.maximum.unwrap_or(u64::MAX);
    let current = now.current.unwrap_or(u64::MAX);
    // Do not simply use the hard limit: it is a billion on some systems, and child processes may loop over all
    // descriptors.
    let wanted = wanted.max(current).min(hard);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum: now.maximum });
    if raised.is_ok() { wanted } else { current }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn total(limits: &ConnectionLimits) -> u64 {
        let ConnectionLimits { listeners, http, clients, peers, dns, admin, feeds, .. } = *limits;
        u64::from(listeners) + [http, clients, peers, dns, admin, feeds].map(|limit| limit as u64).iter().sum::<u64>()
    }

    /// If the port limits added up to more than the open-file limit, full ports would make the node exit.
    #[test]
    fn limits_always_leave_the_reserved_descriptors() {
        for max_clients in [1, 10, 1_000, 20_000, u32::MAX] {
            for granted in [ConnectionLimits::files_needed(), 1_024, 4_096, 8_192, 20_000, 1 << 20, 1 << 40] {
                let limits = ConnectionLimits::new(max_clients, granted).expect("the limit allows one listener");
                assert!(limits.listeners > 0 && limits.listeners <= max_clients);
                assert!(total(&limits) + RESERVED <= granted, "{max_clients} of {granted}: {limits:?}");
            }
        }
        assert_eq!(ConnectionLimits::new(1_000, ConnectionLimits::files_needed() - 1), None);
        assert_eq!(ConnectionLimits::new(1_000, 0), None);
    }

    #[test]
    fn wanted_files_give_full_limits_without_warning() {
        for max_clients in [1, 1_000, 20_000] {
            let limits = ConnectionLimits::new(max_clients, ConnectionLimits::files_wanted(max_clients)).unwrap();
            assert_eq!((limits.listeners, limits.http, limits.clients), (max_clients, 2_048, 2_048));
            assert_eq!(limits.shortage_warning(), None);
        }
        assert_eq!(ConnectionLimits::default().listeners, 1_000);
    }

    #[test]
    fn fifty_nodes_may_each_open_all_their_audio_connections() {
        assert!(ConnectionLimits::new(1_000, ConnectionLimits::files_useful(1_000)).unwrap().peers >= 50 * (32 + 2));
    }

    #[test]
    fn shortage_favours_listeners_and_warning_names_the_fix() {
        let limits = ConnectionLimits::new(1_000, 4_096).unwrap();
        assert_eq!(limits.listeners, 1_000);
        assert!(limits.clients > 64 && limits.clients < 2_048, "{limits:?}");
        assert!(limits.shortage_warning().unwrap().contains("fewer clients"));
        let limits = ConnectionLimits::new(20_000, 8_192).unwrap();
        assert!(limits.listeners > 7_000 && limits.listeners < 20_000, "{limits:?}");
        let shortage_warning = limits.shortage_warning().unwrap();
        assert!(
            shortage_warning.contains("only 7360 listeners") && shortage_warning.contains("LimitNOFILE=27040"),
            "{shortage_warning}"
        );
    }
}
