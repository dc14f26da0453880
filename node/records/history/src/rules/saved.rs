//! The names of the history's objects in a backup. The objects are batches and sealed days, encoded as between nodes.
//! None is ever replaced by one with less, so a cluster that has lost records cannot spoil its backup.

use std::{collections::BTreeMap, fmt};

use autoradio_history_db::WriterId;
use autoradio_placement::status::data_copies::HISTORY;

/// An object in the backup's folder `history`. Its text is its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Saved {
    /// A writer's changes after one sequence number and through another, and its heartbeat when they were saved.
    Batch {
        writer: WriterId,
        after: u64,
        through: u64,
        heartbeat_ms: i64,
    },
    Day {
        start_ms: i64,
        listened_ms: u64,
    },
}

impl Saved {
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let (stem, ending) = name.split_once('.')?;
        let saved = match (ending, &stem.split('_').collect::<Vec<_>>()[..]) {
            ("batch", [writer, after, through, heartbeat_ms]) => Self::Batch {
                writer: u64::from_str_radix(writer, 16).ok()?,
                after: after.parse().ok()?,
                through: through.parse().ok()?,
                heartbeat_ms: heartbeat_ms.parse().ok()?,
            },
            ("day", [start_ms, listened_ms]) => {
                Self::Day { start_ms: start_ms.parse().ok()?, listened_ms: listened_ms.parse().ok()? }
            }
            _ => return None,
        };
        (saved.to_string() == format!("{HISTORY}/{name}")).then_some(saved)
    }
}

impl fmt::Display for Saved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Batch { writer, after, through, heartbeat_ms } => {
                write!(f, "{HISTORY}/{writer:016x}_{after}_{through}_{heartbeat_ms}.batch")
            }
            Self::Day { start_ms, listened_ms } => write!(f, "{HISTORY}/{start_ms}_{listened_ms}.day"),
        }
    }
}

/// For each writer, the sequence number up to which the intact batches have no hole. A writer's first batches may have
/// expired. `objects` must be sorted, and tells whether each object is intact.
pub(crate) fn positions(objects: &[(Saved, bool)]) -> BTreeMap<WriterId, u64> {
    let mut positions = BTreeMap::new();
    for (object, is_intact) in objects {
        if let Saved::Batch { writer, after, through, .. } = *object {
            let position = positions.entry(writer).or_insert(after);
            if *is_intact && after <= *position {
                *position = through.max(*position);
            }
        }
    }
    positions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_back() {
        for name in ["00000000000000ff_5_90_1798500000000.batch", "1798416000000_3600000.day"] {
            assert_eq!(Saved::parse(name).unwrap().to_string(), format!("history/{name}"));
            assert_eq!(Saved::parse(&format!("{name}.partial")), None);
        }
    }

    #[test]
    fn backup_continues_at_the_first_hole() {
        let batch = |writer, after, through| Saved::Batch { writer, after, through, heartbeat_ms: 0 };
        let intact = [batch(1, 10, 20), batch(1, 20, 30), batch(1, 40, 50)].map(|batch| (batch, true));
        let objects = [&intact[..], &[(batch(2, 0, 5), false), (batch(2, 5, 9), true)]].concat();
        assert_eq!(positions(&objects), [(1, 30), (2, 0)].into());
    }
}
