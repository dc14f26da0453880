//! The records that nodes write and copy to each other. Times are Unix milliseconds.

use serde::{Deserialize, Serialize};

use crate::{encoding, error::Result};

/// Identifies one run of one node. A node picks a new random id at least each time it opens its database, so a
/// restored or replaced file never reuses a sequence number.
pub type WriterId = u64;

/// The store cuts longer text at a character boundary.
pub const MAX_TEXT_BYTES: usize = 1024;
/// The largest number of records in a [`Batch`].
pub const MAX_BATCH_RECORDS: usize = 5000;
/// The start of the year 9000. Calendar arithmetic cannot overflow on earlier times.
pub const MAX_TIME_MS: i64 = 221_845_392_000_000;
/// The player family of search engines, link previews and monitors. They are no audience, and cause no royalties.
pub(crate) const ROBOT: &str = "Robot";

/// A listener connection, a play, an order, a source connection or a request for an episode, as one node observed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// Unique within the writer. Writing the same id again replaces the record.
    pub id: u64,
    /// The mount's path.
    pub mount: String,
    /// The start time.
    pub start_ms: i64,
    /// `None` while the record is open. An open record counts up to its writer's last heartbeat.
    pub end_ms: Option<i64>,
    /// The fields that depend on the kind of record.
    pub detail: Detail,
}

/// The start of a link's `transport`, which the earlier hash follows in hex.
pub(crate) const LINK_PREFIX: &str = "was:";
/// A link has the id of its connection with this bit set.
const LINK_ID_BIT: u64 = 1 << 60;

impl Record {
    /// The record that lets this connection continue a session of `earlier`, the listener's hash under the previous
    /// key. It is a connection without a length, so every release stores it, and none counts it.
    #[must_use]
    pub fn link(&self, earlier: u64) -> Option<Self> {
        let Detail::Connection(connection) = &self.detail else { return None };
        let delay = connection.transport.find('-').map_or("", |at| &connection.transport[at..]);
        let link = Connection { bytes: 0, transport: format!("{LINK_PREFIX}{earlier:x}{delay}"), ..connection.clone() };
        let (id, mount, start_ms) = (self.id | LINK_ID_BIT, self.mount.clone(), self.start_ms - 1);
        Some(Self { id, mount, start_ms, end_ms: Some(start_ms), detail: Detail::Connection(link) })
    }

    /// Returns a copy whose text and times are within the limits, and that does not end before it starts.
    pub(crate) fn bounded(&self) -> Self {
        let mut record = self.clone();
        record.start_ms = self.start_ms.clamp(0, MAX_TIME_MS);
        record.end_ms = self.end_ms.map(|end| end.clamp(record.start_ms, MAX_TIME_MS));
        let texts = match &mut record.detail {
            Detail::Connection(c) => vec![&mut c.player, &mut c.country, &mut c.transport],
            Detail::Play(t) | Detail::IdentifiedPlay(t, _) => {
                vec![&mut t.text, &mut t.title, &mut t.artist, &mut t.album, &mut t.label, &mut t.isrc]
            }
            Detail::PlaylistPlay(t, _, playlist) => {
                vec![&mut t.text, &mut t.title, &mut t.artist, &mut t.album, &mut t.label, &mut t.isrc, playlist]
            }
            Detail::Insert(i) => vec![&mut i.playlist, &mut i.clock, &mut i.track, &mut i.title],
            Detail::Order(o) => vec![&mut o.playlist, &mut o.clock, &mut o.obstacle],
            Detail::Source(s) | Detail::Show(s, _) => vec![&mut s.dj, &mut s.kind, &mut s.agent],
            Detail::Episode { episode, .. } => vec![episode],
        };
        for text in texts.into_iter().chain([&mut record.mount]) {
            let end = (0..=MAX_TEXT_BYTES).rev().find(|end| text.is_char_boundary(*end.min(&text.len())));
            text.truncate(end.unwrap_or(0));
        }
        record
    }
}

/// The kind of a [`Record`], with the fields of that kind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Detail {
    /// A listener's connection to one node.
    Connection(Connection),
    /// A title on air.
    Play(Track),
    /// A source on air.
    Source(Source),
    /// A DJ on air, with the DJ's id.
    Show(Source, u64),
    /// A request for an episode, which lasts 1 ms.
    Episode {
        /// As in [`Connection::listener`].
        listener: u64,
        /// The show's id and the episode's id, with a slash between them.
        episode: String,
    },
    /// A title on air, with the id that playout gave this play.
    IdentifiedPlay(Track, u64),
    /// Such a play, with the name of its playlist.
    PlaylistPlay(Track, u64, String),
    /// An insert on air.
    Insert(Insert),
    /// A time for which an insert was ordered, which lasts 1 ms.
    Order(Order),
}

/// One play of a jingle, a spot or a bulletin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Insert {
    /// The id that playout gave this play.
    pub id: u64,
    /// The time for which it was ordered.
    pub due_ms: Option<i64>,
    /// How long it plays unless it is cut.
    pub planned_ms: u32,
    /// The playlist that has the track.
    pub playlist: String,
    /// The clock or the break that chose the playlist. Empty if there is none.
    pub clock: String,
    /// The track's id.
    pub track: String,
    /// The track's title.
    pub title: String,
}

/// An airing for which a timed insert was ordered. Several nodes record each one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// When it was due.
    pub due_ms: i64,
    /// The playlist of inserts, or the step of a break. A break without a step that is due stands for itself.
    pub playlist: String,
    /// The break that lists the playlist. Empty if there is none.
    pub clock: String,
    /// The index of the step in the break, which may list a playlist several times.
    pub step: u32,
    /// What in the configuration kept it from airing. Empty if nothing is known.
    pub obstacle: String,
}

/// A listener's connection to one node. Queries merge consecutive connections into sessions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Connection {
    /// The keyed hash that identifies the listener on every node, for one day.
    pub listener: u64,
    /// The bytes sent. Only read once the record has ended.
    pub bytes: u64,
    /// The mount's data rate, from which the bytes of an open record are estimated.
    pub bytes_per_second: u32,
    /// The player family, such as `VLC`. Empty if unknown.
    pub player: String,
    /// The ISO 3166 country code. Empty if unknown.
    pub country: String,
    /// The way of listening, such as `http` or `hls`. A suffix as in `hls-90000` means that the
    /// listener received the audio that was on air this many milliseconds earlier. One as in `http+5000` is the
    /// length of the first burst.
    pub transport: String,
}

/// The metadata of a play. Unknown fields are empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Track {
    /// The text that players showed, usually `Artist - Title`.
    pub text: String,
    /// The song's title, without the artist if the artist is known.
    pub title: String,
    /// The featured artist.
    pub artist: String,
    /// The album.
    pub album: String,
    /// The record label.
    pub label: String,
    /// The International Standard Recording Code.
    pub isrc: String,
}

/// The source that feeds a mount.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The DJ's name. Empty if the source did not log in as a DJ.
    pub dj: String,
    /// The kind of source, such as `encoder` or `relay`.
    pub kind: String,
    /// The encoder's user agent, or the name of the input.
    pub agent: String,
}

/// How much of one writer's records a database holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriterState {
    /// The writer.
    pub writer: WriterId,
    /// The name of the writer's node.
    pub node: String,
    /// The database has applied every change up to this sequence number.
    pub seq: u64,
    /// The database has everything that the writer wrote up to this time. Zero before the first heartbeat.
    pub heartbeat_ms: i64,
}

/// One writer's changes in a range of sequence numbers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The writer.
    pub writer: WriterId,
    /// The name of the writer's node.
    pub node: String,
    /// The range starts after this sequence number.
    pub after: u64,
    /// The last sequence number of the range.
    pub through: u64,
    /// The records with their sequence numbers, in order. Replaced and expired records leave holes.
    pub records: Vec<(u64, Record)>,
    /// The writer's last heartbeat. `None` if the sender has further records.
    pub heartbeat_ms: Option<i64>,
}

impl Batch {
    /// Encodes the batch for another node, with a format version and a checksum.
    pub fn encode(&self) -> Result<Vec<u8>> {
        encoding::encode(self)
    }

    /// Decodes the output of [`Batch::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self> {
        encoding::decode_received(bytes)
    }
}

/// A day whose raw sessions are deleted, so that only its totals remain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedDay {
    /// The start of the day.
    pub start_ms: i64,
    /// The start of the next day.
    pub end_ms: i64,
    /// The listening time on all mounts, plus 1 ms for each request for an episode. Of two copies of a day, the one
    /// with more is more complete.
    pub listened_ms: u64,
}

/// Limits on the age and size of the stored history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retention {
    /// How long raw sessions are kept.
    pub sessions_ms: u64,
    /// How long daily totals are kept. `None` keeps them forever.
    pub totals_ms: Option<u64>,
    /// The size limit of the database. The oldest raw records are deleted when it is 90 % full.
    pub max_bytes: u64,
}

/// The outcome of one maintenance step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Upkeep {
    /// Whether another step has work to do.
    pub more: bool,
    /// Whether this step deleted records before their time, because of the size limit.
    pub pruned_for_size: bool,
    /// Whether the database is over its size limit with nothing left to delete. Writes then fail.
    pub full: bool,
}
