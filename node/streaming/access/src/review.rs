//! Applies changed rules and time limits to the listeners that are connected.

use std::{net::IpAddr, sync::Arc, time::Duration};

use autoradio_cluster::trust::now_ms;
use autoradio_machine::{Catalog, MountName};
use autoradio_runtime::aligned;
use autoradio_stream::logs::{Grant, Session};
use tokio::{task::spawn_blocking, time::sleep};

use crate::{
    Access, Applicant, BanIndex, Denial, Pass,
    rules::{Rules, is_open},
};

/// How often time limits and the expiry of bans are checked.
const INTERVAL: Duration = Duration::from_secs(1);
/// The minimum time between two reviews. It batches the changes of an import, which modifies the rules many times in a
/// row.
const INTERVAL_MIN: Duration = Duration::from_millis(50);

/// How far a listener's connection time may be ahead of the current time. A larger difference means that the clock was
/// set back after the listener connected.
const CLOCK_STEP_MS: u64 = 1_000;

/// The state of the task that reviews connected listeners. It holds the rules that were applied last.
struct Reviewer {
    access: Access,
    catalog: Catalog,
    /// When the catalog was last found to be current.
    read_ms: u64,
    countries_version: u64,
    /// Counts the changes of the rules.
    version: u64,
    has_rules: bool,
}

/// Indexes the bans, and starts the task that reviews the listeners.
pub(crate) fn start(access: &Access) {
    let catalog = access.0.ctx.raft.catalog();
    access.0.bans.store(Arc::new(BanIndex::new(&catalog.bans, now_ms())));
    let has_rules = has_any_rules(&catalog);
    let reviewer =
        Reviewer { access: access.clone(), catalog, read_ms: 0, countries_version: 0, version: 1, has_rules };
    access.0.ctx.supervisor.supervise("listener review", reviewer, |reviewer, stop| {
        Box::pin(async move {
            stop.run_until_cancelled(reviewer.run()).await;
        })
    });
}

fn has_any_rules(catalog: &Catalog) -> bool {
    !catalog.bans.is_empty() || catalog.mounts.keys().any(|mount| !is_open(catalog, mount))
}

impl Reviewer {
    async fn run(&mut self) {
        let mut changes = self.access.0.ctx.raft.watch_catalog();
        loop {
            changes.mark_unchanged();
            self.follow_rules().await;
            self.access.0.backends.sweep(&self.catalog);
            if self.has_rules {
                self.review();
            }
            tokio::select! {
                () = aligned::sleep(INTERVAL) => {}
                Ok(()) = changes.changed() => sleep(INTERVAL_MIN).await,
            }
        }
    }

    async fn follow_rules(&mut self) {
        let (inner, known, read_ms) = (&self.access.0, &self.catalog, now_ms());
        let (catalog, countries_version) = (inner.ctx.raft.catalog(), inner.countries.version());
        let are_same_bans = catalog.bans.ptr_eq(&known.bans);
        if !are_same_bans || inner.bans.load().is_outdated(now_ms()) {
            let bans = catalog.bans.clone();
            match spawn_blocking(move || BanIndex::new(&bans, now_ms())).await {
                Ok(index) => inner.bans.store(Arc::new(index)),
                Err(error) => return tracing::error!(%error, "cannot index the bans; the previous bans stay in force"),
            }
        }
        let are_same_rules = are_same_bans
            && catalog.mounts.ptr_eq(&known.mounts)
            && catalog.identities.ptr_eq(&known.identities)
            && catalog.accounts.ptr_eq(&known.accounts)
            && catalog.logins.grants.ptr_eq(&known.logins.grants)
            && catalog.link_key == known.link_key
            && countries_version == self.countries_version;
        self.read_ms = read_ms;
        if !are_same_rules {
            self.version += 1;
            (self.has_rules, self.countries_version) = (has_any_rules(&catalog), countries_version);
            self.catalog = catalog;
        }
    }

    fn review(&self) {
        let (access, now_ms) = (&self.access, now_ms());
        let key_id = access.keys(&self.catalog).map(|keys| keys.id);
        access.0.ctx.audience.review(self.version, now_ms, |mount, session| {
            // Skip a listener who connected after the catalog was read, because newer rules may have admitted them. The
            // next review checks that listener.
            if (self.read_ms..=now_ms + CLOCK_STEP_MS).contains(&session.since_ms) {
                return Some(0);
            }
            // The listeners of a deleted mount are disconnected with its log.
            if !self.catalog.mounts.contains_key(mount) {
                return Some(0);
            }
            match access.check_connected(&Rules::new(&self.catalog, mount, key_id), session, now_ms) {
                // A missing country database disconnects no listener. The listener is checked again when a database has
                // been loaded.
                Ok(ends_ms) | Err((Denial::NoCountryDatabase, ends_ms)) => Some(ends_ms.unwrap_or(u64::MAX)),
                Err((denial, _)) => {
                    access.0.ctx.metrics.count_disconnect(denial);
                    tracing::debug!(%mount, "disconnecting a listener: {denial}");
                    None
                }
            }
        });
    }
}

impl Access {
    /// Moves a mount's listeners to another mount. Listeners who do not satisfy the destination's rules are not moved.
    /// Returns the number of moved listeners.
    #[must_use]
    pub fn move_listeners(&self, from: &MountName, to: &MountName) -> u32 {
        let (catalog, now_ms) = (self.0.ctx.raft.catalog(), now_ms());
        let rules = Rules::new(&catalog, to, self.keys(&catalog).map(|keys| keys.id));
        self.0.ctx.audience.move_all(from, to.clone(), |session| self.check_connected(&rules, session, now_ms).is_ok())
    }

    /// Checks whether a connected listener may keep listening. Both `Ok` and `Err` include the time at which the
    /// listener's time limit expires, if it is known.
    fn check_connected(
        &self,
        rules: &Rules<'_>,
        session: &Session,
        now_ms: u64,
    ) -> Result<Option<u64>, (Denial, Option<u64>)> {
        let without_credentials = Grant { since_ms: session.since_ms, ..Grant::default() };
        let grant = session.grant.as_deref().unwrap_or(&without_credentials);
        self.check_client(rules, (session.ip, &session.user_agent), grant, now_ms)
    }

    /// Checks a download that is in flight. No review sees it, because it is no listener of the stream.
    ///
    /// # Errors
    /// The rules no longer admit the client, or its listening time is over.
    pub fn check_download(&self, applicant: &Applicant<'_>, pass: &Pass) -> Result<(), Denial> {
        let (catalog, now_ms) = (self.0.ctx.raft.catalog(), now_ms());
        let rules = Rules::new(&catalog, applicant.mount, self.keys(&catalog).map(|keys| keys.id));
        let grant = pass.grant().unwrap_or_else(|| Arc::new(Grant { since_ms: now_ms, ..Grant::default() }));
        match self.check_client(&rules, (applicant.ip(), applicant.user_agent()), &grant, now_ms) {
            Ok(_) | Err((Denial::NoCountryDatabase, _)) => Ok(()),
            Err((denial, _)) => Err(denial),
        }
    }

    fn check_client(
        &self,
        rules: &Rules<'_>,
        (ip, user_agent): (IpAddr, &str),
        grant: &Grant,
        now_ms: u64,
    ) -> Result<Option<u64>, (Denial, Option<u64>)> {
        if self.is_banned(ip, user_agent) {
            return Err((Denial::Banned, None));
        }
        let ends_ms = rules.check_grant(grant, now_ms).map_err(|denial| (denial, None))?;
        rules.check_country(|| self.0.countries.of(ip)).map_err(|denial| (denial, ends_ms))?;
        Ok(ends_ms)
    }
}
