//! The songs and the jingle of a mount with playout.

use std::{f64::consts::TAU, ops::Range};

use fastrand::Rng;

use super::tone;

/// The songs are the tracks 1 to 6.
pub(crate) const SONGS: u8 = 6;
pub(super) const JINGLE: u8 = 0;
/// A low rate keeps the uploads short.
pub(crate) const RATE_HZ: u32 = 8_000;
/// The crossfades of a library without segues.
pub(crate) const CROSSFADE_MS: u64 = 2_000;
const JINGLE_OVERLAP_MS: u64 = 20;
/// With segues, each tone goes on for this long at a tenth of its level.
const ENDING_MS: u64 = 1_000;
/// The loudness of the last 400 ms is measured every 100 ms. It counts as loud until this long after the ending's start.
const SEGUE_DELAY_MS: u64 = 300;
const LOUDNESS_STEP_SAMPLES: u32 = RATE_HZ / 10;
const SONG_S: Range<u32> = 8..25;
/// The least time for which a song is the louder track.
pub(crate) const SONG_MS_MIN: u64 = SONG_S.start as u64 * 1_000 - CROSSFADE_MS;

/// A song's title, and its file's name without the extension.
pub(crate) fn song_name(song: u8) -> String {
    format!("Band {song} - Song {song}")
}

/// A mono WAV file.
pub(crate) fn wav(samples: &[i16]) -> Vec<u8> {
    let (bytes, text) = (2 * samples.len() as u32, |text: &[u8; 4]| u32::from_le_bytes(*text));
    // PCM with one channel, and samples of two bytes and 16 bits.
    let format = [text(b"fmt "), 16, 1 | 1 << 16, RATE_HZ, 2 * RATE_HZ, 2 | 16 << 16];
    let header = [&[text(b"RIFF"), 36 + bytes, text(b"WAVE")][..], &format, &[text(b"data"), bytes]].concat();
    header.into_iter().flat_map(u32::to_le_bytes).chain(samples.iter().flat_map(|it| it.to_le_bytes())).collect()
}

/// A tone between two silences, which playout leaves out.
pub(super) struct Track {
    samples: Vec<i16>,
    pub(super) tone: Range<usize>,
}

impl Track {
    /// Noise makes every encoded frame unique.
    fn new(rng: &mut Rng, number: u8, seconds: Range<u32>, has_quiet_ending: bool) -> Self {
        let (phase, level) = (rng.f64(), f64::from(rng.u32(1_000..25_000)));
        let mut samples = vec![0; rng.usize(..RATE_HZ as usize)];
        let start = samples.len();
        let (mut loud, mut quiet) = (rng.u32(seconds.start * RATE_HZ..seconds.end * RATE_HZ), 0);
        if has_quiet_ending {
            // The segue point is known exactly only if the ending starts with a step of the measurement.
            loud -= (start as u32 + loud) % LOUDNESS_STEP_SAMPLES;
            quiet = ENDING_MS as u32 * RATE_HZ / 1_000;
        }
        for at in 0..loud + quiet {
            let level = if at < loud { level } else { level / 10.0 };
            let value = (TAU * (phase + tone::cycles(number, f64::from(at) / f64::from(RATE_HZ)))).sin();
            samples.push((level * (value + rng.f64() / 25.0 - 0.02)) as i16);
        }
        let tone = start..samples.len();
        samples.resize(samples.len() + rng.usize(..RATE_HZ as usize), 0);
        Self { samples, tone }
    }

    #[cfg(test)]
    pub(super) fn audible(&self) -> &[i16] {
        &self.samples[self.tone.clone()]
    }
}

/// The tracks that a seed gives.
pub(crate) struct Library {
    /// By number.
    pub(super) tracks: Vec<Track>,
    /// The number of songs between two jingles.
    pub(crate) jingle_every: u8,
    has_segues: bool,
}

impl Library {
    pub(crate) fn new(seed: u32, has_segues: bool) -> Self {
        let rng = &mut Rng::with_seed(seed.into());
        let mut tracks = Vec::from_iter((1..=SONGS).map(|song| Track::new(rng, song, SONG_S, has_segues)));
        tracks.insert(JINGLE.into(), Track::new(rng, JINGLE, 2..5, has_segues));
        Self { tracks, jingle_every: rng.u8(2..5), has_segues }
    }

    /// Each track's path and file.
    pub(crate) fn files(&self) -> impl Iterator<Item = (String, Vec<u8>)> {
        let path = |number| match number {
            JINGLE => "jingles/Jingle.wav".into(),
            song => format!("songs/{}.wav", song_name(song)),
        };
        (0..).zip(&self.tracks).map(move |(number, track)| (path(number), wav(&track.samples)))
    }

    pub(super) fn length_ms(&self, track: u8) -> u64 {
        self.tracks[usize::from(track)].tone.len() as u64 * 1_000 / u64::from(RATE_HZ)
    }

    /// The position in `track` at which `next` begins.
    pub(super) fn handover_ms(&self, track: u8, next: u8) -> u64 {
        let crossfade_ms = if [track, next].contains(&JINGLE) { JINGLE_OVERLAP_MS } else { CROSSFADE_MS };
        self.length_ms(track) - if self.has_segues { ENDING_MS - SEGUE_DELAY_MS } else { crossfade_ms }
    }
}
