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
            "Instead of segues, how long a track fades into the next one. Write off for speech and mixes",
        )
        .default("segues")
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
        repeat_album_ms: Setting::new(
            "repeat-album",
            "Time before an album repeats",
            Duration(Playlist::REPEAT_MS),
            "When shuffling, the shortest time before an album plays again, or off",
        )
        .default("off")
        .parser(|text| parse_repeat_ms(text, MINUTE)),
        us_limits: Setting::new(
            "us-limits",
            "US limits",
            Switch,
            "When shuffling, play at most 4 songs of an artist and 3 of an album in 3 hours, as the US licence requires",
        ),
    }
    combined {
        segue: Option<bool> = Setting::new(
            "segue",
            "Segues",
            OptionalBool,
            "Start the next track at full level where an ending has become quiet, instead of a crossfade",
        )
        .default("true")
        .excludes(&["crossfade"]),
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
        let segue = Some(self.uses_segues());
        let settings = read_fields(self, Combined { segue, jingle_every_songs, jingle_at_minute });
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
        update_fields(self, settings)?;
        match settings.segue {
            Some(true) => {
                // A client that knows nothing of segues returns `segue` as it has read it, with a changed crossfade.
                self.crossfade_ms = None;
                self.crossfade_ms = settings.crossfade_ms.filter(|ms| *ms != self.crossfade_ms());
            }
            Some(false) => self.crossfade_ms = Some(self.crossfade_ms()),
            None => {}
        }
        Ok(())
    }

    fn reset(&mut self, field: &str) {
        match (field, self.jingle) {
            ("jingle_every_songs", Some(JingleRule::EverySongs(_)))
            | ("jingle_at_minute", Some(JingleRule::AtMinute(_))) => self.jingle = None,
            ("segue", _) => self.crossfade_ms = None,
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

    fn crossfade_after(stored_ms: Option<u32>, segue: Option<bool>, crossfade_ms: Option<u32>) -> Option<u32> {
        let mut playlist = Playlist { crossfade_ms: stored_ms, ..Playlist::default() };
        crate::change(&mut playlist, &PlaylistSettings { segue, crossfade_ms, ..Default::default() }, &[]).unwrap();
        playlist.crossfade_ms
    }

    #[test]
    fn segues_and_a_crossfade_replace_each_other() {
        assert_eq!(crossfade_after(Some(5_000), Some(true), None), None);
        assert_eq!(crossfade_after(None, Some(false), None), Some(2_000));
        assert_eq!(crossfade_after(None, None, Some(2_000)), Some(2_000));
        assert_eq!(crossfade_after(None, Some(true), Some(1_000)), Some(1_000));
    }

    #[test]
    fn exported_settings_are_applied_unchanged() {
        for crossfade_ms in [None, Some(0), Some(20), Some(2_000)] {
            for jingle in [None, Some(JingleRule::EverySongs(3))] {
                let wanted = Playlist { crossfade_ms, jingle, us_limits: true, ..Playlist::default() };
                let mut playlist = Playlist { crossfade_ms: Some(700), repeat_album_ms: 1, ..Playlist::default() };
                crate::change(&mut playlist, &wanted.read(), &crate::omitted(&wanted.read())).unwrap();
                assert_eq!(playlist, wanted);
            }
        }
    }

    #[test]
    fn crossfade_is_off_or_a_bounded_duration() {
        let parsed = ["off", "3", "500ms", "16s", "on"].map(|text| parse_ms(text, Playlist::CROSSFADE_MS).ok());
        assert_eq!(parsed, [Some(0), Some(3_000), Some(500), None, None].map(|ms| ms.map(Value::from)));
    }
}
