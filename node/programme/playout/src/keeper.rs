//! Keeps one mount's programme ready on this node: copies it from the node that prepares it, or prepares it.

use std::time::Duration;

use autoradio_files::{Locked, Notice};
use autoradio_machine::{Mount, MountName, NodeId, library::Library};
use autoradio_placement::{
    failover::music::{self, Lateness, MusicShortfall, keepers},
    nodes::eligibility::is_alive,
};
use autoradio_runtime::{aligned, problems::Scope};
use autoradio_stream::logs::LiveMount;
use autoradio_text::Action;
use tokio::time::Instant;

use crate::{
    Playout,
    deck::Deck,
    error::PlayoutError,
    installer::Installer,
    loader::Loader,
    peers::{self, Report},
    preparer::Preparer,
    rules::{Agenda, EncoderState, LEAD, OutputFormat, Selection, can_fill, mismatch, planner, unsupported},
    store::Store,
};

pub(crate) const INTERVAL: Duration = Duration::from_secs(1);
/// With more prepared audio than this, a failed or late run has time to be repeated, and the music is not late yet.
const LATE_WITHIN: Duration = Duration::from_secs(120);

/// This node's part in a mount's playout.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    /// The mount needs no programme now, or has enough other keepers.
    Idle,
    Standby,
    Planner,
}

struct Keeper<'a> {
    playout: &'a Playout,
    name: &'a MountName,
    deck: &'a Locked<Deck>,
    installer: Installer<'a>,
    preparer: Preparer<'a>,
    role: Role,
    on_air_at: Instant,
    /// Whether the mount has music to play, now or in a show that is near.
    expects_music: bool,
    /// Why this node's ffmpeg is unusable.
    ffmpeg_failure: Option<String>,
    /// A mistake in the mount's settings or in the cluster's.
    settings_problem: Option<String>,
}

/// Runs until the future is dropped.
pub(crate) async fn run(playout: &Playout, name: &MountName, deck: &Locked<Deck>) {
    let (ctx, mut notice) = (&playout.0.ctx, Notice::default());
    let store = &Store::new(&ctx.data_dir, name);
    let loader = &Loader { ctx, name, deck, store };
    let mut keeper = Keeper {
        playout,
        name,
        deck,
        installer: Installer::new(loader),
        preparer: Preparer::new(playout, name, deck),
        role: Role::Idle,
        on_air_at: Instant::now(),
        expects_music: false,
        ffmpeg_failure: None,
        settings_problem: None,
    };
    if let Err(error) = keeper.installer.restore().await {
        tracing::warn!(mount = %name, %error, "cannot read the saved programme; starting without it");
    }
    let work = async {
        loop {
            let has_more = keeper.round().await;
            let problem = keeper.problem().map(|why| (Scope::Mount(name.clone()), music::warning(name, &why)));
            notice.set_scoped(&ctx.problems, problem);
            keeper.report_shortfall();
            if !has_more {
                tokio::select! {
                    biased;
                    output = keeper.preparer.job_output() => keeper.preparer.finish_job(&mut keeper.installer, output).await,
                    () = aligned::sleep(INTERVAL) => {}
                }
            }
        }
    };
    tokio::join!(work, loader.run());
}

impl Keeper<'_> {
    /// Polls the other keepers, and copies a segment or plans. Returns whether more segments must be copied.
    async fn round(&mut self) -> bool {
        let ctx = &self.playout.0.ctx;
        let (view, catalog) = (ctx.view.now(), ctx.raft.catalog());
        // A node that has just started does not know yet which nodes are alive.
        let Some(mount) = catalog.mounts.get(self.name).cloned().filter(|_| ctx.raft.claims().is_informed()) else {
            return false;
        };
        let known = self.playout.report(self.name).edition;
        let agenda = self.observe(&mount, &catalog.library);
        let is_idle =
            known.as_ref().is_none_or(|it| it.programme.anchor_ms.is_none() && it.programme.segments.is_empty());
        if is_idle && mount.playlist.is_empty() && agenda.parts.is_empty() {
            self.role = Role::Idle;
            self.preparer.stand_by();
            self.deck.with(|deck| deck.is_current = false);
            return false;
        }
        self.check_encoder();
        let order = keepers(&view, self.name);
        let everyone: Vec<_> = view.catalog.members.keys().copied().filter(|node| is_alive(&view, *node)).collect();
        self.preparer.tracks.retry_if_node_returned(&everyone, Instant::now());
        let mut reports =
            peers::poll(ctx, self.name, if known.is_some() { &order } else { &everyone }, known.as_ref()).await;
        reports.push(self.playout.report(self.name));
        let state = |node| reports.iter().find(|report| report.node == node).map(|report| report.encoder);
        self.role = match planner(&order, state) {
            Some(node) if node != view.me && order.contains(&view.me) => Role::Standby,
            Some(node) if node != view.me => Role::Idle,
            _ => Role::Planner,
        };
        let followed = self.follow(&reports, &mount, &catalog.library).await;
        self.deck.with(|deck| deck.is_current = true);
        let result = match followed {
            Ok(false) | Err(PlayoutError::Peer(_)) if self.role == Role::Planner => {
                let prepared = self.preparer.prepare(&mut self.installer, mount, agenda, self.on_air_at.elapsed());
                prepared.await.map(|()| false).map_err(PlayoutError::Disk)
            }
            result => {
                self.preparer.stand_by();
                result
            }
        };
        match result {
            Ok(has_more) => return has_more,
            Err(PlayoutError::Peer(error)) => tracing::debug!(mount = %self.name, %error, "cannot copy a segment"),
            Err(error) => self.preparer.note_failure(&error, None).await,
        }
        false
    }

    /// Tells the deck about the mount's state, and returns its agenda.
    fn observe(&mut self, mount: &Mount, library: &Library) -> Agenda {
        let is_on_air = self.playout.is_on_air(self.name);
        if is_on_air {
            self.on_air_at = Instant::now();
        }
        let agenda = self.playout.agenda(self.name, mount, LEAD);
        let zone_problem = agenda.as_ref().err().map(ToString::to_string);
        let agenda = agenda.unwrap_or_default();
        let own_format = self.deck.with(|deck| deck.programme().map(|programme| programme.format));
        let wanted_format = self.playout.wanted_format(self.name, mount, own_format);
        let is_needed = !mount.playlist.is_empty() || agenda.has_content();
        self.settings_problem =
            zone_problem.or_else(|| self.format_problem(mount, wanted_format).filter(|_| is_needed));
        let now_ms = self.playout.now_ms();
        let has_tracks = |name| library.playlist_for(name, self.name).is_some_and(|it| library.has_members(it, now_ms));
        let is_music = |name| library.playlist_for(name, self.name).is_some_and(can_fill);
        let show = agenda.at(now_ms);
        let needs_music = mount.playlist.iter().any(|it| is_music(&it.name) && has_tracks(&it.name))
            || show.is_some_and(|show| show.file.is_some() || show.playlist.as_ref().is_some_and(has_tracks));
        self.expects_music = needs_music || agenda.has_content();
        let burst = LiveMount::default_buffer(mount).max;
        self.deck.with(|deck| {
            deck.agenda = agenda.clone();
            deck.burst = burst;
            deck.wanted_format = wanted_format;
            deck.needs_music = needs_music;
            if !is_on_air && deck.players == 0 {
                deck.set_plays_reserve(false);
            }
        });
        agenda
    }

    fn format_problem(&self, mount: &Mount, own: Option<OutputFormat>) -> Option<String> {
        let streamed = self.playout.stream_format(self.name).filter(|_| self.role == Role::Planner);
        match (own, streamed) {
            (None, _) | (_, Some(None)) => Some(unsupported(self.name).to_string()),
            (Some(own), Some(Some(streamed))) if own != streamed && !mount.convert_sources => {
                Some(mismatch(self.name, own, streamed))
            }
            _ => None,
        }
    }

    /// Updates the state of the encoder that the other keepers see.
    fn check_encoder(&mut self) {
        self.preparer.check_job();
        let format = self.deck.with(|deck| deck.wanted_format).filter(|_| self.expects_music);
        self.ffmpeg_failure = format.and_then(|format| self.playout.0.encoders.failure(format));
        let state = self.preparer.encoder.state(Instant::now());
        self.deck
            .with(|deck| deck.encoder = if self.ffmpeg_failure.is_some() { EncoderState::Unusable } else { state });
    }

    /// The mount's warning in the status.
    fn problem(&self) -> Option<String> {
        let Preparer { tracks, show_problem, is_empty, .. } = &self.preparer;
        let no_tracks = is_empty.then(|| format!("{}; add some{}", music::NO_TRACKS, Action::AddTracks));
        tracks
            .message()
            .or(show_problem.as_deref())
            .or(no_tracks.as_deref())
            .or(self.settings_problem.as_deref())
            .map(str::to_owned)
    }

    /// Publishes whether the music is late, or whether this node could not take it over.
    fn report_shortfall(&self) {
        let Preparer { encoder, tracks, is_empty, .. } = &self.preparer;
        let unreadable = tracks.message().filter(|_| *is_empty);
        let cause = self.ffmpeg_failure.as_deref().or(encoder.cause(Instant::now())).or(unreadable);
        let is_planner = self.role == Role::Planner;
        let (old, new) = self.deck.with(|deck| {
            let position = deck.progress.position;
            let prepared = deck.programme().map_or(Duration::ZERO, |programme| {
                programme.format.time(programme.ready_until(position, &self.installer.on_disk) - position)
            });
            let is_dry = deck.is_dry() && (is_planner || deck.players > 0);
            let is_running_out =
                is_planner && cause.is_some() && (prepared < LATE_WITHIN || self.ffmpeg_failure.is_some());
            let lateness = (is_dry || is_running_out).then(|| Lateness {
                prepared_s: prepared.as_secs(),
                has_reserve: deck.reserve.segments().next().is_some(),
            });
            let dry_cause = is_dry.then(|| tracks.message().unwrap_or("it was not encoded in time"));
            let cause = cause.or(dry_cause).map(str::to_owned);
            let lacks_audio = deck.needs_music && !deck.has_audio() && !deck.is_between_shows();
            let is_short = self.role != Role::Idle && (lacks_audio || (self.expects_music && cause.is_some()));
            let new = is_short.then_some(MusicShortfall { cause, lateness });
            (std::mem::replace(&mut deck.shortfall, new.clone()), new)
        });
        if let Some(cause) =
            new.and_then(|it| it.cause).filter(|cause| old.and_then(|it| it.cause).as_ref() != Some(cause))
        {
            tracing::warn!(mount = %self.name, "cannot prepare the music in time: {cause}");
        }
    }

    /// Catches up with the best report, of which the last is this node's. Returns whether segments remain to be copied.
    async fn follow(&mut self, reports: &[Report], mount: &Mount, library: &Library) -> Result<bool, PlayoutError> {
        let best = peers::best(reports).and_then(|best| Some((best, best.edition.as_ref()?)));
        let pending: Vec<_> = best.map(|(_, it)| &*it.programme).into_iter().chain(self.preparer.draft()).collect();
        let dropped = library.queues.get(self.name).map_or(&[][..], |edits| &edits.dropped);
        self.installer
            .tidy(&pending, &Selection { library, dropped, includes_shows: mount.playlist.is_empty() })
            .await?;
        let Some(((best, edition), own)) = best.zip(reports.last()) else { return Ok(false) };
        let (programme, position) = (&edition.programme, best.progress.position);
        let lacking = |installer: &Installer<'_>| {
            programme.segments.get(programme.ready_segments(position, &installer.on_disk)).copied()
        };
        let has_it = |report: &&Report| {
            report.node != own.node && report.edition.as_ref().is_some_and(|it| it.digest == edition.digest)
        };
        match (lacking(&self.installer), reports.iter().find(has_it)) {
            (Some(segment), Some(holder)) => self.copy_segment(holder.node, segment.id).await?,
            // A file was lost. Planning encodes it again.
            (Some(_), None) => return Ok(false),
            (None, _) => {}
        }
        if best.node != own.node {
            // The programme replaces this node's as soon as it can go on air. The later segments follow.
            let lead = programme.format.frames(self.deck.with(|deck| deck.start_lead()));
            let needed_until = programme.frame_on_return(position, u64::MAX) + lead;
            if lacking(&self.installer).is_none_or(|segment| segment.start > needed_until) {
                self.installer.install_copy(edition.clone(), best.progress).await?;
            }
        }
        self.follow_reserve(reports);
        Ok(lacking(&self.installer).is_some())
    }

    /// Ends early if the holder dies, because this node may then have to plan.
    async fn copy_segment(&mut self, holder: NodeId, id: u64) -> Result<(), PlayoutError> {
        let ctx = &self.playout.0.ctx;
        let death = async {
            while is_alive(&ctx.view.now(), holder) {
                aligned::sleep(INTERVAL).await;
            }
        };
        let data = tokio::select! {
            biased;
            data = peers::fetch_segment(ctx, self.name, holder, id) => data?,
            () = death => return Err(PlayoutError::Peer("it is unreachable".into())),
        };
        Ok(self.installer.put_segment(id, data).await?)
    }

    /// Keeps this node's place in the reserve at that of the playing node, so that it can continue the song.
    fn follow_reserve(&self, reports: &[Report]) {
        let me = self.playout.0.ctx.raft.node_id();
        let origin = self.playout.playing_node(self.name).filter(|node| *node != me);
        let Some(playing) = reports.iter().find(|report| Some(report.node) == origin) else { return };
        self.deck.with(|deck| {
            if deck.players == 0 {
                if let Some(play) = &playing.reserve {
                    deck.reserve.seek(play.excerpt.id(), play.frame);
                }
                deck.set_plays_reserve(playing.reserve.is_some());
            }
        });
    }
}
