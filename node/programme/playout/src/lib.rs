//! Playout: chooses the tracks of a mount's playlists, mixes and encodes them ahead of time, and copies the result to
//! the nodes that may have to play it.
//!
//! Read [`Playout`] first, then `rules/plan.rs`, `keeper.rs` and `preparer.rs`. The fallbacks of `autoradio-sources` put a [`Player`]
//! on air. `docs/architecture/playout.md` explains the design.

mod copies;
mod deck;
mod decoder;
mod encoders;
mod error;
mod installer;
mod job;
mod keeper;
mod loader;
mod peers;
mod player;
mod preparer;
mod preview;
mod queue;
mod reconciler;
mod render;
mod rules;
mod store;
mod trouble;

use std::{collections::BTreeMap, path::PathBuf, sync::Arc, time::Duration};

use autoradio_cluster::{peer::Peers, raft::RaftHandle, trust::ClusterTime, view::ViewHandle};
use autoradio_files::Locked;
use autoradio_library::Library;
use autoradio_machine::{Mount, MountName, NodeId, OriginKind};
use autoradio_media::{EpochKind, Format, MountLog};
use autoradio_placement::failover::{
    fallback::{has_waiting_source, waiting_djs},
    music::{MusicShortfall, SHORTFALLS_MAX},
};
use autoradio_runtime::{problems::Problems, supervisor::Supervisor};
use autoradio_stream::logs::MountLogs;
use autoradio_timetable::{UnknownTimeZone, cached_time_zone};
use jiff::tz::TimeZone;
use prometheus_client::{metrics::counter::Counter, registry::Registry};

pub use self::{
    deck::ShowPart,
    player::{Item, Player},
    preview::PREVIEW_DAYS_MAX,
    queue::Queue,
    rules::{
        check_format, check_mount, check_show, exceeds_us_limits, listener_request_entry_id, pin_entry_id,
        request_entry_id,
    },
    store::FOLDER,
};
use self::{
    deck::{Deck, Edition, Progress},
    encoders::Encoders,
    rules::{Agenda, OutputFormat, Programme, Situation},
};

/// The handles that playout uses.
pub struct Context {
    /// The node's data folder.
    pub data_dir: PathBuf,
    /// The replicated state.
    pub raft: RaftHandle,
    /// The current view of the cluster.
    pub view: ViewHandle,
    /// Connections to the other nodes.
    pub peers: Peers,
    /// The time that all nodes share.
    pub clock: ClusterTime,
    /// This node's mount logs.
    pub logs: MountLogs,
    /// The audio of the tracks.
    pub library: Library,
    /// The problems shown in `radioctl status`.
    pub problems: Problems,
    /// The metrics of this crate.
    pub metrics: Arc<Metrics>,
    /// Runs the background tasks.
    pub supervisor: Supervisor,
}

/// The Prometheus metrics of playout and of the library.
#[derive(Debug, Default)]
pub struct Metrics {
    segments: Counter,
    failures: Counter,
    /// The metrics of the stored tracks.
    pub tracks: autoradio_files::Metrics,
}

impl Metrics {
    /// Adds the metrics to a registry.
    pub fn register(&self, registry: &mut Registry) {
        registry.register("library_stored_bytes", "Size of the tracks on this node", self.tracks.stored_bytes.clone());
        for (name, help, counter) in [
            ("library_damaged_files", "Damaged files of tracks that were set aside", &self.tracks.damaged_files),
            ("library_archive_errors", "Failed archive requests for tracks", &self.tracks.archive_errors),
            ("playout_segments", "Segments of playlists that this node has encoded", &self.segments),
            ("playout_failures", "Segments that this node could not encode", &self.failures),
        ] {
            registry.register(name, help, counter.clone());
        }
    }
}

/// The programmes that this node keeps. Cheap to clone.
#[derive(Clone)]
pub struct Playout(Arc<Shared>);

struct Shared {
    ctx: Context,
    decks: Locked<BTreeMap<MountName, Arc<Locked<Deck>>>>,
    next_songs: Locked<BTreeMap<MountName, autoradio_text::Title>>,
    encoders: Encoders,
}

impl Playout {
    /// Creates the handle. It does no IO.
    #[must_use]
    pub fn new(ctx: Context) -> Self {
        let encoders = Encoders::default();
        Self(Arc::new(Shared { ctx, decks: Locked::default(), next_songs: Locked::default(), encoders }))
    }

    /// Starts the background tasks.
    pub fn start(&self) {
        self.0.ctx.supervisor.supervise("playout", self.clone(), |playout, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(async {
                    tokio::join!(
                        reconciler::run(playout),
                        playout.watch_public_queues(),
                        playout.0.encoders.run_checks()
                    )
                })
                .await;
            })
        });
    }

    /// The library from which the tracks come.
    #[must_use]
    pub fn library(&self) -> &Library {
        &self.0.ctx.library
    }

    /// Whether this node can play the mount's playlists now.
    #[must_use]
    pub fn has_audio(&self, mount: &MountName) -> bool {
        self.deck(mount).is_some_and(|deck| deck.with(|deck| deck.has_audio()))
    }

    /// Returns `None` unless this node [has audio](Self::has_audio).
    #[must_use]
    pub fn player(&self, mount: &MountName) -> Option<Player> {
        Player::open(self.deck(mount)?)
    }

    /// The start of the show whose content this node can play now.
    #[must_use]
    pub fn show_content(&self, mount: &MountName) -> Option<u64> {
        let show = self.deck(mount)?.with(|deck| deck.show_at(deck.progress.position).filter(|_| deck.has_audio()))?;
        show.is_content.then_some(show.start_ms)
    }

    /// Whether a DJ of the show that is on air at this time is connected, and waits for the mount.
    #[must_use]
    pub fn has_waiting_dj(&self, name: &MountName, time_ms: u64) -> bool {
        let view = self.0.ctx.view.now();
        let djs = self.deck(name).and_then(|deck| deck.with(|deck| Some(deck.agenda.at(time_ms)?.djs.clone())));
        djs.is_some_and(|djs| waiting_djs(&view, name).any(|dj| djs.contains(dj)))
    }

    /// Whether the playlists return in their own format, although the mount's last source had another one.
    #[must_use]
    pub fn restores_format(&self, name: &MountName, mount: &Mount) -> bool {
        has_own_format(mount) && self.stream_format(name) != Some(None)
    }

    /// The mounts whose music is late on this node, or that it could not take over. The late ones come first if there
    /// are too many for a load report.
    #[must_use]
    pub fn shortfalls(&self) -> BTreeMap<MountName, MusicShortfall> {
        let decks = self.0.decks.with(|decks| decks.clone()).into_iter();
        let mut all: Vec<_> =
            decks.filter_map(|(name, deck)| Some((name, deck.with(|it| it.shortfall.clone())?))).collect();
        all.sort_by_key(|(_, shortfall)| (shortfall.lateness.is_none(), shortfall.cause.is_none()));
        all.into_iter().take(SHORTFALLS_MAX).collect()
    }

    fn now_ms(&self) -> u64 {
        self.0.ctx.clock.now_ms()
    }

    /// The mount's deck, whose position is up to date.
    fn deck(&self, mount: &MountName) -> Option<Arc<Locked<Deck>>> {
        let (deck, now_ms) = (self.0.decks.with(|decks| decks.get(mount).cloned())?, self.now_ms());
        let ctx = &self.0.ctx;
        let is_elsewhere = self.playing_node(mount).is_some_and(|node| node != ctx.raft.node_id());
        let logged =
            ctx.logs.get(mount).filter(|_| !is_elsewhere).and_then(|live| live.with_log(MountLog::newest_progress));
        deck.with(|deck| deck.follow_clock(logged, now_ms));
        Some(deck)
    }

    /// The shows of the next `horizon`.
    fn agenda(&self, name: &MountName, mount: &Mount, horizon: Duration) -> Result<Agenda, UnknownTimeZone> {
        let (ctx, now_ms) = (&self.0.ctx, self.now_ms());
        let is_waiting = !mount.djs.is_empty() || !mount.shows.is_empty();
        let is_waiting = is_waiting && has_waiting_source(&ctx.view.now(), name);
        if mount.shows.is_empty() && !is_waiting {
            return Ok(Agenda::default());
        }
        let zone = cached_time_zone(&ctx.raft.settings().zone())?;
        let during = now_ms..now_ms + horizon.as_secs() * 1_000;
        Ok(Agenda::new(&ctx.raft.catalog(), (name, mount), &zone, &during, is_waiting))
    }

    /// The cluster's time zone, or UTC if that is unknown. The status reports an unknown zone.
    fn zone(&self) -> TimeZone {
        cached_time_zone(&self.0.ctx.raft.settings().zone()).unwrap_or(TimeZone::UTC)
    }

    fn is_on_air(&self, mount: &MountName) -> bool {
        self.playing_node(mount).is_some()
    }

    fn playing_node(&self, mount: &MountName) -> Option<NodeId> {
        self.0.ctx.raft.with_catalog(|catalog| {
            catalog
                .origins
                .get(mount)
                .filter(|claim| claim.origin.kind() == OriginKind::Playout)
                .map(|claim| claim.origin.node)
        })
    }

    /// The format of the source or fallback with which the mount's log ends. The inner `None` means that playout cannot
    /// produce it.
    fn stream_format(&self, mount: &MountName) -> Option<Option<OutputFormat>> {
        let of_others = |log: &MountLog| {
            Format::of(log).filter(|_| log.newest_epoch().is_some_and(|it| it.source.kind != EpochKind::Playout))
        };
        let format = self.0.ctx.logs.get(mount)?.with_log(of_others)?;
        Some(OutputFormat::of(&format.describe()))
    }

    /// The format of the mount's programme. `known` is the one that it has now.
    fn wanted_format(&self, name: &MountName, mount: &Mount, known: Option<OutputFormat>) -> Option<OutputFormat> {
        let chosen = mount.playout_format.and_then(OutputFormat::chosen);
        let kept = known.filter(|_| has_own_format(mount) || self.is_on_air(name));
        chosen
            .or(kept)
            .or_else(|| self.stream_format(name).flatten())
            .or(known)
            .or_else(|| OutputFormat::for_path(name))
    }

    /// The programme to plan from, and the mount's state. `None` if playout has no format for the mount.
    fn situation(
        &self,
        name: &MountName,
        mount: &Mount,
        edition: Option<&Edition>,
        progress: Progress,
    ) -> Option<(Arc<Programme>, Situation)> {
        let (ctx, is_on_air, known) = (&self.0.ctx, self.is_on_air(name), edition.map(|it| it.programme.clone()));
        let format = self.wanted_format(name, mount, known.as_ref().map(|programme| programme.format))?;
        let ms = self.now_ms();
        let is_playing = self.deck(name).is_some_and(|deck| deck.with(|deck| deck.players > 0));
        let lead_us = ctx.logs.get(name).filter(|_| is_playing).and_then(|live| live.playout().lead_us());
        let due_ms = ms.saturating_add_signed(lead_us.unwrap_or(0) / 1_000);
        let pace = self.0.encoders.pace();
        let situation = Situation {
            format,
            position: progress.position,
            is_on_air,
            due_ms,
            margin: pace.margin(),
            pace,
            is_interrupted: false,
        };
        Some((known.unwrap_or_else(|| Arc::new(Programme::new(name, format))), situation))
    }

    /// The start of the covers' URLs in titles. Without a domain, they are only paths.
    fn base_url(&self) -> String {
        autoradio_placement::routing::balance::cluster_url(&self.0.ctx.view.now()).unwrap_or_default()
    }
}

/// The shows of a mount without playlists take the format of its last source instead.
fn has_own_format(mount: &Mount) -> bool {
    !mount.playlist.is_empty() || mount.playout_format.is_some()
}
