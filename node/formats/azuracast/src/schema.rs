//! What is known about AzuraCast's releases, in order to notice what a newer one has added.

use crate::row::Row;

const SCHEMAS: &str = include_str!("schemas.txt");
/// The last migration of 0.23.9.
pub(crate) const LAST_BEFORE_0_24: &str = "Version20260807193430";
/// Any further column of these tables may decide who has access, or what plays.
const DECIDING_TABLES: [&str; 8] = [
    "station_mounts",
    "station_playlists",
    "station_playlist_group",
    "station_schedules",
    "station_streamers",
    "users",
    "user_has_role",
    "role_permissions",
];
/// The known values of the columns that decide that.
const VALUES: [(&str, &str, &str); 9] = [
    ("station", "backend_type", "liquidsoap none"),
    ("station", "frontend_type", "icecast shoutcast2 rsas remote"),
    ("station_mounts", "autodj_format", "mp3 ogg aac opus flac"),
    ("station_playlists", "type", "default once_per_x_songs once_per_x_minutes once_per_hour custom"),
    ("station_playlists", "source", "songs playlists remote_url requests"),
    ("station_playlists", "playback_order", "sequential shuffle random"),
    ("station_playlists", "remote_type", "stream playlist other"),
    ("station_playlists", "backend_options", "interrupt single_track merge loop_once prioritize"),
    ("station_playlist_group", "allowed_requests", "any playlist none"),
];
/// How much of a value a message quotes.
const QUOTED_CHARS_MAX: usize = 40;

/// The tables and columns of one release.
#[derive(Clone, Copy, Debug)]
pub struct Schema {
    /// Such as `0.24.5`.
    pub release: &'static str,
    /// Its last migration.
    pub version: &'static str,
    tables: &'static str,
}

impl Schema {
    /// The known releases, oldest first.
    pub fn all() -> impl Iterator<Item = Self> {
        SCHEMAS.split("\n\n").skip(1).filter_map(|paragraph| {
            let (head, tables) = paragraph.split_once('\n')?;
            head.split_once(' ').map(|(release, version)| Self { release, version, tables })
        })
    }

    /// The newest known release.
    #[must_use]
    pub fn newest() -> Self {
        Self::all().last().expect("the file has releases")
    }

    /// A table's columns. There are none if the release lacks it.
    pub fn columns(self, table: &str) -> impl Iterator<Item = &'static str> {
        let columns = self.tables.lines().find_map(|line| line.strip_prefix(table)?.strip_prefix(' '));
        columns.unwrap_or_default().split_whitespace()
    }

    /// The values of a row that this release does not have, as in `station_playlists.type = "smart"`.
    pub(crate) fn unknown_values(self, table: &str, row: &Row<'_>) -> Vec<String> {
        let mut unknown = Vec::new();
        for (_, column, known) in VALUES.iter().filter(|(name, ..)| *name == table) {
            let values = row.list(column).into_iter().filter(|value| !known.split(' ').any(|it| it == value));
            unknown.extend(values.take(1).map(|value| (*column, value)));
        }
        if DECIDING_TABLES.contains(&table) {
            let added = row.columns.keys().filter(|column| !self.columns(table).any(|known| known == *column));
            let values = added.map(|column| (column.as_str(), row.text(column)));
            unknown.extend(values.filter(|(_, value)| !matches!(value.as_str(), "" | "0" | "[]" | "{}")));
        }
        // A new column of DJs may hold a secret.
        let describe = |(column, value): (&str, String)| match self.columns(table).any(|known| known == column) {
            true => format!("{table}.{column} = {:?}", value.chars().take(QUOTED_CHARS_MAX).collect::<String>()),
            false => format!("the column {table}.{column}"),
        };
        unknown.into_iter().map(describe).collect()
    }
}
