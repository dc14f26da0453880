//! Turns on `convert_sources` for the mounts that got their playlists before that was the default. This runs in `apply`
//! when the cluster reaches [`crate::Level::ELEVENTH`], and its results must not change.

use crate::Machine;

impl Machine {
    pub(crate) fn convert_sources_beside_playlists(&mut self) {
        let mounts = self.catalog.mounts.iter();
        let unconverted = mounts.filter(|(_, mount)| !mount.playlist.is_empty() && !mount.convert_sources);
        for key in Vec::from_iter(unconverted.map(|(name, _)| name.key())) {
            self.edit_json(&key, |json| json["convert_sources"] = true.into());
        }
    }
}
