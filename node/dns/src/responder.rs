//! Turns an encoded request into an encoded response. An ordinary query needs no allocation, lock or logging.

use std::{net::IpAddr, sync::Arc};

use autoradio_placement::seeded_hash::Dice;
use tokio::sync::watch;

use crate::{
    answer_cache::Prepared,
    handler::{self, Room, Zone},
    query::{HEADER_BYTES, Query, Template},
    rate_limit::Verdict,
    server::Server,
    zone::seed,
};

/// Responds to the queries of one socket or connection.
pub(super) struct Responder<Z> {
    server: Arc<Server<Z>>,
    zones: watch::Receiver<Arc<Z>>,
    prepared: Arc<Prepared<Z>>,
    dice: Dice,
}

impl<Z: Zone> Responder<Z> {
    pub(super) fn new(server: Arc<Server<Z>>) -> Self {
        let mut zones = server.zones.clone();
        let prepared = server.prepared(&mut zones);
        Self { server, zones, prepared, dice: Dice::new(seed()) }
    }

    /// Appends the response to a UDP request. Returns false if nothing should be sent.
    pub(super) fn over_udp(&mut self, request: &[u8], client: IpAddr, out: &mut Vec<u8>) -> bool {
        let Server { limit, started, metrics, .. } = &*self.server;
        match limit.as_ref().map_or(Verdict::Answer, |limit| limit.take(client, started.elapsed())) {
            Verdict::Answer => self.respond(request, Room::Datagram, out),
            Verdict::Slip => self.respond(request, Room::None, out),
            Verdict::Drop => {
                metrics.dropped_total.inc();
                false
            }
        }
    }

    /// Appends the response to a TCP request. There is no rate limit: the address cannot be spoofed, and connections
    /// are limited.
    pub(super) fn over_tcp(&mut self, request: &[u8], out: &mut Vec<u8>) -> bool {
        self.respond(request, Room::Stream, out)
    }

    fn respond(&mut self, request: &[u8], room: Room, out: &mut Vec<u8>) -> bool {
        // Never respond to a response, or two servers could loop forever.
        if request.len() < HEADER_BYTES || request[2] & 0x80 != 0 {
            return false;
        }
        self.server.metrics.queries_total.inc();
        if self.zones.has_changed().unwrap_or(false) {
            self.prepared = self.server.prepared(&mut self.zones);
        }
        if let Some(query) = Query::read(request) {
            let template = match room {
                Room::None => Some(const { &Template::TRUNCATED }),
                _ => self.prepared.find(&query, self.dice.roll() as u8),
            };
            if let Some(template) = template.filter(|template| room == Room::Stream || query.fits_udp(template)) {
                query.answer(template, out);
                return true;
            }
        }
        handler::respond(&*self.prepared.zone, request, room).map(|response| out.extend(response)).is_some()
    }
}

//~ prepared>cache dice>rng
