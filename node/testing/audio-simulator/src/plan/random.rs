//! Derives a cluster, its mounts and its faults from a seed.

use fastrand::Rng;

use super::{Episode, Fallback, Fault, FaultKind, MountPlan, Plan, SourcePlan};
use crate::{
    Options,
    machine::links::Host,
    media::Format,
    scenario::{self, encoder, relayed},
};

/// How far a variation of an episode moves a source's fault against the faults of nodes.
const VARIATION_MS: u64 = 300;
/// The longest shutdown (`docs/operating/nodes.md`).
const STOP_MS_MAX: u64 = 15_000;
/// The time that a node gets to hand over its data and to leave.
const LEAVE_MS_MAX: u64 = 40_000;

pub(super) fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

pub(super) fn death(rng: &mut Rng) -> FaultKind {
    if rng.bool() { FaultKind::Kill(1) } else { FaultKind::PowerCut(1) }
}

impl Plan {
    /// The plan of a seed.
    pub fn of_seed(seed: u64, options: &Options) -> Self {
        let rng = &mut Rng::with_seed(seed);
        // The run itself takes the first two forks of this RNG.
        let _ = (rng.fork(), rng.fork());
        let plan = match options.vary_ms {
            _ if options.shows || options.programme => Self::cluster(rng, 3),
            _ if options.low_latency => Self::with_low_latency(rng, seed, options.episodes),
            _ if options.slow_link => Self::with_slow_link(rng, options.episodes),
            _ if options.playout => Self::with_playout(rng, seed, options.episodes),
            Some(at_ms) => Self::new(rng, options.episodes).vary(at_ms, rng),
            None => Self::new(rng, options.episodes),
        };
        Self { seed, checks_records: !plan.has_playout(), ..plan }
    }

    /// A cluster without mounts and faults.
    pub(super) fn cluster(rng: &mut Rng, nodes: Host) -> Self {
        let (round_trip_ms, loss_per_mille) = pick(rng, &[(0, 0), (0, 0), (20, 0), (80, 10), (120, 0), (150, 0)]);
        Self { nodes, round_trip_ms, loss_per_mille, ..Self::default() }
    }

    fn new(rng: &mut Rng, episodes: usize) -> Self {
        let nodes = pick(rng, &[1, 2, 2, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7]);
        let mut plan = Self::cluster(rng, nodes);
        for _ in 0..rng.usize(1..=3) {
            plan.add_mount(rng);
        }
        for mount in plan.mounts.iter_mut().filter(|it| matches!(it.format, Format::Mp3(_)) && it.sources.len() == 1) {
            if rng.u8(..3) == 0 {
                mount.sources[0] = relayed(mount.sources[0].letter);
            }
        }
        for _ in 0..episodes {
            plan.add_episode(rng);
        }
        plan
    }

    /// Replaces the episodes with variations of the one that contains `at_ms`. Each hits any node, at another phase of the
    /// streams, and moves the faults of sources a little. `rng` must be the one that has made this plan.
    fn vary(mut self, at_ms: u64, rng: &mut Rng) -> Self {
        let count = self.episodes.len();
        while self.end_ms() < at_ms {
            self.add_episode(rng);
        }
        let Some(model) = self.episodes.drain(..).find(|episode| episode.end_ms >= at_ms) else { return self };
        let first_ms = model.faults.iter().map(|fault| fault.from_ms).min().unwrap_or(0);
        // The variations must not depend on the number of episodes.
        let mut rng = Rng::with_seed(at_ms);
        for _ in 0..count {
            let (mut episode, start_ms) = (model.clone(), self.end_ms() + rng.u64(1_000..4_000));
            episode.aim_at(rng.u8(1..=self.nodes));
            for fault in &mut episode.faults {
                let shift_ms = if fault.kind.is_of_source() { rng.u64(..=2 * VARIATION_MS) } else { VARIATION_MS };
                [fault.from_ms, fault.until_ms] =
                    [fault.from_ms, fault.until_ms].map(|ms| start_ms + shift_ms + ms - first_ms);
            }
            episode.end_ms = start_ms + 2 * VARIATION_MS + model.end_ms - first_ms;
            self.episodes.push(episode);
        }
        self
    }

    /// One mount with low latency on a LAN, whose origin dies in each episode.
    fn with_low_latency(rng: &mut Rng, seed: u64, episodes: usize) -> Self {
        let (is_sender, nodes) = (seed.is_multiple_of(2), pick(rng, &[2, 3]));
        let sent = [Format::Mp3(48_000), Format::Opus(10), Format::Video(10)];
        let format = if is_sender { pick(rng, &sent) } else { pick(rng, &[Format::Mp3(44_100), Format::Opus(10)]) };
        let is_audio = !matches!(format, Format::Video(_));
        let mount = MountPlan {
            fallback: if is_audio && rng.bool() { Fallback::Silence } else { Fallback::None },
            has_low_latency: true,
            playout: (!is_sender).then(|| rng.u32(..)),
            ..scenario::mount(format, SourcePlan { is_sender, ..encoder('A') })
        };
        let mut plan = Self { nodes, mounts: vec![mount], ..Self::default() };
        for _ in 0..episodes {
            plan.add_single_fault(death(rng), rng.u64(300..10_000), rng);
        }
        plan
    }

    /// Audio on the first node and video on the second. In each episode, the first node sends slower than its audio plays.
    fn with_slow_link(rng: &mut Rng, episodes: usize) -> Self {
        let audio = scenario::mount(Format::Mp3(48_000), encoder('A').on_nodes([1])).burst_s(15);
        let mounts = vec![audio, scenario::mount(Format::Video(10), encoder('C').on_nodes([2]))];
        let mut plan = Self { mounts, ..Self::cluster(rng, 3) };
        for _ in 0..episodes {
            plan.add_single_fault(FaultKind::Throttle(1, rng.u64(8_000..12_000)), rng.u64(6_000..15_000), rng);
        }
        plan
    }

    /// Adds an episode with one fault of the node that is playing.
    pub(super) fn add_single_fault(&mut self, kind: FaultKind, length_ms: u64, rng: &mut Rng) {
        let from_ms = self.end_ms() + rng.u64(1_000..4_000);
        let episode = Episode::new(vec![Fault { kind, from_ms, until_ms: from_ms + length_ms }]);
        self.episodes.push(Episode { aims_at_origin: true, ..episode });
    }

    fn add_mount(&mut self, rng: &mut Rng) {
        let (opus, video) = (Format::Opus(pick(rng, &[10, 25, 50])), Format::Video(pick(rng, &[10, 20])));
        let mut format = pick(rng, &[Format::Mp3(48_000), Format::Mp3(48_000), opus, opus, video]);
        let choices = [Fallback::None, Fallback::Silence, Fallback::Silence, Fallback::File, Fallback::FirstMount];
        let mut fallback = pick(rng, &choices);
        match self.mounts.first() {
            Some(first) if fallback == Fallback::FirstMount => format = first.format,
            None if fallback == Fallback::FirstMount => fallback = Fallback::Silence,
            _ => {}
        }
        if matches!(format, Format::Video(_)) && fallback != Fallback::None {
            fallback = Fallback::File;
        }
        let (first_letter, has_dj) = (b'A' + 2 * self.mounts.len() as u8, rng.u8(..3) == 0);
        let source = |index: u8| SourcePlan {
            slot_end_minute: (has_dj && index == 0).then(|| pick(rng, &[3, 25, 25])),
            is_sender: rng.u8(..3) == 0,
            has_titles: !matches!(format, Format::Video(_)) && rng.u8(..4) > 0,
            ..encoder((first_letter + index).into())
        };
        let sources = (0..=u8::from(has_dj)).map(source).collect();
        let settings =
            [(None, None), (None, None), (None, None), (Some(15), None), (Some(15), Some(10)), (None, Some(10))];
        let (burst_s, fallback_after_s) = pick(rng, &settings);
        self.mounts.push(MountPlan {
            fallback,
            burst_s,
            fallback_after_s: fallback_after_s.filter(|_| fallback != Fallback::None),
            is_recorded: rng.bool(),
            has_hls_players: rng.u8(..3) > 0,
            sources,
            ..scenario::mount(format, encoder(first_letter.into()))
        });
    }

    /// One node fails in an episode, in one or several ways. Sources may stall or leave meanwhile.
    pub(super) fn add_episode(&mut self, rng: &mut Rng) {
        let start_ms = self.end_ms() + rng.u64(1_000..4_000);
        let (node, mut faults) = (rng.u8(1..=self.nodes), Vec::new());
        let mut add = |kind: FaultKind, from_ms: u64, length_ms: u64| {
            faults.push(Fault { kind, from_ms, until_ms: from_ms + length_ms });
            from_ms + length_ms
        };
        let length_ms = if rng.bool() { rng.u64(300..4_000) } else { rng.u64(4_000..20_000) };
        let mut side = vec![node];
        side.extend((1..=self.nodes).filter(|other| *other != node && self.nodes > 3 && rng.u8(..3) == 0));
        match rng.u8(..if self.nodes == 1 { 4 } else { 14 }) {
            0 => add(FaultKind::Kill(node), start_ms, length_ms),
            1 => add(FaultKind::PowerCut(node), start_ms, length_ms),
            2 => add(FaultKind::Restart(node), start_ms, 0),
            3 | 4 => add(FaultKind::Pause(node), start_ms, length_ms),
            5 | 6 => add(FaultKind::Partition(side), start_ms, length_ms),
            7 => add(FaultKind::OneWay(node, rng.bool()), start_ms, length_ms),
            8 => add(FaultKind::Degrade(node, rng.u64(..100), rng.u64(..30)), start_ms, length_ms),
            9 => {
                add(FaultKind::WrongClock(node, pick(rng, &[-3_600, 90, 3_600])), start_ms, length_ms + 10_000);
                add(FaultKind::PowerCut(node), start_ms + pick(rng, &[0, 5_000]), length_ms)
            }
            10 if rng.bool() => add(FaultKind::Drain(node), start_ms, length_ms),
            10 => {
                let stopped_until_ms = add(FaultKind::Stop(node), start_ms + length_ms, STOP_MS_MAX);
                add(FaultKind::Drain(node), start_ms, stopped_until_ms - start_ms)
            }
            11 => add(FaultKind::Leave(node), start_ms, LEAVE_MS_MAX),
            _ => (0..rng.u8(2..6)).fold(start_ms, |from_ms, _| {
                let kind = if rng.u8(..4) == 0 { FaultKind::Pause(node) } else { FaultKind::Partition(side.clone()) };
                add(kind, from_ms, rng.u64(200..7_000)) + rng.u64(200..4_000)
            }),
        };
        for source in self.mounts.iter().flat_map(|mount| &mount.sources) {
            let kind = match rng.u8(..8) {
                0 | 1 => FaultKind::Stall(source.letter, rng.bool()),
                2 => FaultKind::Absence(source.letter),
                _ => continue,
            };
            let stall_ms = if rng.bool() { rng.u64(300..3_000) } else { rng.u64(3_000..12_000) };
            add(kind, start_ms + rng.u64(..length_ms + 3_000), stall_ms);
        }
        self.episodes.push(Episode::new(faults));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::HEALING_MS;

    #[test]
    fn variations_keep_the_faults_of_the_episode_however_many_there_are() {
        let model = Plan::new(&mut Rng::with_seed(3), 10).episodes.remove(6);
        let [few, many] = [2, 20].map(|count| {
            let mut rng = Rng::with_seed(3);
            Plan::new(&mut rng, count).vary(model.end_ms, &mut rng).episodes
        });
        assert_eq!(format!("{few:?}"), format!("{:?}", &many[..2]));
        let lengths_ms = |episode: &Episode| Vec::from_iter(episode.faults.iter().map(|it| it.until_ms - it.from_ms));
        for (before, episode) in many.iter().zip(&many[1..]) {
            assert_eq!(lengths_ms(episode), lengths_ms(&model));
            assert!(
                episode
                    .faults
                    .iter()
                    .all(|it| before.end_ms < it.from_ms && it.until_ms + HEALING_MS <= episode.end_ms)
            );
        }
    }
}
