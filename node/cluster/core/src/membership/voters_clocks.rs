//! Derives the cluster time from the other nodes' times and the voters' clocks, and warns if this node's clock differs.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_machine::{NodeId, hex_id};
use autoradio_placement::{
    ClusterView,
    nodes::{
        clocks,
        running_time::{RunningTime, StepBackFilter},
    },
};
use autoradio_proto::peer::{ClockRequest, join_client::JoinClient};
use autoradio_runtime::backoff::Backoff;
use futures_util::future::BoxFuture;
use tokio::{task::JoinSet, time::timeout};
use tokio_util::sync::CancellationToken;

use crate::{
    peer::{PeerUrl, Peers},
    trust::{PeerName, explain, now_ms},
    view::ViewHandle,
};

/// Initial and maximum poll interval. Other nodes report their clocks once a second.
const POLL_INTERVAL: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Minimum and maximum interval between requests for the voters' clocks. The requests are sent only while too few clock
/// readings arrive in load reports.
const REQUEST_INTERVAL: (Duration, Duration) = (Duration::from_secs(4), Duration::from_secs(60));
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

/// Clock samples older than this are ignored.
const SAMPLE_AGE_MAX: Duration = Duration::from_secs(120);

/// Number of consecutive checks that must find the local clock wrong before a warning is logged. A single bad reading
/// may come from a report that was delayed while a machine was suspended.
const WARN_AFTER: u32 = 3;

/// Each node's clock reading in milliseconds, and when it was received.
type ClockSamples = BTreeMap<NodeId, (u64, Instant)>;

/// Keeps the cluster time in the keyring up to date, until `stop`.
pub fn track_cluster_time(peers: Peers, view: ViewHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut samples, mut warning) = (ClockSamples::new(), ClockWarning::default());
        let mut filter = StepBackFilter::default();
        let (mut tick, mut pause) =
            (Backoff::new(POLL_INTERVAL.0, POLL_INTERVAL.1), Backoff::new(REQUEST_INTERVAL.0, REQUEST_INTERVAL.1));
        let mut next_request = Instant::now() + REQUEST_INTERVAL.0;
        loop {
            let picture = view.now();
            if update_cluster_time(&peers, &picture, &samples, &mut filter) {
                (next_request, samples) = (Instant::now() + REQUEST_INTERVAL.0, ClockSamples::new());
                pause.reset();
            } else if Instant::now() >= next_request {
                // Request the clocks directly. Load reports may be failing because certificates have expired, or look
                // expired by this node's clock.
                let Some(answers) = stop.run_until_cancelled(request_clocks(&peers, &picture.voters)).await else {
                    return;
                };
                (next_request, samples) = (Instant::now() + pause.next_delay(), answers);
                continue;
            }
            let complaint = clocks::describe_skew(&picture, picture.me);
            match (warning.should_log(complaint.is_some()), complaint) {
                (true, Some(off)) => tracing::warn!("this machine's clock is {off}; set it: timedatectl set-ntp true"),
                (true, None) => tracing::info!("this machine's clock is correct again"),
                (false, _) => {}
            }
            if !peers.keyring().time().is_settled() {
                tick.reset();
            }
            if stop.run_until_cancelled(tokio::time::sleep(tick.next_delay())).await.is_none() {
                return;
            }
        }
    })
}

/// Updates the cluster time. Returns false if the clocks of a majority of voters are not known.
fn update_cluster_time(peers: &Peers, view: &ClusterView, samples: &ClockSamples, filter: &mut StepBackFilter) -> bool {
    let shown = |id: &NodeId| {
        if *id == view.me {
            return Some(now_ms());
        }
        let age_ms = |at: &Instant| u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let samples = samples.get(id).filter(|(_, at)| at.elapsed() < SAMPLE_AGE_MAX);
        clocks::reading_ms(view, *id).or_else(|| samples.map(|(clock_ms, at)| clock_ms.saturating_add(age_ms(at))))
    };
    let all: Vec<u64> = view.voters.iter().filter_map(shown).collect();
    let is_known = !view.voters.is_empty() && all.len() > view.voters.len() / 2;
    let others = view.catalog.members.keys().filter(|id| **id != view.me).filter_map(|id| RunningTime::of(view, *id));
    let time = peers.keyring().time();
    let (current, own_ms) = (time.running(), now_ms());
    let next = filter.apply(current, current.follow(own_ms, others).vote(&all, view.voters.len()), own_ms);
    time.set(next, is_known.then(|| clocks::agreed_ms(&all, view.voters.len()).is_some()));
    is_known
}

/// Requests the current time from each voter. Expired TLS certificates are accepted for these requests.
async fn request_clocks(peers: &Peers, voters: &[NodeId]) -> ClockSamples {
    let mut requests = JoinSet::new();
    for (node, url) in peers.urls().into_iter().filter(|(node, _)| voters.contains(node)) {
        let peers = peers.clone();
        requests.spawn(async move {
            let limit = peers.request_timeout(node, RESPONSE_TIMEOUT);
            let answer = timeout(limit, request_clock(&peers, node, &url)).await;
            match answer.unwrap_or_else(|_| Err(format!("no response within {limit:.1?}"))) {
                Ok(clock_ms) => Some((node, (clock_ms, Instant::now()))),
                Err(reason) => {
                    tracing::debug!(node = hex_id(node), reason, "cannot read the node's clock");
                    None
                }
            }
        });
    }
    requests.join_all().await.into_iter().flatten().collect()
}

async fn request_clock(peers: &Peers, node: NodeId, url: &str) -> Result<u64, String> {
    let url: PeerUrl = url.parse()?;
    let expected = PeerName { node_id: node, ..peers.keyring().name() };
    let config = peers.keyring().clock_config(expected).ok_or("this cluster does not use TLS")?;
    let stream = url.connect_tls(config).await.map_err(|error| explain(&error))?;
    let channel = url.channel_over(stream).await.map_err(|error| error.to_string())?;
    let reply = JoinClient::new(channel).clock(ClockRequest {}).await.map_err(|status| status.to_string())?;
    Ok(reply.into_inner().clock_ms)
}

/// Tracks whether the wrong-clock warning has been logged.
#[derive(Debug, Default)]
struct ClockWarning {
    wrong: u32,
    logged: bool,
}

impl ClockWarning {
    /// Records a reading. Returns whether the warning, or the recovery from it, should be logged now.
    fn should_log(&mut self, is_wrong: bool) -> bool {
        self.wrong = if is_wrong { self.wrong.saturating_add(1) } else { 0 };
        let should_log = if is_wrong { !self.logged && self.wrong >= WARN_AFTER } else { self.logged };
        self.logged ^= should_log;
        should_log
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_clock_is_logged_once_and_one_late_report_is_ignored() {
        let mut warning = ClockWarning::default();
        let logs = [true, false, true, true, true, true, false, false].map(|is_wrong| warning.should_log(is_wrong));
        assert_eq!(logs, [false, false, false, false, true, false, true, false]);
    }
}
