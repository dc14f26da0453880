//! Decides whether a source is converted, and to which format.

use autoradio_description::Codec;
use autoradio_media::{Encoding, Format, MountLog};

/// The lowest bit rate of converted audio. The measured rate of a silent VBR stream would spoil a whole show.
const BITS_PER_S_MIN: u64 = 64_000;
/// The same for MP3, which needs more bits for the same quality.
const MP3_BITS_PER_S_MIN: u64 = 96_000;

/// The file extensions of mounts that are meant for audio only.
const AUDIO_EXTENSIONS: [&str; 6] = [".mp3", ".aac", ".ogg", ".oga", ".opus", ".flac"];

/// When a source is converted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Policy {
    Never,
    IfDifferent,
    /// Always, except for video on a mount that is meant for it.
    IfAudio,
    Always,
}

/// The format of the audio that a mount played last.
#[derive(Clone, Debug)]
pub(crate) struct MountFormat {
    format: Format,
    bitrate_bits_per_s: u64,
}

impl MountFormat {
    /// `None` if the log has no audio in a known format.
    pub(crate) fn of(log: &MountLog) -> Option<Self> {
        let format = Format::of(log).filter(|format| !format.describe().is_empty())?;
        Some(Self { format, bitrate_bits_per_s: log.bitrate_bits_per_s() })
    }
}

/// The goal of a conversion.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    /// The format that listeners are decoding. `None` if any of `encodings` will do.
    pub(super) format: Option<Format>,
    /// The ffmpeg options that may produce the format, most likely first.
    pub(super) encodings: Vec<Encoding>,
    /// Whether the audio is brought to the loudness of the playlists.
    pub(super) is_levelled: bool,
}

impl Target {
    pub(super) fn new(format: Option<Format>, encodings: Vec<Encoding>) -> Self {
        Self { format, encodings, is_levelled: false }
    }

    pub(crate) fn with_levelling(self, is_levelled: bool) -> Self {
        Self { is_levelled, ..self }
    }

    /// Whether a conversion to this target also serves `other`.
    pub(crate) fn serves(&self, other: &Self) -> bool {
        let has_format = match (&self.format, &other.format) {
            (Some(own), Some(other)) => own.is_compatible_with(other),
            (_, other) => other.is_none(),
        };
        has_format && self.is_levelled == other.is_levelled
    }
}

/// Returns the target to which a source must be converted, or `None` if the source plays as it is.
///
/// A mount without audio has no listeners to protect. It accepts any source in the container that its name promises.
pub(crate) fn target(policy: Policy, mount: &str, current: Option<MountFormat>, source: &Format) -> Option<Target> {
    let by_name = || Target::new(None, Encoding::default_for(mount));
    let is_forced = match policy {
        Policy::Never => return None,
        Policy::IfDifferent => false,
        Policy::IfAudio | Policy::Always => true,
    };
    // Conversion drops the picture. The mount's current format is no reason for that: it may be an audio fallback's.
    let keeps_picture = policy != Policy::Always && !AUDIO_EXTENSIONS.iter().any(|it| mount.ends_with(it));
    if keeps_picture && source.picture_size().is_some() {
        return None;
    }
    let Some(MountFormat { format, bitrate_bits_per_s }) = current else {
        return (is_forced || !source.suits_mount_name(mount)).then(by_name);
    };
    let lowest = if format.describe().has_codec(Codec::Mp3) { MP3_BITS_PER_S_MIN } else { BITS_PER_S_MIN };
    // A rate of 0 is unknown, and selects the default.
    let encodings =
        Encoding::candidates(&format, if bitrate_bits_per_s == 0 { 0 } else { bitrate_bits_per_s.max(lowest) });
    if encodings.is_empty() {
        // The mount plays video, or a codec that ffmpeg cannot encode.
        return is_forced.then(by_name);
    }
    (is_forced || !format.is_compatible_with(source)).then(|| Target::new(Some(format), encodings))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mp3(rates: u8, length: usize) -> Format {
        let frame = [&[0xff, 0xfb, rates, 0x44][..], &vec![0x55; length - 4]].concat();
        Format::of_file("audio/mpeg", &frame.repeat(6).into()).unwrap()
    }

    #[test]
    fn source_is_converted_to_the_format_that_the_mount_played_last() {
        let (at_44_khz, faster, at_48_khz) = (mp3(0x90, 417), mp3(0xb0, 626), mp3(0x94, 384));
        let options = |policy, source| {
            let current = MountFormat { format: at_44_khz.clone(), bitrate_bits_per_s: 96_000 };
            target(policy, "/live.ogg", Some(current), source).map(|target| target.encodings[0].options.clone())
        };
        assert_eq!(options(Policy::Never, &at_48_khz), None);
        assert_eq!(options(Policy::IfDifferent, &faster), None);
        for converted in [options(Policy::IfDifferent, &at_48_khz), options(Policy::Always, &faster)] {
            assert!(converted.unwrap().contains("sample_rates=44100:channel_layouts=stereo -c:a libmp3lame -b:a 96k"));
        }
    }

    #[test]
    fn levelled_source_is_converted_even_in_the_mounts_format() {
        let current = MountFormat { format: mp3(0x90, 417), bitrate_bits_per_s: 128_000 };
        let plain = target(Policy::IfAudio, "/live", Some(current), &mp3(0x90, 417)).unwrap();
        let levelled = plain.clone().with_levelling(true);
        assert!(levelled.serves(&levelled) && !levelled.serves(&plain) && !plain.serves(&levelled));
    }

    #[test]
    fn silent_mount_does_not_lower_the_bit_rate() {
        let current = MountFormat { format: mp3(0x90, 417), bitrate_bits_per_s: 32_000 };
        let target = target(Policy::IfDifferent, "/live.mp3", Some(current), &mp3(0x94, 384)).unwrap();
        assert!(target.encodings[0].options.contains("-b:a 96k"), "{target:?}");
    }

    #[test]
    fn name_decides_the_format_of_a_mount_without_audio() {
        for (policy, mount, expected) in [
            (Policy::IfDifferent, "/live.mp3", None),
            (Policy::IfDifferent, "/live", None),
            (Policy::IfDifferent, "/live.aac", Some("audio/aac")),
            (Policy::IfDifferent, "/live.opus", Some("application/ogg")),
            (Policy::Always, "/live", Some("audio/mpeg")),
        ] {
            let target = target(policy, mount, None, &mp3(0x94, 384));
            assert_eq!(target.map(|target| target.encodings[0].content_type), expected, "{policy:?} {mount}");
        }
    }
}
