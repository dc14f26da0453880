//! Turns recorded frames into seekable audio files that state their length. The audio is not re-encoded.
//!
//! A file's head depends on all of its audio. [`Remuxer`] therefore emits the body first, and the head at the end.

mod flac;
mod m4a;
mod mp3;
mod ogg;
mod webm;

use std::{ops::Range, sync::Arc, time::Duration};

use crate::{
    AudioCodec, Container, Cut, FrameKind, Track,
    demux::Demuxer,
    track::{Packet, rescale},
};

/// The encoder name in the files' tags.
const WRITER_NAME: &str = "autoradio";
const US_PER_S: u32 = 1_000_000;

type TrackPackets = (Arc<Track>, Vec<Packet>);

/// The stream has video, several tracks or an unknown codec.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the recording has several audio tracks or an unknown codec")]
pub struct NotAudio;

/// A step of the output.
#[derive(Debug)]
pub enum Output {
    /// The next bytes of the current file's body.
    Body(Vec<u8>),
    /// The current file is complete. Any further bytes belong to a new file.
    End(FileEnd),
}

/// The last part of a file, and a description of it.
#[derive(Debug)]
pub struct FileEnd {
    /// The bytes that precede the body.
    pub head: Vec<u8>,
    /// The bytes that follow the body.
    pub tail: Vec<u8>,
    /// The container of the recorded stream. [`Container::Adts`] is written as MP4, because ADTS cannot state a length.
    pub container: Container,
    /// The decoder's parameters.
    pub track: Arc<Track>,
    /// When the first packet was on air, in milliseconds since 1970.
    pub start_ms: u64,
    /// The play time.
    pub duration: Duration,
}

/// Writes one container.
trait Muxer {
    /// Appends a packet to the body. `samples` is the play time of all earlier packets.
    fn push(&mut self, track: &Track, samples: u64, packet: &Packet, body: &mut Vec<u8>);
    /// Returns the head and the tail. `samples` is the total play time.
    fn finish(&mut self, track: &Track, samples: u64) -> (Vec<u8>, Vec<u8>);
}

/// The file that is being written.
struct OpenFile {
    muxer: Box<dyn Muxer + Send>,
    container: Container,
    track: Arc<Track>,
    first: Packet,
    start_ms: u64,
    samples: u64,
}

impl OpenFile {
    fn new(container: Container, track: Arc<Track>, first: Packet, start_ms: u64) -> Self {
        let muxer: Box<dyn Muxer + Send> = match container {
            Container::Mp3 | Container::Ts | Container::Bytes => Box::new(mp3::Mp3::default()),
            Container::Adts => Box::new(m4a::M4a::default()),
            Container::Ogg => Box::new(ogg::Ogg::new(&track)),
            Container::WebM => Box::new(webm::WebM::default()),
            Container::Flac => Box::new(flac::Flac),
        };
        Self { muxer, container, track, first, start_ms, samples: 0 }
    }

    /// Whether a decoder can go on with this packet.
    fn accepts(&self, track: &Track, packet: &Packet) -> bool {
        match (self.track.codec, track.codec) {
            (AudioCodec::Mp3, AudioCodec::Mp3) => mp3::is_same_format(&self.first.data, &packet.data),
            (AudioCodec::Flac, AudioCodec::Flac) => flac::is_same_format(&self.track, track),
            _ => *self.track == *track,
        }
    }

    fn push(&mut self, mut packet: Packet, body: &mut Vec<u8>) {
        if self.track.codec == AudioCodec::Flac {
            let Some(renumbered) = flac::renumber(&packet.data, self.samples) else { return };
            packet.data = renumbered;
        }
        self.muxer.push(&self.track, self.samples, &packet, body);
        self.samples += u64::from(packet.samples);
    }

    fn finish(mut self) -> FileEnd {
        let (head, tail) = self.muxer.finish(&self.track, self.samples);
        let duration = Duration::from_micros(self.samples * u64::from(US_PER_S) / u64::from(self.track.rate_hz));
        FileEnd { head, tail, container: self.container, track: self.track, start_ms: self.start_ms, duration }
    }
}

/// Writes the audio of a time range into one file, across changes of source. A new file begins only where a decoder
/// could not continue, such as at a new sample rate or new Vorbis codebooks.
pub struct Remuxer {
    range_ms: Range<u64>,
    container: Container,
    demuxer: Demuxer,
    file: Option<OpenFile>,
}

impl Remuxer {
    /// Creates a remuxer that keeps the packets that were on air in `range_ms`.
    #[must_use]
    pub fn new(range_ms: Range<u64>) -> Self {
        Self { range_ms, container: Container::Bytes, demuxer: Demuxer::default(), file: None }
    }

    /// Announces frames that do not continue the previous ones.
    pub fn start(&mut self, content_type: &str) {
        (self.container, self.demuxer) = (Container::of_mime(content_type), Demuxer::default());
    }

    /// Adds consecutive frames. The first was on air at `time_ms`.
    pub fn push(&mut self, time_ms: u64, frames: &[Cut]) -> Result<Vec<Output>, NotAudio> {
        let (mut outputs, mut body, mut flicks) = (Vec::new(), Vec::new(), 0);
        for frame in frames {
            let Some((track, packets)) = self.packets(frame)? else { continue };
            for packet in packets {
                // Keep a packet if its middle is in the range, so that adjacent ranges share none.
                let middle_ms = time_ms.saturating_add(rescale(flicks + track.flicks(&packet) / 2, 1_000));
                flicks += track.flicks(&packet);
                if !self.range_ms.contains(&middle_ms) {
                    continue;
                }
                if let Some(file) = self.file.take_if(|file| !file.accepts(&track, &packet)) {
                    outputs.extend([Output::Body(std::mem::take(&mut body)), Output::End(file.finish())]);
                }
                let open = || OpenFile::new(self.container, track.clone(), packet.clone(), middle_ms);
                self.file.get_or_insert_with(open).push(packet, &mut body);
            }
        }
        outputs.push(Output::Body(body));
        Ok(outputs)
    }

    fn packets(&mut self, frame: &Cut) -> Result<Option<TrackPackets>, NotAudio> {
        match frame.kind {
            FrameKind::Title => Ok(None),
            _ if matches!(self.container, Container::Ts | Container::Bytes) => Err(NotAudio),
            FrameKind::Header => {
                self.demuxer = Demuxer::after_header(self.container, &frame.data);
                if self.demuxer.has_track() { Ok(None) } else { Err(NotAudio) }
            }
            FrameKind::Join | FrameKind::Continue => Ok(self.demuxer.audio(self.container, &frame.data)),
        }
    }

    /// Completes the last file. Returns `None` if the range held no audio.
    #[must_use]
    pub fn finish(self) -> Option<FileEnd> {
        self.file.map(OpenFile::finish)
    }
}
