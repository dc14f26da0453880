//! Decides what survives a power failure: all synced data, and a random part of the unsynced data.

use std::collections::BTreeMap;

use fastrand::Rng;

use crate::{
    State,
    state::{BLOCK, Op},
};

/// How a power failure treats unsynced operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// All unsynced operations are lost.
    All,
    /// A random prefix of the unsynced operations survives.
    Ordered,
    /// Like `Ordered`, but part of the first lost write survives too.
    Torn,
    /// A random prefix of the unsynced writes survives, chosen separately for each page of each file. Directory changes
    /// are not reordered, because filesystems journal them in order.
    Reordered,
}

impl Loss {
    /// All kinds of loss.
    pub const EACH: [Self; 4] = [Self::All, Self::Ordered, Self::Torn, Self::Reordered];
}

/// The durable state, and the operations that have not been synced yet.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pending {
    pub(crate) durable: State,
    ops: Vec<Op>,
}

impl Pending {
    pub(crate) fn of(durable: State) -> Self {
        Self { durable, ops: Vec::new() }
    }

    pub(crate) fn push(&mut self, op: Op) {
        self.ops.push(op);
    }

    /// An fsync of a file makes its contents durable, but not its directory entry.
    pub(crate) fn sync_file(&mut self, ino: u64) {
        self.sync(|op| op.file() == Some(ino));
    }

    /// An fsync of any directory makes all earlier directory changes durable, because they are journaled in order.
    pub(crate) fn sync_names(&mut self) {
        self.sync(|op| op.file().is_none());
    }

    fn sync(&mut self, which: impl Fn(&Op) -> bool) {
        let (done, left): (Vec<_>, Vec<_>) = std::mem::take(&mut self.ops).into_iter().partition(which);
        done.iter().for_each(|op| self.durable.apply(op));
        self.ops = left;
    }

    /// The state that a power failure would leave now.
    pub(crate) fn survivors(&self, loss: Loss, rng: &mut Rng) -> State {
        let mut state = self.durable.clone();
        let keep = rng.usize(..self.ops.len() + 1);
        match loss {
            Loss::All => {}
            Loss::Ordered => self.ops[..keep].iter().for_each(|op| state.apply(op)),
            Loss::Torn => {
                self.ops[..keep].iter().for_each(|op| state.apply(op));
                if let Some(Op::Write { ino, offset, data }) = self.ops.get(keep) {
                    let part = &data[..rng.usize(..data.len().max(1))];
                    state.apply(&Op::Write { ino: *ino, offset: *offset, data: part.into() });
                }
            }
            Loss::Reordered => self.reordered(&mut state, rng),
        }
        state
    }

    fn reordered(&self, state: &mut State, rng: &mut Rng) {
        let names = self.ops.iter().filter(|op| op.file().is_none()).count();
        let mut names_kept = rng.usize(..names + 1);
        let mut pages: BTreeMap<(u64, u64), bool> = BTreeMap::new();
        let mut survives = |page: (u64, u64), rng: &mut Rng| {
            let alive = pages.entry(page).or_insert(true);
            *alive = *alive && rng.bool();
            *alive
        };
        for op in &self.ops {
            match op {
                Op::Write { ino, offset, data } => {
                    for (at, chunk) in split_into_pages(*offset, data) {
                        if survives((*ino, at / BLOCK as u64), rng) {
                            state.apply(&Op::Write { ino: *ino, offset: at, data: chunk.into() });
                        }
                    }
                }
                Op::Resize { ino, .. } => {
                    if survives((*ino, u64::MAX), rng) {
                        state.apply(op);
                    }
                }
                _ => {
                    if names_kept > 0 {
                        names_kept -= 1;
                        state.apply(op);
                    }
                }
            }
        }
    }
}

/// Splits a write at page boundaries.
fn split_into_pages(mut offset: u64, mut data: &[u8]) -> Vec<(u64, &[u8])> {
    let mut chunks = Vec::new();
    while !data.is_empty() {
        let within = usize::try_from(offset % BLOCK as u64).unwrap_or(0);
        let (chunk, rest) = data.split_at(data.len().min(BLOCK - within));
        chunks.push((offset, chunk));
        offset += chunk.len() as u64;
        data = rest;
    }
    chunks
}
