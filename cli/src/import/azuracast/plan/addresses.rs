//! Lists the addresses under which AzuraCast offered a station, as aliases.

use serde_json::json;

use super::{
    Planner,
    mounts::{old_path, path},
};
use crate::import::azuracast::item::{Id, Item, Kind, fields_of};

/// The paths below `/public/STATION`, by the kind of their alias.
const PAGES: [(&str, &[&str]); 6] = [
    ("page", &["", "/*"]),
    ("player", &["/embed", "/embed/*", "/history", "/embed-requests", "/ondemand/embed"]),
    ("schedule", &["/schedule", "/schedule/embed"]),
    ("dj", &["/dj"]),
    ("m3u", &["/playlist.m3u", "/playlist/m3u"]),
    ("pls", &["/playlist", "/playlist.pls", "/playlist/pls"]),
];
/// The distance from a station's listening port to its DJs' port, unless that is set.
const DJ_PORT_OFFSET: u16 = 5;

impl Planner<'_> {
    pub(super) fn dj_port(&self) -> Option<u16> {
        let default = || self.station.frontend.number::<u16>("port")?.checked_add(DJ_PORT_OFFSET);
        self.station.backend.number("dj_port").or_else(default)
    }

    /// The two names of the station in AzuraCast's addresses.
    fn station_names(&self) -> [String; 2] {
        [self.station.short_name.clone(), self.station.id.to_string()]
    }

    fn add_alias(&mut self, address: &str, kind: &str, mount: &str, show: &str) {
        let id = Id::new(Kind::Alias, address);
        if self.plan.items.iter().all(|item| item.id != id) {
            let fields = fields_of(&json!({"target": {"mount": mount, "kind": kind, "show": show}}));
            self.plan.items.push(Item::new(self.key(Kind::Alias, address), id, fields));
        }
    }

    pub(super) fn add_aliases(&mut self) {
        let (station, main) = (self.station, self.main.clone());
        let default = station.mounts.first().map_or_else(|| main.clone(), |mount| path(station, &mount.name));
        self.add_alias(&old_path(station, ""), "stream", &default, "");
        for mount in &station.mounts {
            let (old, new) = (old_path(station, &mount.name), path(station, &mount.name));
            if old != new {
                self.add_alias(&old, "stream", &new, "");
            }
        }
        if let Some(port) = station.frontend.number::<u16>("port") {
            self.add_alias(&format!(":{port}/"), "stream", &default, "");
            self.add_alias(&format!("/radio/{port}"), "stream", &default, "");
            for mount in &station.mounts {
                for prefix in [format!(":{port}"), format!("/radio/{port}")] {
                    self.add_alias(&format!("{prefix}{}", mount.name), "stream", &path(station, &mount.name), "");
                }
            }
        }
        if let Some(port) = self.dj_port().filter(|_| station.backend_type != "none") {
            let point = station.backend.text("dj_mount_point");
            self.add_alias(&format!(":{port}/{}", point.trim_start_matches('/')), "stream", &main, "");
        }
        if station.enable_hls {
            let mount = self.aac_mount().unwrap_or_else(|| main.clone());
            self.add_alias(&format!("/hls/{}/*", station.short_name), "hls", &mount, "");
            if station.hls_streams.len() > 1 {
                self.note(
                    "",
                    format!(
                        "Every HLS address plays {mount}. For several bit rates, add transcoding mounts, \
                        and run radioctl edit-mount MOUNT --variants MOUNT."
                    ),
                );
            }
        }
        for name in self.station_names().iter().filter(|_| station.enable_public_page) {
            for (kind, pages) in PAGES {
                let mount = if matches!(kind, "m3u" | "pls") { &default } else { &main };
                for page in pages {
                    self.add_alias(&format!("/public/{name}{page}"), kind, mount, "");
                }
            }
        }
    }

    pub(super) fn add_podcast_aliases(&mut self, podcast: &str, show: &Id) {
        for name in self.station_names() {
            self.add_alias(&format!("/public/{name}/podcast/{podcast}/feed"), "feed", &show.mount, &show.name);
            let episodes = format!("/api/station/{name}/public/podcast/{podcast}/episode/*");
            self.add_alias(&episodes, "episodes", &show.mount, &show.name);
        }
    }
}
