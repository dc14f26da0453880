//! Converts single rows.

use crate::{
    Broadcaster, Cues, Episode, Error, Location, Media, Mount, Playlist, Podcast, Remote, Schedule, Station, User,
    Webhook, relative_path, row::Row,
};

pub(super) fn station(row: &Row<'_>) -> Result<Station, Error> {
    if !row.columns.contains_key("media_storage_location_id") {
        return Err(Error::TooOld);
    }
    Ok(Station {
        id: row.number("id"),
        short_name: relative_path(&row.text("short_name"))?,
        name: row.text("name"),
        description: row.text("description"),
        genre: row.text("genre"),
        url: row.text("url"),
        timezone: row.get("timezone").filter(|zone| !zone.is_empty()).unwrap_or("UTC").into(),
        is_enabled: row.flag_or_true("is_enabled"),
        enable_public_page: row.flag_or_true("enable_public_page"),
        enable_streamers: row.flag("enable_streamers"),
        enable_requests: row.flag("enable_requests"),
        needs_request_playlist: row.flag("requests_only_via_playlists"),
        enable_hls: row.flag("enable_hls"),
        enable_on_demand: row.flag("enable_on_demand"),
        fallback_path: row.text("fallback_path"),
        backend_type: row.text("backend_type"),
        frontend: row.config("frontend_config"),
        backend: row.config("backend_config"),
        branding: row.config("branding_config"),
        media_location: row.number("media_storage_location_id"),
        podcasts_location: row.number("podcasts_storage_location_id"),
        ..Station::default()
    })
}

pub(super) fn location(row: &Row<'_>) -> Result<Location, Error> {
    let (adapter, path) = (row.text("adapter"), row.text("path"));
    let path = if adapter == "local" { relative_path(path.trim_start_matches('/'))? } else { path };
    Ok(Location { adapter, path })
}

pub(super) fn mount(row: &Row<'_>) -> Mount {
    Mount {
        name: format!("/{}", row.text("name").trim_start_matches('/')),
        display_name: row.text("display_name"),
        is_default: row.flag("is_default"),
        enable_autodj: row.flag_or_true("enable_autodj"),
        format: row.get("autodj_format").filter(|format| !format.is_empty()).unwrap_or("mp3").into(),
        bitrate_kbit_per_s: row.optional("autodj_bitrate").filter(|bitrate| *bitrate > 0),
        relay_url: row.text("relay_url"),
        fallback_mount: row.text("fallback_mount"),
        is_visible: row.flag_or_true("is_visible_on_public_pages"),
        is_public: row.flag("is_public"),
        max_listener_duration_s: row.number("max_listener_duration"),
        intro_path: row.text("intro_path"),
        custom_listen_url: row.text("custom_listen_url"),
        has_login: row.text("frontend_config").to_lowercase().contains("authentication"),
        has_custom_config: !row.text("frontend_config").trim().is_empty(),
    }
}

pub(super) fn remote(row: &Row<'_>) -> Remote {
    Remote { url: row.text("url"), mount: row.text("mount"), enable_autodj: row.flag("enable_autodj") }
}

pub(super) fn media(row: &Row<'_>) -> Result<Media, Error> {
    Ok(Media {
        location: row.number("storage_location_id"),
        path: relative_path(&row.text("path"))?,
        unique_id: relative_path(&row.text("unique_id"))?,
        artist: row.text("artist"),
        title: row.text("title"),
        album: row.text("album"),
        genre: row.text("genre"),
        isrc: row.text("isrc"),
        length_s: row.number("length"),
        has_lyrics: row.get("lyrics").is_some_and(|lyrics| !lyrics.trim().is_empty()),
        cues: cues(row),
        custom: Vec::new(),
    })
}

/// Up to 0.20.2, each cue is a column, or a JSON key with the prefix `liq_`.
fn cues(row: &Row<'_>) -> Cues {
    let extra = row.config("extra_metadata");
    let value = |name: &str| {
        let texts = [extra.text(name), extra.text(&format!("liq_{name}")), row.text(name)];
        let number = texts.iter().find_map(|text| text.trim_end_matches("dB").trim().parse::<f64>().ok());
        // The form stores 0 for a value that is not set.
        number.filter(|number| number.is_finite() && *number != 0.0)
    };
    // AzuraCast ignores the points that do not fit the file or each other. A negative end counts from the file's end.
    let length_s = row.optional("length").filter(|length_s| *length_s > 0.0).unwrap_or(f64::INFINITY);
    let in_file = |seconds: &f64| (0.0..length_s).contains(seconds);
    let end_s = value("cue_out").map(|end_s| if end_s < 0.0 { length_s + end_s } else { end_s });
    let (cue_in_s, cue_out_s) = match (value("cue_in").filter(in_file), end_s.filter(in_file)) {
        (Some(start_s), Some(end_s)) if end_s < start_s => (None, None),
        points => points,
    };
    let plays = cue_in_s.unwrap_or(0.0)..=cue_out_s.unwrap_or(length_s);
    Cues {
        cue_in_s,
        cue_out_s,
        start_next_s: value("cross_start_next").or_else(|| value("fade_start_next")).filter(|it| plays.contains(it)),
        amplify_db: value("amplify"),
        has_fades: ["fade_in", "fade_out", "fade_overlap"].iter().any(|name| value(name).is_some()),
    }
}

pub(super) fn playlist(row: &Row<'_>) -> Playlist {
    Playlist {
        id: row.number("id"),
        name: row.text("name"),
        kind: row.get("type").unwrap_or("default").into(),
        source: row.get("source").unwrap_or("songs").into(),
        order: row.get("playback_order").unwrap_or("shuffle").into(),
        is_enabled: row.flag_or_true("is_enabled"),
        is_jingle: row.flag("is_jingle"),
        avoid_duplicates: row.flag_or_true("avoid_duplicates"),
        include_in_requests: row.flag_or_true("include_in_requests"),
        weight: row.number("weight"),
        play_per_songs: row.number("play_per_songs"),
        play_per_minutes: row.number("play_per_minutes"),
        play_per_hour_minute: row.number("play_per_hour_minute"),
        remote_url: row.text("remote_url").trim().into(),
        remote_type: row.get("remote_type").unwrap_or("stream").into(),
        options: row.list("backend_options"),
        ..Playlist::default()
    }
}

pub(super) fn schedule(row: &Row<'_>) -> Schedule {
    let minute = |column| {
        let time: u32 = row.number(column);
        (time / 100 * 60 + time % 100) % (24 * 60)
    };
    let listed = row.list("days");
    let days = Vec::from_iter((1..=7).filter(|day: &u8| listed.contains(&day.to_string())));
    Schedule {
        start_minute: minute("start_time"),
        end_minute: minute("end_time"),
        days: if days.is_empty() { (1..=7).collect() } else { days },
        start_date: row.text("start_date"),
        end_date: row.text("end_date"),
        has_evening_dates: row.columns.contains_key("prevent_requests"),
        loop_once: row.flag("loop_once"),
        prevent_requests: row.flag("prevent_requests"),
        restarts: row.flag("reset_queue_at_start"),
        is_only_for_groups: row.flag("play_only_via_groups"),
    }
}

pub(super) fn broadcaster(row: &Row<'_>) -> Broadcaster {
    Broadcaster {
        id: row.number("id"),
        username: row.text("streamer_username"),
        password_hash: row.text("streamer_password"),
        display_name: row.text("display_name"),
        is_active: row.flag_or_true("is_active"),
        enforce_schedule: row.flag("enforce_schedule"),
        schedules: Vec::new(),
    }
}

pub(super) fn webhook(row: &Row<'_>) -> Webhook {
    Webhook {
        id: row.number("id"),
        name: row.text("name"),
        kind: row.text("type"),
        is_enabled: row.flag_or_true("is_enabled"),
        triggers: row.list("triggers"),
        config: row.config("config"),
    }
}

pub(super) fn podcast(row: &Row<'_>) -> Result<Podcast, Error> {
    Ok(Podcast {
        id: relative_path(&row.text("id"))?,
        location: row.number("storage_location_id"),
        title: row.text("title"),
        description: row.text("description"),
        link: row.text("link"),
        language: row.text("language"),
        author: row.text("author"),
        email: row.text("email"),
        explicit: row.flag("explicit"),
        is_enabled: row.flag_or_true("is_enabled"),
        follows_playlist: row.get("source") == Some("playlist"),
        ..Podcast::default()
    })
}

pub(super) fn episode(row: &Row<'_>) -> Result<Episode, Error> {
    Ok(Episode {
        id: relative_path(&row.text("id"))?,
        title: row.text("title"),
        description: row.text("description"),
        publish_s: row.optional("publish_at").filter(|time| *time > 0).unwrap_or_else(|| row.number("created_at")),
        season: row.optional("season_number").filter(|number| *number > 0),
        number: row.optional("episode_number").filter(|number| *number > 0),
        explicit: row.flag("explicit"),
        audio: None,
    })
}

pub(super) fn user(row: &Row<'_>) -> User {
    User {
        email: row.text("email"),
        password_hash: row.text("auth_password"),
        has_second_factor: !row.text("two_factor_secret").is_empty(),
        ..User::default()
    }
}
