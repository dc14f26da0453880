//! The registry of this node's listeners, through which hosting panels and access rules list, disconnect and move them.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    ops::{
        Bound::{Excluded, Included},
        RangeBounds,
    },
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use autoradio_cluster::trust::now_ms;
use autoradio_icy::head::first_chars;
use autoradio_machine::MountName;
use autoradio_proto::peer::{ListenerInfo, ListenersReply};
use serde::{Deserialize, Serialize};
use tokio::sync::{oneshot, watch};
use tracing_mutex::stdsync::Mutex;

use super::{Grant, backlog::Backlog};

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
    /// When the listener connected, in milliseconds since 1970.
    pub since_ms: u64,
    /// How the listener was admitted. `None` if the mount had no access rules.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grant: Option<Arc<Grant>>,
    #[serde(skip)]
    pub backlog: Backlog,
}

impl Session {
    /// Starts a session now, with a random id. A `user_agent` that is passed as an `Arc` is shared rather than copied.
    pub fn new(ip: IpAddr, user_agent: impl Into<Arc<str>>) -> Self {
        let mut user_agent = user_agent.into();
        let truncated = first_chars(&user_agent, AGENT_CHARS_MAX);
        if truncated.len() < user_agent.len() {
            user_agent = truncated.into();
        }
        Self {
            id: fastrand::u64(1..1 << ID_BITS),
            ip: ip.to_canonical(),
            user_agent,
            since_ms: now_ms(),
            grant: None,
            backlog: Backlog::default(),
        }
    }

    /// Records how the listener was admitted.
    #[must_use]
    pub fn with_grant(self, grant: Option<Arc<Grant>>) -> Self {
        Self { grant, ..self }
    }

    fn info(&self, bits_per_s: u64) -> ListenerInfo {
        let connected_s = now_ms().saturating_sub(self.since_ms) / 1_000;
        let lag_ms = Some(self.backlog.lag_ms(bits_per_s));
        ListenerInfo {
            id: self.id,
            ip: self.ip.to_string(),
            user_agent: self.user_agent.to_string(),
            connected_s,
            lag_ms,
        }
    }
}

/// A command for a listener, from an operator or an access rule.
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
    /// The version of the access rules against which the listener was last checked, and the time at which that check
    /// expires.
    reviewed: (u64, u64),
    /// Whether the connection is a probe, which only the access rules see.
    is_probe: bool,
}

/// This node's listeners. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Audience(Arc<List>);

#[derive(Debug, Default)]
struct List {
    entries: Mutex<BTreeMap<Key, Entry>>,
    command_sent: watch::Sender<()>,
    slow_counts: Mutex<BTreeMap<MountName, u64>>,
}

/// Guard for a listener's registry entry. Dropping it removes the entry. Awaiting it returns the first command that is
/// sent to the listener.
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
        self.add(mount, session, false)
    }

    /// Like [`Self::register`], for a probe request. It is neither listed nor moved, but access rules disconnect it.
    pub fn register_probe(&self, mount: &MountName, session: Arc<Session>) -> ListenerRegistration {
        self.add(mount, session, true)
    }

    fn add(&self, mount: &MountName, session: Arc<Session>, is_probe: bool) -> ListenerRegistration {
        let ((sender, command), key) = (oneshot::channel(), (mount.clone(), session.id));
        let entry = Entry { session, command: Some(sender), reviewed: (0, 0), is_probe };
        self.0.entries.lock().expect(UNPOISONED).insert(key.clone(), entry);
        ListenerRegistration { audience: self.clone(), key, command, pending: None }
    }

    /// Returns a receiver that is notified whenever commands are sent to listeners. It is meant for tasks that serve
    /// many listeners and do not wait on each listener's registration.
    pub fn watch_commands(&self) -> watch::Receiver<()> {
        self.0.command_sent.subscribe()
    }

    /// Counts a listener who has missed audio or was dropped for being too slow.
    pub fn count_slow(&self, mount: &MountName) {
        *self.0.slow_counts.lock().expect(UNPOISONED).entry(mount.clone()).or_default() += 1;
    }

    #[must_use]
    pub fn slow_count(&self, mount: &MountName) -> u64 {
        self.0.slow_counts.lock().expect(UNPOISONED).get(mount).copied().unwrap_or(0)
    }

    /// One page of a mount's listeners, with ids greater than `after`. `bits_per_s` is the mount's bit rate.
    #[must_use]
    pub fn list(&self, mount: &MountName, after: u64, bits_per_s: u64) -> ListenersReply {
        let range = (Excluded((mount.clone(), after)), Included((mount.clone(), u64::MAX)));
        let session = |(_, entry): (_, &Entry)| (!entry.is_probe).then(|| entry.session.clone());
        let sessions: Vec<_> =
            self.0.entries.lock().expect(UNPOISONED).range(range).filter_map(session).take(PAGE_SIZE).collect();
        ListenersReply {
            more: sessions.len() == PAGE_SIZE,
            listeners: sessions.iter().map(|session| session.info(bits_per_s)).collect(),
            slow: if after == 0 { self.slow_count(mount) } else { 0 },
            ..ListenersReply::default()
        }
    }

    /// Disconnects the listener with this id. Returns the number of listeners found: 0 or 1.
    #[must_use]
    pub fn disconnect(&self, mount: &MountName, id: u64) -> u32 {
        let range = (mount.clone(), id)..=(mount.clone(), id);
        self.command(range, &ListenerCommand::Disconnect, |_, _| true)
    }

    /// Moves those listeners of a mount for whom `may_move` returns true. Returns their number.
    #[must_use]
    pub fn move_all(&self, from: &MountName, to: MountName, mut may_move: impl FnMut(&Session) -> bool) -> u32 {
        let range = (from.clone(), 0)..=(from.clone(), u64::MAX);
        self.command(range, &ListenerCommand::MoveTo(to), |_, entry| !entry.is_probe && may_move(&entry.session))
    }

    /// Checks the listeners against version `version` of the access rules. `allowed_until` returns the time up to which
    /// a listener may stay, or `None` to disconnect the listener. The callback runs only for listeners who have not
    /// been checked against this version, or whose allowed time has expired. The callback must not use the registry.
    pub fn review(
        &self,
        version: u64,
        now_ms: u64,
        mut allowed_until: impl FnMut(&MountName, &Session) -> Option<u64>,
    ) {
        self.command(.., &ListenerCommand::Disconnect, |mount, entry| {
            if entry.reviewed.0 == version && now_ms < entry.reviewed.1 {
                return false;
            }
            let until_ms = allowed_until(mount, &entry.session);
            entry.reviewed = (version, until_ms.unwrap_or(0));
            until_ms.is_none()
        });
    }

    /// Sends a command to the selected listeners in `range`. Returns the number of listeners that received it.
    fn command(
        &self,
        range: impl RangeBounds<Key>,
        command: &ListenerCommand,
        mut select: impl FnMut(&MountName, &mut Entry) -> bool,
    ) -> u32 {
        let selected = |((mount, _), entry): (&Key, &mut Entry)| {
            if entry.command.is_some() && select(mount, entry) { entry.command.take() } else { None }
        };
        let found: Vec<_> = self.0.entries.lock().expect(UNPOISONED).range_mut(range).filter_map(selected).collect();
        let affected = found.into_iter().map(|to| u32::from(to.send(command.clone()).is_ok())).sum();
        if affected > 0 {
            self.0.command_sent.send_replace(());
        }
        affected
    }
}
