//! The owner's erasure of listener sessions. Its time is in the replicated store, so a node that returns obeys it too.

use std::time::Duration;

use autoradio_cluster::raft::RaftHandle;
use autoradio_files::Notice;
use autoradio_machine::{Command, PutRequest, RangeRequest};
use autoradio_runtime::aligned;

use crate::storage::{Database, Writer};

/// Its value is a time in milliseconds since 1970, in decimal.
const KEY: &str = "autoradio/jobs/history/erased-before";
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A time that is further ahead came from a wrong clock, and would keep all new sessions out until then.
const AHEAD_MS_MAX: i64 = 60_000;

/// The command that makes all nodes erase the sessions that began before `before_ms`.
#[must_use]
pub fn erase_sessions_before(before_ms: u64) -> Command {
    Command::Put(PutRequest { key: KEY.into(), value: before_ms.to_string().into(), ..PutRequest::default() })
}

/// The time before which sessions are erased, or 0.
pub(crate) fn ordered_ms(raft: &RaftHandle, now_ms: i64) -> i64 {
    let request = RangeRequest { key: KEY.into(), ..RangeRequest::default() };
    let stored = raft.read(|machine| machine.range(&request)).ok().and_then(|mut found| found.kvs.pop());
    let before_ms = stored.and_then(|kv| str::from_utf8(&kv.value).ok()?.parse().ok());
    before_ms.filter(|ms| (0..now_ms + AHEAD_MS_MAX).contains(ms)).unwrap_or(0)
}

/// Runs until it is dropped.
pub(crate) async fn erase(database: &Database) {
    let (context, mut failure) = (&database.context, Notice::default());
    loop {
        aligned::sleep(POLL_INTERVAL).await;
        while ordered_ms(&context.raft, context.now_ms()) > database.state(|state| state.erased_ms) {
            let error = database.write(Writer::erase).await.err();
            let has_failed = error.is_some();
            failure.set(&context.problems, error.map(|error| format!("cannot erase the listener sessions: {error}")));
            if has_failed {
                break;
            }
        }
    }
}
