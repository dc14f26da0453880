//! Plans a mount's programme on this node, and has its segments encoded one by one.
//!
//! A plan is a *draft* until enough of it is encoded to replace the installed programme. Later plans build on the draft,
//! so that they keep the segment that is being encoded.

use std::{collections::BTreeSet, io, sync::Arc, time::Duration};

use autoradio_files::Locked;
use autoradio_machine::{
    Mount, MountName,
    library::{Library, TrackId},
};
use autoradio_runtime::child::FfmpegError;
use jiff::tz::TimeZone;
use tokio::{task::spawn_blocking, time::Instant};

use crate::{
    Playout,
    copies::Copies,
    deck::{Deck, Edition},
    decoder::Decoder,
    error::PlayoutError,
    installer::Installer,
    job::{Job, Output},
    peers::Report,
    rules::{
        Agenda, Inputs, LibraryChange, Mix, OutputFormat, Programme, Situation, Succession, can_fill, depends_on_time,
        due_on_return, plan,
    },
    trouble::{EncoderTrouble, Playable, TrackTrouble},
};

/// After this time off air, playout returns with a new track. A change of the playing node takes less.
const INTERRUPTION: Duration = Duration::from_secs(5);
/// A node that plans for another one knows an older position, and its segments arrive with that node's next poll.
const REMOTE_MARGIN: Duration = Duration::from_secs(2);
/// Decoders that wait for longer than the longest segment plays are ended.
const DECODER_TIMEOUT: Duration = Duration::from_secs(600);
/// The most warnings about relaxed rules that are remembered, so that the log has each only once.
const LOGGED_WARNINGS_MAX: usize = 256;

/// The inputs of a plan. The preparer plans again only when they change.
struct Basis {
    library: Library,
    mount: Arc<Mount>,
    playable: Playable,
    agenda: Agenda,
    zone: TimeZone,
    state: State,
}

#[derive(PartialEq, Eq)]
struct State {
    format: OutputFormat,
    is_interrupted: bool,
    /// The first segment that can no longer change.
    segment: Option<u64>,
    show_start_ms: Option<u64>,
    /// The anchor that the programme needs. It changes when the playout clock has drifted.
    anchor_ms: Option<u64>,
    /// The minute, while playout waits off air with a first song that depends on the time.
    minute: Option<u64>,
    /// The ordered times with which playout would return, while it is off air.
    due_on_return: Vec<u64>,
}

impl Basis {
    /// Whether `planned`, which was made for these inputs, also holds for `other`.
    fn holds_for(&self, other: &Self, name: &MountName, planned: &Programme) -> bool {
        let (old, new) = (&self.library, &other.library);
        !LibraryChange { old, new, name, mount: &self.mount, agenda: &self.agenda }.outdates(planned)
            && (&self.mount, &self.playable, &self.agenda) == (&other.mount, &other.playable, &other.agenda)
            && (&self.zone, &self.state) == (&other.zone, &other.state)
    }
}

struct Draft {
    programme: Arc<Programme>,
    /// The input of each segment.
    mixes: Vec<Mix>,
    basis: Basis,
    is_on_air: bool,
    /// The digest of the installed edition that the draft succeeds, or 0 if there is none.
    digest: u64,
    /// Whether that edition is the whole draft.
    is_installed: bool,
}

impl Draft {
    /// The frame that plays next. A draft in another format has a timeline of its own.
    fn position(&self, installed: &Programme, position: u64, now_ms: u64) -> u64 {
        let draft = &self.programme;
        if draft.id == installed.id { position } else { draft.frame_at(now_ms).unwrap_or(draft.cut) }
    }
}

pub(crate) struct Preparer<'a> {
    playout: &'a Playout,
    name: &'a MountName,
    deck: &'a Locked<Deck>,
    draft: Option<Draft>,
    job: Option<Job>,
    copies: Copies,
    /// The decoders that the last job has left, and when it ended.
    decoders: Option<(Vec<Decoder>, Instant)>,
    pub tracks: TrackTrouble,
    pub encoder: EncoderTrouble,
    /// Whether the last plan found no track.
    pub is_empty: bool,
    /// Why the current show cannot play.
    pub show_problem: Option<String>,
    logged_warnings: BTreeSet<String>,
}

impl<'a> Preparer<'a> {
    pub(crate) fn new(playout: &'a Playout, name: &'a MountName, deck: &'a Locked<Deck>) -> Self {
        Self {
            playout,
            name,
            deck,
            draft: None,
            job: None,
            copies: Copies::default(),
            decoders: None,
            tracks: TrackTrouble::default(),
            encoder: EncoderTrouble::default(),
            is_empty: false,
            show_problem: None,
            logged_warnings: BTreeSet::new(),
        }
    }

    pub(crate) fn draft(&self) -> Option<&Programme> {
        self.draft.as_ref().map(|draft| &*draft.programme)
    }

    /// Leaves the planning to another node. A running job goes on, because that node may fail too.
    pub(crate) fn stand_by(&mut self) {
        self.draft = None;
        self.decoders = None;
        self.tracks = TrackTrouble::default();
        self.is_empty = false;
        self.show_problem = None;
    }

    /// Plans again if anything has changed, and continues with the draft. `off_air_for` is the time since playout was
    /// last on air.
    pub(crate) async fn prepare(
        &mut self,
        installer: &mut Installer<'_>,
        mount: Arc<Mount>,
        agenda: Agenda,
        off_air_for: Duration,
    ) -> io::Result<()> {
        self.decoders.take_if(|(_, since)| since.elapsed() >= DECODER_TIMEOUT);
        let Report { edition, progress, .. } = self.playout.report(self.name);
        let Some((installed, mut situation)) = self.playout.situation(self.name, &mount, edition.as_deref(), progress)
        else {
            return Ok(());
        };
        let (digest, is_on_air) = (edition.map_or(0, |edition| edition.digest), situation.is_on_air);
        self.drop_outdated_draft(digest, is_on_air);
        situation.is_interrupted = !is_on_air && off_air_for >= INTERRUPTION;
        if is_on_air && self.deck.with(|deck| deck.players == 0) {
            situation.margin += REMOTE_MARGIN;
        }
        let mut old = installed.clone();
        if let Some(draft) = &self.draft {
            situation.position = draft.position(&installed, situation.position, situation.due_ms);
            old = draft.programme.clone();
        }
        let library = self.playout.0.ctx.raft.with_catalog(|catalog| catalog.library.clone());
        let minute = (!is_on_air && depends_on_time(&library, self.name, &mount)).then_some(situation.due_ms / 60_000);
        let zone = self.playout.zone();
        let due_on_return =
            if is_on_air { Vec::new() } else { due_on_return(&library, self.name, &mount, &zone, situation.due_ms) };
        if self.is_empty || old.due_at(situation.position).is_none() {
            self.tracks.retry_if_changed(|| self.playout.library().reachable_digest());
        }
        let basis = Basis {
            library,
            mount,
            playable: self.tracks.playable(Instant::now()),
            state: State {
                format: situation.format,
                is_interrupted: situation.is_interrupted,
                segment: old.segment_at(situation.position + old.format.frames(situation.margin)).map(|it| it.id),
                show_start_ms: agenda.at(situation.due_ms).map(|part| part.period.start),
                anchor_ms: old.anchor_ms.map(|_| old.anchor_for(situation.position, situation.due_ms)),
                minute,
                due_on_return,
            },
            agenda,
            zone,
        };
        if let Some(draft) = self.draft.as_mut().filter(|it| it.basis.holds_for(&basis, self.name, &it.programme)) {
            draft.basis = basis;
        } else {
            let (basis, new, mixes) = self.plan(basis, old.clone(), situation).await?;
            self.note_plan(&basis, &old, &new, situation);
            self.job.take_if(|job| new.segments.iter().all(|segment| segment.id != job.segment.id));
            self.draft = Some(Draft { programme: new.into(), mixes, basis, is_on_air, digest, is_installed: false });
        }
        self.advance(installer).await
    }

    /// A draft that was planned off air may begin with a new track, so it must not interrupt a player.
    fn drop_outdated_draft(&mut self, digest: u64, is_on_air: bool) {
        self.draft.take_if(|draft| (draft.digest, draft.is_on_air) != (digest, is_on_air));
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
            let Basis { library, mount, agenda, zone, .. } = &basis;
            let inputs = Inputs { library, name: &name, mount, agenda, zone, can_play, base_url: &base_url };
            let new = plan(&old, &inputs, situation);
            let mixes = new.segments.iter().map(|segment| inputs.mix(&new, segment.start..segment.end)).collect();
            (basis, new, mixes)
        };
        spawn_blocking(work).await.map_err(io::Error::other)
    }

    /// Records what a plan lacks, for the status and the log.
    fn note_plan(&mut self, basis: &Basis, old: &Programme, new: &Programme, situation: Situation) {
        let is_dry =
            new.segments.last().is_none_or(|last| last.start <= situation.position && old.segments.contains(last));
        if is_dry || new.due_at(new.end()).is_none() {
            self.tracks.try_all();
        }
        let mut playlists = basis.mount.playlist.iter().map(|it| basis.library.playlist_for(&it.name, self.name));
        self.is_empty = is_dry && playlists.any(|playlist| playlist.is_none_or(can_fill));
        self.show_problem = basis.agenda.at(situation.due_ms).and_then(|it| it.problem(&basis.library, self.name));
        for warning in new.warnings(situation.position) {
            if self.logged_warnings.len() < LOGGED_WARNINGS_MAX && self.logged_warnings.insert(warning.clone()) {
                tracing::info!(mount = %self.name, "{warning}");
            }
        }
    }

    /// Installs what is ready of the draft, and starts to encode its first missing segment.
    async fn advance(&mut self, installer: &mut Installer<'_>) -> io::Result<()> {
        let Report { edition, progress, .. } = self.playout.report(self.name);
        self.drop_outdated_draft(edition.as_ref().map_or(0, |it| it.digest), self.playout.is_on_air(self.name));
        let Some(draft) = &mut self.draft else { return Ok(()) };
        let format = draft.programme.format;
        let installed = edition.map_or_else(|| Programme::new(self.name, format).into(), |it| it.programme.clone());
        let position = draft.position(&installed, progress.position, self.playout.now_ms());
        let start_frames = (!draft.is_on_air).then(|| format.frames(self.deck.with(|deck| deck.start_lead())));
        let on_disk = &installer.on_disk;
        let succession = Succession { installed: &installed, draft: &draft.programme, on_disk, position, start_frames };
        let missing = draft.programme.ready_segments(position, on_disk);
        if !draft.is_installed {
            let (next, is_missed) = (succession.next(), succession.is_missed());
            if is_missed && self.job.is_none() && next.segments == installed.segments {
                self.draft = None;
                return Ok(());
            }
            draft.is_installed = missing == draft.programme.segments.len();
            if next != *installed {
                let edition = Edition::new(Programme { edition: installed.edition + 1, ..next });
                draft.digest = edition.digest;
                installer.install_own(edition, position).await?;
            }
        }
        self.start_job(missing, position);
        Ok(())
    }

    /// Starts to encode the draft's segment with this index, unless a job is running or must wait.
    fn start_job(&mut self, index: usize, position: u64) {
        let may_start =
            self.job.is_none() && self.encoder.may_start(Instant::now()) && self.tracks.may_start(Instant::now());
        let Some(draft) = self.draft.as_mut().filter(|_| may_start) else { return };
        let Some(mix) = draft.mixes.get(index).cloned() else { return };
        // A shortened segment has kept its id, but its file would now be shorter than other files with that id.
        let segment = &mut Arc::make_mut(&mut draft.programme).segments[index];
        segment.id = mix.id();
        draft.is_installed = false;
        let time_left = mix.format.time(segment.start.saturating_sub(position));
        let decoders = self.decoders.take().map(|(decoders, _)| decoders).unwrap_or_default();
        self.job = Some(Job::start(self.playout, *segment, mix, self.copies.clone(), decoders, time_left));
    }

    /// Notes whether the job is late, so that another node can step in.
    pub(crate) fn check_job(&mut self) {
        let Some(job) = &self.job else { return };
        let Report { edition, progress, .. } = self.playout.report(self.name);
        // No segment is due while the position stands still.
        let advancing = edition.filter(|it| it.programme.anchor_ms.is_some() || self.playout.is_on_air(self.name));
        let time_left =
            advancing.map(|it| it.programme.format.time(job.segment.start.saturating_sub(progress.position)));
        if let Some(cause) = job.delay(time_left.unwrap_or(Duration::MAX)) {
            self.encoder.note_late(cause, Instant::now());
        }
    }

    /// Waits for the job's result. Never returns if there is no job. Cancel safe.
    pub(crate) async fn job_output(&mut self) -> Result<Output, PlayoutError> {
        match &mut self.job {
            Some(job) => job.output().await,
            None => std::future::pending().await,
        }
    }

    /// Ends the job with the result of [`Self::job_output`], and starts the next one.
    pub(crate) async fn finish_job(&mut self, installer: &mut Installer<'_>, result: Result<Output, PlayoutError>) {
        let Some(Job { segment, last_track, .. }) = self.job.take() else { return };
        let store = async {
            let Output { data, decoders } = result?;
            installer.put_segment(segment.id, data).await?;
            self.playout.0.ctx.metrics.segments.inc();
            self.decoders = Some((decoders, Instant::now()));
            self.encoder.succeeded();
            self.tracks.succeeded();
            Ok::<_, PlayoutError>(self.advance(installer).await?)
        };
        if let Err(error) = store.await {
            self.note_failure(&error, last_track).await;
        }
    }

    /// `suspect` is the track that may have made ffmpeg fail.
    pub(crate) async fn note_failure(&mut self, error: &PlayoutError, suspect: Option<TrackId>) {
        tracing::debug!(mount = %self.name, %error, "cannot prepare a segment");
        self.playout.0.ctx.metrics.failures.inc();
        let has_worked = self.draft().is_some_and(|draft| self.playout.0.encoders.note_failure(draft.format));
        let track = match error {
            PlayoutError::Track(id, _) => Some(*id),
            error => {
                let is_repeated = self.encoder.failed(error.to_string(), Instant::now());
                // A file that makes ffmpeg hang or run out of memory would otherwise stop every node.
                let is_sudden = matches!(error, PlayoutError::Stuck | PlayoutError::Encoder(FfmpegError::Killed));
                suspect.filter(|_| is_repeated && is_sudden && has_worked)
            }
        };
        if let Some(id) = track {
            self.pass_over(id, error).await;
        }
    }

    async fn pass_over(&mut self, id: TrackId, error: &PlayoutError) {
        let ctx = &self.playout.0.ctx;
        let is_timed = self.draft().is_some_and(|it| it.entries.iter().any(|it| it.track == id && it.due_ms.is_some()));
        // The draft may count the failed segment among those that can no longer change.
        self.draft = None;
        let path = ctx.raft.with_catalog(|it| match it.library.tracks.get(&id) {
            Some(track) => track.path().to_owned(),
            None if it.library.clips().any(|clip| clip.id == id) => "the file of a show".to_owned(),
            None => id.to_string(),
        });
        if self.tracks.failed(id, format!("{path} is passed over, because {error}"), is_timed, Instant::now()) {
            // If the list cannot be read, the failures of further tracks show why.
            self.tracks.restrict_to(ctx.library.cached_tracks().await.unwrap_or_default(), Instant::now());
        }
    }
}
