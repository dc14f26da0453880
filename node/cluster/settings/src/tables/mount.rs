//! The table of mount settings, in the order in which they are displayed.
//!
//! A new setting needs a field in `MountSettings` (`admin.proto`), a field of the same name in `Mount`, and an entry
//! here. The code does not compile while one of the three is missing.

use autoradio_machine::{FileName, Latency, Mount, MountName, Relay, Transcode, library::PlayoutFormat};
use autoradio_proto::admin::{MountSettings, RelaySettings, TranscodeSettings};
use autoradio_text::{InvalidValue, duration::HOUR, invalid, redact};

use crate::{
    Kind::{
        Choice, Count, Duration, Flag, Group, Integer, List, LongDuration, Number, OptionalBool, Section, Switch, Text,
    },
    Resource, Setting,
    resource::{check, settings_table},
    stored::{Stored, Style, parse_choice},
    value::reason,
};

const TEXT_LIMITS: &str = "1024 bytes, no control characters";
const AUTH_URL_LIMITS: &str = "an http or https URL of at most 1024 bytes; only an owner may set it";
const HEADER_LIMITS: &str = "256 bytes";

settings_table! {
    Mount as MountSettings, Verbatim;
    fields {
        burst_ms: Setting::new(
            "burst",
            "Burst",
            Duration(Mount::BURST_MS),
            "How much buffered audio a new listener receives on connecting",
        )
        .default("set by latency; normally 5s, or 8s for Ogg and WebM")
            .shown_when_unset("default"),
        latency: Setting::new(
            "latency",
            "Latency",
            Choice(&["low", "normal", "safe"]),
            "How far listeners are behind the source: about 3 s with low, 5 to 10 s with normal, and 15 to 20 s with safe. \
             A longer delay hides longer interruptions. A change to or from low restarts the HLS stream",
        )
        .default("normal"),
        hold_ms: Setting::new(
            "hold",
            "Hold",
            Duration(Mount::HOLD_MS),
            "How long listeners stay connected while the mount has no source",
        )
        .default("the station's hold time")
            .shown_when_unset("default"),
        max_listeners: Setting::new(
            "max-listeners",
            "Maximum listeners",
            Count(1..=u32::MAX),
            "Maximum number of listeners on all servers together",
        )
        .default("no limit")
            .shown_when_unset("no limit")
        .restriction(),
        public: Setting::new(
            "public",
            "List in the directory",
            Switch,
            "List the mount in the radio directory that the station's settings name",
        ).shown_when_unset("no"),
        title: Setting::new(
            "title",
            "Name",
            Text("TEXT"),
            "Name that listeners see. Overrides the encoder's",
        ).limits(TEXT_LIMITS),
        description: Setting::new(
            "description",
            "Description",
            Text("TEXT"),
            "Description that listeners see. Overrides the encoder's",
        ).limits(TEXT_LIMITS),
        genre: Setting::new(
            "genre",
            "Genre",
            Text("TEXT"),
            "Genre that listeners see. Overrides the encoder's",
        ).limits(TEXT_LIMITS),
        url: Setting::new(
            "url",
            "Website",
            Text("URL"),
            "Website that listeners see. Overrides the URL that the encoder sends",
        ).limits(TEXT_LIMITS),
        charset: Setting::new(
            "charset",
            "Charset",
            Text("NAME"),
            "Charset, such as windows-1251, to assume for titles that are not UTF-8 and declare no charset",
        )
        .default("guessed")
        .limits("a charset that browsers support"),
        source_timeout_ms: Setting::new(
            "source-timeout",
            "Source timeout",
            Duration(Mount::SOURCE_TIMEOUT_MS),
            "How long a connected source may send nothing before it is disconnected",
        )
        .default("2m"),
        chain: Setting::new(
            "chain",
            "Chained Ogg",
            OptionalBool,
            "Whether to send Ogg as a chained stream with titles (true) or as one continuous stream (false)",
        )
        .default("chained, but continuous for browsers"),
        sid: Setting::new(
            "sid",
            "SHOUTcast stream id",
            Number(1..=u32::MAX),
            "Stream id in SHOUTcast URLs. The mount with id 1 also plays at the path \"/;\"",
        )
        .limits("unique among the mounts"),
        playlist: Setting::new(
            "playlist",
            "Playlist",
            List("NAME[:WEIGHT]", Mount::PLAYLISTS_MAX),
            "Playlists to play while the mount has no other source. A playlist with the weight 3 plays three times as \
             many tracks as one without a weight. Needs ffmpeg",
        ),
        playout_bitrate_kbit_per_s: Setting::new(
            "playout-bitrate",
            "Bit rate of the playlists",
            Number(Mount::PLAYOUT_KBIT_PER_S),
            "Bit rate in kbit/s at which the playlists play",
        )
        .default("128"),
        playout_format: Setting::new(
            "playout-format",
            "Format of the playlists",
            Text("FORMAT"),
            "Format in which the playlists play, such as mp3 or aac,48000,mono",
        )
        .default("the format in which they first played")
            .limits("mp3, aac or opus, and optionally a sample rate and mono or stereo"),
        public_queue: Setting::new(
            "public-queue",
            "Publish the next track",
            Switch,
            "Show the next track of the playlists in the now-playing API",
        ),
        shortcode: Setting::new(
            "shortcode",
            "AzuraCast shortcode",
            Text("CODE"),
            "Name of the station in the now-playing API, for apps and widgets that were set up for AzuraCast",
        )
        .default("derived from the mount's path")
            .limits("100 ASCII letters, digits, _, - and .; unique among the mounts"),
        fallback: Setting::new(
            "fallback",
            "Fallback",
            List("MOUNT|file:NAME|silence", Mount::FALLBACKS_MAX),
            "What to play while the mount has no source, in order of preference. Each entry is a mount of the same \
             format, a file uploaded with put-file, or silence",
        ),
        fallback_after_ms: Setting::new(
            "fallback-after",
            "Fallback after",
            Duration(Mount::FALLBACK_AFTER_MS),
            "How long the mount must be without a source before the fallback starts",
        )
        .default("2s, or 3s for playlists"),
        silence_after_ms: Setting::new(
            "silence-after",
            "Silence after",
            Duration(Mount::SILENCE_AFTER_MS),
            "Report a source whose audio is silent or frozen for this long, and play the fallback until the source \
             recovers. Write off to allow silence",
        )
        .default("30s, and only playlists take over"),
        hls_aac: Setting::new(
            "hls-aac",
            "AAC for HLS",
            Switch,
            "Transcode the HLS stream to AAC, which all browsers can play. Needs ffmpeg or liquidsoap, and creates the mount PATH.aac",
        ),
        variants: Setting::new(
            "variants",
            "HLS variants",
            List("MOUNT", Mount::VARIANTS_MAX),
            "Mounts that carry the same audio at other bit rates, listed in PATH.hls/variants.m3u8",
        ),
        hidden: Setting::new(
            "hidden",
            "Keep it off the public page",
            Switch,
            "Keep the mount off all public pages and status documents. Its URLs still play",
        )
        .restriction(),
        intro: Setting::new(
            "intro",
            "Intro",
            Text("file:NAME"),
            "Audio file that each new listener hears first, for at most 60 s. Upload it with put-file",
        ),
        shoutcast: Setting::new(
            "shoutcast",
            "Accept SHOUTcast sources",
            Switch,
            "Accept SHOUTcast v1 sources",
        ).limits("only an owner may set it"),
        shoutcast_port: Setting::new(
            "shoutcast-port",
            "SHOUTcast port",
            Number(Mount::SHOUTCAST_PORTS),
            "Port for SHOUTcast v1 sources. In the encoder, enter this port number minus 1",
        )
        .default("8001"),
        private: Setting::new("private", "Members only", Switch, "Require a signed link to listen").restriction(),
        require_account: Setting::new(
            "require-account",
            "Require account",
            Switch,
            "Require a listener account to listen. Adding an account turns this on",
        )
        .restriction(),
        auth_url: Setting::new(
            "auth-url",
            "Auth URL",
            Text("URL"),
            "URL that admits or rejects each new listener, like Icecast's listener_add",
        )
        .limits(AUTH_URL_LIMITS)
        .restriction(),
        auth_remove_url: Setting::new(
            "auth-remove-url",
            "Auth URL for leaving",
            Text("URL"),
            "URL that is notified when a listener leaves, like Icecast's listener_remove",
        )
        .limits(AUTH_URL_LIMITS)
        .restriction(),
        auth_header: Setting::new(
            "auth-header",
            "Auth header",
            Text("HEADER"),
            "Header that the auth URL must return to admit a listener",
        )
        .default("icecast-auth-user: 1")
            .limits(HEADER_LIMITS)
        .restriction(),
        auth_timelimit_header: Setting::new(
            "auth-timelimit-header",
            "Auth time limit header",
            Text("HEADER"),
            "Name of the header in the auth URL's response that limits the listening time, in seconds",
        )
        .default("icecast-auth-timelimit")
        .limits(HEADER_LIMITS)
        .restriction(),
        auth_forward_headers: Setting::new(
            "auth-forward-headers",
            "Auth forward headers",
            List("HEADER", Mount::AUTH_FORWARD_HEADERS_MAX),
            "Which of the listener's request headers are forwarded to the auth URL",
        )
        .restriction(),
        auth_header_prefix: Setting::new(
            "auth-header-prefix",
            "Auth header prefix",
            Text("TEXT"),
            "Prefix of the form fields that carry the forwarded headers",
        )
        .limits(HEADER_LIMITS)
        .restriction(),
        allow_countries: Setting::new(
            "allow-countries",
            "Allow countries",
            List("CODE", Mount::COUNTRIES_MAX),
            "Admit only listeners from these countries, such as DE,AT. Needs a country database",
        )
        .restriction(),
        deny_countries: Setting::new(
            "deny-countries",
            "Deny countries",
            List("CODE", Mount::COUNTRIES_MAX),
            "Reject listeners from these countries. Needs a country database",
        )
        .restriction(),
        max_listen_time_ms: Setting::new(
            "max-listen-time",
            "Maximum listening time",
            Duration(Mount::MAX_LISTEN_TIME_MS),
            "How long a listener may stay connected",
        )
        .usual_unit(HOUR)
        .default("no limit")
        .restriction(),
        record_s: Setting::new(
            "record",
            "Keep recordings for",
            LongDuration(Mount::RECORD_S),
            "Record the mount, and keep the recordings for this long",
        )
        .restriction(),
        rewind_s: Setting::new(
            "rewind",
            "Rewind",
            LongDuration(Mount::REWIND_S),
            "How far HLS listeners can go back in time",
        )
        .usual_unit(HOUR),
        cover: Setting::new(
            "cover",
            "Cover",
            Text("URL|file:NAME"),
            "Picture for the public page and for tracks without a cover. Upload a file with put-file",
        )
        .limits("an http or https URL of at most 1024 bytes, or a PNG, JPEG or WebP file"),
        station_logo: Setting::new(
            "station-logo",
            "Logo",
            Text("URL|file:NAME"),
            "Logo on the mount's own public page. Players and podcasts show it where there is no cover",
        )
        .default("the station's logo")
        .limits("an http or https URL of at most 1024 bytes, or a PNG, JPEG or WebP file"),
        station_color: Setting::new("station-color", "Colour", Text("COLOR"), "Colour of the mount's public page and player")
            .default("the station's colour")
            .limits("3 or 6 hexadecimal digits, such as 4f3fd0"),
        convert_sources: Setting::new(
            "convert-sources",
            "Convert sources",
            Switch,
            "Convert a source in another format to the mount's format, so that no listener is disconnected. Needs ffmpeg",
        )
        .default("turned on when the mount gets playlists"),
        level_djs: Setting::new(
            "level-djs",
            "Level DJs",
            Switch,
            "Bring live DJs to the loudness of the playlists, without raising the noise in pauses. Needs ffmpeg",
        ),
        relay: Setting::new("relay", "Relay URLs", Group(RELAY), "Pull the stream from another server"),
        transcode: Setting::new(
            "transcode",
            "Transcode",
            Section(TRANSCODE),
            "Produce the audio by transcoding another mount",
        ),
    }
    other { username, password_hash, takeover, djs, shows, kicked_epoch, logins_from, dismissed_ms }
}

impl Resource for Mount {
    type Settings = MountSettings;

    fn read(&self) -> MountSettings {
        // Unlike other switches, `public` is present in responses even when it is false.
        let public = Some(self.public);
        let [auth_url, auth_remove_url] =
            [&self.auth_url, &self.auth_remove_url].map(|url| url.as_deref().map(redact::url));
        MountSettings { public, auth_url, auth_remove_url, ..read_fields(self, Combined {}) }
    }

    /// A mount that gets its first playlist converts its sources, unless `settings` turns that off.
    fn update(&mut self, settings: &MountSettings) -> Result<(), InvalidValue> {
        self.convert_sources |= self.playlist.is_empty() && !settings.playlist.is_empty();
        update_fields(self, settings)?;
        for code in self.allow_countries.iter_mut().chain(&mut self.deny_countries) {
            *code = code.trim().to_ascii_uppercase();
        }
        Ok(())
    }

    fn reset(&mut self, field: &str) {
        reset_field(self, field);
    }
}

/// Stores the settings that are present in `settings`, and leaves the others unchanged.
///
/// # Errors
/// A value is invalid. The mount is then unchanged.
pub fn apply(mount: &mut Mount, settings: &MountSettings) -> Result<(), InvalidValue> {
    let mut changed = mount.clone();
    changed.update(settings)?;
    changed.check_settings()?;
    check(settings)?;
    *mount = changed;
    Ok(())
}

impl Stored<Option<String>> for Option<FileName> {
    fn to_wire(&self, _: Style) -> Option<String> {
        self.as_ref().map(FileName::to_reference)
    }

    fn update(&mut self, wire: &Option<String>, _: Style) -> Result<(), InvalidValue> {
        if let Some(reference) = wire {
            *self = Some(FileName::from_reference(reference).map_err(reason)?);
        }
        Ok(())
    }
}

impl Stored<Option<String>> for Option<PlayoutFormat> {
    fn to_wire(&self, _: Style) -> Option<String> {
        self.map(|format| format.to_string())
    }

    fn update(&mut self, wire: &Option<String>, _: Style) -> Result<(), InvalidValue> {
        if let Some(text) = wire {
            *self = Some(text.parse().map_err(reason)?);
        }
        Ok(())
    }
}

impl Stored<Option<String>> for Option<Latency> {
    fn to_wire(&self, _: Style) -> Option<String> {
        self.map(|latency| latency.name().to_owned())
    }

    fn update(&mut self, wire: &Option<String>, _: Style) -> Result<(), InvalidValue> {
        if let Some(name) = wire {
            let unknown = |_| invalid!("latency must be low, normal or safe, not {name:?}");
            *self = Some(parse_choice(name).map_err(unknown)?);
        }
        Ok(())
    }
}

const RELAY: &[Setting] = &[
    Setting::new(
        "relay",
        "Relay URLs",
        List("URL", Relay::URLS_MAX),
        "Pull the stream from these URLs, in order of preference, instead of waiting for an encoder",
    )
    .field("urls")
    .limits("http or https URLs of up to 1024 bytes each"),
    Setting::new("relay-on-demand", "Relay on demand", Flag, "Pull the stream only while the mount has listeners")
        .field("on_demand")
        .template("on demand"),
    Setting::new(
        "allow-private",
        "Allow private addresses",
        Flag,
        "Allow the relay to connect to private addresses and to the station's own servers",
    )
    .field("allow_private")
    .template("private addresses allowed"),
];

impl Stored<Option<RelaySettings>> for Option<Relay> {
    fn to_wire(&self, _: Style) -> Option<RelaySettings> {
        let Relay { urls, on_demand, allow_private } = self.as_ref()?;
        let urls = urls.iter().map(|url| redact::url(url)).collect();
        Some(RelaySettings { urls, on_demand: *on_demand, allow_private: *allow_private })
    }

    fn update(&mut self, wire: &Option<RelaySettings>, _: Style) -> Result<(), InvalidValue> {
        if let Some(RelaySettings { urls, on_demand, allow_private }) = wire.clone() {
            *self = Some(Relay { urls, on_demand, allow_private });
        }
        Ok(())
    }
}

impl crate::Settings for TranscodeSettings {
    const TABLE: &'static [Setting] = TRANSCODE;
}

const TRANSCODE: &[Setting] = &[
    Setting::new("source", "Mount to transcode", Text("MOUNT"), "Mount to transcode").required().template("from {}"),
    Setting::new("codec", "Codec", Choice(&["mp3", "vorbis", "opus", "flac", "aac"]), "Codec to encode to")
        .required()
        .template("to {}"),
    Setting::new("bitrate", "Bit rate", Number(Transcode::KBIT_PER_S), "Bit rate in kbit/s")
        .field("bitrate_kbit_per_s")
        .default("the encoder's default")
        .limits("MP3: up to 320; Vorbis: 45 to 500 (mono: 32 to 240) at sample rates of 44100 Hz or more; not for FLAC")
        .template("{} kbit/s"),
    Setting::new("samplerate", "Sample rate", Number(8_000..=96_000), "Sample rate in Hz")
        .field("samplerate_hz")
        .default("44100, or 48000 for Opus")
        .limits("a standard rate of the codec")
        .template("{} Hz"),
    Setting::new("channels", "Channels", Number(1..=2), "Number of channels, 1 or 2").default("2").template("{} channels"),
    Setting::new(
        "quality",
        "Quality",
        Integer(-1..=10),
        "Encoding quality, used instead of a bit rate: mp3 0 (best) to 9, vorbis -1 to 10 (best), flac 0 to 8 (smallest)",
    )
    .limits("not for Opus and AAC")
    .template("quality {}"),
    Setting::new("stereo-mode", "Stereo mode", Choice(&["stereo", "joint_stereo"]), "How MP3 encodes two channels")
        .field("stereo_mode")
        .limits("only for MP3"),
];

impl Stored<Option<TranscodeSettings>> for Option<Transcode> {
    fn to_wire(&self, _: Style) -> Option<TranscodeSettings> {
        let stored = self.as_ref()?;
        Some(TranscodeSettings {
            source: stored.source.to_string(),
            codec: stored.codec.name().to_owned(),
            bitrate_kbit_per_s: stored.bitrate_kbit_per_s,
            samplerate_hz: stored.samplerate_hz,
            channels: stored.channels.map(Into::into),
            quality: stored.quality.map(Into::into),
            stereo_mode: stored.stereo_mode.map(|mode| mode.name().to_owned()),
        })
    }

    fn update(&mut self, wire: &Option<TranscodeSettings>, _: Style) -> Result<(), InvalidValue> {
        let Some(wire) = wire else { return Ok(()) };
        *self = Some(Transcode {
            source: MountName::parse(&wire.source).map_err(reason)?,
            codec: parse_choice(&wire.codec)?,
            bitrate_kbit_per_s: wire.bitrate_kbit_per_s,
            samplerate_hz: wire.samplerate_hz,
            channels: wire.channels.map(u8::try_from).transpose().map_err(|_| invalid!("channels must be 1 or 2"))?,
            quality: wire.quality.map(i8::try_from).transpose().map_err(|_| {
                invalid!(
                    "the quality is out of range: expected 0 to 9 for mp3, -1 to 10 for vorbis, or 0 to 8 for flac"
                )
            })?,
            stereo_mode: wire.stereo_mode.as_deref().map(parse_choice).transpose()?,
        });
        Ok(())
    }
}
