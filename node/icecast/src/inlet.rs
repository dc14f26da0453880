//! Encoders that send to the local Icecast: the daemon hears each there, as its only listener.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_machine::MountName;
use autoradio_runtime::backoff::Backoff;
use autoradio_watched::{News, Watched};
use socket2::{SockRef, Socket};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use super::{admin::Answered, feed::Target, request};
use crate::rules::{LOGIN_USER, Layout};

/// How long an encoder that was let in has until its first sound, and one that was cut off until it is gone.
const LIMIT: Duration = Duration::from_secs(10);
/// Waits between two questions meanwhile: the first, and the longest.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));
/// How long a reload is waited for by who is to be sent to a new mount.
const RELOAD_LIMIT: Duration = Duration::from_secs(4);
const UNPOISONED: &str = "nothing panics while it holds the inlets";

/// The ways in of an Icecast that takes sources. Cheap to clone.
#[derive(Clone)]
pub struct Inlets {
    target: Target,
    configured: watch::Receiver<u64>,
    /// Who sends, by mount.
    taken: Arc<Mutex<BTreeMap<MountName, Holder>>>,
}

/// Who has an inlet.
#[derive(Clone)]
pub struct Holder {
    pub user: String,
    /// What he is heard over, once he is: it tells when he sent last, also while he is not on air.
    pub socket: Option<Arc<Socket>>,
}

/// One mount's, which is one encoder's until it is dropped: Icecast does not say whose sound it has, nor whom it cuts off.
pub struct Inlet {
    all: Inlets,
    mount: MountName,
}

impl Inlets {
    pub(super) fn new(target: Target, configured: watch::Receiver<u64>) -> Self {
        Self { target, configured, taken: Arc::default() }
    }

    /// Gives Icecast a moment to learn of a mount that was created at this revision; whether it has.
    pub async fn knows_mount(&self, created: u64) -> bool {
        let knows = |revision: &u64| *revision >= created;
        self.configured.look(knows) || timeout(RELOAD_LIMIT, self.configured.clone().until(knows)).await.is_ok()
    }

    /// Whether these are the credentials with which Icecast asks.
    pub fn is_icecast(&self, user: &str, password: &str) -> bool {
        self.target.secrets.login.is(password) && user == LOGIN_USER
    }

    /// Whether this is the password of the daemon's own feeds.
    pub fn is_feed(&self, password: &str) -> bool {
        self.target.secrets.source.is(password)
    }

    /// A mount's inlet; `None` while another encoder has it.
    pub fn take(&self, mount: &MountName, user: &str) -> Option<Inlet> {
        match self.taken.lock().expect(UNPOISONED).entry(mount.clone()) {
            Entry::Occupied(_) => return None,
            Entry::Vacant(free) => free.insert(Holder { user: user.to_owned(), socket: None }),
        };
        Some(Inlet { all: self.clone(), mount: mount.clone() })
    }

    /// Who has a mount's inlet.
    pub fn holder(&self, mount: &MountName) -> Option<Holder> {
        self.taken.lock().expect(UNPOISONED).get(mount).cloned()
    }
}

impl Inlet {
    /// What the encoder sends, from its start on: Icecast keeps that as its burst.
    pub async fn listen(&self) -> io::Result<Answered> {
        let target = &self.all.target;
        let request = request::listen(&Layout::inlet(&self.mount, target.secrets.login.reveal()), target.address);
        let answered =
            until(|| async { Ok(Some(target.ask(&request).await?).filter(|answered| answered.head.status == 200)) })
                .await?;
        let socket = Arc::new(SockRef::from(&answered.stream).try_clone()?);
        self.all
            .taken
            .lock()
            .expect(UNPOISONED)
            .entry(self.mount.clone())
            .and_modify(|holder| holder.socket = Some(socket));
        Ok(answered)
    }

    /// Cuts off whoever sends there, and waits until the path is free.
    pub async fn clear(&self) -> io::Result<()> {
        let kill = || self.all.target.admin("killsource", Some(self.mount.as_str()));
        // One that "is not available" still has the path.
        until(|| async { Ok(kill().await?.contains("Source does not exist").then_some(())) }).await
    }
}

impl Drop for Inlet {
    fn drop(&mut self) {
        self.all.taken.lock().expect(UNPOISONED).remove(&self.mount);
    }
}

async fn until<T, F: Future<Output = io::Result<Option<T>>>>(ask: impl Fn() -> F) -> io::Result<T> {
    let mut backoff = Backoff::new(BACK_OFF.0, BACK_OFF.1);
    let asked = async {
        loop {
            match ask().await {
                Ok(Some(found)) => return Ok(found),
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => return Err(error),
                Ok(None) | Err(_) => sleep(backoff.step()).await,
            }
        }
    };
    timeout(LIMIT, asked).await?
}
