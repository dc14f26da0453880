//! Each node writes a local snapshot every night, so that an administrator who never set up backups still has one.

use std::{
    io::{self, Write},
    path::Path,
    time::Duration,
};

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::Machine;
use autoradio_runtime::{
    atomic_file::{self, Options},
    backoff::jittered,
};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

use super::{Backup, Position, listener_key};
use crate::context::Context;

/// The subfolder of the data folder that holds the nightly snapshots.
pub const FOLDER: &str = "backups";

/// How often the task checks whether a snapshot is due. A delay of this length is harmless.
const POLL_INTERVAL: Duration = Duration::from_secs(600);

/// Delay before the first check, so that a node that has just started can catch up.
const FIRST_POLL_DELAY: Duration = Duration::from_secs(20);

/// The hour (UTC) at which the daily snapshot becomes due. This hour falls at night in most of Europe.
const HOUR: i8 = 2;

/// The file in the data folder that shows that no snapshot has the listener key any more.
const CLEANED_MARK: &str = "backups-without-key";

const PREFIX: &str = "autoradio-";
const SUFFIX: &str = ".snapshot";

/// Writes a snapshot every night and keeps the last `config.nightly_snapshots`, until the node stops.
pub fn run_nightly_backups(context: Context) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let keep = usize::try_from(context.config.nightly_snapshots).unwrap_or(usize::MAX);
        let mut wait = FIRST_POLL_DELAY;
        while context.stop.run_until_cancelled(tokio::time::sleep(jittered(wait))).await.is_some() {
            if !context.life.ready() {
                continue;
            }
            // The end of an upgrade must not go unnoticed for long.
            if context.raft.read(Machine::stored_listener_key).is_none() {
                wait = POLL_INTERVAL;
            }
            let (raft, data_dir) = (context.raft.clone(), context.config.data_dir.clone());
            let work = move || {
                overwrite_listener_key(&raft, &data_dir)?;
                if keep == 0 { Ok(None) } else { write_if_due(&raft, &data_dir.join(FOLDER), keep) }
            };
            match tokio::task::spawn_blocking(work).await {
                Ok(Ok(None)) => {}
                Ok(Ok(Some(bytes))) => tracing::info!(bytes, "wrote the nightly snapshot"),
                Ok(Err(error)) => tracing::warn!(%error, "cannot write the nightly snapshot; retrying"),
                Err(error) => tracing::error!(%error, "the nightly snapshot task failed"),
            }
        }
    })
}

/// Cleans the earlier snapshots, once after the upgrade.
fn overwrite_listener_key(raft: &RaftHandle, data_dir: &Path) -> io::Result<()> {
    let (dir, mark) = (data_dir.join(FOLDER), data_dir.join(CLEANED_MARK));
    if !raft.read(Machine::had_listener_key) || mark.try_exists()? {
        return Ok(());
    }
    names(&dir, DateTime::MAX)?.iter().try_for_each(|name| listener_key::overwrite(&dir.join(name)))?;
    std::fs::write(mark, "")
}

/// Writes the snapshot if it is due, and returns its size in bytes.
fn write_if_due(raft: &RaftHandle, dir: &Path, keep: usize) -> io::Result<Option<usize>> {
    let now = TimeZone::UTC.to_datetime(Timestamp::now());
    let names = names(dir, now)?;
    if !is_due(&names, now) {
        return Ok(None);
    }
    let status = raft.status();
    let position = Position { index: status.applied_index, term: status.applied_term };
    let backup = Backup::new(&raft.read(Machine::clone), position);
    let space = raft.space();
    // Reserve as much space as the store needs to resume writes after the disk was full.
    let free = space.available_bytes.saturating_sub(space.needed_bytes.saturating_add(space.needed_bytes / 4));
    make_room(dir, &names, backup.bytes(), free)?;
    write(dir, now, backup.map(|chunk| Ok(chunk?.data)), keep).map(Some)
}

/// Deletes the oldest snapshots until a new snapshot of `bytes` bytes fits into `free` bytes, so that backups never
/// block writes to the store. The newest snapshot is never deleted.
fn make_room(dir: &Path, names: &[String], bytes: u64, mut free: u64) -> io::Result<()> {
    let mut to_delete = Vec::new();
    for old in &names[..names.len().saturating_sub(1)] {
        if free >= bytes {
            break;
        }
        let path = dir.join(old);
        free = free.saturating_add(std::fs::metadata(&path)?.len());
        to_delete.push(path);
    }
    if free < bytes {
        let reason = format!(
            "the snapshot needs {} MiB, but only {} MiB are free, not counting the space reserved for the store",
            bytes >> 20,
            free >> 20
        );
        return Err(io::Error::new(io::ErrorKind::StorageFull, reason));
    }
    to_delete.into_iter().try_for_each(std::fs::remove_file)
}

fn name(now: DateTime) -> String {
    format!("{PREFIX}{}{SUFFIX}", now.strftime("%Y%m%d-%H%M%SZ"))
}

/// The file names of the existing snapshots, oldest first. A snapshot dated in the future was written under a wrong
/// clock, so its age is unknown. It sorts as the oldest and is deleted first.
fn names(dir: &Path, now: DateTime) -> io::Result<Vec<String>> {
    let entries = match std::fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let names: io::Result<Vec<String>> =
        entries.filter_map(|entry| entry.map(|entry| entry.file_name().into_string().ok()).transpose()).collect();
    let mut names = names?;
    names.retain(|name| name.starts_with(PREFIX) && name.ends_with(SUFFIX));
    let now = name(now);
    names.sort_by(|a, b| (*a <= now, a).cmp(&(*b <= now, b)));
    Ok(names)
}

/// Whether no snapshot has been written since the most recent [`HOUR`].
fn is_due(names: &[String], now: DateTime) -> bool {
    let today = now.date().at(HOUR, 0, 0, 0);
    // The fallback to `today` applies only to the earliest representable date, which has no previous day.
    let before = now.date().yesterday().map_or(today, |day| day.at(HOUR, 0, 0, 0));
    let since = if now >= today { today } else { before };
    // A snapshot is also due if the newest one is dated in the future, because that date came from a wrong clock.
    names.last().is_none_or(|newest| *newest < name(since) || *newest > name(now))
}

/// Atomically writes a snapshot file that only its owner can read, then deletes all but the newest `keep` snapshots.
/// Returns the size in bytes.
fn write(
    dir: &Path,
    now: DateTime,
    mut chunks: impl Iterator<Item = io::Result<Bytes>>,
    keep: usize,
) -> io::Result<usize> {
    std::fs::create_dir_all(dir)?;
    atomic_file::remove_unfinished(dir, PREFIX)?;
    let mut bytes = 0;
    atomic_file::replace_with(&dir.join(name(now)), Options::PRIVATE, &mut |file| {
        chunks.try_for_each(|chunk| {
            let chunk = chunk?;
            bytes += chunk.len();
            file.write_all(&chunk)
        })
    })?;
    let names = names(dir, now)?;
    for old in names.iter().take(names.len().saturating_sub(keep)) {
        std::fs::remove_file(dir.join(old))?;
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn at(text: &str) -> DateTime {
        text.parse().unwrap()
    }

    fn state() -> impl Iterator<Item = io::Result<Bytes>> {
        [Bytes::from_static(b"sta"), Bytes::from_static(b"te")].into_iter().map(Ok)
    }

    #[test]
    fn snapshot_is_due_once_a_night() {
        let of = |text: &str| vec![name(at(text))];
        assert!(is_due(&[], at("2026-11-28T12:00:00")));
        assert!(!is_due(&of("2026-11-28T02:05:00"), at("2026-11-28T23:59:00")));
        assert!(!is_due(&of("2026-11-28T12:00:00"), at("2026-11-29T01:59:59")));
        assert!(is_due(&of("2026-11-28T12:00:00"), at("2026-11-29T02:00:00")));
        assert!(is_due(&of("2026-10-01T02:00:00"), at("2026-11-29T01:00:00")));
        assert!(!is_due(&of("2026-11-28T02:00:00"), at("2026-11-28T02:00:00")));
    }

    #[test]
    fn files_are_private_bounded_and_others_are_left_alone() {
        let dir = tempfile::tempdir().unwrap();
        let folder = dir.path().join(FOLDER);
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("by-hand.snapshot"), "mine").unwrap();
        for day in 1..=5 {
            write(&folder, at(&format!("2026-11-0{day}T02:00:00")), state(), 3).unwrap();
        }
        let kept = names(&folder, at("2026-11-06T00:00:00")).unwrap();
        assert_eq!(kept.len(), 3);
        assert_eq!(kept[0], "autoradio-20261103-020000Z.snapshot");
        let mode = std::fs::metadata(folder.join(&kept[0])).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        assert!(folder.join("by-hand.snapshot").exists());
        assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 4, "nothing is left behind");
    }

    /// A partial file from a power failure can be as large as the store, and must not stay for ever.
    #[test]
    fn partial_file_is_removed_by_the_next_backup() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(name(at("2026-10-31T02:00:00")) + ".tmp"), "half").unwrap();
        write(dir.path(), at("2026-11-01T02:00:00"), state(), 3).unwrap();
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    /// Without the reserve, the nightly snapshot could fill the disk and block writes, on all nodes at the same hour.
    #[test]
    fn old_snapshots_make_room_and_the_reserve_stays_free() {
        let dir = tempfile::tempdir().unwrap();
        let names: Vec<String> = (1..=4).map(|day| name(at(&format!("2026-11-0{day}T02:00:00")))).collect();
        names.iter().for_each(|name| std::fs::write(dir.path().join(name), [0; 100]).unwrap());
        let left = || names.iter().filter(|name| dir.path().join(name).exists()).count();
        assert!(make_room(dir.path(), &names, 100, 100).is_ok() && left() == 4, "there is room");
        let refused = make_room(dir.path(), &names, 10 << 20, 3 << 20).unwrap_err().to_string();
        assert!(refused.contains("needs 10 MiB, but only 3 MiB are free") && left() == 4, "{refused}");
        assert!(make_room(dir.path(), &names, 250, 100).is_ok() && left() == 2, "the oldest are deleted");
        assert!(make_room(dir.path(), &names[2..], 250, 100).is_err() && left() == 2, "the newest stays");
        assert!(make_room(dir.path(), &[], 250, 300).is_ok());
    }

    /// A file dated 2099 by a briefly wrong clock must not stop later backups.
    #[test]
    fn future_dated_file_blocks_nothing_and_is_deleted_first() {
        let dir = tempfile::tempdir().unwrap();
        write(dir.path(), at("2099-01-01T02:00:00"), state(), 3).unwrap();
        for night in 1..=5 {
            let now = at(&format!("2026-11-0{night}T02:10:00"));
            assert!(is_due(&names(dir.path(), now).unwrap(), now), "night {night}");
            write(dir.path(), now, state(), 3).unwrap();
            assert!(!is_due(&names(dir.path(), now).unwrap(), now), "once a night");
            let kept = names(dir.path(), now).unwrap();
            assert_eq!(kept.iter().any(|name| name.contains("2099")), night < 3, "{kept:?}");
            assert_eq!(kept.len(), 3.min(night + 1));
            assert_eq!(kept.last(), Some(&name(now)), "the new snapshot is never deleted");
        }
        // With `keep` = 1, deleting the new snapshot would make it due again every ten minutes.
        let now = at("2026-11-06T02:10:00");
        write(dir.path(), now, state(), 1).unwrap();
        assert_eq!(names(dir.path(), now).unwrap(), [name(now)]);
    }
}
