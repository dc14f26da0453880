//! Tones as programmes: which one was heard when, and how long nothing was.

use std::{path::Path, process::Command, time::Duration};

use crate::{
    ask::Credentials,
    encoder::Encoding,
    testbed::{Host, Job, Testbed},
};

/// Samples a second of what is looked at.
const RATE_HZ: usize = 8_000;
/// A piece of so many samples is one tone: a tenth of a second.
const PIECE: usize = RATE_HZ / 10;
/// What is quieter than this (of 32,767) is silence.
const QUIET: u16 = 200;

/// An encoder that sends one tone until it is dropped.
#[derive(Debug)]
pub struct Tone {
    job: Job,
}

impl Tone {
    /// Starts it on the client host, towards one node.
    #[must_use]
    pub fn start(testbed: &Testbed, encoding: Encoding, credentials: &Credentials, host: Host, hz: u32) -> Self {
        Self::of(testbed, encoding, credentials, &host.ip(), &format!("sine=frequency={hz}:r=48000"))
    }

    /// One that sends what a graph of ffmpeg's filters makes; `to` is what stands before the mount in its URL.
    #[must_use]
    pub fn of(testbed: &Testbed, encoding: Encoding, credentials: &Credentials, to: &str, source: &str) -> Self {
        let Credentials { mount, username, password } = credentials;
        let url = format!("icecast://{username}:{password}@{to}{mount}");
        let mut line = vec!["ffmpeg", "-v", "error", "-nostdin", "-re", "-f", "lavfi", "-i", source, "-ac", "2"];
        line.extend(encoding.ffmpeg());
        line.extend(["-content_type", encoding.mime(), "-flush_packets", "1", &url]);
        Self { job: testbed.spawn(Host::Client, &format!("tone-{username}{}.log", mount.replace('/', "_")), &line) }
    }

    /// Whether it still sends.
    pub fn sends(&mut self) -> bool {
        self.job.running()
    }

    /// Has it stand still, with its connection open.
    pub fn stall(&self) {
        self.job.signal("-STOP");
    }

    /// Ends it.
    pub fn end(mut self) {
        self.job.terminate();
    }
}

/// What was heard for how long, in order: a tone in Hz, to the next hundred, or 0 for silence.
#[must_use]
pub fn heard(recording: &Path) -> Vec<(u32, Duration)> {
    let output = Command::new("ffmpeg")
        .args(["-v", "error", "-nostdin", "-i"])
        .arg(recording)
        .args(["-f", "s16le", "-ac", "1", "-ar", &RATE_HZ.to_string(), "-"])
        .output()
        .expect("ffmpeg runs");
    let samples: Vec<i16> = output.stdout.chunks_exact(2).map(|pair| i16::from_le_bytes([pair[0], pair[1]])).collect();
    let mut heard: Vec<(u32, Duration)> = Vec::new();
    for piece in samples.chunks_exact(PIECE) {
        let (hz, length) = (tone(piece), Duration::from_millis(100));
        match heard.last_mut() {
            Some((last, time)) if *last == hz => *time += length,
            _ => heard.push((hz, length)),
        }
    }
    // Where one becomes another, a piece has something of both.
    let mut clear: Vec<(u32, Duration)> = Vec::new();
    for (hz, time) in heard.into_iter().filter(|(hz, time)| *hz == 0 || *time > Duration::from_millis(200)) {
        match clear.last_mut() {
            Some((last, before)) if *last == hz => *before += time,
            _ => clear.push((hz, time)),
        }
    }
    clear
}

fn tone(piece: &[i16]) -> u32 {
    if piece.iter().all(|sample| sample.unsigned_abs() < QUIET) {
        return 0;
    }
    let crossings = piece.windows(2).filter(|pair| (pair[0] < 0) != (pair[1] < 0)).count();
    // Two for each wave; at least a hundred, so that it is not taken for silence.
    let hz = crossings * RATE_HZ / PIECE / 2;
    u32::try_from((hz + 50) / 100 * 100).unwrap_or(u32::MAX).max(100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tone_is_told_from_another_and_from_silence() {
        #[allow(clippy::cast_possible_truncation, clippy::cast_precision_loss, reason = "samples of a sine")]
        let sine = |hz: f64| -> Vec<i16> {
            let at = |n: usize| (n as f64 * hz * std::f64::consts::TAU / RATE_HZ as f64).sin() * 4_000.0;
            (0..PIECE).map(|n| at(n) as i16).collect()
        };
        assert_eq!([400.0, 800.0, 1_200.0].map(|hz| tone(&sine(hz))), [400, 800, 1_200]);
        assert_eq!(tone(&[3; PIECE]), 0);
    }
}
