//! Checks a source's credentials against the mount's password and its DJs.

use std::net::IpAddr;

use autoradio_cluster::password;
use autoradio_machine::{Mount, MountName, TRANSCODER_PRIORITY};
use subtle::ConstantTimeEq;

use super::{Credentials, Ingest, IngestError, password_rehash::Rehash};

/// An authenticated source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The DJ's name, or the empty string for the mount's own user. `None` if the credentials name no user.
    pub(super) dj: Option<String>,
    pub(super) priority: i32,
}

impl Ingest {
    /// Checks credentials without claiming the mount. [`Ingest::publish`] includes this check.
    ///
    /// # Errors
    /// The mount does not exist, the credentials are not valid now, or too many password checks are queued.
    pub async fn authenticate(
        &self,
        name: &MountName,
        credentials: &Credentials,
        from: IpAddr,
    ) -> Result<Identity, IngestError> {
        let mount = self.context().find_mount(name).await.ok_or(IngestError::UnknownMount)?;
        self.identify(name, &mount, credentials, from).await
    }

    pub(super) async fn identify(
        &self,
        name: &MountName,
        mount: &Mount,
        credentials: &Credentials,
        from: IpAddr,
    ) -> Result<Identity, IngestError> {
        let now_ms = || self.context().peers.keyring().time().now_ms();
        let (user, password) = match credentials {
            Credentials::Missing => return Err(IngestError::Unauthorized),
            Credentials::Transcoder { .. } => return Ok(Identity { dj: None, priority: TRANSCODER_PRIORITY }),
            Credentials::User { user, password } => (Some(user), password),
            Credentials::Password(password) => (None, password),
            Credentials::GenericUser { user, password } => {
                ((*user == mount.username || mount.djs.contains_key(user)).then_some(user), password)
            }
        };
        let (is_valid, dj, priority) = match user.and_then(|user| Some((user, mount.djs.get(user)?))) {
            Some((user, dj)) => {
                let is_correct = password::check(&dj.password_hash, password, Some(from)).await?;
                (is_correct && dj.may_send(now_ms()), user.as_str(), dj.priority)
            }
            None => {
                // Always check both the user name and the password, so that a wrong user name takes as long as a wrong
                // password.
                let is_user = user.is_none_or(|user| user.as_bytes().ct_eq(mount.username.as_bytes()).into());
                (self.is_mount_password(name, mount, password, from).await? && is_user, "", 0)
            }
        };
        if !is_valid {
            return Err(IngestError::Unauthorized);
        }
        let priority = mount.takeover_priority(dj, now_ms()).unwrap_or(priority);
        Ok(Identity { dj: user.map(|_| dj.to_owned()), priority })
    }

    /// Checks the mount's own password. If it is correct and its hash is outdated, queues an upgrade of the hash.
    async fn is_mount_password(
        &self,
        name: &MountName,
        mount: &Mount,
        password: &str,
        from: IpAddr,
    ) -> Result<bool, password::Busy> {
        let is_correct = password::check(&mount.password_hash, password, Some(from)).await?;
        if is_correct && let Some(new_hash) = password::rehash_if_generated(&mount.password_hash, password) {
            let rehash = Rehash { mount: name.clone(), old_hash: mount.password_hash.clone(), new_hash };
            // If the queue is full, the next login tries again.
            let _queued = self.inner.rehashes.try_send(rehash);
        }
        Ok(is_correct)
    }
}
