//! Tracks a node's open parts and queues their changes. This module does no IO and reads no clock.

use std::{collections::BTreeMap, mem};

use autoradio_machine::MountName;

use super::{
    Client, Play, Source, Subject, Way,
    allowance::{Allowances, LONG_MS},
};

/// The most ended parts that wait for the history store. All listeners of a full node can leave at once, and the store
/// may be busy for a while.
pub(super) const ENDED_MAX: usize = 65_536;
/// Short listener parts may fill only half of the queue, so that a flood from many addresses leaves room for the others.
const ENDED_SHORT_MAX: usize = ENDED_MAX / 2;

/// An open part is split this long after a change of the key. Its end can be dated back, but by less.
const SPLIT_DELAY_MS: u64 = 60_000;

/// A part's details, before its listener is anonymized.
#[derive(Clone, Debug)]
pub(super) enum Details {
    Listening {
        client: Client,
        way: Way,
        bytes: u64,
    },
    Play(Box<Play>),
    Source(Box<Source>),
    Episode(Box<(Client, String)>),
    /// An insert, an order, the watch for orders, or a note.
    Spot(Box<Subject>),
}

#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) number: u64,
    pub(super) mount: MountName,
    pub(super) start_ms: u64,
    pub(super) end_ms: Option<u64>,
    pub(super) details: Details,
    /// The time before this belongs to a part that was split off.
    split_ms: u64,
    /// Whether this is such a part, whose bytes are unknown.
    pub(super) is_split_off: bool,
}

/// The content of one batch.
#[derive(Debug)]
pub(super) struct Changes {
    pub(super) run: u64,
    pub(super) entries: Vec<Entry>,
    pub(super) lost: u64,
    /// The number of short parts that exceeded the allowance of their address.
    pub(super) omitted: u64,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    run: Option<u64>,
    pub(super) omits_listeners: bool,
    /// The last change of the key at which the open parts were split.
    split_ms: u64,
    /// No part of the current run starts before this time, because an earlier run covers the time before it.
    run_start_ms: u64,
    last_number: u64,
    /// Open parts up to this number were reported as open.
    reported_number: u64,
    open: BTreeMap<u64, Entry>,
    /// The open parts that exceed the allowance of their address. They are reported once they have lasted long enough.
    waiting: BTreeMap<u64, Entry>,
    allowances: Allowances,
    ended: Vec<Entry>,
    lost: u64,
    omitted: u64,
}

impl Ledger {
    pub(super) fn is_running(&self) -> bool {
        self.run.is_some()
    }

    pub(super) fn has_listeners(&self) -> bool {
        !self.omits_listeners
            && (!self.waiting.is_empty() || self.open.values().chain(&self.ended).any(Entry::is_listening))
    }

    fn omits(&self, entry: &Entry) -> bool {
        self.omits_listeners && entry.is_listening()
    }

    /// Begins a run. Its first batch reports every open part again, from `from_ms` on.
    pub(super) fn start_run(&mut self, run: u64, from_ms: u64) {
        (self.run, self.run_start_ms, self.reported_number) = (Some(run), from_ms, 0);
    }

    /// Moves all parts to another clock.
    pub(super) fn shift(&mut self, by_ms: i64) {
        for entry in self.open.values_mut().chain(self.waiting.values_mut()).chain(&mut self.ended) {
            entry.start_ms = entry.start_ms.saturating_add_signed(by_ms);
            entry.end_ms = entry.end_ms.map(|end_ms| end_ms.saturating_add_signed(by_ms));
            entry.split_ms = if entry.split_ms == 0 { 0 } else { entry.split_ms.saturating_add_signed(by_ms) };
        }
        self.allowances = Allowances::default();
    }

    /// Splits the listeners' parts at a change of the key, so that each has one hash and lies in that hash's day.
    pub(super) fn split_listeners(&mut self, change_ms: u64, now_ms: u64) {
        let mut parts = Vec::from_iter(self.ended.iter_mut().filter_map(|entry| entry.split_off(change_ms)));
        let mut shortened = Vec::new();
        if self.is_running()
            && now_ms >= change_ms + SPLIT_DELAY_MS
            && mem::replace(&mut self.split_ms, change_ms) != change_ms
        {
            for entry in self.open.values_mut() {
                if let Some(part) = entry.split_off(change_ms) {
                    parts.push(part);
                    shortened.extend((entry.number <= self.reported_number).then(|| entry.clone()));
                }
            }
        }
        for part in &mut parts {
            self.last_number += 1;
            part.number = self.last_number;
        }
        self.ended.extend(parts.into_iter().chain(shortened));
    }

    pub(super) fn open(&mut self, mount: MountName, start_ms: u64, details: Details, now_ms: u64) -> u64 {
        self.last_number += 1;
        let number = self.last_number;
        let entry = Entry { number, mount, start_ms, end_ms: None, details, split_ms: 0, is_split_off: false };
        let parts = if entry.is_admitted(&mut self.allowances, 0, now_ms) { &mut self.open } else { &mut self.waiting };
        parts.insert(number, entry);
        number
    }

    pub(super) fn close(&mut self, number: u64, end_ms: u64, sent_bytes: u64, now_ms: u64) {
        let waiting = self.waiting.remove(&number);
        let has_waited = waiting.is_some();
        let entry = waiting.or_else(|| self.open.remove(&number));
        let Some(mut entry) = entry.filter(|entry| self.is_running() && !self.omits(entry)) else {
            return;
        };
        let length_ms = end_ms.saturating_sub(entry.start_ms);
        let is_short = entry.is_listening() && length_ms < LONG_MS;
        if has_waited && !entry.is_admitted(&mut self.allowances, length_ms, now_ms) {
            // A long part may be a person's, so results must name its loss.
            *(if is_short { &mut self.omitted } else { &mut self.lost }) += 1;
            return;
        }
        // The end of a reported part is never dropped, because the part would otherwise last as long as its run. The
        // limits on listeners and mounts bound the number of such parts.
        let is_reported = !has_waited && number <= self.reported_number;
        if !is_reported && self.ended.len() >= if is_short { ENDED_SHORT_MAX } else { ENDED_MAX } {
            self.lost += 1;
            return;
        }
        entry.end_ms = Some(end_ms.max(entry.start_ms));
        if let Details::Listening { bytes, .. } = &mut entry.details {
            *bytes = sent_bytes;
        }
        self.ended.push(entry);
    }

    /// Takes the changes since the previous call. The cost does not depend on the number of reported open parts.
    pub(super) fn take(&mut self, now_ms: u64) -> Option<Changes> {
        let run = self.run?;
        let mut entries = mem::take(&mut self.ended);
        entries.extend(self.open.range(self.reported_number + 1..).map(|(_, entry)| entry.clone()));
        self.reported_number = self.last_number;
        for (number, entry) in mem::take(&mut self.waiting) {
            let length_ms = now_ms.saturating_sub(entry.start_ms);
            if length_ms >= LONG_MS && entry.is_admitted(&mut self.allowances, length_ms, now_ms) {
                entries.push(entry.clone());
                self.open.insert(number, entry);
            } else {
                self.waiting.insert(number, entry);
            }
        }
        entries.retain(|entry| !self.omits(entry));
        entries.iter_mut().for_each(|entry| entry.clip(self.run_start_ms.max(entry.split_ms)));
        Some(Changes { run, entries, lost: mem::take(&mut self.lost), omitted: mem::take(&mut self.omitted) })
    }
}

impl Entry {
    fn client(&self) -> Option<&Client> {
        match &self.details {
            Details::Listening { client, .. } => Some(client),
            Details::Episode(request) => Some(&request.0),
            Details::Play(_) | Details::Source(_) | Details::Spot(_) => None,
        }
    }

    fn is_listening(&self) -> bool {
        self.client().is_some()
    }

    /// Whether the part may be recorded, given that it has lasted `length_ms`.
    fn is_admitted(&self, allowances: &mut Allowances, length_ms: u64, now_ms: u64) -> bool {
        self.client().is_none_or(|client| allowances.admit(client.ip, length_ms, now_ms))
    }

    /// Takes a listener's time before `at_ms` out of a part that goes on after it.
    fn split_off(&mut self, at_ms: u64) -> Option<Self> {
        let start_ms = self.start_ms.max(self.split_ms);
        let crosses = start_ms < at_ms && self.end_ms.is_none_or(|end_ms| at_ms < end_ms);
        (crosses && matches!(self.details, Details::Listening { .. })).then(|| {
            self.split_ms = at_ms;
            Self { start_ms, end_ms: Some(at_ms), split_ms: 0, is_split_off: true, ..self.clone() }
        })
    }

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

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    fn started() -> Ledger {
        let mut ledger = Ledger::default();
        ledger.start_run(1, 0);
        ledger
    }

    fn listen(ledger: &mut Ledger, address: u32, agent: u32, now_ms: u64) -> u64 {
        let client = Client { ip: Ipv4Addr::from_bits(address).into(), user_agent: agent.to_string().into() };
        let details = Details::Listening { client, way: Way::Http, bytes: 0 };
        ledger.open(MountName::parse("/a").unwrap(), now_ms, details, now_ms)
    }

    /// The numbers of reported, omitted and lost parts.
    fn counts(ledger: &mut Ledger, now_ms: u64) -> (usize, u64, u64) {
        let changes = ledger.take(now_ms).unwrap();
        (changes.entries.len(), changes.omitted, changes.lost)
    }

    #[test]
    fn reconnecting_client_is_limited_but_a_listener_at_its_address_is_recorded() {
        for agents in [1, 3_000] {
            let mut ledger = started();
            for attempt in 0..3_000 {
                let number = listen(&mut ledger, 1, attempt % agents, 0);
                ledger.close(number, 100, 0, 100);
            }
            let neighbour = listen(&mut ledger, 1, 0, 100);
            assert_eq!(counts(&mut ledger, 1_000), (300, 2_700, 0));
            ledger.close(neighbour, 40_000, 0, 40_000);
            assert_eq!(counts(&mut ledger, 40_000), (1, 0, 0));
        }
    }

    #[test]
    fn parts_are_split_at_a_change_of_the_key() {
        let mut ledger = started();
        let [staying, leaving, gone] = [1, 2, 3].map(|address| listen(&mut ledger, address, 0, 1_000));
        ledger.take(2_000).unwrap();
        let mut take = |closed: &[(u64, u64)], now_ms: u64| {
            closed.iter().for_each(|(number, end_ms)| ledger.close(*number, *end_ms, 0, now_ms));
            ledger.split_listeners(5_000, now_ms);
            Vec::from_iter(ledger.take(now_ms).unwrap().entries.iter().map(|it| (it.number, it.start_ms, it.end_ms)))
        };
        assert_eq!(
            take(&[(leaving, 6_000), (gone, 4_000)], 7_000),
            [(leaving, 5_000, Some(6_000)), (gone, 1_000, Some(4_000)), (4, 1_000, Some(5_000))]
        );
        assert_eq!(take(&[], 65_000), [(5, 1_000, Some(5_000)), (staying, 5_000, None)]);
        assert_eq!(take(&[], 70_000), []);
        assert_eq!(take(&[(staying, 80_000)], 80_000), [(staying, 5_000, Some(80_000))]);
    }

    #[test]
    fn office_is_recorded_in_full_from_its_start() {
        let mut ledger = started();
        let numbers: Vec<_> = (0..900).map(|desk| listen(&mut ledger, 1, desk % 3, 5)).collect();
        assert_eq!(counts(&mut ledger, 1_000), (300, 0, 0));
        let late = ledger.take(31_000).unwrap().entries;
        assert!(late.len() == 600 && late.iter().all(|entry| (entry.start_ms, entry.end_ms) == (5, None)));
        assert_eq!(counts(&mut ledger, 32_000), (0, 0, 0));
        numbers.into_iter().for_each(|number| ledger.close(number, 60_000, 0, 60_000));
        assert_eq!(counts(&mut ledger, 60_000), (900, 0, 0));
    }

    #[test]
    fn long_parts_over_the_allowance_count_as_lost() {
        let mut ledger = started();
        let numbers: Vec<_> = (0..6_000).map(|agent| listen(&mut ledger, 1, agent, 0)).collect();
        numbers.into_iter().for_each(|number| ledger.close(number, LONG_MS, 0, LONG_MS));
        assert_eq!(counts(&mut ledger, LONG_MS), (5_303, 0, 697));
    }

    #[test]
    fn short_parts_from_many_addresses_leave_room_for_long_ones() {
        let mut ledger = started();
        let real = listen(&mut ledger, u32::MAX, 0, 0);
        for attempt in 0..ENDED_MAX as u32 {
            let number = listen(&mut ledger, attempt % 1_000, 0, LONG_MS);
            ledger.close(number, LONG_MS, 0, LONG_MS);
        }
        ledger.close(real, LONG_MS, 0, LONG_MS);
        assert!(ledger.take(LONG_MS).unwrap().entries.iter().any(|entry| entry.number == real));
    }
}
