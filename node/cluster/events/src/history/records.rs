//! The records that a node produces for the history. All times are milliseconds since 1970.

use std::{net::IpAddr, sync::Arc};

use autoradio_machine::MountName;
use autoradio_text::InsertPlay;

use super::Note;

/// The changes in one run since the previous batch. Each batch is also the run's heartbeat.
///
/// A *run* is a period in which one process reported without a gap. A part that has no end lasted until the `alive_ms`
/// of its run's newest batch. The parts of a dead node therefore need no closing record, and open parts need no
/// checkpoints of their own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Batch {
    /// The run's id: a random number below 2^63.
    pub run: u64,
    /// The time until which the run's open parts are known to have lasted.
    pub alive_ms: u64,
    /// The parts that began, changed or ended. A part replaces an earlier one with the same run and number.
    pub parts: Vec<Part>,
    /// The number of parts that were dropped because the queue was full, or their address had too many long parts.
    pub lost: u64,
}

/// The share of a listener session, a play or a source session that one node observed in one run.
///
/// A failover, a restart or a new origin begins a new part. The history store joins such parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// Identifies the part within its run.
    pub number: u64,
    /// The mount.
    pub mount: MountName,
    /// When the part began.
    pub start_ms: u64,
    /// When the part ended, or `None` while it is open. The end of an HLS part can precede the last heartbeat.
    pub end_ms: Option<u64>,
    /// The details that depend on the kind of part.
    pub subject: Subject,
}

/// The kind of a [`Part`], with its details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Subject {
    /// A listener received the mount.
    Listening(Listening),
    /// The mount played a title.
    Play(Play),
    /// A source was on air.
    Source(Source),
    /// A listener requested an episode.
    Episode {
        /// As in [`Identity::listener`].
        listener: u64,
        /// The show's id and the episode's id, with a slash between them.
        episode: String,
    },
    /// Playout played an insert.
    Insert(InsertPlay),
    /// A timed insert was due.
    Order(Order),
    /// The node was ready to record the orders of all mounts. The part's mount is not stored.
    OrderWatch,
    /// The node observed a mount's state or an alert's incident.
    Note(Note),
}

/// An airing for which a timed insert was ordered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    /// The playlist of inserts, or the step of a break. A break without a step that is due stands for itself.
    pub playlist: String,
    /// The break that lists the playlist. Empty if there is none.
    pub clock: String,
    /// The index of the step in the break, which may list a playlist several times.
    pub step: u32,
    /// When it was due.
    pub due_ms: u64,
    /// What in the configuration kept it from airing. Empty if nothing is known.
    pub obstacle: String,
}

/// The details of a listener's part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listening {
    /// The listener, without their address.
    pub identity: Identity,
    /// The way of listening.
    pub way: Way,
    /// The bytes sent during this part. It is 0 while the part is open.
    pub bytes: u64,
    /// The mount's byte rate, from which the bytes of a part without an end are estimated.
    pub bytes_per_s: u32,
    /// The length of the earlier audio that a stream begins with.
    pub burst_ms: u16,
}

/// Everything that the history knows about a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// A keyed hash of the address and the user agent. For a day, it is the same on every node and for every mount.
    pub listener: u64,
    /// The hash under the previous key, if that has just been replaced. It lets a session continue.
    pub earlier: Option<u64>,
    /// The player family, such as `VLC`.
    pub player: &'static str,
    /// The ISO 3166 country code in capitals, if a country database knows the address.
    pub country: Option<[u8; 2]>,
}

/// A listener's address and user agent. They stay in memory, and only their [`Identity`] is stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    /// The listener's address.
    pub ip: IpAddr,
    /// The listener's `User-Agent`.
    pub user_agent: Arc<str>,
}

/// A way of listening.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Way {
    /// The plain stream from the node's HTTP server.
    #[default]
    Http,
    /// HLS.
    Hls,
    /// HLS of a mount that can be rewound.
    DelayedHls {
        /// How much earlier the audio was on air.
        delay_ms: u32,
    },
    /// The web player's stream.
    WebPlayer,
    /// The local Icecast.
    Icecast,
}

impl Listening {
    /// The way as it is stored. Queries show it without the delay and the burst.
    #[must_use]
    pub fn transport(&self) -> String {
        match self.way {
            Way::Http => format!("http+{}", self.burst_ms),
            Way::Hls => "hls".into(),
            Way::DelayedHls { delay_ms } => format!("hls-{delay_ms}"),
            Way::WebPlayer => format!("player+{}", self.burst_ms),
            Way::Icecast => format!("icecast+{}", self.burst_ms),
        }
    }
}

/// The details of a play. A field is empty if the source did not supply it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Play {
    /// The text that players showed, usually `Artist - Title`. Never empty.
    pub text: String,
    /// The artist, from a tag or else from the text before the first ` - `.
    pub artist: String,
    /// The title without the artist.
    pub title: String,
    /// The album.
    pub album: String,
    /// The record label.
    pub label: String,
    /// The ISRC: 12 capitals and digits, without hyphens.
    pub isrc: String,
    /// The id that playout gave the play.
    pub id: Option<u64>,
    /// The playlist from which playout took the song. It is stored only with an id.
    pub playlist: String,
}

/// The details of a source's part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The kind of source.
    pub kind: SourceKind,
    /// The DJ's login name. It is empty unless the kind is [`SourceKind::Dj`].
    pub dj: String,
    /// The DJ's id. DJs have none below feature level 8.
    pub dj_id: Option<autoradio_machine::UniqueId>,
    /// The encoder's user agent, the fallback's name or the transcoder's input mount.
    pub agent: String,
}

/// A kind of source.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SourceKind {
    /// An encoder that logged in as the mount's own user.
    Source,
    /// A DJ's encoder.
    Dj,
    /// A relay.
    Relay,
    /// A fallback.
    Fallback,
    /// A transcoder.
    Transcoder,
    /// The mount's playlists.
    Playout,
}

impl SourceKind {
    /// The name that is stored and shown.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Source => "source",
            Self::Dj => "dj",
            Self::Relay => "relay",
            Self::Fallback => "fallback",
            Self::Transcoder => "transcoder",
            Self::Playout => "playout",
        }
    }
}
