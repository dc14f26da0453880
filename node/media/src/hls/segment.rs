//! Builds HLS segments: packed audio (RFC 8216 §3.4) for MP3 and AAC, and fragmented MP4 (§3.3) for Opus and FLAC.

use std::sync::Arc;

use bytes::Bytes;
use crc::{CRC_32_ISCSI, Crc};

use super::{SegmentMark, id3};
use crate::{AudioCodec, MountLog, Position, Track, mp4};

static CRC: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);

/// Returns the file extension of a codec's segments, or `None` for Vorbis, which HLS cannot carry.
#[must_use]
pub fn extension(codec: AudioCodec) -> Option<&'static str> {
    match codec {
        AudioCodec::Mp3 => Some("mp3"),
        AudioCodec::Aac => Some("aac"),
        AudioCodec::Opus | AudioCodec::Flac => Some("m4s"),
        AudioCodec::Vorbis => None,
    }
}

/// A complete HLS segment. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// The segment boundary in the log at which this segment starts.
    pub mark: SegmentMark,
    /// The frame in which the next segment starts. Any node that has this frame can build the segment.
    pub end: Position,
    /// The play time in flicks (1/705,600,000 s).
    pub duration_flicks: u64,
    /// The codec parameters of the segment's audio.
    pub track: Arc<Track>,
    /// The response body for the segment.
    pub data: Bytes,
    /// Checksum of `data`. It is part of the URL, because during a network partition two origins may give the same
    /// number to different segments.
    pub checksum: u32,
    /// The initialization section of fragmented MP4, and the checksum that names it.
    pub init: Option<(u32, Bytes)>,
}

impl Segment {
    /// Builds the segment with this number. Returns `None` if the log lacks part of it, or HLS cannot carry its codec.
    #[must_use]
    pub fn of(log: &MountLog, number: u64) -> Option<Self> {
        let (mark, next) = (log.mark(number)?, log.mark(number.checked_add(1)?)?);
        let (track, packets) = log.packets_between(mark, Some(next))?;
        let (data, init) = if track.codec.packed_type().is_some() {
            let mut data = id3::tag(Some(mark.start_flicks), &mark.title);
            packets.iter().for_each(|packet| data.extend_from_slice(&packet.data));
            (data, None)
        } else {
            let init = mp4::init(&track)?;
            let titled = || mp4::id3_event(&track, number, mark.start_flicks, &id3::tag(None, &mark.title));
            let event = if mark.title.is_empty() { Vec::new() } else { titled() };
            let data = [event, mp4::fragment(&track, number, mark.start_flicks, &packets)].concat();
            (data, Some((CRC.checksum(&init), init.into())))
        };
        let checksum = CRC.checksum(&data);
        let (duration_flicks, data) = (track.duration_flicks(&packets), data.into_boxed_slice().into());
        Some(Self { mark: mark.clone(), end: next.frame, duration_flicks, track, data, checksum, init })
    }

    /// The segment's MIME type.
    #[must_use]
    pub fn content_type(&self) -> &'static str {
        self.track.codec.packed_type().unwrap_or("audio/mp4")
    }
}
