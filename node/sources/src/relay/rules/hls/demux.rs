//! Recognizes an HLS segment by its bytes, and extracts its audio and titles.

use autoradio_media::Container;
use autoradio_text::Title;
use bytes::Bytes;

use super::{
    SegmentError,
    elementary::{StreamWriter, container_of},
    mp4::{self, Mp4Reader},
    titles,
    transport_stream::{self, TransportStreamReader},
};

/// The maximum number of ID3 tags that are parsed per segment.
const TAGS_MAX: usize = 16;

/// The contents of a segment.
#[derive(Debug)]
pub struct Audio {
    /// The format of `data`.
    pub format: Container,
    /// Audio that continues the audio of the previous segment.
    pub data: Bytes,
    /// The titles in the segment's ID3 tags, each with the offset in `data` at which it starts.
    pub titles: Vec<(usize, Title)>,
}

/// Extracts the audio from the consecutive segments of one stream.
#[derive(Debug, Default)]
pub struct Demuxer {
    /// The mount's `charset` setting, which applies to ID3 text that is not Unicode.
    pub charset: Option<String>,
    transport_stream: TransportStreamReader,
    mp4: Mp4Reader,
    writer: StreamWriter,
}

/// Whether `data` is an unencrypted initialization section. Packagers disagree on whether a key applies to it.
#[must_use]
pub fn is_clear_init(data: &[u8]) -> bool {
    mp4::is_mp4(data)
}

impl Demuxer {
    /// Reads an initialization section, which applies to the segments that follow.
    ///
    /// # Errors
    /// The section is invalid, or describes no audio that a mount can carry.
    pub fn initialize(&mut self, data: &[u8]) -> Result<(), SegmentError> {
        match transport_stream::packets(data) {
            _ if mp4::is_mp4(data) => self.mp4.read(data, 0).map(drop),
            Some(packets) => self.transport_stream.read(packets).map(drop),
            None => Err(SegmentError::InvalidMp4("its initialization section has no MP4 boxes".into())),
        }
    }

    /// Reads a segment. `file_offset` is the start of its byte range.
    ///
    /// # Errors
    /// The segment has no audio that a mount can carry.
    pub fn read(&mut self, data: &[u8], file_offset: u64) -> Result<Audio, SegmentError> {
        let (mut out, charset) = (Vec::new(), self.charset.as_deref());
        let (format, titles) = if mp4::is_mp4(data) {
            let fragments = self.mp4.read(data, file_offset)?;
            if fragments.samples.is_empty() {
                return Err(SegmentError::NotAudio("MP4 without audio fragments"));
            }
            let format = self.writer.write(fragments.codec, &fragments.samples, &mut out);
            (format, titles_of(&fragments.tags, fragments.samples.len(), out.len(), charset))
        } else if let Some(packets) = transport_stream::packets(data) {
            let payload = self.transport_stream.read(packets)?;
            let format = match &payload.opus {
                Some(codec) => self.writer.write(codec, &transport_stream::opus_packets(&payload.audio), &mut out),
                None => {
                    out.extend_from_slice(&payload.audio);
                    container_of(&out)?
                }
            };
            (format, titles_of(&payload.tags, payload.audio.len(), out.len(), charset))
        } else {
            let tags = split_tags(data, &mut out);
            (container_of(&out)?, titles_of(&tags, out.len(), out.len(), charset))
        };
        Ok(Audio { format, data: out.into(), titles })
    }
}

/// Parses tags whose positions range up to `input_length`, and scales the positions to `output_length`.
fn titles_of(
    tags: &[(usize, Vec<u8>)],
    input_length: usize,
    output_length: usize,
    charset: Option<&str>,
) -> Vec<(usize, Title)> {
    let scale = |at: usize| (at as u64 * output_length as u64 / input_length.max(1) as u64) as usize;
    tags.iter().take(TAGS_MAX).filter_map(|(at, tag)| Some((scale(*at), titles::of_id3(tag, charset)?))).collect()
}

/// Copies packed audio to `audio` without its ID3 tags. Returns the tags with their positions in `audio`.
fn split_tags(mut data: &[u8], audio: &mut Vec<u8>) -> Vec<(usize, Vec<u8>)> {
    let mut tags = Vec::new();
    let find = |data: &[u8]| (0..data.len()).find_map(|at| Some((at, titles::tag_length(data.get(at..)?)?)));
    while let Some((at, length)) = find(data).filter(|_| tags.len() < TAGS_MAX) {
        let (before, rest) = data.split_at(at);
        let (tag, after) = rest.split_at(length);
        audio.extend_from_slice(before);
        tags.push((audio.len(), tag.to_vec()));
        data = after;
    }
    audio.extend_from_slice(data);
    tags
}
