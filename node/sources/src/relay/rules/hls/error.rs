//! The reasons why an HLS segment yields no audio.

/// Why a segment cannot be played.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SegmentError {
    /// The samples are encrypted, or only a DRM system can obtain the key.
    #[error(
        "the HLS stream is encrypted with {0}, which a relay cannot decrypt; ask the station for a stream without it"
    )]
    Protected(&'static str),
    /// No mount format can carry the codec.
    #[error(
        "the HLS stream's audio is {0}; a relay needs AAC, MP3, Opus or FLAC, so try another of the station's URLs"
    )]
    Codec(String),
    /// The segment has only video or data.
    #[error("the HLS stream has no audio track; use the URL of its multivariant playlist or of an audio rendition")]
    NoAudioTrack,
    /// The segment is MP4, and no `moov` box came before it.
    #[error("an HLS segment is MP4, but the playlist has no #EXT-X-MAP with its initialization section")]
    NoInit,
    /// The MP4 structure is invalid.
    #[error("an HLS segment is invalid MP4: {0}")]
    InvalidMp4(String),
    /// The key has the wrong length.
    #[error("the HLS key is not 16 bytes long; the station may require a login")]
    InvalidKey,
    /// The decrypted segment has invalid padding.
    #[error("cannot decrypt an HLS segment: the key is wrong or the segment is damaged")]
    WrongKey,
    /// The segment is in no known format.
    #[error("an HLS segment contains no audio: it is {0}")]
    NotAudio(&'static str),
}

impl SegmentError {
    /// Whether later segments will fail in the same way, so that skipping this segment does not help.
    #[must_use]
    pub fn is_permanent(&self) -> bool {
        matches!(self, Self::Protected(_) | Self::Codec(_) | Self::NoInit)
    }
}

impl From<bytes::TryGetError> for SegmentError {
    fn from(_: bytes::TryGetError) -> Self {
        Self::InvalidMp4("a box is too short".into())
    }
}
