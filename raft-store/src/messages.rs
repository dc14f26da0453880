//! The payloads of Raft's RPCs. Releases exchange them during a rolling upgrade, so their layout must not change.
//!
//! openraft's own types are sent only where they have the layout of the first release. The tests pin both kinds.

use bytes::Bytes;
use openraft::raft::{AppendError, AppendResult};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::types::{LogId, SnapshotMeta, TypeConfig, Vote};

/// The format version of RPC payloads.
const FORMAT: u8 = 1;

pub(crate) type AppendRequest = openraft::raft::AppendEntriesRequest<TypeConfig>;
pub(crate) type VoteResponse = openraft::raft::VoteResponse<TypeConfig>;

/// The response to an append, a vote request or a snapshot chunk.
pub(crate) type Response<T> = Result<T, RemoteError>;

/// A follower's response to an [`AppendRequest`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AppendResponse {
    /// The follower has all entries of the request.
    Success,
    /// The follower's log matches only up to this entry.
    PartialSuccess(Option<LogId>),
    /// The follower does not have the request's `prev_log_id`.
    Conflict,
    /// The follower knows this later vote.
    HigherVote(Vote),
}

impl From<AppendResult<TypeConfig>> for AppendResponse {
    fn from(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

/// A candidate's request for a vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VoteRequest {
    pub(crate) vote: Vote,
    pub(crate) last_log_id: Option<LogId>,
}

/// A part of the snapshot that a leader sends. The response is the follower's vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotChunk {
    pub(crate) vote: Vote,
    pub(crate) meta: SnapshotMeta,
    pub(crate) offset: u64,
    pub(crate) data: Bytes,
    pub(crate) is_last: bool,
}

/// Why a node did not handle a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum RemoteError {
    #[error("the node lacks the start of the snapshot")]
    Snapshot(ChunkError),
}

/// Why a follower rejected a [`SnapshotChunk`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ChunkError {
    /// The leader must start again. Each field is a snapshot's id and an offset.
    Mismatch { expected: (String, u64), received: (String, u64) },
}

/// Encodes an RPC payload: a format version, then postcard.
pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Bytes, String> {
    postcard::to_vec(&(FORMAT, value)).map(Bytes::from).map_err(|e| e.to_string())
}

/// Decodes the output of [`encode`]. Further bytes are ignored, so that a later release can append fields.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    match bytes.split_first() {
        Some((&FORMAT, rest)) => postcard::from_bytes(rest).map_err(|e| e.to_string()),
        Some((&found, _)) if found > FORMAT => Err(format!(
            "the payload has format {found}, but this version supports only up to {FORMAT}; upgrade autoradio"
        )),
        _ => Err("the payload has no valid format version".into()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use openraft::EntryPayload;

    use super::*;
    use crate::types::{Entry, Membership, Payload, Peer, log_id};

    /// `released` is what version 1.1.0 writes for the same message.
    #[track_caller]
    fn assert_layout<T: Serialize + DeserializeOwned>(message: &T, released: &[u8]) {
        assert_eq!(encode(message).unwrap(), released);
        assert_eq!(encode(&decode::<T>(released).unwrap()).unwrap(), released);
    }

    fn members() -> openraft::Membership<u64, Peer> {
        openraft::Membership::new(vec![BTreeSet::from([2])], BTreeMap::from([(2, Peer { addr: "a".into() })])).unwrap()
    }

    #[test]
    fn appends_keep_their_layout() {
        let payloads = [
            EntryPayload::Blank,
            EntryPayload::Normal(Payload(vec![Bytes::from_static(b"x")])),
            EntryPayload::Membership(members()),
        ];
        let request = AppendRequest {
            vote: Vote::new_committed(3, 2),
            prev_log_id: Some(log_id(1, 4, 6)),
            entries: (7..)
                .zip(payloads)
                .map(|(index, payload)| Entry { log_id: log_id(3, 2, index), payload })
                .collect(),
            leader_commit: Some(log_id(1, 4, 5)),
        };
        assert_layout(
            &request,
            &[
                1, 3, 2, 1, 1, 1, 4, 6, 3, 3, 2, 7, 0, 3, 2, 8, 1, 1, 1, 120, 3, 2, 9, 2, 1, 1, 2, 1, 2, 1, 97, 1, 1,
                4, 5,
            ],
        );
        assert_layout(&Response::Ok(AppendResponse::Success), &[1, 0, 0]);
        assert_layout(&Response::Ok(AppendResponse::PartialSuccess(Some(log_id(1, 4, 6)))), &[1, 0, 1, 1, 1, 4, 6]);
        assert_layout(&Response::Ok(AppendResponse::Conflict), &[1, 0, 2]);
        assert_layout(&Response::Ok(AppendResponse::HigherVote(Vote::new(3, 2))), &[1, 0, 3, 3, 2, 0]);
    }

    #[test]
    fn votes_keep_their_layout() {
        let (vote, last_log_id) = (Vote::new(3, 2), Some(log_id(1, 4, 6)));
        assert_layout(&VoteRequest { vote, last_log_id }, &[1, 3, 2, 0, 1, 1, 4, 6]);
        assert_layout(&Response::Ok(VoteResponse::new(vote, last_log_id, true)), &[1, 0, 3, 2, 0, 1, 1, 1, 4, 6]);
    }

    #[test]
    fn snapshot_chunks_keep_their_layout() {
        let (vote, last_log_id) = (Vote::new_committed(3, 2), Some(log_id(1, 4, 6)));
        let last_membership = Membership::new(Some(log_id(1, 4, 5)), members());
        let meta = SnapshotMeta { last_log_id, last_membership, snapshot_id: "s".into() };
        let chunk = SnapshotChunk { vote, meta, offset: 9, data: Bytes::from_static(b"x"), is_last: true };
        assert_layout(&chunk, &[1, 3, 2, 1, 1, 1, 4, 6, 1, 1, 4, 5, 1, 1, 2, 1, 2, 1, 97, 1, 115, 9, 1, 120, 1]);
        assert_layout(&Response::Ok(vote), &[1, 0, 3, 2, 1]);
        let mismatch = ChunkError::Mismatch { expected: ("s".into(), 0), received: ("s".into(), 9) };
        assert_layout(&Response::<Vote>::Err(RemoteError::Snapshot(mismatch)), &[1, 1, 0, 0, 1, 115, 0, 1, 115, 9]);
    }
}
