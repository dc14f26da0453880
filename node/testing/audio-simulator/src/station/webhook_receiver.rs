//! An HTTP server that accepts the JSON of alerts and webhooks.

use std::net::SocketAddrV4;

use serde_json::Value;

use super::split_response;
use crate::machine::{
    links::{FIRST_CLIENT, ip},
    tcp::{SocketId, Tcp},
};

/// The URL at which the simulator receives alerts and webhooks.
pub const WEBHOOK_URL: &str = "http://127.0.9.100/";

#[derive(Default)]
pub(crate) struct WebhookReceiver {
    /// The open connections, each with the part of its request that has arrived.
    requests: Vec<(SocketId, Vec<u8>)>,
}

impl WebhookReceiver {
    /// Responds to the requests that are complete, and returns their bodies.
    pub(crate) fn step(&mut self, tcp: &mut Tcp) -> Vec<Value> {
        let waiting = tcp.listening.entry(SocketAddrV4::new(ip(FIRST_CLIENT), 80)).or_default();
        self.requests.extend(waiting.drain(..).map(|socket| (socket, Vec::new())));
        let mut bodies = Vec::new();
        for (socket, mut request) in std::mem::take(&mut self.requests) {
            let (bytes, is_open) = tcp.read(socket);
            request.extend(bytes);
            match split_response(&request).and_then(|(_, body)| serde_json::from_slice(body).ok()) {
                Some(body) => {
                    bodies.push(body);
                    tcp.write(socket, b"HTTP/1.0 204 No Content\r\n\r\n".into());
                    tcp.close(socket);
                }
                None if is_open => self.requests.push((socket, request)),
                None => tcp.close(socket),
            }
        }
        bodies
    }
}
