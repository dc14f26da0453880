//! Icecast's pages below `/admin`, with the element names of Icecast 2.4.

use autoradio_icy::{paths::url_path, xml::Xml};

use super::{Listener, SERVER_ID, Station};

/// The server details shown in `/admin/stats`.
#[derive(Clone, Copy, Debug)]
pub struct Server<'a> {
    /// `http` or `https`.
    pub scheme: &'a str,
    /// The host name that the panel requested.
    pub host: &'a str,
    /// When the node started, in milliseconds since 1970.
    pub start_ms: u64,
    /// Formats a time in milliseconds since 1970 with a `strftime` pattern.
    pub strftime: fn(u64, &str) -> String,
}

impl Server<'_> {
    fn time(&self, xml: &mut Xml, name: &str, at_ms: u64) {
        xml.text(name, (self.strftime)(at_ms, "%a, %d %b %Y %H:%M:%S %z"));
        xml.text(&format!("{name}_iso8601"), (self.strftime)(at_ms, "%Y-%m-%dT%H:%M:%S%z"));
    }
}

fn on_air<'a>(stations: &'a [Station<'a>]) -> impl Iterator<Item = &'a Station<'a>> {
    stations.iter().filter(|station| station.origin.is_some())
}

fn source(xml: &mut Xml, station: &Station<'_>, fill: impl FnOnce(&mut Xml)) {
    xml.element("source", Some(("mount", station.name.as_str())), fill);
}

/// Renders `/admin/stats`.
#[must_use]
pub fn stats(server: &Server<'_>, stations: &[Station<'_>]) -> String {
    let listeners: u64 = stations.iter().map(|station| station.status.listeners).sum();
    let sources = on_air(stations).count() as u64;
    Xml::document("icestats", |xml| {
        xml.text("admin", "");
        xml.text("clients", listeners + sources);
        xml.text("host", server.host);
        xml.text("listeners", listeners);
        xml.text("location", "");
        xml.text("server_id", SERVER_ID);
        server.time(xml, "server_start", server.start_ms);
        xml.text("sources", sources);
        on_air(stations).for_each(|station| source(xml, station, |xml| source_stats(xml, server, station)));
    })
}

fn source_stats(xml: &mut Xml, server: &Server<'_>, station: &Station<'_>) {
    let mount = station.mount;
    xml.text("audio_info", station.stream_info("audio-info", &None));
    xml.text("bitrate", station.bitrate_kbit_per_s());
    if let Some((samplerate, channels)) = station.sample_rate_and_channels() {
        xml.text("channels", channels);
        xml.text("samplerate", samplerate);
    }
    xml.text("genre", station.stream_info("genre", &mount.genre));
    xml.text("listener_peak", station.peak);
    xml.text("listeners", station.status.listeners);
    xml.text("listenurl", format!("{}://{}{}", server.scheme, server.host, url_path(station.name)));
    xml.text("max_listeners", mount.max_listeners.map_or("unlimited".into(), |most| most.to_string()));
    xml.text("public", u8::from(mount.public));
    xml.text("server_description", station.stream_info("description", &mount.description));
    xml.text("server_name", station.stream_info("name", &mount.title));
    xml.text("server_type", station.content_type());
    xml.text("server_url", station.stream_info("url", &mount.url));
    xml.text("title", station.title());
    playing(xml, station);
    let Some(origin) = station.origin else { return };
    xml.text("source_ip", &origin.source);
    xml.text("user_agent", &origin.user_agent);
    if let Some(since_ms) = origin.since_ms {
        server.time(xml, "stream_start", since_ms);
    }
}

/// Writes our extensions to Icecast's elements: what the mount is playing, since when, and why.
fn playing(xml: &mut Xml, station: &Station<'_>) {
    let playing = &station.status.playing;
    xml.text("playing", playing.kind);
    if let Some(name) = &playing.name {
        xml.text("playing_name", name);
    }
    xml.text("playing_reason", &playing.reason);
    if let Some(since_ms) = playing.since_ms {
        xml.text("playing_since_ms", since_ms);
    }
}

/// Renders `/admin/listmounts`.
#[must_use]
pub fn mounts(stations: &[Station<'_>]) -> String {
    Xml::document("icestats", |xml| {
        for station in on_air(stations) {
            source(xml, station, |xml| {
                xml.text("fallback", station.mount.fallback.first().map(ToString::to_string).unwrap_or_default());
                xml.text("listeners", station.status.listeners);
                xml.text("Connected", station.connected_s);
                xml.text("content-type", station.content_type());
                playing(xml, station);
            });
        }
    })
}

/// Renders `/admin/listclients`.
#[must_use]
pub fn clients(station: &Station<'_>, listeners: &[Listener]) -> String {
    Xml::document("icestats", |xml| {
        source(xml, station, |xml| {
            // Write both spellings. Icecast 2.4 uses `Listeners`, but panels written for icecast-kh look for
            // `listeners`.
            xml.text("Listeners", listeners.len());
            xml.text("listeners", listeners.len());
            for listener in listeners {
                xml.element("listener", Some(("id", &listener.id.to_string())), |xml| {
                    xml.text("IP", &listener.ip);
                    xml.text("UserAgent", &listener.user_agent);
                    xml.text("Connected", listener.connected_s);
                    xml.text("ID", listener.id);
                });
            }
        });
    })
}
