//! Authenticates a panel request by a mount's password or as a cluster user.

use std::collections::BTreeSet;

use autoradio_cluster::{caller::Requester, password};
use autoradio_http::panel::rules::ADMIN;
use autoradio_machine::{Mount, MountName};
use tonic::Status;

use super::{PanelRequest, no_source};
use crate::{
    error::{from_raft, from_refusal},
    logins::check_encryption,
    mounts,
};

/// Maximum number of slow password hashes that are checked when a request names no mount. Without a limit, one request
/// could trigger a thousand checks.
const SLOW_HASHES_MAX: usize = 2;

/// The authenticated caller and the mounts that they may manage.
pub(super) struct Login {
    pub(super) asker: Requester,
    pub(super) mounts: Vec<MountName>,
}

fn unauthenticated() -> Status {
    Status::unauthenticated(
        "You need to authenticate with the mount's password or as an operator. For an imported mount, add mount= \
         to the URL. To create an operator, run radioctl user add",
    )
}

/// Checks the request's password against the mount `only`, or against all mounts if that is `None`.
pub(super) async fn login(call: &PanelRequest, only: Option<&MountName>) -> Result<Login, Status> {
    let by_query = || call.head.parameter("pass").map(|password| (ADMIN.to_owned(), password.to_owned()));
    let (user, password) = call.head.basic_auth().or_else(by_query).ok_or_else(unauthenticated)?;
    let all = call.view.catalog.mounts.iter().map(|(name, mount)| (name, &**mount));
    let candidates: Vec<(&MountName, &Mount)> = all.filter(|(name, _)| only.is_none_or(|only| only == *name)).collect();
    if only.is_some() && candidates.is_empty() {
        return Err(no_source());
    }
    let (from, raft, mut slow) = (call.client.address, &call.context.raft, 0..SLOW_HASHES_MAX);
    let user_mounts = || candidates.iter().filter(|(_, mount)| user == mount.username || user == ADMIN);
    // Check each hash only once, because mounts imported with the same password share one hash.
    let mut tried = BTreeSet::new();
    for (name, mount) in user_mounts() {
        if !tried.insert(&mount.password_hash) || !(password::is_quick(&mount.password_hash) || slow.next().is_some()) {
            continue;
        }
        let right = password::check(&mount.password_hash, &password, Some(from.ip())).await;
        if right.map_err(|busy| Status::unavailable(busy.to_string()))? {
            return Ok(Login {
                asker: Requester::panel((*name).clone(), "an admin panel".to_owned()),
                mounts: user_mounts()
                    .filter(|(_, other)| other.password_hash == mount.password_hash)
                    .map(|(name, _)| (*name).clone())
                    .collect(),
            });
        }
        tokio::task::coop::consume_budget().await;
    }
    // The password is not checked, so the response is the same for a right one.
    if !call.view.settings.insecure_logins
        && let Err(reason) = check_encryption(&call.client, &call.head, &call.context.http.config.trusted_proxies)
    {
        return Err(Status::unauthenticated(format!("You need to authenticate with the mount's password. {reason}")));
    }
    let checked = raft.check_password(&user, &password, from.ip()).await;
    checked.map_err(|error| if error.refusal().is_some() { unauthenticated() } else { from_raft(&error) })?;
    let asker = Requester::at(from.to_string()).as_user(&user);
    let permitted = raft.read_as(&asker, |machine, who| {
        let may = |name: &&MountName| mounts::permit_change(machine, who, name).is_ok();
        Ok(candidates.iter().map(|(name, _)| *name).filter(may).cloned().collect::<Vec<_>>())
    });
    let mounts = permitted.await.map_err(|refusal| from_refusal(&refusal))?;
    match only {
        Some(name) if mounts.is_empty() => {
            Err(Status::permission_denied(format!("{user} is not an operator of {name}")))
        }
        _ => Ok(Login { asker, mounts }),
    }
}
