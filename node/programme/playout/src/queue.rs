//! Shows what a mount plays next. Any node can do that: it plans on from the programme of the nodes that keep it.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{
    MountName, OriginKind,
    library::{Library, ListenerRequest, PlaylistName, QueueEdits, TrackId},
};
use autoradio_placement::{failover::music::keepers, reports::song::TrackPlay};
use autoradio_proto::admin::{ListenerRequestInfo, PinInfo, QueueEntry, QueueReply};
use autoradio_runtime::{aligned, request_work::compute};
use autoradio_text::Title;
use futures_util::future::BoxFuture;

use crate::{
    Playout,
    peers::{self, Report, ReservePlay},
    rules::{
        Agenda, Entry, Inputs, Origin, OutputFormat, Programme, Rotation, Situation, forecast,
        listener_request_entry_id, pin_entry_id,
    },
};

/// How often the next song of a mount with a public queue is updated.
const PUBLIC_INTERVAL: Duration = Duration::from_secs(3);

/// The queue includes the shows that start within this time.
const FORECAST_HORIZON: Duration = Duration::from_secs(3_600);

/// A mount's queue.
#[derive(Debug, Default)]
pub struct Queue {
    /// The entries.
    pub reply: QueueReply,
    /// The number of the last request that has begun to play.
    pub played_request: u64,
    /// The times of the listeners' requests that have begun to play.
    pub granted: Vec<u64>,
    /// The milliseconds since each recent song began.
    pub recent: BTreeMap<TrackId, u64>,
}

/// The queue's entry for a song that plays from the reserve.
fn reserve_entry(ReservePlay { excerpt, frame }: &ReservePlay, format: OutputFormat, library: &Library) -> QueueEntry {
    let played = format.time(excerpt.elapsed + frame.saturating_sub(excerpt.frames.start));
    let track = library.tracks.get(&excerpt.track);
    QueueEntry {
        id: format!("{:08x}", excerpt.entry_id),
        track: excerpt.track.to_string(),
        artist: excerpt.title.tags().artist.into(),
        title: excerpt.title.tags().title.into(),
        playlist: excerpt.playlist.as_ref().map(ToString::to_string).unwrap_or_default(),
        is_jingle: false,
        kind: "rotation".into(),
        length_ms: format.ms(excerpt.length),
        starts_in_ms: -i64::try_from(played.as_millis()).unwrap_or(i64::MAX),
        cover: track.map(|track| autoradio_library::cover_path(excerpt.track, track)).unwrap_or_default(),
    }
}

fn artist_and_title(library: &Library, id: TrackId) -> (String, String) {
    library.tracks.get(&id).map(|track| (track.tags.artist.clone(), track.tags.title.clone())).unwrap_or_default()
}

/// The pins whose time is to come, or that wait for a song's end. `rotation` is that of the entry that is playing.
fn waiting_pins(
    edits: &QueueEdits,
    rotation: &Rotation,
    upcoming: &[Entry],
    library: &Library,
    now_ms: u64,
) -> Vec<PinInfo> {
    let is_upcoming = |time_ms| time_ms > now_ms || upcoming.iter().any(|entry| entry.id == pin_entry_id(time_ms));
    let waiting = edits.pins.iter().filter(|pin| pin.time_ms != rotation.pinned_ms && is_upcoming(pin.time_ms));
    waiting
        .map(|pin| {
            let (id, (artist, title)) = (pin_entry_id(pin.time_ms), artist_and_title(library, pin.track));
            let (id, track) = (format!("{id:08x}"), pin.track.to_string());
            PinInfo { id, track, artist, title, time_ms: pin.time_ms, on_time: pin.on_time }
        })
        .collect()
}

fn waiting_requests(
    edits: &QueueEdits,
    rotation: &Rotation,
    library: &Library,
    now_ms: u64,
) -> Vec<ListenerRequestInfo> {
    let is_waiting = |time_ms| !rotation.granted.contains(&time_ms) && now_ms < time_ms + ListenerRequest::TIMEOUT_MS;
    let waiting = edits.listener_requests.iter().filter(|request| is_waiting(request.time_ms));
    waiting
        .map(|&ListenerRequest { time_ms, track, .. }| {
            let (id, (artist, title)) = (listener_request_entry_id(time_ms), artist_and_title(library, track));
            ListenerRequestInfo { id: format!("{id:08x}"), track: track.to_string(), artist, title, time_ms }
        })
        .collect()
}

impl Playout {
    pub(crate) async fn best_report(&self, name: &MountName) -> Report {
        let (ctx, own) = (&self.0.ctx, self.report(name));
        let mut reports = peers::poll(ctx, name, &keepers(&ctx.view.now(), name), own.edition.as_ref()).await;
        reports.push(own.clone());
        let reserve = reports.iter().find_map(|report| report.reserve.clone());
        Report { reserve, ..peers::best(&reports).cloned().unwrap_or(own) }
    }

    /// The queue, including the edits that are not encoded yet. It is empty if the mount has no playlists.
    pub fn queue<'a>(&'a self, name: &'a MountName) -> BoxFuture<'a, std::io::Result<Queue>> {
        Box::pin(async move {
            let (Report { edition, progress, reserve, .. }, catalog) =
                (self.best_report(name).await, self.0.ctx.raft.catalog());
            let mount = catalog.mounts.get(name).filter(|mount| mount.has_playout()).cloned();
            let situation = mount.as_ref().and_then(|mount| self.situation(name, mount, edition.as_deref(), progress));
            let Some((mount, (old, situation))) = mount.zip(situation) else {
                return Ok(Queue::default());
            };
            // The status reports an unknown time zone.
            let agenda = self.agenda(name, &mount, FORECAST_HORIZON).ok().filter(|_| situation.is_on_air);
            let (agenda, zone): (Agenda, _) = (agenda.unwrap_or_default(), self.zone());
            let (name, is_on_air, library) = (name.clone(), situation.is_on_air, catalog.library);
            let situation = Situation { is_interrupted: !is_on_air, ..situation };
            // The planner passes over tracks that it cannot read, so a forecast would differ from its plan.
            let lacks_tracks = self.library().copies().is_some_and(|copies| copies.unreachable_bytes > 0);
            let list = move || {
                let inputs = Inputs {
                    library: &library,
                    name: &name,
                    mount: &mount,
                    agenda: &agenda,
                    zone: &zone,
                    can_play: &|_| true,
                    base_url: "",
                };
                let new = if lacks_tracks { Programme::clone(&old) } else { forecast(&old, &inputs, situation) };
                let (format, position) = (new.format, if is_on_air { situation.position } else { new.cut });
                let now = position * format.frame_samples();
                let signed_ms = |samples| i64::try_from(format.ms(samples)).unwrap_or(i64::MAX);
                let show = |entry: &Entry| {
                    let track = library.tracks.get(&entry.track);
                    let tags = track.map_or_else(|| entry.title.clone(), |track| track.tags.to_title(""));
                    QueueEntry {
                        id: format!("{:08x}", entry.id),
                        track: entry.track.to_string(),
                        artist: tags.tags().artist.into(),
                        title: tags.tags().title.into(),
                        playlist: entry.playlist.as_ref().map(ToString::to_string).unwrap_or_default(),
                        is_jingle: entry.is_jingle,
                        kind: entry.kind().into(),
                        length_ms: format.ms(entry.length),
                        starts_in_ms: signed_ms(entry.start) - signed_ms(now),
                        cover: track.map(|track| autoradio_library::cover_path(entry.track, track)).unwrap_or_default(),
                    }
                };
                let (begun, upcoming) = new.entries.split_at(new.entries.partition_point(|entry| entry.start < now));
                let rotation = begun.last().map_or(&new.base, |entry| &entry.after);
                let edits = library.queues.get(&name).cloned().unwrap_or_default();
                let reply = QueueReply {
                    pins: waiting_pins(&edits, rotation, upcoming, &library, situation.due_ms),
                    listener_requests: waiting_requests(&edits, rotation, &library, situation.due_ms),
                    is_on_air,
                    current: reserve.map(|play| reserve_entry(&play, old.format, &library)).or(begun.last().map(show)),
                    upcoming: upcoming.iter().filter(|entry| !entry.is_cut).map(show).collect(),
                    warnings: new.warnings(position).into_iter().collect(),
                    prepared_ms: old
                        .format
                        .ms(old.end().saturating_sub(situation.position) * old.format.frame_samples()),
                };
                let played_ms = begun.last().map_or(0, |entry| format.ms(now - entry.start));
                let recent = rotation.recent_songs().map(|(id, age_ms)| (id, age_ms + played_ms)).collect();
                Queue { reply, played_request: rotation.request, granted: rotation.granted.clone(), recent }
            };
            compute(list).await
        })
    }

    /// The next song of a mount whose queue is public and on air.
    #[must_use]
    pub fn next_song(&self, name: &MountName) -> Option<Title> {
        self.0.next_songs.with(|songs| songs.get(name).cloned())
    }

    /// The length and playlist of the track that this node plays under `title`.
    #[must_use]
    pub fn track_play(&self, name: &MountName, title: &Title) -> Option<TrackPlay> {
        let Report { edition, progress, reserve, .. } = self.report(name);
        let programme = &edition.as_ref()?.programme;
        let play = |length, playlist: &Option<PlaylistName>| TrackPlay {
            length_ms: programme.format.ms(length),
            playlist: playlist.as_ref().map(ToString::to_string).unwrap_or_default(),
            is_request: false,
        };
        if let Some(ReservePlay { excerpt, .. }) = reserve.filter(|it| it.excerpt.title.text() == title.text()) {
            return Some(play(excerpt.length, &excerpt.playlist));
        }
        let now = progress.position * programme.format.frame_samples();
        let with_title = programme.entries.iter().filter(|it| it.has_own_title() && it.title.text() == title.text());
        let entry = with_title.min_by_key(|entry| entry.start.abs_diff(now))?;
        Some(TrackPlay { is_request: entry.origin == Origin::Request, ..play(entry.length, &entry.playlist) })
    }

    /// Never returns.
    pub(crate) async fn watch_public_queues(&self) {
        loop {
            aligned::sleep(PUBLIC_INTERVAL).await;
            let (catalog, mut songs) = (self.0.ctx.raft.catalog(), BTreeMap::new());
            let on_air = catalog
                .origins
                .iter()
                .filter(|(_, claim)| claim.origin.kind() == OriginKind::Playout)
                .map(|(name, _)| name);
            let public: Vec<_> =
                on_air.filter(|name| catalog.mounts.get(*name).is_some_and(|it| it.public_queue)).collect();
            for name in public {
                let Report { edition: Some(edition), progress, .. } = self.best_report(name).await else { continue };
                let now = progress.position * edition.programme.format.frame_samples();
                let next = edition.programme.entries.iter().find(|entry| entry.start >= now && entry.has_own_title());
                songs.extend(next.map(|entry| (name.clone(), entry.title.clone())));
            }
            self.0.next_songs.with(|known| *known = songs);
        }
    }
}
