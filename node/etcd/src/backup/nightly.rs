//! A snapshot of every night, kept by each node for itself: what an administrator who never thought of backups can go back
//! to.

use std::{
    io::{self, Write},
    path::Path,
    time::Duration,
};

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::Machine;
use autoradio_process::backoff::jittered;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use jiff::{Timestamp, civil::DateTime, tz::TimeZone};

use super::{Backup, Position};
use crate::context::Context;

/// The folder within the data folder.
pub const FOLDER: &str = "backups";

/// How often it is looked whether one is due: missing it by so much does no harm.
const LOOK_EVERY: Duration = Duration::from_secs(600);

/// The first look: when a node that has just started has caught up.
const FIRST_LOOK: Duration = Duration::from_secs(20);

/// The hour, in UTC, from which on the day's is due: the small hours in most of Europe.
const HOUR: i8 = 2;

/// Bytes that are made durable at a time: the log's own writes wait for what is on its way to the same disk.
const SYNCED_BYTES: usize = 4 << 20;

/// What a file is named while it is written.
const UNFINISHED: &str = ".unfinished-";
const PREFIX: &str = "autoradio-";
const SUFFIX: &str = ".snapshot";

/// Keeps `config.nightly_snapshots` files, a night each, until the node stops.
pub fn keep_nightly(context: Context) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let keep = usize::try_from(context.config.nightly_snapshots).unwrap_or(usize::MAX);
        if keep == 0 {
            return;
        }
        let mut wait = FIRST_LOOK;
        while context.stop.run_until_cancelled(tokio::time::sleep(jittered(wait))).await.is_some() {
            wait = LOOK_EVERY;
            if !context.life.ready() {
                continue;
            }
            let (raft, dir) = (context.raft.clone(), context.config.data_dir.join(FOLDER));
            match tokio::task::spawn_blocking(move || look(&raft, &dir, keep)).await {
                Ok(Ok(None)) => {}
                Ok(Ok(Some(bytes))) => tracing::info!(bytes, "the night's snapshot is written"),
                Ok(Err(error)) => tracing::warn!(%error, "the night's snapshot could not be written; trying again"),
                Err(error) => tracing::error!(%error, "writing the night's snapshot broke off"),
            }
        }
    })
}

/// Writes the night's, if it is due; its bytes.
fn look(raft: &RaftHandle, dir: &Path, keep: usize) -> io::Result<Option<usize>> {
    let now = TimeZone::UTC.to_datetime(Timestamp::now());
    let names = names(dir, now)?;
    if !is_due(&names, now) {
        return Ok(None);
    }
    let status = raft.status();
    let position = Position { index: status.applied_index, term: status.applied_term };
    let backup = Backup::new(&raft.read(Machine::clone), position);
    let space = raft.space();
    // As much as has to be there again after changes were refused for want of room.
    let free = space.available_bytes.saturating_sub(space.needed_bytes.saturating_add(space.needed_bytes / 4));
    make_room(dir, &names, backup.bytes(), free)?;
    write(dir, now, backup.map(|piece| Ok(piece?.data)), keep).map(Some)
}

/// Removes the oldest files where there is no room for one more beside what changes need: backups must not be what stops them.
/// The newest stays.
fn make_room(dir: &Path, names: &[String], bytes: u64, mut free: u64) -> io::Result<()> {
    let mut in_the_way = Vec::new();
    for old in &names[..names.len().saturating_sub(1)] {
        if free >= bytes {
            break;
        }
        let path = dir.join(old);
        free = free.saturating_add(std::fs::metadata(&path)?.len());
        in_the_way.push(path);
    }
    if free < bytes {
        let reason = format!("it takes {} MiB, and {} are free that changes do not need", bytes >> 20, free >> 20);
        return Err(io::Error::new(io::ErrorKind::StorageFull, reason));
    }
    in_the_way.into_iter().try_for_each(std::fs::remove_file)
}

fn name(now: DateTime) -> String {
    format!("{PREFIX}{}{SUFFIX}", now.strftime("%Y%m%d-%H%M%SZ"))
}

/// The files that are kept, oldest first: their names sort by time. One that is later than now is from a time when the
/// clock was wrong, and nobody knows which: it counts as older than all others, so that it goes when there are enough.
fn names(dir: &Path, now: DateTime) -> io::Result<Vec<String>> {
    let entries = match std::fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(error),
    };
    let names: io::Result<Vec<String>> =
        entries.map(|entry| entry.map(|entry| entry.file_name().to_string_lossy().into_owned())).collect();
    let mut names = names?;
    names.retain(|name| name.starts_with(PREFIX) && name.ends_with(SUFFIX));
    let now = name(now);
    names.sort_by(|a, b| (*a <= now, a).cmp(&(*b <= now, b)));
    Ok(names)
}

/// Whether none was written since the last time that it was [`HOUR`].
fn is_due(names: &[String], now: DateTime) -> bool {
    let today = now.date().at(HOUR, 0, 0, 0);
    // The first of all days has no yesterday.
    let before = now.date().yesterday().map_or(today, |day| day.at(HOUR, 0, 0, 0));
    let since = if now >= today { today } else { before };
    // What is later than now says nothing of this night.
    names.last().is_none_or(|newest| *newest < name(since) || *newest > name(now))
}

/// Writes the file, whole or not at all, readable by nobody else, and removes what is too old; its bytes.
fn write(dir: &Path, now: DateTime, pieces: impl Iterator<Item = io::Result<Bytes>>, keep: usize) -> io::Result<usize> {
    std::fs::create_dir_all(dir)?;
    // What a power failure left of another: nobody else writes here.
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_name().to_string_lossy().starts_with(UNFINISHED) {
            std::fs::remove_file(entry.path())?;
        }
    }
    // Such files have the mode 0600 from the beginning.
    let mut file = tempfile::Builder::new().prefix(UNFINISHED).tempfile_in(dir)?;
    let (mut bytes, mut synced) = (0, 0);
    for piece in pieces {
        let piece = piece?;
        file.write_all(&piece)?;
        bytes += piece.len();
        if bytes - synced >= SYNCED_BYTES {
            file.as_file().sync_data()?;
            synced = bytes;
        }
    }
    file.as_file().sync_all()?;
    file.persist(dir.join(name(now))).map_err(|error| error.error)?;
    std::fs::File::open(dir)?.sync_all()?;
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
    fn one_is_due_each_night_however_long_the_node_was_off() {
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

    /// One that was broken off by a power failure stayed for good, as large as the store.
    #[test]
    fn what_was_not_finished_goes_with_the_next() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join(format!("{UNFINISHED}x7")), "half").unwrap();
        write(dir.path(), at("2026-11-01T02:00:00"), state(), 3).unwrap();
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 1);
    }

    /// The night's file took the room that changes need, on all nodes at the same hour.
    #[test]
    fn old_ones_make_room_and_none_is_written_into_that_of_changes() {
        let dir = tempfile::tempdir().unwrap();
        let names: Vec<String> = (1..=4).map(|day| name(at(&format!("2026-11-0{day}T02:00:00")))).collect();
        names.iter().for_each(|name| std::fs::write(dir.path().join(name), [0; 100]).unwrap());
        let left = || names.iter().filter(|name| dir.path().join(name).exists()).count();
        assert!(make_room(dir.path(), &names, 100, 100).is_ok() && left() == 4, "there is room");
        let refused = make_room(dir.path(), &names, 10 << 20, 3 << 20).unwrap_err().to_string();
        assert!(refused.contains("takes 10 MiB, and 3 are free") && left() == 4, "{refused}");
        assert!(make_room(dir.path(), &names, 250, 100).is_ok() && left() == 2, "the oldest went");
        assert!(make_room(dir.path(), &names[2..], 250, 100).is_err() && left() == 2, "the newest stays");
        assert!(make_room(dir.path(), &[], 250, 300).is_ok());
    }

    /// A clock that was wrong for a moment left a file of 2099, after which there was no backup any more.
    #[test]
    fn a_file_of_the_future_stops_no_night_and_goes_when_there_are_enough() {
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
            assert_eq!(kept.last(), Some(&name(now)), "what was just written is never what goes");
        }
        // With one kept, it would have gone at once, and been written again every ten minutes.
        let now = at("2026-11-06T02:10:00");
        write(dir.path(), now, state(), 1).unwrap();
        assert_eq!(names(dir.path(), now).unwrap(), [name(now)]);
    }
}
