//! Expensive and unauthorized requests are rejected before they reach the Raft log.

use std::time::Duration;

use autoradio_proto::etcd::{
    authpb::permission::Type,
    etcdserverpb::{RequestOp, TxnRequest, request_op::Request},
};
use tonic::Code;

use super::{
    auth::{DENIED, NO_USER, cluster_with_auth, grant, owned, with},
    error_of, kv, op, put, range,
};
use crate::support::Cluster;

fn txn(success: Vec<RequestOp>) -> TxnRequest {
    TxnRequest { success, ..TxnRequest::default() }
}

fn last_entry(cluster: &Cluster) -> u64 {
    cluster.context(0).raft.status().last_log_index
}

/// The number of rejected requests to send. It exceeds the number of log entries that a node appends on its own during
/// the test.
const MANY: u64 = 20;

/// Regression test: a 612 KB transaction of ranges and one put needed 6 GB on each node. All three crashed, and crashed
/// again on replay.
#[tokio::test(flavor = "multi_thread")]
async fn oversized_transaction_never_reaches_the_log() {
    let cluster = Cluster::start(1).await;
    let mut client = kv(&cluster, 0);
    let ranges = || (0..120).map(|_| op(Request::RequestRange(range("\0", "\0")))).collect();
    let inner = || op(Request::RequestTxn(txn(ranges())));
    let mut request = txn((0..120).map(|_| inner()).collect());
    request.success.push(op(Request::RequestPut(put("a", "1"))));
    let refused = (Code::InvalidArgument, "etcdserver: too many operations in txn request".to_owned());
    let before = last_entry(&cluster);
    for _ in 0..MANY {
        assert_eq!(error_of(client.txn(request.clone()).await), refused);
    }
    request.success.truncate(120);
    assert_eq!(error_of(client.txn(request).await), refused, "one that only reads is no better");
    assert!(last_entry(&cluster) < before + MANY);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn denied_writes_skip_the_log_and_new_permissions_apply_everywhere() {
    let (cluster, root, user) = cluster_with_auth(3, Duration::from_secs(300)).await;
    let before = last_entry(&cluster);
    for _ in 0..MANY {
        assert_eq!(error_of(kv(&cluster, 0).put(put("m", "1")).await), owned(NO_USER));
        assert_eq!(error_of(kv(&cluster, 1).put(with(&user, put("a", "1"))).await), owned(DENIED));
    }
    assert!(last_entry(&cluster) < before + MANY);
    // A node that has not yet applied a new permission must not reject the write.
    for index in 0..12 {
        let key = format!("new{index}");
        grant(&cluster, &root, Type::Readwrite, &key, "").await;
        let mut client = kv(&cluster, index % 3);
        client.put(with(&user, put(&key, "1"))).await.expect("it was permitted before");
    }
    cluster.shutdown().await;
}
