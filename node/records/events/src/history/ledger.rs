//! Tracks a node's open parts and queues their changes. This module does no IO and reads no clock.

use std::{collections::BTreeMap, mem};

use autoradio_machine::MountName;

use super::{Client, Play, Source, Way};

/// The most ended parts that wait for the history store. All listeners of a full node can leave at once, and the store
/// may be busy for a while.
pub(super) const ENDED_MAX: usize = 65_536;

/// A part's details, before its listener is anonymized.
#[derive(Clone, Debug)]
pub(super) enum Details {
    Listening { client: Client, way: Way, bytes: u64 },
    Play(Box<Play>),
    Source(Box<Source>),
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) number: u64,
    pub(super) mount: MountName,
    pub(super) start_ms: u64,
    pub(super) end_ms: Option<u64>,
    pub(super) details: Details,
}

/// The content of one batch.
#[derive(Debug)]
pub(super) struct Changes {
    pub(super) run: u64,
    pub(super) entries: Vec<Entry>,
    pub(super) lost: u64,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// `None` while the history is off.
    run: Option<u64>,
    /// No part of the current run starts before this time, because an earlier run covers the time before it.
    run_start_ms: u64,
    last_number: u64,
    /// Open parts up to this number were reported as open.
    reported_number: u64,
    open: BTreeMap<u64, Entry>,
    ended: Vec<Entry>,
    lost: u64,
}

impl Ledger {
    pub(super) fn is_running(&self) -> bool {
        self.run.is_some()
    }

    pub(super) fn has_listeners(&self) -> bool {
        self.open.values().chain(&self.ended).any(|entry| matches!(entry.details, Details::Listening { .. }))
    }

    /// Begins a run. Its first batch reports every open part again, from `from_ms` on.
    pub(super) fn start_run(&mut self, run: u64, from_ms: u64) {
        (self.run, self.run_start_ms, self.reported_number) = (Some(run), from_ms, 0);
    }

    pub(super) fn stop_run(&mut self) {
        (self.run, self.ended, self.lost) = (None, Vec::new(), 0);
    }

    pub(super) fn open(&mut self, mount: MountName, start_ms: u64, details: Details) -> u64 {
        self.last_number += 1;
        let number = self.last_number;
        self.open.insert(number, Entry { number, mount, start_ms, end_ms: None, details });
        number
    }

    pub(super) fn close(&mut self, number: u64, end_ms: u64, sent_bytes: u64) {
        let Some(mut entry) = self.open.remove(&number).filter(|_| self.is_running()) else { return };
        // The end of a reported part is never dropped, because the part would otherwise last as long as its run. The
        // limits on listeners and mounts bound the number of such parts.
        if number > self.reported_number && self.ended.len() >= ENDED_MAX {
            self.lost += 1;
            return;
        }
        entry.end_ms = Some(end_ms.max(entry.start_ms));
        if let Details::Listening { bytes, .. } = &mut entry.details {
            *bytes = sent_bytes;
        }
        self.ended.push(entry);
    }

    /// Takes the changes since the previous call. The cost does not depend on the number of unchanged parts.
    pub(super) fn take(&mut self) -> Option<Changes> {
        let run = self.run?;
        let mut entries = mem::take(&mut self.ended);
        entries.extend(self.open.range(self.reported_number + 1..).map(|(_, entry)| entry.clone()));
        self.reported_number = self.last_number;
        entries.iter_mut().for_each(|entry| entry.clip(self.run_start_ms));
        Some(Changes { run, entries, lost: mem::take(&mut self.lost) })
    }
}

impl Entry {
    /// Removes the time before `from_ms`, and that time's share of the bytes.
    fn clip(&mut self, from_ms: u64) {
        if self.start_ms >= from_ms {
            return;
        }
        if let (Some(end_ms), Details::Listening { bytes, .. }) = (self.end_ms, &mut self.details) {
            let (kept_ms, whole_ms) = (end_ms.saturating_sub(from_ms), (end_ms - self.start_ms).max(1));
            *bytes = (u128::from(*bytes) * u128::from(kept_ms) / u128::from(whole_ms)) as u64;
        }
        (self.start_ms, self.end_ms) = (from_ms, self.end_ms.map(|end_ms| end_ms.max(from_ms)));
    }
}
