//! Changes the episodes and uploads of one show.

use std::{fs::File, ops::Range, sync::Arc, time::Duration};

use autoradio_cluster::caller::Requester;
use autoradio_library::{Library, LibraryError, Task, UNDO_MS, WorkPermit, length_max};
use autoradio_machine::{
    Catalog, MountName,
    library::{
        BroadcastKey, Clip, Episode, EpisodeFormat, EpisodeSource, Levels, LibraryWrite, Track, TrackTags, Trim,
    },
    show::Show,
};
use autoradio_text::{InvalidValue, duration, invalid};
use futures_util::future::BoxFuture;
use jiff::civil::DateTime;

use crate::{convert::convert, index};

mod uploaded;

/// Trimming leaves at least this much.
const TRIMMED_MS_MIN: u64 = 1_000;
/// An upload whose length differs from its broadcast's by less than this gets no warning.
const LENGTH_TOLERANCE_MS: u64 = 5_000;

/// A change of an episode. Absent fields keep their values.
#[derive(Clone, Debug, Default)]
pub struct Edit {
    /// Empty selects the default.
    pub title: Option<String>,
    /// The description.
    pub description: Option<String>,
    /// Withdraws or restores the episode.
    pub is_withdrawn: Option<bool>,
    /// Whether a DJ makes the change, and not an operator.
    pub is_by_dj: bool,
    /// The start within the untrimmed audio.
    pub trim_start_ms: Option<u64>,
    /// The end within the untrimmed audio. 0 stands for its end.
    pub trim_end_ms: Option<u64>,
    /// The publication time of an uploaded episode.
    pub publish_ms: Option<u64>,
    /// The season's number. 0 removes it.
    pub season: Option<u32>,
    /// The episode's number. 0 removes it.
    pub number: Option<u32>,
    /// Empty selects the default.
    pub guid: Option<String>,
}

impl Edit {
    /// The part of the untrimmed audio that remains; `None` if that is all of it.
    pub(crate) fn trimmed_range(&self, episode: &Episode) -> Result<Option<Range<u64>>, InvalidValue> {
        let length_ms = episode.untrimmed.length_ms();
        let old = episode.trim.as_ref().map_or(0..length_ms, |trim| trim.range_ms.clone());
        let end = self.trim_end_ms.map_or(old.end, |ms| if ms == 0 { length_ms } else { ms });
        // People round the length up to whole seconds.
        let range =
            self.trim_start_ms.unwrap_or(old.start)..if end < length_ms + 1_000 { end.min(length_ms) } else { end };
        if range == (0..length_ms) {
            Ok(None)
        } else if range.start.max(range.end) > length_ms {
            Err(invalid!("the untrimmed episode lasts only {}; give positions within it", show_ms(length_ms)))
        } else if range.end.saturating_sub(range.start) < TRIMMED_MS_MIN {
            Err(invalid!("the end must be at least a second after the start; both count from the untrimmed start"))
        } else {
            Ok(Some(range))
        }
    }

    /// Applies everything but the trim.
    pub(crate) fn describe(&self, old: &Episode, now_ms: u64) -> Result<Episode, InvalidValue> {
        let text = |new: &Option<String>, old: &String| new.as_ref().unwrap_or(old).trim().replace("\r\n", "\n");
        let is_withdrawn = self.is_withdrawn.unwrap_or(old.is_withdrawn);
        if self.is_by_dj && old.is_withdrawn_by_operator && !is_withdrawn {
            return Err("an operator has withdrawn this episode; ask them to restore it".into());
        }
        if !old.is_uploaded() && self.publish_ms.is_some_and(|ms| ms != old.aired_ms.start) {
            return Err(invalid!("the episode of a broadcast has the time of that broadcast").in_field("publish_ms"));
        }
        let is_operator_withdrawing = !self.is_by_dj && self.is_withdrawn == Some(true);
        let number = |new: Option<u32>, old| new.map_or(old, |number| (number != 0).then_some(number));
        let episode = Episode {
            aired_ms: self.publish_ms.filter(|_| old.is_uploaded()).map_or(old.aired_ms.clone(), |ms| ms..ms),
            season: number(self.season, old.season),
            number: number(self.number, old.number),
            guid: text(&self.guid, &old.guid),
            is_withdrawn_by_operator: is_withdrawn && (old.is_withdrawn_by_operator || is_operator_withdrawing),
            title: text(&self.title, &old.title),
            description: text(&self.description, &old.description),
            is_withdrawn,
            available_ms: if old.is_withdrawn && !is_withdrawn { now_ms } else { old.available_ms },
            ..old.clone()
        };
        episode.check().map(|()| episode)
    }
}

fn show_ms(ms: u64) -> String {
    duration::show(Duration::from_secs(ms / 1_000))
}

/// Converts, measures and stores the audio of an episode, up to `length`. Also returns the decoder's last error, if any.
pub(crate) async fn store_episode_audio(
    permit: &WorkPermit,
    input: File,
    length: Duration,
    (mount, show): (&MountName, &Show),
    key: &BroadcastKey,
) -> Result<(Clip, EpisodeFormat, String), LibraryError> {
    let converted = convert(permit, &input, 0..(length.as_secs() + 1) * 1_000).await?;
    drop(input);
    let name = format!("{}.{}", key.episode_id(), converted.format.extension());
    let (track, damage) = permit.measure(&converted.file, mount, &name).await?;
    // A repeat plays the silence too, so that the chapters stay in place.
    let levels = Levels { start_us: 0, end_us: track.levels.length_us, ..track.levels };
    let track = Track { levels, tags: tags_of(show), ..track };
    Ok((permit.store_clip(converted.file, track).await?, converted.format, damage))
}

fn tags_of(show: &Show) -> TrackTags {
    TrackTags { title: show.name.clone(), ..TrackTags::default() }
}

fn warnings(damage: &str, other: Option<String>) -> String {
    let damage = (!damage.is_empty()).then(|| format!("parts of the file are damaged ({damage})"));
    Vec::from_iter(damage.into_iter().chain(other)).join("; ")
}

/// Acts on one broadcast, for a caller whose permission has been checked.
#[derive(Clone)]
pub struct Editor {
    /// Stores the audio.
    pub library: Library,
    /// The operator or the DJ, for the audit log.
    pub requester: Requester,
    /// The same person, for the node's queue of heavy work.
    pub task: Task,
    /// The show's mount.
    pub mount: MountName,
    /// The show.
    pub show: Show,
    /// The broadcast's regular start. For a new uploaded episode, it is the local time of its publication.
    pub regular_start: DateTime,
}

impl Editor {
    /// The most uploaded files that one show may have at a time.
    pub const UPLOADS_MAX: usize = 100;

    fn catalog(&self) -> Catalog {
        self.library.context().raft.catalog()
    }

    fn new_key(&self, catalog: &Catalog) -> BroadcastKey {
        BroadcastKey { show: self.show.id, regular_start: self.regular_start, mount: catalog.mount_id(&self.mount) }
    }

    fn episode<'a>(&self, catalog: &'a Catalog) -> Option<(BroadcastKey, &'a Episode)> {
        catalog.episode(&self.mount, self.show.id, self.regular_start).map(|(key, episode)| (key, &**episode))
    }

    /// `build` also gets the time.
    async fn write(
        &self,
        build: impl Fn(&Catalog, LibraryWrite, u64) -> Result<LibraryWrite, InvalidValue>,
    ) -> Result<(), LibraryError> {
        let ctx = self.library.context();
        let build = |catalog: &Catalog, write| {
            if catalog.mounts.get(&self.mount).and_then(|mount| mount.show(self.show.id)).is_none() {
                return Err(invalid!("the show has been deleted").into());
            }
            Ok(build(catalog, write, ctx.guard.time().now_ms)?)
        };
        index::write(&ctx.raft, (Some(&self.requester), Some(&self.mount)), build).await
    }

    /// Changes the episode. Nothing changes if any part of the edit fails.
    pub fn edit<'a>(&'a self, edit: &'a Edit) -> BoxFuture<'a, Result<(), LibraryError>> {
        Box::pin(async move {
            let gone = || invalid!("the episode has been deleted");
            let before = self.episode(&self.catalog()).ok_or_else(gone)?.1.clone();
            edit.describe(&before, 0)?;
            let trim = match (edit.trimmed_range(&before)?, &before.trim) {
                (Some(range), Some(trim)) if range == trim.range_ms => Some(trim.clone()),
                (Some(range), _) => {
                    let cut = |permit| self.cut(permit, &before.untrimmed, range);
                    Some(self.library.run_task(self.task.clone(), cut).await?)
                }
                (None, _) => None,
            };
            let build = |catalog: &Catalog, write: LibraryWrite, now_ms: u64| {
                let (key, old) = self.episode(catalog).ok_or_else(gone)?;
                let mut new = edit.describe(old, now_ms)?;
                self.check_guid(catalog, &key, &new)?;
                if trim != before.trim {
                    if old.untrimmed != before.untrimmed {
                        return Err(invalid!("the audio was replaced meanwhile; trim it again"));
                    }
                    new.trim.clone_from(&trim);
                }
                Ok(write.episode(key, Some(old), Some(&new), now_ms + UNDO_MS))
            };
            self.write(build).await
        })
    }

    async fn cut(&self, permit: WorkPermit, whole: &Clip, range_ms: Range<u64>) -> Result<Trim, LibraryError> {
        permit.claim_room(whole.track.bytes).await?;
        let input = self.library.open(whole.audio(), whole.track.bytes).await?;
        let converted = convert(&permit, &input, range_ms.clone()).await?;
        let length_us = u64::try_from(converted.length.as_micros()).unwrap_or(u64::MAX);
        let track =
            Track { levels: Levels { length_us, end_us: length_us, ..whole.track.levels }, ..whole.track.clone() };
        Ok(Trim { range_ms, clip: permit.store_clip(converted.file, track).await? })
    }

    /// Makes a file the episode's audio, without a trim or chapters. If there is no episode, it creates one for a
    /// broadcast at `aired_ms`. Returns a warning, or an empty text.
    pub fn replace(
        self,
        file: File,
        permit: WorkPermit,
        aired_ms: Range<u64>,
    ) -> BoxFuture<'static, Result<String, LibraryError>> {
        Box::pin(async move {
            let (key, length) = (self.new_key(&self.catalog()), length_max(file.metadata()?.len()));
            let (untrimmed, format, damage) =
                store_episode_audio(&permit, file, length, (&self.mount, &self.show), &key).await?;
            let build = |catalog: &Catalog, write: LibraryWrite, now_ms: u64| {
                let (key, old) = self.episode(catalog).map_or((key, None), |(key, old)| (key, Some(old)));
                let first = || Episode { aired_ms: aired_ms.clone(), available_ms: now_ms, ..Episode::default() };
                let new = Episode {
                    source: EpisodeSource::Replacement,
                    format,
                    untrimmed: untrimmed.clone(),
                    untrimmed_chapters: Vec::new(),
                    trim: None,
                    ..old.map_or_else(first, Episode::clone)
                };
                Ok(write.episode(key, old, Some(&new), now_ms + UNDO_MS))
            };
            self.write(build).await?;
            let is_withdrawn = self.episode(&self.catalog()).is_some_and(|(_, episode)| episode.is_withdrawn);
            Ok(warnings(&damage, is_withdrawn.then(|| "the episode stays withdrawn until you restore it".into())))
        })
    }

    /// Checks that the show has room for this broadcast's upload.
    ///
    /// # Errors
    /// The show has too many uploads.
    pub fn check_room(&self, catalog: &Catalog) -> Result<(), InvalidValue> {
        let uploads = catalog.uploads(&self.mount, self.show.id);
        if uploads.iter().filter(|(key, _)| key.regular_start != self.regular_start).count() >= Self::UPLOADS_MAX {
            return Err(invalid!("a show can have at most {} uploaded files; remove one first", Self::UPLOADS_MAX));
        }
        Ok(())
    }

    /// Stores the file that plays during the broadcast, which lasts `airtime_ms`. Returns a warning, or an empty text.
    pub fn upload(
        self,
        file: File,
        permit: WorkPermit,
        name: String,
        airtime_ms: u64,
    ) -> BoxFuture<'static, Result<String, LibraryError>> {
        Box::pin(async move {
            let (mut track, damage) = permit.measure(&file, &self.mount, &name).await?;
            if track.tags.title.is_empty() {
                track.tags = tags_of(&self.show);
            }
            let clip = permit.store_clip(file, track).await?;
            self.set_upload(Some(&clip)).await?;
            let (length, airtime) = (show_ms(clip.length_ms()), show_ms(airtime_ms));
            let effect = if clip.length_ms() > airtime_ms { "its end will be cut off" } else { "it will end early" };
            let misfit = (clip.length_ms().abs_diff(airtime_ms) > LENGTH_TOLERANCE_MS)
                .then(|| format!("the file lasts {length} and the broadcast {airtime}, so {effect}"));
            Ok(warnings(&damage, misfit))
        })
    }

    /// Deletes the file that was uploaded for the broadcast, if there is one.
    pub fn delete_upload(&self) -> BoxFuture<'_, Result<(), LibraryError>> {
        Box::pin(self.set_upload(None))
    }

    async fn set_upload(&self, new: Option<&Clip>) -> Result<(), LibraryError> {
        let build = |catalog: &Catalog, write: LibraryWrite, now_ms: u64| {
            new.map(|_| self.check_room(catalog)).transpose()?;
            let old = catalog.upload(&self.mount, self.show.id, self.regular_start);
            let key = old.map_or_else(|| self.new_key(catalog), |(key, _)| key);
            Ok(write.upload(key, old.map(|(_, clip)| Arc::as_ref(clip)), new, now_ms + UNDO_MS))
        };
        self.write(build).await
    }
}
