//! Decides which node sends which request, and when. Times are milliseconds on a monotonic clock.

use std::collections::BTreeMap;

use autoradio_machine::MountName;
use autoradio_placement::{ClusterView, mounts::visibility::is_public, nodes::eligibility::is_alive};
use autoradio_text::{
    Action::{EditMount, SetClusterSetting},
    redact,
};

use super::{
    Broadcast, Listing, Session, Sessions, broadcasts,
    protocol::{Failure, Outcome},
};

/// Maximum number of mounts that are listed in the directory. A cluster is designed for this many mounts on air.
pub(super) const LISTED_MAX: usize = 1_000;
/// Maximum number of requests in flight. It is enough to update [`LISTED_MAX`] directory entries every 30 s if a
/// request takes half a second.
pub(crate) const REQUESTS_MAX: usize = 16;
/// Maximum number of distinct failures shown in the status. The limit leaves room for other problems in the load
/// report.
const FAILURES_SHOWN_MAX: usize = 3;

/// How long a change must last before the announcer acts on it. Leader elections and encoder reconnects take less time,
/// so they do not affect the directory entries.
const SETTLING_MS: u64 = 10_000;
/// The delay between adding an entry and its first update (touch), which sends the title. Icecast uses the same delay.
const FIRST_TOUCH_MS: u64 = 5_000;
/// The interval between updates (touches) if the directory specifies no interval. Icecast uses the same default.
const DEFAULT_TOUCH_INTERVAL_MS: u64 = 30_000;
/// The delay after a transient failure. It doubles with each further failure, up to [`RETRY_MAX_MS`].
const RETRY_FIRST_MS: u64 = 30_000;
/// The longest delay before a retry. Icecast waits this long after a network error or a rejected `touch` request (the
/// periodic refresh of an entry).
const RETRY_MAX_MS: u64 = 20 * 60_000;
/// The delay before a retry after the directory has refused to add an entry. Icecast uses the same delay.
const REFUSED_ADD_MS: u64 = 2 * 3_600_000;

/// A node's role in announcing mounts to the stream directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// The node adds, refreshes and removes directory entries.
    Leader,
    /// The cluster has no majority, so the node only refreshes the stored directory entries. It adds no entry, because
    /// it cannot store a new session. It removes no entry, because a mount that seems off air may be on air in another
    /// partition.
    Deputy,
    /// The node sends no requests, because another node announces the mounts.
    Standby,
}

/// A request to the directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    Add(Broadcast),
    Touch(Box<Session>, Broadcast),
    Remove(Session),
}

/// The requests to send now, and the problems to show.
#[derive(Debug, Default)]
pub(crate) struct Plan {
    pub(crate) actions: Vec<(MountName, Action)>,
    /// Each message with the mount that it concerns, if any.
    pub(crate) problems: Vec<(Option<MountName>, String)>,
}

/// The announcer's in-memory state. It holds only timers, so a node that takes over can start with an empty schedule.
#[derive(Debug, Default)]
pub(crate) struct Schedule {
    /// The stream directory that the `timers` belong to.
    directory: String,
    no_majority_since_ms: Option<u64>,
    timers: BTreeMap<MountName, Timers>,
}

/// The timing of one mount's requests.
#[derive(Debug, Default)]
struct Timers {
    /// The listing of the last failed `add` request, the time of the failure, and the time of the retry.
    add: Option<(Listing, u64, u64)>,
    /// The directory's session id, and the time of that session's next update.
    touch: Option<(String, u64)>,
    /// A session id, and the time at which to repeat the request to remove that session, if the session is still
    /// stored.
    remove: Option<(String, u64)>,
    /// The interval between touches (`TouchFreq`) that the directory requested most recently.
    touch_interval_ms: Option<u64>,
    added_ms: Option<u64>,
    /// The time at which adding the mount to the directory began to wait for a bit rate measurement.
    unmeasured_since_ms: Option<u64>,
    /// The time at which the mount went off air or stopped matching its directory entry.
    outdated_since_ms: Option<u64>,
    /// The number of consecutive transient failures.
    retries: u32,
    failure: Option<String>,
}

/// Returns the time in `timer` if the timer belongs to `session`. Otherwise returns 0, so the request is due at once.
fn due_ms(timer: Option<&(String, u64)>, session: &Session) -> u64 {
    timer.filter(|(id, _)| *id == session.id).map_or(0, |(_, due_ms)| *due_ms)
}

impl Schedule {
    /// Returns this node's role in announcing mounts. Without a majority, the reachable node with the lowest id keeps
    /// the existing directory entries alive in place of the leader.
    pub(crate) fn role(&mut self, view: &ClusterView, now_ms: u64) -> Role {
        self.no_majority_since_ms = (!view.quorum).then(|| self.no_majority_since_ms.unwrap_or(now_ms));
        let first = || view.catalog.members.keys().copied().find(|id| *id == view.me || is_alive(view, *id));
        match self.no_majority_since_ms {
            None if view.leader == Some(view.me) => Role::Leader,
            Some(since_ms) if now_ms >= since_ms + SETTLING_MS && first() == Some(view.me) => Role::Deputy,
            _ => Role::Standby,
        }
    }

    /// Chooses the requests that are due: removals first, then the most overdue.
    pub(crate) fn plan(&mut self, view: &ClusterView, role: Role, sessions: &Sessions, now_ms: u64) -> Plan {
        if self.directory != view.settings.directory {
            self.directory.clone_from(&view.settings.directory);
            self.timers.clear();
        }
        if role == Role::Standby {
            self.timers.values_mut().for_each(|timers| timers.outdated_since_ms = None);
            return Plan::default();
        }
        self.timers.retain(|name, _| sessions.contains_key(name) || is_public(&view.catalog, name));
        let (on_air, mut due) = (broadcasts(view, sessions), Vec::new());
        for (name, session) in sessions {
            let is_allowed = !self.directory.is_empty()
                && session.directory == self.directory
                && view.settings.domain().is_some()
                && is_public(&view.catalog, name);
            let timers = self.timers.entry(name.clone()).or_default();
            let next = timers.next_for_session(role, session, is_allowed, on_air.get(name), now_ms);
            due.extend(next.map(|(due_ms, action)| (due_ms, name, action)));
        }
        let unlisted: Vec<_> = on_air.iter().filter(|(name, _)| !sessions.contains_key(*name)).collect();
        let room = if role == Role::Leader { LISTED_MAX.saturating_sub(sessions.len()) } else { 0 };
        let additions = unlisted.iter().filter_map(|&(name, broadcast)| {
            let due_ms = self.timers.entry(name.clone()).or_default().add_due_ms(broadcast, now_ms);
            (due_ms <= now_ms).then(|| (now_ms, name, Action::Add(broadcast.clone())))
        });
        due.extend(additions.take(room.min(REQUESTS_MAX)));
        due.sort_by_key(|(due_ms, _, action)| (!matches!(action, Action::Remove(_)), *due_ms));
        let actions = due.into_iter().take(REQUESTS_MAX).map(|(_, name, action)| (name.clone(), action)).collect();
        let mut problems = self.failures(&on_air);
        problems.extend(self.obstacle(view, role, if room == 0 { unlisted.len() } else { 0 }).map(|text| (None, text)));
        Plan { actions, problems }
    }

    /// Returns a message that explains why no mount can be added to the stream directory, or `None` if nothing prevents
    /// it. `waiting` is the number of mounts that are not listed and cannot be added.
    fn obstacle(&self, view: &ClusterView, role: Role, waiting: usize) -> Option<String> {
        if !self.directory.is_empty() && view.settings.domain().is_none() {
            let advice = SetClusterSetting.with("domain NAME");
            return Some(format!(
                "no mount is listed in the stream directory, because the cluster has no domain; set one{advice}"
            ));
        }
        (waiting > 0).then(|| match role {
            Role::Leader => format!(
                "the limit of {LISTED_MAX} directory entries is reached, so {waiting} more cannot be added; \
                 unlist other mounts{}",
                EditMount.with("--public=false")
            ),
            _ => "new mounts cannot be added to the stream directory until a majority of the nodes is reachable again"
                .to_owned(),
        })
    }

    /// Returns one problem message for each distinct reason why requests for the mounts in `on_air` fail.
    fn failures(&self, on_air: &BTreeMap<MountName, Broadcast>) -> Vec<(Option<MountName>, String)> {
        let mut by_reason: BTreeMap<&str, (&MountName, usize)> = BTreeMap::new();
        for (name, timers) in self.timers.iter().filter(|(name, _)| on_air.contains_key(*name)) {
            if let Some(reason) = &timers.failure {
                by_reason.entry(reason).or_insert((name, 0)).1 += 1;
            }
        }
        let describe = |(reason, (first, count)): (&str, (&MountName, usize))| {
            let more = if count > 1 { format!(" and {} more", count - 1) } else { String::new() };
            let directory = redact::origin(&self.directory);
            (Some(first.clone()), format!("cannot announce {first}{more} to the directory {directory}: {reason}"))
        };
        by_reason.into_iter().take(FAILURES_SHOWN_MAX).map(describe).collect()
    }

    /// Sets the time of a mount's next request from the outcome of its last one.
    pub(crate) fn record(&mut self, mount: &MountName, action: &Action, outcome: Outcome, now_ms: u64) {
        let timers = self.timers.entry(mount.clone()).or_default();
        match action {
            Action::Add(broadcast) => timers.record_add(broadcast, outcome, now_ms),
            Action::Touch(session, broadcast) => timers.record_touch(session, broadcast, outcome, now_ms),
            Action::Remove(session) => timers.remove = Some((session.id.clone(), now_ms + RETRY_FIRST_MS)),
        }
    }
}

impl Timers {
    /// Returns the request that is due for a stored session, and the time at which it became due.
    fn next_for_session(
        &mut self,
        role: Role,
        session: &Session,
        is_allowed: bool,
        broadcast: Option<&Broadcast>,
        now_ms: u64,
    ) -> Option<(u64, Action)> {
        let is_outdated = role == Role::Leader && broadcast.is_none_or(|now| now.listing != session.listing);
        self.outdated_since_ms = is_outdated.then(|| self.outdated_since_ms.unwrap_or(now_ms));
        if !is_allowed || self.outdated_since_ms.is_some_and(|since_ms| now_ms >= since_ms + SETTLING_MS) {
            let due_ms = due_ms(self.remove.as_ref(), session);
            return (role == Role::Leader && due_ms <= now_ms).then(|| (due_ms, Action::Remove(session.clone())));
        }
        let due_ms = due_ms(self.touch.as_ref(), session);
        broadcast.filter(|_| due_ms <= now_ms).map(|now| (due_ms, Action::Touch(session.clone().into(), now.clone())))
    }

    /// When to add the mount to the directory. The first attempt waits briefly until the bit rate is measured, because
    /// later updates (`touch` requests) cannot set the bit rate.
    fn add_due_ms(&mut self, broadcast: &Broadcast, now_ms: u64) -> u64 {
        self.unmeasured_since_ms = broadcast.kbit_per_s.is_none().then(|| self.unmeasured_since_ms.unwrap_or(now_ms));
        match &self.add {
            Some((failed, _, retry_ms)) if *failed == broadcast.listing => *retry_ms,
            // The listing has changed since the failure. Retry soon, because the directory may accept it now.
            Some((_, failed_ms, _)) => failed_ms + SETTLING_MS,
            None => self.unmeasured_since_ms.map_or(0, |since_ms| since_ms + SETTLING_MS),
        }
    }

    fn record_add(&mut self, broadcast: &Broadcast, outcome: Outcome, now_ms: u64) {
        let failure = match outcome {
            Ok(accepted) => {
                let touch = Some((accepted.id, now_ms + FIRST_TOUCH_MS));
                *self = Self { touch, added_ms: Some(now_ms), ..Self::default() };
                return;
            }
            Err(failure) => failure,
        };
        let delay_ms = match &failure {
            Failure::Refused { touch_interval_ms, .. } => REFUSED_ADD_MS.max(touch_interval_ms.unwrap_or(0)),
            Failure::Transient(_) => self.next_retry_ms(),
        };
        self.add = Some((broadcast.listing.clone(), now_ms, now_ms + delay_ms));
        self.failure = Some(failure.to_string());
    }

    fn record_touch(&mut self, session: &Session, broadcast: &Broadcast, outcome: Outcome, now_ms: u64) {
        let named_ms = match &outcome {
            Ok(accepted) => accepted.touch_interval_ms,
            Err(Failure::Refused { touch_interval_ms, .. }) => *touch_interval_ms,
            Err(Failure::Transient(_)) => None,
        };
        self.touch_interval_ms = named_ms.or(self.touch_interval_ms).or(session.touch_interval_ms);
        let regular_ms = now_ms.saturating_add(self.touch_interval_ms.unwrap_or(DEFAULT_TOUCH_INTERVAL_MS));
        let next_ms = match &outcome {
            Ok(_) => {
                self.retries = 0;
                regular_ms
            }
            Err(Failure::Transient(_)) => regular_ms.max(now_ms + self.next_retry_ms()),
            Err(Failure::Refused { .. }) => {
                // A refused touch usually means that the entry has expired, so add the mount again soon. If the entry
                // was added only recently, wait until `RETRY_MAX_MS` after that addition.
                let retry_ms = regular_ms.max(self.added_ms.map_or(0, |added_ms| added_ms + RETRY_MAX_MS));
                self.add = Some((broadcast.listing.clone(), now_ms, retry_ms));
                retry_ms
            }
        };
        self.touch = Some((session.id.clone(), next_ms));
        self.failure = outcome.err().map(|failure| failure.to_string());
    }

    fn next_retry_ms(&mut self) -> u64 {
        let delay_ms = RETRY_FIRST_MS.saturating_mul(2_u64.saturating_pow(self.retries));
        self.retries = self.retries.saturating_add(1);
        delay_ms.min(RETRY_MAX_MS)
    }
}
