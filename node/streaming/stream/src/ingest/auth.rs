//! Checks a source's credentials against the mount's password and its DJs.

use std::net::IpAddr;

use autoradio_cluster::password;
use autoradio_machine::{Mount, MountName, Origin, Rank, TRANSCODER_PRIORITY};
use autoradio_placement::deadline::CHECK_INTERVAL;
use autoradio_timetable::{Access, DjTimes};
use tokio::time::sleep;

use super::{
    Credentials, Ingest, IngestError, OutsideSlot,
    logins::{Reading, readings, unnamed_djs},
    password_rehash::Rehash,
};
use crate::origin::dj_priority;

/// The maximum number of DJs whose hashes are checked when a title update has a password but no name. A check takes
/// only microseconds, but any client can trigger the checks.
const UNNAMED_DJS_MAX: usize = 400;

/// The access of a source that is not a DJ.
const UNRESTRICTED: Access = Access::Open { slot_start_ms: None };

/// The purpose of a request that has a password but names no mount.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A source logs in.
    Source,
    /// A client updates the title. A DJ's password is then accepted without the DJ's name, because Liquidsoap omits the
    /// name.
    Title,
}

/// An authenticated source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The DJ's name, or the empty string for the mount's own user. `None` if the credentials name no user.
    pub(super) dj: Option<String>,
    pub(super) priority: i32,
    pub(super) access: Access,
}

impl Identity {
    /// The DJ's name, or the empty string for the mount's own user.
    #[must_use]
    pub fn account(&self) -> &str {
        self.dj.as_deref().unwrap_or_default()
    }

    /// Whether this source would compete with `holder` for the mount, instead of replacing it or waiting.
    pub(super) fn is_rival_of(&self, holder: &Origin, from: IpAddr) -> bool {
        let ties =
            !self.access.is_early() && holder.rank() == Rank::of_source(self.priority, self.access.slot_start_ms());
        // Ignore a holder with the same address, because it may be this encoder's own broken connection.
        ties && !holder.may_come_from(&from.to_string())
    }
}

/// The user name that a source has sent, unless its fields seem to be swapped.
fn tried_user<'a>(mount: &Mount, credentials: &'a Credentials) -> &'a str {
    let (Credentials::User { user, password } | Credentials::GenericUser { user, password }) = credentials else {
        return "";
    };
    let mut accounts = mount.djs.keys().chain([&mount.username]);
    let is_swapped = password::looks_generated(user.trim())
        || user == password
        || accounts.any(|account| account.eq_ignore_ascii_case(password.trim()));
    if is_swapped { "" } else { user }
}

impl Ingest {
    /// Checks credentials without claiming the mount. [`Ingest::publish`] includes this check.
    ///
    /// # Errors
    /// The mount does not exist, the credentials are not valid now, or too many password checks are queued.
    pub async fn authenticate(
        &self,
        name: &MountName,
        credentials: &Credentials,
        from: IpAddr,
    ) -> Result<Identity, IngestError> {
        let mount = self.context().find_mount(name).await.ok_or(IngestError::UnknownMount)?;
        self.identify(name, &mount, credentials, from).await
    }

    /// Finds the mount that a password belongs to, for protocols that do not name the mount. Returns the first
    /// candidate whose password matches an account of its mount, together with that account's credentials. The result
    /// grants no access, so the caller must still authenticate. That second check needs no slow hash.
    ///
    /// # Errors
    /// No password is correct, or too many password checks are queued.
    pub async fn select_mount(
        &self,
        candidates: &[(MountName, &str)],
        purpose: Purpose,
        from: IpAddr,
    ) -> Result<(MountName, Credentials), IngestError> {
        let catalog = self.context().raft.catalog();
        let mut found = Vec::new();
        for (name, password) in candidates {
            let Some(mount) = catalog.mounts.get(name) else { continue };
            found.extend(readings(mount, None, password).into_iter().map(|reading| (name, mount, reading)));
        }
        let most = found.len() + UNNAMED_DJS_MAX;
        for (name, password) in candidates.iter().filter(|_| purpose == Purpose::Title) {
            let Some(mount) = catalog.mounts.get(name).filter(|mount| mount.shoutcast) else { continue };
            let on_air = catalog.origins.get(name).map(|claim| claim.origin.dj.as_str());
            let room = most - found.len();
            found.extend(unnamed_djs(mount, on_air, password).take(room).map(|reading| (name, mount, reading)));
        }
        let index = self.first_match(&Vec::from_iter(found.iter().map(|(_, _, reading)| reading)), from).await?;
        let (name, mount, reading) = index.and_then(|index| found.get(index)).ok_or(IngestError::Unauthorized)?;
        let password = reading.password.to_owned();
        let credentials = match reading.account {
            None if !mount.shoutcast => Credentials::Password(password),
            // Name the mount's own user, so that an encoder on standby does not replace the titles of the DJ on air.
            None | Some("") => Credentials::User { user: mount.username.clone(), password },
            Some(dj) => Credentials::User { user: dj.to_owned(), password },
        };
        Ok(((*name).clone(), credentials))
    }

    pub(super) async fn identify(
        &self,
        name: &MountName,
        mount: &Mount,
        credentials: &Credentials,
        from: IpAddr,
    ) -> Result<Identity, IngestError> {
        let (user, password) = match credentials {
            Credentials::Missing => return Err(IngestError::NoCredentials),
            // Icecast reports a missing login as an empty one.
            Credentials::User { user, password } if user.is_empty() && password.is_empty() => {
                return Err(IngestError::NoCredentials);
            }
            Credentials::Transcoder { .. } => {
                return Ok(Identity { dj: None, priority: TRANSCODER_PRIORITY, access: UNRESTRICTED });
            }
            Credentials::Session { dj } if mount.djs.contains_key(dj) => {
                return self.identity(mount, Some(dj.as_str())).await;
            }
            Credentials::Session { .. } => return Err(IngestError::Unauthorized),
            Credentials::User { user, password } => (Some(user.as_str()), password),
            Credentials::Password(password) => (None, password),
            Credentials::GenericUser { user, password } => {
                ((*user == mount.username || mount.dj_for_login(user).is_some()).then_some(user.as_str()), password)
            }
        };
        self.context().metrics.rejections.record_credentials(name.as_str(), from, tried_user(mount, credentials));
        let readings = readings(mount, user, password);
        let found = self.first_match(&Vec::from_iter(&readings), from).await?.and_then(|index| readings.get(index));
        let reading = found.filter(|reading| reading.is_user_valid).ok_or(IngestError::Unauthorized)?;
        if reading.account.is_none_or(str::is_empty) {
            self.upgrade_hash(name, reading);
        }
        self.identity(mount, reading.account).await
    }

    /// The position of the first reading whose password is right. A password that a DJ has chosen can be guessed, so
    /// it has the console's limit on wrong passwords. That limit never locks out a generated one.
    async fn first_match(&self, readings: &[&Reading<'_>], from: IpAddr) -> Result<Option<usize>, IngestError> {
        let is_chosen = |it: &Reading<'_>| it.account.is_some_and(|dj| !dj.is_empty()) && !password::is_quick(it.hash);
        let check = async |with_chosen: bool| {
            let positions = Vec::from_iter((0..readings.len()).filter(|at| with_chosen || !is_chosen(readings[*at])));
            let attempts = Vec::from_iter(positions.iter().map(|at| (readings[*at].hash, readings[*at].password)));
            Ok(password::first_match(&attempts, Some(from)).await?.map(|at| positions[at]))
        };
        let Some(dj) = readings.iter().find(|it| is_chosen(it)).and_then(|it| it.account) else {
            return check(true).await;
        };
        let raft = &self.context().raft;
        match raft
            .guesses()
            .run(dj, from, raft.settings().log_source_addresses, check(true), |found| matches!(found, Ok(None)))
            .await
        {
            Ok(found) => found,
            Err(throttled) => check(false).await?.map(Some).ok_or(IngestError::Throttled(throttled)),
        }
    }

    /// Applies the schedule and the priority of an authenticated account.
    async fn identity(&self, mount: &Mount, named: Option<&str>) -> Result<Identity, IngestError> {
        let (account, time) = (named.unwrap_or_default(), &self.context().clock);
        let (priority, access) = match DjTimes::of(mount, account) {
            Some(times) => {
                let zone = times.time_zone(&self.context().raft.settings().zone()).await?;
                // Encoders do not retry after a rejection, so a node that has just started does not rely on its own
                // clock for one. The time settles within seconds, even without other nodes.
                while !time.is_settled() && times.access(&zone, time.now_ms()) == Access::Closed {
                    sleep(CHECK_INTERVAL).await;
                }
                let now_ms = time.now_ms();
                match times.access(&zone, now_ms) {
                    Access::Closed => return Err(OutsideSlot::new(account, times, zone, now_ms).into()),
                    access => (dj_priority(mount, account, times.dj), access),
                }
            }
            None => (0, UNRESTRICTED),
        };
        let priority = mount.takeover_priority(account, time.now_ms()).unwrap_or(priority);
        Ok(Identity { dj: named.map(str::to_owned), priority, access })
    }

    /// Queues an upgrade of the mount's own hash if it is outdated. The password must have been verified.
    fn upgrade_hash(&self, name: &MountName, reading: &Reading<'_>) {
        if let Some(new_hash) = password::rehash_if_generated(reading.hash, reading.password) {
            let rehash = Rehash { mount: name.clone(), old_hash: reading.hash.to_owned(), new_hash };
            // If the queue is full, the next login tries again.
            let _queued = self.inner.rehashes.try_send(rehash);
        }
    }
}
