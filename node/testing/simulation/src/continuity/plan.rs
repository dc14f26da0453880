//! The cluster, the sources and the faults of a seed.

use autoradio_machine::NodeId;
use autoradio_media::playout::TOLERANCE_US;

use crate::rng::Rng;

/// The earliest time of a fault. All players have started by then.
pub(super) const FAULTS_FROM_MS: u64 = 9_000;
/// No fault or series of faults begins after this time.
const FAULTS_UNTIL_MS: u64 = 50_000;
/// The latest start of a fault in a long run. One run out of 25 is long, to reveal small errors that accumulate.
const LONG_FAULTS_UNTIL_MS: u64 = 400_000;

/// How a source behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum EncoderKind {
    /// An encoder that delivers its backlog after a stall.
    Buffering,
    /// An encoder that drops the frames that it could not send.
    Dropping,
    /// `radioctl send` with a live input.
    Sender,
}

/// The plan for one source. A plan's first source is the main one, called the studio.
#[derive(Clone, Copy, Debug)]
pub(super) struct EncoderPlan {
    pub(super) kind: EncoderKind,
    pub(super) priority: i32,
    /// The bandwidth of the source's connection, which limits how fast a backlog arrives.
    pub(super) frames_per_tick: u64,
}

#[derive(Clone, Debug)]
pub(super) enum Fault {
    /// Splits the network. Holds each node's side of the partition. `Heal` puts all nodes back on the same side.
    Partition(Vec<u64>),
    Heal,
    PowerOff(usize),
    Boot(usize),
    /// The source's connection delivers nothing for a time.
    Stall {
        encoder: usize,
        ms: u64,
    },
    /// The source loses its connection and reconnects after a time. If the old connection was not closed, the node
    /// keeps it until a timeout.
    Disconnect {
        encoder: usize,
        ms: u64,
        is_closed: bool,
    },
}

#[derive(Debug)]
pub(super) struct Plan {
    pub(super) ids: Vec<NodeId>,
    /// How far each node's wall clock is ahead.
    pub(super) skews_ms: Vec<u64>,
    /// The one-way delay between nodes.
    pub(super) latency_ms: u64,
    pub(super) has_fallback: bool,
    /// How far the fallback runs ahead of real time. The value depends on whether the fallback is a file or another
    /// mount.
    pub(super) fallback_lead_us: i64,
    pub(super) encoders: Vec<EncoderPlan>,
    /// The faults with their start times, in chronological order.
    pub(super) faults: Vec<(u64, Fault)>,
    /// When the last fault ends.
    pub(super) end_ms: u64,
}

impl Plan {
    pub(super) fn of_seed(seed: u64) -> Self {
        let rng = &mut Rng::of(seed, "continuity plan", 0);
        let nodes = [2, 3, 5][(seed % 3) as usize];
        let skew_ms = rng.pick(&[0, 200, 30_000, 7_200_000]).unwrap_or(0);
        let mut plan = Self {
            ids: (0..nodes).map(|_| rng.next_u64() | 1).collect(),
            skews_ms: (0..nodes).map(|_| rng.within(0..=skew_ms)).collect(),
            latency_ms: rng.pick(&[0, 0, 50, 100]).unwrap_or(0),
            has_fallback: rng.chance(800),
            fallback_lead_us: rng.pick(&[0, TOLERANCE_US]).unwrap_or(0),
            encoders: vec![encoder(rng, 0)],
            faults: Vec::new(),
            end_ms: FAULTS_FROM_MS,
        };
        // Possibly add a standby source of a lower priority, and a rival source with the same priority as the studio.
        for (priority, per_mille) in [(-1, if plan.has_fallback { 300 } else { 700 }), (0, 200)] {
            if rng.chance(per_mille) {
                let kind = if rng.chance(500) { EncoderKind::Buffering } else { EncoderKind::Dropping };
                plan.encoders.push(EncoderPlan { kind, ..encoder(rng, priority) });
            }
        }
        let (overlaps, cluster_per_mille) = (rng.chance(300), rng.pick(&[0, 500, 500, 900]).unwrap_or(0));
        let mut now = FAULTS_FROM_MS + rng.below(1_000);
        let until_ms = if seed.is_multiple_of(25) { LONG_FAULTS_UNTIL_MS } else { FAULTS_UNTIL_MS };
        while now < until_ms {
            let is_cluster_fault = rng.chance(cluster_per_mille);
            let end = if is_cluster_fault { plan.cluster_fault(rng, now) } else { plan.source_fault(rng, now) };
            plan.end_ms = plan.end_ms.max(end);
            now = if overlaps { now + rng.within(200..=7_000) } else { end + rng.within(3_000..=11_000) };
        }
        plan.faults.sort_by_key(|(at, _)| *at);
        plan
    }

    /// Adds a partition or a power failure, and returns the time at which the fault ends.
    fn cluster_fault(&mut self, rng: &mut Rng, now: u64) -> u64 {
        let nodes = self.ids.len();
        let end = now + if rng.chance(500) { rng.within(300..=6_000) } else { rng.within(6_000..=24_000) };
        let node = rng.below(nodes as u64) as usize;
        match rng.below(10) {
            0..=5 => {
                let count = if rng.chance(200) { 3 } else { 2 };
                let mut sides: Vec<_> = (0..nodes).map(|_| rng.below(count)).collect();
                sides[node] = (sides[(node + 1) % nodes] + 1) % count;
                self.faults.extend([(now, Fault::Partition(sides)), (end, Fault::Heal)]);
            }
            6..=8 => self.faults.extend([(now, Fault::PowerOff(node)), (end, Fault::Boot(node))]),
            // All nodes lose power, and one boots alone.
            _ => {
                for other in 0..nodes {
                    let boot = if other == node { now + 300 } else { end };
                    self.faults.extend([(now, Fault::PowerOff(other)), (boot, Fault::Boot(other))]);
                }
            }
        }
        end
    }

    /// Adds a stall, a reconnect, or a series of them, and returns the time at which the last one ends.
    fn source_fault(&mut self, rng: &mut Rng, mut now: u64) -> u64 {
        let encoder = if rng.chance(800) { 0 } else { rng.below(self.encoders.len() as u64) as usize };
        let mut end = now;
        for _ in 0..if rng.chance(400) { rng.within(2..=6) } else { 1 } {
            let longest_ms = rng.pick(&[2_000, 2_000, 5_000, 13_000]).unwrap_or(0);
            let ms = rng.within(200..=longest_ms);
            let fault = match rng.chance(600) {
                true => Fault::Stall { encoder, ms },
                false => Fault::Disconnect { encoder, ms, is_closed: rng.chance(700) },
            };
            self.faults.push((now, fault));
            end = now + ms;
            now = end + rng.within(300..=3_000);
        }
        end
    }
}

fn encoder(rng: &mut Rng, priority: i32) -> EncoderPlan {
    let kinds = [EncoderKind::Buffering, EncoderKind::Dropping, EncoderKind::Sender];
    let kind = rng.pick(&kinds).unwrap_or(EncoderKind::Buffering);
    EncoderPlan { kind, priority, frames_per_tick: rng.pick(&[2, 10, 1_000]).unwrap_or(2) }
}
