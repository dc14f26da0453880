//! The rules of the station's time zone, which all nodes use in place of their own tzdata.

use std::sync::Arc;

use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};

use crate::{KeyValue, NodeId, Op, PutRequest, Revision, TxnRequest, origin::unchanged, values};

/// Holds the rules as JSON. Earlier releases ignore the key.
pub(crate) const ZONE_RULES_KEY: &str = "autoradio/jobs/timezone/rules";

/// The rules of one zone, as one node's tzdata has them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZoneRules {
    /// The value of the setting `timezone` that they are for.
    pub name: String,
    /// The release of the tzdata, such as `2026a`; empty if it is unknown. Later releases sort later.
    pub version: String,
    /// The zone's file (RFC 9636).
    pub tzif: Vec<u8>,
    /// The parsed file.
    pub zone: TimeZone,
    /// The node that has stored the rules; 0 if they are not stored.
    pub node: NodeId,
    /// The revision at which the rules were stored; 0 if they are not.
    pub revision: Revision,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    name: String,
    version: String,
    tzif: Vec<u8>,
    node: NodeId,
}

impl ZoneRules {
    /// Parses a zone's file. Returns `None` if it is invalid.
    #[must_use]
    pub fn new(name: String, version: String, tzif: Vec<u8>) -> Option<Self> {
        Some(Self { zone: TimeZone::tzif(&name, &tzif).ok()?, name, version, tzif, node: 0, revision: 0 })
    }

    pub(crate) fn of(kv: &KeyValue) -> Option<Self> {
        let Stored { name, version, tzif, node } = serde_json::from_slice(&kv.value).ok()?;
        Some(Self { node, revision: kv.mod_revision, ..Self::new(name, version, tzif)? })
    }

    /// A transaction that stores these rules, unless others have replaced the `stored` ones meanwhile.
    #[must_use]
    pub fn replace(self, stored: Option<&Self>) -> TxnRequest {
        let value = values::json(&Stored { name: self.name, version: self.version, tzif: self.tzif, node: self.node });
        let put = PutRequest { key: ZONE_RULES_KEY.into(), value, ..PutRequest::default() };
        // A value that cannot be read has no known revision, and may always be replaced.
        let compare = stored.map(|stored| unchanged(ZONE_RULES_KEY.into(), stored.revision)).into_iter().collect();
        TxnRequest { compare, success: vec![Op::Put(put)], failure: Vec::new() }
    }
}

/// The station's time zone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StationZone {
    /// Its IANA name.
    pub name: String,
    /// Its rules, once a node has stored them.
    pub rules: Option<Arc<ZoneRules>>,
}
