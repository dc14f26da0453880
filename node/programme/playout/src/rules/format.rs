//! The formats that playout can produce. All have frames of one length, so that separately encoded segments line up.

use std::{fmt, time::Duration};

use autoradio_description::{self as description, Container, StreamDescription};
use autoradio_machine::{
    Catalog, Mount, MountName,
    library::{PlaylistName, PlayoutFormat},
    show::Show,
};
use autoradio_text::{Action, InvalidValue, invalid, shell};
use serde::{Deserialize, Serialize};

/// ffmpeg's standard output. By default it writes each packet to a pipe separately, which costs a tenth of its CPU time.
pub(super) const PIPE_OUTPUT: &str = "-flush_packets 0 pipe:1";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Codec {
    Mp3,
    Aac,
    Opus,
}

/// A programme's format. Its *frames* are those of the mount's log, so a frame of Opus is an Ogg page of ten packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct OutputFormat {
    codec: Codec,
    pub rate_hz: u32,
    is_mono: bool,
}

impl OutputFormat {
    /// The format that continues a stream.
    pub(crate) fn of(description: &StreamDescription) -> Option<Self> {
        let track = description.only_audio()?;
        let (rate_hz, channels) = track.rate_and_channels().filter(|(_, channels)| *channels <= 2)?;
        let (codec, rate_hz) = match (description.container(), track.codec()) {
            (Container::Mp3, description::Codec::Mp3) => (Codec::Mp3, rate_hz),
            (Container::Adts, description::Codec::Aac) => (Codec::Aac, rate_hz),
            (Container::Ogg, description::Codec::Opus) => (Codec::Opus, 48_000),
            _ => return None,
        };
        Some(Self { codec, rate_hz, is_mono: channels == 1 })
    }

    /// The format that a mount's setting names.
    pub(crate) fn chosen(PlayoutFormat { codec, rate_hz, is_mono }: PlayoutFormat) -> Option<Self> {
        let codec = match codec {
            autoradio_machine::Codec::Mp3 => Codec::Mp3,
            autoradio_machine::Codec::Aac => Codec::Aac,
            autoradio_machine::Codec::Opus => Codec::Opus,
            autoradio_machine::Codec::Vorbis | autoradio_machine::Codec::Flac => return None,
        };
        Some(Self { codec, rate_hz, is_mono })
    }

    /// The format for a mount that has had no source.
    pub(crate) fn for_path(mount: &MountName) -> Option<Self> {
        let (codec, rate_hz) = match mount.as_str().rsplit('.').next().unwrap_or_default() {
            "webm" | "mkv" | "ts" | "flac" => return None,
            "ogg" | "oga" | "opus" => (Codec::Opus, 48_000),
            "aac" => (Codec::Aac, 44_100),
            _ => (Codec::Mp3, 44_100),
        };
        Some(Self { codec, rate_hz, is_mono: false })
    }

    pub(crate) fn content_type(self) -> &'static str {
        match self.codec {
            Codec::Mp3 => "audio/mpeg",
            Codec::Aac => "audio/aac",
            Codec::Opus => "application/ogg",
        }
    }

    pub(crate) fn channels(self) -> usize {
        if self.is_mono { 1 } else { 2 }
    }

    pub(crate) fn layout(self) -> &'static str {
        if self.is_mono { "mono" } else { "stereo" }
    }

    pub(crate) fn frame_samples(self) -> u64 {
        match self.codec {
            Codec::Mp3 if self.rate_hz < 32_000 => 576,
            Codec::Mp3 => 1_152,
            Codec::Aac => 1_024,
            Codec::Opus => 9_600,
        }
    }

    pub(crate) fn samples(self, time: Duration) -> u64 {
        u64::try_from((time.as_micros() * u128::from(self.rate_hz) + 500_000) / 1_000_000).unwrap_or(u64::MAX)
    }

    /// The number of frames that cover a time.
    pub(crate) fn frames(self, time: Duration) -> u64 {
        self.samples(time).div_ceil(self.frame_samples())
    }

    pub(crate) fn time(self, frames: u64) -> Duration {
        Duration::from_millis(self.ms(frames.saturating_mul(self.frame_samples())))
    }

    pub(crate) fn ms(self, samples: u64) -> u64 {
        samples.saturating_mul(1_000) / u64::from(self.rate_hz)
    }

    /// The frames that the encoder gets before a segment, so that its state matches that of the previous segment's
    /// encoder. AAC's rate control takes longest to settle.
    pub(crate) fn pre_roll_frames(self) -> u64 {
        self.frames(Duration::from_millis(if self.codec == Codec::Aac { 2_500 } else { 800 }))
    }

    /// The samples that the encoder gets after a segment, because it looks ahead.
    pub(crate) fn post_roll_samples(self) -> u64 {
        if self.codec == Codec::Opus { self.frame_samples() } else { 8 * self.frame_samples() }
    }

    /// The limit for samples, in hundredths of a decibel. It leaves room for the peaks between samples and for those
    /// that the encoder adds, so that the true peak stays below -1 dB.
    pub(crate) fn ceiling_cdb(self) -> i32 {
        if self.codec == Codec::Aac { -350 } else { -250 }
    }

    /// How much quieter the encoder makes the audio. LAME scales it by 0.95 at the usual bit rates.
    pub(crate) fn loss_cdb(self, kbit_per_s: u32) -> i32 {
        match (self.codec, kbit_per_s) {
            (Codec::Mp3, ..=175) => 45,
            (Codec::Mp3, ..=239) => 20,
            _ => 0,
        }
    }

    /// The ffmpeg options that encode samples from the standard input.
    pub(crate) fn encoder_options(self, kbit_per_s: u32) -> String {
        let (encoder, kbit_per_s) = match self.codec {
            // With the bit reservoir, a segment's first frame would need bytes from frames that were dropped.
            Codec::Mp3 => ("libmp3lame -reservoir 0 -write_xing 0 -id3v2_version 0 -f mp3", kbit_per_s),
            Codec::Aac => ("aac -f adts", kbit_per_s),
            Codec::Opus => ("libopus -page_duration 200000 -f ogg", kbit_per_s.min(256 * self.channels() as u32)),
        };
        format!(
            "-format_whitelist f32le -f f32le -ar {} -ac {} -i pipe:0 -fflags +bitexact -flags +bitexact \
             -b:a {kbit_per_s}k -c:a {encoder} {PIPE_OUTPUT}",
            self.rate_hz,
            self.channels()
        )
    }
}

/// The text is valid for `--playout-format`.
impl fmt::Display for OutputFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let codec = match self.codec {
            Codec::Mp3 => "mp3",
            Codec::Aac => "aac",
            Codec::Opus => "ogg opus",
        };
        write!(f, "{codec} {} Hz {}", self.rate_hz, self.layout())
    }
}

/// The advice for a mount whose source has another format than its playlists.
pub(crate) fn mismatch(mount: &MountName, own: OutputFormat, source: OutputFormat) -> String {
    format!(
        "its source sends {source}, but its playlists play {own}, so some players must reconnect at each change; set \
         the playlists' format to '{source}', or convert its sources{}",
        Action::EditMount.on(mount).with("--convert-sources")
    )
}

/// The advice for a mount whose format playout cannot produce.
pub(crate) fn unsupported(mount: &MountName) -> InvalidValue {
    invalid!(
        "playlists play only as MP3, AAC or Ogg Opus, in mono or stereo; play them on such a mount, and give \
         {mount} a transcoded copy of it as the fallback"
    )
    .with_advice(Action::CreateTranscodingMount)
}

/// Checks that a mount's playlists exist and can play on it.
///
/// # Errors
/// The reason, with the command that fixes it.
pub fn check_mount(catalog: &Catalog, name: &MountName, mount: &Mount) -> Result<(), InvalidValue> {
    for (at, entry) in mount.playlist.iter().enumerate() {
        if mount.playlist[..at].iter().any(|earlier| earlier.name == entry.name) {
            return Err(invalid!("the playlist {0} is listed twice; give it a weight, such as {0}:2", entry.name));
        } else if let Some(transcode) = &mount.transcode {
            return Err(invalid!("{name} is a transcoding mount; give the playlists to {}", transcode.source));
        }
        check_playlist(catalog, name, &entry.name)?;
    }
    Ok(())
}

/// Checks that playout can produce the format that a mount's path suggests.
///
/// # Errors
/// The reason, with the command that fixes it.
pub fn check_format(name: &MountName) -> Result<(), InvalidValue> {
    OutputFormat::for_path(name).map(drop).ok_or_else(|| unsupported(name))
}

/// Checks that playout can play a show's playlist or repeat on its mount.
///
/// # Errors
/// The reason, with the command that fixes it.
pub fn check_show(catalog: &Catalog, name: &MountName, show: &Show) -> Result<(), InvalidValue> {
    match show.playlist() {
        Some(playlist) => check_playlist(catalog, name, playlist),
        None if show.repeat_of().is_some() || show.track().is_some() => check_format(name),
        None => Ok(()),
    }
}

fn check_playlist(catalog: &Catalog, name: &MountName, playlist: &PlaylistName) -> Result<(), InvalidValue> {
    check_format(name)?;
    catalog.library.playlist_for(playlist, name).map(drop).ok_or_else(|| {
        invalid!("there is no playlist {playlist} that is shared or belongs to {name}; choose another, or create it")
            .with_advice(Action::CreatePlaylist.with(shell::quote(playlist.as_str())))
    })
}
