//! Decides which songs listeners may request, and whether a request is accepted.

pub(crate) mod index;
pub(crate) mod limits;
pub(crate) mod listing;
pub(crate) mod panel;

use autoradio_machine::{
    Catalog, MountName,
    library::{NamedPlaylist, PlaylistName},
};
use autoradio_placement::mounts::visibility::is_hidden;
use autoradio_timetable::is_due;
use jiff::tz::TimeZone;

use self::limits::{WAITING_MAX, WAITING_PER_LISTENER_MAX};
use super::stations::Stations;

/// Why a search or a request is refused. The message is for the listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("This station does not take requests.")]
    Off,
    #[error("This station takes no requests at this time of day.")]
    Closed,
    #[error("Crawlers and link previews cannot request songs.")]
    Robot,
    #[error("This song cannot be requested now. Search again for the songs that can.")]
    UnknownSong,
    #[error("This song has already been requested, and is waiting to play.")]
    AlreadyRequested,
    #[error("This song is playing now.")]
    PlayingNow,
    #[error("This song was played too recently. It can be requested again in {} min.", minutes(*.wait_ms))]
    PlayedRecently { wait_ms: u64 },
    #[error("The station's licence allows no more songs of this artist or album for now. Choose another song.")]
    PlayedOften,
    #[error("A song was requested from your address a moment ago. Try again in {} min.", minutes(*.wait_ms))]
    TooSoon { wait_ms: u64 },
    #[error("{WAITING_PER_LISTENER_MAX} requests from your address are waiting. Try again when one has played.")]
    TooManyOwn,
    #[error("At most {WAITING_MAX} requests can wait, and the list is full. Try again after a few songs.")]
    ListFull,
    #[error("This server is busy with other listeners' searches and requests. Try again in a moment.")]
    Busy,
    #[error("The request cannot be stored while most of the station's servers are unreachable. Try again later.")]
    NoMajority,
    #[error("The station could not confirm this. Try again later.")]
    Failed,
}

fn minutes(ms: u64) -> u64 {
    ms.div_ceil(60_000)
}

impl Refusal {
    /// The HTTP status, and the error's `type`. Clients depend on both.
    pub(crate) fn status_and_type(self) -> (u16, &'static str) {
        match self {
            Self::Off => (403, "RequestsOff"),
            Self::Closed => (403, "RequestsClosed"),
            Self::Robot => (403, "Robot"),
            Self::UnknownSong => (404, "UnknownSong"),
            Self::AlreadyRequested => (409, "AlreadyRequested"),
            Self::PlayingNow => (409, "PlayingNow"),
            Self::PlayedRecently { .. } => (409, "PlayedRecently"),
            Self::PlayedOften => (409, "PlayedOften"),
            Self::TooSoon { .. } => (429, "TooSoon"),
            Self::TooManyOwn => (429, "TooManyOwn"),
            Self::ListFull => (429, "ListFull"),
            Self::Busy => (503, "Busy"),
            Self::NoMajority => (503, "NoMajority"),
            Self::Failed => (503, "Failed"),
        }
    }

    /// How long the refusal lasts, if that is known.
    pub(crate) fn retry_after_s(self) -> Option<u64> {
        match self {
            Self::PlayedRecently { wait_ms } | Self::TooSoon { wait_ms } => Some(wait_ms.div_ceil(1_000)),
            _ => None,
        }
    }
}

/// The mount whose access rules apply. `key` is a station's id or shortcode, or a mount's path. Only the path selects a
/// mount that needs credentials, because such a mount is no station. Nothing selects a hidden mount.
pub(crate) fn addressed_mount(catalog: &Catalog, stations: &Stations, key: &str) -> Option<MountName> {
    let name = match stations.get(key) {
        Some(station) => station.source.clone(),
        None => MountName::parse(&format!("/{}", key.trim_start_matches('/'))).ok()?,
    };
    (catalog.mounts.contains_key(&name) && !is_hidden(catalog, &name)).then_some(name)
}

/// Whether one of the mount's playlists allows requests, at any time of the week.
pub(crate) fn is_enabled(catalog: &Catalog, name: &MountName) -> bool {
    catalog.mounts.get(name).is_some_and(|mount| !catalog.library.request_playlists(name, mount).is_empty())
}

/// The playlists from which listeners may request now. Without the time zone, those with slots or dates are left out.
pub(crate) fn due_playlists(
    catalog: &Catalog,
    name: &MountName,
    zone: Option<&TimeZone>,
    now_ms: u64,
) -> Vec<PlaylistName> {
    let Some(mount) = catalog.mounts.get(name) else { return Vec::new() };
    let library = &catalog.library;
    let is_due_now = |(_, playlist): NamedPlaylist<'_>| match zone {
        Some(zone) => is_due(playlist, zone, now_ms),
        None => !playlist.has_times(),
    };
    let is_ready = |list: NamedPlaylist<'_>| is_due_now(list) && library.has_members(list.1, now_ms);
    let music = library.due_music(name, mount, is_due_now, |list| library.song_lists(list).any(is_ready));
    library.taking_requests(music, is_due_now).into_iter().map(|(name, _)| name.clone()).collect()
}

#[cfg(test)]
mod tests;
