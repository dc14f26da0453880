//! Writes invented backups for tests. Each table has the columns of a release, or else those that its rows name.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::{self, Write},
    path::Path,
};

use flate2::{Compression, write::GzEncoder};
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use serde_json::{Value, json};
use zip::{ZipWriter, write::SimpleFileOptions};

use crate::{Schema, backup::DUMP};

/// The id of the first station's media location is this plus 1, and so on.
pub const MEDIA_LOCATIONS: u32 = 100;
/// The same for podcasts.
pub const PODCAST_LOCATIONS: u32 = 200;

/// The contents of a backup.
#[derive(Clone, Debug, Default)]
pub struct Generator {
    /// The rows by table. Each is a JSON object.
    pub tables: BTreeMap<String, Vec<Value>>,
    /// The members other than the dump.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The release whose columns the dump has. Values for other columns are left out.
    pub schema: Option<Schema>,
}

fn merged(mut row: Value, more: &Value) -> Value {
    for (column, value) in more.as_object().into_iter().flatten() {
        row[column] = value.clone();
    }
    row
}

fn literal(value: &Value) -> String {
    let text = match value {
        Value::Null => return "NULL".into(),
        Value::Bool(flag) => return u8::from(*flag).to_string(),
        Value::Number(number) => return number.to_string(),
        Value::String(text) => text.clone(),
        json => json.to_string(),
    };
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'").replace('"', "\\\"").replace('\n', "\\n"))
}

impl Generator {
    /// Makes this a backup of a release.
    pub fn release(&mut self, schema: Schema) -> &mut Self {
        self.schema = Some(schema);
        self.row("app_migrations", json!({"version": format!("App\\Entity\\Migration\\{}", schema.version)}))
    }

    /// Adds a row.
    pub fn row(&mut self, table: &str, row: Value) -> &mut Self {
        self.tables.entry(table.into()).or_default().push(row);
        self
    }

    /// Changes columns of the row with this id.
    pub fn update(&mut self, table: &str, id: impl Into<Value>, columns: &Value) -> &mut Self {
        let id = id.into();
        for row in self.tables.get_mut(table).into_iter().flatten().filter(|row| row["id"] == id) {
            *row = merged(row.take(), columns);
        }
        self
    }

    /// Adds a station with its storage locations, and the mount `/radio.mp3`, which has the station's id.
    pub fn station(&mut self, id: u32, short_name: &str, columns: &Value) -> &mut Self {
        if !self.tables.contains_key("settings") {
            self.row("settings", json!({"app_unique_identifier": "test", "base_url": "https://radio.example.org"}));
        }
        for (first, folder) in [(MEDIA_LOCATIONS, "media"), (PODCAST_LOCATIONS, "podcasts")] {
            let path = format!("/var/azuracast/stations/{short_name}/{folder}");
            self.row("storage_location", json!({"id": first + id, "adapter": "local", "path": path}));
        }
        let station = json!({
            "id": id, "short_name": short_name, "name": short_name, "timezone": "UTC", "enable_streamers": true,
            "media_storage_location_id": MEDIA_LOCATIONS + id, "podcasts_storage_location_id": PODCAST_LOCATIONS + id,
        });
        let mount =
            json!({"id": id, "station_id": id, "name": "/radio.mp3", "is_default": true, "autodj_bitrate": 128});
        self.row("station", merged(station, columns)).row("station_mounts", mount)
    }

    /// Adds a file below a storage location.
    pub fn file(&mut self, location: u32, path: &str, content: &[u8]) -> &mut Self {
        let found = self.tables.get("storage_location").into_iter().flatten().find(|row| row["id"] == location);
        let folder = found.and_then(|row| row["path"].as_str()).unwrap_or_default().trim_start_matches('/');
        self.files.insert(format!("{folder}/{path}"), content.into());
        self
    }

    /// Adds a track of a station, with its file. Its `unique_id` is `u` and the id.
    pub fn track(&mut self, station: u32, id: u32, path: &str, content: &[u8], columns: &Value) -> &mut Self {
        let location = MEDIA_LOCATIONS + station;
        let row = json!({"id": id, "storage_location_id": location, "path": path, "unique_id": format!("u{id}")});
        self.row("station_media", merged(row, columns)).file(location, path, content)
    }

    /// Adds a playlist of a station, with its tracks.
    pub fn playlist(&mut self, station: u32, id: u32, name: &str, tracks: &[u32], columns: &Value) -> &mut Self {
        for (position, track) in tracks.iter().enumerate() {
            self.row("station_playlist_media", json!({"playlist_id": id, "media_id": track, "weight": position}));
        }
        self.row(
            "station_playlists",
            merged(json!({"id": id, "station_id": station, "name": name, "weight": 1}), columns),
        )
    }

    /// Adds a time to a playlist. The times are written as in `2130`, and the days as in `1,7`.
    pub fn schedule(&mut self, playlist: u32, start: u32, end: u32, days: &str, columns: &Value) -> &mut Self {
        let row = json!({"playlist_id": playlist, "start_time": start, "end_time": end, "days": days});
        self.row("station_schedules", merged(row, columns))
    }

    /// The dump, laid out as by `mariadb-dump`.
    #[must_use]
    pub fn dump(&self) -> String {
        let mut dump = String::from("-- An invented database\n");
        for (table, rows) in self.tables.iter().filter(|(_, rows)| !rows.is_empty()) {
            let named = rows.iter().filter_map(Value::as_object).flat_map(|row| row.keys()).map(String::as_str);
            let columns = match self.schema.filter(|_| table != "app_migrations") {
                Some(schema) => schema.columns(table).collect(),
                None => Vec::from_iter(BTreeSet::from_iter(named)),
            };
            if columns.is_empty() {
                continue;
            }
            let declared = Vec::from_iter(columns.iter().map(|column| format!("  `{column}` text")));
            let line = |row: &Value| Vec::from_iter(columns.iter().map(|column| literal(&row[*column]))).join(",");
            let lines = Vec::from_iter(rows.iter().map(line));
            dump += &format!("CREATE TABLE `{table}` (\n{}\n);\n", declared.join(",\n"));
            dump += &format!("INSERT INTO `{table}` VALUES\n({});\n", lines.join("),\n("));
        }
        dump + "-- Dump completed\n"
    }

    /// Writes the backup. The extension selects the format: `zip`, `gz`, `tzst`, or none for a folder.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn write(&self, path: &Path) -> io::Result<()> {
        let dump = self.dump();
        let files = self.files.iter().map(|(name, content)| (name.as_str(), &content[..]));
        let members = Vec::from_iter(files.chain([(DUMP, dump.as_bytes())]));
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("zip") => {
                let mut zip = ZipWriter::new(File::create(path)?);
                for (name, content) in members {
                    zip.start_file(name, SimpleFileOptions::default())?;
                    zip.write_all(content)?;
                }
                zip.finish().map(drop).map_err(Into::into)
            }
            Some("gz") => {
                let mut gzip = GzEncoder::new(File::create(path)?, Compression::fast());
                gzip.write_all(&tar(&members)?)?;
                gzip.finish().map(drop)
            }
            Some(_) => fs::write(path, compress_to_vec(&tar(&members)?[..], CompressionLevel::Fastest)),
            None => members.into_iter().try_for_each(|(name, content)| {
                let file = path.join(name);
                file.parent().map_or(Ok(()), fs::create_dir_all)?;
                fs::write(file, content)
            }),
        }
    }
}

fn tar(members: &[(&str, &[u8])]) -> io::Result<Vec<u8>> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in members {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        builder.append_data(&mut header, name, *content)?;
    }
    builder.into_inner()
}
