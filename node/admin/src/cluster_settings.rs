//! The RPCs that list and change cluster settings.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Command, PutRequest, Setting, Settings};
use autoradio_placement::{
    extra_ports::check_http_port,
    settings::{default_of, in_force},
};
use autoradio_proto::admin::{ListSettingsReply, SettingInfo};
use autoradio_text::redact;
use tonic::Status;

use super::{context::Context, error::from_raft, service::view_now};

/// Describes a setting. The stored value overrides this node's options, which override the default.
fn info(setting: Setting, stored: &Settings, options: &Settings) -> SettingInfo {
    let configured = stored.get(&setting).or_else(|| options.get(&setting));
    SettingInfo {
        name: setting.name().into(),
        value: redact::urls_in(in_force(setting, configured)),
        default: default_of(setting).into(),
        is_default: configured.is_none_or(String::is_empty),
    }
}

/// Lists every setting with its effective value.
pub(super) fn list(raft: &RaftHandle) -> ListSettingsReply {
    let stored = raft.catalog().settings;
    ListSettingsReply {
        settings: Setting::ALL.into_iter().map(|it| info(it, &stored, raft.configured_settings())).collect(),
    }
}

/// Changes a setting for all nodes. An empty value selects the default.
pub(super) async fn set(context: &Context, caller: &Requester, name: &str, value: &str) -> Result<SettingInfo, Status> {
    let setting = Setting::from_name(name).map_err(Status::invalid_argument)?;
    let redacted = redact::urls_in(value);
    if redact::is_redacted(value) {
        return Err(Status::invalid_argument(format!("{name} {redacted:?} is redacted: give the complete URL")));
    }
    let value =
        setting.parse(value).map_err(|reason| Status::invalid_argument(format!("{name} {redacted:?}: {reason}")))?;
    if setting == Setting::ExtraHttpPorts {
        let view = view_now(context);
        let mut ports = value.split(',').filter_map(|port| port.parse().ok());
        ports.try_for_each(|port| check_http_port(&view, port)).map_err(Status::invalid_argument)?;
    }
    let put = PutRequest { key: setting.key(), value: value.clone().into(), ..PutRequest::default() };
    context.raft.propose_as(caller, Command::Put(put)).await.map_err(|error| from_raft(&error))?;
    Ok(info(setting, &Settings::from([(setting, value)]), &Settings::new()))
}
