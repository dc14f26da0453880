//! Sources' credentials.

use std::net::IpAddr;

use autoradio_cluster::{password, peer::Peers};
use autoradio_icy::response_heads::Refuse;
use autoradio_machine::{Mount, MountName};
use subtle::ConstantTimeEq;
use tokio::sync::mpsc;

use super::password_rehash::{Renewal, keep_renewing};
use crate::context::Context;

/// Hashes that wait to be renewed; the next login of who is left out has another go.
const RENEWALS_MAX: usize = 256;

/// Who may send to a mount.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sender {
    /// The dj; empty for the mount's own user.
    pub(crate) dj: String,
    pub(crate) priority: i32,
}

/// Checks credentials. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Auth {
    renewals: mpsc::Sender<Renewal>,
    /// Whose time a dj's is.
    peers: Peers,
}

impl Auth {
    /// Starts what renews old hashes.
    pub(crate) fn start(context: &Context) -> Self {
        let (renewals, waiting) = mpsc::channel(RENEWALS_MAX);
        context.lasting.finish("the renewal of hashes", (context.clone(), waiting), |(context, waiting), _| {
            Box::pin(keep_renewing(context, waiting))
        });
        Self { renewals, peers: context.peers.clone() }
    }

    /// Who has these credentials; `None` where they are not the mount's, nor those of a dj whose time it is.
    ///
    /// # Errors
    /// Too many are being checked.
    pub(crate) async fn check(
        &self,
        name: &MountName,
        mount: &Mount,
        (user, password): (&str, &str),
        from: IpAddr,
    ) -> Result<Option<Sender>, Refuse> {
        let now_ms = || self.peers.keyring().time().now_ms();
        let sender = |dj: &str, usual| Sender {
            dj: dj.to_owned(),
            priority: mount.takeover_priority(dj, now_ms()).unwrap_or(usual),
        };
        if let Some(dj) = mount.djs.get(user) {
            let right = password::check(&dj.password_hash, password, Some(from)).await;
            let right = right.map_err(|busy| Refuse::Busy(busy.to_string()))? && dj.may_send(now_ms());
            return Ok(right.then(|| sender(user, dj.priority)));
        }
        // Both are checked always: a wrong name takes as long as a wrong password.
        let user_right = bool::from(user.as_bytes().ct_eq(mount.username.as_bytes()));
        let right = self.check_password(name, mount, password, from).await? && user_right;
        Ok(right.then(|| sender("", 0)))
    }

    /// Whether this is the mount's password, whoever says it (Shoutcast's `pass=`).
    ///
    /// # Errors
    /// Too many are being checked. Not that the password is wrong: encoders give up then, and who tries passwords would take
    /// stations off the air.
    pub(crate) async fn check_password(
        &self,
        name: &MountName,
        mount: &Mount,
        password: &str,
        from: IpAddr,
    ) -> Result<bool, Refuse> {
        let right = password::check(&mount.password_hash, password, Some(from)).await;
        let right = right.map_err(|busy| Refuse::Busy(busy.to_string()))?;
        if right && let Some(after) = password::renewed(&mount.password_hash, password) {
            // Where many wait already, the next login does it.
            let _waits =
                self.renewals.try_send(Renewal { mount: name.clone(), before: mount.password_hash.clone(), after });
        }
        Ok(right)
    }
}
