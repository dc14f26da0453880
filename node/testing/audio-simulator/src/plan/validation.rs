//! Rejects a plan whose faults would have another effect than its author expects, or none.

use std::{collections::BTreeSet, mem::discriminant};

use anyhow::ensure;

use super::{Fallback, Fault, FaultKind, MountPlan, MusicEdit, Plan, WARM_UP_MS};
use crate::{media::Format, music::SONGS};

/// Whether the end of one of these faults would also end the other one.
fn share_state(one: &FaultKind, other: &FaultKind) -> bool {
    use FaultKind::{Degrade, Ffmpeg, OneWay, Partition, Stall, Throttle};
    match (one, other) {
        (Partition(_) | OneWay(..), Partition(_) | OneWay(..)) => true,
        (Degrade(..) | Throttle(..), _) => discriminant(one) == discriminant(other),
        (Stall(one, _), Stall(other, _)) => one == other,
        (Ffmpeg(one, _), Ffmpeg(other, _)) => one == other,
        _ => one == other || (one.dead_node().is_some() && one.dead_node() == other.dead_node()),
    }
}

impl Plan {
    pub(crate) fn validate(&self) -> anyhow::Result<()> {
        let mut letters = BTreeSet::new();
        for source in self.mounts.iter().flat_map(|mount| &mount.sources) {
            ensure!(
                source.letter.is_ascii_uppercase() && letters.insert(source.letter),
                "{source} needs a capital letter of its own"
            );
            ensure!(source.nodes.iter().all(|node| (1..=self.nodes).contains(node)), "{source} names an unknown node");
        }
        for mount in self.mounts.iter().filter(|mount| mount.sources.iter().any(|it| it.is_relayed)) {
            let is_plain = mount.sources.len() == 1 && mount.playout.is_none();
            ensure!(is_plain && matches!(mount.format, Format::Mp3(_)), "{mount} must be MP3, and have only its relay");
        }
        ensure!(
            self.mounts.is_empty() == self.episodes.is_empty(),
            "a plan needs a mount and an episode, which may be empty"
        );
        let is_dependent = |mount: &MountPlan| {
            mount.playout.is_none() && (mount.fallback == Fallback::FirstMount || mount.has_transcoded_audio())
        };
        ensure!(
            self.has_playout() || self.mounts.iter().all(|mount| !mount.is_transcoded),
            "only playout can be checked after transcoding"
        );
        ensure!(
            self.mounts.iter().enumerate().all(|(index, mount)| {
                mount.is_transcoded == (index == 1 && self.mounts.iter().any(MountPlan::has_transcoded_audio))
            }),
            "the second mount, and no other, must be the transcoded one"
        );
        ensure!(
            !self.has_playout() || (self.mounts.iter().skip(1).all(is_dependent) && !self.checks_records),
            "a plan with playout cannot check records, and its other mounts must transcode or fall back to the first one"
        );
        ensure!(self.commands.is_sorted_by_key(|it| it.at_ms), "the commands must be in the order of their times");
        let mut start_ms = WARM_UP_MS;
        for episode in &self.episodes {
            for (index, fault) in episode.faults.iter().enumerate() {
                ensure!(
                    [start_ms, fault.from_ms, fault.until_ms, episode.end_ms].is_sorted(),
                    "{fault} must lie between {start_ms} and {} ms",
                    episode.end_ms
                );
                ensure!(
                    self.has_target(fault, &letters),
                    "{fault} needs a node, a source or playout that the plan lacks"
                );
                for other in episode.faults[..index].iter().filter(|it| share_state(&it.kind, &fault.kind)) {
                    ensure!(other.until_ms < fault.from_ms, "{fault} must begin after the end of {other}");
                }
            }
            start_ms = episode.end_ms;
        }
        Ok(())
    }

    fn has_target(&self, fault: &Fault, letters: &BTreeSet<char>) -> bool {
        match fault.kind.clone() {
            FaultKind::Stall(letter, _) | FaultKind::Absence(letter) => letters.contains(&letter),
            FaultKind::Edit(MusicEdit::Request(song)) => self.has_playout() && (1..=SONGS).contains(&song),
            FaultKind::Show | FaultKind::Skip | FaultKind::Edit(_) => self.has_playout(),
            FaultKind::Leave(_) if self.nodes == 1 => false,
            mut other => other.nodes_mut().iter().all(|node| (1..=self.nodes).contains(node)),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Options, scenario::*};

    #[test]
    fn mistakes_are_named() {
        let station = || cluster(2).mount(mount(Opus(10), encoder('A')));
        for (plan, expected) in [
            (station(), "needs a mount and an episode"),
            (station().episode([(Kill(3), 46_000..47_000)]), "that the plan lacks"),
            (station().episode([(Absence('B'), 46_000..47_000)]), "that the plan lacks"),
            (station().episode([(Kill(1), 1_000..47_000)]), "between 45000 and"),
            (station().episode([(Kill(1), 46_000..47_000)]).episode([(Kill(2), 50_000..51_000)]), "between 69000 and"),
            (station().episode([(Kill(1), 46_000..49_000), (Stop(1), 47_000..50_000)]), "must begin after"),
            (station().mount(mount(Opus(10), relayed('B'))).episode([]), "must be MP3"),
            (station().mount(mount(Video(10), sender('A'))).episode([]), "letter of its own"),
        ] {
            let error = plan.validate().unwrap_err().to_string();
            assert!(error.contains(expected), "{plan}: {error}");
        }
    }

    #[test]
    fn plans_of_seeds_are_valid() {
        let usual = || Options::new("build".as_ref());
        for options in [
            usual(),
            Options { playout: true, ..usual() },
            Options { shows: true, ..usual() },
            Options { programme: true, ..usual() },
            Options { low_latency: true, ..usual() },
            Options { slow_link: true, ..usual() },
            Options { vary_ms: Some(100_000), ..usual() },
        ] {
            (0..500).for_each(|seed| Plan::of_seed(seed, &options).validate().unwrap());
        }
    }
}
