//! Chooses the node that sends an alert's messages. This needs no majority.

use autoradio_machine::{Alert, Channel, NodeId};
use autoradio_placement::{
    ClusterView, Load,
    nodes::{eligibility::is_alive, reach::is_up},
    reports::ledger::Delivery,
};

/// How long a node must have been the sender before it sends. Within this time, the previous sender notices the change,
/// and its last message shows in its load report.
const SETTLE_MS: u64 = 2_500;
/// The first and the longest pause after a failure. Mail servers lock accounts that log in wrongly too often.
const RETRY_MS: (u64, u64) = (1_000, 300_000);

/// The sender is the node that has run longest, because it has timed the conditions longest, and a restart never takes
/// the task from a running node. After a failure the next node tries, and keeps the task if it succeeds.
fn sender(view: &ClusterView, last: Option<&Delivery>) -> Option<NodeId> {
    // A node that only other nodes reach counts too, or both ends of a broken link would send.
    let is_running = |id: NodeId| view.catalog.members.contains_key(&id) && is_up(view, id);
    let mut nodes: Vec<(NodeId, &Load)> =
        view.loads.iter().filter(|(id, _)| is_running(**id)).map(|(id, report)| (*id, &*report.load)).collect();
    if nodes.iter().any(|(_, load)| load.ready) {
        nodes.retain(|(_, load)| load.ready);
    }
    nodes.sort_by_key(|(id, load)| (load.started_ms, *id));
    let previous = last.and_then(|last| Some((last, nodes.iter().position(|(id, _)| *id == last.node)?)));
    let at = match previous {
        Some((last, at)) if last.failures > 0 => (at + 1) % nodes.len(),
        Some((last, at)) if nodes[at].1.started_ms <= Some(last.at_ms) => at,
        _ => 0,
    };
    nodes.get(at).map(|(id, _)| *id)
}

/// This node's claim to send one alert's messages.
#[derive(Clone, Debug, Default)]
pub(super) struct Turn {
    /// How long this node has been the sender.
    sender_ms: Option<u64>,
    /// The time of the last delivery, and how long this node has known of it.
    last: (Option<u64>, u64),
}

impl Turn {
    /// Returns whether this node may send now.
    pub(super) fn advance(
        &mut self,
        view: &ClusterView,
        alert: &Alert,
        last: Option<&Delivery>,
        elapsed_ms: u64,
    ) -> bool {
        let is_sender = sender(view, last) == Some(view.me);
        self.sender_ms = is_sender.then(|| self.sender_ms.map_or(0, |sender_ms| sender_ms + elapsed_ms));
        let at_ms = last.map(|last| last.at_ms);
        self.last = (at_ms, if self.last.0 == at_ms { self.last.1 + elapsed_ms } else { 0 });
        let mut others = view.loads.iter().filter(|(id, _)| **id != view.me && is_alive(view, **id));
        self.sender_ms >= Some(SETTLE_MS)
            && self.last.1 >= last.map_or(0, |last| pause_ms(alert, last))
            && !others.any(|(_, report)| report.load.sending_alerts.contains(&alert.id))
    }
}

fn pause_ms(alert: &Alert, last: &Delivery) -> u64 {
    let longest_ms = if alert.channel == Channel::Heartbeat { super::every_ms(alert) } else { RETRY_MS.1 };
    let Some(doublings) = last.failures.checked_sub(1) else { return 0 };
    let own_ms = RETRY_MS.0.saturating_mul(2_u64.saturating_pow(doublings));
    own_ms.max(last.retry_after_ms.unwrap_or(0)).min(longest_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn receiver_can_lengthen_a_pause_up_to_the_longest() {
        let pause = |failures, retry_after_ms| {
            pause_ms(&Alert::default(), &Delivery { failures, retry_after_ms, ..Delivery::default() })
        };
        assert_eq!(
            [pause(0, None), pause(3, None), pause(3, Some(10)), pause(1, Some(30_000))],
            [0, 4_000, 4_000, 30_000]
        );
        assert_eq!(pause(1, Some(u64::MAX)), 300_000);
    }
}
