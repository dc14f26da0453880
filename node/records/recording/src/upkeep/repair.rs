//! Copies the frames that this node should have but lacks, and deletes its surplus copies.
//!
//! A day is examined only if its files or the responsible nodes have changed since it was last found in order.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    time::{Duration, Instant},
};

use autoradio_machine::{MountName, NodeId};
use autoradio_placement::{ClusterView, eligibility::is_alive};
use autoradio_proto::peer::recording_request::What;

use super::rounds::{ROUND, next_round};
use crate::{
    block::Contents,
    error::RecordingError,
    file_name::{Day, FileInfo, day_of},
    notice::Notice,
    read::{Cursor, files_on},
    rules::{
        copies::{EarlierNode, Holder, StoredFile, is_needed_here, missing, nodes_before, replacements},
        retention::{Retentions, Settings},
    },
    shared::{PeerState, Shared},
};

/// The copies of an unreachable node are replaced after this time. A restart or a quick reboot takes less.
const ABSENCE_MS: u64 = 60_000;
/// Frames that ended more recently are not copied, because this node's recorder may be about to write them.
const SETTLE_MS: u64 = 5_000;
/// All days are examined again after this time, in case a wrong clock or a failure misled an earlier round.
const REVIEW_INTERVAL: Duration = Duration::from_secs(6 * 3_600);
/// A day whose repair failed is retried after this time, or as soon as its files change.
const RETRY_DELAY: Duration = Duration::from_secs(15);
/// Failures are shown only if they last this long, because every node's death causes some.
const FAILURE_SHOWN_AFTER: Duration = Duration::from_secs(60);

/// The inputs that decide what this node must hold of one mount and day.
#[derive(Clone, Debug, Hash)]
struct Job {
    mount: MountName,
    day: Day,
    earlier: Vec<EarlierNode>,
    /// The reachable nodes with files on this day or an adjacent day, and the digests of those days.
    holders: Vec<(NodeId, [Option<u64>; 3])>,
    retention: Retentions,
    can_write: bool,
    /// Whether archived files of this day may be needed on the nodes for rewind.
    is_in_rewind: bool,
}

/// The outcome of a day's last examination.
struct Outcome {
    fingerprint: u64,
    valid_until: Instant,
    /// Since when the repair has been failing, and the last error.
    failure: Option<(Instant, String)>,
}

pub(super) async fn run(shared: &Shared) {
    if let Err(error) = shared.on_disk(|store| store.clear_incoming()).await {
        tracing::warn!(%error, "cannot delete partial copies of recordings");
    }
    let (mut outcomes, mut notice) = (BTreeMap::<(MountName, Day), Outcome>::new(), Notice::default());
    loop {
        next_round(shared).await;
        let (deadline, mut before) = (Instant::now() + ROUND, std::mem::take(&mut outcomes));
        for job in jobs(shared) {
            let (key, fingerprint) = ((job.mount.clone(), job.day), job.fingerprint());
            let mut outcome = before.remove(&key);
            let is_valid = |it: &Outcome| it.fingerprint == fingerprint && Instant::now() < it.valid_until;
            if Instant::now() < deadline && !outcome.as_ref().is_some_and(is_valid) {
                let failing_since = outcome.and_then(|it| it.failure).map_or_else(Instant::now, |(since, _)| since);
                let (valid_for, failure) = match job.repair(shared, deadline).await {
                    Ok(is_complete) => (if is_complete { REVIEW_INTERVAL } else { Duration::ZERO }, None),
                    Err(error) => (RETRY_DELAY, Some((failing_since, error.to_string()))),
                };
                outcome = Some(Outcome { fingerprint, valid_until: Instant::now() + valid_for, failure });
            }
            outcomes.extend(outcome.map(|outcome| (key, outcome)));
        }
        let text = outcomes.iter().find_map(|((mount, _), outcome)| {
            let (_, reason) = outcome.failure.as_ref().filter(|(since, _)| since.elapsed() >= FAILURE_SHOWN_AFTER)?;
            Some(format!("cannot update this node's copy of the recordings of {mount}: {reason}"))
        });
        notice.set(&shared.ctx.problems, text);
    }
}

fn earlier_nodes(view: &ClusterView, peers: &BTreeMap<NodeId, PeerState>, mount: &MountName) -> Vec<EarlierNode> {
    let is_present = |node: &NodeId| view.loads.get(node).is_some_and(|report| report.age_ms < ABSENCE_MS);
    // A poll also fails when a node has just died. That node keeps its role until it has been absent for long enough.
    let will_copy = |node| !is_alive(view, node) || peers.get(&node).is_none_or(|peer| peer.can_record);
    let nodes = nodes_before(mount, view.catalog.members.keys().copied().filter(is_present), view.me);
    nodes.into_iter().map(|node| EarlierNode { node, will_copy: will_copy(node) }).collect()
}

/// The days on which this node has or may need files, newest first.
fn jobs(shared: &Shared) -> Vec<Job> {
    let (view, peers, own, now_ms) = (shared.ctx.view.now(), shared.peers(), shared.own_summary(), shared.now_ms());
    let can_write = shared.health.with(|health| health.can_record());
    let recorded = Settings::of_recorded(&view.catalog);
    let known = own.keys().chain(recorded.keys()).chain(peers.values().flat_map(|peer| peer.mounts.keys()));
    let mut jobs = Vec::new();
    for mount in known.collect::<BTreeSet<_>>() {
        let earlier = earlier_nodes(&view, &peers, mount);
        if !own.contains_key(mount) && !is_needed_here(&FileInfo::default(), &earlier, &[]) {
            continue;
        }
        let own_days = own.get(mount).into_iter().flatten().map(|(day, files)| (*day, files.digest)).collect();
        let reachable = peers.iter().filter(|(node, _)| is_alive(&view, **node));
        let mut nodes: Vec<_> = reachable.filter_map(|(node, peer)| Some((*node, peer.mounts.get(mount)?))).collect();
        nodes.push((view.me, &own_days));
        let retention = shared.retention(mount);
        let rewind_s = retention.own.settings.rewind_s;
        let is_archived_for_rewind = rewind_s > 0 && view.settings.archive.is_some();
        let rewind_days =
            (day_of(now_ms.saturating_sub(rewind_s * 1_000))..=day_of(now_ms)).filter(|_| is_archived_for_rewind);
        let rewind_days: Vec<_> = rewind_days.collect();
        for day in nodes.iter().flat_map(|(_, days)| days.keys()).chain(&rewind_days).copied().collect::<BTreeSet<_>>()
        {
            let around = [day.saturating_sub(1), day, day.saturating_add(1)];
            let holders = nodes.iter().map(|(node, days)| (*node, around.map(|day| days.get(&day).copied())));
            let holders = holders.filter(|(node, digests)| *node == view.me || *digests != [None; 3]).collect();
            let (mount, earlier, is_in_rewind) = (mount.clone(), earlier.clone(), rewind_days.contains(&day));
            jobs.push(Job { mount, day, earlier, holders, retention: retention.clone(), can_write, is_in_rewind });
        }
    }
    jobs.sort_by_key(|job| Reverse(job.day));
    jobs
}

impl Job {
    fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }

    async fn files_on(&self, shared: &Shared, holder: Holder) -> Result<Vec<StoredFile>, RecordingError> {
        files_on(shared, holder, &self.mount, self.day.saturating_sub(1)..=self.day.saturating_add(1)).await
    }

    /// Returns false if work remains.
    async fn repair(&self, shared: &Shared, deadline: Instant) -> Result<bool, RecordingError> {
        let local = Holder::Node(shared.me());
        let own: Vec<_> = self.files_on(shared, local).await?.into_iter().map(|stored| stored.file).collect();
        let (mut others, mut result) = (Vec::new(), Ok(true));
        for holder in self.holders.iter().map(|(node, _)| Holder::Node(*node)).filter(|holder| *holder != local) {
            // One failing node must not prevent copying from the others.
            match self.files_on(shared, holder).await {
                Ok(files) => others.extend(files),
                Err(error) => result = Err(error),
            }
        }
        for file in own.iter().filter(|file| file.day() == self.day && !file.is_open) {
            let Some(copies) = replacements(file, &self.earlier, &others) else { continue };
            if Instant::now() > deadline {
                return Ok(false);
            }
            self.delete_surplus(shared, *file, &copies).await?;
        }
        let is_complete = !self.can_write || self.fill(shared, own, others, deadline).await?;
        result.map(|_| is_complete)
    }

    async fn delete_surplus(
        &self,
        shared: &Shared,
        file: FileInfo,
        copies: &[StoredFile],
    ) -> Result<(), RecordingError> {
        for copy in copies {
            if let Holder::Node(node) = copy.holder {
                shared.call(node, self.mount.as_str(), What::Verify(copy.file.to_string())).await?;
            }
        }
        let mount = self.mount.clone();
        shared.on_disk(move |store| store.delete(&mount, &file)).await
    }

    /// Copies the frames that this node needs. Returns false if work remains.
    async fn fill(
        &self,
        shared: &Shared,
        mut own: Vec<FileInfo>,
        mut others: Vec<StoredFile>,
        deadline: Instant,
    ) -> Result<bool, RecordingError> {
        let now_ms = shared.now_ms();
        let is_wanted = |file: &FileInfo, own: &[FileInfo], all: &[StoredFile]| {
            file.day() == self.day
                && self.retention.expiry_ms(file) > now_ms
                && !missing(file, own).is_empty()
                && is_needed_here(file, &self.earlier, all)
        };
        let (mut archived, mut result) = (Vec::new(), Ok(true));
        let lacks_finished = || others.iter().any(|it| !it.file.is_open && is_wanted(&it.file, &own, &others));
        if !shared.health.with(|health| health.has_archive_failure) && (self.is_in_rewind || lacks_finished()) {
            // If the archive fails, copy as if it were empty. The archiver reports the failure.
            let listed = self.files_on(shared, Holder::Archive).await;
            result = Ok(listed.is_ok() || !self.is_in_rewind);
            for stored in listed.into_iter().flatten() {
                match self.retention.of(stored.file.mount_id).settings.can_rewind_to(stored.file.end_ms, now_ms) {
                    true => others.push(stored),
                    false => archived.push(stored.file),
                }
            }
        }
        let newest = own.iter().map(FileInfo::last).max();
        for stored in &others {
            let file = stored.file;
            if !is_wanted(&file, &own, &others) {
                continue;
            }
            for (first_seq, last_seq) in missing(&file, own.iter().chain(&archived)) {
                let range = FileInfo { first_seq, last_seq, ..file };
                let is_at_live_edge = Some(range.last()) > newest;
                if is_at_live_edge && file.is_open {
                    continue;
                }
                if (is_at_live_edge && file.end_ms.abs_diff(now_ms) < SETTLE_MS) || Instant::now() > deadline {
                    result = result.map(|_| false);
                    continue;
                }
                match self.copy(shared, *stored, (first_seq, last_seq)).await {
                    Ok(()) => own.push(range),
                    Err(error) => result = Err(error),
                }
            }
        }
        result
    }

    async fn copy(&self, shared: &Shared, stored: StoredFile, range: (u64, u64)) -> Result<(), RecordingError> {
        let (mut cursor, mut copied) = (Cursor::new(self.mount.clone(), vec![stored], range, 0), None::<Contents>);
        while let Some(contents) = cursor.next(shared).await? {
            match &mut copied {
                Some(copied) => copied.blocks.extend(contents.blocks),
                None => copied = Some(contents),
            }
        }
        let Some(contents) = copied.filter(|_| shared.health.with(|health| health.can_record())) else { return Ok(()) };
        shared.ctx.metrics.copied_bytes.inc_by(shared.on_disk(move |store| store.put(&contents)).await?);
        Ok(())
    }
}
