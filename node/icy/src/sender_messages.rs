//! What a node and a sender that numbers its frames (`radioctl send`) say to each other, beside the frames.
//!
//! The sender asks as a source does, for another protocol. After the 101 it sends frames, and the node [`Report`]s, one line of JSON each.

use std::{collections::BTreeMap, fmt::Write, net::SocketAddr};

use autoradio_machine::{MountName, SenderTurn};
use serde::{Deserialize, Serialize};

use crate::{
    head::{MAX_ICE_VALUE_BYTES, RequestHead, basic_authorization, bounded_text},
    paths::{STREAM_PREFIX, url_path},
};

/// How often a node reports, in milliseconds: a machine that lost its power says nothing else.
pub const REPORT_EVERY_MS: u64 = 100;
/// A longer line is no report.
pub const REPORT_BYTES_MAX: usize = 16 * 1024;
/// The answer to a sender that is let in.
pub const SWITCHED: &[u8] =
    b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: autoradio-send/1\r\n\r\n";
/// Addresses that a sender is told of: more than a majority of voters can lose, of both families.
pub const ADDRESSES_MAX: usize = 16;
const PROTOCOL: &str = "autoradio-send/1";

/// Details of a sender's request, as tokens in `Autoradio-Options`. An earlier sender sends none, and is treated as a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SenderOptions {
    /// The input is live, so audio that another programme has covered is dropped.
    pub is_live: bool,
    /// The stream has been on air through an earlier connection.
    pub is_resumed: bool,
    /// The sender has a working connection to a node without a majority. It moves only to a node that has one.
    pub needs_majority: bool,
}

impl SenderOptions {
    const TOKENS: [&str; 3] = ["live", "resumed", "majority"];

    /// The options of a request.
    #[must_use]
    pub fn of(head: &RequestHead) -> Self {
        let [is_live, is_resumed, needs_majority] =
            Self::TOKENS.map(|token| head.has_token("autoradio-options", token));
        Self { is_live, is_resumed, needs_majority }
    }

    fn header_value(self) -> String {
        let tokens = Self::TOKENS.into_iter().zip([self.is_live, self.is_resumed, self.needs_majority]);
        tokens.filter_map(|(token, is_set)| is_set.then_some(token)).collect::<Vec<_>>().join(", ")
    }
}

/// What a sender asks for.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The mount.
    pub mount: &'a MountName,
    /// What the node is called.
    pub host: &'a str,
    /// User and password.
    pub login: (&'a str, &'a str),
    /// Who it is.
    pub sender: SenderTurn,
    /// How the node is to treat it.
    pub options: SenderOptions,
    /// The stream's MIME type.
    pub content_type: &'a str,
    /// What the encoder says of itself, as [`RequestHead::ice`] has it.
    pub ice: &'a BTreeMap<String, String>,
}

impl Request<'_> {
    /// Its head.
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
            self.sender.id,
            self.sender.turn,
            clean(self.content_type),
        );
        if self.options != SenderOptions::default() {
            head += &format!("Autoradio-Options: {}\r\n", self.options.header_value());
        }
        for (name, value) in self.ice {
            let _is_a_string = write!(head, "Ice-{}: {}\r\n", clean(name), clean(value));
        }
        head + "\r\n"
    }
}

/// The head of a request that only tries a login: a title without a song.
#[must_use]
pub fn login_check(mount: &MountName, host: &str, (user, password): (&str, &str)) -> String {
    let query = url::form_urlencoded::Serializer::new(String::new()).append_pair("mount", mount.as_str()).finish();
    let (host, login) = (bounded_text(host, MAX_ICE_VALUE_BYTES), basic_authorization(user, password));
    format!("GET /admin/metadata?mode=updinfo&{query} HTTP/1.0\r\nHost: {host}\r\nAuthorization: {login}\r\n\r\n")
}

/// Who a source is, if it numbers its frames.
#[must_use]
pub fn sender_of(head: &RequestHead) -> Option<SenderTurn> {
    let (id, turn) =
        head.header("autoradio-sender").filter(|_| head.has_token("upgrade", PROTOCOL))?.split_once('.')?;
    Some(SenderTurn { id: u64::from_str_radix(id, 16).ok()?, turn: turn.parse().ok()? })
}

/// What a node tells a sender. Versions meet here: what is not said has its default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The number of the first piece that the node lacks. In the first report: by its log, and `None` where that has nothing of this
    /// sender.
    #[serde(skip_serializing_if = "is_default")]
    pub next: Option<u64>,
    /// What is below this number came while another source was heard, and is never to be sent again.
    #[serde(skip_serializing_if = "is_default")]
    pub passed: u64,
    /// Whether another source is heard now.
    #[serde(skip_serializing_if = "is_default")]
    pub waits: bool,
    /// Whether the node may be cut off from a majority ([`should_be_left`]).
    #[serde(skip_serializing_if = "is_default")]
    pub alone: bool,
    /// The node's name, in the first report.
    #[serde(skip_serializing_if = "is_default")]
    pub node: String,
    /// Where the sender can go on, best first; now and then.
    #[serde(skip_serializing_if = "is_default")]
    pub nodes: Vec<Address>,
    /// In the last report, why the sender is not to come back.
    #[serde(skip_serializing_if = "is_default")]
    pub refused: String,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Report {
    /// As it is sent.
    #[must_use]
    pub fn line(&self) -> Vec<u8> {
        let mut line = serde_json::to_vec(self).expect("a report is plain data");
        line.push(b'\n');
        line
    }

    /// From a line.
    #[must_use]
    pub fn of_line(line: &[u8]) -> Option<Self> {
        serde_json::from_slice(line).ok()
    }
}

/// Where a node takes sources. An address, since names are served by the very nodes that may be dead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// What it is called, also by its certificate.
    pub host: String,
    /// What is connected to.
    pub at: SocketAddr,
}

impl Address {
    /// What it is called in `Host`.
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
    fn a_senders_request_is_a_sources_that_is_never_redirected() {
        let (mount, sender) = (MountName::parse("/live.mp3").unwrap(), SenderTurn { id: u64::MAX - 1, turn: 3 });
        let ice = BTreeMap::from([("name".to_owned(), "Night\r\nHost: other".to_owned())]);
        let login = ("anna", "pass:word");
        let options = SenderOptions { is_live: true, is_resumed: false, needs_majority: true };
        let text =
            Request { mount: &mount, host: "a", login, sender, options, content_type: "audio/aac", ice: &ice }.head();
        let head = |text: &str| match parse_head(text.as_bytes()) {
            HeadResult::Head { head, .. } => head,
            other => panic!("{other:?}"),
        };
        assert_eq!((head(&text).method.as_str(), head(&text).path.as_str()), ("PUT", "/_stream/live.mp3"));
        assert_eq!(sender_of(&head(&text)), Some(sender));
        assert_eq!(SenderOptions::of(&head(&text)), options);
        assert_eq!(head(&text).basic_auth(), Some(("anna".into(), "pass:word".into())));
        assert_eq!(head(&text).ice()["name"], "NightHost: other");
        assert_eq!(sender_of(&head(&text.replace("send/1", "send/2"))), None);
    }

    #[test]
    fn reports_are_short_and_bear_what_later_versions_add() {
        let report = Report { next: Some(0), ..Report::default() };
        assert_eq!(report.line(), b"{\"next\":0}\n");
        assert_eq!(Report::of_line(br#"{"next":0,"later":[1]}"#), Some(report));
    }
}
