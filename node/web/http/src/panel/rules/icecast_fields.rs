//! The fields of Icecast's statistics, which `/admin/stats` and `/status-json.xsl` share.

use std::collections::BTreeMap;

use autoradio_icy::{audio_info, paths::url_path, target::percent_decode};
use autoradio_placement::{ClusterView, mounts::stream_info::or_placeholder, nodes::eligibility::is_alive};
use jiff::Timestamp;
use serde_json::{Number, Value};

use super::{SERVER_ID, Station};

/// Field names and values, in Icecast's order.
pub(super) type Fields = BTreeMap<&'static str, Value>;

/// The entries of `ice-audio-info` that are copied into the mount's fields. Icecast copies all entries, so there a
/// source can overwrite fields such as `listeners`.
const AUDIO_INFO_FIELDS: [&str; 5] = ["ice-bitrate", "ice-channels", "ice-quality", "ice-samplerate", "quality"];

/// The server details shown in the statistics.
#[derive(Clone, Copy, Debug)]
pub struct Server<'a> {
    scheme: &'a str,
    host: &'a str,
    /// When the longest-running node started, in milliseconds since 1970.
    start_ms: u64,
}

impl<'a> Server<'a> {
    /// Collects the server details for a request to `host`. `scheme` is `http` or `https`.
    #[must_use]
    pub fn of(view: &ClusterView, scheme: &'a str, host: &'a str) -> Self {
        let running = view.loads.iter().filter(|(id, _)| is_alive(view, **id));
        let start_ms = running.filter_map(|(_, report)| report.load.started_ms).min().unwrap_or(0);
        Self { scheme, host, start_ms }
    }

    /// The public fields of the server.
    pub(super) fn fields(&self) -> Fields {
        let mut fields = Fields::from([
            ("admin", "".into()),
            ("host", self.host.into()),
            ("location", "".into()),
            ("server_id", SERVER_ID.into()),
        ]);
        fields.extend(time(["server_start", "server_start_iso8601"], self.start_ms));
        fields
    }
}

/// Formats a time as two fields, one in each of Icecast's date formats.
fn time([plain, iso8601]: [&'static str; 2], at_ms: u64) -> [(&'static str, Value); 2] {
    let at = i64::try_from(at_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or_default();
    [(plain, "%a, %d %b %Y %H:%M:%S %z"), (iso8601, "%Y-%m-%dT%H:%M:%S%z")]
        .map(|(name, format)| (name, at.strftime(format).to_string().into()))
}

/// Converts untrusted text to a field value, and removes its control characters.
fn text(value: &str) -> Value {
    value.replace(char::is_control, "").into()
}

/// The fields of a mount that anyone may see.
pub(super) fn public_source_fields(server: &Server<'_>, station: &Station<'_>) -> Fields {
    let info = |key| text(or_placeholder(key, station.info(key)));
    let mut fields = Fields::from([
        ("genre", info("genre")),
        ("listener_peak", station.peak.into()),
        ("listeners", station.status.listeners.into()),
        ("listenurl", format!("{}://{}{}", server.scheme, server.host, url_path(station.name)).into()),
        ("server_description", info("description")),
        ("server_name", info("name")),
        ("server_type", text(station.content_type())),
        ("server_url", info("url")),
        ("title", text(station.title())),
    ]);
    fields.extend(format_fields(station));
    fields.extend(playing_fields(station));
    fields.extend(station.authenticator.map(|kind| ("authenticator", kind.into())));
    if station.mount.relay.as_ref().is_some_and(|relay| relay.on_demand) {
        fields.insert("on_demand", 1.into());
    }
    if let Some(since_ms) = station.origin.and_then(|origin| origin.since_ms) {
        fields.extend(time(["stream_start", "stream_start_iso8601"], since_ms));
    }
    fields
}

/// The fields of a mount that are shown only after a login.
pub(super) fn private_source_fields(station: &Station<'_>) -> Fields {
    let mut fields = Fields::from([
        ("max_listeners", station.mount.max_listeners.map_or("unlimited".into(), Value::from)),
        ("public", u8::from(station.status.public).into()),
    ]);
    if let Some(origin) = station.origin {
        fields.extend([("source_ip", text(&origin.source)), ("user_agent", text(&origin.user_agent))]);
    }
    fields
}

fn format_fields(station: &Station<'_>) -> Fields {
    let (codec, kbit_per_s) = (&station.status.codec, station.bitrate_kbit_per_s());
    let mut fields = Fields::from([("audio_info", text(station.info("audio-info"))), ("bitrate", kbit_per_s.into())]);
    let subtype = codec.icecast_subtype();
    if let Some((rate_hz, channels)) = codec.rate_and_channels() {
        fields.extend([("samplerate", rate_hz.into()), ("channels", channels.into())]);
        if subtype.contains("Vorbis") {
            fields.extend([
                ("audio_bitrate", kbit_per_s.saturating_mul(1_000).into()),
                ("audio_channels", channels.into()),
                ("audio_samplerate", rate_hz.into()),
                ("ice-bitrate", kbit_per_s.into()),
            ]);
        }
    }
    if let Some((width, height)) = codec.picture_size() {
        fields.insert("frame_size", format!("{width} x {height}").into());
    }
    if !subtype.is_empty() {
        fields.insert("subtype", subtype.into());
    }
    fields.extend(audio_info::entries(&station.info).filter_map(|(name, value)| {
        let name = AUDIO_INFO_FIELDS.into_iter().find(|known| *known == name)?;
        let value = String::from_utf8(percent_decode(value.as_bytes())?).ok()?;
        Some((name, value.parse::<Number>().map_or_else(|_| text(&value), Value::Number)))
    }));
    fields
}

/// Our extensions to Icecast's fields: what the mount is playing, since when, and why.
pub(super) fn playing_fields(station: &Station<'_>) -> Fields {
    let playing = &station.status.playing;
    let mut fields =
        Fields::from([("playing", playing.kind.to_string().into()), ("playing_reason", text(&playing.reason))]);
    fields.extend(playing.name.as_deref().map(|name| ("playing_name", text(name))));
    fields.extend(playing.since_ms.map(|since_ms| ("playing_since_ms", since_ms.into())));
    fields
}
