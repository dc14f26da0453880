//! How much sound a listener gets at once: what he has in hand when the source is away for a moment.

use std::time::Duration;

use autoradio_media::Container;

/// Measured: players with less than four seconds run dry between two writes. They wait for bytes, not for seconds, so there are as many as
/// Icecast sends.
const USUAL: (u64, usize) = (5_000_000, 64 * 1024);
/// Pages and clusters leave the encoder when they are over, so it finds out later that its node is dead, and has something for the next
/// one later. With the usual burst Chromium and VLC heard a failover (`docs/compatibility.md`).
const PAGED: (u64, usize) = (8_000_000, 80 * 1024);

/// What a listener begins with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Burst {
    /// What players need of this container.
    Usual,
    /// So much, however few bytes that is.
    Of(Duration),
}

impl Burst {
    /// The microseconds and the bytes that it has at least, as far as the log reaches.
    pub fn least(self, container: Option<Container>) -> (u64, usize) {
        match (self, container) {
            (Self::Of(time), _) => (u64::try_from(time.as_micros()).unwrap_or(u64::MAX), 0),
            (Self::Usual, Some(Container::Ogg | Container::WebM)) => PAGED,
            (Self::Usual, _) => USUAL,
        }
    }
}
