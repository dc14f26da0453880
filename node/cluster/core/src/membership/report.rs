//! Sends this node's load to every other member once a second, on one streaming RPC each. The first report is complete,
//! and later ones carry only the changes.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_machine::NodeId;
use autoradio_placement::{Load, nodes::reach::ConnectFailure};
use autoradio_proto::peer::{LoadReport, ReportReply};
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use autoradio_runtime::{backoff::Backoff, supervisor::Supervisor};
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio_stream::{StreamExt, wrappers::WatchStream};
use tokio_util::sync::CancellationToken;

use super::removed_member;
use crate::{
    peer::{Lane, Loads, OwnLoad, Peers},
    raft::RaftHandle,
    trust::{TrustError, random},
};

const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The shortest time between two load reports. A change of mount claims triggers an early report, and changes within
/// this interval share that report.
const REPORT_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Minimum and maximum backoff before reconnecting to a member.
const RETRY: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));

/// Samples this node's load once a second and publishes it to `loads` and `sender`, until `stop` is cancelled.
///
/// A sample is also taken immediately when the node's claims or `news` change. The same happens when `leaving` is
/// signalled, so that other nodes stop redirecting listeners here. `gather` must return increasing sequence numbers.
pub async fn refresh_own_load(
    gather: impl Fn() -> Load,
    raft: RaftHandle,
    loads: Loads,
    sender: watch::Sender<Arc<OwnLoad>>,
    mut news: watch::Receiver<()>,
    leaving: CancellationToken,
    stop: CancellationToken,
) {
    let mut tick = autoradio_runtime::aligned::interval(REPORT_INTERVAL);
    let (mut reported_leaving, mut claims, mut gathered) =
        (false, raft.claims().watch_own(), tokio::time::Instant::now());
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = leaving.cancelled(), if !reported_leaving => reported_leaving = true,
            _ = tick.tick() => {}
            Ok(()) = news.changed() => {}
            Ok(()) = claims.changed() => tokio::time::sleep_until(gathered + REPORT_INTERVAL_MIN).await,
        }
        claims.mark_unchanged();
        gathered = tokio::time::Instant::now();
        let load = Arc::new(gather());
        loads.put(raft.node_id(), load.clone());
        let next = sender.value().followed_by(load);
        sender.send_replace(Arc::new(next));
    }
}

/// Runs one reporter per other member until `stop`. A reporter is stopped when its member is removed or changes its
/// URL.
pub fn report_to_all(
    peers: Peers,
    raft: RaftHandle,
    loads: Loads,
    own: watch::Receiver<Arc<OwnLoad>>,
    process: ProcessInstance,
    supervisor: Supervisor,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // Use a child token with a drop guard, so that all reporters stop when this task ends, even by a panic.
        let stop = stop.child_token();
        let _ended = stop.clone().drop_guard();
        let mut catalog = raft.watch_catalog();
        let mut reporters: BTreeMap<NodeId, (String, CancellationToken)> = BTreeMap::new();
        loop {
            let members = catalog.latest().members;
            let urls = peers.urls();
            reporters.retain(|node, (at, end)| {
                let keep = urls.get(node) == Some(at);
                if !keep {
                    end.cancel();
                }
                keep
            });
            peers.retain_members();
            loads.retain(|node| members.is_empty() || members.contains_key(&node));
            for (node, at) in urls {
                reporters.entry(node).or_insert_with(|| {
                    let end = stop.child_token();
                    let (me, peers, loads) = (raft.node_id(), peers.clone(), loads.clone());
                    let from = Reporter { peers, loads, me, own: own.clone(), process: process.clone() };
                    let reports = supervisor.until(end.clone());
                    reports
                        .supervise("reports to a member", from, move |from, stop| Box::pin(from.report_to(node, stop)));
                    (at, end)
                });
            }
            tokio::select! {
                () = stop.cancelled() => return,
                Ok(()) = catalog.changed() => {}
            }
        }
    })
}

/// Distinguishes this process from any other process that uses the same node id.
#[derive(Clone, Debug)]
pub struct ProcessInstance {
    instance: u64,
    duplicate_found: CancellationToken,
}

impl ProcessInstance {
    /// Picks a random instance number.
    ///
    /// # Errors
    /// Fails if the system's random number generator fails.
    pub fn new() -> Result<Self, TrustError> {
        Ok(Self { instance: u64::from_be_bytes(random()?), duplicate_found: CancellationToken::new() })
    }

    /// Waits until a member reports that another process is running with this node's id.
    pub async fn wait_for_duplicate(&self) {
        self.duplicate_found.cancelled().await;
    }
}

struct Reporter {
    peers: Peers,
    loads: Loads,
    me: NodeId,
    own: watch::Receiver<Arc<OwnLoad>>,
    process: ProcessInstance,
}

impl Reporter {
    /// Reports to one member until `stop`, and reconnects whenever the stream ends.
    async fn report_to(&self, node: NodeId, stop: CancellationToken) {
        let mut backoff = Backoff::new(RETRY.0, RETRY.1);
        loop {
            let began = tokio::time::Instant::now();
            match stop.run_until_cancelled(self.report_once(node)).await {
                None => return,
                Some(Ok(())) => {
                    tracing::debug!(node = %format_args!("{node:x}"), "load report stream closed by the peer")
                }
                Some(Err(status)) if removed_member::is_removal(&status) => self.peers.mark_removed(),
                Some(Err(status)) => {
                    tracing::debug!(node = %format_args!("{node:x}"), %status, "load report stream failed")
                }
            }
            if began.elapsed() > RETRY.1 {
                backoff.reset();
            }
            if stop.run_until_cancelled(tokio::time::sleep(backoff.next_delay())).await.is_none() {
                return;
            }
        }
    }

    async fn report_once(&self, node: NodeId) -> Result<(), tonic::Status> {
        let client = self.peers.client_on(node, Lane::Control);
        let mut client = client.map_err(|error| tonic::Status::internal(error.to_string()))?;
        // The echoed report counter starts at zero for each stream, because the peer may have restarted and reset its
        // counter.
        let echo = Arc::new(AtomicU64::new(0));
        let meter = self.peers.reachability().meters.of(node);
        meter.reports_restarted();
        let reports = {
            let (reachability, echo, instance) =
                (self.peers.reachability().clone(), echo.clone(), self.process.instance);
            let (node_id, meter, mut last) = (self.me, meter.clone(), None);
            WatchStream::new(self.own.clone()).map(move |own| {
                reachability.record_request(node);
                let (load, after) = own.payload_after(last.replace(own.sequence()));
                meter.report_sent(load.len());
                LoadReport { node_id, load, instance, echo: echo.load(Ordering::Relaxed), after }
            })
        };
        // hyper would go on sending after this call is dropped, and the meter would wait for those responses.
        let ended = CancellationToken::new();
        let reports = futures_util::StreamExt::take_until(reports, ended.clone().cancelled_owned());
        let _ended = ended.drop_guard();
        // Count the attempt here too, because no report is sent if connecting fails.
        self.peers.reachability().record_request(node);
        let mut replies = client.report(reports).await?.into_inner();
        while let Some(reply) = replies.message().await? {
            meter.response_received();
            self.peers.reachability().record_response(node);
            self.loads.record_response(node, &unreached(&reply));
            echo.store(reply.seen, Ordering::Relaxed);
            if reply.has_twin {
                self.process.duplicate_found.cancel();
            }
        }
        Ok(())
    }
}

/// The nodes that the sender of `reply` cannot reach. A list that cannot be parsed comes from a later version and is
/// ignored, so that the report stream stays open.
fn unreached(reply: &ReportReply) -> BTreeMap<NodeId, ConnectFailure> {
    if reply.unreached.is_empty() {
        BTreeMap::new()
    } else {
        serde_json::from_slice(&reply.unreached).unwrap_or_default()
    }
}
