//! Validates the values of keys under `autoradio/` before they are proposed, and preserves fields that this version
//! does not know.

use std::{collections::BTreeMap, sync::Arc};

use autoradio_text::{InvalidValue, invalid};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    ALERTS_KEY, Alert, Catalog, Command, Condition, HOOKS_KEY, Hook, Level, Machine, MemberUpdate, Mount,
    MountIdentity, MountName, NodeId, Op, PutRequest, Refusal, Setting, TxnRequest,
    alias::{Address, Alias},
    bin::{BinEntry, BinId},
    dns, identity,
    library::LibraryKey,
    listening::ListeningKey,
    schema::{self, KeyKind},
};

impl Command {
    /// Calls `visit` for each put in the command, in any branch. Stops at the first error.
    ///
    /// # Errors
    /// The first error from `visit`.
    pub fn each_put(&self, visit: &mut impl FnMut(&PutRequest) -> Result<(), Refusal>) -> Result<(), Refusal> {
        fn of_txn(txn: &TxnRequest, visit: &mut impl FnMut(&PutRequest) -> Result<(), Refusal>) -> Result<(), Refusal> {
            txn.success.iter().chain(&txn.failure).try_for_each(|op| match op {
                Op::Put(put) => visit(put),
                Op::Txn(inner) => of_txn(inner, visit),
                Op::Range(_) | Op::Delete(_) => Ok(()),
            })
        }
        match self.inner() {
            Self::Put(put) => visit(put),
            Self::Txn(txn) => of_txn(txn, visit),
            Self::Bin(write) => write.mount.iter().try_for_each(|mount| visit(&mount.put)),
            _ => Ok(()),
        }
    }
}

impl Machine {
    /// Checks the values that a command writes below `autoradio/`, before the command is proposed. `apply` cannot do
    /// this check, because `apply` must reject exactly the same entries in every version.
    ///
    /// # Errors
    /// [`Refusal::Invalid`], or a limit is reached.
    pub fn check_values(&self, command: &Command) -> Result<(), Refusal> {
        match command.inner() {
            Command::List(write) => return self.check_list_write(write),
            Command::Library(write) => return self.check_library_write(write),
            Command::Bin(write) => self.check_library_write(&write.library)?,
            Command::MemberAdd(add) => self.check_peer_urls(None, &add.peer_urls)?,
            Command::MemberUpdate(MemberUpdate { id, peer_urls: Some(urls), .. }) => {
                self.check_peer_urls(Some(*id), urls)?;
            }
            _ => {}
        }
        self.check_dns_records(command)?;
        self.check_aliases(command)?;
        self.check_new_names(command)?;
        command.each_put(&mut |put| match schema::kind(&put.key) {
            _ if put.ignore_value => Ok(()),
            Ok(KeyKind::Mount(name)) => self.check_mount(&name, &put.value, matches!(command.inner(), Command::Bin(_))),
            Ok(KeyKind::Setting(_)) => self.check_setting(put),
            _ => check(&put.key, &put.value),
        })
    }

    /// Checks a put below `autoradio/cluster/`.
    fn check_setting(&self, put: &PutRequest) -> Result<(), Refusal> {
        let names_restart = |alerts: Vec<Alert>| alerts.iter().any(|it| it.conditions.contains(&Condition::Restart));
        if [Setting::Trial, Setting::LogSourceAddresses].iter().any(|setting| put.key == setting.key())
            || put.key == ALERTS_KEY && Alert::list_from_json(&put.value).is_ok_and(names_restart)
        {
            self.require_level(Level::ELEVENTH)?;
        }
        if identity::mount_in(&put.key).is_some() {
            return Err(schema::invalid(
                &put.key,
                "the cluster writes this key itself; see radioctl recording reassign",
            ));
        }
        if LibraryKey::of(&put.key).is_some() {
            return Err(schema::invalid(&put.key, "use radioctl library, playlist or queue to write this key"));
        }
        if BinId::of(&put.key).is_some() {
            return Err(schema::invalid(&put.key, "the cluster writes this key itself; see radioctl bin"));
        }
        // Reject a plain put, because only `Command::List` enforces the limits and checks that an account's mount exists.
        if matches!(ListeningKey::of(&put.key), Some(ListeningKey::Account(..) | ListeningKey::Ban(_))) {
            return Err(schema::invalid(&put.key, "use radioctl listener add or radioctl ban add to write this key"));
        }
        check(&put.key, &put.value)
    }

    /// Rejects the address of another member, also with another scheme.
    fn check_peer_urls(&self, own: Option<NodeId>, urls: &[String]) -> Result<(), Refusal> {
        let is_known = own.is_none_or(|id| self.catalog.members.contains_key(&id));
        let is_taken = self.catalog.members.values().any(|other| Some(other.id) != own && other.is_at(urls));
        if is_known && is_taken { Err(Refusal::PeerUrlsExist) } else { Ok(()) }
    }

    fn check_mount(&self, name: &MountName, value: &[u8], is_restored: bool) -> Result<(), Refusal> {
        let key = name.key();
        let stored = self.store.get(&key).map_or(&b""[..], |pair| pair.value);
        let mount = Mount::parse_for_write(value, stored).map_err(|reason| schema::invalid(&key, reason))?;
        let is_stored = |old: &Arc<Mount>| {
            (&old.allow_countries, &old.deny_countries) == (&mount.allow_countries, &mount.deny_countries)
        };
        if !is_restored && !self.catalog.mounts.get(name).is_some_and(is_stored) {
            self.catalog.check_country_rules(&mount).map_err(|reason| schema::invalid(&key, reason.to_string()))?;
        }
        // An existing mount keeps its path, even if the path was reserved after the mount was created.
        let mut new = mount.named_mounts().chain([name]).filter(|name| self.store.get(&name.key()).is_none());
        new.try_for_each(MountName::check_not_reserved).map_err(|reason| schema::invalid(&key, reason))
    }
}

impl Catalog {
    /// Whether the setting `country-database` names a file.
    #[must_use]
    pub fn has_country_database(&self) -> bool {
        self.settings.get(&Setting::CountryDatabase).is_some_and(|path| !path.is_empty())
    }

    /// Rejects country rules that no node could enforce.
    pub fn check_country_rules(&self, mount: &Mount) -> Result<(), InvalidValue> {
        if mount.has_country_rules() && !self.has_country_database() {
            return Err(invalid!("country rules need a country database; first set the cluster's country-database"));
        }
        Ok(())
    }
}

/// Checks that this version of autoradio can use a stored value. A mount is accepted even if it has fields that a later
/// version added.
pub(crate) fn check(key: &[u8], value: &[u8]) -> Result<(), Refusal> {
    if let Some(name) = dns::name_in(key) {
        return dns::from_json(name, value).map(drop).map_err(|error| schema::invalid(key, error.to_string()));
    }
    if let Some(address) = Address::from_key(key) {
        return Alias::from_json(&address, value).map(drop).map_err(|reason| schema::invalid(key, reason));
    }
    if let Some(kind) = LibraryKey::of(key) {
        return kind.check(value).map_err(|reason| schema::invalid(key, reason));
    }
    if BinId::of(key).is_some() {
        return BinEntry::from_json(value).map(drop).map_err(|reason| schema::invalid(key, reason));
    }
    match schema::kind(key)? {
        KeyKind::Mount(_) => {
            Mount::parse_for_write(value, value).map(drop).map_err(|reason| schema::invalid(key, reason))
        }
        KeyKind::Setting(_) if key == ALERTS_KEY.as_bytes() => {
            Alert::list_from_json(value).map(drop).map_err(|reason| schema::invalid(key, reason))
        }
        KeyKind::Setting(_) if key == HOOKS_KEY.as_bytes() => {
            Hook::list_from_json(value).map(drop).map_err(|reason| schema::invalid(key, reason))
        }
        KeyKind::Setting(_) if identity::mount_in(key).is_some() => {
            MountIdentity::from_json(value).map(drop).map_err(|error| schema::invalid(key, error.to_string()))
        }
        KeyKind::Setting(_) => {
            let checked = match ListeningKey::of(key) {
                Some(listening) => listening.check(value).map_err(String::from),
                None => Setting::from_key(key)
                    .map_err(|error| error.to_string())
                    .and_then(|setting| setting.parse_value(value))
                    .map(drop),
            };
            checked.map_err(|reason| schema::invalid(key, reason))
        }
        _ => Ok(()),
    }
}

/// A JSON object with sorted fields, so that every version writes them in the same order.
pub(crate) type Object = BTreeMap<String, Value>;

pub(crate) fn object(value: &impl Serialize) -> Object {
    let value = serde_json::to_value(value).expect("plain data always serializes");
    Object::deserialize(value).expect("a struct serializes to an object")
}

fn bytes(object: &Object) -> Bytes {
    serde_json::to_vec(object).expect("plain data always serializes").into()
}

/// Serializes a struct to the canonical JSON that every version writes.
pub(crate) fn json(value: &impl Serialize) -> Bytes {
    bytes(&object(value))
}

/// Applies the difference between `before` and `after` to `stored`. All other fields are kept, including unknown ones.
pub(crate) fn merge_changes(stored: &[u8], before: &impl Serialize, after: &impl Serialize) -> Bytes {
    let (before, after) = (object(before), object(after));
    let Ok(mut written) = serde_json::from_slice::<Object>(stored) else { return bytes(&after) };
    written.extend(after.into_iter().filter(|(name, value)| before.get(name) != Some(value)));
    bytes(&written)
}

/// Serializes `after`, and adds the unknown fields that were lost when `stored` was parsed into `before`.
///
/// Unlike [`merge_changes`], this function also keeps unknown fields inside a changed object. `merge_changes` must keep
/// its behaviour, because `apply` uses it.
pub(crate) fn keeping_unknown_fields(stored: &[u8], before: &impl Serialize, after: &impl Serialize) -> Bytes {
    let [before, mut after] = [serde_json::to_value(before), serde_json::to_value(after)]
        .map(|value| value.expect("plain data always serializes"));
    if let Ok(stored) = serde_json::from_slice(stored) {
        copy_unknown_fields(&stored, &before, &mut after);
    }
    after.to_string().into()
}

fn copy_unknown_fields(stored: &Value, before: &Value, after: &mut Value) {
    match (stored, before, after) {
        (Value::Object(stored), Value::Object(before), Value::Object(after)) => {
            for (name, stored) in stored {
                match (before.get(name), after.get_mut(name)) {
                    (Some(before), Some(after)) => copy_unknown_fields(stored, before, after),
                    (None, None) => drop(after.insert(name.clone(), stored.clone())),
                    // The edit removed or added this field, so there is nothing to restore.
                    (Some(_), None) | (None, Some(_)) => {}
                }
            }
        }
        // Match array elements by value, because an element that the edit did not change may have moved.
        (Value::Array(stored), Value::Array(before), Value::Array(after)) => {
            for after in after {
                if let Some((stored, before)) = stored.iter().zip(before).find(|(_, before)| *before == after) {
                    copy_unknown_fields(stored, before, after);
                }
            }
        }
        _ => {}
    }
}

impl Machine {
    /// Copies the stored fields that this version does not know into a put of a mount or of the webhook list. Use this
    /// for edits that parse the stored value, change it and write it back.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] if this version cannot parse the stored value, so that the edit would erase it.
    pub fn keep_unknown_fields(&self, put: &mut PutRequest) -> Result<(), Refusal> {
        fn keep<T: Serialize>(
            stored: &[u8],
            put: &PutRequest,
            parse: fn(&[u8]) -> Result<T, InvalidValue>,
        ) -> Result<Bytes, Refusal> {
            let unreadable = |reason| {
                format!("this version cannot read the stored value ({reason}); make the change on an upgraded node")
            };
            let before = parse(stored).map_err(|reason| schema::invalid(&put.key, unreadable(reason)))?;
            let after = parse(&put.value).map_err(|reason| schema::invalid(&put.key, reason))?;
            Ok(keeping_unknown_fields(stored, &before, &after))
        }
        let Some(stored) = self.store.get(&put.key).map(|pair| pair.value) else { return Ok(()) };
        if put.key == HOOKS_KEY {
            put.value = keep(stored, put, Hook::list_from_json)?;
        } else if put.key == ALERTS_KEY {
            put.value = keep(stored, put, Alert::list_from_json)?;
        } else if let Ok(KeyKind::Mount(_)) = schema::kind(&put.key) {
            put.value = keep(stored, put, Mount::from_json)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Member, PublicFace};

    #[test]
    fn unknown_fields_are_kept() {
        let before = Member { id: 1, name: "host1".into(), ..Member::default() };
        let mut stored = object(&before);
        stored.insert("colour".into(), "red".into());
        let Some(Value::Object(public)) = stored.get_mut("public") else { panic!("`public` is not an object") };
        public.insert("altitude_m".into(), 80.into());
        let stored = bytes(&stored);
        let text = |after: &Member| String::from_utf8(merge_changes(&stored, &before, after).to_vec()).unwrap();

        let drained = text(&Member { drained: true, ..before.clone() });
        assert!(drained.contains(r#""colour":"red""#) && drained.contains("altitude_m"), "{drained}");
        assert!(drained.contains(r#""drained":true"#) && drained.contains(r#""name":"host1""#), "{drained}");
        let moved = PublicFace { http_port: 80, ..PublicFace::default() };
        let moved = text(&Member { public: moved, ..before.clone() });
        assert!(!moved.contains("altitude_m") && moved.contains("colour"), "{moved}");
    }

    /// Fails if a dependency enables serde_json's `preserve_order` feature.
    #[test]
    fn fields_are_sorted_at_every_depth() {
        let value = serde_json::json!({"b": {"d": 1, "c": 2}, "a": 3});
        assert_eq!(json(&value), r#"{"a":3,"b":{"c":2,"d":1}}"#);
    }
}
