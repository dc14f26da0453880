//! The numbered stream: a mount log in pieces that a browser can play as they are, each with the place where it ends.
//!
//! Who has a piece can ask any node for what comes after it.

use std::sync::Arc;

use autoradio_text::Title;

use crate::{AudioCodec, FrameKind, LogError, MountLog, Position, Track, demux::Demuxer, mp4, track::Packet, webm};

/// Frames of so many bytes make one piece.
const PIECE_BYTES_MAX: usize = 64 * 1024;

/// Some seconds of sound.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    /// Its last frame.
    pub upto: Position,
    /// The type of this and all later pieces, where it is the first of its track; `data` begins with what sets a decoder up then.
    pub content_type: Option<String>,
    /// When it plays, from the first piece on, in flicks.
    pub start_flicks: u64,
    /// How long it plays, in flicks.
    pub duration_flicks: u64,
    /// The title from its start on, where that is news.
    pub title: Option<Title>,
    /// A segment for Media Source Extensions.
    pub data: Vec<u8>,
}

/// One listener's place in a log.
#[derive(Debug)]
pub struct PieceReader {
    /// The first frame that it has not had, or a place before that which no frame has.
    next: Position,
    demuxer: Demuxer,
    /// The MIME types that the listener takes as packed audio; all else is put into MP4 or WebM.
    packed: Vec<String>,
    track: Option<Arc<Track>>,
    title: Option<Title>,
    time_flicks: u64,
    count: u64,
}

impl PieceReader {
    /// For what follows the frame `after`, which may be yet to come here. Without one, or where that has left the log or is long
    /// past, it begins `burst_us` before now; `None` while there is no frame to begin at.
    #[must_use]
    pub fn new(log: &MountLog, after: Option<Position>, burst_us: u64, packed: Vec<String>) -> Option<Self> {
        let next = match after.filter(|after| log.after(Some(*after), 0).is_ok() && !log.is_past(*after)) {
            Some(after) => Position { seq: after.seq.saturating_add(1), ..after },
            None => log.join_point(burst_us)?.first,
        };
        let demuxer = Demuxer::at(log, next.min(log.newest()?));
        let titles = log.frames().filter(|frame| frame.kind == FrameKind::Title);
        let title = match titles.clone().rfind(|title| title.position < next) {
            Some(title) => Some(Title::decode(&title.data)),
            // The one in force is in a frame that is yet to be read.
            None if titles.count() > 0 => None,
            None => log.title(),
        };
        Some(Self { next, demuxer, packed, track: None, title, time_flicks: 0, count: 0 })
    }

    /// The next piece; `None` while there is no more sound.
    ///
    /// # Errors
    /// [`LogError::Fallen`] where the next frame has left the log.
    pub fn next(&mut self, log: &MountLog) -> Result<Option<Piece>, LogError> {
        if let Some(seq) = self.next.seq.checked_sub(1) {
            log.after(Some(Position { seq, ..self.next }), 0)?;
        }
        let (mut sound, mut bytes) = (None::<(Arc<Track>, Vec<Packet>, Position)>, 0);
        for frame in log.frames_from(self.next) {
            if sound.is_some() && (frame.kind == FrameKind::Title || bytes >= PIECE_BYTES_MAX) {
                break;
            }
            if frame.kind == FrameKind::Title {
                self.title = Some(Title::decode(&frame.data));
            }
            let packets =
                log.container(frame.position.epoch).and_then(|container| self.demuxer.push(container, &frame));
            match (packets, &mut sound) {
                (Some((track, _)), Some((before, ..))) if track != *before => break,
                (Some((_, packets)), Some((_, all, upto))) => {
                    all.extend(packets);
                    *upto = frame.position;
                }
                (Some((track, packets)), None) => sound = Some((track, packets, frame.position)),
                (None, _) => {}
            }
            bytes += frame.data.len();
            self.next = Position { seq: frame.position.seq.saturating_add(1), ..frame.position };
        }
        Ok(sound.map(|(track, packets, upto)| self.piece(&track, &packets, upto)))
    }

    fn piece(&mut self, track: &Arc<Track>, packets: &[Packet], upto: Position) -> Piece {
        let is_first = self.track.replace(track.clone()).is_none_or(|before| before != *track);
        let (start_flicks, duration_flicks) = (self.time_flicks, track.duration_flicks(packets));
        self.time_flicks = start_flicks.saturating_add(duration_flicks);
        self.count += 1;
        let packed = track.codec.packed_type().filter(|packed| self.packed.iter().any(|taken| taken == packed));
        let (content_type, init, sound) = match (packed, track.codec) {
            (Some(packed), _) => {
                (packed.to_owned(), None, packets.iter().map(|packet| &packet.data[..]).collect::<Vec<_>>().concat())
            }
            (None, AudioCodec::Vorbis) => (
                "audio/webm; codecs=\"vorbis\"".to_owned(),
                is_first.then(|| webm::mux::init(track)),
                webm::mux::clusters(track, start_flicks, packets),
            ),
            (None, codec) => (
                // Firefox, which takes no packed MP3, knows it by no other name.
                format!(
                    "audio/mp4; codecs=\"{}\"",
                    if codec == AudioCodec::Mp3 { "mp3".into() } else { track.codec_name() }
                ),
                is_first.then(|| mp4::init(track)).flatten(),
                mp4::fragment(track, self.count, start_flicks, packets),
            ),
        };
        let data = match init {
            Some(init) => [init, sound].concat(),
            None => sound,
        };
        Piece {
            upto,
            content_type: is_first.then_some(content_type),
            start_flicks,
            duration_flicks,
            title: self.title.take(),
            data,
        }
    }
}
