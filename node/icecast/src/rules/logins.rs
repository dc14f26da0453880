//! Icecast's URL authentication, in which Icecast sends the daemon a request to decide whether a source is accepted.
//! This module writes the configuration, parses the request and builds the response.
//!
//! Icecast 2.4 applies aliases only to listeners. Icecast 2.5 also applies them to sources, which would send an encoder
//! to the feed's path. The response therefore rewrites the path back to the mount's own.

use std::{collections::BTreeSet, net::IpAddr};

use autoradio_icy::paths::LOGIN_PATH;
use autoradio_icy::{head::RequestHead, target::percent_encode};
use autoradio_machine::{Catalog, MountName};

use super::{Dialect, Doc, IcecastConfig, Layout};

/// The user name in Icecast's authentication requests.
pub const LOGIN_USER: &str = "icecast";
/// The response header that carries the result for 2.5. Icecast 2.4 has a default header.
const RESULT_HEADER: &str = "x-icecast-auth-result";

/// The maximum number of mounts that accept encoders through Icecast. Icecast runs a thread for each mount with URL
/// authentication, and during a reload new listeners wait 85 ms per such mount (measured with 2.4.4).
const INLETS_MAX: usize = 50;

/// The mounts whose encoders may connect to Icecast: the oldest `INLETS_MAX` mounts. Encoders of all other mounts
/// connect to the node's HTTP server.
#[must_use]
pub fn with_inlets(catalog: &Catalog) -> BTreeSet<MountName> {
    let mut mounts: Vec<_> = catalog.mounts.keys().collect();
    mounts.sort_by_cached_key(|name| catalog.created(name));
    mounts.into_iter().take(INLETS_MAX).cloned().collect()
}

/// An authentication request from Icecast.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// The mount that the encoder wants to use.
    pub mount: MountName,
    /// Whether this is a title update rather than a source connection. `None` if unknown: 2.4 marks every source with a
    /// percent-encoded path as a title update.
    pub is_title: Option<bool>,
    /// The encoder's address.
    pub from: IpAddr,
    /// The encoder's user name.
    pub user: String,
    /// The encoder's password.
    pub password: String,
    /// The encoder's user agent. Icecast 2.4 does not send it.
    pub agent: Option<String>,
}

impl Login {
    /// Parses a request's head and form-encoded body.
    #[must_use]
    pub fn parse(head: &RequestHead, form: &[u8]) -> Option<Self> {
        let field = |name: &str| {
            url::form_urlencoded::parse(form).find(|(key, _)| key == name).map(|(_, text)| text.into_owned())
        };
        let mount = MountName::parse(head.parameter("mount")?).ok()?;
        let is_plain = percent_encode(mount.as_str(), b"/-._") == mount.as_str();
        Some(Self {
            mount,
            is_title: if field("admin").is_some() {
                is_plain.then_some(true)
            } else {
                Some(field("action")? == "title")
            },
            from: field("ip")?.parse::<IpAddr>().ok()?.to_canonical(),
            user: field("user").unwrap_or_default(),
            password: field("pass").unwrap_or_default(),
            agent: field("agent"),
        })
    }
}

/// The result of an authentication request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// The encoder is accepted, and sends to the mount's own path.
    Source(&'a MountName),
    /// The request is allowed at its current path.
    Granted,
    /// The request is denied.
    Refused,
}

impl Verdict<'_> {
    /// The complete HTTP response, with the headers for both 2.4 and 2.5.
    #[must_use]
    pub fn response(self) -> String {
        let granted = format!("icecast-auth-user: 1\r\n{RESULT_HEADER}: ok\r\n");
        let headers = match self {
            Self::Source(mount) => {
                format!("{granted}x-icecast-auth-alter-action: rewrite\r\nx-icecast-auth-alter-argument: {mount}\r\n")
            }
            Self::Granted => granted,
            Self::Refused => format!("{RESULT_HEADER}: failed\r\n"),
        };
        format!("HTTP/1.0 200 OK\r\n{headers}Content-Length: 0\r\n\r\n")
    }
}

/// The authentication URL of a mount, or `None` if Icecast does not accept sources for it.
fn url(config: &IcecastConfig, name: &MountName) -> Option<String> {
    let http_address =
        config.http_address.filter(|_| config.layout == Layout::WithSources && config.inlets.contains(name))?;
    Some(format!("http://{http_address}{LOGIN_PATH}?mount={}", percent_encode(name.as_str(), b"/.")))
}

/// Writes the hidden mount that encoders send to.
pub(super) fn inlet(doc: &mut Doc, config: &IcecastConfig, name: &MountName) {
    let Some(url) = url(config, name) else { return };
    doc.element("mount", &[("type", "normal")], |doc| {
        doc.leaf("mount-name", name.as_str());
        doc.leaf("hidden", "1");
        doc.leaf("public", "0");
        doc.leaf("charset", "UTF-8");
        match config.dialect {
            Dialect::V24 => {
                doc.element("authentication", &[("type", "url")], |doc| options(doc, config, &[("stream_auth", &url)]))
            }
            Dialect::V25 => {
                let rules = [
                    ("match-admin", "metadata"),
                    ("nomatch-admin", "*"),
                    ("nomatch-web", "*"),
                    ("allow-admin", "metadata"),
                ];
                role(doc, config, &url, "title", &rules);
            }
        }
    });
}

/// Writes the authentication settings of the feed's mount. Icecast 2.5 needs them, because its alias also sends
/// encoders to that mount.
pub(super) fn feed_authentication(doc: &mut Doc, config: &IcecastConfig, name: &MountName) {
    if let Some(url) = url(config, name).filter(|_| config.dialect == Dialect::V25) {
        let rules = [
            ("match-method", "source,put"),
            ("nomatch-admin", "*"),
            ("allow-method", "source,put"),
            ("allow-web", "*"),
            ("deny-admin", "*"),
            ("may-alter", "rewrite"),
        ];
        role(doc, config, &url, "source", &rules);
    }
}

fn role(doc: &mut Doc, config: &IcecastConfig, url: &str, action: &str, rules: &[(&str, &str)]) {
    doc.element("authentication", &[], |doc| {
        doc.element("role", &[&[("type", "url"), ("name", action)], rules].concat(), |doc| {
            options(doc, config, &[("client_add", url), ("action_add", action), ("header_auth", RESULT_HEADER)]);
        });
    });
}

fn options(doc: &mut Doc, config: &IcecastConfig, own: &[(&str, &str)]) {
    for (name, value) in own.iter().chain(&[("username", LOGIN_USER), ("password", &config.login_password)]) {
        doc.empty("option", &[("name", name), ("value", value)]);
    }
}
