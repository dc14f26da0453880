//! A mount's intro: audio that a new listener receives before the live stream.
//!
//! The listener receives the live stream's own headers, then the intro's audio, and then the live audio. A player
//! therefore sees one continuous stream whose time starts at 0. All listeners share one [`Intro`]. Each listener has an
//! [`IntroCursor`] while the intro plays, and a [`Retimer`] afterwards. The [`crate::numbered_stream`] needs neither,
//! because it builds its own container around the intro's packets.

mod checksum;
mod fade;
mod ogg_shift;
mod reservoir;
mod retimer;
#[cfg(test)]
mod tests;

use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use self::retimer::Retimer;
use self::{ogg_shift::OggShift, retimer::StreamEnd};
use crate::{
    AudioCodec, Change, Container, Cut, FrameKind, MountLog, Parser, Silence,
    demux::{Demuxer, frame_header},
    flac::FrameHeader,
    he_aac,
    ogg::{Stream, only_stream, packet_heads, pages},
    ogg_splice::OggSplice,
    track::Packet,
    webm::{cluster, setup::Setup},
    webm_splice,
};

/// Why an intro cannot precede a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IntroMismatch {
    /// The formats differ in codec, codec parameters, sample rate or channels.
    #[error("the file has not been transcoded to the mount's format yet")]
    Format,
    /// The stream is HE-AAC. A decoder that starts with a plain AAC intro ignores the upper half of HE-AAC's spectrum,
    /// or fails.
    #[error("the mount is in HE-AAC, which ffmpeg cannot encode; use AAC-LC, or remove the intro")]
    HeAac,
}

/// An intro in a mount's format, cut into chunks.
#[derive(Debug)]
pub struct Intro {
    container: Container,
    /// The file's codec headers. They are only compared with the live stream's headers, and are never sent to
    /// listeners.
    header: Bytes,
    /// The intro's audio. There is always at least one chunk.
    chunks: Vec<IntroChunk>,
}

#[derive(Debug)]
struct IntroChunk {
    /// The chunk's audio, which consists of complete frames.
    bytes: Bytes,
    /// The length of each frame in `bytes`.
    frame_lens: Vec<usize>,
    duration: Duration,
    end: StreamEnd,
}

/// One listener's position in an intro.
#[derive(Debug, Serialize, Deserialize)]
pub struct IntroCursor {
    /// The number of chunks that have been returned.
    chunks: usize,
    played: Duration,
    end: StreamEnd,
    /// For Ogg, maps the intro's pages into the logical stream whose headers the listener has received.
    ogg: Option<OggShift>,
}

impl Intro {
    /// The maximum length of an intro. The limit exists because every node keeps every intro in memory. A longer file
    /// is cut at this length plus one chunk. The extra chunk distinguishes a file that is too long from a file of
    /// exactly this length.
    pub const LENGTH_MAX: Duration = Duration::from_secs(60);
    /// The minimum play time of every chunk but the last. It matches the interval between writes to a listener.
    pub const CHUNK: Duration = Duration::from_secs(1);

    /// The ffmpeg filters that prepare a file for use as an intro. They limit its length, fade its first and last
    /// samples, and append enough silence for the decoder's state to settle before the live audio.
    pub(crate) fn filters() -> String {
        let fade = "afade=t=in:d=0.02,areverse";
        format!("atrim=duration={},{fade},{fade},apad=pad_dur=0.15", (Self::LENGTH_MAX + Self::CHUNK).as_secs())
    }

    /// Parses a file that was encoded with [`crate::Encoding::for_intro`]. Returns `None` if it has no audio.
    #[must_use]
    pub fn parse(content_type: &str, file: &Bytes) -> Option<Self> {
        let (container, mut parser) = (Container::of_mime(content_type), Parser::new(content_type));
        let mut cuts = parser.push(file);
        cuts.extend(parser.finish());
        match container {
            // Pass the pages through the splicer. It clears the end-of-stream flag, and counts the samples that the
            // last page would trim.
            Container::Ogg => {
                let mut splice = OggSplice::single_chain();
                cuts = cuts.into_iter().flat_map(|cut| splice.push(cut)).collect();
            }
            // Drop the last cluster. It holds only silence, and may make the decoder discard samples.
            Container::WebM => drop(cuts.pop()),
            Container::Mp3 | Container::Adts | Container::Flac => {}
            Container::Ts | Container::Bytes => return None,
        }
        let header = cuts.iter().find(|cut| cut.kind == FrameKind::Header).map(|cut| cut.data.clone());
        let mut intro = Self { container, header: header.unwrap_or_default(), chunks: Vec::new() };
        let (mut bytes, mut frame_lens, mut duration) = (Vec::new(), Vec::new(), Duration::ZERO);
        let mut audio = cuts.iter().filter(|cut| cut.kind != FrameKind::Header).peekable();
        while let Some(cut) = audio.next() {
            bytes.extend_from_slice(&cut.data);
            frame_lens.push(cut.data.len());
            duration += Duration::from_micros(cut.duration_us.into());
            if duration >= Self::CHUNK || audio.peek().is_none() {
                let (end, bytes) = (intro.end_of(cut)?, std::mem::take(&mut bytes).into_boxed_slice().into());
                let (frame_lens, duration) = (std::mem::take(&mut frame_lens), std::mem::take(&mut duration));
                intro.chunks.push(IntroChunk { bytes, frame_lens, duration, end });
            }
        }
        (!intro.chunks.is_empty()).then_some(intro)
    }

    /// The stream's timestamp and sequence counters after the frame `cut`.
    fn end_of(&self, cut: &Cut) -> Option<StreamEnd> {
        let at = |time| StreamEnd { time, ..StreamEnd::default() };
        match self.container {
            Container::Ogg => StreamEnd::of_ogg(&only_stream(&self.header)?, &cut.data),
            Container::WebM => {
                let setup = Setup::of_header(&self.header)?;
                Some(at(webm_splice::end(cluster::time(&cut.data)?, &cut.data, cut.duration_us, &setup)))
            }
            Container::Flac => {
                FrameHeader::parse(&cut.data).and_then(|last| (last.number + last.step()).try_into().ok()).map(at)
            }
            Container::Mp3 | Container::Adts | Container::Ts | Container::Bytes => Some(at(0)),
        }
    }

    /// The codec packets of the chunk at `index`, or `None` after the last chunk.
    pub(crate) fn packets(&self, index: usize) -> Option<Vec<Packet>> {
        let chunk = self.chunks.get(index)?;
        let (mut demuxer, mut rest) = (Demuxer::after_header(self.container, &self.header), chunk.bytes.clone());
        let frames = chunk.frame_lens.iter().filter_map(|len| demuxer.audio(self.container, &rest.split_to(*len)));
        Some(frames.flat_map(|(_, packets)| packets).collect())
    }

    /// The intro's play time.
    #[must_use]
    pub fn length(&self) -> Duration {
        self.chunks.iter().map(|chunk| chunk.duration).sum()
    }

    /// Whether the intro is so long that the end of its file may have been truncated.
    #[must_use]
    pub fn may_be_cut(&self) -> bool {
        self.length() >= Self::LENGTH_MAX + Self::CHUNK
    }

    /// Starts the intro for a listener of a stream with this codec `header`. `audio` is recent audio of that stream.
    ///
    /// # Errors
    /// A decoder could not continue from the intro to the stream.
    pub fn start(&self, content_type: &str, header: &Bytes, audio: &[u8]) -> Result<IntroCursor, IntroMismatch> {
        let format =
            |frames: &[u8]| frame_header(self.container, frames).map(|it| (it.samples, it.rate_hz, it.channels));
        let is_compatible = Container::of_mime(content_type) == self.container
            && match self.container {
                Container::Mp3 | Container::Adts => {
                    self.chunks.first().is_some_and(|first| format(&first.bytes) == format(audio))
                }
                _ => !header.is_empty() && Change::between(self.container, &self.header, header).is_none(),
            };
        if !is_compatible {
            return Err(IntroMismatch::Format);
        }
        if self.container == Container::Adts && he_aac::is_he_aac(audio) {
            return Err(IntroMismatch::HeAac);
        }
        let ogg = (self.container == Container::Ogg).then(|| OggShift::between_headers(&self.header, header));
        let ogg = ogg.map(|shift| shift.ok_or(IntroMismatch::Format)).transpose()?;
        Ok(IntroCursor { chunks: 0, played: Duration::ZERO, end: StreamEnd::default(), ogg })
    }

    /// Checks that the intro can precede the log's current stream. A log without audio passes.
    ///
    /// # Errors
    /// As for [`Self::start`].
    pub fn check(&self, log: &MountLog) -> Result<(), IntroMismatch> {
        let newest = log.frames().rev().filter(|frame| frame.kind == FrameKind::Join).take(he_aac::FRAMES);
        let frames: Vec<_> = newest.collect();
        let Some((last, start)) = frames.first().and_then(|last| Some((last, log.epoch_start(last.position.epoch)?)))
        else {
            return Ok(());
        };
        let header = log.header_for(last.position).map(|header| header.data).unwrap_or_default();
        let audio: Vec<&[u8]> = frames.iter().filter(|_| header.is_empty()).map(|frame| &frame.data[..]).collect();
        self.start(&start.content_type, &header, &audio.concat()).map(drop)
    }
}

impl IntroCursor {
    /// The play time of the chunks that have been returned.
    #[must_use]
    pub fn played(&self) -> Duration {
        self.played
    }

    /// Returns the next chunk as slices, or `None` after the last chunk. No audio is copied.
    pub fn next_chunk(&mut self, intro: &Intro) -> Option<Vec<Bytes>> {
        let chunk = intro.chunks.get(self.chunks)?;
        (self.chunks, self.played, self.end) = (self.chunks + 1, self.played + chunk.duration, chunk.end);
        let Some(shift) = &self.ogg else { return Some(vec![chunk.bytes.clone()]) };
        self.end = shift.end(chunk.end);
        Some(shift.apply(&chunk.bytes).0)
    }

    /// Ends the intro. `header` is the live stream's current codec header. `is_new_chain` is true if the listener has
    /// not received that header. Returns the bytes to send first, and the retimer for all live audio that follows.
    #[must_use]
    pub fn finish(self, content_type: &str, header: Bytes, is_new_chain: bool) -> (Vec<Bytes>, Retimer) {
        let container = Container::of_mime(content_type);
        if container != Container::Ogg || !is_new_chain {
            return (Vec::new(), Retimer::after(container, header, self.end));
        }
        // A new chain resets the decoder. The chain starts with silence, so that the live audio still fades in.
        let last_page = self.ogg.map(|shift| shift.last_page(self.end));
        let silence = Silence::first_ogg_page(&header);
        let stream = only_stream(&header);
        let end = stream.map(|stream| {
            let after_headers = StreamEnd { sequence: stream.sequence, ..StreamEnd::default() };
            silence.as_ref().and_then(|page| StreamEnd::of_ogg(&stream, page)).unwrap_or(after_headers)
        });
        let first = last_page.into_iter().chain([header.clone()]).chain(silence).collect();
        (first, Retimer::after(container, header, end.unwrap_or_default()))
    }
}

impl StreamEnd {
    /// Returns where `stream` stands at the end of `frame`: its granule position, page sequence number and block size.
    fn of_ogg(stream: &Stream, frame: &Bytes) -> Option<Self> {
        let pages = pages(frame);
        let last = pages.last()?;
        let block = packet_heads(pages.iter()).last().and_then(|head| stream.codec.block(head));
        Some(Self { time: last.granule()?, sequence: last.marks.sequence, block })
    }
}

/// Adjusts the first live packets after an intro, so that they start without a click. AAC, Opus and Vorbis fade in by
/// themselves.
pub(crate) fn fade_in(codec: AudioCodec, packets: &mut [Packet]) {
    match (codec, packets) {
        (AudioCodec::Mp3, packets) => {
            let audio = packets.iter().map(|packet| &packet.data[..]).collect::<Vec<_>>().concat();
            // A muted frame keeps its length.
            let mut rest = Bytes::from(reservoir::mute_incomplete_frames(&audio.into()).concat());
            for packet in packets {
                packet.data = rest.split_to(packet.data.len());
            }
        }
        (AudioCodec::Flac, [first, ..]) => {
            if let Some(faded) = fade::flac_frame(&first.data) {
                first.data = faded;
            }
        }
        _ => {}
    }
}
