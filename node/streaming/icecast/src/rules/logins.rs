//! Parses the requests of Icecast's URL authentication, and builds the responses. `authentication` writes the
//! configuration that causes these requests.

use std::net::IpAddr;

use autoradio_icy::{
    head::RequestHead,
    target::{percent_decode, percent_encode},
};
use autoradio_machine::MountName;

/// The user name in Icecast's authentication requests.
pub const LOGIN_USER: &str = "icecast";
/// The response header from which Icecast 2.5 reads the authentication result. Icecast 2.4 uses its default header
/// instead.
pub(super) const RESULT_HEADER: &str = "x-icecast-auth-result";
/// The value of the form field `action` for every client other than an encoder.
pub(super) const LISTENER_ACTION: &str = "listener_add";
/// A value of the query parameter `check`. For clients other than encoders, this parameter selects the kind of
/// [`AuthRequest`].
pub(super) const CHECK_BANS: &str = "bans";
pub(super) const CHECK_PATH: &str = "path";
pub(super) const CHECK_STATUS: &str = "status";

/// An authentication request from Icecast.
#[derive(Clone, PartialEq, Eq)]
pub enum AuthRequest {
    /// An encoder connects or sends a title.
    Encoder(Login),
    /// A listener connects. Icecast sends this request only while the cluster has bans.
    Listener {
        /// The listener's address.
        from: IpAddr,
        /// The listener's user agent; empty if it sent none.
        agent: String,
    },
    /// A client requests a path that has no alias in Icecast's configuration, such as a file, or the path for encoders
    /// of a mount that was just created. Holds the path if it is a valid mount name.
    Path(Option<MountName>),
    /// A client requests `/status-json.xsl`. Holds the value of `?mount=`.
    Status(Option<String>),
}

/// An encoder's login.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// The path that the encoder wants to use. It is not necessarily the name of a mount.
    pub path: String,
    /// Whether this is a title update rather than a source connection. `None` if unknown, because Icecast 2.4 reports
    /// every source with a percent-encoded path as a title update.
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

impl AuthRequest {
    /// Parses a request's head and form-encoded body.
    #[must_use]
    pub fn parse(head: &RequestHead, form: &[u8]) -> Option<Self> {
        let field = |name| form_field(form, name);
        let (action, from) = (field("action")?, field("ip")?.parse::<IpAddr>().ok()?.to_canonical());
        if action == LISTENER_ACTION {
            let target = field("mount")?;
            let (path, query) = target.split_once('?').unwrap_or((target.as_str(), ""));
            return match head.parameter("check")? {
                CHECK_BANS => {
                    Some(Self::Listener { from, agent: field("agent").filter(|it| it != "-").unwrap_or_default() })
                }
                CHECK_PATH => {
                    let path = percent_decode(path.as_bytes())?;
                    Some(Self::Path(MountName::parse(&String::from_utf8_lossy(&path)).ok()))
                }
                CHECK_STATUS => Some(Self::Status(form_field(query.as_bytes(), "mount"))),
                _ => None,
            };
        }
        // Prefer the mount in the URL's query. With Icecast 2.5, the form's `mount` field holds the client's request
        // target instead.
        let path = head.parameter("mount").map(str::to_owned).or_else(|| field("mount"))?;
        let is_plain = percent_encode(&path, b"/-._") == path;
        Some(Self::Encoder(Login {
            path,
            is_title: if field("admin").is_some() { is_plain.then_some(true) } else { Some(action == "title") },
            from,
            user: field("user").unwrap_or_default(),
            password: field("pass").unwrap_or_default(),
            agent: field("agent"),
        }))
    }
}

fn form_field(form: &[u8], name: &str) -> Option<String> {
    url::form_urlencoded::parse(form).find(|(key, _)| key == name).map(|(_, text)| text.into_owned())
}

/// The result of an authentication request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict<'a> {
    /// The encoder is accepted, and sends to the mount's own path. Icecast 2.5 applies listener aliases to sources too,
    /// so the response restores the original path.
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

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};
    use autoradio_placement::example::name;

    use super::*;

    fn parse(query: &str, form: &str) -> AuthRequest {
        let text = format!("POST /admin/icecast-login{query} HTTP/1.1\r\n\r\n");
        let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
        AuthRequest::parse(&head, format!("ip=::ffff:192.0.2.1&{form}").as_bytes()).unwrap()
    }

    #[test]
    fn each_kind_of_request_is_recognized() {
        let client =
            |check: &str, form: &str| parse(&format!("?check={check}"), &format!("action=listener_add&{form}"));
        let from = IpAddr::from([192, 0, 2, 1]);
        assert!(client("bans", "mount=%2fa&agent=-") == AuthRequest::Listener { from, agent: String::new() });
        assert!(client("path", "mount=%2f%2561%3fx") == AuthRequest::Path(Some(name("/a"))));
        assert!(client("status", "mount=%2fs%3fmount%3d%252Fa") == AuthRequest::Status(Some("/a".into())));
        for (query, form, is_title) in [
            ("", "action=stream_auth&mount=%2fa", false),
            ("", "action=stream_auth&mount=%2fa&admin=1", true),
            ("?mount=/a", "action=title&mount=%2fadmin%2fmetadata", true),
        ] {
            let AuthRequest::Encoder(login) = parse(query, form) else { panic!("{form}") };
            assert_eq!((login.path.as_str(), login.is_title), ("/a", Some(is_title)));
        }
    }
}
