//! Explains why a result may be incomplete.

use autoradio_placement::reports::history::HistoryRole;
use jiff::{Timestamp, tz::TimeZone};

/// Why the copy lacks a node's newest records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Absence {
    Unreachable,
    /// The node is reachable, but its records did not arrive in time.
    NotFetched,
    /// The node cannot store its records.
    NotStoring,
}

/// A node whose newest records are not in the copy.
#[derive(Clone, Debug)]
pub(crate) struct MissingNode {
    pub(crate) name: String,
    pub(crate) absence: Absence,
    /// The time up to which the copy has the node's records.
    pub(crate) known_until_ms: Option<i64>,
}

/// The state of the copy on which a query runs.
#[derive(Clone, Debug)]
pub(crate) struct CopyState {
    pub(crate) node: String,
    pub(crate) role: HistoryRole,
    /// Whether a damaged database was set aside, and no other node could refill it.
    pub(crate) has_lost_database: bool,
    pub(crate) missing: Vec<MissingNode>,
}

fn time(ms: i64, zone: &TimeZone) -> String {
    let format = |time: Timestamp| time.to_zoned_datetime(zone.clone()).strftime("%Y-%m-%d %H:%M:%S %Z").to_string();
    Timestamp::from_millisecond(ms).map_or_else(|_| ms.to_string(), format)
}

/// The warnings about the copy, for a result that ends at `until_ms`.
pub(crate) fn of_copy(copy: &CopyState, until_ms: i64, zone: &TimeZone) -> Vec<String> {
    let (node, mut warnings) = (&copy.node, Vec::new());
    match copy.role {
        HistoryRole::Complete => {}
        HistoryRole::Filling => warnings.push(format!("the copy of the history on {node} is still being filled")),
        _ => warnings.push(format!("no complete copy of the history is reachable; {node} may have only a part")),
    }
    if copy.has_lost_database {
        warnings.push(format!("the history database of {node} was damaged, and no other server has a copy"));
    }
    for MissingNode { name, absence, known_until_ms } in &copy.missing {
        // An unfinished fetch can lack records of any age, because it takes the newest first.
        if *absence != Absence::NotFetched && known_until_ms.is_some_and(|known| known >= until_ms) {
            continue;
        }
        let reason = match absence {
            Absence::Unreachable => "the server is unreachable",
            Absence::NotFetched => "they could not be fetched in time",
            Absence::NotStoring => "the server cannot store them, and the status gives the reason",
        };
        let known_until_ms = known_until_ms.filter(|known| *known < until_ms);
        let since = known_until_ms.map_or_else(String::new, |known| format!(" since {}", time(known, zone)));
        warnings.push(format!("the records of {name}{since} are missing, because {reason}"));
    }
    warnings
}

/// The warning for records that a node dropped.
pub(crate) fn dropped(node: &str, from_ms: i64, until_ms: i64, zone: &TimeZone) -> String {
    let (from, until) = (time(from_ms, zone), time(until_ms, zone));
    format!("{node} dropped records between {from} and {until}, because it could not store them")
}

/// The warning for a result with listeners, while the setting `history` is off.
pub(crate) const LISTENERS_ARE_OFF: &str = "listener statistics are switched off; turn them on in the settings";

/// The warning for a period in which that setting was off.
pub(crate) fn without_listeners(from_ms: i64, until_ms: i64, zone: &TimeZone) -> String {
    format!("listener statistics were switched off between {} and {}", time(from_ms, zone), time(until_ms, zone))
}

/// The warning for the day of an erasure, which has no totals for the time before it.
pub(crate) fn erased(before_ms: i64, zone: &TimeZone) -> String {
    format!("the listener sessions before {} were erased, so that day lacks them", time(before_ms, zone))
}

/// The warning for a period in which an earlier release recorded nothing.
pub(crate) fn switched_off(from_ms: i64, until_ms: i64, zone: &TimeZone) -> String {
    format!("the history was switched off between {} and {}", time(from_ms, zone), time(until_ms, zone))
}

/// The warning for a period in which no server recorded the times of timed inserts, as when all nodes were down.
pub(crate) fn unwatched(from_ms: i64, until_ms: i64, zone: &TimeZone) -> String {
    let (from, until) = (time(from_ms, zone), time(until_ms, zone));
    format!(
        "no server recorded what was due between {from} and {until}, so airings that were missed then are not listed"
    )
}

/// The warning for a report that omits more than 1 % of all performances, because their country is unknown. Every
/// country database lacks a few addresses, so a smaller share is normal.
pub(crate) fn unlocated(omitted: u64, all: u64) -> Option<String> {
    (omitted > all / 100).then(|| {
        format!(
            "{omitted} of {all} performances are omitted, because the listener's country is unknown; \
            choose a country database in the settings, or report all countries"
        )
    })
}

/// The warning for a report in whose time some audio had no title.
pub(crate) fn untitled(length_ms: u64) -> Option<String> {
    let length = autoradio_text::duration::show(std::time::Duration::from_secs(length_ms / 1_000));
    (length_ms > 0)
        .then(|| format!("{length} of audio had no title, so its songs are missing; set the encoders to send titles"))
}

/// The warning for a result that needed expired sessions.
pub(crate) fn expired(before_ms: i64, zone: &TimeZone) -> String {
    format!("the sessions before {} have expired, and only their daily totals remain", time(before_ms, zone))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(role: HistoryRole, missing: Vec<MissingNode>) -> CopyState {
        CopyState { node: "a".into(), role, has_lost_database: false, missing }
    }

    #[test]
    fn missing_node_matters_only_after_its_last_record() {
        let node = MissingNode { name: "b".into(), absence: Absence::Unreachable, known_until_ms: Some(60_000) };
        let copy = copy(HistoryRole::Complete, vec![node]);
        assert_eq!(of_copy(&copy, 60_000, &TimeZone::UTC), [""; 0]);
        assert_eq!(
            of_copy(&copy, 60_001, &TimeZone::UTC),
            ["the records of b since 1970-01-01 00:01:00 UTC are missing, because the server is unreachable"]
        );
    }

    #[test]
    fn only_a_large_share_of_unknown_countries_is_reported() {
        assert_eq!((unlocated(0, 0), unlocated(10, 1_000)), (None, None));
        assert!(unlocated(5, 5).unwrap().starts_with("5 of 5 performances are omitted"));
    }

    #[test]
    fn partial_copy_and_unfetched_records_are_always_reported() {
        let node = MissingNode { name: "b".into(), absence: Absence::NotFetched, known_until_ms: None };
        assert_eq!(
            of_copy(&copy(HistoryRole::Filling, vec![node]), 1, &TimeZone::UTC),
            [
                "the copy of the history on a is still being filled",
                "the records of b are missing, because they could not be fetched in time"
            ]
        );
    }
}
