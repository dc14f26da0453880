//! Generates liquidsoap scripts. They avoid the standard library, which takes three seconds to load. They also avoid
//! callbacks and settings, which differ between versions (tested with 2.1.3 and 2.3.2).

use std::{fmt::Write, net::SocketAddr};

use autoradio_icy::target::percent_encode;
use autoradio_machine::{Codec, MountName, StereoMode, Transcode};
use autoradio_placement::transcode::Job;

use super::transcoders::USER;

/// The valid MP3 bit rates in kbit/s. The first list is for sample rates of at least 32 kHz, and the second for lower
/// sample rates. liquidsoap exits on any other bit rate.
const MP3_KBIT_PER_S: [&[u32]; 2] = [
    &[32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320],
    &[8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160],
];
/// The lowest sample rate that uses the first list of bit rates.
const MP3_HIGH_HZ: u32 = 32_000;
/// liquidsoap's input timeout, in seconds. It is long because the node itself stops a job that has no source.
const INPUT_TIMEOUT_S: u32 = 86_400;

/// The address and credentials with which a transcoder connects to this node's HTTP server.
#[derive(Clone, Copy, Debug)]
pub(super) struct Endpoint<'a> {
    /// The HTTP server's address.
    pub address: SocketAddr,
    /// The transcoder's password. When the transcoder reads its input as a listener, it sends the password as its user
    /// agent, because no other method works in every liquidsoap version.
    pub password: &'a str,
}

/// The script that transcodes a job's source to its outputs.
#[must_use]
pub(super) fn script(endpoint: &Endpoint<'_>, job: &Job) -> String {
    let is_mono = |transcode: &Transcode| transcode.channels == Some(1);
    let mut text = String::new();
    // liquidsoap decodes an input to the channel count of its outputs, so mono and stereo need separate inputs.
    for (name, mono) in [("in_stereo", false), ("in_mono", true)] {
        if job.outputs.values().any(|transcode| is_mono(transcode) == mono) {
            let url = format!("http://{}/_stream{}", endpoint.address, encoded(job.source.as_str()));
            // `self_sync` follows the source's pace. With its own clock, liquidsoap would underrun or overrun after
            // some hours.
            let _ = writeln!(
                text,
                "{name} = input.http(self_sync=true, timeout={INPUT_TIMEOUT_S}., poll_delay=0.5, user_agent={}, {})",
                literal(endpoint.password),
                literal(&url)
            );
        }
    }
    let host = endpoint.address.ip().to_string();
    for (mount, transcode) in &job.outputs {
        let _ = writeln!(
            text,
            "output.icecast({}, fallible=true, host={}, port={}, user={}, password={}, mount={}, format={}, {})",
            encoder(transcode),
            literal(&host),
            endpoint.address.port(),
            literal(USER),
            literal(endpoint.password),
            literal(&encoded(mount.as_str())),
            literal(content_type(transcode.codec)),
            if is_mono(transcode) { "in_mono" } else { "in_stereo" },
        );
    }
    text
}

/// A script that encodes half a second per codec, to a file named after the codec. A non-empty file shows that the
/// codec works.
#[must_use]
pub(super) fn probe_script(codecs: &[Codec]) -> String {
    let mut text = "s = sine(duration=0.5)\n".to_owned();
    for codec in codecs {
        let transcode = Transcode::new(probe_source(), *codec);
        let _ = writeln!(text, "output.file(fallible=true, {}, {}, s)", encoder(&transcode), literal(codec.name()));
    }
    text
}

fn probe_source() -> MountName {
    MountName::parse("/probe").expect("/probe is a valid mount name")
}

/// The encoder expression. It contains no user text, only numbers.
fn encoder(transcode: &Transcode) -> String {
    let rate = transcode.samplerate_hz.unwrap_or(if transcode.codec == Codec::Opus { 48_000 } else { 44_100 });
    let (channels, bitrate) = (transcode.channels.unwrap_or(2), transcode.bitrate_kbit_per_s);
    let format = format!("samplerate={rate}, channels={channels}");
    match (transcode.codec, bitrate, transcode.quality) {
        (Codec::Mp3, bitrate, quality) => {
            let channels = match (channels, transcode.stereo_mode) {
                (1, _) => "mono",
                (_, None) => "stereo",
                (_, Some(StereoMode::Stereo)) => r#"stereo, stereo_mode="stereo""#,
                (_, Some(StereoMode::JointStereo)) => r#"stereo, stereo_mode="joint_stereo""#,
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

/// The valid MP3 bit rate that is nearest to `wanted`.
fn mp3_bitrate(wanted: u32, samplerate_hz: u32) -> u32 {
    let valid = MP3_KBIT_PER_S[usize::from(samplerate_hz < MP3_HIGH_HZ)];
    valid.iter().copied().min_by_key(|rate| rate.abs_diff(wanted)).unwrap_or(wanted)
}

fn content_type(codec: Codec) -> &'static str {
    match codec {
        Codec::Mp3 => "audio/mpeg",
        Codec::Aac => "audio/aac",
        Codec::Vorbis | Codec::Opus | Codec::Flac => "application/ogg",
    }
}

/// Percent-encodes a path, so that no character is special in a URL or a script.
fn encoded(path: &str) -> String {
    percent_encode(path, b"/-._~")
}

/// Quotes a string, and drops all but letters, digits and a few safe symbols. liquidsoap executes anything between `#{`
/// and `}` in a string, and no escape prevents that, not even `\x23{`. Callers pass only safe characters.
fn literal(text: &str) -> String {
    let is_plain = |c: &char| c.is_ascii_alphanumeric() || "/-._~%:[]".contains(*c);
    format!("\"{}\"", text.chars().filter(is_plain).collect::<String>())
}

#[cfg(test)]
#[path = "script_tests.rs"]
mod tests;
