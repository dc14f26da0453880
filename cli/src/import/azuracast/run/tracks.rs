//! Uploads the music, and sets its tags, cue points and covers.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use autoradio_azuracast::{Media, Station, StoredFile};
use autoradio_proto::admin::{EditTrackRequest, ListTracksRequest, SetCoverRequest, TrackInfo, UploadTrackRequest};
use autoradio_text::unicode;

use super::{Import, files::read_picture, rejection};
use crate::{
    base::{
        error::{CliError, Effect::Changes},
        output::progress,
    },
    import::azuracast::{
        COMMAND,
        changes::{DELETED_NOTE, note_conflicts},
        item::{Fields, Id, Kind, Scope, library_path, settings_of},
        plan::main_name,
        plan::tracks::{AUDIO, COVER, current_fields, edit_fields, file_value, library_folder, wanted_fields},
        record::Entry,
    },
    programme::library::{Library, sha256},
};

const COVER_BYTES_MAX: u64 = 1 << 20;

/// One of AzuraCast's tracks.
struct Job {
    media: u32,
    key: String,
    /// Its path in the library.
    path: String,
    /// The mount to which a new track belongs; empty if it is shared.
    owner: String,
    /// The file, if it must be uploaded or compared with the track that has its path.
    upload: Option<StoredFile>,
    cover: Option<StoredFile>,
    /// The library's track.
    id: RefCell<Option<String>>,
}

pub(super) struct Tracks {
    jobs: Vec<Job>,
    /// All tracks of the library, by id.
    library: RefCell<BTreeMap<String, TrackInfo>>,
    /// The mount to which the music of each storage location belongs.
    pub(super) owners: BTreeMap<u32, String>,
    is_preview: bool,
}

impl Tracks {
    /// The library's id for each of AzuraCast's tracks. In a dry run, a track to be uploaded has none.
    pub(super) fn ids(&self) -> BTreeMap<u32, Option<String>> {
        let all = self.jobs.iter().map(|job| (job.media, job.id.borrow().clone()));
        all.filter(|(_, id)| id.is_some() || self.is_preview).collect()
    }

    pub(super) fn all_ids(&self) -> BTreeSet<String> {
        self.library.borrow().keys().cloned().collect()
    }

    pub(super) fn has(&self, id: &str) -> bool {
        self.library.borrow().contains_key(id)
    }

    fn of(&self, job: &Job) -> Option<TrackInfo> {
        self.library.borrow().get(job.id.borrow().as_ref()?).cloned()
    }

    fn update(&self, job: &Job, track: &TrackInfo) {
        job.id.replace(Some(track.id.clone()));
        self.library.borrow_mut().insert(track.id.clone(), track.clone());
    }
}

fn one_field(name: &str, file: Option<&StoredFile>) -> Fields {
    Fields::from_iter([(name.to_owned(), file_value(name, file))])
}

impl Import<'_> {
    /// Looks up every file, and changes nothing.
    pub(super) async fn plan_tracks(&self) -> Result<Tracks, CliError> {
        let listed = self.session.list_tracks(COMMAND, ListTracksRequest::default()).await?;
        let library = BTreeMap::from_iter(listed.into_iter().map(|track| (track.id.clone(), track)));
        let owners =
            BTreeMap::from_iter(self.job.stations.iter().map(|it| (it.media_location, self.owner(it, &library))));
        let paths = library.values().flat_map(|it| it.paths.iter().map(move |path| (path, it)));
        let by_path =
            BTreeMap::from_iter(paths.map(|(path, it)| ((it.mount.clone(), unicode::composed(path).into_owned()), it)));
        let (database, mut jobs) = (&self.job.backup.database, Vec::new());
        let is_selected = |media: &Media| self.job.stations.iter().any(|it| it.media_location == media.location);
        for (id, media) in database.media.iter().filter(|(_, media)| is_selected(media)) {
            let path = library_path(&library_folder(database, media.location), &media.path);
            let key = Scope::Location(media.location).key(Kind::Track, id);
            let owner = owners.get(&media.location).cloned().unwrap_or_default();
            let (entry, at_path) = (self.entry(&key), by_path.get(&(owner.clone(), path.clone())).copied());
            let track = entry.as_ref().and_then(|entry| library.get(&entry.id.name));
            let job = Job { media: *id, key, path, owner, upload: None, cover: None, id: RefCell::default() };
            if entry.is_some() && track.or(at_path).is_none() && !self.job.overwrite {
                self.note(format!("track {}", job.path), DELETED_NOTE);
                continue;
            }
            jobs.extend(self.plan_track(job, media, entry.filter(|_| track.is_some()), track.or(at_path))?);
        }
        drop(by_path);
        Ok(Tracks { jobs, library: library.into(), owners, is_preview: self.job.dry_run })
    }

    /// The mount to which a station's music belongs. Music stays with the mount that has it from an earlier import.
    fn owner(&self, station: &Station, library: &BTreeMap<String, TrackInfo>) -> String {
        let (record, location) = (self.record.borrow(), station.media_location);
        let (of_tracks, of_station) = (Scope::Location(location).prefix(), Scope::Station(station.id).prefix());
        let earlier = record.below(&of_tracks).find_map(|(_, entry)| Some(library.get(&entry.id.name)?.mount.clone()));
        let users = self.job.backup.database.stations.iter().filter(|it| it.media_location == location).count();
        let owner = earlier.unwrap_or_else(|| match users {
            1 => main_name(station, &Vec::from_iter(record.below(&of_station).map(|(_, entry)| entry))),
            _ => String::new(),
        });
        if owner.is_empty() {
            self.note(
                &station.short_name,
                "Its music is shared with all stations, because AzuraCast shares it, or an earlier import did. To give it \
                to one, run radioctl library edit --folder FOLDER --give-to MOUNT.",
            );
        }
        owner
    }

    /// `entry` is the record of `track`. Returns `None` if there is no audio.
    fn plan_track(
        &self,
        job: Job,
        media: &Media,
        entry: Option<Entry>,
        track: Option<&TrackInfo>,
    ) -> Result<Option<Job>, CliError> {
        let file = self.find(media.location, &media.path)?;
        let upload = match (entry, track) {
            (_, None) if file.is_none() => {
                self.note_missing(media.location, &job.path);
                return Ok(None);
            }
            (Some(entry), Some(track)) => {
                let is_new = self.is_changed(&entry, AUDIO, file.as_ref(), &current_fields(track), &job.path);
                file.filter(|_| is_new)
            }
            (None, Some(track)) if !self.job.overwrite && file.as_ref().is_some_and(|it| it.bytes != track.bytes) => {
                self.note_other_audio(&job.path);
                None
            }
            _ => file,
        };
        let cover =
            self.find_cover(media.location, &format!(".albumart/{}.jpg", media.unique_id), &job.path, COVER_BYTES_MAX)?;
        Ok(Some(Job { upload, cover, id: track.map(|track| track.id.clone()).into(), ..job }))
    }

    /// Whether the backup's file replaces the one that an earlier import brought.
    pub(super) fn is_changed(
        &self,
        entry: &Entry,
        name: &str,
        file: Option<&StoredFile>,
        current: &Fields,
        label: &str,
    ) -> bool {
        let mut comparison = entry.compare(&one_field(name, file), current, self.job.overwrite);
        comparison.conflicts.retain(|it| it == name);
        note_conflicts(label, &comparison.conflicts, &mut self.notes.borrow_mut());
        comparison.changed.iter().any(|it| it == name)
    }

    pub(super) fn note_missing(&self, location: u32, label: &str) {
        let adapter = self.job.backup.database.locations.get(&location).map_or("local", |it| &it.adapter);
        let reason = match adapter {
            "local" => "The backup lacks the file. Copy the station's folder".to_owned(),
            other => format!("The file is stored in {other}, and not in the backup. Download the station's files"),
        };
        self.note(label, format!("{reason}, and import again with --media FOLDER."));
        self.report.borrow_mut().files.missing += 1;
    }

    fn note_other_audio(&self, path: &str) {
        self.note(
            path,
            "The library has other audio at this path, which stays and plays instead. --overwrite takes AzuraCast's.",
        );
    }

    pub(super) async fn bring_tracks(&self, tracks: &Tracks) -> Result<(), CliError> {
        let bar = progress::spinner("Comparing the tags");
        let (uploads, others): (Vec<_>, Vec<_>) = tracks.jobs.iter().partition(|job| job.upload.is_some());
        // Moves come before uploads, because a new file may take the path that another has left.
        for (done, job) in others.iter().enumerate() {
            progress::count(&bar, done as u64, others.len() as u64);
            if let Some((entry, track)) = self.recorded(tracks, job) {
                let is_edited = self.edit_track(tracks, job, entry, track).await?;
                self.report.borrow_mut().files.edited_tracks += usize::from(is_edited);
            }
        }
        drop(bar);
        let files = Vec::from_iter(uploads.iter().filter_map(|job| job.upload.clone()));
        if self.job.dry_run {
            for (job, file) in uploads.iter().zip(&files) {
                self.wanted(job);
                self.report.borrow_mut().files.add_track(file.bytes);
            }
        }
        self.for_each_file("Uploading the music", files, async |at, file| {
            self.upload_track(tracks, uploads[at], file).await
        })
        .await
    }

    /// The job's track with its entry, if an import has brought it.
    fn recorded(&self, tracks: &Tracks, job: &Job) -> Option<(Entry, TrackInfo)> {
        self.entry(&job.key).zip(tracks.of(job)).filter(|(entry, track)| entry.id.name == track.id)
    }

    fn wanted(&self, job: &Job) -> Fields {
        let database = &self.job.backup.database;
        let media = database.media.get(&job.media);
        media.map(|media| wanted_fields(database, media, &job.path, &mut self.notes.borrow_mut())).unwrap_or_default()
    }

    async fn upload_track(&self, tracks: &Tracks, job: &Job, file: &Path) -> Result<(), CliError> {
        let (before, bytes) = (tracks.of(job), job.upload.as_ref().map_or(0, |file| file.bytes));
        let recorded = self.recorded(tracks, job).map(|(entry, _)| entry);
        let is_same = match &before {
            Some(track) => sha256(file, bytes).await.is_ok_and(|hash| hash == track.sha256),
            None => false,
        };
        let track = match before {
            Some(track) if is_same => track,
            Some(_) if recorded.is_none() && !self.job.overwrite => {
                self.note_other_audio(&job.path);
                return Ok(());
            }
            _ => {
                // New audio goes to the place that the track has now.
                let (mount, paths) =
                    before.map(|track| (track.mount, track.paths)).unwrap_or_else(|| (job.owner.clone(), Vec::new()));
                let own = paths.iter().find(|path| recorded.as_ref().is_some_and(|entry| entry.path == **path));
                let path = own.or(paths.first()).unwrap_or(&job.path).clone();
                let request = UploadTrackRequest {
                    mount,
                    path,
                    replace: true,
                    same_owner: true,
                    ..UploadTrackRequest::default()
                };
                let Some(reply) = self.transfer(&job.path, request, file, bytes).await? else { return Ok(()) };
                if !reply.warning.is_empty() {
                    self.note(&job.path, format!("The file is imported with a warning: {}.", reply.warning));
                }
                self.report.borrow_mut().files.add_track(bytes);
                reply.track.ok_or_else(|| CliError::Incomplete { what: COMMAND.into(), lacks: "the track" })?
            }
        };
        tracks.update(job, &track);
        let mut entry = recorded.filter(|entry| entry.id.name == track.id).unwrap_or_else(|| {
            let mut entry = Entry::new(Id::new(Kind::Track, &track.id));
            entry.path.clone_from(&job.path);
            entry
        });
        entry.settle([&AUDIO.to_owned()], &one_field(AUDIO, job.upload.as_ref()), &current_fields(&track));
        self.edit_track(tracks, job, entry, track).await.map(drop)
    }

    /// Follows AzuraCast's tags, cues and path. Returns whether that changes the track.
    async fn edit_track(
        &self,
        tracks: &Tracks,
        job: &Job,
        mut entry: Entry,
        mut track: TrackInfo,
    ) -> Result<bool, CliError> {
        let mut wanted = self.wanted(job);
        wanted.extend(one_field(AUDIO, None).into_iter().chain(one_field(COVER, None)));
        let mut comparison = entry.compare(&wanted, &current_fields(&track), self.job.overwrite);
        note_conflicts(&job.path, &comparison.conflicts, &mut self.notes.borrow_mut());
        let mut edit = edit_fields(&comparison.changed, &wanted, &track);
        if entry.path != job.path && track.paths.contains(&entry.path) {
            let moved =
                track.paths.iter().map(|path| if *path == entry.path { job.path.clone() } else { path.clone() });
            edit.insert("paths".into(), moved.collect());
            edit.insert("leave_playlists".into(), true.into());
        }
        let is_edited = !edit.is_empty();
        while !edit.is_empty() && !self.job.dry_run {
            let request = EditTrackRequest { track: track.id.clone(), edit: Some(settings_of(edit.clone())?) };
            let error = match self.call(Changes, async |mut it: Library| it.edit_track(request).await).await {
                Ok(edited) => {
                    track = edited;
                    break;
                }
                Err(error) => error,
            };
            let (field, reason) = (error.details().field.filter(|name| edit.contains_key(name)), rejection(error)?);
            let reason = reason.trim_start_matches(&format!("{}: ", track.paths.first().unwrap_or(&job.path)));
            self.note(&job.path, format!("An edit is not imported, because {reason}."));
            // Without a field to blame, the whole edit is left out.
            let is_kept = |name: &String| field.as_ref().is_some_and(|field| field != name);
            edit.retain(|name, _| is_kept(name));
            comparison.changed.retain(is_kept);
        }
        if track.paths.contains(&job.path) {
            entry.path.clone_from(&job.path);
        }
        entry.settle(comparison.changed.iter().chain(&comparison.agreed), &wanted, &current_fields(&track));
        tracks.update(job, &track);
        self.remember(&job.key, &entry).await.map(|()| is_edited)
    }

    pub(super) async fn bring_covers(&self, tracks: &Tracks) -> Result<(), CliError> {
        let (mut due, mut seen) = (Vec::new(), BTreeSet::new());
        for job in tracks.jobs.iter().filter(|job| job.cover.is_some()) {
            let Some((mut entry, track)) = self.recorded(tracks, job) else {
                due.extend((self.job.dry_run && job.upload.is_some()).then_some(job));
                continue;
            };
            // Copies of a file are one track, which has one cover.
            if seen.insert(track.id.clone())
                && self.is_changed(&entry, COVER, job.cover.as_ref(), &current_fields(&track), &job.path)
            {
                entry.pending.insert(COVER.into());
                self.remember(&job.key, &entry).await?;
                due.push(job);
            }
        }
        self.save_record().await?;
        self.report.borrow_mut().files.covers += if self.job.dry_run { due.len() } else { 0 };
        let files = due.iter().filter_map(|job| job.cover.clone()).collect();
        self.for_each_file("Uploading the covers", files, async |at, file| self.upload_cover(due[at], file).await).await
    }

    async fn upload_cover(&self, job: &Job, file: &Path) -> Result<(), CliError> {
        let Some(mut entry) = self.entry(&job.key) else { return Ok(()) };
        let request = SetCoverRequest { tracks: vec![entry.id.name.clone()], picture: read_picture(file).await? };
        match self.call(Changes, async |mut it: Library| it.set_cover(request).await).await {
            Ok(reply) => {
                let current = reply.tracks.first().map(current_fields).unwrap_or_default();
                entry.settle([&COVER.to_owned()], &one_field(COVER, job.cover.as_ref()), &current);
                self.report.borrow_mut().files.covers += 1;
            }
            Err(error) => {
                self.note(&job.path, format!("The cover is left out, because {}.", rejection(error)?));
                entry.pending.remove(COVER);
            }
        }
        self.remember(&job.key, &entry).await
    }
}
