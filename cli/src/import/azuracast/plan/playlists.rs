//! Translates playlists. A remote one becomes a download, a show with a relay, or the mount's relay.

use std::collections::BTreeSet;

use autoradio_azuracast::{Playlist, Schedule};
use autoradio_machine::library::{Playlist as Limits, WeightedPlaylist};
use autoradio_proto::admin::{DownloadSettings, PlaylistSettings, ShowSettings};
use serde_json::json;

use super::{
    Planner,
    groups::Groups,
    people::SHOW_NAME_BYTES_MAX,
    text,
    timing::{Timing, has_option, timings},
    tracks::library_folder,
};
use crate::import::azuracast::item::{CONTENT, Id, Item, Kind, fields_of, is_blank, library_path};

/// The longest that a download allows. AzuraCast plays a remote file of any age.
const REMOTE_FILE_AGE_S: u32 = 365 * 86_400;
const DUPLICATE_MINUTES_DEFAULT: u32 = 120;
const CROSSFADE_DEFAULT_S: f64 = 2.0;

/// The mount settings that the playlists lead to.
#[derive(Debug, Default)]
pub(super) struct Programme {
    /// With their weights.
    pub(super) playlists: Vec<String>,
    pub(super) relay_urls: Vec<String>,
}

#[derive(Clone, Debug, Default)]
struct Content {
    /// A track that a dry run has not uploaded has no id.
    tracks: Vec<Option<String>>,
    folders: Vec<String>,
    /// The steps, if this is a group, or is split into parts.
    clock: Vec<String>,
}

/// A playlist of AzuraCast with some of its times, and the names that it has here.
struct Variant {
    id: u32,
    schedules: Vec<Schedule>,
    names: Vec<String>,
}

impl Planner<'_> {
    pub(super) fn add_playlists(&mut self) -> Programme {
        let (station, mut programme) = (self.station, Programme::default());
        let (groups, mut variants) = (Groups::of(station), Vec::new());
        let (of_groups, others): (Vec<_>, Vec<_>) = station.playlists.iter().partition(|it| it.source == "playlists");
        for original in others.into_iter().chain(of_groups) {
            let (part, own_times) = (format!("playlist {}", original.name), groups.own_times(original));
            let (is_listed, is_group) = (own_times.is_some(), original.source == "playlists");
            let playlist =
                &Playlist { schedules: own_times.unwrap_or_else(|| original.schedules.clone()), ..original.clone() };
            if is_stream(playlist) && is_listed {
                self.add_remote_stream(playlist, &part, &mut programme);
                continue;
            } else if is_group && !is_listed {
                self.note(&part, "The clock of the group that lists it has its members.");
                continue;
            }
            let content = match is_group {
                true => self.group(playlist, &part, &groups, &mut variants),
                false => self.content(playlist, &part),
            };
            let Some(content) = content else { continue };
            let names = self.add_playlist(playlist, &playlist.id.to_string(), &content, is_listed);
            variants.push(Variant { id: playlist.id, schedules: playlist.schedules.clone(), names: names.clone() });
            if let Some(reason) = reason_off_air(playlist) {
                self.note(
                    &part,
                    format!("{reason}, so no mount plays it. To play it, add it on a mount's tab Playlists."),
                );
            } else if is_listed {
                let weight = playlist.weight.clamp(1, *WeightedPlaylist::WEIGHTS.end());
                let weighted =
                    |name| if playlist.kind == "default" && weight > 1 { format!("{name}:{weight}") } else { name };
                programme.playlists.extend(names.into_iter().map(weighted));
                if groups.is_member(playlist) && playlist.kind != "default" {
                    self.note(
                        &part,
                        "It becomes an insert during the times of its groups, and no step of their clocks.",
                    );
                }
            }
        }
        programme
    }

    fn add_remote_stream(&mut self, playlist: &Playlist, part: &str, programme: &mut Programme) {
        let relay_urls = vec![playlist.remote_url.clone()];
        if let Some(reason) = reason_off_air(playlist) {
            self.note(part, format!("{reason}, and has only a URL, so it is left out. To relay the URL, add a show."));
        } else if self.context.standby.is_some() {
            self.note(
                part,
                "A remote stream would replace the relay of AzuraCast, so it is imported when you move in.",
            );
        } else if !playlist.schedules.is_empty() {
            self.note(part, "It becomes a show that relays its URL. Shows appear in the public schedule.");
            let show = ShowSettings { relay_urls, ..ShowSettings::default() };
            self.add_shows(&format!("playlist {}", playlist.id), &playlist.name, &playlist.schedules, &show);
        } else if playlist.kind == "default" && playlist.remote_type != "playlist" {
            self.note(part, "It becomes the mount's relay. The other playlists play only while its stream fails.");
            programme.relay_urls.extend(relay_urls);
        } else {
            self.note(
                part,
                "A remote stream or list cannot play between songs, so it is left out. Add a \
                download for each of its files, or a show that relays it.",
            );
        }
    }

    /// `None` if nothing is left to play.
    fn content(&mut self, playlist: &Playlist, part: &str) -> Option<Content> {
        let content = match playlist.source.as_str() {
            "songs" => self.songs(playlist, part),
            "remote_url" if is_stream(playlist) => {
                self.note(
                    part,
                    "A remote stream cannot be a step of a clock, so it is left out. Add a show that relays it.",
                );
                return None;
            }
            "remote_url" => self.add_download(playlist, part),
            "requests" => {
                self.note(part, "It is not needed, because a request takes the place of the next song here.");
                return None;
            }
            source => {
                self.note(
                    part,
                    format!("Its source {source:?} is unknown, so it is left out. Create it in the console."),
                );
                return None;
            }
        };
        if content.tracks.is_empty() && content.folders.is_empty() {
            self.note(
                part,
                "It has no tracks here, so it is left out. If its files are missing, import again with --media.",
            );
            return None;
        }
        Some(content)
    }

    fn songs(&mut self, playlist: &Playlist, part: &str) -> Content {
        let (database, location) = (self.context.database, self.station.media_location);
        let (root, listed) = (library_folder(database, location), BTreeSet::from_iter(&playlist.media));
        let mut folders = playlist.folders.clone();
        let mut all = database.media.iter().filter(|(_, media)| media.location == location);
        let is_in_order = playlist.order == "sequential";
        if listed.len() > Limits::TRACKS_MAX && !is_in_order && all.all(|(id, _)| listed.contains(id)) {
            self.note(
                part,
                "It has all the station's tracks, so it also plays those that you add to the station's folder.",
            );
            folders = vec![String::new()];
        } else if (is_in_order && !listed.is_empty() && !folders.is_empty()) || folders.len() > Limits::FOLDERS_MAX {
            self.note(
                part,
                "It lists its tracks instead of its folders, to keep their order or because \
                there are over 32 folders. Add new tracks to it yourself.",
            );
            folders.clear();
        }
        let is_in_folder = |path: &str| {
            folders
                .iter()
                .any(|it| it.is_empty() || path.strip_prefix(it.as_str()).is_some_and(|it| it.starts_with('/')))
        };
        let chosen =
            playlist.media.iter().filter(|id| database.media.get(id).is_some_and(|it| !is_in_folder(&it.path)));
        let tracks = chosen.filter_map(|id| self.context.tracks.get(id).cloned()).collect();
        Content {
            tracks,
            folders: folders.iter().map(|folder| library_path(&root, folder)).collect(),
            clock: Vec::new(),
        }
    }

    fn add_download(&mut self, playlist: &Playlist, part: &str) -> Content {
        // The folder lies outside the station's own, which a playlist of songs may list.
        let folder = library_path(&format!("{} downloads", self.station.short_name), &playlist.id.to_string());
        let path = format!("{folder}/{}.mp3", text::playlist_name(&playlist.name));
        let key = self.key(Kind::Download, playlist.id);
        let id = self.context.record.get(&key).map_or_else(|| Id::new(Kind::Download, path), |entry| entry.id);
        let settings = DownloadSettings {
            path: Some(id.name.clone()),
            url: Some(playlist.remote_url.clone()),
            max_age_s: Some(REMOTE_FILE_AGE_S),
            ..DownloadSettings::default()
        };
        self.plan.items.push(Item::new(key, id, fields_of(&settings)));
        self.note(part, "Its file is fetched in advance, as a download, and is skipped once it is a year old.");
        Content { folders: vec![folder], ..Content::default() }
    }

    fn group<'a>(
        &mut self,
        group: &'a Playlist,
        part: &str,
        groups: &Groups<'a>,
        variants: &mut Vec<Variant>,
    ) -> Option<Content> {
        let mut clock = Vec::new();
        for step in groups.steps(group) {
            let of_playlist = Vec::from_iter(variants.iter().filter(|it| it.id == step.playlist.id));
            if let Some(known) = of_playlist.iter().find(|it| it.schedules == step.schedules) {
                clock.extend(known.names.iter().cloned());
            } else if !of_playlist.is_empty() && step.playlist.source == "songs" {
                let (id, identity) = (step.playlist.id, format!("{} step {}", step.playlist.id, of_playlist.len()));
                let name = format!("{} in {}", step.playlist.name, group.name);
                let playlist = Playlist { name, schedules: step.schedules, ..step.playlist.clone() };
                let content = self.songs(&playlist, &format!("playlist {}", step.playlist.name));
                let names = self.add_playlist(&playlist, &identity, &content, false);
                clock.extend(names.iter().cloned());
                variants.push(Variant { id, schedules: playlist.schedules, names });
            } else {
                clock.extend(of_playlist.first().into_iter().flat_map(|it| it.names.iter().cloned()));
            }
        }
        // A member that is split into parts is a clock itself.
        let is_clock = |name: &String| {
            let has_steps = |item: &Item| item.fields.get("clock").is_some_and(|steps| !is_blank(steps));
            self.plan
                .items
                .iter()
                .any(|item| item.id.kind == Kind::Playlist && item.id.name == *name && has_steps(item))
        };
        let (too_large, clock): (Vec<_>, Vec<_>) = clock.into_iter().partition(is_clock);
        for name in too_large {
            self.note(part, format!("Its clock lacks {name}, which is a clock itself."));
        }
        if clock.is_empty() {
            self.note(part, "None of its members has tracks here, so it is left out.");
            return None;
        }
        self.note(part, "The group becomes a clock, which plays its members in their order.");
        Some(Content { clock: self.within_steps(part, clock), ..Content::default() })
    }

    fn within_steps(&mut self, part: &str, mut clock: Vec<String>) -> Vec<String> {
        if clock.len() > Limits::STEPS_MAX {
            self.note(part, format!("It plays {} tracks at a time, which is the limit of a clock.", Limits::STEPS_MAX));
            clock.truncate(Limits::STEPS_MAX);
        }
        clock
    }

    /// Returns one name for each way in which it plays. `is_listed` is false for a playlist that is only a step.
    fn add_playlist(&mut self, playlist: &Playlist, identity: &str, content: &Content, is_listed: bool) -> Vec<String> {
        let (database, part) = (self.context.database, &format!("playlist {}", playlist.name));
        let present = Vec::from_iter(playlist.media.iter().filter(|id| self.context.tracks.contains_key(id)));
        let length_s = present.iter().filter_map(|id| database.media.get(id)).map(|media| media.length_s).sum();
        let timings = timings(playlist, present.len(), length_s, self.shift_minutes);
        let own = text::playlist_name(&playlist.name);
        if own != playlist.name {
            self.notes.add(format!(
                "The playlist {:?} is called {own:?} here, where names are short and have no slash, comma or colon.",
                playlist.name
            ));
        }
        let name = if database.stations.len() > 1 {
            text::playlist_name(&format!("{} {own}", self.station.short_name))
        } else {
            own
        };
        if timings.len() > 1 {
            self.note(part, "Its times differ in their dates or their kind, so it becomes one playlist for each.");
        }
        let mut names = Vec::new();
        for (index, timing) in timings.into_iter().enumerate() {
            self.note_differences(playlist, part, &timing);
            let identity = format!("{identity} {index}");
            let name = if index == 0 { name.clone() } else { format!("{name} ({})", index + 1) };
            let (mut settings, mut content) = (timing.settings, content.clone());
            if is_listed && !playlist.is_jingle && !playlist.schedules.is_empty() {
                settings.public_name = self.fitted(part, &text::one_line(&playlist.name), SHOW_NAME_BYTES_MAX);
            }
            let parts = content.tracks.len().div_ceil(Limits::TRACKS_MAX);
            if timing.is_block && content.clock.is_empty() {
                let step = PlaylistSettings { insert_in_clocks: Some(true), ..PlaylistSettings::default() };
                let step = self.with_order(playlist, step, true);
                let step = self.put_playlist(&format!("{identity} tracks"), &format!("{name} tracks"), step, content);
                content =
                    Content { clock: self.within_steps(part, vec![step; present.len().max(1)]), ..Content::default() };
            } else if parts > 1 && !timing.is_insert {
                self.note(
                    part,
                    "It lists over 10,000 tracks, so it becomes a clock that takes turns between its parts.",
                );
                content = self.add_parts(playlist, &identity, &name, &content, parts);
            } else if content.clock.is_empty() {
                settings = self.with_order(playlist, settings, timing.is_insert);
            }
            names.push(self.put_playlist(&identity, &name, settings, content));
        }
        names
    }

    /// Deals the tracks out to several playlists, so that a clock of them keeps their order.
    fn add_parts(
        &mut self,
        playlist: &Playlist,
        identity: &str,
        name: &str,
        content: &Content,
        parts: usize,
    ) -> Content {
        let step = |index: usize| {
            let tracks = content.tracks.iter().skip(index).step_by(parts).cloned().collect();
            let folders = content.folders.iter().skip(index).step_by(parts).cloned().collect();
            let settings = self.with_order(playlist, PlaylistSettings::default(), false);
            let (identity, name) = (format!("{identity} part {index}"), format!("{name} part {}", index + 1));
            self.put_playlist(&identity, &name, settings, Content { tracks, folders, clock: Vec::new() })
        };
        Content { clock: (0..parts).map(step).collect(), ..Content::default() }
    }

    fn put_playlist(&mut self, identity: &str, name: &str, settings: PlaylistSettings, content: Content) -> String {
        let key = self.key(Kind::Playlist, identity);
        let id = self.claim_name(&key, Id::new(Kind::Playlist, name));
        let mut fields = fields_of(&PlaylistSettings { clock: content.clock.clone(), ..settings });
        if content.clock.is_empty() {
            fields.insert(CONTENT.into(), json!({"tracks": content.tracks, "folders": content.folders}));
        }
        self.plan.items.push(Item::new(key, id.clone(), fields));
        id.name
    }

    /// Adds the settings for the order and the sound.
    fn with_order(&self, playlist: &Playlist, mut settings: PlaylistSettings, is_insert: bool) -> PlaylistSettings {
        let backend = &self.station.backend;
        settings.shuffle = Some(playlist.order != "sequential");
        if is_insert {
            return settings;
        }
        let minutes = backend.number("duplicate_prevention_time_range").unwrap_or(DUPLICATE_MINUTES_DEFAULT);
        let artist_minutes = backend.number("duplicate_prevention_artist_time_range").unwrap_or(minutes);
        let repeat_ms = |minutes: u32| match playlist.avoid_duplicates {
            true => minutes.saturating_mul(60_000).min(*Limits::REPEAT_MS.end()),
            false => 0,
        };
        settings.repeat_track_ms = Some(repeat_ms(minutes));
        settings.repeat_artist_ms = Some(repeat_ms(artist_minutes));
        let has_request_playlist = self.station.playlists.iter().any(|it| it.source == "requests" && it.is_enabled);
        let plays_requests =
            self.station.enable_requests && (has_request_playlist || !self.station.needs_request_playlist);
        settings.requests = settings.requests.or(Some(plays_requests && playlist.include_in_requests));
        #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
        let crossfade_ms = (backend.number("crossfade").unwrap_or(CROSSFADE_DEFAULT_S) * 1_000.0) as u32;
        settings.crossfade_ms = match backend.text("crossfade_type").as_str() {
            _ if backend.flag("enable_auto_cue") => None,
            "smart" => None,
            "none" => Some(0),
            _ => Some(crossfade_ms.min(*Limits::CROSSFADE_MS.end())),
        };
        settings.segue = Some(settings.crossfade_ms.is_none());
        settings
    }

    fn note_differences(&mut self, playlist: &Playlist, part: &str, timing: &Timing) {
        let (is_insert, is_scheduled) = (timing.is_insert, !playlist.schedules.is_empty());
        for (applies, text) in [
            (
                is_insert && !playlist.is_jingle,
                "Its tracks play as inserts, and do not play in shuffled playlists. If they are songs, use a clock instead.",
            ),
            (
                !is_insert && playlist.is_jingle,
                "Its tracks play as songs, so listeners see their titles. To hide those, make the playlist an insert.",
            ),
            (
                !is_insert && has_option(playlist, "interrupt"),
                "It lets the current song end. To start on the second, give the playlist to a show.",
            ),
            (
                timing.settings.jingle_every_songs.is_some() && has_option(playlist, "interrupt"),
                "It plays between songs, and interrupts none.",
            ),
            (
                !is_insert && has_option(playlist, "merge") && timing.settings.restart.is_none(),
                "Its tracks play one by one among the others. To play them in a row, use a clock.",
            ),
            (
                has_option(playlist, "prioritize"),
                "Listeners' requests can play during it. To prevent that, give the playlist to a show.",
            ),
            (
                playlist.source == "playlists" && timing.settings.requests == Some(false),
                "Listeners can request the songs of its members during its times. Turn that off in each member.",
            ),
            (
                playlist.order == "random",
                "It is shuffled, so a track repeats less often than in AzuraCast's random order.",
            ),
            (
                is_insert && is_scheduled && playlist.kind != "default",
                "Other inserts continue during its times. To pause them, give them times of their own.",
            ),
        ] {
            if applies {
                self.note(part, text);
            }
        }
    }
}

/// AzuraCast's type `other` covers both files and HLS streams.
fn is_stream(playlist: &Playlist) -> bool {
    let path = playlist.remote_url.split(['?', '#']).next().unwrap_or_default().to_lowercase();
    let ends_with = |endings: &[&str]| endings.iter().any(|ending| path.ends_with(ending));
    let is_file = ends_with(&[".mp3", ".m4a", ".mp4", ".aac", ".ogg", ".opus", ".flac", ".wav", ".xml", ".rss"]);
    let fills_its_time = playlist.kind == "default"
        && !playlist.schedules.is_empty()
        && playlist.schedules.iter().all(|it| it.start_minute != it.end_minute);
    playlist.source == "remote_url"
        && (playlist.remote_type != "other" || ends_with(&[".m3u8", ".m3u", ".pls"]) || (fills_its_time && !is_file))
}

fn reason_off_air(playlist: &Playlist) -> Option<&'static str> {
    match playlist.kind.as_str() {
        _ if !playlist.is_enabled => Some("It is disabled in AzuraCast"),
        "custom" => Some("In AzuraCast, only the station's Liquidsoap code plays it"),
        "once_per_x_songs" if playlist.play_per_songs == 0 => Some("Its interval is 0"),
        "once_per_x_minutes" if playlist.play_per_minutes == 0 => Some("Its interval is 0"),
        "default" | "once_per_x_songs" | "once_per_x_minutes" | "once_per_hour" => None,
        _ => Some("Its type is unknown"),
    }
}
