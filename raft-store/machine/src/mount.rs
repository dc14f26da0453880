//! A mount's configuration, stored as JSON under `autoradio/mounts/PATH`.

mod appearance;
mod conversion;
mod fields;
mod latency;

use std::{collections::BTreeMap, ops::RangeInclusive};

use autoradio_text::{InvalidValue, invalid};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub(crate) use self::fields::{
    check_cover, check_duration, check_hash, check_long_duration, check_text, uploaded_cover,
};
use self::fields::{check_shortcode, check_username};
pub use self::{appearance::Picture, latency::Latency};
use crate::{
    Dj, Fallback, FileName, MountName, Relay, Takeover, Transcode,
    library::{PlayoutFormat, WeightedPlaylist},
    show::Show,
    values,
};

/// Maximum number of DJs per mount. This is enough for a station, and keeps the mount small enough for one value in the
/// store.
const DJS_MAX: usize = 200;

/// The fields that the stored JSON omits while they are unset. A write may still name them.
const OMITTED_FIELDS: [&str; 29] = [
    "hidden",
    "intro",
    "shoutcast",
    "shoutcast_port",
    "private",
    "require_account",
    "auth_url",
    "auth_remove_url",
    "auth_header",
    "auth_timelimit_header",
    "auth_forward_headers",
    "auth_header_prefix",
    "allow_countries",
    "deny_countries",
    "max_listen_time_ms",
    "record_s",
    "rewind_s",
    "cover",
    "convert_sources",
    "playlist",
    "playout_bitrate_kbit_per_s",
    "public_queue",
    "shows",
    "shortcode",
    "latency",
    "playout_format",
    "level_djs",
    "station_logo",
    "station_color",
];

/// A mount's stored configuration. Passwords are stored only as hashes (PHC strings).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// The username with which sources log in.
    pub username: String,
    /// The password hash, as a PHC string. Its cost parameters are checked before the mount is proposed.
    pub password_hash: String,
    /// How much audio a new listener receives at once. `None` selects the default.
    #[serde(default)]
    pub burst_ms: Option<u32>,
    /// How long listeners stay connected without a source. `None` selects the cluster's setting.
    #[serde(default)]
    pub hold_ms: Option<u32>,
    /// The maximum number of listeners in the whole cluster. `None` means no limit.
    #[serde(default)]
    pub max_listeners: Option<u32>,
    /// The WHATWG name of the charset for song titles that are not UTF-8 and declare no charset. With `None`, the
    /// charset is guessed.
    #[serde(default)]
    pub charset: Option<String>,
    /// How long a connected source may send nothing. `None` means two minutes.
    #[serde(default)]
    pub source_timeout_ms: Option<u32>,
    /// Whether listeners receive chained Ogg, in which each new song title starts a new logical stream. With `None`,
    /// all players except browsers receive chained Ogg.
    #[serde(default)]
    pub chain: Option<bool>,
    /// The stream id in SHOUTcast URLs. A URL without an id refers to id 1.
    #[serde(default)]
    pub sid: Option<u32>,
    /// Whether HLS is served as AAC, from a transcoding mount that the cluster creates.
    #[serde(default)]
    pub hls_aac: bool,
    /// Other mounts with the same programme, between which HLS players may switch.
    #[serde(default)]
    pub variants: Vec<MountName>,
    /// Whether stream directories may list the mount.
    #[serde(default)]
    pub public: bool,
    /// The station name. It takes precedence over the name that the source sends.
    #[serde(default)]
    pub title: Option<String>,
    /// A description of the stream.
    #[serde(default)]
    pub description: Option<String>,
    /// The stream's genre.
    #[serde(default)]
    pub genre: Option<String>,
    /// The stream's website.
    #[serde(default)]
    pub url: Option<String>,
    /// What plays while the mount has no source. The first available entry is used.
    #[serde(default)]
    pub fallback: Vec<Fallback>,
    /// How long the mount must be without a source before the fallback starts. `None` means two seconds.
    #[serde(default)]
    pub fallback_after_ms: Option<u32>,
    /// A source whose audio is silent for this long is reported and replaced by the fallback. 0 turns silence
    /// detection off. [`Mount::silence_rule`] has the default.
    #[serde(default)]
    pub silence_after_ms: Option<u32>,
    /// The most recent takeover that an operator ordered.
    #[serde(default)]
    pub takeover: Option<Takeover>,
    /// The upstream from which the mount is pulled, if it is a relay.
    #[serde(default)]
    pub relay: Option<Relay>,
    /// The source mount and encoder settings, if this is a transcoding mount.
    #[serde(default)]
    pub transcode: Option<Transcode>,
    /// Whether the mount is left off all public pages and status documents.
    #[serde(default, skip_serializing_if = "is_default")]
    pub hidden: bool,
    /// The uploaded file that each new listener hears first. It is stored as `file:NAME`.
    #[serde(default, skip_serializing_if = "is_default", with = "crate::fallback::intro_serde")]
    pub intro: Option<FileName>,
    /// Whether the mount accepts SHOUTcast v1 sources.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shoutcast: bool,
    /// The port for SHOUTcast v1 sources: see [`Mount::shoutcast_source_port`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub shoutcast_port: Option<u32>,
    /// Whether listeners need a signed link.
    #[serde(default, skip_serializing_if = "is_default")]
    pub private: bool,
    /// Whether listeners need an account. It stays set when the last account is deleted.
    #[serde(default, skip_serializing_if = "is_default")]
    pub require_account: bool,
    /// The URL of the backend that admits or rejects each new listener (Icecast's `listener_add`).
    #[serde(default, skip_serializing_if = "is_default")]
    pub auth_url: Option<String>,
    /// The URL that is notified when a listener leaves (Icecast's `listener_remove`).
    #[serde(default, skip_serializing_if = "is_default")]
    pub auth_remove_url: Option<String>,
    /// The response header that admits a listener. `None` means `icecast-auth-user: 1`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub auth_header: Option<String>,
    /// The response header with the time limit, with or without a colon. `None` means `icecast-auth-timelimit:`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub auth_timelimit_header: Option<String>,
    /// The names of the listener's request headers that are sent to `auth_url`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub auth_forward_headers: Vec<String>,
    /// The prefix of the form fields that carry `auth_forward_headers`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub auth_header_prefix: Option<String>,
    /// The countries whose listeners are admitted, as upper-case ISO 3166-1 codes. An empty list means no restriction.
    #[serde(default, skip_serializing_if = "is_default")]
    pub allow_countries: Vec<String>,
    /// The countries whose listeners are rejected, as ISO 3166-1 codes in upper case.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deny_countries: Vec<String>,
    /// How long a listener may stay connected. `None` means no limit.
    #[serde(default, skip_serializing_if = "is_default")]
    pub max_listen_time_ms: Option<u32>,
    /// How long recordings of the mount are kept. `None` turns recording off, unless `rewind_s` is set.
    #[serde(default, skip_serializing_if = "is_default")]
    pub record_s: Option<u32>,
    /// How far HLS listeners can go back in time. `None` keeps recordings private.
    #[serde(default, skip_serializing_if = "is_default")]
    pub rewind_s: Option<u32>,
    /// The picture that is shown when a song has none: an http or https URL, or `file:NAME`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub cover: Option<String>,
    /// The logo on the mount's own public page: an http or https URL, or `file:NAME`.
    #[serde(default, skip_serializing_if = "is_default")]
    pub station_logo: Option<String>,
    /// The colour of the mount's public page and player, as 3 or 6 hexadecimal digits.
    #[serde(default, skip_serializing_if = "is_default")]
    pub station_color: Option<String>,
    /// Whether a source in another format is converted to the mount's format.
    #[serde(default, skip_serializing_if = "is_default")]
    pub convert_sources: bool,
    /// Whether the audio of DJs is brought to the loudness of the playlists.
    #[serde(default, skip_serializing_if = "is_default")]
    pub level_djs: bool,
    /// The playlists that play while the mount has no other source.
    #[serde(default, skip_serializing_if = "is_default")]
    pub playlist: Vec<WeightedPlaylist>,
    /// The bit rate at which the playlists are encoded. `None` selects the default.
    #[serde(default, skip_serializing_if = "is_default")]
    pub playout_bitrate_kbit_per_s: Option<u32>,
    /// The format of the playlists. With `None`, they keep the one in which they first played.
    #[serde(default, skip_serializing_if = "is_default")]
    pub playout_format: Option<PlayoutFormat>,
    /// Whether the now-playing API shows the next song.
    #[serde(default, skip_serializing_if = "is_default")]
    pub public_queue: bool,
    /// The station's name in the URLs of the now-playing API. With `None`, it is derived from the mount's path.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shortcode: Option<String>,
    /// Selects the burst, the write interval, the length of HLS segments and the web player's delay.
    #[serde(default, skip_serializing_if = "is_default")]
    pub latency: Option<Latency>,
    /// The mount's schedule.
    #[serde(default, skip_serializing_if = "is_default")]
    pub shows: Vec<Show>,
    /// The DJs who may send in addition to `username`, by name.
    #[serde(default)]
    pub djs: BTreeMap<String, Dj>,
    /// The source that holds this epoch has been kicked and must disconnect.
    #[serde(default)]
    pub kicked_epoch: u64,
    /// The revision at which the mount's password last changed. Sources that logged in earlier are disconnected.
    #[serde(default)]
    pub logins_from: u64,
    /// When someone last dismissed the notice of a lost source, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dismissed_ms: Option<u64>,
}

/// How a mount treats a silent source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SilenceRule {
    /// The silence is reported once it has lasted this long.
    pub after_ms: u32,
    /// Whether the mount has the setting, and not the default.
    pub is_set: bool,
    /// Whether the playlists or the fallback then take over. Some feeds are quiet on purpose.
    pub replaces: bool,
    /// Whether a DJ replaces other audio only once they make a sound.
    pub awaits_sound: bool,
}

impl Mount {
    /// The valid values of `burst_ms`. A mount's log holds more than 30 seconds if its burst needs them.
    pub const BURST_MS: RangeInclusive<u32> = 0..=30_000;
    /// The valid values of `hold_ms`. The cluster setting `hold` has the same limit.
    pub const HOLD_MS: RangeInclusive<u32> = 0..=3_600_000;
    /// The valid values of `source_timeout_ms`. Encoders send at least once a second, and listeners are held for at
    /// most an hour.
    pub const SOURCE_TIMEOUT_MS: RangeInclusive<u32> = 2_000..=3_600_000;
    /// The valid values of `fallback_after_ms`. An interruption shorter than the minimum needs no fallback, and
    /// listeners would give up before a delay longer than the maximum.
    pub const FALLBACK_AFTER_MS: RangeInclusive<u32> = 500..=60_000;
    /// The valid values of `silence_after_ms`. Silence of less than a second is a normal pause, so only 0 may be less.
    pub const SILENCE_AFTER_MS: RangeInclusive<u32> = 0..=3_600_000;
    const SILENCE_AFTER_MIN_MS: u32 = 1_000;
    const SILENCE_AFTER_DEFAULT_MS: u32 = 30_000;
    /// The valid values of `record_s`: one minute to ten years.
    pub const RECORD_S: RangeInclusive<u32> = 60..=3_650 * 86_400;
    /// The valid values of `rewind_s`. Players download the whole playlist again and again, so it covers at most a day.
    pub const REWIND_S: RangeInclusive<u32> = 60..=86_400;
    /// The maximum length of `fallback`.
    pub const FALLBACKS_MAX: usize = 8;
    /// The maximum length of `playlist`.
    pub const PLAYLISTS_MAX: usize = 100;
    /// The valid values of `playout_bitrate_kbit_per_s`.
    pub const PLAYOUT_KBIT_PER_S: RangeInclusive<u32> = 32..=320;
    /// The maximum length of `variants`.
    pub const VARIANTS_MAX: usize = 8;
    /// The valid values of `shoutcast_port`. The minimum is 2, because encoders send titles to this port minus one.
    pub const SHOUTCAST_PORTS: RangeInclusive<u32> = 2..=65_535;
    /// The default of `shoutcast_port`. An encoder that is set to port 8000 sends its audio to the next port.
    pub const SHOUTCAST_PORT_DEFAULT: u16 = 8_001;

    /// Serializes the mount for the store.
    #[must_use]
    pub fn to_json(&self) -> Bytes {
        serde_json::to_vec(self).expect("a mount always serializes").into()
    }

    /// What plays while the mount has no source, in order of preference: its playlists, and then its fallbacks.
    pub fn stand_ins(&self) -> impl Iterator<Item = &Fallback> {
        self.has_playout().then_some(&Fallback::Playout).into_iter().chain(&self.fallback)
    }

    /// Whether playout may have audio for the mount. Any show may get an uploaded file.
    #[must_use]
    pub fn has_playout(&self) -> bool {
        !self.playlist.is_empty() || !self.shows.is_empty()
    }

    /// Whether the mount has playlists, fallbacks, or a show with content. A show that has only DJs does not count.
    #[must_use]
    pub fn has_stand_in(&self) -> bool {
        !self.playlist.is_empty() || !self.fallback.is_empty() || self.shows.iter().any(|show| show.content.is_some())
    }

    /// The files among the mount's fallbacks, in order.
    pub fn files(&self) -> impl Iterator<Item = &FileName> {
        self.fallback.iter().filter_map(|fallback| if let Fallback::File(name) = fallback { Some(name) } else { None })
    }

    /// Every file that the mount plays: its fallback files, then its intro.
    pub fn all_files(&self) -> impl Iterator<Item = &FileName> {
        self.files().chain(&self.intro)
    }

    /// The uploaded file that `cover` names.
    #[must_use]
    pub fn cover_file(&self) -> Option<FileName> {
        uploaded_cover(self.cover.as_deref()?)
    }

    /// The port on which the mount accepts SHOUTcast v1 sources; `None` if it accepts none.
    #[must_use]
    pub fn shoutcast_source_port(&self) -> Option<u16> {
        let port = self.shoutcast_port.and_then(|port| u16::try_from(port).ok());
        self.shoutcast.then(|| port.unwrap_or(Self::SHOUTCAST_PORT_DEFAULT))
    }

    /// The priority that a takeover currently grants to `dj`. An empty name stands for the mount's own user.
    #[must_use]
    pub fn takeover_priority(&self, dj: &str, now_ms: u64) -> Option<i32> {
        self.takeover.as_ref().filter(|given| given.dj == dj && now_ms < given.until_ms).map(|given| given.priority)
    }

    /// Parses a stored mount. Unknown fields are ignored, because a later version may have written them.
    ///
    /// # Errors
    /// The JSON is invalid or lacks a required field.
    pub fn from_json(json: &[u8]) -> Result<Self, InvalidValue> {
        serde_json::from_slice(json).map_err(|e| invalid!("is not a mount's JSON: {e}"))
    }

    /// Parses and checks a mount that is about to replace `stored` (empty for a new mount). An unknown field is most
    /// likely a typo, so it is accepted only if the stored mount has the same field with the same value.
    pub fn parse_for_write(json: &[u8], stored: &[u8]) -> Result<Self, InvalidValue> {
        let mount = Self::from_json(json)?;
        mount.check()?;
        let fields: values::Object = serde_json::from_slice(json).map_err(|e| e.to_string())?;
        let (mut known, stored) = (values::object(&mount), serde_json::from_slice::<values::Object>(stored).ok());
        known.extend(OMITTED_FIELDS.map(|field| (field.to_owned(), serde_json::Value::Null)));
        let is_kept = |name, value| stored.as_ref().is_some_and(|stored| stored.get(name) == Some(value));
        match fields.iter().find(|(name, value)| !known.contains_key(*name) && !is_kept(*name, *value)) {
            Some((unknown, _)) => {
                let known = known.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
                Err(invalid!("has the unknown setting {unknown:?}; valid settings are {known}"))
            }
            None => Ok(mount),
        }
    }

    /// The mounts among the fallbacks, in order.
    pub fn fallback_mounts(&self) -> impl Iterator<Item = &MountName> {
        self.fallback.iter().filter_map(|it| if let Fallback::Mount(name) = it { Some(name) } else { None })
    }

    /// The other mounts that this mount's settings refer to.
    pub fn named_mounts(&self) -> impl Iterator<Item = &MountName> {
        self.fallback_mounts().chain(&self.variants).chain(self.transcode.as_ref().map(|transcode| &transcode.source))
    }

    /// The DJ who logs in with this name. Its case does not matter, unless that leaves several accounts.
    #[must_use]
    pub fn dj_for_login(&self, name: &str) -> Option<(&String, &Dj)> {
        self.djs.get_key_value(name).or_else(|| {
            let lower = name.to_lowercase();
            let mut similar = self.djs.iter().filter(|(other, _)| other.to_lowercase() == lower);
            similar.next().filter(|_| similar.next().is_none() && self.username.to_lowercase() != lower)
        })
    }

    /// What happens when a source is silent. `None` if the mount's sources are not watched.
    #[must_use]
    pub fn silence_rule(&self) -> Option<SilenceRule> {
        let (has_playlists, is_set) = (!self.playlist.is_empty(), self.silence_after_ms.is_some());
        // A transcoder's silence is reported for its input.
        let after_ms = self.silence_after_ms.or(self.transcode.is_none().then_some(Self::SILENCE_AFTER_DEFAULT_MS));
        let rule =
            |after_ms| SilenceRule { after_ms, is_set, replaces: is_set || has_playlists, awaits_sound: has_playlists };
        after_ms.filter(|ms| *ms > 0).map(rule)
    }

    /// Checks the settings and the DJs. The API calls this before it proposes a change, also in a dry run.
    pub fn check_settings(&self) -> Result<(), InvalidValue> {
        check_duration("burst_ms", self.burst_ms, Self::BURST_MS)?;
        check_duration("hold_ms", self.hold_ms, Self::HOLD_MS)?;
        check_duration("fallback_after_ms", self.fallback_after_ms, Self::FALLBACK_AFTER_MS)?;
        check_duration(
            "silence_after_ms",
            self.silence_after_ms.filter(|ms| *ms > 0),
            Self::SILENCE_AFTER_MIN_MS..=*Self::SILENCE_AFTER_MS.end(),
        )?;
        check_duration("source_timeout_ms", self.source_timeout_ms, Self::SOURCE_TIMEOUT_MS)?;
        check_long_duration("record_s", self.record_s, Self::RECORD_S)?;
        check_long_duration("rewind_s", self.rewind_s, Self::REWIND_S)?;
        if self.sid == Some(0) {
            return Err("sid must be at least 1".into());
        }
        if self.max_listeners == Some(0) {
            return Err("max_listeners must be at least 1; clear it for no limit".into());
        }
        if self.shoutcast_port.is_some_and(|port| !Self::SHOUTCAST_PORTS.contains(&port)) {
            return Err("shoutcast_port must be 2 to 65535".into());
        }
        self.check_listener_rules()?;
        self.check_playout()?;
        self.shortcode.as_deref().map_or(Ok(()), check_shortcode)?;
        if self.shortcode.is_some() && self.transcode.is_some() {
            return Err("a transcoding mount has the shortcode of its source mount; set it there".into());
        }
        check_text("title", self.title.as_deref())?;
        check_text("description", self.description.as_deref())?;
        check_text("genre", self.genre.as_deref())?;
        check_text("url", self.url.as_deref())?;
        check_cover(self.cover.as_deref())?;
        self.check_appearance()?;
        if self.fallback.len() > Self::FALLBACKS_MAX {
            return Err(invalid!("a mount can have at most {} fallbacks", Self::FALLBACKS_MAX));
        }
        if self.variants.len() > Self::VARIANTS_MAX {
            return Err(invalid!("a mount can have at most {} variants", Self::VARIANTS_MAX));
        }
        if self.djs.len() > DJS_MAX {
            return Err(invalid!("a mount can have at most {DJS_MAX} DJs"));
        }
        if self.djs.contains_key(&self.username) {
            return Err(invalid!("{} is already a DJ: the mount's own user needs a different name", self.username));
        }
        self.djs.iter().try_for_each(|(name, dj)| {
            check_username(name)?;
            dj.check().map_err(|reason| invalid!("DJ {name}: {reason}"))
        })?;
        self.check_shows()?;
        self.relay.as_ref().map_or(Ok(()), Relay::check)?;
        self.transcode.as_ref().map_or(Ok(()), Transcode::check)?;
        if self.relay.is_some() && self.transcode.is_some() {
            return Err("a mount can be a relay or a transcoding mount, not both".into());
        }
        Ok(())
    }

    /// Checks the whole mount. Every write to the store passes through this check.
    pub fn check(&self) -> Result<(), InvalidValue> {
        check_username(&self.username)?;
        check_hash(&self.password_hash)?;
        self.check_settings()
    }
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_settings_are_rejected() {
        let good = r#"{"username":"source","password_hash":"$argon2id$v=19$m=1$x"}"#;
        let mount = Mount::from_json(good.as_bytes()).unwrap();
        assert_eq!(Mount::parse_for_write(&mount.to_json(), b"").unwrap(), mount);
        assert!(
            Mount::parse_for_write(br#"{"username":"source","password_hash":"$pbkdf2-sha256$i=1$x"}"#, b"").is_ok()
        );
        for bad in [
            r#"{"username":"source","password_hash":"secret"}"#,
            r#"{"username":"so:urce","password_hash":"$argon2id$x"}"#,
            r#"{"username":"","password_hash":"$argon2id$x"}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","burst_ms":30001}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","hold_ms":3600001}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","max_listeners":0}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","genre":"a\nb"}"#,
            r#"{"username":"source","password_hash":"$argon2id$x","colour":"red"}"#,
            "null",
            "",
            "[",
        ] {
            assert!(Mount::parse_for_write(bad.as_bytes(), b"").is_err(), "{bad}");
        }
    }
}
