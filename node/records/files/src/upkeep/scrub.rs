//! Reads all local files slowly and repeatedly, so that damage is found while another copy still exists.

use std::{
    io::ErrorKind,
    time::{Duration, Instant},
};

use super::ROUND;
use crate::{
    DataError, File, FormatError,
    disk::{Folder, Summary},
    layout::{Day, Group},
};

/// The read rate is chosen so that each file is checked once in this time.
const CYCLE: Duration = Duration::from_secs(7 * 86_400);
/// Small collections are checked at this rate, and therefore more often.
const BYTES_PER_S_MIN: u64 = 128 << 10;
const CYCLE_MIN: Duration = Duration::from_secs(30);
/// Bounds the number of files per round, however small they are.
const FILE_COST_BYTES_MIN: u64 = 16 << 10;

#[derive(Debug)]
pub(super) struct Scrubber<F> {
    began: Option<Instant>,
    days: Vec<(Group, Day)>,
    files: Vec<(Group, F)>,
    /// The bytes that were read ahead of the schedule.
    debt_bytes: u64,
}

impl<F> Default for Scrubber<F> {
    fn default() -> Self {
        Self { began: None, days: Vec::new(), files: Vec::new(), debt_bytes: 0 }
    }
}

impl<F: File> Scrubber<F> {
    /// Checks one round's share of the files. Blocks.
    pub(super) fn step(
        &mut self,
        folder: &Folder<F>,
        summary: &Summary<F>,
        stored_bytes: u64,
    ) -> Result<(), DataError> {
        let mut budget_bytes = (stored_bytes / CYCLE.as_secs()).max(BYTES_PER_S_MIN) * ROUND.as_secs();
        if self.days.is_empty() && self.files.is_empty() && self.began.is_none_or(|it| it.elapsed() >= CYCLE_MIN) {
            self.began = Some(Instant::now());
            self.days = summary.iter().flat_map(|(group, days)| days.keys().map(|day| (group.clone(), *day))).collect();
            // A node that restarts often would otherwise always check the same files.
            fastrand::shuffle(&mut self.days);
        }
        while self.debt_bytes < budget_bytes {
            budget_bytes -= std::mem::take(&mut self.debt_bytes);
            let Some((group, file)) = self.files.pop() else {
                let Some((group, day)) = self.days.pop() else { return Ok(()) };
                self.files = folder.finished(&group, day)?.into_iter().map(|file| (group.clone(), file)).collect();
                continue;
            };
            self.debt_bytes = file.bytes().max(FILE_COST_BYTES_MIN);
            match folder.verify(&group, &file) {
                // The folder has set a damaged file aside, and a missing file was deleted since it was listed.
                Ok(_) | Err(DataError::Format(FormatError::Damaged)) => {}
                Err(DataError::Disk(error)) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        self.debt_bytes -= budget_bytes;
        Ok(())
    }
}
