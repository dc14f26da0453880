//! Decides what a mount's listeners hear, since when, and why. Every status view shows the result of [`playing`].

use std::{collections::BTreeMap, fmt, sync::Arc};

use autoradio_machine::{Mount, MountName, Origin, OriginKind};
use autoradio_text::redact;
use serde::Serialize;

use crate::{
    ClusterView,
    failover::{fallback::has_ready_source, music},
    label::sorted_labels,
    nodes::eligibility::{alive_loads, is_alive},
    replication::log_holders::LogHolders,
};

/// The longest time that a node needs to notice a change in what a mount plays. If a node notices a change within this
/// time after the mount was claimed, it dates the change to the claim, so that all nodes show the same time.
const NOTICED_WITHIN_MS: u64 = 5_000;
const RELAY_FAILED: &str = "all relay URLs failed";
const NO_INPUT: &str = "the transcoder's input has no audio";
const SILENT: &str = "the source is silent";

/// The kind of source that supplies a mount's audio. The numbers are the values of the metric `mount_playing`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// No frames arrive.
    Nothing = 0,
    /// An encoder that logged in as the mount's own user.
    Source = 1,
    /// A DJ's encoder.
    Dj = 2,
    /// Another station's stream, fetched by a relay.
    Relay = 3,
    /// One of the mount's fallbacks.
    Fallback = 4,
    /// Another mount, transcoded.
    Transcoder = 5,
    /// The mount's playlists.
    Playout = 6,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nothing => "nothing",
            Self::Source => "source",
            Self::Dj => "dj",
            Self::Relay => "relay",
            Self::Fallback => "fallback",
            Self::Transcoder => "transcoder",
            Self::Playout => "playout",
        })
    }
}

/// The audio that a mount plays. Its JSON is for public pages, so it has no login name and no error text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Playing {
    /// The kind of source.
    pub kind: Kind,
    /// The name of the fallback, or of the transcoder's input mount.
    pub name: Option<String>,
    /// The DJ's login name.
    #[serde(skip)]
    pub dj: Option<String>,
    /// When the mount began to play this audio, in milliseconds since 1970. `None` if that was before this node started
    /// and no claim records the time.
    pub since_ms: Option<u64>,
    /// Seconds since `since_ms`.
    pub for_s: Option<u64>,
    /// The reason for what the mount is playing, as a phrase that contains no addresses.
    pub reason: String,
    /// The error behind the reason, with secrets redacted.
    #[serde(skip)]
    pub detail: Option<String>,
    /// Whether the mount is impaired: a fallback is playing, its relay is failing, or it is claimed but has no audio.
    pub impaired: bool,
    /// The nodes that have a source waiting to go on air on this mount.
    pub waiting_sources: Vec<String>,
}

/// Describes the audio that a mount plays according to this view.
#[must_use]
pub fn playing(view: &ClusterView, logs: &LogHolders<'_>, name: &MountName, mount: &Mount) -> Playing {
    let origin = view.catalog.origins.get(name).map(|claim| &*claim.origin);
    let (kind, label) = programme(view, logs, name);
    let lacks_programme = matches!(kind, Kind::Nothing | Kind::Fallback);
    let relay_failure = mount
        .relay
        .as_ref()
        .filter(|_| lacks_programme || kind == Kind::Playout)
        .and_then(|_| relay_failure(view, name));
    let rejection = lacks_programme.then(|| view.refused(name)).flatten();
    let obstacle = || music::obstacle(view, name).filter(|it| origin.is_none() && !it.starts_with(music::NO_TRACKS));
    let late_music = lacks_programme.then(|| music::lateness(view, name).or_else(|| obstacle().map(Into::into)));
    let waiting = logs.of_mount(name).iter().filter(|(_, log)| log.has_waiting_source);
    let waiting_sources = sorted_labels(view, waiting.map(|(id, _)| *id));
    let reason = match (kind, origin) {
        _ if relay_failure.is_some() => RELAY_FAILED.into(),
        (_, None) if rejection.is_some() => "the last source was rejected".into(),
        (_, None) => why_unclaimed(view, logs, name, mount),
        (Kind::Nothing, Some(origin))
            if kind_of(mount, origin).0 == Kind::Transcoder && input_kind(view, logs, mount) == Some(Kind::Nothing) =>
        {
            NO_INPUT.into()
        }
        (Kind::Nothing, Some(origin)) => why_no_frames(view, origin, kind_of(mount, origin).0),
        // A silent source waits for the mount while it is connected. The claim keeps its reason after the source has left.
        (Kind::Fallback | Kind::Playout, Some(it)) if covers_silence(it) && has_ready_source(view, name) => {
            SILENT.into()
        }
        (Kind::Fallback, Some(origin)) if covers_silence(origin) => "the source disconnected".into(),
        (Kind::Fallback, Some(origin)) if !origin.reason.is_empty() => origin.reason.clone(),
        (Kind::Fallback, _) => "no source is sending".into(),
        (Kind::Playout, _) => "the playlists are playing".into(),
        (Kind::Source, _) => "the source is connected".into(),
        (Kind::Dj, _) => "a DJ is connected".into(),
        (Kind::Relay, _) => "the relay is connected".into(),
        (Kind::Transcoder, _) if input_kind(view, logs, mount) == Some(Kind::Fallback) => {
            format!("the mount is transcoded from {label}, and that mount is playing its fallback")
        }
        (Kind::Transcoder, _) => format!("the mount is transcoded from {label}"),
    };
    let own = view.loads.get(&view.me).map(|own| &own.load);
    let changed_ms = own.and_then(|own| own.playing_changed_ms.get(name).copied());
    // Prefer the observed time if it is much later than the claim's timestamp, because the source has then waited or
    // stalled.
    let since_ms = match (origin.filter(|_| kind != Kind::Nothing).and_then(|origin| origin.since_ms), changed_ms) {
        (Some(claimed), Some(changed)) if changed > claimed.saturating_add(NOTICED_WITHIN_MS) => Some(changed),
        (claimed, changed) => claimed.or(changed),
    };
    let is_always_relayed = mount.relay.as_ref().is_some_and(|relay| !relay.on_demand);
    Playing {
        kind,
        name: match (kind, origin) {
            (Kind::Fallback, Some(origin)) => Some(fallback_name(logs, name, origin).to_owned()),
            _ => (kind == Kind::Transcoder).then(|| label.to_owned()),
        },
        dj: (kind == Kind::Dj).then(|| label.to_owned()),
        since_ms,
        for_s: since_ms.zip(view.now_ms()).map(|(since_ms, now_ms)| now_ms.saturating_sub(since_ms) / 1_000),
        reason,
        detail: relay_failure.or(rejection).cloned().or(late_music.flatten()).map(|error| redact::urls_in(&error)),
        impaired: relay_failure.is_some() || (lacks_programme && (origin.is_some() || is_always_relayed)),
        waiting_sources,
    }
}

/// Whether a fallback or playout started because the source was silent. A fallback that has moved to another node
/// keeps only the reason.
fn covers_silence(origin: &Origin) -> bool {
    origin.covers_dead_air() || origin.reason == SILENT
}

/// The fallback that is playing. Of several files, the claim names only the one that played first.
#[must_use]
pub fn fallback_name<'a>(logs: &LogHolders<'a>, name: &MountName, origin: &'a Origin) -> &'a str {
    logs.on(name, origin.node)
        .map(|log| log.file.as_str())
        .filter(|file| !file.is_empty())
        .unwrap_or(&origin.user_agent)
}

/// Returns what each active mount plays, sorted by name. A mount is active if it is claimed or its relay has failed.
/// Idle mounts are not visited.
#[must_use]
pub fn of_active_mounts<'a>(view: &'a ClusterView, logs: &LogHolders<'_>) -> BTreeMap<&'a MountName, Playing> {
    let failed = view.loads.values().flat_map(|report| report.load.relay_failures.keys());
    let names = view.catalog.origins.keys().chain(failed);
    names.filter_map(|name| Some((name, playing(view, logs, name, view.catalog.mounts.get(name)?)))).collect()
}

/// The error from the last failed attempt by a reachable node to fetch this relay's stream.
fn relay_failure<'a>(view: &'a ClusterView, name: &MountName) -> Option<&'a String> {
    alive_loads(view).find_map(|(_, load)| load.relay_failures.get(name))
}

impl Playing {
    /// Whether the mount's relay fails.
    #[must_use]
    pub fn has_failing_relay(&self) -> bool {
        self.reason == RELAY_FAILED
    }
}

/// Returns what kind of audio the mount is receiving, and the name of the DJ, fallback or transcoder input that
/// supplies it.
fn programme<'a>(view: &'a ClusterView, logs: &LogHolders<'_>, name: &MountName) -> (Kind, &'a str) {
    match (view.catalog.origins.get(name), view.catalog.mounts.get(name)) {
        (Some(claim), Some(mount)) if logs.receiving(name, claim).is_some() => kind_of(mount, &claim.origin),
        _ => (Kind::Nothing, ""),
    }
}

/// The kind of source that holds a claim, and the name of its DJ, fallback or transcoder input.
fn kind_of<'a>(mount: &Mount, origin: &'a Origin) -> (Kind, &'a str) {
    if origin.kind() == OriginKind::Playout {
        (Kind::Playout, "")
    } else if origin.kind() == OriginKind::Fallback {
        (Kind::Fallback, &origin.user_agent)
    } else if origin.kind() == OriginKind::Relay {
        (Kind::Relay, "")
    } else if mount.transcode.as_ref().is_some_and(|transcode| transcode.source.as_str() == origin.source) {
        (Kind::Transcoder, &origin.source)
    } else if origin.dj.is_empty() {
        (Kind::Source, "")
    } else {
        (Kind::Dj, &origin.dj)
    }
}

/// The kind of source that is playing on a transcoded mount's input mount.
fn input_kind(view: &ClusterView, logs: &LogHolders<'_>, mount: &Mount) -> Option<Kind> {
    mount.transcode.as_ref().map(|transcode| programme(view, logs, &transcode.source).0)
}

fn why_no_frames(view: &ClusterView, origin: &Origin, holder: Kind) -> String {
    let holder = match holder {
        Kind::Dj => "DJ".into(),
        Kind::Playout => "playlist".into(),
        other => other.to_string(),
    };
    if is_alive(view, origin.node) {
        format!("the {holder} sends no audio")
    } else {
        format!("the {holder}'s server is unreachable")
    }
}

fn why_unclaimed(view: &ClusterView, logs: &LogHolders<'_>, name: &MountName, mount: &Mount) -> String {
    let has_listeners = || logs.of_mount(name).iter().any(|(_, log)| log.listeners > 0);
    let why = match (&mount.relay, input_kind(view, logs, mount)) {
        (Some(relay), _) if relay.on_demand && !has_listeners() => {
            return "the on-demand relay has no listeners".into();
        }
        (Some(_), _) => "the relay is not connected",
        (None, Some(Kind::Nothing)) => NO_INPUT,
        (None, Some(_)) => "no transcoder is running",
        (None, None) => "no source is connected",
    };
    match (mount.playlist.is_empty(), mount.fallback.is_empty()) {
        (true, true) => why.into(),
        (true, false) => format!("{why}, and no replacement audio has started"),
        (false, _) => format!("{why}, and {}", why_no_music(view, name)),
    }
}

/// The cause and the remedy. A keeper's own words may contain paths, so they are only in [`Playing::detail`].
fn why_no_music(view: &ClusterView, name: &MountName) -> &'static str {
    match music::obstacle(view, name) {
        Some(cause) if cause.starts_with(music::NO_TRACKS) => "the playlists have no tracks; add music to them",
        Some(_) => "the playlists cannot play; the mount's details give the cause",
        None => "the playlists are starting, or none is due now; if this lasts, check their times",
    }
}

/// For each mount, when it last switched what it is playing, in milliseconds since 1970.
pub type ChangeTimes = Arc<BTreeMap<MountName, u64>>;

/// Records the times at which mounts change what they play. The claims alone do not show when a mount went off air, or
/// when a waiting source took over.
#[derive(Debug, Default)]
pub struct ChangeTracker {
    on_air: BTreeMap<MountName, (Kind, String)>,
    times: ChangeTimes,
}

impl ChangeTracker {
    /// Compares a view with the previous view, and records when each mount changed what it plays. The first audio seen
    /// on a mount does not count as a change, because that audio may have started before this process did.
    pub fn observe(&mut self, view: &ClusterView, logs: &LogHolders<'_>, now_ms: u64) -> ChangeTimes {
        let Self { on_air, times } = self;
        on_air.retain(|name, (kind, label)| {
            let is_same = programme(view, logs, name) == (*kind, label.as_str());
            if !is_same {
                Arc::make_mut(times).insert(name.clone(), now_ms);
            }
            is_same
        });
        for name in view.catalog.origins.keys() {
            let (kind, label) = programme(view, logs, name);
            if kind != Kind::Nothing && !on_air.contains_key(name) {
                on_air.insert(name.clone(), (kind, label.to_owned()));
                Arc::make_mut(times).entry(name.clone()).and_modify(|time| *time = now_ms);
            }
        }
        if times.keys().any(|name| !view.catalog.mounts.contains_key(name)) {
            Arc::make_mut(times).retain(|name, _| view.catalog.mounts.contains_key(name));
        }
        times.clone()
    }
}

#[cfg(test)]
mod tests;
