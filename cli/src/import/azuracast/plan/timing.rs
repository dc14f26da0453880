//! Decides when a playlist plays: in the rotation, as a daypart, or as an insert.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_azuracast::Playlist;
use autoradio_proto::admin::PlaylistSettings;

use super::times::{self, Dates, ONCE_MINUTES, Window};

/// A longer daypart would overlap itself on the next day.
const ONE_PASS_MINUTES_MAX: i32 = 24 * 60;

/// One way in which a playlist plays. A playlist with several becomes several playlists.
#[derive(Debug, Default)]
pub(super) struct Timing {
    /// Only the settings that its times decide are set.
    pub(super) settings: PlaylistSettings,
    pub(super) is_insert: bool,
    /// Whether each airing has all tracks.
    pub(super) is_block: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Mode {
    /// The playlist's own rule applies during the window.
    During,
    /// The tracks play once from the window's start, as a daypart of their length.
    OnePass,
    /// The same as a break, because a short daypart could pass during one song.
    Block,
    OneTrack,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Extras {
    restarts: bool,
    prevents_requests: bool,
}

pub(super) fn has_option(playlist: &Playlist, option: &str) -> bool {
    playlist.options.iter().any(|it| it == option)
}

/// `length_s` is the playing time of its `track_count` tracks.
pub(super) fn timings(playlist: &Playlist, track_count: usize, length_s: f64, shift_minutes: i32) -> Vec<Timing> {
    #[allow(clippy::cast_possible_truncation, reason = "the cast saturates")]
    let length_minutes = ((length_s / 60.0) as i32).min(ONE_PASS_MINUTES_MAX);
    let is_single = has_option(playlist, "single_track") || playlist.source == "remote_url";
    let mut groups = BTreeMap::<(Dates, Mode, Extras), BTreeSet<Window>>::new();
    for schedule in &playlist.schedules {
        let (dates, mut windows) = times::convert(schedule, shift_minutes);
        let is_once = schedule.start_minute == schedule.end_minute;
        let plays_all_once = schedule.loop_once || (is_once && has_option(playlist, "merge"));
        let mode = if playlist.kind != "default" || !(is_single || is_once || plays_all_once) {
            Mode::During
        } else if is_single || !plays_all_once || track_count == 1 {
            Mode::OneTrack
        } else if length_minutes < ONCE_MINUTES && playlist.source == "songs" {
            Mode::Block
        } else {
            Mode::OnePass
        };
        for window in &mut windows {
            window.minutes = match mode {
                Mode::OnePass if is_once => length_minutes,
                Mode::OnePass => window.minutes.min(length_minutes),
                Mode::During => window.minutes,
                Mode::Block | Mode::OneTrack => 0,
            };
        }
        let extras = Extras { restarts: schedule.restarts, prevents_requests: schedule.prevent_requests };
        groups.entry((dates, mode, extras)).or_default().extend(windows);
    }
    if groups.is_empty() {
        groups.insert((Dates::default(), Mode::During, Extras::default()), BTreeSet::new());
    }
    let timing = |((dates, mode, extras), windows): ((Dates, Mode, Extras), BTreeSet<Window>)| {
        let slots = times::slots(&windows);
        let (restart, requests) = (extras.restarts.then_some(true), extras.prevents_requests.then_some(false));
        let settings = PlaylistSettings {
            slots,
            first_date: dates.first,
            last_date: dates.last,
            restart,
            requests,
            ..Default::default()
        };
        with_rule(playlist, settings, mode, &windows, shift_minutes)
    };
    groups.into_iter().map(timing).collect()
}

fn with_rule(
    playlist: &Playlist,
    mut settings: PlaylistSettings,
    mode: Mode,
    windows: &BTreeSet<Window>,
    shift_minutes: i32,
) -> Timing {
    match (playlist.kind.as_str(), mode) {
        ("once_per_x_songs", _) => settings.jingle_every_songs = Some(playlist.play_per_songs.max(1)),
        ("once_per_x_minutes", _) => {
            settings.insert_every_ms = Some(playlist.play_per_minutes.max(1).saturating_mul(60_000));
        }
        ("once_per_hour", _) => {
            let minute = (i64::from(playlist.play_per_hour_minute) + i64::from(shift_minutes)).rem_euclid(60);
            settings.insert_at_minutes = vec![minute.to_string()];
        }
        (_, Mode::Block | Mode::OneTrack) => {
            settings.insert_at_times =
                BTreeSet::from_iter(windows.iter().map(|it| it.time_of_day())).into_iter().collect();
        }
        (_, Mode::During | Mode::OnePass) => {
            // AzuraCast's scheduled playlists displace the rotation, and mix with each other.
            settings.exclusive = (!windows.is_empty()).then_some(true);
            settings.restart = settings.restart.or((mode == Mode::OnePass).then_some(true));
            return Timing { settings, ..Timing::default() };
        }
    }
    settings.on_time = (has_option(playlist, "interrupt") && settings.jingle_every_songs.is_none()).then_some(true);
    let is_merged = has_option(playlist, "merge") && !has_option(playlist, "single_track") && playlist.media.len() > 1;
    Timing { settings, is_insert: true, is_block: mode == Mode::Block || (mode == Mode::During && is_merged) }
}
