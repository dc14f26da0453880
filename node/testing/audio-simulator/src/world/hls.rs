//! The HLS players of a run.

use super::World;
use crate::{report::Reception, station::hls_player::HlsPlayer};

/// The number of nodes on which each mount has a player at first.
const PLAYERS: u8 = 3;

impl World<'_> {
    /// Starts the players that are missing. Those whose buffers the last episode may have shortened start again.
    pub(super) fn add_hls_players(&mut self) {
        let mounts = 0..self.plan.mounts.len();
        let drained = Vec::from_iter(mounts.filter(|mount| self.situation(*mount).may_drain_hls()));
        let is_drained = |player: &mut HlsPlayer| drained.contains(&player.mount);
        for player in Vec::from_iter(self.hls_players.extract_if(.., is_drained)) {
            self.end_hls_player(player);
        }
        for (index, mount) in self.plan.mounts.iter().enumerate().filter(|(_, mount)| mount.has_hls_players) {
            for node in 1..=self.plan.nodes.min(PLAYERS) {
                let player = HlsPlayer::new((index, &mount.name), node, self.plan.nodes, self.machines.now_ms());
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
            let is_excused = self.situation(player.mount).excuses_hls(&player, &symptom);
            self.judge(&player.name, &symptom, is_excused);
            self.end_hls_player(player);
        }
    }

    pub(super) fn end_hls_player(&mut self, mut player: HlsPlayer) {
        player.disconnect(&mut self.machines);
        self.results.hls_players.push(Reception::new(&self.plan.mounts[player.mount], player.node, &player.sequence));
    }
}
