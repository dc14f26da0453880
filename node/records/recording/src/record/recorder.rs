//! The task that chooses which mounts this node records, and writes their new frames once a second.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_files::{
    DataError, Health, Notice,
    rules::{copies::nodes_before, deletion::Jump},
};
use autoradio_machine::{MountName, NodeId};
use autoradio_media::Position;
use autoradio_placement::{nodes::eligibility::is_alive, status::data_copies::FILE_COPIES};
use autoradio_runtime::aligned;
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::track::{Tick, Track};
use crate::{
    disk::recover,
    rules::retention::Settings,
    shared::{Misdated, Shared},
};

/// If all nodes that record a mount are killed, they lose this much audio at most, unless the mount log survives.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// A replaced node keeps recording for this long, until its successor has the mount log.
const HANDOFF_TIME: Duration = Duration::from_secs(15);
/// For this long after the start, members whose first load report has not arrived count as alive.
const FIRST_REPORT_TIMEOUT: Duration = Duration::from_secs(3);
/// When the node stops, its sources get this long to append their last frames.
const STOP_DELAY: Duration = Duration::from_millis(50);
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// The state of the thread that writes.
struct Writer {
    shared: Arc<Shared>,
    tracks: BTreeMap<MountName, Track>,
    /// Whether there may be files that an earlier process or a failed write left open.
    needs_recovery: bool,
    /// When the last write failed, and why.
    failure: Option<(Instant, String)>,
    /// The last jump of the clock that was handled.
    jump: Option<Jump>,
    /// For each mount, the first frame that may have been written since that jump, and the time of the writes.
    since_jump: BTreeMap<MountName, (Position, (u64, u64))>,
}

pub(crate) async fn run(shared: &Arc<Shared>, stop: CancellationToken) {
    let (tracks, since_jump, jump) = (BTreeMap::new(), BTreeMap::new(), shared.ctx.guard.time().jump);
    let mut writer = Writer { shared: shared.clone(), tracks, needs_recovery: true, failure: None, jump, since_jump };
    let (mut ticks, mut last_chosen, mut notice) =
        (aligned::interval(WRITE_INTERVAL), BTreeMap::new(), Notice::default());
    loop {
        let is_last = stop.run_until_cancelled(ticks.tick()).await.is_none();
        let mounts = choose(shared, &mut last_chosen);
        shared.logs.set_recorded(&mounts.keys().cloned().collect());
        // The frames stay in the mount logs until a node that has just started knows the cluster time.
        let has_time = is_last || shared.ctx.clock.is_settled();
        if has_time && (!mounts.is_empty() || !writer.tracks.is_empty() || writer.needs_recovery) {
            if is_last {
                sleep(STOP_DELAY).await;
            }
            let Some(returned) = write_on_thread(writer, mounts, is_last, &stop, &mut notice).await else { return };
            writer = returned;
        }
        if is_last {
            return;
        }
    }
}

/// Returns `None` if the thread panicked, or if the node stops while the disk hangs.
async fn write_on_thread(
    mut writer: Writer,
    mounts: BTreeMap<MountName, Settings>,
    is_last: bool,
    stop: &CancellationToken,
    notice: &mut Notice,
) -> Option<Writer> {
    let shared = writer.shared.clone();
    shared.health.with(|health| health.writing_since = Some(Instant::now()));
    let mut job = spawn_blocking(move || {
        writer.tick(&mounts, is_last);
        writer
    });
    let writer = loop {
        match timeout(Health::WRITE_STALL, &mut job).await {
            Ok(joined) => break joined.ok()?,
            Err(_) if stop.is_cancelled() => return None,
            Err(_) => {
                notice.set(&shared.ctx.problems, Some("cannot record: the disk does not respond; check it".into()))
            }
        }
    };
    shared.health.with(|health| (health.writing_since, health.has_write_failure) = (None, writer.failure.is_some()));
    let text = |(_, reason): &(Instant, String)| format!("cannot record: {reason}; check the disk of the data folder");
    notice.set(&shared.ctx.problems, writer.failure.as_ref().map(text));
    Some(writer)
}

/// The mounts for which this node is one of the first two nodes that can record, or was until a moment ago. The choice
/// ignores this node's own disk, so a failed write is retried.
///
/// An origin also records after a fork. A partition can end before it is noticed, and no other node then has the frames.
fn choose(shared: &Shared, last_chosen: &mut BTreeMap<MountName, Instant>) -> BTreeMap<MountName, Settings> {
    let (view, unable, catalog) = (shared.ctx.view.now(), shared.unable_nodes(), shared.ctx.raft.catalog());
    let is_starting = shared.started.elapsed() < FIRST_REPORT_TIMEOUT;
    let can_record = |node: &NodeId| {
        let is_up = is_alive(&view, *node) || (is_starting && !view.loads.contains_key(node));
        is_up && !unable.contains(node)
    };
    let mut mounts = Settings::of_recorded(&catalog);
    last_chosen.retain(|_, at| at.elapsed() < HANDOFF_TIME);
    mounts.retain(|mount, _| {
        let has_fork = || shared.logs.get(mount).is_some_and(|live| live.with_log(|log| log.has_fork_after(view.me)));
        if nodes_before(mount, catalog.members.keys().copied().filter(can_record), view.me).len() < FILE_COPIES
            || has_fork()
        {
            last_chosen.insert(mount.clone(), Instant::now());
        }
        last_chosen.contains_key(mount)
    });
    mounts
}

impl Writer {
    fn tick(&mut self, mounts: &BTreeMap<MountName, Settings>, is_last: bool) {
        if !is_last && self.failure.as_ref().is_some_and(|(at, _)| at.elapsed() < RETRY_DELAY) {
            return;
        }
        self.failure = self.write(mounts, is_last).err().map(|error| (Instant::now(), error.to_string()));
        let metrics = &self.shared.metrics;
        metrics.mounts.set(i64::try_from(self.tracks.len()).unwrap_or(i64::MAX));
        if self.failure.is_some() {
            metrics.write_errors.inc();
            self.needs_recovery = true;
        }
    }

    /// Ends the files at a jump of the clock. If the clock was wrong before, their times are corrected afterwards.
    fn follow(&mut self, jump: Option<Jump>) -> Result<(), DataError> {
        let previous = std::mem::replace(&mut self.jump, jump);
        let Some(jump) = jump.filter(|_| jump != previous) else { return Ok(()) };
        let finished: Vec<_> = self.tracks.values_mut().map(Track::finish).collect();
        let written = std::mem::take(&mut self.since_jump).into_iter();
        if jump.is_correction && jump.number == previous.map_or(0, |it| it.number) + 1 {
            let misdated = |(mount, (first, range_ms))| Misdated { mount, first, range_ms, correction_ms: jump.by_ms };
            self.shared.misdated.with(|queue| queue.extend(written.map(misdated)));
        }
        finished.into_iter().collect()
    }

    /// Continues after an error, so that one bad file or folder does not stop the other mounts. Returns the first
    /// error.
    fn write(&mut self, mounts: &BTreeMap<MountName, Settings>, is_last: bool) -> Result<(), DataError> {
        let time = self.shared.ctx.guard.time();
        let mut result = self.follow(time.jump);
        let shared = &self.shared;
        result = result.and(if std::mem::take(&mut self.needs_recovery) { recover(&shared.folder) } else { Ok(()) });
        shared.measure_room()?;
        let is_full = shared.health.with(|health| health.is_full);
        let (mut former, catalog) = (std::mem::take(&mut self.tracks), shared.ctx.raft.catalog());
        for (mount, settings) in mounts.iter().filter(|_| !is_full) {
            let mut track = former.remove(mount).unwrap_or_else(|| Track::new(shared.folder.clone(), mount.clone()));
            let now_us = shared.now_ms().saturating_mul(1_000);
            let tick = Tick { now_us, settings: *settings, mount_id: catalog.mount_id(mount), is_last };
            // The log of an earlier mount of this name must not be recorded under the new mount's id.
            let written = match shared.logs.get(mount).filter(|live| live.created() == catalog.created(mount)) {
                Some(live) => {
                    if let Some(oldest) = live.with_log(|log| log.frames().next().map(|frame| frame.position)) {
                        let first = (track.next_position().max(oldest), (time.now_ms, time.now_ms));
                        self.since_jump.entry(mount.clone()).or_insert(first).1.1 = time.now_ms;
                    }
                    track.write(&live, tick)
                }
                None => track.finish().map(|()| 0),
            };
            shared.metrics.written_bytes.inc_by(written.as_ref().map_or(0, |bytes| *bytes));
            result = result.and(written.map(drop));
            self.tracks.insert(mount.clone(), track);
        }
        self.since_jump.retain(|mount, _| catalog.mounts.contains_key(mount));
        for track in former.values_mut() {
            result = result.and(track.finish());
        }
        result
    }
}
