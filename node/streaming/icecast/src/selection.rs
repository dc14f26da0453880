//! Decides whether the local Icecast may use its port, and which mounts the node feeds to it.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_machine::{Mount, MountName, SharedMap};
use autoradio_placement::routing::extra_ports::WantedPorts;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{context::Context, rules::offered, state::State};

/// Decides whether the local Icecast may use its port and which mounts are sent to it. The method `run` keeps these
/// decisions up to date.
#[derive(Default)]
pub(super) struct Selection {
    /// Whether the node's own HTTP server needs Icecast's port. While this is true, Icecast is stopped, because Icecast
    /// has no other port to use.
    pub(super) is_port_released: watch::Sender<bool>,
    /// The mounts whose audio is sent to the local Icecast. Removing a mount disconnects its listeners on Icecast, so a
    /// new listener rule takes effect without a reload of Icecast.
    pub(super) fed: watch::Sender<BTreeSet<MountName>>,
    ports: WantedPorts,
}

/// The inputs that determine which mounts are fed to Icecast. The node's mount logs are a further input, and are not
/// included here.
#[derive(Default)]
struct FeedInputs {
    mounts: SharedMap<MountName, Arc<Mount>>,
    has_bans: bool,
    has_port: bool,
}

impl Selection {
    /// Decides whether Icecast or the node's own server gets Icecast's port.
    pub(super) fn update_port(&mut self, ctx: &Context) {
        let is_released = self.ports.of(&ctx.view.now()).contains_key(&ctx.config.icecast_listen.port());
        self.is_port_released.send_if_modified(|old| std::mem::replace(old, is_released) != is_released);
    }

    /// Updates the decisions until the node stops.
    pub(super) async fn run(&mut self, ctx: &Context, stop: CancellationToken) {
        let (mut views, mut maintained) = (ctx.view.watch(), ctx.logs.watch_maintained());
        let (mut inputs, mut offer) = (FeedInputs::default(), BTreeSet::new());
        loop {
            let mut has_changed = tokio::select! {
                Ok(()) = views.changed() => false,
                Ok(()) = maintained.changed() => true,
                () = stop.cancelled() => return,
            };
            self.update_port(ctx);
            let view = views.latest();
            // Feed nothing unless Icecast accepts connections. Another program could have the port and receive the
            // feeds, and a connection can crash an Icecast that is still starting.
            let has_port = !self.is_port_released.value()
                && matches!(ctx.metrics.icecast.get(), State::Running | State::Unresponsive);
            let has_bans = !view.catalog.bans.is_empty();
            if !view.catalog.mounts.ptr_eq(&inputs.mounts) || (has_bans, has_port) != (inputs.has_bans, inputs.has_port)
            {
                inputs = FeedInputs { mounts: view.catalog.mounts.clone(), has_bans, has_port };
                offer = if has_port { offered(&view.catalog) } else { BTreeSet::new() };
                has_changed = true;
            }
            if has_changed {
                let fed = &maintained.latest() & &offer;
                self.fed.send_if_modified(|old| std::mem::replace(old, fed) != *old);
            }
        }
    }
}
