//! The identities of mounts and DJs. A name can be used again, but an id cannot, so stored data refers to ids.
//!
//! From [`crate::Level::EIGHTH`] on, `apply` keeps one [`MountIdentity`] per mount, under
//! `autoradio/cluster/identities/PATH`. No client can write these keys.

mod graph;
mod reassign;
mod update;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

use bytes::Bytes;
pub use reassign::Reassignment;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::{Catalog, MountName};

const PREFIX: &str = "autoradio/cluster/identities";

/// An id that is never given to another mount or DJ. Its text has 16 hexadecimal digits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct UniqueId(#[serde(with = "crate::hex_serde")] pub u64);

impl UniqueId {
    /// Stands for the id of recordings that were made before mounts had ids.
    pub const NONE: Self = Self(0);

    /// Stands for the id of the shows that a DJ of this name sent before DJs had ids.
    #[must_use]
    pub fn of_dj_name(name: &str) -> Self {
        Self::derive([0; 3], name)
    }

    pub(crate) fn derive(numbers: [u64; 3], name: &str) -> Self {
        let mut hash = Sha256::new();
        numbers.iter().for_each(|number| hash.update(number.to_be_bytes()));
        hash.update(name);
        Self(u64::from_be_bytes(*hash.finalize().first_chunk().expect("a SHA-256 digest has 32 bytes")).max(1))
    }

    /// Whether this is [`Self::NONE`].
    #[must_use]
    pub fn is_none(&self) -> bool {
        *self == Self::NONE
    }
}

impl fmt::Display for UniqueId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for UniqueId {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text, 16).map(Self)
    }
}

/// The ids under which a mount's or a DJ's data is stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Identity {
    /// The id of new data.
    pub id: UniqueId,
    /// The ids of earlier data that was migrated or reassigned.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    earlier: BTreeSet<UniqueId>,
}

impl Identity {
    /// Whether data with this id belongs to this mount or DJ.
    #[must_use]
    pub fn owns(&self, id: UniqueId) -> bool {
        self.id == id || self.earlier.contains(&id)
    }
}

/// The protected audio that a mount may play through one of its fallbacks. It depends on who added the fallback.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum FallbackGrant {
    /// An owner or an operator of all mounts added the fallback.
    Any,
    /// The audio of these mounts.
    Mounts(BTreeSet<MountName>),
}

/// What the cluster remembers about a mount, apart from its settings. `apply` reads these fields, so their meanings
/// must not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MountIdentity {
    /// The identity of the mount itself.
    pub own: Identity,
    pub(crate) djs: BTreeMap<String, Identity>,
    /// The revision at which the mount's key was created.
    created: u64,
    /// The revision from which the mount has its id. It is later than `created` if the mount has lost a protected or
    /// hidden source.
    pub(crate) started: u64,
    /// Recordings without an id that start before this time belong to a deleted mount.
    migrated_from_ms: u64,
    /// Whether the mount's own settings have listener rules.
    is_protected: bool,
    is_hidden: bool,
    /// The mount from which this one is transcoded.
    pub(crate) source: Option<MountName>,
    /// Whether `source` passed on no rules when it was last deleted.
    was_source_open: bool,
    /// Has an entry for each mount among the fallbacks.
    fallbacks: BTreeMap<MountName, FallbackGrant>,
    /// Whether the mount's log and recordings may hold protected audio from a fallback that it no longer has.
    pub(crate) had_protected_fallback: bool,
}

impl MountIdentity {
    pub(crate) fn from_json(json: &[u8]) -> Result<Self, serde_json::Error> {
        serde_json::from_slice(json)
    }

    /// Whether audio that was recorded with this id, from this time on, belongs to the mount.
    pub(crate) fn owns_recording(&self, id: UniqueId, start_ms: u64) -> bool {
        self.own.owns(id) && (!id.is_none() || start_ms >= self.migrated_from_ms)
    }

    /// Whether the mount may play the audio of `protected` through its fallback `fallback`.
    pub(crate) fn is_granted(&self, fallback: &MountName, protected: &MountName) -> bool {
        self.fallbacks.get(fallback).is_some_and(|grant| match grant {
            FallbackGrant::Any => true,
            FallbackGrant::Mounts(mounts) => mounts.contains(protected),
        })
    }

    pub(crate) fn was_source_open(&self) -> bool {
        self.was_source_open
    }
}

pub(crate) fn key(mount: &MountName) -> Bytes {
    format!("{PREFIX}{mount}").into()
}

/// The mount whose identity is stored under `key`.
pub(crate) fn mount_in(key: &[u8]) -> Option<MountName> {
    MountName::from_key(PREFIX, key).ok()
}

impl Catalog {
    /// A mount's identity. `None` if there is no such mount, or if the cluster is below [`crate::Level::EIGHTH`].
    #[must_use]
    pub fn identity(&self, mount: &MountName) -> Option<&MountIdentity> {
        self.identities.get(mount).map(|it| &**it).filter(|it| it.started == self.created(mount))
    }

    /// The id under which a mount's audio is recorded.
    #[must_use]
    pub fn mount_id(&self, mount: &MountName) -> UniqueId {
        self.identity(mount).map_or(UniqueId::NONE, |it| it.own.id)
    }

    /// The id under which a DJ's shows are stored.
    #[must_use]
    pub fn dj_id(&self, mount: &MountName, dj: &str) -> Option<UniqueId> {
        Some(self.identity(mount)?.djs.get(dj)?.id)
    }

    /// Whether the mount is the one that had this id. It is, unless both have ids and these differ.
    #[must_use]
    pub fn is_same_mount(&self, mount: &MountName, id: UniqueId) -> bool {
        id.is_none() || self.identity(mount).is_none_or(|it| it.own.owns(id))
    }

    /// Whether the mount has a DJ of this name, to whom the shows with this id belong.
    #[must_use]
    pub fn is_show_of(&self, mount: &MountName, dj: &str, id: UniqueId) -> bool {
        match self.identity(mount) {
            Some(identity) => identity.djs.get(dj).is_some_and(|dj| dj.owns(id)),
            None => id == UniqueId::of_dj_name(dj) && self.mounts.get(mount).is_some_and(|it| it.djs.contains_key(dj)),
        }
    }
}
