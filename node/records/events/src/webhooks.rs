//! Posts each event that this node announces to the webhooks that subscribe to it.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::Topic;
use autoradio_runtime::{backoff::Backoff, connection_limits::LogThrottle};
use autoradio_text::redact;
use tokio::{
    sync::{broadcast::error::RecvError, mpsc},
    time::sleep,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use url::Url;

use crate::{
    TimedEvent,
    context::Context,
    http_client::{HttpClient, Post, PostError, require_success},
    rules::Event,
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

/// An ordered queue of events for one URL, and the task that posts them.
struct Lane {
    queue: mpsc::Sender<Arc<TimedEvent>>,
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
        let hooks = ctx.raft.catalog().hooks;
        lanes.retain(|(url, _), lane| !lane.queue.is_closed() && hooks.iter().any(|hook| hook.url == *url));
        for hook in hooks.iter().filter(|hook| hook.event == announced.event.event) {
            let lane = lanes.entry((hook.url.clone(), lane_of(&announced.event))).or_insert_with(|| {
                let (queue, waiting) = mpsc::channel(LANE_CAPACITY);
                let poster =
                    ctx.tasks.spawn(post_all(ctx.clone(), client.with_own_lookups(), hook.url.clone(), waiting));
                Lane { queue, _poster: AbortOnDropHandle::new(poster) }
            });
            if lane.queue.try_send(announced.clone()).is_err() {
                ctx.metrics.hooks_failed_total.inc();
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

async fn post_all(ctx: Context, client: HttpClient, url: String, mut waiting: mpsc::Receiver<Arc<TimedEvent>>) {
    let throttle = LogThrottle::default();
    while let Some(announced) = waiting.recv().await {
        if !ctx.raft.catalog().hooks.iter().any(|hook| hook.url == url && hook.event == announced.event.event) {
            continue;
        }
        let began = Instant::now();
        match post(&client, &url, &announced.json()).await {
            Ok(()) => ctx.metrics.hook_delivery.observe(began.elapsed()),
            Err(error) => {
                ctx.metrics.hooks_failed_total.inc();
                if throttle.is_due() {
                    // Log only the URL's origin, because its path may be a secret.
                    let origin = redact::origin(&url);
                    tracing::warn!(
                        "cannot deliver an event to the webhook at {origin}: {error}; see radioctl hook list"
                    );
                }
            }
        }
    }
}

async fn post(client: &HttpClient, url: &str, body: &str) -> Result<(), PostError> {
    let url = Url::parse(url)?;
    let post =
        Post { url: &url, content_type: "application/json", body, authorization: None, timeout: RESPONSE_TIMEOUT };
    let (mut backoff, mut attempts) = (Backoff::new(BACK_OFF.0, BACK_OFF.1), 1);
    loop {
        match client.post(&post).await.and_then(require_success) {
            Err(error) if error.is_retryable() && attempts < ATTEMPTS_MAX => attempts += 1,
            result => return result.map(drop),
        }
        sleep(backoff.next_delay()).await;
    }
}
