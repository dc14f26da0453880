//! What players cannot follow, by what they say of themselves (measured: `docs/design.md`).

use autoradio_icy::head::RequestHead;
use autoradio_media::Change;
use serde::{Deserialize, Serialize};

/// The newest libavformat that was found to follow (ffmpeg 7.0). That of 9.0 hands Vorbis' new codebooks to nobody, and gives up where
/// rate or channels change.
const LAVF_FOLLOWS: u32 = 61;
/// Who asks for no more only looks what is there.
const PROBE_BYTES_MAX: u64 = 1024;

/// Which player it is, as far as it matters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Player {
    /// It plays the first of several Ogg streams, and falls silent.
    pub(crate) one_chain: bool,
    /// It makes noise of a stream with another setup, or falls silent.
    one_setup: bool,
    /// It ends with an error where the format changes, or falls silent.
    one_format: bool,
    /// The same where MP3 or AAC do.
    #[serde(default)]
    one_rate: bool,
    /// Apple's players ask for two bytes, and then for the stream over another connection, while the first one loads on: one person
    /// was two listeners. (Answered with those two bytes, phones ask for no titles the second time.)
    pub(crate) is_probe: bool,
}

impl Player {
    /// A transcoder of this node: it connects again at once, is no person, and needs no titles.
    pub(crate) const TRANSCODER: Self =
        Self { one_chain: true, one_rate: false, one_setup: true, one_format: true, is_probe: true };

    /// The one that asks, at a mount for which it may be set whether Ogg is sent as a `chain`.
    pub(crate) fn of(head: &RequestHead, chain: Option<bool>) -> Self {
        let agent = head.user_agent();
        let lavf = agent.strip_prefix("Lavf/").and_then(|version| version.split('.').next()?.parse::<u32>().ok());
        // Browsers say what a request is for over HTTPS only. A page's script that decodes by itself wants the titles.
        let is_browser = match head.header("sec-fetch-dest") {
            Some(destination) => destination != "empty",
            None => agent.starts_with("Mozilla/"),
        };
        let range_end = head.header("range").and_then(|range| range.strip_prefix("bytes=0-")?.parse::<u64>().ok());
        // A page hears of the end, and connects again.
        let is_lost = is_browser || lavf.is_some_and(|version| version > LAVF_FOLLOWS);
        Self {
            one_chain: !asked_chain(head).or(chain).unwrap_or(!is_browser || head.wants_icy_metadata()),
            // mpv does not say whose libavformat it has. Noise is worse than an end, after which it plays the list's next entry.
            one_setup: is_lost || ["mpv", "VLC/", "MPlayer"].iter().any(|name| agent.contains(name)),
            one_format: is_lost || agent.contains("VLC/"),
            one_rate: is_browser || agent.contains("VLC/"),
            is_probe: head.method == "HEAD" || range_end.is_some_and(|end| end <= PROBE_BYTES_MAX),
        }
    }

    /// Whether it is better off with one chain in this codec (`ogg opus …`), unless that was decided: mplayer ends at the second stream of
    /// all but Vorbis, libavformat hands FLAC's headers to the decoder, and shows no title for it, and VLC drops the first second of each
    /// stream of FLAC.
    pub(crate) fn stumbles(head: &RequestHead, chain: Option<bool>, codec: impl Fn() -> String) -> bool {
        let is = |name| head.user_agent().starts_with(name);
        let is_one_of = |codecs: &[&str]| codecs.iter().any(|name| codec().starts_with(name));
        asked_chain(head).or(chain).is_none()
            && match is("MPlayer") {
                true => is_one_of(&["ogg opus", "ogg flac"]),
                false => ["Lavf/", "libmpv", "mpv", "VLC/"].into_iter().any(is) && is_one_of(&["ogg flac"]),
            }
    }

    /// Whether it plays on after such a change.
    pub(crate) fn follows(self, change: Change) -> bool {
        match change {
            Change::Setup => !self.one_setup,
            Change::Format => !self.one_format,
            Change::Frames => !self.one_rate,
            Change::Stream => false,
        }
    }
}

/// What `?chain=` says.
fn asked_chain(head: &RequestHead) -> Option<bool> {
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
    fn who_stumbles_over_a_codecs_chain_gets_none_unless_he_asks() {
        for (query, agent, stumbles) in [
            ("", "VLC/3.0.18", [false, false, true]),
            ("", "MPlayer 1.5", [false, true, true]),
            ("?chain=1", "MPlayer 1.5", [false; 3]),
            ("", "curl/7", [false; 3]),
        ] {
            let text = format!("GET /a{query} HTTP/1.0\nUser-Agent: {agent}\n\n");
            let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            let codecs = ["ogg vorbis", "ogg opus", "ogg flac"];
            assert_eq!(codecs.map(|codec| Player::stumbles(&head, None, || codec.into())), stumbles, "{text}");
        }
    }

    /// When an encoder came back with another quality, ffmpeg 9 made noise that was many times louder.
    #[test]
    fn who_cannot_go_on_is_let_go() {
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
