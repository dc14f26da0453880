//! Alerts: the receivers of messages about trouble. All are stored under one key, which only owners can read.

use std::{fmt, ops::RangeInclusive};

use autoradio_text::{InvalidValue, invalid};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{MountName, hook::URL_BYTES_MAX, mount::is_default};

/// The key of the alert list. The audit log shows only the value's length, because the URLs contain secrets.
pub const ALERTS_KEY: &str = "autoradio/cluster/alerts";

/// A kind of trouble that starts and ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// A mount's listeners hear silence or nothing.
    DeadAir,
    /// A mount's new music is late, so its prepared audio is running out or has run out.
    LateMusic,
    /// A mount plays a fallback.
    Fallback,
    /// No DJ has come to a show that has no other audio.
    MissedShow,
    /// A fetched track will be stale at its next air time, or has no file.
    StaleDownload,
    /// A node is unreachable.
    NodeDown,
    /// The cluster has no majority.
    NoMajority,
    /// Some data outside Raft has fewer than two copies.
    OneCopy,
    /// No node has the audio of some tracks or episodes.
    MissingAudio,
    /// A node's disk is nearly full.
    Disk,
    /// The nightly backup fails.
    Backup,
    /// Requests to the archive fail.
    Archive,
    /// The HTTPS certificate cannot be obtained, or is about to expire.
    Certificate,
    /// A node's next start would fail, or its restart is waiting for another node.
    Restart,
}

impl Condition {
    /// All conditions.
    pub const ALL: [Self; 14] = [
        Self::DeadAir,
        Self::LateMusic,
        Self::Fallback,
        Self::MissedShow,
        Self::StaleDownload,
        Self::NodeDown,
        Self::NoMajority,
        Self::OneCopy,
        Self::MissingAudio,
        Self::Disk,
        Self::Backup,
        Self::Archive,
        Self::Certificate,
        Self::Restart,
    ];

    /// The name in commands and in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::DeadAir => "dead-air",
            Self::LateMusic => "late-music",
            Self::Fallback => "fallback",
            Self::MissedShow => "missed-show",
            Self::StaleDownload => "stale-download",
            Self::NodeDown => "node-down",
            Self::NoMajority => "no-majority",
            Self::OneCopy => "one-copy",
            Self::MissingAudio => "missing-audio",
            Self::Disk => "disk",
            Self::Backup => "backup",
            Self::Archive => "archive",
            Self::Certificate => "certificate",
            Self::Restart => "restart",
        }
    }

    /// The delay of an alert that sets none. It outlasts a hand-over, a reboot, or the cluster's own repair.
    #[must_use]
    pub const fn default_delay_s(self) -> u32 {
        match self {
            Self::LateMusic => 5,
            Self::DeadAir | Self::StaleDownload => 30,
            Self::NodeDown | Self::NoMajority | Self::MissingAudio | Self::Restart => 120,
            Self::Fallback | Self::MissedShow | Self::Disk => 300,
            Self::OneCopy | Self::Backup | Self::Archive | Self::Certificate => 900,
        }
    }
}

/// The protocol and the format of an alert's messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Channel {
    /// Mail by SMTP.
    Mail,
    /// A topic of ntfy.
    Ntfy,
    /// An incoming webhook of Slack.
    Slack,
    /// An incoming webhook of Mattermost.
    Mattermost,
    /// A webhook of Discord.
    Discord,
    /// A bot of Telegram.
    Telegram,
    /// JSON by HTTP POST.
    #[default]
    Json,
    /// No messages, but a regular request to an outside monitor, which notices when the requests stop.
    Heartbeat,
}

impl Channel {
    /// All channels.
    pub const ALL: [Self; 8] = [
        Self::Mail,
        Self::Ntfy,
        Self::Slack,
        Self::Mattermost,
        Self::Discord,
        Self::Telegram,
        Self::Json,
        Self::Heartbeat,
    ];

    /// The name in commands and in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Mail => "mail",
            Self::Ntfy => "ntfy",
            Self::Slack => "slack",
            Self::Mattermost => "mattermost",
            Self::Discord => "discord",
            Self::Telegram => "telegram",
            Self::Json => "json",
            Self::Heartbeat => "heartbeat",
        }
    }
}

/// A receiver, and the conditions that it is notified of. Its `Debug` output hides the URL.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// The id by which users refer to the alert. It is a store revision from before the alert was added.
    pub id: u64,
    /// The protocol and the format.
    pub channel: Channel,
    /// The receiver's URL, or the mail server's.
    pub url: String,
    /// The mail's recipients, or Telegram's chat.
    #[serde(default, skip_serializing_if = "is_default")]
    pub to: Vec<String>,
    /// The mail's sender.
    #[serde(default, skip_serializing_if = "is_default")]
    pub from: Option<String>,
    /// Empty means all conditions.
    #[serde(default, skip_serializing_if = "is_default")]
    pub conditions: Vec<Condition>,
    /// Limits the conditions of mounts to these. Empty means all mounts.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mounts: Vec<MountName>,
    /// Replaces the conditions' default delays.
    #[serde(default, skip_serializing_if = "is_default")]
    pub delay_s: Option<u32>,
    /// The interval of a heartbeat.
    #[serde(default, skip_serializing_if = "is_default")]
    pub every_s: Option<u32>,
}

impl Alert {
    /// The most alerts. Every node tracks each of them, and reports its state to the other nodes.
    pub const COUNT_MAX: usize = 32;
    /// The most recipients of a mail. Providers limit them too.
    pub const RECIPIENTS_MAX: usize = 20;
    /// The longest address, which is the limit of SMTP.
    pub const ADDRESS_BYTES_MAX: usize = 254;
    /// The most mounts that an alert names. All alerts share one value in the store.
    pub const MOUNTS_MAX: usize = 100;
    /// The valid values of `delay_s` and `every_s`. With less, a routine hand-over would cause a message.
    pub const PERIOD_S: RangeInclusive<u32> = 5..=86_400;
    /// The interval of a heartbeat that sets none.
    pub const DEFAULT_EVERY_S: u32 = 60;

    /// Whether the alert reports `condition`. `mount` is the mount that the condition concerns, if any.
    #[must_use]
    pub fn covers(&self, condition: Condition, mount: Option<&str>) -> bool {
        let has_mount = |mount| self.mounts.is_empty() || self.mounts.iter().any(|it| it.as_str() == mount);
        self.channel != Channel::Heartbeat
            && (self.conditions.is_empty() || self.conditions.contains(&condition))
            && mount.is_none_or(has_mount)
    }

    /// How long `condition` must last before the alert reports it.
    #[must_use]
    pub fn delay_ms(&self, condition: Condition) -> u64 {
        u64::from(self.delay_s.unwrap_or(condition.default_delay_s())) * 1_000
    }

    /// Serializes a list of alerts for the store.
    #[must_use]
    pub fn list_to_json(alerts: &[Self]) -> Bytes {
        serde_json::to_vec(alerts).expect("alerts always serialize").into()
    }

    /// Parses and validates a list of alerts.
    ///
    /// # Errors
    /// The JSON is invalid, there are too many alerts, or an alert is invalid.
    pub fn list_from_json(value: &[u8]) -> Result<Vec<Self>, InvalidValue> {
        let alerts: Vec<Self> = serde_json::from_slice(value).map_err(|error| error.to_string())?;
        if alerts.len() > Self::COUNT_MAX {
            return Err(invalid!("there may be at most {} alerts; delete one first", Self::COUNT_MAX));
        }
        for (at, alert) in alerts.iter().enumerate() {
            if alerts[..at].iter().any(|other| other.id == alert.id) {
                return Err(invalid!("two alerts have the id {}", alert.id));
            }
            alert.check()?;
        }
        Ok(alerts)
    }

    /// Checks the limits, and that the fields suit the channel.
    ///
    /// # Errors
    /// The first mistake.
    pub fn check(&self) -> Result<(), InvalidValue> {
        let [plain, secure] =
            if self.channel == Channel::Mail { ["smtp://", "smtps://"] } else { ["http://", "https://"] };
        if !(self.url.starts_with(plain) || self.url.starts_with(secure)) || self.url.len() > URL_BYTES_MAX {
            return Err(invalid!(
                "the URL must start with {plain} or {secure} and be at most {URL_BYTES_MAX} bytes long"
            )
            .in_field("url"));
        }
        self.check_addresses()?;
        if self.mounts.len() > Self::MOUNTS_MAX {
            return Err(invalid!("an alert can name at most {} mounts; name none to cover all", Self::MOUNTS_MAX));
        }
        if self.delay_s.iter().chain(&self.every_s).any(|period_s| !Self::PERIOD_S.contains(period_s)) {
            return Err("the delay or interval must be between 5 seconds and 24 hours".into());
        }
        let has_conditions = !self.conditions.is_empty() || !self.mounts.is_empty() || self.delay_s.is_some();
        match self.channel {
            Channel::Heartbeat if has_conditions => Err("a heartbeat has no conditions, mounts or delay".into()),
            Channel::Heartbeat => Ok(()),
            _ if self.every_s.is_some() => {
                Err(invalid!("only a heartbeat has an interval; set a delay instead").in_field("every_s"))
            }
            _ => Ok(()),
        }
    }

    fn check_addresses(&self) -> Result<(), InvalidValue> {
        let (recipients_max, bytes_max) = (Self::RECIPIENTS_MAX, Self::ADDRESS_BYTES_MAX);
        let is_invalid = |it: &String| !(1..=bytes_max).contains(&it.len()) || it.contains(char::is_control);
        match (self.channel, self.to.len(), &self.from) {
            _ if self.to.iter().chain(&self.from).any(is_invalid) => {
                Err(invalid!("an address must be 1 to {bytes_max} bytes without control characters"))
            }
            (Channel::Mail, count, _) if !(1..=recipients_max).contains(&count) => {
                Err(invalid!("mail needs 1 to {recipients_max} recipients (to)").in_field("to"))
            }
            (Channel::Mail, ..) | (Channel::Telegram, 1, None) => Ok(()),
            (_, _, Some(_)) => Err(invalid!("only mail has a sender (from)").in_field("from")),
            (Channel::Telegram, ..) => Err(invalid!("Telegram needs the id of one chat (to)").in_field("to")),
            (_, 0, None) => Ok(()),
            (_, 1.., None) => Err(invalid!("only mail and Telegram have recipients (to)").in_field("to")),
        }
    }
}

impl fmt::Debug for Alert {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Alert").field("id", &self.id).field("channel", &self.channel).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_those_of_the_stored_form() {
        Condition::ALL.into_iter().for_each(|it| assert_eq!(serde_json::json!(it), it.name()));
        Channel::ALL.into_iter().for_each(|it| assert_eq!(serde_json::json!(it), it.name()));
    }

    #[test]
    fn fields_must_suit_the_channel() {
        let parse = |fields: &str| Alert::list_from_json(format!(r#"[{{"id":1,{fields}}}]"#).as_bytes());
        assert!(parse(r#""channel":"mail","url":"smtp://a","to":["b@c"],"delay_s":5"#).is_ok());
        for (fields, mistake) in [
            (r#""channel":"mail","url":"https://a","to":["b@c"]"#, "smtp://"),
            (r#""channel":"mail","url":"smtp://a""#, "recipients"),
            (r#""channel":"mail","url":"smtp://a","to":["b@c\nBcc: d@e"]"#, "control"),
            (r#""channel":"telegram","url":"https://a""#, "one chat"),
            (r#""channel":"slack","url":"https://a","to":["b"]"#, "only mail and Telegram"),
            (r#""channel":"json","url":"https://a","delay_s":4"#, "between"),
            (r#""channel":"json","url":"https://a","every_s":60"#, "only a heartbeat"),
            (r#""channel":"heartbeat","url":"https://a","conditions":["disk"]"#, "no conditions"),
        ] {
            assert!(parse(fields).unwrap_err().to_string().contains(mistake), "{fields}");
        }
    }
}
