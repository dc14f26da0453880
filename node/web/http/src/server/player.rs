//! Detects from a listener's request which format changes the listener's player cannot decode. See
//! `docs/architecture.md` for the measurements.

use autoradio_description::{Codec, StreamDescription};
use autoradio_icy::head::RequestHead;
use autoradio_media::Change;
use serde::{Deserialize, Serialize};

/// The newest libavformat major version that is known to keep playing after a stream change (ffmpeg 7.0). The
/// libavformat in ffmpeg 9.0 does not pass new Vorbis codebooks to the decoder, and stops when the sample rate or the
/// channel count changes.
const LAVF_VERSION_MAX: u32 = 61;
/// A range request that ends at or before this byte offset is treated as a player's probe of the stream.
const PROBE_BYTES_MAX: u64 = 1024;

/// The limitations of a player.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Player {
    /// The player plays only the first stream of an Ogg chain, and then falls silent.
    pub(crate) one_chain: bool,
    /// The player produces noise or silence when the codec setup changes.
    one_setup: bool,
    /// The player fails or falls silent when the format changes.
    one_format: bool,
    /// The player fails or falls silent when the format of MP3 or AAC frames changes.
    #[serde(default)]
    one_rate: bool,
    /// Whether the request is a probe, which does not count as a listener. Apple's players first request two bytes, and
    /// then open a second connection for the stream while the first keeps loading. The node responds to the probe with
    /// more than two bytes, because phones would otherwise not request titles on the second connection.
    pub(crate) is_probe: bool,
}

impl Player {
    /// A transcoder of this node. It reconnects at once, does not count as a listener, and needs no titles.
    pub(crate) const TRANSCODER: Self =
        Self { one_chain: true, one_rate: false, one_setup: true, one_format: true, is_probe: true };

    /// Detects the player of a request. `chain` is the mount's setting for whether Ogg is sent as a chain.
    pub(crate) fn of(head: &RequestHead, chain: Option<bool>) -> Self {
        let agent = head.user_agent();
        let lavf = agent.strip_prefix("Lavf/").and_then(|version| version.split('.').next()?.parse::<u32>().ok());
        // Detect a browser's media player by `Sec-Fetch-Dest`, which browsers send only over HTTPS. The value `empty`
        // marks a script that decodes the stream itself and wants the titles.
        let is_browser = match head.header("sec-fetch-dest") {
            Some(destination) => destination != "empty",
            None => agent.starts_with("Mozilla/"),
        };
        let range_end = head.header("range").and_then(|range| range.strip_prefix("bytes=0-")?.parse::<u64>().ok());
        // Disconnecting a browser is safe, because the web page can detect the end of the stream and reconnect.
        let cannot_follow = is_browser || lavf.is_some_and(|version| version > LAVF_VERSION_MAX);
        Self {
            one_chain: !requested_chain(head).or(chain).unwrap_or(!is_browser || head.wants_icy_metadata()),
            // mpv does not report its libavformat version, so assume that it cannot handle a new codec setup. A
            // disconnect, after which mpv plays the next playlist entry, is better than noise.
            one_setup: cannot_follow || ["mpv", "VLC/", "MPlayer"].iter().any(|name| agent.contains(name)),
            one_format: cannot_follow || agent.contains("VLC/"),
            one_rate: is_browser || agent.contains("VLC/"),
            is_probe: head.method == "HEAD" || range_end.is_some_and(|end| end <= PROBE_BYTES_MAX),
        }
    }

    /// Whether the player needs one continuous Ogg stream instead of a chained stream for this codec. `codec` describes
    /// the Ogg stream. A `chain` setting in the URL or on the mount overrides the detection.
    ///
    /// Three players mishandle chained streams. MPlayer stops at the second logical stream unless the codec is Vorbis.
    /// libavformat passes FLAC's headers to the decoder and shows no title. VLC drops the first second of each FLAC
    /// stream.
    pub(crate) fn needs_one_chain(
        head: &RequestHead,
        chain: Option<bool>,
        codec: impl Fn() -> StreamDescription,
    ) -> bool {
        let is = |name| head.user_agent().starts_with(name);
        let is_one_of =
            |codecs: &[Codec]| codec().tracks().first().is_some_and(|track| codecs.contains(&track.codec()));
        requested_chain(head).or(chain).is_none()
            && match is("MPlayer") {
                true => is_one_of(&[Codec::Opus, Codec::Flac]),
                false => ["Lavf/", "libmpv", "mpv", "VLC/"].into_iter().any(is) && is_one_of(&[Codec::Flac]),
            }
    }

    /// Whether the player keeps playing after this change.
    pub(crate) fn follows(self, change: Change) -> bool {
        match change {
            Change::Setup => !self.one_setup,
            Change::Format => !self.one_format,
            Change::Frames => !self.one_rate,
            Change::Stream => false,
        }
    }
}

/// The value of `?chain=`.
fn requested_chain(head: &RequestHead) -> Option<bool> {
    match head.parameter("chain")? {
        "1" | "true" | "yes" | "on" => Some(true),
        "0" | "false" | "no" | "off" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use autoradio_icy::head::{HeadResult, parse_head};

    use super::*;

    #[test]
    fn the_url_then_the_mount_then_the_request_decide_on_chains() {
        for (query, set, headers, one_chain) in [
            ("", None, "Sec-Fetch-Dest: audio", true),
            ("", None, "User-Agent: Mozilla/5.0", true),
            ("", None, "User-Agent: Mozilla/5.0\nSec-Fetch-Dest: empty", false),
            ("", None, "User-Agent: Mozilla/5.0\nIcy-MetaData: 1", false),
            ("", Some(false), "User-Agent: VLC/3", true),
            ("?chain=1", Some(false), "Sec-Fetch-Dest: audio", false),
            ("?chain=0", None, "User-Agent: VLC/3", true),
        ] {
            let text = format!("GET /a{query} HTTP/1.0\n{headers}\n\n");
            let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            assert_eq!(Player::of(&head, set).one_chain, one_chain, "{text}");
        }
    }

    #[test]
    fn players_that_fail_on_chains_get_one_only_on_request() {
        for (query, agent, needs_one_chain) in [
            ("", "VLC/3.0.18", [false, false, true]),
            ("", "MPlayer 1.5", [false, true, true]),
            ("?chain=1", "MPlayer 1.5", [false; 3]),
            ("", "curl/7", [false; 3]),
        ] {
            let text = format!("GET /a{query} HTTP/1.0\nUser-Agent: {agent}\n\n");
            let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            let codecs = ["ogg vorbis", "ogg opus", "ogg flac"];
            assert_eq!(
                codecs.map(|codec| Player::needs_one_chain(&head, None, || codec.into())),
                needs_one_chain,
                "{text}"
            );
        }
    }

    /// When an encoder reconnected with another quality setting, ffmpeg 9 produced very loud noise.
    #[test]
    fn players_follow_only_the_changes_they_can_decode() {
        let changes = [Change::Setup, Change::Format, Change::Stream];
        for (agent, follows) in [
            ("Lavf/59.27.100", [true, true, false]),
            ("Lavf/63.1.102", [false, false, false]),
            ("libmpv", [false, true, false]),
            ("VLC/3.0.18 LibVLC/3.0.18", [false, false, false]),
            ("Mozilla/5.0 (X11; Linux x86_64)", [false, false, false]),
            ("", [true, true, false]),
        ] {
            let text = format!("GET /a HTTP/1.0\r\nUser-Agent: {agent}\r\nRange: bytes=0-\r\n\r\n");
            let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            let player = Player::of(&head, None);
            assert_eq!(changes.map(|change| player.follows(change)), follows, "{agent}");
            assert!(!player.is_probe);
        }
    }
}
