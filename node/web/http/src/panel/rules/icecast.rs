//! Icecast's pages below `/admin`, with the element names of Icecast 2.4. Each page is XML, and its `.xsl` URL serves
//! it as HTML.

use autoradio_icy::{
    paths::url_path,
    target::percent_encode,
    xml::{Format, Xml, escaped, html_page},
};
use autoradio_machine::MountName;

pub use super::icecast_fields::Server;
use super::{
    Listener, Station,
    icecast_fields::{Fields, playing_fields, private_source_fields, public_source_fields},
};

fn on_air<'a>(stations: &'a [Station<'a>]) -> impl Iterator<Item = &'a Station<'a>> {
    stations.iter().filter(|station| station.origin.is_some())
}

fn source(xml: &mut Xml, station: &Station<'_>, fill: impl FnOnce(&mut Xml)) {
    xml.element("source", Some(("mount", station.name.as_str())), fill);
}

fn write(xml: &mut Xml, fields: Fields) {
    for (name, value) in fields {
        xml.text(name, value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    }
}

/// Renders `/server_version.xsl`.
#[must_use]
pub fn server_version(server: &Server<'_>) -> String {
    Format::Html.document("icestats", |xml| write(xml, server.fields()))
}

/// Renders `/admin/stats`.
#[must_use]
pub fn stats(format: Format, server: &Server<'_>, stations: &[Station<'_>]) -> String {
    let listeners: u64 = stations.iter().map(|station| station.status.listeners).sum();
    let sources = on_air(stations).count() as u64;
    let mut totals = server.fields();
    totals.extend([
        ("clients", (listeners + sources).into()),
        ("listeners", listeners.into()),
        ("sources", sources.into()),
    ]);
    format.document("icestats", |xml| {
        write(xml, totals);
        for station in on_air(stations) {
            let mut fields = public_source_fields(server, station);
            fields.extend(private_source_fields(station));
            source(xml, station, |xml| write(xml, fields));
        }
    })
}

/// Renders `/admin/listmounts`. `current` is the mount of a `moveclients` request that names no destination.
#[must_use]
pub fn mounts(format: Format, stations: &[Station<'_>], current: Option<&MountName>) -> String {
    format.document("icestats", |xml| {
        if let Some(current) = current {
            xml.text("current_source", current);
        }
        for station in on_air(stations) {
            source(xml, station, |xml| {
                xml.text("fallback", station.mount.fallback.first().map(ToString::to_string).unwrap_or_default());
                xml.text("listeners", station.status.listeners);
                if let Some(kind) = station.authenticator {
                    xml.text("authenticator", kind);
                }
                xml.text("Connected", station.connected_s);
                xml.text("content-type", station.content_type());
                write(xml, playing_fields(station));
            });
        }
    })
}

/// Renders `/admin/streamlist.txt`, from which another Icecast learns which mounts to relay.
#[must_use]
pub fn stream_list(stations: &[Station<'_>]) -> String {
    on_air(stations).flat_map(|station| [station.name.as_str(), "\r\n"]).collect()
}

/// Renders `/admin/listclients`.
#[must_use]
pub fn clients(format: Format, station: &Station<'_>, listeners: &[Listener]) -> String {
    format.document("icestats", |xml| {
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

/// Renders `/admin/manageauth`: the names of a mount's listener accounts, and the result of a change.
#[must_use]
pub fn accounts<'a>(
    format: Format,
    mount: &MountName,
    names: impl Iterator<Item = &'a str>,
    message: Option<&str>,
) -> String {
    format.document("icestats", |xml| {
        xml.element("source", Some(("mount", mount.as_str())), |xml| {
            names.for_each(|name| xml.element("User", None, |xml| xml.text("username", name)));
        });
        if let Some(message) = message {
            xml.element("iceresponse", None, |xml| xml.text("message", message));
        }
    })
}

/// Renders `/admin/updatemetadata`. Its HTML is a form that sets the title.
#[must_use]
pub fn title_form(format: Format, station: &Station<'_>) -> String {
    if format == Format::Xml {
        return format.document("icestats", |xml| source(xml, station, |_| {}));
    }
    let (mount, title) = (escaped(station.name.as_str()), escaped(station.title()));
    html_page(&format!(
        "<form action=\"/admin/metadata.xsl\"><input type=\"hidden\" name=\"mode\" value=\"updinfo\">\
         <input type=\"hidden\" name=\"charset\" value=\"UTF-8\"><input type=\"hidden\" name=\"mount\" value=\"{mount}\">\
         <label>Title of {mount} <input name=\"song\" value=\"{title}\"></label> <button>Update</button></form>"
    ))
}

/// Renders `/admin/buildm3u`: a playlist whose URL contains a listener's credentials.
#[must_use]
pub fn playlist_with_login(origin: (&str, &str), mount: &MountName, user: &str, password: &str) -> String {
    let ((scheme, host), encoded) = (origin, |text| percent_encode(text, b"-._~"));
    format!("{scheme}://{}:{}@{host}{}\r\n", encoded(user), encoded(password), url_path(mount))
}
