//! The results of `radioctl recording list` and `reassign`, as they appear in JSON output.

use autoradio_proto::admin::ListRecordingsReply;
use serde::Serialize;

use crate::base::calendar::Calendar;

/// The recordings of one mount.
#[derive(Debug, Serialize)]
pub(crate) struct Listing {
    /// The mount's name.
    pub mount: String,
    /// How long recordings are kept, if the mount is being recorded.
    pub keep_s: Option<u64>,
    /// The recorded times, oldest first.
    pub spans: Vec<Span>,
    /// The times between spans for which no audio is stored.
    pub gaps: Vec<Interval>,
    /// The source sessions of which audio is stored.
    pub shows: Vec<Show>,
    /// Why the result may be incomplete.
    pub warnings: Vec<String>,
}

/// A time range.
#[derive(Debug, Serialize)]
pub(crate) struct Interval {
    /// The start in RFC 3339 form.
    pub from: String,
    /// The end in RFC 3339 form.
    pub until: String,
    /// The start in milliseconds since 1970.
    pub from_ms: u64,
    /// The end in milliseconds since 1970.
    pub until_ms: u64,
}

/// A continuous recording whose copies are all in the same places.
#[derive(Debug, Serialize)]
pub(crate) struct Span {
    /// The recorded time.
    #[serde(flatten)]
    pub interval: Interval,
    /// The approximate size of one copy.
    pub bytes: u64,
    /// The nodes that hold a copy.
    pub nodes: Vec<String>,
    /// Whether the archive holds a copy.
    pub is_archived: bool,
    /// The number of copies, including the archive's.
    pub copies: u32,
    /// The id of the mount that played the audio, unless the audio belongs to the current mount.
    pub earlier_mount_id: Option<String>,
}

/// One source session.
#[derive(Debug, Serialize)]
pub(crate) struct Show {
    /// The DJ, unless the source used the mount's own login.
    pub dj: Option<String>,
    /// The time on air.
    #[serde(flatten)]
    pub interval: Interval,
    /// How much of the show is stored.
    pub recorded_ms: u64,
    /// The id of the DJ, if the show belongs to none of the current DJs.
    pub earlier_dj_id: Option<String>,
}

/// A change of whom recordings or shows belong to.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Reassigned {
    /// The mount's name.
    pub mount: String,
    /// The id of the earlier mount or DJ.
    pub id: String,
    /// The DJ, if shows were reassigned.
    pub dj: Option<String>,
    /// Whether the data was taken away again.
    pub undo: bool,
}

impl Listing {
    /// Converts a node's response.
    pub(crate) fn new(mount: &str, reply: ListRecordingsReply, calendar: &Calendar) -> Self {
        let interval = |from_ms, until_ms| Interval {
            from: calendar.rfc3339(from_ms),
            until: calendar.rfc3339(until_ms),
            from_ms,
            until_ms,
        };
        let spans = reply.spans.into_iter().map(|span| Span {
            interval: interval(span.from_ms, span.until_ms),
            bytes: span.bytes,
            nodes: span.nodes,
            is_archived: span.is_archived,
            copies: span.copies,
            earlier_mount_id: Some(span.earlier_mount_id).filter(|id| !id.is_empty()),
        });
        let shows = reply.shows.into_iter().map(|show| Show {
            interval: interval(show.from_ms, show.until_ms),
            dj: Some(show.dj).filter(|dj| !dj.is_empty()),
            recorded_ms: show.recorded_ms,
            earlier_dj_id: Some(show.earlier_dj_id).filter(|id| !id.is_empty()),
        });
        Self {
            mount: mount.to_owned(),
            keep_s: Some(reply.keep_s).filter(|seconds| *seconds > 0),
            spans: spans.collect(),
            gaps: reply.gaps.iter().map(|gap| interval(gap.from_ms, gap.until_ms)).collect(),
            shows: shows.collect(),
            warnings: reply.warnings,
        }
    }
}
