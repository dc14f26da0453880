//! The state that a node's downloads of episodes share.

use std::{
    collections::HashSet,
    hash::{BuildHasher, Hash, RandomState},
    net::IpAddr,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use autoradio_icy::response_heads::RefusalReason;
use autoradio_library::Spans;
use autoradio_runtime::connection_limits::{ConnectionLimiter, ConnectionPermit, FairLimiter, FairPermit};

use crate::context::Context;

/// Each download needs two descriptors, so downloads leave half of the HTTP connections to sources and pages.
const SHARE_OF_CONNECTIONS: usize = 4;
/// A node reports the requests of one play to the history about this often. Queries count the play once.
const PLAYS_REMEMBERED_FOR: Duration = Duration::from_secs(600);
const PLAYS_REMEMBERED_MAX: usize = 65_536;

/// Limits the downloads, and opens their audio.
pub(crate) struct Downloads {
    pub(crate) spans: Spans,
    slots: FairLimiter,
    connections: ConnectionLimiter,
    hasher: RandomState,
    /// The hashes of the plays that were reported since a time.
    reported: Mutex<(Instant, HashSet<u64>)>,
}

/// Guard for one download. The second permit stands for the descriptor of its file.
pub(crate) struct DownloadPermit {
    _slot: FairPermit,
    _file: ConnectionPermit,
}

impl Downloads {
    /// `connections` is the limiter of the HTTP server's sockets.
    pub(crate) fn new(ctx: &Context, connections: ConnectionLimiter) -> Self {
        Self {
            spans: Spans::new(ctx.library.clone()),
            slots: FairLimiter::new(ctx.config.connection_limits.http / SHARE_OF_CONNECTIONS),
            connections,
            hasher: RandomState::new(),
            reported: Mutex::new((Instant::now(), HashSet::new())),
        }
    }

    pub(crate) async fn admit(&self, ip: IpAddr) -> Result<DownloadPermit, RefusalReason> {
        let busy = || RefusalReason::Busy("this node is sending too many episodes; try again later".into());
        let slot = self.slots.acquire(ip).map_err(|_| busy())?;
        let file = self.connections.admit(Some(ip)).await.ok().filter(ConnectionPermit::pin).ok_or_else(busy)?;
        Ok(DownloadPermit { _slot: slot, _file: file })
    }

    /// Whether the play has not been reported recently. It then counts as reported.
    pub(crate) fn is_new_play(&self, play: impl Hash) -> bool {
        let hash = self.hasher.hash_one(play);
        insert(&mut self.reported.lock().unwrap_or_else(PoisonError::into_inner), hash)
    }
}

fn insert((since, plays): &mut (Instant, HashSet<u64>), hash: u64) -> bool {
    if since.elapsed() > PLAYS_REMEMBERED_FOR || plays.len() >= PLAYS_REMEMBERED_MAX {
        (*since, *plays) = (Instant::now(), HashSet::new());
    }
    plays.insert(hash)
}
