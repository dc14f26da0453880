//! Decides which symptoms the manual admits, and what must hold once the cluster has healed. This module does no IO.

use crate::{
    machine::links::Host,
    media::Format,
    plan::{Fallback, Fault, FaultKind, MountPlan, Plan},
    programme::PLAYOUT_LETTER,
    station::{
        listener::{Listener, Symptom},
        nodes,
        source::Source,
    },
};

/// How far a healed listener's buffer may differ from the burst, apart from the distance between two join points.
const BUFFER_TOLERANCE_MS: u64 = 2_000;
/// The time that a title may take from the encoder to a listener's connection.
pub(crate) const TITLE_DELAY_MS: u64 = 6_000;
/// A listener with less audio than this has nothing left to lose.
const NEARLY_DRY_MS: u64 = 1_000;
/// A second fault this soon after the first may cause a gap (`docs/reference/sources.md`).
const RECOVERY_MS: u64 = 8_000;
/// The longest such gap: the time to notice a dead node and to replace it.
const SECOND_FAULT_GAP_MS: u64 = 2_500;
/// A shorter fault starts no fallback, and leaves enough audio for a second fault.
const LONG_FAULT_MS: u64 = 2_000;
/// With a longer burst, HLS players can run dry before the fallback starts (`docs/streaming/latency.md`).
const HLS_BURST_MS_MAX: u64 = 8_000;
/// The longest interruption that leaves every HLS player enough audio.
const HLS_OUTAGE_MS_MAX: u64 = 6_500;

/// The least audio that undisturbed playout has prepared.
const PREPARED_MS_MIN: u64 = 30_000;

/// Each side of a partition plays on by itself, and so does a node after its pause.
pub(crate) fn splits(kind: &FaultKind) -> bool {
    matches!(kind, FaultKind::Pause(_) | FaultKind::Partition(_) | FaultKind::OneWay(..))
}

/// The length of the longest fault. Faults count as one if connections have no time to recover between them.
fn longest_ms<'a>(faults: impl Iterator<Item = &'a Fault>) -> u64 {
    let mut times = Vec::from_iter(faults.map(|it| (it.from_ms, it.until_ms)));
    times.sort_unstable();
    let lengths = times.into_iter().scan((0, 0), |(start_ms, end_ms), (from_ms, until_ms)| {
        *start_ms = if from_ms > *end_ms + LONG_FAULT_MS { from_ms } else { *start_ms };
        *end_ms = until_ms.max(*end_ms);
        Some(*end_ms - *start_ms)
    });
    lengths.max().unwrap_or(0)
}

/// The circumstances of a symptom.
pub(crate) struct Situation<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) mount: &'a MountPlan,
    pub(crate) sources: &'a [Source],
    pub(crate) listeners: &'a [Listener],
    /// The faults of the current episode that have begun.
    pub(crate) faults: Vec<&'a Fault>,
    pub(crate) episode_start_ms: u64,
    /// Whether a fallback of the mount has started in this episode.
    pub(crate) has_played_fallback: bool,
    /// When a source of the mount last went on air in this episode, and the name of its node.
    pub(crate) last_start: Option<(u64, &'a str)>,
    pub(crate) now_ms: u64,
}

impl Situation<'_> {
    fn has(&self, is_it: impl Fn(&FaultKind) -> bool) -> bool {
        self.faults.iter().any(|fault| is_it(&fault.kind))
    }

    fn has_died(&self, node: Host) -> bool {
        self.has(|kind| kind.dead_node() == Some(node))
    }

    /// Whether the fault can keep the mount's sources from a node.
    fn may_stop_audio(&self, kind: &FaultKind) -> bool {
        match kind {
            FaultKind::Stall(letter, _) | FaultKind::Absence(letter) => self.own_source(*letter).is_some(),
            FaultKind::WrongClock(..) | FaultKind::Throttle(..) | FaultKind::Skip | FaultKind::Ffmpeg(..) => false,
            _ => true,
        }
    }

    fn may_lack_source(&self) -> bool {
        self.has(|kind| self.may_stop_audio(kind))
    }

    /// The faults that can keep the mount's sources from a node for at least this long.
    fn outages(&self, length_ms: u64) -> impl Iterator<Item = &Fault> {
        let stops = move |it: &&Fault| it.until_ms - it.from_ms >= length_ms && self.may_stop_audio(&it.kind);
        self.faults.iter().copied().filter(stops).filter(|it| !matches!(it.kind, FaultKind::Degrade(..)))
    }

    fn longest_outage_ms(&self) -> u64 {
        longest_ms(self.outages(0))
    }

    /// Whether a source that may displace this one has reached a listener in the last seconds.
    fn was_displaced(&self, letter: char) -> bool {
        let (best, since) = (self.mount.sources[0].letter, self.mount.format.frames(self.now_ms - RECOVERY_MS));
        let has_stalled = self.has(|kind| *kind == FaultKind::Stall(letter, true));
        let displaces = |other| other != letter && (other == best || (has_stalled && self.own_source(other).is_some()));
        let mut runs = self.listeners.iter().flat_map(|listener| &listener.sequence.runs);
        runs.any(|(first, count)| first.is_some_and(|(other, number)| displaces(other) && number + count > since))
    }

    /// Whether a sender can have lost these frames when it took the mount back from a fallback, which it does at a join
    /// point. Listeners beyond a partition may not have heard that fallback.
    fn may_await_join(&self, source: &Source, frames: u64) -> bool {
        let format = self.mount.format;
        source.plan.is_sender && self.has_played_fallback && format.ms(frames) < format.join_interval_ms()
    }

    /// Whether a sender can have lost these frames when it left the paused `node` for a node that was still playing the
    /// fallback of a partition. It resumes with live audio there (`docs/streaming/sending.md`).
    fn may_move_to_fallback(&self, source: &Source, node: Host, frames: u64) -> bool {
        let follows_partition = |pause: &Fault| {
            self.outages(LONG_FAULT_MS).any(|it| {
                matches!(it.kind, FaultKind::Partition(_))
                    && (it.until_ms..it.until_ms + LONG_FAULT_MS).contains(&pause.from_ms)
            })
        };
        let has_left = |pause: &Fault| {
            self.last_start.is_some_and(|(at_ms, name)| at_ms > pause.from_ms && name != nodes::name(node))
        };
        let mut pauses = self.outages(self.mount.format.ms(frames)).filter(|it| it.kind == FaultKind::Pause(node));
        source.plan.is_sender
            && self.has_played_fallback
            && pauses.any(|it| self.now_ms < it.until_ms + LONG_FAULT_MS && follows_partition(it) && has_left(it))
    }

    /// Whether the node's listeners had no audio for longer than the burst, so that they may skip this much.
    fn may_skip(&self, node: Host, skipped_ms: u64) -> bool {
        let is_uncovered = |it: &Fault| it.kind == FaultKind::Pause(node) || !self.mount.is_protected();
        self.outages(self.mount.burst_ms()).any(is_uncovered)
            && skipped_ms + self.mount.burst_ms()
                <= self.longest_outage_ms() + BUFFER_TOLERANCE_MS + self.mount.format.join_interval_ms()
    }

    /// Whether a node has just failed while the default buffers were low, because of another fault shortly before.
    fn is_second_fault(&self) -> bool {
        let is_soon_after = |first: &Fault, at_ms: u64| (first.from_ms..first.from_ms + RECOVERY_MS).contains(&at_ms);
        let mut recent = self.outages(0).filter(|it| !it.kind.is_of_source() && is_soon_after(it, self.now_ms));
        self.mount.burst_s.is_none()
            && recent.any(|second| {
                self.outages(LONG_FAULT_MS).any(|it| !std::ptr::eq(it, second) && is_soon_after(it, second.from_ms))
            })
    }

    /// Whether playout may differ from the undisturbed run by now: a track was skipped, or no node could encode for so
    /// long that the reserve may have played.
    fn has_left_reference(&self) -> bool {
        let faults = || self.plan.episodes.iter().flat_map(|it| &it.faults).filter(|it| it.from_ms <= self.now_ms);
        let cannot_encode = |node: Host| {
            let is_long = |it: &&Fault| it.until_ms.min(self.now_ms) - it.from_ms >= PREPARED_MS_MIN;
            faults().filter(is_long).any(|it| {
                it.kind.dead_node() == Some(node) || matches!(it.kind, FaultKind::Ffmpeg(faulty, _) if faulty == node)
            })
        };
        faults().any(|it| it.kind == FaultKind::Skip) || (1..=self.plan.nodes).all(cannot_encode)
    }

    fn is_of_show(&self, title: &str) -> bool {
        self.has(|kind| *kind == FaultKind::Show) && title.starts_with(self.plan.mounts[0].sources[0].letter)
    }

    fn own_source(&self, letter: char) -> Option<&Source> {
        let is_own = self.mount.sources.iter().any(|source| source.letter == letter);
        self.sources.iter().find(|source| is_own && source.plan.letter == letter)
    }

    /// Whether `docs/operating/failover.md` or `docs/streaming/` admits the symptom.
    pub(crate) fn excuses(&self, listener: &Listener, symptom: &Symptom) -> bool {
        let node = listener.node;
        let has_no_audio =
            self.mount.fallback == Fallback::None && self.mount.playout.is_none() && self.may_lack_source();
        let is_split = self.has(splits);
        match symptom {
            Symptom::Undecodable(_) | Symptom::Skipped(_) => false,
            Symptom::WrongTitle(_)
            | Symptom::Lost(PLAYOUT_LETTER, _)
            | Symptom::Repeated(PLAYOUT_LETTER, _)
            | Symptom::Foreign
            | Symptom::NeedlessChain
                if self.has_left_reference() =>
            {
                true
            }
            // ICY can send a show's first title with the last chunk of playout.
            Symptom::WrongTitle(title) => matches!(self.mount.format, Format::Mp3(_)) && self.is_of_show(title),
            Symptom::Lost(PLAYOUT_LETTER, _) | Symptom::Repeated(PLAYOUT_LETTER, _) => is_split,
            Symptom::Foreign | Symptom::NeedlessChain => is_split || self.has(|kind| *kind == FaultKind::Show),
            Symptom::Rejected(_) => self.has_died(node) || has_no_audio,
            Symptom::Disconnected(buffered_ms) => self.has_died(node) || (has_no_audio && *buffered_ms < NEARLY_DRY_MS),
            Symptom::Dry(_) if self.mount.has_low_latency => false,
            Symptom::Dry(length_ms) => {
                self.has(|kind| *kind == FaultKind::Pause(node))
                    || (*length_ms < SECOND_FAULT_GAP_MS && self.is_second_fault())
                    || (!self.mount.is_protected()
                        && (self.may_lack_source() || (listener.rebuffer_ms.is_some() && *length_ms < NEARLY_DRY_MS)))
            }
            // A fallback mount starts with older audio each time.
            Symptom::Repeated(letter, _) => self.own_source(*letter).is_none(),
            Symptom::Lost(letter, frames) => self.own_source(*letter).is_none_or(|source| {
                source.interrupted_ms >= self.episode_start_ms
                    || self.has(|kind| *kind == FaultKind::Stall(*letter, false))
                    || (is_split
                        && (self.was_displaced(*letter) || self.may_await_join(source, *frames))
                        && self.mount.format.ms(*frames) < self.longest_outage_ms())
                    || self.may_move_to_fallback(source, node, *frames)
                    || self.may_skip(node, self.mount.format.ms(*frames))
                    || listener.was_dry_ms >= Some(self.episode_start_ms)
            }),
        }
    }

    /// Whether HLS players may have had no node or no audio.
    fn has_hls_outage(&self, nodes: Host) -> bool {
        let has_no_node = nodes == 1 && (self.has_died(1) || self.has(|kind| *kind == FaultKind::Pause(1)));
        has_no_node || (!self.mount.is_protected() && self.may_lack_source())
    }

    /// Whether HLS players may have waited for audio that never comes, which shortens their buffers for good. That
    /// includes a partition whose sides differ in format (`docs/reference/listening.md`).
    pub(crate) fn may_drain_hls(&self, nodes: Host) -> bool {
        let has_other_format = matches!((self.mount.format, self.mount.fallback), (Format::Video(_), Fallback::File));
        // Short partitions in a row count only if they have started the fallback.
        let outages = self.outages(if self.has_played_fallback { 0 } else { LONG_FAULT_MS });
        let split_ms = longest_ms(outages.filter(|it| splits(&it.kind)));
        self.has_hls_outage(nodes) || (has_other_format && split_ms >= LONG_FAULT_MS)
    }

    /// Whether a video encoder has connected to the node just after it started, so that the node lacks the earlier
    /// segments (`docs/reference/listening.md`).
    fn lacks_earlier_video(&self, node: Host) -> bool {
        let encoders = self.mount.sources.iter().filter(|it| !it.is_sender).filter_map(|it| self.own_source(it.letter));
        let had_just_started = |at_ms: u64| {
            let mut deaths = self.faults.iter().filter(|it| it.kind.dead_node() == Some(node));
            deaths.any(|it| (it.from_ms..it.until_ms + LONG_FAULT_MS).contains(&at_ms))
        };
        matches!(self.mount.format, Format::Video(_))
            && encoders
                .filter_map(|it| it.connection_at(self.now_ms))
                .any(|(at_ms, to)| to == node && self.now_ms < at_ms + RECOVERY_MS && had_just_started(at_ms))
    }

    /// Like [`Self::excuses`] for an HLS player on `node`, which can move to any of the cluster's `nodes`.
    pub(crate) fn excuses_hls(&self, node: Host, nodes: Host, symptom: &Symptom) -> bool {
        let has_late_fallback =
            self.mount.burst_ms() > HLS_BURST_MS_MAX && self.longest_outage_ms() >= HLS_OUTAGE_MS_MAX;
        match symptom {
            Symptom::Undecodable(_) => false,
            Symptom::Dry(_) if has_late_fallback => true,
            Symptom::Rejected(404) | Symptom::Skipped(1) if self.lacks_earlier_video(node) => true,
            Symptom::Dry(_) | Symptom::Skipped(_) => self.may_drain_hls(nodes),
            _ => self.has_hls_outage(nodes),
        }
    }

    /// Checks a listener at the end of an episode.
    pub(crate) fn check_healed(&self, listener: &Listener) -> Result<(), String> {
        if self.plan.has_playout() {
            return self.check_playout(listener);
        }
        let Some(best) = self.mount.best_source(self.now_ms).and_then(|best| self.own_source(best.letter)) else {
            return Ok(());
        };
        let (letter, frame_ms) = (best.plan.letter, self.mount.format.frame_ms());
        let slack_ms = BUFFER_TOLERANCE_MS + self.mount.format.join_interval_ms();
        let Some((_, next)) = listener.sequence.next().filter(|(heard, _)| *heard == letter) else {
            return Err(format!("wrong source: it does not get {letter}"));
        };
        let (behind_ms, burst_ms) = (self.now_ms.saturating_sub(next * frame_ms), self.mount.burst_ms());
        let buffered_ms = listener.dry_at_ms.unwrap_or(0).saturating_sub(self.now_ms);
        let mut letters = listener.sequence.runs.iter().filter_map(|(first, _)| first.map(|(letter, _)| letter));
        let has_sender = letters.any(|letter| self.own_source(letter).is_some_and(|source| source.plan.is_sender));
        let is_lossless = has_sender && !self.mount.is_protected() && listener.was_dry_ms.is_some();
        // An encoder sends an Ogg page when it is complete, a source returns at an earlier join point, and a second
        // passes between two writes to a listener.
        let page_ms = if let Format::Opus(frames) = self.mount.format { frames * frame_ms } else { 0 };
        let return_ms = if listener.sequence.runs.len() > 1 { self.mount.format.join_interval_ms() } else { 0 };
        let delay_ms_max = burst_ms + slack_ms + page_ms + return_ms + 1_000;
        if behind_ms + buffered_ms > delay_ms_max && !is_lossless {
            return Err(format!("lasting delay: it plays {} ms behind the source", behind_ms + buffered_ms));
        }
        if self.mount.is_protected() && listener.buffered_ms + slack_ms < burst_ms {
            return Err(format!("drained buffer: it has only {} ms", listener.buffered_ms));
        }
        let titles = possible_titles(best, self.now_ms);
        match titles.contains(&listener.title.as_str()) {
            true => Ok(()),
            false => Err(format!("wrong title: it has {:?} instead of {titles:?}", listener.title)),
        }
    }

    /// Playout follows no outside clock, so a listener's delay is measured against the listener that is furthest ahead.
    fn check_playout(&self, listener: &Listener) -> Result<(), String> {
        let (format, burst_ms) = (self.mount.format, self.mount.burst_ms());
        let position = |it: &Listener| Some(it.sequence.next().filter(|(letter, _)| *letter == PLAYOUT_LETTER)?.1);
        let behind_ms = if self.has_left_reference() {
            0
        } else if self.has(|kind| *kind == FaultKind::Show) {
            if !listener.has_heard_source() || listener.sequence.next().is_some() {
                return Err("wrong source: it did not get the show, and then playout".into());
            }
            listener.check_rotation(|title| self.is_of_show(title))?;
            0
        } else {
            let own = position(listener).ok_or("wrong source: it does not get the programme")?;
            format.ms(self.listeners.iter().filter_map(position).max().unwrap_or(own) - own)
        };
        // A second passes between two writes to a listener.
        let slack_ms = BUFFER_TOLERANCE_MS + format.join_interval_ms() + 1_000;
        match listener.dry_at_ms.unwrap_or(0).saturating_sub(self.now_ms) {
            ms if behind_ms + ms > burst_ms + slack_ms => {
                Err(format!("lasting delay: it plays {} ms behind playout", behind_ms + ms))
            }
            ms if ms + slack_ms < burst_ms => Err(format!("drained buffer: it has only {ms} ms")),
            _ => Ok(()),
        }
    }
}

/// The titles that may be current at this time, while the source is on air.
pub(crate) fn possible_titles(source: &Source, at_ms: u64) -> Vec<&str> {
    let first = source.titles.iter().rposition(|(set_ms, _)| set_ms + TITLE_DELAY_MS <= at_ms);
    let recent = source.titles[first.unwrap_or(0)..].iter().filter(|(set_ms, _)| *set_ms <= at_ms + TITLE_DELAY_MS);
    first.is_none().then_some("").into_iter().chain(recent.map(|(_, title)| title.as_str())).collect()
}
