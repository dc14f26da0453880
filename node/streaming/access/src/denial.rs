//! The reasons for rejecting or disconnecting a listener.

use autoradio_icy::response_heads::RefusalReason;

use crate::{applicant::QUERY_BYTES_MAX, link::LinkError};

/// Why a listener may not listen. The message is for the listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// The listener's address or user agent is banned.
    #[error("the station has banned this address or player")]
    Banned,
    /// The mount is not available in the listener's country.
    #[error("this stream is not available in your country")]
    Country,
    /// The mount has a list of allowed countries, and this node has no country database.
    #[error("this node cannot determine your country, because its country database is missing; try again later")]
    NoCountryDatabase,
    /// The mount needs a signed link, and the request has none.
    #[error("this stream is private; open it with a signed link from the station")]
    NoLink,
    /// The request's link is not valid.
    #[error("{0}; get a new link from the station")]
    Link(LinkError),
    /// The mount needs a login, and the request has none.
    #[error("this stream needs a username and a password")]
    NoLogin,
    /// The account does not exist, or the password is wrong.
    #[error("the username or the password is wrong")]
    WrongLogin,
    /// The mount's authentication backend has rejected the listener.
    #[error("the station has rejected the login")]
    BackendRejected,
    /// The mount's authentication backend is unreachable, too slow or broken.
    #[error("the station's authentication server is not responding; try again later")]
    BackendFailed,
    /// Too many listeners are being checked.
    #[error("too many listeners are being authenticated; try again later")]
    Busy,
    /// The listener's credentials do not satisfy the mount's current rules.
    #[error("you no longer have access to this stream")]
    Revoked,
    /// The mount inherited its rules from a mount that was deleted.
    #[error("this stream is closed, because its source was deleted")]
    Closed,
    /// The listener has reached the time limit.
    #[error("the maximum listening time is over")]
    TimeUp,
    /// The URL's query is too long to keep and pass on.
    #[error("the URL's query is longer than {QUERY_BYTES_MAX} bytes")]
    QueryTooLong,
}

impl Denial {
    /// The value of the label `reason` in the metrics.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Banned => "banned",
            Self::Country => "country",
            Self::NoCountryDatabase => "no_country_database",
            Self::NoLink => "no_link",
            Self::Link(LinkError::WrongSignature) => "wrong_link",
            Self::Link(LinkError::Expired) => "expired_link",
            Self::NoLogin => "no_login",
            Self::WrongLogin => "wrong_login",
            Self::BackendRejected => "backend_rejected",
            Self::BackendFailed => "backend_failed",
            Self::Busy => "busy",
            Self::Revoked | Self::Closed => "revoked",
            Self::TimeUp => "time_limit",
            Self::QueryTooLong => "query_too_long",
        }
    }
}

impl From<Denial> for RefusalReason {
    fn from(denial: Denial) -> Self {
        match denial {
            // Status 401 makes players prompt for a login.
            Denial::NoLogin | Denial::WrongLogin | Denial::BackendRejected => Self::Unauthorized,
            Denial::NoCountryDatabase | Denial::BackendFailed | Denial::Busy => Self::Busy(denial.to_string()),
            Denial::QueryTooLong => Self::Other(400, denial.to_string()),
            Denial::Banned
            | Denial::Country
            | Denial::NoLink
            | Denial::Link(_)
            | Denial::Revoked
            | Denial::Closed
            | Denial::TimeUp => Self::Other(403, denial.to_string()),
        }
    }
}
