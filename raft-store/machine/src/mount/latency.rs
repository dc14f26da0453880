//! A mount's choice between a short delay and large buffers.

use serde::{Deserialize, Serialize};

use super::Mount;

/// With writes every 250 ms, players keep over 2 s. That covers a failover on a LAN.
const LOW_BURST_MS: u32 = 2_500;
const SAFE_BURST_MS: u32 = 15_000;

/// How far a mount's listeners are behind its source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Latency {
    /// The shortest delay that still hides a node's death on a LAN.
    Low,
    /// Hides a node's death between continents too.
    #[default]
    Normal,
    /// Also bridges long stalls of a listener's or a source's connection.
    Safe,
}

impl Latency {
    /// The name in JSON and on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Normal => "normal",
            Self::Safe => "safe",
        }
    }
}

impl Mount {
    /// The burst that `burst_ms` sets, or else `latency`. `None` selects the default of the stream's format.
    #[must_use]
    pub fn chosen_burst_ms(&self) -> Option<u32> {
        self.burst_ms.or(match self.latency.unwrap_or_default() {
            Latency::Low => Some(LOW_BURST_MS),
            Latency::Normal => None,
            Latency::Safe => Some(SAFE_BURST_MS),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explicit_burst_overrides_the_latency() {
        let burst_ms = |latency, burst_ms| Mount { latency, burst_ms, ..Mount::default() }.chosen_burst_ms();
        let all = [None, Some(Latency::Low), Some(Latency::Normal), Some(Latency::Safe)];
        assert_eq!(all.map(|latency| burst_ms(latency, None)), [None, Some(2_500), None, Some(15_000)]);
        assert_eq!(all.map(|latency| burst_ms(latency, Some(700))), [Some(700); 4]);
    }

    #[test]
    fn latency_is_stored_by_name() {
        let mount = Mount::from_json(br#"{"username":"source","password_hash":"x","latency":"low"}"#).unwrap();
        assert_eq!(mount.latency, Some(Latency::Low));
    }
}
