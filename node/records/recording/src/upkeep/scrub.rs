//! Reads all local files slowly and repeatedly, so that damage is found while another copy still exists.

use std::{
    io::ErrorKind,
    time::{Duration, Instant},
};

use autoradio_machine::MountName;

use super::rounds::ROUND;
use crate::{
    disk::{Store, Summary},
    error::RecordingError,
    file_name::{Day, FileInfo},
    format::FormatError,
};

/// The read rate is chosen so that each file is checked once in this time.
const CYCLE: Duration = Duration::from_secs(7 * 86_400);
/// Small collections are checked at this rate, and therefore more often.
const BYTES_PER_S_MIN: u64 = 128 << 10;
const CYCLE_MIN: Duration = Duration::from_secs(30);
/// Bounds the number of files per round, however small they are.
const FILE_COST_BYTES_MIN: u64 = 16 << 10;

#[derive(Debug, Default)]
pub(super) struct Scrubber {
    began: Option<Instant>,
    days: Vec<(MountName, Day)>,
    files: Vec<(MountName, FileInfo)>,
    /// The bytes that were read ahead of the schedule.
    debt_bytes: u64,
}

impl Scrubber {
    /// Checks one round's share of the files. Blocks.
    pub(super) fn step(&mut self, store: &Store, summary: &Summary, stored_bytes: u64) -> Result<(), RecordingError> {
        let mut budget_bytes = (stored_bytes / CYCLE.as_secs()).max(BYTES_PER_S_MIN) * ROUND.as_secs();
        if self.days.is_empty() && self.files.is_empty() && self.began.is_none_or(|it| it.elapsed() >= CYCLE_MIN) {
            self.began = Some(Instant::now());
            self.days = summary.iter().flat_map(|(mount, days)| days.keys().map(|day| (mount.clone(), *day))).collect();
            // A node that restarts often would otherwise always check the same files.
            fastrand::shuffle(&mut self.days);
        }
        while self.debt_bytes < budget_bytes {
            budget_bytes -= std::mem::take(&mut self.debt_bytes);
            let Some((mount, file)) = self.files.pop() else {
                let Some((mount, day)) = self.days.pop() else { return Ok(()) };
                self.files = store.finished(&mount, day)?.into_iter().map(|file| (mount.clone(), file)).collect();
                continue;
            };
            self.debt_bytes = file.bytes.max(FILE_COST_BYTES_MIN);
            match store.verify(&mount, &file) {
                // The store has set a damaged file aside, and a missing file was deleted since it was listed.
                Ok(_) | Err(RecordingError::Format(FormatError::Damaged)) => {}
                Err(RecordingError::Disk(error)) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        self.debt_bytes -= budget_bytes;
        Ok(())
    }
}
