//! The table of an alert's settings.

use autoradio_machine::{Alert, Channel, Condition};
use autoradio_proto::admin::AlertSettings;
use autoradio_text::{InvalidValue, duration, invalid, redact};
use serde_json::Value;

use crate::{
    Kind::{Choice, Choices, Items, LongDuration, Text},
    Resource, Setting,
    resource::settings_table,
    stored::{Stored, Style, parse_choice},
    value::reason,
};

/// The names of an enum's variants, as a constant.
macro_rules! names {
    ($type:ident) => {{
        let mut names = [""; $type::ALL.len()];
        let mut at = 0;
        while at < names.len() {
            names[at] = $type::ALL[at].name();
            at += 1;
        }
        names
    }};
}
const CHANNELS: &[&str] = &names!(Channel);
const CONDITIONS: &[&str] = &names!(Condition);

settings_table! {
    Alert as AlertSettings, Tidy;
    fields {
        channel: Setting::new(
            "channel",
            "Send by",
            Choice(CHANNELS),
            "How to send the messages. A heartbeat is a regular GET request instead",
        )
        .argument(),
        to: Setting::new("to", "Recipients", Items("ADDRESS", Alert::RECIPIENTS_MAX), "The mail's recipient, or Telegram's chat id"),
        from: Setting::new("from", "Sender", Text("ADDRESS"), "The mail's sender")
            .default("the user name if it is an address, or else the first recipient"),
        conditions: Setting::new("on", "Kinds of trouble", Choices(CONDITIONS), "Report only these conditions").default("all"),
        mounts: Setting::new(
            "mount",
            "Mounts",
            Items("MOUNT", Alert::MOUNTS_MAX),
            "Report dead air, late music, fallbacks, missed shows and stale downloads only for this mount",
        )
        .default("all"),
        delay_s: Setting::new(
            "delay",
            "Delay",
            LongDuration(Alert::PERIOD_S),
            "How long a condition must last before it is reported",
        )
        .default("30s for dead air, 2m for servers, and 5m or 15m for the others")
        .parser(parse_s),
        every_s: Setting::new("every", "Interval", LongDuration(Alert::PERIOD_S), "The interval of a heartbeat")
            .default("1m")
            .parser(parse_s),
    }
    combined {
        url: String = Setting::new(
            "url",
            "Address",
            Text("URL"),
            "The receiver's URL; for mail smtp://USER:PASSWORD@HOST:PORT, and for Telegram the bot's token",
        )
        .argument(),
    }
    other { id, url }
}

impl Resource for Alert {
    type Settings = AlertSettings;

    fn read(&self) -> AlertSettings {
        // Any part of the URL after the host may be a secret.
        read_fields(self, Combined { url: format!("{}/…", redact::origin(&self.url)) })
    }

    fn update(&mut self, settings: &AlertSettings) -> Result<(), InvalidValue> {
        if !settings.url.is_empty() && settings.url != self.read().url {
            if settings.url.ends_with('…') {
                return Err(invalid!("the URL {} is redacted: give the complete URL", redact::url(&settings.url))
                    .in_field("url"));
            }
            // Lists show only this part, so it is more likely copied from there than meant.
            if settings.url != self.url && settings.url == redact::origin(&self.url) {
                let url = &settings.url;
                return Err(invalid!(
                    "{url} lacks the secret part of the URL: give the complete URL, or {url}/ for none"
                )
                .in_field("url"));
            }
            self.url.clone_from(&settings.url);
        }
        update_fields(self, settings)?;
        self.to = self.to.iter().map(|address| address.trim().to_owned()).collect();
        self.conditions.sort_unstable();
        self.conditions.dedup();
        self.mounts.sort_unstable();
        self.mounts.dedup();
        Ok(())
    }

    fn reset(&mut self, field: &str) {
        reset_field(self, field);
    }
}

impl Stored<String> for Channel {
    fn to_wire(&self, _: Style) -> String {
        self.name().to_owned()
    }

    fn update(&mut self, wire: &String, _: Style) -> Result<(), InvalidValue> {
        if !wire.is_empty() {
            *self = parse_choice(wire)?;
        }
        Ok(())
    }
}

fn parse_s(text: &str) -> Result<Value, InvalidValue> {
    duration::parse_count(text, duration::SECOND).map(Into::into).map_err(reason)
}
