//! Keeps it known what most voters' clocks show, and says so where this node's is another.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use autoradio_machine::{NodeId, hex_id};
use autoradio_policy::{ClusterView, clocks};
use autoradio_process::backoff::Backoff;
use autoradio_proto::peer::{ClockRequest, join_client::JoinClient};
use futures_util::future::BoxFuture;
use tokio::{task::JoinSet, time::timeout};
use tokio_util::sync::CancellationToken;

use crate::{
    peer::{PeerUrl, Peers},
    trust::{PeerName, explain, now_ms},
    view::ViewHandle,
};

/// How often it is looked, from soon after the start on: the others say what their clocks show once a second.
const TICK: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(1));

/// First and longest wait before those are asked who say nothing by themselves, and how long one is given to answer.
const ASK_EVERY: (Duration, Duration) = (Duration::from_secs(4), Duration::from_secs(60));
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// What somebody was asked longer ago says nothing of his clock now.
const ASKED_MAX: Duration = Duration::from_secs(120);

/// A clock that is wrong so many times in a row is told of: once may be a report that was held up while a machine slept.
const TOLD_AFTER: u32 = 3;

/// What clocks showed when their nodes were asked.
type Asked = BTreeMap<NodeId, (u64, Instant)>;

/// Keeps what most voters' clocks show in the keyring's clock, until `stop`.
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
                // Their certificates may have ended, by this clock or by all, so that no other call gets through.
                let Some(answers) = stop.run_until_cancelled(ask_all(&peers, &picture.voters)).await else { return };
                (ask_at, asked) = (Instant::now() + pause.step(), answers);
                continue;
            }
            let complaint = clocks::complaint(&picture, picture.me);
            match (told.is_news(complaint.is_some()), complaint) {
                (true, Some(off)) => tracing::warn!("this machine's clock is {off}; set it: timedatectl set-ntp true"),
                (true, None) => tracing::info!("this machine's clock is right again"),
                (false, _) => {}
            }
            if stop.run_until_cancelled(tokio::time::sleep(tick.step())).await.is_none() {
                return;
            }
        }
    })
}

/// Takes in what the clocks of most voters show; false where too few are known.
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
    // What was known goes on while a majority is out of reach.
    let is_known = !view.voters.is_empty() && all.len() > view.voters.len() / 2;
    if is_known {
        peers.keyring().time().settle(clocks::agreed_ms(&all, view.voters.len()));
    }
    is_known
}

/// Asks voters what their clocks show, whether or not their certificates have ended.
async fn ask_all(peers: &Peers, voters: &[NodeId]) -> Asked {
    let mut asking = JoinSet::new();
    for (node, url) in peers.urls().into_iter().filter(|(node, _)| voters.contains(node)) {
        let peers = peers.clone();
        asking.spawn(async move {
            let limit = peers.request_timeout(node, ANSWER_TIMEOUT);
            let answer = timeout(limit, ask(&peers, node, &url)).await;
            match answer.unwrap_or_else(|_| Err(format!("no answer in {limit:.1?}"))) {
                Ok(clock_ms) => Some((node, (clock_ms, Instant::now()))),
                Err(reason) => {
                    tracing::debug!(node = hex_id(node), reason, "it does not say what its clock shows");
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
    let config = peers.keyring().clock_config(meant).ok_or("this cluster is without TLS")?;
    let stream = url.connect_tls(config).await.map_err(|error| explain(&error))?;
    let channel = url.over(stream).await.map_err(|error| error.to_string())?;
    let reply = JoinClient::new(channel).clock(ClockRequest {}).await.map_err(|status| status.to_string())?;
    Ok(reply.into_inner().clock_ms)
}

/// Whether it was said that this node's clock is wrong.
#[derive(Debug, Default)]
struct Told {
    wrong: u32,
    told: bool,
}

impl Told {
    /// Takes in whether it is wrong now; whether that is to be said.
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
