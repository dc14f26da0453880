//! Builds one episode from the recording and the history.

use std::{fs::File, ops::Range, time::Duration};

use autoradio_library::{LibraryError, Person, Task, WorkPermit, length_max};
use autoradio_machine::{
    Audio, AudioCaller, Catalog, MountName, Recording, UniqueId,
    library::{Episode, EpisodeSource, LibraryWrite},
};
use autoradio_proto::admin::{PlaysRequest, get_recording_reply::Item};
use autoradio_recording::{RecordedSource, RecordingError, SourceFilter};
use autoradio_recording_file::Download;
use futures_util::TryStreamExt;
use tokio::time::timeout;
use tonic::Status;

use crate::{
    Context,
    convert::{self, blocking},
    editor::store_episode_audio,
    index,
    rules::{chapters::Positions, own_audio::OwnAudio, pending::Pending},
};

/// Less audio than this is the end of the previous show, or the start of the next one.
const PRESENT_MS_MIN: u64 = 3_000;
/// A song that began this long before the broadcast can still be its first chapter.
const SONG_MS_MAX: u64 = 30 * 60_000;
const HISTORY_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, thiserror::Error)]
pub(crate) enum BuildError {
    #[error(transparent)]
    Library(#[from] LibraryError),
    #[error(transparent)]
    Recording(#[from] RecordingError),
    #[error("its recording is incomplete, and {0}")]
    Incomplete(String),
    #[error("the play log cannot be read: {}", .0.message())]
    History(#[from] Status),
}

/// A broadcast's records in the history.
#[derive(Default)]
struct Logged {
    plays: Vec<(Range<u64>, String)>,
    silent_ms: u64,
    /// The time that had sound, or may have had.
    audible_ms: u64,
    /// The periods in which the show's DJs were on air.
    dj_sessions: Vec<Range<u64>>,
}

/// Whether an episode may hold the audio of the mount's fallbacks and playlists. It must not hold a protected mount's
/// audio, because it outlasts the rules, and its DJ may hear it.
fn may_keep_fallbacks(catalog: &Catalog, mount: &MountName) -> bool {
    let caller = AudioCaller::Dj { name: "", show: UniqueId::NONE };
    [Audio::Fallbacks(mount), Audio::PastFallbacks(mount)]
        .into_iter()
        .all(|it| catalog.permit_audio(caller, it).is_ok())
}

/// Builds and stores an episode, unless nothing was recorded. With `is_overdue`, it does without the data of nodes that
/// cannot be reached, and withdraws an episode that lacks much of it.
pub(crate) async fn build(context: &Context, pending: &Pending, is_overdue: bool) -> Result<(), BuildError> {
    let (Pending { mount, show, key, .. }, ctx) = (pending, context.library.context());
    let catalog = ctx.raft.catalog();
    let with_fallbacks = may_keep_fallbacks(&catalog, mount);
    let permitted =
        |it: Recording, _: Option<RecordedSource>| catalog.owns(mount, it) && (with_fallbacks || !it.is_fallback);
    let (recorded_ms, warning) = recorded(context, pending, &permitted).await;
    let lack = warning.filter(|_| pending.lacks_much(recorded_ms));
    match &lack {
        Some(warning) if !is_overdue || recorded_ms == 0 => return Err(BuildError::Incomplete(warning.clone())),
        _ if recorded_ms < PRESENT_MS_MIN => return Ok(()),
        _ => {}
    }
    let logged = timeout(HISTORY_TIMEOUT, logged(context, pending)).await;
    let logged = match logged.unwrap_or_else(|_| Err(Status::deadline_exceeded("the request timed out"))) {
        Err(status) if is_overdue => {
            tracing::warn!(%mount, error = status.message(), "an episode gets no chapters without the play log");
            Logged::default()
        }
        logged => logged?,
    };
    if recorded_ms.saturating_sub(logged.silent_ms).max(logged.audible_ms) < PRESENT_MS_MIN {
        tracing::info!(%mount, show = show.name, "the broadcast was silent, and gets no episode");
        return Ok(());
    }
    let had_dj = logged.dj_sessions.iter().map(|it| pending.overlap_ms(it)).sum::<u64>() >= PRESENT_MS_MIN;
    let own_audio = OwnAudio::new(&catalog, pending, logged.dj_sessions);
    let own = |it, source| permitted(it, source) && own_audio.includes(it, source);
    let had_audio = recorded(context, pending, &own).await.0 >= PRESENT_MS_MIN;
    let is_fallback = !(had_audio && (had_dj || pending.has_content(&catalog)));
    let task = Task {
        person: Person { name: "the station".into(), dj: None },
        label: format!("episode of {} from {}", show.name, key.regular_start.strftime("%Y-%m-%d %H:%M")),
        permission: None,
    };
    // If nothing of the show played, the episode is withdrawn, and has what played instead.
    let filter: SourceFilter<'_> = if is_fallback { &permitted } else { &own };
    let work = |permit: WorkPermit| async move {
        let (file, positions) = download(context, pending, filter, &permit).await?;
        // A recording of silence may be small, so its size says nothing about its length.
        let stored = store_episode_audio(&permit, file, length_max(u64::MAX), (mount, show), key).await?;
        Ok::<_, BuildError>((stored, positions))
    };
    let ((untrimmed, format, _), positions) = context.library.run_task(task, work).await?;
    // The show forgets a move after some weeks, so the title with the new date is stored.
    let is_moved = show.times.changes.contains_key(&key.regular_start);
    let episode = Episode {
        title: if is_moved { Episode::default().title_in(show, key) } else { String::new() },
        aired_ms: pending.aired_ms(),
        available_ms: ctx.guard.time().now_ms,
        is_withdrawn: is_fallback || lack.is_some(),
        source: if is_fallback { EpisodeSource::Fallback } else { EpisodeSource::Broadcast },
        format,
        untrimmed,
        untrimmed_chapters: positions.chapters(logged.plays),
        ..Episode::default()
    };
    // If another node or an upload came first, this audio stays discarded.
    let add = |catalog: &Catalog, write: LibraryWrite| {
        let is_new = catalog.episode(mount, show.id, key.regular_start).is_none();
        Ok(if is_new { write.episode(*key, None, Some(&episode), 0) } else { write })
    };
    index::write(&ctx.raft, (None, None), add).await?;
    tracing::info!(%mount, show = show.name, episode = key.episode_id(), "built an episode");
    Ok(())
}

/// How much of the broadcast is recorded, and why there may be more.
async fn recorded(context: &Context, pending: &Pending, filter: SourceFilter<'_>) -> (u64, Option<String>) {
    let Range { start, end } = pending.aired_ms();
    let mut listed = context.recordings.list_by_source(&pending.mount, (start, end), filter).await;
    (listed.spans.iter().map(|span| pending.overlap_ms(&(span.from_ms..span.until_ms))).sum(), listed.warnings.pop())
}

async fn logged(context: &Context, pending: &Pending) -> Result<Logged, Status> {
    let (Range { start, end }, mut plays, mut silent_ms, mut audible_ms) = (pending.aired_ms(), Vec::new(), 0, 0);
    let request = PlaysRequest {
        mount: pending.mount.to_string(),
        from_ms: start.saturating_sub(SONG_MS_MAX),
        until_ms: end,
        all: true,
    };
    let mut replies = context.history.plays(request).await?;
    while let Some(reply) = replies.try_next().await? {
        for item in reply.plays {
            let period = item.start_ms..item.start_ms + item.length_ms;
            if !matches!(item.kind.as_str(), "silence" | "off_air") {
                audible_ms += pending.overlap_ms(&period);
            }
            match item.kind.as_str() {
                "silence" => silent_ms += pending.overlap_ms(&period),
                // A node of the previous release lists only songs, and without their kind.
                "song" | "" => plays.push((period, item.text)),
                _ => {}
            }
        }
    }
    let sessions = context.history.source_sessions(&pending.mount, start, end).await?.sessions;
    let own = sessions.iter().filter(|session| pending.show.has_dj(&session.dj));
    Ok(Logged {
        plays,
        silent_ms,
        audible_ms,
        dj_sessions: own.map(|session| session.start_ms..session.end_ms).collect(),
    })
}

/// Joins the recordings of all parts in one file.
async fn download(
    context: &Context,
    pending: &Pending,
    filter: SourceFilter<'_>,
    permit: &WorkPermit,
) -> Result<(File, Positions), BuildError> {
    let folder = permit.work_folder().await.map_err(LibraryError::from)?;
    let (aired_ms, spool, mut spooled_bytes) = (pending.aired_ms(), folder.clone(), 0);
    let (mut file, mut positions) =
        (blocking(move || Download::in_folder(aired_ms, &spool)).await?, Positions::default());
    for part in &pending.parts {
        let started = context.recordings.download_by_source(pending.mount.clone(), (part.start, part.end), filter);
        let mut replies = match started.await {
            Err(RecordingError::NotFound { .. }) => continue,
            replies => replies?,
        };
        while let Some(reply) = replies.next_reply().await? {
            match reply.item {
                Some(Item::Start(start)) => file.start(&start.content_type),
                Some(Item::Frames(batch)) => {
                    positions.push(batch.time_ms, batch.frames.iter().map(|it| u64::from(it.duration_us)).sum());
                    // The finished file is a second copy of what is spooled.
                    let bytes: u64 = batch.frames.iter().map(|it| it.data.len() as u64).sum();
                    spooled_bytes += bytes;
                    permit.claim_room(spooled_bytes + bytes).await?;
                    file = blocking(move || file.push(batch).map(|()| file)).await?;
                }
                Some(Item::Gap(_) | Item::Warning(_)) | None => {}
            }
        }
    }
    Ok((convert::finish(file, &folder).await?.0, positions))
}
