//! The flaws that the manual admits in playout's music.

use std::ops::Range;

use super::{
    BUFFER_TOLERANCE_MS, RECOVERY_MS, SIDES_DIFFER_MS_MAX, SKIP_WITHIN_MS, Situation,
    outages::{Outages, nodes_during, separates},
    splits,
};
use crate::{
    machine::links::Host,
    music::{CROSSFADE_MS, Flaw, SONG_MS_MIN, SONGS},
    plan::{Fault, FaultKind, FfmpegFault, MusicEdit},
};

/// The number of nodes that have the programme.
const KEEPERS: Host = 3;
/// The least audio that undisturbed playout has prepared.
const PREPARED_MS_MIN: u64 = 30_000;
/// The time after a skip or a show in which less audio may be prepared.
const PREPARING_MS: u64 = 30_000;
/// An ffmpeg with longer turns encodes slower than the music plays, counting its starts.
const TURN_MS_MAX: u64 = 100;
/// The reserve ends this soon after ffmpeg works again: 30 s until a stuck run is killed, and 25 s for the last song.
const RESERVE_MS_MAX: u64 = 55_000;
/// A skip takes 3 s, or 5 s if another node plans. Its fade and the next write to the listener follow.
const SKIP_MS_MAX: u64 = 8_000;
/// A node that has measured a slow ffmpeg cuts further ahead, and takes this long to trust it again.
const SLOW_SKIP_MS_MAX: u64 = 45_000;
const SLOWNESS_REMEMBERED_MS: u64 = 120_000;
/// The song after a requested or removed one begins within this: two songs of 25 s, a jingle, and a show or a request.
const QUEUE_MS_MAX: u64 = 80_000;
/// A track that begins normally is the louder one by this position, even after a skip's fade of 1 s.
const START_MS_MAX: u64 = 1_300;
/// A song from the reserve lacks its crossfade. The rest is the time that a passage needs to be recognized.
const RESERVE_START_MS_MAX: u64 = CROSSFADE_MS + 500;
/// Playout returns 3 s after a source has left, and its first write to a listener follows.
const RETURN_MS_MAX: u64 = 5_000;

impl Situation<'_> {
    /// Whether playout's frames may differ from those of the undisturbed run by now.
    pub(super) fn has_left_reference(&self) -> bool {
        self.past_faults()
            .any(|it| it.kind.changes_music() || self.reserve_period(it).is_some_and(|it| it.start <= self.now_ms))
    }

    /// The part of a fault of ffmpeg in which no node can encode.
    pub(super) fn period_without_ffmpeg(&self, fault: &Fault) -> Option<Range<u64>> {
        let disables = |kind: &FaultKind, node: Host| match kind {
            FaultKind::Ffmpeg(_, FfmpegFault::Slow(..=TURN_MS_MAX)) => false,
            FaultKind::Ffmpeg(hit, _) | FaultKind::Pause(hit) => *hit == node,
            kind => kind.dead_node() == Some(node),
        };
        let FaultKind::Ffmpeg(..) = fault.kind else { return None };
        let mut period = fault.from_ms..fault.until_ms;
        for node in 1..=self.plan.nodes {
            let own = self.all_faults.iter().filter(|it| disables(&it.kind, node));
            let own = Outages::from_iter(own.map(|it| it.from_ms..it.until_ms));
            let common = own.periods().map(|it| it.start.max(period.start)..it.end.min(period.end));
            period = common.filter(|it| !it.is_empty()).max_by_key(|it| it.end - it.start)?;
        }
        Some(period)
    }

    /// When the reserve may play because of this fault.
    fn reserve_period(&self, fault: &Fault) -> Option<Range<u64>> {
        let period = self.period_without_ffmpeg(fault)?;
        let is_change = |it: &Fault| it.kind.changes_music() && period.start < it.until_ms + PREPARING_MS;
        let from_ms = period.start + if self.past_faults().any(is_change) { 0 } else { PREPARED_MS_MIN };
        (from_ms < period.end).then_some(from_ms..period.end + RESERVE_MS_MAX)
    }

    /// The partitions and one-way links that last, or have only just ended.
    fn recent_partitions(&self) -> impl Iterator<Item = &Fault> {
        let is_partition = |it: &&Fault| matches!(it.kind, FaultKind::Partition(_) | FaultKind::OneWay(..));
        self.faults().filter(is_partition).filter(|it| self.now_ms < it.until_ms + RECOVERY_MS)
    }

    /// The nodes that played during a fault, the last one first.
    fn playing_nodes(&self, fault: &Fault) -> Vec<Host> {
        nodes_during(self.of_first_mount().logged("playing the playlists", 0), fault)
    }

    /// Whether two nodes have lately played at once. In Ogg, the log that stays then begins a new chain.
    pub(super) fn has_forked(&self) -> bool {
        self.faults()
            .any(|it| splits(&it.kind) && self.now_ms < it.until_ms + RECOVERY_MS && self.playing_nodes(it).len() > 1)
    }

    /// How far the music may jump on `node` now: it was paused, or cut off from the node that has kept the mount.
    pub(super) fn jump_ms_max(&self, node: Host) -> u64 {
        let after_partition_ms = |fault: &Fault| {
            let playing = self.playing_nodes(fault);
            let is_beyond = |other: &Host| separates(&fault.kind, node, *other);
            match self.plan.nodes > KEEPERS && playing.iter().all(is_beyond) {
                // A side without a keeper plays the fallbacks.
                true => fault.until_ms - fault.from_ms + RECOVERY_MS,
                false if playing.first().is_some_and(is_beyond) => SIDES_DIFFER_MS_MAX,
                false => 0,
            }
        };
        let paused_ms = self.pauses(node).recent_ms(self.now_ms, SKIP_WITHIN_MS);
        let after_pause_ms = if paused_ms > 0 { paused_ms + BUFFER_TOLERANCE_MS } else { 0 };
        self.recent_partitions().map(after_partition_ms).fold(after_pause_ms, u64::max)
    }

    /// Whether the manual admits a flaw for a listener on `node`. `spent` collects the skips that have excused a cut
    /// for this listener, because each excuses only one.
    pub(crate) fn excuses_flaw(&self, node: Host, flaw: Flaw, spent: &mut Vec<u64>) -> bool {
        let mut periods = self.past_faults().filter_map(|it| self.reserve_period(it));
        (periods.any(|it| it.contains(&self.now_ms)) && is_of_reserve(flaw))
            || is_jump(flaw, self.jump_ms_max(node))
            || self.faults().any(|it| it.kind == FaultKind::Show && self.is_of_source_change(it, flaw))
            || self.is_of_skip(flaw, spent)
            || self.is_of_edit(flaw)
            || (self.mount.has_transcoded_audio() && is_jump(flaw, self.copy_jump_ms_max(node)))
    }

    /// A source interrupts a track. The music returns with the start of a track, or where it stopped.
    fn is_of_source_change(&self, show: &Fault, flaw: Flaw) -> bool {
        self.now_ms <= show.until_ms + RETURN_MS_MAX
            && match flaw {
                Flaw::Gap(length_ms) => show.from_ms + length_ms <= self.now_ms + RETURN_MS_MAX,
                Flaw::Cut { start_ms, .. } => start_ms <= START_MS_MAX,
                // A track that has only just begun starts again.
                Flaw::WrongOrder(last, next) => last == next,
                Flaw::Lost(_) | Flaw::Repeated(_) | Flaw::WrongTitle(_) => false,
            }
    }

    fn is_of_skip(&self, flaw: Flaw, spent: &mut Vec<u64>) -> bool {
        let Flaw::Cut { start_ms: ..=START_MS_MAX, .. } = flaw else { return false };
        let is_due = |skip: &&Fault| self.now_ms <= self.applied_by_ms(skip) && !spent.contains(&skip.from_ms);
        // An entry that begins before its removal takes effect is faded out.
        let cuts = |it: &&Fault| matches!(it.kind, FaultKind::Skip | FaultKind::Edit(MusicEdit::RemoveNext));
        let skip = self.past_faults().filter(cuts).find(is_due);
        spent.extend(skip.map(|it| it.from_ms));
        skip.is_some()
    }

    /// A requested song comes between two others, and a removed one is missing.
    fn is_of_edit(&self, flaw: Flaw) -> bool {
        let Flaw::WrongOrder(last, next) = flaw else { return false };
        let edits =
            || self.past_faults().filter(|it| self.now_ms <= self.applied_by_ms(it) + QUEUE_MS_MAX).map(|it| &it.kind);
        let removed = edits().filter(|kind| **kind == FaultKind::Edit(MusicEdit::RemoveNext)).count();
        usize::from((next + 2 * SONGS - last - 1) % SONGS) <= removed
            || edits()
                .any(|kind| matches!(kind, FaultKind::Edit(MusicEdit::Request(song)) if [last, next].contains(song)))
    }

    /// When listeners get a skip or an edit at the latest. A fault of a node or of ffmpeg can hold it back.
    fn applied_by_ms(&self, skip: &Fault) -> u64 {
        let delayed_until_ms = |it: &Fault| match it.kind {
            _ if it.from_ms > skip.until_ms + SKIP_MS_MAX => None,
            FaultKind::Ffmpeg(..) if skip.from_ms < it.until_ms + SLOWNESS_REMEMBERED_MS => {
                Some(it.until_ms.max(skip.until_ms) + SLOW_SKIP_MS_MAX)
            }
            _ => it.kind.is_of_node().then_some(it.until_ms + RECOVERY_MS + SKIP_MS_MAX),
        };
        self.all_faults.iter().filter_map(delayed_until_ms).fold(skip.until_ms + SKIP_MS_MAX, u64::max)
    }
}

/// The reserve plays earlier songs without their crossfades. The programme then continues where it had run out.
fn is_of_reserve(flaw: Flaw) -> bool {
    match flaw {
        Flaw::Cut { start_ms, resumes, .. } => resumes || start_ms <= RESERVE_START_MS_MAX,
        Flaw::WrongOrder(..) => true,
        Flaw::Gap(_) | Flaw::Lost(_) | Flaw::Repeated(_) | Flaw::WrongTitle(_) => false,
    }
}

/// Whether a jump by at most `limit_ms` explains the flaw.
fn is_jump(flaw: Flaw, limit_ms: u64) -> bool {
    match flaw {
        Flaw::Gap(length_ms) | Flaw::Lost(length_ms) | Flaw::Repeated(length_ms) => length_ms <= limit_ms,
        Flaw::Cut { rest_ms, start_ms, .. } => limit_ms > 0 && rest_ms + start_ms <= limit_ms + CROSSFADE_MS,
        Flaw::WrongOrder(..) => limit_ms >= SONG_MS_MIN,
        Flaw::WrongTitle(_) => false,
    }
}
