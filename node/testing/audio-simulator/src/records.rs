//! Compares a mount's recording and its play log with what was broadcast. This module does no IO.

use std::{collections::BTreeSet, ops::Range};

use serde_json::Value;

use crate::{
    checks::{TITLE_DELAY_MS, possible_titles, splits},
    machine::START_WALL_MS,
    media::{Decoded, Format},
    plan::{FALLBACK_FILE, Fault, FaultKind, MountPlan, Plan, SourcePlan},
    station::{
        listener::{Sequence, Symptom},
        source::{self, SONG_MS, Source},
    },
};

/// A node that dies may take the audio of this long with it, which it has not passed on or written.
const LOST_WITH_NODE_MS: u64 = 3_000;
/// If no log survives, a sender resends the audio of this long, whose receipt was not yet reported to it.
const UNREPORTED_MS: u64 = 500;
/// A node that dies takes the changes to the play log of this long with it: one poll and one write interval.
const PLAYS_LOST_WITH_NODE_MS: u64 = 6_000;
/// The play log merges two plays of one title that are at most this far apart.
const MERGED_WITHIN_MS: u64 = 60_000;
/// The play log drops shorter plays. It measures them by arrival, so it may also drop one of exactly this length.
const PLAY_MS_MIN: u64 = 1_000;
/// A recording leaves out a shorter part that only the other side of a partition played.
const OTHER_SIDE_MS_MIN: u64 = 3_000;
/// How far a play's time may differ from the time at which the encoder recorded its audio.
const PLAY_TOLERANCE_MS: u64 = 3_000;
/// The time that a node gets to measure and fill a gap that the buffers have covered. Until then, audio plays early.
const GAP_FILLED_WITHIN_MS: u64 = 4_500;
/// The manual allows this long for the skip that removes the delay of an encoder's backlog.
const BACKLOG_SKIPPED_WITHIN_MS: u64 = 10_000;

/// A finding, and the time of the programme that it concerns.
pub(crate) type Difference = (u64, String);

/// The time and the title of a play.
type Play<'a> = (Range<u64>, &'a str);

fn faults(plan: &Plan) -> impl Iterator<Item = &Fault> {
    plan.episodes.iter().flat_map(|episode| &episode.faults)
}

fn precedes_death(plan: &Plan, at_ms: u64, margin_ms: u64) -> bool {
    let mut deaths = faults(plan).filter(|it| matches!(it.kind, FaultKind::Kill(_) | FaultKind::PowerCut(_)));
    deaths.any(|death| (at_ms..at_ms + margin_ms).contains(&death.from_ms))
}

/// Whether `run` is the short end of a sender's stream, and the next stream begins during the same partition. The two
/// can then be on different sides, and the silence before the second covers the same time as this end.
fn may_end_on_other_side(plan: &Plan, mount: &MountPlan, heard: &BTreeSet<u64>, run: &[u64]) -> bool {
    let (source, from_ms) = (&mount.sources[0], mount.format.ms(run[0]));
    let partitions = || faults(plan).filter(|it| matches!(it.kind, FaultKind::Partition(_) | FaultKind::OneWay(..)));
    let mut absences = faults(plan).filter(|it| source.is_sender && it.kind == FaultKind::Absence(source.letter));
    absences.any(|absence| {
        absence.from_ms < from_ms + OTHER_SIDE_MS_MIN
            && heard.range(..mount.format.frames(absence.from_ms)).next_back() == run.last()
            && partitions().any(|it| it.from_ms < from_ms && absence.until_ms < it.until_ms)
    })
}

/// `heard` holds the numbers of the frames of the mount's first source that any listener received.
pub(crate) fn check_recording(
    plan: &Plan,
    mount: &MountPlan,
    heard: &BTreeSet<u64>,
    mut bytes: Vec<u8>,
) -> Vec<Difference> {
    let (letter, frame_ms) = (mount.sources[0].letter, mount.format.frame_ms());
    let (mut sequence, mut missing, mut at_ms, mut found) = (Sequence::default(), heard.clone(), 0, Vec::new());
    let may_resend = |source: &SourcePlan, at_ms: u64, frames: u64| {
        let margin_ms = UNREPORTED_MS + mount.format.join_interval_ms();
        source.is_sender && plan.nodes == 1 && frames * frame_ms <= margin_ms && precedes_death(plan, at_ms, margin_ms)
    };
    for decoded in mount.format.decoder().decode(&mut bytes) {
        match decoded {
            Decoded::Frame(mark, _) => {
                at_ms = mark.map_or(at_ms, |(_, number)| number * frame_ms);
                if let Some((_, number)) = mark.filter(|(own, _)| *own == letter) {
                    missing.remove(&number);
                }
                if let Some(Symptom::Repeated(repeated, frames)) = sequence.push(mark)
                    && mount
                        .sources
                        .iter()
                        .any(|source| source.letter == repeated && !may_resend(source, at_ms, frames))
                {
                    found.push((at_ms, format!("recording repeats: {frames} frames of {repeated} in {}", mount.name)));
                }
            }
            Decoded::Error(error) => found.push((at_ms, format!("recording undecodable: {} has {error}", mount.name))),
            Decoded::Title(_) => {}
        }
    }
    let margin_ms = LOST_WITH_NODE_MS + mount.format.join_interval_ms();
    missing.retain(|number| !precedes_death(plan, number * frame_ms, margin_ms));
    // After audio from the other side of a fork, a recording resumes at the next key frame.
    let precedes_key_frame = |run: &[u64]| {
        let is_near = |it: &Fault| (it.from_ms - margin_ms..it.until_ms).contains(&(run[0] * frame_ms));
        matches!(mount.format, Format::Video(frames) if (run.len() as u64) < frames)
            && faults(plan).any(|it| splits(&it.kind) && is_near(it))
    };
    let is_unexpected = |run: &&[u64]| !precedes_key_frame(run) && !may_end_on_other_side(plan, mount, heard, run);
    for run in Vec::from_iter(missing).chunk_by(|one, next| one + 1 == *next).filter(is_unexpected) {
        found.push((
            run[0] * frame_ms,
            format!("recording incomplete: {} lacks {} frames of {letter}", mount.name, run.len()),
        ));
    }
    found
}

/// `history` is the output of `radioctl history`. `file_starts_ms` holds the times at which the fallback file started.
pub(crate) fn check_play_log(
    plan: &Plan,
    mount: &MountPlan,
    sources: &[Source],
    (heard, file_starts_ms): (&BTreeSet<u64>, &[u64]),
    history: &Value,
) -> Vec<Difference> {
    let source_of = |letter: char| sources.iter().find(|source| source.plan.letter == letter);
    let (mut found, mut plays) = (Vec::new(), Vec::new());
    for play in history["plays"].as_array().into_iter().flatten() {
        let (text, dj) = (play["text"].as_str().unwrap_or_default(), play["dj"].as_str());
        let from_ms = play["start_ms"].as_u64().unwrap_or(0).saturating_sub(START_WALL_MS);
        plays.push((from_ms..play["end_ms"].as_u64().unwrap_or(0).saturating_sub(START_WALL_MS), text));
        let player =
            mount.sources.iter().find(|source| text.starts_with(source.letter) && source.slot_end_minute.is_some());
        if dj != player.map(source::user).as_deref() {
            found.push((from_ms, format!("play log credit: {text} on {} is credited to {dj:?}", mount.name)));
        }
    }
    for at_ms in plan.episodes.iter().map(|episode| episode.end_ms) {
        let Some(best) = mount.best_source(at_ms).and_then(|best| source_of(best.letter)) else { continue };
        let logged: Vec<_> = plays.iter().filter(|(time, _)| time.contains(&at_ms)).map(|(_, text)| *text).collect();
        let titles = possible_titles(best, at_ms);
        // A song may end a moment before the next one begins.
        let is_excused =
            logged.is_empty() && (titles.len() > 1 || precedes_death(plan, at_ms, PLAYS_LOST_WITH_NODE_MS));
        // The fallback's title counts once if it returns within a minute, and no other title came between.
        let returns = |(time, text): &Play<'_>| {
            let later = at_ms..time.end.min(at_ms + MERGED_WITHIN_MS) + mount.burst_ms();
            *text == FALLBACK_FILE && time.contains(&at_ms) && file_starts_ms.iter().any(|ms| later.contains(ms))
        };
        let is_excused = is_excused || (!best.plan.has_titles && plays.iter().any(returns));
        let is_excused =
            is_excused || best.plan.slot_end_minute.is_some_and(|minute| minute * 60_000 < at_ms + PLAY_TOLERANCE_MS);
        if logged.len() > 1 || !(titles.contains(logged.first().unwrap_or(&"")) || is_excused) {
            found.push((at_ms, format!("play log title: {} has {logged:?} instead of {titles:?}", mount.name)));
        }
    }
    for source in mount.sources.iter().filter_map(|source| source_of(source.letter)) {
        found.extend(check_songs(plan, mount, source, &plays));
    }
    found.extend(
        source_of(mount.sources[0].letter).into_iter().flat_map(|it| check_gaps(plan, mount, it, heard, &plays)),
    );
    found
}

/// How late an encoder's audio of this time may play. That happens if the encoder was holding audio back when it
/// connected, or when its node woke from a pause.
fn backlog_ms(plan: &Plan, source: &Source, at_ms: u64) -> u64 {
    let Some((connected_ms, node)) = source.connection_at(at_ms) else { return 0 };
    let late_ms = |stall: &Fault| {
        let held = stall.from_ms..stall.until_ms;
        if held.contains(&connected_ms) {
            return Some(stall.until_ms - connected_ms);
        }
        let pause = faults(plan).find(|it| it.kind == FaultKind::Pause(node) && held.contains(&it.until_ms))?;
        (pause.from_ms.max(connected_ms) < stall.from_ms && pause.until_ms <= at_ms)
            .then_some(pause.until_ms - stall.from_ms)
    };
    faults(plan)
        .filter(|it| it.kind == FaultKind::Stall(source.plan.letter, true))
        .filter_map(|it| Some(late_ms(it)?.min((it.until_ms + BACKLOG_SKIPPED_WITHIN_MS).saturating_sub(at_ms))))
        .max()
        .unwrap_or(0)
}

/// Finds the plays that exceed their song, and the songs that are split although no other title came between.
fn check_songs(plan: &Plan, mount: &MountPlan, source: &Source, plays: &[Play<'_>]) -> Vec<Difference> {
    let song_of = |title: &str| title.strip_prefix(source.plan.letter)?.parse::<u64>().ok();
    let mut found = Vec::new();
    for (index, (time, text)) in plays.iter().enumerate() {
        let Some(song) = song_of(text) else { continue };
        let next = source.titles.iter().find(|(_, title)| song_of(title) > Some(song));
        // A node that has missed the next title keeps this one while it fills the gap before the encoder's return.
        let fills_gap = |set_ms: u64| {
            let is_cut_off = |it: &Fault, until_ms| splits(&it.kind) && it.from_ms < set_ms && until_ms < it.until_ms;
            let mut returns = faults(plan).filter(|it| it.until_ms.abs_diff(time.end) < PLAY_TOLERANCE_MS);
            returns.any(|back| match back.kind {
                FaultKind::Absence(own) if own == source.plan.letter => {
                    faults(plan).any(|it| is_cut_off(it, back.until_ms))
                }
                // The title went to another node, which had the encoder's previous connection.
                FaultKind::Stall(own, false) if own == source.plan.letter => {
                    let node_at = |at_ms| source.connection_at(at_ms).map(|(_, node)| node);
                    set_ms + TITLE_DELAY_MS >= back.from_ms && node_at(set_ms) != node_at(back.until_ms)
                }
                _ => false,
            })
        };
        let delay_ms = |set_ms| TITLE_DELAY_MS.max(backlog_ms(plan, source, set_ms) + PLAY_TOLERANCE_MS);
        let is_late = next.is_some_and(|(set_ms, _)| time.end > set_ms + delay_ms(*set_ms) && !fills_gap(*set_ms));
        // A title takes another connection than the audio, so it can overtake audio that was held back. If that audio
        // never comes, listeners get the next song directly after the last audio before the stall.
        let ends_before_fallback = |it: &Fault| {
            mount.fallback_after_s.is_some_and(|after_s| it.until_ms - it.from_ms < after_s * 1_000 + PLAY_TOLERANCE_MS)
        };
        let gap_start_ms = |it: &Fault| match it.kind {
            FaultKind::Stall(own, _) if own != source.plan.letter => None,
            FaultKind::Pause(_) | FaultKind::Stall(_, true) => Some(it.from_ms),
            FaultKind::Stall(..) if it.until_ms - it.from_ms <= mount.burst_ms() => Some(it.from_ms),
            // If the fallback was not yet due, the node fills one burst of the gap under the new title.
            FaultKind::Stall(..) if !mount.is_protected() && ends_before_fallback(it) => {
                Some(it.until_ms - mount.burst_ms())
            }
            _ => None,
        };
        let lasts_ms = |it: &Fault| match it.kind {
            FaultKind::Stall(_, false) if it.until_ms - it.from_ms <= mount.burst_ms() => GAP_FILLED_WITHIN_MS,
            _ => PLAY_TOLERANCE_MS,
        };
        let at_start = |it: &&Fault| (it.from_ms..it.until_ms + lasts_ms(it)).contains(&(song * SONG_MS));
        let earliest_ms = faults(plan).filter(at_start).filter_map(gap_start_ms).fold(song * SONG_MS, u64::min);
        if is_late || time.start + PLAY_TOLERANCE_MS < earliest_ms {
            found.push((time.start, format!("play log length: {text} lasts until {} ms", time.end)));
        }
        if plays.get(index + 1).is_some_and(|(_, next)| next == text) {
            found.push((time.end, format!("play log repeats: {text} is split")));
        }
    }
    found
}

/// Finds the audio that listeners received, and that no play covers.
fn check_gaps(
    plan: &Plan,
    mount: &MountPlan,
    source: &Source,
    heard: &BTreeSet<u64>,
    plays: &[Play<'_>],
) -> Vec<Difference> {
    let (letter, frame_ms) = (source.plan.letter, mount.format.frame_ms());
    let is_missing = |at_ms: u64| {
        // A paused node plays this audio when it wakes, under the titles that have waited for it too.
        let pauses =
            faults(plan).filter(|it| matches!(it.kind, FaultKind::Pause(node) if source.may_be_at(node, at_ms)));
        let mut pauses = pauses.map(|it| it.from_ms..it.until_ms);
        let played_ms = pauses.find(|pause| pause.contains(&at_ms)).map_or(at_ms, |pause| pause.end);
        let titles = [at_ms, played_ms].map(|at_ms| possible_titles(source, at_ms)).concat();
        let covers = |(time, text): &Play<'_>| {
            titles.contains(text) && time.start < played_ms + PLAY_TOLERANCE_MS && at_ms < time.end + PLAY_TOLERANCE_MS
        };
        // Audio that a source holds back goes on air later than its number says.
        let is_held_back = faults(plan)
            .any(|it| it.kind == FaultKind::Stall(letter, true) && (it.from_ms..it.until_ms).contains(&at_ms));
        let is_excused = titles.contains(&"") || is_held_back || precedes_death(plan, at_ms, PLAYS_LOST_WITH_NODE_MS);
        !is_excused && !plays.iter().any(covers)
    };
    let missing = Vec::from_iter(heard.iter().filter(|number| is_missing(*number * frame_ms)));
    let describe = |run: &[&u64]| {
        let length_ms = run.len() as u64 * frame_ms;
        (run[0] * frame_ms, format!("play log incomplete: {} lacks {length_ms} ms of {letter}", mount.name))
    };
    let runs = missing.chunk_by(|one, next| **one + 1 == **next);
    runs.filter(|run| run.len() as u64 * frame_ms > PLAY_MS_MIN).map(describe).collect()
}
