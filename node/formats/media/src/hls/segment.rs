//! Builds HLS segments: packed audio (RFC 8216 §3.4) for MP3 and AAC, and fragmented MP4 (§3.3) for Opus, FLAC and
//! video.

use std::sync::Arc;

use bytes::Bytes;
use crc::{CRC_32_ISCSI, Crc, Table};

use super::{SegmentMark, id3};
use crate::{
    AudioCodec, MountLog, Position, Track,
    aac_config::Extension,
    he_aac, mp4,
    video::{self, Tracks, VideoCodec},
};

static CRC: Crc<u32, Table<16>> = Crc::<u32, Table<16>>::new(&CRC_32_ISCSI);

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

/// The decoder parameters of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SegmentTracks {
    /// One audio track.
    Audio(Arc<Track>),
    /// Video, with or without sound.
    Video(Arc<Tracks>),
}

impl SegmentTracks {
    /// Returns the log's current tracks, or `None` if HLS cannot carry them.
    #[must_use]
    pub fn of(log: &MountLog) -> Option<Self> {
        let audio = Track::of(log).filter(|track| extension(track.codec).is_some()).map(Self::Audio);
        audio.or_else(|| Tracks::of(log).filter(|tracks| tracks.fit_mp4()).map(Self::Video))
    }

    /// The audio track, if there is sound.
    #[must_use]
    pub fn audio(&self) -> Option<&Track> {
        match self {
            Self::Audio(track) => Some(track),
            Self::Video(tracks) => tracks.audio.as_deref(),
        }
    }

    /// The video track, if there is a picture.
    #[must_use]
    pub fn video(&self) -> Option<&video::VideoTrack> {
        match self {
            Self::Audio(_) => None,
            Self::Video(tracks) => Some(&tracks.video),
        }
    }

    /// The codecs without their parameters. Most players stop when these change.
    #[must_use]
    pub fn codecs(&self) -> (Option<VideoCodec>, Option<AudioCodec>) {
        (self.video().map(|track| track.codec), self.audio().map(|track| track.codec))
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
    /// The codec parameters of the segment.
    pub tracks: SegmentTracks,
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
        Self::build(log, number, Overlap::Trimmed)
    }

    /// Builds a segment again, with the bytes that it had live.
    #[must_use]
    pub fn with_checksum(log: &MountLog, number: u64, checksum: u32) -> Option<Self> {
        let build = |overlap| Self::build(log, number, overlap).filter(|segment| segment.checksum == checksum);
        build(Overlap::Trimmed).or_else(|| build(Overlap::Kept))
    }

    fn build(log: &MountLog, number: u64, overlap: Overlap) -> Option<Self> {
        let (mark, next) = (log.mark(number)?, log.mark(number.checked_add(1)?)?);
        let demuxer = video::Demuxer::at_segment(log, mark.frame, &mark.video);
        let Content { tracks, duration_flicks, data, init } = if demuxer.has_video() {
            video_content(log, demuxer, mark, next)
        } else {
            audio_content(log, mark, next, overlap)
        }?;
        let (checksum, data) = (CRC.checksum(&data), data.into_boxed_slice().into());
        let init = init.map(|init| (CRC.checksum(&init), init.into()));
        Some(Self { mark: mark.clone(), end: next.frame, duration_flicks, tracks, data, checksum, init })
    }

    /// The segment's MIME type.
    #[must_use]
    pub fn content_type(&self) -> &'static str {
        match &self.tracks {
            SegmentTracks::Audio(track) => track.codec.packed_type().unwrap_or("audio/mp4"),
            SegmentTracks::Video(_) => "video/mp4",
        }
    }
}

/// Whether a segment keeps the packets that start after its end time. Such packets occur only after a fork.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Overlap {
    Trimmed,
    /// The recordings of earlier releases have the checksums of such segments.
    Kept,
}

struct Content {
    tracks: SegmentTracks,
    duration_flicks: u64,
    data: Vec<u8>,
    init: Option<Vec<u8>>,
}

fn audio_content(log: &MountLog, mark: &SegmentMark, next: &SegmentMark, overlap: Overlap) -> Option<Content> {
    let (mut track, mut packets) = log.packets_between(mark, Some(next))?;
    let mut time_flicks = mark.start_flicks;
    let until_flicks =
        next.start_flicks.clamp(time_flicks.saturating_add(1), time_flicks.saturating_add(mark.length.flicks()));
    packets.retain(|packet| {
        let end_flicks = time_flicks.saturating_add(track.flicks(packet));
        std::mem::replace(&mut time_flicks, end_flicks) < until_flicks || overlap == Overlap::Kept
    });
    let (data, init) = if track.codec.packed_type().is_some() {
        let mut data = id3::tag(Some(mark.start_flicks), &mark.title);
        let tag_bytes = data.len();
        packets.iter().for_each(|packet| data.extend_from_slice(&packet.data));
        if track.codec == AudioCodec::Aac && he_aac::is_he_aac(&data[tag_bytes..]) {
            track = track.with_extension(Some(Extension::Sbr)).into();
        }
        (data, None)
    } else {
        let init = mp4::init(&track)?;
        let fragment = mp4::fragment(&track, mark.number, mark.start_flicks, &packets);
        (with_title(mark, track.rate_hz, fragment), Some(init))
    };
    Some(Content { duration_flicks: track.duration_flicks(&packets), tracks: SegmentTracks::Audio(track), data, init })
}

fn video_content(
    log: &MountLog,
    mut demuxer: video::Demuxer,
    mark: &SegmentMark,
    next: &SegmentMark,
) -> Option<Content> {
    let frames = log.video_between(mark, Some(next))?;
    let [first, middle @ .., last] = &frames[..] else { return None };
    let mut samples = demuxer.push(first.0, &first.1);
    let tracks = demuxer.tracks()?.clone();
    let init = Some(video::mp4::init(&tracks)?);
    samples.extend(middle.iter().flat_map(|(container, frame)| demuxer.push(*container, frame)));
    // The two sides of a fork may have different formats.
    demuxer.tracks().filter(|last| **last == tracks)?;
    let key_flicks = demuxer.key_frame_time(last.0, &last.1);
    let end_flicks =
        key_flicks.unwrap_or(if next.video.is_empty() { demuxer.end_flicks() } else { demuxer.start_flicks() });
    let start_flicks = if mark.video.is_empty() { samples.first()?.time_flicks } else { 0 };
    let duration_flicks = u64::try_from(end_flicks.saturating_sub(start_flicks)).unwrap_or(0);
    let origin = (!mark.video.is_empty() || !next.video.is_empty()).then_some(start_flicks);
    let times = (mark.start_flicks, duration_flicks);
    let fragment = video::mp4::fragment(&tracks, mark.number, times, origin, &samples)?;
    let data = with_title(mark, video::mp4::VIDEO_TICKS_PER_S, fragment);
    Some(Content { tracks: SegmentTracks::Video(tracks), duration_flicks, data, init })
}

/// Puts the segment's title, if it has one, before an MP4 fragment.
fn with_title(mark: &SegmentMark, ticks_per_s: u32, fragment: Vec<u8>) -> Vec<u8> {
    if mark.title.is_empty() {
        return fragment;
    }
    [mp4::id3_event(ticks_per_s, mark.number, mark.start_flicks, &id3::tag(None, &mark.title)), fragment].concat()
}
