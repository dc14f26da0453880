//! The reasons for rejecting a source or a title.

use std::fmt;

use autoradio_cluster::password;
use autoradio_icy::sender_messages::OUTSIDE_SLOT;
use autoradio_timetable::{DjTimes, EARLY_MS, UnknownTimeZone};
use jiff::{Timestamp, tz::TimeZone};

use crate::origin::{ClaimError, StoreError};

/// Why a source or a title was rejected. Each protocol maps this to its own response.
///
/// The first five variants are permanent failures. After any other error, the client should retry, possibly on another
/// node.
#[derive(Debug, thiserror::Error)]
pub enum IngestError {
    /// The mount does not exist.
    #[error("there is no such mount")]
    UnknownMount,
    /// The client sent no credentials. Many clients send them only after this error.
    #[error("the encoder sent no user name and password")]
    NoCredentials,
    /// The credentials are wrong.
    #[error("wrong user name or password")]
    Unauthorized,
    /// A DJ's password is correct, but the DJ may not send now.
    #[error(transparent)]
    OutsideSlot(#[from] OutsideSlot),
    /// Another source holds the mount.
    #[error("another source is sending to the mount")]
    MountInUse,
    /// The password was not checked, because too many checks are queued.
    ///
    /// This must not be reported as a wrong password. Encoders do not retry after a wrong password, so an attacker
    /// could take stations off the air by filling the queue with guesses.
    #[error(transparent)]
    PasswordChecksBusy(#[from] password::Busy),
    /// Too many wrong passwords were tried for the DJ.
    #[error(transparent)]
    Throttled(password::Throttled),
    /// The connection limiter evicted the connection before it had authenticated.
    #[error("this node has too many connections and closed this one; try again")]
    Evicted,
    /// This node is drained, and another node is healthy.
    #[error("this node is drained and takes no new sources; connect to another node")]
    Drained,
    /// The sender asked to switch nodes only if the new node can reach a majority, and this node cannot.
    #[error("this node cannot reach a majority, and the sender requires a node that can")]
    SenderNeedsMajority,
    /// The cluster is configured to accept sources only with a majority, and this node cannot reach one.
    #[error("this node cannot reach a majority, and the cluster setting sources-need-majority is on; try another node")]
    ClusterNeedsMajority,
    /// This node cannot tell when the DJ's slots are.
    #[error(transparent)]
    UnknownTimeZone(#[from] UnknownTimeZone),
    /// The claim on the mount could not be recorded.
    #[error(transparent)]
    ClaimNotRecorded(StoreError),
}

/// The allowed time slot of a DJ who connected outside that slot.
#[derive(Debug, thiserror::Error)]
pub struct OutsideSlot {
    dj: String,
    from_ms: Option<u64>,
    until_ms: Option<u64>,
    /// The cluster's time zone, if the times are those of the DJ's next slot or show.
    weekly: Option<TimeZone>,
}

impl OutsideSlot {
    pub(super) fn new(name: &str, times: DjTimes<'_>, zone: TimeZone, now_ms: u64) -> Self {
        let next = times.periods(&zone, now_ms).into_iter().next().filter(|_| times.is_scheduled());
        let (from_ms, until_ms, weekly) = match next {
            Some(next) => (Some(next.start), Some(next.end).filter(|end| *end < u64::MAX), Some(zone)),
            None if times.is_scheduled() && times.dj.until_ms.is_none_or(|end| end > now_ms) => (None, None, None),
            None => (times.dj.from_ms, times.dj.until_ms, None),
        };
        Self { dj: name.into(), from_ms, until_ms, weekly }
    }
}

impl fmt::Display for OutsideSlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if (self.from_ms, self.until_ms) == (None, None) {
            return write!(f, "{OUTSIDE_SLOT}: {} has no upcoming slot or show", self.dj);
        }
        write!(f, "{OUTSIDE_SLOT}: {} may send", self.dj)?;
        for (word, ms) in [("from", self.from_ms), ("until", self.until_ms)] {
            let Some(ms) = ms else { continue };
            let time = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
            let time = time.unwrap_or(Timestamp::MAX);
            match &self.weekly {
                Some(zone) => write!(f, " {word} {}", zone.to_datetime(time).strftime("%a %Y-%m-%d %H:%M"))?,
                None => write!(f, " {word} {}", time.strftime("%Y-%m-%d %H:%M:%S UTC"))?,
            }
        }
        let Some(zone) = &self.weekly else { return Ok(()) };
        write!(f, " ({}), and may connect {} minutes early", zone.iana_name().unwrap_or("UTC"), EARLY_MS / 60_000)
    }
}

impl From<ClaimError> for IngestError {
    fn from(error: ClaimError) -> Self {
        match error {
            ClaimError::MountInUse => Self::MountInUse,
            ClaimError::NotRecorded(error) => Self::ClaimNotRecorded(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Dj, Mount};

    use super::*;

    #[test]
    fn time_slot_is_named_in_utc() {
        let slot = |from_ms, until_ms| {
            let djs = [("anna".to_owned(), Dj { from_ms, until_ms, ..Dj::default() })].into_iter().collect();
            let mount = Mount { djs, ..Mount::default() };
            OutsideSlot::new("anna", DjTimes::of(&mount, "anna").unwrap(), TimeZone::UTC, 0).to_string()
        };
        assert_eq!(slot(None, Some(60_000)), "outside the DJ's time slot: anna may send until 1970-01-01 00:01:00 UTC");
        assert!(slot(Some(0), Some(u64::MAX)).contains("from 1970-01-01 00:00:00 UTC until 9999-"));
    }
}
