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
use socket2::{SockRef, Socket};
use tokio::time::{sleep, timeout};

use super::{Icecast, admin::IcecastResponse, request};
use crate::rules::{LOGIN_USER, layout::secret_path};

/// How long to wait for an accepted encoder's first audio, or for a kicked encoder to disconnect.
const POLL_TIMEOUT: Duration = Duration::from_secs(10);
/// The first and the longest delay between polls of Icecast.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(500));
const UNPOISONED: &str = "the inlet lock is never poisoned";

/// The inlets of the local Icecast: the hidden mounts to which encoders send. Cheap to clone.
#[derive(Clone)]
pub struct Inlets {
    icecast: Icecast,
    /// The encoder that holds each mount's inlet.
    holders: Arc<Mutex<BTreeMap<MountName, Holder>>>,
}

/// The encoder that is sending to a mount through the local Icecast.
#[derive(Clone)]
pub struct Holder {
    /// The account that the encoder logged in with.
    pub account: String,
    /// The socket on which the daemon reads the encoder's audio, once connected. Its TCP state shows when the encoder
    /// last sent data, even while the encoder is not on air.
    pub socket: Option<Arc<Socket>>,
}

/// Guard that reserves a mount's inlet (the hidden Icecast mount that receives its audio) for one encoder. The
/// reservation must be exclusive, because Icecast's responses do not show which encoder the daemon is reading from or
/// disconnecting.
pub struct Inlet {
    all: Inlets,
    mount: MountName,
}

impl Inlets {
    /// Creates the inlets. Call this only once per node, because the value tracks which encoder holds each inlet.
    #[must_use]
    pub fn new(icecast: Icecast) -> Self {
        Self { icecast, holders: Arc::default() }
    }

    /// The Icecast that the inlets belong to.
    #[must_use]
    pub fn icecast(&self) -> &Icecast {
        &self.icecast
    }

    /// Waits briefly for Icecast to load the mount that was created at revision `created`. Returns whether Icecast has
    /// loaded the mount.
    pub async fn knows_mount(&self, created: u64) -> bool {
        self.icecast.has_loaded(created).await
    }

    /// Whether these are the credentials that Icecast uses for its authentication requests.
    pub fn is_icecast(&self, user: &str, password: &str) -> bool {
        self.icecast.target.secrets.login.matches(password) && user == LOGIN_USER
    }

    /// Whether this is the password of the daemon's own feeds.
    pub fn is_feed(&self, password: &str) -> bool {
        self.icecast.target.secrets.source.matches(password)
    }

    /// Reserves a mount's inlet. Returns `None` while another encoder holds it.
    pub fn take(&self, mount: &MountName, account: &str) -> Option<Inlet> {
        match self.holders.lock().expect(UNPOISONED).entry(mount.clone()) {
            Entry::Occupied(_) => return None,
            Entry::Vacant(free) => free.insert(Holder { account: account.to_owned(), socket: None }),
        };
        Some(Inlet { all: self.clone(), mount: mount.clone() })
    }

    /// The encoder that holds the mount's inlet, if any.
    pub fn holder(&self, mount: &MountName) -> Option<Holder> {
        self.holders.lock().expect(UNPOISONED).get(mount).cloned()
    }
}

impl Inlet {
    /// Connects to Icecast as a listener, to read the encoder's audio. Icecast's initial burst includes the audio that
    /// the encoder has sent since it connected.
    pub async fn listen(&self) -> io::Result<IcecastResponse> {
        let target = &self.all.icecast.target;
        let request = request::listen(&secret_path(self.mount.as_str(), target.secrets.login.reveal()), target.address);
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

    /// Disconnects the encoder from this Icecast mount, and waits until the mount's path is free.
    pub async fn clear(&self) -> io::Result<()> {
        let query = [("mount", self.mount.as_str())];
        let kill = || self.all.icecast.target.admin("killsource", &query);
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
