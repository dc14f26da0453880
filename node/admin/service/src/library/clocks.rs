//! Checks the steps of clocks. This module does no IO.

use autoradio_machine::library::{Library, NamedPlaylist, Playlist, PlaylistName};
use autoradio_text::{Action, Advice, InvalidValue, invalid, shell};

use super::Visible;

/// The clocks that list a playlist.
pub(super) fn listing<'a>(library: &'a Library, step: &'a PlaylistName) -> impl Iterator<Item = NamedPlaylist<'a>> {
    library.playlists.iter().filter(move |(_, clock)| clock.clock.contains(step)).map(|(name, clock)| (name, &**clock))
}

/// The advice to give a clock other steps.
pub(super) fn change_steps(clock: &PlaylistName) -> Advice {
    Action::EditPlaylist.with(format!("{} --clock PLAYLIST,PLAYLIST", shell::quote(clock.as_str())))
}

/// Checks that a playlist can play its steps, and that the clocks which list it can play it. `visible` has the change.
pub(crate) fn check_steps(visible: &Visible, name: &PlaylistName, playlist: &Playlist) -> Result<(), InvalidValue> {
    let library = &visible.catalog.library;
    for step in &playlist.clock {
        check_step(visible, (name, playlist), step).map_err(|error| error.in_field("clock"))?;
    }
    let is_broken = |(_, clock): &NamedPlaylist<'_>| !playlist.clock.is_empty() && library.step(clock, name).is_none();
    let Some((other, clock)) = listing(library, name).find(is_broken) else { return Ok(()) };
    let error = if clock.is_insert() {
        invalid!("the break {other} lists {name}, and cannot list a clock or a break; remove that step first")
    } else {
        invalid!("the clock {other} lists {name}, and can list a break but no clock; remove that step first")
    };
    Err(error.in_field("clock").with_advice(change_steps(other)))
}

fn check_step(visible: &Visible, (name, clock): NamedPlaylist<'_>, step: &PlaylistName) -> Result<(), InvalidValue> {
    let library = &visible.catalog.library;
    if step == name {
        return Err(invalid!("{name} cannot be a step of itself"));
    }
    let Some(playlist) = library.playlists.get(step).filter(|it| visible.shows(it.mount.as_ref())) else {
        let advice = Action::CreatePlaylist.with(shell::quote(step.as_str()));
        return Err(invalid!("there is no playlist {step}; choose another step, or create it").with_advice(advice));
    };
    if library.step(clock, step).is_some() {
        return Ok(());
    }
    Err(match playlist.mount.as_ref().filter(|owner| Some(*owner) != clock.mount.as_ref()) {
        Some(owner) => invalid!("{step} belongs to {owner}, so only a clock of that mount can list it"),
        None if clock.is_insert() => invalid!("a break cannot list {step}, which has steps itself; list those instead"),
        None => invalid!("a clock can list playlists and breaks, but not the clock {step}; list its steps instead"),
    })
}
