//! Derives a cluster, its mounts and its faults from a seed. This module does no IO.

use fastrand::Rng;

use crate::{machine::links::Host, media::Format};

/// The time after an episode's last fault in which everything must heal.
const HEALING_MS: u64 = 22_000;
/// How far a variation of an episode moves a source's fault against the faults of nodes.
const VARIATION_MS: u64 = 300;
/// The time before the first fault, in which listeners connect and fallback files are converted.
pub(crate) const WARM_UP_MS: u64 = 45_000;
/// When a mount gets its playlists.
pub(crate) const PLAYOUT_START_MS: u64 = 25_000;
/// The name of each fallback file without its extension, and so its title.
pub(crate) const FALLBACK_FILE: &str = "night";

/// What a mount plays without a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fallback {
    None,
    Silence,
    File,
    /// The first mount, and then silence.
    FirstMount,
}

/// An encoder.
#[derive(Clone, Debug)]
pub(crate) struct SourcePlan {
    /// Marks the source's frames and titles.
    pub(crate) letter: char,
    /// The minute after the start at which a DJ's slot ends. A DJ outranks the mount's own user.
    pub(crate) slot_end_minute: Option<u64>,
    /// Whether the encoder connects through `radioctl send`.
    pub(crate) is_sender: bool,
    pub(crate) has_titles: bool,
}

/// A mount and its sources, in the order of their rank.
#[derive(Clone, Debug)]
pub(crate) struct MountPlan {
    pub(crate) name: String,
    pub(crate) format: Format,
    pub(crate) fallback: Fallback,
    pub(crate) burst_s: Option<u64>,
    pub(crate) has_low_latency: bool,
    pub(crate) fallback_after_s: Option<u64>,
    pub(crate) is_recorded: bool,
    /// Without HLS players, the nodes keep shorter logs.
    pub(crate) has_hls_players: bool,
    pub(crate) sources: Vec<SourcePlan>,
    /// The seed of the mount's library and playlists. With one, the source connects only for a [`FaultKind::Show`].
    pub(crate) playout: Option<u32>,
}

/// A kind of fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FaultKind {
    Kill(Host),
    PowerCut(Host),
    /// A restart with hand-over.
    Restart(Host),
    Pause(Host),
    /// These nodes and the others cannot reach each other.
    Partition(Vec<Host>),
    /// The other nodes cannot connect to this one, or with `false`, it cannot connect to them.
    OneWay(Host, bool),
    /// The node's links have this much more delay, and this much more loss per mille.
    Degrade(Host, u64, u64),
    /// Each connection carries at most this many bytes per second from the node to another node.
    Throttle(Host, u64),
    /// The node's clock is this many seconds ahead.
    WrongClock(Host, i64),
    /// The source with this letter holds back its audio, and then sends it. With `false`, the audio is lost.
    Stall(char, bool),
    /// The source with this letter disconnects, and later connects to any node.
    Absence(char),
    /// A source takes over from playout.
    Show,
}

impl FaultKind {
    pub(crate) fn is_of_source(&self) -> bool {
        matches!(self, Self::Stall(..) | Self::Absence(_))
    }
}

/// A fault and when it lasts.
#[derive(Clone, Debug)]
pub(crate) struct Fault {
    pub(crate) kind: FaultKind,
    pub(crate) from_ms: u64,
    pub(crate) until_ms: u64,
}

/// Faults that overlap or follow each other closely, and the time by which the cluster must have healed.
#[derive(Clone, Debug)]
pub(crate) struct Episode {
    pub(crate) faults: Vec<Fault>,
    pub(crate) end_ms: u64,
    /// The node that fails in this episode.
    node: Host,
    /// Whether the node that is playing must fail instead.
    pub(crate) aims_at_playout: bool,
}

impl Episode {
    /// Lets `target` and the node that fails swap their roles.
    pub(crate) fn aim_at(&mut self, target: Host) {
        use FaultKind::{
            Absence, Degrade, Kill, OneWay, Partition, Pause, PowerCut, Restart, Show, Stall, Throttle, WrongClock,
        };
        let planned = std::mem::replace(&mut self.node, target);
        for fault in &mut self.faults {
            match &mut fault.kind {
                Kill(node) | PowerCut(node) | Restart(node) | Pause(node) => *node = target,
                OneWay(node, _) | Degrade(node, ..) | Throttle(node, _) | WrongClock(node, _) => *node = target,
                Partition(side) if !side.contains(&target) => {
                    side.iter_mut().filter(|node| **node == planned).for_each(|node| *node = target);
                }
                Partition(_) | Stall(..) | Absence(_) | Show => {}
            }
        }
    }
}

/// Everything that a seed decides in advance.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plan {
    pub(crate) nodes: Host,
    pub(crate) round_trip_ms: u64,
    pub(crate) loss_per_mille: u64,
    pub(crate) mounts: Vec<MountPlan>,
    pub(crate) episodes: Vec<Episode>,
    /// Whether the first source always connects to the first node, and so on.
    pub(crate) has_fixed_origins: bool,
}

fn pick<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())]
}

fn death(rng: &mut Rng) -> FaultKind {
    if rng.bool() { FaultKind::Kill(1) } else { FaultKind::PowerCut(1) }
}

impl Plan {
    /// A cluster without mounts and faults.
    pub(crate) fn cluster(rng: &mut Rng, nodes: Host) -> Self {
        let (round_trip_ms, loss_per_mille) = pick(rng, &[(0, 0), (0, 0), (20, 0), (80, 10), (120, 0), (150, 0)]);
        Self { nodes, round_trip_ms, loss_per_mille, ..Self::default() }
    }

    pub(crate) fn new(rng: &mut Rng, episodes: usize) -> Self {
        let nodes = pick(rng, &[1, 2, 2, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 6, 7]);
        let mut plan = Self::cluster(rng, nodes);
        for _ in 0..rng.usize(1..=3) {
            plan.add_mount(rng);
        }
        for _ in 0..episodes {
            plan.add_episode(rng);
        }
        plan
    }

    /// Replaces the episodes with variations of the one that contains `at_ms`. Each hits any node, at another phase of the
    /// streams, and moves the faults of sources a little. `rng` must be the one that has made this plan.
    pub(crate) fn vary(mut self, at_ms: u64, rng: &mut Rng) -> Self {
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

    /// One mount that plays its playlists. The seed's last digit selects the shape of the run.
    pub(crate) fn with_playout(rng: &mut Rng, seed: u64, episodes: usize) -> Self {
        let (has_only_deaths, has_outage, has_show) = (seed.is_multiple_of(10), seed % 5 == 1, seed % 5 == 2);
        let nodes = if has_outage { 2 } else { pick(rng, &[2, 2, 3, 3, 3, 4, 5]) };
        let mut plan = Self::cluster(rng, nodes);
        // Playout chooses these formats for a mount that has had no source.
        let format = pick(rng, &[Format::Mp3(44_100), Format::Opus(10)]);
        let mount = MountPlan {
            // Only three nodes keep the programme. Another node that is cut off from them needs a fallback.
            fallback: if rng.bool() || nodes > 3 { Fallback::Silence } else { Fallback::None },
            burst_s: pick(rng, &[None, None, None, Some(15)]),
            playout: Some(rng.u32(..)),
            ..MountPlan::new('A', format, false)
        };
        if has_outage {
            // The prepared queue is at most the current segment and three more, each of less than 30 s.
            plan.add_single_fault(death(rng), rng.u64(150_000..180_000), rng);
        }
        while plan.episodes.len() < if has_only_deaths { 3 * episodes } else { episodes } {
            if has_only_deaths {
                plan.add_single_fault(death(rng), rng.u64(300..10_000), rng);
            } else {
                plan.add_episode(rng);
                plan.episodes.last_mut().into_iter().for_each(|episode| episode.aims_at_playout = rng.u8(..4) > 0);
            }
        }
        if has_show {
            // The show comes last, because no later frame can be compared. A second song must begin after it.
            plan.add_single_fault(FaultKind::Show, rng.u64(12_000..30_000), rng);
            plan.episodes.last_mut().into_iter().for_each(|episode| episode.end_ms += HEALING_MS);
        }
        plan.mounts.push(mount);
        plan
    }

    /// One mount with low latency on a LAN, whose origin dies in each episode.
    pub(crate) fn with_low_latency(rng: &mut Rng, seed: u64, episodes: usize) -> Self {
        let (is_sender, nodes) = (seed.is_multiple_of(2), pick(rng, &[2, 3]));
        let sent = [Format::Mp3(48_000), Format::Opus(10), Format::Video(10)];
        let format = if is_sender { pick(rng, &sent) } else { pick(rng, &[Format::Mp3(44_100), Format::Opus(10)]) };
        let is_audio = !matches!(format, Format::Video(_));
        let mount = MountPlan {
            fallback: if is_audio && rng.bool() { Fallback::Silence } else { Fallback::None },
            has_low_latency: true,
            playout: (!is_sender).then(|| rng.u32(..)),
            ..MountPlan::new('A', format, is_sender)
        };
        let mut plan = Self { nodes, mounts: vec![mount], ..Self::default() };
        for _ in 0..episodes {
            plan.add_single_fault(death(rng), rng.u64(300..10_000), rng);
        }
        plan
    }

    /// Audio on the first node and video on the second. In each episode, the first node sends slower than its audio plays.
    pub(crate) fn with_slow_link(rng: &mut Rng, episodes: usize) -> Self {
        let audio = MountPlan { burst_s: Some(15), ..MountPlan::new('A', Format::Mp3(48_000), false) };
        let mounts = vec![audio, MountPlan::new('C', Format::Video(10), false)];
        let mut plan = Self { mounts, has_fixed_origins: true, ..Self::cluster(rng, 3) };
        for _ in 0..episodes {
            plan.add_single_fault(FaultKind::Throttle(1, rng.u64(8_000..12_000)), rng.u64(6_000..15_000), rng);
        }
        plan
    }

    /// The same mounts on one node, without faults.
    pub(crate) fn undisturbed(&self) -> Self {
        Self { nodes: 1, mounts: self.mounts.clone(), ..Self::default() }
    }

    /// When the last episode ends.
    pub(crate) fn end_ms(&self) -> u64 {
        self.episodes.last().map_or(WARM_UP_MS, |episode| episode.end_ms)
    }

    /// Adds an episode with one fault of the node that is playing.
    fn add_single_fault(&mut self, kind: FaultKind, length_ms: u64, rng: &mut Rng) {
        let from_ms = self.end_ms() + rng.u64(1_000..4_000);
        let (until_ms, end_ms) = (from_ms + length_ms, from_ms + length_ms + HEALING_MS);
        let faults = vec![Fault { kind, from_ms, until_ms }];
        self.episodes.push(Episode { faults, end_ms, node: 1, aims_at_playout: true });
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
            letter: (first_letter + index).into(),
            slot_end_minute: (has_dj && index == 0).then(|| pick(rng, &[3, 25, 25])),
            is_sender: rng.u8(..3) == 0,
            has_titles: !matches!(format, Format::Video(_)) && rng.u8(..4) > 0,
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
            ..MountPlan::new(first_letter.into(), format, false)
        });
    }

    /// One node fails in an episode, in one or several ways. Sources may stall or leave meanwhile.
    fn add_episode(&mut self, rng: &mut Rng) {
        let start_ms = self.end_ms() + rng.u64(1_000..4_000);
        let (node, mut faults) = (rng.u8(1..=self.nodes), Vec::new());
        let mut add = |kind: FaultKind, from_ms: u64, length_ms: u64| {
            faults.push(Fault { kind, from_ms, until_ms: from_ms + length_ms });
            from_ms + length_ms
        };
        let length_ms = if rng.bool() { rng.u64(300..4_000) } else { rng.u64(4_000..20_000) };
        let side: Vec<_> =
            (1..=self.nodes).filter(|other| *other == node || (self.nodes > 3 && rng.u8(..3) == 0)).collect();
        match rng.u8(..if self.nodes == 1 { 4 } else { 12 }) {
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
        let end_ms = faults.iter().map(|fault| fault.until_ms).max().unwrap_or(start_ms) + HEALING_MS;
        self.episodes.push(Episode { faults, end_ms, node, aims_at_playout: false });
    }
}

impl MountPlan {
    /// A mount with the default settings and one source.
    fn new(letter: char, format: Format, is_sender: bool) -> Self {
        let has_titles = !matches!(format, Format::Video(_));
        Self {
            name: format!("/{}.{}", letter.to_ascii_lowercase(), format.extension()),
            format,
            fallback: Fallback::None,
            burst_s: None,
            has_low_latency: false,
            fallback_after_s: None,
            is_recorded: false,
            has_hls_players: false,
            sources: vec![SourcePlan { letter, slot_end_minute: None, is_sender, has_titles }],
            playout: None,
        }
    }

    /// The source that must be on air at this time; `None` while a slot has only just ended.
    pub(crate) fn best_source(&self, now_ms: u64) -> Option<&SourcePlan> {
        match self.sources[0].slot_end_minute.map(|minute| minute * 60_000) {
            Some(end_ms) if now_ms >= end_ms => self.sources.get(1).filter(|_| now_ms >= end_ms + HEALING_MS),
            _ => self.sources.first(),
        }
    }

    /// The audio that a new listener receives at once.
    pub(crate) fn burst_ms(&self) -> u64 {
        if self.has_low_latency {
            return 2_500;
        }
        1_000 * self.burst_s.unwrap_or(if matches!(self.format, Format::Opus(_)) { 8 } else { 5 })
    }

    /// Whether the fallback starts before the players' buffers are empty.
    pub(crate) fn is_protected(&self) -> bool {
        (self.fallback != Fallback::None || self.playout.is_some())
            && self.fallback_after_s.is_none_or(|after_s| after_s * 1_000 < self.burst_ms())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
