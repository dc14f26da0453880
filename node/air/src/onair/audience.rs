//! This node's listeners one by one, for panels that list, disconnect and move them.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    ops::Bound::{Excluded, Included},
    sync::Arc,
};

use autoradio_cluster::trust::now_ms;
use autoradio_machine::MountName;
use autoradio_proto::peer::{ListenerInfo, ListenersReply, listeners_request::Action};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tracing_mutex::stdsync::Mutex;

/// Listeners in one answer: under a megabyte, and nobody waits long for the list meanwhile.
pub(crate) const PAGE: usize = 1_000;
/// What is kept of a `User-Agent`; those of browsers are some 130 long.
pub(crate) const AGENT_CHARS_MAX: usize = 200;
/// Ids are random, so that nodes need not agree on them, and no larger than JavaScript's whole numbers.
const ID_BITS: u32 = 52;
const UNPOISONED: &str = "nothing panics while it holds the list";

/// One listener's connection.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Session {
    id: u64,
    pub(crate) ip: IpAddr,
    user_agent: String,
    since_ms: u64,
}

impl Session {
    /// One that begins now.
    pub(crate) fn new(ip: IpAddr, user_agent: &str) -> Self {
        let user_agent = user_agent.chars().take(AGENT_CHARS_MAX).collect();
        Self { id: fastrand::u64(1..1 << ID_BITS), ip: ip.to_canonical(), user_agent, since_ms: now_ms() }
    }

    fn info(&self) -> ListenerInfo {
        let connected_s = now_ms().saturating_sub(self.since_ms) / 1_000;
        ListenerInfo { id: self.id, ip: self.ip.to_string(), user_agent: self.user_agent.clone(), connected_s }
    }
}

/// What an operator wants of a listener.
#[derive(Clone, Debug)]
pub(crate) enum Order {
    Disconnect,
    MoveTo(MountName),
}

type Key = (MountName, u64);

#[derive(Debug)]
struct Entry {
    session: Arc<Session>,
    /// Until it was given one.
    order: Option<oneshot::Sender<Order>>,
}

/// This node's listeners. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct Audience(Arc<Mutex<BTreeMap<Key, Entry>>>);

/// Takes a listener off the list when dropped.
struct Listed<'a>(&'a Audience, Key);

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        let _entry = self.0.0.lock().expect(UNPOISONED).remove(&self.1);
    }
}

impl Audience {
    /// Waits for an order to a listener, which is on the list meanwhile.
    pub(crate) async fn attend(&self, mount: &MountName, session: Arc<Session>) -> Order {
        let ((order, ordered), listed) = (oneshot::channel(), Listed(self, (mount.clone(), session.id)));
        self.0.lock().expect(UNPOISONED).insert(listed.1.clone(), Entry { session, order: Some(order) });
        ordered.await.unwrap_or(Order::Disconnect)
    }

    /// Does what a panel asked of any node.
    ///
    /// # Errors
    /// What is wrong with the name of the mount to move to.
    pub(crate) fn answer(&self, mount: &MountName, action: Action) -> Result<ListenersReply, String> {
        let key = |id| (mount.clone(), id);
        let (first, last, order) = match action {
            Action::ListAfter(after) => {
                let range = (Excluded(key(after)), Included(key(u64::MAX)));
                let listeners: Vec<_> =
                    self.0.lock().expect(UNPOISONED).range(range).take(PAGE).map(|(_, it)| it.session.info()).collect();
                return Ok(ListenersReply { more: listeners.len() == PAGE, listeners, affected: 0 });
            }
            Action::Fetched(_) | Action::Counts(_) => return Ok(ListenersReply::default()),
            Action::Kill(id) => (id, id, Order::Disconnect),
            Action::MoveTo(other) => (0, u64::MAX, Order::MoveTo(MountName::parse(&other)?)),
        };
        let range = key(first)..=key(last);
        let found: Vec<_> =
            self.0.lock().expect(UNPOISONED).range_mut(range).filter_map(|(_, it)| it.order.take()).collect();
        let affected = found.into_iter().map(|to| u32::from(to.send(order.clone()).is_ok())).sum();
        Ok(ListenersReply { affected, ..ListenersReply::default() })
    }
}
