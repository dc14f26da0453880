//! Keeps one mount's programme ready on this node: copies it from the node that prepares it, or prepares it.

use std::{collections::BTreeSet, io, sync::Arc, time::Duration};

use autoradio_files::{Locked, Notice};
use autoradio_machine::{Mount, MountName, NodeId, library::Library};
use autoradio_placement::eligibility::is_alive;
use autoradio_runtime::aligned;
use autoradio_stream::{logs::LiveMount, problems::Scope};
use tokio::{task::spawn_blocking, time::Instant};

use crate::{
    Playout,
    copies::Copies,
    deck::{Deck, Edition, Progress},
    error::PlayoutError,
    loader::Loader,
    peers::{self, Report},
    render::render,
    rules::{Agenda, Inputs, LEAD, Mix, OutputFormat, Programme, Segment, Situation, keepers, plan, unsupported},
    store::{Store, encode_segment},
    trouble::{Playable, Trouble},
};

pub(crate) const INTERVAL: Duration = Duration::from_secs(1);
/// After this time off air, playout returns with a new track. A change of the playing node takes less.
const INTERRUPTION: Duration = Duration::from_secs(5);
/// The range of [`Situation::margin`]. The minimum covers encoding a short segment, and the other nodes' next poll.
pub(crate) const MARGIN: (Duration, Duration) = (Duration::from_secs(3), Duration::from_secs(200));

/// A track is passed over if copying it takes half of the prepared audio's time, within this range.
const COPY_TIMEOUT: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(60));

/// What a plan depends on. While it stays the same, planning again is needless.
struct Basis {
    library: Library,
    mount: Arc<Mount>,
    playable: Playable,
    agenda: Agenda,
    /// The start of the current show, and whether the programme's anchor must move.
    timing: (Option<u64>, bool),
    /// The programme's digest, the current segment, the format, and whether playout is on air or interrupted.
    state: (u64, Option<u64>, OutputFormat, bool, bool),
}

impl Basis {
    fn is_same(&self, other: &Self) -> bool {
        let (old, new) = (&self.library, &other.library);
        old.tracks.ptr_eq(&new.tracks)
            && old.playlists.ptr_eq(&new.playlists)
            && old.queues.ptr_eq(&new.queues)
            && (&self.mount, &self.playable, self.state) == (&other.mount, &other.playable, other.state)
            && (&self.agenda, self.timing) == (&other.agenda, other.timing)
    }
}

struct Keeper<'a> {
    playout: &'a Playout,
    name: &'a MountName,
    deck: &'a Locked<Deck>,
    store: &'a Store,
    loader: &'a Loader<'a>,
    trouble: Trouble,
    copies: Copies,
    /// The segments of the last plan, which may not be installed yet.
    planned: BTreeSet<u64>,
    /// The basis of the last plan, if all its segments are ready.
    basis: Option<Basis>,
    margin: Duration,
    on_air_at: Instant,
    /// Whether the mount has playlists, or a show that is near has a playlist or a file.
    is_needed: bool,
    /// Whether the last plan found no track.
    is_empty: bool,
    /// Why the current show cannot play.
    show_problem: Option<String>,
    zone_problem: Option<String>,
}

/// Runs until the future is dropped.
pub(crate) async fn run(playout: &Playout, name: &MountName, deck: &Locked<Deck>) {
    let (ctx, mut notice) = (&playout.0.ctx, Notice::default());
    let store = &Store::new(&ctx.data_dir, name);
    let loader = &Loader { ctx, name, deck, store };
    match store.load().await {
        Ok(Some((saved, progress))) => {
            deck.with(|deck| (deck.edition, deck.progress) = (Some(Edition::new(saved)), progress))
        }
        Ok(None) => {}
        Err(error) => tracing::warn!(mount = %name, %error, "cannot read the saved programme; starting without it"),
    }
    let (trouble, margin, on_air_at) = (Trouble::default(), MARGIN.0, Instant::now());
    let mut keeper = Keeper {
        playout,
        name,
        deck,
        store,
        loader,
        trouble,
        copies: Copies::default(),
        planned: BTreeSet::new(),
        basis: None,
        margin,
        on_air_at,
        is_needed: false,
        is_empty: false,
        show_problem: None,
        zone_problem: None,
    };
    let work = async {
        loop {
            let has_more = keeper.round().await;
            let problem = keeper.problem().map(|why| (Scope::Mount(name.clone()), format!("playout on {name}: {why}")));
            notice.set_scoped(&ctx.problems, problem);
            if !has_more {
                aligned::sleep(INTERVAL).await;
            }
        }
    };
    tokio::join!(work, loader.run());
}

impl Keeper<'_> {
    /// Copies or encodes at most one segment. Returns whether more work is waiting.
    async fn round(&mut self) -> bool {
        let (ctx, can_encode) = (&self.playout.0.ctx, self.trouble.can_encode(Instant::now()));
        let view = ctx.view.now();
        let Some(mount) = ctx.raft.catalog().mounts.get(self.name).cloned() else { return false };
        // A node that has just started does not know yet which nodes are alive.
        if !ctx.raft.claims().is_informed() {
            return false;
        }
        let burst = LiveMount::default_buffer(&mount).max;
        let format = self.playout.stream_format(self.name).flatten();
        self.deck.with(|deck| (deck.can_encode, deck.burst, deck.stream_format) = (can_encode, burst, format));
        if self.playout.is_on_air(self.name) {
            self.on_air_at = Instant::now();
        }
        let (order, known) = (keepers(&view, self.name), self.playout.report(self.name).edition);
        let agenda = self.playout.agenda(self.name, &mount, LEAD);
        self.zone_problem = agenda.as_ref().err().map(ToString::to_string);
        let agenda = agenda.unwrap_or_default();
        self.is_needed = !mount.playlist.is_empty() || agenda.has_content();
        let is_idle = known
            .as_ref()
            .is_none_or(|known| known.programme.anchor_ms.is_none() && known.programme.segments.is_empty());
        if is_idle && mount.playlist.is_empty() && agenda.parts.is_empty() {
            (self.basis, self.trouble, self.show_problem) = (None, Trouble::default(), None);
            self.deck.with(|deck| deck.is_current = false);
            return false;
        }
        let everyone: Vec<_> = view.catalog.members.keys().copied().filter(|node| is_alive(&view, *node)).collect();
        let mut reports =
            peers::poll(ctx, self.name, if known.is_some() { &order } else { &everyone }, known.as_ref()).await;
        reports.push(self.playout.report(self.name));
        let is_able = |node: &&NodeId| reports.iter().any(|report| report.node == **node && report.can_encode);
        let is_planner = order.iter().find(is_able).is_none_or(|node| *node == view.me);
        if can_encode && !is_planner {
            // Only the planner's failures matter, and only it would notice that they are over.
            self.trouble = Trouble::default();
        }
        let result = match self.follow(&reports).await {
            Ok(false) | Err(PlayoutError::Peer(_)) if is_planner && can_encode => {
                self.deck.with(|deck| deck.is_current = true);
                self.prepare(mount, agenda).await
            }
            result => {
                self.deck.with(|deck| deck.is_current = true);
                (self.basis, self.is_empty, self.show_problem) = (None, false, None);
                result
            }
        };
        match result {
            Ok(has_more) => has_more,
            Err(error) => self.note(error).await,
        }
    }

    /// Returns whether another attempt can succeed at once.
    async fn note(&mut self, error: PlayoutError) -> bool {
        let ctx = &self.playout.0.ctx;
        tracing::debug!(mount = %self.name, %error, "cannot prepare a segment");
        let has_alternative = matches!(error, PlayoutError::Track(..));
        match error {
            PlayoutError::Peer(_) => return false,
            PlayoutError::Track(id, error) => {
                let path = ctx.raft.with_catalog(|it| match it.library.tracks.get(&id) {
                    Some(track) => track.path().to_owned(),
                    None if it.library.clips().any(|clip| clip.id == id) => "the file of a show".to_owned(),
                    None => id.to_string(),
                });
                let message = format!("{path} is passed over, because {error}");
                if self.trouble.track_failed(id, message, Instant::now()) {
                    // If the list cannot be read, the failures of further tracks show why.
                    self.trouble.restrict_to(ctx.library.cached_tracks().await.unwrap_or_default(), Instant::now());
                }
            }
            error => self.trouble.encoder_failed(format!("this node cannot prepare audio: {error}"), Instant::now()),
        }
        ctx.metrics.failures.inc();
        has_alternative && !self.trouble.keeps_failing()
    }

    fn problem(&self) -> Option<String> {
        let is_unsupported = self.basis.is_some() && self.playout.stream_format(self.name) == Some(None);
        match self.trouble.message().or(self.show_problem.as_deref()).or(self.zone_problem.as_deref()) {
            Some(message) => Some(message.to_owned()),
            None if !self.is_needed => None,
            None if self.is_empty => Some("its playlists have no tracks; add some with radioctl library add".into()),
            None => (is_unsupported || OutputFormat::for_path(self.name).is_none()).then(|| unsupported(self.name)),
        }
    }

    /// Catches up with the best report, of which the last is this node's. Returns whether segments remain to be copied.
    async fn follow(&mut self, reports: &[Report]) -> Result<bool, PlayoutError> {
        let best = peers::best(reports);
        let Some((best @ Report { edition: Some(edition), .. }, own)) = best.zip(reports.last()) else {
            return Ok(false);
        };
        let mut on_disk = self.keep_segments(&edition.programme).await?;
        let lacking = |on_disk: &BTreeSet<u64>| {
            edition
                .programme
                .segments
                .iter()
                .copied()
                .find(|it| it.end > best.progress.position && !on_disk.contains(&it.id))
        };
        let has_it = |report: &&Report| {
            report.node != own.node && report.edition.as_ref().is_some_and(|it| it.digest == edition.digest)
        };
        if let Some((Segment { id, .. }, holder)) = lacking(&on_disk).zip(reports.iter().find(has_it)) {
            let data = peers::fetch_segment(&self.playout.0.ctx, self.name, holder.node, id).await?;
            self.store.put_segment(id, data).await?;
            on_disk.insert(id);
        } else if best.node == own.node && lacking(&on_disk).is_some() {
            // A file was lost. Planning encodes it again.
            self.basis = None;
            return Ok(false);
        }
        if best.node != own.node {
            // The programme replaces this node's as soon as it can go on air. The later segments follow.
            let needed_until = best.progress.position + self.deck.with(|deck| deck.reserve(&edition.programme));
            if lacking(&on_disk).is_none_or(|segment| segment.start > needed_until) {
                self.install(edition.clone(), Some(best.progress)).await?;
            }
        }
        Ok(lacking(&on_disk).is_some())
    }

    /// Deletes the segments that neither this programme nor the deck's needs. Returns those that are on the disk.
    async fn keep_segments(&self, programme: &Programme) -> io::Result<BTreeSet<u64>> {
        let current = self.deck.with(|deck| deck.programme().cloned());
        let segments = current.iter().flat_map(|current| &current.segments).chain(&programme.segments);
        self.store.keep_segments(segments.map(|segment| segment.id).chain(self.planned.iter().copied()).collect()).await
    }

    /// Makes an edition the deck's programme. `progress` comes with another node's edition. Returns false if audio that
    /// the edition changes has been played meanwhile.
    async fn install(&mut self, edition: Arc<Edition>, progress: Option<Progress>) -> io::Result<bool> {
        let new = &edition.programme;
        let position = progress.map_or_else(|| self.deck.with(|deck| deck.progress.position), |it| it.position);
        let segments = self.loader.read(new, position).await?;
        let (is_new, is_in_time) = self.deck.with(|deck| {
            let old = deck.programme().filter(|old| old.id == new.id);
            // A position that only follows the clock has not been heard.
            let change =
                old.filter(|it| it.anchor_ms.is_none() || deck.players > 0).and_then(|it| new.first_change(it));
            let is_late = change.is_some_and(|frame| frame < deck.progress.position);
            let is_other_epoch = progress.is_some_and(|progress| progress.epoch != deck.progress.epoch);
            match progress {
                // A player must not lose its timeline. If another node has taken over, the player is about to stop.
                _ if deck.players > 0 && (old.is_none() || is_other_epoch) => return (false, false),
                Some(progress) if old.is_none() || is_other_epoch => deck.progress = progress,
                Some(progress) if deck.players == 0 => deck.progress = deck.progress.max(progress),
                // Another node prepares for this one, so a jump is better than running dry.
                Some(_) => {}
                None if is_late => return (false, false),
                None if old.is_none() => deck.progress.position = 0,
                None => {}
            }
            deck.loaded.extend(segments);
            (deck.edition.replace(edition.clone()).is_none_or(|old| old.digest != edition.digest), true)
        });
        if is_new {
            self.store.save_programme(new.clone()).await?;
        }
        Ok(is_in_time)
    }

    /// Plans the programme, and encodes its first missing segment. Returns whether more work is waiting.
    async fn prepare(&mut self, mount: Arc<Mount>, agenda: Agenda) -> Result<bool, PlayoutError> {
        let Report { edition, progress, .. } = self.playout.report(self.name);
        let Some((old, situation)) = self.playout.situation(self.name, edition.as_deref(), progress) else {
            return Ok(false);
        };
        let is_interrupted = situation.now.is_none() && self.on_air_at.elapsed() >= INTERRUPTION;
        let situation = Situation { margin: self.margin, is_interrupted, ..situation };
        let segment = old.segment_at(situation.position + old.format.frames(self.margin)).map(|segment| segment.id);
        let basis = Basis {
            library: self.playout.0.ctx.raft.with_catalog(|catalog| catalog.library.clone()),
            mount,
            playable: self.trouble.playable(Instant::now()),
            timing: (
                agenda.at(situation.due_ms).map(|part| part.period.start),
                old.anchor_ms
                    .is_some_and(|anchor_ms| anchor_ms != old.anchor_for(situation.position, situation.due_ms)),
            ),
            agenda,
            state: (
                edition.map_or(0, |it| it.digest),
                segment,
                situation.format,
                situation.now.is_some(),
                is_interrupted,
            ),
        };
        if self.basis.take().is_some_and(|known| known.is_same(&basis)) {
            self.basis = Some(basis);
            return Ok(false);
        }
        let (basis, mut new, mixes) = self.plan(basis, old.clone(), situation).await?;
        self.note_plan(&basis, (&old, &new), situation);
        self.planned = new.segments.iter().map(|segment| segment.id).collect();
        let mut on_disk = self.keep_segments(&new).await?;
        let is_past = |end: u64| new.id == old.id && end <= situation.position;
        if let Some((segment, mix)) =
            new.segments.iter().zip(&mixes).find(|(it, _)| !on_disk.contains(&it.id) && !is_past(it.end))
        {
            let prepared = old.end().saturating_sub(situation.position) * old.format.frame_samples();
            let copy_timeout = Duration::from_millis(old.format.ms(prepared) / 2).clamp(COPY_TIMEOUT.0, COPY_TIMEOUT.1);
            self.encode(segment.id, mix, copy_timeout).await?;
            on_disk.insert(segment.id);
        }
        let ready = new.segments.iter().take_while(|it| on_disk.contains(&it.id) || is_past(it.end)).count();
        let is_complete = ready == new.segments.len();
        new.segments.truncate(ready);
        if new == *old {
            self.basis = Some(basis);
            return Ok(false);
        }
        // A programme that could go on air is not replaced by one that could not.
        if !is_complete
            && situation.now.is_none()
            && new.anchor_ms.is_none()
            && new.end() <= new.cut + self.deck.with(|deck| deck.reserve(&new))
        {
            return Ok(true);
        }
        new.edition += 1;
        let is_in_time = self.install(Edition::new(new), None).await?;
        self.margin = if is_in_time { MARGIN.0 } else { (2 * self.margin).min(MARGIN.1) };
        Ok(!is_complete || !is_in_time)
    }

    /// Records what a plan lacks, for the status.
    fn note_plan(&mut self, basis: &Basis, (old, new): (&Programme, &Programme), situation: Situation) {
        let is_dry =
            new.segments.last().is_none_or(|last| last.start <= situation.position && old.segments.contains(last));
        if is_dry || new.due_at(new.end()).is_none() {
            self.trouble.try_all();
        }
        self.is_empty = is_dry && !basis.mount.playlist.is_empty();
        self.show_problem = basis.agenda.at(situation.due_ms).and_then(|it| it.problem(&basis.library, self.name));
    }

    /// A large library takes milliseconds to search, so this runs on another thread.
    async fn plan(
        &self,
        basis: Basis,
        old: Arc<Programme>,
        situation: Situation,
    ) -> io::Result<(Basis, Programme, Vec<Mix>)> {
        let (name, base_url) = (self.name.clone(), self.playout.base_url());
        let work = move || {
            let can_play = &|id| basis.playable.contains(id);
            let Basis { library, mount, agenda, .. } = &basis;
            let inputs = Inputs { library, name: &name, mount, agenda, can_play, base_url: &base_url };
            let new = plan(&old, &inputs, situation);
            let mixes = new.segments.iter().map(|segment| inputs.mix(&new, segment.start..segment.end)).collect();
            (basis, new, mixes)
        };
        spawn_blocking(work).await.map_err(io::Error::other)
    }

    async fn encode(&mut self, id: u64, mix: &Mix, copy_timeout: Duration) -> Result<(), PlayoutError> {
        let shared = &self.playout.0;
        let files = self.copies.open(&shared.ctx.library, mix, copy_timeout).await?;
        let permit = shared.encoders.acquire().await.map_err(io::Error::other)?;
        let encoded = render(mix, files).await.inspect_err(|error| {
            // The new track may be the cause, and would then stop every node.
            if let (PlayoutError::Timeout, Some(clip)) = (error, mix.clips.last()) {
                self.trouble.track_failed(clip.audio.track, error.to_string(), Instant::now());
            }
        })?;
        drop(permit);
        self.store.put_segment(id, encode_segment(&encoded)?).await?;
        shared.ctx.metrics.segments.inc();
        self.trouble.succeeded();
        Ok(())
    }
}
