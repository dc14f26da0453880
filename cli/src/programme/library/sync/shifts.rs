//! Tells files that have passed their names on from files that were replaced, and orders the moves. This module does
//! no IO.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::plan::TrackMove;

/// Whether two paths differ only in their numbers.
fn is_renumbering(from: &str, to: &str) -> bool {
    fn words(path: &str) -> impl Iterator<Item = &str> {
        path.split(|c: char| c.is_ascii_digit()).filter(|word| !word.is_empty())
    }
    words(from).eq(words(to))
}

/// Keeps the renamings that the tracks follow. `renamings` has the new path of each old path's content.
///
/// Renamings form circles and chains. If a new file has taken a chain's first name, or its last file has overwritten
/// another, this may be the daily change of `news.wav`. The names then keep their tracks, unless only a number differs.
pub(super) fn retain_moves(
    renamings: &mut BTreeMap<&str, &str>,
    has_file: impl Fn(&str) -> bool,
    has_track: impl Fn(&str) -> bool,
) {
    let targets = BTreeSet::from_iter(renamings.values().copied());
    for first in Vec::from_iter(renamings.keys().copied().filter(|from| !targets.contains(from))) {
        let next = |from: &str| renamings.get_key_value(from).map(|(from, to)| (*from, *to));
        let chain = Vec::from_iter(std::iter::successors(next(first), |(_, to)| next(to)));
        let replaces_first = chain.first().is_some_and(|(from, to)| has_file(from) && !is_renumbering(from, to));
        let replaces_last = chain.last().is_some_and(|(from, to)| has_track(to) && !is_renumbering(from, to));
        if replaces_first || replaces_last {
            for (from, _) in chain {
                renamings.remove(from);
            }
        }
    }
}

/// One call that changes a track's paths.
#[derive(Debug)]
pub(super) enum Step<'a> {
    /// Frees the track's paths for the others in a circle. After an interruption, the next pass finds it by its content.
    Aside(&'a TrackMove, Vec<String>),
    Move(&'a TrackMove),
}

fn paths_aside(track: &TrackMove) -> Vec<String> {
    let aside = |(number, path): (usize, &String)| match track.moves.iter().find(|it| it.to == *path) {
        // It stays in its folder, and thus in that folder's playlists.
        Some(it) => format!("{}moving-{}-{number}", &it.from[..it.from.rfind('/').map_or(0, |at| at + 1)], track.id),
        None => path.clone(),
    };
    track.paths.iter().enumerate().map(aside).collect()
}

/// Orders the moves so that each finds its new paths free. The node allows only one track at a path.
pub(super) fn steps(tracks: &[TrackMove]) -> Vec<Step<'_>> {
    let sources = tracks.iter().enumerate().flat_map(|(at, track)| track.moves.iter().map(move |it| (&*it.from, at)));
    let mut occupants = HashMap::<&str, usize>::from_iter(sources);
    let (mut steps, mut has_begun) = (Vec::new(), vec![false; tracks.len()]);
    for first in 0..tracks.len() {
        let mut waiting = Vec::from_iter((!has_begun[first]).then_some(first));
        while let Some(&at) = waiting.last() {
            has_begun[at] = true;
            let leaving = match tracks[at].moves.iter().find_map(|it| occupants.get(&*it.to)).copied() {
                Some(other) if !has_begun[other] => {
                    waiting.push(other);
                    continue;
                }
                Some(other) => {
                    steps.push(Step::Aside(&tracks[other], paths_aside(&tracks[other])));
                    other
                }
                None => {
                    steps.push(Step::Move(&tracks[at]));
                    waiting.pop();
                    at
                }
            };
            for it in &tracks[leaving].moves {
                occupants.remove(&*it.from);
            }
        }
    }
    steps
}
