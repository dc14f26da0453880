//! Prints one line of JSON with the tags of each file in the arguments. `scripts/compare-tags` reads it.

use std::{env, fs::File};

use autoradio_tags::{TagError, read};
use serde_json::json;

fn main() {
    for path in env::args_os().skip(1) {
        let name = path.to_string_lossy();
        let line = match File::open(&path).map_err(TagError::from).and_then(read) {
            Ok(tags) => json!({
                "path": name,
                "artists": tags.artists,
                "title": tags.title,
                "album": tags.album,
                "label": tags.label,
                "isrc": tags.isrc,
                "genre": tags.genre,
                "year": tags.year,
                "track_number": tags.track_number,
                "composer": tags.composer,
                "cover": tags.cover.map(|cover| format!("{cover:?}")),
            }),
            Err(error) => {
                let is_unsupported = matches!(error, TagError::Unsupported);
                json!({ "path": name, "error": error.to_string(), "unsupported": is_unsupported })
            }
        };
        println!("{line}");
    }
}
