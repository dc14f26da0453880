//! Records rejected sources for the log and for `radioctl status`. Any client can cause a rejection, so the number of
//! log lines and status entries is limited.

use std::{
    collections::VecDeque,
    net::IpAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use autoradio_icy::head::bounded_text;
use autoradio_machine::{Catalog, MountName};
use autoradio_placement::status::rejected_sources::RejectedSource;

/// How long `radioctl status` shows why a source or a relay failed. An operator needs time to check.
pub(crate) const REFUSAL_TTL: Duration = Duration::from_secs(300);
/// The maximum number of rejections that a node keeps. The number is small because they are part of the load report,
/// which goes to every node each second.
const ENTRIES_MAX: usize = 16;
/// The number of rejections that one address may keep when the table is full, so that one client cannot displace the
/// rejections of other clients.
const ENTRIES_PER_CLIENT_MAX: usize = 4;
/// The maximum length of a rejected request's path. The next constant limits the length of the reason.
const TARGET_BYTES_MAX: usize = 100;
const REASON_BYTES_MAX: usize = 250;
const USER_BYTES_MAX: usize = 64;
/// Repeats of a rejection are logged as one line per interval.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The maximum number of new rejections that are logged per [`LOG_INTERVAL`]. One further log line reports how many
/// were omitted.
const LOGGED_MAX: u32 = 60;
/// How long a client may take to repeat a request with its password. libshout always tries without one first.
const CHALLENGE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of tracked clients that sent no password and may still retry with one. Above this limit, requests
/// without a password are not recorded.
const CHALLENGES_MAX: usize = 64;
/// A rejection belongs to a login that was at most this long before it.
const LOGIN_TIMEOUT: Duration = CHALLENGE_TIMEOUT;
const NO_CREDENTIALS: &str = "the encoder sent no user name and password";

/// This node's recently rejected sources. Clones share the record.
#[derive(Clone, Debug, Default)]
pub struct Rejections(Arc<Mutex<Table>>);

impl Rejections {
    /// Records and logs a rejection. `target` is the requested path or port. `reason` must not contain a password.
    pub fn record(&self, target: &str, from: IpAddr, reason: &str) {
        let line = self.table().record(shown_target(target), from, reason, Instant::now());
        self.log(line.as_slice());
    }

    /// Records a request without credentials. It counts as a rejection only if no credentials follow.
    pub(crate) fn record_challenge(&self, target: &str, from: IpAddr) {
        self.table().challenge(target, from, Instant::now());
    }

    /// Records that the client has sent credentials, right or wrong. `user` is empty if they name none.
    pub(crate) fn record_credentials(&self, target: &str, from: IpAddr, user: &str) {
        self.table().note_login(target, from, user, Instant::now());
    }

    /// Logs the repeated rejections that are due, and forgets old ones. Call it once a second.
    pub(crate) fn poll(&self, catalog: &Catalog, logs_addresses: bool) {
        self.table().logs_addresses = logs_addresses;
        // Check whether the client is on air, because it may have sent its credentials to another node. The cluster's
        // DNS name has several addresses.
        let is_on_air = |target: &str, from: IpAddr| {
            let claim = MountName::parse(target).ok().and_then(|name| catalog.origins.get(&name));
            claim.is_some_and(|claim| claim.origin.may_come_from(&from.to_string()))
        };
        let (lines, omitted) = self.table().poll(is_on_air, Instant::now());
        self.log(&lines);
        if omitted > 0 {
            tracing::info!(count = omitted, "more sources were refused, but they are not logged individually");
        }
    }

    /// The recent rejections for the load report, newest first.
    #[must_use]
    pub fn recent(&self) -> Vec<RejectedSource> {
        let now = Instant::now();
        self.table().entries.iter().rev().map(|entry| entry.report(entry.count, now)).collect()
    }

    /// The user name stays out of the log, because people type their password into that field by mistake.
    fn log(&self, lines: &[RejectedSource]) {
        let logs_addresses = self.table().logs_addresses;
        for line in lines {
            let from = logs_addresses.then(|| tracing::field::display(&line.from));
            tracing::info!(mount = %line.target, from, count = line.count, "source refused: {}", line.reason);
        }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock().expect("no code panics while holding the lock on rejections")
    }
}

/// Returns the target as the log and the status show it. A path that looks like a URL with a login is replaced, because
/// a user may have pasted a password into the encoder's mount field.
fn shown_target(target: &str) -> String {
    if target.is_empty() || target.contains([':', '@']) {
        return "an invalid path".to_owned();
    }
    bounded_text(target, TARGET_BYTES_MAX)
}

#[derive(Debug)]
struct Entry {
    target: String,
    from: IpAddr,
    reason: String,
    /// The user name of the last attempt.
    user: String,
    count: u64,
    /// The rejections that no log line has counted yet.
    unlogged: u64,
    last: Instant,
    logged: Instant,
}

impl Entry {
    fn report(&self, count: u64, now: Instant) -> RejectedSource {
        let (target, from, reason) = (self.target.clone(), self.from.to_string(), self.reason.clone());
        RejectedSource {
            target,
            from,
            reason,
            user: self.user.clone(),
            count,
            age_s: now.duration_since(self.last).as_secs(),
        }
    }
}

#[derive(Debug)]
struct Challenge {
    target: String,
    from: IpAddr,
    at: Instant,
}

/// The table of recent rejections. It reads no clock and writes no log: its methods take the time, and return the lines
/// to log.
#[derive(Debug, Default)]
struct Table {
    /// Ordered by the last rejection, oldest first.
    entries: Vec<Entry>,
    challenges: Vec<Challenge>,
    /// The recent logins with their user names, oldest first.
    logins: VecDeque<(Challenge, String)>,
    logs_addresses: bool,
    /// When the current log interval began, and how many new rejections it has logged.
    interval: Option<(Instant, u32)>,
    /// The number of rejections that were dropped from the table before they were counted in a log line.
    omitted: u64,
}

impl Table {
    fn record(&mut self, target: String, from: IpAddr, reason: &str, now: Instant) -> Option<RejectedSource> {
        let reason = bounded_text(reason, REASON_BYTES_MAX);
        let login = self.logins.iter().rfind(|(it, _)| it.from == from && it.target == target);
        let user = login.filter(|(it, _)| now.duration_since(it.at) < LOGIN_TIMEOUT).map(|(_, user)| user.clone());
        let user = user.unwrap_or_default();
        let known = self.entries.iter().position(|it| it.from == from && it.target == target && it.reason == reason);
        if let Some(index) = known {
            let entry = self.entries.remove(index);
            self.entries.push(Entry { count: entry.count + 1, unlogged: entry.unlogged + 1, last: now, user, ..entry });
            return None;
        }
        self.make_room();
        let (_, logged) = self.interval.get_or_insert((now, 0));
        let is_logged = *logged < LOGGED_MAX;
        *logged += u32::from(is_logged);
        let entry =
            Entry { target, from, reason, user, count: 1, unlogged: u64::from(!is_logged), last: now, logged: now };
        let line = is_logged.then(|| entry.report(1, now));
        self.entries.push(entry);
        line
    }

    fn make_room(&mut self) {
        if self.entries.len() >= ENTRIES_MAX {
            let is_crowding =
                |entry: &Entry| self.entries.iter().filter(|it| it.from == entry.from).count() > ENTRIES_PER_CLIENT_MAX;
            let index = self.entries.iter().position(is_crowding).unwrap_or(0);
            self.omitted += self.entries.remove(index).unlogged;
        }
    }

    fn note_login(&mut self, target: &str, from: IpAddr, user: &str, now: Instant) {
        self.challenges.retain(|it| it.from != from || it.target != target);
        if self.logins.len() >= CHALLENGES_MAX {
            self.logins.pop_front();
        }
        let login = Challenge { target: shown_target(target), from, at: now };
        self.logins.push_back((login, bounded_text(user, USER_BYTES_MAX)));
    }

    fn challenge(&mut self, target: &str, from: IpAddr, now: Instant) {
        let is_known = self.challenges.iter().any(|it| it.from == from && it.target == target);
        if !is_known && self.challenges.len() < CHALLENGES_MAX {
            self.challenges.push(Challenge { target: target.to_owned(), from, at: now });
        }
    }

    /// Returns the log lines that are due, and the number of rejections that were omitted from the log.
    fn poll(&mut self, is_on_air: impl Fn(&str, IpAddr) -> bool, now: Instant) -> (Vec<RejectedSource>, u64) {
        let has_ended = self.interval.is_none_or(|(began, _)| now.duration_since(began) >= LOG_INTERVAL);
        let mut omitted = 0;
        if has_ended {
            (self.interval, omitted) = (None, std::mem::take(&mut self.omitted));
        }
        let mut lines = Vec::new();
        let unanswered: Vec<_> =
            self.challenges.extract_if(.., |it| now.duration_since(it.at) >= CHALLENGE_TIMEOUT).collect();
        for Challenge { target, from, .. } in unanswered {
            if !is_on_air(&target, from) {
                lines.extend(self.record(shown_target(&target), from, NO_CREDENTIALS, now));
            }
        }
        for entry in &mut self.entries {
            if entry.unlogged > 0 && now.duration_since(entry.logged) >= LOG_INTERVAL {
                lines.push(entry.report(entry.unlogged, now));
                (entry.unlogged, entry.logged) = (0, now);
            }
        }
        self.entries.retain(|entry| now.duration_since(entry.last) < REFUSAL_TTL);
        (lines, omitted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(number: u8) -> IpAddr {
        [192, 0, 2, number].into()
    }

    #[test]
    fn repeats_are_logged_as_one_line_and_then_expire() {
        let (mut table, now) = (Table::default(), Instant::now());
        let lines = (0..100).filter_map(|_| table.record("/a".into(), client(1), "wrong", now));
        assert_eq!(lines.count(), 1);
        assert!(table.poll(|_, _| false, now).0.is_empty());
        let (lines, omitted) = table.poll(|_, _| false, now + LOG_INTERVAL);
        assert_eq!((lines.len(), lines[0].count, omitted, table.entries[0].count), (1, 99, 0, 100));
        assert!(table.poll(|_, _| false, now + REFUSAL_TTL).0.is_empty() && table.entries.is_empty());
    }

    #[test]
    fn flood_is_counted_and_hides_no_other_client() {
        let (mut table, now) = (Table::default(), Instant::now());
        table.record("/live".into(), client(1), "wrong", now);
        let logged = (0..1_000).filter_map(|n| table.record(format!("/{n}"), client(2), "unknown", now)).count();
        assert_eq!((logged + 1, table.entries.len()), (LOGGED_MAX as usize, ENTRIES_MAX));
        assert_eq!(table.entries[0].target, "/live");
        let (lines, omitted) = table.poll(|_, _| false, now + LOG_INTERVAL);
        assert_eq!((logged + lines.len()) as u64 + omitted, 1_000);
    }

    #[test]
    fn request_without_credentials_counts_only_if_none_follow() {
        let rejections = Rejections::default();
        (1..=3).for_each(|number| rejections.record_challenge("/a", client(number)));
        rejections.record_credentials("/a", client(1), "source");
        let (lines, _) = rejections.table().poll(|_, from| from == client(2), Instant::now() + CHALLENGE_TIMEOUT);
        assert_eq!(lines.iter().map(|line| line.from.as_str()).collect::<Vec<_>>(), ["192.0.2.3"]);
    }

    #[test]
    fn rejection_names_the_user_that_its_client_tried() {
        let rejections = Rejections::default();
        rejections.record_credentials("/a", client(1), "Anna\n");
        rejections.record_credentials("/a", client(2), "bob");
        (1..=3).for_each(|number| rejections.record("/a", client(number), "wrong"));
        assert_eq!(Vec::from_iter(rejections.recent().into_iter().map(|it| it.user)), ["", "bob", "Anna"]);
    }

    #[test]
    fn path_with_a_login_is_not_shown() {
        assert_eq!(shown_target("/source:secret@host/live"), "an invalid path");
        assert_eq!(shown_target("/a\nb"), "/ab");
    }
}
