//! Finds who gains access through a change, and the DJs whose times it changes on the side.

use std::collections::BTreeSet;

use autoradio_machine::{Audio, AudioCaller, Catalog, Mount, MountName};
use autoradio_text::plural;

use super::{Change, Consequence, EditedShow, air::has_fallback};

#[derive(Clone, Copy, PartialEq, Eq)]
enum SendingTimes {
    Always,
    Scheduled,
    Never,
}

impl SendingTimes {
    fn of(mount: &Mount, dj: &str) -> Option<Self> {
        Some(match mount.djs.get(dj)?.any_time {
            _ if mount.has_times_for(dj) => Self::Scheduled,
            Some(false) => Self::Never,
            _ => Self::Always,
        })
    }
}

fn is_open(catalog: &Catalog, name: &MountName) -> bool {
    catalog.permit_audio(AudioCaller::Anyone, Audio::Live(name)).is_ok()
}

fn of_listeners(Change { before, after, .. }: Change<'_>, name: &MountName, mount: &Mount) -> Vec<String> {
    if !is_open(after, name) {
        let was_heard = before.origins.contains_key(name) && is_open(before, name);
        return Vec::from_iter(
            was_heard.then(|| format!("{name} is on air, and disconnects the listeners who lack access.")),
        );
    }
    let was_closed = before.mounts.contains_key(name) && !is_open(before, name);
    let private = mount.fallback_mounts().filter(|it| !is_open(after, it) && has_fallback(after, name, it));
    let new = private.filter(|it| was_closed || !has_fallback(before, name, it));
    let leaks = new.map(|it| format!("Anyone can hear {it} while {name} plays it as its fallback."));
    was_closed.then(|| format!("Anyone can listen to {name}.")).into_iter().chain(leaks).collect()
}

fn of_djs(name: &MountName, [old, new]: [&Mount; 2]) -> Vec<String> {
    let is_side_effect =
        |dj: &&String| old.shows != new.shows && old.djs.get(*dj).is_some_and(|it| it.slots.is_empty());
    let sentence = |dj: &String| match (SendingTimes::of(old, dj)?, SendingTimes::of(new, dj)?) {
        (before, after) if before == after => None,
        (_, SendingTimes::Always) => Some(format!("{dj} may send to {name} at any time.")),
        (SendingTimes::Always, SendingTimes::Scheduled) => {
            Some(format!("{dj} may send to {name} only during their shows."))
        }
        (_, SendingTimes::Never) => Some(format!("{dj} has no show any more, and cannot send to {name}.")),
        _ => None,
    };
    new.djs.keys().filter(is_side_effect).filter_map(sentence).collect()
}

fn of_episodes(change: Change<'_>, EditedShow { name, shows: [old, new], .. }: &EditedShow<'_>) -> Option<String> {
    let (episodes, now_ms) = (change.after.episodes(name, new.id), change.clock.now_ms);
    let count = episodes.iter().filter(|(_, it)| it.is_public(new, now_ms) && !it.is_public(old, now_ms)).count();
    (count > 0).then(|| format!("The show {} on {name} publishes {}.", new.name, plural(count, "earlier episode")))
}

pub(super) fn consequences(
    change: Change<'_>,
    touched: &BTreeSet<&MountName>,
    operators: &dyn Fn(&MountName) -> Vec<String>,
) -> Vec<Consequence> {
    let mut found = Vec::new();
    for (name, mount) in touched.iter().filter_map(|name| change.after.mounts.get_key_value(*name)) {
        let mut sentences = of_listeners(change, name, mount);
        match change.mount(name) {
            Some(mounts) => sentences.extend(of_djs(name, mounts)),
            None => sentences.extend(operators(name).iter().map(|user| format!("{user} can manage {name}."))),
        }
        found.extend(sentences.into_iter().map(|sentence| Consequence::new(Some(name), sentence)));
    }
    for show in change.edited_shows().filter(|it| it.shows[0].publishing != it.shows[1].publishing) {
        found.extend(of_episodes(change, &show).map(|sentence| Consequence::new(Some(show.name), sentence)));
    }
    found
}
