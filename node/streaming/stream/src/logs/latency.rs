//! The times that a mount's `--latency` selects (`docs/streaming/latency.md`).

use std::time::Duration;

use autoradio_machine::{Latency, Mount};
use autoradio_media::hls::SegmentLength;

use super::Burst;

/// How a mount's audio is delivered to its listeners.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LatencyProfile {
    /// The initial burst for a listener of the plain stream.
    pub burst: Burst,
    /// The interval between writes to listeners. Their buffers must cover it in addition to a failover.
    pub write_interval: Duration,
    /// The length of HLS segments.
    pub segment_length: SegmentLength,
    /// How far behind the newest audio the web player plays.
    pub player_delay: Duration,
    /// The web player moves to another node after this time without data.
    pub player_timeout: Duration,
}

impl LatencyProfile {
    /// The web player's delay covers a node failure plus the encoder's reconnection to another node.
    pub const NORMAL: Self = Self {
        burst: Burst::Default,
        write_interval: Duration::from_secs(1),
        segment_length: SegmentLength::Standard,
        player_delay: Duration::from_secs(10),
        player_timeout: Duration::from_millis(2_500),
    };

    /// The profile of a mount with these settings.
    #[must_use]
    pub fn of(settings: Option<&Mount>) -> Self {
        let Some(mount) = settings else { return Self::NORMAL };
        let burst = mount.chosen_burst_ms().map_or(Burst::Default, |ms| Burst::Fixed(Duration::from_millis(ms.into())));
        match mount.latency.unwrap_or_default() {
            Latency::Low => Self {
                burst,
                write_interval: Duration::from_millis(250),
                segment_length: SegmentLength::Short,
                player_delay: Duration::from_secs(3),
                player_timeout: Duration::from_secs(1),
            },
            Latency::Normal => Self { burst, ..Self::NORMAL },
            Latency::Safe => Self { burst, player_delay: Duration::from_secs(20), ..Self::NORMAL },
        }
    }
}
