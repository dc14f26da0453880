//! Reads the record of `radioctl import` from a snapshot, and restores it.

use std::collections::BTreeMap;

use autoradio_cluster::raft::{RaftError, RaftHandle};
use autoradio_machine::{Command, IMPORTS_PREFIX, Machine, Op, PutRequest, RangeRequest, TxnRequest};
use bytes::Bytes;

/// A transaction may have 128 operations.
const ENTRIES_PER_WRITE_MAX: usize = 100;

/// The keys and the values of all installations' records.
pub(crate) fn entries(machine: &Machine) -> BTreeMap<Bytes, Bytes> {
    let range_end = format!("{}0", IMPORTS_PREFIX.trim_end_matches('/')).into();
    // A read of the newest revision cannot fail.
    let found = machine.range(&RangeRequest { key: IMPORTS_PREFIX.into(), range_end, ..RangeRequest::default() });
    found.into_iter().flat_map(|found| found.kvs).map(|pair| (pair.key, pair.value)).collect()
}

/// Stores entries from a backup.
pub(crate) async fn restore(raft: &RaftHandle, entries: &[(Bytes, Bytes)]) -> Result<(), RaftError> {
    for chunk in entries.chunks(ENTRIES_PER_WRITE_MAX) {
        let put = |(key, value): (Bytes, Bytes)| Op::Put(PutRequest { key, value, ..PutRequest::default() });
        let txn = TxnRequest { success: chunk.iter().cloned().map(put).collect(), ..TxnRequest::default() };
        raft.propose(Command::Txn(txn)).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Without its record, a repeated import would not recognize what people have changed.
    #[test]
    fn record_is_found_where_earlier_releases_stored_it() {
        let (key, value) = (Bytes::from("autoradio/jobs/imports/a1/station/1"), Bytes::from("{}"));
        let mut machine = Machine::default();
        let put = PutRequest { key: key.clone(), value: value.clone(), ..PutRequest::default() };
        machine.apply(1, &Command::Put(put)).result.unwrap();
        assert_eq!(entries(&machine), BTreeMap::from([(key, value)]));
    }
}
