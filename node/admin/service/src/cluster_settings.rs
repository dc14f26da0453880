//! The RPCs that list and change cluster settings.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Command, Compare, Machine, Op, PutRequest, RangeRequest, Revision, Setting, Settings, TxnRequest,
};
use autoradio_placement::{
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
        warning: String::new(),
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

/// Changes a setting for all nodes. An empty value selects the default.
pub(super) async fn set(
    context: &Context,
    caller: &Requester,
    name: &str,
    value: &str,
    expected: &IfMatch,
) -> Result<SettingInfo, Status> {
    let setting = Setting::from_name(name).map_err(|error| failure::invalid(error.to_string()))?;
    let redacted = setting.shown(value);
    if redact::is_redacted(value) {
        return Err(failure::invalid(format!("{name} {redacted:?} is redacted: give the complete URL")));
    }
    let given = value;
    let mut value =
        setting.parse(given).map_err(|reason| failure::invalid(format!("{name} {redacted:?}: {reason}")))?;
    if setting == Setting::Timezone && !value.is_empty() {
        value = known_time_zone(&value)?;
    }
    if setting == Setting::StationLogo {
        let logo = autoradio_machine::Mount { station_logo: Some(value.clone()), ..Default::default() };
        crate::files::check(&context.raft, &logo).map_err(failure::invalid)?;
    }
    if setting == Setting::CountryDatabase
        && value.is_empty()
        && let Some((mount, _)) = context.raft.catalog().mounts.iter().find(|(_, mount)| mount.has_country_rules())
    {
        return Err(failure::conflict(format!("the country rules of {mount} need the database; clear them first")));
    }
    if setting == Setting::CountryDatabase && !value.is_empty() {
        let found = tokio::fs::metadata(&value).await;
        found.map_err(|error| {
            failure::invalid(format!("cannot read {value}: {error}; put the file on each server first"))
        })?;
    }
    if setting == Setting::Nameservers {
        crate::dns::check_nameservers(view_now(context), given, &value)?;
    }
    if setting == Setting::ExtraHttpPorts {
        let view = view_now(context);
        let mut ports = value.split(',').filter_map(|port| port.parse().ok());
        ports.try_for_each(|port| check_http_port(&view, port)).map_err(failure::invalid)?;
    }
    if let Some(port) = value.parse().ok().filter(|_| setting == Setting::RtmpPort) {
        check_rtmp_port(&view_now(context), port).map_err(failure::invalid)?;
    }
    let put = PutRequest { key: setting.key(), value: value.clone().into(), ..PutRequest::default() };
    let before = context.raft.settings();
    if expected.is_any() {
        context.raft.propose_as(caller, Command::Put(put)).await.map_err(|error| from_raft(&error))?;
    } else {
        put_if_unchanged(&context.raft, caller, setting, put, expected).await?;
    }
    // If this fails, the nodes' upkeep stores the rules later.
    if setting == Setting::Timezone
        && let Err(error) = zone_rules::offer(&context.raft, zone_rules::Tie::Replace).await
    {
        tracing::info!(%error, "cannot store the rules of the time zone");
    }
    let warning = Box::pin(crate::expiry::after_setting(context, setting, &before)).await;
    let warning = warning.or_else(|| inherited_server(&context.raft, setting)).unwrap_or_default();
    Ok(SettingInfo { warning, ..info(setting, &Settings::from([(setting, value)]), &Settings::new()) })
}
