//! Renders HLS media playlists and multivariant playlists.

use super::{SEGMENT_S, Segment, extension};
use crate::track::rescale;

/// The MIME type of HLS playlists.
pub const CONTENT_TYPE: &str = "application/vnd.apple.mpegurl";

/// Renders a media playlist of consecutive segments. `folder` is their relative URI, without a trailing slash.
#[must_use]
pub fn media(folder: &str, segments: &[Segment]) -> String {
    let Some(first) = segments.first() else { return String::new() };
    let ms = |segment: &Segment| rescale(segment.duration_flicks, 1_000);
    let target_s = segments.iter().map(|segment| (ms(segment) + 500) / 1_000).fold(SEGMENT_S, u64::max);
    let version = if first.init.is_some() { 6 } else { 3 };
    let mut out = format!(
        "#EXTM3U\n#EXT-X-VERSION:{version}\n#EXT-X-TARGETDURATION:{target_s}\n#EXT-X-MEDIA-SEQUENCE:{}\n\
         #EXT-X-DISCONTINUITY-SEQUENCE:{}\n",
        first.mark.number, first.mark.discontinuity
    );
    let mut before = None;
    for segment in segments {
        let discontinuity = Some(segment.mark.discontinuity);
        if before.is_some() && before != discontinuity {
            out += "#EXT-X-DISCONTINUITY\n";
        }
        if let Some((name, _)) = segment.init.as_ref().filter(|_| before != discontinuity) {
            out += &format!("#EXT-X-MAP:URI=\"{folder}/{name}.mp4\"\n");
        }
        let (us, extension) =
            (rescale(segment.duration_flicks, 1_000_000), extension(segment.track.codec).unwrap_or_default());
        out += &format!(
            "#EXTINF:{}.{:06},\n{folder}/{}.{extension}?v={}\n",
            us / 1_000_000,
            us % 1_000_000,
            segment.mark.number,
            segment.checksum
        );
        before = discontinuity;
    }
    out
}

/// Renders a multivariant playlist from each variant's playlist URI and segments. Players start with the first variant.
#[must_use]
pub fn multivariant(variants: &[(String, Vec<Segment>)]) -> String {
    let mut out = "#EXTM3U\n".to_owned();
    for (uri, segments) in variants {
        let bits_per_s =
            |segment: &Segment| segment.data.len() as u64 * 8_000 / rescale(segment.duration_flicks, 1_000).max(1_000);
        let (Some(peak), Some(last)) = (segments.iter().map(bits_per_s).max(), segments.last()) else { continue };
        out += &format!("#EXT-X-STREAM-INF:BANDWIDTH={peak},CODECS=\"{}\"\n{uri}\n", last.track.codec_name());
    }
    out
}
