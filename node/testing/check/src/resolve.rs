//! Narrows down operations with an unknown outcome before the linearizability search.

use std::collections::BTreeMap;

use crate::{Action, Op, Outcome, TimeUs, Value};

/// An operation as input to the search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BoundedOp<'a> {
    pub(crate) op: &'a Op,
    /// The latest time at which the operation can have taken effect. `None` if the operation may never have taken
    /// effect.
    pub(crate) deadline_us: Option<TimeUs>,
}

/// Returns the operations that a linearization must or may contain.
///
/// Each value is written only once, which settles most writes with an unknown outcome:
/// - If some operation observed the value, the write was applied before that operation returned.
/// - If no operation observed the value, the write is dropped. Reads and swaps both report the value that they find, so
///   only an unconditional write can have come next, and it overwrote the value.
///
/// Only deletions with an unknown outcome remain without a deadline.
pub(crate) fn resolve<'a>(ops: &[&'a Op]) -> Vec<BoundedOp<'a>> {
    let mut seen: BTreeMap<Value, TimeUs> = BTreeMap::new();
    for op in ops.iter().filter(|op| op.is_completed()) {
        if let Some(Some(value)) = op.observed_value() {
            let by = seen.entry(value).or_insert(op.ended_us);
            *by = op.ended_us.min(*by);
        }
    }
    propagate_through_unknown_swaps(ops, &mut seen);
    let open = |op: &&'a Op| {
        let deadline_us = match op.outcome {
            Outcome::Refused => return None,
            Outcome::Unknown => match op.written_value()? {
                Some(value) => Some(*seen.get(&value)?),
                None => None,
            },
            _ => Some(op.ended_us),
        };
        Some(BoundedOp { op, deadline_us })
    };
    ops.iter().filter_map(open).collect()
}

/// Marks the expected values of swaps with an unknown outcome as observed. If some operation observed a swap's new
/// value, the swap was applied. The key therefore held the swap's expected value no later than that observation.
fn propagate_through_unknown_swaps(ops: &[&Op], seen: &mut BTreeMap<Value, TimeUs>) {
    let unknown = |op: &&Op| match (op.outcome, op.action) {
        (Outcome::Unknown, Action::Swap { from: Some(from), to }) => Some((from, to)),
        _ => None,
    };
    let swaps: Vec<_> = ops.iter().filter_map(unknown).collect();
    // Repeat until nothing changes, because one swap can prove that another swap was applied. A chain of swaps needs at
    // most one pass per swap.
    for _ in 0..=swaps.len() {
        let mut changed = false;
        for (from, to) in &swaps {
            let Some(by) = seen.get(to).copied() else { continue };
            if seen.get(from).is_none_or(|before| *before > by) {
                seen.insert(*from, by);
                changed = true;
            }
        }
        if !changed {
            return;
        }
    }
}
