//! Epochs that a node can choose without a majority. Each combines a tick of a hybrid logical clock with a tag that is
//! unique to the node.
//!
//! An epoch is `tick << 16 | tag`. It stays below 2^53 until the year 2162, so JavaScript and jq read it exactly.

use std::collections::BTreeSet;

use autoradio_machine::{MountName, NodeId};

use crate::{ClusterView, seeded_hash::mix};

const TAG_BITS: u32 = 16;
/// The time of tick 0, which is 2026-01-01, in milliseconds since 1970.
const FIRST_MS: u64 = 1_767_225_600_000;
const TICKS_PER_S: u64 = 32;

/// The node's tag, which is a hash of its id. If two members have the same hash, the member with the higher id takes
/// the next free tag.
#[must_use]
pub fn tag(members: impl IntoIterator<Item = NodeId>, me: NodeId) -> u16 {
    let lower: BTreeSet<NodeId> = members.into_iter().filter(|id| *id < me).collect();
    let mut taken = BTreeSet::new();
    let mut take = |id: NodeId| {
        let [low, high, ..] = mix(id).to_le_bytes();
        let hash = u16::from_le_bytes([low, high]);
        (0..=u16::MAX).map(|step| hash.wrapping_add(step)).find(|tag| taken.insert(*tag)).unwrap_or(hash)
    };
    lower.into_iter().chain([me]).fold(0, |_, id| take(id))
}

/// The highest epoch that any node could derive from the time `now_ms` alone.
#[must_use]
pub fn by_clock(now_ms: u64) -> u64 {
    let tick = now_ms.saturating_sub(FIRST_MS).saturating_mul(TICKS_PER_S) / 1_000;
    tick.saturating_mul(1 << TAG_BITS) | u64::from(u16::MAX)
}

/// Returns the epoch for this node's next claim. The epoch is greater than `highest`, and skips one tick so that
/// [`between`] can use it. The epoch's time part (its tick) is never earlier than the current time, so the new claim
/// also sorts after earlier claims that this node has not seen.
#[must_use]
pub fn next(highest: u64, now_ms: u64, tag: u16) -> u64 {
    let tick = (by_clock(now_ms) >> TAG_BITS).max((highest >> TAG_BITS) + 2);
    tick.saturating_mul(1 << TAG_BITS) | u64::from(tag)
}

/// An epoch with this node's tag that is above `highest` and below `upper`; `None` if there is no room. The node uses
/// it for audio that it inserts into its own copy of a log.
#[must_use]
pub fn between(highest: u64, upper: u64, tag: u16) -> Option<u64> {
    Some(((highest >> TAG_BITS) + 1).saturating_mul(1 << TAG_BITS) | u64::from(tag)).filter(|epoch| *epoch < upper)
}

/// The epoch that is `seconds` later than `epoch`.
#[must_use]
pub fn later(epoch: u64, seconds: u64) -> u64 {
    epoch.saturating_add((seconds * TICKS_PER_S) << TAG_BITS)
}

/// The highest epoch of a mount in the store or in any node's report. It is never below the store's revision, because
/// a log rejects epochs below the revision that created its mount.
#[must_use]
pub fn highest(view: &ClusterView, mount: &MountName) -> u64 {
    let catalog = &view.catalog;
    let logs = view.logs(mount).map(|(_, log)| log.epoch);
    let claims = view.loads.values().filter_map(|report| Some(report.load.claims.get(mount)?.highest()));
    let stored = catalog.origins.get(mount).map(|claim| claim.epoch);
    let kicked = catalog.mounts.get(mount).map(|mount| mount.kicked_epoch);
    logs.chain(claims).chain(stored).chain(kicked).fold(catalog.revision.unsigned_abs(), u64::max)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn members_with_the_same_hash_get_different_tags() {
        let twin = (2..).find(|id| tag([], *id) == tag([], 1)).unwrap();
        assert_ne!(tag([1, twin], 1), tag([1, twin], twin));
        assert_eq!(tag([1, twin], 1), tag([1], 1));
    }

    #[test]
    fn epochs_fit_a_double_for_a_century() {
        assert!(next(0, FIRST_MS + 130 * 365 * 86_400_000, u16::MAX) < 1 << 53);
    }

    proptest! {
        #[test]
        fn next_epoch_is_higher_and_names_its_node(highest in 0..1_u64 << 53, now_ms in 0..4 * FIRST_MS, tag: u16) {
            let epoch = next(highest, now_ms, tag);
            prop_assert!(epoch > highest);
            prop_assert_eq!(epoch as u16, tag);
            prop_assert!(between(highest, epoch, u16::MAX).is_some_and(|it| highest < it && it < epoch));
            prop_assert_eq!(between(epoch, epoch + 1, tag), None);
            prop_assert!(next(0, now_ms + 100, 0) > next(0, now_ms, tag) || now_ms < FIRST_MS);
        }
    }
}
