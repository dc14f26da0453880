//! The handle with which the HTTP server controls the local Icecast.

use std::{io, net::IpAddr, time::Duration};

use autoradio_machine::MountName;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use tokio::{sync::watch, task::spawn_blocking, time::timeout};

use crate::{
    executable::Program,
    feed::Target,
    request,
    rules::{listing, status_page},
};

/// How long a redirect to a new mount waits for Icecast to reload.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(4);

/// Handle to the supervised local Icecast. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Icecast {
    pub(super) target: Target,
    pub(super) program: Program,
    pub(super) loaded_revision: watch::Receiver<u64>,
}

impl Icecast {
    /// The store revision of the configuration that Icecast has loaded.
    #[must_use]
    pub fn loaded_revision(&self) -> u64 {
        self.loaded_revision.value()
    }

    /// Waits up to `RELOAD_TIMEOUT` for Icecast to load the configuration of `revision`. Returns `false` on timeout.
    pub(super) async fn has_loaded(&self, revision: u64) -> bool {
        let has = |loaded: &u64| *loaded >= revision;
        self.loaded_revision.with_value(has)
            || timeout(RELOAD_TIMEOUT, self.loaded_revision.clone().until(has)).await.is_ok()
    }

    /// Disconnects each listener for whose address and user agent `selected` returns true. Returns the number of
    /// disconnected listeners.
    ///
    /// # Errors
    /// Icecast did not list its mounts, or a mount's listeners could not be checked. A failure on one mount does not
    /// stop the check of the other mounts.
    pub async fn disconnect_listeners(&self, selected: impl Fn(IpAddr, &str) -> bool + Sync) -> io::Result<usize> {
        let mounts = self.target.admin("listmounts", &[]).await?;
        let (mut count, mut failure) = (0, None);
        for (path, _) in listing::paths_with_listeners(&mounts).map_err(io::Error::other)? {
            match self.disconnect_at(&path, &selected).await {
                Ok(disconnected) => count += disconnected,
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(count), Err)
    }

    /// Lists the listeners of all mounts.
    ///
    /// # Errors
    /// Icecast did not list its mounts, or the listeners of one of them.
    pub async fn listeners(&self) -> io::Result<Vec<(MountName, listing::Listener)>> {
        let (mounts, mut all) = (self.target.admin("listmounts", &[]).await?, Vec::new());
        for (path, _) in listing::paths_with_listeners(&mounts).map_err(io::Error::other)? {
            let Some(mount) = listing::mount_of(&path) else { continue };
            let clients = self.target.admin("listclients", &[("mount", path.as_str())]).await?;
            let listeners = spawn_blocking(move || listing::listeners(&clients)).await?.map_err(io::Error::other)?;
            all.extend(listeners.into_iter().map(|listener| (mount.clone(), listener)));
        }
        Ok(all)
    }

    async fn disconnect_at(&self, path: &str, selected: &(impl Fn(IpAddr, &str) -> bool + Sync)) -> io::Result<usize> {
        let clients = self.target.admin("listclients", &[("mount", path)]).await?;
        let mut listeners = listing::listeners(&clients).map_err(io::Error::other)?;
        listeners.retain(|listener| selected(listener.from, &listener.agent));
        for listener in &listeners {
            self.target.admin("killclient", &[("mount", path), ("id", listener.id.as_str())]).await?;
        }
        Ok(listeners.len())
    }

    /// Writes the file that Icecast will serve in response to the pending request for `/status-json.xsl`.
    ///
    /// # Errors
    /// Icecast does not respond, or the file cannot be written.
    pub async fn prepare_status(&self, mount: Option<&str>) -> io::Result<()> {
        let target = status_page::original_target(mount, self.target.secrets.login.reveal());
        let original = self.target.page(&request::page(&target, self.target.address)).await?;
        let program = self.program.clone();
        spawn_blocking(move || program.write_file(status_page::TEXT_FILE, &status_page::text_file(&original))).await?
    }
}
