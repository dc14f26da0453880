//! Turns an encoded request into an encoded response. An ordinary query needs no allocation, lock or logging.

use std::{net::IpAddr, sync::Arc};

use autoradio_placement::seeded_hash::Rng;
use tokio::sync::watch;

use crate::{
    answer_cache::AnswerCache,
    handler::{self, SizeLimit, Zone},
    query::{HEADER_BYTES, Query, Template},
    rate_limit::Verdict,
    server::Server,
    zone::seed,
};

/// Responds to the queries of one socket or connection.
pub(super) struct Responder<Z> {
    server: Arc<Server<Z>>,
    zones: watch::Receiver<Arc<Z>>,
    cache: Arc<AnswerCache<Z>>,
    rng: Rng,
}

impl<Z: Zone> Responder<Z> {
    pub(super) fn new(server: Arc<Server<Z>>) -> Self {
        let mut zones = server.zones.clone();
        let cache = server.cache(&mut zones);
        Self { server, zones, cache, rng: Rng::new(seed()) }
    }

    /// Appends the response to a UDP request. Returns false if nothing should be sent.
    pub(super) fn over_udp(&mut self, request: &[u8], client: IpAddr, out: &mut Vec<u8>) -> bool {
        let Server { limit, started, metrics, .. } = &*self.server;
        match limit.as_ref().map_or(Verdict::Answer, |limit| limit.take(client, started.elapsed())) {
            Verdict::Answer => self.respond(request, SizeLimit::Datagram, out),
            Verdict::Slip => self.respond(request, SizeLimit::None, out),
            Verdict::Drop => {
                metrics.dropped_total.inc();
                false
            }
        }
    }

    /// Appends the response to a TCP request. There is no rate limit: the address cannot be spoofed, and connections
    /// are limited.
    pub(super) fn over_tcp(&mut self, request: &[u8], out: &mut Vec<u8>) -> bool {
        self.respond(request, SizeLimit::Stream, out)
    }

    fn respond(&mut self, request: &[u8], room: SizeLimit, out: &mut Vec<u8>) -> bool {
        // Never respond to a response, or two servers could loop forever.
        if request.len() < HEADER_BYTES || request[2] & 0x80 != 0 {
            return false;
        }
        self.server.metrics.queries_total.inc();
        if self.zones.has_changed().unwrap_or(false) {
            self.cache = self.server.cache(&mut self.zones);
        }
        if let Some(query) = Query::parse(request) {
            let template = match room {
                SizeLimit::None => Some(const { &Template::TRUNCATED }),
                _ => self.cache.find(&query, self.rng.next_u64() as u8),
            };
            if let Some(template) = template.filter(|template| room == SizeLimit::Stream || query.fits_udp(template)) {
                query.write_response(template, out);
                return true;
            }
        }
        handler::respond(&*self.cache.zone, request, room).map(|response| out.extend(response)).is_some()
    }
}
