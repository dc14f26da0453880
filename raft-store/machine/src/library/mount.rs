//! Checks a mount's settings for playout.

use autoradio_text::{InvalidValue, invalid};

use crate::Mount;

impl Mount {
    pub(crate) fn check_playout(&self) -> Result<(), InvalidValue> {
        if self.playlist.len() > Self::PLAYLISTS_MAX {
            return Err(invalid!("a mount can have at most {} playlists", Self::PLAYLISTS_MAX));
        }
        let rates = Self::PLAYOUT_KBIT_PER_S;
        if self.playout_bitrate_kbit_per_s.is_some_and(|rate| !rates.contains(&rate)) {
            return Err(invalid!("playout_bitrate_kbit_per_s must be {} to {}", rates.start(), rates.end()));
        }
        Ok(())
    }
}
