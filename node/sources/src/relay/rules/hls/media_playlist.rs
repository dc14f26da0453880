//! Parses media playlists, and chooses the segment to play next.

use std::{collections::VecDeque, ops::Range, time::Duration};

use autoradio_text::base64;
use autoradio_text::{Title, redact};
use url::Url;

use super::{
    super::playlist::{PlaylistError, join},
    SegmentError,
    attributes::attribute,
    titles,
};

/// A live stream is joined this many target durations before its end (RFC 8216 §6.3.3).
const TARGETS_FROM_END: u32 = 3;
/// A playlist that ends up to this many segments before the last played segment is a stale copy from a cache.
const STALE_SEGMENTS_MAX: u64 = 3;
/// The maximum number of segments kept from the end of a playlist. Some playlists list a whole day.
const SEGMENTS_MAX: usize = 64;
/// The range to which a playlist's target duration is clamped, in seconds.
const TARGET_S: (u64, u64) = (1, 60);
/// The maximum length of a line. One `#EXT-X-KEY` or `#EXT-X-MAP` line is copied into every kept segment.
const LINE_BYTES_MAX: usize = 64 * 1024;

/// The source of an AES-128 key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeySource {
    /// The key is the body of a response.
    Url(Url),
    /// The playlist contains the key as a `data:` URL.
    Inline(Vec<u8>),
}

/// The parameters of AES-128 encryption in CBC mode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encryption {
    /// The key's location.
    pub key: KeySource,
    /// The initialization vector.
    pub iv: u128,
}

/// A file, or a part of it, that holds a segment or an initialization section.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    /// The absolute URL.
    pub url: Url,
    /// The bytes to fetch. `None` means the whole file.
    pub range: Option<Range<u64>>,
    /// How the bytes are encrypted, or why they cannot be decrypted.
    pub encryption: Result<Option<Encryption>, SegmentError>,
}

/// A media segment in a playlist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// The media sequence number.
    pub sequence: u64,
    /// The play time according to `#EXTINF`.
    pub duration: Option<Duration>,
    /// The title in `#EXTINF`.
    pub title: Option<Title>,
    /// The segment's bytes.
    pub media: Resource,
    /// The initialization section that `#EXT-X-MAP` names.
    pub init: Option<Resource>,
}

impl Segment {
    /// Identifies the segment across reloads of the playlist. The query is left out, because it often has a token.
    #[must_use]
    pub fn location(&self) -> (String, Option<Range<u64>>) {
        (redact::bare_url(self.media.url.as_str()), self.media.range.clone())
    }
}

/// The newest segments of an HLS stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MediaPlaylist {
    /// The maximum duration of a segment, in seconds.
    pub target_s: u64,
    /// The segments, oldest first, without those that `#EXT-X-GAP` marks as missing.
    pub segments: Vec<Segment>,
    /// Whether the playlist has `#EXT-X-ENDLIST`.
    pub is_ended: bool,
}

/// The attributes of the `#EXT-X-KEY` tags in effect. A stream may offer its key both directly and through DRM systems.
#[derive(Clone, Copy, Default)]
struct Keys<'a> {
    identity: Option<&'a str>,
    drm: Option<&'a str>,
}

/// The unparsed tags of a segment. Only the segments that are kept are parsed further.
#[derive(Clone, Default)]
struct Entry<'a> {
    sequence: u64,
    uri: &'a str,
    info: &'a str,
    range: Option<Range<u64>>,
    is_gap: bool,
    keys: Keys<'a>,
    map: Option<(&'a str, Keys<'a>)>,
}

impl MediaPlaylist {
    /// Parses a playlist that was fetched from `base`.
    ///
    /// # Errors
    /// A byte range is malformed, or a line is too long.
    pub fn parse(text: &str, base: &Url) -> Result<Self, PlaylistError> {
        let mut list = Self { target_s: 10, segments: Vec::new(), is_ended: false };
        let (mut entries, mut next, mut range_end) = (VecDeque::new(), Entry::default(), 0);
        for line in text.lines().map(str::trim).filter(|line| !line.is_empty()) {
            if line.len() > LINE_BYTES_MAX {
                return Err(PlaylistError::LongLine(LINE_BYTES_MAX));
            }
            let (tag, value) = line.split_once(':').unwrap_or((line, ""));
            match tag {
                "#EXT-X-TARGETDURATION" => {
                    list.target_s = seconds(value).map_or(10, |it| it.as_secs()).clamp(TARGET_S.0, TARGET_S.1);
                }
                "#EXT-X-MEDIA-SEQUENCE" => next.sequence = value.trim().parse().unwrap_or(0),
                "#EXT-X-ENDLIST" => list.is_ended = true,
                "#EXT-X-GAP" => next.is_gap = true,
                "#EXTINF" => next.info = value,
                "#EXT-X-KEY" => next.keys.update(value),
                "#EXT-X-MAP" => next.map = Some((value, next.keys)),
                "#EXT-X-BYTERANGE" => {
                    let range = byte_range(value, range_end)?;
                    (range_end, next.range) = (range.end, Some(range));
                }
                _ if line.starts_with('#') => {}
                _ => {
                    let sequence = next.sequence.saturating_add(1);
                    let following = Entry { sequence, keys: next.keys, map: next.map, ..Entry::default() };
                    entries.push_back(Entry { uri: line, ..std::mem::replace(&mut next, following) });
                    if entries.len() > SEGMENTS_MAX {
                        entries.pop_front();
                    }
                }
            }
        }
        for entry in entries.into_iter().filter(|entry| !entry.is_gap) {
            list.segments.extend(entry.resolve(base)?);
        }
        Ok(list)
    }

    /// The segment to start with: the last one that starts at least three target durations before the end. If the
    /// stream was playing a moment ago (`resumes`), it is one segment earlier, because the playlist may have advanced.
    #[must_use]
    pub fn first(&self, resumes: bool) -> Option<&Segment> {
        let (target, mut to_end) = (Duration::from_secs(self.target_s), Duration::ZERO);
        let start = self.segments.iter().rposition(|segment| {
            to_end = to_end.saturating_add(segment.duration.unwrap_or(target));
            to_end >= target * TARGETS_FROM_END
        });
        self.segments.get(start.unwrap_or(0).saturating_sub(resumes.into()))
    }

    /// The segment after number `played`. If the numbering has restarted, returns a segment near the end.
    #[must_use]
    pub fn after(&self, played: u64) -> Option<&Segment> {
        match played.saturating_sub(self.segments.last()?.sequence) {
            0 => self.segments.iter().find(|segment| segment.sequence > played),
            1..=STALE_SEGMENTS_MAX => None,
            _ => self.first(false),
        }
    }
}

impl Entry<'_> {
    /// Returns `None` if the segment has no HTTP or HTTPS URL.
    fn resolve(self, base: &Url) -> Result<Option<Segment>, PlaylistError> {
        let resource = |uri: &str, range, keys: Keys<'_>| {
            Some(Resource { url: join(base, uri)?, range, encryption: keys.encryption(base, self.sequence) })
        };
        let mut init = None;
        if let Some((map, keys)) = self.map {
            let range = attribute(map, "BYTERANGE").map(|range| byte_range(range, 0)).transpose()?;
            init = attribute(map, "URI").and_then(|uri| resource(uri, range, keys));
        }
        let (duration, title) = self.info.split_once(',').unwrap_or((self.info, ""));
        let (duration, title) = (seconds(duration), titles::of_extinf(title));
        let media = resource(self.uri, self.range.clone(), self.keys);
        Ok(media.map(|media| Segment { sequence: self.sequence, duration, title, media, init }))
    }
}

impl<'a> Keys<'a> {
    fn update(&mut self, attributes: &'a str) {
        match (attribute(attributes, "METHOD"), attribute(attributes, "KEYFORMAT")) {
            (Some("NONE"), _) => *self = Self::default(),
            (_, None | Some("identity")) => self.identity = Some(attributes),
            _ => self.drm = Some(attributes),
        }
    }

    fn encryption(self, base: &Url, sequence: u64) -> Result<Option<Encryption>, SegmentError> {
        let Some(attributes) = self.identity else {
            return self.drm.map_or(Ok(None), |drm| Err(SegmentError::Protected(drm_name(drm))));
        };
        match attribute(attributes, "METHOD").unwrap_or_default() {
            "AES-128" => {}
            method if method.starts_with("SAMPLE-AES") => return Err(SegmentError::Protected("SAMPLE-AES")),
            _ => return Err(SegmentError::Protected("a method other than AES-128")),
        }
        let uri = attribute(attributes, "URI").filter(|uri| !uri.is_empty());
        let key = uri.and_then(|uri| match uri.strip_prefix("data:") {
            Some(data) => base64::decode(data.split_once(";base64,")?.1.as_bytes()).map(KeySource::Inline),
            None => join(base, uri).map(KeySource::Url),
        });
        let key = key.ok_or(SegmentError::Protected("a key that is not available over HTTP"))?;
        // Without the attribute, the sequence number is the initialization vector (RFC 8216 §5.2).
        let iv = attribute(attributes, "IV").map_or(Ok(sequence.into()), |hex| {
            u128::from_str_radix(hex.strip_prefix("0x").or(hex.strip_prefix("0X")).unwrap_or(hex), 16)
        });
        Ok(Some(Encryption { key, iv: iv.map_err(|_| SegmentError::Protected("a malformed IV"))? }))
    }
}

fn drm_name(attributes: &str) -> &'static str {
    match attribute(attributes, "KEYFORMAT").unwrap_or_default().to_ascii_lowercase().as_str() {
        "com.apple.streamingkeydelivery" => "FairPlay DRM",
        "urn:uuid:edef8ba9-79d6-4ace-a3c8-27dcd51d21ed" | "com.widevine" => "Widevine DRM",
        "com.microsoft.playready" => "PlayReady DRM",
        _ => "DRM",
    }
}

fn seconds(text: &str) -> Option<Duration> {
    Duration::try_from_secs_f64(text.trim().parse().ok()?).ok()
}

/// Parses `LENGTH[@OFFSET]`. Without an offset, the range starts at `default_start`.
fn byte_range(text: &str, default_start: u64) -> Result<Range<u64>, PlaylistError> {
    let parse = || {
        let (length, start) = match text.trim().split_once('@') {
            Some((length, start)) => (length, start.parse().ok()?),
            None => (text.trim(), default_start),
        };
        Some(start..start.checked_add(length.parse().ok()?)?)
    };
    parse().ok_or(PlaylistError::ByteRange)
}
