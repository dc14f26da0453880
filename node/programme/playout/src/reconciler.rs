//! Starts a keeper for each mount whose programme this node should have.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use autoradio_machine::{Catalog, MountName};
use autoradio_placement::failover::music::keepers;
use autoradio_runtime::aligned;
use autoradio_stream::mount_index::{Mounts, changes};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::{Playout, keeper, store};

/// A node keeps a programme for this long after it has left the mount's keepers, because it often returns.
const LINGER: Duration = Duration::from_secs(300);

struct Running {
    task: AbortOnDropHandle<()>,
    wanted_at: Instant,
}

#[derive(Default)]
struct Reconciler {
    mounts: Mounts,
    with_playlists: BTreeSet<MountName>,
    running: BTreeMap<MountName, Running>,
}

/// Runs until the future is dropped.
pub(crate) async fn run(playout: &Playout) {
    let (ctx, mut reconciler) = (&playout.0.ctx, Reconciler::default());
    let (mut catalogs, mut sweep_at) = (ctx.raft.watch_catalog(), Some(Instant::now() + LINGER));
    loop {
        if reconciler.poll(playout, &ctx.raft.catalog()) {
            sweep_at = Some(Instant::now());
        }
        if sweep_at.take_if(|at| *at <= Instant::now()).is_some()
            && let Err(error) = store::keep_only(&ctx.data_dir, reconciler.running.keys()).await
        {
            tracing::warn!(%error, "cannot delete the programmes that this node no longer needs");
        }
        tokio::select! {
            () = aligned::sleep(keeper::INTERVAL), if !reconciler.with_playlists.is_empty() => {}
            () = tokio::time::sleep_until(sweep_at.unwrap_or_else(Instant::now)), if sweep_at.is_some() => {}
            changed = catalogs.changed() => if changed.is_err() { return },
        }
    }
}

impl Reconciler {
    /// Returns whether a keeper was stopped for good.
    fn poll(&mut self, playout: &Playout, catalog: &Catalog) -> bool {
        for change in changes(&self.mounts, &catalog.mounts) {
            match change.new.is_some_and(|mount| mount.has_playout()) {
                true => self.with_playlists.insert(change.name.clone()),
                false => self.with_playlists.remove(change.name),
            };
        }
        self.mounts = catalog.mounts.clone();
        let (view, now) = (playout.0.ctx.view.now(), Instant::now());
        for name in self.with_playlists.iter().filter(|name| keepers(&view, name).contains(&view.me)) {
            let task = match self.running.remove(name).filter(|running| !running.task.is_finished()) {
                Some(running) => running.task,
                None => start(playout, name),
            };
            self.running.insert(name.clone(), Running { task, wanted_at: now });
        }
        let count = self.running.len();
        self.running.retain(|name, running| self.with_playlists.contains(name) && now < running.wanted_at + LINGER);
        playout.0.decks.with(|decks| decks.retain(|name, _| self.running.contains_key(name)));
        self.running.len() < count
    }
}

fn start(playout: &Playout, name: &MountName) -> AbortOnDropHandle<()> {
    let deck = Arc::default();
    playout.0.decks.with(|decks| decks.insert(name.clone(), Arc::clone(&deck)));
    let (playout, name) = (playout.clone(), name.clone());
    AbortOnDropHandle::new(tokio::spawn(async move { keeper::run(&playout, &name, &deck).await }))
}
