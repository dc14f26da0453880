//! The burst: audio that a new listener receives at once. It fills the player's buffer, which bridges short source
//! outages.

use std::time::Duration;

use autoradio_media::Container;

/// Minimum burst, in microseconds and in bytes. In measurements, players ran out of audio between two writes if the
/// burst was under four seconds. The byte count matches Icecast's, because players wait for a certain number of bytes
/// before they start.
const DEFAULT_BURST: (u64, usize) = (5_000_000, 64 * 1024);
/// Minimum burst for Ogg and WebM. In these formats an encoder sends only complete pages or clusters, so it takes
/// longer to detect a dead node and to resume. With the default burst, a failover was audible in Chromium and VLC
/// (`docs/reference/compatibility.md`).
const PAGED_BURST: (u64, usize) = (8_000_000, 80 * 1024);

/// The size of a new listener's burst.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Burst {
    /// The default for the stream's container.
    Default,
    /// A burst of this duration, with no minimum number of bytes.
    Fixed(Duration),
}

impl Burst {
    /// The minimum burst in microseconds and bytes. The actual burst is shorter if the log holds less.
    pub fn minimum(self, container: Option<Container>) -> (u64, usize) {
        match (self, container) {
            (Self::Fixed(time), _) => (u64::try_from(time.as_micros()).unwrap_or(u64::MAX), 0),
            (Self::Default, Some(Container::Ogg | Container::WebM)) => PAGED_BURST,
            (Self::Default, _) => DEFAULT_BURST,
        }
    }
}
