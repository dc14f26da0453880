//! The table of a playlist's settings.

use std::{ops::RangeInclusive, time};

use autoradio_machine::library::{JingleRule, Playlist};
use autoradio_proto::admin::PlaylistSettings;
use autoradio_text::{
    InvalidValue,
    duration::{DurationError, HOUR, MILLISECOND, MINUTE, check_bare_number},
    invalid,
};
use serde_json::Value;

use crate::{
    Kind::{Duration, Number, OptionalBool, Switch},
    Resource, Setting,
    resource::settings_table,
    stored::{Stored, Style},
    value::reason,
};

/// A shorter distance is less than two songs.
const REPEAT_PLAUSIBLE: time::Duration = time::Duration::from_secs(300);

settings_table! {
    Playlist as PlaylistSettings, Tidy;
    fields {
        shuffle: Setting::new("shuffle", "Shuffle", Switch, "Play the tracks in a random order"),
        seed: Setting::new("seed", "Shuffle number", Number(0..=u32::MAX), "Determines the shuffled order")
            .default("random")
            .permanent(),
        crossfade_ms: Setting::new(
            "crossfade",
            "Crossfade",
            Duration(Playlist::CROSSFADE_MS),
            "How long a track overlaps the next one. Write off for speech and mixes",
        )
        .default("2s, or 20ms for jingles")
        .parser(|text| parse_ms(text, Playlist::CROSSFADE_MS)),
        normalize: Setting::new("normalize", "Even loudness", OptionalBool, "Bring all tracks to the same loudness, -16 LUFS")
            .default("true"),
        repeat_track_ms: Setting::new(
            "repeat-track",
            "Time before a track repeats",
            Duration(Playlist::REPEAT_MS),
            "When shuffling, the shortest time before a track plays again, or off",
        )
        .default("2h")
        .parser(|text| parse_repeat_ms(text, HOUR)),
        repeat_artist_ms: Setting::new(
            "repeat-artist",
            "Time before an artist repeats",
            Duration(Playlist::REPEAT_MS),
            "When shuffling, the shortest time before an artist plays again, or off",
        )
        .default("30m")
        .parser(|text| parse_repeat_ms(text, MINUTE)),
    }
    combined {
        jingle_every_songs: Option<u32> = Setting::new(
            "jingle-every",
            "Songs between jingles",
            Number(0..=*Playlist::JINGLE_SONGS.end()),
            "Make the tracks jingles, and play one after this many songs. 0 makes them songs again",
        )
        .excludes(&["jingle-at"]),
        jingle_at_minute: Option<u32> = Setting::new(
            "jingle-at",
            "Minute of the hour",
            Number(0..=59),
            "Make the tracks jingles, and play one after the song that is on air at this minute of each hour",
        )
        .parser(parse_minute),
    }
    other { mount, tracks, folders, jingle }
}

impl Resource for Playlist {
    type Settings = PlaylistSettings;

    fn read(&self) -> PlaylistSettings {
        let (jingle_every_songs, jingle_at_minute) = match self.jingle {
            Some(JingleRule::EverySongs(songs)) => (Some(songs), None),
            Some(JingleRule::AtMinute(minute)) => (None, Some(minute)),
            None => (None, None),
        };
        let settings = read_fields(self, Combined { jingle_every_songs, jingle_at_minute });
        PlaylistSettings { crossfade_ms: Some(self.crossfade_ms()), ..settings }
    }

    fn update(&mut self, settings: &PlaylistSettings) -> Result<(), InvalidValue> {
        self.jingle = match (settings.jingle_every_songs, settings.jingle_at_minute) {
            (None, None) => self.jingle,
            (Some(0), None) => None,
            (Some(songs), None) => Some(JingleRule::EverySongs(songs)),
            (None | Some(0), Some(minute)) => Some(JingleRule::AtMinute(minute)),
            (Some(_), Some(_)) => {
                let error = invalid!("jingles play after some songs or at a minute; use two playlists for both");
                return Err(error.in_field("jingle_at_minute"));
            }
        };
        update_fields(self, settings)
    }

    fn reset(&mut self, field: &str) {
        match (field, self.jingle) {
            ("jingle_every_songs", Some(JingleRule::EverySongs(_)))
            | ("jingle_at_minute", Some(JingleRule::AtMinute(_))) => self.jingle = None,
            _ => reset_field(self, field),
        }
    }
}

fn parse_repeat_ms(text: &str, likely_unit: time::Duration) -> Result<Value, InvalidValue> {
    let may_be_hours = text.trim().parse().is_ok_and(|number: f64| number <= 24.0);
    check_bare_number(text, REPEAT_PLAUSIBLE, if may_be_hours { likely_unit } else { MINUTE }).map_err(reason)?;
    parse_ms(text, Playlist::REPEAT_MS)
}

/// Stations write the minute of each hour as `:30`.
fn parse_minute(text: &str) -> Result<Value, InvalidValue> {
    let minute = text.strip_prefix(':').unwrap_or(text).parse::<u32>().ok();
    Ok(minute.filter(|minute| *minute < 60).ok_or("give a minute from 0 to 59")?.into())
}

fn parse_ms(text: &str, valid_ms: RangeInclusive<u32>) -> Result<Value, InvalidValue> {
    let max_ms = *valid_ms.end();
    let ms =
        if text.eq_ignore_ascii_case("off") { 0 } else { Duration(valid_ms).parse_duration(text).map_err(reason)? };
    if ms > max_ms { Err(reason(DurationError::TooLong(MILLISECOND * max_ms))) } else { Ok(ms.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crossfade_is_off_or_a_bounded_duration() {
        let parsed = ["off", "3", "500ms", "16s", "on"].map(|text| parse_ms(text, Playlist::CROSSFADE_MS).ok());
        assert_eq!(parsed, [Some(0), Some(3_000), Some(500), None, None].map(|ms| ms.map(Value::from)));
    }
}
