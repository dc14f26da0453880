//! etcd's `--heartbeat-interval` and `--election-timeout`.

use std::time::Duration;

use autoradio_store::Options;

use super::resolve::{ConfigError, invalid_option};

/// As in etcd: an election timeout spans at least this many heartbeats.
const HEARTBEATS_PER_TIMEOUT: u32 = 5;
/// The longest election timeout accepted, as in etcd.
const ELECTION_MAX: Duration = Duration::from_secs(50);
/// The shortest heartbeat interval. Faster heartbeats only waste CPU time: elections take at least 50 times as long.
const HEARTBEAT_MIN: Duration = Duration::from_millis(10);

/// etcd's environment variables for Raft timing. Earlier releases ignored them.
pub(super) const ETCD_VARIABLES: [&str; 2] = ["ETCD_HEARTBEAT_INTERVAL", "ETCD_ELECTION_TIMEOUT"];

/// The validated heartbeat interval and election timeout.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RaftTiming {
    pub(super) heartbeat: Duration,
    /// Minimum and maximum election timeout.
    pub(super) election: (Duration, Duration),
    /// A log message with the effective values, if either option was given.
    pub(super) note: Option<String>,
}

/// Checks the options. If only the heartbeat is given, the election timeout grows with it.
pub(super) fn resolve(heartbeat_ms: Option<u32>, election_ms: Option<u32>) -> Result<RaftTiming, ConfigError> {
    let millis = |ms: u32| Duration::from_millis(ms.into());
    let (shortest, longest) = Options::ELECTION;
    let heartbeat = heartbeat_ms.map_or(Options::HEARTBEAT, millis);
    let needed = heartbeat * HEARTBEATS_PER_TIMEOUT;
    if heartbeat.is_zero() || needed > ELECTION_MAX {
        let reason = format!("give a value from 1 to {} ms", (ELECTION_MAX / HEARTBEATS_PER_TIMEOUT).as_millis());
        return Err(invalid_option("heartbeat-interval", &heartbeat.as_millis().to_string(), reason));
    }
    let election = election_ms.map_or(needed, millis);
    if election < needed || election > ELECTION_MAX {
        let (needed, most) = (needed.as_millis(), ELECTION_MAX.as_millis());
        let reason = format!(
            "expected {needed} to {most} ms; the value must be at least {HEARTBEATS_PER_TIMEOUT} times --heartbeat-interval"
        );
        return Err(invalid_option("election-timeout", &election.as_millis().to_string(), reason));
    }
    // Never go below the shortest election timeout: leaders of every release rely on voters waiting that long.
    let (heartbeat, election) = (heartbeat.max(HEARTBEAT_MIN), election.max(shortest));
    let spread = (longest - shortest).max(election * 3 / 10);
    let note = heartbeat_ms.or(election_ms).map(|_| {
        format!(
            "using --heartbeat-interval {} and --election-timeout {}; without these options, the election \
             timeout starts at its minimum of {} ms and grows with the round-trip time",
            heartbeat.as_millis(),
            election.as_millis(),
            shortest.as_millis()
        )
    });
    Ok(RaftTiming { heartbeat, election: (election, election + spread), note })
}

/// Returns a warning if [`ETCD_VARIABLES`] are invalid. They are then ignored, as in earlier releases, so that the node
/// still starts.
pub(super) fn etcd_complaint(variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    let [heartbeat, election] = ETCD_VARIABLES.map(|name| {
        let value = variable(name).filter(|value| !value.trim().is_empty());
        let parse =
            |value: String| value.trim().parse().map_err(|_| format!("{value:?} is not a number of milliseconds"));
        value.map(parse).transpose()
    });
    let checked = heartbeat.and_then(|heartbeat| resolve(heartbeat, election?).map_err(|error| error.to_string()));
    checked.err().map(|reason| format!("{} are ignored: {reason}", ETCD_VARIABLES.join(" and ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn millis(heartbeat_ms: Option<u32>, election_ms: Option<u32>) -> [u128; 3] {
        let timing = resolve(heartbeat_ms, election_ms).unwrap();
        [timing.heartbeat, timing.election.0, timing.election.1].map(|time| time.as_millis())
    }

    #[test]
    fn given_values_apply_down_to_the_minimum() {
        assert_eq!(millis(None, None), [100, 500, 800]);
        assert_eq!(millis(Some(100), Some(1_000)), [100, 1_000, 1_300]);
        assert_eq!(millis(Some(1_000), None), [1_000, 5_000, 6_500]);
        assert_eq!(millis(Some(1), Some(50)), [10, 500, 800]);
    }

    #[test]
    fn values_that_etcd_rejects_are_rejected() {
        let option = |heartbeat_ms, election_ms| resolve(heartbeat_ms, election_ms).unwrap_err().option;
        assert_eq!([option(Some(0), None), option(Some(u32::MAX), None)], ["heartbeat-interval"; 2]);
        assert_eq!([option(Some(300), Some(1_000)), option(None, Some(50_001))], ["election-timeout"; 2]);
    }
}
