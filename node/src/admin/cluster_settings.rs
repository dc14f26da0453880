//! The RPCs that list and change cluster settings.

use autoradio_cluster::{caller::Asker, raft::RaftHandle};
use autoradio_machine::{Command, PutRequest, Setting, Settings};
use autoradio_placement::settings::{default_of, in_force};
use autoradio_proto::admin::{ListSettingsReply, SettingInfo};
use autoradio_text::redact;
use tonic::Status;

use super::error::from_raft;

/// A setting's effective value: the stored one, else the one from this node's options, else the default.
fn info(setting: Setting, kept: &Settings, given: &Settings) -> SettingInfo {
    let decided = kept.get(&setting).or_else(|| given.get(&setting));
    SettingInfo {
        name: setting.name().into(),
        value: redact::urls_in(in_force(setting, decided)),
        default: default_of(setting).into(),
        is_default: decided.is_none_or(String::is_empty),
    }
}

/// Lists every setting with its effective value.
pub(super) fn list(raft: &RaftHandle) -> ListSettingsReply {
    let kept = raft.catalog().settings;
    ListSettingsReply { settings: Setting::ALL.into_iter().map(|it| info(it, &kept, raft.given())).collect() }
}

/// Changes a setting for all nodes. An empty value selects the default.
pub(super) async fn set(raft: &RaftHandle, asker: &Asker, name: &str, value: &str) -> Result<SettingInfo, Status> {
    let setting = Setting::named(name).map_err(Status::invalid_argument)?;
    let shown = redact::urls_in(value);
    if redact::is_redacted(value) {
        return Err(Status::invalid_argument(format!("{name} {shown:?} is redacted: give the complete URL")));
    }
    let value =
        setting.parse(value).map_err(|reason| Status::invalid_argument(format!("{name} {shown:?}: {reason}")))?;
    let put = PutRequest { key: setting.key(), value: value.clone().into(), ..PutRequest::default() };
    raft.propose_as(asker, Command::Put(put)).await.map_err(|error| from_raft(&error))?;
    Ok(info(setting, &Settings::from([(setting, value)]), &Settings::new()))
}

//~ kept>stored given#0>options decided>configured shown>redacted asker>caller
