//! The HLS players of a run.

use super::World;
use crate::station::hls_player::HlsPlayer;

/// The number of nodes on which each mount has a player at first.
const PLAYERS: u8 = 3;

impl World<'_> {
    /// Starts the players that are missing. A mount without a timely fallback never makes up for an outage, so its
    /// players start again.
    pub(super) fn add_hls_players(&mut self) {
        let is_unprotected = |player: &mut HlsPlayer| !self.plan.mounts[player.mount].is_protected();
        self.hls_players.extract_if(.., is_unprotected).for_each(|mut player| player.disconnect(&mut self.machines));
        for (index, mount) in self.plan.mounts.iter().enumerate().filter(|(_, mount)| mount.has_hls_players) {
            for node in 1..=self.plan.nodes.min(PLAYERS) {
                let player = HlsPlayer::new((index, &mount.name), node, self.plan.nodes);
                if self.hls_players.iter().all(|other| other.name != player.name) {
                    self.hls_players.push(player);
                }
            }
        }
    }

    pub(super) fn step_hls_players(&mut self) {
        for mut player in std::mem::take(&mut self.hls_players) {
            let Err(symptom) = player.step(&mut self.machines) else {
                self.hls_players.push(player);
                continue;
            };
            player.disconnect(&mut self.machines);
            let is_excused = self.situation(player.mount).excuses_hls(self.plan.nodes, &symptom);
            self.judge(&player.name, &symptom, is_excused);
        }
    }
}
