//! Looks after this node's disk: updates the summary, deletes expired files, and reports problems.

use std::{sync::Arc, time::Instant};

use autoradio_machine::{MountName, UniqueId};

use super::{
    forecast::{PendingSetting, approximately},
    rounds::next_round,
    scrub::Scrubber,
};
use crate::{
    disk::{Index, Summary},
    error::RecordingError,
    notice::Notice,
    rules::{
        retention::{Settings, identity_of},
        space::{Growth, full_within},
    },
    shared::Shared,
};

/// With a working archive, a file stays on the nodes for at most two file lengths.
const ARCHIVE_DELAY_S: u64 = 1_200;
/// Maximum number of files deleted per mount and round, so that a round stays short.
const DELETIONS_MAX: usize = 200;

/// The state of the task. Its methods block.
#[derive(Default)]
struct Housekeeper {
    index: Index,
    scrubber: Scrubber,
    space: Notice,
    damage: Notice,
    shortening: Notice,
}

pub(super) async fn run(shared: &Arc<Shared>) {
    let (mut keeper, mut failure) = (Housekeeper::default(), Notice::default());
    loop {
        let (mut moved, for_thread) = (std::mem::take(&mut keeper), shared.clone());
        let round = shared.on_disk(move |_| {
            let result = moved.round(&for_thread);
            Ok::<_, RecordingError>((moved, result))
        });
        let result = round.await.and_then(|(returned, result)| {
            keeper = returned;
            result
        });
        let text = |error| format!("cannot check the recordings: {error}; check the disk of the data folder");
        failure.set(&shared.ctx.problems, result.err().map(text));
        next_round(shared).await;
    }
}

impl Housekeeper {
    fn round(&mut self, shared: &Shared) -> Result<(), RecordingError> {
        let (problems, metrics) = (&shared.ctx.problems, &shared.ctx.metrics);
        note_settings(shared);
        let summary = Arc::new(self.index.refresh(&shared.store)?);
        shared.summary.with(|known| *known = summary.clone());
        let stored_bytes = summary.keys().map(|mount| bytes_of(&summary, mount)).fold(0, u64::saturating_add);
        let room_bytes = shared.measure_room()?;
        metrics.stored_bytes.set(i64::try_from(stored_bytes).unwrap_or(i64::MAX));
        metrics.room_bytes.set(i64::try_from(room_bytes).unwrap_or(i64::MAX));
        self.space.set(problems, space_problem(shared, &summary, room_bytes));
        let shortening = summary.iter().find_map(|(mount, days)| {
            let pending = PendingSetting::of(shared, mount)?;
            pending
                .deletes_any(days.values().flat_map(|day| day.oldest.clone()))
                .then(|| pending.problem(mount, "recordings"))
        });
        self.shortening.set_scoped(problems, shortening);
        let damaged = shared.store.sweep_damaged()?;
        let text = || {
            format!(
                "{damaged} damaged recording file(s) were set aside and are refilled from other copies; check the disk \
                 and radioctl recording list, then empty recordings/damaged in the data folder"
            )
        };
        self.damage.set(problems, (damaged > 0).then(text));
        let mut result = Ok(());
        for mount in summary.keys() {
            result = result.and(expire(shared, &summary, mount));
        }
        result.and(self.scrubber.step(&shared.store, &summary, stored_bytes))
    }
}

fn note_settings(shared: &Shared) {
    let catalog = shared.ctx.raft.catalog();
    let recorded = Settings::of_recorded(&catalog);
    shared.settings_since.with(|known| {
        known.retain(|mount, (settings, identity, _)| {
            recorded.get(mount) == Some(&*settings) && identity_of(&catalog, mount) == *identity
        });
        for (mount, settings) in recorded {
            known.entry(mount).or_insert_with_key(|mount| (settings, identity_of(&catalog, mount), Instant::now()));
        }
    });
}

fn bytes_of(summary: &Summary, mount: &MountName) -> u64 {
    summary.get(mount).map_or(0, |days| days.values().map(|day| day.bytes).fold(0, u64::saturating_add))
}

fn expire(shared: &Shared, summary: &Summary, mount: &MountName) -> Result<(), RecordingError> {
    let (retention, (now_ms, clock)) = (shared.retention(mount), shared.checked_time());
    let is_expired =
        |(id, (end_ms, keep_s)): (&UniqueId, &(u64, u64))| retention.of(*id).expiry_ms(*end_ms, *keep_s) <= now_ms;
    let mut expired = Vec::new();
    for (day, _) in summary.get(mount).into_iter().flatten().filter(|(_, day)| day.oldest.iter().any(is_expired)) {
        let files = shared.store.finished(mount, *day)?;
        expired.extend(files.into_iter().filter(|file| retention.expiry_ms(file) <= now_ms));
        if expired.len() >= DELETIONS_MAX {
            break;
        }
    }
    let overdue_ms = expired.iter().map(|file| now_ms - retention.expiry_ms(file)).max();
    if overdue_ms.is_some_and(|overdue_ms| clock.allows_deletion(overdue_ms)) {
        for file in expired.iter().take(DELETIONS_MAX) {
            shared.store.delete(mount, file)?;
            shared.ctx.metrics.expired_files.inc();
        }
    }
    Ok(())
}

fn space_problem(shared: &Shared, summary: &Summary, room_bytes: u64) -> Option<String> {
    const FIX: &str = "free disk space, shorten --record, or set an archive";
    let (catalog, health) = (shared.ctx.raft.catalog(), shared.health.with(|health| *health));
    let recorded = shared.ctx.logs.recorded();
    if health.is_full {
        return (!recorded.is_empty()).then(|| format!("recording has stopped because the disk is nearly full; {FIX}"));
    }
    let is_archiving = shared.ctx.raft.settings().archive.is_some() && !health.has_archive_failure;
    let growth = |mount: &MountName| {
        let live = shared.ctx.logs.get(mount).filter(|live| live.live())?;
        let settings = Settings::lookup(&catalog, mount);
        let local_s = if is_archiving { settings.rewind_s + ARCHIVE_DELAY_S } else { u64::MAX };
        let bytes_per_s = live.with_log(|log| log.bitrate_bits_per_s()) / 8;
        Some(Growth { bytes_per_s, keep_s: settings.keep_s().min(local_s), stored_bytes: bytes_of(summary, mount) })
    };
    let time = full_within(room_bytes, &recorded.iter().filter_map(growth).collect::<Vec<_>>())?;
    Some(format!("recordings will fill the disk in {}; {FIX}", approximately(time)))
}
