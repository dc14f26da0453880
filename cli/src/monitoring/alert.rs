//! The `alert` command.

use autoradio_machine::Channel;
use autoradio_proto::admin::{
    AlertInfo, AlertRequest, AlertSettings, EditAlertRequest, ListAlertsRequest, alerts_client::AlertsClient,
};
use autoradio_text::sanitize;
use clap::{Args, Subcommand};
use serde_json::json;

use super::{hook::check_delivered, render};
use crate::base::{
    error::{CliError, Effect},
    options::{Clear, Options},
    session::{Connection, Outcome, Session},
    url_argument::read_url,
};

type Alerts = AlertsClient<Connection>;

#[derive(Debug, Subcommand)]
pub(crate) enum AlertCommand {
    /// Add a receiver of messages about trouble, or a heartbeat for an outside monitor
    Add(NewAlert),
    /// Change an alert; omitted settings keep their values. With --url -, the URL is read from standard input
    Edit {
        /// The alert's id, as shown by alert list
        id: u64,
        #[command(flatten)]
        settings: Options<AlertSettings, true>,
        #[command(flatten)]
        clear: Clear<AlertSettings>,
    },
    /// List the alerts, their last deliveries, and the trouble that has not ended
    List,
    /// Send a test message; exits with code 1 if it cannot be delivered
    Test {
        /// The alert's id, as shown by alert list
        id: u64,
    },
    /// Delete an alert
    Delete {
        /// The alert's id, as shown by alert list
        id: u64,
    },
}

#[derive(Debug, Args)]
pub(crate) struct NewAlert {
    /// How to send the messages. A heartbeat is a regular GET request instead
    #[arg(value_parser = Channel::ALL.map(Channel::name))]
    channel: String,
    /// The receiver's URL; for mail smtp://USER:PASSWORD@HOST:PORT, and for Telegram the bot's token. To keep a secret
    /// off the command line, pass - and write the URL to standard input
    url: String,
    #[command(flatten)]
    settings: Options<AlertSettings>,
}

impl Session {
    pub(super) async fn alert(&self, command: &AlertCommand) -> Result<Outcome, CliError> {
        let (alert, done): (AlertInfo, _) = match command {
            AlertCommand::Add(new) => {
                let (channel, url) = (new.channel.clone(), read_url(&new.url)?);
                let request = AlertSettings { channel, url, ..new.settings.resolve(self).await? };
                let call = async |mut alerts: Alerts| alerts.add_alert(request).await;
                (self.call("alert add", Effect::Changes, call).await?, "added")
            }
            AlertCommand::Edit { id, settings, clear } => {
                settings.check_edit(false, &clear.names()).map_err(CliError::Usage)?;
                let settings = settings.resolve(self).await?;
                let settings = Some(AlertSettings { url: read_url(&settings.url)?, ..settings });
                let request = EditAlertRequest { id: *id, settings, clear: clear.names() };
                let call = async |mut alerts: Alerts| alerts.edit_alert(request).await;
                (self.call("alert edit", Effect::Changes, call).await?, "changed")
            }
            &AlertCommand::Test { id } => {
                let call = async |mut alerts: Alerts| alerts.test_alert(AlertRequest { id }).await;
                let alert = self.call("alert test", Effect::Reads, call).await?;
                check_delivered("alert test", alert.last_delivery.as_ref())?;
                (alert, "delivered its test")
            }
            &AlertCommand::Delete { id } => {
                let call = async |mut alerts: Alerts| alerts.delete_alert(AlertRequest { id }).await;
                (self.call("alert delete", Effect::Changes, call).await?, "deleted")
            }
            AlertCommand::List => {
                let call = async |mut alerts: Alerts| alerts.list_alerts(ListAlertsRequest {}).await;
                let alerts = self.call("alert list", Effect::Reads, call).await?.alerts;
                return Ok(self.format_outcome(|| render::alerts(&alerts, self.style), || json!({"alerts": alerts})));
            }
        };
        let AlertInfo { id, channel, url, .. } = &alert;
        let hint = if matches!(command, AlertCommand::Add(_) | AlertCommand::Edit { .. }) {
            format!("To try it: radioctl alert test {id}\n")
        } else {
            String::new()
        };
        let to_text = || sanitize::line(&format!("Alert {id} {done}: {channel} to {url}")) + "\n" + &hint;
        Ok(self.format_outcome(to_text, || json!({"alert": alert})))
    }
}
