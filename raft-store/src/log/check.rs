//! Verifies the whole log when it is opened.

use std::io;

use super::{COMMITTED, LogStore, UNPOISONED, VOTE, invalid};
use crate::{
    types::{LogId, Vote},
    watermark::WatermarkRecord,
};

/// Bytes read per batch.
const READ_BYTES: usize = 4 * 1024 * 1024;

impl LogStore {
    /// Reads every record and compares the log with the watermark. Reports corruption as `InvalidData`.
    pub(crate) fn check(&self) -> io::Result<()> {
        let record = self.watermark.as_ref().map(|witness| witness.lock().expect(UNPOISONED).record().clone());
        self.check_against(&record.unwrap_or_default())
    }

    pub(super) fn check_against(&self, record: &WatermarkRecord) -> io::Result<()> {
        let purged = self.purged()?;
        let mut last = purged;
        let mut next = purged.map_or(0, |id| id.index + 1);
        loop {
            let entries = self.read_entries(next.., READ_BYTES)?;
            if entries.is_empty() {
                break;
            }
            for entry in entries {
                let id = entry.log_id;
                // A log that was never purged must begin with entry 0, or openraft does not start.
                if id.index != next {
                    return Err(invalid(&format!("entry {next} is missing")));
                }
                if last.is_some_and(|last| last.leader_id > id.leader_id) {
                    return Err(invalid(&format!("entry {} has an older term than the previous entry", id.index)));
                }
                (last, next) = (Some(id), id.index + 1);
            }
        }
        let committed = self.mark::<LogId>(COMMITTED)?;
        if committed > last {
            return Err(invalid("the log ends before the last committed entry"));
        }
        compare(record, self.mark::<Vote>(VOTE)?, last)
    }
}

fn compare(record: &WatermarkRecord, vote: Option<Vote>, last: Option<LogId>) -> io::Result<()> {
    if let Some(durable) = record.last
        && last.is_none_or(|last| last < durable)
    {
        let found = last.map_or("no entry".into(), |id| format!("entry {}", id.index));
        return Err(invalid(&format!("the log was durable up to entry {}, but now ends with {found}", durable.index)));
    }
    if let Some(given) = record.vote
        && vote.is_none_or(|vote| vote < given)
    {
        return Err(invalid(&format!("the log no longer contains the vote {given}, which had been synced to disk")));
    }
    Ok(())
}
