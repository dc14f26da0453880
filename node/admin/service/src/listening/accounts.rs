//! Adds, lists and deletes the listener accounts of a mount.

use std::collections::BTreeSet;

use autoradio_cluster::{caller::Requester, password, raft::RaftHandle};
use autoradio_machine::{Catalog, Command, ListWrite, ListenerAccount, MD5_PREFIX, MountName};
use autoradio_placement::mounts::aac_sibling::is_sibling;
use autoradio_proto::{
    admin::{
        AddListenersReply, AddedListener, LISTENER_PASSWORDS_MAX, ListListenersReply, ListenerInfo, NewListener,
        RejectedListener,
    },
    failure,
};
use autoradio_text::{Action, InvalidValue, advise, invalid};
use tonic::{Code, Status};

use super::{check_count, conflict, write};
use crate::{
    error::{from_refusal, no_mount},
    mounts::{self, ATTEMPTS_MAX},
};

/// An account that is ready to be stored.
struct Prepared {
    added: AddedListener,
    account: ListenerAccount,
}

/// Adds accounts. Invalid entries are reported in the reply, and the valid entries are added regardless.
pub(crate) async fn add(
    context: &crate::Context,
    caller: &Requester,
    mount: &MountName,
    listeners: Vec<NewListener>,
    replace: bool,
) -> Result<AddListenersReply, Status> {
    let raft = &context.raft;
    check_count("accounts", listeners.len(), ListWrite::ENTRIES_MAX)?;
    let passwords = listeners.iter().filter(|listener| !listener.password.is_empty()).count();
    check_count("passwords", passwords, LISTENER_PASSWORDS_MAX)?;
    let mut catalog = catalog_with(raft, mount).await?;
    if let Some(copy) = catalog.mounts.get(mount).filter(|it| is_sibling(it)).and_then(|it| it.transcode.as_ref()) {
        return Err(failure::conflict(format!(
            "{mount} is the AAC copy for HLS, so it shares the accounts of {0}; add the account to {0} instead",
            copy.source
        )));
    }
    let (mut reply, mut prepared, mut listed) = (AddListenersReply::default(), Vec::new(), BTreeSet::new());
    for listener in listeners {
        let name = listener.name.clone();
        if !listed.insert(name.clone()) {
            reply.rejected.push(RejectedListener { name, reason: "the name is listed twice".into() });
        } else if !replace && catalog.account(mount, &name).is_some() {
            reply.existing.push(name);
        } else {
            match prepare(listener).await {
                Ok(account) => prepared.push(account),
                Err(status) if status.code() == Code::InvalidArgument => {
                    reply.rejected.push(RejectedListener { name, reason: status.message().into() });
                }
                Err(status) => return Err(status),
            }
        }
    }
    let is_open = |catalog: &Catalog| catalog.mounts.get(mount).is_some_and(|settings| !settings.require_account);
    let was_open = is_open(&catalog);
    let stored = async {
        for _ in 0..ATTEMPTS_MAX {
            if prepared.is_empty() || store(context, caller, &catalog, mount, &prepared).await? {
                reply.added = prepared.into_iter().map(|prepared| prepared.added).collect();
                return Ok(reply);
            }
            catalog = catalog_with(raft, mount).await?;
            let exists = |it: &mut Prepared| !replace && catalog.account(mount, &it.added.name).is_some();
            reply.existing.extend(prepared.extract_if(.., exists).map(|it| it.added.name));
        }
        Err(conflict("listener accounts"))
    };
    match stored.await {
        Err(status) if was_open && !raft.with_catalog(is_open) => {
            Err(failure::after(&format!("{mount} now requires an account"), &status))
        }
        result => result,
    }
}

/// Turns on the mount's `require_account`, then writes the accounts. Returns false if a concurrent change conflicted.
async fn store(
    context: &crate::Context,
    caller: &Requester,
    catalog: &Catalog,
    mount: &MountName,
    prepared: &[Prepared],
) -> Result<bool, Status> {
    let raft = &context.raft;
    let accounts = prepared.iter().map(|it| (it.added.name.as_str(), Some(&it.account)));
    let accounts = ListWrite::accounts(mount, catalog.revision, accounts);
    if catalog.mounts.get(mount).is_some_and(|settings| !settings.require_account) {
        // Check the limits first, so that a rejected request does not turn on `require_account`.
        let checked = raft.read(|machine| machine.check_values(&Command::List(accounts.clone())));
        checked.map_err(|refusal| from_refusal(&refusal))?;
        let closed = mounts::change(context, caller, mount, |settings| {
            settings.require_account = true;
            Ok(())
        });
        closed.await?;
    }
    write(raft, caller, accounts).await
}

/// Checks an entry and hashes its password. Fails with `InvalidArgument` if the entry is invalid.
async fn prepare(listener: NewListener) -> Result<Prepared, Status> {
    let NewListener { name, password, password_hash } = listener;
    ListenerAccount::check_name(&name).map_err(failure::invalid)?;
    let (generated, password_hash) = match (password.is_empty(), password_hash.is_empty()) {
        (true, true) => password::generate()?,
        (false, true) => (String::new(), password::hash(password).await?),
        (true, false) => (String::new(), imported_hash(&password_hash).map_err(failure::invalid)?),
        (false, false) => return Err(failure::invalid("give a password or a password hash, not both")),
    };
    Ok(Prepared { added: AddedListener { name, password: generated }, account: ListenerAccount { password_hash } })
}

/// The stored form of a hash from an htpasswd file.
pub(crate) fn imported_hash(hash: &str) -> Result<String, InvalidValue> {
    let is_md5 = hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    let password_hash = if is_md5 { format!("{MD5_PREFIX}{}", hash.to_ascii_lowercase()) } else { hash.to_owned() };
    let account = ListenerAccount { password_hash };
    account.check().map_err(|reason| {
        invalid!("{reason}; give the listener a new password").with_advice(Action::AddListenerAccount)
    })?;
    if !account.password_hash.starts_with(MD5_PREFIX) {
        password::check_hash(hash).map_err(|reason| format!("the password hash {reason}"))?;
    }
    Ok(account.password_hash)
}

fn hash_scheme(hash: &str) -> &'static str {
    let schemes = [(MD5_PREFIX, "md5"), ("$2", "bcrypt"), ("$argon2", "argon2"), ("$pbkdf2", "pbkdf2")];
    schemes.into_iter().find(|(prefix, _)| hash.starts_with(prefix)).map_or("unknown", |(_, scheme)| scheme)
}

pub(crate) async fn list(raft: &RaftHandle, mount: &MountName) -> Result<ListListenersReply, Status> {
    let catalog = mounts::latest(raft).await;
    let required = catalog.mounts.get(mount).ok_or_else(|| no_mount(mount.as_str()))?.require_account;
    let accounts = catalog.accounts.get(mount).into_iter().flatten();
    let listeners = accounts
        .map(|(name, it)| ListenerInfo { name: name.clone(), hash_scheme: hash_scheme(&it.password_hash).into() })
        .collect();
    Ok(ListListenersReply { listeners, required })
}

pub(crate) async fn delete(raft: &RaftHandle, caller: &Requester, mount: &MountName, name: &str) -> Result<(), Status> {
    for _ in 0..ATTEMPTS_MAX {
        let catalog = catalog_with(raft, mount).await?;
        if catalog.account(mount, name).is_none() {
            return Err(failure::not_found(advise!(
                Action::ListListenerAccounts.on(mount),
                "{mount} has no listener account {name}"
            )));
        }
        if write(raft, caller, ListWrite::accounts(mount, catalog.revision, [(name, None)])).await? {
            return Ok(());
        }
    }
    Err(conflict("listener accounts"))
}

/// Reads the catalog linearizably. Fails if the mount does not exist.
async fn catalog_with(raft: &RaftHandle, mount: &MountName) -> Result<Catalog, Status> {
    let catalog = mounts::current(raft).await?;
    if catalog.mounts.contains_key(mount) { Ok(catalog) } else { Err(no_mount(mount.as_str())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BCRYPT: &str = "$2y$10$S4qcH5d5hCzO1VhfqclxqOGzfV9HTe1KPQ5qqTUkA.o6K5e5AjzoK";

    #[test]
    fn hashes_of_icecast_are_imported() {
        let md5 = imported_hash("5EBE2294ECD0E0F08EAB7690D2A6EE69").unwrap();
        assert_eq!((md5.as_str(), hash_scheme(&md5)), ("$md5$5ebe2294ecd0e0f08eab7690d2a6ee69", "md5"));
        assert_eq!((imported_hash(BCRYPT).unwrap().as_str(), hash_scheme(BCRYPT)), (BCRYPT, "bcrypt"));
    }

    #[test]
    fn unusable_hashes_are_rejected_without_being_shown() {
        let costly = BCRYPT.replace("$10$", "$31$");
        for hash in ["5ebe2294", "hunter2", "$apr1$salt$hash", "$6$salt$hash", "{SHA}c2VjcmV0", "$2y$10$short", &costly]
        {
            assert!(!imported_hash(hash).expect_err(hash).to_string().contains(hash), "{hash}");
        }
    }
}
