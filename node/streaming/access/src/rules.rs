//! Decides which listeners may listen. This module does no IO.

pub(crate) mod backend;
pub(crate) mod bans;
pub(crate) mod sessions;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use autoradio_machine::{
    Audio, AudioCaller, AudioRefusal, Catalog, ListenerAccount, MD5_PREFIX, Mount, MountName, login::Grant::Links,
};
use autoradio_placement::seeded_hash::hash;
use autoradio_stream::logs::{Grant, Proof};
use data_encoding::HEXLOWER;
use md5::{Digest, Md5};
use subtle::ConstantTimeEq;

use crate::Denial;

/// The result of looking up an address in the country database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Country {
    /// An ISO 3166-1 code in upper case.
    Code([u8; 2]),
    /// The database has no country for the address.
    Unknown,
    /// This node has no database.
    NoDatabase,
}

/// Whether the mount's own settings require each listener to be checked or recorded.
pub(crate) fn has_rules(mount: &Mount) -> bool {
    mount.has_listener_rules() || mount.auth_remove_url.is_some()
}

/// Whether anyone may listen to the mount without being checked or recorded.
#[must_use]
pub(crate) fn is_open(catalog: &Catalog, mount: &MountName) -> bool {
    catalog.permit_audio(AudioCaller::Anyone, Audio::Live(mount)).is_ok()
        && catalog.ruling_mounts(mount).iter().all(|(_, mount)| mount.auth_remove_url.is_none())
}

pub(crate) fn needs_credentials(mount: &Mount) -> bool {
    mount.private || mount.require_account || mount.auth_url.is_some()
}

/// The rules that apply to one mount: its own, and those of the mounts from which it is derived.
pub(crate) struct Rules<'a> {
    pub(crate) catalog: &'a Catalog,
    /// The mounts whose rules apply: first the mount itself, then the mounts from which it is derived.
    pub(crate) mounts: Vec<(&'a MountName, &'a Arc<Mount>)>,
    /// Identifies the current link secret.
    key_id: Option<u64>,
}

impl<'a> Rules<'a> {
    pub(crate) fn new(catalog: &'a Catalog, mount: &MountName, key_id: Option<u64>) -> Self {
        Self { catalog, mounts: catalog.ruling_mounts(mount), key_id }
    }

    /// Whether the mount, or a mount from which it is derived, has this property.
    pub(crate) fn any(&self, property: impl Fn(&Mount) -> bool) -> bool {
        self.mounts.iter().any(|(_, mount)| property(mount))
    }

    /// Applies the country lists. A listener whose country is unknown passes a deny list, but not an allow list.
    pub(crate) fn check_country(&self, look_up: impl FnOnce() -> Country) -> Result<(), Denial> {
        if !self.any(Mount::has_country_rules) {
            return Ok(());
        }
        let country = look_up();
        let is_in =
            |codes: &[String]| matches!(country, Country::Code(code) if codes.iter().any(|it| it.as_bytes() == code));
        let excludes = |mount: &Mount| {
            is_in(&mount.deny_countries) || !(mount.allow_countries.is_empty() || is_in(&mount.allow_countries))
        };
        match country {
            // Earlier releases stored deny lists without a database. An upgrade must not close those mounts.
            Country::NoDatabase if self.any(excludes) || self.catalog.has_country_database() => {
                Err(Denial::NoCountryDatabase)
            }
            _ if self.any(excludes) => Err(Denial::Country),
            _ => Ok(()),
        }
    }

    /// Whether the proofs satisfy the rules of `self.mounts[index]`. One valid link, account or backend approval is
    /// enough, if the mount accepts that method.
    pub(crate) fn is_satisfied(&self, index: usize, proofs: &[Proof]) -> bool {
        let (name, mount) = self.mounts[index];
        let satisfies = |proof: &Proof| match proof {
            Proof::Link { mount: signed, key_id, only, maker } => {
                mount.private
                    && maker.is_none_or(|id| self.catalog.logins.maker(&Links(signed.clone(), id)).is_some())
                    && (only.is_empty() || only.contains(&self.catalog.mount_id(name)))
                    && self.key_id == Some(*key_id)
                    && self.mounts[..=index].iter().any(|(name, _)| *name == signed)
            }
            Proof::Account { name: user, hash_id: id } => {
                mount.require_account && self.catalog.account(name, user).is_some_and(|it| hash_id(it) == *id)
            }
            Proof::Backend(asked) => {
                mount.auth_url.is_some()
                    && self.catalog.mounts.get(asked).is_some_and(|it| it.auth_url == mount.auth_url)
            }
        };
        !needs_credentials(mount) || proofs.iter().any(satisfies)
    }

    /// Checks that a listener with these proofs may get the mount's audio.
    pub(crate) fn permit(&self, proofs: &[Proof]) -> Result<(), Denial> {
        self.permit_if(&|index| self.is_satisfied(index, proofs))
    }

    pub(crate) fn permit_if(&self, is_satisfied: &dyn Fn(usize) -> bool) -> Result<(), Denial> {
        let (mount, _) = self.mounts.first().ok_or(Denial::Revoked)?;
        self.catalog.permit_audio(AudioCaller::Listener(is_satisfied), Audio::Live(mount)).map_err(|refusal| {
            match refusal {
                AudioRefusal::SourceDeleted(_) => Denial::Closed,
                _ => Denial::Revoked,
            }
        })
    }

    /// The end of the listening time for a listener who started at `since_ms`. The result is never later than
    /// `granted_ms`, which is the end that was set at admission.
    pub(crate) fn ends_ms(&self, since_ms: u64, granted_ms: Option<u64>) -> Option<u64> {
        let limits = self.mounts.iter().filter_map(|(_, mount)| mount.max_listen_time_ms);
        limits.map(|limit_ms| since_ms.saturating_add(limit_ms.into())).chain(granted_ms).min()
    }

    /// Checks an admitted listener's credentials and time limit. Returns the end of the listening time, if there is a
    /// limit.
    pub(crate) fn check_grant(&self, grant: &Grant, now_ms: u64) -> Result<Option<u64>, Denial> {
        self.permit(&grant.proofs)?;
        match self.ends_ms(grant.since_ms, grant.ends_ms) {
            Some(ends_ms) if ends_ms <= now_ms => Err(Denial::TimeUp),
            ends_ms => Ok(ends_ms),
        }
    }
}

/// Returns an id for the account's password hash. A new password changes the id, which disconnects the account's
/// listeners.
pub(crate) fn hash_id(account: &ListenerAccount) -> u64 {
    hash(&account.password_hash)
}

/// Verifies a password against an MD5 hash from Icecast. Returns `None` for a hash of another kind.
pub(crate) fn verify_md5(hash: &str, password: &str) -> Option<bool> {
    let digest = hash.strip_prefix(MD5_PREFIX)?;
    let is_match = |bytes: &[u8]| bool::from(HEXLOWER.encode(&Md5::digest(bytes)).as_bytes().ct_eq(digest.as_bytes()));
    // Icecast hashed the bytes that its admin form received, and old browsers sent those in Latin-1.
    let latin1 = || password.chars().map(|c| u8::try_from(c).ok()).collect::<Option<Vec<u8>>>();
    Some(is_match(password.as_bytes()) || (!password.is_ascii() && latin1().is_some_and(|bytes| is_match(&bytes))))
}
