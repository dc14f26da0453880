//! Sources that send sine tones, and the detection of tones and silence in a recording.

use std::{path::Path, process::Command, time::Duration};

use crate::{
    ask::Credentials,
    encoder::Encoding,
    testbed::{Host, Job, Testbed},
};

/// The sample rate used for analysis.
const RATE_HZ: usize = 8_000;
/// The samples in one analysis window of 100 ms.
const WINDOW: usize = RATE_HZ / 10;
/// Amplitudes below this, out of 32,767, count as silence.
const QUIET: u16 = 200;

/// An encoder that sends one tone until it is dropped.
#[derive(Debug)]
pub struct Tone {
    job: Job,
}

impl Tone {
    /// Starts an encoder on the client host that sends to `host`.
    #[must_use]
    pub fn start(testbed: &Testbed, encoding: Encoding, credentials: &Credentials, host: Host, hz: u32) -> Self {
        Self::of(testbed, encoding, credentials, &host.ip(), &format!("sine=frequency={hz}:r=48000"))
    }

    /// Starts an encoder that sends the output of the ffmpeg filter graph `source`. `to` is the part of the URL before
    /// the mount.
    #[must_use]
    pub fn of(testbed: &Testbed, encoding: Encoding, credentials: &Credentials, to: &str, source: &str) -> Self {
        let Credentials { mount, username, password } = credentials;
        let url = format!("icecast://{username}:{password}@{to}{mount}");
        let mut line = vec!["ffmpeg", "-v", "error", "-nostdin", "-re", "-f", "lavfi", "-i", source, "-ac", "2"];
        line.extend(encoding.ffmpeg());
        line.extend(["-content_type", encoding.mime(), "-flush_packets", "1", &url]);
        Self { job: testbed.spawn(Host::Client, &format!("tone-{username}{}.log", mount.replace('/', "_")), &line) }
    }

    /// Whether the encoder is still running.
    pub fn sends(&mut self) -> bool {
        self.job.running()
    }

    /// Pauses the encoder and leaves its connection open.
    pub fn stall(&self) {
        self.job.signal("-STOP");
    }

    /// Stops the encoder.
    pub fn end(mut self) {
        self.job.terminate();
    }
}

/// The tones in a recording, in order, with their durations. Frequencies are rounded to 100 Hz, and 0 means silence.
#[must_use]
pub fn detect_tones(recording: &Path) -> Vec<(u32, Duration)> {
    let output = Command::new("ffmpeg")
        .args(["-v", "error", "-nostdin", "-i"])
        .arg(recording)
        .args(["-f", "s16le", "-ac", "1", "-ar", &RATE_HZ.to_string(), "-"])
        .output()
        .expect("ffmpeg runs");
    let samples: Vec<i16> = output.stdout.as_chunks::<2>().0.iter().map(|pair| i16::from_le_bytes(*pair)).collect();
    let mut tones: Vec<(u32, Duration)> = Vec::new();
    for window in samples.as_chunks::<WINDOW>().0 {
        let (hz, length) = (tone(window), Duration::from_millis(100));
        match tones.last_mut() {
            Some((last, time)) if *last == hz => *time += length,
            _ => tones.push((hz, length)),
        }
    }
    // Drop very short tones: a window that spans a transition contains both frequencies.
    let mut clear: Vec<(u32, Duration)> = Vec::new();
    for (hz, time) in tones.into_iter().filter(|(hz, time)| *hz == 0 || *time > Duration::from_millis(200)) {
        match clear.last_mut() {
            Some((last, before)) if *last == hz => *before += time,
            _ => clear.push((hz, time)),
        }
    }
    clear
}

fn tone(window: &[i16]) -> u32 {
    if window.iter().all(|sample| sample.unsigned_abs() < QUIET) {
        return 0;
    }
    let crossings = window.windows(2).filter(|pair| (pair[0] < 0) != (pair[1] < 0)).count();
    // A period has two zero crossings. Return at least 100 Hz, because 0 means silence.
    let hz = crossings * RATE_HZ / WINDOW / 2;
    u32::try_from((hz + 50) / 100 * 100).unwrap_or(u32::MAX).max(100)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tones_and_silence_are_distinguished() {
        #[allow(clippy::cast_possible_truncation, clippy::cast_precision_loss, reason = "samples of a sine")]
        let sine = |hz: f64| -> Vec<i16> {
            let at = |n: usize| (n as f64 * hz * std::f64::consts::TAU / RATE_HZ as f64).sin() * 4_000.0;
            (0..WINDOW).map(|n| at(n) as i16).collect()
        };
        assert_eq!([400.0, 800.0, 1_200.0].map(|hz| tone(&sine(hz))), [400, 800, 1_200]);
        assert_eq!(tone(&[3; WINDOW]), 0);
    }
}
