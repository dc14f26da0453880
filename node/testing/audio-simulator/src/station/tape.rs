//! Keeps the audio that a listener receives from playout, and decodes it with ffmpeg.

use std::{fs, path::Path, process::Command};

use anyhow::ensure;

use crate::{
    media::Format,
    music::{self, BLOCK_MS, Flaw, Library, Passage, RATE_HZ},
    plan::MountPlan,
};

/// Titles may be early or late by up to half of this, so a shorter passage may not have its own at its middle.
const TITLED_MS_MIN: u64 = 7_000;

/// The frames of one connection.
#[derive(Default)]
pub(crate) struct Tape {
    frames: Vec<Vec<u8>>,
    arrivals_ms: Vec<u64>,
    /// Each title, with the index of its first frame.
    titles: Vec<(usize, String)>,
}

/// The music on a tape.
pub(crate) struct Music {
    pub(crate) passages: Vec<Passage>,
    /// Each flaw, with about the time at which it was on air.
    pub(crate) flaws: Vec<(u64, Flaw)>,
}

impl Tape {
    pub(crate) fn push(&mut self, frame: Vec<u8>, title: &str, now_ms: u64) {
        if self.titles.last().is_none_or(|(_, last)| last != title) {
            self.titles.push((self.frames.len(), title.into()));
        }
        self.frames.push(frame);
        self.arrivals_ms.push(now_ms);
    }

    /// `folder` takes a temporary file.
    pub(crate) fn music(
        &self,
        mount: &MountPlan,
        library: &Library,
        is_in_order: bool,
        folder: &Path,
    ) -> anyhow::Result<Music> {
        let samples = if self.frames.is_empty() { Vec::new() } else { self.decode(mount.format, folder)? };
        let passages = music::passages(&samples);
        let length_ms = samples.len() as u64 * 1_000 / u64::from(RATE_HZ);
        let mut flaws = music::flaws(&passages, length_ms, library, is_in_order);
        let mistitled = passages.iter().filter(|it| self.has_wrong_title(mount.format, it));
        flaws.extend(mistitled.map(|it| (it.start_ms, Flaw::WrongTitle(it.track))));
        // A passage's first block may begin before its joint, with audio that arrived before the fault.
        let flaws =
            flaws.into_iter().map(|(place_ms, flaw)| (self.aired_ms(mount, place_ms + BLOCK_MS), flaw)).collect();
        Ok(Music { passages, flaws })
    }

    fn decode(&self, format: Format, folder: &Path) -> anyhow::Result<Vec<i16>> {
        let file = folder.join(format!("tape.{}", format.extension()));
        fs::write(&file, format.file(&self.frames))?;
        let options = format!("-ac 1 -ar {RATE_HZ} -f s16le -");
        let output = Command::new("ffmpeg").args(["-v", "error", "-i"]).arg(file).args(options.split(' ')).output()?;
        ensure!(output.status.success(), "ffmpeg failed: {}", String::from_utf8_lossy(&output.stderr));
        Ok(output.stdout.as_chunks().0.iter().map(|bytes| i16::from_le_bytes(*bytes)).collect())
    }

    fn index(&self, format: Format, place_ms: u64) -> usize {
        (format.frames(place_ms) as usize).min(self.frames.len() - 1)
    }

    /// A frame arrives soon after it is on air, unless it belongs to the burst.
    fn aired_ms(&self, mount: &MountPlan, place_ms: u64) -> u64 {
        match mount.burst_ms().checked_sub(place_ms) {
            Some(age_ms) => self.arrivals_ms[0].saturating_sub(age_ms),
            None => self.arrivals_ms[self.index(mount.format, place_ms)],
        }
    }

    fn has_wrong_title(&self, format: Format, passage: &Passage) -> bool {
        let [first, middle, last] = [passage.start_ms, passage.start_ms.midpoint(passage.end_ms()), passage.end_ms()]
            .map(|place_ms| self.index(format, place_ms));
        // A node sends a burst or a backlog with the title of its end.
        let came_in_time = self.arrivals_ms[last] - self.arrivals_ms[middle] >= TITLED_MS_MIN / 3;
        let title = self.titles.iter().rfind(|(from, _)| *from <= middle).map_or("", |(_, title)| title);
        // Ogg has the artist in a field of its own.
        let is_own = !title.is_empty() && music::song_name(passage.track).ends_with(title);
        passage.is_song() && format.ms((last - first) as u64) >= TITLED_MS_MIN && came_in_time && !is_own
    }
}
