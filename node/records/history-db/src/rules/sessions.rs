//! Merges listener connections into sessions.
//!
//! The merger reads connections in order of start time, so its result does not depend on the order in which they were
//! stored. It only holds the sessions that a later connection can still continue.

use std::{cmp::Reverse, collections::BTreeMap, collections::BinaryHeap, ops::Range};

use super::{
    calendar::{HOUR_MS, MINUTE_MS},
    names::Name,
};
use crate::record::WriterId;

/// The longest pause within a session. Triton Digital uses the same value.
const MAX_PAUSE_MS: i64 = 3 * MINUTE_MS;
/// The longest overlap of a session's connections on two nodes. It allows for clock skew and for HLS segments.
const MAX_OVERLAP_MS: i64 = 10_000;
/// The longest overlap on one node, where a player may reconnect just before it closes the old connection.
const MAX_LOCAL_OVERLAP_MS: i64 = 2000;
/// The longest gap after a node's death that counts as listening time. It covers the seconds after the node's last
/// copied heartbeat, and the wait for an HLS player's next fetch.
pub(crate) const MAX_UNRECORDED_MS: i64 = 15_000;
/// A scan starts this long before a period, to find the sessions that continue into it.
pub(crate) const LOOKBACK_MS: i64 = HOUR_MS;
/// A scan ends this long after a period, to find the length class of each session that started in it.
pub(crate) const LOOKAHEAD_MS: i64 = 4 * HOUR_MS + 5 * MINUTE_MS;
/// The longest delay of a connection's audio. Listeners can rewind by a day, and then fall behind a little.
pub(crate) const MAX_DELAY_MS: i64 = 25 * HOUR_MS;
/// An HLS connection stays open for this long after its end, because only a timeout shows that the player has left.
const UNCONFIRMED_MS: i64 = 15_000;

/// Splits a stored transport into the way of listening and the delay in milliseconds.
pub(crate) fn split_transport(transport: &str) -> (&str, i64) {
    let split = transport.split_once('-').and_then(|(way, delay)| Some((way, delay.parse::<u32>().ok()?)));
    split.map_or((transport, 0), |(way, delay_ms)| (way, i64::from(delay_ms).min(MAX_DELAY_MS)))
}

/// Splits a stored transport into the rest and the length of the first burst in milliseconds.
pub(crate) fn split_burst(transport: &str) -> (&str, i64) {
    let split = transport.split_once('+').and_then(|(way, burst)| Some((way, burst.parse::<u16>().ok()?)));
    split.map_or((transport, 0), |(way, burst_ms)| (way, burst_ms.into()))
}

/// A connection, with the writer's heartbeat as its end if it is open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Span {
    pub start_ms: i64,
    pub end_ms: i64,
    pub is_open: bool,
    pub writer: WriterId,
    pub mount: Name,
    pub listener: u64,
    pub bytes: u64,
    pub player: Name,
    pub country: Name,
    pub transport: Name,
    /// How much earlier the connection's audio was on air. Zero for a live listener.
    pub delay_ms: i64,
    /// How much earlier audio the player received when it connected.
    pub burst_ms: i64,
    /// Set if this is no connection, but a [link](crate::Record::link) from this earlier hash of the listener.
    pub earlier: Option<u64>,
}

/// The part of a connection that does not overlap the previous connection of its session. After a node's death, it
/// includes the unrecorded time before the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Segment {
    pub start_ms: i64,
    pub session: u64,
    pub session_start_ms: i64,
    /// The end of the session's previous segment.
    pub previous_end_ms: Option<i64>,
    /// The listener's hash in that segment, if the key has changed since.
    pub earlier_listener: Option<u64>,
    pub span: Span,
}

impl Segment {
    /// The listening time within a range.
    pub(crate) fn within_ms(&self, from_ms: i64, until_ms: i64) -> u64 {
        (self.span.end_ms.min(until_ms) - self.start_ms.max(from_ms)).max(0) as u64
    }

    /// The time in which the segment's audio was on air.
    pub(crate) fn on_air_ms(&self) -> Range<i64> {
        let Span { end_ms, is_open, delay_ms, .. } = self.span;
        let end_ms = if is_open && delay_ms > 0 { (end_ms - UNCONFIRMED_MS).max(self.start_ms + 1) } else { end_ms };
        self.start_ms - delay_ms..end_ms - delay_ms
    }

    /// Like [`Self::on_air_ms`], but with the burst, which is no listening time.
    pub(crate) fn received_ms(&self) -> Range<i64> {
        let Range { start, end } = self.on_air_ms();
        (start - self.span.burst_ms).max(self.previous_end_ms.unwrap_or(0).min(start))..end
    }

    /// Whether no earlier segment of the session reaches into the time after `from_ms`.
    pub(crate) fn is_first_after(&self, from_ms: i64) -> bool {
        self.previous_end_ms.is_none_or(|end_ms| end_ms <= from_ms)
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Session {
    /// Unique within one scan.
    pub id: u64,
    pub first: Span,
    pub last: Span,
}

/// Receives the output of a [`Merger`].
pub(crate) trait Sink {
    /// Segments arrive in order of start time.
    fn segment(&mut self, segment: &Segment);
    /// A session arrives after all of its segments.
    fn session(&mut self, _session: &Session) {}
}

/// Mount, listener, end time and session id.
type Key = (Name, u64, i64, u64);

#[derive(Default)]
pub(crate) struct Merger {
    live: BTreeMap<Key, Session>,
    /// Segments wait here until no later connection can yield an earlier one.
    pending: BinaryHeap<Reverse<Segment>>,
    sessions: u64,
    swept_ms: i64,
}

impl Merger {
    pub(crate) fn push(&mut self, span: Span, sink: &mut impl Sink) {
        if let Some(earlier) = span.earlier {
            return self.rename(span.mount, earlier, span.listener);
        }
        if span.end_ms <= span.start_ms {
            return;
        }
        self.flush(span.start_ms - MAX_UNRECORDED_MS, sink);
        if span.start_ms - self.swept_ms > MAX_PAUSE_MS {
            self.sweep(span.start_ms, sink);
        }
        let previous = self.predecessor(&span).and_then(|key| self.live.remove(&key));
        self.sessions += u64::from(previous.is_none());
        let session = previous.map_or(Session { id: self.sessions, first: span, last: span }, |previous| Session {
            last: span,
            ..previous
        });
        let previous_end_ms = previous.map(|previous| previous.last.end_ms);
        let start_ms = previous.map_or(span.start_ms, |previous| resumes_at_ms(&previous.last, &span));
        let session_start_ms = session.first.start_ms;
        let earlier_listener = previous.map(|previous| previous.last.listener).filter(|hash| *hash != span.listener);
        let segment =
            Segment { start_ms, session: session.id, session_start_ms, previous_end_ms, earlier_listener, span };
        self.pending.push(Reverse(segment));
        self.live.insert((span.mount, span.listener, span.end_ms, session.id), session);
    }

    pub(crate) fn finish(mut self, sink: &mut impl Sink) {
        self.flush(i64::MAX, sink);
        self.sweep(i64::MAX, sink);
    }

    /// Lets connections with the hash `new` continue the sessions of `old`.
    fn rename(&mut self, mount: Name, old: u64, new: u64) {
        let sessions = (mount, old, i64::MIN, 0)..=(mount, old, i64::MAX, u64::MAX);
        for ((_, _, end_ms, id), session) in Vec::from_iter(self.live.extract_if(sessions, |_, _| true)) {
            self.live.insert((mount, new, end_ms, id), session);
        }
    }

    /// Finds the session whose end is closest to the start of the connection, among those that it may continue.
    fn predecessor(&self, span: &Span) -> Option<Key> {
        let at = |offset_ms: i64| (span.mount, span.listener, span.start_ms + offset_ms, 0);
        // Most connections continue no session, which one search shows.
        self.live.range(at(-MAX_PAUSE_MS)..).next().filter(|(key, _)| **key < at(MAX_OVERLAP_MS + 1))?;
        let paused = self.live.range(at(-MAX_PAUSE_MS)..at(1)).next_back();
        let overlapping =
            self.live.range(at(1)..at(MAX_OVERLAP_MS + 1)).find(|(_, session)| is_handover(&session.last, span));
        let closest = paused.into_iter().chain(overlapping).min_by_key(|(key, _)| key.2.abs_diff(span.start_ms));
        closest.map(|(key, _)| *key)
    }

    fn flush(&mut self, now_ms: i64, sink: &mut impl Sink) {
        while let Some(Reverse(segment)) = self.pending.peek().filter(|next| next.0.start_ms <= now_ms) {
            sink.segment(segment);
            self.pending.pop();
        }
    }

    fn sweep(&mut self, now_ms: i64, sink: &mut impl Sink) {
        self.swept_ms = now_ms;
        self.live.retain(|_, session| {
            let live = session.last.end_ms + MAX_PAUSE_MS >= now_ms;
            if !live {
                sink.session(session);
            }
            live
        });
    }
}

/// The time from which a session's next connection counts.
fn resumes_at_ms(old: &Span, new: &Span) -> i64 {
    let is_failover = old.is_open && old.writer != new.writer && new.start_ms - old.end_ms <= MAX_UNRECORDED_MS;
    if is_failover { old.end_ms } else { old.end_ms.max(new.start_ms) }
}

/// Whether two overlapping connections belong to one player. Connections that overlap for most of their length are
/// parallel players, however short they are.
fn is_handover(old: &Span, new: &Span) -> bool {
    let overlap_ms = old.end_ms - new.start_ms;
    let limit_ms = if old.writer == new.writer { MAX_LOCAL_OVERLAP_MS } else { MAX_OVERLAP_MS };
    overlap_ms <= limit_ms && 2 * overlap_ms <= (old.end_ms - old.start_ms).min(new.end_ms - new.start_ms)
}
