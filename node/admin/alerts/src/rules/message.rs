//! The words of a message: the trouble, its effect on listeners, and the fix.

use std::time::Duration;

use autoradio_machine::{Alert, Condition};
use autoradio_placement::{
    ClusterView,
    label::node_label,
    reports::ledger::{Incident, Stage},
    status::health::without_majority,
};
use autoradio_text::{duration, redact, sanitize};
use jiff::{Timestamp, tz::TimeZone};
use serde::Serialize;

use super::{
    FLAPPING_RECOVERY_MS,
    findings::{Facts, Findings, State, Subject},
    is_flapping, is_of_mount, mounts,
};

/// The most subjects that a sentence names.
const NAMES_MAX: usize = 5;
/// The longest cause. It may quote another server's error.
const CAUSE_CHARS_MAX: usize = 400;

/// The occasion of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Phase {
    Firing,
    Resolved,
    Test,
}

/// A message. The channel `json` sends it in this form, so fields may be added but never changed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Message {
    #[serde(rename = "state")]
    pub(crate) phase: Phase,
    pub(crate) condition: Option<Condition>,
    /// The mounts, shows or nodes that the message concerns.
    pub(crate) subjects: Vec<String>,
    /// One line.
    pub(crate) title: String,
    /// One line for each part.
    pub(crate) text: String,
    /// The start of the condition.
    pub(crate) since: Option<String>,
    pub(crate) time: String,
    /// The node that sends the message.
    pub(crate) node: String,
}

impl Message {
    fn new(view: &ClusterView, phase: Phase, title: &str, lines: &[String], now_ms: u64) -> Self {
        let station = [&view.settings.station_name, &view.settings.domain].into_iter().find(|name| !name.is_empty());
        let title = station.map_or_else(|| title.to_owned(), |station| format!("{station}: {title}"));
        let lines: Vec<_> = lines.iter().map(|line| sanitize::line(&redact::urls_in(line))).collect();
        let (title, text, node) = (sanitize::line(&title), lines.join("\n"), node_label(view, view.me));
        Self { phase, condition: None, subjects: Vec::new(), title, text, since: None, time: rfc_3339(now_ms), node }
    }

    pub(crate) fn test(view: &ClusterView, alert: &Alert, now_ms: u64) -> Self {
        let text =
            format!("This is a test of alert {}. Listeners are not affected, and there is nothing to do.", alert.id);
        Self::new(view, Phase::Test, "Test of an alert", &[text], now_ms)
    }

    /// The message for incidents of one condition, which have all begun or all ended. The first one gives the details.
    pub(super) fn of_incidents(facts: &Facts<'_>, findings: &Findings, all: &[(Subject, Incident)]) -> Option<Self> {
        let (subject @ (condition, key), incident) = all.first()?;
        let subjects: Vec<_> = all.iter().map(|(_, it)| it.name.clone()).filter(|name| !name.is_empty()).collect();
        let (names, since) = (listed(&subjects), local_time(facts, incident.since_ms));
        let hearing = match mounts::mount_in(key).filter(|_| is_of_mount(*condition)) {
            Some(mount) => mounts::hearing(facts.view, &mount),
            None => cluster_hearing(findings),
        };
        let (phase, title, lines) = if let State::Holds(finding) = findings.state(subject) {
            let cause = shortened(&finding.cause, CAUSE_CHARS_MAX);
            let mut lines = vec![format!("Since {since}: {cause}."), hearing, advice(facts.view, *condition, key)];
            lines.extend(is_flapping(incident).then(|| {
                let quiet = duration::show(Duration::from_millis(FLAPPING_RECOVERY_MS));
                format!("This keeps happening, so its end is reported only after {quiet} without it.")
            }));
            (Phase::Firing, headline(*condition, &names), lines)
        } else {
            let lasted = duration::show(Duration::from_secs(facts.now_ms.saturating_sub(incident.since_ms) / 1_000));
            let mut lines = vec![format!("It began on {since}, {lasted} ago."), hearing];
            lines.extend(
                (incident.stage == Stage::Undelivered).then(|| "The first message could not be delivered.".into()),
            );
            let is_removed = *condition == Condition::NodeDown
                && !facts.view.catalog.members.keys().any(|id| autoradio_machine::hex_id(*id) == *key);
            let title = if is_removed { format!("{names} has been removed") } else { recovery(*condition, &names) };
            (Phase::Resolved, format!("Resolved: {title}"), lines)
        };
        let message = Self::new(facts.view, phase, &title, &lines, facts.now_ms);
        Some(Self { condition: Some(*condition), subjects, since: Some(rfc_3339(incident.since_ms)), ..message })
    }
}

/// The title of the first message of an incident. `name` is its subject's name.
#[must_use]
pub fn headline(condition: Condition, name: &str) -> String {
    match condition {
        Condition::DeadAir => format!("Dead air on {name}"),
        Condition::LateMusic => format!("New music for {name} is late"),
        Condition::Fallback => format!("The fallback is playing on {name}"),
        Condition::MissedShow => format!("No DJ has come to {name}"),
        Condition::StaleDownload => format!("{name} has no fresh file for its air time"),
        Condition::NodeDown => format!("Server {name} is down"),
        Condition::NoMajority => "Too few servers are up to accept changes".into(),
        Condition::OneCopy => "Some data has no second copy".into(),
        Condition::MissingAudio => "Some music or episodes are missing".into(),
        Condition::Disk => format!("The disk of {name} is filling up"),
        Condition::Backup => "The nightly backup is failing".into(),
        Condition::Archive => "The archive is failing".into(),
        Condition::Certificate => "The HTTPS certificate needs attention".into(),
        Condition::Restart => format!("Server {name} cannot restart"),
    }
}

fn recovery(condition: Condition, name: &str) -> String {
    match condition {
        Condition::DeadAir => format!("dead air on {name} has ended"),
        Condition::LateMusic => format!("{name} gets new music again"),
        Condition::Fallback => format!("{name} no longer needs its fallback"),
        Condition::MissedShow => format!("no DJ is awaited for {name} any more"),
        Condition::StaleDownload => format!("no file is awaited for {name} any more"),
        Condition::NodeDown => format!("server {name} is back"),
        Condition::NoMajority => "changes are accepted again".into(),
        Condition::OneCopy => "all data has enough copies again".into(),
        Condition::MissingAudio => "no music or episode is missing any more".into(),
        Condition::Disk => format!("the disk of {name} is no longer short of space"),
        Condition::Backup => "the nightly backup no longer fails".into(),
        Condition::Archive => "the archive no longer fails".into(),
        Condition::Certificate => "the HTTPS certificate has no problem any more".into(),
        Condition::Restart => format!("nothing keeps server {name} from restarting any more"),
    }
}

fn advice(view: &ClusterView, condition: Condition, key: &str) -> String {
    let mount = mounts::mount_in(key).and_then(|name| view.catalog.mounts.get(&name));
    let advice = match condition {
        Condition::DeadAir if mount.is_some_and(|mount| !mount.playlist.is_empty()) => {
            "Check the encoder if one is connected. Otherwise, the status shows why the playlists do not play."
        }
        Condition::LateMusic => "Check that the servers have ffmpeg, free CPU time and free memory.",
        Condition::DeadAir => {
            "Check the encoder, its audio input and its network. Playlists or a fallback file would fill such gaps."
        }
        Condition::Fallback => "Check the encoder or the relayed station, and connect it again.",
        Condition::MissedShow => "Call the DJ, or upload a file for this broadcast.",
        Condition::StaleDownload => {
            "The track is skipped unless a new file arrives. Check its URL or ask its publisher, upload a file in its place, or allow a higher age."
        }
        Condition::NodeDown => {
            "Its own listeners had to reconnect to another server. Start the machine or fix its network, or remove the server if it is gone for good."
        }
        Condition::NoMajority => {
            return format!("{} Start the missing servers, or fix the network between them.", without_majority(view));
        }
        Condition::OneCopy => {
            "Another failure would lose this data. Start any server that is down, and check that the others have disk space."
        }
        Condition::MissingAudio => {
            "Start any server that is down. Otherwise restore a backup, or upload the files again. The Music page lists them."
        }
        Condition::Disk => {
            "Recording, uploads and changes stop when it is full. Free some space, or shorten the retention of recordings."
        }
        Condition::Backup => "Check the backup's place and its credentials. The backup is retried automatically.",
        Condition::Archive => {
            "Check the archive's address and its credentials. The data stays on the servers until then."
        }
        Condition::Certificate => {
            "HTTPS stops working without a valid certificate. Check the domain's DNS records and port 80, or renew the certificate files."
        }
        Condition::Restart => "The station stays on air. The restart goes ahead by itself once the cause is fixed.",
    };
    advice.into()
}

/// A sentence on the audio of all mounts.
fn cluster_hearing(findings: &Findings) -> String {
    let names = |wanted| -> Vec<_> {
        findings.holding().filter(|((condition, _), _)| *condition == wanted).map(|(_, it)| it.name.clone()).collect()
    };
    match (names(Condition::DeadAir).as_slice(), names(Condition::Fallback).as_slice()) {
        ([], []) => "Listeners hear the usual programme: no mount has dead air or plays a fallback.".into(),
        ([], fallbacks) => format!("Listeners hear the fallback on {}.", listed(fallbacks)),
        (silent, _) => format!("Listeners hear nothing on {}.", listed(silent)),
    }
}

fn listed(names: &[String]) -> String {
    let first = names.iter().take(NAMES_MAX).map(|name| shortened(name, 120)).collect::<Vec<_>>().join(", ");
    match names.len().saturating_sub(NAMES_MAX) {
        0 => first,
        more => format!("{first} and {more} more"),
    }
}

/// The first `chars_max` characters of a text, with `…` in place of the rest.
pub(crate) fn shortened(text: &str, chars_max: usize) -> String {
    text.char_indices().nth(chars_max).map_or_else(|| text.to_owned(), |(at, _)| format!("{}…", &text[..at]))
}

fn timestamp(time_ms: u64) -> Timestamp {
    i64::try_from(time_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or_default()
}

fn rfc_3339(time_ms: u64) -> String {
    format!("{:.3}", timestamp(time_ms))
}

fn local_time(facts: &Facts<'_>, time_ms: u64) -> String {
    timestamp(time_ms)
        .to_zoned_datetime(facts.zone.cloned().unwrap_or(TimeZone::UTC))
        .strftime("%a %-d %b, %H:%M:%S %Z")
        .to_string()
}
