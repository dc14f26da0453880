//! Cuts a mount's log into contiguous chunks of one write interval, which all its listeners share.
//!
//! Each listener then costs one write per interval and no copying (`docs/benchmarks.md`).

use std::{collections::VecDeque, sync::Arc, time::Duration};

use autoradio_media::{
    Chain, Change, Container, Frame, FrameKind, JoinPoint, LogError, MountLog, Position, buffer_size::bytes_for,
};
use autoradio_text::Title;
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};

/// The duration of a chunking round. With a shorter write interval, several seals form one round.
const ROUND: Duration = Duration::from_secs(1);
/// How many chunking rounds a chunk is kept for. This value limits how far a listener may fall behind. A limit on the
/// number of chunks would disconnect listeners after a replication stall, because one round then produces many chunks.
const SEALS_KEPT_MAX: u64 = 12;
/// Limit on the total size of the chunks. The most recently created batch of chunks is
/// always kept, because it has not been sent to any listener yet.
const KEPT_BYTES_MAX: usize = bytes_for(SEALS_KEPT_MAX * 1_000_000);
/// Maximum chunk size, chosen so that one write fits a typical socket buffer.
const CHUNK_BYTES_MAX: usize = 64 * 1024;
/// Maximum size of a burst in one buffer. A larger burst is read from the log in parts, so that a listener that stops
/// reading does not keep it in memory.
const BURST_BYTES_MAX: usize = 2 * 1024 * 1024;
/// The number of different burst sizes that are cached at a time: one for new listeners, one for transcoders, and one
/// for listeners that resume after a pause.
const BURSTS_MAX: usize = 3;
/// The maximum amount of audio that normally waits to be put into a chunk, in microseconds: the interval at which
/// chunks are built, plus one Ogg page. A larger amount means that the log was still catching up when chunks were last
/// built.
const UNSEALED_US_MAX: u64 = 2_000_000;

/// A contiguous part of a mount's stream.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Chunk {
    /// The data of one or more whole frames.
    pub bytes: Bytes,
    /// The MIME type of the stream.
    pub content_type: Arc<str>,
    /// The title in effect at the end of the chunk.
    pub title: Option<Title>,
    /// How the stream's format changes at the start of this chunk, if it does.
    pub change: Option<Change>,
    /// The decoder setup in effect at the end of the chunk.
    pub chain: Chain,
}

/// The first data for a new listener, which then continues with the chunks after `number`.
#[derive(Clone, Debug)]
pub struct ListenerStart {
    /// The stream headers followed by the burst.
    pub burst: Chunk,
    /// The link of the chained stream in which the burst starts, and the length of that link's headers in bytes.
    pub start: (Chain, usize),
    /// The first frame of the burst.
    pub first: Position,
    /// The number of the last chunk included in the burst.
    pub number: u64,
    /// The last frame in `burst`, if that is only the first part. The listener must then read the other parts with
    /// [`ListenerHandle::burst_after`](super::ListenerHandle::burst_after).
    pub rest: Option<Position>,
}

/// The continuation of a large burst.
#[derive(Clone, Debug)]
pub enum BurstPart {
    /// The next part, and its last frame.
    Next(Chunk, Position),
    /// The burst is complete. The listener continues after the chunk with this number.
    End(u64),
    /// The listener was too slow, and the next frame has left the log.
    Evicted,
}

/// The requested chunk has been dropped, because the listener was too slow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lagged {
    /// How many chunks the listener is behind. A chunk is about one write interval.
    pub behind: u64,
}

/// The chunks of one mount.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Chunks {
    /// The chunks, each with the number of the chunking round that produced it.
    chunks: VecDeque<(u64, Chunk)>,
    /// The number of the current chunking round.
    turn: u64,
    /// The part of a round that has passed since `turn` rose.
    #[serde(skip)]
    partial_turn: Duration,
    /// Bytes of all chunks.
    kept: usize,
    /// Number of the newest chunk; the first is 1.
    newest: u64,
    /// The last frame that has been put into a chunk or skipped.
    upto: Option<Position>,
    content_type: Option<Arc<str>>,
    title: Option<Title>,
    chain: Chain,
    /// Cached bursts for listeners that join before the next chunk, keyed by the requested microseconds and bytes.
    #[serde(skip)]
    bursts: Vec<((u64, usize), ListenerStart)>,
}

impl Chunks {
    /// Turns new frames into chunks and drops expired chunks. Returns the number of the newest chunk.
    pub(super) fn seal(&mut self, log: &MountLog, write_interval: Duration) -> u64 {
        self.partial_turn += write_interval;
        if self.partial_turn >= ROUND {
            (self.turn, self.partial_turn) = (self.turn + 1, Duration::ZERO);
        }
        self.gather(log);
        self.shrink(0, SEALS_KEPT_MAX);
        self.shrink(KEPT_BYTES_MAX, 1);
        self.newest
    }

    /// Drops the oldest chunks until the rest fits into `bytes_max`, but keeps those of the last `seals` rounds.
    pub(super) fn shrink(&mut self, bytes_max: usize, seals: u64) {
        while let Some((turn, chunk)) = self.chunks.front()
            && *turn + seals <= self.turn
            && self.kept > bytes_max
        {
            self.kept -= chunk.bytes.len();
            self.chunks.pop_front();
        }
    }

    /// The size of the chunks and the cached bursts.
    pub(super) fn bytes(&self) -> usize {
        self.kept + self.bursts.iter().map(|(_, start)| start.burst.bytes.len()).sum::<usize>()
    }

    /// Turns all frames after `upto` into chunks.
    fn gather(&mut self, log: &MountLog) {
        loop {
            let frames = match log.after(self.upto, CHUNK_BYTES_MAX) {
                Ok(frames) => frames,
                Err(LogError::Evicted { .. }) => {
                    let Some(oldest) = log.join_point(u64::MAX) else { return };
                    self.resume_at(log, oldest.first);
                    log.frames_from(oldest.first).take(1).collect()
                }
                Err(_) => Vec::new(),
            };
            let Some(chunk) = self.cut(log, frames) else { return };
            self.push(chunk);
        }
    }

    fn push(&mut self, chunk: Chunk) {
        if !chunk.bytes.is_empty() {
            self.kept += chunk.bytes.len();
            self.chunks.push_back((self.turn, chunk));
            self.newest += 1;
            self.bursts.clear();
        }
    }

    /// Makes a chunk of the leading frames that have the same format, and moves `upto` to the last of them.
    fn cut(&mut self, log: &MountLog, mut frames: Vec<Frame>) -> Option<Chunk> {
        frames.truncate(same_format_len(log, &frames));
        let (change, last) = (log.change(frames.first()?), frames.last()?.position);
        self.upto = Some(last);
        self.content_type =
            log.epoch_start(last.epoch).map(|e| e.content_type.as_str().into()).or(self.content_type.take());
        self.chain = self.chain.at(log, last);
        frames.retain(|frame| !log.ends_foreign_chain(frame));
        let bytes = self.concat(log, &frames);
        if Some(last) == log.newest() {
            // After a fork, the log's title can change without a title frame.
            self.title = log.title().or(self.title.take());
        }
        Some(Chunk { change, ..self.chunk(bytes) })
    }

    /// The part of a large burst that follows the frame `after`. The burst extends to the end of the newest chunk.
    pub(super) fn burst_after(&self, log: &MountLog, after: Position) -> BurstPart {
        let Ok(mut frames) = log.after(Some(after), CHUNK_BYTES_MAX) else { return BurstPart::Evicted };
        frames.retain(|frame| Some(frame.position) <= self.upto);
        let mut reader = Self { chain: self.chain, ..Self::default() };
        match reader.cut(log, frames).zip(reader.upto) {
            Some((part, last)) => BurstPart::Next(Chunk { title: self.title.clone(), ..part }, last),
            None => BurstPart::End(self.newest),
        }
    }

    /// Skips to the end of the log without making chunks. Used while there are no listeners.
    pub(super) fn skip(&mut self, log: &MountLog) {
        self.chunks.clear();
        self.kept = 0;
        self.bursts.clear();
        self.upto = log.newest();
    }

    /// Skips up to `time` of the audio that is not in a chunk yet, to a join point. Listeners cannot skip a format
    /// change. Returns the skipped time, or `None` if less than `time` is waiting.
    pub(super) fn skip_ahead(&mut self, log: &MountLog, time: Duration) -> Option<Duration> {
        let Some(upto) = self.upto else { return Some(time) };
        let is_change = |frame: &Frame| {
            let types = log.epoch_start(frame.position.epoch).zip(self.content_type.as_deref());
            log.change(frame).is_some()
                || types.is_none_or(|(start, sent)| !Container::same_stream(&start.content_type, sent))
        };
        let (mut passed, mut target) = (Duration::ZERO, None);
        for frame in log.frames_from(upto).filter(|frame| frame.position > upto) {
            if is_change(&frame) {
                passed = time;
                break;
            }
            if frame.kind == FrameKind::Join && passed <= time {
                target = Some((frame.position, passed));
            }
            passed += Duration::from_micros(frame.duration_us.into());
        }
        let (first, skipped) = (passed >= time).then(|| target.unwrap_or_default())?;
        if !skipped.is_zero() {
            self.resume_at(log, first);
        }
        Some(skipped)
    }

    /// Continues at the join point `first`. If it belongs to a later chain, listeners get that chain's headers.
    fn resume_at(&mut self, log: &MountLog, first: Position) {
        self.title = log.title_before(first).or(self.title.take());
        let header = log.header_for(first).filter(|header| Some(header.position) > self.upto);
        if let Some(chunk) = header.and_then(|header| self.cut(log, vec![header])) {
            self.push(chunk);
        }
        self.upto = Some(first.before());
    }

    /// Concatenates the frames' data. Title frames update `self.title` and add no bytes.
    fn concat(&mut self, log: &MountLog, frames: &[Frame]) -> Bytes {
        let audio_bytes = frames.iter().filter(|it| it.kind != FrameKind::Title).map(|it| it.data.len()).sum();
        let ends = frames.first().zip(frames.last()).filter(|_| frames.iter().all(|it| it.kind != FrameKind::Title));
        let shared = ends.and_then(|(first, last)| log.shared_data(first.position, last.position));
        // The sizes differ if a frame in between was left out.
        if let Some(shared) = shared.filter(|shared| shared.len() == audio_bytes) {
            return shared;
        }
        // A large frame has its own allocation in the log, even before it is packed.
        if let [only] = frames
            && only.kind != FrameKind::Title
            && only.data.len() >= CHUNK_BYTES_MAX / 4
        {
            return only.data.clone();
        }
        let mut bytes = BytesMut::with_capacity(audio_bytes);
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

    /// Builds the initial burst for a new listener. `minimum` is the smallest burst, as a duration in microseconds and
    /// a size in bytes. Returns `None` while the log has no join point.
    pub(super) fn join_at(&mut self, log: &MountLog, minimum: (u64, usize)) -> Option<ListenerStart> {
        if self.upto.is_none() {
            self.upto = log.newest();
        }
        if log.burst_us(self.upto?, 0, 0) > UNSEALED_US_MAX {
            self.gather(log);
        }
        if let Some((_, joined)) = self.bursts.iter().find(|(requested, _)| *requested == minimum) {
            return Some(joined.clone());
        }
        let burst_us = log.burst_us(self.upto?, minimum.0, minimum.1);
        let point = log.join_point(burst_us).or_else(|| header_only_join_point(log))?;
        if self.upto.is_some_and(|upto| upto < point.first) {
            // The burst is shorter than the unsealed audio. Seal that audio now, so that the burst can end at a chunk
            // boundary.
            self.gather(log);
        }
        let upto = self.upto?;
        let (frames, rest) = burst(log, point.first, upto);
        let mut bytes = BytesMut::new();
        bytes.extend_from_slice(point.header.as_ref().map_or(&[][..], |header| &header.data));
        let first_header = frames.first().filter(|first| first.kind == FrameKind::Header);
        let start = (self.chain.at(log, point.first), first_header.map_or(bytes.len(), |header| header.data.len()));
        self.chain = start.0.at(log, upto);
        // A new listener gets the current title, even if it was set before the burst starts.
        self.title = log.title().or(self.title.take());
        for frame in frames.iter().filter(|f| f.kind != FrameKind::Title && !log.ends_foreign_chain(f)) {
            bytes.extend_from_slice(&frame.data);
        }
        self.content_type =
            log.epoch_start(upto.epoch).map(|e| e.content_type.as_str().into()).or(self.content_type.take());
        let chain = if rest.is_some() { start.0 } else { self.chain };
        let burst = Chunk { chain, ..self.chunk(bytes.freeze()) };
        let joined = ListenerStart { burst, start, first: point.first, number: self.newest, rest };
        self.bursts.truncate(BURSTS_MAX - 1);
        self.bursts.push((minimum, joined.clone()));
        Some(joined)
    }

    pub(super) fn count_after(&self, number: u64) -> u64 {
        self.newest.saturating_sub(number)
    }

    /// The chunk after `number`, or `None` if it has not been sealed yet.
    pub(super) fn after(&self, number: u64) -> Result<Option<Chunk>, Lagged> {
        let behind = self.count_after(number);
        let Some(back) = usize::try_from(behind).ok().filter(|b| *b <= self.chunks.len()) else {
            return Err(Lagged { behind });
        };
        Ok(self.chunks.get(self.chunks.len() - back).map(|(_, chunk)| chunk.clone()))
    }
}

/// The join point of a stream that has headers but no audio yet. A stream can stay in this state for half a minute,
/// because losslessly encoded silence fills an Ogg page very slowly.
fn header_only_join_point(log: &MountLog) -> Option<JoinPoint> {
    let newest = log.frames().rfind(|frame| frame.kind != FrameKind::Title)?;
    (newest.kind == FrameKind::Header && newest.position.epoch == log.newest()?.epoch)
        .then_some(JoinPoint { first: newest.position, header: None })
}

/// Counts the leading frames that have the same format. A chunk must end at a format change, so that listeners who are
/// disconnected there receive all audio before it.
fn same_format_len(log: &MountLog, frames: &[Frame]) -> usize {
    let content_type = |frame: &Frame| log.epoch_start(frame.position.epoch).map(|epoch| epoch.content_type.as_str());
    let is_other = |(before, frame): (&Frame, &Frame)| {
        let types = || content_type(before).zip(content_type(frame));
        let same = before.position.epoch == frame.position.epoch
            || types().is_none_or(|(one, other)| Container::same_stream(one, other));
        !same || log.change(frame).is_some()
    };
    frames.iter().zip(frames.iter().skip(1)).position(is_other).map_or(frames.len(), |at| at + 1)
}

/// Collects the frames of a burst from `first` to `upto`. If they exceed [`BURST_BYTES_MAX`], returns only the first
/// frame, and its position.
fn burst(log: &MountLog, first: Position, upto: Position) -> (Vec<Frame>, Option<Position>) {
    let mut frames: Vec<_> = log.frames_from(first).take_while(|frame| frame.position <= upto).collect();
    let is_large = frames.iter().map(|frame| frame.data.len()).sum::<usize>() > BURST_BYTES_MAX;
    if is_large {
        frames.truncate(1);
    }
    (frames, is_large.then_some(first))
}

#[cfg(test)]
#[path = "chunks_tests.rs"]
mod tests;
