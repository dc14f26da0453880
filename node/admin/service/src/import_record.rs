//! Stores the record of `radioctl import`, with one key for each imported item.
//!
//! The writes are not attributed to the caller. The audit log has the imported items themselves, and would lose them
//! among the record's entries.

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::{Command, IMPORTS_PREFIX, Machine, Op, PutRequest, RangeRequest, TxnRequest};
use autoradio_proto::{
    admin::{
        DjDigest, ImportRecordEntry, ListDjDigestsReply, ReadImportRecordReply, ReadImportRecordRequest,
        WriteImportRecordReply, WriteImportRecordRequest,
    },
    failure,
};
use bytes::Bytes;
use sha2::{Digest, Sha256};
use tonic::Status;

use crate::error::{from_raft, from_refusal};

const INSTALLATION_BYTES_MAX: usize = 64;
const KEY_BYTES_MAX: usize = 128;
/// An entry has two fingerprints for each setting of its item.
const VALUE_BYTES_MAX: usize = 8 << 10;
/// A transaction may have 128 operations.
const ENTRIES_PER_WRITE_MAX: usize = 100;
const ENTRIES_PER_PAGE: i64 = 2_000;

/// The common start of an installation's keys, without the slash that follows it.
fn prefix(installation: &str) -> Result<String, Status> {
    let is_plain = installation.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if !is_plain || !(1..=INSTALLATION_BYTES_MAX).contains(&installation.len()) {
        return Err(failure::invalid(format!("an installation has 1 to {INSTALLATION_BYTES_MAX} letters and digits")));
    }
    Ok(format!("{IMPORTS_PREFIX}{installation}"))
}

pub(crate) async fn read(
    raft: &RaftHandle,
    request: &ReadImportRecordRequest,
) -> Result<ReadImportRecordReply, Status> {
    raft.barrier().await.map_err(|error| from_raft(&error))?;
    let prefix = prefix(&request.installation)?;
    let range = RangeRequest {
        key: format!("{prefix}/{}\0", request.after).into(),
        // `0` is the byte after `/`.
        range_end: format!("{prefix}0").into(),
        limit: ENTRIES_PER_PAGE,
        ..RangeRequest::default()
    };
    let found = raft.read(|machine| machine.range(&range)).map_err(|refusal| from_refusal(&refusal))?;
    let entries = found.kvs.into_iter().map(|pair| {
        let key = String::from_utf8_lossy(pair.key.get(prefix.len() + 1..).unwrap_or_default()).into_owned();
        ImportRecordEntry { key, value: pair.value }
    });
    Ok(ReadImportRecordReply { entries: entries.collect() })
}

pub(crate) async fn write(
    raft: &RaftHandle,
    request: WriteImportRecordRequest,
) -> Result<WriteImportRecordReply, Status> {
    let prefix = prefix(&request.installation)?;
    let fits =
        |it: &ImportRecordEntry| (1..=KEY_BYTES_MAX).contains(&it.key.len()) && it.value.len() <= VALUE_BYTES_MAX;
    if request.entries.len() > ENTRIES_PER_WRITE_MAX || !request.entries.iter().all(fits) {
        return Err(failure::invalid(format!(
            "send at most {ENTRIES_PER_WRITE_MAX} entries, each with a key of 1 to {KEY_BYTES_MAX} bytes and a value of \
            at most {VALUE_BYTES_MAX} bytes"
        )));
    }
    let put = |ImportRecordEntry { key, value }| {
        Op::Put(PutRequest { key: format!("{prefix}/{key}").into(), value, ..PutRequest::default() })
    };
    let txn = TxnRequest { success: request.entries.into_iter().map(put).collect(), ..TxnRequest::default() };
    raft.propose(Command::Txn(txn)).await.map_err(|error| from_raft(&error))?;
    Ok(WriteImportRecordReply {})
}

pub(crate) fn password_digests(machine: &Machine) -> ListDjDigestsReply {
    let digest = |mount: &str, name: &str, hash: &str| DjDigest {
        mount: mount.into(),
        name: name.into(),
        sha256: Bytes::copy_from_slice(&Sha256::digest(hash.as_bytes())),
        is_foreign: autoradio_cluster::password::is_foreign(hash),
    };
    let mut digests = Vec::from_iter(
        machine.auth_users().filter_map(|(name, it)| Some(digest("", name, it.password_hash.as_ref()?))),
    );
    for (mount, it) in &machine.catalog().mounts {
        digests.extend(it.djs.iter().map(|(name, dj)| digest(mount.as_str(), name, &dj.password_hash)));
    }
    ListDjDigestsReply { digests }
}
