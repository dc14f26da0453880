//! The client port's limits on gRPC requests. The connection limits are tested in `autoradio_etcd::server`.

use autoradio_cluster::peer::endpoint;
use autoradio_proto::etcd::etcdserverpb::{
    PutRequest, RangeRequest, TxnRequest, kv_client::KvClient, request_op::Request,
};
use tokio::task::JoinHandle;
use tonic::Code;

use super::{RequestUnion, WatchRequest, WatchStream, error_of, http::call, kv, op, put, range, watch};
use crate::support::{Cluster, eventually};

/// etcd's `--max-request-bytes`.
const REQUEST_MAX_BYTES: usize = 1_572_864;

#[tokio::test(flavor = "multi_thread")]
async fn oversized_requests_get_etcds_errors() {
    let cluster = Cluster::start(1).await;
    let sized = |bytes| put("a", &"x".repeat(bytes));
    kv(&cluster, 0).put(sized(REQUEST_MAX_BYTES - 1_000)).await.unwrap();
    let large = error_of(kv(&cluster, 0).put(sized(REQUEST_MAX_BYTES + 1)).await);
    assert_eq!(large, (Code::InvalidArgument, "etcdserver: request is too large".into()));
    let (code, text) = error_of(kv(&cluster, 0).put(sized(3 << 20)).await);
    assert_eq!(code, Code::ResourceExhausted, "{text}");
    assert!(
        text.starts_with("grpc: received message larger than max (31457") && text.ends_with(" vs. 2097152)"),
        "{text}"
    );

    let mut watching = WatchStream::open(&cluster, 0).await;
    watching.send(RequestUnion::CreateRequest(watch(&"x".repeat(3 << 20), "", 0))).await;
    let ended = tokio::time::timeout(crate::support::TIMEOUT, watching.responses.message()).await.unwrap();
    assert_eq!(error_of(ended).0, Code::ResourceExhausted);
    cluster.shutdown().await;
}

/// Regression test: a thousand unread responses of one megabyte each, on one connection, used gigabytes of memory.
#[tokio::test(flavor = "multi_thread")]
async fn unread_responses_share_a_memory_budget() {
    let cluster = Cluster::start(1).await;
    let mut client = kv(&cluster, 0);
    client.put(put("large", &"x".repeat(1_000_000))).await.unwrap();
    let window = endpoint(&cluster.configs[0].client_urls[0]).unwrap().initial_stream_window_size(1);
    let stalled = KvClient::new(window.connect_lazy());
    let unread: Vec<JoinHandle<_>> = (0..400)
        .map(|_| {
            let mut stalled = stalled.clone();
            tokio::spawn(async move { stalled.range(range("large", "")).await.map(drop) })
        })
        .collect();
    // The response to this put is larger than the part of the memory budget that the unread responses leave free.
    let swap = PutRequest { prev_kv: true, ..put("other", &"x".repeat(400_000)) };
    let refused = eventually("there is no room", async || kv(&cluster, 0).put(swap.clone()).await.err()).await;
    assert_eq!((refused.code(), refused.message()), (Code::Unavailable, "etcdserver: request timed out"));
    client.put(put("small", "")).await.expect("who asks for little is served");
    unread.iter().for_each(JoinHandle::abort);
    drop(stalled);
    eventually("there is room again", async || kv(&cluster, 0).put(swap.clone()).await.ok()).await;
    cluster.shutdown().await;
}

/// Large reads are executed and encoded on a separate path. Clients must see no difference.
#[tokio::test(flavor = "multi_thread")]
async fn large_reads_return_the_same_results_as_small_ones() {
    let cluster = Cluster::start(1).await;
    let mut client = kv(&cluster, 0);
    for some in 0..90 {
        let puts = (0..120).map(|n| op(Request::RequestPut(put(&format!("k{some:02}{n:03}"), &"x".repeat(200)))));
        client.txn(TxnRequest { success: puts.collect(), ..TxnRequest::default() }).await.unwrap();
    }
    let whole = client.range(range("k", "l")).await.unwrap().into_inner();
    assert_eq!((whole.count, whole.kvs.len(), whole.more), (10_800, 10_800, false));
    assert!(whole.kvs.is_sorted_by(|one, next| one.key < next.key) && whole.kvs.iter().all(|kv| kv.value.len() == 200));
    let header = whole.header.unwrap();
    assert_eq!((header.member_id, header.revision > 90), (cluster.context(0).raft.node_id(), true));
    let first = RangeRequest { limit: 2, ..range("k", "l") };
    let first = client.range(first).await.unwrap().into_inner();
    assert_eq!((first.count, first.kvs[..] == whole.kvs[..2], first.more), (10_800, true, true));
    let counted = || RangeRequest { count_only: true, ..range("k", "l") };
    assert_eq!(client.range(counted()).await.unwrap().into_inner().count, 10_800);
    let reads = TxnRequest { success: vec![op(Request::RequestRange(counted()))], ..TxnRequest::default() };
    assert!(client.txn(reads).await.unwrap().into_inner().succeeded);
    let refused = client.range(RangeRequest { revision: 99_999, ..range("k", "l") }).await;
    assert_eq!(error_of(refused).0, Code::OutOfRange);

    // The JSON gateway has a lower limit, because JSON needs many times more memory.
    for some in 0..17 {
        client.put(put(&format!("large{some}"), &"x".repeat(1 << 20))).await.unwrap();
    }
    let at = cluster.configs[0].client_listen[0];
    // The keys are in base64. The first range is from "k" to "l", and the second from "k" to "m".
    let found = call(at, "/v3/kv/range", r#"{"key":"aw==","range_end":"bA=="}"#).await;
    assert_eq!((found.code, &found.json()["count"]), (200, &"10800".into()));
    let refused = call(at, "/v3/kv/range", r#"{"key":"aw==","range_end":"bQ=="}"#).await;
    assert!(refused.code == 429 && refused.body.contains("with a limit or a smaller range"), "{}", refused.body);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn watches_of_a_stream_are_bounded() {
    const MOST: usize = 10_000;
    let cluster = Cluster::start(1).await;
    let mut watching = WatchStream::open(&cluster, 0).await;
    let requests = watching.requests.clone();
    let asking = tokio::spawn(async move {
        for _ in 0..=MOST {
            let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(watch("w", "", 0))) };
            requests.send(request).await.expect("the stream lives");
        }
    });
    for _ in 0..MOST {
        let created = watching.next().await;
        assert!(created.created && !created.canceled, "{created:?}");
    }
    let refused = watching.next().await;
    assert!(refused.created && refused.canceled && refused.watch_id == -1, "{refused:?}");
    assert!(refused.cancel_reason.contains("too many watches"), "{refused:?}");
    asking.await.unwrap();
    cluster.shutdown().await;
}
