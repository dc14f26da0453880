//! Moves finished files to the archive. The files on disk are the queue, so an outage or a restart loses nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
    time::{Duration, Instant},
};

use autoradio_placement::{nodes::eligibility::is_alive, settings::ArchiveSettings};

use super::ROUND;
use crate::{
    Bucket, DataError, File, Files, Kind, Notice, ObjectFiles, Policy,
    layout::{Day, Group, day_of},
    rules::copies::{Holder, is_covered, nodes_before},
};

/// Another copy of a file's data starts less than this before or after it.
const MARGIN_MS: u64 = 3_600_000;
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
    fn is_archive_current<K: Kind>(&self, shared: &Files<K>) -> bool {
        shared.ctx.raft.settings().writable_archive() == self.settings.as_ref()
    }
}

pub(super) async fn run<K: Kind>(shared: &Files<K>) {
    let (mut schedules, mut notice, mut conditions) = (BTreeMap::new(), Notice::default(), Conditions::default());
    loop {
        shared.next_round().await;
        let settings = shared.ctx.raft.settings().writable_archive().cloned();
        if conditions.settings != settings {
            (conditions.settings, schedules) = (settings, BTreeMap::new());
        }
        let failure = round(shared, &conditions, &mut schedules).await.err();
        conditions.has_failed = matches!(failure, Some(DataError::Store(_)));
        shared.health.with(|health| health.has_archive_failure = failure.is_some());
        let text =
            |error| format!("cannot move {} to the archive, so they stay on this node for now: {error}", K::NAME);
        notice.set(&shared.ctx.problems, failure.as_ref().map(text));
        if failure.is_some() {
            shared.metrics.archive_errors.inc();
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

async fn round<K: Kind>(
    shared: &Files<K>,
    conditions: &Conditions,
    schedules: &mut BTreeMap<(Group, Day), Schedule>,
) -> Result<(), DataError> {
    let summary = shared.summary();
    schedules.retain(|(group, day), _| summary.get(group).is_some_and(|days| days.contains_key(day)));
    if summary.is_empty() {
        return Ok(());
    }
    let Some(archive) = shared.writable_archive().await? else { return Ok(()) };
    let mut result = Ok(());
    for (group, days) in summary.iter() {
        for (day, files) in days.iter().filter(|(_, files)| files.bytes > 0) {
            let key = (group.clone(), *day);
            let known = schedules.get(&key).copied().filter(|known| known.digest == files.digest);
            if known.is_some_and(|known| Instant::now() < known.at) {
                continue;
            }
            let (archived, checked) = (Vec::new(), BTreeMap::new());
            let mover = Mover { shared, conditions, archive: &archive, group, archived, checked };
            match mover.move_day(*day).await {
                Err(error @ DataError::Store(_)) => return Err(error),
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

/// Moves the files of one group and day.
struct Mover<'a, K: Kind> {
    shared: &'a Files<K>,
    conditions: &'a Conditions,
    archive: &'a Bucket,
    group: &'a Group,
    archived: Vec<K::File>,
    /// Whether each object that was checked is intact.
    checked: BTreeMap<K::File, bool>,
}

impl<'a, K: Kind> Mover<'a, K> {
    fn objects(&self) -> ObjectFiles<'a, K> {
        ObjectFiles::new(self.archive)
    }

    /// Returns `Break` if the round must end.
    async fn move_day(mut self, day: Day) -> Result<ControlFlow<()>, DataError> {
        let (shared, group) = (self.shared, self.group.clone());
        let (policy, time) = (K::policy(shared, self.group), shared.ctx.guard.time());
        let mut files = shared.on_disk(move |folder| folder.finished(&group, day)).await?;
        files.retain(|file| !file.is_temporary() && policy.expiry_ms(file) > time.limits.trusted_ms);
        let around =
            |(from_ms, until_ms): (u64, u64)| [from_ms.saturating_sub(MARGIN_MS), until_ms.saturating_add(MARGIN_MS)];
        let days: BTreeSet<_> = files.iter().map(File::time_ms).flat_map(around).map(day_of).collect();
        let Some((first, last)) = days.first().copied().zip(days.last().copied()) else {
            return Ok(ControlFlow::Continue(()));
        };
        // List the nodes first. A file that one of them moves meanwhile is then seen twice instead of not at all.
        let elsewhere = self.files_that_others_upload(first, last).await;
        self.archived = self.objects().files(self.group, first..=last).await?;
        let mut result = Ok(ControlFlow::Continue(()));
        for file in files {
            if !self.conditions.is_archive_current(shared) {
                return Ok(ControlFlow::Break(()));
            }
            let is_unarchived = !is_covered(file.extent(), &self.archived);
            let stays_local = policy.stays_local(&file, time.now_ms);
            let is_left_to_others = is_unarchived && is_covered(file.extent(), self.archived.iter().chain(&elsewhere));
            if is_left_to_others || (stays_local && !is_unarchived) {
                continue;
            }
            match self.move_file(file, is_unarchived, stays_local).await {
                Err(error @ DataError::Store(_)) => return Err(error),
                Err(error) => result = result.and(Err(error)),
                Ok(()) if self.conditions.has_failed => return Ok(ControlFlow::Break(())),
                Ok(()) => {}
            }
        }
        result
    }

    /// The files on the nodes that come earlier in the group's order and can reach the archive. If such a node does not
    /// respond, this node uploads its own copy.
    async fn files_that_others_upload(&self, first: Day, last: Day) -> Vec<K::File> {
        let (view, peers) = (self.shared.ctx.view.now(), self.shared.peers());
        let able = peers
            .iter()
            .filter(|(node, peer)| peer.can_archive && peer.groups.contains_key(self.group) && is_alive(&view, **node));
        let earlier = nodes_before(self.group, able.map(|(node, _)| *node), view.me);
        let mut files = Vec::new();
        for node in earlier {
            let listed = self.shared.list(Holder::Node(node), self.group, first..=last).await;
            files.extend(listed.into_iter().flatten().map(|stored| stored.file).filter(|file| !file.is_temporary()));
        }
        files
    }

    async fn move_file(&mut self, file: K::File, is_unarchived: bool, stays_local: bool) -> Result<(), DataError> {
        if is_unarchived {
            self.upload(file).await?;
        }
        if stays_local {
            return Ok(());
        }
        if !self.is_safely_archived(&file).await? {
            self.upload(file).await?;
        }
        if !self.conditions.is_archive_current(self.shared) {
            return Ok(());
        }
        let group = self.group.clone();
        self.shared.on_disk(move |folder| folder.delete(&group, &file)).await
    }

    async fn upload(&mut self, file: K::File) -> Result<(), DataError> {
        let group = self.group.clone();
        let data = self.shared.on_disk(move |folder| folder.verify(&group, &file)).await?;
        self.objects().put(self.group, &file, data).await?;
        self.shared.metrics.archived_bytes.inc_by(file.bytes());
        self.checked.insert(file, true);
        self.archived.push(file);
        Ok(())
    }

    /// Checks the objects that hold the file's data, and returns whether the intact ones hold all of it.
    async fn is_safely_archived(&mut self, file: &K::File) -> Result<bool, DataError> {
        let (extent, mut intact) = (file.extent(), Vec::new());
        let objects: Vec<_> = self.archived.iter().filter(|object| object.extent().overlaps(extent)).copied().collect();
        for object in objects {
            let is_intact = match self.checked.get(&object).copied() {
                Some(is_intact) => is_intact,
                None => self.is_intact(object).await?,
            };
            self.checked.insert(object, is_intact);
            intact.extend(is_intact.then_some(object));
        }
        Ok(is_covered(extent, &intact))
    }

    /// Providers charge for downloads, so an object is read only if its checksum proves nothing.
    async fn is_intact(&self, object: K::File) -> Result<bool, DataError> {
        let key = ObjectFiles::<K>::key(self.group, &object);
        if self.archive.explained(Box::pin(self.archive.client.has_valid_checksum(&key)).await)? {
            return Ok(true);
        }
        let data = self.objects().get(self.group, &object).await?;
        self.shared.on_disk(move |_| Ok::<_, DataError>(object.verify(&data).is_ok())).await
    }
}
