//! The steps of a run that only playout needs: the library, the undisturbed run, and the node that faults aim at.

use std::{f64::consts::TAU, fs};

use anyhow::Context;
use fastrand::Rng;

use super::{JOIN_MS, World};
use crate::{
    machine::links::Host,
    plan::{MountPlan, PLAYOUT_START_MS},
    programme::Programme,
    station::nodes,
};

const SONGS: usize = 6;
/// A low rate keeps the uploads short.
pub(super) const RATE_HZ: u32 = 8_000;

/// A mono WAV file with a tone between two silences. Noise makes every encoded frame unique.
fn track(rng: &mut Rng, seconds: std::ops::Range<u32>) -> Vec<u8> {
    let (tone_hz, level) = (f64::from(rng.u32(150..1_500)), f64::from(rng.u32(1_000..25_000)));
    let mut samples = vec![0; rng.usize(..RATE_HZ as usize)];
    for at in 0..rng.u32(seconds.start * RATE_HZ..seconds.end * RATE_HZ) {
        let tone = (TAU * tone_hz * f64::from(at) / f64::from(RATE_HZ)).sin();
        samples.push((level * (tone + rng.f64() / 5.0 - 0.1)) as i16);
    }
    samples.resize(samples.len() + rng.usize(..RATE_HZ as usize), 0);
    wav(samples)
}

/// A mono WAV file.
pub(super) fn wav(samples: Vec<i16>) -> Vec<u8> {
    let (bytes, text) = (2 * samples.len() as u32, |text: &[u8; 4]| u32::from_le_bytes(*text));
    // PCM with one channel, and samples of two bytes and 16 bits.
    let format = [text(b"fmt "), 16, 1 | 1 << 16, RATE_HZ, 2 * RATE_HZ, 2 | 16 << 16];
    let header = [&[text(b"RIFF"), 36 + bytes, text(b"WAVE")][..], &format, &[text(b"data"), bytes]].concat();
    header.into_iter().flat_map(u32::to_le_bytes).chain(samples.into_iter().flat_map(i16::to_le_bytes)).collect()
}

impl World<'_> {
    /// Uploads a library, and puts a shuffled playlist and a jingle on air.
    pub(super) fn start_playout(&mut self, mount: &MountPlan, seed: u32) -> anyhow::Result<()> {
        let (mut rng, folder) = (Rng::with_seed(seed.into()), self.machines.folder.clone());
        ["songs", "jingles"].iter().try_for_each(|name| fs::create_dir(folder.join(name)))?;
        for song in 1..=SONGS {
            fs::write(folder.join(format!("songs/Band {song} - Song {song}.wav")), track(&mut rng, 8..25))?;
        }
        fs::write(folder.join("jingles/Jingle.wav"), track(&mut rng, 2..5))?;
        self.radioctl(&["library", "add", "songs", "jingles"])?;
        self.radioctl(&["playlist", "create", "songs", "--folder=songs", "--shuffle", &format!("--seed={seed}")])?;
        let every = format!("--jingle-every={}", rng.u8(2..5));
        self.radioctl(&["playlist", "create", "jingles", "--folder=jingles", &every])?;
        self.run_until(PLAYOUT_START_MS)?;
        self.radioctl(&["edit-mount", &mount.name, "--playlist=songs,jingles"]).map(drop)
    }

    /// Runs without faults, and returns what a listener receives. That listener joins earlier than those of other runs.
    pub(crate) fn record_programme(&mut self, until_ms: u64) -> anyhow::Result<Programme> {
        self.set_up()?;
        self.run_until(PLAYOUT_START_MS + JOIN_MS)?;
        self.add_listeners();
        self.run_until(until_ms)?;
        Ok(self.listeners.pop().context("the undisturbed run has no listener")?.received)
    }

    pub(super) fn playing_node(&mut self, mount: &str) -> anyhow::Result<Host> {
        let listed = self.radioctl_json(&["list-mounts"])?;
        let mut mounts = listed["mounts"].as_array().into_iter().flatten();
        let origin = &mounts.find(|listed| listed["name"] == mount).context("the mount is not listed")?["origin"];
        let is_origin = |node: &Host| *origin == nodes::name(*node);
        (1..=self.plan.nodes).find(is_origin).context("no node plays the mount")
    }
}
