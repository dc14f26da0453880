//! The RPCs that list and change cluster settings.

use std::sync::Arc;

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Access, Command, Compare, Machine, Op, PutRequest, RangeRequest, Revision, Setting, Settings, TxnRequest,
};
use autoradio_placement::{
    ClusterView,
    routing::extra_ports::{check_http_port, check_rtmp_port},
    settings::{default_of, in_force},
};
use autoradio_proto::{
    admin::{ListSettingsReply, SettingInfo},
    failure,
};
use autoradio_settings::ETag;
use autoradio_text::redact;
use tonic::Status;

use super::{
    consequences,
    context::Context,
    error::{from_raft, from_refusal},
    if_match::IfMatch,
    mounts,
    service::view_now,
    zone_rules,
};

/// Looks up a time zone, and returns its name as the database spells it.
fn known_time_zone(name: &str) -> Result<String, Status> {
    let zone = autoradio_timetable::local_zone(name).ok_or_else(|| {
        failure::invalid(format!(
            "timezone {name:?} is not in this server's time zone database; timedatectl list-timezones lists the names"
        ))
    })?;
    Ok(zone.iana_name().unwrap_or(name).to_owned())
}

/// Describes a setting. The stored value overrides this node's options, which override the default.
fn info(setting: Setting, stored: &Settings, options: &Settings) -> SettingInfo {
    let configured = stored.get(&setting).or_else(|| options.get(&setting));
    SettingInfo {
        name: setting.name().into(),
        value: setting.shown(in_force(setting, configured)),
        default: default_of(setting).into(),
        is_default: configured.is_none_or(String::is_empty),
        ..SettingInfo::default()
    }
}

/// Lists every setting with its effective value.
pub(super) fn list(raft: &RaftHandle) -> ListSettingsReply {
    let stored = raft.catalog().settings;
    ListSettingsReply {
        settings: Setting::ALL.into_iter().map(|it| info(it, &stored, raft.configured_settings())).collect(),
    }
}

/// Lists every setting with its effective value and its version.
pub(super) async fn list_with_etags(raft: &RaftHandle) -> Result<Vec<(SettingInfo, ETag)>, Status> {
    mounts::catch_up(raft).await;
    raft.read(|machine| {
        let stored = machine.catalog().settings;
        let tagged =
            |it| Ok((info(it, &stored, raft.configured_settings()), ETag::of_revision(revision(machine, it)?)));
        Setting::ALL.into_iter().map(tagged).collect()
    })
}

/// The revision of a setting's last change, or 0 if it was never set.
fn revision(machine: &Machine, setting: Setting) -> Result<Revision, Status> {
    let found = machine.range(&RangeRequest { key: setting.key(), ..RangeRequest::default() });
    Ok(found.map_err(|refusal| from_refusal(&refusal))?.kvs.first().map_or(0, |pair| pair.mod_revision))
}

async fn put_if_unchanged(
    raft: &RaftHandle,
    caller: &Requester,
    setting: Setting,
    put: PutRequest,
    expected: &IfMatch,
) -> Result<(), Status> {
    for _ in 0..mounts::ATTEMPTS_MAX {
        mounts::current(raft).await?;
        let revision = raft.read(|machine| revision(machine, setting))?;
        expected.check(&ETag::of_revision(revision))?;
        let compare = vec![Compare::unchanged_since(setting.key(), revision)];
        let txn = TxnRequest { compare, success: vec![Op::Put(put.clone())], failure: vec![] };
        if mounts::transact(raft, caller, txn).await? {
            return Ok(());
        }
    }
    Err(mounts::conflict(setting.name()))
}

/// The warning for a nightly backup that goes to the archive's server only because no other one is set.
fn inherited_server(raft: &RaftHandle, changed: Setting) -> Option<String> {
    let (backup, stored) = (raft.settings().backup.clone(), raft.catalog().settings);
    let is_inherited = !backup.endpoint.is_empty() && stored.get(&Setting::BackupEndpoint).is_none_or(String::is_empty);
    let is_affected = matches!(changed, Setting::Backup | Setting::BackupEndpoint | Setting::ArchiveEndpoint);
    (is_affected && is_inherited && backup.url.starts_with("s3://")).then(|| {
        format!(
            "the nightly backup goes to {}, as archive-endpoint says; for another server, set backup-endpoint",
            backup.server()
        )
    })
}

/// Parses a value as people type it, and returns the form to store.
pub(crate) fn parse(setting: Setting, given: &str) -> Result<String, Status> {
    let (name, redacted) = (setting.name(), setting.shown(given));
    if given == redact::HIDDEN {
        return Err(failure::invalid(format!("{name} is hidden: give its value")));
    }
    if redact::is_redacted(given) {
        return Err(failure::invalid(format!("{name} {redacted:?} is redacted: give the complete URL")));
    }
    let value = setting.parse(given).map_err(|reason| failure::invalid(format!("{name} {redacted:?}: {reason}")))?;
    if setting == Setting::Timezone && !value.is_empty() { known_time_zone(&value) } else { Ok(value) }
}

/// Whether a node with these options already has this value.
pub(crate) fn has_value(stored: &Settings, options: &Settings, setting: Setting, value: &str) -> bool {
    match stored.get(&setting) {
        Some(stored) => stored == value,
        None => value.is_empty() && !options.contains_key(&setting),
    }
}

/// Checks a value against the rest of the configuration. `value` is the parsed form of `given`.
pub(crate) async fn check(
    raft: &RaftHandle,
    view: ClusterView,
    setting: Setting,
    given: &str,
    value: &str,
) -> Result<(), Status> {
    match setting {
        Setting::StationLogo => {
            let logo = autoradio_machine::Mount { station_logo: Some(value.into()), ..Default::default() };
            crate::files::check(raft, &logo).map_err(failure::invalid)
        }
        Setting::CountryDatabase if value.is_empty() => {
            match view.catalog.mounts.iter().find(|(_, mount)| mount.has_country_rules()) {
                Some((mount, _)) => {
                    Err(failure::conflict(format!("the country rules of {mount} need the database; clear them first")))
                }
                None => Ok(()),
            }
        }
        Setting::CountryDatabase => tokio::fs::metadata(value).await.map(drop).map_err(|error| {
            failure::invalid(format!("cannot read {value}: {error}; put the file on each server first"))
        }),
        Setting::Nameservers => crate::dns::check_nameservers(view, given, value),
        Setting::ExtraHttpPorts => {
            let mut ports = value.split(',').filter_map(|port| port.parse().ok());
            ports.try_for_each(|port| check_http_port(&view, port)).map_err(failure::invalid)
        }
        Setting::RtmpPort => {
            value.parse().map_or(Ok(()), |port| check_rtmp_port(&view, port).map_err(failure::invalid))
        }
        _ => Ok(()),
    }
}

/// Stores a checked value, and returns a warning about its effects.
pub(crate) async fn store(
    context: &Context,
    caller: &Requester,
    setting: Setting,
    value: &str,
    expected: Option<&IfMatch>,
) -> Result<Option<String>, Status> {
    let put = PutRequest { key: setting.key(), value: value.to_owned().into(), ..PutRequest::default() };
    let before = context.raft.settings();
    if let Some(expected) = expected {
        put_if_unchanged(&context.raft, caller, setting, put, expected).await?;
    } else {
        context.raft.propose_as(caller, Command::Put(put)).await.map_err(|error| from_raft(&error))?;
    }
    // If this fails, the nodes' upkeep stores the rules later.
    if setting == Setting::Timezone
        && let Err(error) = zone_rules::offer(&context.raft, zone_rules::Tie::Replace).await
    {
        tracing::info!(%error, "cannot store the rules of the time zone");
    }
    let warning = Box::pin(crate::expiry::after_setting(context, setting, &before)).await;
    Ok(warning.or_else(|| inherited_server(&context.raft, setting)))
}

/// Changes a setting for all nodes. An empty value selects the default.
pub(super) async fn set(
    context: &Context,
    caller: &Requester,
    name: &str,
    given: &str,
    expected: &IfMatch,
) -> Result<SettingInfo, Status> {
    let setting = Setting::from_name(name).map_err(|error| failure::invalid(error.to_string()))?;
    let (raft, value) = (&context.raft, parse(setting, given)?);
    // Without this check, a viewer could test a guess of a secret.
    let permitted = raft.read_as(caller, |machine, who| machine.permit(who, Access::Write(&setting.key(), &[]))).await;
    permitted.map_err(|refusal| from_refusal(&refusal))?;
    check(raft, view_now(context), setting, given, &value).await?;
    let before = mounts::current(raft).await?;
    let changed = !has_value(&before.settings, raft.configured_settings(), setting, &value);
    let warning = if changed {
        if consequences::archive::PLACE.contains(&setting) {
            let mut after = before.clone();
            Arc::make_mut(&mut after.settings).insert(setting, value.clone());
            consequences::check(context, caller, before, after).await?;
        }
        store(context, caller, setting, &value, Some(expected).filter(|it| !it.is_any())).await?
    } else {
        expected.check(&ETag::of_revision(raft.read(|machine| revision(machine, setting))?))?;
        None
    };
    let info = info(setting, &Settings::from([(setting, value)]), &Settings::new());
    Ok(SettingInfo { warning: warning.unwrap_or_default(), changed: Some(changed), ..info })
}
