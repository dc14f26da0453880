//! A TLS server configuration that is reloaded when its files change.

use std::{sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use rustls::ServerConfig;
use tokio_util::sync::CancellationToken;

use super::{Facts, TlsError, TlsFiles, file_contents, file_contents::Contents, server};

/// How often the files are checked. Their contents are compared, because renewal tools may preserve timestamps, swap
/// symbolic links or write in place.
const LOOK_EVERY: Duration = Duration::from_secs(2);

/// A replaceable TLS server configuration. New connections use the latest one, and existing connections are not
/// affected.
pub struct LiveServer {
    config: ArcSwap<ServerConfig>,
}

/// Watches the TLS files and updates a [`ReloadableTls`] when they change.
pub struct Follower {
    live: Arc<LiveServer>,
    files: TlsFiles,
    seen: Contents,
    told: String,
}

impl LiveServer {
    /// A configuration without files. Change it with [`ReloadableTls::replace`].
    #[must_use]
    pub fn new(config: ServerConfig) -> Arc<Self> {
        Arc::new(Self { config: ArcSwap::from_pointee(config) })
    }

    /// Loads the files and returns their watcher. Blocks on disk IO.
    ///
    /// # Errors
    /// [`TlsError`] for the first file that cannot be used.
    pub fn open(files: TlsFiles) -> Result<Follower, TlsError> {
        let seen = Contents::read(&files)?;
        let (config, own) = server::configuration(&seen, &files)?;
        if let Some(key) = file_contents::open_to_all(&files) {
            tracing::warn!(key = %key.display(), "the TLS key is world-readable; run chmod o-r on it");
        }
        complain_of(&own, &files);
        Ok(Follower { live: Self::new(config), files, seen, told: String::new() })
    }

    /// Sets the configuration for new connections.
    pub fn replace(&self, config: ServerConfig) {
        self.config.store(Arc::new(config));
    }

    /// The configuration for a new connection.
    #[must_use]
    pub fn now(&self) -> Arc<ServerConfig> {
        self.config.load_full()
    }
}

impl Follower {
    /// The configuration that this watcher updates.
    #[must_use]
    pub fn live(&self) -> &Arc<LiveServer> {
        &self.live
    }

    /// Reloads changed files until `stop`. Unusable files leave the configuration unchanged and are logged once.
    pub async fn follow(&mut self, stop: CancellationToken) {
        while stop.run_until_cancelled(tokio::time::sleep(LOOK_EVERY)).await.is_some() {
            let files = self.files.clone();
            let Ok(read) = tokio::task::spawn_blocking(move || Contents::read(&files)).await else { return };
            if let Some(complaint) = self.look(read) {
                tracing::error!("cannot load the new TLS files; keeping the previous ones: {complaint}");
            }
        }
    }

    /// Applies the contents if they are new and valid. Returns the error to log, unless it repeats the previous one.
    fn look(&mut self, read: Result<Contents, TlsError>) -> Option<String> {
        let taken = match read {
            Ok(contents) if contents == self.seen => return None,
            Ok(contents) => {
                self.seen = contents;
                self.take()
            }
            Err(error) => Err(error),
        };
        let complaint = taken.err().map(|error| error.to_string()).unwrap_or_default();
        let is_new = !complaint.is_empty() && complaint != self.told;
        self.told.clone_from(&complaint);
        is_new.then_some(complaint)
    }

    fn take(&self) -> Result<(), TlsError> {
        let (config, own) = server::configuration(&self.seen, &self.files)?;
        self.live.replace(config);
        tracing::info!(cert = %self.files.cert.display(), name = own.common_name, "the new TLS files are in use");
        complain_of(&own, &self.files);
        Ok(())
    }
}

/// Warns about properties of the certificate that make clients reject it.
fn complain_of(own: &Facts, files: &TlsFiles) {
    let (cert, now_s) = (files.cert.display(), jiff::Timestamp::now().as_second());
    if own.not_after_s <= now_s {
        tracing::warn!(%cert, "the certificate has expired; renew it (no restart is needed)");
    } else if own.not_before_s > now_s {
        tracing::warn!(%cert, "the certificate is not valid yet; check this machine's clock");
    }
    if !own.for_servers {
        tracing::warn!(%cert, "the certificate's extended key usage does not allow servers; most clients will reject it");
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    fn pair() -> (String, String) {
        let key = KeyPair::generate().expect("key generation works");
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
    fn what_cannot_be_used_changes_nothing_and_is_told_once() {
        let (dir, first, second) = (tempfile::tempdir().unwrap(), pair(), pair());
        let files = write(dir.path(), &first.0, &first.1);
        let mut follower = LiveServer::open(files.clone()).unwrap();
        let live = follower.live().clone();
        let mut look = || follower.look(Contents::read(&files));
        let before = live.now();
        assert_eq!(look(), None, "the files are unchanged");
        write(dir.path(), &second.0, &first.1);
        assert!(look().unwrap().contains("cannot be used"), "the key belongs to another certificate");
        assert_eq!(look(), None, "the error is reported only once");
        std::fs::remove_file(&files.cert).unwrap();
        assert!(look().unwrap().contains("cannot be read"));
        assert_eq!(look(), None, "the error is reported only once");
        assert!(Arc::ptr_eq(&before, &live.now()), "the first certificate stays in use");
        write(dir.path(), &second.0, &second.1);
        assert_eq!(look(), None);
        assert!(!Arc::ptr_eq(&before, &live.now()), "the second certificate is in use");
    }
}

//~ LOOK_EVERY>POLL_INTERVAL LiveServer>ReloadableTls Follower>TlsFileWatcher follower>watcher follow>watch told>last_error look>reload take>apply taken>applied complaint>message complain_of>warn_about now>current own>info what_cannot_be_used_changes_nothing_and_is_told_once>unusable_files_are_ignored_and_reported_once
