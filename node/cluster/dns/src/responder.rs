//! Turns an encoded UDP request into an encoded response. A cached query needs no allocation, lock or logging.

use std::{net::SocketAddr, sync::Arc};

use autoradio_placement::{ClusterView, seeded_hash::Rng};
use hickory_proto::serialize::binary::NameEncoding;
use hickory_server::net::xfer::Protocol;
use tokio::sync::watch;

use crate::{
    answer_cache::AnswerCache,
    exchange::exchange,
    handler::RetryOverTcp,
    query::{Query, is_request},
    rate_limit::Verdict,
    shared::Shared,
    zone::seed,
};

/// Responds to the queries of one UDP socket.
pub(super) struct Responder {
    shared: Arc<Shared>,
    views: watch::Receiver<Arc<ClusterView>>,
    cache: Arc<AnswerCache>,
    rng: Rng,
}

impl Responder {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        let mut views = shared.views.clone();
        let cache = shared.cache(&mut views);
        Self { shared, views, cache, rng: Rng::new(seed()) }
    }

    /// Appends the response to `out`. Returns false if nothing should be sent.
    pub(super) fn respond(&mut self, request: &[u8], client: SocketAddr, out: &mut Vec<u8>) -> bool {
        let Shared { limit, started, metrics, .. } = &*self.shared;
        let verdict = limit.as_ref().map_or(Verdict::Answer, |limit| limit.take(client.ip(), started.elapsed()));
        if verdict == Verdict::Drop {
            metrics.dropped_total.inc();
            return false;
        }
        if !is_request(request) {
            return false;
        }
        metrics.queries_total.inc();
        if self.views.has_changed().unwrap_or(false) {
            self.cache = self.shared.cache(&mut self.views);
        }
        let is_limited = verdict == Verdict::Slip;
        if let Some(query) = Query::parse(request) {
            let cached = if is_limited {
                self.cache.retry_over_tcp()
            } else {
                self.cache.find(&query, self.rng.next_u64() as u8)
            };
            if let Some(template) = cached.filter(|template| query.fits_udp(template)) {
                query.write_response(template, out);
                return true;
            }
        }
        let response = if is_limited {
            exchange(&RetryOverTcp, request, client, Protocol::Udp, NameEncoding::Compressed)
        } else {
            exchange(&self.cache.handler, request, client, Protocol::Udp, NameEncoding::Compressed)
        };
        response.map(|response| out.extend(response)).is_some()
    }
}
