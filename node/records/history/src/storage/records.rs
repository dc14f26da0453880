//! Converts this node's observations to database records.

use autoradio_events::history::{Part, Subject};
use autoradio_history_db::{Connection, Detail, Insert, Order, Record, Source, Track, notes_log};

/// Periods in which a node dropped records are stored as source sessions under this name, so that they are copied like
/// all other records. No mount can have the name, because it does not start with a slash.
pub(crate) const LOSS_LOG: &str = "dropped";
/// The ids of those records start here, far above the numbers of observations.
const FIRST_LOSS_ID: u64 = 1 << 62;
/// The kind of a record in the [`LOSS_LOG`] for a period in which an earlier release recorded nothing.
pub(crate) const SWITCHED_OFF: &str = "off";
/// The kind of a record there for a period in which listeners were not recorded.
pub(crate) const NO_LISTENERS: &str = "no-listeners";
const NO_LISTENERS_ID: u64 = 1 << 61;
/// Periods in which a node watched for the orders of timed inserts are stored in the same way, under this name.
pub(crate) const ORDER_WATCH_LOG: &str = "orders";

/// The part's record, after its link to a session under the previous key.
pub(super) fn with_link(part: Part) -> impl Iterator<Item = Record> {
    let earlier = if let Subject::Listening(listening) = &part.subject { listening.identity.earlier } else { None };
    let record = of(part);
    earlier.and_then(|earlier| record.link(earlier)).into_iter().chain([record])
}

fn of(Part { number, mount, start_ms, end_ms, subject }: Part) -> Record {
    let mount = match &subject {
        Subject::OrderWatch => ORDER_WATCH_LOG.into(),
        Subject::Note(note) => notes_log(if note.is_for_all_mounts { "" } else { mount.as_str() }),
        _ => mount.to_string(),
    };
    let detail = match subject {
        Subject::Listening(listening) => Detail::Connection(Connection {
            listener: listening.identity.listener,
            bytes: listening.bytes,
            bytes_per_second: listening.bytes_per_s,
            player: listening.identity.player.into(),
            country: listening.identity.country.into_iter().flatten().map(char::from).collect(),
            transport: listening.transport(),
        }),
        Subject::Episode { listener, episode } => Detail::Episode { listener, episode },
        Subject::Play(play) => {
            let track = Track {
                title: if play.title.is_empty() { play.text.clone() } else { play.title },
                text: play.text,
                artist: play.artist,
                album: play.album,
                label: play.label,
                isrc: play.isrc,
            };
            match play.id {
                Some(id) if play.playlist.is_empty() => Detail::IdentifiedPlay(track, id),
                Some(id) => Detail::PlaylistPlay(track, id, play.playlist),
                None => Detail::Play(track),
            }
        }
        Subject::Insert(insert) => Detail::Insert(Insert {
            id: insert.id,
            due_ms: insert.due_ms.map(u64::cast_signed),
            planned_ms: insert.planned_ms.try_into().unwrap_or(u32::MAX),
            playlist: insert.playlist,
            clock: insert.clock,
            track: insert.track,
            title: insert.title,
        }),
        Subject::Order(order) => Detail::Order(Order {
            due_ms: order.due_ms.cast_signed(),
            playlist: order.playlist,
            clock: order.clock,
            step: order.step,
            obstacle: order.obstacle,
        }),
        Subject::OrderWatch => Detail::Source(Source { kind: ORDER_WATCH_LOG.into(), ..Source::default() }),
        Subject::Note(note) => {
            Detail::Source(Source { dj: note.show, kind: note.kind.as_str().into(), agent: note.text })
        }
        Subject::Source(source) => {
            let stored = Source { dj: source.dj, kind: source.kind.as_str().into(), agent: source.agent };
            match source.dj_id {
                Some(id) => Detail::Show(stored, id.0),
                None => Detail::Source(stored),
            }
        }
    };
    let (start_ms, end_ms) = (start_ms.cast_signed(), end_ms.map(u64::cast_signed));
    Record { id: number, mount, start_ms, end_ms, detail }
}

/// The record of a period in which `node` dropped records.
pub(super) fn loss(node: &str, from_ms: i64, until_ms: i64) -> Record {
    Record {
        id: FIRST_LOSS_ID + until_ms.unsigned_abs(),
        mount: LOSS_LOG.into(),
        start_ms: from_ms.min(until_ms - 1),
        end_ms: Some(until_ms),
        detail: Detail::Source(Source { dj: node.into(), kind: LOSS_LOG.into(), agent: String::new() }),
    }
}

/// The record of a writer that leaves listeners out. It names no node, so queries merge those of all nodes.
pub(super) fn no_listeners(start_ms: i64) -> Record {
    let source = Source { kind: NO_LISTENERS.into(), ..Source::default() };
    Record { id: NO_LISTENERS_ID, mount: LOSS_LOG.into(), start_ms, end_ms: None, detail: Detail::Source(source) }
}
