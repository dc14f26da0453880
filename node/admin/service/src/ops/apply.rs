//! The `ApplyMounts` RPC, which brings the configuration to a desired state.

mod aliases;
mod cluster_settings;
mod difference;
mod dns;
mod downloads;
mod hooks;
mod listening;
mod lists;
mod parts;
mod passwords;
mod plan;
mod report;
#[cfg(test)]
mod tests;
mod users;
mod writes;

use std::collections::BTreeMap;

use autoradio_cluster::{caller::Requester, password};
use autoradio_machine::{Catalog, Compare, CompareResult, CompareTarget, DeleteRequest, Machine, Op, TxnRequest};
use autoradio_placement::ClusterView;
use autoradio_proto::{
    admin::{APPLY_MOUNTS_MAX, ApplyMountsReply, ApplyMountsRequest, MountChange},
    consent::Consent,
    failure,
};
use autoradio_schedule::Clock;
use tonic::Status;

pub(super) use self::users::{Users, described_user, users_of};
use self::{
    plan::{Plan, Step, invalid_mount, plan},
    writes::Writes,
};
use crate::{
    compute::compute_bulk, consequences, context::Context, error::from_refusal, files, mounts, roles::Role,
    service::view_now, shows,
};

/// The most changes in one transaction. A transaction may have 128 comparisons, and each change needs two.
const BATCH_CHANGES_MAX: usize = 64;
/// Maximum size of the values in a transaction: half the size limit of a Raft command. A transaction with a single
/// large mount may exceed this maximum.
const BATCH_BYTES_MAX: usize = 1 << 20;

pub(super) async fn run(
    context: &Context,
    caller: &Requester,
    mut request: ApplyMountsRequest,
) -> Result<ApplyMountsReply, Status> {
    let (wanted, dry_run) = (request.mounts.len(), request.dry_run);
    if wanted > APPLY_MOUNTS_MAX {
        let reason = format!("{wanted} mounts exceed the limit of {APPLY_MOUNTS_MAX} per request; split the file");
        return Err(failure::invalid(reason));
    }
    let raft = &context.raft;
    let before = ClusterView { catalog: mounts::current(raft).await?, ..view_now(context) };
    let (catalog, options) = (before.catalog.clone(), raft.configured_settings());
    let settings = cluster_settings::new_values(&catalog.settings, options, &request.settings)?;
    let unchanged_settings = request.settings.len() - settings.len();
    let view = cluster_settings::view_with(before.clone(), options, &settings);
    let (machine, now_ms) = (raft.read(Machine::clone), context.clock.now_ms());
    Box::pin(passwords::hash_all(&catalog, &users_of(&machine), &mut request)).await?;
    let clock = if request.playlists.is_some() || request.mounts.iter().any(|mount| mount.shows.is_some()) {
        let zone = autoradio_timetable::time_zone(&view.settings.zone()).await;
        Some(Clock { zone: zone.map_err(|error| Status::unavailable(error.to_string()))?, now_ms })
    } else {
        None
    };
    let planned = compute_bulk(move || {
        let mut plan = plan(&view, &request, clock.as_ref())?;
        let mut after = ClusterView { catalog: plan.after, ..view };
        let late = plan_around_mounts(&mut after, &machine, &request, now_ms)?;
        plan.after = after.catalog;
        Ok::<_, Status>((plan, late))
    });
    let (mut plan, mut late) = planned.await??;
    Box::pin(cluster_settings::check_all(raft, &before, &plan.after, &settings)).await?;
    let mut early = Writes::default();
    cluster_settings::plan(&catalog.settings, settings, &mut early, &mut late);
    // A caller who changes their own role or password cannot write afterwards.
    let who = raft.identify(caller).await.map_err(|refusal| from_refusal(&refusal))?;
    late.steps.sort_by_key(|(write, _)| write.user().map(|name| name == who.name()));
    plan.warnings.append(&mut late.warnings);
    check_against_store(context, &catalog, &plan)?;
    if dry_run {
        plan.warnings
            .extend(consequences::between(context, caller, catalog.clone(), plan.after.clone()).await?.sentences);
    } else {
        consequences::check(context, caller, catalog.clone(), plan.after.clone()).await?;
        assign_passwords(&mut plan.mounts).await?;
    }
    let caller = &caller.with_consent(Consent::Yes);
    let unchanged = u32::try_from(plan.unchanged + late.unchanged + unchanged_settings).unwrap_or(u32::MAX);
    let mut reply = ApplyMountsReply { unchanged, applies_all_kinds: true, ..ApplyMountsReply::default() };
    let written = async {
        write_each(context, caller, &catalog, early, dry_run, &mut reply).await?;
        write_all(context, caller, &catalog, &plan, dry_run, &mut reply.changes).await?;
        write_each(context, caller, &catalog, late, dry_run, &mut reply).await
    };
    match Box::pin(written).await {
        Ok(()) => {}
        Err(status) if reply.changes.is_empty() => return Err(status),
        // Report the failure in the reply, because the caller needs the passwords that were already generated.
        Err(status) => return Ok(ApplyMountsReply { failure: status.message().into(), ..reply }),
    }
    let names = plan.mounts.iter().map(|step| step.name.clone()).collect();
    reply.warnings.extend(plan.warnings);
    reply.warnings.extend(Box::pin(crate::expiry::after_mounts(context, names, &catalog)).await);
    Ok(reply)
}

/// Plans the listener accounts, DNS records, webhooks, bans and users. `after` has the final mounts and settings, and
/// gets the final DNS records.
fn plan_around_mounts(
    after: &mut ClusterView,
    machine: &Machine,
    request: &ApplyMountsRequest,
    now_ms: u64,
) -> Result<Writes, Status> {
    let (mut writes, prune) = (Writes::default(), request.prune);
    for mount in &request.mounts {
        listening::plan_accounts(&after.catalog, mount, prune, &mut writes)?;
    }
    if let Some(wanted) = &request.dns {
        dns::plan(after, &wanted.items, prune, &mut writes)?;
    }
    if let Some(wanted) = &request.hooks {
        hooks::plan(&after.catalog, &wanted.items, prune, &mut writes)?;
    }
    if let Some(wanted) = &request.bans {
        listening::plan_bans(&after.catalog, &wanted.items, prune, now_ms, &mut writes)?;
    }
    if let Some(wanted) = &request.users {
        let check_role = |role: &Role| match role {
            Role::Operator(path) if request.mounts.iter().any(|mount| mount.name == *path) => Ok(()),
            role => role.check_not_deleted(machine),
        };
        users::plan(&users_of(machine), &wanted.items, prune, check_role, &mut writes)?;
    }
    Ok(writes)
}

async fn write_each(
    context: &Context,
    caller: &Requester,
    catalog: &Catalog,
    writes: Writes,
    dry_run: bool,
    reply: &mut ApplyMountsReply,
) -> Result<(), Status> {
    for (write, mut changes) in writes.steps {
        if dry_run {
            changes.iter_mut().for_each(|change| change.password.clear());
        } else {
            reply.warnings.extend(write.run(context, caller, catalog).await?);
        }
        reply.changes.append(&mut changes);
    }
    Ok(())
}

/// Checks what the catalog does not show: the uploaded files.
fn check_against_store(context: &Context, before: &Catalog, plan: &Plan) -> Result<(), Status> {
    for Step { name, mount, .. } in &plan.mounts {
        let Some(mount) = mount else { continue };
        files::check(&context.raft, mount).map_err(|reason| invalid_mount(name, reason))?;
        let stored = before.mounts.get(name);
        for show in mount.shows.iter().filter(|show| stored.is_none_or(|it| it.show(show.id) != Some(show))) {
            let checked = shows::check_references(context, &plan.after, name, show);
            checked.map_err(|reason| invalid_mount(name, reason.within(format_args!("show {:?}", show.name))))?;
        }
    }
    Ok(())
}

/// Makes the changes in an order in which none lacks what it refers to, and adds each to `done`.
async fn write_all(
    context: &Context,
    caller: &Requester,
    catalog: &Catalog,
    plan: &Plan,
    dry_run: bool,
    done: &mut Vec<MountChange>,
) -> Result<(), Status> {
    let (early, late): (Vec<_>, Vec<_>) = plan.playlists.iter().partition(|step| step.precedes_mounts(catalog));
    for step in early {
        if !dry_run {
            step.write(context, caller).await?;
        }
        done.push(step.change.clone());
    }
    for batch in transactions(&plan.mounts) {
        if !dry_run {
            write(context, caller, catalog, batch).await?;
        }
        done.extend(batch.iter().flat_map(|step| step.changes.clone()));
    }
    for step in late {
        if !dry_run {
            step.write(context, caller).await?;
        }
        done.push(step.change.clone());
    }
    for step in &plan.downloads {
        if !dry_run {
            step.write(context, caller).await?;
        }
        done.push(step.change.clone());
    }
    for batch in crate::aliases::batches(&plan.aliases) {
        if !dry_run {
            crate::aliases::write(context, caller, catalog.revision, batch).await?;
        }
        done.extend(batch.iter().map(|step| aliases::change(&plan.after, step)));
    }
    if let Some((alerts, changes)) = &plan.alerts {
        if !dry_run {
            lists::write_alerts(context, caller, &catalog.alerts, alerts).await?;
        }
        done.extend_from_slice(changes);
    }
    Ok(())
}

/// Splits the steps into groups that fit one transaction each.
fn transactions(mut steps: &[Step]) -> impl Iterator<Item = &[Step]> {
    std::iter::from_fn(move || {
        let mut bytes = 0;
        let fits = |step: &&Step| {
            bytes += step.mount.as_ref().map_or(0, |mount| mount.to_json().len());
            bytes <= BATCH_BYTES_MAX
        };
        let count = steps.iter().take(BATCH_CHANGES_MAX).take_while(fits).count();
        steps.split_off(..count.max(1))
    })
}

async fn assign_passwords(steps: &mut [Step]) -> Result<(), Status> {
    // Hash each distinct password once: hashing is slow, and most mounts imported from Icecast share a password.
    let mut hashes: BTreeMap<&str, String> = BTreeMap::new();
    for step in steps {
        let (Some(mount), Some(given)) = (&mut step.mount, step.password.as_deref()) else { continue };
        if given.is_empty() {
            (step.changes[0].password, mount.password_hash) = password::generate()?;
        } else if let Some(hash) = hashes.get(given) {
            mount.password_hash.clone_from(hash);
        } else {
            mount.password_hash = password::hash(given.into()).await?;
            hashes.insert(given, mount.password_hash.clone());
        }
    }
    Ok(())
}

/// Writes the steps atomically, provided that their mounts have not changed since `catalog` was read.
async fn write(context: &Context, caller: &Requester, catalog: &Catalog, steps: &[Step]) -> Result<(), Status> {
    let mut txn = TxnRequest::default();
    for Step { name, mount, .. } in steps {
        let exists = if catalog.mounts.contains_key(name) { CompareResult::Greater } else { CompareResult::Equal };
        txn.compare.push(mounts::compare(name.key(), exists, CompareTarget::Create(0)));
        txn.compare.push(Compare::unchanged_since(name.key(), catalog.revision));
        txn.success.push(match mount {
            Some(mount) => mounts::put(name, mount),
            None => Op::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() }),
        });
    }
    let is_written = mounts::write(context, caller, txn).await?;
    is_written.then_some(()).ok_or_else(|| Status::aborted("mounts were changed concurrently; try again"))
}
