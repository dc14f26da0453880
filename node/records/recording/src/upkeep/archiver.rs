//! Moves finished files to the archive. The files on disk are the queue, so an outage or a restart loses nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
    time::{Duration, Instant},
};

use autoradio_machine::MountName;
use autoradio_placement::{eligibility::is_alive, settings::ArchiveSettings};

use super::rounds::{ROUND, next_round};
use crate::{
    archive::ArchivedRecordings,
    error::RecordingError,
    file_name::{Day, FileInfo, days_around},
    format::Records,
    notice::Notice,
    read::files_on,
    rules::copies::{Holder, missing, nodes_before},
    shared::Shared,
};

/// The longest wait before a day with unchanged files is examined again. Providers charge for each listing.
const RECHECK_DELAY_MAX: Duration = Duration::from_secs(600);
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// When a day's files are examined next, unless their digest changes earlier.
#[derive(Clone, Copy)]
struct Schedule {
    digest: u64,
    delay: Duration,
    at: Instant,
}

/// The conditions under which a round began. A round can take hours if many files are queued, so it ends early when
/// they change.
#[derive(Default)]
struct Conditions {
    settings: Option<ArchiveSettings>,
    /// Whether the archive failed in the previous round. The first moved file then ends the round, which clears the
    /// problem in the status and stops other nodes from uploading their copies too.
    has_failed: bool,
}

impl Conditions {
    /// Whether the archive of this round is still the one that the cluster reads.
    fn is_archive_current(&self, shared: &Shared) -> bool {
        shared.ctx.raft.settings().archive == self.settings
    }
}

pub(super) async fn run(shared: &Shared) {
    let (mut schedules, mut notice, mut conditions) = (BTreeMap::new(), Notice::default(), Conditions::default());
    loop {
        next_round(shared).await;
        let settings = shared.ctx.raft.settings().archive.clone();
        if conditions.settings != settings {
            (conditions.settings, schedules) = (settings, BTreeMap::new());
        }
        let failure = round(shared, &conditions, &mut schedules).await.err();
        conditions.has_failed = matches!(failure, Some(RecordingError::Archive(_)));
        shared.health.with(|health| health.has_archive_failure = failure.is_some());
        let text = |error| format!("cannot move recordings to the archive, so they stay on this node for now: {error}");
        notice.set(&shared.ctx.problems, failure.as_ref().map(text));
        if failure.is_some() {
            shared.ctx.metrics.archive_errors.inc();
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

async fn round(
    shared: &Shared,
    conditions: &Conditions,
    schedules: &mut BTreeMap<(MountName, Day), Schedule>,
) -> Result<(), RecordingError> {
    let summary = shared.own_summary();
    schedules.retain(|(mount, day), _| summary.get(mount).is_some_and(|days| days.contains_key(day)));
    if summary.is_empty() {
        return Ok(());
    }
    let Some(archive) = ArchivedRecordings::open(shared).await? else { return Ok(()) };
    let mut result = Ok(());
    for (mount, days) in summary.iter() {
        for (day, files) in days.iter().filter(|(_, files)| !files.oldest.is_empty()) {
            let key = (mount.clone(), *day);
            let known = schedules.get(&key).copied().filter(|known| known.digest == files.digest);
            if known.is_some_and(|known| Instant::now() < known.at) {
                continue;
            }
            let (archived, checked) = (Vec::new(), BTreeMap::new());
            let mover = Mover { shared, conditions, archive: &archive, mount, archived, checked };
            match mover.move_day(*day).await {
                Err(error @ RecordingError::Archive(_)) => return Err(error),
                // A local error concerns only these files.
                Err(error) => result = Err(error),
                Ok(ControlFlow::Break(())) => return result,
                Ok(ControlFlow::Continue(())) => {
                    let delay = known.map_or(ROUND, |known| (known.delay * 2).min(RECHECK_DELAY_MAX));
                    schedules.insert(key, Schedule { digest: files.digest, delay, at: Instant::now() + delay });
                }
            }
        }
    }
    result
}

/// Moves the files of one mount and day.
struct Mover<'a> {
    shared: &'a Shared,
    conditions: &'a Conditions,
    archive: &'a ArchivedRecordings,
    mount: &'a MountName,
    archived: Vec<FileInfo>,
    /// Whether each object that was read back is intact.
    checked: BTreeMap<FileInfo, bool>,
}

impl Mover<'_> {
    /// Returns `Break` if the round must end.
    async fn move_day(mut self, day: Day) -> Result<ControlFlow<()>, RecordingError> {
        let (shared, mount) = (self.shared, self.mount.clone());
        let (retention, now_ms) = (shared.retention(self.mount), shared.now_ms());
        let mut files = shared.on_disk(move |store| store.finished(&mount, day)).await?;
        files.retain(|file| !file.is_for_rewind && retention.expiry_ms(file) > now_ms);
        let days: BTreeSet<_> = files.iter().flat_map(|file| days_around(file.start_ms, file.end_ms)).collect();
        let Some((first, last)) = days.first().copied().zip(days.last().copied()) else {
            return Ok(ControlFlow::Continue(()));
        };
        // List the nodes first. A file that one of them moves meanwhile is then seen twice instead of not at all.
        let elsewhere = self.files_that_others_upload(first, last).await;
        self.archived = self.archive.files(self.mount, first..=last).await?;
        let mut result = Ok(ControlFlow::Continue(()));
        for file in files {
            if !self.conditions.is_archive_current(shared) {
                return Ok(ControlFlow::Break(()));
            }
            let is_unarchived = !missing(&file, &self.archived).is_empty();
            let is_in_rewind = retention.of(file.mount_id).settings.can_rewind_to(file.end_ms, now_ms);
            let is_left_to_others = is_unarchived && missing(&file, self.archived.iter().chain(&elsewhere)).is_empty();
            if is_left_to_others || (is_in_rewind && !is_unarchived) {
                continue;
            }
            match self.move_file(file, is_unarchived, is_in_rewind).await {
                Err(error @ RecordingError::Archive(_)) => return Err(error),
                Err(error) => result = result.and(Err(error)),
                Ok(()) if self.conditions.has_failed => return Ok(ControlFlow::Break(())),
                Ok(()) => {}
            }
        }
        result
    }

    /// The files on the nodes that come earlier in the mount's order and can reach the archive. If such a node does not
    /// respond, this node uploads its own copy.
    async fn files_that_others_upload(&self, first: Day, last: Day) -> Vec<FileInfo> {
        let (view, peers) = (self.shared.ctx.view.now(), self.shared.peers());
        let able = peers
            .iter()
            .filter(|(node, peer)| peer.can_archive && peer.mounts.contains_key(self.mount) && is_alive(&view, **node));
        let earlier = nodes_before(self.mount, able.map(|(node, _)| *node), view.me);
        let mut files = Vec::new();
        for node in earlier {
            let listed = files_on(self.shared, Holder::Node(node), self.mount, first..=last).await;
            files.extend(listed.into_iter().flatten().map(|stored| stored.file).filter(|file| !file.is_for_rewind));
        }
        files
    }

    async fn move_file(
        &mut self,
        file: FileInfo,
        is_unarchived: bool,
        is_in_rewind: bool,
    ) -> Result<(), RecordingError> {
        if is_unarchived {
            self.upload(file).await?;
        }
        if is_in_rewind {
            return Ok(());
        }
        if !self.is_safely_archived(&file).await? {
            self.upload(file).await?;
            if !self.is_safely_archived(&file).await? {
                return Err(RecordingError::Archive("the archive returns other data than was uploaded".into()));
            }
        }
        if !self.conditions.is_archive_current(self.shared) {
            return Ok(());
        }
        let mount = self.mount.clone();
        self.shared.on_disk(move |store| store.delete(&mount, &file)).await
    }

    async fn upload(&mut self, file: FileInfo) -> Result<(), RecordingError> {
        let mount = self.mount.clone();
        let data = self.shared.on_disk(move |store| store.verify(&mount, &file)).await?;
        self.archive.put(self.mount, &file, data).await?;
        self.shared.ctx.metrics.archived_bytes.inc_by(file.bytes);
        self.checked.remove(&file);
        self.archived.push(file);
        Ok(())
    }

    /// Reads back the objects that hold the file's frames, and returns whether the intact ones hold all of them.
    async fn is_safely_archived(&mut self, file: &FileInfo) -> Result<bool, RecordingError> {
        let objects: Vec<_> = self.archived.iter().filter(|object| object.shares_frames_with(file)).copied().collect();
        let mut intact = Vec::new();
        for object in objects {
            let is_intact = match self.checked.get(&object).copied() {
                Some(is_intact) => is_intact,
                None => {
                    let data = self.archive.get(self.mount, &object).await?;
                    self.shared
                        .on_disk(move |_| Ok::<_, RecordingError>(Records::verified(&data, &object).is_ok()))
                        .await?
                }
            };
            self.checked.insert(object, is_intact);
            intact.extend(is_intact.then_some(object));
        }
        Ok(missing(file, &intact).is_empty())
    }
}
