//! The registry of this node's listeners, which lets hosting panels list, disconnect and move them.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    ops::Bound::{Excluded, Included},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use autoradio_cluster::trust::now_ms;
use autoradio_icy::head::first_chars;
use autoradio_machine::MountName;
use autoradio_proto::peer::{ListenerInfo, ListenersReply, listeners_request::Action};
use serde::{Deserialize, Serialize};
use tokio::sync::{oneshot, watch};
use tracing_mutex::stdsync::Mutex;

/// Listeners per response. A page stays under a megabyte, and holds the registry's lock only briefly.
pub const PAGE: usize = 1_000;
/// A longer `User-Agent` is truncated. Browsers send about 130 characters.
pub const AGENT_CHARS_MAX: usize = 200;
/// Ids are random, so that nodes need not coordinate them. 52 bits fit a JavaScript number exactly.
const ID_BITS: u32 = 52;
const UNPOISONED: &str = "the listener registry lock is not poisoned";

/// One listener's connection.
#[derive(Debug, Serialize, Deserialize)]
pub struct Session {
    id: u64,
    /// The listener's IP address.
    pub ip: IpAddr,
    /// The listener's `User-Agent`, truncated to [`AGENT_CHARS_MAX`] characters.
    pub user_agent: Arc<str>,
    since_ms: u64,
}

impl Session {
    /// Starts a session now, with a random id. A `user_agent` that is passed as an `Arc` is shared rather than copied.
    pub fn new(ip: IpAddr, user_agent: impl Into<Arc<str>>) -> Self {
        let mut user_agent = user_agent.into();
        let kept = first_chars(&user_agent, AGENT_CHARS_MAX);
        if kept.len() < user_agent.len() {
            user_agent = kept.into();
        }
        Self { id: fastrand::u64(1..1 << ID_BITS), ip: ip.to_canonical(), user_agent, since_ms: now_ms() }
    }

    fn info(&self) -> ListenerInfo {
        let connected_s = now_ms().saturating_sub(self.since_ms) / 1_000;
        ListenerInfo { id: self.id, ip: self.ip.to_string(), user_agent: self.user_agent.to_string(), connected_s }
    }
}

/// An operator's command for a listener.
#[derive(Clone, Debug)]
pub enum Order {
    /// Close the listener's connection.
    Disconnect,
    /// Switch the listener to this mount.
    MoveTo(MountName),
}

type Key = (MountName, u64);

#[derive(Debug)]
struct Entry {
    session: Arc<Session>,
    /// `None` once a command has been sent.
    order: Option<oneshot::Sender<Order>>,
}

/// This node's listeners. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Audience(Arc<List>);

#[derive(Debug, Default)]
struct List {
    entries: Mutex<BTreeMap<Key, Entry>>,
    ordered: watch::Sender<()>,
}

/// Guard for a listener's registry entry. Dropping it removes the entry. As a future, it resolves to the listener's
/// first command.
#[derive(Debug)]
pub struct Attendance {
    audience: Audience,
    key: Key,
    order: oneshot::Receiver<Order>,
    /// A command that [`Self::clear_waker`] received and that has not been returned yet.
    taken: Option<Order>,
}

impl Attendance {
    /// Whether a command is pending.
    pub fn has_order(&self) -> bool {
        self.taken.is_some() || !self.order.is_empty()
    }

    /// Drops the stored waker, which would otherwise keep a finished task's memory allocated.
    pub fn forget_task(&mut self) {
        if let Poll::Ready(order) = Pin::new(&mut *self).poll(&mut Context::from_waker(Waker::noop())) {
            self.taken = Some(order);
        }
    }
}

impl Future for Attendance {
    type Output = Order;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Order> {
        if let Some(order) = self.taken.take() {
            return Poll::Ready(order);
        }
        Pin::new(&mut self.order).poll(cx).map(|order| order.unwrap_or(Order::Disconnect))
    }
}

impl Drop for Attendance {
    fn drop(&mut self) {
        let _entry = self.audience.0.entries.lock().expect(UNPOISONED).remove(&self.key);
    }
}

impl Audience {
    /// Adds a listener to the registry until the returned guard is dropped.
    pub fn attend(&self, mount: &MountName, session: Arc<Session>) -> Attendance {
        let ((sender, order), key) = (oneshot::channel(), (mount.clone(), session.id));
        self.0.entries.lock().expect(UNPOISONED).insert(key.clone(), Entry { session, order: Some(sender) });
        Attendance { audience: self.clone(), key, order, taken: None }
    }

    /// Notifies when commands have been sent. For tasks that serve many listeners and do not await each registration.
    pub fn watch_orders(&self) -> watch::Receiver<()> {
        self.0.ordered.subscribe()
    }

    /// Handles a panel's request to list, disconnect or move this node's listeners. The request may come through any
    /// node.
    ///
    /// # Errors
    /// The name of the destination mount is invalid.
    pub fn answer(&self, mount: &MountName, action: Action) -> Result<ListenersReply, String> {
        let (key, entries) = (|id| (mount.clone(), id), &self.0.entries);
        let (first, last, order) = match action {
            Action::ListAfter(after) => {
                let range = (Excluded(key(after)), Included(key(u64::MAX)));
                let listeners: Vec<_> = entries
                    .lock()
                    .expect(UNPOISONED)
                    .range(range)
                    .take(PAGE)
                    .map(|(_, it)| it.session.info())
                    .collect();
                return Ok(ListenersReply { more: listeners.len() == PAGE, listeners, affected: 0 });
            }
            Action::Fetched(_) | Action::Counts(_) => return Ok(ListenersReply::default()),
            Action::Kill(id) => (id, id, Order::Disconnect),
            Action::MoveTo(other) => (0, u64::MAX, Order::MoveTo(MountName::parse(&other)?)),
        };
        let range = key(first)..=key(last);
        let found: Vec<_> =
            entries.lock().expect(UNPOISONED).range_mut(range).filter_map(|(_, it)| it.order.take()).collect();
        let affected = found.into_iter().map(|to| u32::from(to.send(order.clone()).is_ok())).sum();
        self.0.ordered.send_replace(());
        Ok(ListenersReply { affected, ..ListenersReply::default() })
    }
}

//~ PAGE>PAGE_SIZE Order>ListenerCommand Attendance>ListenerRegistration order>command ordered>command_sent taken>pending has_order>has_command forget_task>clear_waker attend>register watch_orders>watch_commands answer>handle_action kept>truncated
