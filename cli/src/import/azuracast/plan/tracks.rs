//! Translates a track's tags and cue points.

use autoradio_azuracast::{Database, Media, StoredFile};
use autoradio_proto::admin::{TrackEdit, TrackInfo};
use autoradio_text::{Tags, unicode};
use serde_json::{Value, json};

use super::text;
use crate::import::azuracast::{
    item::{Fields, fields_of},
    notes::Notes,
};

/// The fields that stand for a track's or an episode's files.
pub(in super::super) const AUDIO: &str = "audio";
pub(in super::super) const COVER: &str = "cover";
const TAG_BYTES_MAX: usize = 256;

/// The library's folder for a storage location: the shortcode of the first station that uses it.
pub(in super::super) fn library_folder(database: &Database, location: u32) -> String {
    let station = database.stations.iter().find(|station| station.media_location == location);
    station.map_or_else(|| location.to_string(), |station| station.short_name.clone())
}

/// The wanted value of a file's field. It is unknown if the backup lacks the file.
pub(in super::super) fn file_value(name: &str, file: Option<&StoredFile>) -> Value {
    match file {
        // Another picture has another size, and a new copy of the same one should not be uploaded again.
        Some(file) if name == COVER => file.bytes.into(),
        Some(file) => format!("{} {}", file.bytes, file.stamp).into(),
        None => Value::Null,
    }
}

/// The fields of a [`TrackEdit`]. `path` names the track in notes.
pub(in super::super) fn wanted_fields(database: &Database, media: &Media, path: &str, notes: &mut Notes) -> Fields {
    let mut tag = |text: &str| {
        let text = unicode::composed(&text::one_line(text)).into_owned();
        if text.len() > TAG_BYTES_MAX {
            notes.about(path, format!("A tag is cut off after {TAG_BYTES_MAX} bytes."));
        }
        Some(text::clip(&text, TAG_BYTES_MAX).to_owned())
    };
    #[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
    let ms = |seconds: Option<f64>| seconds.filter(|it| *it > 0.0).map(|seconds| (seconds * 1_000.0).round() as u64);
    let mut edit = TrackEdit {
        artist: tag(&media.artist),
        title: tag(&media.title),
        album: tag(&media.album),
        genre: tag(&media.genre),
        isrc: Some(Tags::clean_isrc(&media.isrc)),
        start_ms: ms(media.cues.cue_in_s),
        end_ms: ms(media.cues.cue_out_s),
        segue_ms: ms(media.cues.start_next_s),
        gain_db: media.cues.amplify_db,
        ..TrackEdit::default()
    };
    let mut unknown = Vec::new();
    for (field, value) in media.custom.iter().filter(|(_, value)| !value.trim().is_empty()) {
        let Some((name, source)) = database.custom_fields.get(field) else { continue };
        let number = || value.trim().split(|c: char| !c.is_ascii_digit()).next()?.parse().ok().filter(|it| *it > 0);
        match if source.is_empty() { name.to_lowercase() } else { source.clone() }.as_str() {
            "label" | "publisher" | "record label" => edit.label = tag(value),
            "composer" => edit.composer = tag(value),
            "year" | "date" | "recording_time" => edit.year = number(),
            "track_number" | "track number" | "track" => edit.track_number = number(),
            _ => unknown.push(name),
        }
    }
    for name in unknown {
        notes.about(format!("custom field {name}"), "Tracks here have no such tag, so its values are not imported.");
    }
    for (applies, text) in [
        (
            edit.isrc().is_empty() && !media.isrc.trim().is_empty(),
            "The ISRC is not valid, so it is left out. Correct it with radioctl library edit TRACK --isrc ISRC.",
        ),
        (media.cues.has_fades, "A track's own fades are not imported. The playlist's segues or crossfade apply."),
        (
            edit.gain_db.is_some(),
            "The amplification is added to the gain that evens out the loudness. If it only levelled the \
            track, run radioctl library edit TRACK --clear gain.",
        ),
        (media.has_lyrics, "Lyrics are not imported."),
    ] {
        if applies {
            notes.about(path, text);
        }
    }
    fields_of(&edit)
}

/// All values that a track has now, under the names of an edit.
fn all_fields(track: &TrackInfo) -> Fields {
    fields_of(&json!({
        "artist": track.artist, "title": track.title, "album": track.album, "genre": track.genre, "isrc": track.isrc,
        "label": track.label, "composer": track.composer, "year": track.year, "track_number": track.track_number,
        "start_ms": track.start_ms, "end_ms": track.end_ms, "segue_ms": track.segue_ms, "gain_db": track.gain_db,
        COVER: track.cover, AUDIO: track.sha256,
    }))
}

/// The audio, and the values that do not come from the file.
pub(in super::super) fn current_fields(track: &TrackInfo) -> Fields {
    let mut all = all_fields(track);
    // A tag that was emptied on purpose is an edit too, so it needs a value that is not blank.
    let field = |name: &str| (name.to_owned(), all.remove(name).unwrap_or(Value::Bool(false)));
    track.edited.iter().map(String::as_str).chain([AUDIO]).map(field).collect()
}

/// The part of an edit that gives the track the wanted values of `names`. It is empty if the track has them.
pub(in super::super) fn edit_fields(names: &[String], wanted: &Fields, track: &TrackInfo) -> Fields {
    let (all, mut edit, mut clear) = (all_fields(track), Fields::new(), Vec::new());
    for name in names {
        let is_cue = matches!(name.as_str(), "start_ms" | "end_ms" | "segue_ms" | "gain_db");
        let value = match (name.as_str(), wanted.get(name)) {
            // Decoders differ slightly about a file's length.
            ("end_ms", Some(end)) => end.as_u64().map(|end_ms| end_ms.min(track.file_length_ms)).into(),
            (_, value) if !is_cue && value == all.get(name) => continue,
            (_, Some(value)) => value.clone(),
            (_, None) if is_cue => {
                clear.push(name.clone());
                continue;
            }
            ("title", None) => continue,
            ("year" | "track_number", None) => 0.into(),
            (_, None) => "".into(),
        };
        edit.insert(name.clone(), value);
    }
    edit.extend((!clear.is_empty()).then(|| ("clear".into(), clear.into())));
    edit
}
