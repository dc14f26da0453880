//! Makes mounts what they are wanted to be. They are checked as they will be together, so that their order does not matter.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_cluster::{caller::Asker, password};
use autoradio_machine::{Catalog, CompareResult, CompareTarget, DeleteRequest, Mount, MountName, Op, TxnRequest};
use autoradio_policy::{ClusterView, alias, fallback, hls, relay, transcode};
use autoradio_proto::admin::{ApplyMountsReply, ApplyMountsRequest, MountChange, WantedMount};
use tonic::Status;

use super::difference::difference;
use crate::{
    admin::{files, mounts, relay_urls, service::parse, settings},
    context::Context,
};

/// Changes in one transaction, which may have 128 comparisons: two for each.
const TOGETHER_MAX: usize = 64;

/// What is to happen to one mount.
struct Step<'a> {
    name: MountName,
    /// `None` to delete it.
    mount: Option<Mount>,
    /// For one that is new: its password, or nothing to have one made.
    password: Option<&'a str>,
    change: MountChange,
}

pub(super) async fn run(
    context: &Context,
    asker: &Asker,
    request: &ApplyMountsRequest,
) -> Result<ApplyMountsReply, Status> {
    let view = ClusterView { catalog: mounts::current(&context.raft).await?, ..(*context.view.now()).clone() };
    let mut steps = plan(&view, request)?;
    for Step { name, mount, .. } in &steps {
        mount.iter().try_for_each(|mount| files::check(&context.raft, mount)).map_err(|why| unfit(name, &why))?;
    }
    let unchanged = request.mounts.len() - steps.iter().filter(|step| step.mount.is_some()).count();
    let mut reply = ApplyMountsReply { unchanged: u32::try_from(unchanged).unwrap_or(u32::MAX), ..Default::default() };
    if !request.dry_run {
        give_passwords(&mut steps).await?;
    }
    for together in steps.chunks(TOGETHER_MAX) {
        let written = if request.dry_run { Ok(()) } else { write(context, asker, &view.catalog, together).await };
        match written {
            Ok(()) => reply.changes.extend(together.iter().map(|step| step.change.clone())),
            Err(status) if reply.changes.is_empty() => return Err(status),
            // The passwords of what was made must still be told.
            Err(status) => return Ok(ApplyMountsReply { failure: status.message().into(), ..reply }),
        }
    }
    Ok(reply)
}

fn unfit(name: &MountName, why: &str) -> Status {
    Status::invalid_argument(format!("{name}: {why}; nothing was changed"))
}

fn plan<'a>(view: &ClusterView, request: &'a ApplyMountsRequest) -> Result<Vec<Step<'a>>, Status> {
    let change = |name: &MountName, action: &str, settings| MountChange {
        name: name.to_string(),
        action: action.into(),
        settings,
        password: String::new(),
    };
    let (mut after, mut steps, mut named) = (view.clone(), Vec::new(), BTreeSet::new());
    for wanted in &request.mounts {
        let name = parse(&wanted.name)?;
        if !named.insert(name.clone()) {
            return Err(unfit(&name, "it is named twice"));
        }
        let present = view.catalog.mounts.get(&name);
        if present.is_some() && request.only_new {
            continue;
        }
        if present.is_none() {
            name.check_not_reserved().map_err(|why| unfit(&name, &why))?;
        }
        let old = present.map(|mount| Mount::clone(mount)).unwrap_or_default();
        let new = as_wanted(old.clone(), wanted, &request.known_settings).map_err(|why| unfit(&name, &why))?;
        if new != old {
            let change = change(&name, if present.is_some() { "change" } else { "create" }, difference(&old, &new));
            after.catalog.mounts.insert(name.clone(), Arc::new(new.clone()));
            steps.push(Step {
                name,
                mount: Some(new),
                password: present.is_none().then_some(&wanted.password),
                change,
            });
        }
    }
    // A sibling in AAC is in no file: it goes when its mount wants it no more.
    for (name, _) in
        view.catalog.mounts.iter().filter(|(name, it)| request.prune && !named.contains(name) && !hls::is_sibling(it))
    {
        after.catalog.mounts.remove(name);
        steps.push(Step { name: name.clone(), mount: None, password: None, change: change(name, "delete", vec![]) });
    }
    for (name, mount) in after.catalog.mounts.iter().filter(|(_, mount)| !hls::is_sibling(mount)) {
        let Err(why) = check(&after, name, mount) else { continue };
        // What was wrong before, and is not touched, stops nothing.
        if view.catalog.mounts.get(name) != Some(mount) || check(view, name, mount).is_ok() {
            return Err(unfit(name, &why));
        }
    }
    Ok(steps)
}

/// With the settings that are wanted, and no others. Passwords and djs stay.
fn as_wanted(mut mount: Mount, wanted: &WantedMount, known: &[String]) -> Result<Mount, String> {
    let mut wanted_settings = wanted.settings.clone().unwrap_or_default();
    relay_urls::restore(&mount, &mut wanted_settings)?;
    known.iter().try_for_each(|setting| settings::clear(&mut mount, setting))?;
    mount.transcode = None;
    mount.username = if wanted.username.is_empty() { settings::USERNAME } else { &wanted.username }.into();
    settings::check_username(&mount.username)?;
    settings::apply(&mut mount, wanted_settings)?;
    mount.check_programme()?;
    Ok(mount)
}

fn check(view: &ClusterView, name: &MountName, mount: &Mount) -> Result<(), String> {
    hls::check(&view.catalog, name, mount)?;
    fallback::check(view, name, mount)?;
    alias::check_sid(&view.catalog, name, mount)?;
    relay::check_relay(&view.catalog, mount)?;
    transcode::check(&view.catalog, name, mount)
}

async fn give_passwords(steps: &mut [Step<'_>]) -> Result<(), Status> {
    // Hashing is slow, and most of an Icecast's mounts share one password.
    let mut hashes: BTreeMap<&str, String> = BTreeMap::new();
    for step in steps {
        let (Some(mount), Some(given)) = (&mut step.mount, step.password) else { continue };
        if given.is_empty() {
            (step.change.password, mount.password_hash) = password::make()?;
        } else if let Some(hash) = hashes.get(given) {
            mount.password_hash.clone_from(hash);
        } else {
            mount.password_hash = password::hash(given.into()).await?;
            hashes.insert(given, mount.password_hash.clone());
        }
    }
    Ok(())
}

/// Writes all of these or none, if they are still as in the catalog that they were planned by.
async fn write(context: &Context, asker: &Asker, catalog: &Catalog, steps: &[Step<'_>]) -> Result<(), Status> {
    let mut txn = TxnRequest::default();
    for Step { name, mount, .. } in steps {
        let created = CompareTarget::Create(catalog.created(name).cast_signed());
        txn.compare.push(mounts::compare(name.key(), CompareResult::Equal, created));
        txn.compare.push(mounts::unchanged_since(name.key(), catalog.revision));
        txn.success.push(match mount {
            Some(mount) => mounts::put(name, mount),
            None => Op::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() }),
        });
    }
    let is_written = mounts::transact(&context.raft, asker, txn).await?;
    is_written.then_some(()).ok_or_else(|| Status::aborted("mounts were changed by others at the same time; try again"))
}
