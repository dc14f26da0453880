//! Derives a mount with playout, and its faults, from a seed.

use fastrand::Rng;

use super::{
    Episode, Fallback, Fault, FaultKind, FfmpegFault, MountPlan, MusicEdit, Plan, SHOW_LEAD_MS,
    random::{death, pick},
};
use crate::{
    media::Format,
    music::SONGS,
    scenario::{self, encoder},
};

/// Playout chooses these formats for a mount that has had no source.
const FORMATS: [Format; 2] = [Format::Mp3(44_100), Format::Opus(10)];

/// What may change the music in an episode.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Changes {
    None,
    SkipsAndEdits,
    ShowsToo,
}

fn ffmpeg_fault(rng: &mut Rng) -> FfmpegFault {
    let slow = FfmpegFault::Slow(rng.u64(20..300));
    pick(rng, &[slow, FfmpegFault::Stuck, FfmpegFault::Killed])
}

fn fault(kind: FaultKind, from_ms: u64, length_ms: u64) -> Fault {
    Fault { kind, from_ms, until_ms: from_ms + length_ms }
}

/// One or two different changes within ten seconds.
fn music_changes(changes: Changes, start_ms: u64, rng: &mut Rng) -> Vec<Fault> {
    let mut kinds = vec![
        (FaultKind::Skip, 0),
        (FaultKind::Edit(MusicEdit::Request(rng.u8(1..=SONGS))), 0),
        (FaultKind::Edit(MusicEdit::RemoveNext), 0),
        (FaultKind::Edit(MusicEdit::OwnLoudness), rng.u64(1_000..15_000)),
    ];
    kinds.extend((changes == Changes::ShowsToo).then(|| (FaultKind::Show, rng.u64(8_000..25_000))));
    rng.shuffle(&mut kinds);
    kinds.truncate(if changes == Changes::None { 0 } else { rng.usize(1..=2) });
    kinds.into_iter().map(|(kind, length_ms)| fault(kind, start_ms + rng.u64(..10_000), length_ms)).collect()
}

impl Plan {
    /// One mount that plays its playlists, and perhaps one that depends on it. The seed's last digit selects the shape.
    pub(super) fn with_playout(rng: &mut Rng, seed: u64, episodes: usize) -> Self {
        let (has_only_deaths, has_outage, has_schedule) = (seed.is_multiple_of(10), seed % 5 == 1, seed % 5 == 2);
        let nodes = if has_outage { 2 } else { pick(rng, &[2, 2, 3, 3, 3, 4, 5]) };
        let mut plan = Self::cluster(rng, nodes);
        let format = pick(rng, &FORMATS);
        let mut mount = MountPlan {
            // Only three nodes keep the programme. Another node that is cut off from them needs a fallback.
            fallback: if rng.bool() || nodes > 3 { Fallback::Silence } else { Fallback::None },
            burst_s: pick(rng, &[None, None, None, Some(15)]),
            has_hls_players: rng.u8(..3) == 0,
            playout: Some(rng.u32(..)),
            plays_in_order: !has_only_deaths && !has_outage,
            ..scenario::mount(format, encoder('A'))
        };
        let mut changes = Changes::ShowsToo;
        if has_outage {
            changes = Changes::None;
            // The prepared queue is at most the current segment and three more, each of less than 30 s.
            plan.add_single_fault(death(rng), rng.u64(150_000..180_000), rng);
        } else if has_schedule {
            changes = Changes::SkipsAndEdits;
            let minute = plan.add_scheduled_show(rng);
            mount.sources[0] = encoder('A').show_in_minutes(minute..minute + 1);
        }
        while plan.episodes.len() < if has_only_deaths { 3 * episodes } else { episodes } {
            if has_only_deaths {
                plan.add_single_fault(death(rng), rng.u64(300..10_000), rng);
            } else {
                plan.add_playout_episode(changes, rng);
            }
        }
        plan.mounts.push(mount);
        match rng.u8(..3) {
            0 => plan.mounts.push(scenario::mount(format, encoder('B')).fallback(Fallback::FirstMount)),
            1 => plan.mounts.push(scenario::transcoded(pick(rng, &FORMATS), 'B')),
            _ => {}
        }
        plan
    }

    /// Adds a DJ's show, around whose start the playing node may die or restart. Returns its minute.
    fn add_scheduled_show(&mut self, rng: &mut Rng) -> u64 {
        let minute = (self.end_ms() + SHOW_LEAD_MS).div_ceil(60_000);
        let from_ms = minute * 60_000 - SHOW_LEAD_MS;
        let mut faults = vec![fault(FaultKind::Show, from_ms, SHOW_LEAD_MS + rng.u64(12_000..30_000))];
        let kind = if rng.bool() { death(rng) } else { FaultKind::Restart(1) };
        faults.push(fault(kind, from_ms + rng.u64(..2 * SHOW_LEAD_MS), rng.u64(300..10_000)));
        self.episodes.push(Episode { aims_at_origin: true, ..Episode::new(faults) });
        minute
    }

    /// A node fails, or ffmpeg on one node or on all. The music may be changed meanwhile.
    fn add_playout_episode(&mut self, changes: Changes, rng: &mut Rng) {
        let (start_ms, mut aims_at_origin) = (self.end_ms() + rng.u64(1_000..4_000), rng.u8(..4) > 0);
        let mut faults = match rng.u8(..10) {
            0 => {
                let length_ms = rng.u64(20_000..100_000);
                aims_at_origin = false;
                (1..=self.nodes)
                    .map(|node| fault(FaultKind::Ffmpeg(node, ffmpeg_fault(rng)), start_ms, length_ms))
                    .collect()
            }
            1 | 2 => vec![fault(FaultKind::Ffmpeg(1, ffmpeg_fault(rng)), start_ms, rng.u64(10_000..60_000))],
            3 if changes != Changes::None => Vec::new(),
            _ => {
                self.add_episode(rng);
                self.episodes.pop().map(|episode| episode.faults).unwrap_or_default()
            }
        };
        faults.extend(music_changes(changes, start_ms, rng));
        self.episodes.push(Episode { aims_at_origin, ..Episode::new(faults) });
    }
}
