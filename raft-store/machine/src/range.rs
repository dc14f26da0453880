//! Filters and sorts the result of a range request.

use bytes::Bytes;

use crate::{RangeRequest, RangeResponse, Refusal, Revision, SortOrder, SortTarget, budget::Budget, mvcc::Pair};

/// Whether a pair passes the request's revision filters. etcd applies these filters after counting and before the
/// limit.
fn within(pair: &Pair<'_>, r: &RangeRequest) -> bool {
    let inside = |n: Revision, min: Revision, max: Revision| (min == 0 || n >= min) && (max == 0 || n <= max);
    inside(pair.version.mod_revision, r.min_mod_revision, r.max_mod_revision)
        && inside(pair.version.create_revision, r.min_create_revision, r.max_create_revision)
}

/// Whether the requested order is the stored order.
fn is_in_order(request: &RangeRequest) -> bool {
    request.sort_target == SortTarget::Key && request.sort_order != SortOrder::Descend
}

fn sort(pairs: &mut Vec<Pair<'_>>, request: &RangeRequest) -> Result<(), Refusal> {
    match request.sort_target {
        // The pairs are already sorted by key.
        SortTarget::Key => {}
        SortTarget::Version => pairs.sort_by_key(|pair| pair.version.version),
        SortTarget::Create => pairs.sort_by_key(|pair| pair.version.create_revision),
        SortTarget::Mod => pairs.sort_by_key(|pair| pair.version.mod_revision),
        SortTarget::Value => {
            let loaded = pairs.iter().map(|pair| Ok((pair.whole_value.load()?, *pair)));
            let mut loaded = loaded.collect::<Result<Vec<_>, Refusal>>()?;
            loaded.sort_by(|(a, _), (b, _)| a.cmp(b));
            *pairs = loaded.into_iter().map(|(_, pair)| pair).collect();
        }
    }
    // As in etcd, the order is ascending unless the request says otherwise.
    if request.sort_order == SortOrder::Descend {
        pairs.reverse();
    }
    Ok(())
}

/// Selects the key-value pairs that a request asks for, and charges their cost to the budget. A `None` in `all` stands
/// for a key that was scanned but did not exist at the requested revision.
pub(crate) fn select<'a>(
    all: impl Iterator<Item = Option<Pair<'a>>>,
    request: &RangeRequest,
    budget: &mut Budget,
) -> Result<RangeResponse, Refusal> {
    let limit = usize::try_from(request.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    let (mut pairs, mut matching, mut count) = (Vec::new(), 0, 0);
    for pair in all {
        budget.charge_key()?;
        let Some(pair) = pair else { continue };
        count += 1;
        if request.count_only || !within(&pair, request) {
            continue;
        }
        matching += 1;
        // In key order, pairs beyond the limit only need to be counted.
        if matching <= limit || !is_in_order(request) {
            pairs.push(pair);
        }
    }
    sort(&mut pairs, request)?;
    pairs.truncate(limit);
    let mut kvs = Vec::with_capacity(pairs.len());
    for pair in pairs {
        kvs.push(if request.keys_only {
            budget.charge_response(pair.key, &Bytes::new())?;
            pair.with_value(Bytes::new())
        } else {
            pair.to_response(budget)?
        });
    }
    Ok(RangeResponse { kvs, more: matching > limit, count })
}
