//! Translates a station's mounts. One of them plays the programme, and the others are transcoded from it.

use autoradio_azuracast::{Mount, Station};
use autoradio_proto::admin::{MountSettings, RelaySettings, TranscodeSettings};

use super::{Planner, Standby, playlists::Programme, text};
use crate::import::azuracast::{
    item::{Id, Item, Kind, fields_of},
    record::Entry,
};

/// The mount that plays the programme if none of the station's own can.
const ADDED_MOUNT: &str = "/autodj.mp3";
const ADDED_MOUNT_KBIT_PER_S: u32 = 320;
const TEXT_BYTES_MAX: usize = 1_024;
const PLAYLISTS_MAX: usize = 100;
/// AzuraCast's Icecast goes on sending when its playout is stuck. A shorter silence may be part of a song.
const STANDBY_SILENCE_MS: u32 = 30_000;

/// The path under which AzuraCast's web server offers a mount. No two stations share it.
pub(super) fn old_path(station: &Station, name: &str) -> String {
    format!("/listen/{}{name}", station.short_name)
}

/// A mount's name here, which cannot have spaces.
pub(super) fn path(station: &Station, name: &str) -> String {
    old_path(station, name).replace(char::is_whitespace, "_")
}

/// Whether the mount sends the station's own programme.
fn has_programme(mount: &Mount) -> bool {
    mount.enable_autodj && mount.relay_url.is_empty()
}

/// Whether playout can produce the mount's format.
fn can_play(mount: &Mount) -> bool {
    has_programme(mount) && matches!(mount.format.as_str(), "mp3" | "aac" | "opus")
}

/// Whether listeners need a login, by the mount's Icecast configuration or by the station's.
fn is_protected(station: &Station, mount: &Mount) -> bool {
    let own = station.frontend.text("custom_config");
    mount.has_login || (own.to_lowercase().contains("authentication") && own.contains(&mount.name))
}

/// The public mount with the highest bit rate is the best source for the others. An earlier import's choice comes first,
/// because that mount has the DJs, the shows and the episodes.
fn main_mount<'a>(station: &'a Station, recorded: &[Entry]) -> Option<&'a Mount> {
    let was_main = |mount: &Mount| {
        let name = path(station, &mount.name);
        recorded.iter().any(|entry| entry.id.mount == name || (entry.id.name == name && entry.has_setting("sid")))
    };
    station
        .mounts
        .iter()
        .filter(|it| can_play(it))
        .max_by_key(|it| (was_main(it), !is_protected(station, it), it.bitrate_kbit_per_s, it.is_default))
}

/// Whether any of the station's mounts needs the programme.
fn needs_added_mount(station: &Station) -> bool {
    !station.mounts.iter().any(can_play) && (station.mounts.is_empty() || station.mounts.iter().any(has_programme))
}

pub(in super::super) fn main_name(station: &Station, recorded: &[Entry]) -> String {
    let first = station.mounts.first().filter(|_| !needs_added_mount(station));
    path(station, main_mount(station, recorded).or(first).map_or(ADDED_MOUNT, |mount| &mount.name))
}

/// The earlier import's main mount, if it is gone from AzuraCast. It stays, because no other mount may play its music.
pub(super) fn with_music(context: super::Context<'_>, station: &Station, recorded: &[Entry]) -> Option<String> {
    let owner = context.owners.get(&station.media_location)?;
    let id = Id::new(Kind::Mount, owner);
    let is_imported = recorded.iter().any(|entry| entry.id == id) && context.cluster.items.contains_key(&id);
    (is_imported && !mount_names(station).contains(owner)).then(|| owner.clone())
}

/// The names here of all the station's mounts.
pub(in super::super) fn mount_names(station: &Station) -> Vec<String> {
    let added = needs_added_mount(station).then_some(ADDED_MOUNT);
    station.mounts.iter().map(|it| it.name.as_str()).chain(added).map(|name| path(station, name)).collect()
}

impl Planner<'_> {
    pub(super) fn add_mounts(&mut self, programme: &Programme) {
        let station = self.station;
        let added = self.added_mount();
        for mount in added.iter().chain(&station.mounts) {
            let name = path(station, &mount.name);
            if name != old_path(station, &mount.name) {
                self.notes.about(&name, "A name here has no spaces. An alias keeps the old address working.");
            }
            let mut settings = self.description(mount, &name);
            self.set_source(&mut settings, mount, &name, programme);
            if name == self.main {
                self.set_station(&mut settings);
            }
            let item = Item::new(self.key(Kind::Mount, &name), Id::new(Kind::Mount, name), fields_of(&settings));
            self.plan.items.push(Item { secret: station.frontend.text("source_pw"), ..item });
        }
    }

    /// The main mount, if AzuraCast does not have it.
    fn added_mount(&mut self) -> Option<Mount> {
        let (station, main) = (self.station, self.main.clone());
        let is_kept = !mount_names(station).contains(&main);
        if !is_kept && !needs_added_mount(station) {
            return None;
        }
        let present = self.context.cluster.items.get(&Id::new(Kind::Mount, &main)).filter(|_| is_kept);
        let field = |name: &str| present.and_then(|fields| fields.get(name));
        let bitrate = field("playout_bitrate_kbit_per_s").and_then(|it| u32::try_from(it.as_u64()?).ok());
        let reason = match is_kept {
            true => format!("{main} is gone from AzuraCast, but stays, because it has the music."),
            false => format!("Playlists play only as MP3, AAC or Opus, so {main} is added for them."),
        };
        self.note("", format!("{reason} The other mounts are transcoded from it."));
        Some(Mount {
            name: main.strip_prefix(&path(station, "")).unwrap_or(ADDED_MOUNT).into(),
            enable_autodj: true,
            format: field("playout_format")
                .and_then(|it| it.as_str()?.split([' ', ',']).next())
                .unwrap_or("mp3")
                .into(),
            bitrate_kbit_per_s: bitrate.or(Some(ADDED_MOUNT_KBIT_PER_S)),
            is_visible: true,
            has_login: field("private") == Some(&true.into()),
            ..Mount::default()
        })
    }

    /// The mounts that are transcoded from a private one are private too, so closing it could end the public programme.
    fn becomes_private(&mut self, mount: &Mount, name: &str) -> bool {
        let station = self.station;
        let has_public_copy = station.mounts.iter().any(|it| has_programme(it) && !is_protected(station, it));
        if !is_protected(station, mount) || name != self.main || !has_public_copy {
            return is_protected(station, mount);
        }
        let present = self.context.cluster.items.get(&Id::new(Kind::Mount, name));
        let is_open = present.is_some_and(|fields| fields.get("private") != Some(&true.into()));
        let (state, fix) = match is_open {
            true => ("It stays open, so that they stay on air.", ", and then make it private"),
            false => ("They are private too.", ""),
        };
        self.plan.refused.insert(format!(
            "{name} requires a login in AzuraCast, but public mounts are transcoded from it. {state} Give them a source \
            of their own{fix}."
        ));
        !is_open
    }

    fn banned_countries(&mut self) -> Vec<String> {
        let countries = self.station.frontend.list("banned_countries");
        if countries.is_empty() || self.context.cluster.setting("country-database").is_some() {
            return countries;
        }
        self.plan.refused.insert(format!(
            "The banned countries of {} are refused, because no rule can be enforced without a database. Run radioctl \
            cluster set country-database FILE, and import again.",
            self.station.short_name
        ));
        Vec::new()
    }

    /// The settings that do not depend on the mount's source.
    fn description(&mut self, mount: &Mount, name: &str) -> MountSettings {
        let (station, is_standby) = (self.station, self.context.standby.is_some());
        let [title, description, genre, url] = [&station.name, &station.description, &station.genre, &station.url]
            .map(|text| self.fitted("", &text::one_line(text), TEXT_BYTES_MAX));
        // A hidden mount hides those that are transcoded from it.
        let is_visible = mount.is_visible || (name == self.main && station.mounts.iter().any(|it| it.is_visible));
        let is_protected = self.becomes_private(mount, name);
        let fallback = station.mounts.iter().find(|it| it.name == mount.fallback_mount && it.name != mount.name);
        // A copy of the programme falls silent together with the mount from which it is transcoded.
        let is_own_copy = name == self.main && fallback.is_some_and(has_programme);
        for (applies, text) in [
            (
                is_visible != mount.is_visible,
                "It is listed on the public page, because hiding it would hide the station's other mounts.",
            ),
            (
                !station.enable_public_page,
                "It is hidden, because the station has no public page. That also removes it from the now-playing API.",
            ),
            (
                mount.is_public && is_standby,
                "It is listed in directories only when you move in, because AzuraCast lists the station.",
            ),
            (
                mount.is_public && !is_standby && self.context.cluster.setting("directory").is_none(),
                "To list it in a directory, run radioctl cluster set directory URL.",
            ),
            (
                is_protected,
                "It requires a login in AzuraCast, so it is private here. Admit its listeners with radioctl listener \
                import or radioctl link.",
            ),
            (
                !mount.intro_path.is_empty(),
                "Backups lack the intro. Download it from AzuraCast, and run radioctl put-file FILE and \
                radioctl edit-mount MOUNT --intro file:FILE.",
            ),
            (
                fallback.is_none() && !matches!(mount.fallback_mount.as_str(), "" | "/error.mp3"),
                "Its fallback is not one of the station's mounts. Set one with radioctl edit-mount MOUNT \
                --add-fallback MOUNT.",
            ),
            (is_own_copy, "Its fallback plays the same programme, so it is left out."),
            (
                mount.has_custom_config,
                "Its own Icecast configuration is not imported. Set the equivalents with radioctl edit-mount MOUNT.",
            ),
            (
                !mount.custom_listen_url.is_empty(),
                "Its custom listening URL is not imported. If that address leads to this cluster, add it \
                with radioctl alias add.",
            ),
        ] {
            if applies {
                self.notes.about(name, text);
            }
        }
        MountSettings {
            title,
            description,
            genre,
            url,
            hidden: Some(!is_visible || !station.enable_public_page || is_protected),
            private: is_protected.then_some(true),
            public: Some(mount.is_public && !is_standby),
            max_listeners: station.frontend.number("max_listeners").filter(|count| *count > 0),
            max_listen_time_ms: Some(mount.max_listener_duration_s.saturating_mul(1_000)).filter(|ms| *ms > 0),
            deny_countries: self.banned_countries(),
            fallback: Vec::from_iter(fallback.filter(|_| !is_own_copy).map(|other| path(station, &other.name))),
            ..MountSettings::default()
        }
    }

    fn set_source(&mut self, settings: &mut MountSettings, mount: &Mount, name: &str, programme: &Programme) {
        let relay = |urls: Vec<String>| (!urls.is_empty()).then(|| RelaySettings { urls, ..RelaySettings::default() });
        let standby = self.context.standby;
        if can_play(mount) && name == self.main {
            if let Some(excess) = programme.playlists.get(PLAYLISTS_MAX..).filter(|excess| !excess.is_empty()) {
                self.note(
                    "",
                    format!(
                        "A mount plays at most {PLAYLISTS_MAX} playlists, so these do not play: {}. Combine some.",
                        excess.join(", ")
                    ),
                );
            }
            let plays = self.station.is_enabled && self.station.backend_type != "none";
            settings.playlist = programme.playlists.iter().take(PLAYLISTS_MAX).filter(|_| plays).cloned().collect();
            settings.relay = relay(programme.relay_urls.clone()).filter(|_| plays);
            settings.playout_format = Some(mount.format.clone());
            settings.playout_bitrate_kbit_per_s = mount.bitrate_kbit_per_s.map(|bitrate| bitrate.clamp(32, 320));
            settings.convert_sources = Some(true);
        } else if !mount.relay_url.is_empty() {
            settings.relay = relay(vec![mount.relay_url.clone()]);
        } else if mount.enable_autodj {
            self.notes.about(
                name,
                format!(
                    "It is transcoded from {}, which needs ffmpeg on the nodes. AAC is encoded as AAC-LC.",
                    self.main
                ),
            );
            settings.transcode = Some(TranscodeSettings {
                source: self.main.clone(),
                codec: if mount.format == "ogg" { "vorbis".into() } else { mount.format.clone() },
                bitrate_kbit_per_s: mount.bitrate_kbit_per_s.filter(|_| mount.format != "flac"),
                ..TranscodeSettings::default()
            });
            return;
        }
        if let Some(standby) = standby.filter(|_| self.station.is_enabled) {
            let upstream = if self.station.mounts.iter().any(|it| it.name == mount.name) {
                Some(mount)
            } else {
                self.station.mounts.first()
            };
            let own = settings.relay.take().into_iter().flat_map(|relay| relay.urls);
            let urls = upstream.into_iter().flat_map(|it| upstream_urls(standby, self.station, it));
            let urls = urls.map(|url| url.replace(' ', "%20")).chain(own).collect();
            settings.relay = relay(urls).map(|relay| RelaySettings { allow_private: standby.is_private, ..relay });
            settings.silence_after_ms = (!settings.playlist.is_empty()).then_some(STANDBY_SILENCE_MS);
        }
    }

    /// Sets what belongs to the station as a whole.
    fn set_station(&mut self, settings: &mut MountSettings) {
        let station = self.station;
        let is_free = |field: &str, value: serde_json::Value| {
            let mut mounts = self.context.cluster.of_kind(Kind::Mount);
            mounts.all(|(id, fields)| id.name == self.main || fields.get(field) != Some(&value))
        };
        settings.sid = Some(station.id).filter(|id| is_free("sid", (*id).into()));
        settings.shortcode = Some(station.short_name.clone()).filter(|name| is_free("shortcode", name.as_str().into()));
        if settings.sid.is_none() || settings.shortcode.is_none() {
            self.note(
                "",
                "Another mount has the station's id or shortcode, so widgets that use it show \
                that mount. Move it with radioctl edit-mount MOUNT --sid N --shortcode NAME.",
            );
        }
        settings.cover = Some(station.branding.text("default_album_art_url")).filter(|url| url.starts_with("http"));
        settings.hls_aac = (station.enable_hls && self.aac_mount().is_none()).then_some(true);
        if let Some(port) = self.dj_port().filter(|_| station.enable_streamers) {
            settings.shoutcast = Some(true);
            settings.shoutcast_port = Some(u32::from(port) + 1);
        }
    }

    /// The station's best mount with the programme in AAC, which every HLS player can decode.
    pub(super) fn aac_mount(&self) -> Option<String> {
        let all = self.station.mounts.iter().filter(|it| can_play(it) && it.format == "aac");
        all.max_by_key(|it| it.bitrate_kbit_per_s).map(|it| path(self.station, &it.name))
    }
}

/// The mount at AzuraCast's web server, and at its Icecast, which runs on when the web server fails.
fn upstream_urls(standby: &Standby, station: &Station, mount: &Mount) -> Vec<String> {
    let (url, port) = (&standby.url, station.frontend.number::<u16>("port"));
    let base = url.as_str().trim_end_matches('/');
    if port.is_some() && url.port() == port {
        return vec![format!("{base}{}", mount.name)];
    }
    let direct = url.host_str().zip(port).map(|(host, port)| format!("http://{host}:{port}{}", mount.name));
    [format!("{base}{}", old_path(station, &mount.name))].into_iter().chain(direct).collect()
}
