//! The `alert` command.

use autoradio_machine::{Channel, Condition};
use autoradio_proto::admin::{
    AddAlertRequest, AlertInfo, AlertRequest, ListAlertsRequest, alerts_client::AlertsClient,
};
use clap::{Args, Subcommand};
use serde_json::json;

use super::hook::{check_delivered, read_url};
use crate::{
    command::{Connection, Outcome, Session},
    duration,
    error::{CliError, Effect},
    render, sanitize,
};

type Alerts = AlertsClient<Connection>;

#[derive(Debug, Subcommand)]
pub(crate) enum AlertCommand {
    /// Add a receiver of messages about trouble, or a heartbeat for an outside monitor
    Add(NewAlert),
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
    /// The mail's recipient (can be repeated), or Telegram's chat id
    #[arg(long, value_name = "ADDRESS", allow_negative_numbers = true)]
    to: Vec<String>,
    /// The mail's sender [default: the user name if it is an address, or else the first recipient]
    #[arg(long, value_name = "ADDRESS")]
    from: Option<String>,
    /// Report only these conditions, separated by commas [default: all]
    #[arg(long, value_name = "CONDITION", value_delimiter = ',', value_parser = Condition::ALL.map(Condition::name))]
    on: Vec<String>,
    /// Report dead air, late music, fallbacks and missed shows only for this mount (can be repeated)
    #[arg(long, value_name = "MOUNT")]
    mount: Vec<String>,
    /// How long a condition must last before it is reported, from 5s to 24h [default: 30s for dead air, 2m for nodes, and
    /// 5m or 15m for the others]
    #[arg(long, value_name = "TIME", value_parser = duration::parse_s)]
    delay: Option<u32>,
    /// The interval of a heartbeat, from 5s to 24h [default: 1m]
    #[arg(long, value_name = "TIME", value_parser = duration::parse_s)]
    every: Option<u32>,
}

impl Session {
    pub(super) async fn alert(&self, command: &AlertCommand) -> Result<Outcome, CliError> {
        let (alert, done): (AlertInfo, _) = match command {
            AlertCommand::Add(new) => {
                let request = AddAlertRequest {
                    channel: new.channel.clone(),
                    url: read_url(&new.url)?,
                    to: new.to.clone(),
                    from: new.from.clone(),
                    conditions: new.on.clone(),
                    mounts: new.mount.clone(),
                    delay_s: new.delay,
                    every_s: new.every,
                };
                let call = async |mut alerts: Alerts| alerts.add_alert(request).await;
                (self.call("alert add", Effect::Changes, call).await?, "added")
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
        let hint = if matches!(command, AlertCommand::Add(_)) {
            format!("To try it: radioctl alert test {id}\n")
        } else {
            String::new()
        };
        let to_text = || sanitize::line(&format!("Alert {id} {done}: {channel} to {url}")) + "\n" + &hint;
        Ok(self.format_outcome(to_text, || json!({"alert": alert})))
    }
}
