//! Replaces the passwords of a request with hashes, so that planning only compares texts.

use autoradio_cluster::password;
use autoradio_machine::Catalog;
use autoradio_proto::{
    admin::{ApplyMountsRequest, WantedMount},
    failure,
};
use tonic::Status;

use super::{Users, plan::invalid_mount, report::Subject};
use crate::{
    logins::{Holder, hash_chosen},
    service::parse,
};

pub(super) async fn hash_all(catalog: &Catalog, users: &Users, request: &mut ApplyMountsRequest) -> Result<(), Status> {
    for wanted in &mut request.mounts {
        hash_in_mount(catalog, wanted).await?;
    }
    for user in request.users.iter_mut().flat_map(|users| &mut users.items) {
        let stored = users.get(&user.name).and_then(|stored| stored.password_hash.as_deref());
        let hashed = to_hash(Holder::Person(&user.name), &mut user.password, &mut user.password_hash, stored).await;
        hashed.map_err(|status| Subject { mount: "", kind: "user", name: &user.name }.failed(&status))?;
    }
    Ok(())
}

async fn hash_in_mount(catalog: &Catalog, wanted: &mut WantedMount) -> Result<(), Status> {
    let name = parse(&wanted.name)?;
    let mount = catalog.mounts.get(&name);
    let stored = mount.map(|mount| mount.password_hash.as_str());
    if wanted.replaces_password {
        let hashed = to_hash(Holder::Program, &mut wanted.password, &mut wanted.password_hash, stored).await;
        hashed.map_err(|status| invalid_mount(&name, failure::message(&status)))?;
    }
    // An import does not replace a password that was generated here.
    let imported = stored.filter(|hash| wanted.follows_password && !password::is_quick(hash));
    wanted.follows_password = match imported {
        Some(hash) if !wanted.password.is_empty() => !is_password_of(hash, &wanted.password).await?,
        _ => false,
    };
    for dj in wanted.djs.iter_mut().flat_map(|djs| &mut djs.items) {
        let stored = mount.and_then(|mount| mount.djs.get(&dj.name)).map(|dj| dj.password_hash.as_str());
        let hashed = to_hash(Holder::Person(&dj.name), &mut dj.password, &mut dj.password_hash, stored).await;
        hashed.map_err(|status| Subject { mount: name.as_str(), kind: "dj", name: &dj.name }.failed(&status))?;
    }
    for account in wanted.listeners.iter_mut().flat_map(|listeners| &mut listeners.items) {
        let stored = catalog.account(&name, &account.name).map(|account| account.password_hash.as_str());
        let hashed = to_hash(Holder::Program, &mut account.password, &mut account.password_hash, stored).await;
        let subject = Subject { mount: name.as_str(), kind: "listener", name: &account.name };
        hashed.map_err(|status| subject.failed(&status))?;
    }
    Ok(())
}

/// Empties `password`, and sets `hash`. That is the stored hash if it matches, because a new one has another salt.
async fn to_hash(
    holder: Holder<'_>,
    password: &mut String,
    hash: &mut String,
    stored: Option<&str>,
) -> Result<(), Status> {
    let password = std::mem::take(password);
    if password.is_empty() {
        return Ok(());
    }
    if !hash.is_empty() {
        return Err(failure::invalid("it has both a password and a hash"));
    }
    *hash = match stored {
        Some(stored) if is_password_of(stored, &password).await? => stored.to_owned(),
        _ => hash_chosen(holder, password).await?,
    };
    Ok(())
}

async fn is_password_of(hash: &str, given: &str) -> Result<bool, Status> {
    password::check(hash, given, None).await.map_err(|busy| Status::unavailable(busy.to_string()))
}
