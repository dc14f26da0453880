//! The steps of a run that only playout needs: the library, the undisturbed run, and the node that faults aim at.

use std::fs;

use anyhow::Context;

use super::{JOIN_MS, World};
use crate::{
    machine::links::Host,
    music::{Library, Passage},
    plan::{MountPlan, PLAYOUT_START_MS},
    programme::Programme,
    station::{listener::Listener, nodes},
};

impl World<'_> {
    /// Uploads a library, and puts a playlist of songs and a jingle on air.
    pub(super) fn start_playout(&mut self, mount: &MountPlan, seed: u32) -> anyhow::Result<()> {
        let (library, folder) = (Library::new(seed, mount.has_segues), self.machines.folder.clone());
        ["songs", "jingles"].iter().try_for_each(|name| fs::create_dir(folder.join(name)))?;
        library.files().try_for_each(|(path, file)| fs::write(folder.join(path), file))?;
        self.radioctl(&["library", "add", "songs", "jingles"])?;
        let (shuffle, seed) = (format!("--shuffle={}", !mount.plays_in_order), format!("--seed={seed}"));
        let [song_joint, jingle_joint] =
            if mount.has_segues { ["--segue=true"; 2] } else { ["--crossfade=2s", "--crossfade=20ms"] };
        self.radioctl(&["playlist", "create", "songs", "--folder=songs", &shuffle, &seed, song_joint])?;
        let every = format!("--jingle-every={}", library.jingle_every);
        self.radioctl(&["playlist", "create", "jingles", "--folder=jingles", &every, jingle_joint])?;
        self.library = Some(library);
        self.run_until(PLAYOUT_START_MS)?;
        self.radioctl(&["edit-mount", &mount.name, "--playlist=songs,jingles"]).map(drop)
    }

    /// Judges the tracks and positions that a listener has received, and returns them.
    pub(super) fn check_music(&mut self, listener: &Listener) -> anyhow::Result<Vec<Passage>> {
        let Some((tape, library)) = listener.tape.as_ref().zip(self.library.as_ref()) else { return Ok(Vec::new()) };
        let is_in_order = self.plan.mounts[0].plays_in_order;
        let music = tape.music(&self.plan.mounts[listener.mount], library, is_in_order, &self.machines.folder)?;
        let heard = music.passages.iter().map(|it| format!("{} at {:?}", it.track, it.track_ms));
        self.machines.note(&listener.name, format_args!("heard the tracks {}", Vec::from_iter(heard).join(", ")));
        let mut spent = Vec::new();
        for (at_ms, flaw) in music.flaws {
            let is_excused = self.situation_at(listener.mount, at_ms).excuses_flaw(listener.node, flaw, &mut spent);
            self.judge_at(at_ms, &listener.name, &format!("music {flaw:?} at {at_ms} ms"), is_excused);
        }
        Ok(music.passages)
    }

    /// Runs without faults, and returns what a listener receives. That listener joins earlier than those of other runs.
    pub(crate) fn record_programme(&mut self, until_ms: u64) -> anyhow::Result<Programme> {
        self.set_up()?;
        self.run_until(PLAYOUT_START_MS + JOIN_MS)?;
        self.add_listeners()?;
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
