//! The HTTP server: accepts connections, and serves sources, listeners and pages.
//!
//! Request heads are parsed by hand, because hyper rejects what real encoders send. Requests for pages are passed to
//! hyper,
//! together with the bytes already read.

pub(crate) mod accept;
pub(crate) mod accept_batching;
pub(crate) mod auth;
pub(crate) mod carry_over;
pub(crate) mod connection;
pub(crate) mod error;
pub(crate) mod http2;
pub(crate) mod icecast_login;
pub(crate) mod listener;
pub(crate) mod listener_admission;
pub(crate) mod liveness;
pub(crate) mod metadata;
pub(crate) mod numbered_stream;
pub(crate) mod pages;
pub(crate) mod player;
pub(crate) mod playlist;
pub(crate) mod port;
pub(crate) mod retired_output;
pub(crate) mod sender;
pub(crate) mod short_responses;
pub(crate) mod socket;
pub(crate) mod source;
pub(crate) mod tls;
pub(crate) mod transport;

use std::net::SocketAddr;

pub(crate) use error::FrontError;

use crate::redirect;
use autoradio_runtime::date;
use tokio::net::TcpListener;

use crate::context::Context;
use crate::handover::Saved;
use autoradio_icecast::Inlets;

/// Starts the HTTP server on `listeners`. The router `pages` serves the pages. Returns the bound addresses, including
/// any ports
/// that the system chose.
pub fn start(
    context: &Context,
    listeners: Vec<TcpListener>,
    pages: axum::Router,
    saved: Saved,
    inlets: Option<Inlets>,
) -> Vec<SocketAddr> {
    let addresses = listeners.iter().filter_map(|listener| listener.local_addr().ok()).collect();
    let front = connection::Front::new(context, pages, redirect::Redirects::new(inlets));
    front.fanout().start(&front);
    let door = accept::door(&context.config.places);
    carry_over::resume(&front, &door, saved);
    tls::start(&front, &door);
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
