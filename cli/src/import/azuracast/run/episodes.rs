//! Uploads the podcasts' covers and episodes.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use autoradio_azuracast::{Episode, Podcast, StoredFile};
use autoradio_proto::admin::{
    EditEpisodeRequest, EpisodeEdit, EpisodeInfo, ListEpisodesRequest, SetEpisodeCoverRequest, UploadShowAudioRequest,
    episodes_client::EpisodesClient,
};
use serde_json::json;

use super::{Import, files::read_picture, rejection};
use crate::{
    base::{
        error::{CliError, Effect},
        session::Connection,
    },
    import::azuracast::{
        changes::{DELETED_NOTE, note_conflicts},
        cluster::Cluster,
        item::{Fields, Id, Kind, Scope, fields_of, settings_of, sha256},
        plan::{
            podcasts::{episode_fields, of_station},
            tracks::{AUDIO, COVER, file_value},
        },
        record::Entry,
    },
};

type Episodes = EpisodesClient<Connection>;

const COVER_BYTES_MAX: u64 = 2 << 20;

/// An episode that has something to write.
struct Job<'a> {
    key: String,
    label: String,
    show: &'a Id,
    episode: &'a Episode,
    wanted: Fields,
    /// The settings to write, which may include the audio and the cover.
    changed: Vec<String>,
    exists: bool,
    audio: Option<StoredFile>,
    cover: Option<StoredFile>,
}

impl Job<'_> {
    /// The mount, the show and the episode, as requests name them.
    fn names(&self) -> (String, String, String) {
        (self.show.mount.clone(), self.show.name.clone(), format!("guid:{}", self.episode.id))
    }

    fn changes(&self, name: &str) -> bool {
        self.changed.iter().any(|it| it == name)
    }

    fn changed_texts(&self) -> Vec<String> {
        self.changed.iter().filter(|name| *name != AUDIO && *name != COVER).cloned().collect()
    }

    fn edit(&self) -> Result<EpisodeEdit, CliError> {
        let removed = |name: &str| if matches!(name, "season" | "number") { json!(0) } else { json!("") };
        let field = |name: String| {
            let value = self.wanted.get(&name).cloned().unwrap_or_else(|| removed(&name));
            (name, value)
        };
        settings_of(self.changed_texts().into_iter().map(field).collect())
    }
}

fn current_fields(episode: &EpisodeInfo) -> Fields {
    fields_of(&json!({
        "title": episode.title, "description": episode.description, "withdrawn": episode.state == "withdrawn",
        "publish_ms": episode.start_ms, "season": episode.season, "number": episode.number,
        AUDIO: episode.version, COVER: episode.has_cover.then_some(true),
    }))
}

impl Import<'_> {
    /// Each selected podcast with the id of its station.
    fn podcasts(&self) -> impl Iterator<Item = (u32, &Podcast)> {
        let database = &self.job.backup.database;
        self.job.stations.iter().flat_map(|station| of_station(database, station).map(|podcast| (station.id, podcast)))
    }

    fn podcast_cover(&self, podcast: &Podcast) -> Result<Option<StoredFile>, CliError> {
        let (path, label) = (format!(".podcast_art/{}.jpg", podcast.id), format!("podcast {}", podcast.title));
        self.find_cover(podcast.location, &path, &label, COVER_BYTES_MAX)
    }

    /// The audio and the cover.
    fn episode_files(&self, podcast: &Podcast, episode: &Episode) -> Result<[Option<StoredFile>; 2], CliError> {
        let audio = episode.audio.as_ref().map(|(location, path)| self.find(*location, path)).transpose()?.flatten();
        let path = format!(".podcast_episode_art/{}.jpg", episode.id);
        Ok([audio, self.find_cover(podcast.location, &path, &label(podcast, episode), COVER_BYTES_MAX)?])
    }

    /// Finds a path that leaves its folder before anything is changed.
    pub(super) fn check_podcast_files(&self) -> Result<(), CliError> {
        for (_, podcast) in self.podcasts() {
            self.podcast_cover(podcast)?;
            podcast.episodes.iter().try_for_each(|episode| self.episode_files(podcast, episode).map(drop))?;
        }
        Ok(())
    }

    /// Returns the name of each cover that the cluster has, by the podcast's id.
    pub(super) async fn upload_podcast_covers(&self, cluster: &Cluster) -> Result<BTreeMap<String, String>, CliError> {
        let (mut covers, mut due) = (BTreeMap::new(), Vec::new());
        for (_, podcast) in self.podcasts() {
            let Some(file) = self.podcast_cover(podcast)? else { continue };
            // A changed picture gets another name, so no file is ever replaced.
            let name = format!("podcast-{}.jpg", &sha256(&format!("{} {}", podcast.id, file.bytes))[..12]);
            if cluster.files.contains(&name) {
                covers.insert(podcast.id.clone(), name);
            } else {
                due.push((podcast, name, file));
            }
        }
        self.report.borrow_mut().files.covers += if self.job.dry_run { due.len() } else { 0 };
        let covers = RefCell::new(covers);
        let upload = async |at: usize, file: &Path| {
            let (podcast, name, _) = &due[at];
            match self.session.put_file(file, name).await {
                Ok(_) => {
                    covers.borrow_mut().insert(podcast.id.clone(), name.clone());
                    self.report.borrow_mut().files.covers += 1;
                }
                Err(error) => self.note(
                    format!("podcast {}", podcast.title),
                    format!("The cover is left out, because {}.", rejection(error)?),
                ),
            }
            Ok(())
        };
        self.for_each_file("Uploading the podcasts' covers", due.iter().map(|it| it.2.clone()).collect(), upload)
            .await?;
        Ok(covers.into_inner())
    }

    async fn list_episodes(&self, show: &Id) -> Result<BTreeMap<String, EpisodeInfo>, CliError> {
        let (mut all, mut offset) = (BTreeMap::new(), 0);
        loop {
            let request = ListEpisodesRequest {
                mount: show.mount.clone(),
                show: show.name.clone(),
                offset,
                ..Default::default()
            };
            let page = self.call(Effect::Reads, async |mut it: Episodes| it.list_episodes(request).await).await?;
            offset += u32::try_from(page.episodes.len()).unwrap_or(u32::MAX);
            let is_last = page.episodes.is_empty() || offset >= page.total;
            all.extend(page.episodes.into_iter().map(|episode| (episode.guid.clone(), episode)));
            if is_last {
                return Ok(all);
            }
        }
    }

    /// `shows` has the show of each podcast, by the podcast's id. Returns the episodes that those had before.
    pub(super) async fn bring_episodes(
        &self,
        shows: &BTreeMap<String, Id>,
        cluster: &Cluster,
    ) -> Result<BTreeSet<Id>, CliError> {
        let (mut jobs, mut earlier) = (Vec::new(), BTreeSet::new());
        for (station, podcast) in self.podcasts() {
            let Some(show) = shows.get(&podcast.id) else { continue };
            let stored =
                if cluster.items.contains_key(show) { self.list_episodes(show).await? } else { BTreeMap::new() };
            earlier.extend(stored.keys().map(|guid| Id::of_mount(Kind::Episode, &show.mount, guid)));
            for episode in &podcast.episodes {
                jobs.extend(self.plan_episode(station, podcast, show, episode, stored.get(&episode.id))?);
            }
        }
        self.save_record().await?;
        let [uploads, covers] = [AUDIO, COVER].map(|name| Vec::from_iter(jobs.iter().filter(|job| job.changes(name))));
        let edits = Vec::from_iter(jobs.iter().filter(|job| job.exists && !job.changed_texts().is_empty()));
        let files = Vec::from_iter(uploads.iter().filter_map(|job| job.audio.clone()));
        if self.job.dry_run {
            let counts = &mut self.report.borrow_mut().files;
            files.iter().for_each(|file| counts.add_episode(file.bytes));
            counts.edited_episodes += edits.len();
            counts.covers += covers.len();
            return Ok(earlier);
        }
        for job in edits {
            let (mount, show, episode) = job.names();
            let request = EditEpisodeRequest { mount, show, episode, edit: Some(job.edit()?) };
            let result = self.call(Effect::Changes, async |mut it: Episodes| it.edit_episode(request).await).await;
            let is_edited = self.settle_episode(job, &job.changed_texts(), result).await?;
            self.report.borrow_mut().files.edited_episodes += usize::from(is_edited);
        }
        self.for_each_file("Uploading the episodes", files, async |at, file| {
            self.upload_episode(uploads[at], file).await
        })
        .await?;
        let files = covers.iter().filter_map(|job| job.cover.clone()).collect();
        self.for_each_file("Uploading the episodes' covers", files, async |at, file| {
            self.upload_episode_cover(covers[at], file).await
        })
        .await?;
        Ok(earlier)
    }

    /// Marks the settings to write as pending in the record.
    fn plan_episode<'a>(
        &self,
        station: u32,
        podcast: &Podcast,
        show: &'a Id,
        episode: &'a Episode,
        stored: Option<&EpisodeInfo>,
    ) -> Result<Option<Job<'a>>, CliError> {
        let (key, label) = (Scope::Station(station).key(Kind::Episode, &episode.id), label(podcast, episode));
        let [audio, cover] = self.episode_files(podcast, episode)?;
        // An episode that went to another mount's show was never in this one, so it was not deleted from it.
        let recorded = self.entry(&key).filter(|entry| entry.id.mount == show.mount);
        let mut entry = match (recorded, stored, &episode.audio) {
            (Some(entry), Some(_), _) => entry,
            (Some(entry), None, _) if entry.is_created && !self.job.overwrite => {
                self.note(&label, DELETED_NOTE);
                return Ok(None);
            }
            (_, None, None) => {
                self.note(&label, "It has no audio in AzuraCast, so it is left out.");
                return Ok(None);
            }
            (_, None, Some((location, _))) if audio.is_none() => {
                self.note_missing(*location, &label);
                return Ok(None);
            }
            _ => Entry::new(Id::of_mount(Kind::Episode, &show.mount, &episode.id)),
        };
        let mut wanted = episode_fields(podcast, episode, &label, &mut self.notes.borrow_mut());
        wanted.extend(
            [(AUDIO, &audio), (COVER, &cover)].map(|(name, file)| (name.into(), file_value(name, file.as_ref()))),
        );
        let current = stored.map(current_fields).unwrap_or_default();
        let comparison = entry.compare(&wanted, &current, self.job.overwrite);
        note_conflicts(&label, &comparison.conflicts, &mut self.notes.borrow_mut());
        if stored.is_some() {
            entry.settle(&comparison.agreed, &wanted, &current);
        }
        entry.pending.extend(comparison.changed.iter().cloned());
        self.record.borrow_mut().put(&key, &entry);
        let (changed, exists) = (comparison.changed, stored.is_some());
        Ok((!changed.is_empty()).then_some(Job { key, label, show, episode, wanted, changed, exists, audio, cover }))
    }

    /// Records a write of these settings, or notes its rejection. Returns whether it succeeded.
    async fn settle_episode(
        &self,
        job: &Job<'_>,
        names: &[String],
        result: Result<EpisodeInfo, CliError>,
    ) -> Result<bool, CliError> {
        match (result, self.entry(&job.key)) {
            (Ok(episode), Some(mut entry)) => {
                entry.settle(names, &job.wanted, &current_fields(&episode));
                // After an interruption, a setting that is still pending would overwrite a later edit.
                self.record.borrow_mut().put(&job.key, &entry);
                self.save_record().await.map(|()| true)
            }
            (Ok(_), None) => Ok(true),
            (Err(error), _) => {
                self.note(&job.label, format!("It is not imported completely, because {}.", rejection(error)?));
                Ok(false)
            }
        }
    }

    async fn upload_episode(&self, job: &Job<'_>, file: &Path) -> Result<(), CliError> {
        let ((mount, show, broadcast), bytes) = (job.names(), job.audio.as_ref().map_or(0, |file| file.bytes));
        let extension = job.episode.audio.as_ref().and_then(|(_, path)| path.rsplit_once('.')).map_or("mp3", |it| it.1);
        let request =
            UploadShowAudioRequest { mount, show, name: format!("episode.{extension}"), ..Default::default() };
        let mut names = vec![AUDIO.to_owned()];
        let request = if job.exists {
            UploadShowAudioRequest { broadcast, is_episode: true, ..request }
        } else {
            names.extend(job.changed_texts());
            let new_episode = Some(EpisodeEdit { guid: Some(job.episode.id.clone()), ..job.edit()? });
            UploadShowAudioRequest { new_episode, ..request }
        };
        let reply = self.transfer(&job.label, request, file, bytes).await?;
        if let Some(episode) = reply.and_then(|reply| reply.episode) {
            self.report.borrow_mut().files.add_episode(bytes);
            self.settle_episode(job, &names, Ok(episode)).await?;
        }
        Ok(())
    }

    async fn upload_episode_cover(&self, job: &Job<'_>, file: &Path) -> Result<(), CliError> {
        let (mount, show, episode) = job.names();
        let request = SetEpisodeCoverRequest { mount, show, episode, picture: read_picture(file).await? };
        let result = self.call(Effect::Changes, async |mut it: Episodes| it.set_episode_cover(request).await).await;
        let is_stored = self.settle_episode(job, &[COVER.into()], result).await?;
        self.report.borrow_mut().files.covers += usize::from(is_stored);
        Ok(())
    }
}

fn label(podcast: &Podcast, episode: &Episode) -> String {
    format!("episode {} of {}", episode.title, podcast.title)
}
