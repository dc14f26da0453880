//! Checks one download: fetches its file if there is a new one, and records the result.

use std::io;

use autoradio_library::{FetchedFile, Library, LibraryError, Person, Placement, Task, WorkPermit};
use autoradio_machine::{
    Catalog, UniqueId,
    library::{Download, DownloadState, LibraryWrite, Track, TrackId},
};
use autoradio_placement::routing::relay_address::check_destination;
use autoradio_text::{redact, sanitize};
use autoradio_timetable::{local_time, time_zone};
use jiff::Timestamp;
use tokio::task::spawn_blocking;

use crate::{
    DownloadError, Scope,
    client::Client,
    has_same_source,
    rules::{air_times::air_times, damage, schedule::LEAD_MS},
    source::{self, ArrivingFile, FILE_LIMIT, Found, Version},
};

/// The file is written to the disk in parts of this size.
const WRITE_BYTES: usize = 1 << 20;
/// The longest stored error. It may quote a server or ffmpeg.
const ERROR_CHARS_MAX: usize = 400;
const CHANGED: &str = "the download was changed meanwhile";

/// One check, with the download as it was at the start.
struct Check<'a> {
    library: &'a Library,
    id: UniqueId,
    download: &'a Download,
    scope: Scope,
}

/// Checks a download. A failure changes nothing but the error in its state.
pub(crate) async fn run(
    library: &Library,
    id: UniqueId,
    download: &Download,
    scope: Scope,
) -> Result<(), DownloadError> {
    let (raft, path) = (&library.context().raft, &download.path);
    // Without a majority, fail before the file is fetched.
    raft.barrier().await.map_err(LibraryError::from)?;
    let latest = raft.with_catalog(|catalog| catalog.library.downloads.get(&id).cloned());
    let latest = latest.filter(|latest| has_same_source(latest, download)).ok_or(DownloadError::Stopped)?;
    let check = Check { library, id, download: &latest, scope };
    let Err(error) = check.fetch().await else { return Ok(()) };
    if check.current(&raft.catalog()).is_err() {
        // Another node has fetched a file meanwhile, or the download was edited.
        let now = raft.with_catalog(|catalog| catalog.library.downloads.get(&id).cloned());
        return now.filter(|now| has_same_source(now, download)).map(drop).ok_or(DownloadError::Stopped);
    }
    let text: String = sanitize::line(&redact::urls_in(&error.to_string())).chars().take(ERROR_CHARS_MAX).collect();
    if text != latest.state.error {
        tracing::warn!(path, "cannot fetch a track: {text}");
    }
    if let Err(error) = check.update_state(|state| state.error.clone_from(&text)).await {
        tracing::debug!(path, %error, "cannot record the failure of a download");
    }
    Err(error)
}

impl Check<'_> {
    /// The download as it is now, unless its source or its file has changed since the start of the check.
    fn current(&self, catalog: &Catalog) -> Result<Download, LibraryError> {
        let is_same =
            |now: &Download| has_same_source(now, self.download) && now.state.sha256 == self.download.state.sha256;
        let now = catalog.library.downloads.get(&self.id).filter(|now| is_same(now));
        now.map(|now| Download::clone(now)).ok_or(LibraryError::Stopped(CHANGED))
    }

    /// Changes the state, and writes it if that makes a difference.
    async fn update_state(&self, change: impl Fn(&mut DownloadState) + Sync) -> Result<(), LibraryError> {
        let changed = |catalog: &Catalog| {
            let mut download = self.current(catalog)?;
            change(&mut download.state);
            Ok::<_, LibraryError>(download)
        };
        let catalog = self.library.context().raft.catalog();
        if changed(&catalog)? == self.current(&catalog)? {
            return Ok(());
        }
        let build = |write: LibraryWrite, catalog: &Catalog| {
            let download = changed(catalog)?;
            Ok(with_expiry(write.download(self.id, Some(&download)), catalog, &download))
        };
        self.library.write_index(&build).await
    }

    async fn fetch(&self) -> Result<(), DownloadError> {
        let Found { version, file } = self.find().await?;
        let succeed = |state: &mut DownloadState| {
            version.store_in(state);
            state.error.clear();
        };
        let Some(ArrivingFile { mut response, start: mut buffer, published_ms }) = file else {
            return Ok(self.update_state(succeed).await?);
        };
        let mut file = self.library.create_fetched_file().await?;
        while response.read(&mut buffer, FILE_LIMIT).await? {
            if buffer.len() >= WRITE_BYTES {
                file.append(std::mem::take(&mut buffer)).await?;
            }
        }
        file.append(buffer).await?;
        let (sha256, context) = (file.sha256(), self.library.context());
        let arrive = |state: &mut DownloadState| {
            succeed(state);
            // The same file does not become younger, whatever the server says.
            if state.sha256 != sha256 {
                state.sha256.clone_from(&sha256);
                state.published_ms = published_ms;
                state.fetched_ms = context.clock.now_ms();
            }
        };
        let catalog = context.raft.catalog();
        // With the previous file, a track keeps the audio that a person has uploaded since.
        let is_known = |(_, track): (_, &Track)| track.sha256 == sha256 || self.download.state.sha256 == sha256;
        if catalog.library.fetched_track(self.download).is_some_and(is_known) {
            return Ok(self.update_state(arrive).await?);
        }
        let person = Person { name: "the station".into(), dj: None };
        let task = Task { person, label: format!("fetching {}", self.download.path), permission: None };
        self.library.run_task(task, |permit| async move { self.store(&permit, &file, &arrive).await }).await
    }

    /// Requests the URL. Shortly before an air time, it first tries the URL with that time in its placeholders.
    async fn find(&self) -> Result<Found, DownloadError> {
        let (context, download) = (self.library.context(), self.download);
        let zone = time_zone(&context.raft.settings().zone()).await?;
        let (catalog, now_ms) = (context.raft.catalog(), context.clock.now_ms());
        let (raft, allow_private) = (context.raft.clone(), download.allow_private);
        let client = Client::new(move |host, ip| {
            let checked = if allow_private { Ok(()) } else { check_destination(&raft.catalog(), host, ip) };
            checked.map_err(|error| error.to_string().into())
        });
        let has_track = catalog.library.fetched_track(download).is_some();
        let known = Version::of(download, !has_track || self.scope != Scope::Changes, now_ms);
        let now = Timestamp::from_millisecond(now_ms.cast_signed()).unwrap_or_default();
        let offset_s = zone.to_offset(now).seconds();
        let url_at = |time_ms| download.url_at(local_time(&zone, time_ms));
        let next = air_times(&catalog, download, &zone, &(now_ms..now_ms + LEAD_MS + 1)).into_keys().next();
        if let Some(url) = next.map(url_at).filter(|url| *url != url_at(now_ms)) {
            match source::find(&client, &url, &known, now_ms, offset_s).await {
                // Object stores answer 403 for a file that does not exist.
                Err(DownloadError::Status(403 | 404 | 410)) => {}
                found => return found,
            }
        }
        source::find(&client, &url_at(now_ms), &known, now_ms, offset_s).await
    }

    /// Makes the file the track's audio. One write changes the track, its expiry and the download's state.
    async fn store(
        &self,
        permit: &WorkPermit,
        file: &FetchedFile,
        arrive: &(impl Fn(&mut DownloadState) + Sync),
    ) -> Result<(), DownloadError> {
        let (raft, id) = (&self.library.context().raft, self.id);
        let measured = file.measure(permit, &self.download.path).await?;
        let (content, decoder_error) = (file.reader()?, measured.damage().to_owned());
        let found = spawn_blocking(move || damage::find(content, &decoder_error)).await.map_err(io::Error::other)??;
        if let Some(reason) = found {
            return Err(DownloadError::Unusable(reason));
        }
        let (catalog, unused) =
            (raft.catalog(), TrackId(getrandom::u64().map_err(|it| io::Error::other(it.to_string()))?));
        let download = self.current(&catalog)?;
        let search = move || {
            let old = catalog.library.track_to_replace(id, &download);
            // Audio that a person has uploaded goes to the bin. Earlier fetched files would flood it.
            let is_uploaded = old.is_some_and(|(_, track)| !download.has_fetched(track));
            let track = old.map(|(track, _)| track).or(download.state.track).unwrap_or(unused);
            Placement { track, mount: download.mount, path: download.path, uses_bin: is_uploaded }
        };
        let placement = spawn_blocking(search).await.map_err(io::Error::other)?;
        let finish = |write: LibraryWrite, catalog: &Catalog, track: &mut Track| {
            let mut download = self.current(catalog)?;
            arrive(&mut download.state);
            download.state.track = Some(placement.track);
            track.expires_ms = Some(download.expires_ms(track));
            Ok(write.download(id, Some(&download)))
        };
        file.publish(permit, measured, &placement, &finish).await?;
        tracing::info!(path = placement.path, track = %placement.track, "fetched a new file");
        Ok(())
    }
}

/// Also writes the download's track, if its expiry is not the one that the download gives it.
pub(crate) fn with_expiry(write: LibraryWrite, catalog: &Catalog, download: &Download) -> LibraryWrite {
    match catalog.library.fetched_track(download).map(|(id, track)| (id, track, Some(download.expires_ms(track)))) {
        Some((id, track, expires_ms)) if track.expires_ms != expires_ms => {
            write.track(id, &Track { expires_ms, ..track.clone() })
        }
        _ => write,
    }
}
