//! The HTTP server: accepts connections, and serves sources, listeners and pages.
//!
//! Request heads are parsed by hand, because hyper rejects what real encoders send. Most requests for pages go
//! directly to the daemon's router. hyper serves only those HTTP/1 requests for pages whose bodies are streamed.
//!
//! The modules form layers, from the top:
//!
//! 1. `accept`, `tls_detection`, `tls`, `http2` and `connection` read requests, and `dispatch` calls their handlers.
//! 2. The handlers: `source`, `metadata`, `plain_stream`, `numbered_stream`, `hls`, `shows`, `playlist` and others.
//! 3. `state` and `request`, the two arguments of a handler.
//! 4. `listener`, `pages` and `transport`, which write responses and do not depend on any handler.

mod accept;
mod accept_batching;
mod alias;
mod auth;
mod carry_over;
mod connection;
mod dispatch;
mod error;
mod extra_ports;
mod hls;
mod http2;
mod https_port;
mod icecast_bans;
mod icecast_login;
mod icecast_redirect;
mod listener;
mod listener_admission;
mod liveness;
mod metadata;
mod numbered_stream;
mod pages;
mod plain_stream;
mod player;
mod playlist;
mod port;
mod request;
mod resume;
mod retired_output;
mod rtmp_source;
mod sender;
mod short_responses;
mod shoutcast_source;
mod shows;
mod socket;
mod socket_buffers;
mod source;
mod state;
mod tls;
mod tls_detection;
mod transport;

use std::net::SocketAddr;

use autoradio_icecast::Inlets;
use autoradio_runtime::date;
use tokio::net::TcpListener;

use crate::{context::Context, downloads::Downloads, handover::HandoverState, redirect};
pub(crate) use error::ConnectionError;

/// The listening sockets that the daemon has bound.
#[derive(Debug)]
pub struct Listeners {
    /// For sources, listeners and pages.
    pub http: Vec<TcpListener>,
    /// For RTMP sources.
    pub rtmp: Vec<TcpListener>,
}

/// Starts the HTTP server on `listeners`. The router `pages` serves the pages. Returns the bound addresses, including
/// any ports that the system chose.
pub fn start(
    context: &Context,
    listeners: Listeners,
    pages: axum::Router,
    mut saved: HandoverState,
    inlets: Option<Inlets>,
) -> Vec<SocketAddr> {
    let addresses = listeners.http.iter().filter_map(|listener| listener.local_addr().ok()).collect();
    context.access.anonymizer().resume(std::mem::take(&mut saved.listener_keys));
    crate::history::start(context, inlets.as_ref().map(|inlets| inlets.icecast().clone()));
    if let Some(inlets) = &inlets {
        icecast_bans::start(context, inlets.icecast().clone());
    }
    let limiter = accept::connection_limiter(&context.config.connection_limits);
    let downloads = Downloads::new(context, limiter.clone());
    let front = state::ServerState::new(context, pages, redirect::Redirects::new(inlets), downloads);
    let sockets = extra_ports::SavedSockets { sockets: saved.listening.drain(..).collect(), revision: saved.revision };
    resume::resume(&front, &limiter, saved);
    https_port::start(&front, &limiter);
    let mut interfaces = Vec::new();
    for listener in listeners.http {
        let (interface, listener) =
            match extra_ports::Interface::of(&listener).and_then(|it| Ok((it, listener.into_std()?))) {
                Ok(both) => both,
                Err(error) => {
                    tracing::error!(%error, "cannot use a listening socket of the HTTP server; restart the node");
                    continue;
                }
            };
        interfaces.push(interface);
        let own = (front.clone(), limiter.clone(), listener);
        context.supervisor.supervise("HTTP server", own, |(front, limiter, listener), _| {
            Box::pin(accept::accept(front.clone(), limiter.clone(), listener, accept::Service::Http))
        });
    }
    for listener in listeners.rtmp {
        match listener.into_std().and_then(|listener| Ok((listener.local_addr()?, listener))) {
            Ok((address, listener)) => {
                tracing::info!(%address, "accepting RTMP sources");
                let own = (front.clone(), limiter.clone(), listener);
                context.supervisor.supervise("RTMP server", own, |(front, limiter, listener), _| {
                    Box::pin(accept::accept(front.clone(), limiter.clone(), listener, accept::Service::Rtmp))
                });
            }
            Err(error) => tracing::error!(%error, "cannot use the listening socket for RTMP; restart the node"),
        }
    }
    extra_ports::start(&front, &limiter, interfaces, sockets);
    crate::hls::start(context);
    addresses
}
