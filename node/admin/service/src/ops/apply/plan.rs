//! Plans the mounts and their programme. Everything is validated in its final state, so the order in the request does
//! not matter.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_machine::{Alert, Catalog, Mount, MountName, OriginKind};
use autoradio_placement::{
    ClusterView,
    failover::{fallback, transcode},
    mounts::{aac_sibling, alias},
    routing::{extra_ports, relay_address},
};
use autoradio_proto::{
    admin::{ApplyMountsRequest, MountChange, MountSettings, WantedMount},
    failure,
};
use autoradio_schedule::Clock;
use autoradio_settings::{redacted_urls, restrictions};
use autoradio_text::{InvalidValue, Message};
use tonic::Status;

use super::{
    aliases,
    difference::difference,
    downloads::{self, DownloadStep},
    lists::{self, PlaylistStep},
    parts::Parts,
    report::{Report, changed_password},
};
use crate::{compute::check_caller, service::parse, settings, users::check_given_hash};

/// The planned change to one mount, with its DJs and shows.
pub(super) struct Step {
    pub(super) name: MountName,
    /// The new configuration, or `None` to delete the mount.
    pub(super) mount: Option<Mount>,
    /// The password of a new mount, or an empty string to generate one. `None` keeps the password.
    pub(super) password: Option<String>,
    /// The change to the mount itself comes first, if there is one.
    pub(super) changes: Vec<MountChange>,
}

/// All that a request changes.
pub(super) struct Plan {
    pub(super) mounts: Vec<Step>,
    pub(super) playlists: Vec<PlaylistStep>,
    pub(super) downloads: Vec<DownloadStep>,
    pub(super) aliases: Vec<crate::aliases::plan::Step>,
    /// The new list of alerts, and how it differs.
    pub(super) alerts: Option<(Vec<Alert>, Vec<MountChange>)>,
    pub(super) unchanged: usize,
    pub(super) warnings: Vec<String>,
    /// The configuration afterwards, apart from passwords, alerts and aliases.
    pub(super) after: Catalog,
}

pub(super) fn invalid_mount(name: &MountName, reason: impl Into<Message>) -> Status {
    let message: Message = reason.into();
    let reason = match message.advice {
        Some(_) => format!("{name}: nothing was changed, because {}", message.reason),
        None => format!("{name}: {}; nothing was changed", message.reason),
    };
    failure::invalid(Message { reason, ..message })
}

/// Shows and playlists need `clock`.
pub(super) fn plan(view: &ClusterView, request: &ApplyMountsRequest, clock: Option<&Clock>) -> Result<Plan, Status> {
    let (mut after, mut mounts, mut listed, mut unchanged) = (view.clone(), Vec::new(), BTreeSet::new(), 0);
    let mut warnings = Vec::new();
    for wanted in &request.mounts {
        check_caller()?;
        let name = parse(&wanted.name)?;
        if !listed.insert(name.clone()) {
            return Err(invalid_mount(&name, "the mount is listed twice"));
        }
        let (present, mut report) = (view.catalog.mounts.get(&name), Report::default());
        if present.is_some() && request.only_new {
            unchanged += 1;
            continue;
        }
        if present.is_none() && view.catalog.library.playlists.values().any(|it| it.mount.as_ref() == Some(&name)) {
            let reason = "the playlists of a deleted mount of this name are still here, and a new mount would not get \
                them. Restore that mount from the bin, or create the new one by itself first";
            return Err(invalid_mount(&name, reason));
        }
        let mut mount = plan_mount(view, &name, wanted, &request.known_settings, &mut report)?;
        let parts = Parts { view, name: &name, clock, prune: request.prune, dry_run: request.dry_run };
        parts.plan(&mut mount, wanted, &mut report)?;
        let has_new_password = present.is_some() && wanted.follows_password;
        if has_new_password {
            report.change_mount(&name, changed_password());
        }
        set_password_hash(view, &name, &mut mount, &wanted.password_hash, &mut report)?;
        unchanged += report.unchanged;
        warnings.append(&mut report.warnings);
        if !report.changes.is_empty() {
            mount.check_settings().map_err(|reason| invalid_mount(&name, reason))?;
            after.catalog.mounts.insert(name.clone(), Arc::new(mount.clone()));
            let needs_password = (present.is_none() && wanted.password_hash.is_empty()) || has_new_password;
            let password = needs_password.then(|| wanted.password.clone());
            mounts.push(Step { name, mount: Some(mount), password, changes: report.changes });
        }
    }
    // Do not prune the AAC copy of an HLS mount: no file lists it. The cluster deletes the copy when its mount turns
    // `hls-aac` off.
    let has_mounts = !listed.is_empty() || !has_other_lists(request);
    let is_pruned =
        |name, mount| request.prune && has_mounts && !listed.contains(name) && !aac_sibling::is_sibling(mount);
    for (name, _) in view.catalog.mounts.iter().filter(|(name, mount)| is_pruned(*name, mount)) {
        after.catalog.mounts.remove(name);
        let change = MountChange { name: name.to_string(), action: "delete".into(), ..MountChange::default() };
        mounts.push(Step { name: name.clone(), mount: None, password: None, changes: vec![change] });
    }
    let mut report = Report::default();
    let playlists = match request.playlists.as_ref().zip(clock) {
        Some((wanted, clock)) => {
            lists::plan_playlists(&mut after.catalog, &wanted.items, request.prune, clock, &mut report)?
        }
        None => Vec::new(),
    };
    let downloads = match &request.downloads {
        Some(wanted) => downloads::plan(&mut after.catalog, &wanted.items, request.prune, &mut report)?,
        None => Vec::new(),
    };
    let aliases = request.aliases.as_ref().map(|wanted| aliases::plan(&after, request, &wanted.items, &mut report));
    let aliases = aliases.transpose()?.unwrap_or_default();
    unchanged += report.unchanged;
    warnings.append(&mut report.warnings);
    let alerts = request.alerts.as_ref().map(|wanted| lists::plan_alerts(&after.catalog, &wanted.items, request.prune));
    let alerts = alerts.transpose()?.inspect(|(_, report)| {
        unchanged += report.unchanged;
        warnings.extend_from_slice(&report.warnings);
    });
    let alerts = alerts.map(|(all, report)| (all, report.changes)).filter(|(_, changes)| !changes.is_empty());
    check_all(view, &after)?;
    Ok(Plan { mounts, playlists, downloads, aliases, alerts, unchanged, warnings, after: after.catalog })
}

/// A file with only such lists has no list of mounts.
fn has_other_lists(request: &ApplyMountsRequest) -> bool {
    let ApplyMountsRequest { playlists, downloads, alerts, aliases, settings, users, hooks, dns, bans, .. } = request;
    playlists.is_some()
        || downloads.is_some()
        || alerts.is_some()
        || aliases.is_some()
        || !settings.is_empty()
        || users.is_some()
        || hooks.is_some()
        || dns.is_some()
        || bans.is_some()
}

/// An empty hash changes nothing.
fn set_password_hash(
    view: &ClusterView,
    name: &MountName,
    mount: &mut Mount,
    hash: &str,
    report: &mut Report,
) -> Result<(), Status> {
    if hash.is_empty() || hash == mount.password_hash {
        return Ok(());
    }
    check_given_hash(hash).map_err(|reason| invalid_mount(name, reason))?;
    if hash.starts_with("$2") {
        return Err(invalid_mount(name, "the hash of a mount's password must be Argon2id, not bcrypt"));
    }
    if !view.catalog.mounts.contains_key(name) {
        hash.clone_into(&mut mount.password_hash);
        return Ok(());
    }
    settings::replace_password(mount, hash, view.catalog.revision);
    report.change_mount(name, changed_password());
    let origin = view.catalog.origins.get(name).map(|claim| &claim.origin);
    if origin.is_some_and(|origin| origin.kind() == OriginKind::Encoder && origin.dj.is_empty()) {
        report.warnings.push(format!("The new password disconnects the encoder of {name}."));
    }
    Ok(())
}

/// The mount with its own wanted settings.
fn plan_mount(
    view: &ClusterView,
    name: &MountName,
    wanted: &WantedMount,
    known: &[String],
    report: &mut Report,
) -> Result<Mount, Status> {
    let present = view.catalog.mounts.get(name);
    if present.is_none() {
        name.check_not_reserved().map_err(|reason| invalid_mount(name, reason))?;
    }
    let old = present.map(|mount| Mount::clone(mount)).unwrap_or_default();
    let has_lists = wanted.djs.is_some() || wanted.shows.is_some() || wanted.listeners.is_some();
    let has_parts = has_lists || !wanted.password_hash.is_empty();
    if present.is_some() && wanted.settings.is_none() && has_parts {
        report.unchanged += 1;
        return Ok(old);
    }
    let mut new = with_wanted_settings(old.clone(), wanted, known).map_err(|reason| invalid_mount(name, reason))?;
    // Conversion is turned on only when a mount gets playlists, and a file that omits it does not change it later.
    if wanted.settings.as_ref().is_none_or(|settings| settings.convert_sources.is_none())
        && !old.playlist.is_empty()
        && !new.playlist.is_empty()
    {
        new.convert_sources = old.convert_sources;
    }
    extra_ports::check_source_port(view, name, &new).map_err(|reason| invalid_mount(name, reason))?;
    if (&new.allow_countries, &new.deny_countries) != (&old.allow_countries, &old.deny_countries) {
        view.catalog.check_country_rules(&new).map_err(|reason| invalid_mount(name, reason))?;
    }
    if new == old {
        report.unchanged += 1;
    } else {
        let (action, settings) = (if present.is_some() { "change" } else { "create" }.into(), difference(&old, &new));
        report.changes.push(MountChange { name: name.to_string(), action, settings, ..MountChange::default() });
    }
    Ok(new)
}

fn check_all(view: &ClusterView, after: &ClusterView) -> Result<(), Status> {
    let (sids_before, sids_after) = (shared_sids(&view.catalog), shared_sids(&after.catalog));
    for (name, mount) in after.catalog.mounts.iter().filter(|(_, mount)| !aac_sibling::is_sibling(mount)) {
        let Err(reason) = check(after, &sids_after, name, mount) else { continue };
        // An existing problem in an unchanged mount does not block the request.
        if view.catalog.mounts.get(name) != Some(mount) || check(view, &sids_before, name, mount).is_ok() {
            return Err(invalid_mount(name, reason));
        }
    }
    Ok(())
}

/// Resets the settings named in `known`, then applies the settings in `wanted`. Restrictions, passwords, DJs and shows
/// are kept.
fn with_wanted_settings(mut mount: Mount, wanted: &WantedMount, known: &[String]) -> Result<Mount, InvalidValue> {
    let mut wanted_settings = wanted.settings.clone().unwrap_or_default();
    redacted_urls::restore(&mount, &mut wanted_settings)?;
    let reset = known.iter().filter(|name| restrictions::<MountSettings>().all(|it| it != *name));
    reset.chain(&wanted.clear).try_for_each(|setting| settings::clear(&mut mount, setting))?;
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

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::MountSettings;

    use super::*;
    use crate::ops::apply::transactions;

    fn plan(view: &ClusterView, request: &ApplyMountsRequest) -> Result<Vec<Step>, Status> {
        super::plan(view, request, None).map(|plan| plan.mounts)
    }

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
