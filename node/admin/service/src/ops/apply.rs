//! The `ApplyMounts` RPC. All mounts are validated in their final state, so their order in the request does not matter.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_cluster::{caller::Requester, password};
use autoradio_machine::{Catalog, CompareResult, CompareTarget, DeleteRequest, Mount, MountName, Op, TxnRequest};
use autoradio_placement::aac_sibling;
use autoradio_placement::relay_address;
use autoradio_placement::{ClusterView, alias, fallback, transcode};
use autoradio_proto::{
    admin::{APPLY_MOUNTS_MAX, ApplyMountsReply, ApplyMountsRequest, MountChange, WantedMount},
    failure,
};
use autoradio_settings::redacted_urls;
use autoradio_text::InvalidValue;
use tokio::task::spawn_blocking;
use tonic::Status;

use super::difference::difference;
use crate::{context::Context, files, mounts, service::parse, settings};

/// The most changes in one transaction. A transaction may have 128 comparisons, and each change needs two.
const BATCH_CHANGES_MAX: usize = 64;
/// Maximum size of the values in a transaction: half the size limit of a Raft command. A transaction with a single
/// large mount may exceed this maximum.
const BATCH_BYTES_MAX: usize = 1 << 20;

/// The planned change to one mount.
struct Step {
    name: MountName,
    /// The new configuration, or `None` to delete the mount.
    mount: Option<Mount>,
    /// The password of a new mount, or an empty string to generate one. `None` for an existing mount.
    password: Option<String>,
    change: MountChange,
}

pub(super) async fn run(
    context: &Context,
    caller: &Requester,
    request: ApplyMountsRequest,
) -> Result<ApplyMountsReply, Status> {
    let (wanted, dry_run) = (request.mounts.len(), request.dry_run);
    if wanted > APPLY_MOUNTS_MAX {
        let reason = format!("{wanted} mounts exceed the limit of {APPLY_MOUNTS_MAX} per request; split the file");
        return Err(failure::invalid(reason));
    }
    let view = ClusterView { catalog: mounts::current(&context.raft).await?, ..(*context.view.now()).clone() };
    let catalog = view.catalog.clone();
    // Plan on a blocking thread: thousands of mounts would delay audio and heartbeats on an async worker.
    let planned = spawn_blocking(move || plan(&view, &request)).await;
    let mut steps = planned.map_err(|error| Status::internal(error.to_string()))??;
    for Step { name, mount, .. } in &steps {
        let Some(mount) = mount else { continue };
        files::check(&context.raft, mount).map_err(|reason| invalid_mount(name, reason))?;
        let supported = context.raft.read(|machine| machine.require_level(mount.level()));
        supported.map_err(|refusal| invalid_mount(name, refusal))?;
    }
    let unchanged = wanted - steps.iter().filter(|step| step.mount.is_some()).count();
    let mut reply = ApplyMountsReply { unchanged: u32::try_from(unchanged).unwrap_or(u32::MAX), ..Default::default() };
    if !dry_run {
        assign_passwords(&mut steps).await?;
    }
    for batch in transactions(&steps) {
        let written = if dry_run { Ok(()) } else { write(context, caller, &catalog, batch).await };
        match written {
            Ok(()) => reply.changes.extend(batch.iter().map(|step| step.change.clone())),
            Err(status) if reply.changes.is_empty() => return Err(status),
            // Report the failure in the reply, because the caller needs the passwords of the mounts already created.
            Err(status) => return Ok(ApplyMountsReply { failure: status.message().into(), ..reply }),
        }
    }
    let names = steps.iter().map(|step| step.name.clone()).collect();
    Ok(ApplyMountsReply { warnings: Box::pin(crate::expiry::after_mounts(context, names, &catalog)).await, ..reply })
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

fn invalid_mount(name: &MountName, reason: impl std::fmt::Display) -> Status {
    failure::invalid(format!("{name}: {reason}; nothing was changed"))
}

fn plan(view: &ClusterView, request: &ApplyMountsRequest) -> Result<Vec<Step>, Status> {
    let change = |name: &MountName, action: &str, settings| MountChange {
        name: name.to_string(),
        action: action.into(),
        settings,
        password: String::new(),
    };
    let (mut after, mut steps, mut listed) = (view.clone(), Vec::new(), BTreeSet::new());
    for wanted in &request.mounts {
        let name = parse(&wanted.name)?;
        if !listed.insert(name.clone()) {
            return Err(invalid_mount(&name, "the mount is listed twice"));
        }
        let present = view.catalog.mounts.get(&name);
        if present.is_some() && request.only_new {
            continue;
        }
        if present.is_none() {
            name.check_not_reserved().map_err(|reason| invalid_mount(&name, reason))?;
        }
        let old = present.map(|mount| Mount::clone(mount)).unwrap_or_default();
        let mut new = with_wanted_settings(old.clone(), wanted, &request.known_settings)
            .map_err(|reason| invalid_mount(&name, reason))?;
        // `radioctl listener add` turns on `require_account`. If the file omits this setting, keep the stored value, so
        // that applying the file does not open the mount to everybody.
        if wanted.settings.as_ref().is_none_or(|settings| settings.require_account.is_none()) {
            new.require_account = old.require_account;
        }
        // Conversion is turned on only when a mount gets playlists, and a file that omits it does not change it later.
        if wanted.settings.as_ref().is_none_or(|settings| settings.convert_sources.is_none())
            && !old.playlist.is_empty()
            && !new.playlist.is_empty()
        {
            new.convert_sources = old.convert_sources;
        }
        settings::check_source_port(view, &name, &new).map_err(|reason| invalid_mount(&name, reason))?;
        if new != old {
            let change = change(&name, if present.is_some() { "change" } else { "create" }, difference(&old, &new));
            after.catalog.mounts.insert(name.clone(), Arc::new(new.clone()));
            steps.push(Step {
                name,
                mount: Some(new),
                password: present.is_none().then(|| wanted.password.clone()),
                change,
            });
        }
    }
    // Do not prune the AAC copy of an HLS mount: no file lists it. The cluster deletes the copy when its mount turns
    // `hls-aac` off.
    for (name, _) in view
        .catalog
        .mounts
        .iter()
        .filter(|(name, it)| request.prune && !listed.contains(name) && !aac_sibling::is_sibling(it))
    {
        after.catalog.mounts.remove(name);
        steps.push(Step { name: name.clone(), mount: None, password: None, change: change(name, "delete", vec![]) });
    }
    let (sids_before, sids_after) = (shared_sids(&view.catalog), shared_sids(&after.catalog));
    for (name, mount) in after.catalog.mounts.iter().filter(|(_, mount)| !aac_sibling::is_sibling(mount)) {
        let Err(reason) = check(&after, &sids_after, name, mount) else { continue };
        // An existing problem in an unchanged mount does not block the request.
        if view.catalog.mounts.get(name) != Some(mount) || check(view, &sids_before, name, mount).is_ok() {
            return Err(invalid_mount(name, reason));
        }
    }
    Ok(steps)
}

/// Resets the settings named in `known`, then applies the settings in `wanted`. Passwords and DJs are kept.
fn with_wanted_settings(mut mount: Mount, wanted: &WantedMount, known: &[String]) -> Result<Mount, String> {
    let mut wanted_settings = wanted.settings.clone().unwrap_or_default();
    redacted_urls::restore(&mount, &mut wanted_settings)?;
    known.iter().try_for_each(|setting| settings::clear(&mut mount, setting)).map_err(|error| error.to_string())?;
    mount.transcode = None;
    mount.username = if wanted.username.is_empty() { settings::DEFAULT_USERNAME } else { &wanted.username }.into();
    settings::check_username(&mount.username)?;
    settings::apply(&mut mount, wanted_settings)?;
    Ok(mount)
}

/// The SHOUTcast stream ids that several mounts use. Only these ids need a search for the conflicting mount.
fn shared_sids(catalog: &Catalog) -> BTreeSet<u32> {
    let mut seen = BTreeSet::new();
    catalog.mounts.values().filter_map(|mount| mount.sid).filter(|sid| !seen.insert(*sid)).collect()
}

fn check(view: &ClusterView, shared_sids: &BTreeSet<u32>, name: &MountName, mount: &Mount) -> Result<(), InvalidValue> {
    aac_sibling::check(&view.catalog, name, mount)?;
    fallback::check(view, name, mount)?;
    autoradio_playout::check_mount(&view.catalog, name, mount)?;
    if mount.shortcode.is_some() || mount.sid.is_some_and(|sid| shared_sids.contains(&sid)) {
        alias::check_sid(&view.catalog, name, mount)?;
    }
    relay_address::check_relay(&view.catalog, mount).map_err(|error| error.to_string())?;
    transcode::check(&view.catalog, name, mount)
}

async fn assign_passwords(steps: &mut [Step]) -> Result<(), Status> {
    // Hash each distinct password once: hashing is slow, and most mounts imported from Icecast share a password.
    let mut hashes: BTreeMap<&str, String> = BTreeMap::new();
    for step in steps {
        let (Some(mount), Some(given)) = (&mut step.mount, step.password.as_deref()) else { continue };
        if given.is_empty() {
            (step.change.password, mount.password_hash) = password::generate()?;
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
        txn.compare.push(mounts::unchanged_since(name.key(), catalog.revision));
        txn.success.push(match mount {
            Some(mount) => mounts::put(name, mount),
            None => Op::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() }),
        });
    }
    let is_written = mounts::transact(&context.raft, caller, txn).await?;
    is_written.then_some(()).ok_or_else(|| Status::aborted("mounts were changed concurrently; try again"))
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::MountSettings;

    use super::*;

    fn request(sids: impl Iterator<Item = u32>) -> ApplyMountsRequest {
        let mount = |(n, sid)| {
            let settings = Some(MountSettings { sid: Some(sid), ..MountSettings::default() });
            WantedMount { name: format!("/m{n}"), settings, ..WantedMount::default() }
        };
        ApplyMountsRequest { mounts: sids.enumerate().map(mount).collect(), ..ApplyMountsRequest::default() }
    }

    #[test]
    fn duplicate_stream_id_is_rejected() {
        let refused = plan(&ClusterView::default(), &request([1, 2, 1].into_iter())).err().unwrap();
        assert!(refused.message().contains("already uses sid 1"), "{refused}");
    }

    #[test]
    fn plan_rejects_what_the_store_would_reject() {
        let none = MountSettings::default;
        for settings in [
            MountSettings { sid: Some(0), ..none() },
            MountSettings { max_listeners: Some(0), ..none() },
            MountSettings { source_timeout_ms: Some(1), ..none() },
        ] {
            let mut request = request(1..=1);
            request.mounts[0].settings = Some(settings);
            assert!(plan(&ClusterView::default(), &request).is_err(), "{request:?}");
        }
    }

    #[test]
    fn conversion_is_turned_on_only_when_a_mount_gets_playlists() {
        let playlist: autoradio_machine::library::WeightedPlaylist = "night".parse().unwrap();
        let converts = |old: Mount, convert_sources| {
            let mut view = ClusterView::default();
            view.catalog.library.playlists.insert(playlist.name.clone(), Arc::default());
            view.catalog.mounts.insert("/m0".parse().unwrap(), Arc::new(old));
            let known_settings = vec!["playlist".into(), "convert-sources".into()];
            let mut request = ApplyMountsRequest { known_settings, ..request(1..=1) };
            request.mounts[0].settings =
                Some(MountSettings { playlist: vec!["night".into()], convert_sources, ..MountSettings::default() });
            plan(&view, &request).unwrap()[0].mount.as_ref().unwrap().convert_sources
        };
        let playing = |convert_sources| Mount { playlist: vec![playlist.clone()], convert_sources, ..Mount::default() };
        assert_eq!([None, Some(false)].map(|wanted| converts(Mount::default(), wanted)), [true, false]);
        assert_eq!([true, false].map(|old| converts(playing(old), None)), [true, false]);
    }

    #[test]
    fn only_an_explicit_false_stops_requiring_an_account() {
        let mut view = ClusterView::default();
        let closed = Mount { require_account: true, ..Mount::default() };
        view.catalog.mounts.insert("/m0".parse().unwrap(), Arc::new(closed));
        let requires_account = |require_account| {
            let mut request = ApplyMountsRequest { known_settings: vec!["require-account".into()], ..request(1..=1) };
            request.mounts[0].settings = Some(MountSettings { require_account, ..MountSettings::default() });
            plan(&view, &request).unwrap()[0].mount.as_ref().unwrap().require_account
        };
        assert_eq!([None, Some(false)].map(requires_account), [true, false]);
    }

    #[test]
    fn transactions_are_bounded_by_count_and_by_size() {
        let mut steps = plan(&ClusterView::default(), &request(1..=70)).unwrap();
        assert_eq!(transactions(&steps).map(<[Step]>::len).collect::<Vec<_>>(), [64, 6]);
        for (at, bytes) in [(0, 600_000), (2, 600_000), (69, 1_200_000)] {
            steps[at].mount.as_mut().unwrap().description = Some("d".repeat(bytes));
        }
        assert_eq!(transactions(&steps).map(<[Step]>::len).collect::<Vec<_>>(), [2, 64, 3, 1]);
    }
}
