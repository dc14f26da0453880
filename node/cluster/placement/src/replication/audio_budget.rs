//! Limits the audio that is sent over one TCP connection between two nodes.
//!
//! Under CUBIC, one connection carries about `1.22 × segment size / (round trip × √loss)` (Mathis et al. 1997), whatever the link's
//! bandwidth: 0.9 Mbit/s at 150 ms and 1 % loss. So a distant peer gets several connections.

use std::time::Duration;

use crate::deadline::millis;

/// The maximum number of audio connections from one peer. With a 150 ms round trip and 1 % packet loss, they carry
/// about 25 Mbit/s in total.
pub const CONNECTIONS_MAX: usize = 32;

/// The numerator of the TCP throughput formula in the module comment (`1.22 × segment size`), in bits, for segments of
/// 1,400 bytes.
const WINDOW_BITS: u64 = 1_400 * 8 * 122 / 100;
/// The minimum packet loss that a budget assumes, in parts per million. It applies even if no loss was measured,
/// because loss starts without warning.
const LOSS_PPM_MIN: u32 = 10_000;
/// A connection's budget is its capacity divided by this factor, so that it catches up quickly after a loss.
const HEADROOM: u64 = 4;

/// The bits per second that one connection may carry on a link.
#[must_use]
pub fn budget_bits_per_s(round_trip: Duration, loss_ppm: u32) -> u64 {
    let round_trip_ms = millis(round_trip).max(1);
    let root_of_loss_permille = u64::from(loss_ppm.max(LOSS_PPM_MIN).isqrt());
    WINDOW_BITS * 1_000_000 / HEADROOM / root_of_loss_permille / round_trip_ms
}

/// Chooses the connection for a new stream, given each connection's load. Returns the connection's index, or `None` if
/// a new connection should be opened.
#[must_use]
pub fn place(loads: &[u64], stream: u64, budget: u64) -> Option<usize> {
    let (index, least) = loads.iter().copied().enumerate().min_by_key(|(_, load)| *load)?;
    (least + stream <= budget || least == 0 || loads.len() >= CONNECTIONS_MAX).then_some(index)
}

/// Whether a stream should move to another connection, because the link or the bit rates have changed. `load` is the
/// load of the stream's current connection, including the stream itself.
#[must_use]
pub fn should_move(loads: &[u64], load: u64, stream: u64, budget: u64) -> bool {
    let elsewhere = place(loads, stream, budget).map_or(0, |index| loads[index]);
    load > budget.saturating_mul(3) / 2 && (elsewhere + stream) * 3 / 2 < load
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connections(streams: usize, bits_per_s: u64, rtt_ms: u64, loss_ppm: u32) -> Vec<u64> {
        let (mut loads, budget) = (Vec::new(), budget_bits_per_s(Duration::from_millis(rtt_ms), loss_ppm));
        for _ in 0..streams {
            match place(&loads, bits_per_s, budget) {
                Some(index) => loads[index] += bits_per_s,
                None => loads.push(bits_per_s),
            }
        }
        assert!(loads.iter().all(|load| !should_move(&loads, *load, bits_per_s, budget)), "{loads:?}");
        loads
    }

    #[test]
    fn distance_and_loss_add_connections_up_to_the_limit() {
        assert_eq!(connections(1_000, 32_000, 0, 0).len(), 1);
        assert_eq!(connections(50, 32_000, 150, 0).len(), 8);
        assert_eq!(connections(50, 32_000, 150, 30_000).len(), 13);
        assert_eq!(connections(3, 320_000, 300, 0).len(), 3);
        assert_eq!(connections(1_000, 128_000, 150, 0).len(), CONNECTIONS_MAX);
    }

    #[test]
    fn streams_leave_a_connection_that_was_filled_before_the_link_was_measured() {
        let budget = budget_bits_per_s(Duration::from_millis(150), 0);
        assert!(should_move(&[1_600_000], 1_600_000, 32_000, budget));
        assert!(!should_move(&[1_600_000], 1_600_000, 1_600_000, budget), "a single stream cannot be split");
    }
}
