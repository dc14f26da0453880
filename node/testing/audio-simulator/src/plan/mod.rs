//! The plan of a run: a cluster, its mounts and its faults. A seed or a scenario decides it. This module does no IO.

mod code;
mod random;
mod random_playout;
mod validation;

use std::ops::Range;

use crate::{machine::links::Host, media::Format};

/// The time after an episode's last fault in which everything must heal.
pub(crate) const HEALING_MS: u64 = 22_000;
/// The time before the first fault, in which listeners connect and fallback files are converted.
pub(crate) const WARM_UP_MS: u64 = 45_000;
/// When a mount gets its playlists.
pub(crate) const PLAYOUT_START_MS: u64 = 25_000;
/// A DJ connects this long before their scheduled show.
pub(crate) const SHOW_LEAD_MS: u64 = 10_000;
/// The name of each fallback file without its extension, and so its title.
pub(crate) const FALLBACK_FILE: &str = "night";

/// What a mount plays without a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fallback {
    /// No fallback.
    None,
    /// The fallback `silence`.
    Silence,
    /// An uploaded file of four seconds.
    File,
    /// The first mount, and then silence.
    FirstMount,
    /// The second mount, which must be transcoded, and then silence.
    TranscodedMount,
}

/// An encoder.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct SourcePlan {
    /// Marks the source's frames and titles.
    pub(crate) letter: char,
    /// The minute after the start at which a DJ's slot ends. A DJ outranks the mount's own user.
    pub(crate) slot_end_minute: Option<u64>,
    /// If set, the DJ has a scheduled show from this minute on, instead of a slot that has already begun.
    pub(crate) show_start_minute: Option<u64>,
    /// The nodes that its connections go to in turn. If there are none, the RNG chooses.
    pub(crate) nodes: Vec<Host>,
    /// Whether the encoder connects through `radioctl send`.
    pub(crate) is_sender: bool,
    /// Whether the source is another station's server, which the mount relays.
    pub(crate) is_relayed: bool,
    /// The source's format, if it differs from the mount's, so that a node must convert it.
    pub(crate) other_format: Option<Format>,
    pub(crate) has_titles: bool,
}

/// A mount and its sources, in the order of their rank.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub struct MountPlan {
    pub(crate) name: String,
    pub(crate) format: Format,
    pub(crate) fallback: Fallback,
    pub(crate) burst_s: Option<u64>,
    pub(crate) has_low_latency: bool,
    pub(crate) fallback_after_s: Option<u64>,
    pub(crate) is_recorded: bool,
    /// Without HLS players, the nodes keep shorter logs.
    pub(crate) has_hls_players: bool,
    pub(crate) sources: Vec<SourcePlan>,
    /// The seed of the mount's library and playlists. With one, the source connects only for a [`FaultKind::Show`].
    pub(crate) playout: Option<u32>,
    /// Whether playout's songs follow their numbers, instead of being shuffled.
    pub(crate) plays_in_order: bool,
    /// Whether playout joins its tracks with segues, instead of crossfades.
    pub(crate) has_segues: bool,
    /// Whether this is a transcoding mount of the first one. Its source never connects, and only gives it a letter.
    pub(crate) is_transcoded: bool,
}

/// A kind of fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FaultKind {
    /// `SIGKILL`. The node starts again when the fault ends.
    Kill(Host),
    /// Like a kill, but the node's connections get no reset.
    PowerCut(Host),
    /// Like a kill, but with `SIGTERM`.
    Stop(Host),
    /// A restart with hand-over.
    Restart(Host),
    /// The node is drained.
    Drain(Host),
    /// The node leaves the cluster, which it must have done when the fault ends. It then joins again.
    Leave(Host),
    /// The node's process does not run.
    Pause(Host),
    /// These nodes and the others cannot reach each other.
    Partition(Vec<Host>),
    /// The other nodes cannot connect to this one, or with `false`, it cannot connect to them.
    OneWay(Host, bool),
    /// The node's links have this much more delay, and this much more loss per mille.
    Degrade(Host, u64, u64),
    /// Each connection carries at most this many bytes per second from the node to another node.
    Throttle(Host, u64),
    /// The node's clock is this many seconds ahead.
    WrongClock(Host, i64),
    /// The source with this letter holds back its audio, and then sends it. With `false`, the audio is lost.
    Stall(char, bool),
    /// The source with this letter disconnects, and later connects to any node.
    Absence(char),
    /// A source takes over from playout.
    Show,
    /// The track on the first mount is skipped when the fault begins.
    Skip,
    /// An operator changes what the first mount plays next.
    Edit(MusicEdit),
    /// Every ffmpeg on the node has this fault.
    Ffmpeg(Host, FfmpegFault),
}

/// A change of playout's future.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MusicEdit {
    /// The song with this number is added to the queue.
    Request(u8),
    /// The next entry is removed from the queue.
    RemoveNext,
    /// The songs keep their own loudness during the fault, so each of them is encoded again, twice.
    OwnLoudness,
}

/// A fault of a node's ffmpeg processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FfmpegFault {
    /// They take this many milliseconds instead of 4 to fill or drain their pipes, and start that much slower too. A pipe
    /// holds about 180 ms of playout's samples.
    Slow(u64),
    /// They do not run.
    Stuck,
    /// They get `SIGKILL` right after their start.
    Killed,
}

impl FaultKind {
    pub(crate) fn is_of_source(&self) -> bool {
        matches!(self, Self::Stall(..) | Self::Absence(_))
    }

    /// Whether the fault disturbs a node's process or its links.
    pub(crate) fn is_of_node(&self) -> bool {
        !self.is_of_source() && !self.changes_music() && !matches!(self, Self::Ffmpeg(..))
    }

    /// Whether playout plays other frames afterwards than it would have.
    pub(crate) fn changes_music(&self) -> bool {
        matches!(self, Self::Show | Self::Skip | Self::Edit(_))
    }

    /// The node that is out of service during the fault.
    pub(crate) fn dead_node(&self) -> Option<Host> {
        match self {
            Self::Kill(node) | Self::PowerCut(node) | Self::Stop(node) | Self::Leave(node) => Some(*node),
            _ => None,
        }
    }

    pub(crate) fn names(&self, node: Host) -> bool {
        self.clone().nodes_mut().contains(&node)
    }

    /// The nodes that the fault names.
    fn nodes_mut(&mut self) -> &mut [Host] {
        match self {
            Self::Kill(node)
            | Self::PowerCut(node)
            | Self::Stop(node)
            | Self::Restart(node)
            | Self::Drain(node)
            | Self::Leave(node)
            | Self::Pause(node)
            | Self::OneWay(node, _)
            | Self::Degrade(node, ..)
            | Self::Throttle(node, _)
            | Self::Ffmpeg(node, _)
            | Self::WrongClock(node, _) => std::slice::from_mut(node),
            Self::Partition(side) => side,
            Self::Stall(..) | Self::Absence(_) | Self::Show | Self::Skip | Self::Edit(_) => &mut [],
        }
    }
}

/// A fault and when it lasts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fault {
    pub(crate) kind: FaultKind,
    pub(crate) from_ms: u64,
    pub(crate) until_ms: u64,
}

/// Faults that overlap or follow each other closely, and the time by which the cluster must have healed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Episode {
    pub(crate) faults: Vec<Fault>,
    pub(crate) end_ms: u64,
    /// Whether the first mount's origin must fail, instead of the node that the faults name.
    pub(crate) aims_at_origin: bool,
}

impl Episode {
    /// An episode with the usual time to heal.
    pub(crate) fn new(faults: Vec<Fault>) -> Self {
        let end_ms = faults.iter().map(|fault| fault.until_ms).max().unwrap_or(WARM_UP_MS) + HEALING_MS;
        Self { faults, end_ms, aims_at_origin: false }
    }

    /// Makes `target` the first node of each fault that does not name it yet.
    pub(crate) fn aim_at(&mut self, target: Host) {
        for nodes in self.faults.iter_mut().map(|fault| fault.kind.nodes_mut()) {
            if !nodes.contains(&target)
                && let Some(first) = nodes.first_mut()
            {
                *first = target;
            }
        }
    }
}

/// A `radioctl` command that must succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TimedCommand {
    pub(crate) at_ms: u64,
    pub(crate) arguments: Vec<String>,
}

/// A listener of the first mount that only counts for the statistics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Visit {
    /// The user agent. All visits come from one address.
    pub agent: String,
    /// Whether the player uses HLS.
    pub is_hls: bool,
    /// The node at which the player starts. It moves to the next node when that one fails.
    pub node: Host,
    /// When it listens.
    pub during_ms: Range<u64>,
}

/// Everything that is decided before a run. It is displayed as the Rust code of a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct Plan {
    pub(crate) nodes: Host,
    pub(crate) round_trip_ms: u64,
    pub(crate) loss_per_mille: u64,
    pub(crate) mounts: Vec<MountPlan>,
    pub(crate) episodes: Vec<Episode>,
    /// In the order of their times.
    pub(crate) commands: Vec<TimedCommand>,
    /// If there are any, they replace the listeners that check the audio.
    pub(crate) visits: Vec<Visit>,
    /// Whether the run ends with a check of the recordings and the play log.
    pub(crate) checks_records: bool,
    /// Decides what the plan leaves open, such as lost packets and the processes' random numbers.
    pub(crate) seed: u64,
}

impl Plan {
    /// The first mount on one node, without faults.
    pub(crate) fn undisturbed(&self) -> Self {
        Self { nodes: 1, mounts: self.mounts[..1].into(), ..Self::default() }
    }

    pub(crate) fn has_playout(&self) -> bool {
        self.mounts.iter().any(|mount| mount.playout.is_some())
    }

    /// The first episode that changes the music, if it has only a show and faults of its source. The songs after that
    /// show are compared with the undisturbed run.
    pub(crate) fn compared_show(&self) -> Option<&Episode> {
        let first = self.episodes.iter().find(|episode| episode.faults.iter().any(|it| it.kind.changes_music()))?;
        first.faults.iter().all(|it| it.kind == FaultKind::Show || it.kind.is_of_source()).then_some(first)
    }

    /// Until when the undisturbed run is needed.
    pub(crate) fn compared_until_ms(&self) -> u64 {
        let changes = self.episodes.iter().flat_map(|episode| &episode.faults).filter(|it| it.kind.changes_music());
        let first_change_ms = changes.map(|it| it.from_ms).min();
        self.compared_show().map(|episode| episode.end_ms).or(first_change_ms).unwrap_or(self.end_ms())
    }

    /// When the last episode ends.
    pub(crate) fn end_ms(&self) -> u64 {
        self.episodes.last().map_or(WARM_UP_MS, |episode| episode.end_ms)
    }
}

impl SourcePlan {
    /// Whether the plan or the RNG decides the source's node. Otherwise `radioctl send` or the cluster does.
    pub(crate) fn is_direct(&self) -> bool {
        !self.is_sender && !self.is_relayed
    }
}

impl MountPlan {
    /// The source that must be on air at this time; `None` while a slot has only just ended.
    pub(crate) fn best_source(&self, now_ms: u64) -> Option<&SourcePlan> {
        if self.sources[0].show_start_minute.is_some_and(|minute| now_ms < minute * 60_000) {
            return self.sources.get(1);
        }
        match self.sources[0].slot_end_minute.map(|minute| minute * 60_000) {
            Some(end_ms) if now_ms >= end_ms => self.sources.get(1).filter(|_| now_ms >= end_ms + HEALING_MS),
            _ => self.sources.first(),
        }
    }

    /// The audio that a new listener receives at once.
    pub(crate) fn burst_ms(&self) -> u64 {
        if self.has_low_latency {
            return 2_500;
        }
        1_000 * self.burst_s.unwrap_or(if matches!(self.format, Format::Opus(_)) { 8 } else { 5 })
    }

    /// Whether the mount plays a transcoder's frames, which have no marks.
    pub(crate) fn has_transcoded_audio(&self) -> bool {
        self.is_transcoded || self.fallback == Fallback::TranscodedMount
    }

    /// Whether a fallback, or another node, steps in before the players' buffers are empty.
    pub(crate) fn is_protected(&self) -> bool {
        (self.fallback != Fallback::None || self.playout.is_some() || self.is_transcoded)
            && self.fallback_after_s.is_none_or(|after_s| after_s * 1_000 < self.burst_ms())
    }
}
