//! Open files: how many the options ask for, how many the system grants, and what each port may have of them.
//!
//! A process that has used them up can write neither its log nor a snapshot, and ends. So each port has a bound, all of
//! them together leave enough for the disk and for the other nodes, and they are made once, of one number.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// `--max-clients` where nothing is said, and files are scarce.
pub const DEFAULT_MAX_CLIENTS: u32 = 1_000;

/// What the node needs for itself, whoever connects: log, database and snapshots (some 30), sockets that listen, the
/// runtime and Icecast's pipes (some 50), two connections to each of fifty nodes and as many that are being made anew
/// (200), look-ups of names, and clients that are told that there is no place (2 times 64).
const OWN: u64 = 512;

/// Connections of one kind: how many there are places for at least, and where nothing is short.
struct Share {
    least: u64,
    usual: u64,
}

/// Beyond the listeners: a source for each of 1,000 mounts, pages, heads on their way, and those about to be refused.
const FRONT: Share = Share { least: 96, usual: 2_048 };
/// A client library needs one.
const CLIENTS: Share = Share { least: 64, usual: 2_048 };
/// From all of fifty nodes, with room for such as are being given up.
const PEERS: Share = Share { least: 96, usual: 1_024 };
/// Only truncated answers and tests come over TCP.
const DNS: Share = Share { least: 16, usual: 256 };
/// Who administers the cluster, with scripts.
const ADMIN: Share = Share { least: 16, usual: 128 };
/// One for each mount that the local Icecast has.
const FEEDS: Share = Share { least: 32, usual: 1_024 };

/// Audio connections in a large cluster with lossy links: 32 to and from each of fifty nodes. They get what the system grants
/// beyond [`Places::files_wanted`], half for each direction, and their absence is no reason for a complaint.
const AUDIO: u64 = 2 * 1_600;

const SHARES: [Share; 6] = [FRONT, CLIENTS, PEERS, DNS, ADMIN, FEEDS];

/// How many connections of each kind a node may have at a time, all its addresses together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Places {
    /// Listeners: as many as `--max-clients` says, or fewer.
    pub listeners: u32,
    /// Of the front beyond them: sources, pages, and heads on their way.
    pub front: usize,
    /// Of etcd's clients and `radioctl --server`.
    pub clients: usize,
    /// That other nodes have made.
    pub peers: usize,
    /// Of resolvers that ask over TCP.
    pub dns: usize,
    /// By the admin socket.
    pub admin: usize,
    /// To the local Icecast, one for each mount that it is fed.
    pub feeds: usize,
    /// Listeners that were asked for.
    asked: u32,
    /// Files that the system grants.
    granted: u64,
}

impl Places {
    /// How many open files a node asks the system for that may have so many listeners.
    #[must_use]
    pub fn files_wanted(max_clients: u32) -> u64 {
        OWN + u64::from(max_clients) + SHARES.iter().map(|share| share.usual).sum::<u64>()
    }

    /// How many open files a node can make use of.
    #[must_use]
    pub fn files_useful(max_clients: u32) -> u64 {
        Self::files_wanted(max_clients) + AUDIO
    }

    /// How many it needs to have any listener at all.
    #[must_use]
    pub fn files_needed() -> u64 {
        OWN + SHARES.iter().map(|share| share.least).sum::<u64>() + 1
    }

    /// Shares out what the system grants: to each the least that it needs, then to listeners, then to all others alike.
    /// `None` where there is nothing for a listener.
    #[must_use]
    pub fn new(max_clients: u32, granted: u64) -> Option<Self> {
        let free = (granted + 1).checked_sub(Self::files_needed()).filter(|free| *free > 0)?;
        let listeners = max_clients.min(u32::try_from(free).unwrap_or(u32::MAX));
        let missing: u64 = SHARES.iter().map(|share| share.usual - share.least).sum();
        let left = (free - u64::from(listeners)).min(missing);
        let places = |share: Share| {
            let places = share.least + (share.usual - share.least) * left / missing;
            usize::try_from(places).unwrap_or(usize::MAX)
        };
        let audio = granted.saturating_sub(Self::files_wanted(max_clients)).min(AUDIO);
        Some(Self {
            listeners,
            front: places(FRONT),
            clients: places(CLIENTS),
            peers: places(PEERS) + usize::try_from(audio / 2).unwrap_or(0),
            dns: places(DNS),
            admin: places(ADMIN),
            feeds: places(FEEDS),
            asked: max_clients,
            granted,
        })
    }

    /// Listeners that were asked for.
    #[must_use]
    pub fn asked(&self) -> u32 {
        self.asked
    }

    /// What to tell the administrator where the system grants less than the options ask for; of this process, `it`.
    #[must_use]
    pub fn complaint(&self) -> Option<String> {
        let (Self { listeners, asked, granted, .. }, wanted) = (self, Self::files_wanted(self.asked));
        (*granted < wanted).then(|| {
            let taken = if listeners < asked { format!("only {listeners} listeners") } else { "fewer clients".to_owned() };
            format!(
                "it may open {granted} files, and --max-clients {asked} asks for {wanted}, so that it takes {taken}; set \
                 LimitNOFILE={wanted} in its unit, or ulimit -n, or docker run --ulimit nofile={wanted}"
            )
        })
    }
}

impl Default for Places {
    /// As with no options, where nothing is short.
    fn default() -> Self {
        let granted = Self::files_wanted(DEFAULT_MAX_CLIENTS);
        Self::new(DEFAULT_MAX_CLIENTS, granted).expect("what is wanted is enough")
    }
}

/// How far this process may raise its bound on open files.
#[must_use]
pub fn hard_limit() -> u64 {
    getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX)
}

/// Raises the bound on open files to `wanted`, or as far as the system lets this process; how many it may open then.
pub fn raise(wanted: u64) -> u64 {
    let now = getrlimit(Resource::Nofile);
    let most = now.maximum.unwrap_or(u64::MAX);
    let current = now.current.unwrap_or(u64::MAX);
    // Not to the most that there is: some systems have a billion, over which children may loop.
    let wanted = wanted.max(current).min(most);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum: now.maximum });
    if raised.is_ok() { wanted } else { current }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(places: &Places) -> u64 {
        let Places { listeners, front, clients, peers, dns, admin, feeds, .. } = *places;
        u64::from(listeners)
            + [front, clients, peers, dns, admin, feeds].map(|places| places as u64).iter().sum::<u64>()
    }

    /// 8,192 files were asked for whatever the options said, and ports had places for more: full ones ended the node.
    #[test]
    fn the_ports_together_always_leave_what_the_node_needs_for_itself() {
        for max_clients in [1, 10, 1_000, 20_000, u32::MAX] {
            for granted in [Places::files_needed(), 1_024, 4_096, 8_192, 20_000, 1 << 20, 1 << 40] {
                let places = Places::new(max_clients, granted).expect("it is enough for one listener");
                assert!(places.listeners > 0 && places.listeners <= max_clients);
                assert!(all(&places) + OWN <= granted, "{max_clients} of {granted}: {places:?}");
            }
        }
        assert_eq!(Places::new(1_000, Places::files_needed() - 1), None);
        assert_eq!(Places::new(1_000, 0), None);
    }

    #[test]
    fn what_is_asked_for_is_enough_for_all_and_no_complaint() {
        for max_clients in [1, 1_000, 20_000] {
            let places = Places::new(max_clients, Places::files_wanted(max_clients)).unwrap();
            assert_eq!((places.listeners, places.front, places.clients), (max_clients, 2_048, 2_048));
            assert_eq!(places.complaint(), None);
        }
        assert_eq!(Places::default().listeners, 1_000);
    }

    #[test]
    fn fifty_nodes_may_each_open_all_their_audio_connections() {
        assert!(Places::new(1_000, Places::files_useful(1_000)).unwrap().peers >= 50 * (32 + 2));
    }

    #[test]
    fn listeners_come_first_and_what_is_short_is_said_with_what_to_do() {
        let places = Places::new(1_000, 4_096).unwrap();
        assert_eq!(places.listeners, 1_000);
        assert!(places.clients > 64 && places.clients < 2_048, "{places:?}");
        assert!(places.complaint().unwrap().contains("fewer clients"));
        let places = Places::new(20_000, 8_192).unwrap();
        assert!(places.listeners > 7_000 && places.listeners < 20_000, "{places:?}");
        let complaint = places.complaint().unwrap();
        assert!(complaint.contains("only 7360 listeners") && complaint.contains("LimitNOFILE=27040"), "{complaint}");
    }
}
