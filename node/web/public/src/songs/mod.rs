//! Keeps the recent songs of every listed mount on every node.
//!
//! A mount's origin dates each song and puts it into its load report, from which the other nodes copy it. A node that
//! missed reports catches up from its peers (`sync`). Each node also saves its lists (`file`), so that they survive a
//! restart of the whole cluster.

mod file;
mod sync;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use autoradio_machine::{Catalog, MountName, OriginKind};
use autoradio_placement::{ClusterView, MountLoad, nodes::eligibility::is_alive};
use autoradio_runtime::aligned;

use crate::{
    Context,
    rules::{
        broadcast::streamer,
        song_list::SongList,
        stations::{created, is_listed, source_of},
    },
};

/// How often songs are copied from the load reports. Reports arrive once a second, so none is skipped.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

type Lists = BTreeMap<MountName, SongList>;

/// The song lists of this node. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Songs {
    context: Context,
    lists: Arc<Mutex<Lists>>,
}

impl Songs {
    pub(crate) fn new(context: Context) -> Self {
        Self { context, lists: Arc::default() }
    }

    fn with_lists<R>(&self, f: impl FnOnce(&mut Lists) -> R) -> R {
        f(&mut self.lists.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn start(&self) {
        let supervisor = &self.context.supervisor;
        supervisor.supervise("recent songs", self.clone(), |songs, stop| {
            Box::pin(async move {
                let mut pruned_at = None;
                while stop.run_until_cancelled(aligned::sleep(POLL_INTERVAL)).await.is_some() {
                    songs.poll(&mut pruned_at);
                }
            })
        });
        supervisor.supervise("recent songs sync", self.clone(), |songs, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(sync::run(songs)).await;
            })
        });
        supervisor.supervise("recent songs file", self.clone(), |songs, stop| Box::pin(file::run(songs, stop)));
    }

    /// A copy of the mount's list.
    pub(crate) fn list(&self, catalog: &Catalog, mount: &MountName) -> SongList {
        let is_current = |list: &&SongList| list.created == created(catalog, mount);
        self.with_lists(|lists| lists.get(mount).filter(is_current).cloned()).unwrap_or_default()
    }

    /// Dates the titles of the mounts whose origin is this node, and adds them to its load report.
    pub(crate) fn add_to_report(&self, loads: &mut BTreeMap<MountName, MountLoad>) {
        let (catalog, now_ms) = (self.context.raft.catalog(), self.context.now_ms());
        for (mount, load) in loads.iter_mut().filter(|(_, load)| load.live && !load.title.is_empty()) {
            // Until the claim's first frame arrives, the log's title belongs to the previous source.
            let claim = catalog.origins.get(mount).filter(|claim| load.epoch >= claim.epoch);
            let Some(origin) = claim.map(|claim| &claim.origin) else { continue };
            if origin.node != self.context.raft.node_id() || origin.plays_silence() || !has_list(&catalog, mount) {
                continue;
            }
            let title = self.context.logs.get(mount).and_then(|live| live.with_log(|log| log.title()));
            if let Some(title) = title.filter(|title| !title.text().is_empty()) {
                let streamer = streamer(origin);
                let mut song =
                    self.with_lists(|lists| list_of(lists, &catalog, mount).record_title(&title, &streamer, now_ms));
                if song.track.is_none()
                    && origin.kind() == OriginKind::Playout
                    && let Some(track) = self.context.playout.track_play(mount, &title)
                {
                    (song.track, song.revision) = (Some(track.into()), song.revision.saturating_add(1));
                    self.with_lists(|lists| list_of(lists, &catalog, mount).record_song(&song, now_ms));
                }
                load.song = song;
            }
        }
    }

    /// Copies the songs from the origins' load reports.
    pub(crate) fn copy_reported(&self, view: &ClusterView, now_ms: u64) {
        let reports = view.loads.iter().filter(|(node, _)| **node != view.me && is_alive(view, **node));
        let logs = reports.flat_map(|(_, report)| &report.load.mounts);
        for (mount, log) in logs.filter(|(mount, log)| !log.song.is_none() && has_list(&view.catalog, mount)) {
            self.with_lists(|lists| list_of(lists, &view.catalog, mount).record_song(&log.song, now_ms));
        }
    }

    /// Updates the lists from the current view. `pruned_at` is the catalog's revision at the previous poll.
    fn poll(&self, pruned_at: &mut Option<i64>) {
        let (view, now_ms) = (self.context.view.now(), self.context.now_ms());
        let catalog = &view.catalog;
        self.copy_reported(&view, now_ms);
        self.with_lists(|lists| {
            if pruned_at.replace(catalog.revision) != Some(catalog.revision) {
                lists.retain(|mount, list| is_wanted(catalog, mount, list));
            }
            // A node that sees no other node cannot tell an interruption from its own isolation.
            if view.quorum {
                lists.values_mut().for_each(|list| list.end_if_interrupted(now_ms));
            }
        });
    }

    /// Adds lists from another node or from the file.
    fn merge(&self, others: Lists) {
        let catalog = self.context.raft.catalog();
        for (mount, other) in others.into_iter().filter(|(mount, list)| is_wanted(&catalog, mount, list)) {
            self.with_lists(|lists| {
                let list = lists.entry(mount).or_insert_with(|| SongList::new(other.created));
                if list.created != other.created {
                    *list = SongList::new(other.created);
                }
                list.merge(other);
            });
        }
    }
}

/// Whether songs are kept for the mount. A transcoded mount shows the songs of its source.
fn has_list(catalog: &Catalog, mount: &MountName) -> bool {
    is_listed(catalog, mount) && source_of(catalog, mount) == mount
}

/// Whether the list belongs to a listed mount, or to a mount whose creation this node has yet to apply.
fn is_wanted(catalog: &Catalog, mount: &MountName, list: &SongList) -> bool {
    let is_ahead = u64::try_from(catalog.revision).is_ok_and(|revision| revision < list.created);
    is_ahead || (has_list(catalog, mount) && list.created == created(catalog, mount))
}

fn list_of<'a>(lists: &'a mut Lists, catalog: &Catalog, mount: &MountName) -> &'a mut SongList {
    let (list, created) = (lists.entry(mount.clone()).or_default(), created(catalog, mount));
    if list.created != created {
        *list = SongList::new(created);
    }
    list
}
