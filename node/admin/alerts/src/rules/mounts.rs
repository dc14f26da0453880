//! The conditions of mounts: dead air, late music, fallbacks and missed shows.

use std::{collections::BTreeMap, iter::successors};

use autoradio_events::history::NoteKind;
use autoradio_machine::{Condition, Fallback, Mount, MountName};
use autoradio_placement::{
    ClusterView,
    failover::{fallback::has_ready_source, music},
    label::node_label,
    nodes::eligibility::{alive_loads, is_alive},
    replication::log_holders::LogHolders,
    reports::silence::Silence,
    status::playing::{Kind, Playing, playing},
};
use autoradio_text::duration::HOUR_MS;
use autoradio_timetable::{Airtime, DjTimes, on_air};
use serde::{Deserialize, Serialize};

use super::{
    MountState,
    findings::{Facts, Finding, Findings, State},
};

/// The cause of a silence that has reached the mount's `silence-after`.
pub(crate) const SILENT_SOURCE: &str = "the source is connected, but sends only silence";
/// A mount that has played only in shows and slots for this long is expected to be off air between them.
const SCHEDULED_AFTER_HOURS: u64 = 24;
/// Encoders retry more often than this.
const REJECTION_AGE_S_MAX: u64 = 60;
/// Bounds the walk from a transcoded mount to its input. Longer chains cannot be configured.
const CHAIN_MAX: usize = 16;

/// The past events that decide whether a mount should be playing. A node stores them, so fields are never renamed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Memory {
    aired: BTreeMap<MountName, Aired>,
    /// The end of each running broadcast in which a DJ has been on air, by the show's key.
    attended: BTreeMap<String, u64>,
}

/// The last use of a mount, in hours since 1970. With a finer unit, the memory would have to be saved constantly.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Aired {
    /// Tells the mount from an earlier one of the same name.
    created: u64,
    scheduled_hour: u64,
    unscheduled_hour: u64,
    /// Since when it has had no audio although some is due, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    lost_ms: Option<u64>,
}

impl Memory {
    /// The mounts that have lost their source, each with the time of the loss.
    pub(crate) fn lost_sources(&self) -> BTreeMap<MountName, u64> {
        self.aired.iter().filter_map(|(name, aired)| Some((name.clone(), aired.lost_ms?))).collect()
    }
}

/// The kind of audio that a mount's listeners get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sound {
    Programme,
    Fallback,
    Silence,
    Nothing,
}

fn sound(view: &ClusterView, name: &MountName, playing: &Playing) -> Sound {
    match playing.kind {
        Kind::Nothing => Sound::Nothing,
        Kind::Fallback if playing.name.as_ref().is_some_and(|it| it.parse() == Ok(Fallback::Silence)) => Sound::Silence,
        Kind::Fallback => Sound::Fallback,
        _ if view.has_silent_source(name) => Sound::Silence,
        _ => Sound::Programme,
    }
}

/// One mount at the moment of an observation.
struct Observed<'a> {
    name: &'a MountName,
    mount: &'a Mount,
    playing: Playing,
    sound: Sound,
    airtime: Option<Airtime<'a>>,
    /// Whether a show or a DJ's slot is running.
    is_booked: bool,
    /// The mount itself, and those that are transcoded from it.
    affected: Vec<MountName>,
}

pub(super) fn observe(facts: &Facts<'_>, memory: &mut Memory, findings: &mut Findings) {
    let (view, logs) = (facts.view, LogHolders::of(facts.view));
    let mounts = &view.catalog.mounts;
    // A node that is catching up may not have the mounts yet.
    if view.loads.get(&view.me).is_some_and(|own| own.load.ready) {
        memory.aired.retain(|name, aired| mounts.contains_key(name) && aired.created == view.catalog.created(name));
    }
    memory.attended.retain(|_, end_ms| *end_ms > facts.now_ms);
    let mut outputs = BTreeMap::<_, Vec<_>>::new();
    for name in transcoded(view) {
        for input in inputs(view, name) {
            outputs.entry(input).or_default().push(name.clone());
        }
    }
    let mut states = Vec::with_capacity(mounts.len());
    for (name, mount) in mounts {
        let now = playing(view, &logs, name, mount);
        let airtime = facts.zone.and_then(|zone| on_air(mount, zone, facts.now_ms));
        let is_in_slot = |times: DjTimes<'_>| {
            let zone = facts.zone.filter(|_| !times.dj.slots.is_empty());
            zone.is_some_and(|zone| times.access(zone, facts.now_ms).slot_start_ms().is_some())
        };
        let is_booked = airtime.is_some() || DjTimes::all(mount).any(is_in_slot);
        let affected = [name.clone()].into_iter().chain(outputs.remove(name).unwrap_or_default()).collect();
        let observed =
            Observed { name, mount, sound: sound(view, name, &now), playing: now, airtime, is_booked, affected };
        observed.remember(facts, &logs, memory);
        let is_input_off = || {
            let input =
                inputs(view, name).next().and_then(|input| Some(playing(view, &logs, input, mounts.get(input)?)));
            input.is_some_and(|input| input.kind == Kind::Nothing)
        };
        let is_idle = || mount.relay.as_ref().is_some_and(|relay| relay.on_demand) && logs.listeners(name) == 0;
        // The trouble of a transcoder's input is reported for the input.
        let is_excused =
            observed.sound != Sound::Programme && !view.has_silent_source(name) && (is_input_off() || is_idle());
        let (dead_air, fallback) =
            if is_excused { (State::Unknown, State::Unknown) } else { observed.audio(view, memory) };
        let state = observed.state(view, matches!(dead_air, State::Holds(_)));
        if let Some(aired) = memory.aired.get_mut(name) {
            aired.lost_ms = (state.kind == NoteKind::Outage).then(|| aired.lost_ms.unwrap_or(facts.now_ms));
        }
        states.push((name.clone(), state));
        findings.set(Condition::DeadAir, name.as_str(), dead_air);
        findings.set(Condition::Fallback, name.as_str(), fallback);
        if let Some(cause) = music::lateness(view, name) {
            let finding = Finding { name: name.to_string(), cause, mounts: observed.affected.clone() };
            findings.set(Condition::LateMusic, name.as_str(), State::Holds(finding));
        }
        observed.missed_show(facts, memory, findings);
    }
    findings.mounts = states.into_iter().collect();
    inherit_outages(view, &mut findings.mounts);
}

/// Why a source for this mount was last rejected, if that has just happened.
fn rejection<'a>(view: &'a ClusterView, name: &MountName) -> Option<&'a str> {
    let all = alive_loads(view).flat_map(|(_, load)| &load.rejected_sources);
    let own = all.filter(|it| it.target == name.as_str() && it.age_s <= REJECTION_AGE_S_MAX);
    own.min_by_key(|it| it.age_s).map(|it| it.reason.as_str())
}

fn transcoded(view: &ClusterView) -> impl Iterator<Item = &MountName> {
    view.catalog.mounts.iter().filter(|(_, mount)| mount.transcode.is_some()).map(|(name, _)| name)
}

/// The mounts from which this one is transcoded, the nearest first.
fn inputs<'a>(view: &'a ClusterView, name: &MountName) -> impl Iterator<Item = &'a MountName> + use<'a> {
    let input_of = |name: &MountName| Some(&view.catalog.mounts.get(name)?.transcode.as_ref()?.source);
    successors(input_of(name), move |input| input_of(input)).take(CHAIN_MAX)
}

/// Gives each transcoded mount the outage of its input. Alerts report that only for the input.
fn inherit_outages(view: &ClusterView, states: &mut BTreeMap<MountName, MountState>) {
    for name in transcoded(view) {
        let is_out = |input: &&MountName| {
            states.get(*input).is_some_and(|it| matches!(it.kind, NoteKind::Outage | NoteKind::SilentSource))
        };
        let input = inputs(view, name).find(is_out);
        let has_stand_in = view.catalog.origins.get(name).is_some_and(|claim| claim.origin.is_stand_in());
        let silence = inputs(view, name).find_map(|input| states.get(input)?.silence);
        let Some(state) = states.get_mut(name) else { continue };
        // Its listeners have heard the input's silence, even if playlists cover that by now.
        state.silence = state.silence.or(silence.filter(|_| !has_stand_in));
        let Some(input) = input else { continue };
        state.kind = match state.kind {
            NoteKind::Idle => NoteKind::Outage,
            NoteKind::OnAir if !has_stand_in => NoteKind::SilentSource,
            _ => continue,
        };
        state.cause = format!("its input {input} has an outage");
    }
}

impl Observed<'_> {
    fn remember(&self, facts: &Facts<'_>, logs: &LogHolders<'_>, memory: &mut Memory) {
        let is_playing = !matches!(self.playing.kind, Kind::Nothing | Kind::Fallback);
        // The view also knows of audio that ended before there was an alert, and so before the memory began. A
        // source that came and went between two polls has left only its frames.
        let has_frames = || logs.of_mount(self.name).iter().any(|(_, log)| log.epoch > 0);
        let has_played = self.playing.kind == Kind::Nothing
            && !memory.aired.contains_key(self.name)
            && (self.playing.since_ms.is_some() || has_frames())
            && !self.has_schedule();
        if !(is_playing || has_played || self.is_booked) {
            return;
        }
        let dj = self.playing.dj.as_ref().and_then(|dj| DjTimes::of(self.mount, dj));
        let is_scheduled = self.airtime.is_some() || dj.is_some_and(|dj| dj.is_scheduled());
        let new = || Aired { created: facts.view.catalog.created(self.name), ..Aired::default() };
        let aired = memory.aired.entry(self.name.clone()).or_insert_with(new);
        if is_playing || has_played {
            let hour = if is_scheduled { &mut aired.scheduled_hour } else { &mut aired.unscheduled_hour };
            *hour = facts.now_ms / HOUR_MS;
        }
    }

    /// The state for the mount's timeline.
    fn state(&self, view: &ClusterView, is_dead_air: bool) -> MountState {
        let origin = view.catalog.origins.get(self.name).map(|claim| &claim.origin);
        let has_silent_source = view.has_silent_source(self.name);
        let is_covered = origin.is_some_and(|it| it.covers_dead_air()) && has_ready_source(view, self.name);
        let kind = match self.sound {
            Sound::Programme | Sound::Fallback => NoteKind::OnAir,
            Sound::Silence if has_silent_source => NoteKind::SilentSource,
            Sound::Silence | Sound::Nothing if is_dead_air => NoteKind::Outage,
            Sound::Silence | Sound::Nothing => NoteKind::Idle,
        };
        let is_music_late = self.playing.kind == Kind::Playout && music::lateness(view, self.name).is_some();
        let cause = match origin.filter(|origin| self.sound == Sound::Nothing && !is_alive(view, origin.node)) {
            Some(origin) => {
                format!("the server {}, which had the source, is unreachable", node_label(view, origin.node))
            }
            None if kind == NoteKind::SilentSource || is_covered => SILENT_SOURCE.into(),
            None if is_music_late && alive_loads(view).any(|(_, load)| load.disk_full) => {
                "new music was late, because the disk was full".into()
            }
            None if is_music_late => "new music was late".into(),
            None if (kind == NoteKind::Outage || self.sound == Sound::Fallback)
                && let Some(reason) = rejection(view, self.name) =>
            {
                format!("a source was rejected: {reason}")
            }
            None if self.sound == Sound::Programme && !self.playing.has_failing_relay() => String::new(),
            // The station's staff read this, and know neither word.
            None => self.playing.reason.replace("node", "server").replace("playout", "playlist"),
        };
        MountState {
            kind,
            cause,
            detail: self.playing.detail.clone(),
            show: self.airtime.as_ref().map(|airtime| airtime.broadcast.show.name.clone()).unwrap_or_default(),
            silence: Silence::reported(view, self.name),
        }
    }

    fn has_schedule(&self) -> bool {
        !self.mount.shows.is_empty() || self.mount.djs.values().any(|dj| !dj.slots.is_empty())
    }

    /// Whether the mount should have a programme now. `None` if it has never had one.
    fn is_expected(&self, memory: &Memory) -> Option<bool> {
        let is_relayed = self.mount.relay.is_some();
        if self.is_booked || is_relayed || !self.mount.playlist.is_empty() {
            return Some(true);
        }
        let aired = memory.aired.get(self.name)?;
        Some(aired.unscheduled_hour > aired.scheduled_hour.saturating_sub(SCHEDULED_AFTER_HOURS))
    }

    /// The states of dead air and of the fallback.
    fn audio(&self, view: &ClusterView, memory: &Memory) -> (State, State) {
        let holds =
            |cause: String| State::Holds(Finding { name: self.name.to_string(), cause, mounts: self.affected.clone() });
        if view.has_silent_source(self.name) {
            let what = if self.sound == Sound::Nothing { "no data" } else { "only silence" };
            return (holds(format!("the source is connected, but sends {what}")), State::Unknown);
        }
        let gap = || match self.is_expected(memory) {
            Some(false) => State::Clear,
            None if self.sound == Sound::Nothing || self.has_schedule() => State::Unknown,
            Some(true) | None => holds(match &self.playing.detail {
                Some(detail) => format!("{} ({detail})", self.playing.reason),
                None => self.playing.reason.clone(),
            }),
        };
        match self.sound {
            Sound::Programme => (State::Clear, State::Clear),
            Sound::Fallback => (State::Clear, gap()),
            Sound::Silence | Sound::Nothing => (gap(), State::Unknown),
        }
    }

    fn missed_show(&self, facts: &Facts<'_>, memory: &mut Memory, findings: &mut Findings) {
        let Some(Airtime { broadcast, .. }) = &self.airtime else { return };
        let (show, catalog) = (broadcast.show, &facts.view.catalog);
        if show.djs.is_empty()
            || show.content.is_some()
            || catalog.upload(self.name, show.id, broadcast.regular_start).is_some()
        {
            return;
        }
        let key = format!("{} {}", self.name, show.id);
        if self.playing.dj.as_ref().is_some_and(|dj| show.has_dj(dj)) {
            memory.attended.insert(key, broadcast.period.end);
        } else if !memory.attended.contains_key(&key) {
            let cause = format!("{} should be on air", show.djs.join(" or "));
            let name = format!("“{}” on {}", show.name, self.name);
            findings.set(
                Condition::MissedShow,
                &key,
                State::Holds(Finding { name, cause, mounts: self.affected.clone() }),
            );
        }
    }
}

/// The mount that a subject's key names.
pub(super) fn mount_in(key: &str) -> Option<MountName> {
    MountName::parse(key.split(' ').next()?).ok()
}

/// A sentence on the audio that a mount's listeners get.
pub(super) fn hearing(view: &ClusterView, name: &MountName) -> String {
    let Some(mount) = view.catalog.mounts.get(name) else { return format!("{name} has been deleted.") };
    let logs = LogHolders::of_mounts(view, std::slice::from_ref(name));
    let now = playing(view, &logs, name, mount);
    let origin = view.catalog.origins.get(name).and_then(|claim| logs.on(name, claim.origin.node));
    let song = origin.map(|log| log.title.text()).filter(|title| !title.is_empty());
    let song = song.map_or_else(String::new, |title| format!(", playing “{}”", super::message::shortened(title, 100)));
    let what = match (sound(view, name, &now), now.kind) {
        (Sound::Nothing, _) => "nothing".into(),
        (Sound::Silence, _) => "silence".into(),
        (Sound::Fallback, _) => format!("the fallback {}{song}", now.name.unwrap_or_default()),
        (_, Kind::Dj) => format!("the DJ {}{song}", now.dj.unwrap_or_default()),
        (_, Kind::Playout) => format!("the automatic programme{song}"),
        (_, Kind::Relay) => format!("the relayed station{song}"),
        _ => format!("the live source{song}"),
    };
    format!("Listeners of {name} hear {what}.")
}
