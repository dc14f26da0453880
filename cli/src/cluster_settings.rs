//! `cluster show`, `cluster set` and `cluster unset`.

use std::path::Path;

use autoradio_proto::admin::{ListSettingsRequest, SetSettingRequest, SettingInfo};
use serde::Serialize;

use crate::{
    command::{Admin, Outcome, Session},
    error::{CliError, Effect},
    login, render, sanitize,
};

/// A cluster setting in JSON output.
#[derive(Debug, Serialize)]
struct Setting {
    name: String,
    /// The effective value, or `null` if it is empty.
    value: Option<String>,
    /// The default value, or `null` if it is empty.
    default: Option<String>,
    /// Whether the setting is unset, so that the default applies.
    is_default: bool,
}

#[derive(Debug, Serialize)]
struct Settings {
    settings: Vec<Setting>,
}

#[derive(Debug, Serialize)]
struct OneSetting {
    setting: Setting,
    /// The data that the new value will delete, and when.
    warning: Option<String>,
}

impl From<SettingInfo> for Setting {
    fn from(info: SettingInfo) -> Self {
        let non_empty = |text: String| Some(text).filter(|text| !text.is_empty());
        let SettingInfo { name, value, default, is_default, .. } = info;
        Self { name, value: non_empty(value), default: non_empty(default), is_default }
    }
}

/// Reads a secret from standard input, because other users of the machine can see a command's arguments.
fn read_value(name: &str, argument: &str) -> Result<String, CliError> {
    let is_secret = autoradio_machine::Setting::from_name(name).is_ok_and(autoradio_machine::Setting::is_secret);
    match argument {
        "-" if is_secret => login::password_from_file(Path::new("-")),
        _ if is_secret && !argument.is_empty() => Err(CliError::Usage(format!(
            "{name} is a secret, and other users can see a command's arguments. \
             Put KEY_ID:SECRET into a file and run: radioctl cluster set {name} - < FILE"
        ))),
        _ => Ok(argument.to_owned()),
    }
}

impl Session {
    pub(crate) async fn settings(&self) -> Result<Outcome, CliError> {
        let call = async |mut admin: Admin| admin.list_settings(ListSettingsRequest {}).await;
        let settings = self.call("cluster show", Effect::Reads, call).await?.settings;
        let listed = || Settings { settings: settings.iter().cloned().map(Setting::from).collect() };
        Ok(self.format_outcome(|| render::settings(&settings), listed))
    }

    /// Changes a setting for all nodes. An empty value selects the default.
    pub(crate) async fn set_setting(&self, name: &str, value: &str) -> Result<Outcome, CliError> {
        let typed = read_value(name, value)?;
        // Nodes of earlier releases accept a duration only in its stored form. The node reports an invalid value.
        let stored = autoradio_machine::Setting::from_name(name).and_then(|setting| setting.parse(&typed));
        let request = SetSettingRequest { name: name.into(), value: stored.unwrap_or(typed) };
        let call = async |mut admin: Admin| admin.set_setting(request).await;
        let info = self.call(&format!("cluster set {name}"), Effect::Changes, call).await?;
        let warning = Some(info.warning.clone()).filter(|warning| !warning.is_empty());
        let message = || {
            let warning = warning.iter().map(|text| format!("! {}.\n", self.style.wrap(&sanitize::line(text), 2)));
            let done = format!("{} is now {} on all nodes.\n", sanitize::line(&info.name), render::setting(&info));
            done + &warning.collect::<String>()
        };
        Ok(self.format_outcome(message, || OneSetting { setting: info.clone().into(), warning: warning.clone() }))
    }
}
