//! Synthesizes the station's tracks as WAV files with tags and a cover. This module does no IO.

use std::f32::consts::TAU;

/// Mono at this rate is enough for the soft tones, and an unoptimized build measures it quickly.
const RATE_HZ: u32 = 22_050;
/// The time in which a note fades out.
const NOTE_S: f32 = 1.6;
const COVER_PIXELS: i32 = 300;
/// The semitones of the major scale.
const SCALE: [u8; 7] = [0, 2, 4, 5, 7, 9, 11];

/// The description of a track. Chords and notes are degrees of the scale.
pub(crate) struct Song {
    /// The folder in the library, and the name of the playlist that has it.
    pub folder: &'static str,
    /// A bar has eight steps, and each chord lasts one bar.
    bars: usize,
    artist: &'static str,
    pub title: &'static str,
    key_hz: f32,
    step_s: f32,
    chords: [u8; 4],
    /// The note of each step, above the chord's root. `-` is a rest.
    pattern: &'static [u8; 16],
    /// The modulator's frequency ratio: 1 sounds like an electric piano, and 4 like a bell.
    timbre: f32,
    /// The sky's colour, as red, green and blue.
    colour: [u8; 3],
}

pub(crate) const UPBEAT: &str = "upbeat";
pub(crate) const MELLOW: &str = "mellow";
pub(crate) const IDS: &str = "ids";

#[rustfmt::skip]
pub(crate) static SONGS: [Song; 5] = [
    Song { artist: "The Followers", title: "Morning Heartbeat", key_hz: 261.6, step_s: 0.26, chords: [0, 4, 5, 3],
           pattern: b"024797427-4-24--", timbre: 1.0, colour: [240, 130, 60], folder: MELLOW, bars: 8 },
    Song { artist: "Quorum Trio", title: "Two out of Three", key_hz: 196.0, step_s: 0.22, chords: [5, 3, 0, 4],
           pattern: b"7-47-49-7-42-024", timbre: 2.0, colour: [40, 160, 150], folder: UPBEAT, bars: 8 },
    Song { artist: "Ada Epoch", title: "Night Shift", key_hz: 220.0, step_s: 0.34, chords: [3, 2, 1, 0],
           pattern: b"046-9-6-0468-6--", timbre: 4.0, colour: [80, 70, 190], folder: MELLOW, bars: 8 },
    Song { artist: "Raft and the Leaders", title: "Still on Air", key_hz: 293.7, step_s: 0.24, chords: [0, 5, 1, 4],
           pattern: b"0-242-7-4747924-", timbre: 3.0, colour: [210, 70, 130], folder: UPBEAT, bars: 8 },
    Song { artist: "Demo Radio", title: "Top of the Hour", key_hz: 392.0, step_s: 0.2, chords: [0, 0, 0, 0],
           pattern: b"0-2-4-2-7-------", timbre: 4.0, colour: [230, 180, 40], folder: IDS, bars: 1 },
];

impl Song {
    /// The WAV file.
    pub(crate) fn file(&self) -> Vec<u8> {
        // PCM, one channel, the rate, bytes per second, bytes per sample, bits per sample.
        let format = [[1, 0, 1, 0], RATE_HZ.to_le_bytes(), (2 * RATE_HZ).to_le_bytes(), [2, 0, 16, 0]].concat();
        let samples: Vec<_> = self.samples().iter().flat_map(|it| ((it * 6_000.0) as i16).to_le_bytes()).collect();
        let chunks = [chunk(b"fmt ", &format), chunk(b"id3 ", &self.tags()), chunk(b"data", &samples)];
        chunk(b"RIFF", &[b"WAVE".to_vec(), chunks.concat()].concat())
    }

    fn samples(&self) -> Vec<f32> {
        let position = |step: usize| (step as f32 * self.step_s * RATE_HZ as f32) as usize;
        let pitch_hz =
            |degree: u8| self.key_hz * (f32::from(12 * (degree / 7) + SCALE[usize::from(degree % 7)]) / 12.0).exp2();
        let mut samples = vec![0.0; position(8 * self.bars) + (NOTE_S * RATE_HZ as f32) as usize];
        for step in 0..=8 * self.bars {
            let (root, rest) = (self.chords[step / 8 % 4], &mut samples[position(step)..]);
            if step % 4 == 0 {
                add_note(rest, pitch_hz(root) / 2.0, 1.0);
            }
            if let Some(note) = self.pattern[step % 16].checked_sub(b'0') {
                add_note(rest, pitch_hz(root + note), self.timbre);
            }
        }
        samples
    }

    /// An ID3v2.4 tag.
    fn tags(&self) -> Vec<u8> {
        let size = |data: &[u8]| [21, 14, 7, 0].map(|shift| (data.len() >> shift & 0x7f) as u8);
        let frame = |name: &[u8], data: &[u8]| [name, &size(data), &[0, 0], data].concat();
        let text = |name, text: &str| frame(name, &[b"\0", text.as_bytes()].concat());
        let cover = frame(b"APIC", &[b"\0image/bmp\0\x03\0".to_vec(), self.cover()].concat());
        let frames = [text(b"TPE1", self.artist), text(b"TIT2", self.title), text(b"TALB", "Failover"), cover].concat();
        [b"ID3\x04\0\0", &size(&frames)[..], &frames].concat()
    }

    /// A BMP file of a sun above the sea. Its rows run from the bottom to the top, and its pixels are blue, green, red.
    fn cover(&self) -> Vec<u8> {
        let (side, sun_y) = (COVER_PIXELS, (self.key_hz / 1.6) as i32);
        let header = [54 + 3 * side * side, 0, 54, 40, side, side, 24 << 16 | 1, 0, 0, 0, 0, 0, 0];
        let mut file = [b"BM", header.map(i32::to_le_bytes).as_flattened()].concat();
        for (x, y) in (0..side * side).map(|at| (at % side - side / 2, at / side)) {
            let is_sea = y < side / 3;
            let is_lit =
                if is_sea { y % 14 < 4 && x.abs() < 10 + y / 2 } else { x.pow(2) + (y - sun_y).pow(2) < 4_900 };
            let brightness = if is_sea { 0.35 } else { 1.3 - y as f32 / side as f32 };
            let [red, green, blue] =
                if is_lit { [255, 240, 200] } else { self.colour.map(|it| (f32::from(it) * brightness) as u8) };
            file.extend([blue, green, red]);
        }
        file
    }
}

/// Adds a plucked tone, made by frequency modulation.
fn add_note(samples: &mut [f32], pitch_hz: f32, timbre: f32) {
    for (index, sample) in samples.iter_mut().take((NOTE_S * RATE_HZ as f32) as usize).enumerate() {
        let time_s = index as f32 / RATE_HZ as f32;
        let (phase, level) = (TAU * pitch_hz * time_s, (1.0 - time_s / NOTE_S).powi(4) * (time_s * 200.0).min(1.0));
        *sample += level * (phase + level * (phase * timbre).sin()).sin();
    }
}

/// A RIFF chunk, padded to an even length.
fn chunk(name: &[u8], data: &[u8]) -> Vec<u8> {
    [name, &(data.len() as u32).to_le_bytes(), data, &[0][..data.len() % 2]].concat()
}
