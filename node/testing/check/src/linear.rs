//! Checks that a compare-and-swap register is linearizable. Linearizability is local, so each key is checked
//! separately.
//!
//! This is the search of Wing and Gong with Lowe's memoization. An operation can be placed next in the linearization if
//! it was called before the earliest return of any unplaced operation. If no such operation fits, the search
//! backtracks.

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    Action, Op, Outcome, Value, Violation,
    bits::BitSet,
    list::{Event, List, Position},
    resolve::{BoundedOp, resolve},
};

/// The result of a linearizability check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Every key is linearizable.
    Holds {
        /// The number of operations that were checked.
        operations: usize,
    },
    /// At least one key is not linearizable.
    Violated(Box<Violation>),
    /// The search ran out of steps for these keys. All other keys are linearizable.
    Undecided(Vec<String>),
}

/// Checks whether a history is linearizable, trying at most `steps_max` placements per key. All keys start empty.
#[must_use]
pub fn linearizable(history: &[Op], steps_max: usize) -> Verdict {
    let mut keys: BTreeMap<&str, Vec<&Op>> = BTreeMap::new();
    for op in history {
        keys.entry(&op.key).or_default().push(op);
    }
    let (mut operations, mut undecided) = (0, Vec::new());
    for (key, ops) in keys {
        let ops = resolve(&ops);
        operations += ops.len();
        match Search::new(&ops).run(steps_max) {
            SearchResult::Linearizable => {}
            SearchResult::None(violation) => return Verdict::Violated(violation),
            SearchResult::GaveUp => undecided.push(key.to_owned()),
        }
    }
    if undecided.is_empty() { Verdict::Holds { operations } } else { Verdict::Undecided(undecided) }
}

enum SearchResult {
    Linearizable,
    None(Box<Violation>),
    GaveUp,
}

struct Search<'a> {
    ops: &'a [BoundedOp<'a>],
    list: List,
    placed: BitSet,
    /// The operations placed so far, in order, each with the key's value before it.
    order: Vec<(usize, Option<Value>)>,
    held: Option<Value>,
    visited: BTreeSet<(BitSet, Option<Value>)>,
    /// The longest linearization found: its length, the key's value after it, and the operations that could not follow.
    best: Option<(usize, Option<Value>, Vec<usize>)>,
}

/// Returns the key's value after `op` runs on the value `held`. Returns `None` if the recorded response contradicts
/// `held`.
fn step(op: &Op, held: Option<Value>) -> Option<Option<Value>> {
    match (op.action, op.outcome) {
        (Action::Read, Outcome::Saw(value)) | (Action::Swap { .. }, Outcome::NotSwapped(value)) => {
            let swapped = matches!(op.action, Action::Swap { from, .. } if from == value);
            (held == value && !swapped).then_some(held)
        }
        (Action::Write(value), Outcome::Done | Outcome::Unknown) => Some(value),
        (Action::Swap { from, to }, Outcome::Done | Outcome::Unknown) => (held == from).then_some(Some(to)),
        _ => None,
    }
}

impl<'a> Search<'a> {
    fn new(ops: &'a [BoundedOp<'a>]) -> Self {
        let mut moments = Vec::new();
        for (n, open) in ops.iter().enumerate() {
            // On equal timestamps, calls sort before returns, so that the operations count as concurrent.
            moments.push((open.op.called_us, 0, Event::Call(n)));
            if let Some(by) = open.deadline_us {
                moments.push((by.max(open.op.called_us), 1, Event::Return(n)));
            }
        }
        moments.sort_by_key(|(at, kind, _)| (*at, *kind));
        let list = List::new(moments.into_iter().map(|(_, _, moment)| moment).collect(), ops.len());
        let placed = BitSet::with_capacity(ops.len());
        Self { ops, list, placed, order: Vec::new(), held: None, visited: BTreeSet::new(), best: None }
    }

    fn run(mut self, steps_max: usize) -> SearchResult {
        let (mut place, mut steps) = (self.list.first(), 0);
        loop {
            match self.list.at(place) {
                // The end of the list means that every operation that returned has been placed.
                None => return SearchResult::Linearizable,
                Some(Event::Call(op)) => {
                    steps += 1;
                    if steps > steps_max {
                        return SearchResult::GaveUp;
                    }
                    place = if self.place(op) { self.list.first() } else { self.list.after(place) };
                }
                Some(Event::Return(_)) => match self.backtrack() {
                    Some(next) => place = next,
                    None => return SearchResult::None(Box::new(self.violation())),
                },
            }
        }
    }

    /// Appends an operation to the linearization. Returns false if its response contradicts the key's value, or if the
    /// resulting state was already explored.
    fn place(&mut self, op: usize) -> bool {
        let Some(held) = step(self.ops[op].op, self.held) else { return false };
        self.placed.insert(op);
        if !self.visited.insert((self.placed.clone(), held)) {
            self.placed.remove(op);
            return false;
        }
        self.order.push((op, self.held));
        self.held = held;
        self.list.take(op);
        true
    }

    /// Undoes the last placement and returns the position to continue from. `None` if nothing was placed.
    fn backtrack(&mut self) -> Option<Position> {
        if self.best.as_ref().is_none_or(|(length, ..)| self.order.len() > *length) {
            self.best = Some((self.order.len(), self.held, self.candidates()));
        }
        let (op, held) = self.order.pop()?;
        self.placed.remove(op);
        self.held = held;
        self.list.restore(op);
        Some(self.list.after(self.list.call(op)))
    }

    /// The operations that could be placed next: those not yet placed that were called before any unplaced operation
    /// returned.
    fn candidates(&self) -> Vec<usize> {
        let places = std::iter::successors(Some(self.list.first()), |place| Some(self.list.after(*place)));
        let moments = places.map_while(|place| self.list.at(place));
        let calls = moments.map_while(|moment| if let Event::Call(op) = moment { Some(op) } else { None });
        calls.collect()
    }

    fn violation(self) -> Violation {
        let (placed, held, stuck) = self.best.unwrap_or_default();
        let key = self.ops.first().map(|open| open.op.key.clone()).unwrap_or_default();
        let stuck: Vec<_> = stuck.into_iter().map(|op| self.ops[op].op.to_string()).collect();
        Violation::NotLinearizable { key, total: self.ops.len(), placed, held, stuck: stuck.join("\n") }
    }
}

#[cfg(test)]
mod tests;
