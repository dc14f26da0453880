//! Finds the source session in which a part of a play was on air. It tells a stall or a failover from a new play.

use std::collections::BTreeMap;

use super::{
    names::{Name, Names},
    timeline::{Entry, MAX_SKEW_MS, Play},
};
use crate::record::{Source, WriterId};

/// The stored kinds of the source sessions that stand in for a source.
const FALLBACKS: [&str; 2] = ["fallback", "playout"];
/// A source that is on air for longer ends the fallback's play, even if it sends no title.
const MAX_BRIEF_SOURCE_MS: i64 = 5_000;
/// The number of a mount's sessions that are searched for a part. Sessions overlap only during a partition.
const RECENT: usize = 16;

/// The circumstances of a part of a play. The default stands for an unknown source.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Airing {
    pub source: Option<Name>,
    pub is_fallback: bool,
    /// The start of the part's source session.
    pub since_ms: Option<i64>,
    /// For a fallback, the latest time after which another source was on air for long.
    pub replaced_ms: Option<i64>,
}

struct Session {
    start_ms: i64,
    end_ms: i64,
    writer: WriterId,
    airing: Airing,
    /// For a fallback, [`Mount::source_ms`] at its start.
    source_ms: Option<(i64, i64)>,
}

#[derive(Default)]
struct Mount {
    sessions: Vec<Session>,
    /// The latest start and the latest end of the sources that were on air for long.
    source_ms: Option<(i64, i64)>,
}

#[derive(Default)]
pub(crate) struct Airings {
    mounts: BTreeMap<String, Mount>,
    sources: Names,
    count: usize,
}

impl Airings {
    /// Adds a part of a source session, and returns the number of parts. Parts must arrive in order of start time.
    pub(crate) fn push(&mut self, part: Entry<(Source, Option<u64>)>) -> usize {
        let Entry { mount, start_ms, end_ms, subject: (Source { dj, kind, agent }, _), first_part, .. } = part;
        let (mount, is_fallback) = (self.mounts.entry(mount).or_default(), FALLBACKS.contains(&kind.as_str()));
        if !is_fallback && end_ms - start_ms > MAX_BRIEF_SOURCE_MS {
            mount.source_ms = Some((start_ms, mount.source_ms.map_or(end_ms, |(_, latest_ms)| latest_ms.max(end_ms))));
        }
        let source = Some(self.sources.intern(&format!("{kind}\n{dj}\n{agent}")));
        let (airing, source_ms) =
            (Airing { source, is_fallback, ..Airing::default() }, mount.source_ms.filter(|_| is_fallback));
        mount.sessions.push(Session { start_ms, end_ms, writer: first_part.0, airing, source_ms });
        self.count += 1;
        self.count
    }

    /// Earlier releases date a play and its source separately, so the middle of the part decides.
    pub(crate) fn of(&self, part: &Entry<Play>) -> Airing {
        let sessions = self.mounts.get(&part.mount).map_or(&[][..], |mount| mount.sessions.as_slice());
        let middle_ms = part.start_ms.midpoint(part.end_ms);
        let earlier = &sessions[..sessions.partition_point(|session| session.start_ms <= middle_ms)];
        let holds_part = |session: &&Session| session.writer == part.first_part.0 && session.end_ms >= middle_ms;
        earlier.iter().rev().take(RECENT).find(holds_part).map_or_else(Airing::default, |session| Airing {
            since_ms: Some(session.start_ms),
            // A source on the other side of a partition replaces a fallback without beginning a new session.
            replaced_ms: session.source_ms.map(|(from_ms, until_ms)| {
                (from_ms + MAX_SKEW_MS).max(until_ms.min(part.start_ms) - MAX_BRIEF_SOURCE_MS)
            }),
            ..session.airing
        })
    }
}
