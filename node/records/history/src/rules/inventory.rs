//! Tracks how much of each writer's records the local database holds.

use std::collections::BTreeMap;

use autoradio_history_db::{WriterId, WriterState};
use autoradio_proto::peer::HistoryWriter;

/// Records that arrive this long after the writer's previous heartbeat may change a day that was already exported.
const LATE_MS: i64 = 10 * 60_000;

/// How much of one writer's records the database holds.
#[derive(Clone, Debug)]
pub(crate) struct Position {
    pub(crate) writer: WriterId,
    pub(crate) node: String,
    pub(crate) seq: u64,
    pub(crate) heartbeat_ms: i64,
}

impl From<WriterState> for Position {
    fn from(WriterState { writer, node, seq, heartbeat_ms, .. }: WriterState) -> Self {
        Self { writer, node, seq, heartbeat_ms }
    }
}

impl From<&Position> for HistoryWriter {
    fn from(&Position { writer, seq, heartbeat_ms, .. }: &Position) -> Self {
        Self { writer, seq, heartbeat_ms }
    }
}

/// An in-memory copy of the database's table of writers. Its version lets other nodes request only the changes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inventory {
    /// Each writer's state, and the version at which that state was reached.
    writers: BTreeMap<WriterId, (Position, u64)>,
    first_version: u64,
    version: u64,
    late_version: u64,
    /// The last version at which a sealed day was imported.
    days_version: u64,
}

impl Inventory {
    /// Creates an empty inventory. Pass a random number, so that versions of different databases do not collide.
    pub(crate) fn new(random: u32) -> Self {
        // Version 0 means that a node has no database.
        let version = (u64::from(random) + 1) << 20;
        Self { writers: BTreeMap::new(), first_version: version, version, late_version: version, days_version: 0 }
    }

    /// Identifies the database. It changes when the node restarts or replaces the file.
    pub(crate) fn generation(&self) -> u64 {
        self.first_version
    }

    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    /// The last version at which late records arrived.
    pub(crate) fn late_version(&self) -> u64 {
        self.late_version
    }

    /// Records a writer's state, unless the known state is as new.
    pub(crate) fn advance(&mut self, mut state: Position) {
        let (seq, heartbeat_ms) = self.position(state.writer);
        if state.seq <= seq && state.heartbeat_ms <= heartbeat_ms {
            return;
        }
        // A later heartbeat has an earlier time if the clock was set back.
        if state.seq <= seq || state.heartbeat_ms == 0 {
            (state.seq, state.heartbeat_ms) = (state.seq.max(seq), state.heartbeat_ms.max(heartbeat_ms));
        }
        self.version += 1;
        if state.heartbeat_ms - heartbeat_ms > LATE_MS {
            self.late_version = self.version;
        }
        self.writers.insert(state.writer, (state, self.version));
    }

    /// Records that the totals of a sealed day were imported.
    pub(crate) fn add_sealed_day(&mut self) {
        self.version += 1;
        self.days_version = self.version;
    }

    /// A writer's sequence number and heartbeat. Both are zero for an unknown writer.
    pub(crate) fn position(&self, writer: WriterId) -> (u64, i64) {
        self.writers.get(&writer).map_or((0, 0), |(state, _)| (state.seq, state.heartbeat_ms))
    }

    /// Whether `offered` includes records or a heartbeat that the database lacks.
    pub(crate) fn lacks(&self, offered: &HistoryWriter) -> bool {
        let (seq, heartbeat_ms) = self.position(offered.writer);
        offered.seq > seq || (offered.seq == seq && offered.heartbeat_ms > heartbeat_ms)
    }

    /// Whether [`Self::changes`] describes everything that was added after `version`. That is not the case for a version
    /// of another database, or if a sealed day was imported since.
    pub(crate) fn knows(&self, version: u64) -> bool {
        (self.first_version.max(self.days_version)..=self.version).contains(&version)
    }

    /// The writers that changed after the version `since`. Version 0 selects all writers.
    pub(crate) fn changes(&self, since: u64) -> Vec<HistoryWriter> {
        let changed = self.writers.values().filter(|(_, version)| *version > since);
        changed.map(|(state, _)| state.into()).collect()
    }

    /// The time up to which the database has a node's records, or `None` if it has none.
    pub(crate) fn known_until_ms(&self, node: &str) -> Option<i64> {
        let states = self.writers.values().map(|(state, _)| state);
        states.filter(|state| state.node == node && state.heartbeat_ms > 0).map(|state| state.heartbeat_ms).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(writer: WriterId, seq: u64, heartbeat_ms: i64) -> Position {
        Position { writer, node: "a".into(), seq, heartbeat_ms }
    }

    #[test]
    fn only_progress_changes_the_version() {
        let mut inventory = Inventory::new(7);
        inventory.advance(state(1, 5, 100));
        inventory.advance(state(2, 1, 200));
        let version = inventory.version();
        inventory.advance(state(1, 4, 90));
        assert_eq!((inventory.version(), inventory.changes(version)), (version, vec![]));
        inventory.advance(state(1, 6, 0));
        assert_eq!(inventory.changes(version), [HistoryWriter::from(&state(1, 6, 100))]);
        assert_eq!(inventory.changes(0).len(), 2);
        assert_eq!((inventory.known_until_ms("a"), inventory.known_until_ms("b")), (Some(200), None));
        assert!(inventory.knows(version) && !Inventory::new(8).knows(version));
        inventory.add_sealed_day();
        assert!(!inventory.knows(version) && inventory.knows(inventory.version()));
    }

    #[test]
    fn newer_records_or_a_newer_heartbeat_are_fetched() {
        let mut inventory = Inventory::new(0);
        inventory.advance(state(1, 5, 100));
        for (offered, lacks) in [
            (state(1, 5, 100), false),
            (state(1, 4, 50), false),
            (state(1, 6, 0), true),
            (state(1, 5, 101), true),
            (state(2, 0, 1), true),
            (state(2, 0, 0), false),
        ] {
            assert_eq!(inventory.lacks(&HistoryWriter::from(&offered)), lacks, "{offered:?}");
        }
    }

    #[test]
    fn records_after_a_long_absence_count_as_late() {
        let mut inventory = Inventory::new(0);
        inventory.advance(state(1, 1, 5 * LATE_MS));
        let late = inventory.late_version();
        inventory.advance(state(1, 2, 5 * LATE_MS + 60_000));
        assert_eq!(inventory.late_version(), late);
        inventory.advance(state(1, 3, 7 * LATE_MS));
        assert!(inventory.late_version() > late);
    }
}
