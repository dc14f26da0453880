//! Icecast's URL authentication: how it is told to ask the daemon about sources, what it asks, and what it is answered.
//!
//! 2.4 leads only listeners by aliases. 2.5 leads sources so as well, to the feed's path, and is told in the answer to put them back.

use std::{collections::BTreeSet, net::IpAddr};

use autoradio_icy::{head::RequestHead, target::percent_encode};
use autoradio_machine::{Catalog, MountName};

use super::{Dialect, Doc, IcecastConfig, Layout};

/// Where the front is asked.
pub const LOGIN_PATH: &str = "/admin/icecast-login";
/// Who asks.
pub const LOGIN_USER: &str = "icecast";
/// The header of 2.5's answers; 2.4 has one by default.
const RESULT: &str = "x-icecast-auth-result";

/// Each mount that Icecast asks about has a thread there, and in a reload new listeners wait 85 ms for each (measured with 2.4.4).
const INLETS_MAX: usize = 50;

/// The mounts whose sources may send to an Icecast: the oldest. The front serves those of the others.
#[must_use]
pub fn with_inlets(catalog: &Catalog) -> BTreeSet<MountName> {
    let mut mounts: Vec<_> = catalog.mounts.keys().collect();
    mounts.sort_by_cached_key(|name| catalog.created(name));
    mounts.into_iter().take(INLETS_MAX).cloned().collect()
}

/// What Icecast asks.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// For which mount.
    pub mount: MountName,
    /// Whether a title is sent, and no sound; `None` where that is not known, since 2.4 says so of every source whose path came
    /// percent-encoded.
    pub is_title: Option<bool>,
    /// The encoder's address.
    pub from: IpAddr,
    /// The name that it gave.
    pub user: String,
    /// The password that it gave.
    pub password: String,
    /// Its program; 2.4 does not say.
    pub agent: Option<String>,
}

impl Login {
    /// From a request and its form.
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

/// What Icecast is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// An encoder may send, at the mount's own path.
    Source(&'a MountName),
    /// It may do what it asked for, where it did.
    Granted,
    /// It may not.
    Refused,
}

impl Verdict<'_> {
    /// The whole answer, in the words of both versions.
    #[must_use]
    pub fn answer(self) -> String {
        let granted = format!("icecast-auth-user: 1\r\n{RESULT}: ok\r\n");
        let headers = match self {
            Self::Source(mount) => {
                format!("{granted}x-icecast-auth-alter-action: rewrite\r\nx-icecast-auth-alter-argument: {mount}\r\n")
            }
            Self::Granted => granted,
            Self::Refused => format!("{RESULT}: failed\r\n"),
        };
        format!("HTTP/1.0 200 OK\r\n{headers}Content-Length: 0\r\n\r\n")
    }
}

/// Where Icecast asks about a mount; `None` where it takes no sources.
fn url(config: &IcecastConfig, name: &MountName) -> Option<String> {
    let front = config.front.filter(|_| config.layout == Layout::WithSources && config.inlets.contains(name))?;
    Some(format!("http://{front}{LOGIN_PATH}?mount={}", percent_encode(name.as_str(), b"/.")))
}

/// The mount that encoders send to.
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
                let may = [
                    ("match-admin", "metadata"),
                    ("nomatch-admin", "*"),
                    ("nomatch-web", "*"),
                    ("allow-admin", "metadata"),
                ];
                role(doc, config, &url, "title", &may);
            }
        }
    });
}

/// What the feed's mount has, at which 2.5 meets encoders.
pub(super) fn of_feed(doc: &mut Doc, config: &IcecastConfig, name: &MountName) {
    if let Some(url) = url(config, name).filter(|_| config.dialect == Dialect::V25) {
        let may = [
            ("match-method", "source,put"),
            ("nomatch-admin", "*"),
            ("allow-method", "source,put"),
            ("allow-web", "*"),
            ("deny-admin", "*"),
            ("may-alter", "rewrite"),
        ];
        role(doc, config, &url, "source", &may);
    }
}

fn role(doc: &mut Doc, config: &IcecastConfig, url: &str, action: &str, may: &[(&str, &str)]) {
    doc.element("authentication", &[], |doc| {
        doc.element("role", &[&[("type", "url"), ("name", action)], may].concat(), |doc| {
            options(doc, config, &[("client_add", url), ("action_add", action), ("header_auth", RESULT)]);
        });
    });
}

fn options(doc: &mut Doc, config: &IcecastConfig, own: &[(&str, &str)]) {
    for (name, value) in own.iter().chain(&[("username", LOGIN_USER), ("password", &config.login_password)]) {
        doc.empty("option", &[("name", name), ("value", value)]);
    }
}
