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
pub const PAGE_SIZE: usize = 1_000;
/// A longer `User-Agent` is truncated. Browsers send about 130 characters.
pub const AGENT_CHARS_MAX: usize = 200;
/// The size of a listener id, chosen to fit a JavaScript number exactly. Ids are random, so that nodes need not
/// coordinate them.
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
        let truncated = first_chars(&user_agent, AGENT_CHARS_MAX);
        if truncated.len() < user_agent.len() {
            user_agent = truncated.into();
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
pub enum ListenerCommand {
    /// Close the listener's connection.
    Disconnect,
    /// Switch the listener to this mount.
    MoveTo(MountName),
}

type Key = (MountName, u64);

#[derive(Debug)]
struct Entry {
    session: Arc<Session>,
    /// Sends an operator's command to the listener. `None` once a command has been sent.
    command: Option<oneshot::Sender<ListenerCommand>>,
}

/// This node's listeners. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Audience(Arc<List>);

#[derive(Debug, Default)]
struct List {
    entries: Mutex<BTreeMap<Key, Entry>>,
    command_sent: watch::Sender<()>,
}

/// Guard for a listener's registry entry. Dropping it removes the entry. As a future, it resolves to the listener's
/// first command.
#[derive(Debug)]
pub struct ListenerRegistration {
    audience: Audience,
    key: Key,
    command: oneshot::Receiver<ListenerCommand>,
    /// A command that [`Self::clear_waker`] received and that has not been returned yet.
    pending: Option<ListenerCommand>,
}

impl ListenerRegistration {
    /// Whether a command is pending.
    pub fn has_command(&self) -> bool {
        self.pending.is_some() || !self.command.is_empty()
    }

    /// Drops the stored waker, which would otherwise keep a finished task's memory allocated.
    pub fn clear_waker(&mut self) {
        if let Poll::Ready(command) = Pin::new(&mut *self).poll(&mut Context::from_waker(Waker::noop())) {
            self.pending = Some(command);
        }
    }
}

impl Future for ListenerRegistration {
    type Output = ListenerCommand;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<ListenerCommand> {
        if let Some(command) = self.pending.take() {
            return Poll::Ready(command);
        }
        Pin::new(&mut self.command).poll(cx).map(|command| command.unwrap_or(ListenerCommand::Disconnect))
    }
}

impl Drop for ListenerRegistration {
    fn drop(&mut self) {
        let _entry = self.audience.0.entries.lock().expect(UNPOISONED).remove(&self.key);
    }
}

impl Audience {
    /// Adds a listener to the registry until the returned guard is dropped.
    pub fn register(&self, mount: &MountName, session: Arc<Session>) -> ListenerRegistration {
        let ((sender, command), key) = (oneshot::channel(), (mount.clone(), session.id));
        self.0.entries.lock().expect(UNPOISONED).insert(key.clone(), Entry { session, command: Some(sender) });
        ListenerRegistration { audience: self.clone(), key, command, pending: None }
    }

    /// Notifies when commands have been sent. For tasks that serve many listeners and do not await each registration.
    pub fn watch_commands(&self) -> watch::Receiver<()> {
        self.0.command_sent.subscribe()
    }

    /// Handles a panel's request to list, disconnect or move this node's listeners. The request may come through any
    /// node.
    ///
    /// # Errors
    /// The name of the destination mount is invalid.
    pub fn handle_action(&self, mount: &MountName, action: Action) -> Result<ListenersReply, String> {
        let (key, entries) = (|id| (mount.clone(), id), &self.0.entries);
        let (first, last, command) = match action {
            Action::ListAfter(after) => {
                let range = (Excluded(key(after)), Included(key(u64::MAX)));
                let listeners: Vec<_> = entries
                    .lock()
                    .expect(UNPOISONED)
                    .range(range)
                    .take(PAGE_SIZE)
                    .map(|(_, it)| it.session.info())
                    .collect();
                return Ok(ListenersReply { more: listeners.len() == PAGE_SIZE, listeners, affected: 0 });
            }
            Action::Fetched(_) | Action::Counts(_) => return Ok(ListenersReply::default()),
            Action::Kill(id) => (id, id, ListenerCommand::Disconnect),
            Action::MoveTo(other) => (0, u64::MAX, ListenerCommand::MoveTo(MountName::parse(&other)?)),
        };
        let range = key(first)..=key(last);
        let found: Vec<_> =
            entries.lock().expect(UNPOISONED).range_mut(range).filter_map(|(_, it)| it.command.take()).collect();
        let affected = found.into_iter().map(|to| u32::from(to.send(command.clone()).is_ok())).sum();
        self.0.command_sent.send_replace(());
        Ok(ListenersReply { affected, ..ListenersReply::default() })
    }
}
