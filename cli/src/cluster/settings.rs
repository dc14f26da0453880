//! The `cluster` commands.

use std::{path::Path, time::Duration};

use autoradio_proto::admin::{ListSettingsRequest, SetSettingRequest, SettingInfo, StatusRequest};
use autoradio_text::sanitize;
use clap::Subcommand;
use serde::Serialize;
use tokio::time::{sleep, timeout};

use super::render;
use crate::base::{
    duration,
    error::{CliError, Effect},
    session::{Admin, Outcome, Session, login},
};

/// How long `cluster set backup` waits for the first run, which starts within five seconds.
const FIRST_BACKUP_TIMEOUT: Duration = Duration::from_secs(10);
const FIRST_BACKUP_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Summary of the cluster settings, appended to the help of `cluster set`.
const CLUSTER_SETTINGS_HELP: &str = "\
Settings:
  domain            domain served in DNS and used in URLs; DNS is off if this is unset
  nameservers       node names or full host names for the zone's NS records
  dns-ttl           how long resolvers cache addresses, including those of dead nodes
  dns-ns-ttl        how long resolvers cache NS records
  dns-negative-ttl  how long resolvers cache that a name does not exist
  hold              how long listeners stay connected after the source is lost
  acme-email        enables automatic HTTPS certificates; setting it accepts the CA's terms
  acme-directory    ACME directory URL of the CA that issues the certificates
  hsts              how long browsers must use only HTTPS; 0 disables HSTS
  lb-policy         how listeners are spread over the nodes
  autopilot         whether to replace dead voters and keep the number of voters odd
  sources-need-majority
                    whether a node without a majority rejects new sources
  rtmp-port         port on which every node accepts RTMP and RTMPS encoders, usually 1935
  extra-http-ports  further ports on which every node serves HTTP, such as 8000,8080
  directory         URL of the YP directory that lists the --public mounts
  country-database  path, on each node, of the mmdb file that country rules and statistics use
  acme-eab          KEY_ID:HMAC_KEY for a CA that requires external account binding (a secret)
  timezone          time zone of DJ slots, statistics and reports, such as Europe/Berlin
  history           whether listener sessions are recorded
  history-retention how long individual sessions are kept, such as 400d or forever
  history-totals-retention
                    how long daily totals are kept
  archive           s3://BUCKET/PREFIX for finished recordings and daily session exports
  archive-endpoint  URL of the archive's server, unless it is Amazon S3
  archive-region    region of the archive's bucket
  archive-credentials
                    KEY_ID:SECRET for the archive (a secret)
  backup            s3://BUCKET/PREFIX, or a folder on a node, for a full backup every night
  backup-endpoint   URL of the backup's server, unless it is the archive's
  backup-region     region of the backup's bucket, unless it is the archive's
  backup-credentials
                    KEY_ID:SECRET for the backup (a secret), unless it is the archive's
  backup-keep       how many runs a backup keeps, such as last=7,daily=7,weekly=4,monthly=6
  bin-retention     how long deleted items stay in the bin, such as 30d or forever
  library-cache     keep the tracks only in the archive, and cache this much of them on each node
  station-name      name of the station on the public page and in the console
  station-color     colour of the public page and the player, such as 4f3fd0
  station-logo      logo on the public page: a URL, or file:NAME from put-file
  main-mount        mount that the public page lists first, and that the player plays by default
  insecure-logins   whether console logins and API tokens are accepted over plain HTTP
  public-metrics    whether /metrics and /status.json need no login
  log-source-addresses
                    whether the log has the addresses of sources, as fail2ban needs
  trial             whether a restored cluster only reads the archive and the backups, and sends no alerts";

#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show the cluster-wide settings
    Show,
    /// Change a setting on all nodes; no restart is needed
    #[command(after_help = CLUSTER_SETTINGS_HELP, arg = crate::base::consent::yes())]
    Set {
        /// The setting's name, as shown by cluster show
        name: String,
        /// The new value. For a secret, give - and pass the value on standard input
        value: String,
    },
    /// Reset a setting to its default
    #[command(arg = crate::base::consent::yes())]
    Unset {
        /// The setting's name, as shown by cluster show
        name: String,
    },
    /// Wait until all nodes use TLS with each other, which they do by themselves
    Secure {
        /// How long to wait for all nodes to switch
        #[arg(long, value_name = "TIME", default_value = "2m", value_parser = duration::parse_limit)]
        wait: Duration,
        /// Has no effect, because the command asks nothing
        #[arg(short, long)]
        yes: bool,
    },
}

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
    changed: bool,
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
    pub(crate) async fn cluster(&self, command: &ClusterCommand) -> Result<Outcome, CliError> {
        match command {
            ClusterCommand::Show => self.settings().await,
            ClusterCommand::Set { name, value } => self.set_setting(name, value).await,
            ClusterCommand::Unset { name } => self.set_setting(name, "").await,
            ClusterCommand::Secure { wait, .. } => self.secure(*wait).await,
        }
    }

    pub(crate) async fn settings(&self) -> Result<Outcome, CliError> {
        let call = async |mut admin: Admin| admin.list_settings(ListSettingsRequest {}).await;
        let settings = self.call("cluster show", Effect::Reads, call).await?.settings;
        let listed = || Settings { settings: settings.iter().cloned().map(Setting::from).collect() };
        Ok(self.format_outcome(|| render::settings(&settings), listed))
    }

    /// Changes a setting for all nodes. An empty value selects the default.
    async fn set_setting(&self, name: &str, value: &str) -> Result<Outcome, CliError> {
        let request = SetSettingRequest { name: name.into(), value: read_value(name, value)? };
        let call = async |mut admin: Admin| admin.set_setting(request).await;
        let info = self.call(&format!("cluster set {name}"), Effect::Changes, call).await?;
        let warning = Some(info.warning.clone()).filter(|warning| !warning.is_empty());
        // A node before 1.2 does not tell.
        let changed = info.changed != Some(false);
        let is_new_backup = name == autoradio_machine::Setting::Backup.name() && !info.value.is_empty() && changed;
        let first_backup = if is_new_backup { self.first_backup(&info.value).await } else { String::new() };
        let message = || {
            let warning = warning.iter().map(|text| format!("! {}.\n", self.style.wrap(&sanitize::line(text), 2)));
            let when = if changed { "now" } else { "already" };
            let done = format!("{} is {when} {} on all nodes.\n", sanitize::line(&info.name), render::setting(&info));
            done + &warning.collect::<String>() + &first_backup
        };
        Ok(self.format_outcome(message, || OneSetting {
            setting: info.clone().into(),
            warning: warning.clone(),
            changed,
        }))
    }

    /// Waits briefly for the first run of a nightly backup, so that a wrong place shows at once. Returns a line about it.
    async fn first_backup(&self, place: &str) -> String {
        let outcome = async {
            loop {
                let call = async |mut admin: Admin| admin.status(StatusRequest {}).await;
                let status = self.call("status", Effect::Reads, call).await.ok()?;
                let failure = format!("the nightly backup to {place} failed");
                if let Some(problem) = status.problems.iter().find(|problem| problem.contains(&failure)) {
                    return Some(format!("! {}.\n", self.style.wrap(&sanitize::line(problem), 2)));
                } else if status.last_backup.is_some_and(|backup| backup.place == place) {
                    return Some("A complete backup is there.\n".into());
                } else if status.problems.iter().any(|problem| problem.contains("is a trial")) {
                    return Some("The first backup will be made when the trial ends.\n".into());
                }
                sleep(FIRST_BACKUP_POLL_INTERVAL).await;
            }
        };
        let outcome = timeout(FIRST_BACKUP_TIMEOUT, outcome).await.ok().flatten();
        outcome.unwrap_or_else(|| "The first backup has not finished yet; radioctl status will show it.\n".into())
    }
}
