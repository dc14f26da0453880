//! The table of a playlist's settings.

use std::collections::BTreeSet;

use autoradio_machine::{
    Slot,
    library::{InsertRule, Playlist, Selection, TimeOfDay},
};
use autoradio_proto::admin::PlaylistSettings;
use autoradio_text::{
    InvalidValue,
    duration::{DAY, HOUR, MINUTE},
};

use crate::{
    Kind::{Duration, Items, List, LongDuration, Number, OptionalBool, Switch, Text},
    Resource, Setting,
    resource::settings_table,
    stored::{Item, Stored, Style},
};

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
        .default("segues"),
        normalize: Setting::new("normalize", "Even loudness", OptionalBool, "Bring all tracks to the same loudness, -16 LUFS")
            .default("true"),
        repeat_track_ms: Setting::new(
            "repeat-track",
            "Time before a track repeats",
            Duration(Playlist::REPEAT_MS),
            "For shuffling and requests, the shortest time before a track plays again, or off",
        )
        .default("2h")
        .usual_unit(HOUR),
        repeat_artist_ms: Setting::new(
            "repeat-artist",
            "Time before an artist repeats",
            Duration(Playlist::REPEAT_MS),
            "For shuffling and requests, the shortest time before an artist plays again, or off",
        )
        .default("30m")
        .usual_unit(MINUTE),
        repeat_album_ms: Setting::new(
            "repeat-album",
            "Time before an album repeats",
            Duration(Playlist::REPEAT_MS),
            "For shuffling and requests, the shortest time before an album plays again, or off",
        )
        .default("off")
        .usual_unit(MINUTE),
        us_limits: Setting::new(
            "us-limits",
            "US limits",
            Switch,
            "When shuffling, play at most 4 tracks per artist and 3 per album in 3 hours, as the US licence requires",
        ),
        slots: Setting::new(
            "slot",
            "Times",
            Items("SLOT", Slot::PER_DJ_MAX),
            "A weekly time at which the playlist is due, such as \"Mon-Fri 06:00-10:00\"",
        )
        .default("always"),
        first_date: Setting::new("first-date", "First date", Text("DATE"), "The first date on which it is due, such as 2027-03-01"),
        last_date: Setting::new("last-date", "Last date", Text("DATE"), "The last date on which it is due"),
        exclusive: Setting::new(
            "exclusive",
            "Pause the other playlists",
            Switch,
            "While it is due, the mount's playlists of music that lack this setting do not play",
        ),
        restart: Setting::new(
            "restart",
            "Start from the top",
            Switch,
            "Start with the first track or step each time it becomes due, and in each show, instead of continuing",
        ),
        clock: Setting::new(
            "clock",
            "Steps of the clock",
            List("PLAYLIST", Playlist::STEPS_MAX),
            "Take one track from each of these playlists in turn. As an insert, play them all as one break",
        ),
        on_time: Setting::new(
            "on-time",
            "Start on the second",
            Switch,
            "Fade the track out for a timed insert, instead of waiting for its end",
        ),
        inserts_are_songs: Setting::new(
            "inserts-are-songs",
            "Inserts are music",
            OptionalBool,
            "Whether listeners see the titles of its inserts, and royalty reports list them",
        )
        .default("true for a track with an artist, and an ISRC or a length of 100 s"),
        public_name: Setting::new(
            "public-name",
            "Name in the public schedule",
            Text("TEXT"),
            "List its times in the public schedule under this name",
        ),
        requests: Setting::new("requests", "Listeners' requests", Switch, "Let listeners request its tracks"),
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
            "Tracks between jingles",
            Number(0..=*InsertRule::SONGS.end()),
            "Make the tracks jingles, and play one after this many other tracks. 0 makes them music again",
        )
        .excludes(&["jingle-at"]),
        jingle_at_minute: Option<u32> = Setting::new(
            "jingle-at",
            "Minute of the hour",
            Number(0..=59),
            "Make the tracks jingles, and play one after the track that is on air at this minute of each hour",
        )
        .parser(|text| parse_minute(text).map(Into::into)),
        insert_every_ms: Option<u32> = Setting::new(
            "insert-every",
            "Time between inserts",
            Duration(InsertRule::INTERVAL_MS),
            "Make the tracks inserts, and play one at this interval from the start of its times, or from midnight",
        )
        .usual_unit(MINUTE),
        insert_at_minutes: Vec<String> = Setting::new(
            "insert-at-minutes",
            "Minutes of the hour",
            List("MINUTE", 60),
            "Make the tracks inserts, and play one at these minutes of each hour",
        ),
        insert_at_times: Vec<String> = Setting::new(
            "insert-at-times",
            "Times of the day",
            List("TIME", InsertRule::TIMES_MAX),
            "Make the tracks inserts, and play one at these times of each day, such as 08:15 or 07:59:50",
        ),
        insert_in_clocks: Option<bool> = Setting::new(
            "insert-in-clocks",
            "Inserts for clocks",
            Switch,
            "Make the tracks inserts that play only where a clock lists the playlist",
        ),
    }
    in selection: Selection {
        genres: Setting::new("genre", "Genres", List("GENRE", Selection::NAMES_MAX), "Only tracks of one of these genres"),
        artists: Setting::new(
            "artist",
            "Artists",
            Items("NAME", Selection::NAMES_MAX),
            "Only tracks of this artist, also in a duet or as a guest",
        ),
        years: Setting::new("year", "Years", Text("YEARS"), "Only tracks of these years, such as 1994, 1980-1989 or 2020-"),
        newer_than_s: Setting::new(
            "newer-than",
            "Newer than",
            LongDuration(Selection::AGE_S),
            "Only tracks that were uploaded within this time",
        )
        .usual_unit(DAY),
        older_than_s: Setting::new(
            "older-than",
            "Older than",
            LongDuration(Selection::AGE_S),
            "Only tracks that were uploaded at least this long ago",
        )
        .usual_unit(DAY),
    }
    other { mount, tracks, folders, insert }
}

impl Resource for Playlist {
    type Settings = PlaylistSettings;

    fn read(&self) -> PlaylistSettings {
        let mut combined = Combined {
            segue: Some(self.uses_segues()),
            jingle_every_songs: None,
            jingle_at_minute: None,
            insert_every_ms: None,
            insert_at_minutes: Vec::new(),
            insert_at_times: Vec::new(),
            insert_in_clocks: Some(false),
        };
        match &self.insert {
            Some(InsertRule::EverySongs(songs)) => combined.jingle_every_songs = Some(*songs),
            Some(InsertRule::AtMinute(minute)) => combined.jingle_at_minute = Some(*minute),
            Some(InsertRule::EveryMs(ms)) => combined.insert_every_ms = Some(*ms),
            Some(InsertRule::AtMinutes(all)) => combined.insert_at_minutes = all.iter().map(u32::to_string).collect(),
            Some(InsertRule::AtTimes(times)) => combined.insert_at_times = times.iter().map(Item::text).collect(),
            Some(InsertRule::InClocks) => combined.insert_in_clocks = Some(true),
            None => {}
        }
        let settings = read_fields(self, combined);
        PlaylistSettings { crossfade_ms: Some(self.crossfade_ms()), ..settings }
    }

    fn update(&mut self, settings: &PlaylistSettings) -> Result<(), InvalidValue> {
        let is_ended = settings.jingle_every_songs == Some(0)
            || (settings.insert_in_clocks == Some(false) && self.insert == Some(InsertRule::InClocks));
        self.insert = given_rule(settings)?.or(self.insert.take().filter(|_| !is_ended));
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
        match field {
            "segue" => self.crossfade_ms = None,
            _ if self.insert.as_ref().map(field_of) == Some(field) => self.insert = None,
            _ => reset_field(self, field),
        }
    }
}

/// The setting that holds a rule.
fn field_of(rule: &InsertRule) -> &'static str {
    match rule {
        InsertRule::EverySongs(_) => "jingle_every_songs",
        InsertRule::AtMinute(_) => "jingle_at_minute",
        InsertRule::EveryMs(_) => "insert_every_ms",
        InsertRule::AtMinutes(_) => "insert_at_minutes",
        InsertRule::AtTimes(_) => "insert_at_times",
        InsertRule::InClocks => "insert_in_clocks",
    }
}

fn given_rule(settings: &PlaylistSettings) -> Result<Option<InsertRule>, InvalidValue> {
    let minutes: Result<BTreeSet<_>, _> = settings.insert_at_minutes.iter().map(|text| parse_minute(text)).collect();
    let minutes = minutes.map_err(|error| error.in_field("insert_at_minutes"))?;
    let times = TimeOfDay::parse_all(&settings.insert_at_times);
    let times = times.map_err(|error| error.in_field("insert_at_times"))?;
    let rules = [
        settings.jingle_every_songs.filter(|songs| *songs > 0).map(InsertRule::EverySongs),
        settings.jingle_at_minute.map(InsertRule::AtMinute),
        settings.insert_every_ms.map(InsertRule::EveryMs),
        (!minutes.is_empty()).then(|| InsertRule::AtMinutes(minutes.into_iter().collect())),
        (!times.is_empty()).then_some(InsertRule::AtTimes(times)),
        (settings.insert_in_clocks == Some(true)).then_some(InsertRule::InClocks),
    ];
    let mut given = rules.into_iter().flatten();
    let (first, second) = (given.next(), given.next());
    let Some(second) = second else { return Ok(first) };
    let error = match second {
        InsertRule::AtMinute(_) => "jingles play after some songs or at a minute; use two playlists for both",
        _ => "a playlist has one rule for when its inserts play; use two playlists for two rules",
    };
    Err(InvalidValue::from(error).in_field(field_of(&second)))
}

/// Stations write the minute of each hour as `:30`.
fn parse_minute(text: &str) -> Result<u32, InvalidValue> {
    let minute = text.trim().trim_start_matches(':').parse().ok();
    Ok(minute.filter(|minute| *minute < 60).ok_or("give a minute from 0 to 59")?)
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
            let (minutes, times) = (InsertRule::AtMinutes(vec![0, 30]), vec!["8:15".parse().unwrap()]);
            let rules = [InsertRule::EverySongs(3), minutes, InsertRule::AtTimes(times), InsertRule::InClocks];
            for insert in rules.into_iter().map(Some).chain([None]) {
                let wanted = Playlist { crossfade_ms, insert, us_limits: true, ..Playlist::default() };
                let mut playlist = Playlist {
                    crossfade_ms: Some(700),
                    repeat_album_ms: 1,
                    insert: Some(InsertRule::EveryMs(60_000)),
                    ..Playlist::default()
                };
                crate::change(&mut playlist, &wanted.read(), &crate::omitted(&wanted.read())).unwrap();
                assert_eq!(playlist, wanted);
            }
        }
    }

    #[test]
    fn duration_is_off_or_bounded_and_has_one_reading() {
        let parse = |name, text| {
            let setting = <PlaylistSettings as crate::Settings>::TABLE.iter().find(|it| it.name == name).unwrap();
            setting.parse(text).map(|ms| ms.as_u64().unwrap()).map_err(|error| error.to_string())
        };
        let parsed = ["off", "3", "500ms", "16s", "on"].map(|text| parse("crossfade", text).ok());
        assert_eq!(parsed, [Some(0), Some(3_000), Some(500), None, None]);
        assert!(parse("repeat-track", "900").unwrap_err().contains(r#""900s" or "900m""#));
        assert!(parse("repeat-track", "4").unwrap_err().contains(r#""4s" or "4h""#));
        assert_eq!([parse("repeat-track", "7200"), parse("insert-every", "1h30")], [Ok(7_200_000), Ok(5_400_000)]);
    }
}
