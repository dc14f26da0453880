//! The memtable: cells that were written but not yet checkpointed. Reads consult it before the database.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::Bound,
};

use bytes::Bytes;

use crate::disk::{Cell, Tree};

/// A cell's value, and the number of the journal frame that contains it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Slot {
    frame: u64,
    /// `None` is a tombstone.
    value: Option<Bytes>,
}

type Cells = BTreeMap<Vec<u8>, Slot>;

/// A key with its value, or with `None` if the cell was removed.
pub(crate) type SharedCell = (Vec<u8>, Option<Bytes>);

/// A point-in-time copy of the memtable's cells.
#[derive(Debug)]
pub(crate) struct MemtableSnapshot {
    pub(crate) log: Vec<SharedCell>,
    pub(crate) marks: Vec<SharedCell>,
}

/// The recent cells of both trees, and the body of the next journal frame.
#[derive(Debug)]
pub(crate) struct Memtable {
    log: Cells,
    marks: Cells,
    /// The number of the next frame.
    next: u64,
    /// The encoded writes for the next frame.
    body: Vec<u8>,
    /// An upper bound on the log keys in the database.
    database_end: Option<Vec<u8>>,
}

impl Memtable {
    /// Creates an empty memtable. `last` is the journal's last frame number, and `database_end` is the database's last
    /// log key.
    pub(crate) fn new(last: u64, database_end: Option<Vec<u8>>) -> Self {
        Self { log: Cells::new(), marks: Cells::new(), next: last + 1, body: Vec::new(), database_end }
    }

    /// Whether all log cells from `start` on are in the memtable, so that a read can skip the database.
    pub(crate) fn has_all_from(&self, start: &[u8]) -> bool {
        self.database_end.as_deref().is_none_or(|end| start > end)
    }

    /// Must be called before these log cells are written to the database.
    pub(crate) fn begin_checkpoint(&mut self, cells: &[SharedCell]) {
        let last = cells.iter().rev().find(|(_, value)| value.is_some()).map(|(key, _)| key);
        if last > self.database_end.as_ref() {
            self.database_end = last.cloned();
        }
    }

    fn cells(&self, tree: Tree) -> &Cells {
        match tree {
            Tree::Log => &self.log,
            Tree::Marks => &self.marks,
        }
    }

    fn set(&mut self, tree: Tree, frame: u64, cells: Vec<Cell>) {
        let of = match tree {
            Tree::Log => &mut self.log,
            Tree::Marks => &mut self.marks,
        };
        for (key, value) in cells {
            of.insert(key, Slot { frame, value: value.map(Bytes::from) });
        }
    }

    /// Writes cells and adds them to the next frame.
    ///
    /// # Errors
    /// The cells cannot be encoded, which is fatal.
    pub(crate) fn write(&mut self, tree: Tree, cells: Vec<Cell>) -> io::Result<()> {
        if cells.is_empty() {
            return Ok(());
        }
        postcard::to_extend(&(tree, &cells), &mut self.body).map_err(io::Error::other)?;
        self.set(tree, self.next, cells);
        Ok(())
    }

    /// Takes the next frame's number and body, which the caller must write to the journal. `None` if nothing was
    /// written.
    pub(crate) fn take_frame(&mut self) -> Option<(u64, Vec<u8>)> {
        let body = std::mem::take(&mut self.body);
        if body.is_empty() {
            return None;
        }
        self.next += 1;
        Some((self.next - 1, body))
    }

    /// Applies a frame that was recovered from the journal.
    ///
    /// # Errors
    /// `InvalidData` if the frame cannot be decoded.
    pub(crate) fn replay(&mut self, frame: u64, mut body: &[u8]) -> io::Result<()> {
        while !body.is_empty() {
            let ((tree, cells), rest) = postcard::take_from_bytes::<(Tree, Vec<Cell>)>(body)
                .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, format!("frame {frame}: {error}")))?;
            self.set(tree, frame, cells);
            body = rest;
        }
        Ok(())
    }

    /// Looks up a cell. `Some(None)` means that it was removed, and `None` that the database must be consulted.
    pub(crate) fn get(&self, tree: Tree, key: &[u8]) -> Option<Option<Bytes>> {
        self.cells(tree).get(key).map(|slot| slot.value.clone())
    }

    /// The cells with keys in `start..end`, including tombstones.
    pub(crate) fn range(&self, tree: Tree, start: &[u8], end: &[u8]) -> Vec<SharedCell> {
        let range = (Bound::Included(start), Bound::Excluded(end));
        let cells = self.cells(tree).range::<[u8], _>(range);
        cells.map(|(key, slot)| (key.clone(), slot.value.clone())).collect()
    }

    /// The greatest key that is not a tombstone.
    pub(crate) fn last_key(&self, tree: Tree) -> Option<Vec<u8>> {
        self.cells(tree).iter().rev().find(|(_, slot)| slot.value.is_some()).map(|(key, _)| key.clone())
    }

    /// The keys of all tombstones.
    pub(crate) fn removed(&self, tree: Tree) -> BTreeSet<Vec<u8>> {
        let removed = self.cells(tree).iter().filter(|(_, slot)| slot.value.is_none());
        removed.map(|(key, _)| key.clone()).collect()
    }

    /// Copies all cells for a checkpoint.
    pub(crate) fn snapshot(&self) -> MemtableSnapshot {
        let all = |tree| {
            let cells = self.cells(tree).iter();
            cells.map(|(key, slot)| (key.clone(), slot.value.clone())).collect()
        };
        MemtableSnapshot { log: all(Tree::Log), marks: all(Tree::Marks) }
    }

    /// Drops the entries written by journal frames up to `upto`. Call this after those frames have been checkpointed.
    pub(crate) fn evict_through(&mut self, upto: u64) {
        self.log.retain(|_, slot| slot.frame > upto);
        self.marks.retain(|_, slot| slot.frame > upto);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cell(key: &str, value: Option<&str>) -> Cell {
        (key.into(), value.map(Into::into))
    }

    fn text(cells: Vec<SharedCell>) -> Vec<String> {
        let shown = |(key, value): SharedCell| {
            format!(
                "{}={}",
                String::from_utf8_lossy(&key),
                value.map_or("-".into(), |v| String::from_utf8_lossy(&v).into_owned())
            )
        };
        cells.into_iter().map(shown).collect()
    }

    fn written() -> Memtable {
        let mut memtable = Memtable::new(4, Some(b"Z".to_vec()));
        memtable.write(Tree::Log, vec![cell("a", Some("1")), cell("b", Some("1"))]).unwrap();
        memtable.write(Tree::Marks, vec![cell("vote", Some("1"))]).unwrap();
        assert_eq!(memtable.take_frame().map(|(number, _)| number), Some(5));
        memtable.write(Tree::Log, vec![cell("b", None), cell("c", Some("2"))]).unwrap();
        memtable
    }

    #[test]
    fn reads_return_the_latest_write() {
        let memtable = written();
        assert_eq!(memtable.get(Tree::Log, b"a"), Some(Some("1".into())));
        assert_eq!((memtable.get(Tree::Log, b"b"), memtable.get(Tree::Log, b"d")), (Some(None), None));
        assert_eq!(memtable.get(Tree::Marks, b"a"), None);
        assert_eq!(text(memtable.range(Tree::Log, b"a", b"c")), ["a=1", "b=-"]);
        assert_eq!(memtable.removed(Tree::Log), [b"b".to_vec()].into());
        assert_eq!(memtable.last_key(Tree::Log), Some(b"c".to_vec()));
        assert_eq!(memtable.last_key(Tree::Marks), Some(b"vote".to_vec()));
    }

    #[test]
    fn checkpoint_evicts_only_older_cells() {
        let mut memtable = written();
        assert_eq!(text(memtable.snapshot().log), ["a=1", "b=-", "c=2"]);
        memtable.evict_through(5);
        assert_eq!(text(memtable.range(Tree::Log, b"a", b"z")), ["b=-", "c=2"]);
        assert!(memtable.snapshot().marks.is_empty());
        assert!(memtable.has_all_from(b"a") && !memtable.has_all_from(b"A"));
        memtable.begin_checkpoint(&memtable.snapshot().log);
        assert!(memtable.has_all_from(b"d") && !memtable.has_all_from(b"c"));
    }

    #[test]
    fn replay_restores_cells_and_rejects_truncated_frames() {
        let mut memtable = written();
        memtable.evict_through(5);
        let (number, body) = memtable.take_frame().unwrap();
        assert!(memtable.take_frame().is_none());
        let mut again = Memtable::new(number, None);
        again.replay(number, &body).unwrap();
        assert_eq!((&again.log, &again.marks), (&memtable.log, &memtable.marks));
        let error = again.replay(9, &body[..body.len() - 1]).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }
}
