//! SHOUTcast's pages: `/7.html`, `/stats`, and `admin.cgi` with `mode=viewxml` or `viewjson`.

use std::collections::BTreeSet;

use autoradio_icy::xml::Xml;
use serde_json::{Map, Value};

use super::{Listener, SERVER_ID, Station};

/// Field names and values. The names are those of the JSON form. The XML form uses them in upper case.
type Fields = Vec<(&'static str, Value)>;

/// The statistics fields of a mount. `uniquelisteners` counts distinct addresses only if `listeners` is given, because
/// the listener list is not collected for every request.
fn fields(station: &Station<'_>, listeners: Option<&[Listener]>) -> Fields {
    let (current, playing) = (station.status.listeners, &station.status.playing);
    let duplicates = listeners.map_or(0, |all| all.len() - all.iter().map(|it| &it.ip).collect::<BTreeSet<_>>().len());
    vec![
        ("currentlisteners", current.into()),
        ("peaklisteners", station.peak.into()),
        ("maxlisteners", station.capacity.into()),
        ("uniquelisteners", current.saturating_sub(duplicates as u64).into()),
        ("servergenre", station.info("genre").into()),
        ("serverurl", station.info("url").into()),
        ("servertitle", station.info("name").into()),
        ("songtitle", station.title().into()),
        ("streamstatus", u8::from(station.origin.is_some()).into()),
        ("streampath", station.name.as_str().into()),
        ("streamuptime", station.connected_s.into()),
        ("bitrate", station.bitrate_kbit_per_s().into()),
        ("samplerate", station.status.codec.rate_and_channels().map_or(0, |(rate, _)| rate).into()),
        ("content", station.content_type().into()),
        ("version", SERVER_ID.into()),
        // The remaining fields are autoradio's extensions. SHOUTcast does not have them.
        ("playing", playing.kind.to_string().into()),
        ("playingname", playing.name.as_deref().unwrap_or_default().into()),
        ("playingreason", playing.reason.as_str().into()),
        ("playingsincems", playing.since_ms.unwrap_or(0).into()),
    ]
}

fn listener_fields(listener: &Listener) -> Fields {
    vec![
        ("hostname", listener.ip.as_str().into()),
        ("useragent", listener.user_agent.as_str().into()),
        ("connecttime", listener.connected_s.into()),
        // Write an empty `xff` (X-Forwarded-For) field, because AzuraCast requires it. `hostname` already has the
        // forwarded address.
        ("xff", "".into()),
        ("uid", listener.id.to_string().into()),
    ]
}

fn write(xml: &mut Xml, fields: Fields) {
    for (name, value) in fields {
        xml.text(&name.to_ascii_uppercase(), value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    }
}

fn object(fields: Fields) -> Value {
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect::<Map<_, _>>().into()
}

/// Renders `/stats`, or `mode=viewxml` if `listeners` is given.
#[must_use]
pub fn xml(station: &Station<'_>, listeners: Option<&[Listener]>) -> String {
    Xml::document("SHOUTCASTSERVER", |xml| {
        write(xml, fields(station, listeners));
        let Some(listeners) = listeners else { return };
        xml.element("LISTENERS", None, |xml| {
            listeners.iter().for_each(|it| xml.element("LISTENER", None, |xml| write(xml, listener_fields(it))));
        });
    })
}

/// Renders `/stats?json=1`, or `mode=viewjson` if `listeners` is given.
#[must_use]
pub fn json(station: &Station<'_>, listeners: Option<&[Listener]>) -> Value {
    let mut fields = fields(station, listeners);
    fields.extend(listeners.map(|all| ("listeners", all.iter().map(listener_fields).map(object).collect())));
    object(fields)
}

/// Renders `/7.html`: current listeners, on-air flag, peak, maximum, unique listeners, bit rate and title.
#[must_use]
pub fn seven_html(station: &Station<'_>) -> String {
    let (current, status) = (station.status.listeners, u8::from(station.origin.is_some()));
    let (Station { peak, capacity, .. }, bitrate) = (station, station.bitrate_kbit_per_s());
    // `&` stays unescaped, because clients of this page would display `&amp;` literally.
    let title = station.title().replace('<', "&lt;");
    format!("<html><body>{current},{status},{peak},{capacity},{current},{bitrate},{title}</body></html>")
}
