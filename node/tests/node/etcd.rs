//! Tests the etcd API with generated gRPC clients.

mod auth;
mod cluster;
mod costs;
mod election;
mod faults;
mod gateway;
pub(crate) mod http;
mod kv;
mod lease;
mod limits;
mod lock;
mod maintenance;
mod metrics;
mod open_calls;
mod pages;
mod tls;
mod tokens;
mod watch;

use autoradio_cluster::peer::endpoint;
use autoradio_proto::etcd::etcdserverpb::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, WatchCreateRequest, WatchProgressRequest, WatchRequest,
    WatchResponse, cluster_client::ClusterClient, kv_client::KvClient, lease_client::LeaseClient,
    maintenance_client::MaintenanceClient, request_op, watch_client::WatchClient, watch_request::RequestUnion,
};
use bytes::Bytes;
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Status, Streaming, transport::Channel};

use crate::support::{Cluster, TIMEOUT};

/// A connection to a node's client port.
fn channel(cluster: &Cluster, index: usize) -> Channel {
    endpoint(&cluster.configs[index].client_urls[0]).expect("it is a URL").connect_lazy()
}

fn kv(cluster: &Cluster, index: usize) -> KvClient<Channel> {
    KvClient::new(channel(cluster, index))
}

fn lease(cluster: &Cluster, index: usize) -> LeaseClient<Channel> {
    LeaseClient::new(channel(cluster, index))
}

fn members(cluster: &Cluster, index: usize) -> ClusterClient<Channel> {
    ClusterClient::new(channel(cluster, index))
}

fn maintenance(cluster: &Cluster, index: usize) -> MaintenanceClient<Channel> {
    MaintenanceClient::new(channel(cluster, index))
}

fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

fn put(key: &str, value: &str) -> PutRequest {
    PutRequest { key: bytes(key), value: bytes(value), ..PutRequest::default() }
}

fn op(request: request_op::Request) -> RequestOp {
    RequestOp { request: Some(request) }
}

fn range(key: &str, end: &str) -> RangeRequest {
    RangeRequest { key: bytes(key), range_end: bytes(end), ..RangeRequest::default() }
}

/// The code and the message of an expected error. Clients identify etcd's errors by their message.
fn error_of<T: std::fmt::Debug>(result: Result<T, Status>) -> (Code, String) {
    let status = result.expect_err("it is refused");
    (status.code(), status.message().to_owned())
}

/// A client's watch stream.
struct WatchStream {
    requests: mpsc::Sender<WatchRequest>,
    responses: Streaming<WatchResponse>,
}

impl WatchStream {
    async fn open(cluster: &Cluster, index: usize) -> Self {
        Self::open_with(cluster, index, Request::new).await
    }

    /// Opens a stream with one watch.
    async fn watching(cluster: &Cluster, index: usize, request: WatchCreateRequest) -> Self {
        let mut stream = Self::open(cluster, index).await;
        stream.create(request).await;
        stream
    }

    /// Like `open`, but `change` builds the request, for example to add a token.
    async fn open_with(
        cluster: &Cluster,
        index: usize,
        change: impl FnOnce(ReceiverStream<WatchRequest>) -> Request<ReceiverStream<WatchRequest>>,
    ) -> Self {
        let (requests, receiver) = mpsc::channel(16);
        let mut client = WatchClient::new(channel(cluster, index));
        let responses =
            client.watch(change(ReceiverStream::new(receiver))).await.expect("watches are served").into_inner();
        Self { requests, responses }
    }

    async fn send(&self, union: RequestUnion) {
        self.requests.send(WatchRequest { request_union: Some(union) }).await.expect("the stream lives");
    }

    async fn request_progress(&self) {
        self.send(RequestUnion::ProgressRequest(WatchProgressRequest {})).await;
    }

    async fn next(&mut self) -> WatchResponse {
        let answer = timeout(TIMEOUT, self.responses.message()).await.expect("an answer comes in time");
        answer.expect("the stream does not break").expect("the stream does not end")
    }

    /// Creates a watch, and returns the confirmation.
    async fn create(&mut self, request: WatchCreateRequest) -> WatchResponse {
        self.send(RequestUnion::CreateRequest(request)).await;
        let answer = self.next().await;
        assert!(answer.created, "{answer:?}");
        answer
    }

    /// Reads at least `count` events as mod revision, type (0 for put, 1 for delete) and value.
    async fn events(&mut self, count: usize) -> Vec<(i64, i32, String)> {
        let mut events = Vec::new();
        while events.len() < count {
            let answer = self.next().await;
            let revision = answer.header.as_ref().expect("every answer has a header").revision;
            for event in answer.events {
                let kv = event.kv.expect("every event has a pair");
                assert!(revision >= kv.mod_revision, "a header is never older than its events");
                events.push((kv.mod_revision, event.r#type, String::from_utf8_lossy(&kv.value).into_owned()));
            }
        }
        events
    }
}

fn watch(key: &str, end: &str, start_revision: i64) -> WatchCreateRequest {
    WatchCreateRequest { key: bytes(key), range_end: bytes(end), start_revision, ..WatchCreateRequest::default() }
}
