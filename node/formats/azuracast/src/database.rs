//! Turns the rows of a dump into stations, tracks and podcasts.

mod rows;

use std::{
    collections::{BTreeMap, BTreeSet},
    io::Read,
    sync::LazyLock,
};

use crate::{
    Broadcaster, Episode, Error, Location, Media, Mount, Playlist, Podcast, Remote, Schedule, Station, User, Webhook,
    relative_path,
    row::Row,
    schema::{LAST_BEFORE_0_24, Schema},
    sql::{self, Tables},
};

const WANTED_TABLES: &str = "app_migrations settings station storage_location station_mounts station_hls_streams \
    station_remotes station_media custom_field station_media_custom_field station_playlists station_playlist_media \
    station_playlist_folders station_playlist_group station_schedules station_streamers station_webhooks sftp_user \
    podcast podcast_category podcast_episode podcast_media users user_has_role role_permissions";
/// The most names in [`Database::skipped_tables`]. AzuraCast has about 40 tables.
const TABLES_MAX: usize = 1_000;
/// The most entries of [`Database::unknown_values`].
const UNKNOWN_MAX: usize = 10;
/// The most memory for the parsed rows. A library of 200,000 tracks with lyrics takes about half as much.
const PARSED_BYTES_MAX: usize = 1 << 30;
/// JSON and lists take up to this many times the size of their text.
const JSON_GROWTH: usize = 100;

/// The parts of AzuraCast's database that an import needs.
#[derive(Debug, Default)]
pub struct Database {
    /// Identifies the installation, also after it has moved to another machine.
    pub installation: String,
    /// The address of the web interface.
    pub base_url: String,
    /// The last migration, such as `Version20260408060000`.
    pub version: String,
    /// The stations, in the order of their ids.
    pub stations: Vec<Station>,
    /// The storage locations by id.
    pub locations: BTreeMap<u32, Location>,
    /// The tracks by id.
    pub media: BTreeMap<u32, Media>,
    /// The name of each custom field, and the tag that fills it.
    pub custom_fields: BTreeMap<u32, (String, String)>,
    /// The podcasts of all stations.
    pub podcasts: Vec<Podcast>,
    /// The people who can log in.
    pub users: Vec<User>,
    /// The tables that have rows, and were not parsed.
    pub skipped_tables: BTreeSet<String>,
    /// If the release is newer than [`Schema::newest`], some of its additions that may decide access or what plays.
    pub unknown_values: BTreeSet<String>,
}

/// Rows by the id of their parent. A dump has its tables in alphabetical order, so they are joined at the end.
type Children<T, Id = u32> = BTreeMap<Id, Vec<T>>;

#[derive(Default)]
struct Collector {
    database: Database,
    parsed_bytes: usize,
    has_webhooks_off: bool,
    mounts: Children<Mount>,
    hls_streams: Children<String>,
    remotes: Children<Remote>,
    playlists: Children<Playlist>,
    broadcasters: Children<Broadcaster>,
    webhooks: Children<Webhook>,
    sftp_users: Children<String>,
    /// With their positions.
    playlist_media: Children<(i64, u32)>,
    playlist_members: Children<(i64, (u32, Option<u32>))>,
    playlist_folders: Children<String>,
    playlist_schedules: Children<Schedule>,
    broadcaster_schedules: Children<Schedule>,
    custom_values: Children<(u32, String)>,
    categories: Children<String, String>,
    /// With the id of the track that is the audio.
    episodes: Children<(Episode, Option<u32>), String>,
    episode_audio: BTreeMap<String, (u32, String)>,
    users: Vec<(u32, User)>,
    user_roles: Children<u32>,
    role_permissions: Children<(Option<u32>, String)>,
}

fn add<Id: Ord, T>(children: &mut Children<T, Id>, parent: Id, child: T) {
    children.entry(parent).or_default().push(child);
}

fn take<Id: Ord, T>(children: &mut Children<T, Id>, parent: &Id) -> Vec<T> {
    children.remove(parent).unwrap_or_default()
}

fn by_position<T>(mut items: Vec<(i64, T)>) -> Vec<T> {
    items.sort_by_key(|(position, _)| *position);
    items.into_iter().map(|(_, item)| item).collect()
}

/// An upper estimate of the memory that a row keeps, including the spare room of its collection.
fn parsed_bytes(table: &str, row: &Row<'_>) -> usize {
    let text_bytes: usize = row.values.iter().flatten().map(String::len).sum();
    match table {
        "station_playlist_media" | "station_media_custom_field" => 256 + text_bytes,
        "station_media" => 1_024 + text_bytes,
        "station" | "station_playlists" | "station_schedules" | "station_webhooks" => 2_048 + JSON_GROWTH * text_bytes,
        _ => 2_048 + text_bytes,
    }
}

impl Tables for Collector {
    fn begin(&mut self, table: &str) -> bool {
        let is_wanted = WANTED_TABLES.split_whitespace().any(|wanted| wanted == table);
        if !is_wanted && self.database.skipped_tables.len() < TABLES_MAX {
            self.database.skipped_tables.insert(table.into());
        }
        is_wanted
    }

    fn row(&mut self, table: &str, row: &Row<'_>) -> Result<(), Error> {
        self.reserve(parsed_bytes(table, row), JSON_GROWTH * row.get("extra_metadata").map_or(0, str::len))?;
        if self.database.is_newer() && self.database.unknown_values.len() < UNKNOWN_MAX {
            self.database.unknown_values.extend(Schema::newest().unknown_values(table, row));
        }
        let (id, station, playlist) = (row.number("id"), row.number("station_id"), row.number("playlist_id"));
        let database = &mut self.database;
        match table {
            "app_migrations" => {
                let version = row.text("version").rsplit('\\').next().unwrap_or_default().to_owned();
                database.version = version.max(std::mem::take(&mut database.version));
            }
            "settings" => {
                database.installation = row.text("app_unique_identifier");
                database.base_url = row.text("base_url");
                self.has_webhooks_off = !row.flag_or_true("enable_all_webhooks");
            }
            "station" => database.stations.push(rows::station(row)?),
            "storage_location" => drop(database.locations.insert(id, rows::location(row)?)),
            "station_media" => drop(database.media.insert(id, rows::media(row)?)),
            "custom_field" => drop(database.custom_fields.insert(id, (row.text("name"), row.text("auto_assign")))),
            "station_media_custom_field" => {
                add(&mut self.custom_values, row.number("media_id"), (row.number("field_id"), row.text("field_value")));
            }
            "station_mounts" => add(&mut self.mounts, station, rows::mount(row)),
            "station_hls_streams" => add(&mut self.hls_streams, station, row.text("name")),
            "station_remotes" => add(&mut self.remotes, station, rows::remote(row)),
            "station_playlists" => add(&mut self.playlists, station, rows::playlist(row)),
            "station_streamers" => add(&mut self.broadcasters, station, rows::broadcaster(row)),
            "station_webhooks" => add(&mut self.webhooks, station, rows::webhook(row)),
            "sftp_user" => add(&mut self.sftp_users, station, row.text("username")),
            "station_playlist_media" => {
                add(&mut self.playlist_media, playlist, (row.number("weight"), row.number("media_id")));
            }
            "station_playlist_folders" => {
                add(&mut self.playlist_folders, playlist, relative_path(row.text("path").trim_start_matches('/'))?);
            }
            "station_playlist_group" => {
                let in_a_row = (!row.flag("play_full_cycle")).then(|| row.number::<u32>("consecutive_plays").max(1));
                let member = (row.number("weight"), (playlist, in_a_row));
                add(&mut self.playlist_members, row.number("playlist_group_id"), member);
            }
            "station_schedules" => match row.optional("streamer_id") {
                Some(broadcaster) => add(&mut self.broadcaster_schedules, broadcaster, rows::schedule(row)),
                None => add(&mut self.playlist_schedules, playlist, rows::schedule(row)),
            },
            "podcast" => database.podcasts.push(rows::podcast(row)?),
            "podcast_category" => add(&mut self.categories, row.text("podcast_id"), row.text("category")),
            "podcast_episode" => {
                let episode = (rows::episode(row)?, row.optional("playlist_media_id"));
                add(&mut self.episodes, row.text("podcast_id"), episode);
            }
            "podcast_media" => {
                let audio = (row.number("storage_location_id"), relative_path(&row.text("path"))?);
                self.episode_audio.insert(row.text("episode_id"), audio);
            }
            "users" => self.users.push((id, rows::user(row))),
            "user_has_role" => add(&mut self.user_roles, row.number("user_id"), row.number("role_id")),
            "role_permissions" => {
                let permission = (row.optional("station_id"), row.text("action_name"));
                add(&mut self.role_permissions, row.number("role_id"), permission);
            }
            _ => {}
        }
        Ok(())
    }
}

impl Collector {
    /// Counts memory that stays in use, and checks that `briefly` more is left.
    fn reserve(&mut self, bytes: usize, briefly: usize) -> Result<(), Error> {
        self.parsed_bytes += bytes;
        if self.parsed_bytes + briefly > PARSED_BYTES_MAX {
            return Err(Error::TooLarge("its stations, tracks and playlists need over 1 GiB of memory".into()));
        }
        Ok(())
    }

    fn join_station(&mut self, station: &mut Station) {
        station.mounts = take(&mut self.mounts, &station.id);
        station.mounts.sort_by_key(|mount| !mount.is_default);
        station.hls_streams = take(&mut self.hls_streams, &station.id);
        station.remotes = take(&mut self.remotes, &station.id);
        station.webhooks = take(&mut self.webhooks, &station.id);
        station.webhooks.iter_mut().for_each(|webhook| webhook.is_enabled &= !self.has_webhooks_off);
        station.sftp_users = take(&mut self.sftp_users, &station.id);
        station.playlists = take(&mut self.playlists, &station.id);
        for playlist in &mut station.playlists {
            playlist.media = by_position(take(&mut self.playlist_media, &playlist.id));
            playlist.members = by_position(take(&mut self.playlist_members, &playlist.id));
            playlist.folders = take(&mut self.playlist_folders, &playlist.id);
            playlist.schedules = take(&mut self.playlist_schedules, &playlist.id);
        }
        station.broadcasters = take(&mut self.broadcasters, &station.id);
        for broadcaster in &mut station.broadcasters {
            broadcaster.schedules = take(&mut self.broadcaster_schedules, &broadcaster.id);
        }
    }

    fn join(mut self) -> Result<Database, Error> {
        let mut database = std::mem::take(&mut self.database);
        for schedule in self.playlist_schedules.values_mut().chain(self.broadcaster_schedules.values_mut()).flatten() {
            schedule.has_evening_dates |= database.version.as_str() > LAST_BEFORE_0_24;
        }
        database.stations.sort_by_key(|station| station.id);
        for station in &mut database.stations {
            self.join_station(station);
        }
        for (id, media) in &mut database.media {
            media.custom = take(&mut self.custom_values, id);
        }
        for podcast in &mut database.podcasts {
            podcast.categories = take(&mut self.categories, &podcast.id);
            for (episode, track) in take(&mut self.episodes, &podcast.id) {
                let track = track.and_then(|id| database.media.get(&id)).map(|it| (it.location, it.path.clone()));
                podcast.episodes.push(Episode { audio: self.episode_audio.remove(&episode.id).or(track), ..episode });
            }
            podcast.episodes.sort_by_key(|episode| episode.publish_s);
        }
        let role_permissions = std::mem::take(&mut self.role_permissions);
        for (id, mut user) in std::mem::take(&mut self.users) {
            let roles = take(&mut self.user_roles, &id);
            for (station, action) in roles.iter().filter_map(|role| role_permissions.get(role)).flatten() {
                self.reserve(256 + action.len(), 0)?;
                add(&mut user.permissions, *station, action.clone());
            }
            database.users.push(user);
        }
        Ok(database)
    }
}

impl Database {
    /// Whether it is from a release after [`Schema::newest`]. A dump has the migrations before the other tables.
    #[must_use]
    pub fn is_newer(&self) -> bool {
        static NEWEST: LazyLock<Schema> = LazyLock::new(Schema::newest);
        self.version.as_str() > NEWEST.version
    }

    /// Parses a dump.
    ///
    /// # Errors
    /// If the dump is incomplete, has no station, or names a file outside its folder.
    pub fn read(dump: impl Read) -> Result<Self, Error> {
        let mut collector = Collector::default();
        sql::read(dump, &mut collector)?;
        let database = collector.join()?;
        if database.stations.is_empty() {
            return Err(Error::NotABackup("its database has no station"));
        }
        Ok(database)
    }
}
