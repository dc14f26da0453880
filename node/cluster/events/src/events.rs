//! Broadcasts this node's events to subscribers. A slow subscriber misses events and never blocks the sender.

use std::sync::Arc;

use autoradio_runtime::watched::WatchReceiverExt;
use jiff::Timestamp;
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;

use crate::{
    context::Context,
    rules::{Announcer, Event},
};

/// How many events a subscriber may fall behind before it misses events. The limit is high because thousands of
/// listeners connect at once when another node dies.
const LAG_MAX: usize = 4_096;

/// An event and the time at which it was announced.
#[derive(Debug)]
pub struct TimedEvent {
    /// The event.
    pub event: Event,
    at: Timestamp,
}

impl TimedEvent {
    pub(crate) fn now(event: Event) -> Self {
        Self { event, at: Timestamp::now() }
    }

    /// The JSON body that webhooks receive.
    #[must_use]
    pub fn json(&self) -> String {
        let mut object = serde_json::to_value(&self.event).expect("an event always serializes");
        object["time"] = format!("{:.3}", self.at).into();
        object.to_string()
    }
}

/// The broadcast channel for this node's events.
#[derive(Debug)]
pub struct Events(broadcast::Sender<Arc<TimedEvent>>);

impl Default for Events {
    fn default() -> Self {
        Self(broadcast::Sender::new(LAG_MAX))
    }
}

impl Events {
    /// Subscribes to all future events.
    #[must_use]
    pub fn subscribe(&self) -> broadcast::Receiver<Arc<TimedEvent>> {
        self.0.subscribe()
    }

    pub(super) fn announce(&self, event: Event) {
        // Ignore the result: sending fails only if there is no subscriber.
        drop(self.0.send(Arc::new(TimedEvent::now(event))));
    }
}

/// Announces the source, title and node events that this node is responsible for, until `stop` is cancelled.
pub(crate) async fn announce(ctx: &Context, stop: CancellationToken) {
    let (mut views, mut announcer) = (ctx.view.watch(), Announcer::default());
    loop {
        for event in announcer.poll(&views.latest(), ctx.raft.now_ms()) {
            ctx.reporter.events.announce(event);
        }
        if !matches!(stop.run_until_cancelled(views.changed()).await, Some(Ok(()))) {
            return;
        }
    }
}
