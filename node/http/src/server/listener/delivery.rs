//! The state that all listener tasks and fan-out loops share.

use std::sync::{Arc, Mutex, MutexGuard};

use super::{fanout::Fanout, reconnects::Reconnects};
use crate::context::Context;

/// The shared state for writing to listeners. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Delivery(Arc<Inner>);

struct Inner {
    context: Context,
    fanout: Fanout,
    reconnects: Mutex<Reconnects>,
}

impl Delivery {
    /// Starts the fan-out loops. They run until the node stops.
    pub(crate) fn start(context: &Context) -> Self {
        let inner = Inner { context: context.clone(), fanout: Fanout::default(), reconnects: Mutex::default() };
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

    /// Recently disconnected players that will reconnect with a decoder for the old format.
    pub(crate) fn reconnects(&self) -> MutexGuard<'_, Reconnects> {
        self.0.reconnects.lock().expect("no thread panics while it holds this lock")
    }
}
