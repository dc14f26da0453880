//! Takes from an MPEG transport stream its first audio stream that a mount can carry, and its timed ID3 metadata.

use autoradio_media::ts::{Item, Reader, Stream};

use super::{SegmentError, elementary::Codec, titles};

/// The stream type of metadata in PES packets, which HLS uses for ID3.
const METADATA: u8 = 0x15;
/// The stream type of private data. Its descriptors name the codec.
const PRIVATE: u8 = 0x06;

/// The payloads of a segment.
#[derive(Default)]
pub(super) struct Payload {
    /// The audio stream.
    pub(super) audio: Vec<u8>,
    /// The codec parameters, if `audio` is Opus.
    pub(super) opus: Option<Codec>,
    /// The ID3 tags, each with its position in `audio`.
    pub(super) tags: Vec<(usize, Vec<u8>)>,
}

/// Reads consecutive segments. It remembers the programme tables, because a segment may lack them.
#[derive(Debug, Default)]
pub(super) struct TransportStreamReader {
    reader: Reader,
    programme: Option<Result<Programme, SegmentError>>,
}

#[derive(Clone, Debug)]
struct Programme {
    audio_pid: u16,
    opus: Option<Codec>,
    metadata_pid: Option<u16>,
}

/// Returns `data` from its first packet on, or `None` if it is not a transport stream.
pub(super) fn packets(data: &[u8]) -> Option<&[u8]> {
    Reader::find_packets(data.get(titles::tag_length(data).unwrap_or(0)..)?)
}

impl TransportStreamReader {
    pub(super) fn read(&mut self, mut data: &[u8]) -> Result<Payload, SegmentError> {
        let mut payload = Payload::default();
        while let Some(item) = self.reader.next_item(&mut data) {
            match (item, &self.programme) {
                (Item::Streams(streams), _) => self.programme = Some(Programme::choose(&streams)),
                (Item::Data { pid, bytes, .. }, Some(Ok(programme))) if pid == programme.audio_pid => {
                    payload.audio.extend_from_slice(bytes);
                }
                (Item::Data { pid, is_start, bytes }, Some(Ok(programme))) if Some(pid) == programme.metadata_pid => {
                    payload.add_metadata(is_start, bytes);
                }
                _ => {}
            }
        }
        let programme = self.programme.clone().ok_or(SegmentError::NotAudio("MPEG-TS without a programme table"))??;
        Ok(Payload { opus: programme.opus, ..payload })
    }
}

impl Payload {
    fn add_metadata(&mut self, is_start: bool, bytes: &[u8]) {
        // A tag may span several PES packets. ffmpeg puts a header of five bytes in front of it.
        let start = [0, 5].into_iter().filter_map(|at| bytes.get(at..)).find(|it| it.starts_with(b"ID3"));
        if let Some(tag) = start.filter(|_| is_start) {
            self.tags.push((self.audio.len(), tag.to_vec()));
        } else if let Some((_, tag)) = self.tags.last_mut() {
            tag.extend_from_slice(bytes);
        }
    }
}

impl Programme {
    fn choose(streams: &[Stream]) -> Result<Self, SegmentError> {
        let metadata_pid = streams.iter().find(|stream| stream.kind == METADATA).map(|stream| stream.pid);
        let mut error = SegmentError::NoAudioTrack;
        for stream in streams {
            match audio_codec(stream) {
                Ok(opus) => return Ok(Self { audio_pid: stream.pid, opus, metadata_pid }),
                Err(SegmentError::NoAudioTrack) => {}
                Err(unsupported) => error = unsupported,
            }
        }
        Err(error)
    }
}

/// Checks that a stream is audio that a mount can carry. Returns the codec parameters if it is Opus.
fn audio_codec(stream: &Stream) -> Result<Option<Codec>, SegmentError> {
    let unsupported = |name: &str| Err(SegmentError::Codec(name.into()));
    let has = |tag| stream.descriptor(tag).is_some();
    match stream.kind {
        // MPEG-1 audio, MPEG-2 audio and ADTS.
        0x03 | 0x04 | 0x0f => Ok(None),
        PRIVATE if stream.descriptor(0x05) == Some(b"Opus".as_slice()) => match stream.descriptor(0x7f) {
            Some(&[0x80, channels @ (1 | 2), ..]) => Ok(Some(Codec::opus(channels, 0, 0, &[0]))),
            _ => unsupported("multichannel Opus in MPEG-TS"),
        },
        PRIVATE if has(0x6a) || has(0x7a) => unsupported("AC-3 or E-AC-3"),
        0x81 | 0x87 => unsupported("AC-3 or E-AC-3"),
        0x11 => unsupported("AAC in LATM framing"),
        0x82 => unsupported("DTS"),
        0xc1 | 0xc2 | 0xcf => Err(SegmentError::Protected("SAMPLE-AES")),
        _ => Err(SegmentError::NoAudioTrack),
    }
}

/// Splits an Opus stream into its packets. Each one follows a control header with its length.
pub(super) fn opus_packets(mut data: &[u8]) -> Vec<&[u8]> {
    std::iter::from_fn(|| {
        let (&[0x7f, flags @ 0xe0..=0xff], rest) = data.split_first_chunk::<2>()? else { return None };
        let (size, rest) = rest.split_at_checked(rest.iter().position(|byte| *byte != 0xff)? + 1)?;
        // Skip the two optional trim fields and the optional extension.
        let mut rest = rest.get(2 * (flags & 0x18).count_ones() as usize..)?;
        if flags & 0x04 != 0 {
            rest = rest.get(1 + usize::from(*rest.first()?)..)?;
        }
        let (packet, after) = rest.split_at_checked(size.iter().copied().map(usize::from).sum())?;
        data = after;
        Some(packet).filter(|packet| !packet.is_empty())
    })
    .collect()
}
