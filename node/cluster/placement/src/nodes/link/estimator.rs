//! Turns samples of one link into a round-trip time for timeouts and a stable [`Link`] for load reports.

use std::{collections::VecDeque, time::Duration};

use super::{Link, NOISE_MS};

/// The round trip is estimated as the minimum of this many samples, which arrive once a second. The minimum is used
/// because stalls, retransmissions and a busy CPU can only lengthen a sample.
const WINDOW_SAMPLES: usize = 6;

/// The published round-trip time is updated when it has been wrong for this many consecutive samples, by at least
/// [`NOISE_MS`] and 25 %.
const CONFIRMING_SAMPLES: u32 = 5;

/// A measurement that exceeds the usual round-trip time by this much indicates an outage. Retransmissions during an
/// outage do not count as packet loss.
const OUTAGE: Duration = Duration::from_secs(2);
/// Sockets report their retransmissions up to a second late, so packet counts are ignored for this many samples after
/// an outage.
const SAMPLES_AFTER_OUTAGE: u32 = 3;

/// Packet loss is averaged over this many samples (five minutes), or over [`LOSS_PACKETS_MAX`] packets if that many are
/// sent sooner.
const LOSS_SAMPLES: f64 = 300.0;
const LOSS_PACKETS_MAX: f64 = 10_000.0;

/// The published loss rate is updated when the number of lost packets differs from the expected number by this many
/// standard deviations.
const MATERIAL_DEVIATIONS: f64 = 3.0;

/// The state of the measurement of one link.
#[derive(Clone, Debug, Default)]
pub struct Estimator {
    samples: VecDeque<Duration>,
    /// The number of consecutive samples after which the published round-trip time differed significantly from the
    /// current estimate.
    disagreeing: u32,
    /// Packets sent and lost since the last sample.
    pending: (u32, u32),
    samples_to_ignore: u32,
    /// The number of packets sent, with older packets weighted less. `lost` counts lost packets in the same way.
    sent: f64,
    lost: f64,
    uses_bbr: bool,
    published: Option<Link>,
}

impl Estimator {
    /// Records the duration of a TCP handshake. It is used as the round-trip time only until another sample arrives,
    /// because a proxy may have answered the handshake instead of the peer.
    pub fn record_handshake(&mut self, round_trip: Duration, uses_bbr: bool) {
        self.uses_bbr = uses_bbr;
        if self.samples.is_empty() {
            self.samples.push_back(round_trip);
        }
    }

    /// Records packets that one connection has sent, and how many of them it had to send again.
    pub fn record_packets(&mut self, sent: u32, lost: u32) {
        self.pending = (self.pending.0.saturating_add(sent), self.pending.1.saturating_add(lost));
    }

    /// Records that the peer was unreachable.
    pub fn record_outage(&mut self) {
        self.samples_to_ignore = SAMPLES_AFTER_OUTAGE;
    }

    /// Records the time from a request to its response, and updates the published link.
    pub fn record_round_trip(&mut self, sample: Duration) {
        if self.samples.len() == WINDOW_SAMPLES {
            self.samples.pop_front();
        }
        self.samples.push_back(sample);
        if sample > self.round_trip() + OUTAGE {
            self.record_outage();
        }
        self.count_pending();
        let rtt_ms = u32::try_from(self.round_trip().as_millis()).unwrap_or(u32::MAX);
        let before = self.published.unwrap_or(Link { rtt_ms, ..Link::default() });
        let is_off = rtt_ms.abs_diff(before.rtt_ms) >= NOISE_MS.max(before.rtt_ms / 4);
        self.disagreeing = if is_off { self.disagreeing + 1 } else { 0 };
        let rtt_ms = if self.disagreeing >= CONFIRMING_SAMPLES { rtt_ms } else { before.rtt_ms };
        self.disagreeing %= CONFIRMING_SAMPLES;
        self.published = Some(Link { rtt_ms, loss_ppm: self.loss_ppm(before.loss_ppm), uses_bbr: self.uses_bbr });
    }

    /// The current round-trip time; zero before the first sample.
    #[must_use]
    pub fn round_trip(&self) -> Duration {
        self.samples.iter().min().copied().unwrap_or_default()
    }

    /// The link measurements to include in load reports; `None` until the peer has responded.
    #[must_use]
    pub fn link(&self) -> Option<Link> {
        self.published
    }

    fn count_pending(&mut self) {
        let (sent, lost) = std::mem::take(&mut self.pending);
        if self.samples_to_ignore > 0 {
            self.samples_to_ignore -= 1;
            return;
        }
        let kept = (1.0 - 1.0 / LOSS_SAMPLES).min(LOSS_PACKETS_MAX / self.sent.max(1.0));
        self.sent = self.sent * kept + f64::from(sent);
        self.lost = self.lost * kept + f64::from(lost);
    }

    fn loss_ppm(&self, published_ppm: u32) -> u32 {
        if self.lost < 1.0 {
            return 0;
        }
        let expected = self.sent * f64::from(published_ppm) / 1e6;
        let noise = (MATERIAL_DEVIATIONS * expected.max(1.0).sqrt()).max(expected / 4.0);
        if (self.lost - expected).abs() <= noise {
            return published_ppm;
        }
        ((self.lost / self.sent.max(1.0)).min(1.0) * 1e6) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn feed(estimator: &mut Estimator, samples: usize, rtt_ms: u64, (sent, lost): (u32, u32)) -> Link {
        for _ in 0..samples {
            estimator.record_packets(sent, lost);
            estimator.record_round_trip(Duration::from_millis(rtt_ms));
        }
        estimator.link().unwrap()
    }

    #[test]
    fn the_handshake_gives_a_round_trip_before_the_first_response() {
        let mut estimator = Estimator::default();
        assert_eq!(estimator.round_trip(), Duration::ZERO);
        estimator.record_handshake(Duration::from_millis(400), true);
        assert_eq!((estimator.round_trip(), estimator.link()), (Duration::from_millis(400), None));
        assert_eq!(feed(&mut estimator, 1, 900, (0, 0)), Link { rtt_ms: 400, loss_ppm: 0, uses_bbr: true });
    }

    #[test]
    fn stalls_and_jitter_do_not_change_the_link_but_a_new_route_does() {
        let mut estimator = Estimator::default();
        let link = feed(&mut estimator, 10, 150, (10, 0));
        assert_eq!(feed(&mut estimator, 3, 4_000, (10, 8)), link, "an outage is neither distance nor loss");
        assert_eq!(estimator.round_trip(), Duration::from_millis(150));
        assert_eq!(feed(&mut estimator, 30, 175, (10, 0)), link);
        assert_eq!(feed(&mut estimator, 12, 300, (10, 0)).rtt_ms, 300);
        assert_eq!(feed(&mut estimator, 6, 1, (10, 0)).rtt_ms, 1);
        assert_eq!(feed(&mut estimator, 30, 9, (10, 0)).rtt_ms, 1, "a busy CPU on a LAN");
    }

    #[test]
    fn steady_loss_is_published_once_and_fades_when_it_ends() {
        let mut estimator = Estimator::default();
        let link = feed(&mut estimator, 20, 150, (300, 3));
        assert!(link.loss_ppm.abs_diff(10_000) < 100, "{link:?}");
        for lost in [0, 7, 2, 5, 1, 3, 0, 6].repeat(20) {
            assert_eq!(feed(&mut estimator, 1, 150, (300, lost)), link);
        }
        assert_eq!(feed(&mut estimator, 300, 150, (300, 0)).loss_ppm, 0);
    }

    #[test]
    fn one_lost_packet_on_an_idle_link_is_not_loss() {
        let mut estimator = Estimator::default();
        assert_eq!(feed(&mut estimator, 1, 1, (2, 1)).loss_ppm, 0);
    }
}
