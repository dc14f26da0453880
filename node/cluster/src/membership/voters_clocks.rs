//! Derives the cluster time from the clocks of a majority of voters, and warns if this node's clock differs.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_machine::{NodeId, hex_id};
use autoradio_placement::{ClusterView, clocks};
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
const TICK: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// Minimum and maximum interval between direct clock requests, which are sent while too few voters report.
const ASK_EVERY: (Duration, Duration) = (Duration::from_secs(4), Duration::from_secs(60));
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// Older clock samples are ignored.
const ASKED_MAX: Duration = Duration::from_secs(120);

/// Consecutive wrong readings before a warning. A single one may come from a report that was delayed while a machine
/// was suspended.
const TOLD_AFTER: u32 = 3;

/// Each node's clock reading in milliseconds, and when it was received.
type Asked = BTreeMap<NodeId, (u64, Instant)>;

/// Keeps the cluster time in the keyring up to date, until `stop`.
pub fn keep_clock(peers: Peers, view: ViewHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut asked, mut told) = (Asked::new(), Told::default());
        let (mut tick, mut pause) = (Backoff::new(TICK.0, TICK.1), Backoff::new(ASK_EVERY.0, ASK_EVERY.1));
        let mut ask_at = Instant::now() + ASK_EVERY.0;
        loop {
            let picture = view.now();
            if settle(&peers, &picture, &asked) {
                (ask_at, asked) = (Instant::now() + ASK_EVERY.0, Asked::new());
                pause.reset();
            } else if Instant::now() >= ask_at {
                // Other RPCs may be failing because certificates have expired, or look expired by this node's clock.
                let Some(answers) = stop.run_until_cancelled(ask_all(&peers, &picture.voters)).await else { return };
                (ask_at, asked) = (Instant::now() + pause.step(), answers);
                continue;
            }
            let complaint = clocks::complaint(&picture, picture.me);
            match (told.is_news(complaint.is_some()), complaint) {
                (true, Some(off)) => tracing::warn!("this machine's clock is {off}; set it: timedatectl set-ntp true"),
                (true, None) => tracing::info!("this machine's clock is correct again"),
                (false, _) => {}
            }
            if stop.run_until_cancelled(tokio::time::sleep(tick.step())).await.is_none() {
                return;
            }
        }
    })
}

/// Updates the cluster time. Returns false if the clocks of a majority of voters are not known.
fn settle(peers: &Peers, view: &ClusterView, asked: &Asked) -> bool {
    let shown = |id: &NodeId| {
        if *id == view.me {
            return Some(now_ms());
        }
        let age_ms = |at: &Instant| u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX);
        let asked = asked.get(id).filter(|(_, at)| at.elapsed() < ASKED_MAX);
        clocks::shown_ms(view, *id).or_else(|| asked.map(|(clock_ms, at)| clock_ms.saturating_add(age_ms(at))))
    };
    let all: Vec<u64> = view.voters.iter().filter_map(shown).collect();
    // While no majority is reachable, the last known cluster time keeps running.
    let is_known = !view.voters.is_empty() && all.len() > view.voters.len() / 2;
    if is_known {
        peers.keyring().time().settle(clocks::agreed_ms(&all, view.voters.len()));
    }
    is_known
}

/// Requests each voter's clock, accepting expired certificates.
async fn ask_all(peers: &Peers, voters: &[NodeId]) -> Asked {
    let mut asking = JoinSet::new();
    for (node, url) in peers.urls().into_iter().filter(|(node, _)| voters.contains(node)) {
        let peers = peers.clone();
        asking.spawn(async move {
            let limit = peers.request_timeout(node, ANSWER_TIMEOUT);
            let answer = timeout(limit, ask(&peers, node, &url)).await;
            match answer.unwrap_or_else(|_| Err(format!("no response within {limit:.1?}"))) {
                Ok(clock_ms) => Some((node, (clock_ms, Instant::now()))),
                Err(reason) => {
                    tracing::debug!(node = hex_id(node), reason, "cannot read the node's clock");
                    None
                }
            }
        });
    }
    asking.join_all().await.into_iter().flatten().collect()
}

async fn ask(peers: &Peers, node: NodeId, url: &str) -> Result<u64, String> {
    let url: PeerUrl = url.parse()?;
    let meant = PeerName { node_id: node, ..peers.keyring().name() };
    let config = peers.keyring().clock_config(meant).ok_or("this cluster does not use TLS")?;
    let stream = url.connect_tls(config).await.map_err(|error| explain(&error))?;
    let channel = url.over(stream).await.map_err(|error| error.to_string())?;
    let reply = JoinClient::new(channel).clock(ClockRequest {}).await.map_err(|status| status.to_string())?;
    Ok(reply.into_inner().clock_ms)
}

/// Tracks whether the wrong-clock warning has been logged.
#[derive(Debug, Default)]
struct Told {
    wrong: u32,
    told: bool,
}

impl Told {
    /// Records a reading. Returns whether the warning, or the recovery from it, should be logged now.
    fn is_news(&mut self, is_wrong: bool) -> bool {
        self.wrong = if is_wrong { self.wrong.saturating_add(1) } else { 0 };
        let is_news = if is_wrong { !self.told && self.wrong >= TOLD_AFTER } else { self.told };
        self.told ^= is_news;
        is_news
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_clock_is_told_of_once_and_a_late_report_is_none() {
        let mut told = Told::default();
        let said = [true, false, true, true, true, true, false, false].map(|is_wrong| told.is_news(is_wrong));
        assert_eq!(said, [false, false, false, false, true, false, true, false]);
    }
}

//~ TICK>POLL_INTERVAL ASK_EVERY>REQUEST_INTERVAL ANSWER_TIMEOUT>RESPONSE_TIMEOUT ASKED_MAX>SAMPLE_AGE_MAX TOLD_AFTER>WARN_AFTER Asked>ClockSamples asked>samples keep_clock>track_cluster_time Told>ClockWarning told#0>warning told#2>logged told#6>warning is_news>should_log settle>update_cluster_time ask_all>request_clocks ask>request_clock ask_at>next_request asking>requests meant>expected said>logs a_wrong_clock_is_told_of_once_and_a_late_report_is_none>wrong_clock_is_logged_once_and_one_late_report_is_ignored
