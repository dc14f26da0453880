//! Measures the delay from a put to its watch event: for 1,000 watchers of one key, and for one watcher among 20,000
//! idle watches.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use autoradio_proto::etcd::etcdserverpb::{
    PutRequest, WatchCreateRequest, WatchRequest, WatchResponse, watch_client::WatchClient, watch_request::RequestUnion,
};
use tokio::{sync::mpsc, task::JoinSet};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Streaming, transport::Channel};

use crate::load::{Client, Sample, micros};

/// Watchers, each with a stream of its own.
pub(crate) const WATCHERS: usize = 1_000;

/// The number of streams that watch keys which never change. Each has `WATCHES_EACH` watches, for a total of 20,000.
const OTHERS: usize = 2_000;
const WATCHES_EACH: usize = 10;

/// The pause between two puts, long enough for both servers to become idle.
const PAUSE: Duration = Duration::from_millis(100);

const KEY: &str = "bench-watched";

/// Opens the idle watches. They last until the result is dropped.
pub(crate) async fn others(channels: &[Channel]) -> Vec<Watcher> {
    let mut others = Vec::with_capacity(OTHERS);
    for number in 0..OTHERS {
        let keys: Vec<_> = (0..WATCHES_EACH).map(|watch| format!("bench-other/{number}/{watch}")).collect();
        others.push(Watcher::open(channels[number % channels.len()].clone(), &keys).await);
    }
    others
}

/// Writes for `duration`, and measures the latency of every delivery to `receivers` watchers.
pub(crate) async fn fan_out(channels: &[Channel], duration: Duration, receivers: usize) -> Sample {
    let puts = usize::try_from(duration.as_millis() / PAUSE.as_millis()).expect("the duration is short").max(1);
    let (begun, mut watchers) = (Instant::now(), JoinSet::new());
    let started: Arc<Vec<AtomicU64>> = Arc::new((0..puts).map(|_| AtomicU64::new(0)).collect());
    for number in 0..receivers {
        let watcher = Watcher::open(channels[number % channels.len()].clone(), &[KEY.to_owned()]).await;
        watchers.spawn(watcher.receive_all(started.clone(), begun));
    }
    let mut client = Client::new(channels[0].clone());
    let putting = Instant::now();
    for (number, start) in started.iter().enumerate() {
        tokio::time::sleep(PAUSE).await;
        start.store(u64::from(micros(begun.elapsed())), Ordering::Release);
        let request = PutRequest { key: KEY.into(), value: number.to_string().into(), ..PutRequest::default() };
        client.put(request).await.expect("a healthy cluster takes writes");
    }
    let latencies = watchers.join_all().await.concat();
    assert_eq!(latencies.len(), receivers * puts, "every watcher receives every put");
    Sample::new(putting.elapsed(), latencies)
}

/// A watch that has been created.
pub(crate) struct Watcher {
    /// The sender of the request stream. Dropping it ends that stream. If the stream stayed open, the server would
    /// still serve the watch in the next round, even though the response stream has been dropped.
    _requests: mpsc::Sender<WatchRequest>,
    answers: Streaming<WatchResponse>,
}

impl Watcher {
    async fn open(channel: Channel, keys: &[String]) -> Self {
        let (requests, receiver) = mpsc::channel(keys.len());
        for key in keys {
            let create = WatchCreateRequest { key: key.clone().into(), ..WatchCreateRequest::default() };
            let request = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
            requests.try_send(request).expect("the channel has room for all requests");
        }
        let answers = WatchClient::new(channel).watch(ReceiverStream::new(receiver)).await;
        let mut answers = answers.expect("watches are served").into_inner();
        for _ in keys {
            let created = answers.message().await.expect("the stream has no error").expect("the stream has not ended");
            assert!(created.created, "{created:?}");
        }
        Self { _requests: requests, answers }
    }

    /// Receives the event of every put, and returns the latencies.
    async fn receive_all(mut self, started: Arc<Vec<AtomicU64>>, begun: Instant) -> Vec<u32> {
        let mut latencies = Vec::with_capacity(started.len());
        while latencies.len() < started.len() {
            let answer =
                self.answers.message().await.expect("the stream has no error").expect("the stream has not ended");
            let now = u64::from(micros(begun.elapsed()));
            for event in answer.events {
                let value = event.kv.expect("every event has a pair").value;
                let number: usize = String::from_utf8_lossy(&value).parse().expect("the number of the put");
                let latency = now.saturating_sub(started[number].load(Ordering::Acquire));
                latencies.push(u32::try_from(latency).unwrap_or(u32::MAX));
            }
        }
        latencies
    }
}
