//! Validates transactions and evaluates their comparisons (etcd's `v3rpc/key.go` and `apply/txn`).
//!
//! A 1 MB request can hold 100,000 operations. The operations are therefore counted first, in a single pass, so that
//! the more expensive checks see at most a few hundred.

use std::collections::BTreeSet;

use bytes::Bytes;

use crate::{
    Compare, CompareResult, CompareTarget, Level, Op, Refusal, Rules, TxnRequest,
    budget::Budget,
    first_release,
    mvcc::{Mvcc, Pair},
    own_keys::Protection,
    ranges::Ranges,
    span::Span,
};

/// Maximum number of comparisons, and of operations per branch, including those of nested transactions. etcd's
/// `--max-txn-ops` limits each level separately, which allows 100,000 operations in a few levels.
pub(crate) const OPS_MAX: usize = 128;

impl TxnRequest {
    /// Runs the checks that etcd runs before it reads the store. The running time is linear in the request's size.
    pub fn check(&self) -> Result<(), Refusal> {
        self.check_with_rules(Rules::OfLevel)
    }

    pub(crate) fn check_with_rules(&self, rules: Rules) -> Result<(), Refusal> {
        match rules {
            Rules::OfLevel => Count::default().add(self)?,
            Rules::FirstRelease => first_release::check_txn_size(self)?,
        }
        check_ops(self)?;
        check_intervals(&self.success, rules)?;
        check_intervals(&self.failure, rules)?;
        Ok(())
    }
}

#[derive(Default)]
struct Count {
    compares: usize,
    successes: usize,
    failures: usize,
}

impl Count {
    fn add(&mut self, txn: &TxnRequest) -> Result<(), Refusal> {
        self.compares += txn.compare.len();
        self.successes += txn.success.len();
        self.failures += txn.failure.len();
        if self.compares.max(self.successes).max(self.failures) > OPS_MAX {
            return Err(Refusal::TooManyOps);
        }
        txn.success.iter().chain(&txn.failure).try_for_each(|op| match op {
            Op::Txn(inner) => self.add(inner),
            Op::Range(_) | Op::Put(_) | Op::Delete(_) => Ok(()),
        })
    }
}

fn check_ops(txn: &TxnRequest) -> Result<(), Refusal> {
    if txn.compare.iter().any(|c| c.key.is_empty()) {
        return Err(Refusal::EmptyKey);
    }
    txn.success.iter().chain(&txn.failure).try_for_each(|op| match op {
        Op::Range(r) if r.key.is_empty() => Err(Refusal::EmptyKey),
        Op::Put(p) => check_put(p),
        Op::Delete(d) if d.key.is_empty() => Err(Refusal::EmptyKey),
        Op::Txn(inner) => check_ops(inner),
        Op::Range(_) | Op::Delete(_) => Ok(()),
    })
}

/// Rejects a put with an empty key or contradictory fields.
pub(crate) fn check_put(put: &crate::PutRequest) -> Result<(), Refusal> {
    if put.key.is_empty() {
        return Err(Refusal::EmptyKey);
    }
    if put.ignore_value && !put.value.is_empty() {
        return Err(Refusal::ValueProvided);
    }
    if put.ignore_lease && put.lease != 0 {
        return Err(Refusal::LeaseProvided);
    }
    Ok(())
}

/// The keys that a list of operations puts and deletes.
#[derive(Default)]
struct WriteSet<'a> {
    puts: BTreeSet<&'a Bytes>,
    deletes: Ranges,
}

impl<'a> WriteSet<'a> {
    fn put(&mut self, key: &'a Bytes) -> Result<(), Refusal> {
        if self.deletes.contains(key) || !self.puts.insert(key) { Err(Refusal::DuplicateKey) } else { Ok(()) }
    }
}

/// Rejects a transaction that changes a key twice on one path through its branches (etcd's `checkIntervals`).
fn check_intervals(ops: &[Op], rules: Rules) -> Result<WriteSet<'_>, Refusal> {
    let mut written = WriteSet::default();
    for op in ops {
        if let Op::Delete(d) = op {
            // This check has no state, so it cannot depend on the level.
            Protection::of(rules, Level::FIRST)
                .spans(Span { start: &d.key, end: &d.range_end })
                .for_each(|it| written.deletes.add(it.start, it.end));
        }
    }
    for op in ops {
        let Op::Txn(inner) = op else { continue };
        // Only one of the two branches runs, so they may write the same keys.
        let (mut either, other) = (check_intervals(&inner.success, rules)?, check_intervals(&inner.failure, rules)?);
        either.puts.extend(other.puts);
        either.puts.into_iter().try_for_each(|key| written.put(key))?;
        written.deletes.add_all(&either.deletes);
        written.deletes.add_all(&other.deletes);
    }
    for op in ops {
        if let Op::Put(put) = op {
            written.put(&put.key)?;
        }
    }
    Ok(written)
}

/// Whether a comparison holds for every key of its range.
pub(crate) fn holds(
    store: &Mvcc,
    compare: &Compare,
    protection: Protection,
    budget: &mut Budget,
) -> Result<bool, Refusal> {
    let mut any = false;
    let spans = protection.spans(Span { start: &compare.key, end: &compare.range_end });
    for pair in spans.flat_map(|span| store.newest(span)) {
        budget.charge_key()?;
        any = true;
        if !holds_for(Some(pair), compare)? {
            return Ok(false);
        }
    }
    Ok(any || holds_for(None, compare)?)
}

/// Whether a comparison holds for one key. For a missing key, all numeric fields count as zero and every comparison by
/// value fails (etcd's `applyCompare`).
fn holds_for(pair: Option<Pair<'_>>, compare: &Compare) -> Result<bool, Refusal> {
    let version = pair.map(|pair| pair.version);
    let order = match &compare.target {
        CompareTarget::Version(n) => version.map_or(0, |v| v.version).cmp(n),
        CompareTarget::Create(n) => version.map_or(0, |v| v.create_revision).cmp(n),
        CompareTarget::Mod(n) => version.map_or(0, |v| v.mod_revision).cmp(n),
        CompareTarget::Lease(n) => version.map_or(0, |v| v.lease).cmp(n),
        CompareTarget::Value(value) => match pair {
            // Reading one byte more than the length of `value` is enough to decide the order, so a large stored value
            // is not read in full.
            Some(pair) => pair.whole_value.read(0..value.len().saturating_add(1))?.cmp(value),
            None => return Ok(false),
        },
    };
    Ok(match compare.result {
        CompareResult::Equal => order.is_eq(),
        CompareResult::Greater => order.is_gt(),
        CompareResult::Less => order.is_lt(),
        CompareResult::NotEqual => order.is_ne(),
    })
}
