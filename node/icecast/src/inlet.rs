//! Receives audio from encoders that connect to the local Icecast. An *inlet* is the hidden Icecast mount that such an
//! encoder sends to. The daemon is its only listener.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    io,
    sync::{Arc, Mutex},
    time::Duration,
};

use autoradio_machine::MountName;
use autoradio_runtime::backoff::Backoff;
use autoradio_watched::{WatchExt, WatchReceiverExt};
use socket2::{SockRef, Socket};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use super::{admin::IcecastResponse, feed::Target, request};
use crate::rules::{LOGIN_USER, Layout};

/// How long to wait for an accepted encoder's first audio, or for a kicked encoder to disconnect.
const POLL_TIMEOUT: Duration = Duration::from_secs(10);
/// The first and the longest delay between polls of Icecast.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));
/// How long a redirect to a new mount waits for Icecast to reload.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(4);
const UNPOISONED: &str = "the inlet lock is never poisoned";

/// The inlets of an Icecast that accepts sources. Cheap to clone.
#[derive(Clone)]
pub struct Inlets {
    target: Target,
    configured: watch::Receiver<u64>,
    /// The encoder that holds each mount's inlet.
    holders: Arc<Mutex<BTreeMap<MountName, Holder>>>,
}

/// The encoder that holds an inlet.
#[derive(Clone)]
pub struct Holder {
    /// The user name that the encoder logged in with.
    pub user: String,
    /// The socket on which the daemon reads the encoder's audio, once connected. Its TCP state shows when the encoder
    /// last sent data, even while the encoder is not on air.
    pub socket: Option<Arc<Socket>>,
}

/// Guard that reserves a mount's inlet for one encoder. The reservation must be exclusive, because the daemon cannot
/// tell from Icecast's responses which encoder it is reading or kicking.
pub struct Inlet {
    all: Inlets,
    mount: MountName,
}

impl Inlets {
    pub(super) fn new(target: Target, configured: watch::Receiver<u64>) -> Self {
        Self { target, configured, holders: Arc::default() }
    }

    /// Waits briefly until Icecast has loaded the mount that was created at revision `created`. Returns whether it has.
    pub async fn knows_mount(&self, created: u64) -> bool {
        let knows = |revision: &u64| *revision >= created;
        self.configured.with_value(knows) || timeout(RELOAD_TIMEOUT, self.configured.clone().until(knows)).await.is_ok()
    }

    /// Whether these are the credentials that Icecast uses for its authentication requests.
    pub fn is_icecast(&self, user: &str, password: &str) -> bool {
        self.target.secrets.login.matches(password) && user == LOGIN_USER
    }

    /// Whether this is the password of the daemon's own feeds.
    pub fn is_feed(&self, password: &str) -> bool {
        self.target.secrets.source.matches(password)
    }

    /// Reserves a mount's inlet. Returns `None` while another encoder holds it.
    pub fn take(&self, mount: &MountName, user: &str) -> Option<Inlet> {
        match self.holders.lock().expect(UNPOISONED).entry(mount.clone()) {
            Entry::Occupied(_) => return None,
            Entry::Vacant(free) => free.insert(Holder { user: user.to_owned(), socket: None }),
        };
        Some(Inlet { all: self.clone(), mount: mount.clone() })
    }

    /// The encoder that holds the mount's inlet, if any.
    pub fn holder(&self, mount: &MountName) -> Option<Holder> {
        self.holders.lock().expect(UNPOISONED).get(mount).cloned()
    }
}

impl Inlet {
    /// Connects to the inlet as a listener. Icecast's burst supplies the encoder's audio from its start.
    pub async fn listen(&self) -> io::Result<IcecastResponse> {
        let target = &self.all.target;
        let request = request::listen(&Layout::inlet_path(&self.mount, target.secrets.login.reveal()), target.address);
        let response = poll_until(|| async {
            Ok(Some(target.send(&request).await?).filter(|response| response.head.status == 200))
        })
        .await?;
        let socket = Arc::new(SockRef::from(&response.stream).try_clone()?);
        self.all
            .holders
            .lock()
            .expect(UNPOISONED)
            .entry(self.mount.clone())
            .and_modify(|holder| holder.socket = Some(socket));
        Ok(response)
    }

    /// Kicks the inlet's encoder, and waits until the path is free.
    pub async fn clear(&self) -> io::Result<()> {
        let kill = || self.all.target.admin("killsource", Some(self.mount.as_str()));
        // Repeat until Icecast reports that the source does not exist. A source that is "not available" still occupies
        // the path.
        poll_until(|| async { Ok(kill().await?.contains("Source does not exist").then_some(())) }).await
    }
}

impl Drop for Inlet {
    fn drop(&mut self) {
        self.all.holders.lock().expect(UNPOISONED).remove(&self.mount);
    }
}

async fn poll_until<T, F: Future<Output = io::Result<Option<T>>>>(attempt: impl Fn() -> F) -> io::Result<T> {
    let mut backoff = Backoff::new(BACK_OFF.0, BACK_OFF.1);
    let attempts = async {
        loop {
            match attempt().await {
                Ok(Some(found)) => return Ok(found),
                Err(error) if error.kind() == io::ErrorKind::ConnectionRefused => return Err(error),
                Ok(None) | Err(_) => sleep(backoff.next_delay()).await,
            }
        }
    };
    timeout(POLL_TIMEOUT, attempts).await?
}
