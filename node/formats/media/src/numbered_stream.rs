//! Serves a mount log as chunks that a browser can play directly, each labelled with the position of its last frame.
//!
//! A client can use that position to resume the stream on any node.

#[cfg(test)]
mod tests;
mod video_chunker;
mod video_webm;

use std::{sync::Arc, time::Duration};

use autoradio_text::Title;

use self::video_chunker::{VideoChunker, VideoSegment};
use crate::{
    AudioCodec, FrameKind, Intro, LogError, MountLog, Position, Track, demux::Demuxer, intro::fade_in, mp4,
    track::Packet, video::Tracks, webm,
};

/// A chunk ends once its frames reach this size.
const CHUNK_BYTES_MAX: usize = 64 * 1024;
/// The entry in `packed` with which a client accepts video. Other clients would fail on it.
const ACCEPTS_VIDEO: &str = "video";

/// Up to a few seconds of audio or video, ready for Media Source Extensions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The position of the frame that completed the chunk, or `None` for a chunk of the intro.
    pub upto: Option<Position>,
    /// The MIME type, set on the first chunk of each track. `data` then starts with the initialization segment, if
    /// there is one.
    pub content_type: Option<String>,
    /// Whether the chunk starts with a key frame. `None` for audio.
    pub key_frame: Option<bool>,
    /// Start time on this reader's timeline, in flicks.
    pub start_flicks: u64,
    /// Play time in flicks.
    pub duration_flicks: u64,
    /// The new title, if it changes at the start of this chunk.
    pub title: Option<Title>,
    /// A segment for Media Source Extensions.
    pub data: Vec<u8>,
}

/// Reads chunks from a mount log for one listener.
#[derive(Debug)]
pub struct ChunkReader {
    /// The position of the next frame to read, or an unused position just before that frame.
    next: Position,
    demuxer: Demuxer,
    /// `None` if the listener accepts no video.
    video: Option<VideoChunker>,
    /// The MIME types that the listener accepts as packed audio. Other codecs are wrapped in MP4 or WebM.
    packed: Vec<String>,
    track: Option<Arc<Track>>,
    title: Option<Title>,
    /// The last title that was read, also after it has been sent.
    last_title: Option<Title>,
    time_flicks: u64,
    count: u64,
    /// Whether the next chunk is the first live audio after an intro.
    follows_intro: bool,
}

impl ChunkReader {
    /// Whether the log's current format can be sent to a listener that accepts `packed`.
    #[must_use]
    pub fn supports(log: &MountLog, packed: &[String]) -> bool {
        let has_playable_video = || Tracks::of(log).and_then(|tracks| video_chunker::content_type(&tracks)).is_some();
        Track::of(log).is_some() || (accepts_video(packed) && has_playable_video())
    }

    /// Creates a reader that starts after the frame `after`, which need not have arrived yet. If `after` is `None`,
    /// evicted or outdated, the reader starts `burst_us` behind the newest frame. Returns `None` if the log has no
    /// frame to start at.
    #[must_use]
    pub fn new(log: &MountLog, after: Option<Position>, burst_us: u64, packed: Vec<String>) -> Option<Self> {
        let after = after.filter(|after| log.after(Some(*after), 0).is_ok() && !log.is_outdated(*after));
        let next = match after {
            Some(after) => Position { seq: after.seq.saturating_add(1), ..after },
            None => log.join_point(burst_us)?.first,
        };
        let (video, first) = accepts_video(&packed).then(|| VideoChunker::new(log, next, after)).unzip();
        let next = first.unwrap_or(next);
        let demuxer = Demuxer::at(log, next.min(log.newest()?));
        let title = log.title_before(next);
        let last_title = title.clone();
        Some(Self {
            next,
            demuxer,
            video,
            packed,
            track: None,
            title,
            last_title,
            time_flicks: 0,
            count: 0,
            follows_intro: false,
        })
    }

    /// Returns the intro's chunk at `index`. Returns `None` after the last chunk, or if the intro cannot precede the
    /// log's stream. The chunk uses the live stream's track, so the decoder is not reset when the live audio starts.
    pub fn intro_chunk(&mut self, log: &MountLog, intro: &Intro, index: usize) -> Option<Chunk> {
        let track = self.track.clone().or_else(|| intro.check(log).ok().and_then(|()| Track::of(log)))?;
        let packets = intro.packets(index).filter(|packets| !packets.is_empty())?;
        Some(self.build_chunk(&track, &packets, None))
    }

    /// Makes this new reader continue the stream of `intro`, the reader that returned the intro's chunks.
    #[must_use]
    pub fn after_intro(self, intro: Self) -> Self {
        Self { track: intro.track, time_flicks: intro.time_flicks, count: intro.count, follows_intro: true, ..self }
    }

    /// The play time of the log's frames that have not been read yet.
    #[must_use]
    pub fn backlog(&self, log: &MountLog) -> Duration {
        crate::playout::duration(log.audio_us_after(self.next.before()))
    }

    /// A value that changes whenever [`Self::next`] has read video, even if that completed no chunk.
    #[must_use]
    pub fn video_progress(&self) -> Option<i64> {
        self.video.as_ref()?.progress()
    }

    /// Returns the next chunk, or `None` if the log does not hold one yet.
    ///
    /// # Errors
    /// [`LogError::Evicted`] if the next frame is no longer in the log.
    pub fn next(&mut self, log: &MountLog) -> Result<Option<Chunk>, LogError> {
        if let Some(seq) = self.next.seq.checked_sub(1) {
            log.after(Some(Position { seq, ..self.next }), 0)?;
        }
        let (mut audio, mut bytes) = (None::<(Arc<Track>, Vec<Packet>, Position)>, 0);
        for frame in log.frames_from(self.next) {
            // A title does not end the first chunk after an intro, because fading in can take several frames.
            let starts_chunk = frame.kind == FrameKind::Title && !self.follows_intro;
            if audio.is_some() && (starts_chunk || self.video_progress().is_some() || bytes >= CHUNK_BYTES_MAX) {
                break;
            }
            if frame.kind == FrameKind::Title {
                let title = Title::decode(&frame.data);
                if !title.changes_only_insert(self.last_title.as_ref()) {
                    self.title = Some(title.clone());
                }
                self.last_title = Some(title);
            }
            let container = log.container(frame.position.epoch);
            let packets = container.and_then(|container| self.demuxer.push(container, &frame));
            match (packets, &mut audio) {
                (Some((track, _)), Some((before, ..))) if track != *before => break,
                (Some((_, packets)), Some((_, all, upto))) => {
                    all.extend(packets);
                    *upto = frame.position;
                }
                (Some((track, packets)), None) => audio = Some((track, packets, frame.position)),
                (None, _) => {}
            }
            bytes += frame.data.len();
            self.next = Position { seq: frame.position.seq.saturating_add(1), ..frame.position };
            if let Some(segment) = container.and_then(|container| self.video.as_mut()?.push(container, &frame)) {
                let VideoSegment { content_type, is_key, start_flicks, duration_flicks, data } = segment;
                let (upto, key_frame, title) = (Some(frame.position), Some(is_key), self.title.take());
                self.track = None;
                return Ok(Some(Chunk { upto, content_type, key_frame, start_flicks, duration_flicks, title, data }));
            }
        }
        let Some((track, mut packets, upto)) = audio else { return Ok(None) };
        if std::mem::take(&mut self.follows_intro) {
            fade_in(track.codec, &mut packets);
        }
        Ok(Some(self.build_chunk(&track, &packets, Some(upto))))
    }

    fn build_chunk(&mut self, track: &Arc<Track>, packets: &[Packet], upto: Option<Position>) -> Chunk {
        let is_first = self.track.replace(track.clone()).is_none_or(|before| before != *track);
        let (start_flicks, duration_flicks) = (self.time_flicks, track.duration_flicks(packets));
        self.time_flicks = start_flicks.saturating_add(duration_flicks);
        self.count += 1;
        let packed = track.codec.packed_type().filter(|packed| self.packed.iter().any(|accepted| accepted == packed));
        let (content_type, init, audio) = match (packed, track.codec) {
            (Some(packed), _) => {
                (packed.to_owned(), None, packets.iter().map(|packet| &packet.data[..]).collect::<Vec<_>>().concat())
            }
            (None, AudioCodec::Vorbis) => (
                "audio/webm; codecs=\"vorbis\"".to_owned(),
                is_first.then(|| webm::mux::init(track)),
                webm::mux::clusters(track, start_flicks, packets),
            ),
            (None, codec) => (
                // Call the codec "mp3". Firefox needs MP3 wrapped in MP4, and recognizes the codec only by that name.
                format!(
                    "audio/mp4; codecs=\"{}\"",
                    if codec == AudioCodec::Mp3 { "mp3".into() } else { track.codec_name() }
                ),
                is_first.then(|| mp4::init(track)).flatten(),
                mp4::fragment(track, self.count, start_flicks, packets),
            ),
        };
        let data = match init {
            Some(init) => [init, audio].concat(),
            None => audio,
        };
        Chunk {
            upto,
            content_type: is_first.then_some(content_type),
            key_frame: None,
            start_flicks,
            duration_flicks,
            title: self.title.take(),
            data,
        }
    }
}

fn accepts_video(packed: &[String]) -> bool {
    packed.iter().any(|accepted| accepted == ACCEPTS_VIDEO)
}
