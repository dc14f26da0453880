//! The daily keys with which listeners are hashed. They travel only in load reports, and reach no disk (invariant 18).

use std::{collections::BTreeMap, fmt, ops::Range};

use serde::{Deserialize, Serialize};

/// One day's key. Of two keys for a day, the lesser wins, so a node that has just started displaces none.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct DailyKey {
    /// When a node made it, in milliseconds since 1970.
    pub made_ms: u64,
    /// Random bytes.
    pub secret: [u8; 32],
}

impl fmt::Debug for DailyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DailyKey").field("made_ms", &self.made_ms).finish_non_exhaustive()
    }
}

/// The keys of today and tomorrow, by the start of their day. The nodes agree a day ahead, so midnight needs no message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListenerKeys(BTreeMap<u64, DailyKey>);

impl ListenerKeys {
    /// Adopts the winning keys of `others`, forgets earlier days, and fills gaps with `spare`. Returns the keys of
    /// `today` and of the next day.
    pub fn agree<'a>(
        &mut self,
        others: impl Iterator<Item = &'a Self> + Clone,
        today: &Range<u64>,
        spare: [DailyKey; 2],
    ) -> [DailyKey; 2] {
        let winner = |day: u64, spare: DailyKey| {
            let known = others.clone().filter_map(|keys| keys.0.get(&day)).min();
            known.into_iter().chain(self.0.get(&day)).min().cloned().unwrap_or(spare)
        };
        let [first, second] = spare;
        let keys = [winner(today.start, first), winner(today.end, second)];
        self.0 = [today.start, today.end].into_iter().zip(keys.clone()).collect();
        keys
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn spare(made_ms: u8) -> [DailyKey; 2] {
        [0, 100].map(|offset| DailyKey { made_ms: made_ms.into(), secret: [made_ms + offset; 32] })
    }

    #[test]
    fn oldest_key_wins_and_tomorrow_needs_no_message() {
        let (mut old, mut new) = (ListenerKeys::default(), ListenerKeys::default());
        let keys = old.agree([].into_iter(), &(0..10), spare(1));
        assert_ne!(new.agree([].into_iter(), &(0..10), spare(5)), keys);
        assert_eq!(old.agree([&new].into_iter(), &(0..10), spare(6)), keys);
        assert_eq!(new.agree([&old].into_iter(), &(0..10), spare(6)), keys);

        for (node, made_ms) in [(&mut old, 11), (&mut new, 12)] {
            assert_eq!(node.agree([].into_iter(), &(10..20), spare(made_ms))[0], keys[1]);
            assert!(node.0.values().all(|key| *key != keys[0]), "yesterday's key is gone");
        }
    }
}
