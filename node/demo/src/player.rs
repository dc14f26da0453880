//! Compares the audio that the station's listener receives with the clock, as a player's buffer does. This module does
//! no IO.

use std::time::{Duration, Instant};

/// The station's constant bit rate, which turns bytes into playing time.
pub(crate) const KBIT_PER_S: u32 = 128;

/// What a listener has heard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Playback {
    pub played: Duration,
    /// The audio that was received and is not played yet. Lost audio shrinks it for good, and repeated audio grows it.
    pub buffered: Duration,
    /// The time for which the buffer was empty.
    pub silent: Duration,
}

/// A player that starts with the first byte.
#[derive(Debug, Default)]
pub(crate) struct Player {
    playback: Playback,
    updated: Option<Instant>,
}

impl Player {
    pub(crate) fn playback(&self, now: Instant) -> Playback {
        let Playback { played, buffered, silent } = self.playback;
        let elapsed = now - self.updated.unwrap_or(now);
        let used = elapsed.min(buffered);
        Playback { played: played + used, buffered: buffered - used, silent: silent + (elapsed - used) }
    }

    pub(crate) fn add(&mut self, bytes: usize, now: Instant) {
        (self.playback, self.updated) = (self.playback(now), Some(now));
        self.playback.buffered += Duration::from_millis(8 * bytes as u64) / KBIT_PER_S;
    }

    /// Empties the buffer, because a new connection starts with audio that the old one may have delivered.
    pub(crate) fn restart(&mut self, now: Instant) {
        self.playback = Playback { buffered: Duration::ZERO, ..self.playback(now) };
        self.updated = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_pause_longer_than_the_buffer_is_silent() {
        let (start, mut player, second) = (Instant::now(), Player::default(), Duration::from_secs(1));
        player.add(4 * 16_000, start);
        player.add(16_000, start + 3 * second);
        let playback = |played, buffered, silent| Playback {
            played: second * played,
            buffered: second * buffered,
            silent: second * silent,
        };
        assert_eq!(player.playback(start + 3 * second), playback(3, 2, 0));
        assert_eq!(player.playback(start + 6 * second), playback(5, 0, 1));
        player.restart(start + 4 * second);
        player.add(16_000, start + 4 * second);
        assert_eq!(player.playback(start + 4 * second), playback(4, 1, 0));
    }
}
