//! Copies the data that this node should have but lacks, deletes its surplus copies, and counts the copies of the rest.
//!
//! A day is examined only if its files or the responsible nodes have changed since it was last found in order.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use autoradio_machine::NodeId;
use autoradio_placement::{nodes::eligibility::is_alive, status::data_copies::FILE_COPIES};
use autoradio_proto::peer::recording_request::What;
use autoradio_text::size;

use super::ROUND;
use crate::{
    DataError, Extent, File, Files, Kind, Notice, Policy,
    data::leaving_nodes,
    files::Count,
    layout::{Day, Group, around, day_of},
    rules::{
        copies::{EarlierNode, Holder, Stored, is_covered, is_needed_here, missing, nodes_before, replacements},
        holdings::Holdings,
    },
};

/// The copies of an unreachable node are replaced after this time. A restart or a quick reboot takes less.
const ABSENCE_MS: u64 = 60_000;
/// Newer data is neither copied nor counted, because the writers of open files may be about to store it.
const SETTLE_MS: u64 = 5_000;
/// All days are examined again after this time, in case a wrong clock or a failure misled an earlier round.
const REVIEW_INTERVAL: Duration = Duration::from_secs(6 * 3_600);
/// A day whose repair failed is retried after this time, or as soon as its files change.
const RETRY_DELAY: Duration = Duration::from_secs(15);
/// Failures and missing copies are shown as problems only if they last this long, because every node's death causes some.
const SHOWN_AFTER: Duration = Duration::from_secs(60);

/// The inputs that decide what this node must hold of one group and day.
#[derive(Hash)]
struct Job<P> {
    group: Group,
    day: Day,
    earlier: Vec<EarlierNode>,
    /// The reachable nodes with files on this day or an adjacent day, and the digests of those days.
    holders: Vec<(NodeId, Vec<Option<u64>>)>,
    policy: P,
    can_write: bool,
    /// Whether archived files of this day may be needed on the nodes.
    is_local: bool,
}

/// The outcome of a day's last examination.
struct Outcome {
    fingerprint: u64,
    valid_until: Instant,
    /// Since when the repair has been failing, and the last error.
    failure: Option<(Instant, String)>,
    holdings: Option<Holdings>,
}

type Outcomes = BTreeMap<(Group, Day), Outcome>;

pub(super) async fn run<K: Kind>(files: &Files<K>) {
    if let Err(error) = files.on_disk(|folder| folder.clear_incoming()).await {
        tracing::warn!(%error, "cannot delete partial copies of {}", K::NAME);
    }
    let (mut outcomes, mut failure, mut shortage) = (Outcomes::new(), Notice::default(), Notice::default());
    let (mut deadline, mut short_since) = (Instant::now() + ROUND, None);
    loop {
        // A round that ran out of time continues at once.
        if Instant::now() < deadline {
            files.next_round().await;
        }
        deadline = Instant::now() + ROUND;
        outcomes = round(files, outcomes, deadline).await;
        let text = outcomes.iter().find_map(|((group, _), outcome)| {
            let (_, reason) = outcome.failure.as_ref().filter(|(since, _)| since.elapsed() >= SHOWN_AFTER)?;
            Some(format!("cannot update this node's copy of the {} of {group}: {reason}", K::NAME))
        });
        failure.set(&files.ctx.problems, text);
        let has_peers = files.ctx.raft.with_catalog(|catalog| catalog.members.len() > 1);
        let sole_bytes = files.copies().map(|it| it.sole_bytes).filter(|bytes| *bytes > 0 && has_peers);
        short_since = sole_bytes.map(|_| short_since.unwrap_or_else(Instant::now));
        let is_lasting = short_since.is_some_and(|since: Instant| since.elapsed() >= SHOWN_AFTER);
        let text = sole_bytes.filter(|_| is_lasting && has_old_sole_data(files));
        let fix = "keep this node until the other nodes have copied them, and check that they are up and have room";
        let text = text.map(|bytes| format!("{} of {} have no second copy; {fix}", size::show(bytes), K::NAME));
        shortage.set(&files.ctx.problems, text);
    }
}

/// During a long upload, some files always wait for their second copy, but each of them only briefly.
fn has_old_sole_data<K: Kind>(files: &Files<K>) -> bool {
    let (view, holdings) = (files.ctx.view.now(), files.count.with(|count| count.holdings.clone()));
    let oldest_ms = holdings.oldest_sole_ms(|node| view.catalog.members.contains_key(&node) && is_alive(&view, node));
    oldest_ms.is_some_and(|ms| Duration::from_millis(files.now_ms().abs_diff(ms)) >= SHOWN_AFTER)
}

async fn round<K: Kind>(files: &Files<K>, mut before: Outcomes, deadline: Instant) -> Outcomes {
    let (mut outcomes, has_summary, own) = (Outcomes::new(), files.has_summary(), files.summary());
    let is_surveyed = files.has_surveyed_all();
    for job in jobs(files) {
        let (key, fingerprint) = ((job.group.clone(), job.day), job.fingerprint());
        let mut outcome = before.remove(&key);
        let is_valid = |it: &Outcome| it.fingerprint == fingerprint && Instant::now() < it.valid_until;
        if Instant::now() < deadline && !outcome.as_ref().is_some_and(is_valid) {
            let (failure, mut holdings) = outcome.map_or((None, None), |it| (it.failure, it.holdings));
            let (valid_for, failure) = match job.repair(files, deadline, &mut holdings).await {
                Ok(is_complete) => (if is_complete { REVIEW_INTERVAL } else { Duration::ZERO }, None),
                Err(error) => (RETRY_DELAY, Some((failure.map_or_else(Instant::now, |it| it.0), error.to_string()))),
            };
            outcome = Some(Outcome { fingerprint, valid_until: Instant::now() + valid_for, failure, holdings });
        }
        outcomes.extend(outcome.map(|outcome| (key, outcome)));
    }
    let (mut total, mut is_complete) = (Holdings::default(), has_summary && is_surveyed);
    for (group, days) in own.iter() {
        for day in days.keys() {
            match outcomes.get(&(group.clone(), *day)).and_then(|outcome| outcome.holdings.as_ref()) {
                Some(holdings) => total.add(holdings),
                None => is_complete = false,
            }
        }
    }
    files.count.with(|count| *count = Count { holdings: Arc::new(total), is_complete });
    outcomes
}

/// The days on which this node has or may need files, newest first.
fn jobs<K: Kind>(files: &Files<K>) -> Vec<Job<K::Policy>> {
    let (view, peers, own, now_ms) = (files.ctx.view.now(), files.peers(), files.summary(), files.now_ms());
    let leaving = leaving_nodes(&files.ctx.raft);
    let can_write = files.health.with(|health| health.can_store()) && !leaving.contains(&view.me);
    let is_present =
        |node: &NodeId| !leaving.contains(node) && view.loads.get(node).is_some_and(|it| it.age_ms < ABSENCE_MS);
    // A poll also fails when a node has just died. That node keeps its role until it has been absent for long enough.
    // A node that is leaving cannot wait for that.
    let will_copy = |node| {
        if is_alive(&view, node) { peers.get(&node).is_none_or(|peer| peer.can_store) } else { leaving.is_empty() }
    };
    let mut jobs = Vec::new();
    for group in &files.groups() {
        let mut earlier = nodes_before(group, view.catalog.members.keys().copied().filter(is_present), view.me);
        earlier.retain(|_| !leaving.contains(&view.me));
        let earlier: Vec<_> =
            earlier.into_iter().map(|node| EarlierNode { node, will_copy: will_copy(node) }).collect();
        if !own.contains_key(group) && earlier.iter().filter(|it| it.will_copy).count() >= FILE_COPIES {
            continue;
        }
        let own_days = own.get(group).into_iter().flatten().map(|(day, files)| (*day, files.digest)).collect();
        let reachable = peers.iter().filter(|(node, _)| is_alive(&view, **node));
        let mut nodes: Vec<_> = reachable.filter_map(|(node, peer)| Some((*node, peer.groups.get(group)?))).collect();
        nodes.push((view.me, &own_days));
        let policy = K::policy(files, group);
        let has_local = policy.local_ms() > 0 && view.settings.archive.is_some();
        let local_days = day_of(now_ms.saturating_sub(policy.local_ms()))..=day_of(now_ms);
        let local_days: Vec<_> = local_days.filter(|_| has_local).collect();
        for day in nodes.iter().flat_map(|(_, days)| days.keys()).chain(&local_days).copied().collect::<BTreeSet<_>>() {
            let digests =
                |days: &BTreeMap<Day, u64>| around(day).map(|day| days.get(&day).copied()).collect::<Vec<_>>();
            let holders = nodes.iter().map(|(node, days)| (*node, digests(days)));
            let holders = holders.filter(|(node, days)| *node == view.me || days.iter().any(Option::is_some)).collect();
            let (group, earlier, is_local) = (group.clone(), earlier.clone(), local_days.contains(&day));
            jobs.push(Job { group, day, earlier, holders, policy: policy.clone(), can_write, is_local });
        }
    }
    jobs.sort_by_key(|job| Reverse(job.day));
    jobs
}

impl<P: Hash> Job<P> {
    fn fingerprint(&self) -> u64 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        hasher.finish()
    }

    /// Returns false if work remains.
    async fn repair<K: Kind<Policy = P>>(
        &self,
        files: &Files<K>,
        deadline: Instant,
        holdings: &mut Option<Holdings>,
    ) -> Result<bool, DataError>
    where
        P: Policy<K::File>,
    {
        let (group, local) = (&self.group, Holder::Node(files.me()));
        let own: Vec<_> = files.list(local, group, around(self.day)).await?.into_iter().map(|it| it.file).collect();
        let (mut others, mut result) = (Vec::new(), Ok(true));
        for holder in self.holders.iter().map(|(node, _)| Holder::Node(*node)).filter(|holder| *holder != local) {
            // One failing node must not prevent copying from the others.
            match files.list(holder, group, around(self.day)).await {
                Ok(listed) => others.extend(listed),
                Err(error) => result = Err(error),
            }
        }
        let now_ms = files.now_ms();
        let (young, settled): (Vec<K::File>, Vec<K::File>) = own
            .iter()
            .filter(|file| file.day() == self.day)
            .partition(|file| file.is_open() && file.time_ms().0.abs_diff(now_ms) < SETTLE_MS);
        *holdings = Some(files.holdings(group, &self.policy, &settled, &others).await);
        for file in settled.iter().filter(|file| !file.is_open() && !files.keeps_surplus.load(Ordering::Relaxed)) {
            let Some(copies) = replacements(file.extent(), &self.earlier, &others) else { continue };
            if Instant::now() > deadline {
                return Ok(false);
            }
            for copy in copies {
                if let Holder::Node(node) = copy.holder {
                    files.call(node, group.as_str(), What::Verify(copy.file.to_string())).await?;
                }
            }
            let (group, file) = (group.clone(), *file);
            files.on_disk(move |folder| folder.delete(&group, &file)).await?;
        }
        let is_filled = !self.can_write || self.fill(files, &own, others, deadline).await?;
        result.map(|_| is_filled && young.is_empty())
    }

    /// Copies the data that this node needs. Returns false if work remains.
    async fn fill<K: Kind<Policy = P>>(
        &self,
        files: &Files<K>,
        own: &[K::File],
        mut others: Vec<Stored<K::File>>,
        deadline: Instant,
    ) -> Result<bool, DataError>
    where
        P: Policy<K::File>,
    {
        let (time, mut result) = (files.ctx.guard.time(), Ok(true));
        let is_wanted = |file: &K::File, all: &[Stored<K::File>]| {
            file.day() == self.day
                && self.policy.expiry_ms(file) > time.limits.trusted_ms
                && !is_covered(file.extent(), own)
                && is_needed_here(file.extent(), &self.earlier, all)
        };
        let mut held: Vec<_> = own.iter().map(File::extent).collect();
        let newest = held.iter().map(|extent| (extent.series, extent.last)).max();
        let lacks_finished = || others.iter().any(|it| !it.file.is_open() && is_wanted(&it.file, &others));
        if !files.health.with(|health| health.has_archive_failure) && (self.is_local || lacks_finished()) {
            // If the archive fails, copy as if it were empty. The archiver reports the failure.
            let listed = files.list(Holder::Archive, &self.group, around(self.day)).await;
            result = Ok(listed.is_ok() || !self.is_local);
            for stored in listed.into_iter().flatten() {
                match self.policy.stays_local(&stored.file, time.now_ms) {
                    true => others.push(stored),
                    false => held.push(stored.file.extent()),
                }
            }
        }
        for stored in &others {
            let file = stored.file;
            if !is_wanted(&file, &others) {
                continue;
            }
            for part in missing(file.extent(), held.iter().copied()) {
                let is_at_live_edge = Some((part.series, part.last)) > newest;
                if is_at_live_edge && file.is_open() {
                    continue;
                }
                if (is_at_live_edge && file.time_ms().1.abs_diff(time.now_ms) < SETTLE_MS) || Instant::now() > deadline
                {
                    result = result.map(|_| false);
                    continue;
                }
                match files.copy(&self.group, *stored, part).await {
                    Ok(()) => held.push(part),
                    Err(error) => result = Err(error),
                }
            }
        }
        result
    }
}

impl<K: Kind> Files<K> {
    /// Copies some units of another holder's file to this node, unless it cannot store them.
    pub async fn copy(&self, group: &Group, from: Stored<K::File>, part: Extent) -> Result<(), DataError> {
        for (file, data) in self.fetch(group, from, part).await? {
            if self.health.with(|health| health.can_store()) {
                self.put(group, file, data).await?;
            }
        }
        Ok(())
    }
}
