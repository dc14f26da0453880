//! The rows that an import needs. Text is empty where the database has none.

use std::collections::BTreeMap;

use crate::Config;

#[derive(Clone, Debug, Default)]
pub struct Station {
    pub id: u32,
    pub short_name: String,
    pub name: String,
    pub description: String,
    pub genre: String,
    pub url: String,
    pub timezone: String,
    pub is_enabled: bool,
    pub enable_public_page: bool,
    pub enable_streamers: bool,
    pub enable_requests: bool,
    /// Whether requests play only through a playlist whose source is `requests`.
    pub needs_request_playlist: bool,
    pub enable_hls: bool,
    pub enable_on_demand: bool,
    pub fallback_path: String,
    pub backend_type: String,
    pub frontend: Config,
    pub backend: Config,
    pub branding: Config,
    pub media_location: u32,
    pub podcasts_location: u32,
    /// The default mount comes first.
    pub mounts: Vec<Mount>,
    /// The names of the HLS variants.
    pub hls_streams: Vec<String>,
    pub remotes: Vec<Remote>,
    pub playlists: Vec<Playlist>,
    pub broadcasters: Vec<Broadcaster>,
    pub webhooks: Vec<Webhook>,
    pub sftp_users: Vec<String>,
}

/// A place where AzuraCast keeps files.
#[derive(Clone, Debug, Default)]
pub struct Location {
    /// `local`, `s3`, `dropbox` or `sftp`.
    pub adapter: String,
    /// A local path lacks its first slash, like the members of a backup.
    pub path: String,
}

#[derive(Clone, Debug, Default)]
pub struct Mount {
    pub name: String,
    pub display_name: String,
    pub is_default: bool,
    pub enable_autodj: bool,
    /// `mp3`, `ogg`, `aac`, `opus` or `flac`.
    pub format: String,
    pub bitrate_kbit_per_s: Option<u32>,
    pub relay_url: String,
    pub fallback_mount: String,
    pub is_visible: bool,
    /// Whether directories list it.
    pub is_public: bool,
    /// 0 means no limit.
    pub max_listener_duration_s: u32,
    pub intro_path: String,
    pub custom_listen_url: String,
    pub has_custom_config: bool,
    /// Whether that Icecast configuration requires a login of listeners.
    pub has_login: bool,
}

/// Another server that carries the programme.
#[derive(Clone, Debug, Default)]
pub struct Remote {
    pub url: String,
    pub mount: String,
    /// Whether AzuraCast sends to it.
    pub enable_autodj: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Media {
    pub location: u32,
    /// The path below the location.
    pub path: String,
    pub unique_id: String,
    pub artist: String,
    pub title: String,
    pub album: String,
    pub genre: String,
    pub isrc: String,
    pub length_s: f64,
    pub has_lyrics: bool,
    pub cues: Cues,
    /// The ids of custom fields, with their values.
    pub custom: Vec<(u32, String)>,
}

/// The first three count from the start of the file.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Cues {
    pub cue_in_s: Option<f64>,
    pub cue_out_s: Option<f64>,
    pub start_next_s: Option<f64>,
    pub amplify_db: Option<f64>,
    pub has_fades: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Playlist {
    pub id: u32,
    pub name: String,
    /// `default`, `once_per_x_songs`, `once_per_x_minutes`, `once_per_hour` or `custom`.
    pub kind: String,
    /// `songs`, `remote_url`, `playlists` or `requests`.
    pub source: String,
    /// `sequential`, `shuffle` or `random`.
    pub order: String,
    pub is_enabled: bool,
    pub is_jingle: bool,
    pub avoid_duplicates: bool,
    pub include_in_requests: bool,
    pub weight: u32,
    pub play_per_songs: u32,
    pub play_per_minutes: u32,
    pub play_per_hour_minute: u32,
    pub remote_url: String,
    /// `stream`, `playlist` or `other`.
    pub remote_type: String,
    /// Such as `interrupt`, `single_track` and `merge`.
    pub options: Vec<String>,
    /// The ids of the tracks, in order. They include those of the folders.
    pub media: Vec<u32>,
    pub folders: Vec<String>,
    /// The playlists of a group in order, each with the number of tracks that it plays in a row. `None` stands for all.
    pub members: Vec<(u32, Option<u32>)>,
    pub schedules: Vec<Schedule>,
}

/// A weekly time in the station's zone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Schedule {
    /// Minutes since midnight. An earlier end is on the next day, and an equal one means once.
    pub start_minute: u32,
    pub end_minute: u32,
    /// From 1 for Monday to 7, in order. It is never empty.
    pub days: Vec<u8>,
    pub start_date: String,
    pub end_date: String,
    /// Up to 0.23, the last night ends on `end_date`. Since 0.24, it begins on it.
    pub has_evening_dates: bool,
    pub loop_once: bool,
    pub prevent_requests: bool,
    pub restarts: bool,
    /// For a member of a group: whether the time only restricts its turns there.
    pub is_only_for_groups: bool,
}

/// A DJ, whom AzuraCast calls a streamer.
#[derive(Clone, Debug, Default)]
pub struct Broadcaster {
    pub id: u32,
    pub username: String,
    pub password_hash: String,
    pub display_name: String,
    pub is_active: bool,
    /// Without it, the schedules are only announcements.
    pub enforce_schedule: bool,
    pub schedules: Vec<Schedule>,
}

#[derive(Clone, Debug, Default)]
pub struct Webhook {
    pub id: u32,
    pub name: String,
    pub kind: String,
    pub is_enabled: bool,
    pub triggers: Vec<String>,
    pub config: Config,
}

#[derive(Clone, Debug, Default)]
pub struct Podcast {
    pub id: String,
    pub location: u32,
    pub title: String,
    pub description: String,
    pub link: String,
    pub language: String,
    pub author: String,
    pub email: String,
    pub explicit: bool,
    pub is_enabled: bool,
    /// Whether the tracks of a playlist become its episodes.
    pub follows_playlist: bool,
    /// A vertical bar precedes a subcategory.
    pub categories: Vec<String>,
    pub episodes: Vec<Episode>,
}

#[derive(Clone, Debug, Default)]
pub struct Episode {
    pub id: String,
    pub title: String,
    /// It may be HTML.
    pub description: String,
    /// Seconds since 1970.
    pub publish_s: u64,
    pub season: Option<u32>,
    pub number: Option<u32>,
    pub explicit: bool,
    /// The location and the path of the audio.
    pub audio: Option<(u32, String)>,
}

#[derive(Clone, Debug, Default)]
pub struct User {
    pub email: String,
    pub password_hash: String,
    pub has_second_factor: bool,
    /// The permitted actions by station. `None` holds those for the whole installation.
    pub permissions: BTreeMap<Option<u32>, Vec<String>>,
}
