//! Renders HLS media playlists and multivariant playlists.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Segment, SegmentLength, extension};
use crate::{AudioCodec, Track, track::rescale};

/// The MIME type of HLS playlists.
pub const CONTENT_TYPE: &str = "application/vnd.apple.mpegurl";

/// The facts that a media playlist states about a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The media sequence number.
    pub number: u64,
    /// The discontinuity sequence number.
    pub discontinuity: u64,
    /// The play time in flicks (1/705,600,000 s).
    pub duration_flicks: u64,
    /// The segment's start as Unix time, if known.
    pub wall_clock_ms: Option<u64>,
    /// The audio codec, which determines the file extension of an audio segment.
    pub codec: AudioCodec,
    /// The checksum of the segment. `None` marks a gap, which players must not request.
    pub checksum: Option<u32>,
    /// The checksum that names the initialization section of fragmented MP4.
    pub init: Option<u32>,
    /// Whether the segment has a picture.
    #[serde(default)]
    pub is_video: bool,
    /// The length of the timeline's segments.
    #[serde(default, skip_serializing_if = "SegmentLength::is_standard")]
    pub length: SegmentLength,
}

impl From<&Segment> for Entry {
    fn from(segment: &Segment) -> Self {
        Self {
            number: segment.mark.number,
            discontinuity: segment.mark.discontinuity,
            duration_flicks: segment.duration_flicks,
            wall_clock_ms: segment.mark.wall_clock_ms,
            codec: segment.tracks.audio().map_or(AudioCodec::Aac, |track| track.codec),
            checksum: Some(segment.checksum),
            init: segment.init.as_ref().map(|(name, _)| *name),
            is_video: segment.tracks.video().is_some(),
            length: segment.mark.length,
        }
    }
}

/// Renders a media playlist of consecutive segments. `folder` is their relative URI, without a trailing slash.
#[must_use]
pub fn media(folder: &str, segments: &[Segment]) -> String {
    render(folder, &segments.iter().map(Entry::from).collect::<Vec<_>>())
}

/// Renders a media playlist of entries with consecutive numbers.
#[must_use]
pub fn render(folder: &str, entries: &[Entry]) -> String {
    let Some(first) = entries.first() else { return String::new() };
    let rounded_s = |entry: &Entry| rescale(entry.duration_flicks, 2).div_ceil(2);
    let target_s = entries.iter().map(|it| rounded_s(it).max(it.length.target_s(it.is_video))).fold(0, u64::max);
    let version = if entries.iter().any(|entry| entry.init.is_some()) { 6 } else { 3 };
    let mut out = format!(
        "#EXTM3U\n#EXT-X-VERSION:{version}\n#EXT-X-TARGETDURATION:{target_s}\n#EXT-X-MEDIA-SEQUENCE:{}\n\
         #EXT-X-DISCONTINUITY-SEQUENCE:{}\n",
        first.number, first.discontinuity
    );
    let mut before = None;
    for entry in entries {
        let is_continuous = before == Some(entry.discontinuity);
        if before.replace(entry.discontinuity).is_some() && !is_continuous {
            out += "#EXT-X-DISCONTINUITY\n";
        }
        if let Some(name) = entry.init.filter(|_| !is_continuous) {
            out += &format!("#EXT-X-MAP:URI=\"{folder}/{name}.mp4\"\n");
        }
        if let Some(date) = entry.wall_clock_ms.and_then(|ms| Timestamp::from_millisecond(ms.try_into().ok()?).ok()) {
            out += &format!("#EXT-X-PROGRAM-DATE-TIME:{date:.3}\n");
        }
        let us = rescale(entry.duration_flicks, 1_000_000);
        let extension = if entry.is_video { "m4s" } else { extension(entry.codec).unwrap_or_default() };
        let (gap, query) = entry.checksum.map_or(("#EXT-X-GAP\n", String::new()), |sum| ("", format!("?v={sum}")));
        let (whole, fraction, number) = (us / 1_000_000, us % 1_000_000, entry.number);
        out += &format!("{gap}#EXTINF:{whole}.{fraction:06},\n{folder}/{number}.{extension}{query}\n");
    }
    out
}

/// Renders a multivariant playlist from each variant's playlist URI and segments. Players start with the first variant.
#[must_use]
pub fn multivariant(variants: &[(String, Vec<Segment>)]) -> String {
    let is_independent = variants.iter().flat_map(|(_, segments)| segments).all(|it| it.mark.video.is_empty());
    let mut out = ["#EXTM3U\n", if is_independent { "#EXT-X-INDEPENDENT-SEGMENTS\n" } else { "" }].concat();
    for (uri, segments) in variants {
        let rate = |bytes: usize, flicks: u64| bytes as u64 * 8_000 / rescale(flicks, 1_000).max(1_000);
        let Some(peak) = segments.iter().map(|it| rate(it.data.len(), it.duration_flicks)).max() else { continue };
        let average =
            rate(segments.iter().map(|it| it.data.len()).sum(), segments.iter().map(|it| it.duration_flicks).sum());
        // After a format change, the playlist has several codecs, and CODECS must name them all.
        let videos = segments.iter().filter_map(|it| it.tracks.video());
        let video_codecs: BTreeSet<_> = videos.clone().map(|video| video.codec_name()).collect();
        let audio_codecs: BTreeSet<_> =
            segments.iter().filter_map(|it| it.tracks.audio()).map(sample_entry_name).collect();
        let (codecs, average) =
            (Vec::from_iter(video_codecs.into_iter().chain(audio_codecs)).join(","), average.min(peak));
        out += &format!("#EXT-X-STREAM-INF:BANDWIDTH={peak},AVERAGE-BANDWIDTH={average},CODECS=\"{codecs}\"");
        if let Some((width, height)) = videos.map(|video| (video.width, video.height)).max() {
            out += &format!(",RESOLUTION={width}x{height}");
        }
        out += &format!("\n{uri}\n");
    }
    out
}

/// The codec's name in `CODECS`. Apple's players need the exact spelling of the MP4 sample entry.
fn sample_entry_name(track: &Track) -> String {
    match track.codec {
        AudioCodec::Opus => "Opus".into(),
        AudioCodec::Flac => "fLaC".into(),
        AudioCodec::Mp3 | AudioCodec::Aac | AudioCodec::Vorbis => track.codec_name(),
    }
}
