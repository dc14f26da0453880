//! Compares a mount's recording and its play log with what was broadcast. This module does no IO.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::{
    checks::possible_titles,
    machine::START_WALL_MS,
    media::Decoded,
    plan::{FaultKind, MountPlan, Plan},
    station::{
        listener::{Sequence, Symptom},
        source::{self, Source},
    },
};

/// A node that dies may take the audio of this long with it, which it has not passed on or written.
const LOST_WITH_NODE_MS: u64 = 3_000;

/// A finding, and the time of the programme that it concerns.
pub(crate) type Difference = (u64, String);

/// `heard` holds the numbers of the frames of the mount's first source that any listener received.
pub(crate) fn check_recording(
    plan: &Plan,
    mount: &MountPlan,
    heard: &BTreeSet<u64>,
    mut bytes: Vec<u8>,
) -> Vec<Difference> {
    let (letter, frame_ms) = (mount.sources[0].letter, mount.format.frame_ms());
    let (mut sequence, mut missing, mut at_ms, mut found) = (Sequence::default(), heard.clone(), 0, Vec::new());
    for decoded in mount.format.decoder().decode(&mut bytes) {
        match decoded {
            Decoded::Frame(mark) => {
                at_ms = mark.map_or(at_ms, |(_, number)| number * frame_ms);
                if let Some((_, number)) = mark.filter(|(own, _)| *own == letter) {
                    missing.remove(&number);
                }
                if let Some(Symptom::Repeated(repeated, frames)) = sequence.push(mark)
                    && mount.sources.iter().any(|source| source.letter == repeated)
                {
                    found.push((at_ms, format!("recording repeats: {frames} frames of {repeated} in {}", mount.name)));
                }
            }
            Decoded::Error(error) => found.push((at_ms, format!("recording undecodable: {} has {error}", mount.name))),
            Decoded::Title(_) => {}
        }
    }
    let faults = || plan.episodes.iter().flat_map(|episode| &episode.faults);
    let deaths: Vec<_> = faults().filter(|it| matches!(it.kind, FaultKind::Kill(_) | FaultKind::PowerCut(_))).collect();
    let margin_ms = LOST_WITH_NODE_MS + mount.format.join_interval_ms();
    missing.retain(|number| {
        deaths.iter().all(|death| !(0..margin_ms).contains(&death.from_ms.wrapping_sub(number * frame_ms)))
    });
    for run in Vec::from_iter(missing).chunk_by(|one, next| one + 1 == *next) {
        found.push((
            run[0] * frame_ms,
            format!("recording incomplete: {} lacks {} frames of {letter}", mount.name, run.len()),
        ));
    }
    found
}

/// `history` is the output of `radioctl history`.
pub(crate) fn check_play_log(plan: &Plan, mount: &MountPlan, sources: &[Source], history: &Value) -> Vec<Difference> {
    let source_of = |letter: char| sources.iter().find(|source| source.plan.letter == letter);
    let (mut found, mut plays) = (Vec::new(), Vec::new());
    for play in history["plays"].as_array().into_iter().flatten() {
        let (text, dj) = (play["text"].as_str().unwrap_or_default(), play["dj"].as_str());
        let from_ms = play["start_ms"].as_u64().unwrap_or(0).saturating_sub(START_WALL_MS);
        plays.push((from_ms..from_ms + (play["length_s"].as_f64().unwrap_or(0.0) * 1e3) as u64, text));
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
        let is_between_songs = logged.is_empty() && titles.len() > 1;
        if logged.len() > 1 || !(titles.contains(logged.first().unwrap_or(&"")) || is_between_songs) {
            found.push((at_ms, format!("play log title: {} has {logged:?} instead of {titles:?}", mount.name)));
        }
    }
    found
}
