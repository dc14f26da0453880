//! The YP protocol. A request is a form, and the directory responds in headers. The fields are those of Icecast's
//! `yp.c`.

use std::ops::RangeInclusive;

use autoradio_icy::{head::bounded_text, response::ResponseHead, target::percent_encode};

use super::{Broadcast, Listing, Session};

/// The accepted range of `TouchFreq`, the interval between updates of an entry, in seconds. The minimum is the same as
/// in Icecast. The maximum prevents a wrong value from stopping the updates permanently.
const TOUCH_INTERVAL_S: RangeInclusive<u64> = 30..=86_400;
/// Maximum length of a session id (`SID`), which every node stores. Directories send a UUID or a number.
const SID_BYTES_MAX: usize = 256;
/// Maximum length of a directory's error text (`YPMessage`) in the status. The text is sent to every node each second.
const MESSAGE_BYTES_MAX: usize = 200;

/// The result of a request.
pub(crate) type Outcome = Result<Accepted, Failure>;

/// A response with `YPResponse: 1`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Accepted {
    pub(super) id: String,
    pub(super) touch_interval_ms: Option<u64>,
}

/// Why a request failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    /// The directory did not accept the request.
    #[error("{reason}")]
    Refused { reason: String, touch_interval_ms: Option<u64> },
    /// The directory or the cluster is unavailable. An existing entry may still be valid.
    #[error("{0}")]
    Transient(String),
}

impl Accepted {
    /// Creates the session of a new entry from this response to an `add` request.
    pub(crate) fn session(&self, directory: &str, listing: &Listing) -> Result<Session, Failure> {
        let Self { id, touch_interval_ms } = self.clone();
        if id.is_empty() || id.len() > SID_BYTES_MAX {
            let reason = format!("the response has no session id (SID) of 1 to {SID_BYTES_MAX} bytes");
            return Err(Failure::Refused { reason, touch_interval_ms });
        }
        Ok(Session { directory: directory.to_owned(), id, touch_interval_ms, listing: listing.clone(), revision: 0 })
    }
}

/// Interprets the directory's response.
pub(crate) fn outcome(head: &ResponseHead) -> Outcome {
    let touch_interval_s = head.header("touchfreq").and_then(|seconds| seconds.parse::<u64>().ok());
    let touch_interval_ms =
        touch_interval_s.map(|seconds| seconds.clamp(*TOUCH_INTERVAL_S.start(), *TOUCH_INTERVAL_S.end()) * 1_000);
    let reason = match (head.header("ypresponse"), head.status) {
        (Some("1"), _) => {
            return Ok(Accepted { id: head.header("sid").unwrap_or_default().to_owned(), touch_interval_ms });
        }
        (Some(_), _) => {
            let message = head.header("ypmessage").filter(|message| !message.is_empty());
            format!(
                "it rejected the request with \"{}\"",
                bounded_text(message.unwrap_or("no reason given"), MESSAGE_BYTES_MAX)
            )
        }
        (None, status @ (408 | 429 | 500..)) => return Err(Failure::Transient(format!("it returned HTTP {status}"))),
        (None, status @ 300..400) => {
            format!("the directory server responded with a redirect (HTTP {status}); set the directory's new URL")
        }
        (None, status) => format!("the response (HTTP {status}) has no YPResponse header; check the directory's URL"),
    };
    Err(Failure::Refused { reason, touch_interval_ms })
}

fn form(fields: &[(&str, &str)]) -> String {
    let field = |(name, value): &(&str, &str)| format!("{name}={}", percent_encode(value, b"-._~"));
    fields.iter().map(field).collect::<Vec<_>>().join("&")
}

fn number(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}

/// The body of the request that creates an entry.
pub(crate) fn add(broadcast: &Broadcast) -> String {
    let (listing, (sample_rate, channels)) = (&broadcast.listing, broadcast.sample_rate_and_channels.unzip());
    form(&[
        ("action", "add"),
        ("sn", &listing.name),
        ("genre", &listing.genre),
        ("cpswd", ""),
        ("desc", &listing.description),
        ("url", &listing.url),
        ("listenurl", &listing.listen_url),
        ("type", &listing.content_type),
        ("stype", &listing.subtype),
        ("b", &number(broadcast.kbit_per_s)),
        ("samplerate", &number(sample_rate)),
        ("channels", &number(channels)),
    ])
}

/// The body of the request that keeps an entry alive, and updates its title and listeners.
pub(crate) fn touch(id: &str, broadcast: &Broadcast) -> String {
    form(&[
        ("action", "touch"),
        ("sid", id),
        ("st", &broadcast.title),
        ("listeners", &broadcast.listeners.to_string()),
        ("max_listeners", &broadcast.max_listeners.to_string()),
        ("stype", &broadcast.listing.subtype),
    ])
}

/// The body of the request that deletes an entry.
pub(crate) fn remove(id: &str) -> String {
    form(&[("action", "remove"), ("sid", id)])
}
