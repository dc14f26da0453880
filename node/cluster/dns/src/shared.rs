//! The state that all sockets share.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Instant,
};

use autoradio_placement::ClusterView;
use autoradio_runtime::connection_limits::ConnectionLimiter;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{Context, Metrics, answer_cache::AnswerCache, rate_limit::RateLimit};

/// Maximum number of TCP connections. Each can hold a query and a response of 64 KiB, which adds up to 11 MiB.
const CONNECTIONS_MAX: usize = 85;

/// The zone, the limits and the counters of the running server.
pub(super) struct Shared {
    pub(super) views: watch::Receiver<Arc<ClusterView>>,
    cache: Mutex<Arc<AnswerCache>>,
    pub(super) limit: Option<RateLimit>,
    pub(super) started: Instant,
    /// Limits the TCP connections of all addresses together.
    pub(super) connections: ConnectionLimiter,
    pub(super) metrics: Metrics,
    pub(super) stop: CancellationToken,
}

impl Shared {
    pub(super) fn new(context: &Context, stop: CancellationToken) -> Arc<Self> {
        Arc::new(Self {
            views: context.view.clone(),
            cache: Mutex::new(Arc::new(AnswerCache::new(context.view.value()))),
            limit: RateLimit::new(context.rate_limit_per_s),
            started: Instant::now(),
            connections: ConnectionLimiter::new(context.connections.min(CONNECTIONS_MAX)),
            metrics: context.metrics.clone(),
            stop,
        })
    }

    /// Returns the cache of the newest view, and marks that view as seen in `views`. Each socket calls this at most
    /// once per view.
    pub(super) fn cache(&self, views: &mut watch::Receiver<Arc<ClusterView>>) -> Arc<AnswerCache> {
        let mut refresh = |cache: &mut Arc<AnswerCache>| {
            let view = views.latest();
            if !Arc::ptr_eq(&cache.view, &view) {
                *cache = Arc::new(AnswerCache::new(view));
            }
            cache.clone()
        };
        // Ignore lock poisoning: the cache is replaced in a single assignment, so it is never half updated.
        refresh(&mut self.cache.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
