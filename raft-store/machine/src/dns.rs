//! A station's own DNS records, such as those for mail and a website.
//!
//! One key holds all records of one name, so the rules for a name (a CNAME stands alone, one TTL per type) are checked
//! on a single value. Names are relative to the cluster's domain.

mod caa;
mod conflict;
mod data;
mod name;
#[cfg(test)]
mod tests;

use std::{ops::RangeInclusive, sync::Arc};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::{
    conflict::{CHALLENGE_NAME, Conflict, OwnZone},
    data::{Data, Kind},
    name::{APEX, NAME_BYTES_MAX, absolute, parse_owner, relative},
};
use crate::{Command, Machine, PutRequest, Refusal, Setting, SharedMap, schema, values};

/// The prefix of the keys. The rest of a key is a relative name, or [`APEX`].
pub const PREFIX: &str = "autoradio/cluster/dns/";
/// Maximum number of names that have records. A query for an unknown name scans them all.
pub const NAMES_MAX: usize = 500;
/// Maximum number of records of one name.
pub const RECORDS_PER_NAME_MAX: usize = 32;
/// Maximum total length of one name's values. It keeps every response well below the 64 KiB of a DNS message.
pub const BYTES_PER_NAME_MAX: usize = 16 << 10;
/// Maximum length of a CNAME chain inside the zone. Resolvers give up on longer chains.
pub const CNAME_CHAIN_MAX: usize = 8;
/// The valid TTLs. Resolvers cache nothing for longer than a week.
pub const TTL_S: RangeInclusive<u32> = 1..=7 * 86_400;
/// The TTL of a record that was added without one.
pub const DEFAULT_TTL_S: u32 = 300;
/// The version of the stored format.
const VERSION: u32 = 1;

/// The records of each relative name.
pub type Records = SharedMap<String, Arc<[Record]>>;

/// One record of a name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// How long resolvers may cache the record.
    pub ttl_s: u32,
    /// The record's type and value.
    pub data: Data,
}

/// Why a name, a value or a name's list of records is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// A name has characters or lengths that DNS does not allow.
    #[error(
        "{0:?} is not a valid DNS name; use at most 253 letters, digits, hyphens and underscores, in labels of at most \
         63, and write an international name in its xn-- form"
    )]
    Name(String),
    /// A record's name is not below the cluster's domain.
    #[error("{name} is outside the zone {domain}; give a name such as www or www.{domain}, or @ for the domain itself")]
    OutsideZone {
        /// The name as it was given.
        name: String,
        /// The cluster's domain.
        domain: String,
    },
    /// The record type is not supported.
    #[error("the record type {0:?} is not supported; use A, AAAA, CNAME, MX, TXT, SRV or CAA")]
    Kind(String),
    /// A value does not have its type's format.
    #[error("invalid {kind} value: {reason}; expected {}", kind.format())]
    Value {
        /// The record's type.
        kind: Kind,
        /// The mistake.
        reason: String,
    },
    /// A TTL is out of range.
    #[error("the TTL must be from 1s to 7d")]
    Ttl,
    /// Records of one name and type have different TTLs (RFC 2181 §5.2).
    #[error("all {0} records of a name must have the same TTL")]
    MixedTtls(Kind),
    /// A name has the same record twice.
    #[error("the same {0} record is listed twice")]
    Duplicate(Kind),
    /// A name has a CNAME record and another record (RFC 1034 §3.6.2).
    #[error("a name with a CNAME record can have no other record; delete the existing records first")]
    CnameNotAlone,
    /// A name has a null MX record and another MX record (RFC 7505 §3).
    #[error("the MX record \"0 .\" refuses all mail, so the name can have no other MX record; delete one of them")]
    NullMxNotAlone,
    /// A name has too many or too long records.
    #[error(
        "a name can have at most {RECORDS_PER_NAME_MAX} records with {BYTES_PER_NAME_MAX} bytes in total; delete one first"
    )]
    TooLarge,
    /// A stored value is not in the stored format.
    #[error(r#"{0}; expected {{"version":1,"records":[{{"type":"A","value":"192.0.2.7","ttl_s":300}}]}}"#)]
    Format(String),
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Stored {
    version: u32,
    records: Vec<StoredRecord>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredRecord {
    #[serde(rename = "type")]
    kind: String,
    value: String,
    ttl_s: u32,
}

/// The key of a relative name.
#[must_use]
pub fn key(name: &str) -> Bytes {
    format!("{PREFIX}{name}").into()
}

/// The relative name in a key; `None` for the keys of other modules.
pub(crate) fn name_in(key: &[u8]) -> Option<&str> {
    std::str::from_utf8(key).ok()?.strip_prefix(PREFIX)
}

/// Serializes the records of one name for the store.
#[must_use]
pub fn to_json(records: &[Record]) -> Bytes {
    let stored =
        |it: &Record| StoredRecord { kind: it.data.kind().to_string(), value: it.data.stored(), ttl_s: it.ttl_s };
    values::json(&Stored { version: VERSION, records: records.iter().map(stored).collect() })
}

/// Parses and validates the stored records of one name.
pub(crate) fn from_json(name: &str, value: &[u8]) -> Result<Vec<Record>, Invalid> {
    name::check_owner(name)?;
    let stored: Stored = serde_json::from_slice(value).map_err(|error| Invalid::Format(error.to_string()))?;
    if stored.version != VERSION {
        return Err(Invalid::Format(format!("unknown version {}", stored.version)));
    }
    if stored.records.is_empty() {
        return Err(Invalid::Format("the list of records is empty (delete the key instead)".into()));
    }
    let parse =
        |it: &StoredRecord| Ok(Record { ttl_s: it.ttl_s, data: Data::from_stored(it.kind.parse()?, &it.value)? });
    let records = stored.records.iter().map(parse).collect::<Result<Vec<_>, Invalid>>()?;
    check_records(&records)?;
    Ok(records)
}

/// Checks that these records can belong to one name.
///
/// # Errors
/// The first rule that the records break.
pub fn check_records(records: &[Record]) -> Result<(), Invalid> {
    let bytes: usize = records.iter().map(|it| it.data.stored().len()).sum();
    if records.len() > RECORDS_PER_NAME_MAX || bytes > BYTES_PER_NAME_MAX {
        return Err(Invalid::TooLarge);
    }
    for (at, record) in records.iter().enumerate() {
        let kind = record.data.kind();
        if !TTL_S.contains(&record.ttl_s) {
            return Err(Invalid::Ttl);
        }
        if kind == Kind::Cname && records.len() > 1 {
            return Err(Invalid::CnameNotAlone);
        }
        for earlier in records[..at].iter().filter(|it| it.data.kind() == kind) {
            if earlier.data == record.data {
                return Err(Invalid::Duplicate(kind));
            }
            if earlier.ttl_s != record.ttl_s {
                return Err(Invalid::MixedTtls(kind));
            }
            if kind == Kind::Mx && [earlier, record].iter().any(|it| it.data.target() == Some(name::ROOT)) {
                return Err(Invalid::NullMxNotAlone);
            }
        }
    }
    Ok(())
}

/// Updates the catalog's records. `value` is `None` if the key was deleted.
pub(crate) fn apply(all: &mut Records, key: &[u8], value: Option<&[u8]>) {
    let Some(name) = name_in(key) else { return };
    match value.and_then(|value| from_json(name, value).ok()) {
        Some(records) => all.insert(name.to_owned(), records.into()),
        None => all.remove(name),
    };
}

/// Lists the removed and the added records for the audit log. The texts are replicated state, so they are built from
/// the plain JSON and do not depend on the record types that a version knows.
pub(crate) fn audit_texts(old: Option<&[u8]>, new: Option<&[u8]>) -> (String, String) {
    let lines = |value: Option<&[u8]>| -> Vec<String> {
        let json: Value = value.and_then(|value| serde_json::from_slice(value).ok()).unwrap_or_default();
        let line = |it: &Value| {
            let [kind, value] = ["type", "value"].map(|field| it[field].as_str().unwrap_or_default());
            format!("{kind} {value} (TTL {} s)", it["ttl_s"])
        };
        json["records"].as_array().into_iter().flatten().map(line).collect()
    };
    let only_in = |these: &[String], those: &[String]| {
        these.iter().filter(|line| !those.contains(line)).cloned().collect::<Vec<_>>().join(", ")
    };
    let (old, new) = (lines(old), lines(new));
    (only_in(&old, &new), only_in(&new, &old))
}

impl Machine {
    /// Checks the records that a command writes against the limits and the cluster's own records.
    pub(crate) fn check_dns_records(&self, command: &Command) -> Result<(), Refusal> {
        let mut all = self.catalog.dns_records.clone();
        command.each_put(&mut |put: &PutRequest| {
            let Some(name) = name_in(&put.key).filter(|_| !put.ignore_value) else { return Ok(()) };
            let records = from_json(name, &put.value).map_err(|error| schema::invalid(&put.key, error.to_string()))?;
            let checked = self.own_zone().check_change(&all, name, &records);
            checked.map_err(|conflict| schema::invalid(&put.key, conflict.to_string()))?;
            if all.insert(name.to_owned(), records.into()).is_none() && all.len() > NAMES_MAX {
                return Err(Refusal::Full { what: "names with DNS records".into(), max: NAMES_MAX as u64 });
            }
            Ok(())
        })
    }

    fn own_zone(&self) -> OwnZone<'_> {
        let setting = |setting: Setting| self.catalog.settings.get(&setting).map_or("", String::as_str);
        OwnZone {
            domain: setting(Setting::Domain),
            members: &self.catalog.members,
            nameservers: setting(Setting::Nameservers).split(',').filter(|name| !name.is_empty()).collect(),
            acme_directory: (!setting(Setting::AcmeEmail).is_empty()).then(|| setting(Setting::AcmeDirectory)),
        }
    }
}
