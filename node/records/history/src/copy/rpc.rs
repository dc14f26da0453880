//! The client side of the calls that copy records.

use std::time::Duration;

use autoradio_cluster::peer::Peers;
use autoradio_machine::NodeId;
use autoradio_proto::peer::{HistoryRequest, history_request::Call};
use tokio::time::timeout;

use crate::error::HistoryError;

/// How long a node may take for each part of a response. A part has at most 1 MiB.
const PART_TIMEOUT: Duration = Duration::from_secs(40);
/// The largest response. It fits the totals of one day with a thousand busy mounts.
const RESPONSE_MAX_BYTES: usize = 256 << 20;

/// Makes a call, and returns the concatenated replies.
pub(super) async fn call(peers: &Peers, node: NodeId, call: Call) -> Result<Vec<u8>, HistoryError> {
    let timed_out = |_| HistoryError::RpcTimedOut(PART_TIMEOUT);
    let mut client = peers.client(node)?;
    let response = timeout(PART_TIMEOUT, client.history(HistoryRequest { call: Some(call) })).await;
    let (mut replies, mut data) = (response.map_err(timed_out)??.into_inner(), Vec::new());
    while let Some(reply) = timeout(PART_TIMEOUT, replies.message()).await.map_err(timed_out)?? {
        if data.len() + reply.data.len() > RESPONSE_MAX_BYTES {
            return Err(HistoryError::Malformed(format!("a response exceeds {} MiB", RESPONSE_MAX_BYTES >> 20)));
        }
        data.extend_from_slice(&reply.data);
    }
    Ok(data)
}
