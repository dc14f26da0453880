//! Generates liquidsoap scripts. They avoid the standard library, which takes three seconds to load. They also avoid
//! callbacks and settings, which differ between versions (tested with 2.1.3 and 2.3.2).

use std::{fmt::Write, net::SocketAddr};

use autoradio_icy::target::percent_encode;
use autoradio_machine::{Codec, MountName, StereoMode, Transcode};
use autoradio_placement::failover::transcode::Job;

use super::{
    encoder_settings::{RateControl, channels, content_type, rate_control, rate_hz},
    transcoders::USER,
};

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
    let (rate, channels) = (rate_hz(transcode), channels(transcode));
    let format = format!("samplerate={rate}, channels={channels}");
    let mp3_channels = match (channels, transcode.stereo_mode) {
        (1, _) => "mono",
        (_, None) => "stereo",
        (_, Some(StereoMode::Stereo)) => r#"stereo, stereo_mode="stereo""#,
        (_, Some(StereoMode::JointStereo)) => r#"stereo, stereo_mode="joint_stereo""#,
    };
    let size = match (transcode.codec, rate_control(transcode)) {
        (Codec::Aac, RateControl::KbitPerS(bitrate)) => format!(r#"b="{bitrate}k""#),
        (_, RateControl::KbitPerS(bitrate)) => format!("bitrate={bitrate}"),
        (Codec::Flac, RateControl::Quality(level)) => format!("compression={level}"),
        (Codec::Vorbis, RateControl::Quality(level)) => format!("quality={:.1}", f32::from(level) / 10.0),
        (_, RateControl::Quality(level)) => format!("quality={level}"),
    };
    match (transcode.codec, rate_control(transcode)) {
        (Codec::Mp3, RateControl::Quality(_)) => format!("%mp3.vbr({size}, samplerate={rate}, {mp3_channels})"),
        (Codec::Mp3, RateControl::KbitPerS(_)) => format!("%mp3({size}, samplerate={rate}, {mp3_channels})"),
        (Codec::Vorbis, RateControl::Quality(_)) => format!("%vorbis({format}, {size})"),
        (Codec::Vorbis, RateControl::KbitPerS(_)) => format!("%vorbis.abr({format}, {size})"),
        (Codec::Opus, _) => format!("%opus({format}, {size})"),
        (Codec::Flac, _) => format!("%ogg(%flac({format}, {size}, bits_per_sample=16))"),
        (Codec::Aac, _) => format!(r#"%ffmpeg(format="adts", %audio(codec="aac", {format}, {size}))"#),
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
