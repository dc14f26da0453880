//! The HTTP server: accepts connections, and serves sources, listeners and pages.
//!
//! Request heads are parsed by hand, because hyper rejects what real encoders send. Requests for pages are passed to
//! hyper, together with the bytes already read.
//!
//! The modules form layers, from the top:
//!
//! 1. `accept`, `tls`, `http2` and `connection` read requests, and `dispatch` calls their handlers.
//! 2. The handlers: `source`, `metadata`, `plain_stream`, `numbered_stream`, `hls`, `playlist` and others.
//! 3. `state` and `request`, the two arguments of a handler.
//! 4. `listener`, `pages` and `transport`, which write responses and know no handler.

mod accept;
mod accept_batching;
mod auth;
mod carry_over;
mod connection;
mod dispatch;
mod error;
mod hls;
mod http2;
mod https_port;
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
mod sender;
mod short_responses;
mod socket;
mod source;
mod state;
mod tls;
mod transport;

use std::net::SocketAddr;

use autoradio_icecast::Inlets;
use autoradio_runtime::date;
use tokio::net::TcpListener;

use crate::{context::Context, handover::Saved, redirect};
pub(crate) use error::FrontError;

/// Starts the HTTP server on `listeners`. The router `pages` serves the pages. Returns the bound addresses, including
/// any ports that the system chose.
pub fn start(
    context: &Context,
    listeners: Vec<TcpListener>,
    pages: axum::Router,
    saved: Saved,
    inlets: Option<Inlets>,
) -> Vec<SocketAddr> {
    let addresses = listeners.iter().filter_map(|listener| listener.local_addr().ok()).collect();
    let front = state::Front::new(context, pages, redirect::Redirects::new(inlets));
    let door = accept::door(&context.config.places);
    resume::resume(&front, &door, saved);
    https_port::start(&front, &door);
    for listener in listeners {
        let listener = match listener.into_std() {
            Ok(listener) => listener,
            Err(error) => {
                tracing::error!(%error, "cannot use a listening socket of the HTTP server; restart the node");
                continue;
            }
        };
        let own = (front.clone(), door.clone(), listener);
        context.lasting.keep("HTTP server", own, |(front, door, listener), _| {
            Box::pin(accept::accept(front.clone(), door.clone(), listener, None))
        });
    }
    crate::hls::start(context);
    addresses
}

//~ door>limiter
