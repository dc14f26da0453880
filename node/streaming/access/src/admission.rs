//! Checks a new listener against the access rules.

use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use arc_swap::{ArcSwap, ArcSwapOption};
use autoradio_cluster::{password, trust::now_ms};
use autoradio_machine::{Catalog, Mount, MountName, login::Grant::Links};
use autoradio_stream::logs::{Grant, Proof};

use crate::{
    Applicant, BanIndex, Context, Denial, Pass,
    anonymizer::HashKeys,
    applicant::{LOGIN, QUERY_BYTES_MAX},
    backend::Backends,
    countries::{self, Countries},
    keys::{Keys, Login},
    link::{EXPIRES, LinkError, SIGNATURE, split_maker, subject, with_maker},
    review,
    rules::{Rules, backend::Caller, has_rules, hash_id, is_open, verify_md5},
    sessions::{self, Sessions},
};

/// Listener ids stay below this value, because backends often store them as 32-bit signed integers.
const IDS: u32 = 1 << 31;

/// Enforces the access rules on one node. Cheap to clone.
///
/// For a listener that uses a single connection, call [`Access::screen`] and then [`Access::confirm`]. For a player
/// that sends many requests, call [`Access::join`] on each request.
#[derive(Clone)]
pub struct Access(pub(crate) Arc<Inner>);

pub(crate) struct Inner {
    pub(crate) ctx: Context,
    pub(crate) bans: ArcSwap<BanIndex>,
    pub(crate) countries: Countries,
    pub(crate) backends: Backends,
    pub(crate) sessions: Sessions,
    pub(crate) hash_keys: HashKeys,
    keys: ArcSwapOption<Keys>,
    /// The id of the next listener. It starts at a random value, so that nodes are unlikely to use the same id at the
    /// same time.
    next_id: AtomicU32,
}

/// The result of the checks that need no authentication backend.
#[derive(Default)]
pub struct Screening {
    /// The listener's access grant; `None` if the mount has no access rules.
    grant: Option<Grant>,
    login: Option<Login>,
    /// The mounts whose backends must admit the listener, or must be notified when the listener leaves.
    backends: Vec<(MountName, Arc<Mount>)>,
}

impl Screening {
    /// Whether [`Access::confirm`] will wait for an authentication backend.
    #[must_use]
    pub fn needs_backend(&self) -> bool {
        self.backends.iter().any(|(_, mount)| mount.auth_url.is_some())
    }
}

impl Access {
    /// Creates a node's access checks. Bans and the country database are not loaded until [`Self::start`] is called.
    #[must_use]
    pub fn new(ctx: Context) -> Self {
        Self(Arc::new(Inner {
            ctx,
            bans: ArcSwap::default(),
            countries: Countries::default(),
            backends: Backends::default(),
            sessions: Sessions::default(),
            hash_keys: HashKeys::default(),
            keys: ArcSwapOption::empty(),
            next_id: AtomicU32::new(fastrand::u32(..IDS)),
        }))
    }

    /// Loads the bans and the country database, and starts the tasks that run until the node stops.
    pub async fn start(&self) {
        countries::start(self).await;
        review::start(self);
        sessions::start(self);
    }

    /// Whether a ban applies to this listener. The relays of the local Icecast are exempt, so that a ban of other
    /// Icecast servers does not interrupt them.
    #[must_use]
    pub fn is_banned(&self, ip: IpAddr, user_agent: &str) -> bool {
        self.0.bans.load().contains(ip, user_agent) && !self.is_local_icecast(ip, user_agent)
    }

    /// Whether this client is a relay of the local Icecast.
    #[must_use]
    pub fn is_local_icecast(&self, ip: IpAddr, user_agent: &str) -> bool {
        let ip = ip.to_canonical();
        user_agent.starts_with("Icecast") && (ip.is_loopback() || self.0.ctx.config.own_addresses.contains(&ip))
    }

    /// Whether the mount, or a mount from which it is derived, has access rules.
    #[must_use]
    pub fn is_protected(&self, applicant: &Applicant<'_>) -> bool {
        has_rules(applicant.settings) || self.0.ctx.raft.with_catalog(|catalog| !is_open(catalog, applicant.mount))
    }

    /// Checks an admitted request again, after it has waited for its audio.
    ///
    /// # Errors
    /// The rules have changed, and no longer admit the listener.
    pub fn check_again(&self, applicant: &Applicant<'_>, pass: &Pass) -> Result<(), Denial> {
        if !self.is_protected(applicant) {
            return Ok(());
        }
        let (catalog, grant) = (self.0.ctx.raft.catalog(), pass.grant().unwrap_or_default());
        Rules::new(&catalog, applicant.mount, self.keys(&catalog).map(|keys| keys.id)).permit(&grant.proofs)
    }

    /// Applies all listener rules except those that need an authentication backend. This function contacts no backend
    /// and starts no session, so the caller may still redirect the listener afterwards.
    ///
    /// # Errors
    /// A rule rejects the listener.
    pub async fn screen(&self, applicant: &Applicant<'_>) -> Result<Screening, Denial> {
        self.screen_uncounted(applicant).await.inspect_err(|denial| self.count(applicant, *denial))
    }

    /// Whether [`Self::screen`] would accept the listener for a mount that the listener has not requested yet. A
    /// rejection is not counted in the metrics.
    pub async fn would_pass(&self, applicant: &Applicant<'_>) -> bool {
        self.screen_uncounted(applicant).await.is_ok()
    }

    /// Admits a screened listener, if the authentication backends agree.
    ///
    /// # Errors
    /// A backend rejects the listener, grants no time, or does not respond.
    pub async fn confirm(&self, applicant: &Applicant<'_>, screening: Screening) -> Result<Pass, Denial> {
        let grant = if screening.backends.is_empty() {
            screening.grant
        } else {
            let asked = Box::pin(self.ask_backends(applicant, screening)).await;
            Some(asked.inspect_err(|denial| self.count(applicant, *denial))?)
        };
        // Reject a listener whose backend grants 0 seconds now, before the burst is sent. Create the pass first,
        // because dropping it sends `listener_remove`.
        let is_over = grant.as_ref().and_then(|grant| grant.ends_ms).is_some_and(|ends_ms| ends_ms <= now_ms());
        let pass = Pass::new(self, grant.map(Arc::new));
        if is_over {
            self.count(applicant, Denial::TimeUp);
            return Err(Denial::TimeUp);
        }
        self.check_again(applicant, &pass).inspect_err(|denial| self.count(applicant, *denial))?;
        Ok(pass)
    }

    /// The query that carries the listener's credentials in the URLs of redirects and playlists. It is empty if the
    /// mount has no access rules.
    #[must_use]
    pub fn credentials_query(&self, applicant: &Applicant<'_>) -> String {
        if !self.is_protected(applicant) {
            return String::new();
        }
        let (query, keys) = (applicant.stable_query(), self.keys(&self.0.ctx.raft.catalog()));
        let Some((login, keys)) = applicant.login(keys.as_deref()).zip(keys) else { return query };
        let separator = if query.is_empty() { "" } else { "&" };
        format!("{query}{separator}{LOGIN}={}", keys.encrypt_login(&login))
    }

    pub(crate) fn count(&self, applicant: &Applicant<'_>, denial: Denial) {
        self.0.ctx.metrics.count_rejection(denial);
        tracing::debug!(mount = %applicant.mount, "listener rejected: {denial}");
    }

    /// Returns the keys that derive from the cluster's link secret. They are cached until the secret changes.
    pub(crate) fn keys(&self, catalog: &Catalog) -> Option<Arc<Keys>> {
        let secret = catalog.link_key.as_ref()?;
        self.0.keys.load_full().filter(|keys| keys.secret == *secret).or_else(|| {
            let keys = Arc::new(Keys::new(secret.clone()));
            self.0.keys.store(Some(keys.clone()));
            Some(keys)
        })
    }

    async fn screen_uncounted(&self, applicant: &Applicant<'_>) -> Result<Screening, Denial> {
        if self.is_banned(applicant.ip(), applicant.user_agent()) {
            return Err(Denial::Banned);
        }
        if !self.is_protected(applicant) {
            return Ok(Screening::default());
        }
        // Box this future, so that requests for open mounts use no memory for it.
        Box::pin(self.screen_protected(applicant)).await
    }

    pub(crate) async fn screen_protected(&self, applicant: &Applicant<'_>) -> Result<Screening, Denial> {
        if applicant.query_bytes() > QUERY_BYTES_MAX {
            return Err(Denial::QueryTooLong);
        }
        let (catalog, now_ms) = (self.0.ctx.raft.catalog(), now_ms());
        let keys = self.keys(&catalog);
        let rules = Rules::new(&catalog, applicant.mount, keys.as_ref().map(|keys| keys.id));
        // Ask for no credentials if none would help.
        rules.permit_if(&|_| true)?;
        rules.check_country(|| self.0.countries.of(applicant.ip()))?;
        let (link, login) = (verify_link(applicant, &rules, keys.as_deref(), now_ms), applicant.login(keys.as_deref()));
        let (mut proofs, mut backends) = (Vec::from_iter(link.clone().ok()), Vec::new());
        for (index, (name, mount)) in rules.mounts.iter().copied().enumerate() {
            if let Some(login) = login.as_ref().filter(|_| mount.require_account && !rules.is_satisfied(index, &proofs))
            {
                proofs.extend(verify_account(&catalog, name, login, applicant.ip()).await?);
            }
            match (rules.is_satisfied(index, &proofs), mount.auth_url.is_some()) {
                (true, false) if mount.auth_remove_url.is_some() => backends.push((name.clone(), mount.clone())),
                (true, _) => {}
                (false, true) => backends.push((name.clone(), mount.clone())),
                (false, false) => return Err(missing_credentials(mount, login.is_some(), link.err())),
            }
        }
        let id = self.0.next_id.fetch_add(1, Ordering::Relaxed) % IDS;
        let grant = Grant { id, since_ms: now_ms, ends_ms: rules.ends_ms(now_ms, None), proofs, ..Grant::default() };
        Ok(Screening { grant: Some(grant), login, backends })
    }

    pub(crate) async fn ask_backends(&self, applicant: &Applicant<'_>, screening: Screening) -> Result<Grant, Denial> {
        let (mut grant, ctx) = (screening.grant.unwrap_or_default(), &self.0.ctx);
        let view = ctx.view.now();
        let caller = Caller {
            applicant: *applicant,
            login: screening.login.as_ref(),
            server: view.settings.domain().unwrap_or(&ctx.config.name),
            port: applicant.client.extra_port.unwrap_or(ctx.config.http_port),
            id: grant.id,
        };
        for (name, mount) in &screening.backends {
            if let Some(url) = &mount.auth_url {
                let limit_s = self.ask_backend(url, (name, mount), &caller).await;
                // If this backend rejects the listener, the backends that have admitted the listener must be notified.
                let limit_s = limit_s.inspect_err(|_| self.report_departure(&grant, grant.since_ms))?;
                let ends_ms = limit_s.map(|limit_s| now_ms() + u64::from(limit_s) * 1_000);
                grant.ends_ms = grant.ends_ms.into_iter().chain(ends_ms).min();
                grant.proofs.push(Proof::Backend(name.clone()));
            }
            grant.departures.extend(caller.departure(name, mount));
        }
        Ok(grant)
    }
}

/// Verifies the request's signed link. The link may be signed for the requested mount, or for a mount from which the
/// requested mount is derived.
fn verify_link(
    applicant: &Applicant<'_>,
    rules: &Rules<'_>,
    keys: Option<&Keys>,
    now_ms: u64,
) -> Result<Proof, Denial> {
    let signature = applicant.head.parameter(SIGNATURE).filter(|_| rules.any(|mount| mount.private));
    let (signature, expires) =
        (signature.ok_or(Denial::NoLink)?, applicant.head.parameter(EXPIRES).unwrap_or_default());
    let (signature, maker) = split_maker(signature);
    let keys = keys.ok_or(Denial::Link(LinkError::WrongSignature))?;
    let ids: Vec<_> = rules.mounts.iter().map_while(|(name, _)| Some(rules.catalog.identity(name)?.own.id)).collect();
    for (first, (mount, _)) in rules.mounts.iter().enumerate() {
        let ids = ids.get(first..).unwrap_or_default();
        for only in (0..=ids.len()).map(|count| &ids[..count]) {
            match keys.link.verify(&with_maker(subject(mount, only), maker), expires, signature, now_ms / 1_000) {
                Ok(())
                    if maker.is_some_and(|id| rules.catalog.logins.maker(&Links((*mount).clone(), id)).is_none()) =>
                {
                    return Err(Denial::Link(LinkError::Expired));
                }
                Ok(()) => {
                    return Ok(Proof::Link { mount: (*mount).clone(), key_id: keys.id, only: only.to_vec(), maker });
                }
                Err(LinkError::Expired) => return Err(Denial::Link(LinkError::Expired)),
                Err(LinkError::WrongSignature) => {}
            }
        }
    }
    Err(Denial::Link(LinkError::WrongSignature))
}

/// Verifies a listener's login. Returns `None` if the mount has no such account, or if the password is wrong.
async fn verify_account(
    catalog: &Catalog,
    mount: &MountName,
    login: &Login,
    ip: IpAddr,
) -> Result<Option<Proof>, Denial> {
    let Some(account) = catalog.account(mount, &login.user) else { return Ok(None) };
    let is_valid = match verify_md5(&account.password_hash, &login.password) {
        Some(is_valid) => is_valid,
        None => Box::pin(password::check_listener(&account.password_hash, &login.password, ip))
            .await
            .map_err(|_| Denial::Busy)?,
    };
    Ok(is_valid.then(|| Proof::Account { name: login.user.clone(), hash_id: hash_id(account) }))
}

/// Chooses the denial for missing or wrong credentials, depending on whether the listener tried a login or a link.
fn missing_credentials(mount: &Mount, has_login: bool, link_denial: Option<Denial>) -> Denial {
    match link_denial {
        _ if mount.require_account && has_login => Denial::WrongLogin,
        Some(denial @ Denial::Link(_)) if mount.private => denial,
        _ if mount.require_account => Denial::NoLogin,
        _ => Denial::NoLink,
    }
}
