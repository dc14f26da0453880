//! The requests and responses of Icecast's URL authentication.

use autoradio_icy::{paths::url_path, response::ResponseHead, target::percent_encode};
use autoradio_machine::{Mount, MountName};
use autoradio_stream::logs::Departure;

use crate::{Applicant, keys::Login};

/// The `action` value that is sent to the backend when a new listener connects.
pub(crate) const ADD: &str = "listener_add";
/// The action of the request for a listener who has left.
pub(crate) const REMOVE: &str = "listener_remove";

/// The data about a listener that both `listener_add` and `listener_remove` contain.
pub(crate) struct Caller<'a> {
    pub(crate) applicant: Applicant<'a>,
    pub(crate) login: Option<&'a Login>,
    pub(crate) server: &'a str,
    pub(crate) port: u16,
    pub(crate) id: u32,
}

impl Caller<'_> {
    /// Builds the form body of the `listener_add` request to the authentication backend of the mount `name`.
    pub(crate) fn add_form(&self, name: &MountName, mount: &Mount) -> String {
        let prefix = mount.auth_header_prefix.as_deref().unwrap_or_default();
        let forwarded = mount.auth_forward_headers.iter().filter_map(|header| {
            let value = self.applicant.head.header(&header.to_ascii_lowercase())?;
            Some(field(&format!("{prefix}{header}"), value))
        });
        std::iter::once(self.form(ADD, name)).chain(forwarded).collect::<Vec<_>>().join("&")
    }

    /// The prepared `listener_remove`, if the mount has a URL for it.
    pub(crate) fn departure(&self, name: &MountName, mount: &Mount) -> Option<Departure> {
        let url = mount.auth_remove_url.clone()?;
        Some(Departure { mount: name.clone(), url, form: self.form(REMOVE, name), authorization: self.authorization() })
    }

    /// The `Authorization` header with the listener's login. As in Icecast, a backend receives this header if its own
    /// URL has no credentials.
    pub(crate) fn authorization(&self) -> Option<String> {
        self.login.map(Login::authorization)
    }

    /// Builds the form fields that are common to the requests for adding and removing a listener. The field `mount`
    /// names the mount on which the backend is configured, because a backend does not know HLS paths or derived mounts.
    fn form(&self, action: &str, name: &MountName) -> String {
        let query = self.applicant.station_query();
        let target = if query.is_empty() { url_path(name) } else { format!("{}?{query}", url_path(name)) };
        let agent = Some(self.applicant.user_agent()).filter(|agent| !agent.is_empty()).unwrap_or("-");
        [
            field("action", action),
            field("server", self.server),
            field("port", &self.port.to_string()),
            field("client", &self.id.to_string()),
            field("mount", &target),
            field("user", self.login.map_or("", |login| &login.user)),
            field("pass", self.login.map_or("", |login| &login.password)),
            field("ip", &self.applicant.ip().to_string()),
            field("agent", agent),
        ]
        .join("&")
    }
}

fn field(name: &str, value: &str) -> String {
    format!("{}={}", percent_encode(name, b"-._"), percent_encode(value, b"-._"))
}

/// A backend's decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Admitted {
        limit_s: Option<u32>,
    },
    Rejected,
    /// The response is a server error without a decision.
    Failed,
}

/// Reads the backend's response to `listener_add`. As in Icecast, a header that admits the listener takes effect
/// regardless of the status code.
pub(crate) fn verdict(mount: &Mount, response: &ResponseHead) -> Verdict {
    let is_admitted = match mount.auth_header.as_deref().map(split_header) {
        // Icecast compares only the start of a configured header.
        Some((name, wanted)) => response.headers.iter().any(|(its_name, value)| {
            its_name.eq_ignore_ascii_case(name)
                && value.get(..wanted.len()).is_some_and(|start| start.eq_ignore_ascii_case(wanted))
        }),
        None => {
            response.header("icecast-auth-user") == Some("1")
                || response.header("x-icecast-auth-result").is_some_and(|result| result.eq_ignore_ascii_case("ok"))
        }
    };
    if !is_admitted {
        return if response.status >= 500 { Verdict::Failed } else { Verdict::Rejected };
    }
    let limit = match &mount.auth_timelimit_header {
        Some(header) => response.header(&split_header(header).0.to_ascii_lowercase()),
        None => response.header("icecast-auth-timelimit").or_else(|| response.header("x-icecast-auth-timelimit")),
    };
    // Icecast ignores whatever follows the digits, such as a fraction.
    let digits = limit.and_then(|limit| limit.split(|c: char| !c.is_ascii_digit()).next());
    Verdict::Admitted { limit_s: digits.and_then(|digits| digits.parse().ok()) }
}

fn split_header(header: &str) -> (&str, &str) {
    header.split_once(':').map_or((header, ""), |(name, value)| (name, value.trim()))
}
