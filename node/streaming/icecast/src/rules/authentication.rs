//! Writes the parts of the configuration that make Icecast ask the daemon whether to admit an encoder or a listener
//! (URL authentication). The `logins` module parses these requests.

use std::collections::BTreeSet;

use autoradio_icy::{paths::LOGIN_PATH, target::percent_encode};
use autoradio_machine::{Catalog, MountName};

use super::{
    Dialect, Doc, IcecastConfig,
    logins::{CHECK_BANS, CHECK_PATH, CHECK_STATUS, LISTENER_ACTION, LOGIN_USER, RESULT_HEADER},
    mount_name,
    offer::oldest,
    status_page,
};

/// The maximum number of mounts that accept encoders through Icecast 2.5. That version needs separate authentication
/// settings for each mount.
const INLETS_MAX: usize = 50;
/// The number of mounts that have their own authentication thread in Icecast 2.4, so that a slow login delays no other
/// mount. The other mounts share threads, because during a reload new listeners wait 85 ms per thread (measured with
/// 2.4.4).
const OWN_THREADS_MAX: usize = 10;
/// Icecast 2.4 is always configured to hide unknown paths with up to this many segments. The paths of a new hidden
/// mount (its inlet and its feed) are therefore hidden even before Icecast reloads.
const HIDDEN_DEPTH: usize = 3;
/// The files that Icecast 2.4 serves without an authentication request. The health check requests `/style.css`.
const PUBLIC_FILES: [&str; 3] = ["/style.css", "/status.xsl", status_page::PATH];

/// The mounts that accept encoders through the local Icecast, whichever version of Icecast is installed.
#[must_use]
pub fn with_inlets(catalog: &Catalog) -> BTreeSet<MountName> {
    oldest(catalog, INLETS_MAX)
}

/// Writes the authentication settings of one configuration.
pub(super) struct Authentication<'a> {
    config: &'a IcecastConfig,
    /// The URL of the daemon's handler.
    url: String,
    /// The mounts that accept encoders through Icecast and have their own `<mount>` section for that purpose.
    inlets: BTreeSet<MountName>,
}

impl<'a> Authentication<'a> {
    /// Returns `None` if the node has no HTTP server to which Icecast could send authentication requests.
    pub(super) fn new(config: &'a IcecastConfig, catalog: &Catalog) -> Option<Self> {
        let url = format!("http://{}{LOGIN_PATH}", config.http_address?);
        Some(Self { config, url, inlets: oldest(catalog, config.dialect.pick((OWN_THREADS_MAX, INLETS_MAX))) })
    }

    /// Writes the authentication settings into the `<mount>` section of a mount that this node feeds to Icecast.
    /// Icecast 2.5 also uses that section to authenticate encoders, because it applies aliases to sources too.
    pub(super) fn feed(&self, doc: &mut Doc, name: &MountName, checks_bans: bool) {
        let bans_url = checks_bans.then(|| self.check_url(CHECK_BANS));
        let has_inlet = self.inlets.contains(name);
        match (self.config.dialect, bans_url) {
            (Dialect::V24, Some(url)) => self.urls(doc, &[(LISTENER_ACTION, &url)]),
            (Dialect::V25, bans_url) if has_inlet || checks_bans => doc.element("authentication", &[], |doc| {
                if has_inlet {
                    let rules = [
                        ("match-method", "source,put"),
                        ("nomatch-admin", "*"),
                        ("allow-method", "source,put"),
                        ("allow-web", "*"),
                        ("deny-admin", "*"),
                        ("may-alter", "rewrite"),
                    ];
                    self.role(doc, &self.mount_url(name), "source", &rules);
                }
                if let Some(url) = bans_url {
                    let rules =
                        [("match-method", "get"), ("nomatch-admin", "*"), ("allow-web", "*"), ("deny-admin", "*")];
                    self.role(doc, &url, LISTENER_ACTION, &rules);
                }
            }),
            _ => {}
        }
    }

    /// Writes the configuration of the hidden mounts that encoders send to. These sections must come after those of the
    /// mounts that the node feeds to Icecast, because Icecast 2.4 uses the first section whose pattern matches.
    pub(super) fn inlets(&self, doc: &mut Doc, catalog: &Catalog) {
        for name in &self.inlets {
            inlet(doc, &mount_name(self.config, name.as_str()), |doc| match self.config.dialect {
                Dialect::V24 => self.urls(doc, &[("stream_auth", &self.url)]),
                Dialect::V25 => doc.element("authentication", &[], |doc| {
                    let rules = [
                        ("match-admin", "metadata"),
                        ("nomatch-admin", "*"),
                        ("nomatch-web", "*"),
                        ("allow-admin", "metadata"),
                    ];
                    self.role(doc, &self.mount_url(name), "title", &rules);
                }),
            });
        }
        if self.config.dialect == Dialect::V24 {
            self.other_paths(doc, catalog);
        }
    }

    /// Writes Icecast 2.4's configuration sections for the remaining paths: pages, encoder mounts (inlets) that share
    /// authentication threads, and unknown paths. Unknown paths are authenticated too, so that the daemon can report an
    /// encoder that sends to one.
    fn other_paths(&self, doc: &mut Doc, catalog: &Catalog) {
        for path in PUBLIC_FILES {
            doc.element("mount", &[("type", "normal")], |doc| doc.leaf("mount-name", path));
        }
        doc.element("mount", &[("type", "normal")], |doc| {
            doc.leaf("mount-name", status_page::STYLESHEET_PATH);
            self.urls(doc, &[(LISTENER_ACTION, &self.check_url(CHECK_STATUS))]);
        });
        let path_url = self.check_url(CHECK_PATH);
        let shared = |doc: &mut Doc| self.urls(doc, &[("stream_auth", &self.url), (LISTENER_ACTION, &path_url)]);
        let others = catalog.mounts.keys().filter(|name| !self.inlets.contains(*name));
        // Write one pattern per path depth, because `*` matches only one segment. The default section cannot hide the
        // inlets, because the feeds would inherit that setting.
        let depths = others.map(|name| name.as_str().matches('/').count()).chain(1..=HIDDEN_DEPTH);
        for depth in depths.collect::<BTreeSet<_>>() {
            inlet(doc, &"/*".repeat(depth), shared);
        }
        doc.element("mount", &[("type", "default")], shared);
    }

    fn mount_url(&self, name: &MountName) -> String {
        format!("{}?mount={}", self.url, percent_encode(name.as_str(), b"/."))
    }

    fn check_url(&self, check: &str) -> String {
        format!("{}?check={check}", self.url)
    }

    /// Writes URL authentication in the syntax of Icecast 2.4.
    fn urls(&self, doc: &mut Doc, urls: &[(&str, &str)]) {
        doc.element("authentication", &[("type", "url")], |doc| self.options(doc, urls));
    }

    /// Writes URL authentication in the syntax of Icecast 2.5.
    fn role(&self, doc: &mut Doc, url: &str, action: &str, rules: &[(&str, &str)]) {
        doc.element("role", &[&[("type", "url"), ("name", action)], rules].concat(), |doc| {
            self.options(doc, &[("client_add", url), ("action_add", action), ("header_auth", RESULT_HEADER)]);
        });
    }

    fn options(&self, doc: &mut Doc, own: &[(&str, &str)]) {
        for (name, value) in own.iter().chain(&[("username", LOGIN_USER), ("password", &self.config.login_password)]) {
            doc.empty("option", &[("name", name), ("value", value)]);
        }
    }
}

fn inlet(doc: &mut Doc, pattern: &str, authentication: impl FnOnce(&mut Doc)) {
    doc.element("mount", &[("type", "normal")], |doc| {
        doc.leaf("mount-name", pattern);
        doc.leaf("hidden", "1");
        doc.leaf("public", "0");
        doc.leaf("charset", "UTF-8");
        authentication(doc);
    });
}
