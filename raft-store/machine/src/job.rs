//! Transcoding claims. A leased key, `autoradio/jobs/transcode/PATH`, records which node transcodes each mount.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    DeleteRequest, KeyValue, LeaseId, MountName, NodeId, Op, PutRequest, Revision, TxnRequest, origin::unchanged,
};

/// A transcoding claim's key is this prefix plus the mount's path: `autoradio/jobs/transcode/live.mp3`.
pub const TRANSCODERS_PREFIX: &str = "autoradio/jobs/transcode";

/// Holds the TXT records of `_acme-challenge`, one per line, while the leader orders a certificate.
pub const ACME_CHALLENGE_KEY: &str = "autoradio/jobs/acme/challenge";

/// Holds the key authorizations of HTTP-01, one per line, while the leader orders a certificate.
pub const ACME_HTTP_CHALLENGE_KEY: &str = "autoradio/jobs/acme/http-challenge";

/// The record of `radioctl import` has one key below this prefix for each imported item.
pub const IMPORTS_PREFIX: &str = "autoradio/jobs/imports/";

/// The stored value of a transcoding claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transcoder {
    /// The node's id, written in hex in JSON.
    #[serde(with = "crate::hex_serde")]
    pub node: NodeId,
    /// The node's name, for clients that watch the key.
    #[serde(default)]
    pub name: String,
}

/// A transcoding claim in the catalog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transcoding {
    /// The node that runs the transcoder.
    pub node: NodeId,
    /// The fencing number, which is the key's mod revision. All mounts that one transcoder process produces have the
    /// same number.
    pub revision: Revision,
}

impl Transcoding {
    /// Parses a claim. Returns `None` if the key holds anything else.
    pub(crate) fn of(kv: &KeyValue) -> Option<Self> {
        let transcoder: Transcoder = serde_json::from_slice(&kv.value).ok()?;
        Some(Self { node: transcoder.node, revision: kv.mod_revision })
    }
}

fn key(mount: &MountName) -> Bytes {
    Bytes::from(format!("{TRANSCODERS_PREFIX}{mount}"))
}

/// A transaction that atomically claims these mounts for a transcoder. It succeeds only if each claim's key still has
/// the given revision (0 for no claim).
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

/// A transaction that atomically releases the transcoding claims of these mounts. It succeeds only if every claim still
/// has this revision.
#[must_use]
pub fn release_transcoding<'a>(mounts: impl IntoIterator<Item = &'a MountName>, revision: Revision) -> TxnRequest {
    let mut txn = TxnRequest { compare: Vec::new(), success: Vec::new(), failure: Vec::new() };
    for mount in mounts {
        txn.compare.push(unchanged(key(mount), revision));
        txn.success.push(Op::Delete(DeleteRequest { key: key(mount), ..DeleteRequest::default() }));
    }
    txn
}
