//! Sends each event that this node announces to the webhooks that subscribe to it.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::{Catalog, Hook, MountName, Topic};
use autoradio_placement::{ClusterView, label::node_label, mounts::visibility::is_listed, reports::ledger::Delivery};
use autoradio_runtime::{backoff::Backoff, connection_limits::LogThrottle};
use autoradio_text::redact;
use tokio::{
    sync::{broadcast::error::RecvError, mpsc},
    time::sleep,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use crate::{
    SharedLedger, TimedEvent,
    context::Context,
    http_client::{HttpClient, Post, PostError, require_success},
    rules::{Event, hook_url},
};

/// The number of events that one lane (a delivery queue of a webhook) holds. Further events are dropped and counted.
const LANE_CAPACITY: usize = 4_096;
/// The number of delivery queues (lanes) per webhook for listener events. Listener events arrive in large numbers, so
/// they get their own queues and do not delay other events.
const LISTENER_LANES: u8 = 4;
/// The maximum number of delivery attempts per event. With the delays of `BACK_OFF`, the attempts last long enough for
/// a receiver to restart.
const ATTEMPTS_MAX: u32 = 4;
/// The timeout of one attempt, from the DNS lookup to the response head.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const BACK_OFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(4));
/// How often the ledger notes deliveries that end as the previous one did. A webhook may get thousands of events a
/// second, and each change of the ledger goes to every node.
const NOTE_INTERVAL_MS: u64 = 60_000;

/// An ordered queue of events for one URL, each with its webhook's id, and the task that posts them.
struct Lane {
    queue: mpsc::Sender<(u64, Arc<TimedEvent>)>,
    _poster: AbortOnDropHandle<()>,
}

/// Distributes events to their lanes until `stop` is cancelled.
pub(crate) async fn dispatch(ctx: &Context, stop: CancellationToken) {
    let client = HttpClient::default();
    let mut events = ctx.reporter.events.subscribe();
    let mut lanes: BTreeMap<(String, u8), Lane> = BTreeMap::new();
    loop {
        let announced = match stop.run_until_cancelled(events.recv()).await {
            None | Some(Err(RecvError::Closed)) => return,
            Some(Err(RecvError::Lagged(missed))) => {
                ctx.metrics.hooks_failed_total.inc_by(if lanes.is_empty() { 0 } else { missed });
                continue;
            }
            Some(Ok(announced)) => announced,
        };
        let catalog = ctx.raft.catalog();
        let is_active = catalog.hooks.is_empty() || !ctx.view.now().settings.trial;
        let hooks = if is_active { catalog.hooks.clone() } else { Arc::default() };
        lanes.retain(|(url, _), lane| !lane.queue.is_closed() && hooks.iter().any(|hook| hook.url == *url));
        for hook in hooks.iter().filter(|hook| subscribes(&catalog, hook, &announced.event)) {
            let lane = lanes.entry((hook.url.clone(), lane_of(&announced.event))).or_insert_with(|| {
                let (queue, waiting) = mpsc::channel(LANE_CAPACITY);
                let poster = ctx.tasks.spawn(post_all(ctx.clone(), client.with_own_lookups(), waiting));
                Lane { queue, _poster: AbortOnDropHandle::new(poster) }
            });
            if lane.queue.try_send((hook.id, announced.clone())).is_err() {
                ctx.metrics.hooks_failed_total.inc();
                note(ctx, hook.id, Some("the receiver is too slow, so events were dropped".into()));
            }
        }
    }
}

/// Chooses an event's lane. All events of one listener use the same lane, so that the disconnect event is never
/// delivered before the connect event.
fn lane_of(event: &Event) -> u8 {
    match event.event {
        Topic::ListenerIn | Topic::ListenerOut => event.id.bytes().fold(0, u8::wrapping_add) % LISTENER_LANES,
        _ => LISTENER_LANES,
    }
}

/// A URL with placeholders for titles usually belongs to a directory, which publishes them.
fn covers(catalog: &Catalog, hook: &Hook, mount: Option<&str>) -> bool {
    match &hook.mount {
        Some(own) => mount == Some(own.as_str()),
        None if hook.event == Topic::Title && hook.is_template => {
            mount.and_then(|name| MountName::parse(name).ok()).is_some_and(|name| is_listed(catalog, &name))
        }
        None => true,
    }
}

fn subscribes(catalog: &Catalog, hook: &Hook, event: &Event) -> bool {
    hook.event == event.event && covers(catalog, hook, event.details.mount.as_deref())
}

async fn post_all(ctx: Context, client: HttpClient, mut waiting: mpsc::Receiver<(u64, Arc<TimedEvent>)>) {
    let throttle = LogThrottle::default();
    while let Some((id, announced)) = waiting.recv().await {
        let find = |catalog: &Catalog| {
            catalog.hooks.iter().find(|hook| hook.id == id && subscribes(catalog, hook, &announced.event)).cloned()
        };
        let Some(hook) = &ctx.raft.with_catalog(find) else { continue };
        let began = Instant::now();
        let result = send_with_retries(&client, hook, &announced).await;
        match &result {
            Ok(()) => ctx.metrics.hook_delivery.observe(began.elapsed()),
            Err(error) => {
                ctx.metrics.hooks_failed_total.inc();
                if throttle.is_due() {
                    // Log only the URL's origin, because its path may be a secret.
                    let origin = redact::origin(&hook.url);
                    tracing::warn!(
                        "cannot deliver an event to the webhook at {origin}: {error}; see radioctl hook list"
                    );
                }
            }
        }
        note(&ctx, id, result.err().map(|error| error.to_string()));
    }
}

/// Records a delivery if it is news. A success on this node does not hide a recent failure on another.
fn note(ctx: &Context, id: u64, error: Option<String>) {
    let is_news = ctx.reporter.ledger.now().hooks.get(&id).is_none_or(|last| {
        let has_changed =
            if last.failures > 0 { error.is_none() && last.node == ctx.raft.node_id() } else { error.is_some() };
        has_changed || ctx.raft.clock().now_ms().abs_diff(last.at_ms) >= NOTE_INTERVAL_MS
    });
    if is_news {
        record(&ctx.raft, &ctx.reporter.ledger, id, error);
    }
}

fn record(raft: &RaftHandle, ledger: &SharedLedger, id: u64, error: Option<String>) {
    ledger.update(|ledger| {
        let delivery = Delivery::after(ledger.hooks.get(&id), raft.node_id(), raft.clock().now_ms(), error);
        ledger.hooks.insert(id, delivery);
    });
}

/// Sends a sample event to a webhook once, and records the outcome in the ledger. A title event has the title that is
/// playing, because a directory publishes it.
pub async fn test_hook(raft: &RaftHandle, view: &ClusterView, ledger: &SharedLedger, hook: &Hook) {
    let mut mounts = view.catalog.origins.keys().chain(view.catalog.mounts.keys());
    let mount = hook.mount.as_ref().or_else(|| mounts.find(|name| covers(&view.catalog, hook, Some(name.as_str()))));
    let mount = mount.filter(|_| !matches!(hook.event, Topic::NodeDown | Topic::NodeUp));
    let playing = || Some(view.log(view.catalog.origins.get(mount?)?.origin.node, mount?)?.title.clone());
    let title = (hook.event == Topic::Title)
        .then(|| playing().filter(|title| !title.is_empty()).unwrap_or_else(|| "autoradio - Test".into()));
    let event = Event::sample(hook.event, node_label(view, view.me), mount.map(ToString::to_string), title);
    let result = send(&HttpClient::default(), hook, &TimedEvent::now(event)).await;
    record(raft, ledger, hook.id, result.err().map(|error| error.to_string()));
}

async fn send_with_retries(client: &HttpClient, hook: &Hook, announced: &TimedEvent) -> Result<(), PostError> {
    let (mut backoff, mut attempts) = (Backoff::new(BACK_OFF.0, BACK_OFF.1), 1);
    loop {
        match send(client, hook, announced).await {
            Err(error) if error.is_retryable() && attempts < ATTEMPTS_MAX => attempts += 1,
            result => return result,
        }
        sleep(backoff.next_delay()).await;
    }
}

async fn send(client: &HttpClient, hook: &Hook, announced: &TimedEvent) -> Result<(), PostError> {
    let (url, body, timeout) = (&hook_url::filled(hook, &announced.event)?, &announced.json(), RESPONSE_TIMEOUT);
    let response = if hook.uses_get {
        client.get(url, timeout).await.map(|answer| answer.head)
    } else {
        client.post(&Post { url, content_type: "application/json", body, authorization: None, timeout }).await
    };
    response.and_then(require_success).map(drop)
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Mount;

    use super::*;

    #[test]
    fn directory_gets_the_titles_of_an_unlisted_mount_only_by_its_name() {
        let mut catalog = Catalog::default();
        for (name, private, hidden) in [("/open", false, false), ("/private", true, false), ("/hidden", false, true)] {
            catalog.mounts.insert(name.parse().unwrap(), Arc::new(Mount { private, hidden, ..Mount::default() }));
        }
        let covered = |is_template, mount: Option<&str>| {
            let (url, mount) = (String::new(), mount.map(|name| name.parse().unwrap()));
            let hook = Hook { id: 1, event: Topic::Title, url, is_template, uses_get: true, mount };
            ["/open", "/private", "/hidden"].map(|name| covers(&catalog, &hook, Some(name)))
        };
        assert_eq!(covered(true, None), [true, false, false]);
        assert_eq!(covered(true, Some("/private")), [false, true, false]);
        assert_eq!(covered(false, None), [true; 3]);
    }
}
