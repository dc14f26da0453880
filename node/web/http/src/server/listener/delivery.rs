//! The state that all listener tasks and fan-out loops share.

use std::sync::{Arc, Mutex, MutexGuard};

use autoradio_machine::MountName;
use autoradio_stream::logs::Session;
use tokio::time::Instant;

use super::{fanout::Fanout, newcomers::Departures, reconnects::Reconnects};
use crate::context::Context;

/// The shared state for writing to listeners. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Delivery(Arc<Inner>);

struct Inner {
    context: Context,
    fanout: Fanout,
    reconnects: Mutex<Reconnects>,
    departures: Mutex<Departures>,
}

/// Guard for a listener of a mount with an intro. Dropping it records that the listener has left.
pub(super) struct DepartureGuard {
    delivery: Delivery,
    mount: MountName,
    session: Arc<Session>,
    since: Instant,
}

impl DepartureGuard {
    pub(super) fn new(delivery: &Delivery, mount: &MountName, session: &Arc<Session>) -> Box<Self> {
        let (delivery, mount, session) = (delivery.clone(), mount.clone(), session.clone());
        Box::new(Self { delivery, mount, session, since: Instant::now() })
    }
}

impl Drop for DepartureGuard {
    fn drop(&mut self) {
        let listener = (&self.mount, self.session.ip, &*self.session.user_agent);
        self.delivery.departures().record(listener, self.since.elapsed(), Instant::now());
    }
}

impl Delivery {
    /// Starts the fan-out loops. They run until the node stops.
    pub(crate) fn start(context: &Context) -> Self {
        let inner = Inner {
            context: context.clone(),
            fanout: Fanout::default(),
            reconnects: Mutex::default(),
            departures: Mutex::default(),
        };
        let delivery = Self(Arc::new(inner));
        delivery.fanout().start(&delivery);
        delivery
    }

    pub(super) fn context(&self) -> &Context {
        &self.0.context
    }

    pub(super) fn fanout(&self) -> &Fanout {
        &self.0.fanout
    }

    /// The listeners who recently left a mount that has an intro.
    pub(crate) fn departures(&self) -> MutexGuard<'_, Departures> {
        self.0.departures.lock().expect("no thread panics while it holds this lock")
    }

    /// Recently disconnected players that will reconnect with a decoder for the old format.
    pub(crate) fn reconnects(&self) -> MutexGuard<'_, Reconnects> {
        self.0.reconnects.lock().expect("no thread panics while it holds this lock")
    }
}
