//! Translates webhooks into hooks and alerts.

use std::collections::BTreeSet;

use autoradio_azuracast::Webhook;
use autoradio_proto::admin::{AddAlertRequest, HookInfo};
use autoradio_text::redact;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use url::Url;

use super::{Addition, PlannedAddition, Planner};
use crate::import::azuracast::item::{Id, Kind};

fn event(trigger: &str) -> Option<&'static str> {
    match trigger {
        "song_changed" | "song_changed_live" => Some("title"),
        "live_connect" | "station_online" => Some("source-up"),
        "live_disconnect" | "station_offline" => Some("source-down"),
        "listener_gained" => Some("listener-in"),
        "listener_lost" => Some("listener-out"),
        _ => None,
    }
}

impl Planner<'_> {
    pub(super) fn add_hooks(&mut self) {
        for webhook in &self.station.webhooks {
            let part = format!("webhook {}", if webhook.name.is_empty() { &webhook.kind } else { &webhook.name });
            match webhook.kind.as_str() {
                _ if !webhook.is_enabled => self.note(&part, "It is disabled in AzuraCast, so it is left out."),
                _ if self.context.standby.is_some() => self.note(
                    &part,
                    "AzuraCast still sends it, so it is \
                    imported when you move in.",
                ),
                "generic" => self.add_generic(webhook, &part),
                "tunein" => {
                    let [partner, key, id] = ["partner_id", "partner_key", "station_id"]
                        .map(|name| utf8_percent_encode(&webhook.config.text(name), NON_ALPHANUMERIC).to_string());
                    let song = "artist={artist}&title={title}&album={album}";
                    let url = format!(
                        "https://air.radiotime.com/Playing.ashx?partnerId={partner}&partnerKey={key}&id={id}&{song}"
                    );
                    self.add_hook("title", url, "get");
                }
                "discord" | "telegram" | "email" => self.add_alert(webhook, &part),
                _ => self.note(
                    &part,
                    "There is no equivalent for this service. If it takes the song in a \
                    URL, use radioctl hook add title URL.",
                ),
            }
        }
    }

    fn add_generic(&mut self, webhook: &Webhook, part: &str) {
        let Ok(mut url) = Url::parse(&webhook.config.text("webhook_url")) else {
            return self.note(part, "Its URL is not valid, so it is left out. Add it with radioctl hook add.");
        };
        let [user, password] = ["basic_auth_username", "basic_auth_password"]
            .map(|name| utf8_percent_encode(&webhook.config.text(name), NON_ALPHANUMERIC).to_string());
        if !user.is_empty() && url.set_username(&user).and_then(|()| url.set_password(Some(&password))).is_err() {
            return self.note(part, "Its URL is not valid, so it is left out. Add it with radioctl hook add.");
        }
        let mut events = BTreeSet::from_iter(webhook.triggers.is_empty().then_some("title"));
        for trigger in &webhook.triggers {
            match event(trigger) {
                Some(event) => events.extend([event]),
                None => self.note(
                    part,
                    format!("Its trigger {trigger} has no equivalent. Choose another event with radioctl hook add."),
                ),
            }
        }
        for event in events {
            self.add_hook(event, url.to_string(), "post");
        }
        self.note(
            part,
            "It receives autoradio's events, whose JSON differs from AzuraCast's. Adapt the \
            receiver, or let it use the now-playing API.",
        );
    }

    fn add_hook(&mut self, event: &str, url: String, method: &str) {
        let key = self.key(Kind::Hook, format!("{event} {url} {}", self.main));
        let id = Id::new(Kind::Hook, format!("for {event} to {}", redact::origin(&url)));
        let hook = HookInfo {
            event: event.into(),
            url,
            method: method.into(),
            mount: Some(self.main.clone()),
            ..Default::default()
        };
        self.plan.additions.push(PlannedAddition { key, id, addition: Addition::Hook(hook) });
    }

    fn add_alert(&mut self, webhook: &Webhook, part: &str) {
        let is_about_outage = |trigger: &String| trigger.starts_with("station_o");
        if webhook.triggers.is_empty() || !webhook.triggers.iter().all(is_about_outage) {
            self.note(
                part,
                "Songs and DJs are not announced by chat or mail. Send the events to a bot with radioctl hook add.",
            );
        }
        if !webhook.triggers.iter().any(is_about_outage) {
            return;
        }
        let (url, to) = match webhook.kind.as_str() {
            "discord" => (webhook.config.text("webhook_url"), Vec::new()),
            "telegram" => (webhook.config.text("bot_token"), vec![webhook.config.text("chat_id")]),
            _ => return self.note(part, "An alert by mail needs its own mail server. Add it with radioctl alert add."),
        };
        self.note(part, "It becomes an alert about dead air, with autoradio's own text.");
        let key = self.key(Kind::Alert, format!("{url} {} {}", to.concat(), self.main));
        let (channel, conditions, mounts) = (webhook.kind.clone(), vec!["dead-air".into()], vec![self.main.clone()]);
        let id = Id::new(Kind::Alert, format!("by {channel}"));
        let alert = AddAlertRequest { channel, url, to, conditions, mounts, ..AddAlertRequest::default() };
        self.plan.additions.push(PlannedAddition { key, id, addition: Addition::Alert(alert) });
    }
}
