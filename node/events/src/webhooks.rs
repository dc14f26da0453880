//! Hooks: each event that this node announces is posted to the URLs that want it.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::Topic;
use autoradio_runtime::{backoff::Backoff, connection_limits::Seldom};
use autoradio_sources::relay::Client;
use autoradio_text::redact;
use tokio::{
    sync::{broadcast::error::RecvError, mpsc},
    time::sleep,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use url::Url;

use crate::{Announced, context::Context, rules::Event};

/// Events that wait in one lane; later ones are dropped and counted.
const WAITING_MAX: usize = 4_096;
/// Listeners come by the hundred: their events go in several lanes, and hold up no others.
const LISTENER_LANES: u8 = 4;
/// Tries of one event, and the first and longest wait between them: enough for a receiver that is being restarted.
const TRIES: u32 = 4;
const BACK_OFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(4));

/// Events on their way to one URL, in order.
struct Lane {
    queue: mpsc::Sender<Arc<Announced>>,
    _poster: AbortOnDropHandle<()>,
}

/// Hands events to their lanes until `stop`.
pub(crate) async fn keep(ctx: &Context, stop: CancellationToken) {
    // Only owners add hooks, and most receivers are on private addresses.
    let client = Client::new(|_, _| Ok(()));
    let mut events = ctx.reporter.events.follow();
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
                let (queue, waiting) = mpsc::channel(WAITING_MAX);
                let poster = ctx.tasks.spawn(post_all(ctx.clone(), client.clone(), hook.url.clone(), waiting));
                Lane { queue, _poster: AbortOnDropHandle::new(poster) }
            });
            if lane.queue.try_send(announced.clone()).is_err() {
                ctx.metrics.hooks_failed_total.inc();
            }
        }
    }
}

/// One listener's events share a lane, so that none goes before it came.
fn lane_of(event: &Event) -> u8 {
    match event.event {
        Topic::ListenerIn | Topic::ListenerOut => event.id.bytes().fold(0, u8::wrapping_add) % LISTENER_LANES,
        _ => LISTENER_LANES,
    }
}

async fn post_all(ctx: Context, client: Client, url: String, mut waiting: mpsc::Receiver<Arc<Announced>>) {
    let told = Seldom::default();
    while let Some(announced) = waiting.recv().await {
        if !ctx.raft.catalog().hooks.iter().any(|hook| hook.url == url && hook.event == announced.event.event) {
            continue;
        }
        let began = Instant::now();
        match post(&client, &url, &announced.json()).await {
            Ok(()) => ctx.metrics.hook_delivery.observe(began.elapsed()),
            Err(why) => {
                ctx.metrics.hooks_failed_total.inc();
                if told.is_due() {
                    tracing::warn!("an event was not delivered to a hook: {why}; see radioctl hook list");
                }
            }
        }
    }
}

async fn post(client: &Client, url: &str, body: &str) -> Result<(), String> {
    let url = Url::parse(url).map_err(|error| error.to_string())?;
    let (mut backoff, mut tries) = (Backoff::new(BACK_OFF.0, BACK_OFF.1), 1);
    loop {
        let (why, may_pass) = match client.post_json(&url, body).await {
            Ok(200..300) => return Ok(()),
            Ok(status) => (format!("it answers {status}"), matches!(status, 408 | 429 | 500..)),
            Err(why) => (why, true),
        };
        if !may_pass || tries == TRIES {
            // Its path may be a secret.
            return Err(format!("{}: {why}", redact::origin(url.as_str())));
        }
        tries += 1;
        sleep(backoff.step()).await;
    }
}
