//! Decides from a stream's first bytes whether it can go on air, and in which format.

use autoradio_media::{Container, Detector, UnplayableError};
use bytes::Bytes;

/// The type that Icecast assumes if none is given. The detector tries the other formats too.
const DEFAULT_TYPE: &str = "audio/mpeg";
/// A stream whose type names a format without a parser is passed through once this many bytes held no known frame.
const PASSTHROUGH_AFTER_BYTES: u64 = 8 * 1024;
/// Types that contain one of these never justify passing a stream through. They name a playlist, a file format, or a
/// format that is recognized by its bytes.
const NOT_STREAM_TYPES: [&str; 9] = ["mpegurl", "scpls", "x-ms-", "wav", "mp4", "m4a", "flv", "realaudio", "mp2t"];

/// Detects the format of an upstream stream. The declared type matters only if the bytes match no known format.
pub struct Probe {
    detector: Detector,
    /// The declared type, if it names audio or video that listeners can receive unparsed.
    passthrough: Option<String>,
}

impl Probe {
    /// Creates a probe for a response with this MIME type, in lower case.
    #[must_use]
    pub fn new(declared: &str) -> Self {
        // MPEG-TS is recognized before a stream is probed, so that type is wrong here.
        let has_parser = !matches!(Container::of_mime(declared), Container::Bytes | Container::Ts);
        let is_stream = ["audio/", "video/"].iter().any(|family| declared.starts_with(family))
            && !NOT_STREAM_TYPES.iter().any(|part| declared.contains(part));
        // NSV embeds whole MP3 frames, which must not be taken for an MP3 stream.
        let expected = if has_parser || declared == "video/nsv" { declared } else { DEFAULT_TYPE };
        Self { detector: Detector::new(expected), passthrough: (is_stream && !has_parser).then(|| declared.to_owned()) }
    }

    /// Inspects the next audio bytes, and returns the stream's MIME type once it is known.
    ///
    /// # Errors
    /// The stream cannot be played.
    pub fn push(&mut self, audio: &Bytes) -> Result<Option<String>, UnplayableError> {
        if let Some(detection) = self.detector.push(audio) {
            return Ok(Some(detection.content_type));
        }
        if self.detector.skipped_bytes() >= PASSTHROUGH_AFTER_BYTES && self.passthrough.is_some() {
            return Ok(self.passthrough.take());
        }
        self.detector.unplayable().map_or(Ok(None), Err)
    }

    /// Returns the MIME type of a stream that ended before [`Probe::push`] could tell.
    ///
    /// # Errors
    /// The stream has no audio.
    pub fn finish(mut self) -> Result<String, UnplayableError> {
        let detection = self.detector.finish();
        if detection.cuts.is_empty() { Err(UnplayableError::NoFrames) } else { Ok(detection.content_type) }
    }
}
