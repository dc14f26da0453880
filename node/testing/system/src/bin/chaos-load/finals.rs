//! Reads each member's final state.

use std::time::Duration;

use autoradio_check::{FinalState, Revision};
use autoradio_proto::etcd::etcdserverpb::{
    HashKvRequest, RangeRequest, kv_client::KvClient, maintenance_client::MaintenanceClient,
};
use tokio::time::sleep;
use tonic::{Status, transport::Channel};

use crate::{KEYS, clients::value};

const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Reads every member's state at `revision`, waiting for each member to reach it.
pub(crate) async fn read_all(endpoints: &[String], channels: &[Channel], revision: Revision) -> Vec<FinalState> {
    let mut finals = Vec::new();
    for (endpoint, channel) in endpoints.iter().zip(channels) {
        finals.push(loop {
            match read_member(endpoint, channel, revision).await {
                Ok(state) => break state,
                Err(_) => sleep(RETRY_DELAY).await,
            }
        });
    }
    finals
}

/// Reads the member's local state, without involving the leader.
async fn read_member(endpoint: &str, channel: &Channel, revision: Revision) -> Result<FinalState, Status> {
    let mut end = KEYS.as_bytes().to_vec();
    if let Some(byte) = end.last_mut() {
        *byte += 1;
    }
    let request = RangeRequest {
        key: KEYS.into(),
        range_end: end.into(),
        revision,
        serializable: true,
        ..RangeRequest::default()
    };
    let found = KvClient::new(channel.clone()).range(request).await?.into_inner();
    let hash = MaintenanceClient::new(channel.clone()).hash_kv(HashKvRequest { revision }).await?.into_inner();
    let pair = |kv: &autoradio_proto::etcd::mvccpb::KeyValue| {
        Some((String::from_utf8_lossy(&kv.key).into_owned(), (value(&kv.value)?, kv.mod_revision)))
    };
    let keys = found.kvs.iter().filter_map(pair).collect();
    Ok(FinalState { member: endpoint.to_owned(), revision, hash: hash.hash, keys })
}
