//! The part of HLS (RFC 8216) that a relay needs: choosing a variant and the next segment.

use url::Url;

use super::playlist::join;

/// A live stream is joined this many segments before its end (RFC 8216 §6.3.3), so that the next segment arrives in
/// time.
const FROM_END: usize = 3;
/// A node that takes over a relay starts this many segments before the end of the playlist, because the playlist may
/// have advanced by one segment. Audio that was already played is dropped.
const FROM_END_RESUMING: usize = 4;
/// The maximum number of segments kept from a playlist. Some playlists list a whole day.
const SEGMENTS_MAX: usize = 64;
/// The range to which a playlist's target duration is clamped, in seconds.
const TARGET_S: (u64, u64) = (1, 60);

/// A media segment in a playlist.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Segment {
    /// The media sequence number.
    pub sequence: u64,
    /// The segment's absolute URL.
    pub url: Url,
}

/// The newest segments of an HLS stream.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MediaPlaylist {
    /// The maximum duration of a segment, in seconds.
    pub target_s: u64,
    /// The segments, oldest first.
    pub segments: Vec<Segment>,
    /// Whether the playlist has `#EXT-X-ENDLIST`.
    pub is_ended: bool,
}

/// Returns the value of a tag's attribute, such as `BANDWIDTH` in `#EXT-X-STREAM-INF:CODECS="a,b",BANDWIDTH=64000`.
fn attribute<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    let mut rest = line.split_once(':')?.1;
    while let Some((found, value)) = rest.split_once('=') {
        let (value, after) = match value.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"')?,
            None => value.split_at(value.find(',').unwrap_or(value.len())),
        };
        if found.trim() == name {
            return Some(value);
        }
        rest = after.trim_start_matches(',');
    }
    None
}

/// The URLs in a master playlist: audio-only renditions first, then variants by descending bandwidth.
pub(super) fn variants(text: &str, base: &Url) -> Vec<Url> {
    let lines: Vec<&str> = text.lines().map(str::trim).collect();
    let is_audio = |line: &&&str| line.starts_with("#EXT-X-MEDIA:") && attribute(line, "TYPE") == Some("AUDIO");
    let audio = lines.iter().filter(is_audio).filter_map(|line| attribute(line, "URI"));
    let mut variants = Vec::new();
    for (at, line) in lines.iter().enumerate().filter(|(_, line)| line.starts_with("#EXT-X-STREAM-INF")) {
        let bandwidth: u64 = attribute(line, "BANDWIDTH").and_then(|rate| rate.parse().ok()).unwrap_or(0);
        let next = lines.iter().skip(at + 1).take(8).find(|line| !line.is_empty() && !line.starts_with('#'));
        variants.extend(next.map(|url| (bandwidth, *url)));
    }
    variants.sort_by_key(|(bandwidth, _)| std::cmp::Reverse(*bandwidth));
    audio.chain(variants.into_iter().map(|(_, url)| url)).filter_map(|url| join(base, url)).collect()
}

impl MediaPlaylist {
    /// Parses a playlist that was fetched from `base`.
    ///
    /// # Errors
    /// The stream uses encryption, MP4 segments or byte ranges.
    pub fn parse(text: &str, base: &Url) -> Result<Self, String> {
        let number = |line: &str| line.split_once(':').and_then(|(_, value)| value.trim().parse::<u64>().ok());
        let mut list = Self { target_s: 10, segments: Vec::new(), is_ended: false };
        let mut next = 0;
        for line in text.lines().map(str::trim) {
            match line.split(':').next().unwrap_or_default() {
                "#EXT-X-TARGETDURATION" => list.target_s = number(line).unwrap_or(10).clamp(TARGET_S.0, TARGET_S.1),
                "#EXT-X-MEDIA-SEQUENCE" => next = number(line).unwrap_or(0),
                "#EXT-X-ENDLIST" => list.is_ended = true,
                "#EXT-X-KEY" if attribute(line, "METHOD") != Some("NONE") => {
                    return Err("the stream is encrypted and cannot be relayed".into());
                }
                "#EXT-X-MAP" => {
                    return Err("the stream is HLS in MP4; only MPEG-TS, AAC and MP3 can be relayed".into());
                }
                "#EXT-X-BYTERANGE" => {
                    return Err("the stream's segments are byte ranges of a file and cannot be relayed".into());
                }
                "" => {}
                tag if tag.starts_with('#') => {}
                _ => {
                    list.segments.extend(join(base, line).map(|url| Segment { sequence: next, url }));
                    next = next.saturating_add(1);
                }
            }
        }
        let excess = list.segments.len().saturating_sub(SEGMENTS_MAX);
        list.segments.drain(..excess);
        Ok(list)
    }

    /// The segment to start with. `resumes` means that the stream was playing a moment ago.
    #[must_use]
    pub fn first(&self, resumes: bool) -> Option<&Segment> {
        self.segments.iter().rev().take(if resumes { FROM_END_RESUMING } else { FROM_END }).next_back()
    }

    /// The segment after number `played`. If the numbering has restarted, returns a segment near the end.
    #[must_use]
    pub fn after(&self, played: u64) -> Option<&Segment> {
        let last = self.segments.last()?.sequence;
        match played.checked_sub(last) {
            None | Some(0) => self.segments.iter().find(|segment| segment.sequence > played),
            // The playlist is slightly behind the last played segment, so it is a stale copy.
            Some(missing) if missing <= FROM_END as u64 => None,
            Some(_) => self.first(false),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<MediaPlaylist, String> {
        MediaPlaylist::parse(text, &Url::parse("https://a.example/x/list.m3u8").unwrap())
    }

    #[test]
    fn segments_follow_in_sequence() {
        let list = parse(
            "#EXTM3U\n#EXT-X-TARGETDURATION:6\n#EXT-X-MEDIA-SEQUENCE:40\n#EXTINF:6,\na.ts\n#EXTINF:6,\nb.ts\n#EXTINF:6,\nc.ts\n\
             #EXT-X-KEY:METHOD=NONE\n#EXTINF:5.9,\nhttps://b.example/d.ts?x\n",
        )
        .unwrap();
        assert_eq!((list.target_s, list.is_ended, list.segments.len()), (6, false, 4));
        assert_eq!(list.segments[3].url.as_str(), "https://b.example/d.ts?x");
        let after = |played| list.after(played).map(|segment| segment.sequence);
        assert_eq!([41, 42, 43].map(after), [Some(42), Some(43), None]);
        assert_eq!(after(10), Some(40), "the relay fell far behind");
        assert_eq!((after(45), after(9_000)), (None, Some(41)), "a stale copy, and restarted numbering");
        assert_eq!([false, true].map(|resumes| list.first(resumes).unwrap().sequence), [41, 40]);
    }

    #[test]
    fn unsupported_features_are_reported() {
        for (text, why) in [
            ("#EXT-X-KEY:METHOD=AES-128,URI=\"k\"\na.ts", "encrypted"),
            ("#EXT-X-MAP:URI=\"init.mp4\"\na.m4s", "MP4"),
            ("#EXT-X-BYTERANGE:1@0\na.ts", "byte ranges"),
        ] {
            assert!(parse(text).unwrap_err().contains(why), "{text}");
        }
    }
}
