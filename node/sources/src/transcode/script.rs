//! liquidsoap's script. It runs without the standard library, which takes three seconds to be read, and has neither callbacks nor
//! settings, which are others in each version: measured with 2.1.3 and 2.3.2.

use std::{
    fmt::Write,
    net::{IpAddr, SocketAddr},
};

use autoradio_icy::target::percent_encode;
use autoradio_machine::{Codec, MountName, StereoMode, Transcode};
use autoradio_placement::transcode::Job;

/// The bit rates of MP3, in kbit/s: from 32 kHz on, and below. liquidsoap ends where it is told another.
const MP3_KBIT_PER_S: [&[u32]; 2] = [
    &[32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320],
    &[8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160],
];
/// The lowest sample rate to which the first of them belong.
const MP3_HIGH_HZ: u32 = 32_000;
/// How long it waits for its source, in seconds: the node ends it where nothing comes for long.
const PATIENCE_S: u32 = 86_400;

/// The node's own front, as its transcoder meets it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Front<'a> {
    /// Where it is.
    pub address: SocketAddr,
    /// The user that the transcoder logs in as.
    pub user: &'a str,
    /// Its password, which it also says when it listens: as its program's name, since versions differ in all other ways.
    pub password: &'a str,
}

/// What makes these mounts of their source.
#[must_use]
pub(super) fn script(front: &Front<'_>, job: &Job) -> String {
    let is_mono = |made: &Transcode| made.channels == Some(1);
    let mut text = String::new();
    // An input has as many channels as its outputs, and is decoded to them.
    for (name, mono) in [("in_stereo", false), ("in_mono", true)] {
        if job.outputs.values().any(|made| is_mono(made) == mono) {
            let url = format!("http://{}/_stream{}", front.address, encoded(job.source.as_str()));
            // Its pace is the source's: by a clock of its own it would run dry, or over, after some hours.
            let _ = writeln!(
                text,
                "{name} = input.http(self_sync=true, timeout={PATIENCE_S}., poll_delay=0.5, user_agent={}, {})",
                literal(front.password),
                literal(&url)
            );
        }
    }
    let host = match front.address.ip() {
        IpAddr::V4(ip) => ip.to_string(),
        IpAddr::V6(ip) => ip.to_string(),
    };
    for (mount, made) in &job.outputs {
        let _ = writeln!(
            text,
            "output.icecast({}, fallible=true, host={}, port={}, user={}, password={}, mount={}, format={}, {})",
            encoder(made),
            literal(&host),
            front.address.port(),
            literal(front.user),
            literal(front.password),
            literal(&encoded(mount.as_str())),
            literal(content_type(made.codec)),
            if is_mono(made) { "in_mono" } else { "in_stereo" },
        );
    }
    text
}

/// Encodes half a second to a file for each codec, named as it: what is not empty then is possible.
#[must_use]
pub(super) fn probe_script(codecs: &[Codec]) -> String {
    let mut text = "s = sine(duration=0.5)\n".to_owned();
    for codec in codecs {
        let made = Transcode::new(probe_source(), *codec);
        let _ = writeln!(text, "output.file(fallible=true, {}, {}, s)", encoder(&made), literal(codec.name()));
    }
    text
}

fn probe_source() -> MountName {
    MountName::parse("/probe").expect("it is a mount's name")
}

/// The encoder, with numbers only.
fn encoder(made: &Transcode) -> String {
    let rate = made.samplerate_hz.unwrap_or(if made.codec == Codec::Opus { 48_000 } else { 44_100 });
    let (channels, bitrate) = (made.channels.unwrap_or(2), made.bitrate_kbit_per_s);
    let format = format!("samplerate={rate}, channels={channels}");
    match (made.codec, bitrate, made.quality) {
        (Codec::Mp3, bitrate, quality) => {
            let channels = match (channels, made.stereo_mode) {
                (1, _) => "mono".to_owned(),
                (_, None) => "stereo".to_owned(),
                (_, Some(StereoMode::Stereo)) => r#"stereo, stereo_mode="stereo""#.to_owned(),
                (_, Some(StereoMode::JointStereo)) => r#"stereo, stereo_mode="joint_stereo""#.to_owned(),
            };
            match quality.filter(|_| bitrate.is_none()) {
                Some(quality) => format!("%mp3.vbr(quality={quality}, samplerate={rate}, {channels})"),
                None => {
                    let bitrate = mp3_bitrate(bitrate.unwrap_or(128), rate);
                    format!("%mp3(bitrate={bitrate}, samplerate={rate}, {channels})")
                }
            }
        }
        (Codec::Vorbis, Some(bitrate), _) => format!("%vorbis.abr({format}, bitrate={bitrate})"),
        (Codec::Vorbis, None, quality) => {
            let quality = f32::from(quality.unwrap_or(4)) / 10.0;
            format!("%vorbis({format}, quality={quality:.1})")
        }
        (Codec::Opus, bitrate, _) => format!("%opus({format}, bitrate={})", bitrate.unwrap_or(96)),
        (Codec::Flac, _, quality) => {
            format!("%ogg(%flac({format}, compression={}, bits_per_sample=16))", quality.unwrap_or(5))
        }
        (Codec::Aac, bitrate, _) => {
            let bitrate = bitrate.unwrap_or(128);
            format!(r#"%ffmpeg(format="adts", %audio(codec="aac", {format}, b="{bitrate}k"))"#)
        }
    }
}

/// The nearest that there is.
fn mp3_bitrate(wanted: u32, samplerate_hz: u32) -> u32 {
    let there = MP3_KBIT_PER_S[usize::from(samplerate_hz < MP3_HIGH_HZ)];
    there.iter().copied().min_by_key(|rate| rate.abs_diff(wanted)).unwrap_or(wanted)
}

fn content_type(codec: Codec) -> &'static str {
    match codec {
        Codec::Mp3 => "audio/mpeg",
        Codec::Aac => "audio/aac",
        Codec::Vorbis | Codec::Opus | Codec::Flac => "application/ogg",
    }
}

/// A path as it is in a URL, so that nothing in it has a meaning, neither there nor in a script.
fn encoded(path: &str) -> String {
    percent_encode(path, b"/-._~")
}

/// A string. liquidsoap runs what is between `#{` and `}` in one, and no escape keeps it from that (`\x23{` neither): so letters, digits
/// and a few signs are all that comes into a script. What we write there is of these; the rest is left out.
fn literal(text: &str) -> String {
    let is_plain = |c: &char| c.is_ascii_alphanumeric() || "/-._~%:[]".contains(*c);
    format!("\"{}\"", text.chars().filter(is_plain).collect::<String>())
}

#[cfg(test)]
#[path = "script_tests.rs"]
mod tests;
