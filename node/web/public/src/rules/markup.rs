//! The elements that several parts of the public page share.

use autoradio_placement::song::Song;
use maud::{Markup, html};

use super::{broadcast::Broadcast, cover::Cover};

/// A cover. It has no alternative text, because the name that it illustrates is always beside it.
pub(super) fn picture(cover: &Cover, class: &str) -> Markup {
    html! { img class=(class) src=(cover.url("")) alt="" loading="lazy"; }
}

pub(super) fn song_lines(song: &Song) -> Markup {
    let tags = song.title.tags();
    html! {
        p.title dir="auto" { @if tags.title.is_empty() { (song.title.text()) } @else { (tags.title) } }
        @if !tags.artist.is_empty() && !tags.title.is_empty() { p.artist dir="auto" { (tags.artist) } }
    }
}

/// Shows whether the station is on air, and whether a DJ is live.
pub(super) fn badge(broadcast: &Broadcast<'_>) -> Markup {
    let (class, text) = match (&broadcast.live, &broadcast.current) {
        (Some(live), _) if !live.streamer.is_empty() && live.streamer != broadcast.source.name => {
            ("badge live", format!("Live: {}", live.streamer))
        }
        (Some(_), _) => ("badge live", "Live".to_owned()),
        (None, Some(_)) => ("badge on", "On air".to_owned()),
        (None, None) => ("badge", "Off air".to_owned()),
    };
    html! { span class=(class) { (text) } }
}
