//! Finds the mounts, fallbacks, shows and pins that a change leaves without audio.

use std::collections::BTreeSet;

use autoradio_machine::{
    Audio, AudioCaller, Catalog, Fallback, Mount, MountName, OriginKind,
    show::{Content, Show},
};
use autoradio_text::plural;

use super::{
    Change, Consequence,
    music::{Music, State},
};

/// Whether a mount may play another as its fallback.
pub(super) fn has_fallback(catalog: &Catalog, name: &MountName, fallback: &MountName) -> bool {
    catalog.mounts.get(name).is_some_and(|mount| mount.fallback_mounts().any(|it| it == fallback))
        && catalog.permit_audio(AudioCaller::Fallback(name), Audio::Live(fallback)).is_ok()
}

/// Whether a mount has anything to play: a connected encoder, a relay, songs, or a fallback that has.
fn plays<'a>(catalog: &'a Catalog, state: State, name: &'a MountName, music: &mut Music<'a, '_>) -> bool {
    let (mut open, mut seen) = (vec![name], BTreeSet::new());
    while let Some(name) = open.pop() {
        let Some(mount) = catalog.mounts.get(name).filter(|_| seen.insert(name)) else { continue };
        if catalog.origins.get(name).is_some_and(|claim| claim.origin.kind() == OriginKind::Encoder)
            || mount.relay.is_some()
            || mount.fallback.iter().any(|it| matches!(it, Fallback::File(_)))
            || mount.playlist.iter().any(|it| music.has_songs(state, &it.name, name))
        {
            return true;
        }
        open.extend(mount.transcode.as_ref().map(|transcode| &transcode.source));
        open.extend(mount.fallback_mounts().filter(|fallback| has_fallback(catalog, name, fallback)));
    }
    false
}

fn has_same_supply([old, new]: [&Mount; 2]) -> bool {
    (&old.playlist, &old.fallback, &old.relay, &old.transcode)
        == (&new.playlist, &new.fallback, &new.relay, &new.transcode)
}

/// Whether the playlist or the track of a show has audio. A show with other content counts as having some.
fn has_audio<'a>(catalog: &Catalog, state: State, name: &MountName, show: &'a Show, music: &mut Music<'a, '_>) -> bool {
    match &show.content {
        Some(Content::Playlist(playlist)) => music.has_songs(state, playlist, name),
        Some(Content::Track(id)) => catalog.library.track_for(*id, Some(name)).is_some(),
        _ => true,
    }
}

pub(super) fn consequences<'a>(
    change: Change<'a>,
    touched: &BTreeSet<&'a MountName>,
    music: &mut Music<'a, '_>,
) -> Vec<Consequence> {
    let Change { before, after, clock } = change;
    let mut found = Vec::new();
    for (name, mounts @ [_, new]) in touched.iter().filter_map(|name| Some((*name, change.mount(name)?))) {
        if !plays(after, State::After, name, music) && plays(before, State::Before, name, music) {
            let off_air = Consequence::new(Some(name), format!("{name} goes off air."));
            found.push(if has_same_supply(mounts) { off_air.grave() } else { off_air });
        }
        for fallback in
            new.fallback_mounts().filter(|it| has_fallback(before, name, it) && !has_fallback(after, name, it))
        {
            found.push(Consequence::new(Some(name), format!("{name} can no longer play its fallback {fallback}.")));
        }
    }
    let has_changed_tracks = music.has_changed_tracks();
    for (name, mount) in after.mounts.iter().filter(|(name, _)| has_changed_tracks || touched.contains(name)) {
        let may_differ = |show: &&Show| show.track().is_some() || touched.contains(name);
        for show in mount.shows.iter().filter(may_differ) {
            let Some(old) = before.mounts.get(name).and_then(|mount| mount.show(show.id)) else { continue };
            if !has_audio(after, State::After, name, show, music) && has_audio(before, State::Before, name, old, music)
            {
                let silent =
                    Consequence::new(Some(name), format!("The show {} on {name} has nothing to play.", show.name));
                let is_off_air = old.content == show.content && !plays(after, State::After, name, music);
                found.push(if is_off_air { silent.grave() } else { silent });
            }
        }
    }
    for (name, queue) in after.library.queues.iter().filter(|_| has_changed_tracks) {
        let is_usable = |catalog: &Catalog, id| catalog.library.track_for(id, Some(name)).is_some();
        let coming = queue.pins.iter().filter(|pin| pin.time_ms >= clock.now_ms);
        let lost = coming.filter(|pin| is_usable(before, pin.track) && !is_usable(after, pin.track)).count();
        if lost > 0 {
            found.push(Consequence::new(Some(name), format!("{name} loses {}.", plural(lost, "pinned track"))));
        }
    }
    found
}
