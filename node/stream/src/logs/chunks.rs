//! What listeners are sent: the log in contiguous pieces of about a second, made once and shared by all.
//!
//! A listener costs one write of shared bytes a second this way, and no copy (`docs/benchmarks.md`).

use std::{collections::VecDeque, sync::Arc};

use autoradio_media::{Chain, Change, Container, Frame, FrameKind, JoinPoint, LogError, MountLog, Position};
use autoradio_text::Title;
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};

/// Turns of the clock whose chunks are kept for listeners that lag; with one a second this is how far they may fall behind.
/// Turns and not chunks: what comes at once after the fabric stood still is many of these, and nobody is slow for it.
const TURNS_MAX: u64 = 12;
/// Bytes of chunks that are kept beyond those of the last turn, which all listeners are yet to be woken for: the log's own
/// bound.
const KEPT_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The largest chunk: one write of it fits an ordinary socket buffer.
const CHUNK_BYTES_MAX: usize = 64 * 1024;
/// The largest burst, unless join points lie further apart: ten seconds of the fattest audio.
const BURST_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Kinds of bursts that are kept at a time: that of new listeners, of transcoders, and of who goes on after a pause.
const BURSTS_MAX: usize = 3;
/// Chunks that end further back than a turn and a page of Ogg are those of a log that was being copied.
const UNSEALED_US_MAX: u64 = 2_000_000;

/// A contiguous piece of a mount's stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Chunk {
    /// Its bytes, frames whole.
    pub bytes: Bytes,
    /// The MIME type that it belongs to.
    pub content_type: Arc<str>,
    /// The title at its end.
    pub title: Option<Title>,
    /// What is another one from here on than before.
    pub change: Option<Change>,
    /// What a decoder is set up with at its end.
    pub chain: Chain,
}

/// How a listener starts: then it goes on with the chunks after `number`.
#[derive(Clone, Debug)]
pub struct Joined {
    /// Headers and burst.
    pub burst: Chunk,
    /// What it begins in, and how many of its bytes are the headers of that.
    pub start: (Chain, usize),
    /// The last chunk that the burst covers.
    pub number: u64,
}

/// A listener that asks for a chunk that is gone: it was too slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Missed {
    /// Seconds, about, that it is behind.
    pub behind: u64,
}

/// The chunks of one mount.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Chunks {
    /// With the turn that each was made in.
    chunks: VecDeque<(u64, Chunk)>,
    /// Turns of the clock so far.
    turn: u64,
    /// Bytes of all chunks.
    kept: usize,
    /// Number of the newest chunk; the first is 1.
    newest: u64,
    /// The log's frames up to here are in chunks.
    upto: Option<Position>,
    content_type: Option<Arc<str>>,
    title: Option<Title>,
    chain: Chain,
    /// The bursts for those who join before the next chunk, by the seconds and bytes asked for.
    #[serde(skip)]
    bursts: Vec<((u64, usize), Joined)>,
}

impl Chunks {
    /// Puts what the log has since the last turn into chunks, and forgets the oldest; returns the newest chunk's number.
    pub(super) fn seal(&mut self, log: &MountLog) -> u64 {
        self.turn += 1;
        self.gather(log);
        while let Some((turn, chunk)) = self.chunks.front()
            && *turn < self.turn
            && (*turn + TURNS_MAX <= self.turn || self.kept > KEPT_BYTES_MAX)
        {
            self.kept -= chunk.bytes.len();
            self.chunks.pop_front();
        }
        self.newest
    }

    /// Puts what the log has into chunks.
    fn gather(&mut self, log: &MountLog) {
        loop {
            let mut frames = match log.after(self.upto, CHUNK_BYTES_MAX) {
                Ok(frames) => frames,
                // So long nobody listened that the log went on without us: start at what there is.
                Err(LogError::Fallen { .. }) => log.after(None, CHUNK_BYTES_MAX).unwrap_or_default(),
                Err(_) => Vec::new(),
            };
            frames.truncate(alike(log, &frames));
            let change = frames.first().and_then(|first| log.change(first));
            let Some(last) = frames.last() else { return };
            self.upto = Some(last.position);
            self.content_type = log
                .epoch_start(last.position.epoch)
                .map(|e| e.content_type.as_str().into())
                .or(self.content_type.take());
            self.chain = self.chain.at(log, last.position);
            frames.retain(|frame| !log.ends_foreign_chain(frame));
            let bytes = self.join(&frames);
            if bytes.is_empty() {
                continue;
            }
            self.kept += bytes.len();
            self.chunks.push_back((self.turn, Chunk { change, ..self.chunk(bytes) }));
            self.newest += 1;
            self.bursts.clear();
        }
    }

    /// Passes over what the log has, while nobody listens.
    pub(super) fn skip(&mut self, log: &MountLog) {
        self.chunks.clear();
        self.kept = 0;
        self.bursts.clear();
        self.upto = log.newest();
    }

    /// Leaves out the frames that are in no chunk yet, except for the last `keep_us`. It does not skip a change of the stream.
    pub(super) fn skip_to_last(&mut self, log: &MountLog, keep_us: u64) {
        let Some((upto, point)) = self.upto.zip(log.join_point(keep_us)).filter(|(upto, point)| *upto < point.first)
        else {
            return;
        };
        let mut skipped = log.frames_from(upto).filter(|frame| upto < frame.position && frame.position <= point.first);
        let is_same_stream = |frame: &Frame| {
            let types = log.epoch_start(frame.position.epoch).zip(self.content_type.as_deref());
            frame.kind != FrameKind::Header
                && log.change(frame).is_none()
                && types.is_some_and(|(start, sent)| Container::same_stream(&start.content_type, sent))
        };
        if self.chain.header == point.header.map(|header| header.position)
            && skipped.all(|frame| is_same_stream(&frame))
        {
            (self.upto, self.title) = (Some(point.first.before()), log.title().or(self.title.take()));
        }
    }

    /// Frames as one piece; titles are taken note of and are no audio.
    fn join(&mut self, frames: &[Frame]) -> Bytes {
        let mut bytes = BytesMut::with_capacity(frames.iter().map(|f| f.data.len()).sum());
        for frame in frames {
            if frame.kind == FrameKind::Title {
                self.title = Some(Title::decode(&frame.data));
            } else {
                bytes.extend_from_slice(&frame.data);
            }
        }
        bytes.freeze()
    }

    fn chunk(&self, bytes: Bytes) -> Chunk {
        Chunk {
            bytes,
            content_type: self.content_type.clone().unwrap_or_else(|| "application/octet-stream".into()),
            title: self.title.clone(),
            change: None,
            chain: self.chain,
        }
    }

    /// Where a new listener starts that wants at least so many microseconds and bytes; `None` while the log has no frame to start at.
    pub(super) fn join_at(&mut self, log: &MountLog, least: (u64, usize)) -> Option<Joined> {
        if self.upto.is_none() {
            self.upto = log.newest();
        }
        if log.burst_us(self.upto?, 0, 0) > UNSEALED_US_MAX {
            self.gather(log);
        }
        if let Some((_, joined)) = self.bursts.iter().find(|(asked, _)| *asked == least) {
            return Some(joined.clone());
        }
        let burst_us = log.burst_us(self.upto?, least.0, least.1);
        let point = log.join_point(burst_us).or_else(|| headers_alone(log))?;
        if self.upto.is_some_and(|upto| upto < point.first) {
            // A burst shorter than a chunk: what it starts with must be in a chunk that is over.
            self.gather(log);
        }
        let upto = self.upto?;
        let (point, frames) = burst(log, point, burst_us, upto)?;
        let mut bytes = BytesMut::new();
        bytes.extend_from_slice(point.header.as_ref().map_or(&[][..], |header| &header.data));
        let first_header = frames.first().filter(|first| first.kind == FrameKind::Header);
        let start = (self.chain.at(log, point.first), first_header.map_or(bytes.len(), |header| header.data.len()));
        self.chain = start.0.at(log, upto);
        // A title that is in force counts for a listener that joins now, whenever it came.
        self.title = log.title().or(self.title.take());
        for frame in frames.iter().filter(|f| f.kind != FrameKind::Title && !log.ends_foreign_chain(f)) {
            bytes.extend_from_slice(&frame.data);
        }
        self.content_type =
            log.epoch_start(upto.epoch).map(|e| e.content_type.as_str().into()).or(self.content_type.take());
        let joined = Joined { burst: self.chunk(bytes.freeze()), start, number: self.newest };
        self.bursts.truncate(BURSTS_MAX - 1);
        self.bursts.push((least, joined.clone()));
        Some(joined)
    }

    /// The chunk after `number`; `None` while there is none.
    pub(super) fn after(&self, number: u64) -> Result<Option<Chunk>, Missed> {
        let behind = self.newest.saturating_sub(number);
        let Some(back) = usize::try_from(behind).ok().filter(|b| *b <= self.chunks.len()) else {
            return Err(Missed { behind });
        };
        Ok(self.chunks.get(self.chunks.len() - back).map(|(_, chunk)| chunk.clone()))
    }
}

/// Where a listener starts while there are headers and no sound yet: lossless silence takes half a minute to fill a page.
fn headers_alone(log: &MountLog) -> Option<JoinPoint> {
    let newest = log.frames().rfind(|frame| frame.kind != FrameKind::Title)?;
    (newest.kind == FrameKind::Header && newest.position.epoch == log.newest()?.epoch)
        .then_some(JoinPoint { first: newest.position, header: None })
}

/// How many of these frames are of one stream for who decodes it: some listeners are let go where it becomes another, and get all
/// that is before.
fn alike(log: &MountLog, frames: &[Frame]) -> usize {
    let content_type = |frame: &Frame| log.epoch_start(frame.position.epoch).map(|epoch| epoch.content_type.as_str());
    let is_other = |(before, frame): (&Frame, &Frame)| {
        let types = || content_type(before).zip(content_type(frame));
        let same = before.position.epoch == frame.position.epoch
            || types().is_none_or(|(one, other)| Container::same_stream(one, other));
        !same || log.change(frame).is_some()
    };
    frames.iter().zip(frames.iter().skip(1)).position(is_other).map_or(frames.len(), |at| at + 1)
}

/// The frames from a join point to `upto`, all of them, since the chunks go on there: a burst of too many bytes starts
/// later, and is let be where no join point is nearer.
fn burst(log: &MountLog, mut point: JoinPoint, mut burst_us: u64, upto: Position) -> Option<(JoinPoint, Vec<Frame>)> {
    loop {
        let frames = log.frames_from(point.first).take_while(|frame| frame.position <= upto);
        if burst_us == 0 || frames.clone().map(|frame| frame.data.len()).sum::<usize>() <= BURST_BYTES_MAX {
            return Some((point, frames.collect()));
        }
        burst_us -= burst_us.div_ceil(4);
        let nearer = log.join_point(burst_us).filter(|nearer| nearer.first <= upto);
        match nearer {
            Some(nearer) => point = nearer,
            // The chunks end before the next one.
            None => burst_us = 0,
        }
    }
}

#[cfg(test)]
#[path = "chunks_tests.rs"]
mod tests;
