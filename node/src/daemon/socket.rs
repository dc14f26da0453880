//! The admin socket. Only its owner and the group `autoradio-admin` can use it. A daemon replaces an existing socket
//! only if it is stale. At shutdown, a daemon removes only the socket that it created.

use std::{
    os::unix::fs::{MetadataExt, PermissionsExt, chown},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use autoradio_runtime::accounts;
use hyper_util::rt::TokioIo;
use tokio::net::{UnixListener, UnixStream};
use tonic::transport::{Channel, Endpoint};

use super::StartError;

/// Socket mode that gives access to the owner and the group.
const MODE: u32 = 0o660;
/// Socket mode that gives access to the owner only.
const MODE_OWNER_ONLY: u32 = 0o600;

/// How long to wait for a stale socket to stop accepting connections. A killed daemon's socket accepts connections
/// until the kernel has closed it.
const STALE_TIMEOUT: Duration = Duration::from_secs(2);

const POLL_INTERVAL: Duration = Duration::from_millis(50);

fn socket_error(path: &Path, reason: impl Into<String>) -> StartError {
    StartError::Socket { path: path.into(), reason: reason.into() }
}

/// A socket created by this daemon. The inode distinguishes it from a replacement created by another daemon.
#[derive(Debug)]
pub(super) struct OwnSocket {
    path: PathBuf,
    /// Device and inode.
    file: Option<(u64, u64)>,
}

impl OwnSocket {
    fn new(path: &Path) -> Self {
        Self { path: path.into(), file: file(path) }
    }

    /// Removes the socket, unless another daemon has replaced it.
    pub(super) fn remove(&self) {
        if self.file.is_some() && file(&self.path) == self.file {
            remove(&self.path);
        }
    }
}

fn file(path: &Path) -> Option<(u64, u64)> {
    let file = std::fs::symlink_metadata(path).ok()?;
    Some((file.dev(), file.ino()))
}

/// Binds the socket, creating its directory if needed.
pub(super) async fn bind(path: &Path) -> Result<(UnixListener, OwnSocket), StartError> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder).map_err(|error| socket_error(path, error.to_string()))?;
    }
    let deadline = Instant::now() + STALE_TIMEOUT;
    while UnixStream::connect(path).await.is_ok() {
        if Instant::now() >= deadline {
            return Err(socket_error(path, "another autoradio-node is listening there"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    remove(path);
    let listener = UnixListener::bind(path).map_err(|error| socket_error(path, error.to_string()))?;
    let own = OwnSocket::new(path);
    set_access(path, accounts::admin_group_id())?;
    Ok((listener, own))
}

/// Grants access to the owner and to `group`. The mode is owner-only during the change, so the previous group never
/// gains access.
fn set_access(path: &Path, group: Option<u32>) -> Result<(), StartError> {
    let set = |mode| std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode));
    set(MODE_OWNER_ONLY).map_err(|error| socket_error(path, error.to_string()))?;
    let log_owner_only = |why: &str| {
        tracing::info!(path = %path.display(), "only the owner can use the admin socket: {why}");
    };
    let Some(group) = group else {
        log_owner_only("there is no group autoradio-admin");
        return Ok(());
    };
    match chown(path, None, Some(group)) {
        Ok(()) => set(MODE).map_err(|error| socket_error(path, error.to_string())),
        Err(error) => {
            log_owner_only(&format!("cannot change its group to autoradio-admin ({error})"));
            Ok(())
        }
    }
}

/// Removes a stale socket.
fn remove(path: &Path) {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            tracing::warn!(path = %path.display(), %error, "the old admin socket could not be removed");
        }
        _ => {}
    }
}

/// Connects to the daemon listening on `path`. Returns `None` if there is none.
///
/// # Errors
/// Permission to use the socket is denied.
pub(crate) async fn connect(path: &Path) -> Result<Option<Channel>, StartError> {
    match UnixStream::connect(path).await {
        Ok(_) => {}
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
            return Err(socket_error(
                path,
                "permission denied; run this as root, or as a member of the socket's group",
            ));
        }
        Err(_) => return Ok(None),
    }
    let path: PathBuf = path.into();
    let connector = tower::service_fn(move |_: tonic::transport::Uri| {
        let path = path.clone();
        async move { UnixStream::connect(path).await.map(TokioIo::new) }
    });
    // The host name is a placeholder: the connector ignores it and opens the Unix socket.
    Ok(Some(Endpoint::from_static("http://admin.sock").connect_with_connector_lazy(connector)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: an exiting daemon removed its successor's socket, so radioctl found no daemon.
    #[tokio::test]
    async fn daemon_removes_only_its_own_socket() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("admin.sock");
        let (listener, first) = bind(&path).await.unwrap();
        drop(listener);
        // Keep the old file, so that the new one cannot reuse its inode number.
        let _kept = std::fs::rename(&path, dir.path().join("old"));
        let (_listener, second) = bind(&path).await.unwrap();
        first.remove();
        assert!(path.exists());
        second.remove();
        second.remove();
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn only_owner_and_group_can_use_the_socket() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("admin.sock");
        let _listener = bind(&path).await.unwrap();
        let mode = || std::fs::metadata(&path).unwrap().mode() & 0o777;
        assert!(mode() == MODE || mode() == MODE_OWNER_ONLY);
        assert_eq!(mode() & 0o007, 0);
        set_access(&path, None).unwrap();
        assert_eq!(mode(), MODE_OWNER_ONLY);
        // A process can always assign its own group.
        let own = std::fs::metadata(dir.path()).unwrap().gid();
        set_access(&path, Some(own)).unwrap();
        assert_eq!((mode(), std::fs::metadata(&path).unwrap().gid()), (MODE, own));
    }
}
