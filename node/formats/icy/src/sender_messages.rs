//! Control messages between a node and a sender (`radioctl send`), which is a source that numbers its frames.
//!
//! The sender makes a source request with an `Upgrade` header. After the 101 response the sender writes frames, and the
//! node writes [`Report`]s, one line of JSON each.

use std::{collections::BTreeMap, fmt::Write, net::SocketAddr};

use autoradio_text::MountName;
use serde::{Deserialize, Serialize};

use crate::{
    head::{MAX_ICE_VALUE_BYTES, RequestHead, basic_authorization, bounded_text},
    paths::{STREAM_PREFIX, url_path},
};

/// The start of the message that rejects a DJ outside their time slot. `radioctl send` recognizes it.
pub const OUTSIDE_SLOT: &str = "outside the DJ's time slot";

/// Interval between a node's progress reports to a sender. If the node loses power, the sender notices only because the
/// reports stop.
pub const REPORT_INTERVAL_MS: u64 = 100;
/// A source has stalled after this long without data. Encoders send several times a second.
pub const SOURCE_STALLED_MS: u64 = 3_000;
/// Maximum length of a report line.
pub const REPORT_BYTES_MAX: usize = 16 * 1024;
/// The HTTP response that accepts a connection from `radioctl send`.
pub const SWITCHING_PROTOCOLS: &[u8] =
    b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: autoradio-send/1\r\n\r\n";
/// Maximum number of node addresses in a report. Even if each node has both an IPv4 and an IPv6 address, the list has
/// more nodes than can fail without the cluster losing its majority.
pub const ADDRESSES_MAX: usize = 16;
const PROTOCOL: &str = "autoradio-send/1";

/// Details of a sender's request. The request omits these headers if all values are the defaults.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SenderOptions {
    /// Whether the input is live. If so, the node drops the audio for any period in which a fallback or another source
    /// was playing.
    pub is_live: bool,
    /// Whether the stream was already on air through an earlier connection.
    pub is_resumed: bool,
    /// Whether the sender wants this connection only if the node is part of the majority. The sender sets this while it
    /// is still connected to another node, which has lost contact with the majority.
    pub needs_majority: bool,
    /// How long a live stream has waited for its first node, in milliseconds.
    pub waited_ms: u32,
}

impl SenderOptions {
    const TOKENS: [&str; 3] = ["live", "resumed", "majority"];

    /// The options of a request.
    #[must_use]
    pub fn from_head(head: &RequestHead) -> Self {
        let [is_live, is_resumed, needs_majority] =
            Self::TOKENS.map(|token| head.has_token("autoradio-options", token));
        let waited_ms = head.header("autoradio-waited-ms").and_then(|ms| ms.parse().ok()).unwrap_or(0);
        Self { is_live, is_resumed, needs_majority, waited_ms }
    }

    fn header_lines(self) -> String {
        let tokens = Self::TOKENS.into_iter().zip([self.is_live, self.is_resumed, self.needs_majority]);
        let tokens: Vec<_> = tokens.filter_map(|(token, is_set)| is_set.then_some(token)).collect();
        format!("Autoradio-Options: {}\r\nAutoradio-Waited-Ms: {}\r\n", tokens.join(", "), self.waited_ms)
    }
}

/// A sender's request to publish to a mount.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The mount to publish to.
    pub mount: &'a MountName,
    /// The value of the `Host` header.
    pub host: &'a str,
    /// User and password.
    pub login: (&'a str, &'a str),
    /// The sender's id and the number of this connection.
    pub sender: (u64, u64),
    /// How the node should treat this sender.
    pub options: SenderOptions,
    /// The stream's MIME type.
    pub content_type: &'a str,
    /// The encoder's stream information, in the form of [`RequestHead::ice`].
    pub ice: &'a BTreeMap<String, String>,
}

impl Request<'_> {
    /// Formats the request head.
    #[must_use]
    pub fn head(&self) -> String {
        let clean = |text| bounded_text(text, MAX_ICE_VALUE_BYTES);
        let mut head = format!(
            "PUT {STREAM_PREFIX}{} HTTP/1.1\r\nHost: {}\r\nAuthorization: {}\r\nUser-Agent: radioctl/{}\r\n\
             Connection: Upgrade\r\nUpgrade: {PROTOCOL}\r\nAutoradio-Sender: {:x}.{}\r\nContent-Type: {}\r\n",
            url_path(self.mount),
            clean(self.host),
            basic_authorization(self.login.0, self.login.1),
            env!("CARGO_PKG_VERSION"),
            self.sender.0,
            self.sender.1,
            clean(self.content_type),
        );
        if self.options != SenderOptions::default() {
            head += &self.options.header_lines();
        }
        for (name, value) in self.ice {
            let _infallible = write!(head, "Ice-{}: {}\r\n", clean(name), clean(value));
        }
        head + "\r\n"
    }
}

/// Builds a request that only checks credentials: a metadata update without a song.
#[must_use]
pub fn login_check(mount: &MountName, host: &str, (user, password): (&str, &str)) -> String {
    let query = url::form_urlencoded::Serializer::new(String::new()).append_pair("mount", mount.as_str()).finish();
    let (host, login) = (bounded_text(host, MAX_ICE_VALUE_BYTES), basic_authorization(user, password));
    format!("GET /admin/metadata?mode=updinfo&{query} HTTP/1.0\r\nHost: {host}\r\nAuthorization: {login}\r\n\r\n")
}

/// The sender's id and connection number, or `None` if the request is from an ordinary source.
#[must_use]
pub fn sender_of(head: &RequestHead) -> Option<(u64, u64)> {
    let (id, turn) =
        head.header("autoradio-sender").filter(|_| head.has_token("upgrade", PROTOCOL))?.split_once('.')?;
    Some((u64::from_str_radix(id, 16).ok()?, turn.parse().ok()?))
}

/// A node's progress report to a sender. Missing fields have their defaults, so that different versions interoperate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// Set in the first report. Without it, the sender of 1.1.0 removes the tags from its titles.
    #[serde(skip_serializing_if = "is_default")]
    pub takes_tags: bool,
    /// The sequence number of the first chunk that the node does not have. The first report takes this number from the
    /// mount log; it is `None` if the log has no audio from this sender.
    #[serde(skip_serializing_if = "is_default")]
    pub next: Option<u64>,
    /// Chunks below this number arrived while another source was on air, and must not be sent again.
    #[serde(skip_serializing_if = "is_default")]
    pub passed: u64,
    /// Whether another source is on air.
    #[serde(skip_serializing_if = "is_default")]
    pub waits: bool,
    /// Whether the node may be cut off from the majority, so that the sender should move to another node.
    #[serde(skip_serializing_if = "is_default")]
    pub alone: bool,
    /// The node's name. It is sent in the first report.
    #[serde(skip_serializing_if = "is_default")]
    pub node: String,
    /// The nodes that the sender can fail over to, best first. Only some reports include them.
    #[serde(skip_serializing_if = "is_default")]
    pub nodes: Vec<Address>,
    /// The reason why the sender must not reconnect. Set only in the final report, and empty otherwise.
    #[serde(skip_serializing_if = "is_default")]
    pub refused: String,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Report {
    /// Serializes the report as one line of JSON, including the newline.
    #[must_use]
    pub fn line(&self) -> Vec<u8> {
        let mut line = serde_json::to_vec(self).expect("a report always serializes to JSON");
        line.push(b'\n');
        line
    }

    /// Parses one line of JSON. Returns `None` if it is not a valid report.
    #[must_use]
    pub fn from_line(line: &[u8]) -> Option<Self> {
        serde_json::from_slice(line).ok()
    }
}

/// The address at which a node accepts sources. It includes the IP address, because the nodes that serve DNS may be
/// down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// The host name, which is also checked against the node's certificate.
    pub host: String,
    /// The socket address to connect to.
    pub at: SocketAddr,
}

impl Address {
    /// The host as written in a `Host` header, with an IPv6 address in brackets.
    #[must_use]
    pub fn authority(&self) -> String {
        if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::head::{HeadResult, parse_head};

    #[test]
    fn sender_request_is_a_source_request_on_the_stream_path() {
        let (mount, sender) = (MountName::parse("/live.mp3").unwrap(), (u64::MAX - 1, 3));
        let ice = BTreeMap::from([("name".to_owned(), "Night\r\nHost: other".to_owned())]);
        let login = ("anna", "pass:word");
        let options = SenderOptions { is_live: true, is_resumed: false, needs_majority: true, waited_ms: 1_234 };
        let text =
            Request { mount: &mount, host: "a", login, sender, options, content_type: "audio/aac", ice: &ice }.head();
        let head = |text: &str| match parse_head(text.as_bytes()) {
            HeadResult::Head { head, .. } => head,
            other => panic!("{other:?}"),
        };
        assert_eq!((head(&text).method.as_str(), head(&text).path.as_str()), ("PUT", "/_stream/live.mp3"));
        assert_eq!(sender_of(&head(&text)), Some(sender));
        assert_eq!(SenderOptions::from_head(&head(&text)), options);
        assert_eq!(head(&text).basic_auth(), Some(("anna".into(), "pass:word".into())));
        assert_eq!(head(&text).ice()["name"], "NightHost: other");
        assert_eq!(sender_of(&head(&text.replace("send/1", "send/2"))), None);
    }

    #[test]
    fn reports_omit_defaults_and_ignore_unknown_fields() {
        let report = Report { next: Some(0), ..Report::default() };
        assert_eq!(report.line(), b"{\"next\":0}\n");
        assert_eq!(Report::from_line(br#"{"next":0,"later":[1]}"#), Some(report));
    }
}
