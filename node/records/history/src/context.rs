//! The handles and settings that the history uses.

use std::{path::PathBuf, sync::Arc};

use autoradio_cluster::{peer::Peers, raft::RaftHandle, view::ViewHandle};
use autoradio_events::history::Observer;
use autoradio_files::{
    data::DeletionGuard,
    rules::deletion::{Hold, Rule},
};
use autoradio_history_db::Error;
use autoradio_machine::Setting;
use autoradio_runtime::{problems::Problems, supervisor::Supervisor};
use jiff::tz::TimeZone;

use crate::Metrics;

/// The handles that the history's tasks share. Cheap to clone.
#[derive(Clone)]
pub struct Context {
    /// The node's name.
    pub name: String,
    /// The node's data folder. The history uses its subfolder `history`.
    pub data_dir: PathBuf,
    /// The cluster settings, and the disk space that the Raft store needs.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// Supplies this node's observations.
    pub observer: Observer,
    /// The problems that `radioctl status` shows.
    pub problems: Problems,
    /// The messages that `radioctl status` shows without degrading the cluster.
    pub notices: Problems,
    /// Decides when records may be deleted.
    pub guard: DeletionGuard,
    /// The metrics of this crate.
    pub metrics: Arc<Metrics>,
    /// Restarts tasks that must run for as long as the node does.
    pub supervisor: Supervisor,
}

impl Context {
    pub(crate) fn folder(&self) -> PathBuf {
        self.data_dir.join("history")
    }

    pub(crate) fn database_file(&self) -> PathBuf {
        self.folder().join("history.db")
    }

    /// The settings for the retention of sessions and of daily totals.
    pub(crate) fn rules(&self) -> [(Setting, Rule); 2] {
        let settings = self.raft.settings();
        [
            (Setting::HistoryRetention, settings.history_retention),
            (Setting::HistoryTotalsRetention, settings.history_totals_retention),
        ]
        .map(|(setting, time)| (setting, Rule { keep_s: time.map_or(u64::MAX, |time| time.as_secs()), scope: 0 }))
    }

    /// How long sessions and daily totals must be kept at present. `None` keeps them all.
    pub(crate) fn retention_ms(&self) -> [Option<u64>; 2] {
        self.rules().map(|(setting, rule)| {
            let hold = self.guard.hold(setting.name(), &rule);
            // A node without a majority may not know the current retention, and a deletion cannot be undone.
            let is_known = self.raft.has_majority() && !matches!(hold, Some(Hold { is_new: true, .. }));
            rule.keep_s.max(hold.map_or(0, |hold| hold.previous_s)).checked_mul(1_000).filter(|_| is_known)
        })
    }

    /// The time on the clock that dates all records.
    pub(crate) fn now_ms(&self) -> i64 {
        self.observer.now_ms().cast_signed()
    }

    /// The cluster's time zone. This may read a file, so do not call it on a runtime thread.
    pub(crate) fn time_zone(&self) -> Result<TimeZone, Error> {
        let zone = self.raft.settings().zone();
        autoradio_timetable::cached_time_zone(&zone).map_err(|_| {
            Error::Invalid(format!(
                "{} does not know the time zone {}: install the package tzdata there",
                self.name, zone.name
            ))
        })
    }
}
