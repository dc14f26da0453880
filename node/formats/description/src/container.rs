//! Maps a source's MIME type to a container format.

use serde::{Deserialize, Serialize};

/// A container format, which determines how a stream is split into frames.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Container {
    /// MPEG audio layer I to III.
    Mp3,
    /// AAC in ADTS.
    Adts,
    /// Ogg with Vorbis, Opus, FLAC, Theora.
    Ogg,
    /// WebM and Matroska.
    WebM,
    /// FLAC without Ogg.
    Flac,
    /// Any other format. Its bytes are passed through and may be split anywhere.
    #[default]
    Bytes,
    /// MPEG-TS.
    Ts,
}

impl Container {
    /// The container for a `Content-Type` (parameters and case are ignored).
    #[must_use]
    pub fn of_mime(content_type: &str) -> Self {
        let mime = content_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        match mime.as_str() {
            "audio/mpeg" | "audio/mp3" | "audio/x-mpeg" | "audio/mpeg3" | "audio/x-mp3" => Self::Mp3,
            "audio/aac" | "audio/aacp" | "audio/x-aac" | "audio/x-hx-aac-adts" => Self::Adts,
            "application/ogg" | "audio/ogg" | "video/ogg" | "audio/opus" | "audio/x-ogg" | "application/x-ogg" => {
                Self::Ogg
            }
            "video/webm" | "audio/webm" | "video/x-matroska" | "audio/x-matroska" => Self::WebM,
            "audio/flac" | "audio/x-flac" => Self::Flac,
            "video/mp2t" => Self::Ts,
            _ => Self::Bytes,
        }
    }

    /// Whether ICY metadata may be inserted. Ogg and WebM carry their own titles, and players would decode ICY blocks
    /// as media.
    #[must_use]
    pub fn supports_icy(self) -> bool {
        !matches!(self, Self::Ogg | Self::WebM)
    }

    /// Whether two `Content-Type` values name the same container. Encoders use different names for one container.
    #[must_use]
    pub fn same_stream(one: &str, other: &str) -> bool {
        one == other || (Self::of_mime(one) != Self::Bytes && Self::of_mime(one) == Self::of_mime(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aliases_of_a_container_are_the_same_stream() {
        for (one, other, same) in [
            ("application/ogg", "audio/ogg", true),
            ("audio/mpeg", "audio/mp3", true),
            ("audio/mpeg", "audio/aac", false),
            ("application/x-a", "application/x-b", false),
            ("application/x-a", "application/x-a", true),
        ] {
            assert_eq!(Container::same_stream(one, other), same, "{one} {other}");
        }
    }
}
