//! Generates `icecast.xml` for the local Icecast. The output is deterministic, so different text means a different
//! configuration.
//!
//! The node feeds Icecast the mounts for which it has a log. Other mounts fall back to an on-demand relay from the
//! node's HTTP server. Such a relay starts with its first listener and stops with its last.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use autoradio_icy::{
    head::bounded_text,
    media_type::ICECAST_SANDBOX_HEADERS,
    paths::{STREAM_PREFIX, url_path},
};
use autoradio_machine::{Catalog, Mount, MountName};
use autoradio_media::buffer_size::is_high_rate;
use autoradio_placement::{
    mounts::{stream_info, visibility},
    seeded_hash::hash,
};
use quick_xml::{
    Writer,
    events::{BytesComment, BytesDecl, BytesEnd, BytesStart, BytesText, Event},
};

mod authentication;
pub(crate) mod layout;
pub(crate) mod listing;
mod logins;
mod offer;
mod relays;
pub(crate) mod status_page;

use authentication::Authentication;
pub use authentication::with_inlets;
use layout::{feed_path, relay_path, secret_path};
pub use logins::{AuthRequest, LOGIN_USER, Login, Verdict};
pub use offer::is_offered;
pub(crate) use offer::offered;
pub use relays::relayed;

/// Icecast's own default burst, in bytes.
pub const DEFAULT_BURST_BYTES: u64 = 65_536;
/// Bounds of a mount's burst, in bytes.
pub const BURST_BYTES: (u64, u64) = (16 * 1024, 8 * 1024 * 1024);
/// The default burst of a stream with a high bit rate, for which Icecast's default would last only a moment.
const HIGH_RATE_BURST_MS: u32 = 5_000;
/// Icecast's own default for how far a listener may lag, in bytes.
const QUEUE_BYTES: u64 = 512 * 1024;
/// The highest client limit that Icecast 2.5 accepts. The source limit and each mount's listener limit can be at most
/// half of this.
const CLIENTS_MAX: u32 = 32_768;
/// The highest source timeout that Icecast 2.5 accepts, in seconds.
const SOURCE_TIMEOUT_MAX_S: u32 = 600;
/// The number of source slots that Icecast gets in addition to one per mount. They are needed because a new feed may
/// connect before Icecast notices that the old feed has ended.
const SPARE_SOURCES: usize = 8;
/// Seconds before Icecast retries a relay whose mount had no source. Listeners get 404 meanwhile. The first value is
/// for Icecast 2.4. The second is for Icecast 2.5, which accepts nothing lower.
const RELAY_RETRY_S: (u32, u32) = (2, 15);
/// The prefix of `<location>`. The configuration's checksum follows it.
const LOCATION: &str = "autoradio, configuration";
/// The longest text that is written into an element, in bytes.
const MAX_TEXT_BYTES: usize = 1024;

/// The configuration syntax of an Icecast version. Each version complains about the other's elements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Dialect {
    /// Icecast 2.4 or icecast-kh.
    #[default]
    V24,
    /// Icecast 2.5 and later, including the 2.5 betas (version 2.4.99).
    V25,
}

impl Dialect {
    /// Returns `old` for 2.4 and `new` for 2.5.
    fn pick<T>(self, (old, new): (T, T)) -> T {
        if self == Self::V24 { old } else { new }
    }

    /// Detects the dialect from the output of `icecast2 -v`, such as `Icecast 2.5.0`.
    #[must_use]
    pub fn of(version: &str) -> Self {
        let numbers: Vec<u32> = version.split(|c: char| !c.is_ascii_digit()).filter_map(|n| n.parse().ok()).collect();
        if numbers[..] >= [2, 4, 99][..] { Self::V25 } else { Self::V24 }
    }
}

/// The settings from which `icecast.xml` is generated.
#[derive(Clone, Debug)]
pub struct IcecastConfig {
    /// The name in Icecast's own URLs.
    pub hostname: String,
    /// The administrator's email address.
    pub admin: String,
    /// The configuration syntax to write.
    pub dialect: Dialect,
    /// Whether the cluster announces public mounts to a directory. This affects only Icecast's statistics. Icecast
    /// itself announces nothing, because its configuration names no directory.
    pub has_directory: bool,
    /// The password that Icecast uses for its authentication requests to the daemon. It also forms the secret part of
    /// the paths at which Icecast receives encoders' audio.
    pub login_password: String,
    /// The address to listen on; `None` for all.
    pub bind: Option<IpAddr>,
    /// The port to listen on.
    pub port: u16,
    /// The password with which the daemon feeds mounts.
    pub source_password: String,
    /// The password of the user `admin`.
    pub admin_password: String,
    /// The password of relays.
    pub relay_password: String,
    /// The maximum number of connections.
    pub max_clients: u32,
    /// How long a source may send nothing, in seconds. It must exceed the longest hold.
    pub source_timeout_s: u32,
    /// The local address of this node's HTTP server. If `None`, Icecast serves only the mounts that the node pushes to
    /// it.
    pub http_address: Option<SocketAddr>,
    /// The directory of Icecast's installed files.
    pub base_dir: String,
    /// Where the log files go; must be writable by Icecast's user.
    pub log_dir: String,
    /// Whether the access log goes to a file there.
    pub has_access_log: bool,
    /// Icecast's web pages.
    pub web_root: String,
    /// Icecast's admin pages.
    pub admin_root: String,
}

/// Generates the configuration. `bitrates_bits_per_s` holds the known bit rates. `relays` lists the mounts that Icecast
/// fetches on demand.
#[must_use]
pub fn icecast_xml(
    config: &IcecastConfig,
    catalog: &Catalog,
    bitrates_bits_per_s: &BTreeMap<MountName, u64>,
    relays: &BTreeSet<MountName>,
) -> String {
    let mut doc = Doc(Writer::new_with_indent(Vec::new(), ' ', 2));
    doc.event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)));
    let notice = BytesComment::new(" Made by autoradio; changes are lost. ").expect("the text is a valid comment");
    doc.event(Event::Comment(notice));
    doc.element("icecast", &[], |doc| {
        doc.leaf("location", LOCATION);
        doc.leaf("admin", &config.admin);
        limits(doc, config, 2 * catalog.mounts.len() + relays.len());
        doc.element("authentication", &[], |doc| {
            doc.leaf("source-password", &config.source_password);
            doc.leaf("relay-password", &config.relay_password);
            doc.leaf("admin-user", "admin");
            doc.leaf("admin-password", &config.admin_password);
        });
        doc.leaf("hostname", &config.hostname);
        doc.element("listen-socket", &[], |doc| {
            doc.leaf("port", &config.port.to_string());
            if let Some(bind) = config.bind {
                doc.leaf("bind-address", &bind.to_string());
            }
        });
        doc.element("http-headers", &[], |doc| {
            doc.empty("header", &[("name", "Access-Control-Allow-Origin"), ("value", "*")]);
            for (name, value) in ICECAST_SANDBOX_HEADERS {
                doc.empty("header", &[("name", name), ("value", value)]);
            }
        });
        doc.leaf("master-update-interval", &config.dialect.pick(RELAY_RETRY_S).to_string());
        mounts(doc, config, catalog, bitrates_bits_per_s, relays);
        // Serve static files, because Icecast's status pages need their style sheets.
        doc.leaf("fileserve", "1");
        paths(doc, config, catalog, relays);
        doc.element("logging", &[], |doc| {
            // A dash stands for standard error, which the node filters.
            doc.leaf("accesslog", if config.has_access_log { "access.log" } else { "-" });
            doc.leaf("errorlog", "-");
            doc.leaf("loglevel", "3");
            // Limit the log's size, in KiB. The limit is small because nothing rotates the logs in this directory.
            doc.leaf("logsize", "10000");
        });
        doc.element("security", &[], |doc| {
            doc.leaf("chroot", "0");
            if config.dialect == Dialect::V25 {
                doc.element("prng-seed", &[("type", "profile")], |doc| doc.event(Event::Text(BytesText::new("linux"))));
            }
        });
    });
    let text = doc.finish();
    text.replacen(LOCATION, &format!("{LOCATION} {:08x}", hash(&text) >> 32), 1)
}

/// Extracts `<location>` from a configuration or from Icecast's statistics. That element contains the configuration's
/// checksum, which shows whether Icecast has reloaded.
#[must_use]
pub fn config_marker(xml: &str) -> Option<&str> {
    Some(xml.split_once("<location>")?.1.split_once("</location>")?.0)
}

fn limits(doc: &mut Doc, config: &IcecastConfig, sources: usize) {
    doc.element("limits", &[], |doc| {
        doc.leaf("clients", &config.max_clients.min(CLIENTS_MAX).to_string());
        doc.leaf("sources", &sources.saturating_add(SPARE_SOURCES).to_string());
        doc.leaf("queue-size", &QUEUE_BYTES.to_string());
        doc.leaf("client-timeout", "30");
        doc.leaf("header-timeout", "15");
        let longest_s = config.dialect.pick((u32::MAX, SOURCE_TIMEOUT_MAX_S));
        doc.leaf("source-timeout", &config.source_timeout_s.min(longest_s).to_string());
        doc.leaf("burst-size", &DEFAULT_BURST_BYTES.to_string());
    });
}

fn paths(doc: &mut Doc, config: &IcecastConfig, catalog: &Catalog, relays: &BTreeSet<MountName>) {
    doc.element("paths", &[], |doc| {
        doc.leaf("basedir", &config.base_dir);
        doc.leaf("logdir", &config.log_dir);
        doc.leaf("webroot", &config.web_root);
        doc.leaf("adminroot", &config.admin_root);
        let mut alias = |from: &str, to: &str| doc.empty("alias", &[("source", from), ("destination", to)]);
        alias("/", "/status.xsl");
        for name in catalog.mounts.keys() {
            // Write the alias even if Icecast does not offer the mount. Without it, listeners would reach the mount's
            // inlet.
            let feed = feed_path(name);
            alias(name.as_str(), &feed);
            alias(&format!("{name}.xspf"), &format!("{feed}.xspf"));
            alias(&secret_path(name.as_str(), &config.login_password), name.as_str());
            if relays.contains(name) {
                // Send direct requests for the relay to the feed, so that listeners cannot bypass the feed's check for
                // bans. The relay remains the feed's fallback.
                alias(&relay_path(name), &feed);
            }
        }
        if config.dialect == Dialect::V24 && config.http_address.is_some() {
            alias(status_page::PATH, status_page::STYLESHEET_PATH);
            alias(&secret_path(status_page::PATH, &config.login_password), status_page::PATH);
        }
    });
}

/// Writes the feed and the relay of each mount, and then the inlets.
fn mounts(
    doc: &mut Doc,
    config: &IcecastConfig,
    catalog: &Catalog,
    bitrates_bits_per_s: &BTreeMap<MountName, u64>,
    relays: &BTreeSet<MountName>,
) {
    let (offered, authentication) = (offered(catalog), Authentication::new(config, catalog));
    for (name, mount) in &catalog.mounts {
        let is_offered = offered.contains(name);
        let upstream = config.http_address.filter(|_| is_offered && relays.contains(name));
        doc.element("mount", &[("type", "normal")], |doc| {
            doc.leaf("mount-name", &mount_name(config, &feed_path(name)));
            if let Some(authentication) = &authentication {
                authentication.feed(doc, name, is_offered && !catalog.bans.is_empty());
            }
            feed_settings(doc, config, mount, bitrates_bits_per_s.get(name).copied());
            if upstream.is_some() {
                doc.leaf("fallback-mount", &relay_path(name));
                // Listeners stay on the relay when the feed starts, because moving them would be audible.
                doc.leaf("fallback-override", config.dialect.pick(("0", "none")));
            }
            let is_hidden = !is_offered || !visibility::is_listed(catalog, name);
            doc.leaf("hidden", if is_hidden { "1" } else { "0" });
            let is_public = config.has_directory && visibility::is_public(catalog, name);
            doc.leaf("public", if is_public { "1" } else { "0" });
            stream_details(doc, catalog, name);
        });
        if let Some(http_address) = upstream {
            relay(doc, config, http_address, name, mount);
        }
    }
    if let Some(authentication) = &authentication {
        authentication.inlets(doc, catalog);
    }
}

/// The `<mount-name>` that matches only `path`. Icecast 2.4 reads the name as a shell pattern.
fn mount_name(config: &IcecastConfig, path: &str) -> String {
    config.dialect.pick((path.replace('*', "\\*").replace('[', "\\["), path.to_owned()))
}

/// Writes a feed's settings, giving every value explicitly. If a reloaded configuration omits a value, Icecast 2.4
/// keeps the old value for a running source.
fn feed_settings(doc: &mut Doc, config: &IcecastConfig, mount: &Mount, bitrate_bits_per_s: Option<u64>) {
    let burst = burst_bytes(mount.chosen_burst_ms(), bitrate_bits_per_s);
    // Set the charset. By default Icecast sends titles in Latin-1, with entities such as `&#8211;` for other characters.
    doc.leaf("charset", "UTF-8");
    doc.leaf("max-listeners", &max_listeners(config, mount));
    doc.leaf("burst-size", &burst.to_string());
    doc.leaf("queue-size", &QUEUE_BYTES.max(2 * burst.max(burst_bytes(None, bitrate_bits_per_s))).to_string());
}

/// Writes the mount's name, description, genre and URL, which override the source's values. The feed also sends these
/// details, but only when it connects.
fn stream_details(doc: &mut Doc, catalog: &Catalog, name: &MountName) {
    let elements =
        [("stream-name", "name"), ("stream-description", "description"), ("genre", "genre"), ("stream-url", "url")];
    for (element, key) in elements {
        if let Some(text) = stream_info::configured(catalog, name, key) {
            doc.leaf(element, text);
        }
    }
}

/// A mount's listener limit. It is never -1 ("unlimited" in Icecast 2.4), because Icecast 2.5 logs that value as an
/// error.
fn max_listeners(config: &IcecastConfig, mount: &Mount) -> String {
    mount.max_listeners.unwrap_or(config.max_clients).min(CLIENTS_MAX / 2).to_string()
}

/// Writes the configuration of the on-demand relay that a mount falls back to. The relay's path cannot collide with the
/// path of any mount.
fn relay(doc: &mut Doc, config: &IcecastConfig, http_address: SocketAddr, name: &MountName, mount: &Mount) {
    let at = &relay_path(name);
    doc.element("mount", &[("type", "normal")], |doc| {
        doc.leaf("mount-name", &mount_name(config, at));
        doc.leaf("max-listeners", &max_listeners(config, mount));
        doc.leaf("hidden", "1");
        doc.leaf("public", "0");
        doc.leaf("charset", "UTF-8");
    });
    let upstream = |doc: &mut Doc| {
        doc.leaf("server", &http_address.ip().to_string());
        doc.leaf("port", &http_address.port().to_string());
        doc.leaf("mount", &format!("{STREAM_PREFIX}{}", url_path(name)));
        doc.leaf("relay-shoutcast-metadata", "1");
    };
    doc.element("relay", &[], |doc| {
        doc.leaf("local-mount", at);
        doc.leaf("on-demand", "1");
        match config.dialect {
            Dialect::V24 => upstream(doc),
            Dialect::V25 => doc.element("upstream", &[("type", "default")], upstream),
        }
    });
}

/// The burst in bytes. It is Icecast's default unless the bit rate is high, or is known and the mount sets a burst. It
/// is rounded up to a power of two, so that a fluctuating bit rate does not change the configuration every second.
fn burst_bytes(burst_ms: Option<u32>, bitrate_bits_per_s: Option<u64>) -> u64 {
    let default_ms = bitrate_bits_per_s.is_some_and(is_high_rate).then_some(HIGH_RATE_BURST_MS);
    match (burst_ms.or(default_ms), bitrate_bits_per_s) {
        (Some(0), _) => 0,
        (Some(ms), Some(rate)) if rate > 0 => {
            let bytes = u64::from(ms).saturating_mul(rate) / 8_000;
            bytes.clamp(BURST_BYTES.0, BURST_BYTES.1).next_power_of_two()
        }
        _ => DEFAULT_BURST_BYTES,
    }
}

/// Truncates text, and removes the characters that XML 1.0 forbids even when escaped.
fn clean(text: &str) -> String {
    bounded_text(text, MAX_TEXT_BYTES).replace(['\u{fffe}', '\u{ffff}'], "")
}

/// An XML document in memory.
struct Doc(Writer<Vec<u8>>);

impl Doc {
    fn event(&mut self, event: Event<'_>) {
        self.0.write_event(event).expect("writing to memory cannot fail");
    }

    fn element(&mut self, name: &str, attributes: &[(&str, &str)], inside: impl FnOnce(&mut Self)) {
        self.event(Event::Start(BytesStart::new(name).with_attributes(attributes.iter().copied())));
        inside(self);
        self.event(Event::End(BytesEnd::new(name)));
    }

    fn empty(&mut self, name: &str, attributes: &[(&str, &str)]) {
        let mut element = BytesStart::new(name);
        attributes.iter().for_each(|(name, text)| element.push_attribute((*name, clean(text).as_str())));
        self.event(Event::Empty(element));
    }

    fn leaf(&mut self, name: &str, text: &str) {
        self.event(Event::Start(BytesStart::new(name)));
        self.event(Event::Text(BytesText::new(&clean(text))));
        self.event(Event::End(BytesEnd::new(name)));
    }

    fn finish(self) -> String {
        let mut text = String::from_utf8(self.0.into_inner()).expect("only text was written");
        text.push('\n');
        text
    }
}

#[cfg(test)]
mod tests;
