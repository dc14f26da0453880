//! Checks recordings with real decoders.

use std::{path::Path, process::Command};

use serde_json::Value;

/// A harmless warning about every MP3 or AAC stream that has no length header.
const HARMLESS_WARNING: &str = "Estimating duration from bitrate";

/// Decodes the file with ffmpeg and returns its warnings and errors. A clean file has none.
///
/// # Panics
/// When ffmpeg is missing.
#[must_use]
pub fn decoder_complaints(path: &Path) -> String {
    // When ffmpeg seeks to find the length of a chained Ogg file, it may land within a chain and report a valid file.
    let is_ogg = std::fs::read(path).expect("the file exists").starts_with(b"OggS");
    let output = Command::new("ffmpeg")
        .args(["-v", "warning", "-nostdin", "-seekable", if is_ogg { "0" } else { "-1" }, "-i"])
        .arg(path)
        .args(["-f", "null", "-"])
        .output()
        .expect("ffmpeg runs");
    let stderr_text = String::from_utf8_lossy(&output.stderr);
    stderr_text.lines().filter(|l| !l.contains(HARMLESS_WARNING)).collect::<Vec<_>>().join("\n")
}

/// Plays the file with mpv and returns its warnings and errors. A clean file has none.
///
/// # Panics
/// When mpv is missing.
#[must_use]
pub fn mpv_complaints(path: &Path) -> String {
    let output = Command::new("mpv")
        .args([
            "--no-config",
            "--no-video",
            "--ao=null",
            "--ao-null-untimed=yes",
            "--msg-level=all=warn",
            "--no-terminal",
        ])
        .args(["--log-file=/dev/stderr"])
        .arg(path)
        .output()
        .expect("mpv runs");
    let stderr_text = String::from_utf8_lossy(&output.stderr);
    // mpv's log file has messages of every level. Keep only warnings, errors and fatal errors.
    stderr_text
        .lines()
        .filter(|l| ["][w][", "][e][", "][f]["].iter().any(|mark| l.contains(mark)))
        .filter(|l| !l.contains(HARMLESS_WARNING))
        .collect::<Vec<_>>()
        .join("\n")
}

/// An audio packet, as reported by ffprobe.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Packet {
    /// The hash of the packet's bytes, which identifies it.
    pub hash: String,
    /// The presentation time.
    pub time_ms: i64,
    /// The duration, or 0 if the container does not state it.
    pub duration_ms: i64,
}

/// A recording's packets in the order of the file.
///
/// # Panics
/// When ffprobe is missing.
#[must_use]
pub fn packets(path: &Path) -> Vec<Packet> {
    let output = Command::new("ffprobe")
        .args(["-v", "error", "-select_streams", "a:0", "-show_data_hash", "md5", "-of", "json"])
        .args(["-show_entries", "packet=pts_time,duration_time,data_hash"])
        .arg(path)
        .output()
        .expect("ffprobe runs");
    let shown: Value = serde_json::from_slice(&output.stdout).expect("ffprobe's JSON");
    #[allow(clippy::cast_possible_truncation, reason = "a recording of minutes in milliseconds")]
    let ms = |packet: &Value, field: &str| {
        packet[field].as_str().and_then(|s| s.parse::<f64>().ok()).map(|s| (s * 1000.0).round() as i64)
    };
    let packets = shown["packets"].as_array().into_iter().flatten();
    packets
        .map(|packet| Packet {
            hash: packet["data_hash"].as_str().unwrap_or_default().to_owned(),
            time_ms: ms(packet, "pts_time").unwrap_or_default(),
            duration_ms: ms(packet, "duration_time").unwrap_or_default(),
        })
        .collect()
}
