//! Finds the DJ of a play. A node records each play within a source session of its own, so the sessions of different
//! writers stay apart here: during a partition, each side has a source.

use std::collections::BTreeMap;

use super::timeline::Entry;
use crate::record::{Source, WriterId};

/// A time in which one writer recorded no other DJ.
struct Show {
    start_ms: i64,
    end_ms: i64,
    dj: String,
}

#[derive(Default)]
pub(crate) struct Credits {
    shows: BTreeMap<(WriterId, String), Vec<Show>>,
    count: usize,
}

impl Credits {
    /// Adds a part of a source session, and returns the number of stored rows. Parts must arrive in order of start time.
    pub(crate) fn push(&mut self, part: Entry<(Source, Option<u64>)>) -> usize {
        let is_empty = part.is_empty();
        let (shows, dj) = (self.shows.entry((part.first_part.0, part.mount)).or_default(), part.subject.0.dj);
        if let Some(last) = shows.last_mut().filter(|last| last.dj == dj) {
            last.end_ms = last.end_ms.max(part.end_ms);
        } else if !is_empty {
            // An empty part can sort after the session that replaced it, and would later grow over that session.
            shows.push(Show { start_ms: part.start_ms, end_ms: part.end_ms, dj });
            self.count += 1;
        }
        self.count
    }

    /// The DJ who began a play, or an empty name. Earlier releases date a play and its source separately, so the longest
    /// overlap decides.
    pub(crate) fn dj(&self, mount: &str, start_ms: i64, (writer, end_ms): (WriterId, i64)) -> &str {
        let shows = self.shows.get(&(writer, mount.to_owned())).map_or(&[][..], Vec::as_slice);
        let later = shows.iter().skip(shows.partition_point(|show| show.end_ms < start_ms));
        let overlap_ms = |show: &&Show| show.end_ms.min(end_ms) - show.start_ms.max(start_ms);
        later.take_while(|show| show.start_ms <= end_ms).max_by_key(overlap_ms).map_or("", |show| &show.dj)
    }
}
