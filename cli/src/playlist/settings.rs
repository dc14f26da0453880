//! The options for a playlist's settings.

use std::{ops::RangeInclusive, time::Duration};

use autoradio_machine::library::Playlist;
use autoradio_proto::admin::PlaylistSettings;
use autoradio_settings::Kind;
use autoradio_text::duration::{DurationError, HOUR, MILLISECOND, MINUTE, check_bare_number};
use clap::Args;

/// A shorter distance is less than two songs.
const REPEAT_PLAUSIBLE: Duration = Duration::from_secs(300);

#[derive(Debug, Args)]
pub(super) struct SettingsArgs {
    /// Play the tracks in a random order; --shuffle=false plays them in order again
    #[arg(long, value_name = "true|false", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    shuffle: Option<bool>,
    /// Determines the shuffled order [default: random]
    #[arg(long, value_name = "NUMBER")]
    seed: Option<u32>,
    /// How long a track overlaps the next one, up to 15s [default: 2s, or 20ms for jingles]
    #[arg(long, value_name = "TIME|off", value_parser = |text: &str| parse_ms(text, Playlist::CROSSFADE_MS))]
    crossfade: Option<u32>,
    /// Bring all tracks to the same loudness, -16 LUFS [default: true]
    #[arg(long, value_name = "true|false")]
    normalize: Option<bool>,
    /// When shuffling, the shortest time before a track plays again, up to 24h [default: 2h]
    #[arg(long, value_name = "TIME|off", value_parser = |text: &str| parse_repeat_ms(text, HOUR))]
    repeat_track: Option<u32>,
    /// When shuffling, the shortest time before an artist plays again, up to 24h [default: 30m]
    #[arg(long, value_name = "TIME|off", value_parser = |text: &str| parse_repeat_ms(text, MINUTE))]
    repeat_artist: Option<u32>,
    /// Make the tracks jingles, and play one after this many songs; 0 makes them songs again
    #[arg(long, value_name = "SONGS", conflicts_with = "jingle_at")]
    jingle_every: Option<u32>,
    /// Make the tracks jingles, and play one after the song that is on air at this minute of each hour
    #[arg(long, value_name = "MINUTE", value_parser = parse_minute)]
    jingle_at: Option<u32>,
}

impl SettingsArgs {
    pub(super) fn to_wire(&self) -> PlaylistSettings {
        PlaylistSettings {
            shuffle: self.shuffle,
            seed: self.seed,
            crossfade_ms: self.crossfade,
            normalize: self.normalize,
            repeat_track_ms: self.repeat_track,
            repeat_artist_ms: self.repeat_artist,
            jingle_every_songs: self.jingle_every,
            jingle_at_minute: self.jingle_at,
        }
    }
}

fn parse_repeat_ms(text: &str, likely_unit: Duration) -> Result<u32, DurationError> {
    let may_be_hours = text.trim().parse().is_ok_and(|number: f64| number <= 24.0);
    check_bare_number(text, REPEAT_PLAUSIBLE, if may_be_hours { likely_unit } else { MINUTE })?;
    parse_ms(text, Playlist::REPEAT_MS)
}

/// Stations write the minute of each hour as `:30`.
fn parse_minute(text: &str) -> Result<u32, &'static str> {
    let minute = text.strip_prefix(':').unwrap_or(text).parse().ok();
    minute.filter(|minute| *minute < 60).ok_or("give a minute from 0 to 59")
}

fn parse_ms(text: &str, valid_ms: RangeInclusive<u32>) -> Result<u32, DurationError> {
    let max_ms = *valid_ms.end();
    let ms = if text.eq_ignore_ascii_case("off") { 0 } else { Kind::Duration(valid_ms).parse_duration(text)? };
    if ms > max_ms { Err(DurationError::TooLong(MILLISECOND * max_ms)) } else { Ok(ms) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crossfade_is_off_or_a_bounded_duration() {
        let parsed = ["off", "3", "500ms", "16s", "on"].map(|text| parse_ms(text, Playlist::CROSSFADE_MS).ok());
        assert_eq!(parsed, [Some(0), Some(3_000), Some(500), None, None]);
    }
}
