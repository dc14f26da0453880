//! A TLS server configuration that is reloaded when its files change.

use std::{sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use rustls::ServerConfig;
use tokio_util::sync::CancellationToken;

use super::{CertificateInfo, TlsError, TlsFiles, file_contents, file_contents::Contents, server};

/// How often the files are checked. Their contents are compared, because renewal tools may preserve timestamps, swap
/// symbolic links or write in place.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// A replaceable TLS server configuration. New connections use the latest one, and existing connections are not
/// affected.
pub struct ReloadableTls {
    config: ArcSwap<ServerConfig>,
}

/// Watches the TLS files and updates a [`ReloadableTls`] when they change.
pub struct TlsFileWatcher {
    live: Arc<ReloadableTls>,
    files: TlsFiles,
    seen: Contents,
    last_error: String,
}

impl ReloadableTls {
    /// A configuration without files. Change it with [`ReloadableTls::replace`].
    #[must_use]
    pub fn new(config: ServerConfig) -> Arc<Self> {
        Arc::new(Self { config: ArcSwap::from_pointee(config) })
    }

    /// Loads the files and returns their watcher. Blocks on disk IO.
    ///
    /// # Errors
    /// [`TlsError`] for the first file that cannot be used.
    pub fn open(files: TlsFiles) -> Result<TlsFileWatcher, TlsError> {
        let seen = Contents::read(&files)?;
        let (config, info) = server::configuration(&seen, &files)?;
        if let Some(key) = file_contents::world_readable_key(&files) {
            tracing::warn!(key = %key.display(), "the TLS key is world-readable; run chmod o-r on it");
        }
        warn_about(&info, &files);
        Ok(TlsFileWatcher { live: Self::new(config), files, seen, last_error: String::new() })
    }

    /// Sets the configuration for new connections.
    pub fn replace(&self, config: ServerConfig) {
        self.config.store(Arc::new(config));
    }

    /// The configuration for a new connection.
    #[must_use]
    pub fn current(&self) -> Arc<ServerConfig> {
        self.config.load_full()
    }
}

impl TlsFileWatcher {
    /// The configuration that this watcher updates.
    #[must_use]
    pub fn live(&self) -> &Arc<ReloadableTls> {
        &self.live
    }

    /// Reloads the files whenever they change, until `stop` is cancelled. Unusable files leave the configuration
    /// unchanged and are logged once.
    pub async fn watch(&mut self, stop: CancellationToken) {
        while stop.run_until_cancelled(tokio::time::sleep(POLL_INTERVAL)).await.is_some() {
            let files = self.files.clone();
            let Ok(read) = tokio::task::spawn_blocking(move || Contents::read(&files)).await else { return };
            if let Some(message) = self.reload(read) {
                tracing::error!("cannot load the new TLS files; keeping the previous ones: {message}");
            }
        }
    }

    /// Applies the contents if they are new and valid. Returns the error to log, unless it repeats the previous one.
    fn reload(&mut self, read: Result<Contents, TlsError>) -> Option<String> {
        let applied = match read {
            Ok(contents) if contents == self.seen => return None,
            Ok(contents) => {
                self.seen = contents;
                self.apply()
            }
            Err(error) => Err(error),
        };
        let message = applied.err().map(|error| error.to_string()).unwrap_or_default();
        let is_new = !message.is_empty() && message != self.last_error;
        self.last_error.clone_from(&message);
        is_new.then_some(message)
    }

    fn apply(&self) -> Result<(), TlsError> {
        let (config, info) = server::configuration(&self.seen, &self.files)?;
        self.live.replace(config);
        tracing::info!(cert = %self.files.cert.display(), name = info.common_name, "loaded the new TLS files");
        warn_about(&info, &self.files);
        Ok(())
    }
}

/// Warns about properties of the certificate that make clients reject it.
fn warn_about(info: &CertificateInfo, files: &TlsFiles) {
    let (cert, now_s) = (files.cert.display(), jiff::Timestamp::now().as_second());
    if info.not_after_s <= now_s {
        tracing::warn!(%cert, "the certificate has expired; renew it (no restart is needed)");
    } else if info.not_before_s > now_s {
        tracing::warn!(%cert, "the certificate is not valid yet; check this machine's clock");
    }
    if !info.for_servers {
        tracing::warn!(%cert, "the certificate's extended key usage does not allow servers; most clients will reject it");
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rcgen::CertificateParams;

    use super::*;

    fn pair() -> (String, String) {
        let key = crate::trust::generate_key().expect("key generation works");
        let params = CertificateParams::new(vec!["host1".into()]).expect("the host name is valid");
        (params.self_signed(&key).expect("signing works").pem(), key.serialize_pem())
    }

    fn write(dir: &Path, cert: &str, key: &str) -> TlsFiles {
        let files = TlsFiles { cert: dir.join("c"), key: dir.join("k"), trusted_ca: None };
        std::fs::write(&files.cert, cert).expect("the folder exists");
        std::fs::write(&files.key, key).expect("the folder exists");
        files
    }

    #[test]
    fn unusable_files_are_ignored_and_reported_once() {
        let (dir, first, second) = (tempfile::tempdir().unwrap(), pair(), pair());
        let files = write(dir.path(), &first.0, &first.1);
        let mut watcher = ReloadableTls::open(files.clone()).unwrap();
        let live = watcher.live().clone();
        let mut reload = || watcher.reload(Contents::read(&files));
        let before = live.current();
        assert_eq!(reload(), None, "the files are unchanged");
        write(dir.path(), &second.0, &first.1);
        assert!(reload().unwrap().contains("cannot be used"), "the key belongs to another certificate");
        assert_eq!(reload(), None, "the error is reported only once");
        std::fs::remove_file(&files.cert).unwrap();
        assert!(reload().unwrap().contains("cannot be read"));
        assert_eq!(reload(), None, "the error is reported only once");
        assert!(Arc::ptr_eq(&before, &live.current()), "the first certificate stays in use");
        write(dir.path(), &second.0, &second.1);
        assert_eq!(reload(), None);
        assert!(!Arc::ptr_eq(&before, &live.current()), "the second certificate is in use");
    }
}
