//! Chooses the node or the Icecast that a listener or a source is redirected to.

pub(crate) mod recent;
pub(crate) mod rules;

use std::sync::atomic::AtomicU64;

use autoradio_icecast::Inlets;

/// The server's state for redirects to Icecast.
pub(crate) struct Redirects {
    /// The hidden mounts (inlets) through which the local Icecast passes its sources' audio to this node.
    pub(crate) inlets: Option<Inlets>,
    /// Counts redirects, for round-robin selection.
    pub(crate) turn: AtomicU64,
}

impl Redirects {
    pub(crate) fn new(inlets: Option<Inlets>) -> Self {
        Self { inlets, turn: AtomicU64::new(0) }
    }
}
