//! Who sees to a transcoding mount: a lease for each, kept under `autoradio/jobs/transcode/PATH`.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    DeleteRequest, KeyValue, LeaseId, MountName, NodeId, Op, PutRequest, Revision, TxnRequest, origin::unchanged,
};

/// Keys of these leases are this and the mount's name: `autoradio/jobs/transcode/live.mp3`.
pub const TRANSCODERS_PREFIX: &str = "autoradio/jobs/transcode";

/// The TXT records of `_acme-challenge`, one a line, while the leader orders a certificate.
pub const ACME_CHALLENGE_KEY: &str = "autoradio/jobs/acme/challenge";

/// The node whose transcoder makes a mount, as it is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transcoder {
    /// The node, hex in JSON.
    #[serde(with = "crate::hex_serde")]
    pub node: NodeId,
    /// Its name, for who watches the key.
    #[serde(default)]
    pub name: String,
}

/// A mount that some node's transcoder makes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transcoding {
    /// The node.
    pub node: NodeId,
    /// The fencing number: mod revision of the key. Mounts that one process makes have the same.
    pub revision: Revision,
}

impl Transcoding {
    /// As a key says it; `None` for what somebody else wrote there.
    pub(crate) fn of(kv: &KeyValue) -> Option<Self> {
        let transcoder: Transcoder = serde_json::from_slice(&kv.value).ok()?;
        Some(Self { node: transcoder.node, revision: kv.mod_revision })
    }
}

fn key(mount: &MountName) -> Bytes {
    Bytes::from(format!("{TRANSCODERS_PREFIX}{mount}"))
}

/// Claims these mounts for a node's transcoder, all or none: if their keys still have the revisions that the claimant saw (0: no
/// claim).
#[must_use]
pub fn claim_transcoding<'a>(
    mounts: impl IntoIterator<Item = (&'a MountName, Revision)>,
    transcoder: &Transcoder,
    lease: LeaseId,
) -> TxnRequest {
    let value = Bytes::from(serde_json::to_vec(transcoder).expect("a transcoder is plain data"));
    let mut txn = TxnRequest { compare: Vec::new(), success: Vec::new(), failure: Vec::new() };
    for (mount, expected) in mounts {
        txn.compare.push(unchanged(key(mount), expected));
        let put = PutRequest { key: key(mount), value: value.clone(), lease, ..PutRequest::default() };
        txn.success.push(Op::Put(put));
    }
    txn
}

/// Gives claims back, all or none: if they are still the ones of this revision.
#[must_use]
pub fn release_transcoding<'a>(mounts: impl IntoIterator<Item = &'a MountName>, revision: Revision) -> TxnRequest {
    let mut txn = TxnRequest { compare: Vec::new(), success: Vec::new(), failure: Vec::new() };
    for mount in mounts {
        txn.compare.push(unchanged(key(mount), revision));
        txn.success.push(Op::Delete(DeleteRequest { key: key(mount), ..DeleteRequest::default() }));
    }
    txn
}
