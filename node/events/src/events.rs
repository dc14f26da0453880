//! The events that this node announces, for all who follow them. Nobody waits for who is slow.

use std::sync::Arc;

use autoradio_watched::News;
use jiff::Timestamp;
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;

use crate::{
    context::Context,
    rules::{Announcer, Event},
};

/// How far a follower may be behind: some thousand listeners come at once when another node dies.
const BEHIND_MAX: usize = 4_096;

/// An event with its time.
#[derive(Debug)]
pub struct Announced {
    /// What happened.
    pub event: Event,
    at: Timestamp,
}

impl Announced {
    /// What hooks are sent.
    #[must_use]
    pub fn json(&self) -> String {
        let mut object = serde_json::to_value(&self.event).expect("it is plain data");
        object["time"] = format!("{:.3}", self.at).into();
        object.to_string()
    }
}

/// The events that this node announces.
#[derive(Debug)]
pub struct Events(broadcast::Sender<Arc<Announced>>);

impl Default for Events {
    fn default() -> Self {
        Self(broadcast::Sender::new(BEHIND_MAX))
    }
}

impl Events {
    /// Those from now on.
    #[must_use]
    pub fn follow(&self) -> broadcast::Receiver<Arc<Announced>> {
        self.0.subscribe()
    }

    pub(super) fn announce(&self, event: Event) {
        // It fails where nobody follows.
        drop(self.0.send(Arc::new(Announced { event, at: Timestamp::now() })));
    }
}

/// Announces what is this node's to announce of sources, titles and nodes, until `stop`.
pub(crate) async fn announce(ctx: &Context, stop: CancellationToken) {
    let (mut views, mut announcer) = (ctx.view.watch(), Announcer::default());
    loop {
        for event in announcer.look(&views.latest(), ctx.raft.now_ms()) {
            ctx.reporter.events.announce(event);
        }
        if !matches!(stop.run_until_cancelled(views.changed()).await, Some(Ok(()))) {
            return;
        }
    }
}
