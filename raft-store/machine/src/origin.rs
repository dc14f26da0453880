//! Claims on mounts. Each is stored under `autoradio/origins/PATH` and attached to its node's lease.

mod kind;

use autoradio_text::{InvalidValue, invalid};
use serde::{Deserialize, Serialize};

use bytes::Bytes;

pub use self::kind::{
    FALLBACK_PRIORITY, IdleTimeout, KindRules, OriginKind, RELAY_PRIORITY, Rank, TRANSCODER_PRIORITY,
};
use crate::{
    Compare, CompareResult, CompareTarget, DeleteRequest, Fallback, LeaseId, MountName, NodeId, Op, PutRequest,
    RangeRequest, Revision, TxnRequest,
};

/// The holder of a mount's claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The node that the source is connected to, hex in JSON.
    #[serde(with = "crate::hex_serde")]
    pub node: NodeId,
    /// The source's MIME type.
    pub content_type: String,
    /// The source's address. An encoder's is empty in the store, and comes from the holder's report (invariant 18).
    pub source: String,
    /// The source's `User-Agent`. An encoder's is withheld like its address.
    #[serde(default)]
    pub user_agent: String,
    /// When the source connected, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// The source's `ice-*` headers, by lower-case name without the prefix.
    #[serde(default)]
    pub ice: std::collections::BTreeMap<String, String>,
    /// The source's priority: 0, a DJ's priority, [`RELAY_PRIORITY`] or [`FALLBACK_PRIORITY`]. A source with a higher
    /// priority takes over the mount.
    #[serde(default, skip_serializing_if = "is_default_priority")]
    pub priority: i32,
    /// The DJ who is sending; empty for the mount's own user.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub dj: String,
    /// When the source's slot or show began, in milliseconds since 1970; `None` for a source that is not scheduled.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub slot_start_ms: Option<u64>,
    /// Identifies the source's connection, if the source numbers its frames.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<SenderTurn>,
    /// The epoch that the node chose. It is set at feature level [`crate::Level::FOURTH`] and above. If it is `None`,
    /// the epoch is the key's mod revision.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u64>,
    /// Why a fallback plays: `the source stalled`. Empty for other claims.
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

/// Deserializes a field, and uses the default if the value has the wrong type. Earlier versions ignore such fields, so
/// a wrong type must not invalidate a stored claim (invariant 6).
fn or_default<'de, D: serde::Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Ok(T::deserialize(serde_json::Value::deserialize(from)?).unwrap_or_default())
}

/// Identifies one connection of a sender. A sender is a source that numbers its frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SenderTurn {
    /// A random id that stays the same for the life of the sender's process; hex in JSON.
    #[serde(with = "crate::hex_serde")]
    pub id: u64,
    /// A counter that increases by one each time the sender connects.
    pub turn: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde requires this signature")]
fn is_default_priority(priority: &i32) -> bool {
    *priority == 0
}

impl Origin {
    /// The `source` of a fallback's claim when a source is connected to the same node but sends silence.
    pub const DEAD_AIR: &str = "fallback for dead air";

    /// The kind of source.
    #[must_use]
    pub fn kind(&self) -> OriginKind {
        match OriginKind::of_priority(self.priority) {
            OriginKind::Fallback if self.user_agent == crate::fallback::PLAYOUT => OriginKind::Playout,
            kind => kind,
        }
    }

    /// This origin without what identifies the person who sends.
    #[must_use]
    pub fn without_client(&self) -> Self {
        match self.kind() {
            OriginKind::Encoder => Self { source: String::new(), user_agent: String::new(), ..self.clone() },
            _ => self.clone(),
        }
    }

    /// Whether it is an encoder's stored claim, whose holder has not reported the address.
    #[must_use]
    pub fn lacks_client(&self) -> bool {
        self.source.is_empty() && self.kind() == OriginKind::Encoder
    }

    /// Whether the source has this address, or an unknown one.
    #[must_use]
    pub fn may_come_from(&self, address: &str) -> bool {
        self.lacks_client() || self.source == address
    }

    /// The rules of its kind.
    #[must_use]
    pub fn rules(&self) -> KindRules {
        self.kind().rules()
    }

    /// The source with the highest rank is on air.
    #[must_use]
    pub fn rank(&self) -> Rank {
        match self.slot_start_ms {
            Some(start_ms) if self.rules().plays_shows => Rank::of_show_content(start_ms),
            start_ms => Rank::of_source(self.priority, start_ms),
        }
    }

    /// Whether playout or a relay is playing the content of a show.
    #[must_use]
    pub fn is_show_content(&self) -> bool {
        self.slot_start_ms.is_some() && self.rules().plays_shows
    }

    /// Whether a fallback or playout is playing instead of a source.
    #[must_use]
    pub fn is_stand_in(&self) -> bool {
        self.rules().is_stand_in
    }

    /// Whether the audio that a dead node had not replicated is sent again.
    #[must_use]
    pub fn resends(&self) -> bool {
        self.sender.is_some() || self.rules().resends
    }

    /// Whether the fallback `silence` is playing.
    #[must_use]
    pub fn plays_silence(&self) -> bool {
        self.kind() == OriginKind::Fallback && self.user_agent.parse() == Ok(Fallback::Silence)
    }

    /// Whether it stands in for a source that is connected to the same node, but sends silence.
    #[must_use]
    pub fn covers_dead_air(&self) -> bool {
        self.source == Self::DEAD_AIR
    }
}

/// A claim's key is this prefix plus the mount's path.
pub const ORIGINS_PREFIX: &str = "autoradio/origins";

/// Maximum size of a claim. The source's metadata is only needed for status pages and headers.
const ORIGIN_BYTES_MAX: usize = 8_192;

/// The key of a mount's claim.
#[must_use]
pub fn origin_key(mount: &MountName) -> Bytes {
    Bytes::from(format!("{ORIGINS_PREFIX}{mount}"))
}

impl Origin {
    /// Serializes the origin for the store.
    #[must_use]
    pub fn to_json(&self) -> Bytes {
        serde_json::to_vec(self).expect("an origin is plain data").into()
    }

    /// Parses a stored origin.
    ///
    /// # Errors
    /// The value is too long or is not valid JSON. `apply` returns these texts, so they must not change.
    pub fn from_json(json: &[u8]) -> Result<Self, InvalidValue> {
        if json.len() > ORIGIN_BYTES_MAX {
            return Err(invalid!("is {} bytes long; the limit is {ORIGIN_BYTES_MAX} bytes", json.len()));
        }
        serde_json::from_slice(json).map_err(|e| invalid!("is not valid JSON for an origin: {e}"))
    }
}

/// A transaction that claims a mount if its key still has the expected revision (0 for no claim). If the revision
/// differs, the response contains the current claim.
#[must_use]
pub fn claim_origin(mount: &MountName, expected_mod_revision: Revision, origin: &Origin, lease: LeaseId) -> TxnRequest {
    let key = origin_key(mount);
    TxnRequest {
        compare: vec![unchanged(key.clone(), expected_mod_revision)],
        success: vec![Op::Put(PutRequest {
            key: key.clone(),
            value: origin.to_json(),
            lease,
            ..PutRequest::default()
        })],
        failure: vec![Op::Range(RangeRequest { key, ..RangeRequest::default() })],
    }
}

/// Deletes a claim if its key still has this mod revision.
#[must_use]
pub fn release_origin(mount: &MountName, mod_revision: u64) -> TxnRequest {
    let key = origin_key(mount);
    let revision = Revision::try_from(mod_revision).unwrap_or(Revision::MAX);
    TxnRequest {
        compare: vec![unchanged(key.clone(), revision)],
        success: vec![Op::Delete(DeleteRequest { key, ..DeleteRequest::default() })],
        failure: Vec::new(),
    }
}

/// A comparison that holds if a key has this mod revision. Revision 0 means that the key does not exist.
pub(crate) fn unchanged(key: Bytes, revision: Revision) -> Compare {
    Compare { key, range_end: Bytes::new(), result: CompareResult::Equal, target: CompareTarget::Mod(revision) }
}
