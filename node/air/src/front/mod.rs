//! The HTTP front: sources in, listeners out.
//!
//! Heads are read by hand, since encoders do what hyper cannot carry; what is neither a source, a listener nor a title
//! goes to hyper with the bytes put back.

mod accept;
mod accept_batching;
mod auth;
mod carry_over;
mod connection;
mod error;
mod hls;
mod http2;
mod icecast_login;
mod listener;
mod listener_admission;
mod liveness;
mod metadata;
mod numbered_stream;
mod pages;
mod password_rehash;
mod player;
mod playlist;
mod port;
mod redirect;
mod retired_output;
mod sender;
mod short_responses;
mod socket;
mod source;
mod tls;
mod transport;

use std::net::SocketAddr;

pub(crate) use error::FrontError;

use autoradio_process::date;
use tokio::net::TcpListener;

use crate::{
    handover::Saved,
    icecast::Inlets,
    origin::{Claims, sweep},
};

/// Starts the front on these; what is neither a source, a listener nor a title is answered by `pages`. Returns the addresses, with
/// the ports that the system chose.
pub(crate) fn start(
    claims: &Claims,
    listeners: Vec<TcpListener>,
    pages: axum::Router,
    saved: Saved,
    inlets: Option<Inlets>,
) -> Vec<SocketAddr> {
    let addresses = listeners.iter().filter_map(|listener| listener.local_addr().ok()).collect();
    let context = claims.context();
    let front = connection::Front::new(claims.clone(), pages, redirect::Redirects::new(inlets));
    front.fanout().start(&front);
    let door = accept::door(&context.config.places);
    carry_over::resume(&front, &door, saved);
    tls::start(&front, &door);
    for listener in listeners {
        let listener = match listener.into_std() {
            Ok(listener) => listener,
            Err(error) => {
                tracing::error!(%error, "a port for sources and listeners was lost; restart the node");
                continue;
            }
        };
        let own = (front.clone(), door.clone(), listener);
        context.lasting.keep("the front of sources and listeners", own, |(front, door, listener), _| {
            Box::pin(accept::accept(front.clone(), door.clone(), listener, None))
        });
    }
    context.lasting.keep("the sweeper of claims", context.clone(), |context, _| Box::pin(sweep(context.clone())));
    addresses
}
